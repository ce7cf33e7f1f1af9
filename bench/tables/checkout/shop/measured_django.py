"""The Django shop as the benchmark runs it. Gunicorn serves `application`; as a program, this is manage.py.

The shop's code is unchanged, except that an order keeps its rows for ROW_SECONDS, deliveries are recorded, and
payments go to ../provider.go at the address PROVIDER. If ONE_CORE is "true", all workers share one core.
"""

# mypy: disable-error-code="import-not-found, import-untyped"

import os
import time
from contextlib import closing
from http.client import HTTPConnection
from importlib import import_module
from urllib.parse import urlencode
from uuid import UUID

from django.core.management import execute_from_command_line
from django.db import connection

PROVIDER = os.environ["PROVIDER"]
ROW_SECONDS = float(os.environ["ROW_SECONDS"])

if os.environ.get("ONE_CORE") == "true":
    os.sched_setaffinity(0, {max(os.sched_getaffinity(0))})

# The first import loads the settings that the others need.
application = import_module("shop.wsgi").application
payments = import_module("shop.payments")
sale = import_module("shop.sale")
record = sale.record


def record_slowly(*arguments: object) -> None:
    """Stand for a slow database, by pausing between the update of the stock and the commit."""
    record(*arguments)
    time.sleep(ROW_SECONDS)


def deliver(order_id: UUID, **_: object) -> None:
    """Record a delivery in the transaction that marks the order paid."""
    with connection.cursor() as cursor:
        cursor.execute("INSERT INTO deliveries VALUES (%s)", [str(order_id)])


def ask(call: str, fields: dict[str, object]) -> str:
    """Return the provider's answer."""
    with closing(HTTPConnection(PROVIDER)) as provider:
        provider.request("POST", f"/api/{call}?{urlencode(fields)}")
        return provider.getresponse().read().decode()


def start(reference: str, _cents: int, return_url: str) -> tuple[str, str]:
    """Create a payment, and return its ID and the URL of its page."""
    payment = ask("start", {"order": reference, "return": return_url})
    return payment, f"http://{PROVIDER}/pay/{payment}"


def outcome(payment: str, cancel: bool) -> bool | None:
    """Return whether the payment is paid, or None while it is open."""
    return {"paid": True, "canceled": False, "open": None}[ask("state", {"id": payment, "cancel": cancel})]


def is_under_way(payment: str) -> bool:
    """Return whether the buyer has submitted the payment."""
    return ask("state", {"id": payment}) == "paid"


vars(payments).update(start=start, outcome=outcome, is_under_way=is_under_way)
vars(sale).update(record=record_slowly)
sale.order_paid.connect(deliver)

if __name__ == "__main__":
    execute_from_command_line()
