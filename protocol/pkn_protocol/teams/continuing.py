"""Rules for continuing a circle whose admins have gone (SPEC, Several admins, Continuing).

A continuation is a new log for the same circle, begun by a new founder.
"""

from collections.abc import Iterator, Mapping

from pkn_protocol.reconciliation.sums import REFUSED_AHEAD_MS
from pkn_protocol.records.ids import AuthorId
from pkn_protocol.teams.changes import (
    READER,
    Act,
    Add,
    Change,
    Follows,
    Former,
    Lost,
    OldEpoch,
    Remove,
    Rename,
    SetMailbox,
)
from pkn_protocol.teams.log import ChangeLog
from pkn_protocol.teams.team import AnyCircle, LogCircle, readers_of


def carried_over(
    old: AnyCircle, founder: AuthorId, names: Mapping[AuthorId, str], floors: Mapping[AuthorId, int | None]
) -> Iterator[Act]:
    """Yield the acts that copy an old circle's epochs, settings and members into its continuation.

    The old admins become former members. No member can read more than before. `floors` has the floors
    of the departures that the founder writes.
    """
    tags = old.epoch_tags_in_order()
    yield from (OldEpoch(tag, number) for number, tag in enumerate(tags))
    yield from (
        Former(person, names.get(person, ""), floor=floors.get(person))
        for person in sorted((old.former | old.admins) - {founder})
    )
    if isinstance(old, LogCircle) and old.followed_team_id:
        yield Follows(old.followed_team_id)
    if isinstance(old, LogCircle) and old.mailbox_hint:
        yield SetMailbox(old.mailbox_hint)
    yield from map(Rename, old.all_names[1:])
    for person in sorted(old.people - old.admins - {founder}):
        readable = set(old.readable_by(person))
        first = max(
            (next_number for next_number, tag in enumerate(tags, 1) if tag not in readable), default=0
        )
        role = READER if person in readers_of(old) else None
        yield Add(person, names.get(person, ""), past=old.has_past(person), first=first, role=role)


def logged_floor(log: ChangeLog, person: AuthorId) -> int | None:
    """Return the time up to which the log says that a person's records count without being listed."""
    acts: list[tuple[Change, Remove | Former]] = [*log.removals(person), *log.acts(Former)]
    floors = [
        act.floor
        for change, act in acts
        if act.person == person and act.floor is not None and _was_signed_in_office(log, change)
        if not _is_ahead_of_later_change(log, change, act.floor)
    ]
    return max(floors, default=None)


def _is_ahead_of_later_change(log: ChangeLog, change: Change, floor: int) -> bool:
    """Tell whether a wrong clock has dated a floor. Its departure is corrected, but a change never is."""
    return any(
        floor > later.time + REFUSED_AHEAD_MS and log.knows(later.id, change.id) for later in log.changes
    )


def _was_signed_in_office(log: ChangeLog, change: Change) -> bool:
    """Tell whether a change precedes every end of its author's seat, and every loss of its device.

    A removal stands even if it does not, but its floor would let an ousted admin undo a strict removal.
    """
    seat = change.seat
    if seat is None or log.is_void(seat):
        return False
    endings = [removal for removal, _ in log.removals(change.author) if not log.knows(seat, removal.id)]
    endings += [loss for loss, act in log.acts(Lost) if act.device == (change.author, change.by)]
    return all(log.knows(ending.id, change.id) for ending in endings)


def may_offer(new: LogCircle, held: AnyCircle | None, person: AuthorId) -> bool:
    """Tell whether a person may be invited to follow `new`, a continuation (new beginning) of a circle.

    `held` is the circle as it is stored now, if it is known. A removed member must not be able to lure
    anybody out of a circle that still has an admin.
    """
    if person not in new.people or (held is not None and held.root == new.root):
        return False
    if held is None or new.owner in held.people:
        return True
    return new.owner in held.former and (person not in held.people or not held.admins)
