"""The shop under gunicorn with a pool of 6, its database and its Ticketing node."""

import atexit
import json
import multiprocessing
import os
import re
import runpy
import secrets
import shutil
import signal
import socket
import sqlite3
import subprocess
import sys
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager, suppress
from pathlib import Path
from urllib.parse import urlsplit
from uuid import UUID

import psycopg
import pymysql
from buyer import Buyer
from django.core import signing
from ticketing_reservations import Admin, Client, TicketingError

TESTS = Path(__file__).resolve().parent
PROJECT = TESTS.parent
ROOT = PROJECT.parents[1]
LONG = bool(os.environ.get("LONG"))

PATIENCE_SECONDS = 60
POOL_SIZE = 6
PERMITS = 4  # fewer than the pool has connections
CHECKOUTS = 32  # that HAProxy passes on at a time
SEATS = [f"gala-A{number}" for number in range(300 if LONG else 40)]
SEAT_CENTS = 6000
TIER_CENTS = {"gala-balcony": 2000, "gala-floor": 3000}
SESSION_SALT = "django.contrib.sessions.backends.signed_cookies"

BUSY = "503 The shop is busy. Reload this page to try again; you will not pay twice."
TOO_MANY = "503 Too many buyers are ahead of you. Reload this page in 1 s to try again."
CART_GONE = "409 Your cart has expired or changed. Choose your seats again."
RETRY = "retrying after a deadlock"  # in the log

# Each run of the settle command is a process of its own, forked from one that has imported the libraries.
LIBRARIES = "django.core.management django.core.wsgi django.db.models django.shortcuts psycopg pymysql sqlalchemy"
forks = multiprocessing.get_context("forkserver")
forks.set_forkserver_preload([*LIBRARIES.split(), "ticketing_reservations"])


def free_address():
    """The placeholder does not listen. It lets a server bind the port, and keeps it from others during a restart."""
    placeholder = socket.socket()
    atexit.register(placeholder.close)
    placeholder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    placeholder.bind(("127.0.0.1", 0))
    return f"127.0.0.1:{placeholder.getsockname()[1]}"


def is_listening(address):
    host, port = address.split(":")
    with socket.socket() as probe:
        return probe.connect_ex((host, int(port))) == 0


def eventually(what, condition, seconds=PATIENCE_SECONDS):
    deadline = time.monotonic() + seconds
    while not condition():
        assert time.monotonic() < deadline, f"waited in vain until {what}"
        time.sleep(0.05)


def kill(process):
    """End a process that leads its own session, and its children."""
    if process.returncode is None:
        os.killpg(process.pid, signal.SIGKILL)
        process.wait()


class Database:
    def __init__(self, url):
        self.url = url
        self.is_postgresql = url.startswith("postgresql")

    def connect(self):
        if self.is_postgresql:
            return psycopg.connect(self.url)
        url = urlsplit(self.url)
        return pymysql.connect(host=url.hostname, port=url.port, user=url.username, database=url.path[1:])

    def run(self, *statements):
        """Commit the statements, and return the rows of the last."""
        with closing(self.connect()) as connection:
            if self.is_postgresql:
                connection.autocommit = True  # for CREATE DATABASE
            cursor = connection.cursor()
            for statement in statements:
                cursor.execute(statement)
            rows = list(cursor.fetchall()) if cursor.description else []
            connection.commit()
        return rows

    def create(self, name):
        """Return another, empty database on the same server."""
        self.run(f"CREATE DATABASE {name}")
        return Database(f"{self.url.rpartition('/')[0]}/{name}")

    def lock_waits(self):
        query = "SHOW GLOBAL STATUS LIKE 'Innodb_row_lock_current_waits'"
        if self.is_postgresql:
            query = "SELECT count(*) FROM pg_locks WHERE NOT granted"
        return int(self.run(query)[0][-1])


class Trap:
    """Acts at the step of one request or command that matches `at`, after `skip` earlier matches.

    It can "kill" the process, "fail once", "fail" later matches too, "pause" until it is released, or "freeze", which
    is a pause that leaves an open transaction idle.
    """

    def __init__(self, shop, do, at, skip):
        self.shop = shop
        self.file = shop.directory / f"trap-{secrets.token_hex()}"
        self.plan = {"do": do, "at": at, "skip": skip, "file": str(self.file)}
        self.is_released = False

    def encode(self):
        return json.dumps(None if self.is_released else self.plan)

    def is_reached(self):
        return self.file.exists()

    def wait(self):
        self.shop.wait_until(f"a request is {self.plan['at']}", self.is_reached)

    def release(self):
        self.is_released = True
        self.file.unlink(missing_ok=True)


class Shop:
    """Runs the project in `source` on a migrated database. Call `reset` before each test."""

    def __init__(self, database, directory, source=PROJECT, patience=PATIENCE_SECONDS, **variables):
        self.database = database
        self.directory = directory
        self.source = source
        self.patience = patience
        self.address = free_address()
        self.environment = environment_for(database, directory, source) | variables
        self.environment["MOCK_WEBHOOK"] = f"http://{self.address}/webhook"
        self.ticketing = Client(self.environment["HTTP_BIND"])
        self.admin = Admin(self.environment["ADMIN_BIND"], token=self.environment["ADMIN_TOKEN"], retry_for=0)
        self.threads = ThreadPoolExecutor(64)
        self.log = directory / "log"
        self.node = None
        self.buyers = []
        options = ["--bind", self.address, "--threads", "64", "--preload", "--no-control-socket"]
        self.server = self.spawn(sys.executable, "-m", "gunicorn", "traced", *options)

    def close(self):
        kill(self.server)
        self.stop_node()
        self.finish_requests()

    def finish_requests(self):
        """Keep the requests of a failed test out of the next one."""
        for trap in self.directory.glob("trap-*"):
            trap.unlink()
        self.threads.shutdown()
        self.threads = ThreadPoolExecutor(64)

    @contextmanager
    def running(self, address, *command):
        """Run a proxy that listens on this address."""
        process = self.spawn(*command)
        try:
            eventually(f"{command[0]} listens", lambda: process.poll() is not None or is_listening(address))
            assert process.poll() is None, self.log.read_text()
            yield
        finally:
            kill(process)

    def spawn(self, *command):
        with self.log.open("a") as log:
            streams = {"stdin": subprocess.DEVNULL, "stdout": log, "stderr": log}
            return subprocess.Popen(command, cwd=self.directory, env=self.environment, start_new_session=True, **streams)

    def reset(self):
        self.finish_requests()
        self.stop_node()
        self.log.write_text("")
        shutil.rmtree(self.directory / "ticketing", ignore_errors=True)
        (self.directory / "payments").unlink(missing_ok=True)
        self.buyers = []
        tables = "shop_line", "shop_ticket", "shop_order", "ticketing_fence", "deliveries"
        self.database.run(
            *(f"DELETE FROM {table}" for table in tables),
            *(f"UPDATE shop_tier SET cents = {cents} WHERE name = '{tier}'" for tier, cents in TIER_CENTS.items()),
        )
        self.set_rows(A=range(len(SEATS)))
        self.set_stock(1000)
        self.start_node()
        self.admin.set_semaphore("standing", capacity=PERMITS)
        eventually("gunicorn listens", lambda: is_listening(self.address))

    def set_rows(self, **rows):
        """Replace the seats. Each argument has the numbers of one row, and the first is the best."""
        values = [
            f"('gala-{row}{number}', {SEAT_CENTS}, {index}, {number})"
            for index, (row, numbers) in enumerate(rows.items())
            for number in numbers
        ]
        insert = f"INSERT INTO shop_seat (name, cents, row_index, number) VALUES {', '.join(values)}"
        self.database.run("DELETE FROM shop_seat", insert)

    def states(self, *seats):
        return self.ticketing.seat_map(seats).states()

    def retirements(self):
        return self.log.read_text().count("retiring a cart")  # see traced.py

    def end_sold_carts(self):
        """End the retired carts, as the passing of time would."""
        for (cart,) in self.database.run("SELECT cart FROM shop_order WHERE cart <> ''"):
            self.ticketing.ref(cart).end()

    def set_stock(self, tickets):
        self.stock = tickets
        self.database.run(f"UPDATE shop_tier SET remaining = {tickets}")

    def start_node(self):
        self.node = self.spawn("ticketingd", "--data-dir", "ticketing")
        eventually("Ticketing serves", self.node_serves)

    def node_serves(self):
        with suppress(TicketingError):
            self.ticketing.create("probe", keys="probe").end()
            return is_listening(self.environment["ADMIN_BIND"])
        return False

    def stop_node(self):
        if self.node:
            kill(self.node)

    def waiting_for_permits(self):
        with suppress(TicketingError):
            return self.admin.semaphore("standing").waiting
        return 0

    def wait_until(self, what, condition):
        eventually(what, condition, self.patience)

    def trap(self, do, at, skip=0):
        return Trap(self, do, at, skip)

    def start(self, call, *arguments, **options):
        return self.threads.submit(call, *arguments, **options)

    def buyer(self, *seats, through=None):
        """Return a new buyer who has these seats in a cart. `through` is the address of a proxy."""
        buyer = Buyer(through or self.address, PATIENCE_SECONDS)
        self.buyers.append(buyer)
        assert buyer.look() == "ok"
        buyer.patience = self.patience
        if seats:
            assert buyer.reserve(*seats) == "ok"
        return buyer

    def lose_cart(self, buyer):
        """End the buyer's first cart without the shop's knowledge, as its expiry would."""
        session = signing.loads(buyer.session().value, self.environment["SECRET_KEY"], SESSION_SALT, fallback_keys=[])
        self.ticketing.get(f"cart-{session['buyer']}").end()

    def rename(self, buyer, name):
        """Replace the random ID by which the shop knows the buyer."""
        signer = signing.TimestampSigner(key=self.environment["SECRET_KEY"], salt=SESSION_SALT, fallback_keys=[])
        buyer.session().value = signer.sign_object({"buyer": name})

    def expire_orders(self):
        """Make every pending order due for the settle command."""
        self.end_sold_carts()
        for order, state in self.orders().items():
            if state == "pending":
                due = "expires = '2000-01-01', next_check = NULL"
                self.database.run(f"UPDATE shop_order SET {due} WHERE id = '{UUID(order).hex}'")

    def settle(self, trap=None):
        """Run the settle command, and return its exit code."""
        environment = self.environment | {"TRAP": trap.encode() if trap else "null"}
        command = forks.Process(target=run_settle, args=(environment, self.log), daemon=True)
        command.start()
        command.join(PATIENCE_SECONDS)
        return command.exitcode

    def orders(self):
        return {with_dashes(order): state for order, state in self.database.run("SELECT id, state FROM shop_order")}

    def ledger(self, statement):
        with closing(sqlite3.connect(self.directory / "payments", timeout=PATIENCE_SECONDS)) as ledger, ledger:
            is_empty = not ledger.execute("SELECT * FROM sqlite_master").fetchall()
            return [] if is_empty else ledger.execute(statement).fetchall()

    def finish_debits(self):
        self.ledger("UPDATE payment SET due = 0")

    def charges(self):
        """Return the total that the provider has charged for each order."""
        return dict(self.ledger("SELECT reference, sum(cents) FROM payment WHERE paid GROUP BY reference"))

    def audit(self):
        """Check that stock, orders, charges, deliveries and what the buyers were told all agree."""
        orders = self.orders()
        assert "pending" not in orders.values(), "an order is still pending"
        due, standing, seats = Counter(), Counter(), []
        prices = dict(self.database.run("SELECT name, cents FROM shop_tier"))
        lines = self.database.run("SELECT order_id, seat_id, tier_id, quantity FROM shop_line")
        for order, seat, tier, quantity in lines:
            if orders[with_dashes(order)] == "paid":
                due[with_dashes(order)] += SEAT_CENTS if seat else prices[tier] * quantity
                standing[tier] += quantity
                seats += [(seat, order)] if seat else []
        assert set(due) == {order for order, state in orders.items() if state == "paid"}, "a paid order has no lines"
        assert self.charges() == +due, "the charges differ from the paid orders"
        delivered = [order for (order,) in self.database.run("SELECT order_id FROM deliveries")]
        assert sorted(delivered) == sorted(due), "the deliveries differ from the paid orders"
        sold = self.database.run("SELECT seat_id, order_id FROM shop_ticket")
        assert sorted(sold) == sorted(seats), "the sold seats differ from the paid orders"
        for tier, remaining in self.database.run("SELECT name, remaining FROM shop_tier"):
            assert 0 <= remaining == self.stock - standing[tier], "the stock differs from the paid orders"
        for buyer in self.buyers:
            for order, outcome in buyer.told:
                assert orders[order] == outcome, "a buyer was misinformed"
        assert not re.search("PoolTimeout|QueuePool limit", self.log.read_text()), "a request got no connection"
        assert "Internal Server Error" not in self.log.read_text(), "a request crashed"


def with_dashes(order_id):
    """MySQL stores a UUID without them."""
    return str(UUID(str(order_id)))


@contextmanager
def migrated_database(kind, directory):
    command = [ROOT / "scripts/database", "start", kind]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as server:
        database = Database(server.stdout.readline().strip())
        assert database.url, f"{kind} did not start"
        environment = environment_for(database, directory, PROJECT)
        del environment["DJANGO_SETTINGS_MODULE"]
        subprocess.run([sys.executable, PROJECT / "manage.py", "migrate"], env=environment, check=True)
        database.run("CREATE TABLE deliveries (order_id varchar(36))")  # see traced.py
        yield database


def run_settle(environment, log):
    os.environ.update(environment)
    sys.path[:0] = environment["PYTHONPATH"].split(":")
    sys.argv = ["manage.py", "settle"]
    os.dup2(os.open(log, os.O_WRONLY | os.O_APPEND), 2)
    runpy.run_module("traced", run_name="__main__")


def proxy_file(file, server, address):
    """Return a configuration of the example for a proxy at `address`, in front of `server`."""
    return file.read_text().replace("127.0.0.1:8000", server).replace("127.0.0.1:8001", address)


def copy_project(directory):
    return shutil.copytree(PROJECT, directory / "source", ignore=shutil.ignore_patterns("tests", "__pycache__"))


def environment_for(database, directory, source):
    http = free_address()
    return {
        "PATH": os.environ["PATH"],
        "HOME": str(directory),  # for the default data directories
        "PYTHONPATH": f"{source}:{TESTS}:{ROOT}/python/src",
        "SSL_CERT_FILE": os.devnull,  # see without_ca_bundle in scripts/tools.sh
        "DJANGO_SETTINGS_MODULE": "traced_settings",
        "DATABASE_URL": database.url,
        "POOL_SIZE": str(POOL_SIZE),
        "SECRET_KEY": secrets.token_hex(),
        "MOCK_PAYMENTS": str(directory / "payments"),
        "TICKETING_URL": http,
        "BIND": "off",
        "HTTP_BIND": http,
        "ADMIN_BIND": free_address(),
        "ADMIN_TOKEN": secrets.token_hex(),
    }
