"""The benchmark's shop in Python: a process per buyer, like gunicorn's sync workers. ../job/job.go defines its JSON.

It sells from the hot row, with or without a permit.

Usage: buyer_process.py POSTGRESQL MARIADB
"""

# mypy: disable-error-code="import-not-found, import-untyped"

import json
import multiprocessing
import sys
import time
from contextlib import nullcontext
from dataclasses import dataclass
from multiprocessing.connection import Connection
from typing import Any

import psycopg
import pymysql
from ticketing_reservations import Client

SEMAPHORE = "stock-0"
PERMIT_LEASE_SECONDS = 5  # as in the recipes


@dataclass(frozen=True)
class Job:
    """One turn. `start` is on the monotonic clock, which all processes share."""

    database: str
    lock: str
    sale: str
    permits: int
    pool: int
    arrival: float
    probe: bool
    ticketing: str
    connect: bool
    show: str
    buyers: int
    seats: int
    seconds: float
    start: float

    def now(self) -> float:
        """Return the seconds since the start."""
        return time.monotonic() - self.start


class Buyer:
    """The connections of one process."""

    def __init__(self, postgresql: str, mariadb: str) -> None:
        host, port = mariadb.split(":")
        self.databases = {
            "postgresql": psycopg.connect(f"postgresql://postgres@{postgresql}/postgres?sslmode=disable"),
            "mariadb": pymysql.connect(host=host, port=int(port), user="root", database="shop"),
        }
        self.ticketing: Client | None = None

    def connect(self, job: Job) -> None:
        """Open a connection to the nodes of the next turn."""
        self.ticketing = Client(job.ticketing)
        self.ticketing.semaphore(SEMAPHORE)

    def buy(self, job: Job) -> list[dict[str, float]]:
        """Order until the time is over or the stock is gone."""
        orders: list[dict[str, float]] = []
        with self.ticketing or nullcontext():
            while not orders or job.now() < job.seconds:
                order = self._order(job)
                if order is None:
                    break
                orders.append(order)
        self.ticketing = None
        return orders

    def _order(self, job: Job) -> dict[str, float] | None:
        database = self.databases[job.database]
        times = {"asked": job.now()}
        with self.ticketing.hold(semaphore=SEMAPHORE, lease=PERMIT_LEASE_SECONDS) if self.ticketing else nullcontext():
            times["begun"] = job.now()
            sold = sell(database, job.sale)
            database.commit()
            times["committed"] = job.now()
        times["released"] = job.now()
        return times if sold else None


def sell(database: Any, sale: str) -> bool:
    """Read the stock and then write it, which loses updates unless the read locks the row."""
    clause = "FOR UPDATE" if sale == "locking" else ""
    with database.cursor() as cursor:
        cursor.execute(f"SELECT units FROM stock WHERE id = 0 {clause}")
        (left,) = cursor.fetchone()
        if left == 0:
            return False
        cursor.execute("UPDATE stock SET units = %s WHERE id = 0", [left - 1])
        cursor.execute("INSERT INTO orders (item) VALUES (0)")
    return True


def work(pipe: Connection, addresses: list[str]) -> None:
    """Run one buyer's part of each job, until the shop exits."""
    buyer = Buyer(*addresses)
    while True:
        job = pipe.recv()
        if job.connect:
            buyer.connect(job)
            pipe.send([])
        else:
            pipe.send(buyer.buy(job))


def hire() -> Connection:
    """Start a buyer's process."""
    ours, theirs = multiprocessing.Pipe()
    multiprocessing.get_context("fork").Process(target=work, args=(theirs, sys.argv[1:]), daemon=True).start()
    theirs.close()
    return ours


def serve() -> None:
    """Run jobs until standard input ends."""
    pipes: list[Connection] = []
    for line in sys.stdin:
        job = Job(**json.loads(line), start=time.monotonic())
        while len(pipes) < job.buyers:
            pipes.append(hire())
        busy = pipes[: job.buyers]
        for pipe in busy:
            pipe.send(job)
        orders = [order for pipe in busy for order in pipe.recv()]
        print(json.dumps({"orders": orders}), flush=True)


serve()
