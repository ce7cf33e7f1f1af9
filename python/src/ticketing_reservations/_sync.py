"""The blocking client."""

import logging
import os
import threading
import time
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import contextmanager, suppress
from typing import Self, Unpack, cast

import httpx

from ._core import BaseReservation, Duration, KeyState, Progress, Request, Status, lookup, new_id
from ._errors import TicketingError
from ._transport import LIMITS, RETRY_FOR_SECONDS, Outcome, Servers, Steps, T, Trust


class _Stopped(BaseException):
    """Ends the renewal thread."""


class Client:
    """A client for one or more HTTP_BIND addresses, each HOST:PORT or a URL. It is thread- and fork-safe.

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
        self._pools: dict[int, httpx.Client] = {}  # by process ID: a child must not use its parent's connections

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        """Close the connections. This does not end any reservation."""
        if pool := self._pools.pop(os.getpid(), None):
            pool.close()

    def create(self, id: str, **request: Unpack[Request]) -> "Reservation":
        """Create a reservation without waiting for the grant. Repeating the call returns the same reservation."""
        reservation = self.ref(id)
        self._run(reservation._create(request))
        return reservation

    def get(self, id: str) -> "Reservation":
        """Read a reservation, or raise NotFoundError. This neither keeps a waiter alive nor claims an offer."""
        reservation = self.ref(id)
        self._run(reservation._update("GET"))
        return reservation

    def ref(self, id: str, serial: str | None = None) -> "Reservation":
        """Return a handle without sending a request. Without a serial, it binds to one at its first request."""
        return Reservation(self, id, serial)

    def lookup(self, keys: Iterable[str]) -> dict[str, KeyState]:
        """Return the state of any number of keys, for a seat map. The result may be stale."""
        return self._run(lookup(self._servers, keys))

    @contextmanager
    def hold(
        self, *, timeout: Duration | None = None, progress: Progress | None = None, **request: Unpack[Request]
    ) -> Iterator["Reservation"]:
        """Create a reservation with a random ID, and hold it as `Reservation.hold` does."""
        reservation = self.ref(new_id())
        try:
            self._run(reservation._create(request))
        except (KeyboardInterrupt, SystemExit):
            reservation._end_or_warn()
            raise
        with reservation.hold(timeout=timeout, progress=progress):
            yield reservation

    def _pool(self) -> httpx.Client:
        return self._pools.get(os.getpid()) or self._pools.setdefault(
            os.getpid(), httpx.Client(verify=self._servers.ssl_context, limits=LIMITS, trust_env=False)
        )

    def _run(self, steps: Steps[T], sleep: Callable[[float], None] = time.sleep) -> T:
        outcome: Outcome = None
        while True:
            try:
                step = steps.send(outcome)
            except StopIteration as done:
                return cast(T, done.value)
            try:
                if isinstance(step, httpx.Request):
                    outcome = self._pool().send(step)
                else:
                    sleep(max(0, step))
            except httpx.RequestError as error:
                outcome = error


class Reservation(BaseReservation):
    """A handle for one reservation, returned by `Client`."""

    def __init__(self, client: Client, id: str, serial: str | None) -> None:
        super().__init__(client._servers, id, serial)
        self._run = client._run
        self.lost = threading.Event()

    def poll(self) -> Status:
        """Update the status without waiting. This keeps a waiter alive and claims an offer."""
        self._run(self._poll())
        return self.status

    def wait(self, timeout: Duration | None = None, *, progress: Progress | None = None) -> None:
        """Wait until held, polling as the server advises. After WaitTimeoutError the position is kept."""
        self._run(self._wait(timeout, progress))

    def renew(self, lease: Duration | None = None) -> None:
        """Extend the lease to at least `lease` from now, by default that of the original request."""
        self._run(self._renew(lease))

    def end(self) -> None:
        """Leave the queue or release the keys. This succeeds if the reservation is already gone."""
        self._run(self._end())

    @contextmanager
    def hold(self, *, timeout: Duration | None = None, progress: Progress | None = None) -> Iterator[Self]:
        """Wait for the grant, renew it in a thread during the block, and end the reservation on any exit.

        If the lease is lost, the event `lost` is set and leaving the block raises LeaseLostError.
        """
        stop, pid = threading.Event(), os.getpid()
        try:
            self.wait(timeout, progress=progress)
            threading.Thread(target=self._renew_until, args=[stop], name="ticketing-renewal", daemon=True).start()
            yield self
            self._raise_if_lost()
        finally:
            if os.getpid() == pid:  # a forked child that exits must not release its parent's keys
                stop.set()
                self._end_or_warn()

    def _renew_until(self, stop: threading.Event) -> None:
        def sleep(seconds: float) -> None:
            if stop.wait(seconds):
                raise _Stopped

        with suppress(_Stopped):
            self._run(self._keep_alive(self.lost.set), sleep)

    def _end_or_warn(self) -> None:
        try:
            self.end()
        except TicketingError as error:  # must not hide the outcome of the block
            logging.getLogger(__package__).warning("cannot end %r, so it will expire instead: %s", self, error)
