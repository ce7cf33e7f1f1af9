"""Checkouts that swallow a real deadlock inside their transaction. On MariaDB, it has undone their earlier writes."""

from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing, contextmanager, suppress
from functools import partial
from types import SimpleNamespace

import databases
import django.db
import pymysql
import pytest
import sqlalchemy as sa
import test_fence_django
import test_fence_sqlalchemy
from databases import SALES, SELL, execute, holder, on, run
from django.db import transaction
from sqlalchemy import orm

from ticketing_reservations import fence

pytestmark = on("mariadb")
connection = test_fence_django.connection
engine = test_fence_sqlalchemy.engine
ERRORS = (pymysql.Error, django.db.Error, sa.exc.SQLAlchemyError, fence.TransactionLostError)
BAIT = "SELECT id FROM seats WHERE id = 1 FOR UPDATE"
KEY = "SELECT token FROM ticketing_fence WHERE name = 'other' FOR UPDATE"


@contextmanager
def committing(driver):
    try:
        yield
    except BaseException:
        driver.rollback()
        raise
    driver.commit()


def using(*frameworks):
    return pytest.mark.parametrize("shop", frameworks, indirect=True)


@pytest.fixture(params=["django", "session", "connection"])
def shop(request, kind, connection, engine):
    with ExitStack() as stack:
        if request.param == "django":
            atomic = partial(transaction.atomic, kind)
            shop = SimpleNamespace(source=connection, begin=atomic, savepoint=atomic, run=partial(run, connection))
        elif request.param == "driver":
            source = stack.enter_context(closing(databases.connect(kind)))
            shop = SimpleNamespace(source=source, begin=partial(committing, source), run=partial(run, source))
        else:
            source = stack.enter_context(orm.Session(engine) if request.param == "session" else engine.connect())
            shop = SimpleNamespace(source=source, begin=source.begin, savepoint=source.begin_nested)
            shop.run = lambda sql: source.execute(sa.text(sql))
        for key in "seat", "other":
            with fence.MYSQL.transaction(shop.source, holder(1, key)):
                pass
        yield shop


@contextmanager
def deadlock_at_the_other_key(shop):
    """InnoDB ends the lighter transaction, so the rival first inserts many rows."""
    shop.run(BAIT)
    with closing(databases.connect("mariadb")) as rival, ThreadPoolExecutor() as threads:
        run(rival, SELL + ", (1)" * 200)
        run(rival, KEY)
        threads.submit(run, rival, BAIT)
        with pytest.raises(ERRORS, match="Deadlock") as raised:
            yield
    raise raised.value


def retry_at_the_fence(shop):
    with suppress(*ERRORS), deadlock_at_the_other_key(shop):
        fence.MYSQL.guard(shop.source, holder(1, "other"))
    fence.MYSQL.guard(shop.source, holder(1, "other"))
    shop.run(SELL)


def retry_in_a_savepoint(shop):
    with suppress(*ERRORS), shop.savepoint():
        fence.MYSQL.guard(shop.source, holder(1))
        with deadlock_at_the_other_key(shop):
            shop.run(KEY)
    with shop.savepoint():
        fence.MYSQL.guard(shop.source, holder(1))
        shop.run(SELL)


def fence_in_a_savepoint_afterwards(shop):
    with suppress(*ERRORS), deadlock_at_the_other_key(shop):
        shop.run(KEY)
    with shop.savepoint():
        fence.MYSQL.guard(shop.source, holder(1))
        shop.run(SELL)


@pytest.mark.parametrize("sale", [retry_at_the_fence, retry_in_a_savepoint, fence_in_a_savepoint_afterwards])
def test_block_stores_nothing(kind, shop, sale):
    with pytest.raises(ERRORS), fence.MYSQL.transaction(shop.source, holder(1)):
        shop.run(SELL)
        sale(shop)
    assert_nothing_stored_until_the_retry(kind, shop)


@pytest.mark.parametrize("sale", [retry_at_the_fence, retry_in_a_savepoint])
def test_guard_stores_nothing(kind, shop, sale):
    with pytest.raises(ERRORS), shop.begin():
        shop.run(SELL)
        sale(shop)
    assert_nothing_stored_until_the_retry(kind, shop)


def retry_a_query(shop):
    with suppress(*ERRORS), deadlock_at_the_other_key(shop):
        shop.run(KEY)
    shop.run(KEY)
    shop.run(SELL)


def skip_an_optional_step(shop):
    with suppress(*ERRORS), shop.savepoint(), deadlock_at_the_other_key(shop):
        shop.run(KEY)


@using("django", "session", "connection", "driver")
def test_guards_block_sees_a_deadlock_in_the_programs_own_query(kind, shop):
    with pytest.raises(fence.TransactionLostError), shop.begin(), fence.MYSQL.guard(shop.source, holder(1)):
        shop.run(SELL)
        retry_a_query(shop)
    assert_nothing_stored_until_the_retry(kind, shop)


@pytest.mark.parametrize(
    "sale", [retry_at_the_fence, retry_in_a_savepoint, fence_in_a_savepoint_afterwards, skip_an_optional_step]
)
def test_guards_block_stores_nothing(kind, shop, sale):
    with pytest.raises(ERRORS), shop.begin(), fence.MYSQL.guard(shop.source, holder(1)):
        shop.run(SELL)
        sale(shop)
    assert_nothing_stored_until_the_retry(kind, shop)


def test_guards_block_cannot_be_retried_in_the_same_transaction(kind, shop):
    with pytest.raises(ERRORS), shop.begin():
        shop.run(SELL)
        with suppress(*ERRORS), fence.MYSQL.guard(shop.source, holder(1)), deadlock_at_the_other_key(shop):
            shop.run(KEY)
        with fence.MYSQL.guard(shop.source, holder(1)):
            shop.run(SELL)
    assert_nothing_stored_until_the_retry(kind, shop)


@using("django", "driver")
def test_bare_guard_cannot_see_a_deadlock_in_the_programs_own_query(kind, shop):
    """FENCING.md states this limit: the second of two writes commits, and without the token."""
    with shop.begin():
        fence.MYSQL.guard(shop.source, holder(2))
        shop.run(SELL)
        retry_a_query(shop)
    assert execute(kind, SALES) == 1
    assert execute(kind, "SELECT token FROM ticketing_fence WHERE name = 'seat'") == 1


@using("session", "connection")
def test_bare_guard_sees_that_deadlock_through_sqlalchemy(kind, shop):
    with pytest.raises(fence.TransactionLostError), shop.begin():
        fence.MYSQL.guard(shop.source, holder(1))
        shop.run(SELL)
        retry_a_query(shop)
    assert_nothing_stored_until_the_retry(kind, shop)


def assert_nothing_stored_until_the_retry(kind, shop):
    assert execute(kind, SALES) == 0
    with shop.begin():
        fence.MYSQL.guard(shop.source, holder(1))
        shop.run(SELL)
    assert execute(kind, SALES) == 1


def test_snapshot_conflict_undoes_a_guard_as_a_deadlock_does(kind, engine):
    with pytest.raises(fence.TransactionLostError), engine.begin() as source:
        source.exec_driver_sql("SET innodb_snapshot_isolation = ON")
        fence.MYSQL.guard(source, holder(1))
        source.exec_driver_sql(SELL)
        execute(kind, "INSERT INTO seats (id) VALUES (1000)")
        with pytest.raises(sa.exc.DBAPIError, match="Record has changed"):
            source.exec_driver_sql("SELECT id FROM seats WHERE id = 1000 FOR UPDATE")
        assert source.exec_driver_sql(SALES).scalar() == 0
        source.exec_driver_sql(SELL)
    assert execute(kind, SALES) == 0
