"""The recipe that picks the best available seats of a map, for the sync and asyncio clients."""

from collections.abc import Callable, Iterable

from ._core import BaseReservation
from ._errors import ConflictError, InvalidError, NotFoundError, TicketingError, UnavailableError, local_refusal
from ._request import MAX_KEYS, Duration, Request, key_list
from ._rows import Rows, Sold
from ._transport import Steps, now


class Search[R: BaseReservation]:
    """One call of `pick`. For each attempt, the client reads the map, and only then the sold seats.

    `ref` returns a new handle for the cart's ID.
    """

    def __init__(self, ref: Callable[[], R], count: int, rows: Rows, lease: Duration | None) -> None:
        if type(count) is not int or not 1 <= count <= MAX_KEYS:
            raise InvalidError(f"count must be 1 to {MAX_KEYS}; give a larger group several carts")
        self._ref = ref
        self._count = count
        self._rows = rows
        self._terms: Request = {"pick": count} if lease is None else {"pick": count, "lease": lease}
        self._deadline = now() + ref()._servers.retry_for  # ref() also rejects a bad ID before any request

    def attempt(self, states: str, sold_seats: Iterable[str]) -> Steps[R | None]:
        """Return the cart, or None if another attempt may get one."""
        sold = _as_set(sold_seats)
        lists, is_cut_off = self._rows.candidates(states, sold, self._count)
        if not lists:
            if earlier := (yield from self._earlier_cart(sold)):
                return earlier
            raise self._unavailable()
        cart = self._ref()
        try:
            yield from cart._create(self._terms | {"from_": lists})
        except UnavailableError:
            if is_cut_off and now() < self._deadline:
                return None
            raise self._unavailable() from None
        except ConflictError:
            earlier = yield from self._earlier_cart(sold)
            if earlier or now() < self._deadline:
                return earlier
            raise
        return cart

    def _unavailable(self) -> TicketingError:
        return local_refusal("unavailable", f"no {self._count} adjacent seats are available")

    def _earlier_cart(self, sold: Sold) -> Steps[R | None]:
        """Return the cart that an earlier call has picked, or None if the ID is free."""
        cart = self._ref()
        yield from cart._finish_releases()
        try:
            yield from cart._read()
        except NotFoundError:
            return None
        if not sold.isdisjoint(cart.keys):
            raise local_refusal("conflict", "this ID's cart has sold seats; look for the buyer's order before picking")
        if cart.status.state != "held" or len(cart.keys) != self._count or not self._rows.are_adjacent(cart.keys):
            raise local_refusal("conflict", "this ID is in use for other seats; read that reservation, or end it")
        return cart


def _as_set(sold: Iterable[str]) -> Sold:
    seats = sold if isinstance(sold, set | frozenset) else set(key_list(sold))
    for sample in seats:  # not next(iter()), between whose two calls another thread could change the caller's set
        if not isinstance(sample, str):  # the rows of a query would match no seat, so all would count as unsold
            raise TypeError(f"sold must return the keys of seats as strings, not {type(sample).__name__}")
        break
    return seats
