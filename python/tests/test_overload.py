"""A crowd is refused or leaves, and costs the others nothing."""

import asyncio
import math
import signal
import ssl
import threading
from concurrent.futures import ThreadPoolExecutor
from datetime import timedelta

import pytest
from conftest import ADMIN_TOKEN, PATIENCE, TOKEN, certificate, eventually
from scripted import Scripted, hang_up, reply

import ticketing_reservations as tr
from ticketing_reservations import _cleanup, _refusals, _silence
from ticketing_reservations._connections import Pool
from ticketing_reservations._transport import Call
from ticketing_reservations.testing import FakeServer

REFUSAL = reply(429, b'{"code":"wait_too_long"}', b"Retry-After: 900")
DELETED = b"HTTP/1.1 204 X\r\n\r\n"
SILENCE = []


def hold_blocking(client, **request):
    with client.hold(**request) as held:
        return held.token


def hold_asyncio(client, **request):
    async def main():
        async with client, client.hold(**request) as held:
            return held.token

    return asyncio.run(main())


@pytest.fixture(params=["blocking", "asyncio"])
def holder(request):
    """Returns a function that makes a client, as a function that runs an empty hold."""
    kind, hold = (tr.Client, hold_blocking) if request.param == "blocking" else (tr.AsyncClient, hold_asyncio)

    def connect(address):
        client = kind(address, token=TOKEN)
        return lambda **request: hold(client, **request)

    return connect


@pytest.fixture(params=["daemon", "fake"])
def addresses(request):
    """The addresses of the client API and the admin API."""
    if request.param == "daemon":
        node = request.getfixturevalue("node")
        yield node.address, node.admin
    else:
        with FakeServer() as fake:
            yield fake.address, fake.address


@pytest.fixture
def tls(tmp_path):
    """A server's context, and the file that its clients trust."""
    context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
    context.load_cert_chain(*certificate(tmp_path).values())
    return context, tmp_path / "cert"


def test_a_refusal_is_a_timeout_without_an_outage(addresses, holder):
    address, admin_address = addresses
    with tr.Admin(admin_address, token=ADMIN_TOKEN) as admin, tr.Client(address, token=TOKEN) as client:
        admin.set_semaphore("door", capacity=1, open_at="+10m")
        for call in holder(address), client.reserve, lambda **request: client.create("a", **request):
            with pytest.raises(tr.WaitTimeoutError) as refused:
                call(semaphore="door", max_wait=timedelta(minutes=5))
            assert type(refused.value) is tr.WaitTooLongError
            assert not refused.value.outage
            assert 0 < refused.value.retry_after <= 300
        assert admin.semaphore("door").waiting == 0
        assert client.create("patient", semaphore="door", max_wait=601).status.state == "waiting"


def test_the_shortest_waits_get_what_is_free(addresses, holder):
    address, admin_address = addresses
    with tr.Admin(admin_address, token=ADMIN_TOKEN) as admin:
        admin.set_semaphore("door", capacity=1)
    hold = holder(address)

    def is_granted(wait):
        try:
            return hold(semaphore="door", timeout=wait, max_wait=wait)
        except tr.WaitTimeoutError as error:
            assert error.outage  # only a stall of this machine may fail it

    for wait in 0, 1e-5, 0.002, 0.02:
        eventually(lambda wait=wait: is_granted(wait))


@pytest.mark.parametrize("max_wait", [-1, math.nan, math.inf, 604_801])
def test_a_bad_max_wait_sends_nothing(holder, max_wait):
    with Scripted() as server:
        with pytest.raises(tr.InvalidError, match="max_wait must be"):
            holder(server.address)(semaphore="door", max_wait=max_wait)
        with pytest.raises(tr.InvalidError, match="max_wait needs a semaphore"):
            holder(server.address)(keys="a", max_wait=1)
    assert server.requests == []


def test_a_refusal_is_repeated_briefly_and_only_to_holds_that_accept_no_more(holder, monkeypatch):
    clock = [0]
    monkeypatch.setattr(_refusals, "now", lambda: clock[0])
    monkeypatch.setattr(_refusals, "_latest", {})

    def requests_of(call, semaphore="door", max_wait=60.5):
        before = len(server.requests)
        with pytest.raises(tr.WaitTooLongError) as refused:
            call(semaphore=semaphore, max_wait=max_wait)
        assert refused.value.retry_after == 900
        return len(server.requests) - before

    with Scripted(REFUSAL) as server, tr.Client(server.address) as other:
        hold = holder(server.address)
        assert [requests_of(hold), requests_of(hold), requests_of(hold, max_wait=1)] == [1, 0, 0]
        assert b"Ticketing-Max-Wait: 60.5\r\n" in server.requests[0]
        assert requests_of(hold, semaphore="other") == 1
        assert requests_of(lambda **request: hold_blocking(other, **request)) == 1
        assert requests_of(other.reserve) == 1
        assert requests_of(hold, max_wait=70) == 1
        clock[0] = 0.9
        assert requests_of(hold) == 0
        clock[0] = 1.1
        assert requests_of(hold) == 1
    assert len(_refusals._latest) == 1


def test_only_a_hold_that_has_not_chosen_is_advised_to_queue(client):
    client.create("cart", keys="a", lease=600)
    for options, advised in ({}, True), ({"queue": False}, False):
        with pytest.raises(tr.UnavailableError) as refused:
            hold_blocking(client, keys="a", timeout=PATIENCE, **options)
        assert ("queue=True" in str(refused.value)) is advised


def test_a_repeated_refusal_lets_other_tasks_run():
    async def main():
        async with tr.AsyncClient(server.address) as client:
            for _ in range(2):
                turns = []
                asyncio.get_running_loop().call_soon(turns.append, 1)
                with pytest.raises(tr.WaitTooLongError):
                    async with client.hold(semaphore="door", max_wait=9000):
                        pass
                assert turns

    with Scripted(REFUSAL) as server:
        asyncio.run(main())
    assert len(server.requests) == 1


def test_the_fake_refuses_by_its_own_clock():
    with FakeServer() as fake:
        fake.admin.set_semaphore("door", capacity=1, open_at="+10m")
        with pytest.raises(tr.WaitTooLongError):
            hold_blocking(fake.client, semaphore="door", max_wait=300)
        fake.advance(600)
        assert hold_blocking(fake.client, semaphore="door", max_wait=300)
        for id in "ab":
            fake.client.create(id, semaphore="door", lease=600, max_wait=10)
        fake.advance(11)
        with pytest.raises(tr.WaitTooLongError):
            fake.client.create("c", semaphore="door", max_wait=10)


def test_the_server_ends_the_hold_of_an_existing_reservation_but_not_its_wait(addresses, monkeypatch):
    methods = []

    def send(pool, request, send=Pool.send):
        methods.append(request.method)
        return send(pool, request)

    def leaves_without_a_delete():
        waiter = client.reserve(keys="a", queue=True)
        with pytest.raises(tr.WaitTimeoutError):
            waiter.wait(0.2)
        assert waiter.poll().state == "waiting"
        with pytest.raises(tr.WaitTimeoutError), waiter.hold(timeout=0.3):
            pass
        client.close()
        return methods[-1] == "POST" and waiter.ended == "released"

    monkeypatch.setattr(Pool, "send", send)
    with tr.Client(addresses[0], token=TOKEN) as client:
        client.create("cart", keys="a", lease=600)
        eventually(leaves_without_a_delete)  # a stall can make a hold miss its last poll


def test_a_short_hold_of_a_missing_reservation_is_no_timeout(client):
    with pytest.raises(tr.NotFoundError), client.ref("missing").hold(timeout=0):
        pass


@pytest.fixture
def interruptible():
    """A shell starts its background jobs with SIGINT ignored."""
    previous = signal.signal(signal.SIGINT, signal.default_int_handler)
    yield
    signal.signal(signal.SIGINT, previous)


@pytest.mark.parametrize("silent", [False, True])
@pytest.mark.parametrize("departure", ["cancellation", "deadline", "blocking deadline", "interrupt"])
@pytest.mark.usefixtures("interruptible")
def test_a_departure_discards_the_idle_connections_only_of_a_silent_server(tls, monkeypatch, departure, silent):
    monkeypatch.setattr(_silence, "MAX_SILENCE_SECONDS", 0 if silent else math.inf)
    context, ca = tls
    together = threading.Barrier(3, timeout=PATIENCE)
    at_once = [lambda _: together.wait(), reply()]
    hurried = Call("GET", "/", within=0.2)

    def interrupt(_connection):
        signal.pthread_kill(threading.main_thread().ident, signal.SIGINT)

    async def leave_asyncio():
        async with tr.AsyncClient(server.address, tls=ca) as client:
            await asyncio.gather(*(client.get("a") for _ in range(3)))
            if departure == "deadline":
                with pytest.raises(tr.IndeterminateError):
                    await client._run(client._servers.call(hurried))
            else:
                task = asyncio.create_task(client.get("a"))
                await asyncio.to_thread(eventually, lambda: len(server.requests) == 4)
                task.cancel()
                await asyncio.wait([task])
            await asyncio.to_thread(eventually, lambda: len(server.requests) >= 4)
            await client.get("a")

    def leave_blocking():
        with tr.Client(server.address, tls=ca) as client:
            with ThreadPoolExecutor(3) as threads:
                list(threads.map(client.get, "abc"))
            with pytest.raises(KeyboardInterrupt if departure == "interrupt" else tr.IndeterminateError):
                client.get("a") if departure == "interrupt" else client._run(client._servers.call(hurried))
            eventually(lambda: len(server.requests) >= 4)
            client.get("a")

    unanswered = [interrupt] if departure == "interrupt" else SILENCE
    with Scripted(at_once, at_once, at_once, unanswered, reply(), tls=context) as server:
        asyncio.run(leave_asyncio()) if departure in ("cancellation", "deadline") else leave_blocking()
        assert len(server.connections) == (4 if silent else 3)


def test_sweeps_share_their_connections(tls, monkeypatch):
    monkeypatch.setattr(_cleanup, "_by_process", {})
    monkeypatch.setattr(_cleanup, "MAX_IDLE_SECONDS", math.inf)
    monkeypatch.setattr("ticketing_reservations._sockets.MAX_IDLE_SECONDS", math.inf)
    monkeypatch.setattr("ticketing_reservations._release.SWEEP_PAUSES_SECONDS", [0.01] * 30)
    context, ca = tls
    with Scripted([hang_up], DELETED, tls=context) as server, tr.Client(server.address, tls=ca, retry_for=0) as client:
        with pytest.raises(tr.IndeterminateError):
            hold_blocking(client, keys="a")
        eventually(lambda: not _cleanup._workers().jobs())
        assert len(server.requests) >= 32
        assert len(server.connections) <= 4  # the creation, the release, and at most two workers
        client.close()
        for _ in server.connections:
            assert server.ended.acquire(timeout=PATIENCE)
