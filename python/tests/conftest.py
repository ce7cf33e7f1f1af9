import contextlib
import os
import socket
import subprocess
import sys
import time
from pathlib import Path

import httpx
import pytest

from ticketing_reservations import Client, new_id

ROOT = Path(__file__).parents[2]
PATIENCE = 60
TOKEN = new_id()
ADMIN_TOKEN = new_id()


def free_addresses(count):
    with contextlib.ExitStack() as stack:
        sockets = [stack.enter_context(socket.create_server(("127.0.0.1", 0))) for _ in range(count)]
        return [f"127.0.0.1:{s.getsockname()[1]}" for s in sockets]


def python(program, *arguments):
    environment = os.environ | {"PYTHONPATH": str(ROOT / "python/src"), "TOKEN": TOKEN}
    command = [sys.executable, "-B", "-c", program, *map(str, arguments)]
    return subprocess.check_output(command, env=environment, text=True, timeout=2 * PATIENCE)


def eventually(condition):
    deadline = time.monotonic() + PATIENCE
    while not condition():
        assert time.monotonic() < deadline, "the condition did not come true"
        time.sleep(0.02)


def certificate(directory):
    """Return the daemon's settings for a self-signed certificate."""
    command = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -subj /CN=test"
    command += " -addext subjectAltName=IP:127.0.0.1 -keyout key -out cert"
    subprocess.run(command.split(), cwd=directory, check=True)
    return {"TLS_CERT": directory / "cert", "TLS_KEY": directory / "key"}


class Node:
    def __init__(self, program, **settings):
        bind, self.admin, self.address = free_addresses(3)
        settings.update(BIND=bind, ADMIN_BIND=self.admin, HTTP_BIND=self.address, ADMIN_TOKEN=ADMIN_TOKEN)
        self.process = subprocess.Popen([program], env=settings)

    def __enter__(self):
        deadline = time.monotonic() + PATIENCE
        while self.process.poll() is None and time.monotonic() < deadline:
            with contextlib.suppress(OSError):
                for address in self.admin, self.address:
                    socket.create_connection(address.split(":")).close()
                return self
            time.sleep(0.02)
        self.__exit__()
        pytest.fail("the daemon did not start")

    def __exit__(self, *_):
        self.process.kill()
        self.process.wait()

    def semaphore(self, method, path, **body):
        url, headers = f"http://{self.admin}/semaphores/{path}", {"Authorization": f"Bearer {ADMIN_TOKEN}"}
        httpx.request(method, url, json=body, headers=headers, timeout=PATIENCE, trust_env=False).raise_for_status()


@pytest.fixture(scope="session")
def program(tmp_path_factory):
    if built := os.environ.get("TICKETINGD"):
        return built
    path = tmp_path_factory.mktemp("bin") / "ticketingd"
    subprocess.run(["go", "build", "-o", path, "./cmd/ticketingd"], cwd=ROOT, check=True)
    return path


@pytest.fixture
def node(program):
    with Node(program, CLIENT_TOKENS=TOKEN) as node:
        yield node


@pytest.fixture
def client(node):
    with Client(node.address, token=TOKEN) as client:
        yield client
