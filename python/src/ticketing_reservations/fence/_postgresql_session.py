"""Has PostgreSQL refuse an early commit, and any write after the end of the fenced transaction.

Each SELECT says FOR UPDATE, even without a table, or Pgpool-II may send it to a standby.
"""

from typing import Any

from ._cleanup import Cleanup
from ._target import Target

EARLY_COMMIT = "only the fence may commit this transaction"

_IDLE = 0  # libpq's status of a connection without a transaction
# It prefers a reset to the value off, so that the session still follows the server's configuration.
_ALLOW_LATER_WRITES = (
    "SELECT set_config('ticketing.read_only', '', false),"
    " CASE WHEN set_config('default_transaction_read_only', NULL, false) = 'on'"
    " THEN set_config('default_transaction_read_only', 'off', false) END"
    " WHERE current_setting('ticketing.read_only', true) = 'on' FOR UPDATE"
)


def forbid_commit(name: str) -> str:
    """A commit evaluates this cursor, and fails. random() keeps the planner from evaluating it."""
    return f"DECLARE {name} CURSOR WITH HOLD FOR SELECT ('{EARLY_COMMIT}' || left(random()::text, 0))::int"


def close_if_present(name: str) -> str:
    """Closing a cursor that a rollback to a savepoint has removed would fail the enclosing transaction."""
    is_present = f"EXISTS (SELECT FROM pg_cursors WHERE name = '{name}')"
    return f"DO $$BEGIN IF {is_present} THEN EXECUTE 'CLOSE {name}'; END IF; END$$"


def forbid_later_writes(target: Target, cleanup: Cleanup) -> None:
    """Make every later transaction of the session read-only, unless the present one has already run a statement.

    Only a committed setting outlasts a rollback, so this commits, and chains a transaction with the same options.
    A pooler reports a process ID of its own. The setting would then reach its other clients, so it stays unchanged.
    """
    pid = _pid_if_idle(target.driver)
    if pid is None or not target.may_commit_and_chain():
        return
    forbid = (
        "SELECT set_config('ticketing.read_only', 'on', false),"
        " set_config('default_transaction_read_only', 'on', false)"
        f" WHERE pg_backend_pid() = {pid:d} AND current_setting('default_transaction_read_only') = 'off' FOR UPDATE"
    )
    cleanup.unless_committed = _ALLOW_LATER_WRITES
    for text in as_texts(target, [forbid, "COMMIT AND CHAIN"]):
        target.run(text)


def as_texts(target: Target, statements: list[str]) -> list[str]:
    """Join the statements to save round trips, unless the driver prepares every text."""
    is_psycopg = _is_psycopg(target.driver)
    if is_psycopg and getattr(target.driver, "prepare_threshold", None) != 0:
        return ["; ".join(statements)]
    return statements


def _pid_if_idle(driver: Any) -> int | None:
    """These drivers send their BEGIN only with the first statement."""
    if _is_psycopg(driver):
        return driver.info.backend_pid if driver.info.transaction_status == _IDLE else None
    if hasattr(driver, "get_server_pid"):  # asyncpg
        return None if driver.is_in_transaction() else driver.get_server_pid()
    return None


def _is_psycopg(driver: Any) -> bool:
    return hasattr(getattr(driver, "info", None), "backend_pid")
