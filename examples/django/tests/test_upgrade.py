"""The migration of the orders in a shop that was copied from an earlier release."""

import subprocess
import sys
from uuid import uuid4

from rig import PROJECT, environment_for, with_dashes

STEPS = """
import sys, django
from django.core.management import CommandError, call_command
from django.db import connection
django.setup()
call_command("migrate", "shop", sys.argv[1])
for statement in sys.argv[2:]:
    connection.cursor().execute(statement)
call_command("migrate")
call_command("makemigrations", check=True)
try:
    call_command("settle")
except CommandError as error:
    print(error)
"""


def upgrade(database, directory, migration, *statements):
    environment = environment_for(database, directory, PROJECT) | {"DJANGO_SETTINGS_MODULE": "shop.settings"}
    return subprocess.check_output([sys.executable, "-c", STEPS, migration, *statements], env=environment, text=True)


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


def test_a_sold_seat_gets_its_ticket(database, tmp_path):
    old = database.create("before_tickets")
    order = str(uuid4())
    columns = "id, buyer, cents, state, expires, payment, payment_url"
    insert = f"INSERT INTO shop_order ({columns}) VALUES ('{order}', 'ann', 6000, 'paid', '2000-01-01', '', '')"
    upgrade(old, tmp_path, "0005_next_check", insert, f"UPDATE shop_seat SET order_id = '{order}' WHERE name = 'gala-A1'")
    tickets = old.run("SELECT seat_id, order_id FROM shop_ticket")
    assert [(seat, with_dashes(owner)) for seat, owner in tickets] == [("gala-A1", order)]


def test_the_seats_get_places_from_their_names(database, tmp_path):
    old = database.create("before_rows")
    names = "gala-AA1", "gala-B10", "gala-B9", "royal-box", "gala-B" + "7" * 20
    upgrade(old, tmp_path, "0006_ticket", *(f"INSERT INTO shop_seat VALUES ('{name}', 6000)" for name in names))
    assert old.run("SELECT name, row_index, number FROM shop_seat ORDER BY row_index, number")[8:] == [
        ("gala-A9", 0, 9),
        ("gala-B9", 1, 9),
        ("gala-B10", 1, 10),
        ("gala-AA1", 2, 1),
        ("royal-box", 3, 0),
        (names[-1], 4, 777_777_777),
    ]
