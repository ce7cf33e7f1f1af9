"""Lets single long polls use half of the process's file descriptors. Renewals and the application need the rest."""

import os
import sys

from ._http import Request

_parked: set[int] = set()  # the id() of each such request

if sys.platform != "win32":
    import resource

    os.register_at_fork(after_in_child=_parked.clear)


def admit(request: Request) -> None:
    """Count a single request's long poll until `dismiss`, or drop its `wait` if there is no room."""
    if not request.wait or sys.platform == "win32":
        return
    limit, _ = resource.getrlimit(resource.RLIMIT_NOFILE)
    if limit == resource.RLIM_INFINITY or len(_parked) < limit // 2:
        _parked.add(id(request))
    else:
        request.drop_wait()


def dismiss(request: Request) -> None:
    """Stop counting a request, if it was counted."""
    _parked.discard(id(request))
