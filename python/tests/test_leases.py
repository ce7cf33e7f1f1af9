"""What a reservation reports when a response is late, and when time passes that no timer or thread has seen."""

import asyncio
import json
import sqlite3
import sys
import time
from contextlib import closing

import pytest
from conftest import PATIENCE, eventually
from scripted import HELD, Caller, Scripted, reply

import ticketing_reservations as tr
from ticketing_reservations import _core, fence

pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="only Linux has CLOCK_BOOTTIME")

# These times dwarf any stall of the machine, which can only shorten what a client reports.
LEASE = 9000.5
DELAY = 300
WAITING = reply(202, b'{"serial": "7", "state": "waiting"}')
SILENT_RELEASE = reply(204, b"")  # it renews nothing, and does not say how a reservation ended


def held(lease=LEASE):
    return reply(body=json.dumps(HELD | {"expires_in_seconds": lease}).encode())


@pytest.fixture
def suspend(monkeypatch):
    """Returns a function that advances only the clock which runs during a suspend, so that no timer notices."""
    slept = []
    read = time.clock_gettime

    def clock_gettime(clock):
        return read(clock) + (sum(slept) if clock == time.CLOCK_BOOTTIME else 0)

    monkeypatch.setattr(time, "clock_gettime", clock_gettime)
    return slept.append


@pytest.fixture
def late(suspend):
    return lambda response, delay=DELAY: [lambda _: suspend(delay), response]


@pytest.fixture
def frequent_renewals(monkeypatch):
    monkeypatch.setattr(_core, "MAX_RENEW_INTERVAL_SECONDS", 0.01)


@pytest.fixture(params=["blocking", "asyncio"])
def call(request):
    with asyncio.Runner() as runner, closing(Caller(runner if request.param == "asyncio" else None)) as caller:
        yield caller


def hold(call, scope, block):
    """Run a blocking function in a hold of either client. An event loop gets no turn meanwhile."""
    if not call.runner:
        with scope as reservation:
            return block(reservation)

    async def hold_async():
        async with scope as reservation:
            return block(reservation)

    return call(hold_async)


def assert_left(reservation, seconds):
    assert seconds - PATIENCE < reservation.remaining <= seconds


CALLS = {
    "create": lambda client, _: client.create("a", keys="a", lease=2 * LEASE),
    "reserve": lambda client, _: client.reserve(keys="a", lease=2 * LEASE),
    "permit": lambda client, _: client.reserve(semaphore="door", lease=2 * LEASE),
    "get": lambda client, _: client.get("a"),
    "poll": lambda _, handle: handle.poll(),
    "wait": lambda _, handle: handle.wait(),
    "renew": lambda _, handle: handle.renew(2 * LEASE),
    "change": lambda _, handle: handle.change("a"),
}


@pytest.mark.parametrize("failures", [0, 1])
@pytest.mark.parametrize("name", CALLS)
def test_every_call_counts_its_lease_from_the_send(call, suspend, late, name, failures):
    with Scripted(*[late(reply(502))] * failures, late(held())) as server:
        client = call.client(server.address, retry_for=LEASE)
        handle = client.ref("a", "7")
        result = call(CALLS[name], client, handle)
        reservation = result if hasattr(result, "remaining") else handle
        assert_left(reservation, LEASE - DELAY)
        suspend(LEASE - DELAY)
        assert reservation.remaining == 0


@pytest.mark.parametrize("way", ["creation", "poll", "second poll"])
def test_a_hold_counts_its_lease_from_the_send(call, late, way):
    scripts = {
        "creation": [late(held())],
        "poll": [WAITING, late(held())],
        "second poll": [late(held(), LEASE / 2), late(held())],
    }
    with Scripted(*scripts[way], SILENT_RELEASE) as server:
        scope = call.client(server.address).hold(keys="a", queue=True, claim=600, idle=600)
        hold(call, scope, lambda reservation: assert_left(reservation, LEASE - DELAY))


def test_a_late_automatic_renewal(late, suspend, frequent_renewals):
    with (
        Scripted(held(LEASE / 2), late(held()), SILENT_RELEASE) as server,
        tr.Client(server.address) as client,
        pytest.raises(tr.LeaseLostError),
        client.hold(keys="a") as reservation,
    ):
        eventually(lambda: reservation.remaining > LEASE / 2)
        assert_left(reservation, LEASE - DELAY)
        suspend(LEASE - DELAY)
        assert reservation.lost.is_set()


def test_a_late_automatic_renewal_under_asyncio(late, suspend, frequent_renewals):
    async def work(address):
        async with tr.AsyncClient(address) as client:
            with pytest.raises(tr.LeaseLostError):
                async with client.hold(keys="a") as reservation:
                    await asyncio.to_thread(eventually, lambda: reservation.remaining > LEASE / 2)
                    assert_left(reservation, LEASE - DELAY)
                    suspend(LEASE - DELAY)
                    await asyncio.sleep(PATIENCE)
                    pytest.fail("the block was not canceled")

    with Scripted(held(LEASE / 2), late(held()), SILENT_RELEASE) as server:
        asyncio.run(work(server.address))


def is_fenced_out(reservation):
    with closing(sqlite3.connect(":memory:")) as database:
        try:
            with fence.SQLITE.transaction(database, reservation):
                return False
        except fence.ExpiredError:
            return True


REPORTS = {
    "the end of the block": lambda _: True,
    "remaining": lambda reservation: reservation.remaining == 0,
    "the fence": is_fenced_out,
    "lost.is_set": lambda reservation: reservation.lost.is_set(),
    "lost.wait": lambda reservation: reservation.lost.wait(0),
}


@pytest.mark.parametrize("attached", [False, True])
@pytest.mark.parametrize(
    ("call", "report"),
    [("blocking", name) for name in REPORTS] + [("asyncio", name) for name in REPORTS if "lost" not in name],
    indirect=["call"],
)
def test_each_report_is_the_first_to_notice_a_suspend(call, suspend, report, attached):
    answers = []

    def block(reservation):
        suspend(LEASE)
        answers.append(REPORTS[report](reservation))

    with Scripted(held(), SILENT_RELEASE) as server:
        client = call.client(server.address)
        scope = call(client.get, "a").hold() if attached else client.hold(keys="a")
        with pytest.raises(tr.LeaseLostError):
            hold(call, scope, block)
        call.close()  # while the server can still confirm the release
    assert answers == [True]


@pytest.mark.parametrize("use", ["wait", "hold"])
def test_a_handle_whose_lease_has_passed_asks_the_server(call, suspend, use):
    gone = reply(404, b'{"code": "not_found", "ended": "expired"}')
    with Scripted(held(), gone, SILENT_RELEASE) as server:
        cart = call(call.client(server.address).get, "a")
        suspend(LEASE)
        with pytest.raises(tr.NotFoundError):
            call(cart.wait) if use == "wait" else hold(call, cart.hold(), lambda _: pytest.fail("the block ran"))
