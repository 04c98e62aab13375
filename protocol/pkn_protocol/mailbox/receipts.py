"""Receipts, knocks and leaving, and all that files prove about other members (SPEC, Mailbox, rule 9)."""

from __future__ import annotations

from collections.abc import Iterable

from pkn_protocol.mailbox.bodies import Knock, MailboxReceipt, Refusal
from pkn_protocol.mailbox.catalogue import DAY_MS, CatalogueEntry, FileStatus, is_within
from pkn_protocol.mailbox.files import MAX_FILE_NAMES, Cover, FileKind
from pkn_protocol.mailbox.shelf import File, Shelf
from pkn_protocol.mailbox.writing import KEPT_MS, posted_records
from pkn_protocol.records.ids import AuthorId, Cid, DeviceId
from pkn_protocol.teams.log import ChangeLog
from pkn_protocol.teams.team import Team


def plan_receipt(shelf: Shelf, agent: str | None = None) -> tuple[Cover, MailboxReceipt] | None:
    """Keep one receipt for this device. It is written again each day, and when it has news."""
    here = shelf.here
    # Also while somebody is due: an admin's machine removes them only after a comparison.
    if not here.is_member or shelf.halted_by or not (here.takes_part or here.is_leaving):
        return None
    sound = [one for one in shelf.packs if one.is_sound and one.entry.contents.records]
    own = [(file, said) for file, said in shelf.receipts if file.cover.device == here.device]
    named = {
        name
        for file, said in shelf.receipts
        for name in said.seen
        if name in shelf.files and shelf.files[name].cover.author != file.cover.author
    }
    others = [one for one in sound if one.cover.author != here.me]
    new = [one.name for one in others if one.name not in named and shelf.has_taken(one)]
    before = {name for _, said in own for name in said.seen}
    seen = [*(one.name for one in others if one.name in before), *new][:MAX_FILE_NAMES]
    leaves = tuple(sorted(seat.id for seat, _ in shelf.log.seats(here.me))) if here.is_leaving else ()
    posted = {one.name for one in sound if leaves and one.cover.author == here.me}
    last = sorted(posted.difference(named, shelf.damaged))[:MAX_FILE_NAMES]
    damaged = sorted(name for name, one in shelf.entries.items() if one.status is FileStatus.RUINED)[
        :MAX_FILE_NAMES
    ]
    if len(own) == 1:
        [(file, said)] = own
        # A leaver's daily receipt would begin the admin's wait anew.
        is_good = file.name not in shelf.damaged and (leaves or is_within(file.cover.time, DAY_MS, here.now))
        names_all = before >= set(seen) and set(said.damaged) >= set(damaged) and set(said.last) >= set(last)
        if is_good and names_all and (said.refused, said.leaves, said.agent) == (here.refused, leaves, agent):
            return None
    replaces = tuple(one.name for one in shelf.own(FileKind.RECEIPT))[-MAX_FILE_NAMES:]
    receipt = MailboxReceipt(tuple(seen), here.refused, leaves, tuple(last), tuple(damaged), agent)
    return here.make_cover(replaces), receipt


def witnesses(shelf: Shelf) -> list[File]:
    """List the sound files of other people."""
    return [one for one in shelf.files.values() if one.is_sound and one.cover.author != shelf.here.me]


def last_heard(files: Iterable[File]) -> dict[tuple[AuthorId, DeviceId], int]:
    """Find each signer's latest time. A file dated ahead counts from the moment at which it was found."""
    times = sorted(
        (min(one.cover.time, one.entry.found), one.cover.author, one.cover.device) for one in files
    )
    return {(author, device): time for time, author, device in times}


def agents(shelf: Shelf) -> dict[DeviceId, str]:
    """Find the program that wrote each device's latest receipt."""
    receipts = sorted(shelf.receipts, key=lambda one: one[0].cover.time)
    return {file.cover.device: said.agent for file, said in receipts if said.agent}


def comparisons(shelf: Shelf) -> dict[tuple[AuthorId, DeviceId], int]:
    """Find the times at which other members' devices had no change that this machine lacks."""
    files = [one for one in witnesses(shelf) if one.entry.kind is not FileKind.NOTICE]
    ahead = {one.cover.device for one in files if not shelf.knows_heads(one)}
    return last_heard(one for one in files if one.cover.device not in ahead)


def stored_records(shelf: Shelf) -> set[Cid]:
    """Find the user's records that lie in the mailbox with their payloads."""
    held, packs = shelf.here.held, [one for one in shelf.packs if one.is_sound and shelf.is_listed(one.name)]
    return {
        cid
        for cid in posted_records(shelf, packs)
        if held[cid].is_own and held[cid].is_here is not False and held[cid].parts != ()
        if all(map(shelf.is_listed, held[cid].parts or ()))
    }


def delivered_records(shelf: Shelf) -> set[Cid]:
    """Find the user's records that another person has taken or posted, with their payloads."""
    me, held = shelf.here.me, shelf.here.held
    seen = {name for file, said in shelf.receipts if file.cover.author != me for name in said.seen}
    packs = [
        one
        for one in shelf.of_kind(FileKind.PACK)
        if one.name in seen or (one.is_sound and one.cover.author != me)
    ]
    filled = frozenset[Cid]().union(*(one.entry.contents.filled for one in packs))
    return {
        cid
        for cid in posted_records(shelf, packs)
        if (one := held[cid]).is_own
        if one.is_here is None or cid in filled or (one.parts and all(map(shelf.is_listed, one.parts)))
    }


def refusing_members(shelf: Shelf) -> dict[AuthorId, bool]:
    """Tell of each other person whether their latest receipt refuses the user's removals."""
    me, files = shelf.here.me, sorted(shelf.current(FileKind.RECEIPT), key=lambda one: one.cover.time)
    # A void receipt counts too: its signer may be the one whom the user has removed.
    return {
        one.cover.author: me in one.entry.message.refused
        for one in files
        if isinstance(one.entry.message, MailboxReceipt)
        and one.cover.author != me
        and shelf.log.all_seats(one.cover.author)
    }


def leavers(shelf: Shelf) -> list[AuthorId]:
    """List the members whom this admin lets leave now. Their last packs get a day to arrive."""
    here = shelf.here
    if not _admits(shelf):
        return []
    asking = [(file, said) for file, said in shelf.receipts if said.leaves]
    taken = [one for one in shelf.of_kind(FileKind.PACK) if asking and one.is_sound and shelf.has_taken(one)]
    names = {name for one in taken for name in (one.name, *one.cover.replaces)}
    return sorted(
        {
            file.cover.author
            for file, said in asking
            if file.cover.author not in here.team.admins
            and all(seat.id in said.leaves for seat, _ in shelf.log.seats(file.cover.author))
            and (names.issuperset(said.last) or not is_within(file.entry.found, DAY_MS, here.now))
        }
    )


def open_knocks(shelf: Shelf) -> list[tuple[str, Cover, Knock]]:
    """List the knocks that this admin has yet to answer."""
    here, entries = shelf.here, shelf.entries.values() if _admits(shelf) else ()
    refused = {
        one.message.knock
        for one in entries
        if isinstance(one.message, Refusal) and one.cover and one.cover.author in here.team.admins
    }
    return [
        (one.name, cover, one.message)
        for one in entries
        if isinstance(one.message, Knock) and (cover := one.cover) and one.name not in refused
        if cover.secret in here.team.links and not here.is_removed(cover.author, cover.device)
        if cover.author not in here.team.people or cover.device not in here.devices.get(cover.author, ())
    ]


def is_late(team: Team, link: bytes, now: int) -> bool:
    """Tell whether a link has merely expired, so that its knocks wait for an admin's command."""
    until, is_suspended = team.links.get(link, (0, True))
    return not is_suspended and is_within(until, KEPT_MS, now)


def own_knocks(entries: Iterable[CatalogueEntry], link: bytes, device: DeviceId) -> set[str]:
    """Name a guest's knocks. A guest without any knocks again."""
    return {
        one.name
        for one in entries
        if one.kind is FileKind.KNOCK and one.cover and (one.cover.secret, one.cover.device) == (link, device)
    }


def has_lost_letter(
    log: ChangeLog,
    device: DeviceId,
    removal: Cid,
    lost: Iterable[CatalogueEntry],
    listed: Iterable[CatalogueEntry],
) -> bool:
    """Tell whether a listing has lost the last of a device's letters that had a removal."""

    def has_removal(entry: CatalogueEntry) -> bool:
        cover = entry.cover
        if entry.kind is not FileKind.LETTER or cover is None or cover.device != device:
            return False
        return any(one == removal or (one in log and log.knows(one, removal)) for one in cover.heads)

    return any(map(has_removal, lost)) and not any(map(has_removal, listed))


def _admits(shelf: Shelf) -> bool:
    return shelf.may_write and shelf.here.takes_part and shelf.here.me in shelf.here.team.admins
