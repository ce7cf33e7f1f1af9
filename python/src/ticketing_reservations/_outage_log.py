"""Logs once that a member has failed, however many calls find out."""

import logging
import math

MIN_INTERVAL_SECONDS = 10.0  # between two lines about a member that flaps

log = logging.getLogger(__package__)


class OutageLog:
    """The record of one address. It has no lock, because a race costs at most a line."""

    def __init__(self, address: str, successor: str | None) -> None:
        self.has_answered = True  # since the last line
        self._address = address
        self._successor = successor
        self._next_line = -math.inf

    def leave(self, cause: str, now: float) -> None:
        """Record that the client leaves the address, or would if it had another."""
        if not self.has_answered or now < self._next_line:
            return
        self.has_answered = False
        self._next_line = now + MIN_INTERVAL_SECONDS
        if self._successor:
            log.warning("leaving %s for %s: %s", self._address, self._successor, cause)
        else:
            log.warning("%s has stopped answering: %s", self._address, cause)
