"""The places of a mailbox that has moved, and the members who have followed (SPEC, Mailbox, Moving)."""

from __future__ import annotations

from collections.abc import Collection

from pkn_protocol.mailbox.catalogue import CatalogueEntry
from pkn_protocol.mailbox.files import Cover, FileKind
from pkn_protocol.records.ids import AuthorId, Cid, DeviceId
from pkn_protocol.teams.team import Team


def is_place_abandoned(
    team: Team,
    entries: Collection[CatalogueEntry],
    confirmed_move: Cid | None,
    device: DeviceId | None = None,
) -> bool:
    """Tell whether the team has moved its mailbox away from the place that has `entries`.

    `confirmed_move` is the move after which the place was known to be current.
    """
    if team.last_mailbox_move in (None, confirmed_move):
        return False
    later_letters = _letters_after_move(team, entries)
    # A removed member could delete the notice, and copy later letters into the old place.
    letters = (entry.cover for entry in entries if entry.kind is FileKind.LETTER and entry.cover)
    was_used_before_move = any(
        cover.device == device and cover.secret in team.log and cover not in later_letters
        for cover in letters
    )
    return was_used_before_move or has_move_notice(team, entries) or not later_letters


def is_place_confirmed(team: Team, entries: Collection[CatalogueEntry], confirmed_update: Cid | None) -> bool:
    """Tell whether the admin who last updated the mailbox uses the place that has `entries`.

    `confirmed_update` is the update for which that was already confirmed.
    """
    if (update := team.mailbox_update) is None or update == confirmed_update:
        return True
    return team.log[update].by in devices_since_update(team, entries)


def devices_since_update(team: Team, entries: Collection[CatalogueEntry]) -> set[DeviceId]:
    """Find the devices that have used a place since the last update."""
    log = team.log
    update = team.mailbox_update
    letters = (entry.cover for entry in entries if entry.kind is FileKind.LETTER and entry.cover)
    return {
        cover.device
        for cover in letters
        if update and any(head == update or (head in log and log.knows(head, update)) for head in cover.heads)
    }


def has_move_notice(team: Team, entries: Collection[CatalogueEntry]) -> bool:
    """Tell whether a place has an admin's notice of the mailbox's last move."""
    notices = (entry.cover for entry in entries if entry.kind is FileKind.NOTICE and entry.cover)
    return any(cover.heads == (team.last_mailbox_move,) and cover.author in team.admins for cover in notices)


def members_who_followed(team: Team, entries: Collection[CatalogueEntry]) -> set[AuthorId]:
    """Return the members who have written a letter in this place since the last move."""
    return {cover.author for cover in _letters_after_move(team, entries)}


def _letters_after_move(team: Team, entries: Collection[CatalogueEntry]) -> list[Cover]:
    log = team.log
    move = team.last_mailbox_move
    return [
        cover
        for entry in entries
        if move and entry.kind is FileKind.LETTER and (cover := entry.cover)
        if cover.author in team.people and (cover.author, cover.device) not in log.lost
        if any(head != move and head in log and log.knows(head, move) for head in cover.heads)
    ]
