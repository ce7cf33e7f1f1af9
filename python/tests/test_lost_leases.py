"""Whether a lost lease fails a block that has used the fence. The shared suite has the rule without a database."""

import asyncio
from contextlib import closing, nullcontext, suppress

import databases
import pytest
import sqlalchemy as sa
import test_fence_django
from conftest import PATIENCE
from databases import DIALECTS, SALES, SELL, execute, holder, on, run
from sqlalchemy.ext.asyncio import AsyncSession, create_async_engine
from sqlalchemy.orm import sessionmaker
from sqlalchemy.util import await_
from test_fence_sqlalchemy import url

from ticketing_reservations import AsyncClient, InvalidError, LeaseLostError, fence
from ticketing_reservations.testing import FakeServer

connection = test_fence_django.connection
LONG_TOKEN = 1_799_136_000_000_000
SQLITE = fence.SQLITE


@pytest.fixture
def server():
    with FakeServer() as server:
        yield server


def committed(source, held):
    with SQLITE.transaction(source, held):
        run(source, SELL)


def rolled_back(source, held):
    with suppress(KeyError), SQLITE.transaction(source, held):
        raise KeyError


def stale(source, held):
    committed(source, holder(held.token + 1, *held.keys))
    with pytest.raises(fence.StaleError):
        committed(source, held)


def guarded(source, held):
    SQLITE.guard(source, held)
    source.commit()


def marked(_source, held):
    held.mark_fenced()


@pytest.mark.parametrize(
    ("steps", "stands"),
    [
        ([committed], True),
        ([rolled_back, committed], True),
        ([guarded, marked], True),
        ([rolled_back], False),
        ([committed, rolled_back], False),
        ([committed, stale], False),
        ([committed, guarded], False),
    ],
)
def test_only_the_commit_of_the_last_fence_counts(server, caplog, steps, stands):
    databases.reset("sqlite")
    outcome = nullcontext() if stands else pytest.raises(LeaseLostError)
    with closing(databases.connect("sqlite")) as source, outcome, server.client.hold(keys="a", lease=900) as held:
        for step in steps:
            step(source, held)
        server.remove("a")
    assert held.lost.is_set()
    assert ("finished without its lease" in caplog.text) == stands


@on("sqlite")
def test_a_commit_through_django_counts(kind, connection, server):
    with server.client.hold(keys="a", lease=900) as held:
        committed(connection, held)
        server.remove("a")
    assert execute(kind, SALES) == 1


@on("sqlite")
def test_a_commit_counts_although_its_hook_raises(kind, connection, server):
    def send_mail():
        raise ConnectionRefusedError

    with server.client.hold(keys="a", lease=900) as held:
        with pytest.raises(ConnectionRefusedError), SQLITE.transaction(connection, held):
            run(connection, SELL)
            connection.on_commit(send_mail)
        server.remove("a")
    assert execute(kind, SALES) == 1


@pytest.mark.parametrize(
    ("event", "savepoint", "stored"),
    [
        ("after_commit", False, True),
        ("after_transaction_end", False, True),
        ("before_commit", False, False),
        ("after_commit", True, False),  # it is the savepoint's commit that fails
    ],
)
def test_a_sqlalchemy_listener_that_raises_hides_no_commit(server, event, savepoint, stored):
    def send_mail(*_):
        raise ConnectionRefusedError

    databases.reset("sqlite")
    sessions = sessionmaker(sa.create_engine(url("sqlite", "pysqlite"), poolclass=sa.NullPool))
    outcome = nullcontext() if stored else pytest.raises(LeaseLostError)
    with outcome, server.client.hold(keys="a", lease=900) as held:
        with pytest.raises(ConnectionRefusedError), sessions() as session, SQLITE.transaction(session, held):
            session.execute(sa.text(SELL))
            if savepoint:
                session.begin_nested()
            sa.event.listen(sessions, event, send_mail)
        server.remove("a")
    assert execute("sqlite", SALES) == stored


def test_a_later_fake_passes_the_fence_of_an_earlier_one(monkeypatch):
    databases.reset("sqlite")
    monkeypatch.setattr("time.time", lambda: 0.0)  # as under freezegun
    with closing(databases.connect("sqlite")) as source:
        for first_choice in "b", "a":
            with FakeServer() as server:
                cart = server.client.create("cart", keys=first_choice)
                cart.change("a")
                committed(source, cart)
    assert execute("sqlite", SALES) == 2


async def lose(held):
    """Has the client find, at once, what it would find at the end of a stall."""
    held._expires = 0
    async with asyncio.timeout(PATIENCE):
        while not held._loss:  # noqa: ASYNC110 (the asyncio client has no event for it)
            await asyncio.sleep(0.01)
    await asyncio.sleep(0.01)  # lets a cancellation arrive


@pytest.mark.parametrize("moment", ["work", "commit", "afterwards"])
def test_an_async_block_is_canceled_only_before_its_commit(server, monkeypatch, moment):
    databases.reset("sqlite")
    monkeypatch.setattr("ticketing_reservations._core.MAX_RENEW_INTERVAL_SECONDS", 0.01)
    monkeypatch.setattr("ticketing_reservations._core.BaseReservation._keep_alive", lambda *_: (yield PATIENCE))

    async def sell():
        engine = create_async_engine(url("sqlite", "aiosqlite"), poolclass=sa.NullPool)
        async with AsyncClient(server.address) as client, client.hold(keys="a", lease=900) as held:
            if moment == "commit":
                sa.event.listen(engine.sync_engine, "commit", lambda _: await_(lose(held)))
            async with AsyncSession(engine) as session, SQLITE.async_transaction(session, held):
                await session.execute(sa.text(SELL))
                if moment == "work":
                    await lose(held)
            if moment == "afterwards":
                await lose(held)
        assert held._loss

    with pytest.raises(LeaseLostError) if moment == "work" else nullcontext():
        asyncio.run(sell())
    assert execute("sqlite", SALES) == (moment != "work")


@on("postgresql18", "mariadb")
def test_a_column_of_32_bits_names_its_cure(kind):
    def commit(token):
        with DIALECTS[kind].transaction(source, holder(token)):
            pass

    execute(kind, "DROP TABLE IF EXISTS ticketing_fence", DIALECTS[kind].schema.replace("bigint", "int"))
    try:
        with closing(databases.connect(kind, autocommit=True)) as source:
            with pytest.raises(InvalidError, match="bigint"):
                commit(LONG_TOKEN)
            if kind == "mariadb":
                run(source, "SET SESSION sql_mode = ''")
                commit(LONG_TOKEN + 1)
                with pytest.raises(InvalidError, match="bigint"):
                    commit(LONG_TOKEN)
    finally:
        execute(kind, "DROP TABLE ticketing_fence", DIALECTS[kind].schema)
