"""Storage quotas for other people's records: bytes by trust weight, and few for strangers (SPEC, Trust)."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping

from pkn_protocol.aliases import add_aliases
from pkn_protocol.records.ids import AuthorId, Cid
from pkn_protocol.trust.graph import Vouches, shares
from pkn_protocol.values import value_class

STRANGER_RECORDS = 2000
STRANGER_BYTES = 8 * 1024 * 1024
"""Limit on a stranger's newest public records. All strangers together get at most a tenth of the disk."""
STRANGERS_SHARE = 10
MEMBER_BYTES = 64 * 1024 * 1024
"""Limit for a member's caps, and for a former acquaintance's records. Each group gets a tenth of the disk."""
MEMBERS_SHARE = 10
CIRCLES_SHARE = 4
"""The disk limit divided by this is for the records of all named circles."""
RECORDS_SHARE = 2
"""The disk limit divided by this is for the records of people within the horizon.

A further tenth is for strangers' records. The rest is for payloads and indexes.
"""
CAP_SHARE = 64
"""No cap exceeds the disk limit divided by this: 32 MiB of 2 GiB, or over 100,000 retractions."""
CAPS_A_QUOTA = 8
"""The number of caps per quota. Six kinds of record have a cap, and two also have an equal reserve."""
SMALL_CAP_BYTES = 256 * 1024
"""Enough for an ordinary person's records of one kind."""
MIN_CAP_BYTES = 4096
"""Enough for a name and a few devices."""


@value_class
class Caps:
    """Limits in bytes beyond which an author's new records are not stored.

    `each_kind` applies to each kind of record that no floor removes. `work` applies to all other records,
    where no floor may rise.
    """

    each_kind: int
    work: int | None = None


@value_class
class Quota:
    """The limit on the bytes and the number of one author's stored records. `records` None means no limit."""

    bytes: int
    records: int | None = None


@value_class
class QuotaEntry:
    """One record as quotas count it: when it was written (ms), its id, and its size in bytes."""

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
    """Return the quota of everybody within the horizon except the user, whose records are all kept.

    `max_disk` is in bytes. The quotas add up to at most half of it, however many people there are. There is
    no minimum quota, since a crowd of identities would then fill the disk.
    """
    budget = max(0, max_disk) // RECORDS_SHARE
    return {
        author: Quota(int(budget * share)) for author, share in shares(me, trusted, blocked, vouches).items()
    }


def stranger_quota(strangers: int, *, max_disk: int) -> Quota:
    """Return the quota of each stranger, given the number of strangers."""
    budget = max(0, max_disk) // STRANGERS_SHARE
    return Quota(min(STRANGER_BYTES, budget // max(1, strangers)), STRANGER_RECORDS)


def member_quota(members: int, *, max_disk: int) -> Quota:
    """Return the quota of each member or former acquaintance, given the number of such people."""
    return Quota(min(MEMBER_BYTES, max(0, max_disk) // MEMBERS_SHARE // max(1, members)))


def circles_room(max_disk: int) -> int:
    """Return the disk budget, in bytes, for the records of all named circles."""
    return max(0, max_disk) // CIRCLES_SHARE


def fair_level(sizes: Collection[int], room: int) -> int:
    """Find the highest size limit with which all fit into `room`. Only the largest lose (max-min fair)."""
    room_left = room
    for index, size in enumerate(sorted(sizes)):
        if size > (level := room_left // (len(sizes) - index)):
            return level
        room_left -= size
    return room


def circle_cuts(
    circles: Iterable[Collection[AuthorId]], held: Mapping[AuthorId, int], room: int
) -> dict[AuthorId, int]:
    """Map each author who must lose records to the bytes that they keep.

    `held` has each author's stored bytes. An author in several circles counts towards the smallest circle.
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
    """Return the cap on each kind of record for a person whom the user deals with, given their `share`.

    `share` is in bytes.
    """
    return max(SMALL_CAP_BYTES, min(share, max_disk // CAP_SHARE))


def distant_cap(share: int, people: int, *, max_disk: int) -> int:
    """Return the cap on each kind of record for a person whom the user does not deal with.

    `people` is the number of people whose records are stored.
    """
    max_cap = max_disk // CAP_SHARE
    return max(
        MIN_CAP_BYTES, min(SMALL_CAP_BYTES, max_cap // max(1, people)), min(share // CAPS_A_QUOTA, max_cap)
    )


def floor_of(entries: Iterable[QuotaEntry], quota: Quota) -> tuple[int, Cid] | None:
    """Return the oldest (time, id) that fits the quota, or None if all fit. Pass entries newest first."""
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
