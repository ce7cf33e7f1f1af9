import asyncio
from datetime import UTC, datetime, timedelta

import pytest
from conftest import ADMIN_TOKEN, PATIENCE, TOKEN, Node, certificate, dead_address

import ticketing_reservations as tr


def test_another_client_renews_and_ends_by_id(node, client):
    cart = client.create("cart", keys=["a", "좌석"], lease=timedelta(minutes=1))
    with tr.Client([dead_address(), node.address], token=TOKEN + "\n") as other:
        same = other.get("cart")
        assert (same.serial, same.token, same.keys) == (cart.serial, cart.token, ("a", "좌석"))
        same.renew(600)
        assert 60 < same.remaining <= 600
        states = other.lookup([*map(str, range(1500)), "좌석"])
        assert (len(states), states["7"], states["좌석"]) == (1501, "free", "held")
        same.end()
    successor = client.create("cart", keys="seat")
    with pytest.raises(tr.NotFoundError):
        cart.renew()
    assert cart.remaining == 0
    cart.end()
    assert (successor.poll().state, successor.keys) == ("held", ("seat",))


def test_errors(node, client):
    client.create("cart", keys="a")
    with pytest.raises(tr.UnavailableError) as taken:
        client.create("other", keys=["a", "b"])
    assert taken.value.keys == ["a"]
    for kind, text, call in [
        (tr.ConflictError, "conflict", lambda: client.create("cart", keys="b")),
        (tr.NotHeldError, "not_held", lambda: client.create("waiter", keys="a", queue=True).renew()),
        (tr.UnknownSemaphoreError, "semaphore", lambda: client.create("x", semaphore="none")),
        (tr.InvalidError, "lease_seconds", lambda: client.create("x", keys="b", lease=99999)),
        (tr.InvalidError, "an ID", lambda: client.get("../x")),
        (tr.InvalidError, "credentials", lambda: tr.Client("http://user:secret@127.0.0.1")),
        (tr.InvalidError, "tls", lambda: tr.Client("http://127.0.0.1", tls=True)),
        (TypeError, "'ttl'", lambda: client.create("x", keys="b", ttl=1)),
        (tr.UnauthorizedError, "unauthorized", lambda: tr.Client(node.address).get("cart")),
        (tr.TicketingError, "HTTP_BIND", lambda: tr.Client(node.admin).get("cart")),
        (tr.UnsupportedError, "ADMIN_BIND", lambda: tr.Admin(f"{node.admin}/x", token=ADMIN_TOKEN).semaphore("door")),
        (tr.IndeterminateError, "127.0.0.1", lambda: tr.Client(dead_address(), retry_for=0).get("cart")),
    ]:
        with pytest.raises(kind, match=text):
            call()


def test_a_hold_with_a_timeout_that_did_not_wait_names_queue(client):
    client.create("cart", keys="a")
    with pytest.raises(tr.UnavailableError, match="pass queue=True") as taken, client.hold(keys="a", timeout=5):
        pass
    assert taken.value.keys == ["a"]


def test_semaphore(node, client):
    node.semaphore("PATCH", "door", capacity=1, open_at="+10m")
    first, second = (client.create(id, semaphore="door") for id in "ab")
    assert first.status.blocked == "not_open"
    assert first.status.open_at > datetime.now(UTC)
    with pytest.raises(tr.WaitTimeoutError):
        first.wait(0.1)
    first.wait(PATIENCE, progress=lambda _: node.semaphore("PATCH", "door", open_at="now"))
    assert first.keys == ("door#0",)
    node.semaphore("POST", "door/close", reason="sold out")
    with pytest.raises(tr.ClosedError) as closed:
        second.wait(PATIENCE)
    assert closed.value.reason == "sold out"


def test_an_operator_sees_every_field_of_a_semaphore(node, client):
    with tr.Admin(node.admin, token=ADMIN_TOKEN) as admin:
        admin.set_semaphore("door", capacity=1, rate="50/s")
        assert 0 < client.create("a", semaphore="door", lease=60).status.expires_in_seconds <= 60
        door = admin.semaphore("door")
    assert (door.rate, door.held, door.offered, door.granted, door.missed_offers) == ("50/s", 1, 0, 1, 0)

    shop = {"responses_per_second": 9, "response_seconds": 2, "failure_ratio": 0.5, "failing": True}
    brake = {"slow_seconds": 1, "mean_seconds": 6, "limit_per_second": 3, "added_later": 0}
    body = {"name": "door", "state": "open", "capacity": 1, "inside": 0, "waiting": 0, "added_later": 0}
    door = tr._semaphore.decode(body | {"shop": shop, "brake": brake, "braking": True})
    assert (door.shop, door.brake, door.braking) == (tr.Shop(9, 2, 0.5, True), tr.Brake(1, 6, 3), True)


def test_tls(program, tmp_path):
    with Node(program, **certificate(tmp_path)) as node:
        assert tr.Client(node.address, tls=tmp_path / "cert").create("a", keys="a").token
        assert asyncio.run(tr.AsyncClient(node.address, tls=tmp_path / "cert").get("a")).token
        with pytest.raises(tr.TLSError):
            tr.Client(node.address, tls=True).get("a")
        with pytest.raises(tr.TLSError):
            asyncio.run(tr.AsyncClient(node.address, tls=True).get("a"))


def test_hold_releases_on_every_exit(client):
    with pytest.raises(KeyboardInterrupt), client.hold(keys="a"):
        raise KeyboardInterrupt
    client.close()  # waits for the release
    with client.hold(keys="a") as early:
        early.end()
    assert client.create("next", keys="a").token


def test_hold_reports_a_lost_lease(client):
    with pytest.raises(tr.LeaseLostError), client.hold(keys="a", lease=6) as held:
        client.ref(held.id).end()
        assert held.lost.wait(PATIENCE)


def test_closing_the_client_does_not_delay_the_report_of_a_loss(node, monkeypatch):
    monkeypatch.setattr(tr._cleanup, "drain", lambda _: pytest.fail("the client waited for its releases"))
    client = tr.Client(node.address, token=TOKEN)
    with pytest.raises(tr.LeaseLostError), client, client.hold(keys="a") as held:
        client.ref(held.id).end()
        with pytest.raises(tr.NotFoundError):
            held.renew()


def run(node, scenario):
    async def main():
        async with asyncio.timeout(PATIENCE), tr.AsyncClient(node.address, token=TOKEN) as client:
            await scenario(client)

    asyncio.run(main())


def test_async_holders_exclude_each_other(node):
    tokens = []

    async def work(client):
        async with client.hold(keys="a", queue=True) as held:
            tokens.append(held.token)
            await held.renew()
            assert await client.lookup("a") != {"a": "free"}
            assert tokens[-1] == held.token

    run(node, lambda client: asyncio.gather(*(work(client) for _ in range(10))))
    assert len(tokens) == 10
    assert tokens == sorted(set(tokens))


def test_async_loss_cancels_the_block(node):
    async def scenario(client):
        async with client.hold(keys="a", lease=6) as held:
            await client.ref(held.id).end()
            await asyncio.Future()

    with pytest.raises(tr.LeaseLostError):
        run(node, scenario)


def test_admin_errors(node):
    with tr.Admin(node.admin, token=ADMIN_TOKEN) as admin:
        with pytest.raises(tr.InvalidError, match="time zone"):
            admin.set_semaphore("door", capacity=1, open_at=datetime(2040, 1, 1))
        with pytest.raises(TypeError, match="'size'"):
            admin.set_semaphore("door", size=1)
    with pytest.raises(tr.UnauthorizedError):
        tr.Admin(node.admin, token="wrong").pause_semaphore("door")
    with pytest.raises(tr.TicketingError, match="ADMIN_BIND"):
        tr.Admin(node.address, token=ADMIN_TOKEN).pause_semaphore("door")


def test_async_admin_traces_promotes_removes_and_purges(node, client, monkeypatch):
    monkeypatch.setattr("ticketing_reservations._records.PAGE_SIZE", 2)

    async def operate():
        async with tr.AsyncAdmin(node.admin, token=ADMIN_TOKEN) as admin:
            await admin.set_semaphore("door", capacity=1)
            inside, *_ = [client.create(id, semaphore="door", lease=600, idle=600) for id in ("a", "b", "-%?#")]
            assert (await admin.reservation("a")).serial == inside.serial
            assert (await admin.promote("-%?#", why="vip")).ahead == 0
            assert [record.id async for record in admin.reservations("door")] == ["a", "-%?#", "b"]
            assert (await admin.remove("b")).ended == "removed"
            with pytest.raises(tr.NotFoundError):
                await admin.remove("a", client="other")
            with pytest.raises(tr.InvalidError):
                await admin.remove("..")
            door = await admin.purge_semaphore("door")
            assert (door.inside, door.waiting, door.funnel.arrived, door.funnel.removed) == (1, 0, 3, 2)

    asyncio.run(operate())
