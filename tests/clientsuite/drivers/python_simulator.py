"""Plays the suite's timelines in virtual time, with the blocking client or with the argument `asyncio` the other."""

import _thread
import asyncio
import json
import logging
import os
import selectors
import sys
import threading
import time
from contextlib import suppress
from queue import SimpleQueue
from types import SimpleNamespace
from typing import Any
from unittest.mock import patch
from urllib.parse import parse_qsl, urlsplit

import ticketing_reservations as tr
from ticketing_reservations._connections import AsyncPool, Pool
from ticketing_reservations._http import AttemptTimeoutError, Request, Response
from ticketing_reservations._transport import Outcome


class VirtualTime:
    """Runs one thread at a time. When that thread sleeps or ends, time jumps to the earliest alarm."""

    def __init__(self) -> None:
        self.now = 0.0
        self._alarms: dict[SimpleQueue[None], float] = {}

    def sleep(self, seconds: float) -> None:
        """Replace time.sleep."""
        bell = self._alarm(seconds)
        self._ring()
        bell.get()

    def start(self, thread: threading.Thread) -> None:
        """Replace Thread.start. The thread waits until its creator sleeps."""
        bell = self._alarm(0)

        def run() -> None:
            bell.get()
            try:
                thread.run()
            finally:
                self._ring()

        _thread.start_new_thread(run, ())

    def wait(self, event: threading.Event, seconds: float) -> bool:
        """Replace Event.wait, for a thread that only ends when the event is set."""
        self.sleep(seconds)
        return event.is_set()

    def lock(self) -> SimpleNamespace:
        """Replace the lock that a block holds, for a thread that only ends when it gets that lock."""
        real = threading.Lock()

        def acquire(timeout: float = 0) -> bool:
            self.sleep(timeout)
            return real.acquire(blocking=False)

        return SimpleNamespace(acquire=acquire, release=real.release)

    def _alarm(self, seconds: float) -> SimpleQueue[None]:
        bell: SimpleQueue[None] = SimpleQueue()
        # The microsecond gets a loop that sleeps until a deadline past its rounding errors.
        self._alarms[bell] = self.now + seconds + 1e-6
        return bell

    def _ring(self) -> None:
        bell = min(self._alarms, key=self._alarms.__getitem__)
        self.now = self._alarms.pop(bell)
        bell.put(None)


class Timeline:
    """One scoped hold against scripted replies."""

    def __init__(self, script: dict[str, Any]) -> None:
        self.script = script
        self.events: list[dict[str, object]] = []

    def play(self) -> None:
        """Use the blocking client."""
        with tr.Client("127.0.0.1:1") as client:
            hold = client.hold(**self._options())
            with suppress(tr.TicketingError), hold:
                self._note("held")
                time.sleep(self.script["block"])
            self._note("returned")
            time.sleep(self.script["linger"])
        self._note("closed")

    async def play_asyncio(self) -> None:
        """Use the asyncio client."""
        async with tr.AsyncClient("127.0.0.1:1") as client:
            hold = client.hold(**self._options())
            with suppress(tr.TicketingError):
                async with hold:
                    self._note("held")
                    await asyncio.sleep(self.script["block"])
            self._note("returned")
            await asyncio.sleep(self.script["linger"])
        self._note("closed")

    def send(self, request: Request) -> Outcome:
        """Replace the method of the blocking pool."""
        seconds, outcome = self._reply(request)
        time.sleep(seconds)
        return outcome

    async def send_asyncio(self, request: Request) -> Outcome:
        """Replace the method of the asyncio pool."""
        seconds, outcome = self._reply(request)
        await asyncio.sleep(seconds)
        return outcome

    def _options(self) -> dict[str, Any]:
        options = {"keys": "a", "queue": self.script["queue"], "timeout": self.script["deadline"] or None}
        if self.script["idle"]:
            options["idle"] = self.script["idle"]
        return options

    def _reply(self, request: Request) -> tuple[float, Outcome]:
        url = urlsplit(request.target)
        kind = os.path.basename(url.path) if request.method == "POST" else request.method
        self._note(kind, float(dict(parse_qsl(url.query)).get("wait", 0)))
        replies = self.script["replies"][kind]
        reply = replies.pop(0) if len(replies) > 1 else replies[0]
        if reply["after"] > request.timeout:
            return request.timeout, AttemptTimeoutError("silent")
        headers = {b"retry-after": reply["retry_after"].encode()} if reply["retry_after"] else {}
        return reply["after"], Response(reply["status"], headers, reply["body"].encode())

    def _note(self, what: str, wait: float = 0) -> None:
        self.events.append({"what": what, "at": time.monotonic(), "wait": wait})


def simulate(timeline: Timeline) -> None:
    """Replace this process's clocks and HTTP transports permanently, and play the timeline."""
    clock = VirtualTime()

    def select(_selector: object, seconds: float) -> list[object]:
        clock.sleep(seconds)
        return []

    patch.multiple(time, sleep=clock.sleep, monotonic=lambda: clock.now, clock_gettime=lambda _: clock.now).start()
    patch.object(threading.Thread, "start", autospec=True, side_effect=clock.start).start()
    patch.object(threading.Event, "wait", autospec=True, side_effect=clock.wait).start()
    patch("ticketing_reservations._sync.threading", Lock=clock.lock).start()
    patch.object(selectors.DefaultSelector, "select", select).start()
    patch.object(Pool, "send", timeline.send).start()
    patch.object(AsyncPool, "send", timeline.send_asyncio).start()
    if sys.argv[1] == "asyncio":
        asyncio.new_event_loop().run_until_complete(timeline.play_asyncio())
    else:
        timeline.play()


logging.disable()
os.environ["SSL_CERT_FILE"] = os.devnull  # loading the system's roots would take longer than a timeline

# Each timeline has a process of its own, which ends the client's threads.
for line in sys.stdin.readlines():
    child = os.fork()
    if child == 0:
        played = Timeline(json.loads(line))
        simulate(played)
        print(json.dumps(played.events), flush=True)
        os._exit(0)
    _, status = os.waitpid(child, 0)
    if status != 0:
        sys.exit(f"a timeline failed: {line}")
