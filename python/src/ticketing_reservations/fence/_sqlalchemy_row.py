"""Reads the row of a SQLAlchemy object from before the fence."""

import asyncio
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager
from functools import partial
from typing import Any

from sqlalchemy import Boolean, Connection, StaticPool, literal_column, select
from sqlalchemy.orm import InstanceState
from sqlalchemy.util import await_only, greenlet_spawn

from . import _row_version, _second_connection
from ._second_connection import BusyError, Committed, Row, Run

_tasks: set[asyncio.Task[Any]] = set()  # the event loop refers to them only weakly


class MappedRow:
    """The attributes `keys` of an object, as the database has them."""

    def __init__(self, connection: Connection, state: InstanceState[Any], keys: list[str]) -> None:
        self._connection = connection
        self._mapper = state.mapper
        self._keys = keys
        identity = zip(self._mapper.primary_key, state.identity or (), strict=True)
        self._same_row = [column == value for column, value in identity]
        query = select(*(getattr(self._mapper.class_, key) for key in keys)).where(*self._same_row)
        schemas = connection.get_execution_options().get("schema_translate_map")
        self._query = query.execution_options(schema_translate_map=schemas)

    def current(self) -> Row | None:
        return self._read(self._connection)

    def is_own_version(self, table: str) -> bool | None:
        def evaluate(expression: str) -> Any:
            query = select(literal_column(expression, Boolean)).select_from(self._mapper.persist_selectable)
            return fenced.execute(query.where(*self._same_row)).scalar_one()

        fenced = self._connection
        quoted = fenced.dialect.identifier_preparer.quote(table)
        return _row_version.is_own(fenced.engine.name, partial(_run, fenced), quoted, evaluate)

    def committed(self) -> Committed | None:
        engine = self._connection.engine
        if isinstance(engine.pool, StaticPool):  # its creator may return the transaction's own connection
            return None
        in_time = _in_task if engine.dialect.is_async else _second_connection.in_thread
        fenced = partial(_run, self._connection)
        return _second_connection.read_committed(engine.url, engine.name, fenced, self._connect, in_time)

    @contextmanager
    def _connect(self) -> Iterator[tuple[Run, Callable[[], Row | None]]]:
        """The second connection has a pool of its own, because waiting buyers may have exhausted the engine's."""
        engine = self._connection.engine
        pool = engine.pool.recreate()
        try:
            with closing(Connection(engine, pool.connect())) as second:
                yield partial(_run, second), partial(self._read, second)
        finally:
            pool.dispose()

    def _read(self, connection: Connection) -> Row | None:
        row = connection.execute(self._query).first()
        return None if row is None else dict(zip(self._keys, row, strict=True))


def _run(connection: Connection, statement: str) -> Any:
    result = connection.exec_driver_sql(statement, execution_options={"no_parameters": True})
    return result.scalar() if result.returns_rows else None


def _in_task(read: Callable[[], Committed | None]) -> Committed | None:
    """Do what in_thread does, for an asyncio driver. Canceling a late task would wait for the server too."""
    task = asyncio.create_task(greenlet_spawn(read))
    _tasks.add(task)
    task.add_done_callback(_forget)
    await_only(asyncio.wait([task], timeout=_second_connection.WAIT_SECONDS))
    if not task.done():
        raise BusyError(lambda: not task.done())
    return task.result()


def _forget(task: asyncio.Task[Any]) -> None:
    _tasks.discard(task)
    if not task.cancelled():
        task.exception()  # asyncio would log the failure of a late task
