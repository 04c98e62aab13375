"""Detection of copies, near-duplicates and cuttings from records and sketches (SPEC, Search, Variants)."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Mapping, Sequence
from dataclasses import field
from enum import StrEnum

import numpy as np

from pkn_protocol.aliases import add_aliases
from pkn_protocol.records.ids import AuthorId, Cid
from pkn_protocol.records.limits import REPLACES
from pkn_protocol.records.model import Item, Record
from pkn_protocol.search.believed import counted_sketch
from pkn_protocol.search.bookmarks import address_of
from pkn_protocol.text.sketch import CLASS_FREQUENCY, BadSketch, decode_sketch
from pkn_protocol.text.sketches import decode_sketches
from pkn_protocol.values import dataclass, value_class

NEAR = 0.8
"""The least similarity of near-duplicates."""
STILL_A_CUTTING = 0.25
"""A cutting less similar than this counts as a separate text."""
MIN_COMPARED_STEMS = 8
"""Shorter texts are alike by chance."""
_ROUNDING = 1e-6
_SLOTS = 1024
"""Size of the table in which stems are compared. Stems in one slot only make texts look more alike."""
_FIFTHS = np.array([round(5 * frequency) for frequency in CLASS_FREQUENCY], np.uint16)
"""The frequencies as whole numbers. Those of one sketch add up to less than 2^16."""


class Likeness(StrEnum):
    SAME = "same"
    NEAR_DUPLICATE = "near-duplicate"
    CUTTING = "cutting"


@value_class
class Ranked:
    """A match. `standing` is its author's factor in the rank.

    A team's pages are often made from one template, so two of them are variants only if they are the same.
    """

    record: Record
    standing: float
    is_team_page: bool = False


@dataclass(slots=True)
class VariantGroup:
    """A shown match with its variants, best first."""

    shown: Ranked
    variants: list[tuple[Ranked, Likeness]] = field(default_factory=list)


class Variants:
    """Grouping of one query's matches."""

    def __init__(self) -> None:
        self._read: dict[Cid, Mapping[int, int]] = {}

    def grouped(self, ranked: Sequence[Ranked], most: int) -> list[VariantGroup]:
        """Group ranked matches into at most `most` distinct texts.

        A match joins the first group with the same text whose author's standing is no lower. Otherwise a
        stranger could hide a friend's item behind a copy.
        """
        groups: list[VariantGroup] = []
        compared = _compared_sketches(ranked)
        sketches = _Sketches(compared) if any(compared) else None
        by_id: dict[bytes | str, list[int]] = defaultdict(list)
        alike: dict[int, list[int]] = defaultdict(list)
        for place, one in enumerate(ranked):
            keys = [*_keys(one.record), *filter(None, [_sketch(one.record)])]
            near = set(alike.pop(place, ()))
            for key in by_id.keys() & keys:
                near.update(by_id[key])
            found = self._group_of(one, groups, sorted(near)) if near else None
            if found is not None:
                group, likeness = found
                groups[group].variants.append((one, likeness))
            elif len(groups) < most:
                for key in keys:
                    by_id[key].append(len(groups))
                for other in sketches.near(place) if sketches else ():
                    alike[other].append(len(groups))
                groups.append(VariantGroup(one))
        return groups

    def _group_of(
        self, one: Ranked, groups: Sequence[VariantGroup], near: Sequence[int]
    ) -> tuple[int, Likeness] | None:
        for place in near:
            shown = groups[place].shown
            if shown.standing >= one.standing:
                if _are_separate_questions(shown.record, one.record):
                    continue
                compare = _sameness if shown.is_team_page and one.is_team_page else self._likeness
                likeness = compare(shown.record, one.record)
                if likeness is not None:
                    return place, likeness
        return None

    def _likeness(self, shown: Record, other: Record) -> Likeness | None:
        one, two = shown.body, other.body
        if not isinstance(one, Item) or not isinstance(two, Item):
            return None
        here, there = address_of(shown), address_of(other)
        if here is not None and there is not None:
            if here != there:
                return None
            # One author's bookmarks may be podcast episodes that all name the home page.
            if shown.author != other.author:
                return Likeness.SAME
        if one.payload is not None and two.payload is not None and one.payload.cid == two.payload.cid:
            return Likeness.SAME
        mine, theirs = self._classes(shown), self._classes(other)
        long = min(len(mine), len(theirs)) >= MIN_COMPARED_STEMS
        if mine and theirs and one.sketch == two.sketch and (long or one.title == two.title):
            return Likeness.SAME
        if (shown.item_id, shown.audience) == (other.item_id, other.audience):
            # Versions that were written at the same time.
            return Likeness.NEAR_DUPLICATE
        if _is_cutting(shown, other) and (
            not mine or not theirs or similarity(mine, theirs) >= STILL_A_CUTTING
        ):
            return Likeness.CUTTING
        return Likeness.NEAR_DUPLICATE if long and similarity(mine, theirs) >= NEAR else None

    def _classes(self, record: Record) -> Mapping[int, int]:
        known = self._read.get(record.id)
        if known is None:
            try:
                known = decode_sketch(_sketch(record)).classes
            except BadSketch:
                known = {}
            self._read[record.id] = known
        return known


def _are_separate_questions(shown: Record, other: Record) -> bool:
    """Tell whether a match has answers of its own, which the same words elsewhere would hide."""
    return other.kind == "question" and other.item_id != shown.item_id and _origin(other) not in _names(shown)


def _sameness(shown: Record, other: Record) -> Likeness | None:
    """Compare two pages of teams."""
    one, two = shown.body, other.body
    if not isinstance(one, Item) or not isinstance(two, Item):
        return None
    if one.title == two.title and _sketch(shown) and _sketch(shown) == _sketch(other):
        return Likeness.SAME
    return Likeness.NEAR_DUPLICATE if shown.item_id == other.item_id else None


def _compared_sketches(ranked: Sequence[Ranked]) -> list[bytes]:
    """List the sketches, without those of teams' pages that no other match comes near in size."""
    sketches = [_sketch(one.record) for one in ranked]
    sizes = {
        len(sketch).bit_length() for one, sketch in zip(ranked, sketches, strict=True) if not one.is_team_page
    }
    near = {size + step for size in sizes for step in (-1, 0, 1)}
    return [sketch if len(sketch).bit_length() in near else b"" for sketch in sketches]


def _sketch(record: Record) -> bytes:
    """Return the sketch that counts; no bytes if none does."""
    return (counted_sketch(record.body) if isinstance(record.body, Item) else None) or b""


def similarity(one: Mapping[int, int], other: Mapping[int, int]) -> float:
    """Return the weighted Jaccard similarity of two texts' stem frequencies, from 0 to 1."""
    if len(one) > len(other):
        one, other = other, one
    common = sum(CLASS_FREQUENCY[min(kind, other[stem])] for stem, kind in one.items() if stem in other)
    whole = sum(CLASS_FREQUENCY[kind] for text in (one, other) for kind in text.values()) - common
    return common / whole if whole else 0.0


def outdated(records: Collection[Record], near: Collection[AuthorId], held: Collection[Cid]) -> set[Cid]:
    """Return the records that later ones among them supersede.

    The author can replace a version, and so can a near person on a page. Versions between two records are
    unknown unless both are held. So an author's earlier version is also outdated if it is not held, or if the
    later one is not held and has a full `replaces` list.
    """
    if len({record.item_id for record in records}) == len(records):
        return set()
    ids = {record.id: record for record in records}
    found = set()
    for later in records:
        for old in later.replaces:
            earlier = ids.get(old)
            if earlier is not None and earlier.item_id == later.item_id and _may_follow(earlier, later, near):
                found.add(old)
        if later.id not in held and len(later.replaces) >= REPLACES:
            found.update(
                one.id
                for one in records
                if one.item_id == later.item_id
                and one.author == later.author
                and (one.time, one.id) < (later.time, later.id)
            )
    newest: dict[tuple[Cid, AuthorId], tuple[int, Cid]] = {}
    for record in records:
        key, age = (record.item_id, record.author), (record.time, record.id)
        newest[key] = max(age, newest.get(key, age))
    found |= {
        record.id
        for record in records
        if record.id not in held and (record.time, record.id) < newest[(record.item_id, record.author)]
    }
    return found


def _may_follow(earlier: Record, later: Record, near: Collection[AuthorId]) -> bool:
    return later.author == earlier.author or (later.kind == earlier.kind == "page" and later.author in near)


def _is_cutting(one: Record, other: Record) -> bool:
    """Tell whether one derives from the other, or both from a third."""
    origins = {_origin(one), _origin(other)} - {None}
    return (
        _origin(other) in _names(one)
        or _origin(one) in _names(other)
        or (len(origins) == 1 and _origin(one) == _origin(other))
    )


def _origin(record: Record) -> Cid | None:
    return record.body.derived_from if isinstance(record.body, Item) else None


def _names(record: Record) -> set[Cid]:
    """Return the ids that a cutting may name as its source."""
    return {record.id, record.item_id, *record.replaces}


class _Sketches:
    """The sketches of some matches as a table, to compare one with all others at once.

    A row has the frequencies of a sketch's stems by slot. Its weight is their sum.
    """

    def __init__(self, sketches: Sequence[bytes]) -> None:
        entries = decode_sketches(sketches).entries
        cells = np.zeros(len(sketches) * _SLOTS, np.uint16)
        np.add.at(
            cells, entries.owners * _SLOTS + (entries.stems & _SLOTS - 1), _FIFTHS.take(entries.classes)
        )
        self._rows = cells.reshape(len(sketches), _SLOTS)
        self._weights = self._rows.sum(1, np.uint16).astype(np.float64)

    def near(self, place: int) -> list[int]:
        """Return the later matches with a similarity of at least `NEAR`, plus a few false positives."""
        weight, later = float(self._weights[place]), place + 1
        if not weight:
            return []
        common = np.minimum(self._rows[later:], self._rows[place]).sum(1, np.uint16)
        # That is common / (both weights - common) >= NEAR.
        alike = common >= (self._weights[later:] + weight) * (NEAR / (1 + NEAR) - _ROUNDING)
        return [later + other for other in alike.nonzero()[0].tolist()]


def _keys(record: Record) -> list[Cid | str]:
    """List what a copy or cutting may have in common with a record, apart from its words."""
    payload = record.body.payload if isinstance(record.body, Item) else None
    keys = (*_names(record), _origin(record), None if payload is None else payload.cid, address_of(record))
    return [key for key in keys if key is not None]


add_aliases(globals())
