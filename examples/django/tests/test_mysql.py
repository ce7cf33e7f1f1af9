"""Sells on MySQL, as a user with a password."""

import subprocess
from contextlib import closing

import pytest
import test_take as take
import test_visit as visit
from rig import ROOT, Shop, migrated_database

pytestmark = pytest.mark.short_form_only_on("postgresql")


@pytest.fixture(scope="module")
def running_shop(tmp_path_factory):
    if subprocess.run([ROOT / "scripts/database", "install", "mysql"], check=False).returncode:
        pytest.skip("needs MySQL, which micromamba installs")
    directory = tmp_path_factory.mktemp("mysql")
    with migrated_database("mysql", directory) as database:
        database.run("CREATE USER shop IDENTIFIED BY 'secret'", "GRANT ALL ON shop.* TO shop")
        with closing(Shop(database, directory, DATABASE_URL=database.url.replace("root@", "shop:secret@"))) as shop:
            yield shop


@pytest.mark.parametrize(
    "test",
    [
        visit.test_the_order_is_what_is_selected,
        visit.test_the_buyer_can_cancel_and_choose_again,
        take.test_a_late_checkout_leaves_the_seat_to_the_next_cart,
        take.test_a_frozen_worker_does_not_stop_the_sale,
    ],
)
def test_on_mysql(shop, test):
    test(shop)


def test_the_pool_replaces_connections_that_the_idle_limit_has_ended(shop):
    ann = shop.buyer("gala-A1")
    form = ann.form(floor=1)
    connections = "SELECT 1 FROM information_schema.processlist WHERE user = 'shop'"
    shop.wait_until("MySQL has ended them", lambda: not shop.database.run(connections))
    assert ann.send(form) == "paid"
    shop.audit()
