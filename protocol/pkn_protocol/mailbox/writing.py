"""The files that a round writes and deletes (SPEC, Mailbox, A round)."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import field, replace
from typing import TypeVar

from pkn_protocol.mailbox.catalogue import DAY_MS, CatalogueEntry, FileStatus, is_within
from pkn_protocol.mailbox.files import MAX_FILE_NAMES, Cover, FileKind, derive
from pkn_protocol.mailbox.shelf import File, MailboxLocalState, Shelf
from pkn_protocol.records.ids import AuthorId, Cid
from pkn_protocol.teams.changes import Lost
from pkn_protocol.values import value_class

T = TypeVar("T")

KEPT_MS = 30 * DAY_MS
"""Time for which a file waits for the machines that may need it. It outlasts a holiday."""
UNREAD_MS = 90 * DAY_MS
"""The same for work that may have no other copy: in a former member's pack, or in a place that was left."""
TURN_MS = 10_000
"""For each member: the longest wait before work that any member could do."""
PACK_BYTES = 4 * 1024 * 1024
"""Size of a full pack. One erasure makes each member fetch so much again."""
MERGED = 16
"""So many packs of one epoch and size become one."""
_SIZES = (64 * 1024, 512 * 1024)
"""Limits of the sizes that are merged. So a record is written at most three times."""
_MAX_DEVICES_PER_PERSON = 16
"""Of one person, who must not be able to make all letters too large."""


@value_class
class LetterPlan:
    """A letter or notice with the changes up to its heads. `keys` has the epochs for each public key."""

    kind: FileKind
    cover: Cover
    keys: Mapping[bytes, Sequence[bytes]]
    records: tuple[Cid, ...] = ()


@value_class
class PackPlan:
    """A pack. Its records come from the packs that it replaces, or else from the store."""

    epoch: bytes
    records: tuple[Cid, ...]
    replaces: tuple[str, ...] = ()
    gone: Mapping[Cid, Cid] = field(default_factory=dict)


@value_class
class Posting:
    """The packs to write now, and the records whose parts to write. If it `waits`, more is due in turn."""

    packs: Sequence[PackPlan] = ()
    parts: Sequence[Cid] = ()
    waits: bool = False


class Turn:
    """A random wait before shared work, so that the members seldom do it twice."""

    def __init__(self) -> None:
        self._since, self._span = 0, 0

    def wait(self, now: int, span: int) -> None:
        self._since, self._span = now, span

    def has_come(self, now: int) -> bool:
        return bool(self._since) and not is_within(self._since, self._span, now)

    def follow(self, now: int, *, waits: bool, members: int, random: float) -> int | None:
        """Note whether work waits after the round that began at `now`, and return the time of its turn."""
        if self.has_come(now):
            self._since = 0
        if waits and not self._since:
            self.wait(now, int(random * members * TURN_MS))
        return self._since + self._span if waits else None


def plan_letters(shelf: Shelf) -> list[LetterPlan]:
    """Keep one letter for this device, and a notice for each person whom it removed lately (rule 4)."""
    here, team = shelf.here, shelf.here.team
    # Members delete the letter of a machine that is out after a month, and it must not come back.
    if here.due or not (here.is_member or _is_recent(here, team.log.heads)):
        return []
    keys: dict[bytes, Sequence[bytes]] = {}
    for person in sorted(team.people | {here.me}):
        gives = here.is_member and person not in here.without_keys
        keys |= dict.fromkeys(_recipients(here, person), sorted(team.readable_by(person)) if gives else [])
    records = here.records if here.is_member else ()
    digest = derive(b"digest", *sorted(team.log.heads), *records, *(to + b"".join(keys[to]) for to in keys))
    plans = []
    current = [one for one in shelf.current(FileKind.LETTER) if one.cover.device == here.device]
    if [one.cover.digest for one in current] != [digest] or current[0].name in shelf.damaged:
        own = sorted(shelf.own(FileKind.LETTER), key=lambda one: one.entry.found)[-MAX_FILE_NAMES:]
        cover = here.make_cover(tuple(one.name for one in own), digest=digest)
        plans.append(LetterPlan(FileKind.LETTER, cover, keys, records))
    written = {one.cover.digest for one in shelf.own(FileKind.NOTICE)}
    for person in sorted(team.former) if here.is_member else ():
        heads = team.log.heads_for(person)
        if _is_recent(here, [one for one in heads if team.log[one].author == here.me]):
            digest = derive(b"digest", person, *sorted(heads))
            if digest not in written:
                cover = here.make_cover(heads=heads, digest=digest)
                plans.append(LetterPlan(FileKind.NOTICE, cover, dict.fromkeys(_recipients(here, person), ())))
    return plans


def plan_move_notices(shelf: Shelf) -> list[LetterPlan]:
    """Keep an admin's notices in a place that the team has left. Only present members can open them."""
    here, log, move = shelf.here, shelf.log, shelf.here.team.mailbox_move
    if move is None or not here.is_member or here.me not in here.team.admins:
        return []
    people = here.team.people
    earlier = {one for one in people for seat, _ in log.seats(one) if log.knows(move, seat.id)}
    guests = {one.cover.author for one in shelf.entries.values() if one.cover}
    guests.update(one for one in people for seat, _ in log.all_seats(one) if not log.knows(seat.id, move))
    # A lost device may have made them believe that they are out.
    misled = people if any(not log.knows(move, one.id) for one, _ in log.acts(Lost)) else set()
    plans, written = [], {one.cover.digest for one in shelf.own(FileKind.NOTICE)}
    for readers, heads in ((earlier, {move}), ((guests - earlier | misled) & people, {move, *log.heads})):
        keys = [key for person in sorted(readers) for key in _recipients(here, person)]
        if keys and (digest := derive(b"digest", *sorted(heads), *keys)) not in written:
            cover = here.make_cover(heads=heads, digest=digest)
            plans.append(LetterPlan(FileKind.NOTICE, cover, dict.fromkeys(keys, ())))
    return plans


def plan_update_notice(shelf: Shelf) -> list[LetterPlan]:
    """Keep an admin's notice in a place that she has left without a move, so that members check theirs."""
    here, update = shelf.here, shelf.here.team.mailbox_update
    if update is None or not here.is_member or here.me not in here.team.admins:
        return []
    keys = [key for person in sorted(here.team.people) for key in _recipients(here, person)]
    if (digest := derive(b"digest", update, *keys)) in {
        file.cover.digest for file in shelf.own(FileKind.NOTICE)
    }:
        return []
    return [LetterPlan(FileKind.NOTICE, here.make_cover(digest=digest), dict.fromkeys(keys, ()))]


def plan_posting(shelf: Shelf, *, has_turn: bool, limit: int | None = None) -> Posting:
    """Post the records that no sound pack has, and replace packs (rules 6 to 8).

    `limit` is the size of a full pack, if the storage has refused a larger one.
    """
    here, held = shelf.here, shelf.here.held
    if not shelf.may_write or here.team.writing_tag is None:
        return Posting()
    wanted = _postable(shelf)
    may_replace = here.takes_part and not here.is_paused
    standing = [one for one in shelf.packs if one.is_sound and (may_replace or one.name not in shelf.damaged)]
    unposted = wanted - posted_records(shelf, standing)
    replacements = list(_replacements(shelf, limit)) if may_replace else []
    parts = sorted(
        one for one in wanted if held[one].is_here and any(map(shelf.needs_part, held[one].parts or ()))
    )
    waits = False
    if not has_turn:
        waits = bool(unposted or replacements or parts)
        parts = [one for one in parts if held[one].is_own]
        own = {one for one in unposted if held[one].is_own}
        # An own record may be an erasure or a removal. Its consequences must be out before the lid closes.
        void = [one.entry.contents.records for one in shelf.packs if own and not one.is_sound]
        unposted, replacements = unposted & own.union(*void), replacements if own else []
    for at, plan in enumerate(replacements):
        if limit and sum(shelf.entries[name].size for name in plan.replaces) > limit:
            unposted |= held.keys() & plan.records
            replacements[at] = replace(plan, records=tuple(one for one in plan.records if one not in held))
    by_epoch = defaultdict(list)
    unposted = unposted.difference(*(one.records for one in replacements))
    for cid in filter(unposted.__contains__, held):
        by_epoch[held[cid].epoch].append(cid)
    fresh = [
        PackPlan(epoch, tuple(some))
        for epoch, records in by_epoch.items()
        for some in _in_packs(records, lambda one: held[one].size, limit)
    ]
    return Posting([*fresh, *replacements], parts, waits)


def posted_records(shelf: Shelf, packs: Iterable[File]) -> set[Cid]:
    """Find the held records to which this machine has nothing to add in some packs."""
    held, found = shelf.here.held, set()
    for pack in packs:
        contents = pack.entry.contents
        for cid in contents.records:
            one = held.get(cid)
            if (
                one
                and one.epoch == contents.epoch
                and (cid in contents.filled or not one.is_here or one.parts is not None)
            ):
                found.add(cid)
    return found


def mark_void(shelf: Shelf) -> list[CatalogueEntry]:
    """Start or stop the clock of the files that have become void or sound."""
    return [
        replace(one.entry, void_since=0 if one.is_sound else shelf.here.now)
        for one in shelf.files.values()
        if one.is_sound == bool(one.entry.void_since)
    ]


def plan_deletions(shelf: Shelf) -> list[str]:
    """List the files that nobody needs any more, parts first (rule 10)."""
    here, due = shelf.here, set[str]()
    if not (shelf.may_write and here.takes_part):
        return []
    ruined = {
        name
        for name, one in shelf.entries.items()
        if (one.kind, one.status) == (FileKind.PACK, FileStatus.RUINED)
    }
    for file in shelf.files.values():
        entry, is_own = file.entry, file.cover.device == here.device
        is_old = here.now - entry.found >= KEPT_MS
        if not file.is_sound:
            if _void_for(shelf, file) >= (UNREAD_MS if shelf.is_unread(file) else KEPT_MS):
                due.add(file.name)
        # The key of an own pack can be lost in a restore. Then no erasure would ever reach that pack.
        elif (
            is_own
            and is_old
            and (
                entry.kind is FileKind.NOTICE
                or (entry.kind, entry.status) == (FileKind.PACK, FileStatus.LOCKED)
            )
        ):
            due.add(file.name)
        # A sync client may carry the writer's deletion before the upload.
        elif not is_own or is_old or entry.kind is FileKind.RECEIPT:
            due.update(shelf.replaced_by(file))
            if entry.kind is FileKind.PACK and not entry.missing_since:
                due.update(ruined.intersection(file.cover.replaces))
    for entry in shelf.entries.values():
        if entry.cover and (link := here.team.links.get(entry.cover.secret)):
            is_answered = entry.kind is FileKind.KNOCK and entry.cover.device == here.device
            if is_answered or here.now - max(entry.found, link[0]) >= KEPT_MS:
                due.add(entry.name)
    parts = {
        name for one in shelf.files.values() if not here.is_paused for name in one.entry.contents.erased_parts
    }
    if parts:
        parts.difference_update(*(one.parts for one in here.held.values() if one.parts))
    return list(filter(shelf.is_listed, [*sorted(parts), *sorted(due)]))


def _void_for(shelf: Shelf, file: File) -> int:
    return file.entry.void_since and shelf.here.now - file.entry.void_since


def _postable(shelf: Shelf) -> set[Cid]:
    """Find the held records, without those that others have erased (rule 8)."""
    here, log = shelf.here, shelf.log
    # The erasure may be late, or refused here. Then the two sides must not undo each other's work all day.
    hidden = {
        cid
        for pack in shelf.of_kind(FileKind.PACK)
        for cid, key in (pack.entry.contents.gone.items() if pack.is_sound else ())
        if cid in here.held
        if is_within(pack.entry.found, DAY_MS, here.now) or (key in log and not log.may_read(here.me, key))
    }
    return {cid for cid, one in here.held.items() if here.takes_part or one.is_own} - hidden


def _replacements(shelf: Shelf, limit: int | None) -> Iterator[PackPlan]:
    spoiled, small = defaultdict(list), defaultdict(list)
    packs = sorted(shelf.packs, key=lambda one: (one.cover.time, one.name))
    copies = set(_copies((one for one in packs if one.name not in shelf.damaged), shelf.here.now))
    for pack in packs:
        contents = pack.entry.contents
        if not pack.entry.is_readable(shelf.here.now) or contents.epoch not in shelf.here.team.epochs:
            continue
        if shelf.is_unread(pack) and _void_for(shelf, pack) < KEPT_MS:
            continue
        is_asked_for = pack.is_sound and pack.name in shelf.damaged
        if is_asked_for or any(one not in shelf.here.held for one in contents.erased):
            spoiled[contents.epoch].append(pack)
        elif pack.name in copies:
            yield PackPlan(contents.epoch, (), (pack.name,), contents.gone)
        elif pack.is_sound and pack.entry.size < min(_SIZES[-1], limit // MERGED if limit else PACK_BYTES):
            small[contents.epoch, pack.entry.size < _SIZES[0]].append(pack)
    for packs in spoiled.values():
        yield from (_replacement(shelf, some) for some in _in_packs(packs, lambda one: one.entry.size, limit))
    for packs in small.values():
        for end in range(MERGED, len(packs) + 1, MERGED):
            yield _replacement(shelf, packs[end - MERGED : end])


def _copies(oldest_first: Iterable[File], now: int) -> Iterator[str]:
    """Name the larger packs that only repeat earlier ones, as when two members posted one import."""
    earlier = defaultdict[bytes, tuple[set[Cid], set[Cid]]](lambda: (set(), set()))
    for name, entry, _, is_sound in oldest_first:
        if is_sound and not entry.missing_since and now - entry.found >= DAY_MS:
            contents = entry.contents
            records, filled = earlier[contents.epoch]
            if entry.size >= _SIZES[0] and set() < contents.records <= records and contents.filled <= filled:
                yield name
            records.update(contents.records)
            filled.update(contents.filled)


def _replacement(shelf: Shelf, packs: Sequence[File]) -> PackPlan:
    """Keep also the records that stand elsewhere: that other pack may be replaced at this moment."""
    held, records, gone = shelf.here.held, set[Cid](), dict[Cid, Cid]()
    for pack in packs:
        contents = pack.entry.contents
        records.update(
            one for one in contents.records if one in held or (pack.is_sound and one not in contents.erased)
        )
        gone.update(contents.gone if pack.is_sound else {})
        gone.update({cid: key for cid, key in contents.erased.items() if cid not in held})
    return PackPlan(
        packs[0].entry.contents.epoch, tuple(sorted(records)), tuple(one.name for one in packs), gone
    )


def _in_packs(things: Iterable[T], size_of: Callable[[T], int], limit: int | None) -> Iterator[list[T]]:
    some: list[T] = []
    total = 0
    for thing in things:
        if some and (total + size_of(thing) > (limit or PACK_BYTES) or len(some) == MAX_FILE_NAMES):
            yield some
            some, total = [], 0
        some.append(thing)
        total += size_of(thing)
    if some:
        yield some


def _recipients(here: MailboxLocalState, person: AuthorId) -> list[bytes]:
    devices = sorted(one for one in here.devices.get(person, ()) if not here.is_removed(person, one))
    return [person, *devices[:_MAX_DEVICES_PER_PERSON]]


def _is_recent(here: MailboxLocalState, changes: Iterable[Cid]) -> bool:
    return any(here.now - here.arrivals.get(one, 0) < KEPT_MS for one in changes)
