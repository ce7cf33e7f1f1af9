"""Semaphores, as the client API and the admin API report them."""

from dataclasses import dataclass, fields
from datetime import datetime
from typing import Any, Literal
from urllib.parse import quote

from ._errors import InvalidError
from ._transport import Call, Servers, Steps


@dataclass(frozen=True)
class Funnel:
    """What became of a semaphore's reservations. `left` to `removed` ended without being admitted."""

    arrived: int
    admitted: int
    left: int
    idled_out: int
    missed_out: int
    removed: int
    passed_over: int


@dataclass(frozen=True)
class Shop:
    """The health of the shop behind a semaphore in the last 10 s, as its gates report it."""

    responses_per_second: float
    response_seconds: float
    failure_ratio: float
    failing: bool


@dataclass(frozen=True)
class Brake:
    """The control that lowers a semaphore's rate to `limit_per_second` while the shop is slow."""

    slow_seconds: float
    mean_seconds: float
    limit_per_second: float
    starved: bool = False


@dataclass(frozen=True)
class Semaphore:
    """A semaphore's state, which may be stale. `inside` counts held and offered permits. `reason` is why it closed.

    `message` is the operator's text for those who wait. Only `Admin` reports `funnel`, `visit_seconds`, `drain_seconds`
    and the fields after `braking`. A field is None while the server does not know it.
    """

    name: str
    state: Literal["open", "not_open", "paused", "closed"]
    capacity: int
    inside: int
    waiting: int
    open_at: datetime | None = None
    reason: str = ""
    away: int | None = None
    funnel: Funnel | None = None
    visit_seconds: float | None = None
    drain_seconds: float | None = None
    message: str = ""
    shuffle: bool = False
    braking: bool = False
    rate: str = ""
    stalled: bool = False
    held: int | None = None
    offered: int | None = None
    purging: int = 0
    granted: int | None = None
    missed_offers: int | None = None
    shop: Shop | None = None
    brake: Brake | None = None
    warning: str = ""


SEMAPHORE_FIELDS = ("name", "state", "capacity", "waiting")


def decode(body: dict[str, Any]) -> Semaphore:
    """Convert a response of either API."""
    known = known_fields(Semaphore, body)
    if "inside" not in known:
        known["inside"] = known["held"] + known["offered"]
    if "open_at" in known:
        known["open_at"] = datetime.fromisoformat(known["open_at"])
    for name, kind in ("funnel", Funnel), ("shop", Shop), ("brake", Brake):
        if name in known:
            known[name] = kind(**known_fields(kind, known[name]))
    return Semaphore(**known)


def known_fields(kind: type[Any], body: dict[str, Any]) -> dict[str, Any]:
    """Return the members of a JSON object that a dataclass has. A later server may send others."""
    return {field.name: body[field.name] for field in fields(kind) if field.name in body}


def read(servers: Servers, name: str) -> Steps[Semaphore]:
    """Read a semaphore through the client API."""
    if not name:
        raise InvalidError("the name of a semaphore must not be empty")
    segment = quote(name, safe="").replace(".", "%2E")  # or the names . and .. would leave the path
    body = yield from servers.call(Call("GET", f"/v1/semaphores/{segment}", expects=SEMAPHORE_FIELDS))
    return decode(body)
