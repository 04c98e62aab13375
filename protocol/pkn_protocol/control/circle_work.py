"""Shapes that tell which work of a circle is at risk of being lost."""

from pkn_protocol.values import dataclass


@dataclass(frozen=True, slots=True)
class Contribution:
    """One piece of work in a circle: a record of some `kind` that belongs to an `item`.

    `name` is the name of the record's `author`. `claimed` says that the author chose that name.
    """

    item: str
    kind: str
    title: str
    author: str
    name: str
    claimed: bool


@dataclass(frozen=True, slots=True)
class CircleWork:
    """A report on the work of a circle that is at risk, lost or pending.

    `single` lists the files and the user's own records that are known to be on only one computer. `lost`
    lists the files that no member is known to have. `withheld` lists the records of former members that
    arrived after their removal.

    Each list has at most 20 entries. The matching `_total` field counts all entries.

    `missing_texts` counts the texts that are not on this computer. `cut` says that older records were left
    out for lack of room. `missed_erasure` says that the pending records may have words that an admin has
    erased. Their own titles are then left out.
    """

    single: tuple[Contribution, ...]
    single_total: int
    lost: tuple[Contribution, ...]
    lost_total: int
    withheld: tuple[Contribution, ...]
    withheld_total: int
    missing_texts: int
    cut: bool
    missed_erasure: bool = False
