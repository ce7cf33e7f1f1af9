"""Paying on the mock provider's page."""

import urllib.request
from uuid import uuid4

from buyer import AT_PROVIDER, DECLINED
from rig import BUSY


def test_a_decline_keeps_the_tickets_and_the_price(shop):
    ann, bob = shop.buyer("gala-A1"), shop.buyer()
    form = ann.form(floor=2)
    shop.database.run("UPDATE shop_tier SET cents = 4500")
    assert ann.check_out(form) == AT_PROVIDER
    assert "asks for €150.00" in ann.text()
    assert ann.pay(form, "declined") == DECLINED
    assert bob.reserve("gala-A1") == "409 Seat gala-A1 is sold."
    assert ann.state_of(form) == "pending"
    assert "Total €150.00" in ann.text()
    assert ann.pay(form) == "paid"
    shop.audit()


def test_prices_are_exact(shop):
    for cents, price in (0, "€0.00"), (5, "€0.05"), (1999, "€19.99"), (123456789, "€1,234,567.89"):
        shop.database.run(f"UPDATE shop_tier SET cents = {cents}")
        assert f"{price} each" in shop.buyer().page


def test_a_late_buyer_starts_no_payment(shop):
    ann, bob = shop.buyer("gala-A1"), shop.buyer("gala-A2")
    pressed, reloaded = ann.form(), bob.form()
    assert [ann.review(pressed), bob.check_out(reloaded)] == ["pending", AT_PROVIDER]
    shop.expire_orders()
    assert [ann.press("pay", pressed), bob.state_of(reloaded)] == ["canceled", "canceled"]
    shop.audit()


def test_a_free_order_needs_no_provider(shop):
    shop.database.run("UPDATE shop_tier SET cents = 0")
    ann = shop.buyer()
    assert ann.check_out(ann.form(floor=2), shop.trap("fail", "before (start|outcome)")) == "paid"
    shop.audit()


def test_the_buyer_can_pay_after_an_outage_of_the_provider(shop):
    ann = shop.buyer("gala-A1")
    form = ann.form()
    assert ann.check_out(form, shop.trap("fail", "after start")) == BUSY
    assert ann.look() == "pending"
    assert ann.press("pay", form) == AT_PROVIDER
    ann.pay_and_leave(form)
    assert ann.press("cancel", form, shop.trap("fail", "before outcome")) == BUSY
    assert ann.press("cancel", form) == "paid"
    shop.audit()


def test_a_double_click_starts_one_payment(shop):
    ann = shop.buyer()
    form = ann.form(floor=1)
    slow_provider = shop.trap("pause", "after start")
    first = shop.start(ann.check_out, form, slow_provider)
    slow_provider.wait()
    shop.database.run("UPDATE shop_order SET paying_until = '2100-01-01'")  # however slow this test is
    arrival = shop.trap("pause", "after (UPDATE shop_order|start)")
    second = shop.start(ann.check_out, form, arrival)
    arrival.wait()
    arrival.release()
    slow_provider.release()
    assert [first.result(), second.result()] == [AT_PROVIDER, AT_PROVIDER]
    assert shop.ledger("SELECT count(*) FROM payment") == [(1,)]
    assert ann.pay(form) == "paid"
    shop.audit()


def test_a_click_after_a_stalled_one_shows_one_payment(shop):
    ann = shop.buyer()
    form = ann.form(floor=1)
    trap = shop.trap("pause", "after start")
    first = shop.start(ann.check_out, form, trap)
    trap.wait()
    shop.database.run("UPDATE shop_order SET paying_until = '2000-01-01'")
    assert ann.check_out(form) == AT_PROVIDER
    shown = form.payment_url
    trap.release()
    assert first.result() == AT_PROVIDER
    assert form.payment_url == shown, "the buyer can pay twice"
    assert ann.pay(form) == "paid"
    shop.audit()


def test_a_debit_keeps_its_tickets(shop):
    ann, bob = shop.buyer("gala-A1"), shop.buyer("gala-A2")
    good, failing = ann.form("debit", floor=2), bob.form("failing debit", floor=2)
    assert [ann.send(good), bob.send(failing)] == ["pending", "pending"]
    assert ann.buttons() == []
    assert "minute" not in ann.text()
    assert ann.press("pay", good) == "pending"  # in a tab that was still open
    assert bob.press("cancel", failing) == "pending"
    assert "cannot be canceled" in bob.last_page
    shop.expire_orders()
    assert shop.settle() == 0
    assert ann.reserve("gala-A2") == "409 Seat gala-A2 is sold."
    assert ann.buy(floor=1) == "paid"

    shop.finish_debits()
    shop.expire_orders()
    assert shop.settle() == 0
    assert [shop.orders()[form.id] for form in (good, failing)] == ["paid", "canceled"]
    shop.audit()


def send_webhook(shop, body):
    browser = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    with browser.open(f"http://{shop.address}/webhook", body, shop.patience) as response:
        return response.status


def test_a_webhook_only_prompts_a_check(shop):
    for webhook, state in ("twice", "paid"), ("early", "pending"), ("never", "pending"):
        ann = shop.buyer()
        form = ann.form(floor=1)
        assert ann.check_out(form) == AT_PROVIDER
        assert send_webhook(shop, form.id.encode()) == 200
        assert shop.orders()[form.id] == "pending", "the shop has believed a webhook"
        ann.pay_and_leave(form, webhook=webhook)
        assert shop.orders()[form.id] == state, webhook
        assert ann.state_of(form) == "paid"
    for body in b"", b"\xff\0", b"' OR 1=1", str(uuid4()).encode():
        assert send_webhook(shop, body) == 200
    shop.audit()
