"""The places of a mailbox that has moved, and the members who have followed (SPEC, Mailbox, Moving)."""

from __future__ import annotations

from collections.abc import Collection

from pkn_protocol.mailbox.catalogue import Entry
from pkn_protocol.mailbox.files import Cover, Kind
from pkn_protocol.records.ids import AuthorId, Cid, DeviceId
from pkn_protocol.teams.team import Team


def is_left(
    team: Team, entries: Collection[Entry], confirmed: Cid | None, device: DeviceId | None = None
) -> bool:
    """Tell whether the team has moved away from a place. It was current after the move `confirmed`."""
    if (move := team.mailbox_move) is None:
        return False
    # A copy of the old folder may bring its notice along. The mover's letter then overrules it.
    if (confirmed, device) == (move, team.log[move].by):
        return False
    later = _later_letters(team, entries)
    # Two addresses may lead to one storage, which then has the notice too.
    if any(one.device == team.log[move].by for one in later):
        return False
    return has_notice(team, entries) or not (later or confirmed == move)


def has_notice(team: Team, entries: Collection[Entry]) -> bool:
    notices = (one.cover for one in entries if one.kind is Kind.NOTICE and one.cover)
    return any(one.heads == (team.mailbox_move,) and one.author in team.admins for one in notices)


def followers(team: Team, entries: Collection[Entry]) -> set[AuthorId]:
    return {one.author for one in _later_letters(team, entries)}


def _later_letters(team: Team, entries: Collection[Entry]) -> list[Cover]:
    log, move = team.log, team.mailbox_move
    return [
        cover
        for entry in entries
        if move and entry.kind is Kind.LETTER and (cover := entry.cover)
        if cover.author in team.people and (cover.author, cover.device) not in log.lost
        if any(head != move and head in log and log.knows(head, move) for head in cover.heads)
    ]
