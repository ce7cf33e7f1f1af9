"""Lets an exception from a signal handler pass our locks, and the code that handles errors of the same class.

A time limit often raises TimeoutError, as a socket does. Taking one for the other would retry the request, and the
caller would never learn of its limit.
"""

import traceback
from collections.abc import Callable
from itertools import pairwise
from types import FrameType
from typing import Any


class SafeLock:
    """Wraps a Lock or an RLock, so that a `with` statement releases it wherever a signal handler raises.

    Python 3.15.0 runs handlers after an `__enter__` that is written in C, and then skips `__exit__`.
    """

    def __init__(self, lock: Any) -> None:
        self._lock = lock

    def __enter__(self) -> None:
        [_] = map(self._lock.acquire, [True])  # handlers run after a call, but not after unpacking

    @property
    def __exit__(self) -> Callable[..., None]:
        return self._lock.__exit__  # type: ignore[no-any-return]  # handlers would run at the start of a method of ours


def is_from_handler(error: BaseException) -> bool:
    """Return whether a signal handler raised this. Python passes a handler the frame that it interrupts."""
    frames = [frame for frame, _ in traceback.walk_tb(error.__traceback__)]
    return any(_was_given(inner, outer) for outer, inner in pairwise(frames))


def _was_given(frame: FrameType, argument: object) -> bool:
    for value in list(frame.f_locals.values()):
        candidates = value if type(value) is tuple else (value,)  # a tuple may be *args
        if any(candidate is argument for candidate in candidates):
            return True
    return False


def reraise_if_from_handler(error: BaseException) -> None:
    """Call this first in an `except` clause that would swallow or replace the error."""
    if is_from_handler(error):
        raise error


class IgnoreFailure:
    """Like `contextlib.suppress(Exception)`, except for what a signal handler raises."""

    def __enter__(self) -> None:
        return None

    def __exit__(self, _type: object, error: BaseException | None, _traceback: object) -> bool:
        return isinstance(error, Exception) and not is_from_handler(error)
