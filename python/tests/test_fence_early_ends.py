"""What the database refuses after work has ended its fenced transaction, and what is left of that afterwards."""

import asyncio
from contextlib import closing, suppress

import databases
import psycopg
import psycopg2
import pytest
import sqlalchemy as sa
import test_fence_django
import test_fence_sqlalchemy
from databases import DIALECTS, SALES, SELL, address, execute, holder, on, run
from sqlalchemy import orm
from sqlalchemy.ext.asyncio import AsyncSession, create_async_engine
from test_fence_sqlalchemy import url

from ticketing_reservations import fence

connection = test_fence_django.connection
engine = test_fence_sqlalchemy.engine
source = test_fence_sqlalchemy.source
COMMITS = [[SELL, "COMMIT"], [SELL, f"COMMIT; {SELL}"], [SELL, f"END; {SELL}"]]
ROLLBACKS = [[SELL, "ROLLBACK", SELL, "COMMIT"], [SELL, f"ROLLBACK; {SELL}"]]
OPENERS = {
    "psycopg": psycopg.connect,
    "psycopg with autocommit": lambda url: psycopg.connect(url, autocommit=True),
    "psycopg2": psycopg2.connect,
}


def check_nothing_escapes(kind, target, send, commit, works):
    for statements in works:
        with pytest.raises(fence.TransactionLostError), DIALECTS[kind].transaction(target, holder(1)):
            for statement in statements:
                send(statement)
        assert execute(kind, SALES) == 0, statements
        send("DELETE FROM sales")
        commit()
    with DIALECTS[kind].transaction(target, holder(1)):
        send(SELL)
    send(SELL)
    commit()
    assert execute(kind, SALES) == 2


def works_for(kind):
    if DIALECTS[kind] is fence.POSTGRESQL:
        return COMMITS + ROLLBACKS
    return [ROLLBACKS[0], ["COMMIT", SELL, "COMMIT"], ["DROP TABLE IF EXISTS nothing", SELL, "COMMIT"]]


@on("postgresql", "postgresql18")
@pytest.mark.parametrize("opener", OPENERS)
def test_postgresql_drivers(kind, opener):
    databases.reset(kind)
    with closing(OPENERS[opener](address(kind))) as driver:
        check_nothing_escapes(kind, driver, lambda text: run(driver, text), driver.commit, works_for(kind))


@on("postgresql18")
def test_psycopg_that_prepares_every_text(kind):
    databases.reset(kind)
    with closing(psycopg.connect(address(kind), prepare_threshold=0)) as driver:
        check_nothing_escapes(kind, driver, driver.execute, driver.commit, [COMMITS[0], ROLLBACKS[0]])


@on("mariadb", "mysql")
def test_mysql_driver(kind):
    databases.reset(kind)
    with closing(databases.connect(kind)) as driver:
        check_nothing_escapes(kind, driver, lambda text: run(driver, text), driver.commit, works_for(kind))


@on("postgresql18", "mariadb")
def test_django(kind, connection):
    check_nothing_escapes(kind, connection, lambda text: run(connection, text), connection.commit, works_for(kind))


@on("postgresql18", "mariadb")
def test_sqlalchemy(kind, source):
    check_nothing_escapes(kind, source, lambda text: source.execute(sa.text(text)), source.commit, works_for(kind))


@on("postgresql18")
def test_asyncpg(kind):
    async def main():
        engine = create_async_engine(url(kind, "asyncpg"), pool_size=1)
        async with AsyncSession(engine) as session:
            for statements in COMMITS[0], ROLLBACKS[0]:
                with pytest.raises(fence.TransactionLostError):
                    async with fence.POSTGRESQL.async_transaction(session, holder(1)):
                        for statement in statements:
                            await session.execute(sa.text(statement))
            await session.execute(sa.text(SELL))
            await session.commit()
        await engine.dispose()

    databases.reset(kind)
    asyncio.run(main())
    assert execute(kind, SALES) == 1


@on("postgresql18")
def test_guard_refuses_a_commit_only_inside_its_block(kind):
    databases.reset(kind)
    with closing(databases.connect(kind)) as driver:
        for statements in COMMITS:
            with pytest.raises(fence.TransactionLostError), fence.POSTGRESQL.guard(driver, holder(1)):
                for statement in statements:
                    run(driver, statement)
            driver.rollback()
        with suppress(KeyError), fence.POSTGRESQL.guard(driver, holder(1)):
            run(driver, SELL)
            raise KeyError
        driver.commit()
    assert execute(kind, SALES) == 1


@on("postgresql18")
def test_a_session_goes_on_after_a_failed_flush_in_a_guarded_savepoint(kind, engine):
    with orm.Session(engine) as session, session.begin():
        session.execute(sa.text(SELL))
        with suppress(sa.exc.IntegrityError), session.begin_nested(), fence.POSTGRESQL.guard(session, holder(1)):
            session.add(test_fence_sqlalchemy.Seat(id=1))
    assert execute(kind, SALES) == 1


@on("postgresql18")
def test_earlier_statements_stay_in_the_fenced_transaction(kind, engine):
    with orm.Session(engine) as session:
        sa.event.listen(session, "after_begin", lambda *args: args[2].exec_driver_sql("SET LOCAL shop.tenant = 'a'"))
        with fence.POSTGRESQL.transaction(session, holder(1)):
            assert session.scalar(sa.text("SHOW shop.tenant")) == "a"


@on("postgresql18")
def test_statements_of_a_begin_listener_stay_in_the_fenced_transaction(kind, engine):
    sa.event.listen(engine, "begin", lambda begun: begun.exec_driver_sql("SET LOCAL shop.tenant = 'a'"))
    with engine.connect() as unused, fence.POSTGRESQL.transaction(unused, holder(1)):
        assert unused.scalar(sa.text("SHOW shop.tenant")) == "a"


@on("postgresql18")
def test_a_session_that_has_joined_an_outer_transaction_leaves_it_writable(kind, engine):
    with engine.connect() as outer:
        outer.begin()
        with orm.Session(outer) as session, fence.POSTGRESQL.transaction(session, holder(1)):
            pass
        outer.rollback()
        outer.execute(sa.text(SELL))


@on("postgresql18")
def test_a_commit_that_fails_leaves_the_connection_writable(kind, source):
    with pytest.raises(sa.exc.IntegrityError), fence.POSTGRESQL.transaction(source, holder(1)):
        source.execute(sa.text("CREATE TABLE twice (seat int UNIQUE INITIALLY DEFERRED)"))
        source.execute(sa.text("INSERT INTO twice VALUES (1), (1)"))
    source.execute(sa.text(SELL))
