"""Gets the threads of one process their streams to one address.

A few callers each borrow a stream, and read and write it themselves, which is fastest. All others share one.

There is no lock, which a signal handler could find or leave taken. A race costs at most a dial.
"""

import _thread
import math
import queue
import ssl
import time
import weakref
from collections import deque
from collections.abc import Callable
from contextlib import suppress
from dataclasses import replace
from operator import methodcaller

from . import _fallback, _forks
from ._http import Request, Response
from ._link import BaseLink, Detour, Witness, leaves_connection, opens_stream, own_copy
from ._origin import Origin
from ._signals import reraise_if_from_handler
from ._sockets import Connection
from ._streams import Stream
from ._threaded_stream import ThreadedStream

MAX_PRIVATE_STREAMS = 8

type _Bell = queue.SimpleQueue[Exception | None]


class Link(BaseLink[ThreadedStream]):
    """`keep` takes the connection of a refused upgrade, for single requests."""

    def __init__(self, origin: Origin, context: ssl.SSLContext, keep: Callable[[Connection], None]) -> None:
        super().__init__(origin)
        self._context = context
        self._keep = keep
        self._idle: deque[Stream] = deque()
        self._private: list[weakref.ref[Stream]] = []  # an interrupt can lose a stream without closing it
        self._bells: dict[_Bell, None] = {}  # of the calls that wait, in their order
        self._openings = 0  # a dial that has begun before the latest of them is not reported
        self._next_spare = -math.inf

    def take(self, request: Request) -> Stream | ThreadedStream | None:
        """Return a stream that is ready, if there is one. The caller must give a private one back."""
        shared = self.current()
        if shared and shared.open_calls() >= MAX_PRIVATE_STREAMS and not request.is_renewal:
            return shared  # a crowd's lines share system calls, and leave the private streams to the renewals
        while self._idle:
            try:
                stream = self._idle.pop()
            except IndexError:
                break
            if stream.connection.suits(request):
                return stream
            self._set_aside(stream)
        if shared and shared.open_calls() < MAX_PRIVATE_STREAMS:
            self._dial_spare(request)
        return shared

    def give_back(self, stream: Stream, response: Response | None) -> None:
        """Take a private stream after its call, which has perhaps got no `response`."""
        if not response or self._is_closed:
            stream.connection.close()
        elif response.reusable:
            self._idle.append(stream)
        else:
            self._set_aside(stream)

    def await_way(self, request: Request) -> Stream | ThreadedStream | Detour:
        """Return how to send a call, or raise AttemptError."""
        deadline = time.monotonic() + request.connect_timeout
        bell: _Bell = queue.SimpleQueue()
        try:
            self._bells[bell] = None  # before looking for a stream, so that no opening is missed
            while not (stream := self.take(request)):
                route, old = self._route(request, deadline)
                if route.way == "wait":
                    _wait(bell, min(route.until, deadline))
                elif route.way == "old":
                    assert old
                    return old
                else:
                    return route.way
            return stream
        finally:
            self._bells.pop(bell, None)

    def discard(self, heard_before: float) -> None:
        """Also close the idle private streams."""
        super().discard(heard_before)
        with suppress(IndexError):
            while True:
                self._idle.pop().connection.close()

    def close(self) -> None:
        """Close each stream once it is idle."""
        self._is_closed = True
        self.discard(math.inf)

    def _set_aside(self, stream: Stream) -> None:
        """Close a private stream that has said `bye` or has input, unless it may be needed as the old stream."""
        latest = self._latest
        has_another = latest and latest.is_trusted()
        if has_another or not stream.connection.is_fresh():
            stream.connection.close()
        else:
            self._latest = ThreadedStream(self._origin, stream, is_current=False)

    def _wake_all(self, error: Exception | None) -> None:
        list(map(methodcaller("put", error), list(self._bells)))  # no signal handler runs between these calls

    def _wake_one(self) -> None:
        for bell in list(self._bells)[:1]:
            bell.put(None)

    def _count_private(self) -> int:
        streams = [reference() for reference in self._private]
        return sum(1 for stream in streams if stream and stream.is_private())

    def _dial_spare(self, request: Request) -> None:
        """Dial one more private stream. Its caller does not wait for it."""
        now = time.monotonic()
        if now >= self._next_spare and self._count_private() < MAX_PRIVATE_STREAMS:
            self._next_spare = now + _fallback.CONNECT_SECONDS + _fallback.UPGRADE_SECONDS
            _start(self._run_spare, replace(request, connect_timeout=_fallback.CONNECT_SECONDS))

    def _run_spare(self, request: Request) -> None:
        connection, outcome = self._upgrade(request, is_trial=False)
        if connection and opens_stream(outcome):
            self._add_private(Stream(connection, Witness(None)))  # the shared stream speaks for the address
            self._next_spare = -math.inf
        elif connection:
            connection.close()

    def _dial(self, request: Request, *, is_trial: bool) -> None:
        if not _start(self._run_dial, request, self._openings, is_trial):
            self._fallback.undialed()
            self._wake_all(None)

    def _run_dial(self, request: Request, openings: int, is_trial: bool) -> None:
        connection, outcome = self._upgrade(request, is_trial=is_trial)
        is_wanted = openings == self._openings
        if connection and is_wanted and opens_stream(outcome):
            self._adopt(Stream(connection, Witness(self._fallback)))
            return
        if connection and leaves_connection(outcome):
            self._keep(connection)
        elif connection:
            connection.close()
        if is_wanted:
            self._report_failure(outcome, is_trial=is_trial)

    def _upgrade(self, request: Request, *, is_trial: bool) -> tuple[Connection | None, Response | Exception]:
        fork_epoch = _forks.epoch()
        openings = self._openings
        connection = None
        try:
            connection = Connection(request, self._context)
            is_withheld = _forks.withhold(connection, fork_epoch)
            if is_trial and openings == self._openings:
                self._report_trial_connected()
            response = connection.upgrade(request, _fallback.UPGRADE_SECONDS)
        except Exception as error:
            return connection, error
        response.reusable &= is_withheld
        return connection, response

    def _adopt(self, stream: Stream) -> None:
        self._openings += 1
        self._drop_old()
        is_alone = len(self._bells) <= 1 and self._count_private() < MAX_PRIVATE_STREAMS
        if is_alone or self.current():
            self._add_private(stream)
        else:
            self._latest = ThreadedStream(self._origin, stream, is_current=True)
        self._fallback.opened()  # after the stream is in place, because a call that finds none would dial again
        self._wake_all(None)

    def _add_private(self, stream: Stream) -> None:
        private = [reference for reference in self._private if (other := reference()) and other.is_private()]
        is_unwanted = self._is_closed and not self._bells
        if is_unwanted or len(private) >= MAX_PRIVATE_STREAMS:
            stream.connection.close()
            return
        self._private = [*private, weakref.ref(stream)]
        self._idle.append(stream)


def _wait(bell: _Bell, until: float) -> None:
    try:
        error = bell.get(timeout=max(0, until - time.monotonic()))
    except queue.Empty:
        return
    if error:
        raise own_copy(error)


def _start(dial: Callable[..., None], *arguments: object) -> bool:
    """Run a dial on a thread that ends with it. Unlike Thread.start, this is safe from interrupts."""
    try:
        _thread.start_new_thread(dial, arguments)
    except RuntimeError as error:
        reraise_if_from_handler(error)
        return False
    return True
