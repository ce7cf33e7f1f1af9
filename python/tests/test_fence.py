"""The fence on DB-API connections."""

import asyncio
import sqlite3
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing, nullcontext, suppress

import aiosqlite
import asyncmy
import asyncpg
import databases
import psycopg
import psycopg2
import pymysql
import pytest
from conftest import PATIENCE
from databases import DIALECTS, SALES, SELL, address, execute, holder, idle_limit_query, mysql_options, on, run
from dbutils.pooled_db import PooledDB

from ticketing_reservations import InvalidError, fence

on_all = on(*DIALECTS)
in_both_modes = pytest.mark.parametrize("autocommit", [False, True])


@pytest.fixture
def connect(kind):
    databases.reset(kind)
    with ExitStack() as stack:
        yield lambda autocommit=False: stack.enter_context(closing(databases.connect(kind, autocommit)))


def kill(kind, connection):
    execute(kind, f"KILL {run(connection, 'SELECT CONNECTION_ID()')}")


@on_all
@in_both_modes
def test_tokens(kind, connect, autocommit):
    connection, dialect = connect(autocommit), DIALECTS[kind]
    with pytest.raises(KeyError), dialect.transaction(connection, holder(99, "a")):
        run(connection, SELL)
        raise KeyError
    for grant, once, error in [
        (holder(5, "b", "a"), False, None),
        (holder(5, "a", "b"), False, None),
        (holder(5, "a", "b"), True, fence.RepeatedError),
        (holder(6, "b", "b"), True, None),
        (holder(5, "a", "b"), False, fence.StaleError),
        (holder(1, "A", "a ", "it's %s \\ ? 좌석\0", remaining=float("inf")), False, None),
        (holder(9, "a", remaining=0), False, fence.ExpiredError),
        (holder(None, "a"), False, fence.ExpiredError),
        (holder(2**63, "a"), False, InvalidError),
    ]:
        expectation = pytest.raises(error) if error else nullcontext()
        with expectation, dialect.transaction(connection, grant, once=once):
            run(connection, SELL)
    assert execute(kind, SALES) == 4
    run(connection, SELL)
    assert execute(kind, SALES) == (5 if autocommit else 4)


@on("sqlite")
def test_keys_are_locked_in_byte_order(kind, connect):
    connection, statements = connect(), []
    connection.set_trace_callback(statements.append)
    fence.SQLITE.guard(connection, holder(1, "c", "a", "b", "B"))
    locked = [statement.split("'")[1] for statement in statements if statement.startswith("INSERT")]
    assert bytes.fromhex("".join(locked)) == b"Babc"


@on_all
def test_guard_rejects_autocommit(kind, connect):
    with pytest.raises(InvalidError, match="autocommit"):
        DIALECTS[kind].guard(connect(autocommit=True), holder(1))


@on("postgresql18", "mariadb", "sqlite")
def test_transaction_joins_an_explicit_begin(kind, connect):
    connection = connect(autocommit=True)
    run(connection, "BEGIN")
    run(connection, SELL)
    with DIALECTS[kind].transaction(connection, holder(1)):
        assert execute(kind, SALES) == 0
    assert execute(kind, SALES) == 1


@on_all
@in_both_modes
@pytest.mark.parametrize("ending", ["commit", "rollback", "COMMIT", "ROLLBACK"])
def test_write_after_an_early_end_is_rolled_back(kind, connect, autocommit, ending):
    connection = connect(autocommit)
    with pytest.raises(fence.TransactionLostError), DIALECTS[kind].transaction(connection, holder(1)):
        if ending.isupper():
            run(connection, ending)
        else:
            getattr(connection, ending)()
        run(connection, SELL)
    assert execute(kind, SALES) == 0


@on("postgresql18", "mariadb", "mysql", "sqlite")
def test_savepoints(kind, connect):
    connection, dialect = connect(), DIALECTS[kind]
    run(connection, "SAVEPOINT outside")
    with pytest.raises(fence.TransactionLostError), dialect.transaction(connection, holder(1)):
        run(connection, "ROLLBACK TO outside")
        run(connection, SELL)
    with dialect.transaction(connection, holder(1)):
        dialect.guard(connection, holder(2, "another seat"))
        for statement in "SAVEPOINT inside", SELL, "ROLLBACK TO inside", SELL:
            run(connection, statement)
    assert execute(kind, SALES) == 1


@on("sqlite")
def test_nested_transaction_is_rejected_before_it_commits(kind, connect):
    connection = connect()
    with (
        pytest.raises(InvalidError, match=r"guard\(\)"),
        fence.SQLITE.transaction(connection, holder(1)),
        fence.SQLITE.transaction(connection, holder(2, "another seat")),
    ):
        run(connection, SELL)
    with fence.SQLITE.transaction(connection, holder(1)):
        run(connection, SELL)
    assert execute(kind, SALES) == 1


@in_both_modes
@pytest.mark.parametrize(
    ("kind", "statement"),
    [
        ("postgresql18", "SELECT 1 / 0"),
        ("mariadb", "DROP TABLE IF EXISTS nothing"),
        ("mysql", "DROP TABLE IF EXISTS nothing"),
        ("sqlite", "INSERT OR ROLLBACK INTO seats (id) VALUES (1)"),
    ],
)
def test_swallowed_error_or_implicit_commit(kind, connect, autocommit, statement):
    connection = connect(autocommit)
    with pytest.raises(fence.TransactionLostError), DIALECTS[kind].transaction(connection, holder(1)):
        for step in statement, SELL:
            with suppress(psycopg.Error, sqlite3.Error):
                run(connection, step)
    assert execute(kind, SALES) == 0


@on("postgresql")
@in_both_modes
def test_psycopg2(kind, connect, autocommit):
    with closing(psycopg2.connect(address(kind))) as connection:
        connection.autocommit = autocommit
        with pytest.raises(fence.TransactionLostError), fence.POSTGRESQL.transaction(connection, holder(1)):
            connection.commit()
            run(connection, SELL)
        with fence.POSTGRESQL.transaction(connection, holder(1)):
            run(connection, SELL)
        assert (execute(kind, SALES), connection.autocommit) == (1, autocommit)


@on("mariadb")
@in_both_modes
def test_driver_that_reconnects(kind, connect, autocommit):
    connection = connect(autocommit)
    with pytest.raises(fence.TransactionLostError), fence.MYSQL.transaction(connection, holder(1)):
        kill(kind, connection)
        connection.ping(reconnect=True)
        run(connection, SELL)
    assert execute(kind, SALES) == 0


@on("mariadb")
@in_both_modes
def test_pool_replays_nothing_in_transaction(kind, connect, autocommit):
    with closing(PooledDB(pymysql, **mysql_options(kind), autocommit=autocommit)) as pool:
        with (
            pool.connection() as connection,
            pytest.raises(fence.TransactionLostError),
            fence.MYSQL.transaction(connection, holder(1)),
        ):
            kill(kind, connection)
            for _ in range(2):
                with suppress(pymysql.Error):
                    run(connection, SELL)
        with pool.connection() as connection, fence.MYSQL.transaction(connection, holder(2)):
            run(connection, SELL)
    assert execute(kind, SALES) == 1


@on("mariadb")
def test_pool_replays_nothing_after_guard(kind, connect):
    with closing(PooledDB(pymysql, **mysql_options(kind))) as pool, pool.connection() as connection:
        fence.MYSQL.guard(connection, holder(1))
        kill(kind, connection)
        with pytest.raises(pymysql.Error):
            run(connection, SELL)


@on("sqlite")
def test_unknown_wrapper_needs_autocommit_off(kind, connect):
    class Wrapper:
        def __init__(self, connection):
            self.cursor, self.commit, self.rollback = connection.cursor, connection.commit, connection.rollback

    wrapper = Wrapper(connect(autocommit=True))
    with pytest.raises(InvalidError, match="autocommit off"), fence.SQLITE.transaction(wrapper, holder(1)):
        pytest.fail("the block ran")
    wrapper = Wrapper(connect())
    with fence.SQLITE.transaction(wrapper, holder(1)):
        run(wrapper, SELL)
    assert execute(kind, SALES) == 1


@pytest.mark.parametrize(
    ("kind", "open_connection"),
    [
        ("postgresql18", lambda kind: psycopg.AsyncConnection.connect(address(kind))),
        ("postgresql18", lambda kind: asyncpg.connect(address(kind))),
        ("mariadb", lambda kind: asyncmy.connect(**mysql_options(kind))),
        ("sqlite", lambda kind: aiosqlite.connect(address(kind))),
    ],
    ids=["psycopg", "asyncpg", "asyncmy", "aiosqlite"],
)
def test_asyncio_driver_is_rejected(kind, open_connection):
    async def attempt():
        connection = await open_connection(kind)
        try:
            with pytest.raises(InvalidError, match="AsyncSession"):
                DIALECTS[kind].guard(connection, holder(1))
            with pytest.raises(InvalidError, match="AsyncSession"):
                await DIALECTS[kind].async_guard(connection, holder(1))
        finally:
            await getattr(connection, "ensure_closed", connection.close)()

    asyncio.run(attempt())


@on_all
@pytest.mark.parametrize("earlier_token", [None, 1, 2])
def test_snapshot_that_hides_a_sale(kind, connect, earlier_token):
    first, second, dialect = connect(), connect(), DIALECTS[kind]
    if earlier_token:
        dialect.guard(first, holder(earlier_token))
        first.commit()
    run(second, "SET TRANSACTION ISOLATION LEVEL REPEATABLE READ" if dialect is fence.POSTGRESQL else "BEGIN")
    assert run(second, SALES) == 0
    with dialect.transaction(first, holder(2)):
        run(first, SELL)
    with pytest.raises((fence.SnapshotError, psycopg.errors.SerializationFailure, sqlite3.OperationalError)):
        dialect.guard(second, holder(3))
    second.rollback()
    with dialect.transaction(second, holder(3)):
        assert run(second, SALES) == 1


@on("mariadb")
def test_innodb_snapshot_isolation(kind, connect):
    first, second = connect(), connect()
    run(second, "SET innodb_snapshot_isolation = ON")
    run(second, SALES)
    with fence.MYSQL.transaction(first, holder(1)):
        pass
    with pytest.raises(fence.SnapshotError):
        fence.MYSQL.guard(second, holder(2))
    second.rollback()

    waiting = "SELECT count(*) FROM information_schema.PROCESSLIST WHERE state = 'Update'"
    deadline = time.monotonic() + PATIENCE
    with ThreadPoolExecutor() as threads, fence.MYSQL.transaction(first, holder(3)):
        run(first, SELL)
        successor = threads.submit(fence.MYSQL.guard, second, holder(4))
        while not execute(kind, waiting):
            assert time.monotonic() < deadline
    successor.result()
    assert run(second, SALES) == 1
    assert run(second, "SELECT @@innodb_snapshot_isolation") == 1


@on("postgresql18", "mariadb", "mysql")
def test_idle_limit_is_never_loosened_and_ends_with_the_transaction(kind, connect):
    connection, dialect = connect(), DIALECTS[kind]
    postgresql = dialect is fence.POSTGRESQL
    run(connection, "SET idle_in_transaction_session_timeout = '100s'" if postgresql else "SET wait_timeout = 100")
    connection.commit()
    limits = []
    for remaining in 49.9999, 3600:
        with dialect.transaction(connection, holder(1, remaining=remaining)):
            limits.append(run(connection, idle_limit_query(kind)))
        limits.append(run(connection, idle_limit_query(kind)))
    assert limits == (["50s", "100s", "100s", "100s"] if postgresql else [50, 100, 100, 100])


def freeze(kind, setting):
    """The successor runs inside the frozen holder's block, so it passes only if the database aborts that one."""
    dialect = DIALECTS[kind]
    with closing(databases.connect(kind, True)) as frozen, closing(databases.connect(kind, True)) as successor:
        run(frozen, setting)
        if dialect is fence.POSTGRESQL:
            run(successor, "SET lock_timeout = '50s'")  # as InnoDB has by default
        with dialect.transaction(frozen, holder(1, setting)):
            pass  # InnoDB may deadlock the waiters for adjacent new rows that roll back
        with (
            pytest.raises(fence.TransactionLostError),
            dialect.transaction(frozen, holder(1, setting, remaining=3.9)),
            dialect.transaction(successor, holder(2, setting)),
        ):
            pass


def stay_busy(kind):
    with closing(databases.connect(kind)) as busy, fence.POSTGRESQL.transaction(busy, holder(1, remaining=3.9)):
        run(busy, "SELECT pg_sleep(4.1)")


def test_frozen_holder_is_aborted_and_busy_one_is_not():
    settings = [
        ("postgresql", "SET statement_timeout = '1h'"),
        ("postgresql18", "SET transaction_timeout = '1h'"),
        ("mysql", "SET wait_timeout = 3600"),
        ("mariadb", "SET wait_timeout = 3600"),
        ("mariadb", "SET idle_transaction_timeout = 3600"),
        ("mariadb", "SET idle_write_transaction_timeout = 3600"),
    ]
    for kind in dict(settings):
        databases.reset(kind)
    with ThreadPoolExecutor(len(settings) + 1) as threads:
        results = [threads.submit(freeze, *case) for case in settings]
        results.append(threads.submit(stay_busy, "postgresql18"))
    for result in results:
        result.result()
