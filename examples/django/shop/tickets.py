"""What a buyer asks for, and why the shop may refuse it."""

from collections.abc import Collection
from dataclasses import dataclass

from django.core.validators import slug_re

from .models import Line, Order, Seat, Tier

MAX_QUANTITY = 16  # seats, or tickets of one tier; a cart cannot hold more keys


class BadOrderError(Exception):
    """The request is wrong."""


class SoldOutError(Exception):
    """The tickets are gone."""


@dataclass
class Tickets:
    seats: set[str]
    standing: dict[str, int]  # the quantity of each tier


def tickets_of(order: Order) -> Tickets:
    lines = Line.objects.using("default").filter(order=order).values_list("seat", "tier", "quantity")
    seats = {seat for seat, _, _ in lines if seat}
    standing = {tier: quantity for _, tier, quantity in lines if tier}
    return Tickets(seats, standing)


def price_of(tickets: Tickets) -> int:
    if not tickets.seats and not tickets.standing:
        raise BadOrderError("Choose at least one ticket.")
    if not all(1 <= quantity <= MAX_QUANTITY for quantity in tickets.standing.values()):
        raise BadOrderError(f"A quantity must be from 1 to {MAX_QUANTITY}.")
    seats = sum(seat.cents for seat in load(Seat, tickets.seats))
    standing = sum(tier.cents * tickets.standing[tier.name] for tier in load(Tier, tickets.standing))
    return seats + standing


def refuse_sold_out(tickets: Tickets) -> None:
    for tier in load(Tier, tickets.standing):
        if tier.remaining < tickets.standing[tier.name]:
            raise SoldOutError(f"Too few tickets are left for {tier.name}.")


def load[Stock: (Seat, Tier)](model: type[Stock], names: Collection[str]) -> list[Stock]:
    rows = model.objects.using("default").in_bulk([name for name in names if slug_re.match(name)])
    for name in names:
        if name not in rows:
            raise BadOrderError(f"There is no ticket named {name!r}.")
    return list(rows.values())
