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
class Semaphore:
    """A semaphore's state, which may be stale. `inside` counts held and offered permits. `reason` is why it closed.

    Only `Admin` reports the fields after `away`. They are None while the server does not know them.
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


SEMAPHORE_FIELDS = ("name", "state", "capacity", "waiting")


def decode(body: dict[str, Any]) -> Semaphore:
    """Convert a response of either API."""
    return Semaphore(
        name=body["name"],
        state=body["state"],
        capacity=body["capacity"],
        inside=body["inside"] if "inside" in body else body["held"] + body["offered"],
        waiting=body["waiting"],
        open_at=datetime.fromisoformat(body["open_at"]) if "open_at" in body else None,
        reason=body.get("reason", ""),
        away=body.get("away"),
        funnel=_decode_funnel(body["funnel"]) if "funnel" in body else None,
        visit_seconds=body.get("visit_seconds"),
        drain_seconds=body.get("drain_seconds"),
    )


def _decode_funnel(counts: dict[str, int]) -> Funnel:
    return Funnel(**{field.name: counts[field.name] for field in fields(Funnel)})


def read(servers: Servers, name: str) -> Steps[Semaphore]:
    """Read a semaphore through the client API."""
    if not name:
        raise InvalidError("the name of a semaphore must not be empty")
    segment = quote(name, safe="").replace(".", "%2E")  # or the names . and .. would leave the path
    body = yield from servers.call(Call("GET", f"/v1/semaphores/{segment}", expects=SEMAPHORE_FIELDS))
    return decode(body)
