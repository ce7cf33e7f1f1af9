"""Dead workers, silent providers and late payments."""

import itertools
import signal

from buyer import NO_RESPONSE
from rig import LONG, SEATS


def leave_pending(shop, seat, stage):
    """Return a buyer and the form of an order to which the provider has not answered."""
    buyer = shop.buyer(seat)
    form = buyer.form(floor=2, balcony=1)
    assert buyer.send(form, shop.trap("fail", stage)) == "pending"
    return buyer, form


def test_a_timeout_keeps_the_tickets_until_the_provider_tells(shop):
    ann, charged = leave_pending(shop, "gala-A1", "after charge")
    bob, uncharged = leave_pending(shop, "gala-A2", "before charge")
    eve, resent = leave_pending(shop, "gala-A3", "after charge")
    assert eve.send(resent) == "paid"
    assert len(shop.charges()) == 2, "a resent order was charged again"
    assert shop.settle() == 0
    assert bob.state_of(uncharged) == "pending", "an order was settled before it had expired"
    assert eve.reserve("gala-A2") == "409 Seat gala-A2 is sold."

    shop.expire_orders()
    assert shop.settle() == 0
    assert [ann.state_of(charged), bob.send(uncharged)] == ["paid", "canceled"]
    assert eve.reserve("gala-A2") == "ok"
    shop.audit()


def test_settling_races_with_a_slow_charge(shop):
    orders, traps = [], []
    for seat, stage in ("gala-A1", "before charge"), ("gala-A2", "after charge"):
        buyer = shop.buyer(seat)
        traps.append(shop.trap("pause", stage))
        orders.append(shop.start(buyer.send, buyer.form(floor=2), traps[-1]))
        traps[-1].wait()
    shop.expire_orders()
    assert shop.settle() == 0
    assert shop.buyer("gala-A1").buy() == "paid"
    for trap in traps:
        trap.release()
    assert [order.result() for order in orders] == ["canceled", "paid"]
    shop.audit()


def test_two_commands_give_tickets_back_once(shop):
    leave_pending(shop, "gala-A1", "before charge")
    shop.expire_orders()
    traps = shop.trap("pause", "after UPDATE shop_order"), shop.trap("pause", "after close")
    second = shop.start(shop.settle, traps[1])
    traps[1].wait()
    first = shop.start(shop.settle, traps[0])
    traps[0].wait()
    traps[1].release()
    shop.wait_until("the second command waits or ends", lambda: shop.database.lock_waits() or second.done())
    traps[0].release()
    assert [first.result(), second.result()] == [0, 0]
    shop.audit()


def test_failures_of_the_command_lose_nothing(shop):
    for seat in SEATS[:3]:
        leave_pending(shop, seat, "before charge")
    shop.expire_orders()
    shop.stop_node()
    assert shop.settle(shop.trap("fail", "before close")) == 1  # the provider is down
    assert shop.settle(shop.trap("kill", "after UPDATE shop_tier")) == -signal.SIGKILL
    assert set(shop.orders().values()) == {"pending"}, "a part of a settlement was stored"

    assert shop.settle(shop.trap("fail once", "before close")) == 1
    assert sorted(shop.orders().values()) == ["canceled", "canceled", "pending"], "one order has blocked the others"
    assert shop.settle() == 0
    shop.audit()


def test_a_worker_dies_between_any_two_steps(shop):
    shop.admin.set_semaphore("standing", capacity=1000)  # the test need not wait until the dead workers' permits expire
    steps = "before (hold|UPDATE shop_tier|commit|end|charge)|after (charge|commit)"
    visits = [("good", 0)]
    if LONG:
        steps = "before|after commit"
        visits = itertools.product(["good", "declined"], [0, 1])
    seats = iter(SEATS)
    for card, parity in visits:
        result = "paid" if card == "good" else "canceled"
        for skip in itertools.count():
            buyer = shop.buyer(next(seats))
            form = buyer.form(card, floor=2, balcony=1)
            trap = shop.trap("kill", steps, skip)
            outcome = buyer.send(form, trap)
            assert outcome == (NO_RESPONSE if trap.is_reached() else result)
            if not trap.is_reached():
                break
            if skip % 2 == parity:  # the other buyers never come back
                assert buyer.send(form) == result, trap.file.read_text()
        assert skip >= 10, "the steps are not traced"
    shop.expire_orders()
    assert shop.settle() == 0
    shop.audit()
