"""Recognizes the kind of connection, without importing a framework that the program does not use."""

import sys
from typing import Any

from .._errors import InvalidError
from ._dbapi import DBAPITarget
from ._target import Target


def target_for(connection: object) -> Target:
    """Find the framework that manages the connection's transactions. One that is not loaded manages none."""
    reject_asyncio(connection)
    if hasattr(connection, "in_atomic_block"):
        from . import _django

        return _django.DjangoTarget(connection)
    if _sqlalchemy_loaded():
        from . import _sqlalchemy

        target = _sqlalchemy.target_for(connection)
        if target is not None:
            return target
    return _target_for_driver(DBAPITarget(connection))


def _target_for_driver(target: DBAPITarget) -> Target:
    """A DB-API connection may have been taken out of a framework."""
    if "django.db" in sys.modules:
        from . import _django

        owner = _django.owner_of(target.driver)
        if owner is not None:
            return _django.DjangoTarget(owner)
    if _sqlalchemy_loaded():
        from . import _sqlalchemy

        _sqlalchemy.reject_if_in_session(target.driver)
    return target


def _sqlalchemy_loaded() -> bool:
    return hasattr(sys.modules.get("sqlalchemy"), "Connection")  # exported since version 2.0


def _is_asyncio(connection: object) -> bool:
    return hasattr(connection, "run_sync") or _is_async_registry(connection)


def _is_async_registry(connection: object) -> bool:
    module = sys.modules.get("sqlalchemy.ext.asyncio")
    return module is not None and isinstance(connection, module.async_scoped_session)


def reject_asyncio(connection: object) -> None:
    if _is_asyncio(connection):
        raise InvalidError(f"use async_transaction() or async_guard() with {type(connection).__name__}")


def require_asyncio(connection: Any) -> Any:
    if not _is_asyncio(connection):
        raise InvalidError(
            f"expected a SQLAlchemy AsyncSession or AsyncConnection, not {type(connection).__name__}; with Django or a"
            " synchronous driver, run transaction() and its whole block in one thread, as sync_to_async does"
        )
    return connection() if _is_async_registry(connection) else connection
