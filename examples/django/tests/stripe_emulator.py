"""Stripe's Checkout Sessions on loopback, modeled on these pages of docs.stripe.com:

api/checkout/sessions (the object, create, retrieve and expire), api/errors, and payments/paymentintents/lifecycle.
"""

import json
import re
import secrets
import threading
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import parse_qsl, urlsplit

API_KEY = "sk_test_emulator"
MINIMUM_CENTS = 50
MINIMUM_SECONDS, MAXIMUM_SECONDS = 30 * 60, 24 * 60 * 60  # until a session expires
AMOUNT = "line_items[0][price_data][unit_amount]"
REQUIRED = {
    "mode",
    "success_url",
    "line_items[0][quantity]",
    "line_items[0][price_data][currency]",
    "line_items[0][price_data][product_data][name]",
    AMOUNT,
}
OPTIONAL = {"cancel_url", "client_reference_id", "expires_at"}

# What each way to pay leaves behind: the session's status and payment_status, and the status of its PaymentIntent.
CARDS = {
    "good": ("complete", "paid", "succeeded"),
    "declined": ("open", "unpaid", "requires_payment_method"),
    "challenged": ("open", "unpaid", "requires_action"),
    "debit": ("complete", "unpaid", "processing"),
}


class ApiError(Exception):
    """Its arguments are the HTTP status and the message."""


class Emulator(ThreadingHTTPServer):
    def __init__(self):
        super().__init__(("127.0.0.1", 0), Request)
        self.url = f"http://127.0.0.1:{self.server_port}"
        self.sessions = {}
        self.failure = None  # a status for every call, or "hang up"
        self.before_expire = lambda: None
        threading.Thread(target=self.serve_forever, args=(0.05,)).start()  # close ends it

    def close(self):
        self.shutdown()
        self.server_close()

    def create(self, fields):
        if not REQUIRED <= set(fields) <= REQUIRED | OPTIONAL or fields["mode"] != "payment":
            raise ApiError(400, "a parameter is missing or unknown")
        cents = int(fields[AMOUNT]) * int(fields["line_items[0][quantity]"])
        if cents < MINIMUM_CENTS:
            raise ApiError(400, "the amount is too small")
        if "expires_at" in fields and not MINIMUM_SECONDS <= int(fields["expires_at"]) - time.time() <= MAXIMUM_SECONDS:
            raise ApiError(400, "expires_at is out of range")
        name = f"cs_test_{secrets.token_hex()}"
        self.sessions[name] = {
            "id": name,
            "object": "checkout.session",
            "amount_total": cents,
            "url": f"{self.url}/c/pay/{name}",
            **{field: fields.get(field) for field in ("success_url", *OPTIONAL)},
        }
        self.set_state(name, "open", "unpaid", None)
        return self.sessions[name]

    def set_state(self, name, status, payment_status, intent_status):
        intent = intent_status and {"id": f"pi_{name}", "object": "payment_intent", "status": intent_status}
        self.sessions[name] |= {"status": status, "payment_status": payment_status, "payment_intent": intent}

    def expire(self, name):
        self.before_expire()
        session = self.sessions[name]
        if session["status"] != "open":
            raise ApiError(400, "only an open session can expire")
        self.set_state(name, "expired", "unpaid", session["payment_intent"] and "canceled")

    def call(self, method, path, fields):
        if (method, path) == ("POST", "/v1/checkout/sessions"):
            return self.create(fields)
        route = re.fullmatch(r"(?:GET (.*)|POST (.*)/expire)", f"{method} {path.removeprefix('/v1/checkout/sessions/')}")
        name = route and (route[1] or route[2])
        if name not in self.sessions:
            raise ApiError(404, "there is no such session")
        if method == "POST":
            self.expire(name)
        session = dict(self.sessions[name])
        if session["status"] != "open":
            session["url"] = None
        if session["payment_intent"] and fields.get("expand[0]") != "payment_intent":
            session["payment_intent"] = session["payment_intent"]["id"]
        return session


class Request(BaseHTTPRequestHandler):
    def serve(self):
        url = urlsplit(self.path)
        body = self.rfile.read(int(self.headers.get("Content-Length", 0))).decode()
        fields = dict(parse_qsl(body or url.query))
        if url.path.startswith("/c/pay/"):
            self.serve_page(url.path.removeprefix("/c/pay/"), fields.get("card"))
        elif self.server.failure != "hang up":
            self.serve_api(url.path, fields)

    do_GET = do_POST = serve

    def serve_api(self, path, fields):
        try:
            if self.headers["Authorization"] != f"Bearer {API_KEY}":
                raise ApiError(401, "the key is not valid")
            if self.server.failure:
                raise ApiError(self.server.failure, "failed by the test")
            self.respond(200, json.dumps(self.server.call(self.command, path, fields)))
        except ApiError as error:
            status, message = error.args
            kind = "api_error" if status >= 500 else "invalid_request_error"
            self.respond(status, json.dumps({"error": {"type": kind, "message": message}}), ("Stripe-Should-Retry", "false"))

    def serve_page(self, name, card):
        session = self.server.sessions[name]
        if card and session["status"] == "open":
            self.server.set_state(name, *CARDS[card])
            if session["status"] == "complete":
                self.respond(302, "", ("Location", session["success_url"]))
                return
        page = f"The provider asks for {session['amount_total']} cents." if session["status"] == "open" else "It is over."
        self.respond(200, page + (" That card was declined." if card == "declined" else ""))

    def respond(self, status, body, *headers):
        self.send_response(status)
        for header in headers:
            self.send_header(*header)
        self.end_headers()
        self.wfile.write(body.encode())

    def log_message(self, *_):
        pass
