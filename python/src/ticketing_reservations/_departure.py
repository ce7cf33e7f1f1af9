"""Lets the server end a scoped hold's wait, early enough for a last grant to arrive.

In an overloaded queue, the first waiter is the one whose time is just ending. If it left only at its deadline, every
grant would cross its DELETE, and pass on to the next such waiter.
"""

import math

from ._errors import NotFoundError
from ._transport import Call, now

MAX_MARGIN_SECONDS = 0.25  # how long before its deadline a hold leaves; a short wait uses a tenth of its length
MAX_POLL_SECONDS = 30.0  # the longest that a server accepts


class Departure:
    """When a waiter leaves the queue. Without a deadline, it never does."""

    def __init__(self, deadline: float = math.inf) -> None:
        self._margin = min((deadline - now()) / 10, MAX_MARGIN_SECONDS)
        self._at = deadline - self._margin
        self._requested = False

    def adjust(self, poll: Call) -> None:
        """Make a long poll the last one, if it would end after the departure or too shortly before it for another."""
        left = round(self._at - now(), 3)
        if poll.wait and 0 < left <= min(poll.wait + MAX_MARGIN_SECONDS, MAX_POLL_SECONDS):
            poll.wait = left
            poll.leave = True
            self._requested = True

    def explains(self, error: NotFoundError) -> bool:
        """Return whether the error says that the server has ended the wait. Its clock may be fast."""
        return self._requested and error.ended != "removed" and self._at - now() < self._margin + 0.001
