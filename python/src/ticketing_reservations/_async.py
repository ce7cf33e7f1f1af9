"""The asyncio client."""

import asyncio
import logging
from collections.abc import AsyncIterator, Awaitable, Iterable, Sequence
from contextlib import asynccontextmanager
from typing import Self, Unpack, cast

import httpx

from ._core import BaseReservation, Duration, KeyState, Progress, Request, Status, lookup, new_id
from ._errors import TicketingError
from ._transport import LIMITS, RETRY_FOR_SECONDS, Outcome, Servers, Steps, T, Trust


class AsyncClient:
    """A client for one or more HTTP_BIND addresses, each HOST:PORT or a URL. Use it on one event loop.

    `tls` is True for the system roots, the path of a CA file, or an SSLContext. A call keeps retrying for `retry_for`
    seconds while no server responds or there is no leader.
    """

    def __init__(
        self,
        addresses: str | Sequence[str],
        *,
        token: str | None = None,
        tls: Trust = False,
        retry_for: float = RETRY_FOR_SECONDS,
    ) -> None:
        self._servers = Servers(addresses, token, tls, retry_for)
        self._pool = httpx.AsyncClient(verify=self._servers.ssl_context, limits=LIMITS, trust_env=False)

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.aclose()

    async def aclose(self) -> None:
        """Close the connections. This does not end any reservation."""
        await self._pool.aclose()

    async def create(self, id: str, **request: Unpack[Request]) -> "AsyncReservation":
        """Create a reservation without waiting for the grant. Repeating the call returns the same reservation."""
        reservation = self.ref(id)
        await self._run(reservation._create(request))
        return reservation

    async def get(self, id: str) -> "AsyncReservation":
        """Read a reservation, or raise NotFoundError. This neither keeps a waiter alive nor claims an offer."""
        reservation = self.ref(id)
        await self._run(reservation._update("GET"))
        return reservation

    def ref(self, id: str, serial: str | None = None) -> "AsyncReservation":
        """Return a handle without sending a request. Without a serial, it binds to one at its first request."""
        return AsyncReservation(self, id, serial)

    async def lookup(self, keys: Iterable[str]) -> dict[str, KeyState]:
        """Return the state of any number of keys, for a seat map. The result may be stale."""
        return await self._run(lookup(self._servers, keys))

    @asynccontextmanager
    async def hold(
        self, *, timeout: Duration | None = None, progress: Progress | None = None, **request: Unpack[Request]
    ) -> AsyncIterator["AsyncReservation"]:
        """Create a reservation with a random ID, and hold it as `AsyncReservation.hold` does."""
        reservation = self.ref(new_id())
        try:
            # An abandoned PUT could arrive after the DELETE that is meant to undo it.
            await _uninterrupted(self._run(reservation._create(request)))
        except asyncio.CancelledError:
            await reservation._end_or_warn()
            raise
        async with reservation.hold(timeout=timeout, progress=progress):
            yield reservation

    async def _run(self, steps: Steps[T]) -> T:
        outcome: Outcome = None
        while True:
            try:
                step = steps.send(outcome)
            except StopIteration as done:
                return cast(T, done.value)
            try:
                if isinstance(step, httpx.Request):
                    outcome = await self._pool.send(step)
                else:
                    await asyncio.sleep(step)
            except httpx.RequestError as error:
                outcome = error


class AsyncReservation(BaseReservation):
    """A handle for one reservation, returned by `AsyncClient`."""

    def __init__(self, client: AsyncClient, id: str, serial: str | None) -> None:
        super().__init__(client._servers, id, serial)
        self._run = client._run

    async def poll(self) -> Status:
        """Update the status without waiting. This keeps a waiter alive and claims an offer."""
        await self._run(self._poll())
        return self.status

    async def wait(self, timeout: Duration | None = None, *, progress: Progress | None = None) -> None:
        """Wait until held, polling as the server advises. After WaitTimeoutError the position is kept."""
        await self._run(self._wait(timeout, progress))

    async def renew(self, lease: Duration | None = None) -> None:
        """Extend the lease to at least `lease` from now, by default that of the original request."""
        await self._run(self._renew(lease))

    async def end(self) -> None:
        """Leave the queue or release the keys. This succeeds if the reservation is already gone."""
        await _uninterrupted(self._run(self._end()))

    @asynccontextmanager
    async def hold(self, *, timeout: Duration | None = None, progress: Progress | None = None) -> AsyncIterator[Self]:
        """Wait for the grant, renew it in a task during the block, and end the reservation on any exit.

        If the lease is lost, the block is canceled and raises LeaseLostError.
        """
        try:
            await self.wait(timeout, progress=progress)
            async with asyncio.timeout(None) as scope:
                renewal = asyncio.create_task(self._run(self._keep_alive(lambda: scope.reschedule(0))))
                try:
                    yield self
                finally:
                    renewal.cancel()
            self._raise_if_lost()
        except TimeoutError:
            if self._loss:
                raise self._loss from None
            raise
        finally:
            await self._end_or_warn()

    async def _end_or_warn(self) -> None:
        try:
            await self.end()
        except TicketingError as error:  # must not hide the outcome of the block
            logging.getLogger(__package__).warning("cannot end %r, so it will expire instead: %s", self, error)


async def _uninterrupted(operation: Awaitable[None]) -> None:
    """Run an operation to its end, and only then let a cancellation through."""
    task = asyncio.ensure_future(operation)
    cancellation = None
    while not task.done():
        try:
            await asyncio.wait([task])
        except asyncio.CancelledError as error:
            cancellation = error
    if cancellation:
        raise cancellation from task.exception()
    task.result()
