"""The fence in Django's transactions."""

import importlib
from contextlib import suppress
from urllib.parse import urlsplit

import databases
import django
import pymysql
import pytest
from databases import DIALECTS, address, execute, holder, idle_limit_query, mysql_options, on, run
from django.conf import settings
from django.db import IntegrityError, connections, models, transaction
from django.db.models.functions import Upper

from ticketing_reservations import InvalidError, fence

pymysql.install_as_MySQLdb()
settings.configure(
    DATABASES={
        "default": {},
        "postgresql18": {"ENGINE": "django.db.backends.postgresql", "NAME": "postgres", "USER": "postgres"},
        "mariadb": {"ENGINE": "django.db.backends.mysql"},
        "sqlite": {"ENGINE": "django.db.backends.sqlite3"},
    }
)
django.setup()
importlib.reload(fence)  # a project imports it after Django
pytestmark = on("postgresql18", "mariadb", "sqlite")


class Seat(models.Model):
    buyer = models.TextField(null=True)

    class Meta:
        app_label = "shop"
        db_table = "seats"


@pytest.fixture
def connection(kind):
    databases.reset(kind)
    connection = connections[kind]
    if kind == "sqlite":
        connection.settings_dict.update(NAME=address(kind))
    elif kind == "mariadb":
        connection.settings_dict.update(OPTIONS=mysql_options(kind))
    else:
        connection.settings_dict.update(HOST="127.0.0.1", PORT=urlsplit(address(kind)).port)
    connection.ensure_connection()
    yield connection
    connection.close()


def sold(kind):
    return execute(kind, "SELECT count(buyer) FROM seats")


@pytest.mark.parametrize("given", ["wrapper", "driver", "wrapper without autocommit"])
def test_nested_atomic_does_not_commit(kind, connection, given):
    connection.set_autocommit(given != "wrapper without autocommit")
    source = connection.connection if given == "driver" else connection
    with DIALECTS[kind].transaction(source, holder(2)):
        Seat.objects.using(kind).get_or_create(id=2, buyer="ada")
        assert sold(kind) == 0
    assert sold(kind) == 1
    with pytest.raises(fence.StaleError), DIALECTS[kind].transaction(source, holder(1)):
        pytest.fail("the block ran")


def test_swallowed_error(kind, connection):
    seats = Seat.objects.using(kind)
    with pytest.raises(fence.TransactionLostError), DIALECTS[kind].transaction(connection, holder(1)):
        seats.update(buyer="ada")
        with suppress(IntegrityError):
            seats.create(id=1)
    assert sold(kind) == 0
    with DIALECTS[kind].transaction(connection, holder(1)):
        seats.update(buyer="ada")
        with suppress(IntegrityError), transaction.atomic(kind):
            seats.create(id=1)
    assert sold(kind) == 1


def test_inside_atomic_only_guard_works(kind, connection):
    dialect = DIALECTS[kind]
    with pytest.raises(InvalidError, match="autocommit"):
        dialect.guard(connection, holder(1))
    with transaction.atomic(kind):
        with pytest.raises(InvalidError, match=r"guard\(\)"), dialect.transaction(connection, holder(2)):
            pytest.fail("the block ran")
        dialect.guard(connection, holder(2))
    with pytest.raises(fence.StaleError), transaction.atomic(kind):
        dialect.guard(connection, holder(1))


def test_on_commit_runs_after_the_commit_and_without_the_idle_limit(kind, connection):
    def observe():
        return sold(kind), kind == "sqlite" or run(connection, idle_limit_query(kind))

    _, limit = observe()
    seen = []
    with DIALECTS[kind].transaction(connection, holder(1)):
        transaction.on_commit(lambda: seen.append(observe()), using=kind)
        Seat.objects.using(kind).update(buyer="ada")
    assert seen == [(1, limit)]
    with pytest.raises(KeyError), DIALECTS[kind].transaction(connection, holder(1)):
        raise KeyError
    assert observe() == (1, limit)


def test_idle_limit_is_restored_on_the_connection_that_a_health_check_opens(kind, connection, monkeypatch):
    query = "SELECT 1" if kind == "sqlite" else idle_limit_query(kind)
    monkeypatch.setitem(connection.settings_dict, "CONN_HEALTH_CHECKS", True)
    monkeypatch.setitem(connection.settings_dict, "CONN_MAX_AGE", None)
    connection.close()
    limit = run(connection, query)
    connection.close_if_unusable_or_obsolete()  # as between two requests
    monkeypatch.setattr(connection, "is_usable", lambda: False)
    with DIALECTS[kind].transaction(connection, holder(1)):
        pass
    assert run(connection, query) == limit


@pytest.mark.parametrize("update_fields", [None, ["buyer"]])
def test_outdated_instance_is_not_saved(kind, connection, update_fields):
    seat = Seat.objects.using(kind).get(id=1)
    execute(kind, "UPDATE seats SET buyer = 'ada'")
    seat.buyer = "bob"
    with pytest.raises(fence.SnapshotError, match="Seat"), DIALECTS[kind].transaction(connection, holder(1)):
        seat.save(update_fields=update_fields)
    with pytest.raises(fence.SnapshotError), transaction.atomic(kind):
        DIALECTS[kind].guard(connection, holder(1))
        with suppress(KeyError), transaction.atomic(kind):
            raise KeyError
        seat.save(update_fields=update_fields)
    assert execute(kind, "SELECT buyer FROM seats") == "ada"
    with transaction.atomic(kind):  # without a fence
        seat.save(update_fields=update_fields)
    assert execute(kind, "SELECT buyer FROM seats") == "bob"


def test_expression_depends_on_nothing_loaded(kind, connection):
    seat = Seat.objects.using(kind).get(id=1)
    execute(kind, "UPDATE seats SET buyer = 'ada'")
    with DIALECTS[kind].transaction(connection, holder(1)):
        seat.buyer = Upper("buyer")
        seat.save()
    assert execute(kind, "SELECT buyer FROM seats") == "ADA"


def test_current_instance_is_saved(kind, connection):
    seats = Seat.objects.using(kind)
    seat = seats.get(id=1)
    for fields in None, ["buyer"]:
        seats.update(buyer=f"elsewhere, {fields}")
        seat.refresh_from_db(fields=fields)
        for buyer in "ada", "bob":
            with DIALECTS[kind].transaction(connection, holder(1)):
                seat.buyer = buyer
                seat.save()
    with DIALECTS[kind].transaction(connection, holder(1)):
        loaded_inside = seats.get(id=1)
        seats.update(buyer="cat")
        loaded_inside.save()
    assert execute(kind, "SELECT buyer FROM seats") == "bob"


def test_save_is_retried_after_a_rollback(kind, connection):
    seat = Seat.objects.using(kind).get(id=1)
    seat.buyer = "ada"
    with suppress(KeyError), DIALECTS[kind].transaction(connection, holder(1)):
        seat.save()
        raise KeyError
    with DIALECTS[kind].transaction(connection, holder(1)):
        seat.save()
    assert execute(kind, "SELECT buyer FROM seats") == "ada"
    execute(kind, "UPDATE seats SET buyer = NULL")  # a refund, which the instance has not seen
    with pytest.raises(fence.SnapshotError), DIALECTS[kind].transaction(connection, holder(1)):
        seat.save()


def test_update_of_another_row_excuses_no_instance(kind, connection):
    seats = Seat.objects.using(kind)
    seat = seats.get(id=1)
    execute(kind, "UPDATE seats SET buyer = 'bob'")
    seats.create(id=2, buyer="ada")
    with pytest.raises(fence.SnapshotError), DIALECTS[kind].transaction(connection, holder(1)):
        assert seats.filter(buyer="ada").update(buyer=None) == 1
        seat.buyer = "ada"
        seat.save()
    assert execute(kind, "SELECT buyer FROM seats WHERE id = 1") == "bob"


def test_retry_does_not_take_another_sale_for_its_own(kind, connection):
    seat = Seat.objects.using(kind).get(id=1)
    seat.buyer = "sold"
    with suppress(KeyError), DIALECTS[kind].transaction(connection, holder(1)):
        seat.save()
        raise KeyError
    execute(kind, "UPDATE seats SET buyer = 'sold'")
    with pytest.raises(fence.SnapshotError), DIALECTS[kind].transaction(connection, holder(2)):
        seat.save()


def test_save_is_retried_after_a_savepoint(kind, connection):
    seat = Seat.objects.using(kind).get(id=1)
    seat.buyer = "ada"
    with DIALECTS[kind].transaction(connection, holder(1)):
        with suppress(KeyError), transaction.atomic(kind):
            seat.save()
            raise KeyError
        seat.save()
        seat.save()
    assert execute(kind, "SELECT buyer FROM seats") == "ada"
