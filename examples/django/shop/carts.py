"""A cart holds a buyer's seats until the checkout."""

from contextlib import suppress

from django.conf import settings
from django.db import connection, connections
from ticketing_reservations import Client, NotFoundError, Reservation, TicketingError, fence

from .models import Seat, Ticket
from .tickets import MAX_QUANTITY, BadOrderError, SoldOutError, load

CART_SECONDS = 600
FENCE = fence.POSTGRESQL if connection.vendor == "postgresql" else fence.MYSQL

ticketing = Client(settings.TICKETING, retry_for=5)


class OtherCartError(Exception):
    """The form would replace a cart that it does not show."""


def reserve(buyer: str, seats: set[str], shown_cart: str | None = None) -> Reservation | None:
    """Make the buyer's cart hold exactly these seats, unless it has changed since the form showed it."""
    if len(seats) > MAX_QUANTITY:
        raise BadOrderError(f"Choose at most {MAX_QUANTITY} seats.")
    refuse_sold(seats)
    cart = cart_of(buyer)
    if cart and shown_cart not in (None, str(cart.token)) and set(cart.keys) != seats:
        raise OtherCartError(f"Your cart has changed since you loaded that page. It holds {', '.join(sorted(cart.keys))}.")
    if not seats:
        end(cart)
        return None
    if cart:
        cart.change(seats)
    else:
        cart = ticketing.create(f"cart-{buyer}", keys=sorted(seats), lease=CART_SECONDS)
    try:
        with FENCE.transaction(connection, cart):  # from here on, no earlier cart can check out
            refuse_sold(seats)
    except SoldOutError:
        end(cart)
        raise
    return cart


def refuse_sold(seats: set[str]) -> None:
    sold = Ticket.objects.using("default").filter(seat__in=load(Seat, seats)).first()
    if sold:
        raise SoldOutError(f"Seat {sold.seat_id} is sold.")


def cart_of(buyer: str) -> Reservation | None:
    connections.close_all()
    try:
        return ticketing.get(f"cart-{buyer}")
    except NotFoundError:
        return None


def end(cart: Reservation | None) -> None:
    if cart:
        connections.close_all()
        with suppress(TicketingError):  # the cart expires instead
            cart.end()
