"""Reservations and database fencing for the Ticketing lock server."""

import importlib
from typing import TYPE_CHECKING

from ._admin import Admin, AsyncAdmin, Controls
from ._async import AsyncClient, AsyncReservation, AsyncSeatMap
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
    WaitTooLongError,
)
from ._observer import Observation
from ._records import Record
from ._request import Request, new_id
from ._semaphore import Brake, Funnel, Semaphore, Shop
from ._sync import Client, Reservation, SeatMap

if TYPE_CHECKING:
    from . import fence
else:

    def __getattr__(name: str) -> object:
        """Import the fence on first use, because it extends Django's models."""
        if name != "fence":
            raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
        return importlib.import_module(".fence", __name__)


__all__ = [
    "Admin",
    "AsyncAdmin",
    "AsyncClient",
    "AsyncReservation",
    "AsyncSeatMap",
    "Brake",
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
    "Observation",
    "Record",
    "Request",
    "Reservation",
    "SeatMap",
    "Semaphore",
    "Shop",
    "Status",
    "TLSError",
    "TicketingError",
    "UnauthorizedError",
    "UnavailableError",
    "UnknownSemaphoreError",
    "UnsupportedError",
    "WaitTimeoutError",
    "WaitTooLongError",
    "fence",
    "new_id",
]
