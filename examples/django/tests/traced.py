"""Runs the shop so that a test can pause, fail or kill it at any step. See Trap in rig.py.

A step is a statement, a commit, or a call to Ticketing or the provider. Gunicorn serves `application`, and takes a
request's trap from a header. As a program, this runs a command of Django with the trap in the variable TRAP.
"""

import json
import logging
import os
import re
import signal
import threading
import time
from functools import wraps
from importlib import import_module
from pathlib import Path

from django import db
from django.core.management import execute_from_command_line
from django.db.backends.base.base import BaseDatabaseWrapper
from django.db.backends.signals import connection_created
from ticketing_reservations import Client, IndeterminateError, Reservation, SeatMap
from traced_settings import may_use_replica

from shop import payments, wsgi

current = threading.local()


def step(name, failure):
    trap = getattr(current, "trap", None)
    if not trap or not re.match(trap["at"], name):
        return
    trap["skip"] -= 1
    if trap["skip"] >= 0:
        return
    file = Path(trap["file"])
    file.write_text(name)
    if trap["do"] != "fail":
        current.trap = None
    if trap["do"] in ("fail", "fail once"):
        raise failure
    if trap["do"] == "kill":
        os.kill(os.getpid(), signal.SIGKILL)
    while file.exists():
        if trap["do"] == "pause" and db.connection.in_atomic_block:
            db.connection.cursor().execute("SELECT 1")  # or the idle limit would end the transaction
        time.sleep(0.02)


def trace(owner, name, failure):
    call = getattr(owner, name)

    @wraps(call)
    def traced(*arguments, **options):
        subject = arguments[0] if owner is payments else ""
        step(f"before {name} {subject}", failure)
        result = call(*arguments, **options)
        step(f"after {name} {subject}", failure)
        return result

    setattr(owner, name, traced)


def trace_statement(execute, sql, *rest):
    name = re.sub('["`]', "", sql)
    step(f"before {name}", db.OperationalError("failed by the test"))
    result = execute(sql, *rest)
    step(f"after {name}", db.OperationalError("failed by the test"))
    return result


def trace_statements(connection, **_):
    if trace_statement not in connection.execute_wrappers:
        connection.execute_wrappers.append(trace_statement)


def log_retirement(cart, retire=Reservation.retire):
    logging.getLogger(__name__).warning("retiring a cart")
    retire(cart)


def deliver(order_id, **_):
    db.connection.cursor().execute("INSERT INTO deliveries VALUES (%s)", [str(order_id)])


def application(environ, start_response):
    current.trap = json.loads(environ.get("HTTP_TRAP", "null"))
    may_use_replica.value = environ["PATH_INFO"] == "/"
    if current.trap and current.trap["at"] == "before the request":  # a step only for traps that name it
        step("before the request", RuntimeError)
    return wsgi.application(environ, start_response)


import_module("shop.sale").order_paid.connect(deliver)  # its models need the settings that wsgi loads
connection_created.connect(trace_statements)
trace(BaseDatabaseWrapper, "commit", db.OperationalError)
for method in "start", "outcome", "is_under_way":
    trace(payments, method, payments.NoAnswerError)
for method in "get", "create", "hold":
    trace(Client, method, IndeterminateError)
Reservation.retire = log_retirement
for method in "_create", "change", "end", "retire":
    trace(Reservation, method, IndeterminateError)
for method in "states", "pick":
    trace(SeatMap, method, IndeterminateError)

if __name__ == "__main__":
    current.trap = json.loads(os.environ["TRAP"])
    execute_from_command_line()
else:
    import shop.urls  # noqa: F401 - so that a new worker is ready at once
