"""Database servers for the fence's tests. Each starts at its first use, and stops when the tests end."""

import atexit
import functools
import sqlite3
import subprocess
import tempfile
from contextlib import ExitStack, closing, contextmanager
from types import SimpleNamespace
from urllib.parse import urlsplit

import psycopg
import pymysql
import pytest
from conftest import ROOT

from ticketing_reservations import fence
from ticketing_reservations.fence._target import run

DIALECTS = {
    "postgresql": fence.POSTGRESQL,
    "postgresql18": fence.POSTGRESQL,
    "mariadb": fence.MYSQL,
    "mysql": fence.MYSQL,
    "sqlite": fence.SQLITE,
}
SELL = "INSERT INTO sales VALUES (1)"
SALES = "SELECT count(*) FROM sales"
NOT_INSTALLED = 77

_running = ExitStack()
atexit.register(_running.close)


def on(*kinds):
    return pytest.mark.parametrize("kind", kinds)


def holder(token, *keys, remaining=60):
    return SimpleNamespace(token=token, keys=keys or ["seat"], remaining=remaining)


@functools.cache
def address(kind):
    """Return the server's URL, or the path of SQLite's file."""
    if kind == "sqlite":
        return _running.enter_context(tempfile.TemporaryDirectory()) + "/db"
    return _running.enter_context(serving(kind))


@contextmanager
def serving(kind, *arguments):
    command = [ROOT / "scripts/database", "start", kind, *arguments]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as server:
        url = server.stdout.readline().decode().strip()
        if not url:
            assert server.wait() == NOT_INSTALLED
            pytest.skip(f"{kind} is not installed")
        yield url


def mysql_options(kind):
    return {"host": "127.0.0.1", "port": urlsplit(address(kind)).port, "user": "root", "database": "shop"}


def connect(kind, autocommit=False):
    if kind == "sqlite":
        connection = sqlite3.connect(address(kind), isolation_level=None if autocommit else "DEFERRED")
        run(connection, "PRAGMA journal_mode = wal")
        run(connection, "PRAGMA synchronous = off")
        return connection
    if DIALECTS[kind] is fence.POSTGRESQL:
        return psycopg.connect(address(kind), autocommit=autocommit, row_factory=psycopg.rows.dict_row)
    return pymysql.connect(**mysql_options(kind), autocommit=autocommit)


def execute(kind, *statements):
    """Commit statements on a connection of their own, and return the result of the last."""
    with closing(connect(kind, autocommit=True)) as connection:
        return [run(connection, statement) for statement in statements][-1]


def reset(kind):
    """Leave no sales, no tokens, and seat 1 without a buyer."""
    execute(
        kind,
        DIALECTS[kind].schema,
        "CREATE TABLE IF NOT EXISTS sales (seat int)",
        "CREATE TABLE IF NOT EXISTS seats (id int PRIMARY KEY, buyer text)",
        *(f"DELETE FROM {table}" for table in ("ticketing_fence", "sales", "seats")),
        "INSERT INTO seats (id) VALUES (1)",
    )


def idle_limit_query(kind):
    return "SHOW idle_in_transaction_session_timeout" if DIALECTS[kind] is fence.POSTGRESQL else "SELECT @@wait_timeout"
