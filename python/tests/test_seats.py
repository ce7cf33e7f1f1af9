"""Seat maps, picks and their recipe, with both clients, on the daemon and on the fake."""

import asyncio
import contextlib
import itertools
import json
import random
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest
from conftest import TOKEN, dead_address, eventually, python
from scripted import Caller, Scripted, reply
from test_checkout import run_example

import ticketing_reservations as tr
from ticketing_reservations import _cleanup, _release, _seat_map
from ticketing_reservations._connections import AsyncPool, Pool
from ticketing_reservations._rows import MAX_CANDIDATES, Rows
from ticketing_reservations.testing import FakeServer

ROWS = [[f"{row}{number}" for number in range(1, 7)] for row in "AB"]
SEATS = [seat for row in ROWS for seat in row]


@pytest.fixture(params=["blocking", "asyncio"])
def call(request, monkeypatch, patient):
    monkeypatch.setenv("SSL_CERT_FILE", "/dev/null")  # loading the system's roots would take longer than the tests
    with asyncio.Runner() as runner, contextlib.closing(Caller(runner if request.param == "asyncio" else None)) as call:
        yield call


@pytest.fixture
def fake():
    with FakeServer() as server:
        yield server


@pytest.fixture(params=["node", "fake"])
def address(request):
    return request.getfixturevalue(request.param).address


@pytest.fixture
def shop(call, address):
    return call.client(address, token=TOKEN, retry_for=60)


@pytest.fixture
def other(address):
    """Another process of the shop."""
    with tr.Client(address, token=TOKEN) as client:
        yield client


def is_caller():
    """Other threads may still be releasing the reservations of earlier tests."""
    return threading.current_thread() is threading.main_thread()


@pytest.fixture
def sent(monkeypatch):
    """Lists the method and the path of each request."""
    requests = []
    for pool in Pool, AsyncPool:

        def send(self, request, send=pool.send):
            if is_caller():
                requests.append((request.method, request.target))
            return send(self, request)

        monkeypatch.setattr(pool, "send", send)
    return requests


def methods(sent):
    return [method for method, _ in sent]


def pick(call, hall, id, count, sold=(), rows=ROWS):
    return call(hall.pick, id, count, rows=rows, sold=lambda: sold, lease=600)


def hall_of(seats):
    keys = [f"seat-{number}" for number in range(seats)]
    return keys, list(itertools.batched(keys, 40, strict=False))


def test_a_map_is_posted_once_and_shows_every_change(call, shop, other, sent):
    keys = ["a", "좌석", 'q"\\', "d", "a"]
    hall = shop.seat_map(keys)
    keys.clear()
    assert call(shop.seat_map([]).states) == ""
    assert sent == []
    assert call(hall.states) == "fffff"
    cart = other.create("cart", keys=["a", "좌석"], lease=600)
    other.create("waiter", keys=["a", "d"], queue=True)
    assert call(hall.states) == "hhfqh"
    cart.change(["a", 'q"\\'])
    assert call(hall.states) == "hfhqh"
    assert [method for method, path in sent if "/maps" in path] == ["POST", "GET", "GET"]
    with pytest.raises(tr.InvalidError):
        call(shop.seat_map(["a", "Row A"]).states)


def test_a_stadium_is_read_in_parts(call, shop, other, sent):
    keys, _ = hall_of(100_000)
    other.create("cart", keys=[keys[0], keys[49_999], keys[50_000], keys[-1]], lease=600)
    hall = shop.seat_map(keys)
    for _ in range(2):
        assert call(hall.states) == ("h" + "f" * 49_998 + "h") * 2
    assert methods(sent) == ["PUT", "POST", "POST", "GET", "GET"]


def test_parts_are_measured_in_bytes():
    keys = [f"{'좌' * 40}{number}" for number in range(15_000)]
    parts = [part.content for part in _seat_map._split(keys)]
    assert max(map(len, parts)) <= _seat_map.MAX_PART_BYTES
    assert [key for part in parts for key in json.loads(part)["keys"]] == keys


def test_a_forgotten_map_is_posted_again(call, fake, sent):
    hall = call.client(fake.address).seat_map(SEATS[:2])
    call(hall.states)
    fake.forget_maps()
    assert [call(hall.states), call(hall.states)] == ["ff", "ff"]
    assert methods(sent) == ["POST", "GET", "POST", "GET"]


def test_a_read_goes_on_the_stream_with_an_opaque_id(call):
    opened = b"HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: ticketing-stream\r\n\r\n"
    posted = reply(200, b'{"id":"a/\\"?","states":"f"}')
    with Scripted(posted, b'{"n":1,"status":200,"id":"x","states":"h"}\n', upgrade=opened) as server:
        hall = call.client(server.address).seat_map(["a"])
        assert [call(hall.states), call(hall.states)] == ["f", "h"]
        assert server.requests[1] == b'{"n":1,"op":"map","id":"a/\\"?"}\n'
    with Scripted(posted) as server:
        hall = call.client(server.address).seat_map(["a"])
        assert [call(hall.states), call(hall.states)] == ["f", "f"]
        assert server.requests[1].startswith(b"GET /v1/maps/a%2F%22%3F HTTP/1.1\r\n")


@pytest.mark.parametrize("states", ["f", "fff", ["f", "f"], None])
def test_a_response_of_the_wrong_length_is_an_error(call, states):
    right, wrong = (reply(200, json.dumps({"id": "x", "states": each}).encode()) for each in ("fh", states))
    with Scripted(wrong, right, wrong) as server:
        hall = call.client(server.address).seat_map(["a", "b"])
        assert [call.outcome(hall.states) for _ in range(3)][::2] == [("TicketingError", None, 0, None)] * 2


def test_a_raw_pick_gets_the_first_free_run(call, shop, other):
    other.create("taken", keys="A2", lease=600)
    terms = {"pick": 3, "from_": ROWS, "lease": 600}
    cart = call(shop.create, "cart", **terms)
    assert cart.keys == ("A3", "A4", "A5")
    assert call(shop.create, "cart", **terms).serial == cart.serial
    with pytest.raises(tr.ConflictError):
        call(shop.create, "cart", **terms | {"from_": ROWS[1:]})
    with pytest.raises(tr.UnavailableError) as refusal:
        call(shop.create, "next", **terms | {"from_": ROWS[:1]})
    assert not refusal.value.keys
    assert call(shop.reserve, **terms).keys == ("B1", "B2", "B3")


def test_a_pick_has_the_servers_limits(call, shop):
    long_keys = [f"{'좌' * 9}{number:04}" for number in range(MAX_CANDIDATES + 1)]  # too many bytes for a line
    assert call(shop.create, "long", pick=16, from_=[long_keys[1:]]).keys == tuple(long_keys[1:17])
    for bad in (
        {"from_": [long_keys]},
        {"from_": [["a", "b", "a"]]},
        {"from_": [["a b"]]},
        {"from_": []},
        {"from_": SEATS},
        {"from_": None},
        {"pick": None},
        {"pick": 0},
        {"pick": 17},
        {"queue": True},
        {"keys": "a"},
        {"semaphore": "door"},
    ):
        with pytest.raises(tr.InvalidError):
            call(shop.create, "bad", **{"pick": 1, "from_": ROWS} | bad)


def test_the_recipe_avoids_held_queued_and_sold_seats(call, shop, other, sent):
    other.create("held", keys="A2", lease=600)
    other.create("waiter", keys=["A2", "B1"], queue=True)
    hall = shop.seat_map(SEATS)
    assert pick(call, hall, "first", 3, sold={"A5"}).keys == ("B2", "B3", "B4")
    assert pick(call, hall, "second", 2, sold=iter(["A5"])).keys == ("A3", "A4")
    sent.clear()
    with pytest.raises(tr.UnavailableError, match="no 3 adjacent seats") as refusal:
        pick(call, hall, "third", 3, sold=["A5"])
    assert (refusal.value.status, refusal.value.code) == (409, "unavailable")
    assert "PUT" not in methods(sent)


def test_the_recipe_reads_the_map_before_the_sold_seats(call, shop, sent):
    def sold():
        sent.append(("sold", ""))
        return []

    call(shop.seat_map(SEATS).pick, "cart", 2, rows=ROWS, sold=sold)
    assert methods(sent) == ["POST", "sold", "PUT"]


@pytest.mark.parametrize("call", ["asyncio"], indirect=True)
def test_sold_may_be_a_coroutine_function(call, fake):
    async def sold():
        return ["A1"]

    assert call(call.client(fake.address).seat_map(SEATS).pick, "cart", 1, rows=ROWS, sold=sold).keys == ("A2",)


def test_a_repeat_returns_the_same_cart_until_it_is_sold(call, shop):
    hall = shop.seat_map(SEATS)
    for id, count in ("first", 6), ("last", 5):  # after the last, there are no candidates
        cart = pick(call, hall, id, count)
        again = pick(call, hall, id, count)
        assert (again.serial, again.token, again.keys) == (cart.serial, cart.token, cart.keys)
        with pytest.raises(tr.ConflictError, match="look for the buyer's order"):
            pick(call, hall, id, count, sold=cart.keys[:1])
        for changed in {"count": count - 1}, {"rows": [cart.keys[::2], cart.keys[1::2]]}:
            with pytest.raises(tr.ConflictError):
                pick(call, hall, id, **{"count": count} | changed)


def test_a_waiter_or_scattered_seats_under_the_id_are_a_conflict(call, shop, other):
    other.create("scattered", keys=["A1", "A3"], lease=600)
    other.create("waiter", keys=["A1", "A2"], queue=True, lease=600)
    for id in "scattered", "waiter":
        with pytest.raises(tr.ConflictError):
            pick(call, shop.seat_map(SEATS), id, 2)


@pytest.mark.parametrize("call", ["blocking"], indirect=True)
def test_a_conflict_with_a_cart_that_then_ends_is_tried_again(call, shop, other, monkeypatch):
    earlier = other.create("cart", keys="B6", lease=600)

    def send(pool, request, send=Pool.send):
        response = send(pool, request)
        if is_caller() and response.status == 409:
            earlier.end()
        return response

    monkeypatch.setattr(Pool, "send", send)
    assert pick(call, shop.seat_map(SEATS), "cart", 2).keys == ("A1", "A2")


@pytest.mark.parametrize(("seats", "retry_for", "succeeds"), [(1040, 60, True), (1040, 0, False), (1000, 60, False)])
def test_only_lists_that_were_cut_off_get_another_attempt(call, fake, seats, retry_for, succeeds):
    keys, rows = hall_of(seats)
    attempts = []

    def let_others_take_the_candidates():
        attempts.append(None)
        for number, taken in enumerate(itertools.batched(keys[:MAX_CANDIDATES:10], 10, strict=True)):
            fake.client.create(f"other-{number}", keys=taken)
        return []

    hall = call.client(fake.address, retry_for=retry_for).seat_map(keys)
    with contextlib.nullcontext() if succeeds else pytest.raises(tr.UnavailableError, match=r"^no 10 adjacent seats"):
        assert set(call(hall.pick, "cart", 10, rows=rows, sold=let_others_take_the_candidates).keys) == {*rows[25][:10]}
    assert len(attempts) == 1 + succeeds


def test_bad_arguments_create_nothing(call, fake, sent):
    hall = call.client(fake.address).seat_map(SEATS)
    rows = [list(row) for row in ROWS]
    call(pick(call, hall, "cart", 1, rows=rows).end)
    sent.clear()
    rows[1].append("C1")
    for bad in {"rows": rows}, {"rows": SEATS}, {"count": 0}, {"count": 17}, {"count": 1.5}, {"id": "a/b"}:
        with pytest.raises(tr.InvalidError):
            pick(call, hall, **{"id": "cart", "count": 2} | bad)
    assert sent == []
    with pytest.raises(TypeError, match="as strings, not tuple"):
        pick(call, hall, "cart", 2, sold=[("A1",)])
    assert methods(sent) == ["GET"]


@pytest.mark.parametrize("seed", range(20))
def test_candidates_against_a_model(seed):
    rng = random.Random(seed)
    keys, _ = hall_of(rng.choice([50, 1100, 3000]))
    rows = [list(row) for row in itertools.batched(keys, rng.choice([1, 7, 40, 1500]), strict=False)] + [[]]
    rng.shuffle(rows)
    if seed % 2:
        rng.shuffle(keys)
    states = "".join(rng.choices("fhq", [rng.choice([5, 200]), 1, 1], k=len(keys)))
    sold = set(rng.sample(keys, len(keys) // 50))
    count = rng.choice([1, 2, 4, 16])
    available = {key for key, state in zip(keys, states, strict=True) if state == "f"} - sold

    def runs_in(lists):
        return [each[start : start + count] for each in lists for start in range(len(each) - count + 1)]

    located = Rows(rows, {key: position for position, key in enumerate(keys)})
    lists, is_cut_off = located.candidates(states, sold, count)
    expected = [run for run in runs_in(rows) if available.issuperset(run)]
    offered = runs_in(lists)
    assert offered == expected[: len(offered)]
    assert is_cut_off == (len(offered) < len(expected))
    assert all(len(each) >= count for each in lists)
    assert (MAX_CANDIDATES - count if is_cut_off else -1) < sum(map(len, lists)) <= MAX_CANDIDATES
    assert all(located.are_adjacent(reversed(run)) for run in offered[:20])


def test_threads_sell_out_a_hall_without_meeting_a_sold_seat(client, monkeypatch):
    monkeypatch.setattr(_cleanup, "_retirements_by_process", {})
    keys, rows = hall_of(1200)
    hall = client.seat_map(keys)
    sales = []

    def buy_until_sold_out():
        with contextlib.suppress(tr.UnavailableError):
            while True:
                cart = hall.pick(tr.new_id(), 8, rows=rows, sold=sales.copy, lease=600)
                sales.extend(cart.keys)
                cart.retire()

    with ThreadPoolExecutor(8) as threads:
        for buyer in [threads.submit(buy_until_sold_out) for _ in range(8)]:
            buyer.result()
    assert sorted(sales) == sorted(keys)
    assert _cleanup._retirements()._count <= _cleanup.MAX_WORKERS


def test_a_retired_cart_stays_and_its_lease_never_shrinks(call, shop, other):
    for id, lease, least in ("short", 20, 20), ("long", 600, 500):
        call(call(shop.create, id, keys=id, lease=lease).retire)
        call(shop.create, id, keys=id, lease=lease)  # a repeat must not hasten the release
        assert other.get(id).status.expires_in_seconds > least


def test_a_retired_cart_is_released_later_but_not_its_successor(call, shop, other, monkeypatch):
    monkeypatch.setattr(_cleanup, "_retirements_by_process", {})
    monkeypatch.setattr(_release, "RETIREMENT_SECONDS", 1)
    carts = [call(shop.create, id, keys=id, lease=600) for id in "ab"]
    other.ref("b").end()
    other.create("b", keys="b", lease=600)
    began = _release.now()
    for cart in carts:
        call(cart.retire)
    eventually(lambda: not _cleanup._retirements().jobs())
    assert _release.now() - began >= 1
    assert other.seat_map(["a", "b"]).states() == "fh"


def test_a_hold_leaves_a_retired_cart_alone(fake):
    with fake.client.hold(keys="a") as cart:
        cart.retire()

    async def sell():
        async with tr.AsyncClient(fake.address) as client, client.hold(keys="b") as cart:
            await cart.retire()

    asyncio.run(sell())
    assert fake.client.seat_map(["a", "b"]).states() == "hh"


def test_retiring_survives_a_server_that_is_down_and_a_cart_that_is_gone(call, fake, monkeypatch):
    monkeypatch.setattr(_cleanup, "_retirements_by_process", {})
    cart = call(call.client(fake.address).create, "cart", keys="a", lease=5)
    fake.expire("cart")
    call(cart.retire)
    assert cart.ended == "expired"
    call(call.client(dead_address()).ref("without-serial").retire)
    assert _cleanup._retirements().jobs() == []


def test_a_renewal_that_fails_is_repeated_in_the_background(fake, monkeypatch):
    def send(pool, request, send=Pool.send):
        return tr._http.ReadError("cut") if is_caller() and request.call.path == "/renew" else send(pool, request)

    monkeypatch.setattr(Pool, "send", send)
    fake.client.create("cart", keys="a", lease=5).retire()
    eventually(lambda: fake.client.get("cart").status.expires_in_seconds == 30)


def test_neither_a_close_nor_an_exit_waits_for_a_retired_cart(node, client):
    program = """
import os, sys
from ticketing_reservations import Client, _cleanup, _release
_cleanup.DRAIN_SECONDS = _cleanup._ExitDrain._seconds_left = _cleanup.EXIT_SECONDS = _release.RETIREMENT_SECONDS = 600
with Client(sys.argv[1], token=os.environ["TOKEN"]) as closed:
    closed.create("a", keys="a", lease=900).retire()
Client(sys.argv[1], token=os.environ["TOKEN"]).create("b", keys="b", lease=900).retire()
"""
    python(program, node.address)
    assert client.seat_map(["a", "b"]).states() == "hh"


def test_the_readme_sells_the_best_seats(client, capsys):
    sales = {"gala-A2"}

    def sell(cart):
        sales.update(cart.keys)

    for buyer in "ann", "bob":
        run_example("seat_map(", client=client, cart_id=buyer, sold_seats=sales.copy, sell=sell)
    assert sales == {f"gala-A{number}" for number in range(2, 11)}
    assert capsys.readouterr().out.split() == ["ffffffffffff", "ffhhhhffffff"]
