"""Lets the server end a scoped hold's wait at its deadline.

In an overloaded queue, the first waiter is the one whose time is just ending. If it left with a DELETE, every grant
would cross that DELETE, and pass on to the next such waiter.
"""

import math

from ._errors import NotFoundError
from ._transport import Call, now

MAX_POLL_SECONDS = 30.0  # the longest that a server accepts
MAX_STRETCH_SECONDS = 0.25  # a poll grows by up to this much, because another might not start in time
CLOCK_ERROR_SECONDS = 0.1  # how early a server with a fast clock may end the wait


def adjust(poll: Call, deadline: float) -> None:
    """Make a long poll the last one, if it would end at the deadline or too shortly before it for another."""
    if not poll.wait or deadline == math.inf:
        return
    left = round(deadline - now(), 3)
    if 0 < left <= min(poll.wait + MAX_STRETCH_SECONDS, MAX_POLL_SECONDS):
        poll.wait = left
        poll.leave = True


def explains(error: NotFoundError, poll: Call, deadline: float) -> bool:
    """Return whether the error of a poll says that the server has ended the wait."""
    return poll.leave and error.ended != "removed" and deadline - now() < CLOCK_ERROR_SECONDS
