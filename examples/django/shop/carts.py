"""A cart holds a buyer's seats until the checkout."""

from contextlib import suppress

from django.conf import settings
from django.db import connection, connections
from ticketing_reservations import Client, NotFoundError, Reservation, TicketingError, fence

from .models import Order, Seat, Ticket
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
    if cart and not is_shown(cart, shown_cart) and set(cart.keys) != seats:
        raise OtherCartError(f"Your cart has changed since you loaded that page. It holds {', '.join(sorted(cart.keys))}.")
    if not seats:
        end(cart)
        return None
    if cart:
        cart.change(seats)
    else:
        cart = ticketing.create(cart_id_of(buyer), keys=sorted(seats), lease=CART_SECONDS)
    confirm(buyer, cart)
    return cart


def confirm(buyer: str, cart: Reservation) -> None:
    """Give the cart up and raise SoldOutError if one of its seats is sold."""
    try:
        with FENCE.transaction(connection, cart):  # from here on, no earlier cart can check out
            refuse_sold(set(cart.keys))
    except SoldOutError:
        if cart.id == cart_id_of(buyer):  # otherwise a second click has just bought it, and retires it
            end(cart)
        raise


def cart_id_of(buyer: str) -> str:
    """Return an ID that changes with each sale, because a sold cart keeps its ID for a while."""
    sold = Order.objects.using("default").filter(buyer=buyer).exclude(cart="").count()
    connections.close_all()
    return f"cart-{buyer}-{sold}" if sold else f"cart-{buyer}"


def is_shown(cart: Reservation, shown_cart: str | None) -> bool:
    return shown_cart in (None, str(cart.token))


def refuse_sold(seats: set[str]) -> None:
    sold = Ticket.objects.using("default").filter(seat__in=load(Seat, seats)).first()
    if sold:
        raise SoldOutError(f"Seat {sold.seat_id} is sold.")


def cart_of(buyer: str) -> Reservation | None:
    try:
        return ticketing.get(cart_id_of(buyer))
    except NotFoundError:
        return None


def end(cart: Reservation | None) -> None:
    if cart:
        connections.close_all()
        with suppress(TicketingError):  # the cart expires instead
            cart.end()


def retire(cart: Reservation) -> None:
    connections.close_all()
    cart.retire()
