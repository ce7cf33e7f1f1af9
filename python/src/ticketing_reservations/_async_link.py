"""Gets the tasks of one event loop a stream to one address."""

import asyncio
import contextvars
import math
import ssl
import time
from collections.abc import Callable

from . import _fallback, _forks
from ._http import Request, Response
from ._link import BaseLink, Detour, Witness, leaves_connection, opens_stream, own_copy
from ._origin import Origin
from ._shared_stream import SharedStream
from ._sockets import AsyncConnection

type _Bell = asyncio.Future[Exception | None]


class AsyncLink(BaseLink[SharedStream]):
    """`keep` takes the connection of a refused upgrade, for single requests."""

    def __init__(self, origin: Origin, context: ssl.SSLContext, keep: Callable[[AsyncConnection], None]) -> None:
        super().__init__(origin)
        self.dials: set[asyncio.Task[None]] = set()
        self._loop = asyncio.get_running_loop()
        self._context = context
        self._keep = keep
        self._bells: dict[_Bell, None] = {}  # of the calls that wait, in their order

    async def await_way(self, request: Request) -> SharedStream | Detour:
        """Return how to send a call, or raise AttemptError."""
        deadline = time.monotonic() + request.connect_timeout
        while not (stream := self.current()):
            route, old = self._route(request, deadline)
            if route.way == "wait":
                await self._wait(min(route.until, deadline))
            elif route.way == "old":
                assert old
                return old
            else:
                return route.way
        return stream

    def close(self) -> None:
        """Close the stream once it is idle, and end the dials unless a call waits for them."""
        self._is_closed = True
        self.discard(math.inf)
        if not self._bells:
            for dial in self.dials:
                dial.cancel()

    async def _wait(self, until: float) -> None:
        bell: _Bell = self._loop.create_future()
        timer = self._loop.call_later(until - time.monotonic(), _ring, bell, None)
        try:
            self._bells[bell] = None
            error = await bell
        finally:
            self._bells.pop(bell, None)
            timer.cancel()
        if error:
            raise own_copy(error)

    def _wake_all(self, error: Exception | None) -> None:
        for bell in self._bells:
            _ring(bell, error)

    def _wake_one(self) -> None:
        for bell in self._bells:
            if not bell.done():
                _ring(bell, None)
                return

    def _dial(self, request: Request, *, is_trial: bool) -> None:
        def end(dial: asyncio.Task[None]) -> None:
            is_wanted = dial in self.dials
            self.dials.discard(dial)
            if is_wanted and dial.cancelled():
                self._fallback.canceled(time.monotonic(), is_trial=is_trial)
                self._wake_all(None)

        # Not `create_task`, whose factory could run the dial before its caller waits.
        steps = self._run_dial(request, is_trial=is_trial)
        dial = asyncio.Task(steps, loop=self._loop, name="ticketing-dial", context=contextvars.Context())
        self.dials.add(dial)
        dial.add_done_callback(end)

    async def _run_dial(self, request: Request, *, is_trial: bool) -> None:
        fork_epoch = _forks.epoch()
        connection = None
        outcome: Response | Exception
        try:
            connection = await AsyncConnection.open(request, self._context)
            is_withheld = _forks.withhold(connection, fork_epoch)
            if is_trial:
                self._report_trial_connected()
            outcome = await connection.upgrade(request, _fallback.UPGRADE_SECONDS)
            outcome.reusable &= is_withheld
        except Exception as error:
            outcome = error
        except BaseException:
            if connection:
                connection.close()
            raise
        if connection and opens_stream(outcome):
            self._adopt(connection)
            return
        if connection and leaves_connection(outcome) and not self._is_closed:
            self._keep(connection)
        elif connection:
            connection.close()
        self._report_failure(outcome, is_trial=is_trial)

    def _adopt(self, connection: AsyncConnection) -> None:
        self.discard(math.inf)
        self._latest = SharedStream(self._origin, connection, Witness(self._fallback))
        self._fallback.opened()
        for other in self.dials - {asyncio.current_task()}:
            other.cancel()
        self.dials.clear()
        if self._is_closed and not self._bells:
            self._latest.retire()
        self._wake_all(None)


def _ring(bell: _Bell, error: Exception | None) -> None:
    if not bell.done():
        bell.set_result(error)
