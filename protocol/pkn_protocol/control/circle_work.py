"""Shapes that tell how safe the work of a circle is."""

from __future__ import annotations

from pkn_protocol.values import dataclass


@dataclass(frozen=True, slots=True)
class Contribution:
    """A record of some `kind` that belongs to an `item`. `claimed`: its `author` chose the `name`."""

    item: str
    kind: str
    title: str
    author: str
    name: str
    claimed: bool


@dataclass(frozen=True, slots=True)
class CircleWork:
    """Each list has at most 20 entries, and a total.

    `single`: files, and own work, that only one machine is known to have. `lost`: files that no member is
    known to have. `withheld`: records of former members that came after their removal. `missing_texts` are
    not on this machine. `cut`: older records were left out for lack of room.
    """

    single: tuple[Contribution, ...]
    single_total: int
    lost: tuple[Contribution, ...]
    lost_total: int
    withheld: tuple[Contribution, ...]
    withheld_total: int
    missing_texts: int
    cut: bool
