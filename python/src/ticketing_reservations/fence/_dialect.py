"""The steps of the fence that all databases share."""

import secrets
import sys
from abc import ABC, abstractmethod
from collections.abc import AsyncIterator, Iterator, Sequence
from contextlib import AbstractContextManager, asynccontextmanager, contextmanager
from typing import Protocol

from .._errors import InvalidError
from ._detect import reject_asyncio, require_asyncio, target_for
from ._errors import ExpiredError, RepeatedError, StaleError, TransactionLostError
from ._target import Target

_MAX_TOKEN = 2**63 - 1


class Holder(Protocol):
    """A grant, such as a held reservation. `remaining` is in seconds."""

    @property
    def keys(self) -> Sequence[str]: ...
    @property
    def token(self) -> int | None: ...
    @property
    def remaining(self) -> float: ...


class Rows(Protocol):
    """The rows of the table ticketing_fence, in one transaction."""

    def lock(self, name: bytes) -> int:
        """Lock a key's row, creating it if needed, and return its token."""

    def record(self, name: bytes, token: int, stored: int) -> None:
        """Replace the token that `lock` returned."""


class Dialect(ABC):
    """The fence for one kind of database. Execute `schema` once to create its table.

    `connection` is a Django connection, a SQLAlchemy session or connection, or a DB-API connection. One that the fence
    cannot protect raises InvalidError.
    """

    schema: str
    _restore_session: str | None = None  # the statement that undoes _limit_session

    def guard(self, connection: object, holder: Holder, *, once: bool = False) -> None:
        """Fence the current transaction for all keys of `holder`, or raise StaleError. Roll back after any error.

        Decide only on what you read after this call. A holder may pass any number of times, unless `once` is set.
        The protection ends with the transaction, and only `transaction` notices if that happens early.
        """
        self._guard(target_for(connection), holder, once)

    def transaction(self, connection: object, holder: Holder, *, once: bool = False) -> AbstractContextManager[None]:
        """Run the block in a fenced transaction, then commit, or roll back after an exception.

        Raises TransactionLostError if that transaction did not last until the end of the block. Unlike `guard`, this
        also limits the transaction's idle time on MySQL and MariaDB.
        """
        reject_asyncio(connection)  # at once, so that `async with` gets this advice too
        return self._transaction(connection, holder, once)

    async def async_guard(self, connection: object, holder: Holder, *, once: bool = False) -> None:
        """`guard` for a SQLAlchemy AsyncSession or AsyncConnection."""
        await require_asyncio(connection).run_sync(self.guard, holder, once=once)

    @asynccontextmanager
    async def async_transaction(self, connection: object, holder: Holder, *, once: bool = False) -> AsyncIterator[None]:
        """`transaction` for a SQLAlchemy AsyncSession or AsyncConnection."""
        run_sync = require_asyncio(connection).run_sync
        block = await run_sync(self._transaction, holder, once)
        await run_sync(lambda _: block.__enter__())
        try:
            yield
        except BaseException:
            failure = sys.exc_info()
            await run_sync(lambda _: block.__exit__(*failure))
            raise
        await run_sync(lambda _: block.__exit__(None, None, None))

    @contextmanager
    def _transaction(self, connection: object, holder: Holder, once: bool) -> Iterator[None]:
        target = target_for(connection)
        # A savepoint ends with its transaction, however that ends, so releasing it proves that this is still the same.
        savepoint = f"ticketing_fence_{secrets.token_hex(8)}"
        with target.transaction(self._restore_session):
            self._limit_session(target, _remaining(holder))
            self._guard(target, holder, once)
            target.run(f"SAVEPOINT {savepoint}")
            yield
            target.flush()
            try:
                target.run(f"RELEASE SAVEPOINT {savepoint}")
            except Exception as error:
                raise TransactionLostError(
                    "the fenced transaction did not last until the end of the block: a commit, a rollback, DDL,"
                    " a swallowed error or a lost connection ended it"
                ) from error

    def _guard(self, target: Target, holder: Holder, once: bool) -> None:
        token = holder.token
        remaining = _remaining(holder)
        if not holder.keys or token is None or not 0 < token <= _MAX_TOKEN:
            raise InvalidError(f"a holder needs keys and a token from 1 to {_MAX_TOKEN}")
        if not self._in_transaction(target):
            raise InvalidError(
                "a fence protects nothing in autocommit mode; use transaction() or begin one,"
                " and with SQLAlchemy choose an isolation level other than AUTOCOMMIT"
            )
        self._limit_transaction(target, remaining)
        rows = self._rows(target)
        names = sorted({key.encode() for key in holder.keys})  # one lock order, so overlapping sets cannot deadlock
        stored = {name: rows.lock(name) for name in names}
        highest = max(stored.values())
        if highest > token:
            raise StaleError(f"token {token} is stale: the database has seen {highest}")
        if highest == token and once:
            raise RepeatedError(f"a transaction with token {token} has already been committed")
        for name in names:
            rows.record(name, token, stored[name])
        target.expire()

    @abstractmethod
    def _in_transaction(self, target: Target) -> bool:
        """Report whether consecutive statements share a transaction."""

    @abstractmethod
    def _rows(self, target: Target) -> Rows: ...

    def _limit_transaction(self, target: Target, seconds: float) -> None:
        """Limit the idle time through a setting that ends with the transaction, if the database has one."""
        return

    def _limit_session(self, target: Target, seconds: float) -> None:
        """Limit the idle time through settings that last until _restore_session."""
        return


def _remaining(holder: Holder) -> float:
    seconds = holder.remaining
    if holder.token is None or seconds <= 0:
        raise ExpiredError("the reservation is not held, or its lease has expired")
    return seconds
