"""A canceled connect closes its own descriptors, once. scripts/test-python pins a uvloop that can close them twice."""

import asyncio
import contextlib
import gc
import itertools
import os
import socket
import ssl
import sys
from pathlib import Path

import anyio
import pytest
import uvloop
from conftest import PATIENCE, certificate, python
from scripted import reply

import ticketing_reservations as tr

LOOPS = {"asyncio": asyncio.new_event_loop, "uvloop": uvloop.new_event_loop}


@pytest.mark.parametrize("loop", LOOPS)
@pytest.mark.parametrize("secure", [False, True], ids=["plain", "tls"])
def test_cancellation_at_each_step(tmp_path, loop, secure):
    """The steps run in a process of their own, because libuv aborts if it loses a descriptor."""
    settings = certificate(tmp_path, "IP:127.0.0.1,DNS:localhost") if secure else {}
    child = f"import sys; sys.path.append({str(Path(__file__).parent)!r}); import test_connect; test_connect.main()"
    assert python(child, loop, *settings.values()) == "[]\n"


def main():
    loop, *pem = sys.argv[1:]
    gc.freeze()
    gc.disable()  # it would close a descriptor that has leaked
    tr._sockets.NEXT_ADDRESS_SECONDS = 0  # so that the race between addresses has losers
    with asyncio.Runner(loop_factory=LOOPS[loop]) as runner:
        print(runner.run(cancel_in_each_way(pem)))


class Responder(asyncio.Protocol):
    """Runs on the client's loop, so that the machine's load does not change the number of turns."""

    def connection_made(self, transport):
        self.transport = transport

    def data_received(self, _data):
        self.transport.write(reply(200, b'{"keys": {}}'))


async def cancel_in_each_way(pem):
    """Return the errors that reached no caller."""
    loop = asyncio.get_running_loop()
    errors = []
    sys.unraisablehook = errors.append
    loop.set_exception_handler(lambda _, context: errors.append(context))
    context = None
    if pem:
        context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
        context.load_cert_chain(*pem)
    server = await loop.create_server(Responder, "127.0.0.1", 0, ssl=context)
    _, port = server.sockets[0].getsockname()

    async def resolve(*_, **__):
        return socket.getaddrinfo("127.0.0.1", port, type=socket.SOCK_STREAM) * 3

    loop.getaddrinfo = resolve
    for host in "127.0.0.1", "localhost":
        client = tr.AsyncClient(f"{host}:{port}", tls=pem[0] if pem else False)
        for how in "task", "all tasks", "scope":
            await cancel_at_each_step(client, port, how)
    return errors


async def cancel_at_each_step(client, port, how):
    await client.lookup("a")
    (connection,) = client._pool()._idle.connections
    assert connection._transport.get_extra_info("socket").getsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY)
    await client.aclose()
    for turns in itertools.count():
        task, finished = await cancel_after(client, how, turns)
        await client.aclose()
        async with asyncio.timeout(PATIENCE):
            while client_sockets(port):  # noqa: ASYNC110 (no event reports this)
                await asyncio.sleep(0.001)
        files = [os.open(os.devnull, os.O_WRONLY) for _ in range(8)]
        del task
        await asyncio.sleep(0)
        gc.collect()
        for file in files:
            os.write(file, b"an order")
            os.close(file)
        if finished:
            return


async def cancel_after(client, how, turns):
    """Return the ended task, and whether it had finished before the cancellation."""
    scope = anyio.CancelScope()

    async def call():
        with scope:
            await client.lookup("a")

    task = asyncio.create_task(call())
    for _ in range(turns):
        await asyncio.sleep(0)
    finished = task.done()
    targets = {"task": [task], "all tasks": asyncio.all_tasks() - {asyncio.current_task()}, "scope": [scope]}
    for target in targets[how]:
        target.cancel()
    await asyncio.wait([task])
    if not task.cancelled():
        task.result()
    return task, finished


def client_sockets(server_port):
    found = []
    for name in os.listdir("/dev/fd"):
        with contextlib.suppress(OSError):
            each = socket.socket(fileno=int(name))
            if each.family == socket.AF_INET and each.getsockname()[1] != server_port:
                found.append(each.fileno())
            each.detach()
    return found
