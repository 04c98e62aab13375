"""Rateless set reconciliation: symbols of many sets at once, and the differences that they tell.

One side makes the symbols of its sets; the other subtracts those of its own and peels: a symbol that holds
one item alone gives it away, and taking it out of the others leaves new ones of one item (Yang, Gilad,
Alizadeh, SIGCOMM 2024; SPEC, Reconciliation). Sets are independent: what one of them is like costs the others
nothing. All are worked on together, since many small sets are as usual as one large one.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import TypeAlias

import numpy as np
from numpy.typing import NDArray

from pkn_protocol.aliases import add_aliases
from pkn_protocol.number_sets import distinct
from pkn_protocol.reconciliation.siphash import Words, siphash
from pkn_protocol.reconciliation.symbols import MAX_SYMBOLS, Symbols, advance, share

Numbers: TypeAlias = NDArray[np.int64]
MAX_PEELING_ROUNDS = 512
"""Rounds of peeling after each arrival. Honest symbols need some tens; invented ones could make each round
find a single item. What is left then waits for the next symbols."""
_ONLY_THERE, _ONLY_HERE = np.uint8(1), np.uint8(255)
"""Counts of a symbol that holds one item: held there alone, and here alone (-1 modulo 256)."""


class Encoder:
    """Streams of symbols, one a set, each continued where it was. A set's items are distinct."""

    def __init__(self, key: bytes, sets: Sequence[Words]) -> None:
        self.sizes: Numbers = np.array([len(items) for items in sets], np.int64)
        self.symbol_counts: Numbers = np.zeros(len(sets), np.int64)
        self._items = np.concatenate([np.empty(0, np.uint64), *sets])
        self._checksums = siphash(key, self._items)
        self._counts = np.ones(len(self._items), np.uint8)
        self._item_sets = np.repeat(np.arange(len(sets)), self.sizes)
        self._next_indices = np.zeros(len(self._items), np.uint64)
        self._random_states = self._checksums.copy()

    def take(self, counts: Numbers) -> Symbols:
        """The next symbols of each set, so many as `counts` says, those of the first set first.

        Raises:
            ValueError: a set would have more than MAX_SYMBOLS.
        """
        ends = self.symbol_counts + counts
        if len(ends) and ends.max() > MAX_SYMBOLS:
            raise ValueError(f"more than {MAX_SYMBOLS} symbols of a set")
        symbols = Symbols.zeros(int(counts.sum()))
        # Where index 0 of each set would be, if these symbols did not begin later.
        origins = _start_offsets(counts) - self.symbol_counts
        active = np.flatnonzero(self._next_indices < ends.astype(np.uint64)[self._item_sets])
        while len(active):
            sets, indices = self._item_sets[active], self._next_indices[active]
            slots = origins[sets] + indices.astype(np.int64)
            _add_to_symbols(
                symbols, slots, self._items[active], self._checksums[active], self._counts[active]
            )
            indices, self._random_states[active] = advance(indices, self._random_states[active])
            self._next_indices[active] = indices
            active = active[indices < ends.astype(np.uint64)[sets]]
        self.symbol_counts = ends
        return symbols

    def add(
        self,
        sets: Numbers,
        items: Words,
        checks: Words,
        counts: NDArray[np.uint8],
        indices: Words,
        states: Words,
    ) -> None:
        """Items that take part from the index that they are at on."""
        self._item_sets = np.concatenate([self._item_sets, sets])
        self._items = np.concatenate([self._items, items])
        self._checksums = np.concatenate([self._checksums, checks])
        self._counts = np.concatenate([self._counts, counts])
        self._next_indices = np.concatenate([self._next_indices, indices])
        self._random_states = np.concatenate([self._random_states, states])


class Decoder:
    """The differences between own sets and those that symbols come from.

    `totals` says how many items each set has there.
    """

    def __init__(self, key: bytes, own: Sequence[Words], totals: Sequence[int]) -> None:
        self._key = key
        self._own_encoder = Encoder(key, own)
        self._peer_surplus: Numbers = np.array(totals, np.int64) - self._own_encoder.sizes
        self._residual = Symbols.zeros(0)
        self._unchecked_slots: Numbers = np.empty(0, np.int64)
        self._seen_items: set[tuple[int, int]] = set()
        self._peeled: list[tuple[Numbers, Words, NDArray[np.uint8]]] = []

    @property
    def lengths(self) -> Numbers:
        """How many symbols of each set have come."""
        return self._own_encoder.symbol_counts

    def add(self, symbols: Symbols, counts: Numbers) -> None:
        """Take the next symbols of each set, so many as `counts` says, and find what they tell.

        Raises:
            ValueError: a set would have more than MAX_SYMBOLS.
        """
        old_lengths = self.lengths
        own_symbols = self._own_encoder.take(counts)
        new_lengths = self.lengths
        old_slots = _expand_ranges(old_lengths, _start_offsets(new_lengths))
        new_slots = _expand_ranges(counts, _start_offsets(new_lengths) + old_lengths)
        residual = Symbols.zeros(int(new_lengths.sum()))
        for target, previous in (
            (residual.items, self._residual.items),
            (residual.checks, self._residual.checks),
        ):
            target[old_slots] = previous
        residual.counts[old_slots] = self._residual.counts
        residual.items[new_slots] = symbols.items ^ own_symbols.items
        residual.checks[new_slots] = symbols.checks ^ own_symbols.checks
        residual.counts[new_slots] = symbols.counts - own_symbols.counts
        self._residual = residual
        self._unchecked_slots = np.concatenate([old_slots[self._unchecked_slots], new_slots])
        self._peel()

    def complete(self) -> NDArray[np.bool_]:
        """Of which sets all differences are known: no symbol holds anything any more."""
        non_empty = (self._residual.items != 0) | (self._residual.checks != 0) | (self._residual.counts != 0)
        remaining = np.bincount(self._set_of_each_slot()[non_empty], minlength=len(self.lengths))
        done: NDArray[np.bool_] = (remaining == 0) & (self.lengths > 0)
        return done

    def differences(self) -> tuple[list[Words], list[Words]]:
        """By set, what is held there alone, and what is held here alone, so far."""
        sets = np.concatenate([np.empty(0, np.int64), *(part[0] for part in self._peeled)])
        items = np.concatenate([np.empty(0, np.uint64), *(part[1] for part in self._peeled)])
        sides = np.concatenate([np.empty(0, np.uint8), *(part[2] for part in self._peeled)])
        order = np.argsort(sets, kind="stable")
        is_only_there = sides[order] == _ONLY_THERE
        return (
            _split_by_set(sets[order][is_only_there], items[order][is_only_there], len(self.lengths)),
            _split_by_set(sets[order][~is_only_there], items[order][~is_only_there], len(self.lengths)),
        )

    def estimates(self) -> NDArray[np.float64]:
        """How many differences each set has, about: from how far the symbols' counts stray.

        Given the surplus of one side, the count of symbol i has the mean s x surplus and the variance
        s (1 - s) x differences, s being the share of items that it holds. Of a set that has no second symbol
        only the surplus is known, which is the least that it may be.
        """
        sets = self._set_of_each_slot()
        index = (np.arange(len(sets)) - _start_offsets(self.lengths)[sets]).astype(np.float64)
        fraction = share(index)
        deviation = self._residual.counts.astype(np.float64) - fraction * self._peer_surplus[sets]
        deviation = (deviation + 128) % 256 - 128
        is_later = index > 0
        weight = deviation[is_later] ** 2 / (fraction * (1 - fraction))[is_later]
        spread = np.bincount(sets[is_later], weights=weight, minlength=len(self.lengths))
        mean = spread / np.maximum(self.lengths - 1, 1)
        estimates: NDArray[np.float64] = np.maximum(mean, np.abs(self._peer_surplus))
        estimates[self.complete()] = 0.0
        for peeled_sets, _, _ in self._peeled:
            estimates += np.bincount(peeled_sets, minlength=len(estimates))
        return estimates

    def _set_of_each_slot(self) -> Numbers:
        return np.repeat(np.arange(len(self.lengths)), self.lengths)

    def _peel(self) -> None:
        sets, residual = self._set_of_each_slot(), self._residual
        for _ in range(MAX_PEELING_ROUNDS):
            counts = residual.counts[self._unchecked_slots]
            pure_slots = self._unchecked_slots[(counts == _ONLY_THERE) | (counts == _ONLY_HERE)]
            checks = siphash(self._key, residual.items[pure_slots])
            pure_slots = pure_slots[checks == residual.checks[pure_slots]]
            self._unchecked_slots = np.empty(0, np.int64)
            if not len(pure_slots):
                return
            new_indices = self._select_new_items(sets[pure_slots], residual.items[pure_slots])
            self._unchecked_slots = self._subtract_items(
                pure_slots[new_indices], sets[pure_slots[new_indices]]
            )

    def _select_new_items(self, sets: Numbers, items: Words) -> list[int]:
        """The places of items that were not found before, each once."""
        # Found once more after it was taken out, the symbols were invented; they shall not go round for ever.
        new_indices = []
        for index, item in enumerate(zip(sets.tolist(), items.tolist(), strict=True)):
            if item not in self._seen_items:
                self._seen_items.add(item)
                new_indices.append(index)
        return new_indices

    def _subtract_items(self, pure_slots: Numbers, sets: Numbers) -> Numbers:
        """Take the items of symbols that hold one each out of all others; the places of those."""
        residual, starts = self._residual, _start_offsets(self.lengths)
        items, checks, sides = (
            residual.items[pure_slots],
            residual.checks[pure_slots],
            residual.counts[pure_slots],
        )
        self._peeled.append((sets, items, sides))
        self._peer_surplus -= np.bincount(sets[sides == _ONLY_THERE], minlength=len(starts))
        self._peer_surplus += np.bincount(sets[sides == _ONLY_HERE], minlength=len(starts))
        indices, states = np.zeros(len(items), np.uint64), checks.copy()
        ends = self.lengths.astype(np.uint64)[sets]
        active = np.arange(len(items))
        touched = []
        while len(active):
            slots = starts[sets[active]] + indices[active].astype(np.int64)
            _add_to_symbols(residual, slots, items[active], checks[active], -sides[active])
            touched.append(slots)
            indices[active], states[active] = advance(indices[active], states[active])
            active = active[indices[active] < ends[active]]
        # Later symbols hold them too, and must be freed of them in the same way.
        self._own_encoder.add(sets, items, checks, sides, indices, states)
        return distinct(np.concatenate([np.empty(0, np.int64), *touched]))


def _add_to_symbols(
    symbols: Symbols, slots: Numbers, items: Words, checks: Words, counts: NDArray[np.uint8]
) -> None:
    np.bitwise_xor.at(symbols.items, slots, items)
    np.bitwise_xor.at(symbols.checks, slots, checks)
    np.add.at(symbols.counts, slots, counts)


def _start_offsets(lengths: Numbers) -> Numbers:
    """Where each part begins when parts of these lengths lie one after the other."""
    starts: Numbers = np.cumsum(lengths) - lengths
    return starts


def _expand_ranges(lengths: Numbers, starts: Numbers) -> Numbers:
    """The places of parts of these lengths, each beginning where `starts` says, one part after the other."""
    indices: Numbers = np.arange(int(lengths.sum())) + np.repeat(starts - _start_offsets(lengths), lengths)
    return indices


def _split_by_set(sets: Numbers, items: Words, count: int) -> list[Words]:
    ends = np.searchsorted(sets, np.arange(count + 1))
    return [items[ends[number] : ends[number + 1]] for number in range(count)]


add_aliases(globals())
