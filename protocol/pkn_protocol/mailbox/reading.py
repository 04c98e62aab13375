"""The files that a round fetches, and the order in which it believes letters (SPEC, Mailbox, A round)."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping, Sequence
from typing import Generic, NamedTuple, Protocol, TypeVar

from pkn_protocol.mailbox.catalogue import DAY_MS, MINUTE_MS, CatalogueEntry, FileStatus, is_within
from pkn_protocol.mailbox.files import Cover, FileKind, derive
from pkn_protocol.mailbox.shelf import File, MailboxLocalState, Shelf
from pkn_protocol.records.ids import Cid, DeviceId
from pkn_protocol.teams.changes import Change, Lost, Remove
from pkn_protocol.teams.disputes import is_disputed
from pkn_protocol.teams.log import ChangeLog
from pkn_protocol.teams.team import Team

SETTLE_MS = 5 * MINUTE_MS
"""Wait before the removal of an admin is believed, so that the other side's letter can arrive."""
LETTERS = (FileKind.LETTER, FileKind.NOTICE)


class OpenLetter(Protocol):
    @property
    def entry(self) -> CatalogueEntry: ...
    @property
    def cover(self) -> Cover: ...
    @property
    def changes(self) -> Collection[Change]:
        """Its verified changes. Those that are held may be left out."""


L = TypeVar("L", bound=OpenLetter)


class Hearing(NamedTuple, Generic[L]):
    """Letters in their order. Those of one group are judged by the same log."""

    groups: list[list[L]]
    waits_until: int = 0


def cover_secrets(teams: Iterable[Team]) -> set[bytes]:
    """Find the first changes and the links. A founder's two devices may each have begun the log."""
    found: set[bytes] = set()
    for team in teams:
        found.update(team.links, (one.id for one in team.log.changes if one.seat is None))
    return found


def unopened(
    entries: Iterable[CatalogueEntry],
    kinds: Collection[FileKind],
    covers: Collection[bytes],
    keys: Collection[bytes],
    now: int,
) -> list[CatalogueEntry]:
    """List the new files, and those that these secrets open further than before."""

    def opens(entry: CatalogueEntry) -> bool:
        if entry.status is not FileStatus.LOCKED or entry.lock is None:
            return entry.status < FileStatus.FOREIGN
        if entry.cover is None:
            return entry.lock.cover_secret(covers) is not None
        is_ours = entry.kind is FileKind.PACK and entry.cover.secret in covers
        return is_ours and entry.lock.body_secrets(keys) is not None

    return [one for one in entries if one.kind in kinds and one.is_readable(now) and opens(one)]


def files_to_check(entries: Iterable[CatalogueEntry], device: DeviceId, now: int) -> list[CatalogueEntry]:
    """List the own files that are read again each day: no receipt passes between a guest and members."""
    kinds = (*LETTERS, FileKind.KNOCK, FileKind.REFUSAL)
    own = [one for one in entries if one.kind in kinds and one.cover and one.cover.device == device]
    replaced = {name for one in own if one.cover for name in one.cover.replaces}
    return [
        one
        for one in own
        if one.name not in replaced and one.is_readable(now)
        if not is_within(one.checked or one.found, DAY_MS, now)
    ]


def letter_basis(teams: Iterable[Team]) -> bytes:
    return derive(b"logs", *sorted(head for team in teams for head in team.log.heads))


def letters_to_judge(
    entries: Iterable[CatalogueEntry], teams: Collection[Team], now: int
) -> list[CatalogueEntry]:
    """List the open letters that may give more, now that a log has changed (rule 1)."""
    basis = letter_basis(teams)

    def has_more(entry: CatalogueEntry, cover: Cover) -> bool:
        team = next((one for one in teams if cover.secret in one.log), None)
        if team is None or not all(one in team.log for one in cover.heads):
            return True
        return not entry.is_taken and cover.author in team.people

    return [
        one
        for one in entries
        if one.kind in LETTERS
        and one.status is FileStatus.OPEN
        and one.basis != basis
        and one.is_readable(now)
        if one.cover and has_more(one, one.cover)
    ]


def has_given_all(here: MailboxLocalState, cover: Cover, keys: Iterable[bytes]) -> bool:
    """Tell, after its judgement, whether a letter's changes, keys and records were all taken."""
    is_held = all(one in here.team.log for one in cover.heads) and set(here.team.epochs.values()).issuperset(
        keys
    )
    return is_held and here.counts(cover.author, cover.device)


def order_letters(held: ChangeLog, letters: Sequence[L], now: int) -> Hearing[L]:
    """Put the doubtful letters of one log last (rule 2)."""
    new = {one.id: one for letter in letters for one in letter.changes if one.id not in held}
    if not new:
        return Hearing([[one] for one in letters])
    merged = held.extended(new.values())
    team = Team(merged, {})
    removals = {one: act for one, act in merged.admin_acts(Remove) if one.id not in held}
    if until := _settled_at(team, removals, letters, now):
        return Hearing([], until)
    parties = {one.author for one in removals if is_disputed(merged, one)}
    of_thieves = merged.made_under(
        one.id
        for loss, act in merged.acts(Lost)
        for one in merged.changes
        if (one.author, one.by) == act.device and not merged.knows(loss.id, one.id)
    )
    ordinary, disputed, stolen = [], [], []
    for letter in sorted(letters, key=lambda one: one.cover.author not in team.people):
        cover = letter.cover
        seats = _claimed_seats(merged, cover)
        if (cover.author, cover.device) in merged.lost or (seats and seats <= of_thieves):
            stolen.append([letter])
        elif cover.author in parties or all(map(merged.is_void, seats)):
            disputed.append(letter)
        else:
            ordinary.append([letter])
    return Hearing([*ordinary, disputed, *stolen])


def may_take(here: MailboxLocalState, cover: Cover) -> bool:
    """Tell whether a pack's records go to the store (rule 3). Others are only searched for erased ones."""
    return here.is_member and here.takes_part and here.counts(cover.author, cover.device)


def pack_basis(here: MailboxLocalState, cover: Cover, lacking: Collection[Cid]) -> bytes:
    return derive(b"pack", here.basis, bytes([may_take(here, cover)]), *sorted(lacking))


def packs_to_retry(shelf: Shelf) -> list[CatalogueEntry]:
    """List the packs with records that are not held, and about which the store may now say more."""
    here, current = shelf.here, {one.name for one in shelf.packs}
    # A replaced pack is the last trace of its erased records' parts.
    packs = [
        one
        for one in shelf.of_kind(FileKind.PACK)
        if one.name in current or (one.entry.status is FileStatus.OPEN and not shelf.has_taken(one))
    ]
    return [
        one.entry
        for one in (packs if here.is_member and here.takes_part else ())
        if one.entry.is_readable(here.now)
        and (lacking := shelf.lacking(one.entry))
        and one.entry.basis != pack_basis(here, one.cover, lacking)
    ]


def unread_packs(shelf: Shelf) -> list[File]:
    """List the packs in which former members left records, which an admin may accept."""
    return [
        one
        for one in shelf.of_kind(FileKind.PACK)
        if one.entry.status is FileStatus.OPEN and shelf.is_listed(one.name) and shelf.is_unread(one)
    ]


def locked_packs(shelf: Shelf) -> list[File]:
    """List the packs of former members under a key that has not reached this machine."""
    packs = shelf.of_kind(FileKind.PACK) if shelf.here.team.has_past(shelf.here.me) else []
    replaced = {name for one in packs for name in shelf.replaced_by(one)}
    return [
        one
        for one in packs
        if one.entry.status is FileStatus.LOCKED and shelf.is_unread(one) and one.name not in replaced
    ]


def dropped_packs(shelf: Shelf) -> list[File]:
    """List the packs of removed devices with records that are not held. Nobody may accept those."""
    return [
        one
        for one in shelf.packs
        if shelf.here.is_removed(one.cover.author, one.cover.device) and not shelf.has_taken(one)
    ]


def parts_to_fetch(shelf: Shelf) -> list[Cid]:
    """List the records whose missing payload lies whole in the mailbox."""
    here, entries = shelf.here, shelf.entries
    return [
        cid
        for cid, one in (here.held.items() if here.is_member and here.takes_part else ())
        if one.parts and not one.is_here
        if all(name in entries and entries[name].is_readable(here.now) for name in one.parts)
    ]


def _settled_at(
    team: Team, removals: Mapping[Change, Remove], letters: Sequence[OpenLetter], now: int
) -> int:
    first_seen = [
        min(one.entry.found for one in letters if removal in one.changes)
        for removal, act in removals.items()
        if act.person in team.removers
    ]
    return max((one + SETTLE_MS for one in first_seen if is_within(one, SETTLE_MS, now)), default=0)


def _claimed_seats(merged: ChangeLog, cover: Cover) -> set[Cid]:
    """Find the seats that a signer has by their own letter."""
    seats = merged.all_seats(cover.author)
    if len(seats) != len(merged.seats(cover.author)):
        seats = (
            ChangeLog(merged.circle, merged.root)
            .extended(merged.between((), cover.heads))
            .seats(cover.author)
        )
    return {seat.id for seat, _ in seats}
