"""Reservations and database fencing for the Ticketing lock server."""

from . import fence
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
    WaitTimeoutError,
)
from ._request import Request, new_id
from ._sync import Client, Reservation

__all__ = [
    "AsyncClient",
    "AsyncReservation",
    "BusyError",
    "Client",
    "ClosedError",
    "ConflictError",
    "ForbiddenError",
    "IndeterminateError",
    "InvalidError",
    "KeyState",
    "LeaseLostError",
    "NotFoundError",
    "NotHeldError",
    "Request",
    "Reservation",
    "Status",
    "TLSError",
    "TicketingError",
    "UnauthorizedError",
    "UnavailableError",
    "UnknownSemaphoreError",
    "WaitTimeoutError",
    "fence",
    "new_id",
]
