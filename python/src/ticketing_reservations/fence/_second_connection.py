"""The connection on which the fence reads a row without the fenced transaction's own writes."""

import contextvars
import threading
import time
from collections.abc import Callable, Hashable, Mapping
from concurrent.futures import Future, wait
from contextlib import AbstractContextManager
from dataclasses import dataclass
from typing import Any

Row = Mapping[str, Any]
Run = Callable[[str], Any]  # executes a statement, and returns the first column of its first row, if any
Connect = Callable[[], AbstractContextManager[tuple[Run, Callable[[], Row | None]]]]

# The second connection may wait for the fenced transaction: for its place in a full pooler, or for its table lock.
# The database cannot see that deadlock, because the fenced transaction waits in the client.
WAIT_SECONDS = 1
_PAUSE_SECONDS = 30  # after such a wait, so that the following orders do not repeat it

_paused_until: dict[Hashable, float] = {}


class BusyError(Exception):
    """The second connection did not answer in time, now or recently."""


@dataclass(frozen=True)
class Committed:
    """A row as other transactions see it."""

    row: Row
    of_tenant: bool  # the program has chosen the schema, with search_path or USE


@dataclass(frozen=True)
class _Statements:
    namespace: str  # selects where the connection looks for tables
    follow: str  # selects the statement that makes another connection look there
    settings: tuple[str, ...]  # end a read that nobody waits for any longer


_POSTGRESQL = _Statements(
    "SELECT concat(current_database(), current_schemas(false))",
    "SELECT concat('SELECT set_config(''search_path'', ', quote_literal(current_setting('search_path')), ', true)')",
    (f"SET LOCAL lock_timeout = '{2 * WAIT_SECONDS}s'",),
)
_MYSQL = _Statements(
    "SELECT DATABASE()",
    "SELECT concat('USE `', replace(DATABASE(), '`', '``'), '`')",
    (f"SET SESSION lock_wait_timeout = {2 * WAIT_SECONDS}", "SET TRANSACTION ISOLATION LEVEL READ COMMITTED"),
)
_BY_VENDOR = {"postgresql": _POSTGRESQL, "mysql": _MYSQL, "mariadb": _MYSQL}


def in_thread(read: Callable[[], Committed | None]) -> Committed | None:
    """Wait for `read`, or raise BusyError. No driver's own timeout covers a pooler's queue."""
    result: Future[Committed | None] = Future()

    def run() -> None:
        try:
            result.set_result(read())
        except Exception as error:
            result.set_exception(error)

    # A late thread ends, and closes its connection, when the database or the pooler answers.
    threading.Thread(target=contextvars.copy_context().run, args=[run], name="ticketing-fence", daemon=True).start()
    if not wait([result], WAIT_SECONDS).done:
        raise BusyError
    return result.result()


def read_committed(
    database: Hashable,
    vendor: str,
    fenced: Run,
    connect: Connect,
    in_time: Callable[[Callable[[], Committed | None]], Committed | None] = in_thread,
) -> Committed | None:
    """Return None if the second connection sees no row. Raise BusyError if it does not answer in time.

    `connect` opens the connection, and yields a function that runs statements on it and one that reads the row.
    It may outlive this call, so it must not use the fenced connection.
    """
    if time.monotonic() < _paused_until.get(database, 0):
        raise BusyError
    prepare = _preparation(vendor, fenced)

    def read() -> Committed | None:
        with connect() as (second, read_row):
            of_tenant = prepare(second)
            row = read_row()
        return None if row is None else Committed(row, of_tenant)

    try:
        return in_time(read)
    except BusyError:
        _paused_until[database] = time.monotonic() + _PAUSE_SECONDS
        raise


def _preparation(vendor: str, fenced: Run) -> Callable[[Run], bool]:
    """Return a function that points a connection to the fenced one's tables, and reports whether it saw others."""
    statements = _BY_VENDOR.get(vendor)
    if statements is None:
        return lambda _: False
    namespace = fenced(statements.namespace)
    follow = fenced(statements.follow)

    def prepare(second: Run) -> bool:
        for setting in statements.settings:
            second(setting)
        if second(statements.namespace) == namespace:
            return False
        second(follow)
        if second(statements.namespace) != namespace:
            raise LookupError(f"the second connection cannot use the tables of {namespace}")
        return True

    return prepare
