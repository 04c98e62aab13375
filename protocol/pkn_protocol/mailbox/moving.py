"""The places of a mailbox that has moved, and the members who have followed (SPEC, Mailbox, Moving)."""

from __future__ import annotations

from collections.abc import Collection

from pkn_protocol.mailbox.catalogue import CatalogueEntry
from pkn_protocol.mailbox.files import Cover, FileKind
from pkn_protocol.records.ids import AuthorId, Cid, DeviceId
from pkn_protocol.teams.team import Team


def is_left(
    team: Team, entries: Collection[CatalogueEntry], confirmed: Cid | None, device: DeviceId | None = None
) -> bool:
    """Tell whether the team has moved away from a place. It was current after the move `confirmed`."""
    if team.mailbox_move in (None, confirmed):
        return False
    later = _later_letters(team, entries)
    # A removed member could delete the notice, and copy later letters into the old place.
    letters = (one.cover for one in entries if one.kind is FileKind.LETTER and one.cover)
    was_here = any(one.device == device and one.secret in team.log and one not in later for one in letters)
    return was_here or has_notice(team, entries) or not later


def is_confirmed(team: Team, entries: Collection[CatalogueEntry], confirmed: Cid | None) -> bool:
    """Tell whether a place is that of the admin who last updated the mailbox. It was after `confirmed`."""
    if (update := team.mailbox_update) is None or update == confirmed:
        return True
    return team.log[update].by in updated_devices(team, entries)


def updated_devices(team: Team, entries: Collection[CatalogueEntry]) -> set[DeviceId]:
    """Find the devices that have used a place since the last update."""
    log, update = team.log, team.mailbox_update
    letters = (entry.cover for entry in entries if entry.kind is FileKind.LETTER and entry.cover)
    return {
        cover.device
        for cover in letters
        if update and any(head == update or (head in log and log.knows(head, update)) for head in cover.heads)
    }


def has_notice(team: Team, entries: Collection[CatalogueEntry]) -> bool:
    notices = (one.cover for one in entries if one.kind is FileKind.NOTICE and one.cover)
    return any(one.heads == (team.mailbox_move,) and one.author in team.admins for one in notices)


def followers(team: Team, entries: Collection[CatalogueEntry]) -> set[AuthorId]:
    return {one.author for one in _later_letters(team, entries)}


def _later_letters(team: Team, entries: Collection[CatalogueEntry]) -> list[Cover]:
    log, move = team.log, team.mailbox_move
    return [
        cover
        for entry in entries
        if move and entry.kind is FileKind.LETTER and (cover := entry.cover)
        if cover.author in team.people and (cover.author, cover.device) not in log.lost
        if any(head != move and head in log and log.knows(head, move) for head in cover.heads)
    ]
