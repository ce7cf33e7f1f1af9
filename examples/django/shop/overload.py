"""Ticketing cannot see the buyers who wait for a thread, so the shop bounds that queue itself."""

import logging
import re
import time
from collections.abc import Iterable
from functools import cache
from wsgiref.types import StartResponse, WSGIApplication, WSGIEnvironment

from django.template.loader import render_to_string

LATE_SECONDS = 10  # of the buyers' patience of 20 s; the rest is for the permit and the order
EARLY_SECONDS = 1  # how far the proxy's clock may be ahead without a warning
WARNING_INTERVAL_SECONDS = 60
STAMP = re.compile(r"(?:t=)?(\d{10})\.?(\d*)")  # a Unix time in seconds, milliseconds or microseconds
TOO_MANY = "Too many buyers are ahead of you. Reload this page in {} s to try again."

log = logging.getLogger(__name__)
next_warning = 0.0


def refuse_late_checkouts(shop: WSGIApplication) -> WSGIApplication:
    """Refuse before Django handles the request, because a crowd's refusals would take the CPU time of the orders."""
    page = render_to_string("error.html", {"message": TOO_MANY.format(1)}).encode()
    headers = {"Content-Type": "text/html; charset=utf-8", "Content-Length": str(len(page)), "Retry-After": "1"}

    def application(environ: WSGIEnvironment, start_response: StartResponse) -> Iterable[bytes]:
        seconds = seconds_queued(environ) if environ["PATH_INFO"].endswith("/checkout") else 0
        if seconds > LATE_SECONDS:
            warn_of_refusal(seconds)
            start_response("503 Service Unavailable", list(headers.items()))
            return [page]
        return shop(environ, start_response)

    return application


def warn_of_refusal(seconds: float) -> None:
    global next_warning
    if time.monotonic() >= next_warning:
        next_warning = time.monotonic() + WARNING_INTERVAL_SECONDS
        advice = "if the shop is not busy, compare its clock with the proxy's"
        log.warning("refusing checkouts: X-Request-Start is %.1f s old; %s", seconds, advice)


def seconds_queued(environ: WSGIEnvironment) -> float:
    stamp = STAMP.fullmatch(environ.get("HTTP_X_REQUEST_START", ""))
    seconds = time.time() - float(".".join(stamp.groups())) if stamp else None
    if seconds is None or seconds < -EARLY_SECONDS:
        warn_once()
        return 0
    return seconds


@cache
def warn_once() -> None:
    log.warning("X-Request-Start is missing, malformed or in the future, so an overload can stop the sale; see nginx.conf")
