"""The Stripe adapter, through Stripe's SDK against an emulator."""

import json
import re
import runpy
import shutil
import subprocess
import sys
import time
from contextlib import closing
from types import SimpleNamespace

import pytest
import stripe
from buyer import AT_PROVIDER, DECLINED
from rig import PROJECT, ROOT, Shop, copy_project
from stripe_emulator import API_KEY, CARDS, MINIMUM_SECONDS, ApiError, Emulator
from test_pay import send_webhook

pytestmark = pytest.mark.short_form_only_on("postgresql")
RETURN_URL = "http://127.0.0.1/orders/7"


@pytest.fixture(scope="module")
def emulator():
    with closing(Emulator()) as emulator:
        yield emulator


@pytest.fixture
def adapter(emulator, monkeypatch):
    monkeypatch.setattr(stripe, "enable_telemetry", False)
    monkeypatch.setenv("STRIPE_API_KEY", API_KEY)
    monkeypatch.setenv("STRIPE_API_BASE", emulator.url)
    monkeypatch.setenv("no_proxy", "127.0.0.1")
    return SimpleNamespace(**runpy.run_path(PROJECT / "shop/payments_stripe.py"))


def test_every_status(adapter, emulator):
    for *state, outcome, outcome_of_cancel in (
        ("open", "unpaid", None, None, False),
        ("open", "unpaid", "requires_payment_method", None, False),  # a decline
        ("open", "unpaid", "requires_action", None, False),  # 3-D Secure
        ("expired", "unpaid", None, False, False),
        ("expired", "unpaid", "canceled", False, False),
        ("complete", "paid", "succeeded", True, True),
        ("complete", "no_payment_required", None, True, True),
        ("complete", "unpaid", "processing", None, None),  # a debit
        ("complete", "unpaid", "requires_action", None, None),  # a voucher or a transfer
        ("complete", "unpaid", "requires_confirmation", None, None),
        ("complete", "unpaid", "requires_capture", None, None),
        ("complete", "unpaid", "succeeded", None, None),  # until the session follows
        ("complete", "unpaid", "requires_payment_method", False, False),
        ("complete", "unpaid", "canceled", False, False),
        ("a new status", "unpaid", None, None, None),
    ):
        payment, _ = adapter.start("7", 6000, RETURN_URL)
        emulator.set_state(payment, *state)
        assert adapter.outcome(payment, cancel=False) is outcome, state
        assert adapter.is_under_way(payment) is (state[0] == "complete"), state
        assert adapter.outcome(payment, cancel=True) is outcome_of_cancel, state
        assert adapter.outcome(payment, cancel=False) is outcome_of_cancel, state


def test_no_error_is_an_outcome(adapter, emulator, monkeypatch):
    with pytest.raises(adapter.NoAnswerError, match="too small"):
        adapter.start("7", 49, RETURN_URL)
    with pytest.raises(adapter.NoAnswerError, match="no such session"):
        adapter.outcome("unknown", cancel=True)
    payment, _ = adapter.start("7", 6000, RETURN_URL)
    for failure in 400, 401, 402, 403, 404, 409, 424, 429, 500, 502, 503, 504, "hang up":
        monkeypatch.setattr(emulator, "failure", failure)
        with pytest.raises(adapter.NoAnswerError):
            adapter.start("7", 6000, RETURN_URL)
        with pytest.raises(adapter.NoAnswerError):
            adapter.outcome(payment, cancel=True)


def test_a_session_expires_as_early_as_stripe_allows(adapter, emulator):
    payment, _ = adapter.start("7", 6000, RETURN_URL)
    assert int(emulator.sessions[payment]["expires_at"]) <= time.time() + MINIMUM_SECONDS + 60


@pytest.mark.parametrize(
    ("state", "outcome"), [(CARDS["good"], True), (CARDS["debit"], None), (("expired", "unpaid", None), False)]
)
def test_a_payment_or_a_second_click_comes_just_before_the_cancellation(adapter, emulator, monkeypatch, state, outcome):
    payment, _ = adapter.start("7", 6000, RETURN_URL)
    monkeypatch.setattr(emulator, "before_expire", lambda: emulator.set_state(payment, *state))
    assert adapter.outcome(payment, cancel=True) is outcome


def test_a_failed_cancellation_is_no_outcome(adapter, emulator, monkeypatch):
    def fail():
        raise ApiError(500, "failed by the test")

    payment, _ = adapter.start("7", 6000, RETURN_URL)
    monkeypatch.setattr(emulator, "before_expire", fail)
    with pytest.raises(adapter.NoAnswerError):
        adapter.outcome(payment, cancel=True)


@pytest.fixture
def stripe_shop(database, emulator, tmp_path):
    """Follows the guide's steps for Stripe."""
    source = copy_project(tmp_path)
    shutil.copy(source / "shop/payments_stripe.py", source / "shop/payments.py")
    urls = source / "shop/urls.py"
    urls.write_text("".join(line for line in urls.read_text().splitlines(True) if "provider/" not in line))
    emulator.sessions.clear()

    def charges():
        paid = (session for session in emulator.sessions.values() if session["payment_status"] == "paid")
        return {session["client_reference_id"]: session["amount_total"] for session in paid}

    with closing(Shop(database, tmp_path, source, STRIPE_API_KEY=API_KEY, STRIPE_API_BASE=emulator.url)) as shop:
        shop.charges = charges
        shop.reset()
        yield shop
        print(shop.log.read_text()[-8000:])


def test_a_shop_sells_through_stripe(stripe_shop, emulator):
    shop = stripe_shop
    ann, bob, eve = (shop.buyer(f"gala-A{number}") for number in (1, 2, 3))
    card, debit, abandoned = ann.form("declined", floor=2), bob.form("debit"), eve.form("challenged")
    assert [ann.send(card), bob.send(debit), eve.send(abandoned)] == [DECLINED, "pending", AT_PROVIDER]
    assert bob.buttons() == []
    assert ann.state_of(card) == "pending"
    assert ann.buttons() == ["pay", "cancel"]
    assert ann.pay(card, "challenged") == AT_PROVIDER
    assert ann.pay(card) == "paid"
    shop.expire_orders()
    assert shop.settle() == 0
    assert shop.orders() == {card.id: "paid", debit.id: "pending", abandoned.id: "canceled"}
    eve.pay(abandoned)

    payment = debit.payment_url.rpartition("/")[2]
    session = emulator.sessions[payment] | {"payment_status": "paid"}
    event = json.dumps({"type": "checkout.session.async_payment_succeeded", "data": {"object": session}}).encode()
    others = b"{", b"[]", b"[" * 5000, b'{"data": {"object": {}}}', b'{"data": {"object": {"client_reference_id": null}}}'
    thin = json.dumps({"type": "v1.checkout.session.completed", "related_object": {"id": payment}}).encode()
    for body in event, thin, *others:
        assert send_webhook(shop, body) == 200
    assert shop.log.read_text().count("a webhook that names no order") == 1 + len(others)
    assert shop.orders()[debit.id] == "pending", "the shop has believed a webhook"
    emulator.set_state(payment, *CARDS["good"])
    assert send_webhook(shop, event) == 200
    shop.audit()


def test_an_order_of_another_key_stays_until_the_operator_ends_it(stripe_shop, emulator):
    shop, ann = stripe_shop, stripe_shop.buyer("gala-A1")
    form = ann.form()
    assert ann.check_out(form) == AT_PROVIDER
    emulator.sessions.clear()  # a key sees only the sessions of its own sandbox or mode
    shop.expire_orders()
    assert shop.settle() == 1
    assert shop.orders() == {form.id: "pending"}
    assert f"order {form.id} stays pending" in shop.log.read_text()

    advice = re.search(r"`(sale\.settle\(.*?\))`", (ROOT / "docs/SELLING.md").read_text())[1]
    code = f"from shop import sale; order = Order.objects.get(); {advice}"
    environment = shop.environment | {"DJANGO_SETTINGS_MODULE": "shop.settings"}
    subprocess.run([sys.executable, shop.source / "manage.py", "shell", "-c", code], env=environment, check=True)
    assert shop.settle() == 0
    shop.audit()
