"""Ticketing cannot see the buyers who wait for a thread, so the shop bounds that queue itself."""

import logging
import re
import time
from functools import cache

from django.http import HttpRequest
from ticketing_reservations import WaitTooLongError

from .carts import ticketing

LATE_SECONDS = 1
STAMP = re.compile(r"(?:t=)?(\d{10})\.?(\d*)")  # a Unix time in seconds, milliseconds or microseconds

log = logging.getLogger(__name__)


def refuse_if_late(request: HttpRequest) -> None:
    """Refuse a checkout that has waited n > 1 seconds for a thread, unless fewer than 1/n of the permits are in use.

    The exception keeps the shop selling if the proxy's clock is behind. One free permit is not enough for it,
    because a shop with no more threads than permits always has one.
    """
    lateness = seconds_queued(request) / LATE_SECONDS
    if lateness > 1:
        permits = ticketing.semaphore("standing")
        if permits.inside + permits.waiting >= permits.capacity / lateness:
            raise WaitTooLongError("no thread was free")


def seconds_queued(request: HttpRequest) -> float:
    started: float = request.META.setdefault("shop.started", time.time())  # the same for a retry after a deadlock
    stamp = STAMP.fullmatch(request.headers.get("X-Request-Start", ""))
    seconds = started - float(".".join(stamp.groups())) if stamp else None
    if seconds is None or seconds < -LATE_SECONDS:
        warn_once()
        return 0
    return seconds


@cache
def warn_once() -> None:
    log.warning("X-Request-Start is missing, malformed or in the future, so an overload can stop the sale; see nginx.conf")
