"""Clients that control semaphores and their reservations through the admin API."""

import math
from collections.abc import AsyncIterator, Iterator, Sequence
from datetime import datetime, timedelta
from typing import Any, Self, TypedDict, Unpack

from . import _records
from ._async import AsyncClient
from ._errors import InvalidError, from_admin_response
from ._records import Record
from ._semaphore import SEMAPHORE_FIELDS, Semaphore, decode
from ._sync import Client
from ._transport import RETRY_FOR_SECONDS, Call, Servers, Steps, Trust

PURGE_POLL_SECONDS = 0.05


class Controls(TypedDict, total=False):
    """The controls of a semaphore. Those that are left out keep their values; creation needs `capacity`.

    `rate` is such as "50/s", "600/m" or "off". `open_at` is a datetime with a zone, a timedelta from now, or "now".
    `message` is one line for those who wait, and "" removes it.
    """

    capacity: int
    rate: str
    open_at: datetime | timedelta | str
    shuffle: bool
    message: str


def _encode(controls: Controls) -> dict[str, Any]:
    unknown = controls.keys() - Controls.__optional_keys__
    if unknown:
        raise TypeError(f"unexpected argument {min(unknown)!r}; expected {', '.join(Controls.__annotations__)}")
    body: dict[str, Any] = {name: value for name, value in controls.items() if value is not None}
    match controls.get("open_at"):
        case datetime() as time:
            if time.utcoffset() is None:
                raise InvalidError("open_at needs a time zone")
            body["open_at"] = time.isoformat()
        case timedelta() as delay:
            body["open_at"] = f"+{math.ceil(delay.total_seconds())}s" if delay else "now"
    return body


def _call(method: str, name: str, action: str = "", body: object = None) -> Call:
    # Unlike the path, the query carries every name.
    return Call(method, f"/semaphores/-{action}", body, query={"name": name}, to_error=from_admin_response)


def _request(servers: Servers, call: Call) -> Steps[Semaphore]:
    call.expects = SEMAPHORE_FIELDS
    body = yield from servers.call(call)
    return decode(body)


def _purge(servers: Servers, name: str, holders: bool, why: str) -> Steps[Semaphore]:
    call = _call("POST", name, "/purge", {"holders": holders, "why": why})
    while True:
        call.expects = SEMAPHORE_FIELDS
        body = yield from servers.call(call)
        if not body.get("purging"):
            return decode(body)
        yield PURGE_POLL_SECONDS
        call = _call("GET", name)


class Admin:
    """A client for one or more ADMIN_BIND addresses. `token` is the ADMIN_TOKEN; the rest is as for `Client`."""

    def __init__(
        self, addresses: str | Sequence[str], *, token: str, tls: Trust = False, retry_for: float = RETRY_FOR_SECONDS
    ) -> None:
        self._client = Client(addresses, token=token, tls=tls, retry_for=retry_for)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        """Close the connections."""
        self._client.close()

    def semaphore(self, name: str) -> Semaphore:
        """Read a semaphore, or raise UnknownSemaphoreError."""
        return self._request(_call("GET", name))

    def set_semaphore(self, name: str, **controls: Unpack[Controls]) -> Semaphore:
        """Create a semaphore, or change the given controls."""
        return self._request(_call("PATCH", name, body=_encode(controls)))

    def pause_semaphore(self, name: str) -> Semaphore:
        """Stop grants. Waiters keep their positions."""
        return self._request(_call("POST", name, "/pause"))

    def resume_semaphore(self, name: str) -> Semaphore:
        """Undo a pause or a closure."""
        return self._request(_call("POST", name, "/resume"))

    def close_semaphore(self, name: str, reason: str = "") -> Semaphore:
        """Stop grants. Waiters and new requests get ClosedError with this reason."""
        return self._request(_call("POST", name, "/close", {"reason": reason}))

    def delete_semaphore(self, name: str) -> None:
        """Delete a semaphore, or raise ConflictError if it has holders or waiters."""
        self._client._run(self._client._servers.call(_call("DELETE", name)))

    def purge_semaphore(self, name: str, *, holders: bool = False, why: str = "") -> Semaphore:
        """End all waiters and unclaimed offers, and with `holders` the holders. Return when they are gone."""
        return self._client._run(_purge(self._client._servers, name, holders, why))

    def reservation(self, id: str, *, client: str = "") -> Record:
        """Read a reservation, or how it ended, without affecting it. `client` selects among equal IDs."""
        return self._client._run(_records.read(self._client._servers, id, client))

    def reservations(self, semaphore: str) -> Iterator[Record]:
        """Yield those inside, the waiters in order, then those away. One that changes may be repeated or missed."""
        cursor: str | None = ""
        while cursor is not None:
            records, cursor = self._client._run(_records.page(self._client._servers, semaphore, cursor))
            yield from records

    def promote(self, id: str, *, client: str = "", why: str = "") -> Record:
        """Let a waiter in next. Raise ConflictError if it has ended, is for keys, or precedes the opening."""
        return self._client._run(_records.change(self._client._servers, "/promote", id, client, why))

    def remove(self, id: str, *, client: str = "", why: str = "") -> Record:
        """End a reservation in any state. Raise ConflictError if it has already ended for another cause."""
        return self._client._run(_records.change(self._client._servers, "/remove", id, client, why))

    def _request(self, call: Call) -> Semaphore:
        return self._client._run(_request(self._client._servers, call))


class AsyncAdmin:
    """`Admin` for asyncio."""

    def __init__(
        self, addresses: str | Sequence[str], *, token: str, tls: Trust = False, retry_for: float = RETRY_FOR_SECONDS
    ) -> None:
        self._client = AsyncClient(addresses, token=token, tls=tls, retry_for=retry_for)

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.aclose()

    async def aclose(self) -> None:
        """Close the connections."""
        await self._client.aclose()

    async def semaphore(self, name: str) -> Semaphore:
        """Read a semaphore, or raise UnknownSemaphoreError."""
        return await self._request(_call("GET", name))

    async def set_semaphore(self, name: str, **controls: Unpack[Controls]) -> Semaphore:
        """Create a semaphore, or change the given controls."""
        return await self._request(_call("PATCH", name, body=_encode(controls)))

    async def pause_semaphore(self, name: str) -> Semaphore:
        """Stop grants. Waiters keep their positions."""
        return await self._request(_call("POST", name, "/pause"))

    async def resume_semaphore(self, name: str) -> Semaphore:
        """Undo a pause or a closure."""
        return await self._request(_call("POST", name, "/resume"))

    async def close_semaphore(self, name: str, reason: str = "") -> Semaphore:
        """Stop grants. Waiters and new requests get ClosedError with this reason."""
        return await self._request(_call("POST", name, "/close", {"reason": reason}))

    async def delete_semaphore(self, name: str) -> None:
        """Delete a semaphore, or raise ConflictError if it has holders or waiters."""
        await self._client._run(self._client._servers.call(_call("DELETE", name)))

    async def purge_semaphore(self, name: str, *, holders: bool = False, why: str = "") -> Semaphore:
        """End all waiters and unclaimed offers, and with `holders` the holders. Return when they are gone."""
        return await self._client._run(_purge(self._client._servers, name, holders, why))

    async def reservation(self, id: str, *, client: str = "") -> Record:
        """Read a reservation, or how it ended, without affecting it. `client` selects among equal IDs."""
        return await self._client._run(_records.read(self._client._servers, id, client))

    async def reservations(self, semaphore: str) -> AsyncIterator[Record]:
        """Yield those inside, the waiters in order, then those away. One that changes may be repeated or missed."""
        cursor: str | None = ""
        while cursor is not None:
            records, cursor = await self._client._run(_records.page(self._client._servers, semaphore, cursor))
            for record in records:
                yield record

    async def promote(self, id: str, *, client: str = "", why: str = "") -> Record:
        """Let a waiter in next. Raise ConflictError if it has ended, is for keys, or precedes the opening."""
        return await self._client._run(_records.change(self._client._servers, "/promote", id, client, why))

    async def remove(self, id: str, *, client: str = "", why: str = "") -> Record:
        """End a reservation in any state. Raise ConflictError if it has already ended for another cause."""
        return await self._client._run(_records.change(self._client._servers, "/remove", id, client, why))

    async def _request(self, call: Call) -> Semaphore:
        return await self._client._run(_request(self._client._servers, call))
