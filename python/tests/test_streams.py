"""Streams, and the fallback to single requests."""

import asyncio
import contextlib
import json
import random
import socket
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from unittest.mock import Mock

import pytest
from conftest import PATIENCE, TOKEN, Node, certificate, dead_address, eventually, python
from scripted import HELD, Caller, Scripted, hang_up, reply, reset
from test_transport import LOOPS, asyncio_only, failed, has_ended

import ticketing_reservations as tr
from ticketing_reservations import _connections, _fallback, _lines, _sync_link
from ticketing_reservations._http import ProtocolError, Request
from ticketing_reservations._lines import MAX_CALL_BYTES, MAX_REPLY_BYTES, Lines
from ticketing_reservations._sockets import MAX_IDLE_SECONDS, AsyncConnection, Connection
from ticketing_reservations._transport import Call
from ticketing_reservations.testing import FakeServer

OPENED = b"HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: ticketing-stream\r\n\r\n"
BYE = b'{"n":0,"bye":true}\n'
SILENCE = []


@pytest.fixture(params=[*LOOPS, "shared"])
def mode(request, monkeypatch):
    """With `shared`, even a lone blocking caller gets no private stream."""
    if request.param == "shared":
        monkeypatch.setattr(_sync_link, "MAX_PRIVATE_STREAMS", 0)
    monkeypatch.setenv("SSL_CERT_FILE", "/dev/null")  # loading the system's roots would take longer than the tests
    return request.param


@pytest.fixture
def call(mode):
    loop = asyncio.Runner(loop_factory=LOOPS[mode]) if LOOPS.get(mode) else contextlib.nullcontext()
    with loop as runner, contextlib.closing(Caller(runner)) as caller:
        yield caller


@pytest.fixture
def skip(monkeypatch):
    """Returns a function that moves the monotonic clock."""
    return lambda seconds: monkeypatch.setattr(time, "monotonic", lambda read=time.monotonic: read() + seconds)


def line(number, status=200, **fields):
    return json.dumps({"n": number, "status": status, **(fields or HELD)}).encode() + b"\n"


def streaming(*scripts):
    return Scripted(*scripts, upgrade=OPENED)


def read(client, **options):
    return client._run(client._servers.call(Call("GET", "", expects=["serial"], id="a", **options)))


def link_of(client):
    [pool] = client._pools.values()
    [link] = pool._links.values()
    return link


def until(call, condition):
    """Wait for a condition, while the event loop runs."""
    call(asyncio.to_thread, eventually, condition) if call.runner else eventually(condition)


async def arrival(server, count):
    await asyncio.to_thread(eventually, lambda: len(server.requests) >= count)


@pytest.mark.usefixtures("patient")
def test_the_bytes_of_calls(call):
    created = line(1, **HELD | {"keys": ["좌석\n"]})
    with streaming(created, line(2), line(3), line(4), reply(), line(5, 204, ended="expired")) as server:
        client = call.client(f"{server.address}/locks", token="secret")
        cart = call(client.create, 'a%2F"', keys=["좌석\n"], lease=1.5)
        call(cart.poll)
        call(cart.renew)
        call(client.get, "b")
        call(cart.change, "b")
        call(cart.end)
    assert server.upgrades[0].decode().split("\r\n")[:-2] == [
        "GET /locks/v1/stream HTTP/1.1",
        "Host: 127.0.0.1:PORT",
        "Accept-Encoding: identity",
        "Connection: Upgrade",
        "Upgrade: ticketing-stream",
        "Authorization: Bearer secret",
    ]
    assert server.requests.pop(4).startswith(b"PATCH ")
    assert b"".join(server.requests).decode().splitlines() == [
        r'{"n":1,"op":"create","id":"a%2F\"","keys":["좌석\n"],"lease_seconds":2}',
        r'{"n":2,"op":"wait","id":"a%2F\"","serial":"7"}',
        r'{"n":3,"op":"renew","id":"a%2F\"","serial":"7"}',
        r'{"n":4,"op":"read","id":"b"}',
        r'{"n":5,"op":"delete","id":"a%2F\"","serial":"7"}',
    ]
    assert cart.ended == "expired"


@pytest.mark.parametrize("server", ["plain", "tls", "fake"])
@pytest.mark.usefixtures("patient")
def test_a_waiter_is_served_without_a_single_request(call, program, tmp_path, monkeypatch, caplog, server):
    def encode(request, encode=Request.encode):
        assert node.address not in request.origin.address, "a single request"
        return encode(request)  # for the background releases of earlier tests

    settings = certificate(tmp_path) if server == "tls" else {}
    with FakeServer() if server == "fake" else Node(program, **settings) as node:
        monkeypatch.setattr(Request, "encode", encode)
        client = call.client(node.address, tls=settings.get("TLS_CERT", False))
        first = call(client.create, "first", keys="a")
        second = call(client.create, "second", keys="a", queue=True)
        assert call.outcome(client.create, "third", keys="a") == ("UnavailableError", 409, 0, None)
        with pytest.raises(tr.WaitTimeoutError):
            call(second.wait, 0.1)
        call(first.end)
        call(second.wait)
        assert (first.ended, second.token > first.token) == ("released", True)
    assert caplog.messages == []


REPLIES = {
    "byte by byte": ([bytes([byte]) for byte in line(1)], 9),
    "after others": (line(7, 404, code="not_found") + b'{"n":0}\n' + line(1), 9),
    "after bye": (BYE + line(1), 9),
    "busy": (line(1, 429, code="busy", retry_after_seconds=3), ("BusyError", 429, 3, None)),
    "no leader": (line(1, 503, code="no_leader"), failed("TicketingError")),
    "nothing": ([hang_up], failed("ProtocolError")),
    "reset": ([reset], failed("ReadError")),
    "cut": ([line(1)[:-1], hang_up], failed("ProtocolError")),
    "no status": (b'{"n":1}\n', failed("ProtocolError")),
    "nested": (b"[" * 100_000 + b"\n", failed("ProtocolError")),
    "endless": (b" " * (MAX_REPLY_BYTES + 1), failed("ProtocolError")),
}


@pytest.mark.parametrize("name", REPLIES)
@pytest.mark.usefixtures("patient")
def test_a_reply_has_its_outcome(call, name):
    script, expected = REPLIES[name]
    with streaming(script) as server:
        assert call.outcome(call.client(server.address).get, "a") == expected


def test_damaged_input_gives_replies_or_a_protocol_error():
    chance = random.Random(1)
    intact = line(1) + BYE + line(2, 204, ended="좌석")
    pieces = [b"", b"\n", b"\xff", b'"', b"[", b"{", b"}", b"null", b"1e999", b"true", b"9" * 5000]
    for _ in range(5000):
        at, cut = chance.randrange(len(intact)), chance.randrange(1, len(intact) - 9)
        data = chance.choice([intact, intact[:at] + chance.choice(pieces) + intact[at + chance.randrange(4) :]])
        lines = Lines()
        try:
            replies = [lines.parse(each) for part in (data[:cut], data[cut:]) for each in lines.split(part)]
        except ProtocolError:
            assert data != intact
            continue
        assert all(type(each.status) is type(each.number) is int for each in replies if each)
        assert data != intact or [each and each.number for each in replies] == [1, None, 2]


@pytest.mark.parametrize("spoil", [hang_up, lambda connection: connection.sendall(BYE)], ids=["end", "bye"])
@pytest.mark.usefixtures("patient")
def test_an_idle_stream_that_has_ended_leaves_no_release_in_doubt(call, mode, spoil):
    with streaming(line(1), line(1, 204, ended="released")) as server:
        client = call.client(server.address)
        cart = call(client.get, "a")
        spoil(server.connections[0])
        if mode == "shared":
            eventually(lambda: not link_of(client).current())
        call(cart.end)
        assert (cart.ended, cart._release_in_doubt, len(server.upgrades)) == ("released", False, 2)
        assert has_ended(call, server)


@pytest.mark.parametrize(
    ("upgrade", "seconds", "cause"),
    [
        (reply(404, b""), 60, "HTTP 404"),
        (reply(426, b"", b"Connection: close"), 60, "HTTP 426"),
        (reply(), 60, "HTTP 200"),
        (OPENED.replace(b"ticketing-stream", b"websocket"), 60, "switched protocols"),
        ([hang_up], 60, "without a response"),
        (SILENCE, 60, "timed out"),
        (reply(401, b""), 60, None),
        *[(reply(status, b""), 1, None) for status in (408, 429, 503)],
    ],
    ids=["404", "426", "200", "other protocol", "closed", "silent", "401", "408", "429", "503"],
)
def test_the_fallback_lasts_and_is_logged_once(call, skip, caplog, request, monkeypatch, upgrade, seconds, cause):
    if upgrade is SILENCE:
        monkeypatch.setattr(_fallback, "UPGRADE_SECONDS", 0.1)
    else:
        request.getfixturevalue("patient")
    with Scripted(upgrade=upgrade) as server:
        client = call.client(server.address, token="secret")
        verdict = client._servers._origins[0].verdict
        assert call.outcome(client.get, "a") == 9
        until(call, lambda: verdict.is_singly and verdict.next_trial <= time.monotonic() + seconds)
        due, upgrades = verdict.next_trial, len(server.upgrades)
        assert call.outcome(client.get, "a") == 9
        assert verdict.next_trial == due or time.monotonic() >= due
        skip(seconds)
        assert call.outcome(client.get, "a") == 9
        until(call, lambda: len(server.upgrades) > upgrades)
        until(call, lambda: caplog.messages or not cause)
    assert [cause in text and "docs/STREAMS.md" in text for text in caplog.messages] == ([True] if cause else [])
    assert "secret" not in caplog.text


def test_a_frozen_server_gets_one_attempts_time_and_no_warning(call, caplog, monkeypatch):
    timeouts = []

    def encode(request, encode=Request.encode):
        if request.origin in client._servers._origins:
            timeouts.append((request.wait, request.timeout))
        return encode(request)

    monkeypatch.setattr(Request, "encode", encode)
    with Scripted(SILENCE, line(1), upgrade=SILENCE) as server:
        client = call.client(server.address)
        assert call.outcome(read, client, slack=1.5, wait=0.2, retries=False)[0] == "IndeterminateError"
        assert all(wait == 0 and timeout <= 1 for wait, timeout in timeouts)
        assert len(timeouts) <= 1  # a stall can outlast the attempt
    assert "STREAMS.md" not in caplog.text


def test_streams_can_be_turned_off(call):
    with streaming(reply()) as server:
        assert call.outcome(call.client(server.address, streams=False).get, "a") == 9
    assert server.upgrades == []


@pytest.mark.usefixtures("patient")
def test_calls_on_a_stream_close_the_connections_that_single_requests_have_left(skip, monkeypatch):
    monkeypatch.setattr(_connections, "MAX_IDLE_CONNECTIONS", 0)
    with streaming(reply(body=b'{"keys":{}}'), line(1)) as server, tr.Client(server.address) as client:
        client.lookup(["a"])
        skip(MAX_IDLE_SECONDS)
        client.get("a")
        assert server.ended.acquire(timeout=PATIENCE)


def test_whether_a_call_fits_a_line_does_not_depend_on_its_wait():
    def fits(length, wait):
        call = Call("PUT", "", {"keys": ["k" * length]}, id="a")
        return _lines.encode(Mock(call=call, wait=wait)) is not None

    lengths = range(MAX_CALL_BYTES - 100, MAX_CALL_BYTES)
    assert {fits(length, 1) for length in lengths} == {True, False}
    assert all(fits(length, 1) == fits(length, 0.123) for length in lengths)


def test_a_process_without_spare_threads_sends_single_requests(monkeypatch):
    with streaming(reply()) as server, tr.Client(server.address, retry_for=0) as client:
        monkeypatch.setattr(_sync_link, "_thread", Mock(start_new_thread=Mock(side_effect=RuntimeError)))
        assert client.get("a").token == 9
    assert server.upgrades == []


@pytest.mark.usefixtures("patient")
def test_a_stream_that_delivers_nothing_gives_way_to_single_requests(call):
    with streaming([hang_up], reply()) as server:
        assert call.outcome(call.client(server.address, retry_for=PATIENCE).get, "a") == 9
        assert [request[:3] for request in server.requests] == [b'{"n', b"GET"]


@pytest.mark.usefixtures("patient")
def test_a_timeout_leaves_the_stream(call):
    with streaming(line(1), SILENCE) as server:
        client = call.client(server.address)
        call(client.get, "a")
        assert call.outcome(read, client, slack=0.1) == failed("AttemptTimeoutError")
        assert has_ended(call, server)


@asyncio_only
@pytest.mark.usefixtures("patient")
def test_a_cancellation_a_timeout_and_bye_cost_other_calls_nothing(call):
    async def play():
        await client.get("a")
        staying, leaving = (asyncio.create_task(client.get(id)) for id in "bc")
        await arrival(server, 3)
        leaving.cancel()
        await arrival(server, 4)
        with pytest.raises(tr.IndeterminateError):
            await read(client, slack=0.1)
        await arrival(server, 6)
        second = asyncio.create_task(client.get("d"))
        await arrival(server, 7)
        server.connections[1].sendall(BYE + line(1))
        await second
        await client.get("e")
        server.connections[0].sendall(line(2))
        return (await staying).token

    with streaming(line(1), *[SILENCE] * 6, line(1)) as server:
        client = call.client(server.address)
        assert call(play) == 9
        assert [server.requests[i] for i in (3, 5)] == [b'{"n":3,"op":"cancel"}\n', b'{"n":4,"op":"cancel"}\n']
        assert len(server.upgrades) == 3
        assert has_ended(call, server)
        assert has_ended(call, server)


@asyncio_only
@pytest.mark.usefixtures("patient")
def test_a_dial_outlasts_the_task_that_has_started_it(call):
    left = threading.Event()

    async def play():
        opener, other = (asyncio.create_task(client.get(id)) for id in "ab")
        await asyncio.to_thread(eventually, lambda: server.upgrades)
        opener.cancel()
        await asyncio.wait([opener])
        left.set()
        return (await other).token

    with Scripted(line(1), upgrade=[lambda _: left.wait(PATIENCE), OPENED]) as server:
        client = call.client(server.address)
        assert (call(play), len(server.upgrades)) == (9, 1)
        assert server.requests == [b'{"n":1,"op":"read","id":"b"}\n']


def test_a_dial_that_never_connects_stalls_no_call(call, monkeypatch, caplog):
    hung = [threading.Event()]
    [resume] = hung

    def dial(connection, request, context, dial=Connection.__init__):
        if request.origin in client._servers._origins and hung:
            hung.pop().wait(PATIENCE)
        dial(connection, request, context)

    async def dial_async(request, context, dial=AsyncConnection.open):
        if hung:
            hung.pop()
            await asyncio.Future()
        return await dial(request, context)

    with FakeServer() as server:
        client = call.client(server.address, retry_for=PATIENCE)
        monkeypatch.setattr(Connection, "__init__", dial)
        monkeypatch.setattr(AsyncConnection, "open", dial_async)
        assert call(client.create, "a", keys="a").token
        link = link_of(client)
        until(call, lambda: link.current() or getattr(link, "_idle", None))
        resume.set()
    assert "STREAMS.md" not in caplog.text


def test_short_lived_loops_get_past_a_silent_proxy():
    with Scripted(upgrade=SILENCE) as server:
        client = tr.AsyncClient(server.address)

        async def get():
            async with client:
                return (await client.get("a")).token

        assert asyncio.run(get()) == 9
        assert client._servers._origins[0].verdict.is_singly


@pytest.mark.usefixtures("patient")
def test_a_crowd_of_threads_is_served_in_order_on_a_few_connections(node, client, monkeypatch):
    dials, served = [], []

    def dial(connection, request, *arguments, dial=Connection.__init__):
        dials.append(request.origin)
        dial(connection, request, *arguments)

    def buy(waiter):
        with waiter.hold(timeout=PATIENCE):
            served.append(waiter)

    monkeypatch.setattr(Connection, "__init__", dial)
    first, *waiters = [client.create(f"w{n}", keys="a", queue=True, lease=600) for n in range(101)]
    with ThreadPoolExecutor(len(waiters)) as threads:
        buyers = threads.map(buy, waiters)
        eventually(lambda: (stream := link_of(client).current()) and stream.open_calls() > 50)
        assert dials.count(client._servers._origins[0]) <= _sync_link.MAX_PRIVATE_STREAMS + 2
        first.renew()
        first.end()
        list(buyers)
    assert served == waiters


@pytest.mark.parametrize("mode", ["shared"], indirect=True)
@pytest.mark.usefixtures("patient")
def test_a_timeout_costs_other_threads_nothing(call):
    with streaming(line(1), SILENCE) as server, ThreadPoolExecutor() as threads:
        client = call.client(server.address)
        client.get("a")
        staying = threads.submit(read, client, slack=PATIENCE)
        eventually(lambda: len(server.requests) == 2)
        with pytest.raises(tr.IndeterminateError):
            read(client, slack=0.1)
        assert not link_of(client).current()
        server.connections[0].sendall(line(2))
        assert staying.result()["serial"] == "7"
        assert has_ended(call, server)


@pytest.mark.parametrize("mode", ["shared"], indirect=True)
@pytest.mark.usefixtures("patient")
def test_a_release_passes_threads_whose_calls_the_server_does_not_read(call):
    resume = threading.Event()
    scripts = [line(1), lambda _: resume.wait(PATIENCE), hang_up], reply(204, b"")
    with streaming(*scripts) as server, ThreadPoolExecutor(100) as threads:
        client = call.client(server.address)
        cart = client.get("a")
        stream = link_of(client).current()
        stream._connection._socket.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 4096)
        flood = [threads.submit(client.create, "b", keys="k" * 30_000) for _ in range(100)]
        eventually(lambda: stream.is_congested and stream.open_calls() == len(flood))
        cart.end()
        assert server.requests[1].startswith(b"DELETE ")
        server.upgrade = reply(401, b"")
        resume.set()
        assert all(isinstance(each.exception(PATIENCE), tr.TicketingError) for each in flood)


@asyncio_only
@pytest.mark.usefixtures("patient")
def test_a_crowd_shares_one_dial(call, node, monkeypatch):
    dials = []

    def dial(*arguments, dial=AsyncConnection.open):
        dials.append(arguments)
        return dial(*arguments)

    async def hold(client):
        async with client.hold(keys="a", queue=True, claim=30, idle=300) as held:
            return held.token

    async def crowd(function, argument, size):
        return await asyncio.gather(*(function(argument) for _ in range(size)), return_exceptions=True)

    monkeypatch.setattr(AsyncConnection, "open", dial)
    tokens = call(crowd, hold, call.client(node.address, token=TOKEN), 200)
    assert (len(set(map(int, tokens))), len(dials)) == (200, 1)
    errors = call(crowd, call.client(dead_address()).get, "a", 10)
    assert (["Connection refused" in str(error) for error in errors], len(dials)) == ([True] * 10, 2)


@asyncio_only
@pytest.mark.usefixtures("patient")
def test_a_release_passes_calls_that_the_server_does_not_read(call):
    resume = threading.Event()

    async def play():
        cart = await client.get("a")
        stream = link_of(client).current()
        stream._connection._endpoint.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 4096)
        flood = [asyncio.create_task(client.create("b", keys="k" * 30_000)) for _ in range(300)]
        await asyncio.to_thread(eventually, lambda: stream.is_congested)
        await cart.end()
        for task in flood:
            task.cancel()
        await asyncio.wait(flood)
        return len(stream._unsent)

    with streaming([line(1), lambda _: resume.wait(PATIENCE)], reply(204, b"")) as server:
        client = call.client(server.address)
        assert call(play) < 150, "canceled calls are still to be written"
        assert server.requests[1].startswith(b"DELETE ")
    resume.set()


FORKED = """
import asyncio, os, sys, uvloop
import ticketing_reservations as tr

def sockets():
    paths = [f"/proc/self/fd/{name}" for name in os.listdir("/proc/self/fd")]
    return {os.readlink(path) for path in paths if os.path.exists(path) and "socket" in os.readlink(path)}

def run(result):
    return loop.run_until_complete(result) if asyncio.iscoroutine(result) else result

loop = (uvloop if sys.argv[2] == "uvloop" else asyncio).new_event_loop()
run(asyncio.sleep(0))
kind = tr.Client if sys.argv[2] in ("blocking", "shared") else tr.AsyncClient
client = kind(sys.argv[1], token=os.environ["TOKEN"])
if sys.argv[2] == "shared":
    tr._sync_link.MAX_PRIVATE_STREAMS = 0
tr._fallback.PATIENCE_SECONDS = tr._fallback.UPGRADE_SECONDS = 60
before = sockets()
cart = run(client.create("a", keys="a"))
[stream] = sockets() - before
if not os.fork():
    os._exit(stream in sockets())
print(os.wait()[1], run(cart.poll()).state, sockets() - before == {stream})
"""


def test_a_forked_child_does_not_keep_a_stream_open(node, mode):
    assert python(FORKED, node.address, mode) == "0 held True\n"


FORKED_WHILE_DIALING = """
import asyncio, os, sys
import ticketing_reservations as tr
from ticketing_reservations import _sockets

def fork_once(descriptor, check=_sockets._input_check):
    _sockets._input_check = check
    if not os.fork():
        os._exit(0)
    os.wait()
    return check(descriptor)

async def main():
    kind = tr.Client if sys.argv[2] == "blocking" else tr.AsyncClient
    client = kind(sys.argv[1], retry_for=0)
    result = client.get("a")
    print((await result if asyncio.iscoroutine(result) else result).token)

tr._fallback.PATIENCE_SECONDS = tr._fallback.UPGRADE_SECONDS = 60
_sockets._input_check = fork_once
asyncio.run(main())
"""


@pytest.mark.parametrize("kind", ["blocking", "asyncio"])
def test_a_stream_that_a_child_got_during_the_dial_carries_no_call(kind):
    with streaming(reply()) as server:
        assert python(FORKED_WHILE_DIALING, server.address, kind) == "9\n"
    assert [request[:3] for request in server.requests] == [b"GET"]
