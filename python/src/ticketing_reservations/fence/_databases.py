"""The SQL of each database."""

import hashlib
import math

from ._dialect import Dialect, Rows
from ._errors import SnapshotError
from ._target import Target

_MAX_IDLE_SECONDS = 2_147_483  # PostgreSQL keeps milliseconds in 32 bits
_MYSQL_NO_SUCH_SAVEPOINT = 1305


class _UpsertRows:
    """PostgreSQL and SQLite fail by themselves when a transaction writes a row that its snapshot hides."""

    def __init__(self, target: Target, literal: str) -> None:
        self._run = target.run
        self._literal = literal

    def lock(self, name: bytes) -> int:
        literal = self._literal.format(name.hex())
        self._run(
            f"INSERT INTO ticketing_fence (name, token) VALUES ({literal}, 0)"
            " ON CONFLICT (name) DO UPDATE SET token = ticketing_fence.token"
        )
        return int(self._run(f"SELECT token FROM ticketing_fence WHERE name = {literal}"))

    def record(self, name: bytes, token: int, stored: int) -> None:
        self._run(f"UPDATE ticketing_fence SET token = {token:d} WHERE name = {self._literal.format(name.hex())}")


class _InnoDBRows:
    """InnoDB writes the latest version of a row while plain reads may return an older snapshot, so compare the two.

    A second row per key, its revision, counts the transactions that left the token unchanged.
    """

    def __init__(self, target: Target) -> None:
        self._target = target
        # With this MariaDB setting, a statement opens the snapshot before it waits for a lock, and then fails.
        snapshot_isolation = target.run(
            "SELECT 0 /*M! + (SELECT COUNT(*) FROM information_schema.SESSION_VARIABLES"
            " WHERE VARIABLE_NAME = 'INNODB_SNAPSHOT_ISOLATION' AND VARIABLE_VALUE = 'ON') */"
        )
        self._prefix = "SET STATEMENT innodb_snapshot_isolation = OFF FOR " if snapshot_isolation else ""

    def lock(self, name: bytes) -> int:
        rows = f"(x'{name.hex()}', 0), (x'{self._revision_name(name).hex()}', 0)"
        self._run(f"INSERT INTO ticketing_fence (name, token) VALUES {rows} ON DUPLICATE KEY UPDATE token = token")
        return self._read(name, "FOR UPDATE")

    def record(self, name: bytes, token: int, stored: int) -> None:
        revision_name = self._revision_name(name)
        revision = self._read(revision_name, "FOR UPDATE")
        visible = self._read(name), self._read(revision_name)
        if visible != (stored, revision):
            raise SnapshotError("the transaction's snapshot predates the last commit on this key; roll back and retry")
        if stored == token:
            self._write(revision_name, revision + 1)
        else:
            self._write(name, token)

    def _revision_name(self, name: bytes) -> bytes:
        return b"\xff" + hashlib.sha256(name).digest()  # keys are UTF-8, so none starts with 0xFF

    def _read(self, name: bytes, clause: str = "") -> int:
        return self._run(f"SELECT token FROM ticketing_fence WHERE name = x'{name.hex()}' {clause}") or 0

    def _write(self, name: bytes, value: int) -> None:
        self._run(f"UPDATE ticketing_fence SET token = {value:d} WHERE name = x'{name.hex()}'")

    def _run(self, statement: str) -> int | None:
        value: int | None = self._target.run(self._prefix + statement)
        return value


class _PostgreSQL(Dialect):
    schema = "CREATE TABLE IF NOT EXISTS ticketing_fence (name bytea PRIMARY KEY, token bigint NOT NULL)"

    def _in_transaction(self, target: Target) -> bool:
        target.run("SELECT set_config('ticketing.fence', 'on', true)")
        return bool(target.run("SELECT current_setting('ticketing.fence', true) = 'on'"))

    def _rows(self, target: Target) -> Rows:
        return _UpsertRows(target, "decode('{}', 'hex')")

    def _limit_transaction(self, target: Target, seconds: float) -> None:
        setting = "'idle_in_transaction_session_timeout'"
        limit = f"'{math.ceil(min(seconds, _MAX_IDLE_SECONDS) * 1000)}ms'"
        target.run(  # 0 means no limit
            f"SELECT set_config({setting}, {limit}, true)"
            f" WHERE current_setting({setting})::interval NOT BETWEEN '1ms' AND {limit}"
        )


class _SQLite(Dialect):
    schema = "CREATE TABLE IF NOT EXISTS ticketing_fence (name BLOB PRIMARY KEY, token INTEGER NOT NULL) WITHOUT ROWID"

    def _in_transaction(self, target: Target) -> bool:
        target.run("DELETE FROM ticketing_fence WHERE 0")  # sqlite3 begins a transaction only before a write
        return bool(target.driver.in_transaction)

    def _rows(self, target: Target) -> Rows:
        return _UpsertRows(target, "x'{}'")


def _set_idle_timeouts(assignment: str) -> str:
    """Apply an assignment to each idle timeout. Only MariaDB has the last three, which override wait_timeout."""
    mariadb = "idle_transaction_timeout", "idle_write_transaction_timeout", "idle_readonly_transaction_timeout"
    assignments = ", ".join(assignment.format(name=name) for name in mariadb)
    return f"SET {assignment.format(name='wait_timeout')} /*M! , {assignments} */"


class _MySQL(Dialect):
    schema = (
        "CREATE TABLE IF NOT EXISTS ticketing_fence (name varbinary(128) PRIMARY KEY, token bigint NOT NULL)"
        " ENGINE = InnoDB"
    )
    _restore_session = _set_idle_timeouts(
        "SESSION {name} = CAST(COALESCE(@ticketing_{name}, @@{name}) AS UNSIGNED), @ticketing_{name} = NULL"
    )

    def _in_transaction(self, target: Target) -> bool:
        target.run("SAVEPOINT ticketing_fence")
        try:
            target.run("RELEASE SAVEPOINT ticketing_fence")
        except Exception as error:
            cause = getattr(error, "orig", error)  # SQLAlchemy wraps the driver's error
            if cause.args[:1] == (_MYSQL_NO_SUCH_SAVEPOINT,):
                return False
            raise
        return True

    def _rows(self, target: Target) -> Rows:
        return _InnoDBRows(target)

    def _limit_session(self, target: Target, seconds: float) -> None:
        limit = int(min(seconds, _MAX_IDLE_SECONDS)) + 1
        save = "@ticketing_{name} = COALESCE(@ticketing_{name}, @@{name})"
        lower = f"SESSION {{name}} = CAST(LEAST(@@{{name}}, {limit}) AS UNSIGNED)"
        target.run(_set_idle_timeouts(f"{save}, {lower}"))


POSTGRESQL: Dialect = _PostgreSQL()
MYSQL: Dialect = _MySQL()  # also for MariaDB
SQLITE: Dialect = _SQLite()
