"""Addresses and retries, without I/O.

Each operation is a generator that yields a request to send or a number of seconds to sleep. The sync and asyncio
clients only execute those steps, so they cannot differ in behavior.
"""

import contextlib
import math
import os
import random
import ssl
import sys
import time
from collections.abc import Callable, Generator, Sequence
from dataclasses import dataclass, field
from typing import Any, TypeAlias, TypeVar
from urllib.parse import urlencode

import httpx

from ._errors import BusyError, IndeterminateError, InvalidError, TicketingError, TLSError, from_response

T = TypeVar("T")
Outcome: TypeAlias = httpx.Response | httpx.RequestError | None
Steps: TypeAlias = Generator[httpx.Request | float, Outcome, T]
Trust: TypeAlias = bool | str | os.PathLike[str] | ssl.SSLContext

RETRY_FOR_SECONDS = 15.0
RETRY_PAUSE_SECONDS = 0.1
ATTEMPT_SECONDS = 7.0  # per request, beyond its long poll; a server waits 5 s for a leader


def now() -> float:
    """Read a monotonic clock that, on Linux, keeps running during a suspend."""
    if sys.platform == "linux":
        return time.clock_gettime(time.CLOCK_BOOTTIME)
    return time.monotonic()


def backoff(error: Exception) -> float:
    """Return the pause before a retry, with jitter."""
    return max(RETRY_PAUSE_SECONDS, getattr(error, "retry_after", 0)) + random.uniform(0, RETRY_PAUSE_SECONDS)


@dataclass
class Call:
    """A request that is safe to repeat, and how to retry it. Times are in seconds."""

    method: str
    path: str
    body: object = None
    expects: Sequence[str] = ()  # the fields that mark a success as Ticketing's; without any, only 204 does
    to_error: Callable[[httpx.Response], TicketingError] = from_response
    query: dict[str, str] = field(default_factory=dict)
    serial: str | None = None
    wait: float = 0  # the long poll of the first attempt; retries have none
    within: float = math.inf  # bounds the whole call, including an attempt in flight
    slack: float = ATTEMPT_SECONDS  # the timeout of an attempt beyond its long poll; it doubles after a timeout
    max_pause: float = math.inf
    retries: bool = True
    retries_busy: bool = False

    # The rest is set as the call proceeds.
    attempts: int = 0
    unanswered: int = 0  # the attempts that may yet take effect
    sent: float = 0  # when the last attempt began
    ended: str | None = None  # the header Ticketing-Ended of the response


class Servers:
    """Sends calls to one address, and moves to the next when it fails."""

    def __init__(self, addresses: str | Sequence[str], token: str | None, tls: Trust, retry_for: float) -> None:
        if isinstance(addresses, str):
            addresses = addresses.replace(",", " ").split()
        if not addresses:
            raise InvalidError("no address given")
        self._addresses = [_base_url(address.strip(), secure=bool(tls)) for address in addresses]
        self._current = 0
        self._retry_for = retry_for
        token = (token or "").strip()
        if not token.isprintable():
            raise InvalidError("the token contains a control character")
        self._headers = {b"Authorization": b"Bearer " + token.encode()} if token else {}
        self._tls = os.path.abspath(tls) if tls and isinstance(tls, str | os.PathLike) else tls
        self._ssl_context = _ssl_context(self._tls)
        self._ssl_class = ssl.SSLContext

    def ssl_context(self) -> ssl.SSLContext:
        """Return the TLS settings. A context from before gevent patched `ssl` would block all greenlets."""
        if self._ssl_class is not ssl.SSLContext:
            self._ssl_context = _ssl_context(self._tls)
            self._ssl_class = ssl.SSLContext
        return self._ssl_context

    def call(self, call: Call) -> Steps[dict[str, Any]]:
        """Retry a call until a server decides it, and return the body of the response."""
        cutoff = now() + call.within
        deadline = min(now() + call.wait + self._retry_for, cutoff)
        untrusted = 0
        while True:
            index = self._current
            address = self._addresses[index]
            outcome = yield from self._attempt(call, address, cutoff)
            if isinstance(outcome, dict):
                return outcome
            busy = isinstance(outcome, BusyError)
            if not busy:
                self._current = (index + 1) % len(self._addresses)
            if _is_untrusted(outcome):
                untrusted += 1
            if untrusted == call.attempts == len(self._addresses):
                raise TLSError(f"{address}: {outcome}; pass the CA file as tls") from outcome
            round_is_over = busy or call.attempts % len(self._addresses) == 0
            if call.retries and round_is_over:
                yield min(backoff(outcome), call.max_pause, deadline - now())
            if not call.retries or now() >= deadline:
                if busy:
                    raise outcome
                message = f"no response from a leader; outcome unknown: {address}: {outcome!r}"
                raise IndeterminateError(message) from outcome

    def _attempt(self, call: Call, address: str, cutoff: float) -> Steps[dict[str, Any] | Exception]:
        """Return the body, or an error that is worth a retry. Raise any other."""
        wait = call.wait if call.attempts == 0 else 0
        call.sent = now()
        seconds = max(min(wait + call.slack, cutoff - call.sent), RETRY_PAUSE_SECONDS)
        timeout = httpx.Timeout(seconds, connect=min(seconds, call.slack))
        query = {"serial": call.serial, "wait": round(wait, 3), **call.query}
        url = f"{address}{call.path}?{urlencode({name: value for name, value in query.items() if value})}"
        request = httpx.Request(
            call.method,
            url.rstrip("?"),
            json=call.body,
            headers=self._headers,
            extensions={"timeout": timeout.as_dict()},
        )
        call.attempts += 1
        call.unanswered += 1
        outcome = yield request
        assert outcome is not None
        if isinstance(outcome, httpx.TimeoutException):
            call.slack = min(2 * call.slack, ATTEMPT_SECONDS)
        if isinstance(outcome, httpx.ConnectError | httpx.ConnectTimeout):  # nothing was sent
            call.unanswered -= 1
        if isinstance(outcome, httpx.RequestError):
            return outcome
        if outcome.is_server_error or outcome.status_code == httpx.codes.REQUEST_TIMEOUT:
            return call.to_error(outcome)
        return _decode(call, outcome)


def _decode(call: Call, response: httpx.Response) -> dict[str, Any] | Exception:
    try:
        body = response.json()
    except ValueError:
        body = None
    # A response that ends with its connection can be cut without an error from httpx.
    claims_json = "json" in response.headers.get("Content-Type", "")
    if body is None and claims_json and response.status_code != httpx.codes.NO_CONTENT:
        return httpx.DecodingError("truncated response")

    if call.expects:
        succeeded = response.is_success and isinstance(body, dict) and body.keys() >= set(call.expects)
    else:
        succeeded = response.status_code == httpx.codes.NO_CONTENT
    if succeeded or not response.is_success:  # a success page of a proxy says nothing about the request
        call.unanswered -= 1
    if succeeded:
        call.ended = response.headers.get("Ticketing-Ended")
        return body or {}
    error = call.to_error(response)
    if call.retries_busy and isinstance(error, BusyError):
        return error
    raise error


def _base_url(address: str, *, secure: bool) -> str:
    if "://" not in address:
        address = ("https://" if secure else "http://") + address
    with contextlib.suppress(httpx.InvalidURL):
        url = httpx.URL(address)
        if secure and url.scheme == "http":
            raise InvalidError("an address uses http although tls is set")
        has_extras = any(mark in address for mark in "@?#")
        if url.host and url.scheme in ("http", "https") and not has_extras:
            return address.rstrip("/")
    # The address is not quoted, because it may contain a password.
    raise InvalidError("an address must be HOST:PORT, or an http or https URL without credentials or a query")


def _ssl_context(tls: Trust) -> ssl.SSLContext:
    if isinstance(tls, ssl.SSLContext):
        return tls
    try:
        context = ssl.create_default_context(cafile=None if isinstance(tls, bool) else tls)
    except OSError as error:
        raise InvalidError(f"cannot load the CA file {tls}: {error}") from error
    context.verify_flags |= ssl.VERIFY_X509_PARTIAL_CHAIN  # the file may hold only an intermediate
    return context


def _is_untrusted(error: BaseException | None) -> bool:
    while error and not isinstance(error, ssl.SSLCertVerificationError):
        error = error.__cause__ or error.__context__
    return error is not None
