"""H18: a release that was left to the background delays the creation of its own ID, and of no other."""

import threading
from collections.abc import Iterator
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import pytest
from scripted import BODY, reply

import ticketing_reservations as tr

ID = "pending-12"
SIMILAR_IDS = ["pending-1", "pending-123", "ending-12", "xpending-12", "Pending-12", "pending.12"]


@pytest.fixture
def client() -> Iterator[tr.Client]:
    """A client whose creations are granted. A proxy's 403 leaves its releases pending until the test has ended."""
    ended = threading.Event()

    class Handler(BaseHTTPRequestHandler):
        def do_PUT(self) -> None:
            self.rfile.read(int(self.headers["Content-Length"]))
            self.wfile.write(reply(201, BODY, b"Connection: close"))

        def do_DELETE(self) -> None:
            self.wfile.write(reply(204 if ended.is_set() else 403, b"", b"Connection: close", kind=b"text/html"))

    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, args=[0.01], daemon=True).start()  # until the shutdown
        with tr.Client(f"127.0.0.1:{server.server_port}") as made:
            yield made
            ended.set()
        server.shutdown()


def test_a_pending_release_delays_only_its_own_id(client: tr.Client) -> None:
    with client.create(ID, keys="a").hold():
        pass
    with pytest.raises(tr.TicketingError) as refusal:
        client.create(ID, keys="a")
    assert refusal.value.status == 403
    for id in SIMILAR_IDS:
        assert client.create(id, keys="a").status.state == "held", id
