"""The connection on which the fence reads a row without the fenced transaction's own writes."""

import contextvars
import logging
import math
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
_PAUSE_SECONDS = 30  # after two such waits, so that the following orders do not repeat them

_logger = logging.getLogger("ticketing_reservations")


class BusyError(Exception):
    """The second connection did not answer in time, now or recently."""

    def __init__(self, still_reads: Callable[[], bool] = lambda: False) -> None:
        super().__init__()
        self.still_reads = still_reads


class _Pause:
    """Suspends one database's second connections after repeated timeouts. A race can only repeat the warning."""

    def __init__(self) -> None:
        self._end = -math.inf
        self._last_timeout = -math.inf
        self._still_reads: Callable[[], bool] = lambda: False

    def is_on(self) -> bool:
        now = time.monotonic()
        if now >= self._end and self._still_reads():  # or a silent peer would collect readers without a bound
            self._start(now)
        return now < self._end

    def note_timeout(self, still_reads: Callable[[], bool]) -> None:
        now = time.monotonic()
        is_repeated = now < max(self._last_timeout, self._end) + _PAUSE_SECONDS
        self._last_timeout = now
        if is_repeated and now >= self._end:
            self._start(now)
            self._still_reads = still_reads

    def _start(self, now: float) -> None:
        self._end = now + _PAUSE_SECONDS
        _logger.warning(
            "the fence's second connection keeps timing out; for %d seconds, the check of objects from before the"
            " fence guesses who has changed a row, and can be wrong; load objects after the fence to avoid that",
            _PAUSE_SECONDS,
        )


_pauses: dict[Hashable, _Pause] = {}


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
    reader = threading.Thread(target=contextvars.copy_context().run, args=[run], name="ticketing-fence", daemon=True)
    reader.start()
    if not wait([result], WAIT_SECONDS).done:
        raise BusyError(reader.is_alive)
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
    pause = _pauses.setdefault(database, _Pause())
    if pause.is_on():
        raise BusyError
    prepare = _preparation(vendor, fenced)

    def read() -> Committed | None:
        with connect() as (second, read_row):
            of_tenant = prepare(second)
            row = read_row()
        return None if row is None else Committed(row, of_tenant)

    try:
        return in_time(read)
    except BusyError as error:
        pause.note_timeout(error.still_reads)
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
