"""Finds the candidates of a pick in a hall's rows, without I/O."""

import re
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from itertools import groupby
from operator import itemgetter

from ._errors import InvalidError

MAX_CANDIDATES = 1000  # keys in all the lists of one pick

type Sold = set[str] | frozenset[str]


class Rows:
    """Lists of adjacent seats, best first, with their positions in a map."""

    def __init__(self, seats: list[list[str]], positions: Mapping[str, int]) -> None:
        self.seats = seats
        self._rows = [(row, _reader(row, positions)) for row in seats if row]

    def candidates(self, states: str, sold: Sold, count: int) -> tuple[list[list[str]], bool]:
        """Return the best lists of at least `count` available seats, and whether the limit has cut off others."""
        lists: list[list[str]] = []
        room = MAX_CANDIDATES
        for piece in self._pieces(states, sold, count):
            if len(piece) > room:
                if room >= count:
                    lists.append(piece[:room])
                return lists, True
            lists.append(piece)
            room -= len(piece)
        return lists, False

    def are_adjacent(self, keys: Iterable[str]) -> bool:
        """Return whether the keys, in any order, are consecutive seats of one row."""
        wanted = set(keys)
        for row in self.seats:
            if any(is_wanted and set(run) == wanted for is_wanted, run in groupby(row, wanted.__contains__)):
                return True
        return False

    def _pieces(self, states: str, sold: Sold, count: int) -> Iterator[list[str]]:
        free_runs = re.compile("f" * count + "+").finditer
        for row, read in self._rows:
            for run in free_runs(read(states)):
                free = row[run.start() : run.end()]
                if sold.isdisjoint(free):
                    yield free
                elif not sold.issuperset(free):
                    yield from _unsold_pieces(free, sold, count)


def _unsold_pieces(seats: list[str], sold: Sold, count: int) -> Iterator[list[str]]:
    for is_sold, run in groupby(seats, sold.__contains__):
        piece = [] if is_sold else list(run)
        if len(piece) >= count:
            yield piece


def _reader(row: Sequence[str], positions: Mapping[str, int]) -> Callable[[str], str]:
    """Return a function that takes a row's letters from those of the map."""
    try:
        places = [positions[seat] for seat in row]
    except KeyError as error:
        raise InvalidError(f"the seat {error} of rows is not in the map") from None
    first = places[0]
    if places == list(range(first, first + len(row))):
        return itemgetter(slice(first, first + len(row)))
    scattered = itemgetter(*places)
    return lambda states: "".join(scattered(states))
