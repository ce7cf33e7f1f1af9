"""Reservations as the admin API reports them, and the operator's calls on them."""

from dataclasses import dataclass
from datetime import datetime
from typing import Any, Literal
from urllib.parse import quote

from ._errors import InvalidError, from_admin_response
from ._semaphore import known_fields
from ._transport import Call, Servers, Steps

PAGE_SIZE = 1000  # reservations per request


@dataclass(frozen=True)
class Record:
    """What an operator sees of a reservation. `client` is "-" if it has no name.

    `last_request` is None if there was none since the last election. `ahead` excludes waiters that are away.
    """

    id: str
    client: str
    serial: str
    state: Literal["waiting", "offered", "held", "ended"]
    created: datetime
    semaphore: str | None = None
    keys: tuple[str, ...] = ()
    last_request: datetime | None = None
    promoted: bool = False
    missed_offers: int = 0
    ahead: int | None = None
    eta_seconds: float | None = None
    away: bool = False
    overdue: bool = False
    token: int | None = None
    expires_in_seconds: float | None = None
    ended: str | None = None
    ended_at: datetime | None = None
    was_held: bool = False


def _decode(body: dict[str, Any]) -> Record:
    known = known_fields(Record, body)
    for name in known.keys() & {"created", "last_request", "ended_at"}:
        known[name] = datetime.fromisoformat(known[name])
    known["serial"] = str(known["serial"])
    known["keys"] = tuple(known.get("keys", ()))
    return Record(**known)


def _call(method: str, id: str, action: str, query: dict[str, str], body: object = None) -> Call:
    if id in ("", ".", "..") or "/" in id:
        raise InvalidError(f"{id!r} is not an ID")
    path = f"/reservations/{quote(id, safe='')}{action}"
    return Call(method, path, body, expects=("serial", "state"), query=query, to_error=from_admin_response)


def read(servers: Servers, id: str, client: str) -> Steps[Record]:
    """Read one reservation."""
    body = yield from servers.call(_call("GET", id, "", {"client": client}))
    return _decode(body)


def change(servers: Servers, action: str, id: str, client: str, why: str) -> Steps[Record]:
    """Promote or remove. The serial is read first, so that a retry cannot reach a later reservation with the ID."""
    record = yield from read(servers, id, client)
    query = {"client": record.client, "serial": record.serial}
    body = yield from servers.call(_call("POST", id, action, query, {"why": why}))
    return _decode(body)


def page(servers: Servers, semaphore: str, cursor: str) -> Steps[tuple[list[Record], str | None]]:
    """Read a page of a semaphore's reservations, and the cursor of the next page if there is one."""
    query = {"semaphore": semaphore, "from": cursor, "limit": str(PAGE_SIZE)}
    call = Call("GET", "/reservations", expects=("reservations",), query=query, to_error=from_admin_response)
    body = yield from servers.call(call)
    return [_decode(item) for item in body["reservations"]], body.get("next")
