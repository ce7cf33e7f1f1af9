"""Rejects the write of an outdated object that a session adds or merges after the fence, which could not expire it."""

from collections.abc import Iterable
from typing import Any
from weakref import WeakKeyDictionary, ref

from sqlalchemy import Column, event, inspect, select
from sqlalchemy.orm import InstanceState, Mapper, Session, SessionTransaction

from ._errors import SnapshotError
from ._outdated import reject_if_outdated

# The objects that each fenced transaction has attached, and their checked columns, which it may have changed since.
_attached: WeakKeyDictionary[SessionTransaction, WeakKeyDictionary[InstanceState[Any], set[str]]] = WeakKeyDictionary()
# The objects into which an outdated one was merged, until they are refreshed or expired, and the message for each.
_outdated_merges: WeakKeyDictionary[InstanceState[Any], str] = WeakKeyDictionary()


def watch(session: Session) -> None:
    """Check the objects that enter the session's current transaction."""
    transaction = session.get_transaction()
    if transaction is not None:
        _attached.setdefault(transaction, WeakKeyDictionary())
    if "_merge" not in vars(session):
        event.listen(session, "detached_to_persistent", _note_attached)
        event.listen(session, "before_flush", _check_attached)
        _check_merges(session)


def _attached_in(session: Session) -> WeakKeyDictionary[InstanceState[Any], set[str]] | None:
    transaction = session.get_transaction()
    return None if transaction is None else _attached.get(transaction)


def _note_attached(session: Session, instance: Any) -> None:
    """The check must wait for the flush, because add() cannot query under asyncio."""
    attached = _attached_in(session)
    if attached is not None:
        attached[inspect(instance)] = set()


def _check_attached(session: Session, *_: object) -> None:
    if _attached_in(session) is not None:
        for instance in session.dirty:
            _check_changes(session, inspect(instance))


def _check_update(_mapper: object, _connection: object, state: InstanceState[Any]) -> None:
    """A relationship sets its foreign key only during the flush, also on an object that was not dirty."""
    if state.session is not None:
        _check_changes(state.session, state)


def _check_changes(session: Session, state: InstanceState[Any]) -> None:
    attached = _attached_in(session)
    if attached is None:
        return
    if state in _outdated_merges:
        raise SnapshotError(_outdated_merges[state])
    if state in attached:
        changed = [column for column in state.mapper.column_attrs if state.attrs[column.key].history.added]
        checked = attached[state]
        _check(session, state, [column for column in changed if column.key not in checked])
        checked.update(column.key for column in changed)


def _check_merges(session: Session) -> None:
    """Merging has no event. merge(), merge_all() and their cascades all pass through this method."""
    owner = ref(session)  # a cycle would delay the return of a dropped session's connection

    def merge(state: InstanceState[Any], *arguments: Any, **options: Any) -> Any:
        current: Any = owner()
        rejection = None
        if state.has_identity and state.session is not current and _attached_in(current) is not None:
            try:
                _check(current, state, state.mapper.column_attrs)
            except SnapshotError as error:
                rejection = str(error)  # raised by the flush, because a refresh may still follow
        merged = type(current)._merge(current, state, *arguments, **options)
        if rejection is not None:
            _outdated_merges[inspect(merged)] = rejection
        return merged

    vars(session)["_merge"] = merge


def _note_expiry(state: InstanceState[Any], names: object) -> None:
    if names is None:
        _outdated_merges.pop(state, None)


def _note_refresh(state: InstanceState[Any], _context: object, names: object) -> None:
    _note_expiry(state, names)


def _check(session: Session, state: InstanceState[Any], attributes: Iterable[Any]) -> None:
    mapper = state.mapper
    if mapper.version_id_col is not None:  # SQLAlchemy checks these itself
        return
    loaded = {}
    for attribute in attributes:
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


event.listen(Mapper, "before_update", _check_update, raw=True)
event.listen(Mapper, "expire", _note_expiry, raw=True)
event.listen(Mapper, "refresh", _note_refresh, raw=True)
