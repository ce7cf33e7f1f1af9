"""Proves that a block has stayed in one transaction."""

import secrets
from collections.abc import Sequence

from .._signals import reraise_if_from_handler
from . import _postgresql_session
from ._errors import TransactionLostError
from ._target import Target

_READ_ONLY_TRANSACTION = "25006"  # an SQLSTATE
_MYSQL_READ_ONLY_TRANSACTION = 1792
_LOST = (
    "the fenced transaction did not last until the end of the block: a commit, a rollback, DDL,"
    " a swallowed error or a lost connection ended it"
)


class Mark:
    """A savepoint. It ends with its transaction, however that ends, so removing it proves that this is the same."""

    def __init__(self, target: Target) -> None:
        self._target = target
        self._name = f"ticketing_fence_{secrets.token_hex(8)}"

    def set(self) -> None:
        self._target.run(f"SAVEPOINT {self._name}")

    def remove(self, then: str | None = None) -> None:
        """Raise TransactionLostError if the mark has ended. Otherwise also execute the statement `then`."""
        statements = [self._removal()] if then is None else [self._removal(), then]
        try:
            for text in self._as_texts(statements):
                self._target.remove_mark(text)
        except Exception as error:
            reraise_if_from_handler(error)
            raise TransactionLostError(_LOST) from error

    def require_after(self, refusal: Exception) -> None:
        """Remove the mark. If it has ended, raise TransactionLostError with the block's own error as its cause."""
        try:
            self.remove()
        except TransactionLostError as lost:
            raise lost from refusal

    def remove_after_error(self) -> None:
        self._target.remove_mark_after_error(self._removal(), None)

    def _removal(self) -> str:
        return f"RELEASE SAVEPOINT {self._name}"

    def _as_texts(self, statements: list[str]) -> Sequence[str]:
        return statements


class CursorMark(Mark):
    """A cursor of PostgreSQL, which also makes every commit fail while it exists."""

    def set(self) -> None:
        self._target.run(_postgresql_session.forbid_commit(self._name))

    def remove_after_error(self) -> None:
        self._target.remove_mark_after_error(self._removal(), _postgresql_session.close_if_present(self._name))

    def _removal(self) -> str:
        return f"CLOSE {self._name}"

    def _as_texts(self, statements: list[str]) -> Sequence[str]:
        return _postgresql_session.as_texts(self._target, statements)


def may_be_refusal(error: BaseException) -> bool:
    """Report whether a database has refused an early commit or a write. A replica refuses writes in the same way."""
    cause = error.__cause__  # frameworks keep the driver's error there
    return _is_refusal(error) or (cause is not None and _is_refusal(cause))


def _is_refusal(error: BaseException) -> bool:
    sqlstate = getattr(error, "sqlstate", None) or getattr(error, "pgcode", None)  # the latter is psycopg2
    is_mysql = type(error).__name__ == "OperationalError" and error.args[:1] == (_MYSQL_READ_ONLY_TRANSACTION,)
    is_early_commit = sqlstate is not None and _postgresql_session.EARLY_COMMIT in str(error)
    return sqlstate == _READ_ONLY_TRANSACTION or is_mysql or is_early_commit
