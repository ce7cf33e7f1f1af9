"""Acquires and releases uncontended keys with `hold` or with redis-py's `Lock`, as main.go orders."""

import asyncio
import sys
import time
from collections.abc import Callable
from contextlib import AbstractAsyncContextManager, AbstractContextManager

import redis  # type: ignore[import-not-found, unused-ignore]
import ticketing_reservations as tr

LEASE_SECONDS = 30


def on_one_thread(lock: Callable[[str], AbstractContextManager[object]], key: str, until: float) -> int:
    """Return the number of pairs."""
    pairs = 0
    while time.monotonic() < until:
        with lock(key):
            pairs += 1
    return pairs


async def on_tasks(lock: Callable[[str], AbstractAsyncContextManager[object]], tasks: int, until: float) -> int:
    """Return the number of pairs of all tasks, each of which has its own key."""

    async def work(key: str) -> int:
        pairs = 0
        while time.monotonic() < until:
            async with lock(key):
                pairs += 1
        return pairs

    return sum(await asyncio.gather(*(work(f"seat-{task}") for task in range(tasks))))


def main(ticketing_address: str, redis_address: str) -> None:
    """Answer orders until the end of the input."""
    host, port = redis_address.split(":")
    client = tr.Client(ticketing_address)
    async_client = tr.AsyncClient(ticketing_address)
    peer = redis.Redis(host=host, port=int(port))
    async_peer = redis.asyncio.Redis(host=host, port=int(port))
    locks: dict[str, Callable[[str], AbstractContextManager[object]]] = {
        "ticketing": lambda key: client.hold(keys=key, queue=True, lease=LEASE_SECONDS),
        "redis": lambda key: peer.lock(key, timeout=LEASE_SECONDS),
    }
    async_locks: dict[str, Callable[[str], AbstractAsyncContextManager[object]]] = {
        "ticketing": lambda key: async_client.hold(keys=key, queue=True, lease=LEASE_SECONDS),
        "redis": lambda key: async_peer.lock(key, timeout=LEASE_SECONDS),
    }
    with asyncio.Runner() as runner:
        for order in sys.stdin:
            side, callers, seconds = order.split()
            started = time.monotonic()
            cpu = time.process_time()
            until = started + float(seconds)
            if callers == "1":
                pairs = on_one_thread(locks[side], "seat", until)
            else:
                pairs = runner.run(on_tasks(async_locks[side], int(callers), until))
            print(pairs, time.monotonic() - started, time.process_time() - cpu, flush=True)
        runner.run(async_client.aclose())
        runner.run(async_peer.aclose())


main(*sys.argv[1:])
