"""The fence on DB-API connections, including those of DBUtils pools."""

from collections.abc import Callable, Iterator
from contextlib import ExitStack, closing, contextmanager
from functools import partial
from typing import Any, Protocol

from .._errors import InvalidError
from .._signals import IgnoreFailure
from ._cleanup import Cleanup, clean_up
from ._target import ASYNC_DRIVER, Target, run

# Each driver's connection that is inside transaction(), by its id(). If an interrupt leaves one here, the reference
# keeps a later connection from getting the same id().
_in_block: dict[int, object] = {}


class Connection(Protocol):
    """The part of a DB-API connection that the fence uses."""

    def cursor(self) -> Any: ...
    def commit(self) -> object: ...
    def rollback(self) -> object: ...


class DBAPITarget(Target):
    def __init__(self, connection: Any) -> None:
        if hasattr(connection, "__aenter__") or hasattr(connection, "fetchval"):  # the latter is asyncpg
            raise InvalidError(ASYNC_DRIVER)
        if not all(hasattr(connection, method) for method in ("cursor", "commit", "rollback")):
            raise InvalidError(
                "the fence needs a Django connection, a SQLAlchemy session or connection, or a DB-API connection,"
                f" not {type(connection).__name__}"
            )
        cursor = connection.cursor()
        if hasattr(cursor, "__aenter__"):
            raise InvalidError(ASYNC_DRIVER)
        with closing(cursor):
            self._driver = getattr(cursor, "connection", connection)
            self._steady = cursor._con if type(cursor).__name__ == "SteadyDBCursor" else None
        self._connection = connection

    @property
    def driver(self) -> Any:
        return self._driver

    def run(self, statement: str) -> Any:
        if self._steady is None:
            return run(self._connection, statement)
        # DBUtils replays a failed statement on a new connection unless it knows of a transaction. Its begin() sets this
        # flag, but also sends BEGIN, which on MySQL would commit the caller's earlier writes unfenced.
        self._steady._transaction = True
        return run(self._driver, statement)

    @contextmanager
    def transaction(self, cleanup: Cleanup) -> Iterator[None]:
        if id(self._driver) in _in_block:
            raise InvalidError("transaction() cannot commit inside another transaction(); use `with guard():` there")
        with ExitStack() as stack:
            stack.callback(_in_block.pop, id(self._driver), None)
            _in_block[id(self._driver)] = self._driver
            self._suspend_reconnects(stack)
            self._suspend_autocommit(stack)
            stack.callback(clean_up, self._driver, cleanup)
            try:
                yield
                self._connection.commit()
                cleanup.note_commit()
            except BaseException:
                with IgnoreFailure():  # the server may have closed the connection
                    self._connection.rollback()
                raise

    def _suspend_reconnects(self, stack: ExitStack) -> None:
        """Keep DBUtils from replacing the connection after an error that the block might swallow."""
        if self._steady is not None:
            stack.callback(setattr, self._steady, "_failures", self._steady._failures)
            self._steady._failures = ()

    def _suspend_autocommit(self, stack: ExitStack) -> None:
        """Turn autocommit off, so that writes can be rolled back even if the fenced transaction ends before them."""
        switch = _autocommit_switch(self._driver)
        if switch is None:
            return
        if self._is_unknown_wrapper():
            raise InvalidError(
                f"{type(self._connection).__name__} wraps a connection in autocommit mode, and could commit or replay"
                " writes outside the fence; turn autocommit off, or pass the driver's own connection"
            )
        with IgnoreFailure():  # psycopg refuses inside a transaction, which the fence then joins
            switch(False)
            stack.callback(_resume_autocommit, switch)

    def _is_unknown_wrapper(self) -> bool:
        is_driver = self._connection == self._driver  # true for transparent proxies too
        is_sqlalchemy_proxy = getattr(self._connection, "dbapi_connection", None) is self._driver
        return not is_driver and not is_sqlalchemy_proxy and self._steady is None


def _autocommit_switch(driver: Any) -> Callable[[bool], object] | None:
    """Return the function that sets the driver's autocommit mode, or None if that mode is off."""
    if hasattr(driver, "get_autocommit"):  # PyMySQL and mysqlclient
        return driver.autocommit if driver.get_autocommit() else None
    mode = getattr(driver, "autocommit", None)
    if isinstance(mode, bool):
        return partial(setattr, driver, "autocommit") if mode else None
    if hasattr(driver, "in_transaction") and getattr(driver, "isolation_level", "") is None:  # sqlite3's legacy control
        return lambda on: setattr(driver, "isolation_level", None if on else "DEFERRED")
    return None


def _resume_autocommit(switch: Callable[[bool], object]) -> None:
    with IgnoreFailure():  # the server may have closed the connection
        switch(True)
