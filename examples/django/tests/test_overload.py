"""Checkouts that have waited for a thread. The buyers play the proxy; test_manual.py uses nginx."""

import re
import runpy
import time
from contextlib import closing
from unittest.mock import patch

import pytest
from rig import PERMITS, PROJECT, TOO_MANY, Shop


def buy(shop, stamp):
    """Return the outcome of a checkout with this stamp."""
    buyer = shop.buyer()
    form = buyer.form(floor=1)
    buyer.browser.addheaders = [] if stamp is None else [("X-Request-Start", stamp)]
    return buyer.send(form)


def ago(seconds):
    return f"t={time.time() - seconds:.3f}"


def test_only_a_late_checkout_is_refused(shop):
    assert buy(shop, ago(11)) == TOO_MANY
    assert shop.orders() == {}
    assert buy(shop, ago(6)) == "paid"
    shop.audit()


def test_a_checkout_in_time_waits_for_a_permit(shop):
    permits = [shop.ticketing.create(f"permit-{number}", semaphore="standing", lease=600) for number in range(PERMITS)]
    outcome = shop.start(buy, shop, ago(3))
    shop.wait_until("the buyer waits", lambda: shop.waiting_for_permits() == 1)
    permits[0].end()
    assert outcome.result() == "paid"
    shop.audit()


def test_a_permit_may_not_take_most_of_the_buyers_patience(shop):
    buyer = shop.buyer()
    form = buyer.form(floor=1)
    shop.admin.set_semaphore("standing", open_at="+15s")
    assert buyer.send(form).startswith("503 Too many buyers are ahead of you.")


def test_a_refusal_needs_no_answer_from_ticketing(shop):
    buyer = shop.buyer()
    form = buyer.form(floor=1)
    shop.stop_node()
    buyer.browser.addheaders = [("X-Request-Start", ago(11))]
    assert buyer.send(form) == TOO_MANY


def test_a_stamp_may_have_any_unit(shop):
    then = int(time.time()) - 11
    for stamp in f"t={then}.123", f"{then}", f"{then}123", f"t={then}123456":
        assert buy(shop, stamp) == TOO_MANY, stamp


@pytest.mark.short_form_only_on("postgresql")
def test_refusals_are_logged_once_with_their_age(database, tmp_path):
    with closing(Shop(database, tmp_path)) as shop:
        shop.reset()
        for _ in range(3):
            assert buy(shop, ago(600)) == TOO_MANY
        assert len(re.findall(r"X-Request-Start is 6\d\d\.\d s old; .* clock", shop.log.read_text())) == 1


def test_refusals_are_logged_again_after_a_minute(caplog):
    warn_of_refusal = runpy.run_path(PROJECT / "shop/overload.py")["warn_of_refusal"]
    for now, lines in (1000, 1), (1059, 1), (1060, 2), (1061, 2):
        with patch("time.monotonic", return_value=now):
            warn_of_refusal(11)
        assert len(caplog.records) == lines


@pytest.mark.short_form_only_on("postgresql")
def test_an_unusable_stamp_refuses_nobody_and_is_logged_once(database, tmp_path):
    with closing(Shop(database, tmp_path)) as shop:
        shop.reset()
        assert buy(shop, ago(0)) == "paid"
        assert "X-Request-Start" not in shop.log.read_text()
        for stamp in None, "", "soon", "t=nan", "t=-inf", "t=0", "t=-1", "9" * 5000, ago(-600):
            assert buy(shop, stamp) == "paid", stamp
            assert shop.log.read_text().count("X-Request-Start is missing") == 1
        shop.audit()
