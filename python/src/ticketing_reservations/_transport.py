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
from collections.abc import Generator, Sequence
from typing import Any, TypeAlias, TypeVar

import httpx

from ._errors import IndeterminateError, InvalidError, TLSError, from_response

T = TypeVar("T")
Outcome: TypeAlias = httpx.Response | httpx.RequestError | None
Steps: TypeAlias = Generator[httpx.Request | float, Outcome, T]
Trust: TypeAlias = bool | str | os.PathLike[str] | ssl.SSLContext

RETRY_FOR_SECONDS = 15.0
RETRY_PAUSE_SECONDS = 0.1
ATTEMPT_SECONDS = 7.0  # per request, beyond its long poll; a server waits 5 s for a leader
LIMITS = httpx.Limits(max_connections=None, max_keepalive_connections=20)  # long polls must not block renewals


def now() -> float:
    """Read a monotonic clock that, on Linux, keeps running during a suspend."""
    if sys.platform == "linux":
        return time.clock_gettime(time.CLOCK_BOOTTIME)
    return time.monotonic()


def backoff(error: Exception) -> float:
    """Return the pause before a retry, with jitter."""
    return max(RETRY_PAUSE_SECONDS, getattr(error, "retry_after", 0)) + random.uniform(0, RETRY_PAUSE_SECONDS)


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
        self.ssl_context = _ssl_context(tls)

    def call(
        self, method: str, path: str, body: object = None, *, wait: float = 0, within: float = math.inf
    ) -> Steps[tuple[dict[str, Any], float]]:
        """Retry an idempotent call until a server decides it. Return the body, and when that attempt was sent."""
        cutoff = now() + within
        deadline = min(now() + wait + self._retry_for, cutoff)
        attempts = untrusted = 0
        while True:
            index, sent = self._current, now()
            address = self._addresses[index]
            seconds = max(min(wait + ATTEMPT_SECONDS, cutoff - sent), RETRY_PAUSE_SECONDS)
            timeout = httpx.Timeout(seconds, connect=min(seconds, ATTEMPT_SECONDS)).as_dict()
            outcome = yield httpx.Request(
                method, address + path, json=body, headers=self._headers, extensions={"timeout": timeout}
            )
            assert outcome is not None
            if isinstance(outcome, httpx.Response) and not outcome.is_server_error:
                return _decode(outcome), sent
            error = from_response(outcome) if isinstance(outcome, httpx.Response) else outcome
            self._current = (index + 1) % len(self._addresses)
            attempts += 1
            untrusted += _is_untrusted(error)
            if untrusted == attempts == len(self._addresses):
                raise TLSError(f"{address}: {error}; pass the CA file as tls") from error
            if attempts % len(self._addresses) == 0:
                yield min(backoff(error), deadline - now())
            if now() >= deadline:
                raise IndeterminateError(f"no response from a leader; outcome unknown: {address}: {error!r}") from error


def _decode(response: httpx.Response) -> dict[str, Any]:
    if response.status_code == httpx.codes.NO_CONTENT:
        return {}
    with contextlib.suppress(ValueError):
        if response.is_success and isinstance(body := response.json(), dict):
            return body
    raise from_response(response)


def _base_url(address: str, *, secure: bool) -> str:
    if "://" not in address:
        address = ("https://" if secure else "http://") + address
    with contextlib.suppress(httpx.InvalidURL):
        url = httpx.URL(address)
        if secure and url.scheme == "http":
            raise InvalidError("an address uses http although tls is set")
        if url.host and url.scheme in ("http", "https") and not set(address) & set("@?#"):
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
