"""The fence in SQLAlchemy's transactions, sync and asyncio."""

import asyncio
from contextlib import closing, nullcontext, suppress

import databases
import pytest
import sqlalchemy as sa
from databases import DIALECTS, SALES, SELL, address, execute, holder, on
from sqlalchemy import orm
from sqlalchemy.ext.asyncio import AsyncSession, async_scoped_session, async_sessionmaker, create_async_engine

from ticketing_reservations import InvalidError, fence

on_all = on("postgresql18", "mariadb", "sqlite")
BUYER = "SELECT buyer FROM seats"


class Base(orm.DeclarativeBase):
    pass


class Seat(Base):
    __tablename__ = "seats"
    id = sa.Column(sa.Integer, primary_key=True)
    buyer = sa.Column(sa.Text)


class Show(Base):
    __tablename__ = "shows"
    id = sa.Column(sa.Integer, primary_key=True)
    title = sa.Column(sa.Text)
    sold = sa.Column(sa.Integer)


class Order(Base):
    __tablename__ = "orders"
    id = sa.Column(sa.Integer, primary_key=True)
    tickets = orm.relationship("Ticket", overlaps="order")


class Ticket(Base):
    __tablename__ = "tickets"
    id = sa.Column(sa.Integer, primary_key=True)
    order_id = sa.Column(sa.ForeignKey("orders.id"))
    order = orm.relationship(Order, overlaps="tickets")


def url(kind, driver):
    if kind == "sqlite":
        return f"sqlite+{driver}:///{address(kind)}"
    return address(kind).replace("://", f"+{driver}://")


@pytest.fixture
def engine(kind):
    databases.reset(kind)
    driver = {"postgresql18": "psycopg", "mariadb": "pymysql", "sqlite": "pysqlite"}[kind]
    engine = sa.create_engine(url(kind, driver), pool_size=1)
    yield engine
    engine.dispose()


@pytest.fixture
def session(engine):
    with orm.Session(engine, expire_on_commit=False) as session:
        yield session


@pytest.fixture(params=["session", "scoped session", "connection"])
def source(request, engine):
    if request.param == "connection":
        source = engine.connect()
    elif request.param == "session":
        source = orm.Session(engine)
    else:
        source = orm.scoped_session(orm.sessionmaker(engine))
    with closing(source):
        yield source


@on_all
def test_commit_and_rollback(kind, source):
    dialect = DIALECTS[kind]
    with pytest.raises(KeyError), dialect.transaction(source, holder(9)):
        source.execute(sa.text(SELL))
        raise KeyError
    with dialect.transaction(source, holder(2)):
        with source.begin_nested():
            source.execute(sa.text(SELL))
        assert execute(kind, SALES) == 0
    assert execute(kind, SALES) == 1
    with pytest.raises(fence.StaleError):
        dialect.guard(source, holder(1))


@on_all
@pytest.mark.parametrize("ending", ["commit", "rollback"])
def test_block_cannot_end_the_transaction(kind, source, ending):
    with pytest.raises(fence.TransactionLostError), DIALECTS[kind].transaction(source, holder(1)):
        source.execute(sa.text(SELL))
        getattr(source, ending)()
        source.execute(sa.text(SELL))
    source.execute(sa.text(SALES))
    source.commit()
    assert execute(kind, SALES) == 0


@on("postgresql18")
def test_transaction_and_the_callers_own_blocks(kind, source):
    with source.begin(), fence.POSTGRESQL.transaction(source, holder(1)):
        source.execute(sa.text(SELL))
    assert execute(kind, SALES) == 1
    with (
        source.begin_nested(),
        pytest.raises(InvalidError, match=r"guard\(\)"),
        fence.POSTGRESQL.transaction(source, holder(1)),
    ):
        pytest.fail("the block ran")


@on("mariadb")
@pytest.mark.parametrize("error", [None, KeyError])
def test_idle_limit_is_restored(kind, source, error):
    limit = sa.text("SELECT @@wait_timeout")
    before = source.scalar(limit)
    with suppress(KeyError), fence.MYSQL.transaction(source, holder(1)):
        assert source.scalar(limit) == 61
        if error:
            raise error
    assert source.scalar(limit) == before


@on("mariadb")
def test_canceled_cleanup_leaves_neither_a_limit_nor_a_lost_connection(kind, engine, source, monkeypatch):
    def cancel(connection, cleanup):
        if cleanup:
            raise asyncio.CancelledError

    monkeypatch.setattr("ticketing_reservations.fence._sqlalchemy.clean_up", cancel)
    with pytest.raises(asyncio.CancelledError), fence.MYSQL.transaction(source, holder(1)):
        pass
    source.close()
    assert engine.pool.checkedout() == 0
    with engine.connect() as connection:
        assert connection.scalar(sa.text("SELECT @@wait_timeout = @@GLOBAL.wait_timeout"))


@on_all
def test_session_rereads_after_the_fence_and_flushes_before_the_commit(kind, session):
    seat = session.get(Seat, 1)
    session.commit()
    execute(kind, "UPDATE seats SET buyer = 'ada'")
    with DIALECTS[kind].transaction(session, holder(1)):
        assert seat.buyer == "ada"
        seat.buyer = "bob"
    assert execute(kind, BUYER) == "bob"


@on_all
def test_swallowed_flush_error(kind, session):
    with pytest.raises(fence.TransactionLostError), DIALECTS[kind].transaction(session, holder(1)):
        session.execute(sa.text(SELL))
        session.add(Seat(id=1))
        with suppress(sa.exc.IntegrityError):
            session.flush()
    assert execute(kind, SALES) == 0


@on("sqlite")
@pytest.mark.parametrize("change", ["update", "add", "delete"])
def test_pending_changes_are_rejected(kind, session, change):
    seat = session.get(Seat, 1)
    if change == "update":
        seat.buyer = "ada"
    elif change == "add":
        session.add(Seat(id=2))
    else:
        session.delete(seat)
    with pytest.raises(InvalidError, match="pending changes"):
        fence.SQLITE.guard(session, holder(1))


@on_all
def test_connection_of_a_session_is_rejected(kind, engine, session):
    connection = session.connection()
    for source in connection, connection.connection, connection.connection.driver_connection:
        with pytest.raises(InvalidError, match="pass the session"):
            DIALECTS[kind].guard(source, holder(1))
    with closing(engine.raw_connection()) as unrelated, DIALECTS[kind].transaction(unrelated, holder(1)):
        databases.run(unrelated, SELL)
    assert execute(kind, SALES) == 1


@on("postgresql18")
def test_write_to_another_bind_is_rejected(kind, engine):
    with (
        orm.Session(engine, binds={Seat: engine.execution_options()}) as session,
        pytest.raises(InvalidError, match="several binds"),
        fence.POSTGRESQL.transaction(session, holder(1)),
    ):
        session.add(Seat(id=2))
    assert execute(kind, "SELECT count(*) FROM seats") == 1


@on_all
def test_autocommit_is_rejected(kind, engine):
    with (
        orm.Session(engine.execution_options(isolation_level="AUTOCOMMIT")) as session,
        pytest.raises(InvalidError, match="AUTOCOMMIT"),
        DIALECTS[kind].transaction(session, holder(1)),
    ):
        pytest.fail("the block ran")


@pytest.mark.parametrize(
    ("kind", "driver"),
    [("postgresql18", "asyncpg"), ("postgresql18", "psycopg"), ("mariadb", "asyncmy"), ("sqlite", "aiosqlite")],
)
def test_asyncio(kind, driver):
    databases.reset(kind)
    dialect = DIALECTS[kind]

    async def exercise(source, token):
        with pytest.raises(InvalidError, match="async_transaction"):
            dialect.transaction(source, holder(token))
        with pytest.raises(InvalidError, match="async_guard"):
            dialect.guard(source, holder(token))
        with pytest.raises(fence.TransactionLostError):
            async with dialect.async_transaction(source, holder(token)):
                await source.execute(sa.text(SELL))
                await source.commit()
        with pytest.raises(TimeoutError):
            async with asyncio.timeout(None) as timeout, dialect.async_transaction(source, holder(token)):
                await source.execute(sa.text(SELL))
                timeout.reschedule(0)
                await asyncio.Event().wait()
        async with dialect.async_transaction(source, holder(token), once=True):
            await source.execute(sa.text(SELL))
        if kind == "mariadb":
            assert await source.scalar(sa.text("SELECT @@wait_timeout = @@GLOBAL.wait_timeout"))
        with pytest.raises(fence.RepeatedError):
            await dialect.async_guard(source, holder(token), once=True)
        await source.close()

    async def main():
        engine = create_async_engine(url(kind, driver), pool_size=1)
        try:
            await exercise(await engine.connect(), 1)
            await exercise(AsyncSession(engine), 2)
            await exercise(async_scoped_session(async_sessionmaker(engine), asyncio.current_task), 3)
            async with AsyncSession(engine) as session, dialect.async_transaction(session, holder(4)):
                seat = await session.get(Seat, 1)
                seat.buyer = "ada"
        finally:
            await engine.dispose()

    asyncio.run(main())
    assert (execute(kind, SALES), execute(kind, BUYER)) == (3, "ada")


def detached_seat(engine):
    with orm.Session(engine) as other:
        return other.get(Seat, 1)


@on_all
@pytest.mark.parametrize("method", ["add", "merge"])
@pytest.mark.parametrize("changed_first", [False, True])
def test_outdated_detached_object_is_not_written(kind, engine, session, method, changed_first):
    def sell(seat, buyer):
        with DIALECTS[kind].transaction(session, holder(1)):
            if changed_first:
                seat.buyer = buyer
            attached = getattr(session, method)(seat) or seat
            attached.buyer = buyer

    first, second = detached_seat(engine), detached_seat(engine)
    sell(first, "ada")
    session.close()
    with pytest.raises(fence.SnapshotError, match="Seat"):
        sell(second, "bob")
    assert execute(kind, BUYER) == "ada"


@on_all
def test_detached_object_works_once_refreshed_or_without_a_fence(kind, engine, session):
    first, second = detached_seat(engine), detached_seat(engine)
    execute(kind, "UPDATE seats SET buyer = 'ada'")
    with DIALECTS[kind].transaction(session, holder(1)):
        session.add(first)
        session.refresh(first)
        first.buyer += " and bob"
    assert execute(kind, BUYER) == "ada and bob"
    session.merge(second)
    session.commit()
    assert execute(kind, BUYER) is None


@on("sqlite")
def test_outdated_detached_object_with_asyncio(kind, engine):
    async def sell(seat):
        async_engine = create_async_engine(url(kind, "aiosqlite"))
        try:
            async with AsyncSession(async_engine) as session, DIALECTS[kind].async_transaction(session, holder(1)):
                session.add(seat)
                seat.buyer = "bob"
        finally:
            await async_engine.dispose()

    seat = detached_seat(engine)
    execute(kind, "UPDATE seats SET buyer = 'ada'")
    with pytest.raises(fence.SnapshotError):
        asyncio.run(sell(seat))


@on_all
@pytest.mark.parametrize("reload", ["refresh", "expire", "populate_existing"])
@pytest.mark.parametrize("load", [True, False])
def test_outdated_object_is_merged_and_then_reloaded(kind, engine, session, reload, load):
    seat = detached_seat(engine)
    execute(kind, "UPDATE seats SET buyer = 'ada'")
    with DIALECTS[kind].transaction(session, holder(1)):
        merged = session.merge(seat, load=load)
        if reload == "populate_existing":
            with session.no_autoflush:
                session.get(Seat, 1, populate_existing=True)
        else:
            getattr(session, reload)(merged)
        merged.buyer += " and bob"
    assert execute(kind, BUYER) == "ada and bob"


@on_all
def test_outdated_merge_is_rejected_even_if_the_sale_equals_the_row(kind, engine, session):
    seat = detached_seat(engine)
    execute(kind, "UPDATE seats SET buyer = 'ada'")
    with pytest.raises(fence.SnapshotError), DIALECTS[kind].transaction(session, holder(1)):
        session.merge(seat).buyer = "ada"


@on("sqlite")
def test_added_object_is_written_if_only_other_columns_have_changed(kind, engine, session):
    Show.__table__.drop(engine, checkfirst=True)
    Show.__table__.create(engine)
    execute(kind, "INSERT INTO shows VALUES (1, 'old', 0)")
    with orm.Session(engine) as other:
        show = other.get(Show, 1)
    execute(kind, "UPDATE shows SET sold = 1")
    with DIALECTS[kind].transaction(session, holder(1)):
        session.add(show)
        show.title = "new"
    assert execute(kind, "SELECT title || sold FROM shows") == "new1"


@on("sqlite")
def test_added_object_is_checked_at_every_flush(kind, engine, session):
    Show.__table__.drop(engine, checkfirst=True)
    Show.__table__.create(engine)
    execute(kind, "INSERT INTO shows VALUES (1, 'old', 0)")
    with orm.Session(engine) as other:
        show = other.get(Show, 1)
    execute(kind, "UPDATE shows SET sold = 1")
    with pytest.raises(fence.SnapshotError), DIALECTS[kind].transaction(session, holder(1)):
        session.add(show)
        show.title = "new"
        session.flush()
        show.sold += 1


@on_all
@pytest.mark.parametrize("side", ["ticket", "order"])
@pytest.mark.parametrize("sold_meanwhile", [False, True])
def test_foreign_key_that_a_relationship_sets_is_checked(kind, engine, session, side, sold_meanwhile):
    tables = [Order.__table__, Ticket.__table__]
    Base.metadata.drop_all(engine, tables)
    Base.metadata.create_all(engine, tables)
    execute(kind, "INSERT INTO orders VALUES (1), (2)")
    execute(kind, "INSERT INTO tickets VALUES (1, NULL)")
    with orm.Session(engine) as other:
        ticket = other.get(Ticket, 1)
    if sold_meanwhile:
        execute(kind, "UPDATE tickets SET order_id = 1")
    outcome = pytest.raises(fence.SnapshotError) if sold_meanwhile else nullcontext()
    with outcome, DIALECTS[kind].transaction(session, holder(1)):
        session.add(ticket)
        order = session.get(Order, 2)
        if side == "ticket":
            ticket.order = order
        else:
            order.tickets.append(ticket)
    assert execute(kind, "SELECT order_id FROM tickets") == (1 if sold_meanwhile else 2)
