"""Runs the buyer of browser/ in Chromium, behind the guide's gate. SCREENSHOTS names a directory for every page."""

import os
import subprocess
from contextlib import ExitStack

import pytest
from rig import TESTS, free_address, is_listening, kill
from test_manual import gate_command


@pytest.mark.short_form_only_on("mariadb")
def test_a_buyer_in_chromium(shop):
    shop.database.run("DELETE FROM shop_seat WHERE name = 'gala-A0' OR length(name) > 7")  # the example's stock
    gate, dashboard = free_address(), free_address()
    token = shop.environment["ADMIN_TOKEN"]
    with ExitStack() as servers:
        start = f"TICKETING_ADMIN_TOKEN=$ADMIN_TOKEN {gate_command(shop.address, gate, dashboard)}"
        servers.callback(kill, shop.spawn("sh", "-c", start))
        shop.wait_until("the gate listens", lambda: is_listening(gate))
        variables = {"GATE": gate, "GATE_ADMIN": dashboard, "TICKETING_ADMIN_TOKEN": token}
        command = ["go", "test", "-tags", "shops", "-vet=off", "-count=1", "-v", "."]
        run = subprocess.run(command, cwd=TESTS / "browser", env=os.environ | variables, capture_output=True, text=True, check=False)
    assert run.returncode == 0, run.stdout + run.stderr
    assert "--- PASS" in run.stdout, run.stdout

    assert sorted(shop.orders().values()) == ["canceled", "paid", "pending"]
    shop.finish_debits()
    shop.expire_orders()
    assert shop.settle() == 0
    assert sorted(shop.charges().values()) == [2000, 18000]
    shop.audit()
