"""The clients under asyncio, anyio and fork. The rules that all clients share are in tests/clientsuite."""

import asyncio
import itertools
import selectors
import signal
import threading

import anyio
import pytest
from conftest import PATIENCE, TOKEN, eventually, python

import ticketing_reservations as tr
from ticketing_reservations._http import ReadError


def test_cancellation_at_any_turn_of_the_loop_releases(node, client):
    async def cancel_after(turns):
        """Return whether the block was reached."""
        held = asyncio.Event()

        async def work():
            async with tr.AsyncClient(node.address, token=TOKEN) as own, own.hold(keys=f"k{turns}", lease=600):
                held.set()
                await asyncio.Future()

        task = asyncio.create_task(work())
        for _ in range(turns):
            await asyncio.sleep(0)
        task.cancel()
        await asyncio.wait([task], timeout=PATIENCE)
        assert task.cancelled()
        return held.is_set()

    async def main():
        for turns in itertools.chain(range(40), (2**n for n in itertools.count(6))):
            keys.append(f"k{turns}")
            reached_block = await cancel_after(turns)
            if reached_block:
                return

    keys = []
    asyncio.run(main())
    eventually(lambda: set(client.lookup(keys).values()) == {"free"})


def test_anyio_cancellation_waits_idly_and_the_release_outlives_the_loop(node, client):
    class Selector(selectors.DefaultSelector):
        turns = 0

        def select(self, timeout=None):
            Selector.turns += 1
            return super().select(timeout)

    async def handler():
        with anyio.CancelScope() as scope:
            async with tr.AsyncClient(node.address, token=TOKEN) as own, own.hold(keys="a", lease=600):
                node.process.send_signal(signal.SIGSTOP)
                Selector.turns = 0
                scope.cancel()
                await asyncio.Future()
        assert scope.cancelled_caught

    with asyncio.Runner(loop_factory=lambda: asyncio.SelectorEventLoop(Selector())) as runner:
        runner.run(handler())
    node.process.send_signal(signal.SIGCONT)
    assert Selector.turns < 200
    eventually(lambda: client.lookup("a") == {"a": "free"})


def test_end_in_a_canceled_scope_still_releases(node, client):
    async def handler():
        async with tr.AsyncClient(node.address, token=TOKEN) as own:
            cart = await own.create("cart", keys="a", lease=600)
            with anyio.CancelScope() as scope:
                scope.cancel()
                await cart.end()

    asyncio.run(handler())
    eventually(lambda: client.lookup("a") == {"a": "free"})


def test_one_async_client_serves_successive_loops(node):
    shared = tr.AsyncClient(node.address, token=TOKEN)
    for _ in range(3):
        assert asyncio.run(shared.lookup("a")) == {"a": "free"}


CROWD = """
import asyncio, os, resource, sys
import ticketing_reservations as tr

resource.setrlimit(resource.RLIMIT_NOFILE, (1000, 1000))

async def main():
    client = tr.AsyncClient(sys.argv[1], token=os.environ["TOKEN"], streams=sys.argv[2] == "True")
    polled = [asyncio.Semaphore(0) for _ in range(1000)]

    async def wait(i):
        waiter = await client.create(f"w{i}", semaphore="door")
        await waiter.wait(progress=lambda _: polled[i].release())

    async with client.hold(keys="seat", lease=12):
        waiters = [asyncio.create_task(wait(i)) for i in range(1000)]
        for each in polled:
            await each.acquire()
        await asyncio.sleep(13)  # longer than the lease
        open(os.devnull).close()  # the application still has file descriptors
    print(sum(waiter.done() for waiter in waiters))

asyncio.run(main())
"""


@pytest.mark.parametrize("streams", [True, False])
def test_a_thousand_waiters_cost_no_holder_its_lease(node, streams):
    node.semaphore("PATCH", "door", capacity=0)
    assert python(CROWD, node.address, streams) == "0\n"


FORKED = """
import os, sys
import ticketing_reservations as tr
from ticketing_reservations import _core

client = tr.Client(sys.argv[1], token=os.environ["TOKEN"])
with client.hold(keys="a") as held:
    lock = _core._lock
    with lock:  # as if the renewal thread were recording a response
        child = os.fork()
        if not child:
            held.poll()
    key = "parent" if child else "child"
    for _ in range(20):
        assert key in client.lookup(key)
    if not child:
        sys.exit()
    assert os.waitpid(child, 0)[1] == 0
    print(held.poll().state)
"""


def test_a_forked_child_shares_neither_connections_nor_locks_nor_the_release(node):
    assert python(FORKED, node.address) == "held\n"


UNCLOSED = """
import os, sys, threading, time
import ticketing_reservations as tr
from ticketing_reservations._connections import Pool
from ticketing_reservations._http import ReadError

def send(pool, request, send=Pool.send):
    if threading.current_thread() is threading.main_thread():
        return ReadError("cut")
    time.sleep(0.2)  # a process that does not wait has exited by now
    return send(pool, request)

with tr.Client(sys.argv[1], token=os.environ["TOKEN"], retry_for=0).hold(keys="a", lease=600):
    print("held")
    Pool.send = send
"""


IN_THE_LAST_EXIT_HANDLER = f"""
import atexit
atexit.register(exec, {UNCLOSED!r}, {{}})
import ticketing_reservations
"""


@pytest.mark.parametrize("source", [UNCLOSED, IN_THE_LAST_EXIT_HANDLER], ids=["main", "last exit handler"])
def test_the_exit_waits_for_a_release_in_the_background(node, client, source):
    assert python(source, node.address) == "held\n"
    assert client.lookup("a") == {"a": "free"}


JOINED_BY_THE_EXIT = """
import concurrent.futures, sys, threading, time
from ticketing_reservations._core import release_time

def work():
    deadline = time.monotonic() + 60
    while release_time(float("inf")) > 1 and time.monotonic() < deadline:
        time.sleep(0.02)
    print(release_time(float("inf")))

print(release_time(float("inf")))
if sys.argv[1] == "thread":
    threading.Thread(target=work).start()
else:
    concurrent.futures.ThreadPoolExecutor().submit(work)
"""


@pytest.mark.parametrize("worker", ["thread", "executor"])
def test_a_worker_that_the_exit_joins_waits_only_briefly_for_its_release(worker):
    assert python(JOINED_BY_THE_EXIT, worker) == "inf\n0.4\n"


def test_a_release_in_flight_spares_the_next_reservation_with_its_id(client, monkeypatch):
    send = tr._connections.Pool.send
    in_flight, created = threading.Event(), threading.Event()

    def delay_the_release(pool, request):
        if threading.current_thread() is not threading.main_thread():
            in_flight.set()
            created.wait(PATIENCE)
        elif request.method == "DELETE" and not in_flight.is_set():
            return ReadError("cut")
        return send(pool, request)

    monkeypatch.setattr(tr._connections.Pool, "send", delay_the_release)
    with pytest.raises(KeyError), client.create("cart", keys="a", lease=600).hold():
        raise KeyError
    assert in_flight.wait(PATIENCE)
    cart = client.create("cart", keys="a", lease=600)
    created.set()
    client.close()
    assert cart.poll().state == "held"


def test_a_hold_that_finds_nothing_spares_the_next_reservation_with_its_id(client, monkeypatch):
    send = tr._connections.Pool.send

    def create_after_the_poll(pool, request):
        response = send(pool, request)
        if "/wait" in request.target:
            client.create("cart", keys="a", lease=600)
        return response

    monkeypatch.setattr(tr._connections.Pool, "send", create_after_the_poll)
    with pytest.raises(tr.NotFoundError), client.ref("cart").hold():
        pass
    assert client.lookup("a") == {"a": "held"}


def test_a_creation_that_a_closing_ends_is_released_in_the_background(node, client, monkeypatch):
    send = tr._connections.Pool.send

    def close_during_the_creation(pool, request):
        if request.method == "PUT":
            send(pool, request)
            node.semaphore("POST", "door/close", reason="sold out")
            return tr._http.Response(410, {}, b'{"code": "closed", "detail": "closed", "reason": "sold out"}')
        if request.method == "DELETE" and threading.current_thread() is threading.main_thread():
            return ReadError("cut")
        return send(pool, request)

    node.semaphore("PATCH", "door", capacity=0)
    monkeypatch.setattr(tr._connections.Pool, "send", close_during_the_creation)
    with pytest.raises(tr.ClosedError), client.hold(semaphore="door", idle=600, claim=600):
        pass
    eventually(lambda: client.semaphore("door").waiting == 0)
