"""Tracks which instances a fenced transaction of Django has loaded, refreshed or created."""

import threading
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from typing import Any
from weakref import WeakKeyDictionary, WeakSet, ref

from ._lost_update import ANY_ROW, OwnUpdates, row_name

_UNFENCED = "ticketing_unfenced"  # an attribute of a connection
_NEVER = -1  # precedes every fence's number


class _Thread(threading.local):
    watches: tuple[ref[Watch], ...] = ()


_thread = _Thread()


class Outcome:
    """How a fenced transaction has ended. Instances keep it, so it must not keep the watch."""

    def __init__(self, watch: Watch) -> None:
        self.committed = False
        self._watch = ref(watch)

    def is_pending(self) -> bool:
        watch = self._watch()
        return watch is not None and watch.is_open()


class UnfencedOutcome:
    """Whether a transaction without a fence has committed. Until it has, its saves may or may not have been undone."""

    def __init__(self) -> None:
        self.committed = False

    def is_pending(self) -> bool:
        return not self.committed


def unfenced_outcome(connection: Any) -> UnfencedOutcome:
    """Return the outcome of the connection's writes since its last commit or rollback.

    An on_commit hook would show in the tests of code that does not fence. But Django replaces its list of those hooks
    at every rollback, even to a savepoint, so the list's identity tells that there was none.
    """
    outcome: UnfencedOutcome | None
    hooks, outcome = vars(connection).get(_UNFENCED, (None, None))
    if outcome is None or hooks is not connection.run_on_commit:
        outcome = UnfencedOutcome()
        vars(connection)[_UNFENCED] = connection.run_on_commit, outcome
    return outcome


def note_commit(connection: Any) -> None:
    hooks, outcome = vars(connection).pop(_UNFENCED, (None, None))
    if outcome is not None and hooks is connection.run_on_commit:
        outcome.committed = True


class Hook:
    """An on_commit hook, which Django drops exactly when its fence ends, even with a savepoint."""

    def __init__(self, connection: Any) -> None:
        self.connection: Any = connection
        self._position = len(connection.run_on_commit)
        connection.on_commit(self)

    def __call__(self) -> None:
        return

    def is_open(self) -> bool:
        """A traceback can keep a hook alive after its rollback. A hook moves only if the program edits the list."""
        hooks = self.connection.run_on_commit
        if self._position < len(hooks) and hooks[self._position][1] is self:
            return True
        return any(entry[1] is self for entry in hooks)


class Watch(Hook):
    """The fences of one transaction, numbered from 0. It is the hook of the first, which outlasts the others."""

    def __init__(self, connection: Any, receivers: object) -> None:
        super().__init__(connection)
        self.outcome: Outcome = Outcome(self)
        self.updates: OwnUpdates = OwnUpdates()
        self.saved_row: str = ANY_ROW  # set while save() runs its statements
        self.unproven: WeakSet[Any] = WeakSet()  # built before the fence, and in a save() that may insert or update
        self._receivers: object = receivers  # which are connected for as long as a watch refers to them
        self._newest = 0
        self._later_fences: list[tuple[int, Hook]] = []
        # The newest fence at the time of each read, by _state, because an instance's hash is that of its key.
        self._whole: WeakKeyDictionary[Any, int] = WeakKeyDictionary()
        self._partial: WeakKeyDictionary[Any, dict[str, int]] = WeakKeyDictionary()
        _thread.watches = tuple(ref(watch) for watch in (*thread_watches(), self))

    def __call__(self) -> None:
        self.outcome.committed = True
        self._receivers = None
        _thread.watches = tuple(ref(watch) for watch in thread_watches() if watch is not self)

    def add_fence(self) -> None:
        self._newest += 1
        self._later_fences.append((self._newest, Hook(self.connection)))

    @contextmanager
    def saving(self, instance: Any) -> Iterator[None]:
        """Attribute the block's statements to the instance's row."""
        outer, self.saved_row = self.saved_row, row_name(instance.pk)
        try:
            yield
        finally:
            self.saved_row = outer

    def note_new(self, state: Any) -> None:
        self._whole[state] = self._newest

    def note_refresh(self, instance: Any, fields: Iterable[Any]) -> None:
        self._partial.setdefault(instance._state, {}).update((field.attname, self._newest) for field in fields)

    def unread(self, instance: Any, fields: list[Any]) -> list[Any]:
        """Return those of the fields whose values date from before the last fence that is still open."""
        fence = self._last_open_fence()
        if self._whole.get(instance._state, _NEVER) >= fence:
            return []
        refreshed = self._partial.get(instance._state, {})
        return [field for field in fields if refreshed.get(field.attname, _NEVER) < fence]

    def _last_open_fence(self) -> int:
        while self._later_fences:
            number, hook = self._later_fences[-1]
            if hook.is_open():
                return number
            self._later_fences.pop()
        return 0


def note_new_state(state: Any) -> None:
    """Note an instance that is being loaded or built. This runs for every row that the process loads."""
    for reference in _thread.watches:
        watch = reference()
        if watch is not None:
            watch.note_new(state)


def thread_watches() -> Iterator[Watch]:
    """Yield this thread's watches on any database, oldest first. Some may have just ended."""
    for reference in _thread.watches:
        watch = reference()
        if watch is not None:
            yield watch


def current_watch(connection: Any) -> Watch | None:
    """Return the watch of the connection's transaction, if that is fenced."""
    return next((watch for watch in thread_watches() if watch.connection is connection and watch.is_open()), None)
