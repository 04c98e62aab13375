"""Pairing of an edited table's rows with those that they continue (SPEC, Pages, The merge by the outline)."""

from collections import Counter, defaultdict
from collections.abc import Callable, Hashable, Iterable, Iterator, Sequence
from functools import partial
from itertools import count
from typing import NamedTuple

from pkn_protocol.text.line_pairs import count_equal

type Row = tuple[str, ...]


class Pairing(NamedTuple):
    old_numbers: dict[int, int]
    """For the number of each row that continues an old one, the number of that."""
    doubtful: set[int]
    """The old rows that may as well have been deleted, and their partners added."""


def pair_rows(old_rows: Sequence[Row], rows: Sequence[Row]) -> Pairing:
    """Pair the rows of a side with those of the base. Both have the same columns."""
    # An empty row is a blank in a form. Two people who fill it in mean two entries.
    blanks = [number for number, row in enumerate(old_rows) if not any(row)]
    if is_counted := _counts_rows(old_rows) and _counts_rows(rows):
        old_rows, rows = ([row[1:] for row in each] for each in (old_rows, rows))
    pairs = _Pairs(old_rows, rows)
    width = len(old_rows[0]) if old_rows else 0
    if not width:
        return Pairing({}, set())
    pairs.add_equal_rows()
    pairs.leave_unpaired(blanks)
    pairs.add(pairs.find_by_name(lambda row: row[0] if any(map(str.isalpha, row[0])) else None))
    # A first cell of numbers or dates may have shifted.
    pairs.add(filter(pairs.is_edited_in_place, pairs.find_by_key(lambda row: row[1:])))
    if width > 2:
        pairs.add(pairs.find_by_name(lambda row: row[:2]))
    doubtful = pairs.add_guesses(width)
    if is_counted and len(rows) == len(old_rows):
        # The numbers may name days or rooms, between which the values were swapped.
        doubtful.update(
            old_number for number, old_number in pairs.old_numbers.items() if number != old_number
        )
    return Pairing(pairs.old_numbers, doubtful)


def _counts_rows(rows: Sequence[Row]) -> bool:
    return all(len(row) > 1 and row[0].rstrip(".") == str(number) for number, row in zip(count(1), rows))


def _without(column: int, row: Row) -> Row | None:
    others = row[:column] + row[column + 1 :]
    return others if any(others) else None


def _cell(column: int, row: Row) -> str | None:
    return row[column] or None


class _Pairs:
    """The pairs that are found so far. A pair is the number of a row and that of an old row."""

    def __init__(self, old_rows: Sequence[Row], rows: Sequence[Row]) -> None:
        self.old_numbers: dict[int, int] = {}
        self._old_rows = old_rows
        self._rows = rows
        self._free_old_rows = dict(enumerate(old_rows))
        self._free_rows = dict(enumerate(rows))

    def add(self, pairs: Iterable[tuple[int, int]]) -> None:
        for number, old_number in pairs:
            if number in self._free_rows and old_number in self._free_old_rows:
                self.old_numbers[number] = old_number
                del self._free_rows[number], self._free_old_rows[old_number]

    def add_equal_rows(self) -> None:
        """Where several rows are equal, the one that has kept its place goes first."""
        old_rows, rows = self._old_rows, self._rows
        self.add((number, number) for number in range(count_equal(rows, old_rows)))
        last_count = count_equal(rows[::-1], old_rows[::-1])
        self.add((len(rows) - back, len(old_rows) - back) for back in range(1, last_count + 1))
        if len(rows) == len(old_rows):
            self.add((number, number) for number, row in enumerate(rows) if row == old_rows[number])
        self.add(self.find_by_key(lambda row: row))

    def leave_unpaired(self, old_numbers: Iterable[int]) -> None:
        for old_number in old_numbers:
            self._free_old_rows.pop(old_number, None)

    def find_by_key(self, key: Callable[[Row], Hashable]) -> Iterator[tuple[int, int]]:
        """Yield each free row with the first old row of its key that is still free."""
        candidates = defaultdict[Hashable, list[int]](list)
        for old_number, row in reversed(self._free_old_rows.items()):
            candidates[key(row)].append(old_number)
        for number, row in list(self._free_rows.items()):
            if old_numbers := candidates[key(row)]:
                yield number, old_numbers[-1]
                if number in self.old_numbers:
                    old_numbers.pop()

    def find_by_name(self, name: Callable[[Row], Hashable]) -> list[tuple[int, int]]:
        """List the free rows and old rows that have a name which no other row of their tables has."""
        if not (self._free_rows and self._free_old_rows):
            return []
        once = [
            {each for each, times in Counter(map(name, rows)).items() if times == 1 and each is not None}
            for rows in (self._rows, self._old_rows)
        ]
        return self._find_alone(
            lambda row: each if (each := name(row)) in once[0] and each in once[1] else None
        )

    def _find_alone(self, key: Callable[[Row], Hashable]) -> list[tuple[int, int]]:
        """List the pairs whose key no other free row has. None is no key."""
        numbers = defaultdict[Hashable, tuple[list[int], list[int]]](lambda: ([], []))
        for side, rows in enumerate((self._free_rows, self._free_old_rows)):
            for number, row in rows.items():
                numbers[key(row)][side].append(number)
        numbers.pop(None, None)
        return [(new[0], old[0]) for new, old in numbers.values() if len(new) == len(old) == 1]

    def is_edited_in_place(self, pair: tuple[int, int]) -> bool:
        row, old_row = self._rows[pair[0]], self._old_rows[pair[1]]
        equal_count = sum(cell == old_cell != "" for cell, old_cell in zip(row, old_row, strict=True))
        is_in_place = pair == (0, 0) or self.old_numbers.get(pair[0] - 1) == pair[1] - 1
        return is_in_place and 2 * equal_count >= len(row)

    def add_guesses(self, width: int) -> set[int]:
        """Pair the rest by likeness, or else by place. Return the old rows of the doubtful pairs.

        A pair is sure if one cell differs, and if as many rows stand at that place as before.
        """
        places = self._find_places(step=1)
        in_place = {
            pair for new, old in places if len(new) == len(old) for pair in zip(new, old, strict=True)
        }
        self.add(pair for pair in sorted(in_place) if self._count_changed_cells(pair) == 1)
        sure = set(self.old_numbers.values())
        for column in reversed(range(width)):
            self.add(self._find_alone(partial(_without, column)))
        for column in range(width):
            self.add(self.find_by_name(partial(_cell, column)))
        for new, old in (*places, *self._find_places(step=-1)):
            free_numbers = [number for number in new if number in self._free_rows]
            self.add(zip(free_numbers, [each for each in old if each in self._free_old_rows], strict=False))
        return set(self.old_numbers.values()) - sure

    def _find_places(self, *, step: int) -> list[tuple[list[int], list[int]]]:
        """Group the free rows and old rows by the paired row that they follow, or with `step` -1 precede."""
        places = defaultdict[int, tuple[list[int], list[int]]](lambda: ([], []))
        neighbour = -1
        for number in range(len(self._rows))[::step]:
            neighbour = self.old_numbers.get(number, neighbour)
            if number in self._free_rows:
                places[neighbour][0].append(number)
        neighbour = -1
        paired = set(self.old_numbers.values())
        for old_number in range(len(self._old_rows))[::step]:
            neighbour = old_number if old_number in paired else neighbour
            if old_number in self._free_old_rows:
                places[neighbour][1].append(old_number)
        return list(places.values())

    def _count_changed_cells(self, pair: tuple[int, int]) -> int:
        return sum(map(str.__ne__, self._rows[pair[0]], self._old_rows[pair[1]], strict=True))
