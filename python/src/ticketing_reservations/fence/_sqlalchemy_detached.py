"""Rejects the write of an outdated object that a session adds or merges after the fence, which could not expire it."""

from typing import Any
from weakref import WeakKeyDictionary, WeakSet, ref

from sqlalchemy import Column, event, inspect, select
from sqlalchemy.orm import InstanceState, Session, SessionTransaction

from ._outdated import reject_if_outdated

# The objects that each fenced transaction has attached and not yet checked.
_attached: WeakKeyDictionary[SessionTransaction, WeakSet[InstanceState[Any]]] = WeakKeyDictionary()


def watch(session: Session) -> None:
    """Check the objects that enter the session's current transaction."""
    transaction = session.get_transaction()
    if transaction is not None:
        _attached.setdefault(transaction, WeakSet())
    if "_merge" not in vars(session):
        event.listen(session, "detached_to_persistent", _note_attached)
        event.listen(session, "before_flush", _check_attached)
        _check_merges(session)


def _unchecked(session: Session) -> WeakSet[InstanceState[Any]] | None:
    transaction = session.get_transaction()
    return None if transaction is None else _attached.get(transaction)


def _note_attached(session: Session, instance: Any) -> None:
    """The check must wait for the flush, because add() cannot query under asyncio."""
    unchecked = _unchecked(session)
    if unchecked is not None:
        unchecked.add(inspect(instance))


def _check_attached(session: Session, *_: object) -> None:
    unchecked = _unchecked(session) or WeakSet()
    for state in list(unchecked):
        instance = state.obj()
        if instance is not None and session.is_modified(instance, include_collections=False):
            _check(session, state)
            unchecked.discard(state)


def _check_merges(session: Session) -> None:
    """Merging has no event. merge(), merge_all() and their cascades all pass through this method."""
    owner = ref(session)  # a cycle would delay the return of a dropped session's connection

    def merge(state: InstanceState[Any], *arguments: Any, **options: Any) -> Any:
        current: Any = owner()
        if state.has_identity and state.session is not current and _unchecked(current) is not None:
            _check(current, state)
        return type(current)._merge(current, state, *arguments, **options)

    vars(session)["_merge"] = merge


def _check(session: Session, state: InstanceState[Any]) -> None:
    mapper = state.mapper
    if mapper.version_id_col is not None:  # SQLAlchemy checks these itself
        return
    loaded = {}
    for attribute in mapper.column_attrs:
        history = state.attrs[attribute.key].history
        originals = [*history.unchanged, *history.deleted]
        if originals and isinstance(attribute.columns[0], Column):
            loaded[attribute.key] = originals[0]
    if not loaded:
        return
    same_row = [column == value for column, value in zip(mapper.primary_key, state.identity or (), strict=True)]
    query = select(*(getattr(mapper.class_, key) for key in loaded)).where(*same_row)
    with session.no_autoflush:
        reject_if_outdated(state.obj(), loaded, session.execute(query).first())
