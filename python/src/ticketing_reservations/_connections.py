"""Connection pools, and the loops that execute an operation's steps on them.

An httpx pool scans all its connections for each idle one at every request, so a thousand long polls would stall the
process. These pools hold transports of one connection each, and take and return them in constant time.
"""

import asyncio
import contextlib
import time
from collections import deque
from collections.abc import Callable
from typing import cast

import httpx

from ._transport import Outcome, Servers, Steps, T

MAX_IDLE_CONNECTIONS = 32
MAX_STARTS_PER_TURN = 4  # of an event loop: a burst of requests must not delay renewals or other tasks
ONE_CONNECTION = httpx.Limits(max_connections=1)


class Pool:
    """Blocking connections, for the threads of one process."""

    def __init__(self, servers: Servers) -> None:
        self._ssl_context = servers.ssl_context()
        self._idle: deque[httpx.HTTPTransport] = deque()
        self._closed = False

    def send(self, request: httpx.Request) -> Outcome:
        """Return the complete response, or the error that prevented it."""
        try:
            transport = self._idle.pop()
        except IndexError:
            transport = httpx.HTTPTransport(verify=self._ssl_context, limits=ONE_CONNECTION)
        reusable = False
        try:
            response = transport.handle_request(request)
            response.read()
            reusable = True
            return response
        except httpx.RequestError as error:
            self._close_idle()  # whatever broke this connection has probably broken them too
            return error
        finally:
            if reusable and not self._closed and len(self._idle) < MAX_IDLE_CONNECTIONS:
                self._idle.append(transport)
            else:
                transport.close()

    def close(self) -> None:
        """Close each connection once it is idle."""
        self._closed = True
        self._close_idle()

    def _close_idle(self) -> None:
        with contextlib.suppress(IndexError):
            while True:
                self._idle.pop().close()


class AsyncPool:
    """Connections for the tasks of one event loop."""

    def __init__(self, servers: Servers) -> None:
        self._ssl_context = servers.ssl_context()
        self._idle: list[httpx.AsyncHTTPTransport] = []
        self._starts = asyncio.Semaphore(MAX_STARTS_PER_TURN)
        self._queued = 0  # tasks that wait for their turn, and will each need a connection
        self._closed = False

    async def take_turn(self) -> None:
        """Wait for the tasks that came earlier to start their requests, but not for any response."""
        self._queued += 1
        try:
            async with self._starts:
                await asyncio.sleep(0)
        finally:
            self._queued -= 1

    async def send(self, request: httpx.Request) -> Outcome:
        """Return the complete response, or the error that prevented it."""
        timeouts = request.extensions["timeout"]
        request.extensions["timeout"] = {"connect": timeouts["connect"]}  # one timer is cheaper than one per read
        try:
            async with asyncio.timeout(timeouts["read"]):
                return await self._exchange(request)
        except TimeoutError:
            failure: httpx.RequestError = httpx.TimeoutException("timed out")
        except httpx.RequestError as error:
            failure = error
        await self._close_idle()  # whatever broke this connection has probably broken them too
        return failure

    async def aclose(self) -> None:
        """Close each connection once it is idle."""
        self._closed = True
        await self._close_idle()

    async def _exchange(self, request: httpx.Request) -> httpx.Response:
        if self._idle:
            transport = self._idle.pop()
        else:
            transport = httpx.AsyncHTTPTransport(verify=self._ssl_context, limits=ONE_CONNECTION)
        response = await transport.handle_async_request(request)  # httpx closes the connection if either step fails
        await response.aread()
        if self._closed or len(self._idle) >= MAX_IDLE_CONNECTIONS + self._queued:
            await transport.aclose()
        else:
            self._idle.append(transport)
        return response

    async def _close_idle(self) -> None:
        while self._idle:
            await self._idle.pop().aclose()


def run(steps: Steps[T], pool: Callable[[], Pool], sleep: Callable[[float], None] | None = None) -> T:
    """Execute an operation in this thread."""
    sleep = sleep or time.sleep  # not a default argument: gevent may replace time.sleep after the import
    outcome: Outcome = None
    with contextlib.closing(steps):
        while True:
            try:
                step = steps.send(outcome)
            except StopIteration as done:
                return cast(T, done.value)
            if isinstance(step, httpx.Request):
                outcome = pool().send(step)
            else:
                sleep(max(0, step))


async def run_async(steps: Steps[T], pool: Callable[[], AsyncPool], *, urgent: bool = False) -> T:
    """Execute an operation in this task. An `urgent` one goes ahead of a burst of others."""
    outcome: Outcome = None
    with contextlib.closing(steps):
        while True:
            if outcome is None and not urgent:
                await pool().take_turn()
            try:
                step = steps.send(outcome)
            except StopIteration as done:
                return cast(T, done.value)
            if isinstance(step, httpx.Request):
                outcome = await pool().send(step)
            else:
                await asyncio.sleep(step)
                outcome = None
