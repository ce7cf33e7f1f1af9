import pytest
from conftest import Node, certificate, dead_address, python

PRELOADED = """
import sys
import ticketing_reservations as tr

client = tr.Client(sys.argv[1], tls=sys.argv[2])
blocker = client.create("blocker", keys="a", lease=600)

from gevent import monkey
monkey.patch_all()  # as a worker of gunicorn --preload does, after the application was imported
import gevent, time

tr._sync_link.MAX_PRIVATE_STREAMS = int(sys.argv[4])

sleep, pauses = time.sleep, []
time.sleep = lambda seconds: (pauses.append(seconds), sleep(seconds))

waiter = client.create("waiter", keys="a", queue=True)
polls = []
waiting = gevent.spawn(waiter.wait, 20, progress=polls.append)
while not polls:
    gevent.sleep(0.01)
blocker.end()  # runs only if the waiter's long poll yields
waiting.get()
try:
    tr.Client(sys.argv[3], retry_for=0.3).get("a")
except tr.IndeterminateError:
    print(waiter.status.state, bool(pauses))
"""


@pytest.mark.parametrize("private_streams", [0, 8])
def test_gevent_patches_after_the_client_was_used(program, tmp_path, private_streams):
    settings = certificate(tmp_path)
    with Node(program, **settings) as node:
        output = python(PRELOADED, node.address, settings["TLS_CERT"], dead_address(), private_streams)
    assert output == "held True\n"
