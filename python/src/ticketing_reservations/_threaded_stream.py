"""The stream that many threads share for an address.

Only its own reader and writer touch the connection or take its lock. A caller puts its call in a queue, and waits on a
lock of its own, so an exception that strikes it anywhere stalls nobody else.
"""

import _thread
import queue
import threading
import time

from ._http import AttemptError, AttemptTimeoutError, ConnectTimeoutError, ReadError, Request
from ._origin import Origin
from ._signals import SafeLock, reraise_if_from_handler
from ._silence import Silence
from ._sockets import MAX_IDLE_SECONDS, SHARED_READ_BYTES
from ._streams import Stream
from ._transport import Outcome

TICK_SECONDS = 0.05  # how often a reader without input looks whether the stream has ended
MAX_READER_LAG_SECONDS = 0.5  # how long a call that is late waits for the reader, which may not have had its turn
MAX_WRITE_BYTES = 64 * 1024  # the calls behind these can still be withdrawn


class _Call:
    __slots__ = ("answered", "expires", "number", "outcome", "unsent")

    def __init__(self, line: bytes, expires: float) -> None:
        self.unsent = [line]  # whoever pops it decides whether it is written
        self.expires = expires
        self.number = 0
        self.outcome: Outcome = None
        self.answered = threading.Lock()
        self.answered.acquire()

    def take_line(self) -> bytes | None:
        try:
            return self.unsent.pop()
        except IndexError:
            return None

    def settle(self, outcome: Outcome) -> None:
        self.outcome = outcome
        self.answered.release()


class ThreadedStream:
    """Takes over a private stream. It closes, and its threads end, once it is retired or idle and no call is open."""

    def __init__(self, origin: Origin, stream: Stream, *, is_current: bool) -> None:
        stream.is_shared = True
        self.heard = time.monotonic()
        self.is_congested = False  # the server does not read, so new lines wait here
        self._origin = origin
        self._connection = stream.connection
        self._lines = stream.lines
        self._witness = stream.witness
        self._number = stream.number
        self._is_current = is_current
        self._silence = Silence()  # the address's own would also hear other connections
        self._outbox: queue.SimpleQueue[_Call | None] = queue.SimpleQueue()  # a call that comes again is canceled
        self._lock = SafeLock(threading.Lock())  # for the connection, the open calls and the end
        self._calls: dict[int, _Call] = {}
        self._last_expiry = self.heard
        self._last_write = self.heard
        self._read_until = self.heard  # the reader has seen all input that had arrived by then
        self._is_retired = False
        self._has_ended = False
        try:
            _thread.start_new_thread(self._read, ())  # unlike Thread.start, this is safe from interrupts
        except RuntimeError as error:
            reraise_if_from_handler(error)
            self._end(ReadError(str(error)))

    def open_calls(self) -> int:
        """Return how many calls are queued or await their replies."""
        return len(self._calls) + self._outbox.qsize()

    def is_trusted(self) -> bool:
        """Return whether nothing suggests that the connection is dead."""
        return not self._is_retired and self.heard > self._origin.silent_at

    def takes_calls(self) -> bool:
        """Return whether to send new calls on this stream."""
        return self._is_current and not self._lines.is_ending and self.is_trusted()

    def is_old(self) -> bool:
        """Return whether this stream has said `bye`, but can serve calls while no other opens."""
        return self._lines.is_ending and self.is_trusted()

    def retire(self) -> None:
        """Take no more calls, and give back those that are not written yet."""
        self._is_retired = True

    def send(self, request: Request, line: bytes) -> Outcome:
        """Return the reply, the error that prevented it, or None if the stream has ended before sending the call."""
        began = time.monotonic()
        call = _Call(line, began + request.timeout)
        try:
            self._outbox.put(call)
            if self._has_ended and call.take_line():  # the writer may be gone
                return None
            if call.answered.acquire(True, request.timeout) or self._await_reader(call, request):
                return call.outcome
        except BaseException:
            self._cancel(call, due=began + request.wait, timed_out=False)
            raise
        was_written = self._cancel(call, due=began + request.wait, timed_out=not request.hurried)
        return AttemptTimeoutError("timed out") if was_written else ConnectTimeoutError("timed out")

    def _await_reader(self, call: _Call, request: Request) -> bool:
        """Return whether a reply had arrived in time. After a pause of the process, callers wake before the reader."""
        limit = time.monotonic() + MAX_READER_LAG_SECONDS
        while not request.hurried and self._read_until < call.expires and time.monotonic() < limit:
            if call.answered.acquire(True, TICK_SECONDS):
                return True
        return call.outcome is not None

    def _cancel(self, call: _Call, *, due: float, timed_out: bool) -> bool:
        """Withdraw or cancel a call, and return whether it may have been written."""
        was_written = call.take_line() is None
        if was_written:
            self._outbox.put(call)
        if timed_out or self._silence.abandon(due, time.monotonic()):
            self._witness.fail()
            self.retire()
        return was_written

    def _write(self) -> None:
        """Run the writer, until the stream has ended."""
        try:
            while not self._has_ended:
                first = self._outbox.get()
                with self._lock:
                    data = self._collect(first)
                self._write_all(data)
        except AttemptError as error:
            self._end(error)
        finally:
            self._end(ReadError("the stream has ended"))
            while not self._outbox.empty():
                self._admit(self._outbox.get())

    def _collect(self, first: _Call | None) -> bytearray:
        data = bytearray(self._admit(first))
        while len(data) < MAX_WRITE_BYTES and not self._outbox.empty():
            data += self._admit(self._outbox.get())
        self._last_write = time.monotonic()
        return data

    def _admit(self, call: _Call | None) -> bytes:
        """Return what to write for an entry of the outbox."""
        if call is None:
            return b""
        line = call.take_line()
        if line is None:
            is_open = self._calls.pop(call.number, None)
            return b'{"n":%d,"op":"cancel"}\n' % call.number if is_open else b""
        if self._is_retired:
            call.settle(None)
            return b""
        self._number += 1
        call.number = self._number
        self._calls[call.number] = call
        self._last_expiry = max(self._last_expiry, call.expires)
        return b'{"n":%d,%b' % (call.number, line)

    def _write_all(self, data: bytearray) -> None:
        while data:
            with self._lock:
                if self._has_ended:
                    return
                del data[: self._connection.write_now(data)]
            self.is_congested = bool(data)
            if data:
                self._connection.await_room(TICK_SECONDS)

    def _read(self) -> None:
        """Run the reader, until the stream has ended."""
        failure: AttemptError = ReadError("the stream has ended")
        try:
            self._connection.stop_blocking()
            _thread.start_new_thread(self._write, ())
            while self._read_once():
                pass
        except AttemptError as error:
            failure = error
        except RuntimeError as error:  # there is no writer
            failure = ReadError(str(error))
            self._end(failure)
            self._write()
        finally:
            self._end(failure)

    def _read_once(self) -> bool:
        """Settle the calls whose replies arrive within a tick. Return whether the stream goes on."""
        self._connection.await_input(TICK_SECONDS)
        now = time.monotonic()
        with self._lock:
            if self._has_ended:
                return False
            data = self._connection.read_now(SHARED_READ_BYTES)
            if data is not None:
                self._receive(data)
            if data is None or len(data) < SHARED_READ_BYTES:
                self._read_until = now
            # An interrupt can keep a caller from canceling, so calls count only until their time is up.
            if self._calls and now < self._last_expiry + MAX_READER_LAG_SECONDS:
                return True
            if now - max(self.heard, self._last_write) >= MAX_IDLE_SECONDS:
                self.retire()
            return not self._is_retired

    def _receive(self, data: bytes) -> None:
        lines = self._lines
        for line in lines.split(data):
            reply = lines.parse(line)
            call = self._calls.pop(reply.number, None) if reply else None
            if call:
                call.settle(reply)
        self.heard = time.monotonic()
        self._silence.hear(self.heard)

    def _end(self, error: AttemptError) -> None:
        """Close the stream, and leave its written calls unanswered. It is safe to repeat."""
        with self._lock:
            if self._has_ended:
                return
            self._is_retired = True
            self._has_ended = True
            self._connection.close()
            if self._calls:
                self._witness.fail()
            while self._calls:
                self._calls.popitem()[1].settle(error.copy())
        self._outbox.put(None)
