"""How much is held of whom: bytes by weight, little of strangers (SPEC, Trust)."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping

from pkn_protocol.aliases import add_aliases
from pkn_protocol.records.ids import AuthorId, Cid
from pkn_protocol.trust.graph import Vouches, shares
from pkn_protocol.values import value_class

STRANGER_RECORDS = 2000
STRANGER_BYTES = 8 * 1024 * 1024
"""A stranger's newest public records; all strangers together have a tenth of the disk at most."""
STRANGERS_SHARE = 10
MEMBER_BYTES = 64 * 1024 * 1024
"""A member's caps, and the records of a former acquaintance. Each group has a tenth of the disk."""
MEMBERS_SHARE = 10
CIRCLES_SHARE = 4
"""The part of the disk for the records of all named circles."""
RECORDS_SHARE = 2
"""Half of what is held for others is for records of people within the horizon, a tenth for strangers'; the
rest is for payloads and indexes."""
CAP_SHARE = 64
"""No cap exceeds this part of the disk: 32 MiB of 2 GiB, or over 100,000 retractions."""
CAPS_A_QUOTA = 8
"""Six kinds have a cap, and two of them a reserve of the same size."""
SMALL_CAP_BYTES = 256 * 1024
"""Enough for an ordinary person's records of one kind."""
MIN_CAP_BYTES = 4096
"""Enough for a name and a few devices."""


@value_class
class Caps:
    """Bytes of an author beyond which new records are not stored.

    `each_kind` is for each kind that no floor removes. `work` is for all others, where no floor may rise.
    """

    each_kind: int
    work: int | None = None


@value_class
class Quota:
    """How many bytes of records of one author are held; `records` None is without a limit."""

    bytes: int
    records: int | None = None


@value_class
class QuotaEntry:
    """One record as quotas see it: when it was written (ms), its id, its bytes."""

    time: int
    id: Cid
    size: int


def author_quotas(
    me: AuthorId,
    trusted: Collection[AuthorId],
    blocked: Collection[AuthorId],
    vouches: Vouches,
    *,
    max_disk: int,
) -> dict[AuthorId, Quota]:
    """The quota of everybody within the horizon but oneself, whose records are all kept.

    `max_disk` in bytes. Together they are at most half of it, however many people there are: there is no
    least quota, since a crowd of names would then fill the disk.
    """
    budget = max(0, max_disk) // RECORDS_SHARE
    return {
        author: Quota(int(budget * share)) for author, share in shares(me, trusted, blocked, vouches).items()
    }


def stranger_quota(strangers: int, *, max_disk: int) -> Quota:
    """The quota of each stranger when there are so many of them."""
    budget = max(0, max_disk) // STRANGERS_SHARE
    return Quota(min(STRANGER_BYTES, budget // max(1, strangers)), STRANGER_RECORDS)


def member_quota(members: int, *, max_disk: int) -> Quota:
    """The share of each member or former acquaintance, when there are so many of them."""
    return Quota(min(MEMBER_BYTES, max(0, max_disk) // MEMBERS_SHARE // max(1, members)))


def circles_room(max_disk: int) -> int:
    """Return the bytes for the records of all named circles."""
    return max(0, max_disk) // CIRCLES_SHARE


def fair_level(sizes: Collection[int], room: int) -> int:
    """Find the most bytes that each may keep, so that all fit and only the largest lose (max-min fair)."""
    room_left = room
    for index, size in enumerate(sorted(sizes)):
        if size > (level := room_left // (len(sizes) - index)):
            return level
        room_left -= size
    return room


def circle_cuts(
    circles: Iterable[Collection[AuthorId]], held: Mapping[AuthorId, int], room: int
) -> dict[AuthorId, int]:
    """Find the authors who must lose records, and the bytes that each keeps.

    An author in several circles counts for the smallest.
    """
    unassigned = dict(held)
    groups = [
        {author: unassigned.pop(author) for author in circle if author in unassigned}
        for circle in sorted(circles, key=len)
    ]
    quota = fair_level([sum(group.values()) for group in groups], room)
    cuts: dict[AuthorId, int] = {}
    for group in groups:
        level = fair_level(group.values(), quota)
        cuts |= {author: level for author, size in group.items() if size > level}
    return cuts


def close_cap(share: int, *, max_disk: int) -> int:
    """The cap on each kind for a person whom the user deals with, and who has `share` bytes."""
    return max(SMALL_CAP_BYTES, min(share, max_disk // CAP_SHARE))


def distant_cap(share: int, people: int, *, max_disk: int) -> int:
    """The cap on each kind for anybody else, when records of so many people are kept."""
    max_cap = max_disk // CAP_SHARE
    return max(
        MIN_CAP_BYTES, min(SMALL_CAP_BYTES, max_cap // max(1, people)), min(share // CAPS_A_QUOTA, max_cap)
    )


def floor_of(entries: Iterable[QuotaEntry], quota: Quota) -> tuple[int, Cid] | None:
    """The lowest (time, id) that still fits, entries given newest first; None while all of them fit."""
    used = 0
    last: QuotaEntry | None = None
    for number, entry in enumerate(entries):
        used += entry.size
        if used > quota.bytes or (quota.records is not None and number >= quota.records):
            # Nothing fits at all: the floor lies just above the newest.
            return (last.time, last.id) if last is not None else (entry.time + 1, entry.id)
        last = entry
    return None


add_aliases(globals())
