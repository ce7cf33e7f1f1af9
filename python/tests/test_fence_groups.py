"""Several carts in one fenced transaction."""

import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, suppress

import databases
import pytest
from conftest import PATIENCE
from databases import DIALECTS, SALES, SELL, execute, holder, on, run

from ticketing_reservations import InvalidError, fence
from ticketing_reservations.testing import FakeServer


@pytest.fixture
def connection(kind):
    databases.reset(kind)
    with closing(databases.connect(kind)) as connection:
        yield connection


def sell(kind, connection, holders, **options):
    with DIALECTS[kind].transaction(connection, holders, **options):
        run(connection, SELL)


@on(*DIALECTS)
def test_each_key_is_fenced_with_the_token_of_its_own_cart(kind, connection):
    group = [holder(9, "a", "c"), holder(5, "b", "d")]
    sell(kind, connection, group, once=True)
    sell(kind, connection, holder(6, "d"))
    for holders, once, error in [
        (group, False, fence.StaleError),
        (group[:1], True, fence.RepeatedError),
        (holder(8, "c"), False, fence.StaleError),
        ([holder(20, "x"), holder(21, "x")], False, fence.StaleError),
        ([holder(20, "a"), holder(21, "x", remaining=0)], False, fence.ExpiredError),
        ([], False, InvalidError),
    ]:
        with pytest.raises(error):
            sell(kind, connection, holders, once=once)
    sell(kind, connection, (holder(9, "a"), holder(5, "b"), holder(1, "x")))
    assert execute(kind, SALES) == 3


@on("sqlite")
def test_the_keys_of_all_carts_are_locked_in_byte_order(kind, connection):
    statements = []
    connection.set_trace_callback(statements.append)
    fence.SQLITE.guard(connection, [holder(1, "d", "b"), holder(2, "c", "a", "e")])
    locked = [statement.split("'")[1] for statement in statements if statement.startswith("INSERT")]
    assert bytes.fromhex("".join(locked)) == b"abcde"


@on("sqlite")
def test_a_commit_marks_every_cart(kind, connection):
    with FakeServer() as server, server.client.hold(keys="a") as first, server.client.hold(keys="b") as second:
        sell(kind, connection, [first, second])
        for key in "ab":
            server.expire(key)  # without the mark, leaving the block would raise LeaseLostError
    assert [first.ended, second.ended] == ["expired", "expired"]


@on("postgresql", "mariadb")
def test_a_late_group_does_not_deadlock_with_the_next_one(kind, connection):
    """With a guard for each cart, the two groups would lock their seats in opposite orders."""
    sell(kind, connection, holder(1, *"abcd"))
    start = threading.Barrier(2, timeout=PATIENCE)

    def buy(offset, first, second):
        with closing(databases.connect(kind)) as own:
            for token in range(10, 210, 10):
                start.wait()
                with suppress(fence.StaleError, fence.SnapshotError):
                    sell(kind, own, [holder(token + offset, *first), holder(token + offset + 1, *second)])

    with ThreadPoolExecutor() as threads:
        for group in threads.submit(buy, 0, "ab", "cd"), threads.submit(buy, 2, "bd", "ac"):
            group.result()
    assert execute(kind, SALES) > 20
