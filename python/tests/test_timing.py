"""Polling and renewal in virtual time."""

import json
import math
from urllib.parse import parse_qsl, urlsplit

import pytest

from ticketing_reservations import Client, _core, _transport
from ticketing_reservations._http import AttemptTimeoutError, Request, Response

HELD = {"serial": "7", "state": "held", "keys": ["a"], "token": "9", "expires_in_seconds": 9}


class Clock:
    now = 0

    def play(self, steps, respond):
        outcome = None
        while True:
            try:
                step = steps.send(outcome)
            except StopIteration:
                return
            if not isinstance(step, Request):
                self.now += max(0, step)
            elif body := respond(step):
                outcome = Response(200, {}, json.dumps(body).encode())
            else:
                self.now += step.timeout
                outcome = AttemptTimeoutError("silent")


@pytest.fixture
def clock(monkeypatch):
    clock = Clock()
    for module in _core, _transport:
        monkeypatch.setattr(module, "now", lambda: clock.now)
    return clock


@pytest.mark.parametrize("parks", [True, False])
def test_wait_follows_the_hint(clock, parks):
    polls = []

    def respond(request):
        query = dict(parse_qsl(urlsplit(request.target).query))
        assert query["serial"] == "7"
        polls.append(round(clock.now))
        clock.now += parks * float(query.get("wait", 0))
        return HELD if len(polls) > 3 else {"serial": "7", "state": "waiting", "poll_after_seconds": 50}

    reservation = Client("127.0.0.1:1").ref("a", "7")
    clock.play(reservation._wait(math.inf, None), respond)
    assert polls[:4] == [0, 0, 30, 60]
    assert reservation.remaining == pytest.approx(9)


def test_renewal_survives_one_silent_server_and_reports_loss_before_expiry(clock):
    def respond(request):
        return HELD if clock.now < {1: 20, 2: 100}[request.origin.port] else None

    reservation = Client("127.0.0.1:1, 127.0.0.1:2").ref("a")
    clock.play(reservation._poll(), respond)
    clock.play(reservation._keep_alive(reservation.remaining, reservation.lost.set), respond)
    assert reservation.lost.is_set()
    assert clock.now > 100
    assert reservation.remaining > 0
