"""Takes the streams away from a forked child.

While a child has a stream's descriptor, the server sees neither the parent close that stream nor the parent die, and
would grant keys to a waiter that is gone.
"""

import os
import sys
import weakref
from typing import Protocol


class _Owner(Protocol):
    def fileno(self) -> int: ...


# By descriptor. A weak set would run a callback, in which Python discards what a signal handler raises.
_owners: dict[int, weakref.ref[_Owner]] = {}
_epoch = 0


def epoch() -> int:
    """Return a number that changes at each fork."""
    return _epoch


def withhold(owner: _Owner, dialed_in: int) -> bool:
    """Keep a connection from children, for as long as its `fileno` stays the same.

    Return False if a child may have it already. `dialed_in` is the epoch from before its socket was created.
    """
    _owners[owner.fileno()] = weakref.ref(owner)
    return dialed_in == _epoch


def _advance() -> None:
    """Runs on both sides of a fork, because other threads can run between either hook and the fork itself."""
    global _epoch
    _epoch += 1


def _replace_descriptors() -> None:
    """Closing the objects instead would change an event loop's registrations, which the parent shares."""
    for descriptor, reference in _owners.copy().items():
        owner = reference()
        if owner and owner.fileno() == descriptor >= 0:
            placeholder = os.open(os.devnull, os.O_RDWR)
            os.dup2(placeholder, descriptor, inheritable=False)
            os.close(placeholder)
    _owners.clear()


if sys.platform != "win32":
    os.register_at_fork(before=_advance, after_in_parent=_advance, after_in_child=_replace_descriptors)
