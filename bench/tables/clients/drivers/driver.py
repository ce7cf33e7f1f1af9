"""The Python driver of bench/tables/clients. ../turn/turn.go describes its input and output."""

import asyncio
import logging
import os
import sys
import time
import uuid
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import AbstractAsyncContextManager, AbstractContextManager
from functools import cache

import redis.asyncio  # type: ignore[import-not-found, unused-ignore]
import ticketing_reservations as tr

LEASE_SECONDS = 30
WORK_SECONDS = 0.001
PAUSE_SECONDS = 0.002
SEMAPHORE = "checkout"
CART = [f"cart-{i}" for i in range(4)]
ROW_SEATS = 40
CANDIDATES = [f"map-{i}" for i in range(12 * ROW_SEATS)] + [f"pick-{i}" for i in range(13 * ROW_SEATS)]
ROWS = [CANDIDATES[i : i + ROW_SEATS] for i in range(0, len(CANDIDATES), ROW_SEATS)]
TOKEN = os.environ["TICKETING_CLIENT_TOKEN"]

AsyncLock = Callable[[str], AbstractAsyncContextManager[object]]


def check(holds: object, failure: str) -> None:
    """Fail the benchmark unless a condition holds."""
    if not holds:
        raise RuntimeError(failure)


class OverHttp:
    """Our client."""

    def __init__(self, address: str) -> None:
        self.client = tr.Client(address, token=TOKEN)

    def lock(self, key: str) -> AbstractContextManager[object]:
        """Hold a key during a block."""
        return self.client.hold(keys=key, queue=True, lease=LEASE_SECONDS)

    def cart(self) -> None:
        """Take and release a cart."""
        self.client.reserve(keys=CART, lease=LEASE_SECONDS).end()

    def permit(self) -> None:
        """Take and return a permit."""
        with self.client.hold(semaphore=SEMAPHORE, lease=LEASE_SECONDS, raise_if_lost=True):
            pass

    def pick(self) -> None:
        """Pick and release a cart."""
        self.client.create(uuid.uuid4().hex, pick=len(CART), from_=ROWS, lease=LEASE_SECONDS).end()

    def seat_map(self, seats: list[str]) -> Callable[[], int]:
        """Return a function that counts the free seats."""
        hall = self.client.seat_map(seats)
        return lambda: hall.states().count("f")


class OnRedis:
    """The same operations with redis-py."""

    def __init__(self, address: str) -> None:
        self.client = redis.Redis.from_url(f"redis://{address}", password=TOKEN)

    def lock(self, key: str) -> AbstractContextManager[object]:
        """Hold a key during a block."""
        lock: AbstractContextManager[object] = self.client.lock(key, timeout=LEASE_SECONDS)
        return lock

    def cart(self) -> None:
        """Take and release a cart."""
        self._evaluate(["TAKE_CART", "RELEASE_CART"], CART)

    def permit(self) -> None:
        """Take and return a permit."""
        self._evaluate(["TAKE_PERMIT", "RELEASE_PERMIT"], [SEMAPHORE])

    def pick(self) -> None:
        """Pick and release a cart."""
        owner = uuid.uuid4().hex
        first = self.client.evalsha(os.environ["PICK"], len(CANDIDATES), *CANDIDATES, owner) - 1
        self.client.evalsha(os.environ["RELEASE_CART"], len(CART), *CANDIDATES[first : first + len(CART)], owner)

    def seat_map(self, seats: list[str]) -> Callable[[], int]:
        """Return a function that counts the free seats."""
        return lambda: list(self.client.mget(seats)).count(None)

    def _evaluate(self, scripts: list[str], keys: list[str]) -> None:
        owner = uuid.uuid4().hex
        for script in scripts:
            check(self.client.evalsha(os.environ[script], len(keys), *keys, owner), f"{script} has refused")


@cache
def connect(library: str, address: str) -> OverHttp | OnRedis:
    """Return the client that all threads share."""
    return OverHttp(address) if library == "http" else OnRedis(address)


@cache
def map_reader(client: OverHttp | OnRedis, operation: str) -> Callable[[str], None]:
    """Return the operation that reads and checks one seat map."""
    seats = int(operation.removeprefix("map-"))
    count_free = client.seat_map([f"map-{i}" for i in range(seats)])
    return lambda _: check(count_free() == seats // 2, "the seat map is wrong")


@cache
def connect_async(library: str, address: str) -> AsyncLock:
    """Return the lock of the client that all tasks share."""
    if library == "redis-asyncio":
        client = redis.asyncio.Redis.from_url(f"redis://{address}", password=TOKEN)
        return lambda key: client.lock(key, timeout=LEASE_SECONDS)
    ours = tr.AsyncClient(address, token=TOKEN)
    return lambda key: ours.hold(keys=key, queue=True, lease=LEASE_SECONDS)


def on_threads(client: OverHttp | OnRedis, operation: str, callers: int, until: float) -> list[float]:
    """Return the tally of a turn in which each caller is a thread."""
    instants: list[float] = []

    def hold(key: str) -> None:
        with client.lock(key):
            pass

    def hot(_key: str) -> None:
        called = time.monotonic()
        with client.lock("hot"):
            granted = time.monotonic()
            time.sleep(WORK_SECONDS)
            instants.extend([called, granted, time.monotonic()])
        time.sleep(PAUSE_SECONDS)

    operations: dict[str, Callable[[str], None]] = {
        "hold": hold,
        "hot": hot,
        "cart": lambda _: client.cart(),
        "permit": lambda _: client.permit(),
        "pick": lambda _: client.pick(),
    }
    operate = operations.get(operation) or map_reader(client, operation)

    def repeat(caller: int) -> int:
        count = 0
        while count == 0 or time.monotonic() < until:
            operate(f"seat-{caller}")
            count += 1
        return count

    with ThreadPoolExecutor(callers) as threads:
        count = sum(threads.map(repeat, range(callers)))
    return [count, *instants]


async def on_tasks(library: str, address: str, operation: str, callers: int, until: float) -> list[float]:
    """Return the tally of a turn in which each caller is a task."""
    lock = connect_async(library, address)
    instants: list[float] = []

    async def hold(key: str) -> None:
        async with lock(key):
            pass

    async def hot(_key: str) -> None:
        called = time.monotonic()
        async with lock("hot"):
            granted = time.monotonic()
            await asyncio.sleep(WORK_SECONDS)
            instants.extend([called, granted, time.monotonic()])
        await asyncio.sleep(PAUSE_SECONDS)

    operate = {"hold": hold, "hot": hot}[operation]

    async def repeat(caller: int) -> int:
        count = 0
        while count == 0 or time.monotonic() < until:
            await operate(f"seat-{caller}")
            count += 1
        return count

    counts = await asyncio.gather(*map(repeat, range(callers)))
    return [sum(counts), *instants]


class ExitAtWarning(logging.StreamHandler):  # type: ignore[type-arg]
    """Ends the driver when a release fails, which our client only logs."""

    def emit(self, record: logging.LogRecord) -> None:
        """Print the record, and exit from any thread."""
        super().emit(record)
        os._exit(1)


def main(library: str) -> None:
    """Answer orders until the end of the input."""
    logging.getLogger("ticketing_reservations").addHandler(ExitAtWarning())
    with asyncio.Runner() as runner:
        for order in sys.stdin:
            operation, callers, seconds, address = order.split()
            until = time.monotonic() + float(seconds)
            if library in ("http", "redis"):
                tally = on_threads(connect(library, address), operation, int(callers), until)
            else:
                tally = runner.run(on_tasks(library, address, operation, int(callers), until))
            print(*tally, flush=True)


main(sys.argv[1])
