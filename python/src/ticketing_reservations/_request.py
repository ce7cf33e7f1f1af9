"""What a caller asks for, and its encoding."""

import base64
import math
import os
from collections.abc import Iterable
from datetime import timedelta
from typing import Any, TypedDict

from ._errors import InvalidError

# The server's defaults.
DEFAULT_SECONDS = {"lease_seconds": 30, "idle_seconds": 300, "claim_seconds": 30}
# A scoped hold polls continuously, so it needs little of either. Their sum bounds how long dead waiters block a key.
SCOPED_SECONDS = {"idle_seconds": 6, "claim_seconds": 3}
# The range of the header Ticketing-Max-Wait.
LEAST_MAX_WAIT_SECONDS = 0.001
MOST_MAX_WAIT_SECONDS = 604_800

MAX_KEYS = 16  # of one reservation

type Duration = float | timedelta


class Request(TypedDict, total=False):
    """What to reserve: `keys` (1 to 16, all or none) or one permit of `semaphore`.

    Instead of `keys`, `pick` (1 to 16) asks for the first that many consecutive available keys in one of the lists of
    `from_`, which have at most 1,000 keys in all. A pick does not queue. For seats, use `SeatMap.pick`.

    `lease` (30 s) is how long the grant lasts, `idle` (300 s) how long a waiter may go without polling, and `claim`
    (30 s) how long an offer is kept. In a client's `hold`, `idle` defaults to 6 s and `claim` to 3 s. `queue` defaults
    to False for keys and True for a semaphore.

    With `max_wait`, a request for a permit raises WaitTooLongError at once if the server expects a longer wait. It is
    not rounded, and does not end a wait.
    """

    keys: str | Iterable[str]
    pick: int
    from_: Iterable[Iterable[str]]
    semaphore: str
    queue: bool
    lease: Duration
    idle: Duration
    claim: Duration
    max_wait: Duration | None


def new_id() -> str:
    """Return a random reservation ID."""
    return base64.urlsafe_b64encode(os.urandom(18)).decode()


def seconds(duration: Duration) -> float:
    """Convert a duration to seconds."""
    return duration.total_seconds() if isinstance(duration, timedelta) else duration


def key_list(keys: str | Iterable[str]) -> list[str]:
    """Convert one key or several to a list."""
    return [keys] if isinstance(keys, str) else list(keys)


def key_lists(name: str, lists: Iterable[Iterable[str]]) -> list[list[str]]:
    """Copy the argument `name`, which has lists of keys, or raise InvalidError."""
    copies = []
    for keys in lists:
        if isinstance(keys, str):
            raise InvalidError(f'{name} must have lists of adjacent keys, such as [["A1", "A2"], ["B1", "B2"]]')
        copies.append(list(keys))
    return copies


def encode(request: Request) -> dict[str, Any]:
    """Return the body of a request."""
    if not Request.__optional_keys__.issuperset(request):
        unknown = request.keys() - Request.__optional_keys__
        raise TypeError(f"unexpected argument {min(unknown)!r}; expected {', '.join(Request.__annotations__)}")
    body: dict[str, Any] = {}
    value: Any
    for name, value in request.items():
        if value is None or name == "max_wait":  # the latter is a header
            continue
        if name == "keys":
            body[name] = key_list(value)
        elif name == "from_":
            body["from"] = key_lists(name, value)
        elif name in ("lease", "idle", "claim"):
            body[f"{name}_seconds"] = math.ceil(seconds(value))
        else:
            body[name] = value
    return body


def max_wait_of(request: Request) -> float | None:
    """Return the longest acceptable wait in seconds, if there is one, or raise InvalidError."""
    duration = request.get("max_wait")
    if duration is None:
        return None
    if request.get("semaphore") is None:
        raise InvalidError("max_wait needs a semaphore; for keys, use the timeout of hold or wait")
    if not 0 <= seconds(duration) <= MOST_MAX_WAIT_SECONDS:
        raise InvalidError(f"max_wait must be 0 to {MOST_MAX_WAIT_SECONDS} seconds")
    return max(float(seconds(duration)), LEAST_MAX_WAIT_SECONDS)


def may_queue(body: dict[str, Any]) -> bool:
    """Return whether the server would let this creation wait."""
    return bool(body.get("queue", "semaphore" in body))
