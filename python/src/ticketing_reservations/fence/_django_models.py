"""Rejects a save() of an outdated instance in a fenced transaction.

Django does not keep the values that an instance was loaded with. Importing this module makes each remember them.
"""

import secrets
import threading
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from functools import wraps
from typing import Any

from django.db import connections
from django.db.models import Model, signals

from ._errors import SnapshotError
from ._outdated import comparable, reject_if_outdated

# Attributes of an instance's _state: its values as last read or written, and the fence that preceded its loading.
_LOADED = "ticketing_loaded"
_FENCE = "ticketing_fence"
# Its values before a fenced save that is not known to have committed. After a rollback, the row has these again.
_UNSAVED = "ticketing_unsaved"

_thread = threading.local()
_from_db = vars(Model)["from_db"].__func__
_refresh_from_db = Model.refresh_from_db


@dataclass(frozen=True, eq=False)
class _Mark:
    """An on_commit hook, which Django drops exactly when the fence ends, even with a savepoint."""

    fence: str
    saved: list[Any]  # the _state of each instance that was saved under it

    def __call__(self) -> None:
        for state in self.saved:
            vars(state).pop(_UNSAVED, None)


def watch(connection: Any) -> None:
    """Check the saves of the connection's current atomic block."""
    if connection.in_atomic_block:
        _thread.fence = secrets.token_hex(8)
        connection.on_commit(_Mark(_thread.fence, []))


def _marks(alias: str) -> Iterator[_Mark]:
    """Yield the fences of the current transaction, latest first."""
    connection: Any = connections[alias]
    return (hook[1] for hook in reversed(connection.run_on_commit) if isinstance(hook[1], _Mark))


def _current_mark(alias: str) -> _Mark | None:
    return next(_marks(alias), None)


def _forget_rolled_back(state: Any, alias: str) -> None:
    """Otherwise another buyer who has written the same values would pass for this instance's own save."""
    if _UNSAVED in vars(state) and not any(state in mark.saved for mark in _marks(alias)):
        setattr(state, _LOADED, vars(state).pop(_UNSAVED))


def _fields(instance: Any, names: Iterable[str] | None) -> list[Any]:
    fields = instance._meta.concrete_fields
    return [field for field in fields if names is None or field.name in names or field.attname in names]


def _remember(instance: Any, names: Iterable[str] | None) -> None:
    loaded = dict(getattr(instance._state, _LOADED, {}))  # copies of the instance share the old one
    for field in _fields(instance, names):
        if _has_plain_value(instance, field):
            loaded[field.attname] = comparable(vars(instance)[field.attname])
        else:
            loaded.pop(field.attname, None)
    setattr(instance._state, _LOADED, loaded)


def _has_plain_value(instance: Any, field: Any) -> bool:
    """False if the field is deferred, or if the database computes it, as for F("sold") + 1."""
    values = vars(instance)
    if field.attname not in values or getattr(field, "generated", False):
        return False
    return not hasattr(values[field.attname], "resolve_expression")


def _note_load(instance: Any) -> None:
    _remember(instance, None)
    vars(instance._state).pop(_UNSAVED, None)
    setattr(instance._state, _FENCE, getattr(_thread, "fence", None))


@wraps(_from_db)
def _load(model: type[Model], *arguments: Any, **options: Any) -> Any:
    instance = _from_db(model, *arguments, **options)
    _note_load(instance)
    return instance


@wraps(_refresh_from_db)
def _refresh(instance: Any, using: Any = None, fields: Any = None, *arguments: Any, **options: Any) -> None:
    _refresh_from_db(instance, using, fields, *arguments, **options)
    if fields is None:
        _note_load(instance)
    else:
        _remember(instance, fields)


def _after_save(instance: Any, created: bool, using: str, update_fields: Iterable[str] | None, **_: Any) -> None:
    if created:
        _note_load(instance)
        return
    mark = _current_mark(using)
    if mark is None:
        vars(instance._state).pop(_UNSAVED, None)
    else:
        vars(instance._state).setdefault(_UNSAVED, getattr(instance._state, _LOADED, {}))
        mark.saved.append(instance._state)
    _remember(instance, update_fields)


def _before_save(instance: Any, using: str, update_fields: Iterable[str] | None, **_: Any) -> None:
    _forget_rolled_back(instance._state, using)
    mark = _current_mark(using)
    loaded = getattr(instance._state, _LOADED, {})
    same_row = instance._state.db == using and comparable(instance.pk) == loaded.get(instance._meta.pk.attname)
    if mark is None or getattr(instance._state, _FENCE, None) == mark.fence or not same_row or instance.pk is None:
        return
    overwritten = {
        field.attname: loaded[field.attname]
        for field in _fields(instance, update_fields)
        if field.attname in loaded and _has_plain_value(instance, field)
    }
    if not overwritten:
        return
    row = instance._meta.base_manager.using(using).filter(pk=instance.pk).values_list(*overwritten).first()
    unsaved = getattr(instance._state, _UNSAVED, {})
    try:
        reject_if_outdated(instance, overwritten, row)
    except SnapshotError:
        reject_if_outdated(instance, {name: unsaved.get(name, value) for name, value in overwritten.items()}, row)


_model: Any = Model
_model.from_db = classmethod(_load)
_model.refresh_from_db = _refresh
signals.pre_save.connect(_before_save)
signals.post_save.connect(_after_save)
