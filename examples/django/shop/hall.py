"""The hall's rows, and which of their seats are taken."""

from dataclasses import dataclass
from functools import lru_cache

from django.db import connections
from ticketing_reservations import Reservation, SeatMap

from .carts import CART_SECONDS, ticketing
from .models import Seat, Ticket

BEST_FIRST = ("row_index", "number", "name")


@dataclass
class Hall:
    names: list[str]
    rows: list[list[str]]  # adjacent seats, best first
    seat_map: SeatMap


def load_hall() -> Hall:
    seats = tuple(Seat.objects.using("default").order_by(*BEST_FIRST).values_list("name", "row_index", "number"))
    connections.close_all()
    return hall_of(seats)


@lru_cache(maxsize=1)  # one map in each process, for as long as the seats stay the same
def hall_of(seats: tuple[tuple[str, int, int], ...]) -> Hall:
    rows: list[list[str]] = []
    previous = None
    for name, row_index, number in seats:
        if previous != (row_index, number - 1):  # a new row, or an aisle
            rows.append([])
        rows[-1].append(name)
        previous = row_index, number
    names = [name for name, _, _ in seats]
    return Hall(names, rows, ticketing.seat_map(names))


def taken_seats(hall: Hall, cart: Reservation | None) -> set[str]:
    """Return the seats that are sold, or in a cart other than this one."""
    states = hall.seat_map.states()  # before the sold seats, or a seat that sells in between would look free
    held = {name for name, state in zip(hall.names, states, strict=True) if state != "f"}
    return held.difference(cart.keys if cart else ()) | sold_seats()


def sold_seats() -> set[str]:
    sold = set(Ticket.objects.using("default").values_list("seat", flat=True))
    connections.close_all()
    return sold


def pick(cart_id: str, count: int) -> Reservation:
    """Create a cart with the best adjacent seats, or raise UnavailableError. A repeat returns the same cart."""
    hall = load_hall()
    return hall.seat_map.pick(cart_id, count, rows=hall.rows, sold=sold_seats, lease=CART_SECONDS)
