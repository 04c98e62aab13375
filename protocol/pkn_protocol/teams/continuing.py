"""Rules for a new beginning of a circle whose admins have gone (SPEC, Several admins, Continuing)."""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from pkn_protocol.records.ids import AuthorId
from pkn_protocol.teams.changes import READER, Act, Add, Follows, Former, OldEpoch, SetMailbox
from pkn_protocol.teams.team import AnyCircle, Team, readers_of


def carried_over(old: AnyCircle, founder: AuthorId, names: Mapping[AuthorId, str]) -> Iterator[Act]:
    """Say in changes what a circle was, without its admins. No member reads more than before."""
    tags = old.oldest_first()
    yield from (OldEpoch(tag, number) for number, tag in enumerate(tags))
    yield from (Former(one, names.get(one, "")) for one in sorted((old.former | old.admins) - {founder}))
    if isinstance(old, Team) and old.follows:
        yield Follows(old.follows)
    if isinstance(old, Team) and old.mailbox:
        yield SetMailbox(old.mailbox)
    for one in sorted(old.people - old.admins - {founder}):
        readable = set(old.readable_by(one))
        first = max((after for after, tag in enumerate(tags, 1) if tag not in readable), default=0)
        role = READER if one in readers_of(old) else None
        yield Add(one, names.get(one, ""), past=old.has_past(one), first=first, role=role)


def may_offer(new: Team, held: AnyCircle | None, person: AuthorId) -> bool:
    """Tell whether a person is asked to follow. A removed member lures nobody out of a sound circle."""
    if person not in new.people or (held is not None and held.root == new.root):
        return False
    if held is None or new.owner in held.people:
        return True
    return new.owner in held.former and (person not in held.people or not held.admins)
