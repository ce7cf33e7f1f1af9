"""Starts the renewals of an asyncio hold, and watches its lease.

Timers cost a tenth of a hold, and most holds end long before their first renewal. So new holds first share a nap, and
only those that outlast it get timers of their own.

A signal handler that raises can end any one callback or task. Each step therefore has two timers, so that a hold is
either renewed or learns of its loss.
"""

import asyncio
import math
from collections.abc import Callable, Coroutine
from contextvars import copy_context

from ._renewals import NAP_SECONDS


class Keeper:
    """Runs `renew` in a task after `pause` seconds. From then on, it calls `check_clock` as often as that asks."""

    def __init__(
        self,
        loop: asyncio.AbstractEventLoop,
        pause: float,
        renew: Callable[[], Coroutine[None, None, None]],
        check_clock: Callable[[], float],
    ) -> None:
        self.due = loop.time() + pause
        self._loop = loop
        self._renew = renew
        self._check_clock = check_clock
        self._context = copy_context()  # the timers of a nap have that of another hold
        self._starter: asyncio.TimerHandle | None = None
        self._watcher: asyncio.TimerHandle | None = None
        self._task: asyncio.Task[None] | None = None

    def wake(self) -> None:
        """Set the timers. It is safe to repeat."""
        self._watcher = self._watcher or self._loop.call_at(self.due, self._watch, context=self._context)
        self._starter = self._starter or self._loop.call_at(self.due, self._start, context=self._context)
        if self._loop.time() >= self.due:  # the loop was blocked, and its next turn may be as long
            self._context.run(self._start)

    def stop(self) -> None:
        """Cancel the timers and the task."""
        for each in self._starter, self._watcher, self._task:
            if each:
                each.cancel()

    def _start(self) -> None:
        self._task = self._task or self._loop.create_task(self._renew())

    def _watch(self) -> None:
        self._watcher = self._loop.call_later(self._check_clock(), self._watch)


class Naps:
    """Wakes the keepers of one event loop, each by the time that it is due."""

    def __init__(self, loop: asyncio.AbstractEventLoop) -> None:
        self._loop = loop
        self._napping: set[Keeper] = set()
        self._ends_at = -math.inf

    def add(self, keeper: Keeper) -> None:
        """Let a keeper join the current nap, or begin one."""
        now = self._loop.time()
        if not now < self._ends_at <= keeper.due:
            ends_at = min(now + NAP_SECONDS, keeper.due)
            self._loop.call_at(ends_at, self._wake_all)
            self._loop.call_at(ends_at, self._wake_all)
            self._ends_at = ends_at
        self._napping.add(keeper)

    def stop(self, keeper: Keeper) -> None:
        """End a keeper's work, whether it naps or not."""
        self._napping.discard(keeper)
        keeper.stop()

    def _wake_all(self) -> None:
        self._ends_at = -math.inf
        for keeper in self._napping:
            keeper.wake()
        self._napping.clear()
