"""Rejects the database writes of a holder that has outlived its lease.

    with fence.POSTGRESQL.transaction(session, cart):
        seat = session.get(Seat, 12)
        if seat.buyer is None:
            seat.buyer = buyer

The fence takes a Django connection, a SQLAlchemy session or connection (sync or asyncio), or a DB-API connection.
It shares its table and rules with the other clients; see docs/FENCING.md.
"""

import sys

from ._databases import MYSQL, POSTGRESQL, SQLITE
from ._dbapi import Connection
from ._dialect import Dialect, Holder
from ._errors import ExpiredError, RepeatedError, SnapshotError, StaleError, TransactionLostError

if "django" in sys.modules:  # now, because instances are loaded before the first fence
    from . import _django_models  # noqa: F401

__all__ = [
    "MYSQL",
    "POSTGRESQL",
    "SQLITE",
    "Connection",
    "Dialect",
    "ExpiredError",
    "Holder",
    "RepeatedError",
    "SnapshotError",
    "StaleError",
    "TransactionLostError",
]
