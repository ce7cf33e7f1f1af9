"""Judges an address by the attempts that callers abandon.

Callers with short time limits would otherwise never leave a frozen server, because no attempt of theirs times out.
"""

import math

MAX_SILENCE_SECONDS = 0.1  # how long an address may owe a response to callers who have left


class Silence:
    """The record of one address. It has no lock, because a race only moves one verdict to another attempt."""

    def __init__(self) -> None:
        self._heard = -math.inf
        self._owed = math.inf  # when the first attempt that was abandoned since then was due

    def hear(self, now: float) -> None:
        """Record a response."""
        self._heard = now
        self._owed = math.inf

    def abandon(self, due: float, now: float) -> bool:
        """Record an attempt whose caller has left, and return whether the address counts as silent."""
        if not self._heard <= due <= now:
            return False
        self._owed = min(self._owed, due)
        return now - self._owed > MAX_SILENCE_SECONDS
