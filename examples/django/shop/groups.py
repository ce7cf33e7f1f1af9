"""Orders with more seats than a cart can hold. The shop has no page for them; call this from your box office."""

from uuid import UUID

from django import db
from django.db import connection
from ticketing_reservations import Reservation, TicketingError

from .carts import FENCE, end, retire
from .hall import pick
from .models import Order
from .sale import record
from .tickets import SoldOutError, Tickets, price_of


def take_group(order_id: UUID, buyer: str, count: int, side_by_side: int) -> Order:
    """Store a pending order with `count` seats, in runs of `side_by_side`, or with none. It is safe to repeat."""
    stored = Order.objects.using("default").filter(id=order_id, buyer=buyer)
    if stored.exists():
        return stored.get()
    carts: list[Reservation] = []
    try:
        for first in range(0, count, side_by_side):
            carts.append(pick(f"group-{order_id}-{first}", min(count - first, side_by_side)))
        tickets = Tickets({seat for cart in carts for seat in cart.keys}, {})
        order = Order(id=order_id, buyer=buyer, cents=price_of(tickets))
        with FENCE.transaction(connection, carts):
            record(order, tickets)
    except (SoldOutError, TicketingError, db.Error):
        if not stored.exists():  # a second call may have stored it, or the error may have followed the commit
            for cart in carts:
                end(cart)
            raise
        order = stored.get()
    for cart in carts:
        retire(cart)
    return order
