"""Exceptions, and their mapping from error responses."""

import re
from collections.abc import Mapping, Sequence
from http import HTTPStatus
from typing import Any

from ._http import Response
from ._signals import reraise_if_from_handler

# The page with which a node, or nginx, rejects a request without TLS.
_PLAIN_TO_TLS = re.compile(rb"[^{]*HTTP request (to an HTTPS server|was sent to HTTPS port)")


class TicketingError(Exception):
    """Base class. The attributes are set when the server's response has them."""

    status: int | None = None
    code: str | None = None
    keys: Sequence[str] = ()
    reason: str = ""
    ended: str | None = None
    retry_after: float = 0


class NotFoundError(TicketingError):
    """The reservation has ended, or never existed. `ended` says why, if the server knows."""


class UnknownSemaphoreError(TicketingError):
    """The semaphore has not been created."""


class ConflictError(TicketingError):
    """The ID is in use for a different request, a permit cannot change, or an operator's change is rejected."""


class UnavailableError(TicketingError):
    """A request that does not queue cannot be granted. `keys` names the taken keys, except for a pick."""


class NotHeldError(TicketingError):
    """A waiting reservation cannot be renewed or changed."""


class ClosedError(TicketingError):
    """The semaphore is closed. `reason` says why."""


class BusyError(TicketingError):
    """The server is at a limit. Retry after `retry_after` seconds."""


class UnauthorizedError(TicketingError):
    """The client token is missing or wrong."""


class ForbiddenError(TicketingError):
    """The client may not use the key or semaphore."""


class InvalidError(TicketingError, ValueError):
    """An argument was rejected."""


class UnsupportedError(TicketingError):
    """The address of an `Admin` does not lead to the admin API."""


class TLSError(TicketingError):
    """No address presented a trusted certificate."""


class IndeterminateError(TicketingError):
    """No leader responded in time. The call may have taken effect, and is safe to repeat."""


class WaitTimeoutError(TicketingError, TimeoutError):
    """The reservation was not granted within the timeout."""

    @property
    def outage(self) -> bool:
        """Whether no leader was responding when the time ran out. If so, the keys may well be free."""
        return isinstance(self.__cause__, IndeterminateError)


class WaitTooLongError(WaitTimeoutError):
    """The wait for a permit would exceed `max_wait`, so nothing was created. Retry after `retry_after` seconds."""


class LeaseLostError(TicketingError):
    """The lease ended, or could not be renewed in time, inside `hold`."""


_BY_CODE: dict[str | None, type[TicketingError]] = {
    "not_found": NotFoundError,
    "unknown_semaphore": UnknownSemaphoreError,
    "conflict": ConflictError,
    "unavailable": UnavailableError,
    "not_held": NotHeldError,
    "closed": ClosedError,
    "wait_too_long": WaitTooLongError,
    "unauthorized": UnauthorizedError,
    "forbidden": ForbiddenError,
    "invalid": InvalidError,
    "too_large": InvalidError,
}

_BY_ADMIN_STATUS: dict[int, type[TicketingError]] = {
    400: InvalidError,
    401: UnauthorizedError,
    403: ForbiddenError,
    409: ConflictError,
    413: InvalidError,
    429: BusyError,
}


def local_refusal(code: str, message: str) -> TicketingError:
    """Return the exception for a 409 that the client has decided itself."""
    error = _BY_CODE[code](message)
    error.status = HTTPStatus.CONFLICT
    error.code = code
    return error


def explain_unavailable(error: UnavailableError, body: Mapping[str, Any], *, is_creation: bool) -> None:
    """Replace the server's message, which advises in terms of JSON. `body` is that of the request."""
    if "pick" in body:
        message = f"no list of from_ has {body['pick']} consecutive available keys"
    elif "semaphore" in body:
        message = f"no permit of {body['semaphore']!r} is available"
    else:
        taken = ", ".join(map(repr, error.keys)) or "one of the keys"
        message = f"others hold or wait for {taken}"
    if not is_creation:
        message += "; the cart is unchanged"
    elif body.keys().isdisjoint(("queue", "pick")):  # a caller who has chosen not to queue needs no advice
        message += "; choose other keys, or pass queue=True to wait"
    error.args = (f"unavailable: {message}",)


def _from_admin_text(status: int, text: str) -> TicketingError:
    match status, text.partition(" ")[0]:
        case 404, "semaphore":
            return UnknownSemaphoreError(text)
        case 404, "reservation":
            return NotFoundError(text)
        case 404 | 405, _:
            return UnsupportedError("the address does not lead to ADMIN_BIND")
        case _:
            return _BY_ADMIN_STATUS.get(status, TicketingError)(text)


def from_admin_response(response: Response) -> TicketingError:
    """Return the exception for an error response of the admin API, which is plain text."""
    if response.header(b"content-type").lower().startswith("text/plain"):
        error = _from_admin_text(response.status, response.content.decode(errors="replace").strip())
    else:
        kind = BusyError if response.status == HTTPStatus.TOO_MANY_REQUESTS else TicketingError
        error = kind(_unexpected(response, "ADMIN_BIND"))
    error.status = response.status
    error.retry_after = _retry_after(response)
    return error


def _unexpected(response: Response, listener: str) -> str:
    if response.status == HTTPStatus.BAD_REQUEST and _PLAIN_TO_TLS.match(response.content):
        return "the server requires TLS; pass tls=True, or as tls the file of the CA that signed its certificate"
    return f"unexpected response (HTTP {response.status}); check that the address leads to {listener}"


def _retry_after(response: Response) -> int:
    seconds = response.header(b"retry-after")
    return int(seconds) if seconds.isdecimal() else 0


def from_response(response: Response) -> TicketingError:
    """Return the exception for an error response, which may come from a proxy."""
    try:
        problem = response.json()
        code = str(problem["code"])
        message = f"{code}: {problem.get('detail', '')}"
        for field in problem.get("errors") or ():
            if field["message"] not in message:
                message += f"; {field.get('location')}: {field['message']}"
    except (ValueError, KeyError, TypeError) as failure:
        reraise_if_from_handler(failure)
        problem, code = {}, None
        message = _unexpected(response, "HTTP_BIND")
    kind = _BY_CODE.get(code, TicketingError)
    if response.status == HTTPStatus.TOO_MANY_REQUESTS and kind is not WaitTooLongError:
        kind = BusyError
    error = kind(message)
    error.status = response.status
    error.code = code
    error.keys = problem.get("keys", ())
    error.reason = problem.get("reason", "")
    error.ended = problem.get("ended")
    error.retry_after = _retry_after(response)
    return error
