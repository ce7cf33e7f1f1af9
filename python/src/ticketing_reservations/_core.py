"""The state and operations of a reservation, shared by the sync and asyncio clients."""

import math
import re
import secrets
import threading
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from datetime import datetime, timedelta
from typing import Any, Literal, TypeAlias, TypedDict
from urllib.parse import urlencode

from ._errors import (
    BusyError,
    IndeterminateError,
    InvalidError,
    LeaseLostError,
    NotFoundError,
    TicketingError,
    WaitTimeoutError,
)
from ._transport import RETRY_PAUSE_SECONDS, Servers, Steps, backoff, now

MAX_WAIT_SECONDS = 30.0  # the longest poll that a server accepts
LAST_POLL_SECONDS = 1.0  # how long past a timeout its last poll may take
MAX_RENEW_INTERVAL_SECONDS = 10.0  # bounds how long a forced release goes unnoticed
MAX_MARGIN_SECONDS = 1.0  # a lease counts as lost this long, or a tenth of it, before it expires
MAX_LOOKUP_KEYS = 1000  # per request

Duration: TypeAlias = float | timedelta
KeyState: TypeAlias = Literal["free", "held", "queued"]


class Request(TypedDict, total=False):
    """What to reserve: `keys` (1 to 16, all or none) or one permit of `semaphore`.

    `lease` (30 s) is how long the grant lasts, `idle` (300 s) how long a waiter may go without polling, and `claim`
    (30 s) how long an offer is kept. `queue` defaults to False for keys and True for a semaphore.
    """

    keys: str | Iterable[str]
    semaphore: str
    queue: bool
    lease: Duration
    idle: Duration
    claim: Duration


@dataclass(frozen=True)
class Status:
    """A reservation's state as of the last response. Times are in seconds, and None means unknown."""

    state: Literal["waiting", "offered", "held", "ended"] | None = None
    ahead: int | None = None
    eta: float | None = None
    poll_after: float = 0
    blocked: str | None = None
    open_at: datetime | None = None


Progress: TypeAlias = Callable[[Status], None]


def new_id() -> str:
    """Return a random reservation ID."""
    return secrets.token_urlsafe(18)


def _seconds(duration: Duration) -> float:
    return duration.total_seconds() if isinstance(duration, timedelta) else duration


def _key_list(keys: str | Iterable[str]) -> list[str]:
    return [keys] if isinstance(keys, str) else list(keys)


def _encode(request: Request) -> dict[str, Any]:
    if unknown := request.keys() - Request.__optional_keys__:
        raise TypeError(f"unexpected argument {min(unknown)!r}; expected {', '.join(Request.__annotations__)}")
    body: dict[str, Any] = {name: value for name, value in request.items() if value is not None}
    if "keys" in body:
        body["keys"] = _key_list(body["keys"])
    for name in body.keys() & {"lease", "idle", "claim"}:
        body[f"{name}_seconds"] = math.ceil(_seconds(body.pop(name)))
    return body


def lookup(servers: Servers, keys: Iterable[str]) -> Steps[dict[str, KeyState]]:
    """Look up keys in batches."""
    names = _key_list(keys)
    states: dict[str, KeyState] = {}
    for start in range(0, len(names), MAX_LOOKUP_KEYS):
        body, _ = yield from servers.call("POST", "/v1/keys/lookup", {"keys": names[start : start + MAX_LOOKUP_KEYS]})
        states.update(body["keys"])
    return states


class BaseReservation:
    """A handle that sends its serial with every request, so it never affects a later reservation with its ID."""

    def __init__(self, servers: Servers, id: str, serial: str | None) -> None:
        if not re.fullmatch(r"[A-Za-z0-9_-]{1,64}", id):
            raise InvalidError("an ID is 1 to 64 characters of A-Za-z0-9_-")
        self.id = id
        self.serial = serial
        self.status = Status()
        self.keys: tuple[str, ...] = ()
        self.token: int | None = None
        self._servers = servers
        self._expires = 0.0
        self._released = False
        self._loss: LeaseLostError | None = None
        self._lock = threading.Lock()

    def __repr__(self) -> str:
        return f"<{type(self).__name__} serial={self.serial} state={self.status.state} keys={self.keys}>"

    @property
    def remaining(self) -> float:
        """A lower bound of the remaining lease in seconds, barring a release by another process. 0 unless held."""
        return max(0.0, self._expires - now()) if self.status.state == "held" else 0.0

    def _update(
        self, method: str, action: str = "", body: object = None, *, wait: float = 0, within: float = math.inf
    ) -> Steps[None]:
        query = urlencode({name: value for name, value in [("serial", self.serial), ("wait", round(wait, 3))] if value})
        path = f"/v1/reservations/{self.id}{action}?{query}".rstrip("?")
        try:
            response, sent = yield from self._servers.call(method, path, body, wait=wait, within=within)
        except NotFoundError:
            self._mark_ended()
            raise
        with self._lock:
            # Concurrent responses arrive in any order. A state never goes back, and a lease never shrinks.
            if self.status.state == "ended" or (self.status.state == "held" and response["state"] != "held"):
                return
            self.serial, self.keys = response["serial"], tuple(response.get("keys", ()))
            if response["state"] == "held":
                self.token = int(response["token"])
                self._expires = max(self._expires, sent + response.get("expires_in_seconds", 0))
            self.status = Status(
                state=response["state"],
                ahead=response.get("ahead"),
                eta=response.get("eta_seconds"),
                poll_after=response.get("poll_after_seconds", 0),
                blocked=response.get("blocked"),
                open_at=datetime.fromisoformat(response["open_at"]) if "open_at" in response else None,
            )

    def _mark_ended(self) -> None:
        with self._lock:
            self.status = Status("ended")

    def _create(self, request: Request) -> Steps[None]:
        return self._update("PUT", body=_encode(request))

    def _poll(self, wait: float = 0, within: float = math.inf) -> Steps[None]:
        return self._update("POST", "/wait", wait=wait, within=within)

    def _renew(self, lease: Duration | None, within: float = math.inf) -> Steps[None]:
        return self._update("POST", "/renew", {} if lease is None else _encode({"lease": lease}), within=within)

    def _end(self) -> Steps[None]:
        self._released = True
        self._mark_ended()
        return self._update("DELETE")

    def _wait(self, timeout: Duration | None, progress: Progress | None) -> Steps[None]:
        deadline = math.inf if timeout is None else now() + _seconds(timeout)
        failure: TicketingError | None = None
        while not self.remaining:
            if self.status.state == "ended":
                raise NotFoundError("the reservation has ended")
            if progress and not failure and self.status.state == "waiting":
                progress(self.status)
            try:
                yield from self._poll_for(0 if failure else self.status.poll_after, deadline)
                failure = None
            except (IndeterminateError, BusyError) as error:
                failure = error
                yield min(backoff(error), deadline - now())
            if now() >= deadline and not self.remaining:
                raise WaitTimeoutError("not granted within the timeout") from failure

    def _poll_for(self, interval: float, deadline: float) -> Steps[None]:
        """Spend an interval in a long poll, so that an early grant is claimed immediately."""
        interval = max(0, min(interval, MAX_WAIT_SECONDS, deadline - now()))
        end = now() + interval
        yield from self._poll(interval, deadline - now() + LAST_POLL_SECONDS)
        if self.status.state == "held":  # the lease is counted from the start of the long poll: get a tighter bound
            yield from self._poll(0, deadline - now() + LAST_POLL_SECONDS)
        elif now() < deadline:  # a loaded server may respond early
            yield max(RETRY_PAUSE_SECONDS, min(end - now(), self.status.poll_after))

    def _keep_alive(self, on_loss: Callable[[], None]) -> Steps[None]:
        margin = min(self.remaining / 10, MAX_MARGIN_SECONDS)
        failure: TicketingError | None = None
        while True:
            yield min(self.remaining / 3, backoff(failure) if failure else MAX_RENEW_INTERVAL_SECONDS)
            if self.remaining <= margin:
                break
            try:
                yield from self._renew(None, within=self.remaining / 2)  # the other half is for another address
                failure = None
            except TicketingError as error:
                failure = error
        if not self._released:
            self._loss = LeaseLostError(f"lease lost: {failure or 'not renewed in time'}")
            on_loss()

    def _raise_if_lost(self) -> None:
        if self._loss:
            raise self._loss
        if not self.remaining and not self._released:
            raise LeaseLostError("lease lost: it ended before the block did")
