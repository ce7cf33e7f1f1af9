"""Extends Django's Model, so that instances remember their values. Only the error for a lost update needs that."""

import threading
from collections.abc import Callable, Iterator
from contextlib import nullcontext
from functools import wraps
from typing import Any

from django.db import DEFAULT_DB_ALIAS, connections
from django.db.backends.base.base import BaseDatabaseWrapper
from django.db.models import Model, signals
from django.db.models.base import ModelState

from .._signals import SafeLock
from . import _outdated
from ._django_values import ATTRIBUTE, layout, named, note_refresh, note_save, restore, summarize
from ._django_watch import current_watch, note_commit, note_new_state, thread_watches, unfenced_outcome

_SUMMARY = "ticketing_summary"  # takes the place of the values in a pickled _state

_lock = SafeLock(threading.RLock())
# The class, the name, what the class itself had under that name, and the replacement.
_patches: list[tuple[type, str, object, object]] = []


def apply_mode() -> bool:
    """Patch Model or restore it, as the mode demands, and report whether it is patched."""
    with _lock:
        wanted = _outdated.rejects()
        if wanted and not _patches:
            _install()
        elif _patches and not wanted:
            _remove()
        return wanted


def bypasses_refresh(model: type[Model]) -> bool:
    """Report whether the model has a refresh_from_db() that may never reach the current one of Model."""
    for base in model.__mro__:
        method = vars(base).get("refresh_from_db")
        if base is Model or any(method is patch[-1] for patch in _patches):
            return False
        if method is not None and "super" not in getattr(getattr(method, "__code__", None), "co_names", ()):
            return True
    return False


def _install() -> None:
    _patch(Model, "from_db", classmethod(_loading(vars(Model)["from_db"].__func__)))
    _patch(Model, "refresh_from_db", _refreshing(Model.refresh_from_db))
    _patch(Model, "_save_table", _saving(vars(Model)["_save_table"]))
    _patch(Model, "__getstate__", _pickling(Model.__getstate__))
    _patch(Model, "__setstate__", _unpickling(vars(Model)["__setstate__"]))
    _patch(ModelState, "__init__", note_new_state)
    _patch(ModelState, "__getstate__", _omitting_values(ModelState.__getstate__))
    _patch(BaseDatabaseWrapper, "commit", _committing(BaseDatabaseWrapper.commit))
    for model in _subclasses(Model):
        _patch_own_refresh(model)
    signals.class_prepared.connect(_patch_own_refresh)


def _remove() -> None:
    signals.class_prepared.disconnect(_patch_own_refresh)
    while _patches:
        owner, name, original, replacement = _patches.pop()
        if vars(owner).get(name) is not replacement:  # a library has wrapped it since
            continue
        if original is None:
            delattr(owner, name)
        else:
            setattr(owner, name, original)


def _patch(owner: type, name: str, replacement: object) -> None:
    _patches.append((owner, name, vars(owner).get(name), replacement))
    setattr(owner, name, replacement)


def _subclasses(model: type[Model]) -> Iterator[type[Model]]:
    for subclass in model.__subclasses__():
        yield subclass
        yield from _subclasses(subclass)


def _patch_own_refresh(sender: type[Model], **_: object) -> None:
    """A library such as django-model-utils keeps the method that Model had when the class was defined."""
    with _lock:
        if bypasses_refresh(sender):
            _patch(sender, "refresh_from_db", _refreshing(sender.refresh_from_db))


def _loading(original: Callable[..., Any]) -> Callable[..., Any]:
    """This runs for every row that the process loads, so it only keeps the tuple that Django has already built."""

    @wraps(original)
    def from_db(cls: Any, db: Any, field_names: Any, values: Any, **options: Any) -> Any:
        if options:  # even an empty ** slows the call
            instance = original(cls, db, field_names, values, **options)
        else:
            instance = original(cls, db, field_names, values)
        if len(values) == len(cls._meta.concrete_fields):
            instance._state.ticketing_values = tuple(values)
        else:
            instance._state.ticketing_values = (layout(tuple(field_names)), *values)
        return instance

    return from_db


def _refreshing(original: Callable[..., Any]) -> Callable[..., Any]:
    @wraps(original)
    def refresh_from_db(instance: Any, *arguments: Any, **options: Any) -> Any:
        if isinstance(options.get("fields"), Iterator):
            options["fields"] = list(options["fields"])
        result = original(instance, *arguments, **options)
        names = arguments[1] if len(arguments) > 1 else options.get("fields")
        fields = named(instance._meta.concrete_fields, names)
        note_refresh(instance, fields)
        for watch in thread_watches():
            watch.note_refresh(instance, fields)
        return result

    return refresh_from_db


def _saving(original: Callable[..., Any]) -> Callable[..., Any]:
    """post_save would be too late: an earlier receiver may have changed the instance again."""

    @wraps(original)
    def save_table(
        instance: Any,
        raw: bool = False,
        cls: Any = None,
        force_insert: Any = False,
        force_update: bool = False,
        using: Any = None,
        update_fields: Any = None,
    ) -> Any:
        connection = connections[using or DEFAULT_DB_ALIAS]
        watch = current_watch(connection)
        with nullcontext() if watch is None else watch.saving(instance):
            updated = original(instance, raw, cls, force_insert, force_update, using, update_fields)
        fields = named(cls._meta.local_concrete_fields, update_fields)
        if watch is not None:
            note_save(instance, fields, watch.outcome)
        else:
            note_save(instance, fields, unfenced_outcome(connection) if connection.in_atomic_block else None)
        return updated

    return save_table


def _committing(original: Callable[..., Any]) -> Callable[..., Any]:
    @wraps(original)
    def commit(connection: Any) -> None:
        original(connection)
        note_commit(connection)

    return commit


def _omitting_values(original: Callable[..., Any]) -> Callable[..., Any]:
    """The program may have erased a value since it was loaded."""

    def get_state(state: ModelState) -> dict[str, Any]:
        return {name: value for name, value in (original(state) or {}).items() if name != ATTRIBUTE}

    return get_state


def _pickling(original: Callable[..., Any]) -> Callable[..., Any]:
    @wraps(original)
    def get_state(instance: Any) -> Any:
        attributes = original(instance)
        setattr(attributes["_state"], _SUMMARY, summarize(instance))  # Django has copied the _state
        return attributes

    return get_state


def _unpickling(original: Callable[..., Any]) -> Callable[..., Any]:
    @wraps(original)
    def set_state(instance: Any, attributes: Any) -> None:
        original(instance, attributes)
        state = getattr(getattr(instance, "_state", None), "__dict__", {})
        if _SUMMARY in state:
            restore(instance, state.pop(_SUMMARY))

    return set_state
