"""The releases of an exit, and those of a forked child, have every guard of the earlier requests."""

import asyncio
import os
import re
import ssl
import subprocess
import sys
from contextlib import closing, contextmanager

import pytest
from conftest import PATIENCE, ROOT, certificate, eventually
from scripted import BODY, Caller, Scripted, reply

import ticketing_reservations as tr
from ticketing_reservations import _cleanup
from ticketing_reservations._connections import run

SIMILAR_HOSTS = "DNS:xlocalhost,DNS:localhost.test,DNS:a.localhost,DNS:localhos,IP:127.0.0.10"
CLOSE = b"Connection: close"
# The first release of a hold runs in its thread, and all later ones on the connections of the background workers.
PROGRAM = """
import asyncio, os, sys, ticketing_reservations as tr
kind, address, authority = sys.argv[1:]
client = (tr.AsyncClient if kind == "asyncio" else tr.Client)(address, token="secret", tls=authority)

def block():
    print("held", flush=True)
    sys.stdin.read()
    sys.exit()

async def hold():
    async with client.hold(keys="a"):
        block()

if kind == "asyncio":
    asyncio.run(hold())
elif kind == "child" and os.fork():
    os.wait()
else:
    with client.hold(keys="a"):
        block()
"""


@pytest.fixture(scope="module")
def certificates(tmp_path_factory):
    """The files of three certificates, and a CA file that trusts all but the impostor's."""
    names = {"own": "DNS:localhost", "impostor": "DNS:localhost", "similar": SIMILAR_HOSTS}
    files = {name: certificate(tmp_path_factory.mktemp(name), hosts) for name, hosts in names.items()}
    authority = tmp_path_factory.mktemp("trusted") / "ca.pem"
    authority.write_text(files["own"]["TLS_CERT"].read_text() + files["similar"]["TLS_CERT"].read_text())
    return files, authority


def server_context(files):
    context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
    context.load_cert_chain(*files.values())
    return context


@contextmanager
def holding(kind, server, authority):
    """Run a program that holds a key, and exits at the end of its input."""
    command = [sys.executable, "-B", "-c", PROGRAM, kind, f"https://localhost:{server.port}/shop", authority]
    environment = os.environ | {"PYTHONPATH": str(ROOT / "python/src")}
    with subprocess.Popen(command, env=environment, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as program:
        try:
            assert program.stdout.readline() == b"held\n"
            yield program
        finally:
            program.kill()


@pytest.mark.parametrize("kind", ["blocking", "asyncio", "child"])
def test_the_exit_releases_with_the_token_the_prefix_and_the_serial(certificates, kind):
    files, authority = certificates
    scripts = reply(200, BODY, CLOSE), reply(403, b"{}", CLOSE), reply(204, b"")
    with Scripted(*scripts, tls=server_context(files["own"])) as server, holding(kind, server, authority) as program:
        program.stdin.close()
        assert program.wait(PATIENCE) == 0
    path = re.match(rb"PUT (/shop/v1/reservations/[^ ?]+)", server.requests[0])[1]
    assert len(server.requests) >= 3
    assert {request.partition(b" HTTP")[0] for request in server.requests[1:]} == {b"DELETE " + path + b"?serial=7"}
    for request in server.requests:
        assert b"\r\nAuthorization: Bearer secret\r\n" in request
        assert b"\r\nHost: localhost:PORT\r\n" in request


@pytest.mark.parametrize("stranger", ["impostor", "similar"])
@pytest.mark.parametrize("kind", ["blocking", "asyncio"])
def test_the_exit_verifies_the_server(certificates, kind, stranger):
    files, authority = certificates
    context = server_context(files["own"])
    handshakes = []
    context.sni_callback = lambda _socket, name, _context: handshakes.append(name)
    with Scripted(reply(200, BODY, CLOSE), tls=context) as server, holding(kind, server, authority) as program:
        context.load_cert_chain(*files[stranger].values())
        program.stdin.close()
        # The handshakes are the creation's, the first release's, and two in the background.
        eventually(lambda: len(handshakes) >= 4 or program.poll() is not None)
    assert len(handshakes) > 1
    assert [request.split()[0] for request in server.requests] == [b"PUT"]


def test_a_background_worker_lends_no_client_the_trust_of_another(certificates):
    files, authority = certificates
    with Scripted(tls=server_context(files["impostor"])) as server, closing(_cleanup._Pools()) as pools:

        def read(trusted):
            handle = tr.Client(f"localhost:{server.port}", tls=trusted).ref("a")
            run(handle._read(), lambda: pools.of(handle._servers))

        read(files["impostor"]["TLS_CERT"])
        with pytest.raises(tr.TLSError):
            read(authority)


@pytest.mark.parametrize("host", ["localhost", "127.0.0.1"])
@pytest.mark.parametrize("kind", ["blocking", "asyncio"])
def test_a_running_program_rejects_a_similar_host(certificates, kind, host):
    files, authority = certificates
    with Scripted(tls=server_context(files["similar"])) as server, asyncio.Runner() as runner:
        call = Caller(runner if kind == "asyncio" else None)
        with pytest.raises(tr.TLSError):
            call(call.client(f"{host}:{server.port}", tls=authority, retry_for=PATIENCE).get, "a")
        call.close()
    assert server.requests == []


# Both servers share a host, and the first one's connection is idle when the retry needs one.
@pytest.mark.parametrize("kind", ["blocking", "asyncio"])
def test_a_connection_serves_only_its_own_address(kind):
    with Scripted(reply(503)) as first, Scripted() as second, asyncio.Runner() as runner:
        call = Caller(runner if kind == "asyncio" else None)
        call(call.client([first.address, second.address], retry_for=PATIENCE).get, "a")
        call.close()
    assert (len(first.requests), len(second.requests)) == (1, 1)
