"""What the client tells an operator: observations, the log of outages, and the messages of refusals."""

import asyncio
import contextlib
import re
import threading
from collections.abc import Iterator
from typing import Any

import pytest
from conftest import PATIENCE, ROOT, TOKEN, Node, dead_address, eventually, python
from opentelemetry import trace
from opentelemetry.sdk.trace import TracerProvider
from opentelemetry.sdk.trace.export import SimpleSpanProcessor
from opentelemetry.sdk.trace.export.in_memory_span_exporter import InMemorySpanExporter
from scripted import Caller, Scripted, reply

import ticketing_reservations as tr
from ticketing_reservations import _observer, _outage_log

NO_LEADER = reply(503, b'{"code":"no_leader"}')


@pytest.fixture(params=["blocking", "asyncio"])
def call(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> Iterator[Caller]:
    monkeypatch.setenv("SSL_CERT_FILE", "/dev/null")  # loading the system's roots would take longer than the tests
    monkeypatch.setattr(_observer, "FLUSH_SECONDS", PATIENCE)
    with asyncio.Runner() as runner, contextlib.closing(Caller(runner if request.param == "asyncio" else None)) as call:
        yield call


def test_each_call_is_observed_once_with_its_retries(call: Caller, node: Node) -> None:
    seen: list[tr.Observation] = []
    client = call.client([dead_address(), node.address], token=TOKEN, retry_for=PATIENCE, observer=seen.append)
    cart = call(client.create, "cart", keys="a")
    call.outcome(client.create, "refused", keys="a")
    waiter = call(client.create, "waiter", keys="a", queue=True)
    call(waiter.poll)
    call(cart.renew)
    call(cart.change, ["a", "b"])
    call(client.get, "cart")
    call(client.lookup, "a")
    call(client.seat_map("a").states)
    call.outcome(client.semaphore, "door")
    call(cart.end)
    call.close()
    assert [(each.operation, each.result, each.id) for each in seen] == [
        ("create", "ok", "cart"),
        ("create", "unavailable", "refused"),
        ("create", "waiting", "waiter"),
        ("wait", "waiting", "waiter"),
        ("renew", "ok", "cart"),
        ("change", "ok", "cart"),
        ("read", "ok", "cart"),
        ("lookup", "ok", None),
        ("map", "ok", None),
        ("semaphore", "unknown_semaphore", None),
        ("delete", "ok", "cart"),
    ]
    assert {each.member for each in seen} == {f"http://{node.address}"}
    assert all(each.duration_ns > 0 for each in seen)
    assert TOKEN not in repr(seen)


def test_calls_without_a_response_are_told_apart() -> None:
    async def play() -> None:
        async with tr.AsyncClient(server.address, retry_for=0, observer=seen.append) as client:
            with pytest.raises(tr.IndeterminateError):
                await client.get("a")
            task = asyncio.create_task(client.get("a"))
            await asyncio.to_thread(eventually, lambda: len(server.requests) == 2)
            task.cancel()
            await asyncio.wait([task])
            with pytest.raises(tr.WaitTimeoutError):
                await client.ref("a", "7").wait(0)

    seen: list[tr.Observation] = []
    with Scripted(NO_LEADER, []) as server:
        asyncio.run(play())
    eventually(lambda: len(seen) == 3)
    assert [each.result for each in seen] == ["indeterminate", "canceled", "timeout"]


def test_a_stuck_or_failing_observer_delays_no_call(node: Node, caplog: pytest.LogCaptureFixture) -> None:
    resume = threading.Event()
    operations = []

    def observe(observation: tr.Observation) -> None:
        resume.wait(PATIENCE)
        operations.append(observation.operation)
        raise LookupError

    with tr.Client(node.address, token=TOKEN, observer=observe) as client:
        with client.hold(keys="a", lease=600) as held:
            held.renew()
        assert operations == []
        resume.set()
    eventually(lambda: operations == ["create", "renew", "delete"])
    assert sum("the observer has raised" in message for message in caplog.messages) == 1


def test_the_backlog_is_bounded(node: Node, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture) -> None:
    resume = threading.Event()
    monkeypatch.setattr(_observer, "MAX_BACKLOG", 2)
    with tr.Client(node.address, token=TOKEN, observer=lambda _: resume.wait(PATIENCE)) as client:
        for _ in range(6):
            client.lookup("a")
        resume.set()
    assert caplog.messages.count("the observer is too slow, so observations are dropped") == 1


def test_an_exit_waits_for_the_observer(node: Node) -> None:
    program = """
import os, sys, time
import ticketing_reservations as tr
tr._observer.FLUSH_SECONDS = 60
observer = lambda call: (time.sleep(0.1), print(call.operation))
tr.Client(sys.argv[1], token=os.environ["TOKEN"], observer=observer).lookup("a")
"""
    assert python(program, node.address) == "lookup\n"


@pytest.mark.parametrize("observer", ["record", asyncio.sleep])
def test_an_unusable_observer_is_rejected(observer: Any) -> None:
    with pytest.raises(tr.InvalidError, match="observer must be a plain function"):
        tr.AsyncClient("127.0.0.1:1", observer=observer)


def test_the_guides_lines_give_spans(call: Caller, node: Node, monkeypatch: pytest.MonkeyPatch) -> None:
    exporter = InMemorySpanExporter()
    provider = TracerProvider(shutdown_on_exit=False)
    provider.add_span_processor(SimpleSpanProcessor(exporter))
    monkeypatch.setattr(trace, "get_tracer", provider.get_tracer)
    [lines] = re.findall(r"```python\n(from opentelemetry.*?)```", (ROOT / "python/README.md").read_text(), re.DOTALL)
    guide: dict[str, Any] = {}
    exec(lines, guide)
    client = call.client(node.address, token=TOKEN, observer=guide["record"])

    def check_out() -> None:
        with guide["tracer"].start_as_current_span("checkout"):
            client.create("cart", keys="a")

    async def check_out_async() -> None:
        with guide["tracer"].start_as_current_span("checkout"):
            await client.create("cart", keys="a")

    call(check_out_async if call.runner else check_out)
    call.close()
    parent, child = sorted(exporter.get_finished_spans(), key=lambda span: span.name)
    assert (child.name, child.parent.span_id) == ("ticketing create", parent.context.span_id)
    member = f"http://{node.address}"
    assert child.attributes == {"ticketing.result": "ok", "ticketing.member": member, "ticketing.id": "cart"}
    assert parent.start_time <= child.start_time < child.end_time


def test_leaving_a_member_is_logged_with_its_cause(call: Caller, caplog: pytest.LogCaptureFixture) -> None:
    dead = dead_address()
    with Scripted(NO_LEADER) as leaderless, Scripted() as healthy:
        client = call.client([dead, leaderless.address, healthy.address], retry_for=PATIENCE)
        assert call.outcome(client.get, "a") == 9
    assert [message for message in caplog.messages if message.startswith("leaving")] == [
        f"leaving http://{dead} for http://{leaderless.address}: Connection refused",
        f"leaving http://{leaderless.address} for http://{healthy.address}: HTTP 503, no_leader",
    ]


@pytest.mark.parametrize(("interval", "lines"), [(0, 2), (PATIENCE, 1)])
def test_a_lone_address_is_logged_once_for_each_outage(
    call: Caller, caplog: pytest.LogCaptureFixture, monkeypatch: pytest.MonkeyPatch, interval: int, lines: int
) -> None:
    monkeypatch.setattr(_outage_log, "MIN_INTERVAL_SECONDS", interval)
    with Scripted(NO_LEADER, NO_LEADER, reply(), NO_LEADER) as server:
        client = call.client(server.address)
        for _ in range(5):
            call.outcome(client.get, "a")
    assert caplog.messages.count(f"http://{server.address} has stopped answering: HTTP 503, no_leader") == lines


def test_a_refusal_names_the_seats_and_advises_in_python(call: Caller, node: Node) -> None:
    def message(method: Any, *arguments: Any, **options: Any) -> str:
        with pytest.raises(tr.UnavailableError) as raised:
            call(method, *arguments, **options)
        return str(raised.value).removeprefix("unavailable: ")

    node.semaphore("PATCH", "door", capacity=0)
    client = call.client(node.address, token=TOKEN)
    call(client.create, "first", keys=["A1", "A2"])
    cart = call(client.create, "second", keys="B1")
    assert [
        message(client.create, "third", keys=["A1", "A2", "A3"]),
        message(cart.change, ["A1", "B1"]),
        message(client.create, "third", pick=2, from_=[["A2", "A3"]]),
        message(client.create, "third", semaphore="door", queue=False),
    ] == [
        "others hold or wait for 'A1', 'A2'; choose other keys, or pass queue=True to wait",
        "others hold or wait for 'A1'; the cart is unchanged",
        "no list of from_ has 2 consecutive available keys",
        "no permit of 'door' is available",
    ]
