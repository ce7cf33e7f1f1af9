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


def withhold(owner: _Owner) -> None:
    """Keep a connection from children, for as long as its `fileno` stays the same."""
    _owners[owner.fileno()] = weakref.ref(owner)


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
    os.register_at_fork(after_in_child=_replace_descriptors)
