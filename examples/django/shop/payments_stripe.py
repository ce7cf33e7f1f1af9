"""Stripe Checkout. Copy this file over payments.py. It has been tested against an emulator, never against Stripe."""

import json
import os
import time

import stripe
from stripe.params.checkout import SessionCreateParamsLineItemPriceData

CURRENCY = "eur"
SESSION_SECONDS = 31 * 60  # Stripe's minimum, and a minute for retries and clock skew

NoAnswerError = stripe.StripeError  # no error is an outcome: a declined card never leaves Stripe's page

sessions = stripe.StripeClient(
    os.environ["STRIPE_API_KEY"],
    base_addresses={"api": os.environ.get("STRIPE_API_BASE", stripe.DEFAULT_API_BASE)},
    http_client=stripe.RequestsClient(timeout=10),
    max_network_retries=1,
).v1.checkout.sessions


def start(reference: str, cents: int, return_url: str) -> tuple[str, str]:
    price: SessionCreateParamsLineItemPriceData = {
        "currency": CURRENCY,
        "unit_amount": cents,
        "product_data": {"name": "Tickets"},
    }
    session = sessions.create({
        "mode": "payment",
        "client_reference_id": reference,
        "line_items": [{"quantity": 1, "price_data": price}],
        "success_url": return_url,
        "cancel_url": return_url,
        "expires_at": int(time.time()) + SESSION_SECONDS,
    })
    return session.id, str(session.url)


def outcome(payment: str, cancel: bool) -> bool | None:
    session = sessions.retrieve(payment, {"expand": ["payment_intent"]})
    if cancel and session.status == "open":
        try:
            session = sessions.expire(payment)
        except stripe.StripeError:  # a second click or the payment may have come first
            session = sessions.retrieve(payment, {"expand": ["payment_intent"]})
            if session.status == "open":
                raise
    if session.status == "expired":
        return False
    if session.status != "complete":
        return None
    if session.payment_status in ("paid", "no_payment_required"):
        return True
    # A debit completes the session days before it succeeds or fails, and cannot be tried again.
    intent = session.payment_intent
    has_failed = isinstance(intent, stripe.PaymentIntent) and intent.status in ("requires_payment_method", "canceled")
    return False if has_failed else None


def is_under_way(payment: str) -> bool:
    return sessions.retrieve(payment).status == "complete"


def reference_in(webhook: bytes) -> str:
    return str(json.loads(webhook)["data"]["object"]["client_reference_id"])
