"""What the fence's statements cost, and what they lock."""

import select
import socket
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager, suppress
from urllib.parse import urlsplit

import databases
import psycopg
import pymysql
import pytest
from conftest import PATIENCE
from databases import DIALECTS, SALES, SELL, address, execute, holder, mysql_options, on, run

from ticketing_reservations import InvalidError, fence

on_servers = on("postgresql", "postgresql18", "mariadb", "mysql")


class Relay:
    """Relays one connection to a database, and counts its round trips: the responses that follow a request."""

    def __init__(self, rewrite):
        self.rewrite = rewrite
        self.round_trips = 0

    def serve(self, listener, port):
        with listener.accept()[0] as client, socket.create_connection(("127.0.0.1", port)) as server:
            asked = False
            with suppress(ConnectionError):
                while data := (source := select.select([client, server], [], [])[0][0]).recv(65536):
                    from_client = source is client
                    self.round_trips += asked and not from_client
                    asked = from_client
                    (server if from_client else client).sendall(self.rewrite(data))


@contextmanager
def relayed(kind, rewrite=bytes):
    databases.reset(kind)
    relay = Relay(rewrite)
    with socket.create_server(("127.0.0.1", 0)) as listener:
        threading.Thread(target=relay.serve, args=(listener, urlsplit(address(kind)).port), daemon=True).start()
        port = listener.getsockname()[1]
        if DIALECTS[kind] is fence.POSTGRESQL:  # psycopg would spend a round trip on preparing a frequent statement
            connection = psycopg.connect(address(kind), port=port, prepare_threshold=None)
        else:
            connection = pymysql.connect(**mysql_options(kind) | {"port": port})
        with closing(connection):
            yield connection, relay


@on_servers
@pytest.mark.parametrize("size", [1, 4, 16])
def test_round_trips_do_not_grow_with_the_keys(kind, size):
    dialect, keys = DIALECTS[kind], [f"seat-{i}" for i in range(size)]
    with relayed(kind) as (connection, relay):

        def count(transact, grant):
            before = relay.round_trips
            transact(grant)
            return relay.round_trips - before

        def plain(_):
            run(connection, SELL)
            connection.commit()

        def block(grant):
            with dialect.transaction(connection, grant):
                run(connection, SELL)

        def guard(grant):
            dialect.guard(connection, grant)
            plain(grant)

        def guards_block(grant):
            with dialect.guard(connection, grant):
                run(connection, SELL)
            connection.commit()

        for token in 1, 1, 2:  # new rows, the same token, and a higher one
            grant = holder(token, *keys)
            added = [count(transact, grant) - count(plain, grant) for transact in (block, guard, guards_block)]
            assert added == ([5, 2, 4] if dialect is fence.POSTGRESQL else [9, 3, 5])
    assert execute(kind, "SELECT count(*) FROM ticketing_fence WHERE token = 2") == size


@on("mariadb", "mysql")
def test_every_commit_increments_the_revision(kind):
    """Galera sees a conflict only between transactions that change the same row."""
    databases.reset(kind)
    for token in 7, 7, 8:
        commit(kind, holder(token, "a", "b"))
    assert execute(kind, "SELECT GROUP_CONCAT(token ORDER BY name) FROM ticketing_fence") == "8,8,3,3"


def commit(kind, grant):
    with closing(databases.connect(kind)) as connection, DIALECTS[kind].transaction(connection, grant):
        pass


def is_locked(kind, key):
    return execute(kind, f"SELECT 1 FROM ticketing_fence WHERE name = '{key}' FOR UPDATE SKIP LOCKED") is None


@on_servers
def test_keys_are_locked_in_byte_order_and_other_keys_do_not_wait(kind):
    """The table is so small that InnoDB would scan it for a list of names."""
    databases.reset(kind)
    commit(kind, holder(1, *"Bamzé"))
    deadline = time.monotonic() + PATIENCE
    with ThreadPoolExecutor() as threads, closing(databases.connect(kind)) as blocker:
        DIALECTS[kind].guard(blocker, holder(2, "m"))
        threads.submit(commit, kind, holder(3, *"Bazé")).result(PATIENCE)
        waiter = threads.submit(commit, kind, holder(4, *"ézmaB"))
        while not (is_locked(kind, "B") and is_locked(kind, "a")):
            assert time.monotonic() < deadline
        threads.submit(commit, kind, holder(3, *"zé")).result(PATIENCE)
    waiter.result()


@on_servers
def test_guard_needs_a_transaction_but_not_autocommit_off(kind):
    databases.reset(kind)
    with closing(databases.connect(kind, autocommit=True)) as connection:
        with pytest.raises(InvalidError, match="autocommit"):
            DIALECTS[kind].guard(connection, holder(9))
        run(connection, "BEGIN")
        DIALECTS[kind].guard(connection, holder(1))
        run(connection, "COMMIT")
    assert execute(kind, "SELECT max(token) FROM ticketing_fence") == 1


@on("mariadb", "mysql")
def test_truncated_key_is_rejected(kind):
    databases.reset(kind)
    with closing(databases.connect(kind)) as connection:
        run(connection, "SET sql_mode = ''")
        with pytest.raises(InvalidError, match="too long"):
            fence.MYSQL.guard(connection, holder(1, "k" * 129))


def swap_setting(data):
    real, unknown = b"snapshot_isolation", b"snapshot_isolatiox"
    return data.replace(real, unknown) if real in data else data.replace(unknown, real)


@on("mariadb")
def test_version_without_snapshot_isolation(kind):
    """The relay renames the setting, so that the server does not know it."""
    with relayed(kind, swap_setting) as (connection, _):
        run(connection, SELL)
        with fence.MYSQL.transaction(connection, holder(2)):
            pass
        with pytest.raises(fence.StaleError):
            fence.MYSQL.guard(connection, holder(1))
    assert execute(kind, SALES) == 1
