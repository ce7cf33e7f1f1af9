"""Decides when an address gets single requests instead of new streams."""

import logging
import math
import threading
import time

UPGRADE_SECONDS = 0.5  # the longest wait for the response to an upgrade
UPGRADE_SHARE = 1 / 3  # of the time that an attempt has for connecting; the rest is for a single request
CONCLUSIVE_SECONDS = 0.25  # a shorter silence may be that of a slow network
BRIEF_SECONDS = 1.0  # of single requests, after a failure that may pass
LASTING_SECONDS = 60.0  # of single requests, after any other

_SERVED = (200, 201, 202, 204, 404, 409, 410)  # the statuses which show that single requests reach the API

log = logging.getLogger(__package__)


def patience(connect_timeout: float) -> float:
    """Return how many seconds an attempt may wait for a stream."""
    return min(UPGRADE_SECONDS, connect_timeout * UPGRADE_SHARE)


class Fallback:
    """The record of one address in one client. It has no lock, because a race costs at most an upgrade."""

    def __init__(self, address: str) -> None:
        self._address = address
        self._until = -math.inf
        self._inconclusive_seconds = BRIEF_SECONDS  # doubles with each trial, until a stream opens
        self._cause = ""  # awaits the outcome of a single request
        self._was_silent = False
        self._log_ticket = threading.Lock()  # whoever takes it logs, and never gives it back

    def permits_upgrade(self) -> bool:
        """Return whether to ask for a stream. After a failure, only one caller does."""
        if self._until == -math.inf:
            return True
        if time.monotonic() < self._until:
            return False
        self._until = time.monotonic() + BRIEF_SECONDS
        self._inconclusive_seconds = min(2 * self._inconclusive_seconds, LASTING_SECONDS)
        return True

    def opened(self) -> None:
        """Record a new stream."""
        self._until = -math.inf
        self._inconclusive_seconds = BRIEF_SECONDS
        self._cause = ""

    def refused(self, status: int) -> None:
        """Record the response to an upgrade that has opened no stream."""
        if status in (101, 408, 429) or status >= 500:  # after a 101, only this one stream is unusable
            self.failed()
        else:
            self._last("" if status == 401 else f"the upgrade got HTTP {status}", was_silent=False)

    def unanswered(self, cause: object) -> None:
        """Record an upgrade without a usable response."""
        self._last(f"the upgrade failed: {cause}", was_silent=True)

    def abandoned(self) -> None:
        """Record an upgrade that its caller could not wait for. Such callers must get past a silent proxy, too."""
        self._until = max(self._until, time.monotonic() + self._inconclusive_seconds)

    def failed(self) -> None:
        """Record a failure that may pass, such as a stream that fails a call before it has delivered any line."""
        self._until = max(self._until, time.monotonic() + BRIEF_SECONDS)

    def judge(self, status: int | None) -> None:
        """Take the status of a single request that was sent instead of a call, or None if it got no response."""
        cause = self._cause
        if not cause:
            return
        if status in _SERVED:
            self._cause = ""
            self._log_once(cause)
        elif self._was_silent and (status is None or status >= 500):  # the server is down, and not only its streams
            self._cause = ""
            self._until = time.monotonic() + BRIEF_SECONDS

    def _last(self, cause: str, *, was_silent: bool) -> None:
        self._until = time.monotonic() + LASTING_SECONDS
        self._was_silent = was_silent
        self._cause = cause

    def _log_once(self, cause: str) -> None:
        if self._log_ticket.acquire(blocking=False):
            advice = "sending single requests, which cost more; see docs/STREAMS.md"
            log.warning("no stream to %s, because %s; %s", self._address, cause, advice)
