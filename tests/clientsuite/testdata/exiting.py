"""The Python program of TestExits. Its argument is the kind of client: sync or asyncio."""

import asyncio
import contextlib
import os
import select
import signal
import sys
import threading
import time

import ticketing_reservations as tr

WORK = os.environ["WORK"]
DEPTH = int(os.environ["DEPTH"])
IS_SYNC = sys.argv[1] == "sync"
TERMS = {"lease": 200, "queue": True, "timeout": 2 if WORK == "busy" else 60}
TRUST = os.environ.get("CA_FILE") or False
leave = threading.Event()
clients = [
    (tr.Client if IS_SYNC else tr.AsyncClient)(
        os.environ["TICKETING_URL"], token=os.environ["TICKETING_CLIENT_TOKEN"], tls=TRUST
    )
    for _ in range(int(os.environ["CLIENTS"]))
]


def say(line):
    os.write(1, f"{line}\n".encode())


@contextlib.contextmanager
def recorded(key):
    say(f"inside {key}")
    try:
        yield
    finally:
        say(f"left {key}")


def hold_sync(name, block, depth=0):
    if depth == DEPTH:
        say("working")
        while not block():
            time.sleep(0.02)
        return
    with clients[depth % len(clients)].hold(keys=f"{name}-{depth}", **TERMS), recorded(f"{name}-{depth}"):
        hold_sync(name, block, depth + 1)


async def hold_async(name, block, depth=0):
    if depth == DEPTH:
        say("working")
        while not block():
            await asyncio.sleep(0.02)
        return
    async with clients[depth % len(clients)].hold(keys=f"{name}-{depth}", **TERMS):
        with recorded(f"{name}-{depth}"):
            await hold_async(name, block, depth + 1)


def hold(name, block):
    """Call the block under the keys until it returns True."""
    if IS_SYNC:
        hold_sync(name, block)
    else:
        asyncio.run(hold_async(name, block))


def work():
    if WORK == "slow" and not threading.main_thread().is_alive():
        time.sleep(float(os.environ["SLOW_SECONDS"]))
        return True
    if WORK == "failing" and leave.is_set():
        raise EOFError
    return leave.is_set()


def work_once():
    try:
        hold("seat", work)
    except EOFError:
        say("failed")


def keep_busy(name):
    while True:
        try:
            hold(name, lambda: time.sleep(0.02) or True)
        except tr.TicketingError:
            time.sleep(0.02)


def read_command():
    """Poll, because a signal that arrives just before a blocking read does not interrupt it."""
    while not select.select([0], [], [], 0.05)[0]:
        pass
    return os.read(0, 100)


def obey():
    while read_command() == b"leave\n":
        leave.set()


signal.signal(signal.SIGTERM, lambda *_: sys.exit())
if os.environ["HOLDER"] == "main":
    reader = threading.Thread(target=obey, daemon=True)
    reader.start()
    hold("seat", lambda: not reader.is_alive() and sys.exit())
elif WORK == "busy":
    for each in "ab":
        threading.Thread(target=keep_busy, args=[each], daemon=True).start()
else:
    threading.Thread(target=work_once, daemon=WORK != "slow").start()
obey()
