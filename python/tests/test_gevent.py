import pytest
from conftest import TOKEN, Node, certificate, dead_address, python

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


PARTLY_PATCHED = """
import sys
from gevent import monkey
monkey.patch_all(**{sys.argv[2]: False})
import gevent, time
import ticketing_reservations as tr

observations = []
client = tr.Client(sys.argv[1], token=sys.argv[3], observer=observations.append)

def buy():
    with client.hold(keys="a", queue=True, claim=30, idle=300, timeout=30) as held:
        return held.token

tokens = {buyer.get() for buyer in [gevent.spawn(buy) for _ in range(20)]}
while sum(each.operation == "delete" for each in observations) < 20:
    time.sleep(0.01)
print(len(tokens))
"""


@pytest.mark.parametrize("unpatched", ["thread", "select", "queue"])
def test_gevent_leaves_a_module_unpatched(node, unpatched):
    """Importing grequests leaves the threads and `select`."""
    assert python(PARTLY_PATCHED, node.address, unpatched, TOKEN) == "20\n"
