"""The bytes, connections and TLS of both clients."""

import asyncio
import contextlib
import gc
import gzip
import json
import logging
import select
import socket
import ssl
import time
import traceback

import anyio
import pytest
import uvloop
from conftest import PATIENCE, TOKEN, certificate, dead_address, eventually, python
from scripted import BODY, HELD, Caller, Scripted, chunked, hang_up, reply, reset, while_handling

import ticketing_reservations as tr
from ticketing_reservations._http import AttemptTimeoutError, ConnectError
from ticketing_reservations.testing import FakeServer

LOOPS = {"blocking": None, "asyncio": asyncio.new_event_loop, "uvloop": uvloop.new_event_loop}


@pytest.fixture(autouse=True)
def no_system_roots(monkeypatch):
    """Loading them for each client would take longer than the tests."""
    monkeypatch.setenv("SSL_CERT_FILE", "/dev/null")


@pytest.fixture(params=LOOPS)
def mode(request):
    return request.param


@pytest.fixture
def call(mode):
    loop = asyncio.Runner(loop_factory=LOOPS[mode]) if LOOPS[mode] else contextlib.nullcontext()
    with loop as runner, contextlib.closing(Caller(runner)) as caller:
        yield caller


asyncio_only = pytest.mark.parametrize("mode", ["asyncio", "uvloop"])


def failed(cause):
    return "IndeterminateError", None, 0, cause


@pytest.mark.parametrize(
    ("prefix", "encoded"),
    [("", ""), ("/", ""), ("/locks/", "/locks"), ("/a b/좌석/%2F", "/a%20b/%EC%A2%8C%EC%84%9D/%2F")],
)
@pytest.mark.parametrize(("host", "authority"), [("127.0.0.1", "127.0.0.1"), ("::1", "[::1]")])
def test_the_bytes_of_requests(call, host, authority, prefix, encoded):
    keys = ["좌석", '"\\']
    with Scripted(reply(200, json.dumps(HELD | {"keys": keys}).encode()), host=host) as server:
        client = call.client([f"HTTP://{server.address}{prefix}"], token="sécret")
        cart = call(client.create, "user:4%2F?#", keys=keys, lease=1.5)
        for method in cart.poll, cart.renew, cart.end, client.ref("a", "1 &é").poll:
            call.outcome(method)
        call(cart.change, "b")
        call.outcome(client.semaphore, "../a b")
        call.outcome(call.admin(server.address).set_semaphore, "a&b=/ +é", capacity=1)

    requests = [request.decode() for request in server.requests]
    cart_path = f"{encoded}/v1/reservations/user%3A4%252F%3F%23"
    assert requests[0].split("\r\n") == [
        f"PUT {cart_path} HTTP/1.1",
        f"Host: {authority}:PORT",
        "Accept-Encoding: identity",
        "Authorization: Bearer sécret",
        "Content-Length: 44",
        "Content-Type: application/json",
        "",
        r'{"keys":["좌석","\"\\"],"lease_seconds":2}',
    ]
    assert "\r\nContent-Length: 0\r\n" in requests[1]
    assert [request.partition(" HTTP/1.1")[0] for request in requests[1:]] == [
        f"POST {cart_path}/wait?serial=7",
        f"POST {cart_path}/renew?serial=7",
        f"DELETE {cart_path}?serial=7",
        f"POST {encoded}/v1/reservations/a/wait?serial=1+%26%C3%A9",
        f"PATCH {cart_path}?serial=7",
        f"GET {encoded}/v1/semaphores/%2E%2E%2Fa%20b",
        "PATCH /semaphores/-?name=a%26b%3D%2F+%2B%C3%A9",
    ]
    assert len(server.connections) == 2


@pytest.mark.parametrize(
    ("address", "host", "port", "authority"),
    [
        ("Locks_1.Example.", "locks_1.example.", 80, "locks_1.example."),
        ("https://locks.example:443/", "locks.example", 443, "locks.example"),
        ("https://locks.example:80", "locks.example", 80, "locks.example:80"),
        ("Bücher.example:5290", "xn--bcher-kva.example", 5290, "xn--bcher-kva.example:5290"),
        ("straße.example", "xn--strae-oqa.example", 80, "xn--strae-oqa.example"),
        ("xn--strae-oqa.example", "xn--strae-oqa.example", 80, "xn--strae-oqa.example"),
        ("https://[::1]", "::1", 443, "[::1]"),
        ("[fe80::1%Eth0]:5290", "fe80::1%Eth0", 5290, "[fe80::1%Eth0]:5290"),
    ],
)
def test_the_parts_of_an_address(address, host, port, authority):
    [origin] = tr.Client(address)._servers._origins
    assert (origin.host, origin.port, origin.authority) == (host, port, authority)


@pytest.mark.parametrize("mode", ["blocking", "asyncio"])
def test_an_international_name_is_resolved_and_sent_in_ascii(call, monkeypatch):
    def resolve(host, port, *arguments, resolve=socket.getaddrinfo, **options):
        assert host in ("xn--strae-oqa.example", "127.0.0.1")
        return resolve("127.0.0.1", port, *arguments, **options)

    monkeypatch.setattr(socket, "getaddrinfo", resolve)
    with Scripted() as server:
        assert call.outcome(call.client(f"Straße.example:{server.port}").get, "a") == 9
    assert b"\r\nHost: xn--strae-oqa.example:PORT\r\n" in server.requests[0]


@pytest.mark.parametrize(
    "address",
    [
        *["http://user:secret@a", "user:secret@a:1", "http://user:secret/x@a", "user:secret", "http://[secret]"],
        *["a?secret", "a#secret", "ftp://a", "http://", ":1", "a:0", "a:65536", "a:-1", "a:1:2", "a:١"],  # noqa: RUF001
        *["::1", "::1:5290", "[::1", "[::1]x:1", "x[::1]:1", "[v1.a]", "[127.0.0.1]", "127.0.0.256", "127.0.0.010"],
        *["a b", "a\tb", "a\r\nX: y", "a/b\nc", "a..b", "a" * 64, "☃.example", "a\uff0fb", "a/\ud800"],
    ],
    ids=ascii,
)
def test_a_bad_address_is_rejected_without_being_quoted(address):
    with pytest.raises(tr.InvalidError, match="an address must be HOST:PORT") as raised:
        tr.Client([address])
    assert "secret" not in "".join(traceback.format_exception(raised.value))


UNSIZED = b"HTTP/1.0 200 OK\r\nContent-Type: application/json\r\n\r\n"
RESPONSES = {
    "plain": (reply(), 9),
    "byte by byte": ([bytes([byte]) for byte in reply()], 9),
    "chunked": (chunked(BODY[:9], BODY[9:], trailer=b"Content-Encoding: gzip\r\n"), 9),
    "until the end": ([UNSIZED + BODY, hang_up], 9),
    "last": ([reply(200, BODY, b"Connection: close"), hang_up], 9),
    "interim": (b"HTTP/1.1 103 Early Hints\r\nContent-Encoding: gzip\r\n\r\n" + reply(), 9),
    "no reason": (reply().replace(b"200 X", b"200"), 9),
    "offered upgrade": (reply(200, BODY, b"Upgrade: h2", b"Connection: Upgrade"), 9),
    "unknown coding": (reply(200, BODY, b"Content-Encoding: none"), 9),
    "byte order mark": (reply(200, b"\xef\xbb\xbf" + BODY), 9),
    "large head": (reply(200, BODY, b"X: " + b"x" * 90_000), 9),
    "large body": (reply(200, BODY + b" " * 4_000_000), 9),
    "huge head": (reply(200, BODY, b"X: " + b"x" * 900_000), failed("ProtocolError")),
    "compressed": (reply(200, gzip.compress(BODY), b"Content-Encoding: gzip"), failed("DecodingError")),
    "nothing": ([hang_up], failed("ProtocolError")),
    "reset": ([reset], failed("ReadError")),
    "cut head": ([reply()[:30], hang_up], failed("ProtocolError")),
    "cut body": ([reply()[:-1], hang_up], failed("ProtocolError")),
    "cut chunks": ([chunked(BODY)[:-5], hang_up], failed("ProtocolError")),
    "cut without a length": ([UNSIZED + BODY[:-1], hang_up], failed("DecodingError")),
    "two lengths": (reply(200, BODY, b"Content-Length: 3"), failed("ProtocolError")),
    "length twice": (reply(200, BODY, b"Content-Length: %d" % len(BODY)), failed("ProtocolError")),
    "length and chunks": (chunked(BODY).replace(b"OK\r\n", b"OK\r\nContent-Length: 3\r\n"), failed("ProtocolError")),
    "bare line feeds": (reply().replace(b"\r\n", b"\n"), failed("ProtocolError")),
    "folded header": (reply(200, BODY, b"X: a", b" b"), failed("ProtocolError")),
    "not HTTP": (b"-ERR unknown command\r\n\r\n", failed("ProtocolError")),
    "upgrade": (reply(101, b"", b"Connection: upgrade", b"Upgrade: x"), failed("ProtocolError")),
    "redirect": (reply(307, b"", b"Location: /b", kind=b"text/html"), ("TicketingError", 307, 0, None)),
    "page": (reply(200, b"<html>\xff", kind=b"text/html"), ("TicketingError", 200, 0, None)),
    "busy": (reply(429, b"", b"retry-AFTER:  3 ", kind=b"text/html"), ("BusyError", 429, 3, None)),
    "gone": (reply(404, b'{"code":"not_found"}'), ("NotFoundError", 404, 0, None)),
    "bad gateway": (reply(502, b"", kind=b"text/html"), failed("TicketingError")),
}


@pytest.mark.parametrize("name", RESPONSES)
def test_a_response_has_its_outcome_and_spoils_no_later_call(call, name):
    script, expected = RESPONSES[name]

    with Scripted(script, reply()) as server:
        client = call.client(server.address)
        assert (call.outcome(client.get, "a"), call.outcome(client.get, "a")) == (expected, 9)


def test_an_interim_response_inside_an_except_block(call):
    with Scripted(b"HTTP/1.1 103 Early Hints\r\n\r\n" + reply()) as server:
        assert while_handling(KeyError(), call.outcome, call.client(server.address).get, "a") == 9


def test_the_applications_certificate_error_is_not_taken_for_the_clients(call):
    client = call.client(dead_address())
    assert while_handling(ssl.SSLCertVerificationError(), call.outcome, client.get, "a") == failed("ConnectError")


def test_an_extra_response_is_not_taken_for_the_next(call):
    with Scripted(reply() + reply(404, b'{"code":"not_found"}'), reply()) as server:
        client = call.client(server.address)
        assert (call.outcome(client.get, "a"), call.outcome(client.get, "a")) == (9, 9)


@pytest.mark.parametrize("framing", ["length", "chunks", "end"])
def test_an_oversized_body_is_rejected(call, framing):
    body = BODY + b" " * 2**24
    scripts = {
        "length": lambda: reply(200, body),
        "chunks": lambda: chunked(body),
        "end": lambda: [UNSIZED + body, hang_up],
    }

    with Scripted(scripts[framing]()) as server:
        assert call.outcome(call.client(server.address).get, "a") == failed("ProtocolError")


def test_a_refused_connection_is_among_the_causes(call):
    with pytest.raises(tr.IndeterminateError) as raised:
        call(call.client(dead_address()).get, "a")
    error = cause = raised.value.__cause__
    while cause and not isinstance(cause, ConnectionRefusedError):
        cause = cause.__cause__ or cause.__context__
    assert (type(error), type(cause)) == (ConnectError, ConnectionRefusedError)


def test_silence_times_out_and_ends_the_connection(call):
    with Scripted([]) as server:
        client = call.client(server.address)
        steps = client._servers.call(tr._transport.Call("GET", "/", slack=0.1))
        with pytest.raises(tr.IndeterminateError) as raised:
            call(client._run, steps)
        assert isinstance(raised.value.__cause__, AttemptTimeoutError)
        assert has_ended(call, server)


def has_ended(call, server):
    """Wait for the end of a connection, while the event loop runs."""
    if call.runner:
        return call(asyncio.to_thread, server.ended.acquire, timeout=PATIENCE)
    return server.ended.acquire(timeout=PATIENCE)


def test_a_rejection_arrives_although_the_request_was_not_read(call, node):
    client = call.client(node.address, token=TOKEN)
    assert call.outcome(client.create, "a", keys="k" * 2_000_000) == ("InvalidError", 413, 0, None)


@pytest.mark.parametrize("has_poll", [True, False], ids=["poll", "as on Windows"])
@pytest.mark.parametrize("spoil", [hang_up, lambda connection: connection.sendall(reply(408, b""))])
def test_a_stale_connection_costs_no_attempt(call, spoil, has_poll, monkeypatch):
    if not has_poll:
        monkeypatch.delattr(select, "poll")

    with Scripted() as server:
        client = call.client(server.address)
        call(client.get, "a")
        call(client.get, "a")
        spoil(server.connections[0])
        assert (call.outcome(client.get, "a"), len(server.requests), len(server.connections)) == (9, 3, 2)


def test_a_connection_is_not_reused_after_five_idle_seconds(call, monkeypatch):
    with Scripted() as server, monkeypatch.context() as patch:
        client = call.client(server.address)
        call(client.get, "a")
        patch.setattr(time, "monotonic", lambda read=time.monotonic: read() + 5.1)
        call(client.get, "a")
        assert len(server.connections) == 2


def test_a_dropped_client_closes_its_connections(call):
    with Scripted() as server:
        client = (tr.AsyncClient if call.runner else tr.Client)(server.address)
        call(client.get, "a")
        del client
        call(asyncio.sleep, 0) if call.runner else None
        gc.collect()
        assert has_ended(call, server)


def test_proxy_variables_are_ignored_and_nothing_is_logged_above_debug(call, monkeypatch, caplog):
    caplog.set_level(logging.DEBUG)
    for name in "HTTP_PROXY", "http_proxy", "ALL_PROXY":
        monkeypatch.setenv(name, f"http://{dead_address()}")
    for name in "NO_PROXY", "no_proxy":
        monkeypatch.delenv(name, raising=False)

    with Scripted() as server:
        assert call.outcome(call.client(server.address, token="secret").get, "a") == 9
    assert {record.levelname for record in caplog.records} == {"DEBUG"}, caplog.text
    assert "secret" not in caplog.text


@pytest.fixture(scope="module")
def pem(tmp_path_factory):
    """A certificate for 127.0.0.1, ::1 and localhost, and its key."""
    return tuple(certificate(tmp_path_factory.mktemp("tls"), "IP:127.0.0.1,IP:::1,DNS:localhost").values())


def serving(pem):
    context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
    context.load_cert_chain(*pem)
    context.set_alpn_protocols(["h2", "http/1.1"])
    return context


@pytest.mark.parametrize(("host", "name"), [("127.0.0.1", "127.0.0.1"), ("127.0.0.1", "LocalHost"), ("::1", "[::1]")])
def test_tls_sends_the_name_protocol_and_client_certificate(call, pem, host, name):
    names = []
    theirs = serving(pem)
    theirs.sni_callback = lambda _socket, name, _context: names.append(name)
    theirs.verify_mode = ssl.CERT_REQUIRED
    theirs.load_verify_locations(pem[0])
    ours = ssl.create_default_context(cafile=pem[0])
    ours.load_cert_chain(*pem)
    with Scripted(reply(), [UNSIZED + b" " * 500_000 + BODY, hang_up], reply(), host=host, tls=theirs) as server:
        client = call.client(f"{name}:{server.port}", tls=ours)
        tokens = [call.outcome(client.get, "a") for _ in range(3)]
        assert tokens == [9] * 3
        assert names == ["localhost" if name == "LocalHost" else None] * 2
        assert server.connections[-1].selected_alpn_protocol() == "http/1.1"


@pytest.mark.parametrize("case", ["variable", "untrusted", "other name", "unverified", "plain server"])
def test_tls_trusts_only_the_right_servers(call, pem, case, monkeypatch):
    untrusted = "TLSError", None, 0, "ConnectError"
    unverified = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    unverified.check_hostname = False
    unverified.verify_mode = ssl.CERT_NONE
    monkeypatch.setenv("SSL_CERT_FILE", "/dev/null" if case == "untrusted" else str(pem[0]))
    host, trust, expected = {
        "variable": ("127.0.0.1", True, 9),
        "untrusted": ("127.0.0.1", True, untrusted),
        "other name": ("127.0.0.2", pem[0], untrusted),
        "unverified": ("127.0.0.2", unverified, 9),
        "plain server": ("127.0.0.1", True, failed("ConnectError")),
    }[case]

    class Plain:
        def wrap_socket(self, connection, server_side):
            connection.sendall(reply(400))
            return connection

    with Scripted(host=host, tls=Plain() if case == "plain server" else serving(pem)) as server:
        assert call.outcome(call.client(server.address, tls=trust).get, "a") == expected


@asyncio_only
@pytest.mark.parametrize("first", ["refuses", "is silent"])
def test_the_addresses_of_a_name_are_raced(call, first, monkeypatch):
    async def resolve(host, port, **_):
        numeric = str(host).startswith("127.")  # uvloop asks for both kinds
        targets = [(host, port)] if numeric else [dead.getsockname(), ("127.0.0.1", port)]
        return [(socket.AF_INET, socket.SOCK_STREAM, 6, "", target) for target in targets]

    with Scripted() as server, socket.socket() as dead, socket.socket() as filler:
        dead.bind(("127.0.0.2", 0))  # another test may be using the server's port at this address
        if first == "is silent":  # a full backlog drops further connections
            dead.listen(0)
            filler.connect(dead.getsockname())
        monkeypatch.setattr(call.runner.get_loop(), "getaddrinfo", resolve)
        assert call.outcome(call.client(f"localhost:{server.port}").get, "a") == 9


@asyncio_only
def test_cancellation_ends_the_connection_and_a_canceled_scope_sends_nothing(call):
    async def cancel():
        await client.get("a")
        with anyio.CancelScope() as scope:
            scope.cancel()
            await client.create("never", keys="a")
        await client.get("a")
        task = asyncio.create_task(client.get("a"))
        await asyncio.to_thread(eventually, lambda: len(server.requests) == 3)
        task.cancel()
        await asyncio.wait([task])
        return task.cancelled()

    with Scripted(reply(), reply(), [], reply()) as server:
        client = call.client(server.address)
        assert call(cancel)
        assert has_ended(call, server)
        assert call.outcome(client.get, "a") == 9
        assert [request[:3] for request in server.requests] == [b"GET"] * 4


def test_the_fake_serves_each_client(call):
    with FakeServer() as fake:
        client = call.client(fake.address)
        assert call(client.create, "a", keys="seat").token > 0
        assert call.outcome(client.create, "b", keys="seat") == ("UnavailableError", 409, 0, None)


PROLOGUE = """
import os, sys, time
import ticketing_reservations as tr
client = tr.Client(sys.argv[1], token=os.environ["TOKEN"])

def await_renewal(held):
    before = held.remaining
    while held.remaining <= before:
        before = held.remaining
        assert before > 0
        time.sleep(0.02)

def outlast(key):
    with client.hold(keys=f"{key}{os.getpid()}", lease=3) as held:
        await_renewal(held)
"""
PROGRAMS = {
    "fork": """
with client.hold(keys=f"parent{os.getpid()}", lease=3) as held:
    if not (child := os.fork()):
        outlast("child")
        sys.exit()
    await_renewal(held)
    assert os.waitpid(child, 0)[1] == 0
""",
    "gevent": """
with client.hold(keys=f"before{os.getpid()}"):
    pass
from gevent import monkey
monkey.patch_all()
import gevent
gevent.joinall([gevent.spawn(outlast, key) for key in "abc"], raise_error=True)
""",
    "trio": """
import trio
try:
    trio.run(tr.AsyncClient(sys.argv[1]).get, "a")
except RuntimeError as error:
    assert "no running event loop" in str(error)
else:
    sys.exit("it works")
""",
}


@pytest.mark.parametrize("name", PROGRAMS)
def test_programs_of_other_runtimes(node, name):
    python(PROLOGUE + PROGRAMS[name], node.address)
