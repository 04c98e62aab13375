"""The members of a named circle whose owner changes it on several devices (SPEC, Devices, Circles).

Each roster says when its members joined and when others left. Of each person the latest word counts.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from dataclasses import field
from hashlib import blake2b

from pkn_protocol.aliases import add_aliases
from pkn_protocol.records.cbor import Value
from pkn_protocol.records.fields import BadField, Fields
from pkn_protocol.records.ids import AuthorId
from pkn_protocol.values import value_class

MAX_MEMBERS = 50
"""People beside the owner: their keys fit into each grant, and the marks of as many who left."""
_TIME_BYTES, _MARK_BYTES = 6, 8


@value_class
class Membership:
    """Times in ms since 1970: `joined` by member, `left` by the mark of a former one."""

    joined: Mapping[AuthorId, int] = field(default_factory=dict)
    left: Mapping[bytes, int] = field(default_factory=dict)

    def changed(self, before: Collection[AuthorId], after: Collection[AuthorId], time: int) -> Membership:
        """Note that the owner changes the members at a time."""
        joined = {one: at for one, at in self.joined.items() if one in after}
        joined |= {one: time for one in after if one not in before}
        left = {**self.left, **{mark(one): time for one in before if one not in after}}
        return Membership(joined, _latest(left, without=after))

    def fields(self, members: Sequence[AuthorId]) -> dict[str, Value]:
        """Write the fields of a roster that lists these members."""
        if not self.joined and not self.left:
            return {}
        return {
            "joined": b"".join(self.joined.get(one, 0).to_bytes(_TIME_BYTES) for one in members),
            "left": b"".join(one + time.to_bytes(_TIME_BYTES) for one, time in sorted(self.left.items())),
        }


def mark(person: AuthorId) -> bytes:
    """Name a former member so that only those who know the person recognise them."""
    return blake2b(person, digest_size=_MARK_BYTES, person=b"pkn left member1").digest()


def read_membership(fields: Fields, members: Sequence[AuthorId]) -> Membership:
    """Read the fields of a roster that lists these members. Raises BadField."""
    size, step = len(members) * _TIME_BYTES, _MARK_BYTES + _TIME_BYTES
    joined = fields.optional_bytes("joined", size, size) or bytes(size)
    left = fields.optional_bytes("left", 0, MAX_MEMBERS * step) or b""
    if len(left) % step:
        raise BadField("left: an entry is cut off")
    times = (int.from_bytes(joined[at : at + _TIME_BYTES]) for at in range(0, size, _TIME_BYTES))
    entries = (left[at : at + step] for at in range(0, len(left), step))
    return Membership(
        {one: time for one, time in zip(members, times, strict=True) if time},
        {one[:_MARK_BYTES]: int.from_bytes(one[_MARK_BYTES:]) for one in entries},
    )


def merged_members(
    rosters: Sequence[tuple[Mapping[AuthorId, int], Membership]],
) -> tuple[dict[AuthorId, int], Membership]:
    """Merge the members of rosters, oldest first. Each member has the first epoch that they may read."""
    listed, last = rosters[-1]
    # The last roster may have forgotten who left before the oldest departure that it has room for.
    forgotten = min(last.left.values()) if len(last.left) >= MAX_MEMBERS else 0
    added = {one: (last.joined.get(one, 0), first) for one, first in listed.items()}
    # Each roster repeats the departures before it. Of one person's, the latest comes last.
    left = dict(sorted(set[tuple[bytes, int]]().union(*(one.left.items() for _, one in rosters))))
    for members, membership in rosters:
        for one, first in members.items():
            if (time := membership.joined.get(one, 0)) > added.get(one, (forgotten,))[0]:
                added[one] = (time, first)
    staying = [one for one, (time, _) in added.items() if time > left.get(mark(one), -1)]
    staying = sorted(staying, key=lambda one: (added[one][0], one))[:MAX_MEMBERS]
    joined = {one: added[one][0] for one in staying if added[one][0]}
    return {one: added[one][1] for one in staying}, Membership(joined, _latest(left, without=staying))


def _latest(left: Mapping[bytes, int], *, without: Collection[AuthorId]) -> dict[bytes, int]:
    marks = sorted(left.keys() - set(map(mark, without)), key=lambda one: (left[one], one))
    return {one: left[one] for one in marks[-MAX_MEMBERS:]}


add_aliases(globals())
