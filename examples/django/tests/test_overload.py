"""Checkouts that have waited for a thread. The buyers play the proxy; test_manual.py uses nginx."""

import time
from contextlib import closing

import pytest
from rig import PERMITS, TOO_MANY, Shop


def buy(shop, stamp):
    """Return the outcome of a checkout with this stamp."""
    buyer = shop.buyer()
    form = buyer.form(floor=1)
    buyer.browser.addheaders = [] if stamp is None else [("X-Request-Start", stamp)]
    return buyer.send(form)


def ago(seconds):
    return f"t={time.time() - seconds:.3f}"


def take_permits(shop, count):
    return [shop.ticketing.create(f"permit-{number}", semaphore="standing", lease=600) for number in range(count)]


def test_the_later_a_checkout_is_the_more_permits_must_be_free(shop):
    shop.admin.set_semaphore("standing", capacity=1000)
    take_permits(shop, 2)
    assert buy(shop, ago(600)) == TOO_MANY
    assert shop.orders() == {}
    assert buy(shop, ago(2)) == "paid"
    shop.audit()


def test_a_slow_clock_does_not_stop_the_sale(shop):
    for seconds in 2, 60, 86400:
        assert buy(shop, ago(seconds)) == "paid"
    shop.audit()


def test_a_late_checkout_does_not_join_a_queue(shop):
    shop.admin.pause_semaphore("standing")
    take_permits(shop, PERMITS // 2)
    assert buy(shop, ago(2)) == TOO_MANY
    assert shop.waiting_for_permits() == PERMITS // 2


def test_a_stamp_may_have_any_unit(shop):
    take_permits(shop, PERMITS - 1)
    then = int(time.time()) - 2
    for stamp in f"t={then}.123", f"{then}", f"{then}123", f"t={then}123456":
        assert buy(shop, stamp) == TOO_MANY, stamp


@pytest.mark.short_form_only_on("postgresql")
def test_an_unusable_stamp_refuses_nobody_and_is_logged_once(database, tmp_path):
    with closing(Shop(database, tmp_path)) as shop:
        shop.reset()
        assert buy(shop, ago(0)) == "paid"
        assert "X-Request-Start" not in shop.log.read_text()
        take_permits(shop, PERMITS - 1)
        for stamp in None, "", "soon", "t=nan", "t=-inf", "t=0", "t=-1", "9" * 5000, ago(-600):
            assert buy(shop, stamp) == "paid", stamp
            assert shop.log.read_text().count("X-Request-Start is missing") == 1
        shop.audit()
