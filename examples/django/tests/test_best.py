"""Best available, the retirement of sold carts, and groups."""

import re
import subprocess
import sys
from uuid import uuid4

from buyer import AT_PROVIDER
from rig import BUSY, CART_GONE
from test_take import CROWD, pause_crowd

NO_THREE = "409 No 3 seats side by side are available at the moment."

# Places a group's order twice, and prints its seats or the error. The trap "race" sells a seat after the first pick.
GROUP = """
import sys, uuid, django
django.setup()
from shop import groups, models, sale, tickets
order_id, count, trap = uuid.UUID(sys.argv[1]), int(sys.argv[2]), sys.argv[3:]

def pick_and_race(cart_id, count, pick=groups.pick):
    cart = pick(cart_id, count)
    if trap:
        trap.clear()
        sale.record(models.Order(id=uuid.uuid4(), buyer="promoter", cents=0), tickets.Tickets({cart.keys[0]}, {}))
    return cart

groups.pick = pick_and_race
try:
    orders = {groups.take_group(order_id, "school", count, 12) for _ in range(2)}
    print(*(len(tickets.tickets_of(order).seats) for order in orders))
except Exception as error:
    print(type(error).__name__)
"""


def seats(*names):
    return [f"gala-{name}" for name in names]


def test_best_available_skips_carts_sales_and_aisles(shop):
    shop.set_rows(B=[1, 2, 3, 5, 6, 7, 8], A=[8, 9, 10, 11, 12])  # the best row is not the first by name
    assert shop.buyer("gala-B2").buy() == "paid"
    shop.end_sold_carts()
    shop.buyer("gala-B8")
    ann, bob, eve = shop.buyer(), shop.buyer(), shop.buyer()
    assert [ann.best(2), bob.best(3), eve.best(3)] == ["ok", "ok", NO_THREE]
    assert [ann.cart(), bob.cart(), eve.cart()] == [seats("B5", "B6"), seats("A8", "A9", "A10"), []]
    assert re.findall(r'value="([^"]+)" disabled', eve.page) == seats("B2", "B5", "B6", "B8", "A8", "A9", "A10")
    assert [ann.buy(), bob.buy(floor=1)] == ["paid", "paid"]
    shop.audit()


def test_a_double_click_gets_one_cart(shop):
    stages = "before get", "before pick", "after SELECT shop_ticket", "after pick", "before commit"
    for number, stage in enumerate(stages):
        ann = shop.buyer()
        shown = ann.shown_cart()
        trap = shop.trap("pause", stage)
        first = shop.start(ann.best, 2, shown, trap=trap)
        trap.wait()
        second = shop.start(ann.best, 2, shown)
        shop.wait_until("the second click waits", lambda second=second: second.done() or shop.database.lock_waits())
        trap.release()
        assert [first.result(), second.result()] == ["ok", "ok"], stage
        assert ann.cart() == seats(f"A{2 * number}", f"A{2 * number + 1}"), stage


def test_a_buyer_with_a_cart_gets_better_seats_or_keeps_it(shop):
    shop.set_rows(A=range(1, 7))
    ann, bob = shop.buyer("gala-A2", "gala-A6"), shop.buyer("gala-A4")
    shown = ann.shown_cart()
    assert [ann.best(3, shown), ann.best(3, shown)] == ["ok", "ok"]
    assert ann.best(4, ann.shown_cart()) == NO_THREE.replace("3", "4")
    assert ann.cart() == seats("A1", "A2", "A3")

    trap = shop.trap("pause", "before change")
    slow = shop.start(bob.best, 2, bob.shown_cart(), trap=trap)
    trap.wait()
    eve = shop.buyer("gala-A5")
    assert ann.reserve() == "ok"
    trap.release()
    assert slow.result() == "ok"
    assert [bob.cart(), eve.cart()] == [seats("A1", "A2"), seats("A5")]


def test_an_outdated_tab_replaces_no_cart(shop):
    ann = shop.buyer()
    without_cart = ann.shown_cart()
    assert ann.reserve("gala-A7") == "ok"
    outdated = ann.shown_cart()
    assert ann.reserve("gala-A5", "gala-A9") == "ok"
    assert [ann.best(2, without_cart), ann.best(2, outdated)] == [CART_GONE] * 2
    assert ann.cart() == seats("A5", "A9")


def test_the_next_cart_leaves_the_retired_one_alone(shop):
    ann = shop.buyer()
    for number in range(3):
        assert ann.best(1, ann.shown_cart()) == "ok"
        assert ann.cart() == seats(f"A{number}")
        assert ann.buy() == "paid"
        assert ann.cart() == []
    assert shop.states(*seats("A0", "A1", "A2", "A3")) == "hhhf"
    assert shop.retirements() == 3
    shop.audit()


def test_an_older_list_gets_no_sold_seat(shop):
    """While the sold cart is retired, the pick passes over it. If that cart is lost, the fenced check notices."""
    for number, is_lost in (0, False), (2, True):
        ann, bob = shop.buyer(), shop.buyer()
        trap = shop.trap("pause", "after SELECT shop_ticket")
        late = shop.start(bob.best, 1, trap=trap)
        trap.wait()
        assert ann.best(1) == "ok"
        assert ann.buy() == "paid"
        if is_lost:
            shop.end_sold_carts()
        trap.release()
        assert late.result() == "ok"
        assert bob.cart() == seats(f"A{number + 1}")
    shop.audit()


def test_a_late_checkout_leaves_the_seat_to_a_pick(shop):
    ann, bob = shop.buyer("gala-A0"), shop.buyer()
    trap = shop.trap("pause", "after get")
    late = shop.start(ann.send, ann.form(), trap)
    trap.wait()
    shop.lose_cart(ann)
    assert bob.best(1) == "ok"
    trap.release()
    assert late.result() == CART_GONE
    assert bob.buy() == "paid"
    shop.audit()


def test_a_canceled_orders_seats_are_the_best_again(shop):
    ann = shop.buyer()
    for trap, next_best in (None, seats("A0", "A1")), (shop.trap("fail", "before end"), seats("A2", "A3")):
        assert ann.best(2) == "ok"
        form = ann.form()
        assert ann.check_out(form) == AT_PROVIDER
        assert ann.press("cancel", form, trap) == "canceled"
        assert ann.best(2) == "ok"
        assert ann.cart() == next_best
    shop.audit()


def test_the_command_does_not_wait_for_ticketing(shop):
    ann = shop.buyer("gala-A1")
    assert ann.check_out(ann.form()) == AT_PROVIDER
    shop.expire_orders()
    assert shop.settle(shop.trap("kill", "before end")) == 0
    shop.audit()


def test_a_pick_takes_no_connection(shop):
    buyers = [shop.buyer() for _ in range(CROWD)]
    for stage in "before states", "before _create":
        assert pause_crowd(shop, stage, [(buyer.best, 2) for buyer in buyers]) == {"ok"}
        assert len({seat for buyer in buyers for seat in buyer.cart()}) == 2 * CROWD
        assert {buyer.reserve() for buyer in buyers} == {"ok"}


def test_best_available_outlasts_ticketing(shop):
    ann = shop.buyer()
    shown = ann.shown_cart()
    assert ann.best(2, shown, trap=shop.trap("fail", "after pick")) == BUSY
    shop.stop_node()
    assert ann.best(2, shown) == BUSY
    shop.start_node()  # it has kept the cart, and forgotten the map
    assert ann.best(2, shown) == "ok"
    assert ann.cart() == seats("A0", "A1")


def test_bad_counts_change_nothing(shop):
    ann = shop.buyer("gala-A5")
    for count in 0, -1, 17, "", "1.5", "two", "²", "9" * 5000:
        assert ann.best(count) == "400 Choose 1 to 16 seats."
    assert ann.cart() == seats("A5")


def test_the_standing_tickets_stay_selected(shop):
    ann = shop.buyer()
    page = ann.request("/?tier:gala-floor=3")[1]
    hidden = re.findall(r'type="hidden" name="(tier:[^"]+)" value="(\d+)"', page)
    page = ann.request("/best", [("count", 1), *hidden])[1]
    assert re.findall(r'(?s)type="number".*?value="(.*?)"', page) == ["0", "3"]
    assert re.findall(r'value="([^"]+)" checked', page) == seats("A0")


def test_a_group_gets_all_its_seats_or_none(shop):
    def take_group(count, *trap):
        command = [sys.executable, "-c", GROUP, str(uuid4()), str(count), *trap]
        return subprocess.check_output(command, env=shop.environment, text=True).strip()

    shop.set_rows(A=range(13), B=range(13), C=range(13), D=range(13))
    names = seats(*(f"{row}{number}" for row in "ABCD" for number in range(13)))
    assert [take_group(50), take_group(20, "race")] == ["UnavailableError", "SoldOutError"]
    assert shop.states(*names) == "f" * 52
    assert take_group(40) == "40"
    assert shop.states(*names) == "f" + "h" * 12 + ("h" * 12 + "f") * 2 + "h" * 4 + "f" * 9
    assert len(shop.orders()) == 2


def test_a_cart_that_another_order_did_not_buy_is_not_retired(shop):
    ann = shop.buyer()
    standing_only = ann.form(floor=1)
    assert ann.reserve("gala-A1") == "ok"
    pause = shop.trap("pause", "before hold")
    slow = shop.start(ann.review, ann.form(floor=1), pause)
    pause.wait()
    assert ann.review(standing_only) == "pending"
    pause.release()
    assert slow.result() == "pending"
    assert shop.retirements() == 0
