import atexit
import contextlib
import http.client
import json
import os
import re
import socket
import subprocess
import sys
import tempfile
import time
from pathlib import Path

import pytest

from ticketing_reservations import Client, _fallback, fence, new_id
from ticketing_reservations._outage_log import OutageLog

ROOT = Path(__file__).parents[2]
PATIENCE = 60
TOKEN = new_id()
ADMIN_TOKEN = new_id()

# Neither the client nor the programs may take a setting from the caller's shell.
for name in (ROOT / "internal/testkit/testenv/variables.txt").read_text().split():
    for spelling in name, f"TICKETING_{name}":
        os.environ.pop(spelling, None)
        os.environ.pop(spelling.lower(), None)


def dead_address(port=0):
    """Return an address that refuses connections. No other program can take it until the tests end."""
    placeholder = socket.socket()
    atexit.register(placeholder.close)
    placeholder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    placeholder.bind(("127.0.0.1", port))
    return f"127.0.0.1:{placeholder.getsockname()[1]}"


def python(program, *arguments):
    environment = os.environ | {"PYTHONPATH": str(ROOT / "python/src"), "TOKEN": TOKEN}
    command = [sys.executable, "-B", "-c", program, *map(str, arguments)]
    return subprocess.check_output(command, env=environment, text=True, timeout=2 * PATIENCE)


def eventually(condition):
    deadline = time.monotonic() + PATIENCE
    while not condition():
        assert time.monotonic() < deadline, "the condition did not come true"
        time.sleep(0.02)


def certificate(directory, names="IP:127.0.0.1"):
    """Return the daemon's settings for a self-signed certificate."""
    command = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -subj /CN=test"
    command += f" -addext subjectAltName={names} -keyout key -out cert"
    subprocess.run(command.split(), cwd=directory, check=True)
    return {"TLS_CERT": directory / "cert", "TLS_KEY": directory / "key"}


def private_ca(directory, days=1):
    """Create a CA as `openssl req -x509` does by default, without keyUsage. Return its file and a node's settings."""
    directory.mkdir()
    (directory / "names").write_text("subjectAltName=IP:127.0.0.1")
    key = "-newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes"
    for command in (
        f"req -x509 {key} -subj /CN=ca -keyout ca.key -out ca.pem",
        f"req {key} -subj /CN=node -keyout key -out request",
        f"x509 -req -in request -CA ca.pem -CAkey ca.key -days {days} -extfile names -out cert",
    ):
        subprocess.run(["openssl", *command.split()], cwd=directory, check=True)
    return directory / "ca.pem", {"TLS_CERT": directory / "cert", "TLS_KEY": directory / "key"}


class Node:
    def __init__(self, program, **settings):
        settings.update(BIND="off", ADMIN_BIND="127.0.0.1:0", HTTP_BIND="127.0.0.1:0")
        settings.update(ADMIN_TOKEN=ADMIN_TOKEN, LOG_FORMAT="json")
        self.address = None
        self._log = tempfile.NamedTemporaryFile()  # noqa: SIM115 (closed by __exit__)
        self.process = subprocess.Popen([program], env=settings, stdout=self._log, stderr=self._log)

    def __enter__(self):
        deadline = time.monotonic() + PATIENCE
        while self.process.poll() is None and time.monotonic() < deadline:
            self.admin, self.address = self._logged("admin"), self._logged("http")
            if self.admin and self.address:
                return self
            time.sleep(0.02)
        self.__exit__()
        pytest.fail("the daemon did not start")

    def __exit__(self, *_):
        self.process.kill()
        self.process.wait()
        if self.address:  # releases go on in the background, and must not reach another test's server
            with contextlib.suppress(OSError):
                dead_address(int(self.address.split(":")[1]))
        with self._log:
            print(Path(self._log.name).read_text())

    def _logged(self, field):
        found = re.search(f'"{field}":"(127[^"]+)"', Path(self._log.name).read_text())
        return found and found[1]

    def semaphore(self, method, path, **body):
        headers = {"Authorization": f"Bearer {ADMIN_TOKEN}", "Content-Type": "application/json"}
        with contextlib.closing(http.client.HTTPConnection(self.admin, timeout=PATIENCE)) as admin:
            admin.request(method, f"/semaphores/{path}", json.dumps(body), headers)
            response = admin.getresponse()
            assert 200 <= response.status < 300, response.read()


@pytest.fixture(scope="session")
def program(tmp_path_factory):
    if built := os.environ.get("TICKETINGD"):
        return built
    path = tmp_path_factory.mktemp("bin") / "ticketingd"
    subprocess.run(["go", "build", "-buildvcs=false", "-o", path, "./cmd/ticketingd"], cwd=ROOT, check=True)
    return path


@pytest.fixture
def node(program):
    with Node(program, CLIENT_TOKENS=TOKEN) as node:
        yield node


@pytest.fixture
def client(node):
    with Client(node.address, token=TOKEN) as client:
        yield client


@pytest.fixture(autouse=True)
def own_outage_logs():
    """A client's releases go on after its test and its server have ended. Later tests must not see it log that."""
    logs = []

    def create(*arguments):
        logs.append(OutageLog(*arguments))
        return logs[-1]

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr("ticketing_reservations._transport.OutageLog", create)
        yield
    for log in logs:
        log.leave = lambda *_: None


@pytest.fixture
def patient(monkeypatch):
    """A busy machine must not make a dial overdue."""
    monkeypatch.setattr(_fallback, "PATIENCE_SECONDS", PATIENCE)
    monkeypatch.setattr(_fallback, "PATIENCE_SHARE", 1)
    monkeypatch.setattr(_fallback, "UPGRADE_SECONDS", PATIENCE)


@pytest.fixture
def warnings(caplog, monkeypatch):
    """Returns a function that lists the fence's warnings about objects from before it."""
    monkeypatch.setattr("ticketing_reservations.fence._outdated._warned", {})
    return lambda: [message for message in caplog.messages if "loaded before the fence" in message]


@pytest.fixture(params=["error", "warn"])
def mode(request):
    """Runs a test with and without the error for a lost update."""
    fence.set_outdated(request.param)
    yield request.param
    fence.set_outdated(None)
