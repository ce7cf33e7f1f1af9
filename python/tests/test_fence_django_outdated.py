"""Django instances from before the fence: the warning, the error, and the cost to code that does not fence."""

import copy
import gc
import os
import pickle
import subprocess
import sys
import tracemalloc
from contextlib import nullcontext, suppress
from functools import wraps

import pytest
import test_fence_django
from conftest import ROOT
from databases import DIALECTS, execute, holder, on
from django.apps import apps
from django.db import models, transaction
from django.db.models import F, signals

from ticketing_reservations import InvalidError, fence
from ticketing_reservations.fence import _second_connection

connection = test_fence_django.connection
on_all = on("postgresql18", "mariadb", "sqlite")


class LowerCase(models.TextField):
    def get_prep_value(self, value):
        return value.lower()


class Sale(models.Model):
    status = models.TextField(default="new")
    total = models.IntegerField(default=0)
    email = LowerCase(default="")
    ip = models.GenericIPAddressField(null=True)
    plan = models.JSONField(default=dict)
    updated = models.DateTimeField(auto_now=True)

    class Meta:
        app_label = "shop"


class Gala(Sale):
    dress = models.TextField(default="")

    class Meta:
        app_label = "shop"


@pytest.fixture
def sales(kind, connection):
    if "shop_sale" not in connection.introspection.table_names():
        with connection.schema_editor() as editor:
            editor.create_model(Sale)
            editor.create_model(Gala)
    return Sale.objects.using(kind)


@pytest.fixture
def sale(sales):
    return sales.get(pk=sales.create().pk)


@pytest.fixture
def fenced(kind, connection):
    return lambda: DIALECTS[kind].transaction(connection, holder(1))


def elsewhere(sale, change):
    execute(sale._state.db, f"UPDATE shop_sale SET {change} WHERE id = {sale.pk}")


@on_all
@pytest.mark.parametrize("raced", [False, True])
def test_only_another_transaction_causes_the_error(sales, sale, fenced, connection, raced):
    if raced:
        elsewhere(sale, "total = 1")
    with pytest.raises(fence.SnapshotError, match="changed its total since") if raced else nullcontext(), fenced():
        sales.filter(pk=sale.pk).update(total=F("total") + 5)
        with connection.cursor() as cursor:
            cursor.execute("UPDATE shop_sale SET status = 'paying' WHERE id = %s", [sale.pk])
        sale.total = 7
        sale.save()
        sales.filter(pk=sale.pk).update(total=8)
        sale.save()
    assert sales.get(pk=sale.pk).total == (1 if raced else 7)


@on_all
def test_own_writes_before_the_fence(kind, sales, sale, connection):
    with transaction.atomic(kind):
        sale.status = "paying"
        sale.save()
        created = sales.create()
        sales.filter(pk=sale.pk).update(status="authorized")
        DIALECTS[kind].guard(connection, holder(1))
        sales.filter(pk=created.pk).update(total=3)
        sale.save()
        created.save()
    assert sales.get(pk=sale.pk).status == "paying"


@on("sqlite")
def test_double_sale_is_rejected_in_a_test_that_never_commits(kind, sales, connection):
    with pytest.raises(fence.SnapshotError), transaction.atomic(kind):
        sale = sales.create()
        sales.filter(pk=sale.pk).update(status="sold")
        DIALECTS[kind].guard(connection, holder(1))
        sale.save()


@on("sqlite")
def test_sale_of_another_row_excuses_nothing(kind, sales, connection):
    with pytest.raises(fence.SnapshotError), transaction.atomic(kind):
        free, sold = sales.create(), sales.create()
        sales.filter(pk=sold.pk).update(status="sold")
        DIALECTS[kind].guard(connection, holder(1))
        for sale in free, sold:
            sale.status = "paid"
            sale.save()


@on("sqlite")
def test_committed_save_does_not_excuse_the_value_that_it_replaced(kind, sale, fenced):
    with transaction.atomic(kind):
        sale.total = 1  # a refund returns the last ticket
        sale.save()
    elsewhere(sale, "total = 0")
    with pytest.raises(fence.SnapshotError), fenced():
        sale.total -= 1
        sale.save()


@on("postgresql18")
def test_row_of_another_tenant_excuses_nothing(kind, sale, fenced, connection):
    execute(kind, "CREATE SCHEMA venue", "CREATE TABLE venue.shop_sale AS SELECT * FROM shop_sale")
    execute(kind, "UPDATE venue.shop_sale SET status = 'sold'")
    with pytest.raises(fence.SnapshotError), fenced(), connection.cursor() as cursor:
        cursor.execute("SET LOCAL search_path = venue")
        sale.save()


@on("postgresql18")
def test_second_connection_does_not_wait_for_the_first(sales, sale, fenced, connection, monkeypatch):
    monkeypatch.setattr(_second_connection, "_pauses", {})
    with fenced(), connection.cursor() as cursor:
        cursor.execute("LOCK TABLE shop_sale")
        sales.filter(pk=sale.pk).update(total=1)
        sale.total = 2
        sale.save()
    assert sales.get(pk=sale.pk).total == 2


@on("sqlite")
def test_callbacks_may_change_and_save_the_instance(sales, sale, fenced):
    def after_save(instance, **_):
        if instance.total == 0:
            instance.total = 10
            instance.save()
        instance.status = "only in memory"

    signals.post_save.connect(after_save, sender=Sale)
    try:
        for _ in range(2):
            with fenced():
                sale.status = "paid"
                sale.save()
    finally:
        signals.post_save.disconnect(after_save, sender=Sale)
    assert sales.get(pk=sale.pk).total == 10


@on_all
@pytest.mark.parametrize("values", [{"ip": ""}, {"ip": "2001:0DB8::0001"}, {"email": "Ada@Example.com"}])
def test_normalized_value_is_no_change(sales, fenced, values):
    sale = sales.create(**values)
    with fenced():
        sale.status = "paid"
        sale.save()
    assert sales.get(pk=sale.pk).status == "paid"


@on("sqlite")
def test_instance_built_before_the_fence_warns_only_if_it_updates_a_row(kind, sales, sale, fenced, mode, warnings):
    def save_again(instance, created, **_):
        if created:
            instance.save()

    inserted, saved_twice = Sale(pk=sale.pk + 1), Sale(pk=sale.pk + 2)
    keyless = Sale()
    keyless._state.db = kind  # as assigning a related object does
    refreshed, cached = Sale(pk=sale.pk), Sale(pk=sale.pk, status="paid")
    signals.post_save.connect(save_again, sender=Sale)
    try:
        with fenced():
            saved_twice.save(using=kind)
    finally:
        signals.post_save.disconnect(save_again, sender=Sale)
    with fenced():
        refreshed.refresh_from_db(using=kind)
        for instance in inserted, inserted, keyless, refreshed, Sale(pk=sale.pk):
            instance.save(using=kind)
    assert not warnings()
    elsewhere(sale, "status = 'sold'")
    with fenced():
        cached.save(using=kind)
    assert len(warnings()) == 1
    assert sales.get(pk=sale.pk).status == "paid"


@on("sqlite")
def test_instance_built_and_refreshed_before_the_fence_overwrites_no_sale(kind, sale, fenced):
    built = Sale(pk=sale.pk)
    built.refresh_from_db(using=kind)
    elsewhere(sale, "status = 'sold'")
    with pytest.raises(fence.SnapshotError), fenced():
        built.save()


@on("sqlite")
def test_rolled_back_insert_may_be_repeated(kind, sales, fenced, warnings):
    with suppress(KeyError), transaction.atomic(kind):
        sale = sales.create()
        raise KeyError
    sale._state.adding = True
    with fenced():
        sale.save()
    assert sales.filter(pk=sale.pk).exists()
    assert not warnings()


@on("sqlite")
def test_save_after_any_rollback(kind, sales, sale, fenced):
    with suppress(KeyError), transaction.atomic(kind):
        sale.status = "paid"
        sale.save()
        raise KeyError
    with transaction.atomic(kind), suppress(KeyError), transaction.atomic(kind):
        undone = sales.get(pk=sale.pk)
        undone.total = 1
        undone.save()
        raise KeyError
    with fenced():
        undone.save(update_fields=["total"])
        sales.filter(pk=sale.pk).update(total=0)
    with suppress(KeyError), fenced():
        created = sales.create()
        raise KeyError
    with fenced():
        sale.save()
        created.save()
    assert sales.filter(pk__in=[sale.pk, created.pk]).count() == 2


@on("sqlite")
@pytest.mark.parametrize("load", ["whole", "deferred", "pickled", "copied", "child"])
def test_lost_update_is_an_error_unless_switched_off(kind, sales, sale, fenced, mode, warnings, monkeypatch, load):
    monkeypatch.setattr(apps, "get_model", apps.get_registered_model)  # for unpickling, as no app is installed
    loaded = {
        "whole": lambda: sale,
        "deferred": lambda: sales.only("total").get(pk=sale.pk),
        "pickled": lambda: pickle.loads(pickle.dumps(sale)),
        "copied": lambda: copy.deepcopy(sale),
        "child": Gala.objects.using(kind).create,
    }[load]()
    elsewhere(loaded, "total = 1")
    rejected = pytest.raises(fence.SnapshotError, match="TICKETING_FENCE_OUTDATED=warn")
    with rejected if mode == "error" else nullcontext(), fenced():
        loaded.total = 2
        loaded.save()
    assert sales.get(pk=loaded.pk).total == (1 if mode == "error" else 2)
    assert len(warnings()) == 1


@on("sqlite")
def test_warning_needs_no_race_and_comes_once(sales, sale, fenced, mode, warnings):
    for _ in range(2):
        with fenced():
            sales.get(pk=sale.pk)  # another instance of the row excuses nothing
            sale.plan = {"A1": "ada"}
            line = sys._getframe().f_lineno + 1
            sale.save(update_fields=["plan"])
    [warning] = warnings()
    assert warning.startswith(f"{__file__}:{line}: ")
    assert "Sale" in warning and "refresh_from_db()" in warning


@on("sqlite")
def test_program_that_follows_the_rule_gets_no_warning(sales, sale, fenced, mode, warnings):
    partly, computed, deferred = sales.get(pk=sale.pk), sales.get(pk=sale.pk), sales.only("id").get(pk=sale.pk)
    built = Sale()
    elsewhere(sale, "total = 1")
    with fenced():
        sale.refresh_from_db()
        sale.total += 1
        sale.save()
        partly.refresh_from_db(fields=["total"])
        partly.total += 1
        partly.save(update_fields=["total"])
        computed.total = F("total") + 1
        computed.save(update_fields=["total", "updated"])
        deferred.total += 1
        deferred.save()
        built.save(using=sales.db)
        for current in built, sales.get(pk=sale.pk), sales.create(), *sales.bulk_create([Sale()]):
            current.save()
    partly.save(update_fields=["status"])
    assert sales.get(pk=sale.pk).total == 5
    assert warnings() == []


@on("sqlite")
@pytest.mark.parametrize("chosen", ["error", "warn"])
def test_refresh_counts_if_a_library_kept_the_original_method(kind, sale, fenced, warnings, chosen):
    fence.set_outdated("warn")
    original = models.Model.refresh_from_db
    meta = type("Meta", (), {"proxy": True, "app_label": "shop"})
    method = wraps(original)(lambda instance, **options: original(instance, **options))
    tracked = type(f"Tracked_{chosen}", (Sale,), {"__module__": __name__, "Meta": meta, "refresh_from_db": method})
    fence.set_outdated(chosen)
    try:
        loaded = tracked.objects.using(kind).get(pk=sale.pk)
        elsewhere(sale, "total = 1")
        with fenced():
            loaded.refresh_from_db()
            loaded.save()
        assert warnings() == []
        elsewhere(sale, "total = 2")
        loaded.refresh_from_db()
        with fenced():
            loaded.save()
    finally:
        fence.set_outdated(None)


@on("sqlite")
def test_save_after_a_manual_commit_is_not_fenced(sales, sale, connection, fenced, warnings):
    connection.set_autocommit(False)
    with fenced():
        pass
    sale.save()
    assert warnings() == []


@on("sqlite")
def test_ordinary_code_is_undisturbed(sales, sale, fenced):
    for context in nullcontext(), fenced():
        with context:
            for signal in signals.post_init, signals.pre_save, signals.post_save:
                signal.send(Sale, instance=sale, created=True)
                signal.send(Sale)
    with fenced():
        assert not signals.post_init.has_listeners(Sale)  # it would slow the loads of every thread
        saved = sales.create(status="private")
    for instance in saved, sales.get(pk=saved.pk), sales.only("status").get(pk=saved.pk):
        instance.status = ""
        for pickled in pickle.dumps(instance), pickle.dumps(vars(instance)):
            assert b"private" not in pickled
            assert b"ticketing_reservations" not in pickled
    gc.collect()  # the tracebacks of earlier tests refer to the receivers
    assert not signals.pre_save.has_listeners(Sale)


@on("sqlite")
def test_remembered_values_take_little_memory(sales):
    sales.bulk_create(Sale() for _ in range(500))

    def bytes_per_row():
        gc.collect()
        tracemalloc.start(50)
        rows = list(sales.all())
        gc.collect()  # empties the free lists
        snapshot = tracemalloc.take_snapshot()
        tracemalloc.stop()
        own = snapshot.filter_traces([tracemalloc.Filter(True, __file__, all_frames=True)])  # without other threads
        return sum(trace.size for trace in own.traces) / len(rows)

    sizes = {}
    for chosen in "warn", "error":
        fence.set_outdated(chosen)
        sizes[chosen] = min(bytes_per_row() for _ in range(3))  # tracemalloc also counts caches
    fence.set_outdated(None)
    assert 0 < sizes["error"] - sizes["warn"] <= 108  # bytes, which is room for one tuple of the values


@pytest.mark.parametrize(
    ("variable", "program", "patched"),
    [
        ("", "from ticketing_reservations import Client", False),
        ("", "import ticketing_reservations as t; t.fence.POSTGRESQL", True),
        ("", "from ticketing_reservations import fence; fence.set_outdated('warn')", False),
        ("warn", "from ticketing_reservations import fence", False),
    ],
)
def test_model_is_patched_only_for_the_error(variable, program, patched):
    lines = ["from django.db.models import Model", "old = dict(vars(Model))", program, "print(old != vars(Model))"]
    environment = os.environ | {"TICKETING_FENCE_OUTDATED": variable, "PYTHONPATH": str(ROOT / "python/src")}
    output = subprocess.check_output([sys.executable, "-B", "-c", "\n".join(lines)], env=environment, text=True)
    assert output == f"{patched}\n"


@on("sqlite")
def test_unknown_mode_is_rejected(fenced, monkeypatch):
    with pytest.raises(InvalidError, match="'off'"):
        fence.set_outdated("off")
    monkeypatch.setenv("TICKETING_FENCE_OUTDATED", "off")
    with pytest.raises(InvalidError, match="TICKETING_FENCE_OUTDATED"), fenced():
        pytest.fail("the block ran")
