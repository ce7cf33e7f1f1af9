"""Tells the application's observer of each call.

Observers run on one thread of this package, so that a slow one delays no call and no renewal.
"""

import _queue
import _thread
import atexit
import contextvars
import logging
import os
import queue
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from types import BuiltinFunctionType

from ._signals import reraise_if_from_handler

MAX_BACKLOG = 10_000  # observations of one process; further ones are dropped
FLUSH_SECONDS = 0.5  # how long closing a client, or an exit, waits for the observers
FLUSH_NAP_SECONDS = 0.005

log = logging.getLogger(__package__)


@dataclass(frozen=True, slots=True)
class Observation:
    """One call of the HTTP API, with its retries.

    `operation` is create, wait, read, renew, change, delete, lookup, map or semaphore. `result` is ok, waiting, the
    server's error code, indeterminate, canceled, timeout, or error for a failure without a code. `member` is the
    address of the last attempt, and `id` is None if the call concerns no reservation. `start_ns` is as of
    `time.time_ns`.
    """

    operation: str
    result: str
    member: str
    id: str | None
    start_ns: int
    duration_ns: int


type Observer = Callable[[Observation], object]


class _Courier:
    """Delivers the observations of one process in order, on a thread that lasts as long as the process."""

    def __init__(self) -> None:
        # gevent can patch either the threads or the queues alone, and each kind of thread needs its kind of queue.
        has_native_threads = isinstance(_thread.start_new_thread, BuiltinFunctionType)
        self._backlog: _queue.SimpleQueue[Callable[[], object]] | queue.Queue[Callable[[], object]]
        self._backlog = _queue.SimpleQueue() if has_native_threads else queue.Queue()
        self._has_thread = False
        self._complaints: set[str] = set()

    def post(self, task: Callable[[], object]) -> bool:
        """Queue a task, and return whether it will run."""
        if self._backlog.qsize() >= MAX_BACKLOG:
            self._complain_once("the observer is too slow, so observations are dropped")
            return False
        self._backlog.put(task)
        if self._has_thread:
            return True
        try:
            _thread.start_new_thread(self._run, ())  # unlike Thread.start, this is safe from interrupts
        except RuntimeError as error:
            reraise_if_from_handler(error)
            return False
        return True

    def _run(self) -> None:
        had_thread, self._has_thread = self._has_thread, True
        while not had_thread:
            task = self._backlog.get()
            try:
                task()
            except BaseException:
                self._complain_once("the observer has raised an exception; later ones are not logged", exc_info=True)

    def _complain_once(self, message: str, *, exc_info: bool = False) -> None:
        if message not in self._complaints:
            self._complaints.add(message)
            log.warning(message, exc_info=exc_info)


_couriers: dict[tuple[int, object], _Courier] = {}


def _key() -> tuple[int, object]:
    """Neither a forked child nor a greenlet can use the earlier thread."""
    return os.getpid(), queue.SimpleQueue


def report(observer: Observer, observation: Observation, context: contextvars.Context) -> None:
    """Have the observer called in the context of the call."""
    courier = _couriers.get(_key()) or _couriers.setdefault(_key(), _Courier())
    courier.post(lambda: context.run(observer, observation))


def pauses_until_flushed() -> Iterator[float]:
    """Yield pauses until the observations so far are delivered, or FLUSH_SECONDS have passed."""
    courier = _couriers.get(_key())
    pending = [True]
    if courier and courier.post(pending.clear):
        deadline = time.monotonic() + FLUSH_SECONDS
        while pending and time.monotonic() < deadline:
            yield FLUSH_NAP_SECONDS


def flush_at_exit() -> None:
    """Flush before the exit handlers that exist by now, among which may be the one that ends a tracer."""
    atexit.unregister(_flush)
    atexit.register(_flush)


def _flush() -> None:
    for pause in pauses_until_flushed():
        time.sleep(pause)
