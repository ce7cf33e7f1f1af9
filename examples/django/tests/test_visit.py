"""What buyers do: choose, change their minds, click twice, send bad forms, and all of it in a crowd."""

import html
import random
import re
from collections import Counter
from concurrent.futures import ThreadPoolExecutor

from buyer import AT_PROVIDER, DECLINED, NO_RESPONSE, Form
from rig import BUSY, CART_GONE, LONG, SEATS

REUSED = "400 This form was already used for another order. Start a new one."
OTHER_BROWSER = "403 To pay or cancel, open the order in the browser that you ordered with."
NOT_FOUND = "404 There is nothing at this address. Check that it is complete."
UNCHANGED = "your new selection has not changed it"


def test_a_cart_changes_and_sells(shop):
    ann, bob = shop.buyer("gala-A1"), shop.buyer("gala-A3")
    assert ann.reserve("gala-A1", "gala-A2") == "ok"
    assert ann.reserve("gala-A2", "gala-A3") == "409 Another buyer is holding gala-A3."
    assert ann.cart() == ["gala-A1", "gala-A2"]
    assert ann.buy(floor=2, balcony=1) == "paid"
    assert list(shop.charges().values()) == [20000]
    assert shop.states("gala-A1") == "h", "the sold cart has ended too early"
    shop.end_sold_carts()

    assert bob.reserve("gala-A1", "gala-A3") == "409 Seat gala-A1 is sold."
    assert bob.cart() == ["gala-A3"], "a refused change has cost the cart"
    assert bob.reserve() == "ok"
    assert ann.reserve("gala-A3") == "ok"
    shop.audit()


def test_the_buyer_can_cancel_and_choose_again(shop):
    shop.set_stock(2)
    ann = shop.buyer("gala-A1")
    form = ann.form(floor=2, balcony=2)
    assert ann.check_out(form) == AT_PROVIDER
    assert shop.buyer().press("cancel", form) == OTHER_BROWSER
    assert ann.press("cancel", form) == "canceled"
    assert ann.pay(form) == "canceled"  # in a tab that was still open
    assert ann.reserve("gala-A1") == "ok"
    assert ann.buy(floor=2, balcony=2) == "paid"
    shop.audit()


def test_another_browser_sees_the_order_and_cannot_change_it(shop):
    ann, banking_app = shop.buyer("gala-A1"), shop.buyer()
    form = ann.form(floor=1)
    assert ann.check_out(form) == AT_PROVIDER
    assert banking_app.state_of(form) == "pending"
    assert banking_app.buttons() == []
    for secret in shop.database.run("SELECT buyer, payment FROM shop_order")[0]:
        assert secret not in banking_app.last_page
    assert [banking_app.press(button, form) for button in ("pay", "cancel")] == [OTHER_BROWSER] * 2
    assert banking_app.pay(form) == "paid"
    assert banking_app.state_of(banking_app.form()) == NOT_FOUND
    shop.database.run("UPDATE shop_order SET expires = '2000-01-01'")
    assert shop.buyer().state_of(form) == "paid"
    shop.audit()


def with_seats(form, *seats):
    others = [(name, value) for name, value in form.fields if name != "seat"]
    return Form(form.id, [*(("seat", seat) for seat in seats), *others])


def test_the_order_is_what_is_selected(shop):
    for cart, ticked, lines in (
        ((), ("gala-A1", "gala-A2"), "Seat A1 Seat A2 1 × Floor, standing Total €150.00"),
        (("gala-A5",), ("gala-A6",), "Seat A6 1 × Floor, standing Total €90.00"),
        (("gala-A7",), (), "1 × Floor, standing Total €30.00"),
    ):
        ann = shop.buyer(*cart)
        form = with_seats(ann.form(floor=1), *ticked)
        assert ann.review(form) == "pending"
        assert re.search(rf"pending\. {lines} We keep these tickets for \d more minutes", ann.text()), ann.text()
        assert UNCHANGED not in ann.text()
        assert ann.send(form) == "paid"
    assert shop.buyer("gala-A5").buy() == "paid", "the seat that was given up is not free"
    shop.audit()


def test_the_selection_outlasts_the_cart_and_a_refusal(shop):
    ann = shop.buyer()
    shop.buyer("gala-A2")

    def selection(page):
        return re.findall(r'value="([^"]+)" checked', page), re.findall(r'(?s)type="number".*?value="(.*?)"', page)

    fields = [("seat", "gala-A1"), ("tier:gala-balcony", '"><b>'), ("tier:gala-floor", 3)]
    assert selection(ann.request("/cart", fields)[1]) == (["gala-A1"], ["&quot;&gt;&lt;b&gt;", "3"])
    assert ann.review(with_seats(ann.form(floor=2), "gala-A2", "gala-A3")) == "409 Another buyer is holding gala-A2."
    back = html.unescape(re.search(r'href="([^"]+)">Back to the tickets', ann.last_page)[1])
    page = ann.request(back)[1]
    assert selection(page) == (["gala-A3"], ["0", "2"])
    assert "Taken, and no longer selected: A2." in page
    assert shop.orders() == {}


def test_back_and_another_quantity_lead_to_the_pending_order(shop):
    ann = shop.buyer()
    form = ann.form(floor=2)
    changed = Form(form.id, [("tier:gala-floor", 3)])
    assert ann.check_out(form) == AT_PROVIDER
    assert ann.review(changed) == "pending"
    assert UNCHANGED in ann.text()
    assert "2 × Floor" in ann.text()
    assert ann.buttons() == ["pay", "cancel"]
    assert ann.press("cancel", form) == "canceled"
    assert ann.review(changed) == REUSED

    new = ann.form(floor=1)
    assert ann.review(new) == "pending"
    assert ann.review(changed) == "pending"
    assert ann.send(new) == "paid"
    assert shop.orders() == {form.id: "canceled", new.id: "paid"}
    shop.audit()


def test_every_way_back_leads_to_the_pending_order(shop):
    ann = shop.buyer()
    form, early_tab = ann.form(floor=2), ann.form(floor=3)
    assert ann.reserve("gala-A1") == "ok"
    slow_tab = ann.form(floor=1)
    trap = shop.trap("pause", "before hold")
    slow = shop.start(ann.send, slow_tab, trap)
    trap.wait()
    assert ann.check_out(form) == AT_PROVIDER
    trap.release()
    assert [slow.result(), ann.send(early_tab), ann.look()] == ["pending"] * 3
    assert shop.orders() == {form.id: "pending"}

    assert ann.press("pay", form) == AT_PROVIDER
    assert ann.pay(form) == "paid"
    assert ann.cart() == ["gala-A1"], "the other tab has lost its cart"
    shop.audit()


def test_a_closed_sale_is_not_reported_as_busy(shop):
    shop.admin.close_semaphore("standing")
    try:
        assert shop.buyer().buy(floor=1) == "409 Standing tickets are not on sale."
    finally:
        shop.admin.resume_semaphore("standing")
    assert shop.orders() == {}


def test_an_outdated_form_sells_no_seat_of_another_cart(shop):
    ann = shop.buyer("gala-A1")
    form = ann.form()
    assert ann.reserve("gala-A2") == "ok"
    bob = shop.buyer("gala-A1")
    assert ann.send(form) == "409 Another buyer is holding gala-A1."
    shop.lose_cart(ann)
    assert ann.send(form) == "409 Another buyer is holding gala-A1."
    assert bob.buy() == "paid"
    shop.audit()


def test_a_form_changes_only_the_cart_that_it_showed(shop):
    ann = shop.buyer()
    first, second = ("seat", "gala-A1"), ("seat", "gala-A2")
    without_cart = ann.shown_cart()
    for _ in range(2):
        assert ann.request("/cart", [without_cart, first])[0] == "ok"
    outdated = ann.shown_cart()
    assert ann.request("/cart", [outdated, second])[0] == "ok"
    emptied = ann.shown_cart()
    for _ in range(2):
        assert ann.request("/cart", [emptied])[0] == "ok"
    assert ann.request("/cart", [without_cart, second])[0] == "ok"

    refusal = "409 Your cart has changed since you loaded that page. It holds gala-A2."
    for shown in without_cart, outdated, emptied:
        assert ann.request("/cart", [shown])[0] == refusal
        assert ann.request("/cart", [shown, first])[0] == refusal
        assert ann.review(Form(ann.form().id, [shown, first])) == refusal
    assert ann.cart() == ["gala-A2"]
    assert shop.orders() == {}
    assert ann.send(Form(ann.form().id, [ann.shown_cart(), first])) == "paid"
    shop.audit()


def test_two_tabs_create_different_carts(shop):
    ann = shop.buyer()
    trap = shop.trap("pause", "before create")
    slow = shop.start(lambda: ann.reserve("gala-A1", trap=trap))
    trap.wait()
    assert ann.reserve("gala-A2") == "ok"
    trap.release()
    assert slow.result() == CART_GONE
    assert ann.cart() == ["gala-A2"]


def test_bad_forms_change_nothing(shop):
    ann = shop.buyer("gala-A1")
    for quantity in -1, 17, 10**30:
        assert ann.buy(floor=quantity) == "400 A quantity must be from 1 to 16."
    for quantity in "1.5", "two", "\0", "9" * 5000:
        assert ann.buy(floor=quantity) == "400 A quantity must be one whole number."
    order_id = ann.form().id
    assert ann.send(Form(order_id, [("tier:gala-floor", 1)] * 2)) == "400 A quantity must be one whole number."
    assert ann.send(Form(order_id, [("tier:gala-floor", 0)])) == "400 Choose at least one ticket."
    for name in "gala-Z9", "GALA-A2", "GALA-FLOOR", "gala-A2 ", "Row A 12", "", "\0", "🎫", "<b>'--", "x" * 300:
        unknown = f"400 There is no ticket named {name!r}."
        assert ann.reserve(name) == unknown
        assert ann.send(Form(order_id, [("seat", name)])) == unknown
        assert ann.send(Form(order_id, [(f"tier:{name}", 1)])) == unknown
    assert ann.reserve(*SEATS[:17]) == "400 Choose at most 16 seats."
    assert ann.send(Form("7", [("tier:gala-floor", 1)])) == NOT_FOUND
    assert ann.cart() == ["gala-A1"]
    assert shop.orders() == {}
    shop.audit()


def test_a_reused_id_changes_nothing(shop):
    ann, bob = shop.buyer("gala-A1"), shop.buyer()
    form = ann.form(floor=2)
    assert ann.send(form) == "paid"
    assert ann.reserve("gala-A2") == "ok"
    seat, floor = ("seat", "gala-A1"), ("tier:gala-floor", 2)
    for fields in (
        [seat],
        [seat, ("tier:gala-floor", 3)],
        [seat, ("tier:gala-balcony", 2)],
        [seat, floor, ("tier:gala-balcony", 1)],
        [("seat", "gala-A2"), floor],
    ):
        assert ann.send(Form(form.id, fields)) == REUSED
    assert bob.send(form) == REUSED
    assert ann.cart() == ["gala-A2"]
    assert shop.orders() == {form.id: "paid"}
    shop.audit()


def test_a_resent_order_needs_only_the_database(shop):
    ann = shop.buyer("gala-A1")
    canceled = ann.form(floor=2)
    assert ann.check_out(canceled) == AT_PROVIDER
    assert ann.press("cancel", canceled) == "canceled"
    assert ann.reserve("gala-A1") == "ok"
    paid = ann.form(floor=2)
    assert ann.send(paid) == "paid"

    shop.stop_node()
    any_call = shop.trap("kill", "before (get|hold|start|outcome)")
    assert ann.send(paid, any_call) == "paid"
    assert ann.send(canceled, any_call) == "canceled"
    assert [ann.state_of(paid, any_call), ann.press("pay", paid, any_call)] == ["paid", "paid"]
    shop.audit()


def test_orders_stay_listed_while_ticketing_is_down(shop):
    ann = shop.buyer("gala-A1")
    form = ann.form()
    assert ann.send(form) == "paid"
    outcome, page, _ = ann.request("/", trap=shop.trap("fail", "before get"))
    assert outcome == "ok"
    assert f'href="/orders/{form.id}"' in page
    assert "<form" not in page
    shop.audit()


def test_a_page_without_seats_needs_no_ticketing(shop):
    shop.database.run("DELETE FROM shop_seat")
    outcome, page, _ = shop.buyer().request("/", trap=shop.trap("fail", "before get"))
    assert outcome == "ok"
    assert 'name="tier:gala-floor"' in page


def test_a_newcomers_page_asks_for_no_order_and_no_cart(shop):
    shop.buyer("gala-A1")
    newcomer = shop.buyer()
    newcomer.cookies.cookiejar.clear()
    outcome, page, _ = newcomer.request("/", trap=shop.trap("fail", "before (get|.* FROM shop_order)"))
    assert outcome == "ok"
    assert 'value="gala-A1" disabled' in page


def test_a_double_click_buys_once(shop):
    """The second click arrives at each stage of the first, which takes the last tickets."""
    stock = "before SELECT shop_tier"  # its second time, after the price
    stages = "before get", "before hold", "before commit", "before retire", "before start", "after start", stock
    shop.set_stock(2 * len(stages))
    for seat, stage in zip(SEATS, stages, strict=False):
        ann = shop.buyer(seat)
        form = ann.form(floor=2)
        trap = shop.trap("pause", stage, skip=int(stage == stock))
        assert click_twice(shop, ann, form, trap) == ["paid", "paid"], stage
    assert len(shop.orders()) == len(stages)
    shop.audit()


def test_a_double_click_without_a_cart_buys_once(shop):
    stages = "before get", "before create", "after create", "before commit", "after commit", "before retire"
    for seat, stage in zip(SEATS, stages, strict=False):
        ann = shop.buyer()
        assert click_twice(shop, ann, with_seats(ann.form(), seat), shop.trap("pause", stage)) == ["paid", "paid"], stage
        assert (shop.states(seat), ann.cart()) == ("h", []), stage
    assert len(shop.orders()) == len(stages)
    shop.audit()


def click_twice(shop, buyer, form, trap):
    first = shop.start(buyer.send, form, trap)
    trap.wait()
    second = shop.start(buyer.send, form)
    shop.wait_until("the second click waits", lambda: second.done() or shop.database.lock_waits())
    trap.release()
    return [first.result(), second.result()]


def test_a_crowd_through_faults(shop):
    count = 300 if LONG else 32
    shop.set_stock(count // 2)
    buyers = [shop.buyer() for _ in range(count)]
    visits = [shop.start(visit, shop, buyer, number, SEATS[: count // 2]) for number, buyer in enumerate(buyers)]

    shop.wait_until("the sale is under way", lambda: len(shop.orders()) >= count // 8)
    shop.stop_node()
    shop.start_node()
    shop.expire_orders()  # also those whose buyer is paying
    assert shop.settle() == 0
    outcomes = Counter(finished.result() for finished in visits)
    print(outcomes)

    shop.finish_debits()
    shop.expire_orders()
    assert shop.settle() == 0
    assert outcomes["paid"] > 0
    assert all(outcome in ("paid", "pending", "canceled", "left") or outcome.startswith("409") for outcome in outcomes)
    shop.audit()


def visit(shop, buyer, number, seats):
    chance = random.Random(number)
    for _ in range(chance.randrange(3)):
        persist(shop, buyer.reserve, *chance.sample(seats, chance.randint(1, 2)))
    if number % 5 == 1:
        persist(shop, buyer.best, chance.randint(1, 3))
    if number % 8 == 7:
        return "left"
    assert persist(shop, buyer.look) == "ok"
    tiers = chance.sample(["floor", "balcony"], chance.randint(1, 2))
    card = ("good", "late", "declined", "debit", "good", "failing debit", "good")[number % 7]
    form = buyer.fill(card, **{tier: chance.randint(1, 3) for tier in tiers})
    if number % 16 == 10:
        buyer.send(form, shop.trap("kill", chance.choice(["before commit", "before start", "after start"])))
        return "left"
    if number % 3 == 0:
        with ThreadPoolExecutor(1) as second_click:
            second_click.submit(buyer.check_out, form)
            buyer.check_out(form)
    outcome = persist(shop, buyer.check_out, form)
    if outcome == AT_PROVIDER:
        outcome = persist(shop, buyer.pay, form, card, chance.choice(["twice", "early", "never"]))
    if outcome == DECLINED:
        outcome = persist(shop, buyer.pay, form) if number % 2 else persist(shop, buyer.press, "cancel", form)
    return outcome


def persist(shop, request, *arguments):
    """Reload the page until the shop answers."""
    outcomes = []

    def is_answered():
        outcomes.append(request(*arguments))
        was_turned_away = outcomes[-1].startswith("503 Too many buyers")  # it names a varying time
        return not was_turned_away and outcomes[-1] not in (NO_RESPONSE, BUSY)

    try:
        shop.wait_until("the shop answers", is_answered)
    except AssertionError as error:
        error.add_note(f"the buyer got {Counter(outcomes)}")
        raise
    return outcomes[-1]
