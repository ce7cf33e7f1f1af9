"""Rejects the database writes of a holder that has outlived its lease, on any DB-API connection.

    with fence.POSTGRESQL.transaction(connection, cart):
        connection.cursor().execute("UPDATE seats SET buyer = %s WHERE id = %s AND buyer IS NULL", [buyer, seat])

The table and its rules are those of the Go package client/fence. Statements contain only integers and hexadecimal
literals, which makes them independent of the driver's parameter style.
"""

import hashlib
import math
from abc import ABC, abstractmethod
from collections.abc import Iterator, Sequence
from contextlib import closing, contextmanager, suppress
from typing import Any, Protocol

from ._errors import InvalidError, TicketingError

_MAX_TOKEN = 2**63 - 1
_MYSQL_NO_SUCH_SAVEPOINT = 1305


class StaleError(TicketingError):
    """A later holder has passed the fence."""


class RepeatedError(StaleError):
    """With `once`: this holder has already committed a transaction."""


class ExpiredError(StaleError):
    """The holder has no lease left."""


class SnapshotError(TicketingError):
    """On MySQL and MariaDB, the transaction's snapshot hides a fenced commit. Roll back and retry."""


class Holder(Protocol):
    """A grant, such as a held reservation. `remaining` is in seconds."""

    @property
    def keys(self) -> Sequence[str]: ...
    @property
    def token(self) -> int | None: ...
    @property
    def remaining(self) -> float: ...


class Connection(Protocol):
    """The part of a DB-API connection that the fence uses."""

    def cursor(self) -> Any: ...
    def commit(self) -> object: ...
    def rollback(self) -> object: ...


def _run(connection: Connection, statement: str) -> Any:
    """Execute a statement, and return the first column of its first row, if any."""
    with closing(connection.cursor()) as cursor:
        cursor.execute(statement)
        for row in cursor.fetchall() if cursor.description else ():
            return next(iter(row.values() if isinstance(row, dict) else row))
    return None


class Dialect(ABC):
    """The fence for one kind of database. Execute `schema` once to create its table."""

    schema: str

    def guard(self, connection: Connection, holder: Holder, *, once: bool = False) -> None:
        """Fence the current transaction for all keys of `holder`, or raise StaleError. Roll back after any error.

        Decide only on what you read after this call. A holder may pass any number of times, unless `once` is set.
        """
        token, remaining = holder.token, holder.remaining
        if token is None or remaining <= 0:
            raise ExpiredError("the reservation is not held, or its lease has expired")
        if not holder.keys or not 0 < token <= _MAX_TOKEN:
            raise InvalidError(f"a holder needs keys and a token from 1 to {_MAX_TOKEN}")
        if not self._in_transaction(connection):
            raise InvalidError("a fence protects nothing in autocommit mode; use transaction() or begin one")
        self._limit_transaction(connection, remaining)
        names = sorted({key.encode() for key in holder.keys})  # one lock order, so overlapping sets cannot deadlock
        stored = {name: self._lock(connection, name) for name in names}
        highest = max(stored.values())
        if highest > token:
            raise StaleError(f"token {token} is stale: the database has seen {highest}")
        if highest == token and once:
            raise RepeatedError(f"a transaction with token {token} has already been committed")
        for name in names:
            self._record(connection, name, token, stored[name])

    @contextmanager
    def transaction(self, connection: Connection, holder: Holder, *, once: bool = False) -> Iterator[None]:
        """Run the block in a fenced transaction, then commit, or roll back after an exception.

        Unlike `guard`, this also bounds the transaction by the lease on MySQL and MariaDB.
        """
        with self._limit_session(connection, holder.remaining):
            autocommit = False  # in that mode, some drivers ignore commit() and rollback()
            try:
                if autocommit := not self._in_transaction(connection):
                    _run(connection, "BEGIN")
                self.guard(connection, holder, once=once)
                yield
                if autocommit:
                    _run(connection, "COMMIT")
                connection.commit()
            except BaseException:
                with suppress(Exception):  # the server may have closed the connection
                    if autocommit:
                        _run(connection, "ROLLBACK")
                    connection.rollback()
                raise

    @abstractmethod
    def _in_transaction(self, connection: Connection) -> bool:
        """Report whether consecutive statements share a transaction."""

    def _limit_transaction(self, connection: Connection, seconds: float) -> None:
        return

    @contextmanager
    def _limit_session(self, connection: Connection, seconds: float) -> Iterator[None]:
        yield

    def _literal(self, name: bytes) -> str:
        return f"x'{name.hex()}'"

    def _read(self, connection: Connection, name: bytes, clause: str = "") -> int:
        return _run(connection, f"SELECT token FROM ticketing_fence WHERE name = {self._literal(name)} {clause}") or 0

    def _write(self, connection: Connection, name: bytes, value: int) -> None:
        _run(connection, f"UPDATE ticketing_fence SET token = {value:d} WHERE name = {self._literal(name)}")

    def _lock(self, connection: Connection, name: bytes) -> int:
        """Lock a key's row, creating it if needed, and return its token."""
        _run(
            connection,
            f"INSERT INTO ticketing_fence (name, token) VALUES ({self._literal(name)}, 0)"
            " ON CONFLICT (name) DO UPDATE SET token = ticketing_fence.token",
        )
        return self._read(connection, name)

    def _record(self, connection: Connection, name: bytes, token: int, stored: int) -> None:
        self._write(connection, name, token)


class _PostgreSQL(Dialect):
    schema = "CREATE TABLE IF NOT EXISTS ticketing_fence (name bytea PRIMARY KEY, token bigint NOT NULL)"

    def _in_transaction(self, connection: Connection) -> bool:
        _run(connection, "SELECT set_config('ticketing.fence', 'on', true)")
        return bool(_run(connection, "SELECT current_setting('ticketing.fence', true) = 'on'"))

    def _limit_transaction(self, connection: Connection, seconds: float) -> None:
        limit = f"'{math.ceil(seconds * 1000)}ms'"
        # current_setting is NULL for a setting that this version lacks, and 0 means no limit.
        _run(
            connection,
            f"SELECT set_config(name, {limit}, true) FROM unnest(ARRAY["
            "'idle_in_transaction_session_timeout', 'statement_timeout', 'transaction_timeout']) AS name"
            f" WHERE current_setting(name, true)::interval NOT BETWEEN '1ms' AND {limit}",
        )

    def _literal(self, name: bytes) -> str:
        return f"decode('{name.hex()}', 'hex')"


class _SQLite(Dialect):
    schema = "CREATE TABLE IF NOT EXISTS ticketing_fence (name BLOB PRIMARY KEY, token INTEGER NOT NULL) WITHOUT ROWID"

    def _in_transaction(self, connection: Connection) -> bool:
        with closing(connection.cursor()) as cursor:
            cursor.execute("DELETE FROM ticketing_fence WHERE 0")  # sqlite3 begins a transaction only before a write
            return bool(cursor.connection.in_transaction)


class _MySQL(Dialect):
    """InnoDB writes the latest version of a row while plain reads may return an older snapshot, so compare the two.

    A second row per key, its revision, counts the transactions that left the token unchanged.
    """

    schema = (
        "CREATE TABLE IF NOT EXISTS ticketing_fence (name varbinary(128) PRIMARY KEY, token bigint NOT NULL)"
        " ENGINE = InnoDB"
    )

    def _in_transaction(self, connection: Connection) -> bool:
        _run(connection, "SAVEPOINT ticketing_fence")
        try:
            _run(connection, "RELEASE SAVEPOINT ticketing_fence")
        except Exception as error:
            if error.args[:1] == (_MYSQL_NO_SUCH_SAVEPOINT,):
                return False
            raise
        return True

    @contextmanager
    def _limit_session(self, connection: Connection, seconds: float) -> Iterator[None]:
        previous = int(_run(connection, "SELECT @@SESSION.wait_timeout"))
        _run(connection, f"SET SESSION wait_timeout = {min(previous, int(seconds) + 1)}")
        try:
            yield
        finally:
            with suppress(Exception):  # the server may have closed the connection
                _run(connection, f"SET SESSION wait_timeout = {previous}")

    def _revision_name(self, name: bytes) -> bytes:
        return b"\xff" + hashlib.sha256(name).digest()  # keys are UTF-8, so none starts with 0xFF

    def _lock(self, connection: Connection, name: bytes) -> int:
        rows = f"({self._literal(name)}, 0), ({self._literal(self._revision_name(name))}, 0)"
        _run(connection, f"INSERT INTO ticketing_fence (name, token) VALUES {rows} ON DUPLICATE KEY UPDATE token=token")
        return self._read(connection, name, "FOR UPDATE")

    def _record(self, connection: Connection, name: bytes, token: int, stored: int) -> None:
        revision_name = self._revision_name(name)
        revision = self._read(connection, revision_name, "FOR UPDATE")
        if (self._read(connection, name), self._read(connection, revision_name)) != (stored, revision):
            raise SnapshotError("the transaction's snapshot predates the last commit on this key; roll back and retry")
        if stored == token:
            self._write(connection, revision_name, revision + 1)
        else:
            self._write(connection, name, token)


POSTGRESQL: Dialect = _PostgreSQL()
MYSQL: Dialect = _MySQL()  # also for MariaDB
SQLITE: Dialect = _SQLite()
