"""Rejects a save() of an outdated instance in a fenced transaction.

Django does not keep the values that an instance was loaded with. Importing this module makes each remember them.
"""

import secrets
import threading
from collections.abc import Iterable
from dataclasses import dataclass
from functools import wraps
from typing import Any

from django.db import connections
from django.db.models import Model, signals

from ._outdated import comparable, reject_if_outdated

# Attributes of an instance's _state: its values as last read or written, and the fence that preceded its loading.
_LOADED = "ticketing_loaded"
_FENCE = "ticketing_fence"

_thread = threading.local()
_from_db = vars(Model)["from_db"].__func__
_refresh_from_db = Model.refresh_from_db


@dataclass(frozen=True)
class _Mark:
    """An on_commit hook that does nothing. Django drops it exactly when the fence ends, even with a savepoint."""

    fence: str

    def __call__(self) -> None:
        return


def watch(connection: Any) -> None:
    """Check the saves of the connection's current atomic block."""
    if connection.in_atomic_block:
        _thread.fence = secrets.token_hex(8)
        connection.on_commit(_Mark(_thread.fence))


def _current_fence(alias: str) -> str | None:
    connection: Any = connections[alias]
    return next((hook[1].fence for hook in reversed(connection.run_on_commit) if isinstance(hook[1], _Mark)), None)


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


def _after_save(instance: Any, created: bool, update_fields: Iterable[str] | None, **_: Any) -> None:
    if created:
        _note_load(instance)
    else:
        _remember(instance, update_fields)


def _before_save(instance: Any, using: str, update_fields: Iterable[str] | None, **_: Any) -> None:
    fence = _current_fence(using)
    loaded = getattr(instance._state, _LOADED, {})
    same_row = instance._state.db == using and comparable(instance.pk) == loaded.get(instance._meta.pk.attname)
    if fence is None or getattr(instance._state, _FENCE, None) == fence or not same_row or instance.pk is None:
        return
    overwritten = {
        field.attname: loaded[field.attname]
        for field in _fields(instance, update_fields)
        if field.attname in loaded and _has_plain_value(instance, field)
    }
    if overwritten:
        row = instance._meta.base_manager.using(using).filter(pk=instance.pk).values_list(*overwritten).first()
        reject_if_outdated(instance, overwritten, row)


_model: Any = Model
_model.from_db = classmethod(_load)
_model.refresh_from_db = _refresh
signals.pre_save.connect(_before_save)
signals.post_save.connect(_after_save)
