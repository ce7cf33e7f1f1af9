"""Runs the table that all clients share for the rule of falling back from streams."""

import json
import math
from pathlib import Path
from typing import Any
from unittest.mock import Mock

import pytest

from ticketing_reservations._fallback import Fallback, Verdict
from ticketing_reservations._link import Witness

CASES = json.loads((Path(__file__).parents[2] / "client/testdata/fallback.json").read_text())["cases"]


def play(fallback: Fallback, step: dict[str, Any]) -> None:
    now = step["at"] / 1000
    is_trial = step.get("trial", False)
    match step["event"]:
        case "route":
            limit = step["limit"] / 1000
            route = fallback.route(now, limit, is_urgent=step.get("urgent", False), has_old=step.get("old", False))
            assert route == (step["way"], step.get("dials", False), step.get("until", math.inf) / 1000), step
        case "judge":
            assert fallback.judge(now, step["ending"], is_probe=step.get("probe", False)) == step["reaction"], step
        case "opened":
            fallback.opened()
        case "refused":
            fallback.refused(now, step["status"], is_trial=is_trial)
        case "unanswered":
            fallback.unanswered(now, "timed out", is_trial=is_trial)
        case "unreachable":
            fallback.unreachable(now, is_trial=is_trial)
        case "trial_connected":
            fallback.trial_connected(now)
        case "delivered":
            fallback.delivered()
        case "barren":
            fallback.barren(now)
        case unknown:
            pytest.fail(f"unknown event {unknown}")


@pytest.mark.parametrize("case", CASES, ids=lambda case: case["name"])
def test_the_shared_table(case: dict[str, Any]) -> None:
    warnings: list[str] = []
    fallback = Fallback(Verdict(warnings.append))
    for step in case["steps"]:
        play(fallback, step)
        assert len(warnings) == step.get("warns", False), step
        warnings.clear()


@pytest.mark.parametrize(
    ("events", "reports"),
    [("fail fail hear hear fail", ["barren", "delivered"]), ("hear fail hear", ["delivered"])],
)
def test_a_stream_is_credited_with_a_late_first_line(events: str, reports: list[str]) -> None:
    fallback = Mock(Fallback)
    witness = Witness(fallback)
    for event in events.split():
        getattr(witness, event)()
    assert [call[0] for call in fallback.method_calls] == reports
