"""Shops that were copied from earlier releases, and the migration of their orders."""

import shutil
import subprocess
import sys
from contextlib import closing
from uuid import uuid4

import pytest
from proxies import haproxy
from rig import PROJECT, ROOT, Shop, environment_for, free_address, proxy_file

RELEASES = {"1.16.0": "4a317656", "1.17.0": "283781b2"}

STEPS = """
import sys, django
from django.core.management import CommandError, call_command
from django.db import connection
django.setup()
call_command("migrate", "shop", sys.argv[1])
connection.cursor().execute(sys.argv[2])
call_command("migrate")
call_command("makemigrations", check=True)
try:
    call_command("settle")
except CommandError as error:
    print(error)
"""


def upgrade(database, directory, migration, insert):
    environment = environment_for(database, directory, PROJECT) | {"DJANGO_SETTINGS_MODULE": "shop.settings"}
    return subprocess.check_output([sys.executable, "-c", STEPS, migration, insert], env=environment, text=True)


def test_an_order_without_a_next_check_is_settled(database, tmp_path):
    old = database.create("from_the_last_release")
    columns = "id, buyer, active_for, cents, state, expires, payment, payment_url"
    row = f"'{uuid4()}', 'ann', 'ann', 6000, 'pending', '2000-01-01', '', ''"
    upgrade(old, tmp_path, "0004_payment", f"INSERT INTO shop_order ({columns}) VALUES ({row})")
    assert old.run("SELECT state FROM shop_order") == [("canceled",)]


def test_an_old_pending_order_is_reported_and_never_canceled(database, tmp_path):
    old = database.create("from_an_old_release")
    orders = {str(uuid4()): state for state in ("paid", "canceled", "pending", "pending")}
    rows = ", ".join(f"('{order}', 'ann', 6000, '{state}', '2000-01-01')" for order, state in orders.items())
    insert = f"INSERT INTO shop_order (id, buyer, cents, state, expires) VALUES {rows}"
    output = upgrade(old, tmp_path, "0003_stock", insert)
    assert "expired orders left for the next run: 2" in output
    assert {str(order): state for order, state in old.run("SELECT id, state FROM shop_order")} == orders


@pytest.mark.short_form_only_on("postgresql")
@pytest.mark.parametrize("release", RELEASES)
def test_an_earlier_copy_sells_behind_either_proxy(release, database, tmp_path):
    command = ["git", "archive", RELEASES[release], "examples/django/shop"]
    archive = subprocess.run(command, cwd=ROOT, capture_output=True, check=False)
    if archive.returncode:
        pytest.skip(f"this clone lacks release {release}; run git fetch --unshallow")
    subprocess.run(["tar", "-x"], cwd=tmp_path, input=archive.stdout, check=True)
    source = tmp_path / "examples/django"
    shutil.copy(PROJECT / "haproxy.cfg", source)

    with closing(Shop(database, tmp_path, source)) as shop:
        shop.reset()
        nginx = free_address()
        (tmp_path / "nginx.conf").write_text(proxy_file(PROJECT / "nginx.conf", shop.address, nginx))
        with shop.running(nginx, "nginx", "-e", "stderr", "-p", tmp_path, "-c", "nginx.conf"):
            assert shop.buyer("gala-A1", through=nginx).buy(floor=1) == "paid"
        assert "X-Request-Start is missing" not in shop.log.read_text()
        with haproxy(shop) as proxy:
            assert shop.buyer("gala-A2", through=proxy.address).buy(floor=1) == "paid"
        shop.audit()
