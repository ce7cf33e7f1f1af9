"""Puts the best available seats into a buyer's cart."""

from contextlib import suppress

from ticketing_reservations import Reservation, UnavailableError

from .carts import cart_id_of, cart_of, confirm, is_shown, reserve
from .hall import load_hall, pick, taken_seats
from .tickets import MAX_QUANTITY, BadOrderError, SoldOutError

RETRIES = 2


class NoSeatsTogetherError(Exception):
    """No row has so many adjacent seats left."""

    def __init__(self, count: int) -> None:
        wanted = "No seat is" if count == 1 else f"No {count} seats side by side are"
        super().__init__(f"{wanted} available at the moment.")


def reserve_best(buyer: str, count: int, shown_cart: str | None = None) -> None:
    """Make the buyer's cart hold the best `count` adjacent seats. If there are none, the cart stays as it is."""
    if not 1 <= count <= MAX_QUANTITY:
        raise BadOrderError(f"Choose 1 to {MAX_QUANTITY} seats.")
    for _ in range(RETRIES):
        with suppress(SoldOutError, UnavailableError):  # another buyer was faster
            return attempt(buyer, count, shown_cart)
    return attempt(buyer, count, shown_cart)


def attempt(buyer: str, count: int, shown_cart: str | None) -> None:
    cart = cart_of(buyer)
    if cart and is_shown(cart, shown_cart):  # a pick cannot change a cart, and ending it first could lose its seats
        reserve(buyer, best_instead_of(cart, count), shown_cart)
        return
    try:
        cart = pick(cart_id_of(buyer), count)  # it returns the cart of a first click, and refuses to replace any other
    except UnavailableError:
        raise NoSeatsTogetherError(count) from None
    confirm(buyer, cart)


def best_instead_of(cart: Reservation, count: int) -> set[str]:
    hall = load_hall()
    taken = taken_seats(hall, cart)
    for row in hall.rows:
        for first in range(len(row) - count + 1):
            seats = row[first : first + count]
            if taken.isdisjoint(seats):
                return set(seats)
    raise NoSeatsTogetherError(count)
