"""Reservations and database fencing for the Ticketing lock server."""

from . import fence
from ._admin import Admin, AsyncAdmin, Controls
from ._async import AsyncClient, AsyncReservation
from ._core import KeyState, Status
from ._errors import (
    BusyError,
    ClosedError,
    ConflictError,
    ForbiddenError,
    IndeterminateError,
    InvalidError,
    LeaseLostError,
    NotFoundError,
    NotHeldError,
    TicketingError,
    TLSError,
    UnauthorizedError,
    UnavailableError,
    UnknownSemaphoreError,
    UnsupportedError,
    WaitTimeoutError,
)
from ._records import Record
from ._request import Request, new_id
from ._semaphore import Funnel, Semaphore
from ._sync import Client, Reservation

__all__ = [
    "Admin",
    "AsyncAdmin",
    "AsyncClient",
    "AsyncReservation",
    "BusyError",
    "Client",
    "ClosedError",
    "ConflictError",
    "Controls",
    "ForbiddenError",
    "Funnel",
    "IndeterminateError",
    "InvalidError",
    "KeyState",
    "LeaseLostError",
    "NotFoundError",
    "NotHeldError",
    "Record",
    "Request",
    "Reservation",
    "Semaphore",
    "Status",
    "TLSError",
    "TicketingError",
    "UnauthorizedError",
    "UnavailableError",
    "UnknownSemaphoreError",
    "UnsupportedError",
    "WaitTimeoutError",
    "fence",
    "new_id",
]
