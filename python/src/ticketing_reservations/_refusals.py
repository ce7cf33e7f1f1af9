"""Remembers WaitTooLongError for a moment, so that most of a crowd costs no request.

There is no lock, which a signal handler or a fork could find taken. A race can only forget a refusal.
"""

from copy import copy
from dataclasses import dataclass

from ._errors import WaitTooLongError
from ._request import Request, max_wait_of
from ._transport import Servers, now

SHARE_OF_MAX_WAIT = 0.1  # for which a refusal is repeated; the queue barely shrinks meanwhile
MAX_SECONDS = 1.0  # bounds that time, because an operator may open the semaphore at any moment


@dataclass(frozen=True)
class _Refusal:
    error: WaitTooLongError
    max_wait: float
    until: float


_latest: dict[tuple[Servers, str], _Refusal] = {}  # by client and semaphore


def recall(servers: Servers, request: Request) -> WaitTooLongError | None:
    """Return the error of a recent request that would have waited at least as long as this one."""
    max_wait = max_wait_of(request)
    if max_wait is None or request.get("queue") is False:
        return None
    last = _latest.get((servers, request["semaphore"]))
    if last and max_wait <= last.max_wait and now() < last.until:
        return copy(last.error)
    return None


def record(servers: Servers, request: Request, error: WaitTooLongError) -> None:
    """Remember the server's refusal of a request, without its traceback."""
    max_wait = max_wait_of(request)
    if max_wait is None:
        return
    for key, old in _latest.copy().items():
        if old.until <= now():
            _latest.pop(key, None)
    until = now() + min(max_wait * SHARE_OF_MAX_WAIT, MAX_SECONDS)
    _latest[servers, request["semaphore"]] = _Refusal(copy(error), max_wait, until)


def forget() -> None:
    """Forget every refusal, because a fake server's clock or state has changed."""
    _latest.clear()
