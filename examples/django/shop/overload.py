"""Ticketing cannot see the buyers who wait for a thread, so the shop bounds that queue itself."""

import logging
import re
import time
from collections.abc import Iterable
from functools import cache
from wsgiref.types import StartResponse, WSGIApplication, WSGIEnvironment

from django.template.loader import render_to_string
from ticketing_reservations import TicketingError

from .carts import ticketing

LATE_SECONDS = 1
STAMP = re.compile(r"(?:t=)?(\d{10})\.?(\d*)")  # a Unix time in seconds, milliseconds or microseconds
TOO_MANY = "Too many buyers are ahead of you. Reload this page in {} s to try again."

log = logging.getLogger(__name__)


def refuse_late_checkouts(shop: WSGIApplication) -> WSGIApplication:
    """Refuse before Django handles the request, because a crowd's refusals would take the CPU time of the orders."""
    page = render_to_string("error.html", {"message": TOO_MANY.format(1)}).encode()
    headers = {"Content-Type": "text/html; charset=utf-8", "Content-Length": str(len(page)), "Retry-After": "1"}

    def application(environ: WSGIEnvironment, start_response: StartResponse) -> Iterable[bytes]:
        if environ["PATH_INFO"].endswith("/checkout") and is_too_late(seconds_queued(environ)):
            start_response("503 Service Unavailable", list(headers.items()))
            return [page]
        return shop(environ, start_response)

    return application


def is_too_late(seconds: float) -> bool:
    """A checkout that has waited n > 1 seconds for a thread is too late, unless under 1/n of the permits are in use.

    The exception keeps the shop selling if the proxy's clock is behind. One free permit is not enough for it,
    because a shop with no more threads than permits always has one.
    """
    lateness = seconds / LATE_SECONDS
    if lateness <= 1:
        return False
    try:
        permits = ticketing.semaphore("standing")
    except TicketingError:  # the checkout reports it
        return False
    return permits.inside + permits.waiting >= permits.capacity / lateness


def seconds_queued(environ: WSGIEnvironment) -> float:
    stamp = STAMP.fullmatch(environ.get("HTTP_X_REQUEST_START", ""))
    seconds = time.time() - float(".".join(stamp.groups())) if stamp else None
    if seconds is None or seconds < -LATE_SECONDS:
        warn_once()
        return 0
    return seconds


@cache
def warn_once() -> None:
    log.warning("X-Request-Start is missing, malformed or in the future, so an overload can stop the sale; see nginx.conf")
