import contextlib
import sqlite3
import subprocess
from types import SimpleNamespace
from urllib.parse import urlsplit

import psycopg
import pymysql
import pytest
from conftest import ROOT

from ticketing_reservations import InvalidError, fence

DIALECTS = {"postgresql": fence.POSTGRESQL, "mariadb": fence.MYSQL, "mysql": fence.MYSQL, "sqlite": fence.SQLITE}
SELL = "INSERT INTO sales VALUES (1)"
SALES = "SELECT count(*) FROM sales"
run = fence._run
on_servers = pytest.mark.parametrize("kind", ["postgresql", "mariadb", "mysql"])
on_all = pytest.mark.parametrize("kind", DIALECTS)


def holder(token, *keys, remaining=60):
    return SimpleNamespace(token=token, keys=keys or ["seat"], remaining=remaining)


@pytest.fixture(scope="module")
def url_of():
    urls = {}

    def url_of(kind):
        if kind not in urls:
            command = [ROOT / "scripts/database", "start", kind]
            server = stack.enter_context(subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE))
            if not (url := server.stdout.readline().decode().strip()):
                assert server.wait() == 77
                pytest.skip(f"{kind} is not installed")
            urls[kind] = url
        return urls[kind]

    with contextlib.ExitStack() as stack:
        yield url_of


@pytest.fixture
def connect(kind, url_of, tmp_path):
    def connect(autocommit=False):
        if kind == "sqlite":
            connection = sqlite3.connect(tmp_path / "db", isolation_level=None if autocommit else "DEFERRED")
            run(connection, "PRAGMA journal_mode = wal")
        elif kind == "postgresql":
            connection = psycopg.connect(url_of(kind), autocommit=autocommit, row_factory=psycopg.rows.dict_row)
        else:
            port = urlsplit(url_of(kind)).port
            connection = pymysql.connect(host="127.0.0.1", port=port, user="root", database="shop")
            connection.autocommit(autocommit)
        return stack.enter_context(contextlib.closing(connection))

    with contextlib.ExitStack() as stack:
        setup = connect(autocommit=True)
        for table, schema in ("ticketing_fence", DIALECTS[kind].schema), ("sales", "CREATE TABLE sales (seat int)"):
            run(setup, f"DROP TABLE IF EXISTS {table}")
            run(setup, schema)
        yield connect


@on_all
@pytest.mark.parametrize("autocommit", [False, True])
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
        (holder(1, "A", "a ", "it's %s \\ ? 좌석\0"), False, None),
        (holder(9, "a", remaining=0), False, fence.ExpiredError),
    ]:
        expectation = pytest.raises(error) if error else contextlib.nullcontext()
        with expectation, dialect.transaction(connection, grant, once=once):
            run(connection, SELL)
    assert run(connect(), SALES) == 4


@on_all
def test_guard_rejects_autocommit(kind, connect):
    with pytest.raises(InvalidError, match="autocommit"):
        DIALECTS[kind].guard(connect(autocommit=True), holder(1))


@on_all
@pytest.mark.parametrize("earlier_token", [None, 1, 2])
def test_snapshot_that_hides_a_sale(kind, connect, earlier_token):
    first, second, dialect = connect(), connect(), DIALECTS[kind]
    if earlier_token:
        dialect.guard(first, holder(earlier_token))
        first.commit()
    run(second, "SET TRANSACTION ISOLATION LEVEL REPEATABLE READ" if kind == "postgresql" else "BEGIN")
    assert run(second, SALES) == 0
    with dialect.transaction(first, holder(2)):
        run(first, SELL)
    with pytest.raises((fence.SnapshotError, psycopg.errors.SerializationFailure, sqlite3.OperationalError)):
        dialect.guard(second, holder(3))
    second.rollback()
    with dialect.transaction(second, holder(3)):
        assert run(second, SALES) == 1


@on_servers
def test_frozen_holder_is_aborted(kind, connect):
    frozen, successor, dialect = connect(), connect(), DIALECTS[kind]
    setting = "SHOW idle_in_transaction_session_timeout" if kind == "postgresql" else "SELECT @@wait_timeout"
    before = run(successor, setting)
    with pytest.raises((psycopg.Error, pymysql.Error)), dialect.transaction(frozen, holder(1, remaining=1.9)):
        run(frozen, "INSERT INTO sales VALUES (1), (1)")
        with dialect.transaction(successor, holder(2)):
            run(successor, SELL)
    assert run(successor, SALES) == 1
    assert run(successor, setting) == before
