"""Compares a Django instance from before the fence with its row."""

from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager
from functools import partial
from typing import Any
from weakref import ref

from django.db.models import BooleanField
from django.db.models.expressions import RawSQL

from . import _lost_update, _row_version, _second_connection
from ._django_values import values_of
from ._django_watch import Watch
from ._lost_update import Cell, Overwritten, row_name
from ._second_connection import Committed, Row, Run
from ._target import run


def knows_row(instance: Any, connection: Any) -> bool:
    known_key = values_of(instance).latest.get(instance._meta.pk.attname)
    return bool(instance._state.db == connection.alias and known_key == instance.pk)


def reject_lost_update(fence: Watch, instance: Any, fields: list[Any]) -> None:
    connection = fence.connection
    values = values_of(instance)
    known = [field for field in fields if field.attname in values.latest]
    if not known or not knows_row(instance, connection):
        return
    row = _InstanceRow(connection, instance, known)
    if row.has_newer_version():
        return
    columns = [
        Overwritten(
            key=field.attname,
            cell=Cell(field.model._meta.db_table, row_name(instance.pk), field.column),
            value=vars(instance)[field.attname],
            seen=values.seen(field.attname),
            stored_form=partial(field.get_db_prep_save, connection=connection),
            is_label=field.is_relation or bool(field.choices),
        )
        for field in known
    ]
    _lost_update.reject(type(instance), ref(instance._state), columns, row, fence.updates)


class _InstanceRow:
    def __init__(self, connection: Any, instance: Any, fields: list[Any]) -> None:
        self._connection = connection
        self._instance = instance
        self._fields = fields
        self._names = [field.attname for field in fields]
        self._row = instance._meta.base_manager.using(connection.alias).filter(pk=instance.pk)
        self._query = self._row.order_by().values_list(*self._names).query

    def has_newer_version(self) -> bool:
        """django-concurrency then rejects the save itself, and its callers retry on its own error."""
        options = getattr(self._instance, "_concurrencymeta", None)
        if options is None or not options.enabled:
            return False
        name = options.field.attname
        return bool(self._row.exclude(**{name: getattr(self._instance, name)}).exists())

    def current(self) -> Row | None:
        return self._read(self._connection)

    def is_own_version(self, table: str) -> bool | None:
        def select(expression: str) -> Any:
            """The column makes Django join its table, which may be a parent's."""
            name = next(field.attname for field in self._fields if field.model._meta.db_table == table)
            return self._row.order_by().values_list(name, RawSQL(expression, (), BooleanField())).get()[1]

        fenced = self._connection
        return _row_version.is_own(fenced.vendor, partial(run, fenced), fenced.ops.quote_name(table), select)

    def committed(self) -> Committed | None:
        fenced = self._connection
        if fenced.vendor == "sqlite" and fenced.is_in_memory_db():
            return None
        return _second_connection.read_committed(fenced.alias, fenced.vendor, partial(run, fenced), self._connect)

    @contextmanager
    def _connect(self) -> Iterator[tuple[Run, Callable[[], Row | None]]]:
        with closing(self._connection.copy()) as second:
            second.settings_dict["OPTIONS"].pop("pool", None)  # which waiting buyers may have exhausted
            second.set_autocommit(False)  # behind a pooler, settings last only for a transaction
            try:
                yield partial(run, second), partial(self._read, second)
            finally:
                second.rollback()

    def _read(self, connection: Any) -> Row | None:
        rows = list(self._query.chain().get_compiler(connection=connection).results_iter())
        return dict(zip(self._names, rows[0], strict=True)) if rows else None
