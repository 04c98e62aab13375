"""The files of one circle as one machine judges them. The rules of a round read nothing else."""

from __future__ import annotations

from collections.abc import Collection, Mapping
from dataclasses import field
from functools import cached_property
from typing import NamedTuple

from pkn_protocol.mailbox.bodies import MailboxReceipt
from pkn_protocol.mailbox.catalogue import CatalogueEntry, FileStatus
from pkn_protocol.mailbox.files import Cover, FileKind
from pkn_protocol.records.ids import AuthorId, Cid, DeviceId
from pkn_protocol.teams.team import Team
from pkn_protocol.values import value_class


class Holding(NamedTuple):
    """A held sealed record. `size` counts its bytes in a pack."""

    epoch: bytes
    size: int
    is_own: bool
    is_here: bool | None = None
    """Whether its payload is held; None if it has none."""
    parts: tuple[str, ...] | None = None
    """The parts of a payload that is too large for a pack."""


@value_class
class MailboxLocalState:
    """A machine's knowledge of one circle. Times are in ms since 1970."""

    team: Team
    me: AuthorId
    device: DeviceId
    now: int
    held: Mapping[Cid, Holding] = field(default_factory=dict)
    devices: Mapping[AuthorId, Collection[DeviceId]] = field(default_factory=dict)
    removed: Collection[tuple[AuthorId, DeviceId]] = ()
    due: Collection[AuthorId] = ()
    arrivals: Mapping[Cid, int] = field(default_factory=dict)
    records: tuple[Cid, ...] = ()
    """The `device` records, device retractions and profiles for its letter."""
    refused: tuple[AuthorId, ...] = ()
    basis: bytes = b""
    """Changes whenever the store may judge a record differently."""
    takes_part: bool = True
    """False if the user has left, or has not joined yet."""
    is_leaving: bool = False
    is_paused: bool = False
    without_keys: Collection[AuthorId] = ()
    """The members who get no key during the pause."""

    def is_removed(self, author: AuthorId, device: DeviceId) -> bool:
        return (author, device) in self.team.log.lost or (author, device) in self.removed

    def counts(self, author: AuthorId, device: DeviceId) -> bool:
        return author in self.team.people and author not in self.due and not self.is_removed(author, device)

    @property
    def is_member(self) -> bool:
        return self.counts(self.me, self.device)

    def make_cover(
        self, replaces: tuple[str, ...] = (), heads: Collection[Cid] = (), digest: bytes = b""
    ) -> Cover:
        log = self.team.log
        named = tuple(sorted(heads or log.heads))
        first = log.between((), named)[0] if heads else log.changes[0]
        return Cover(first.id, self.me, self.device, self.now, named, replaces, digest)


class File(NamedTuple):
    """An entry whose cover is open."""

    name: str
    entry: CatalogueEntry
    cover: Cover
    is_sound: bool


class Shelf:
    """A snapshot. Missing packs count as present while the catalogue waits for them."""

    def __init__(self, here: MailboxLocalState, entries: Mapping[str, CatalogueEntry]) -> None:
        self.here, self.entries, self.log = here, dict(entries), here.team.log
        self.files = {
            name: File(name, one, cover, here.counts(cover.author, cover.device))
            for name, one in entries.items()
            if (cover := one.cover) and cover.secret in self.log
        }

    def of_kind(self, kind: FileKind) -> list[File]:
        return [one for one in self.files.values() if one.entry.kind is kind]

    def own(self, kind: FileKind) -> list[File]:
        return [one for one in self.of_kind(kind) if one.cover.device == self.here.device]

    def knows_heads(self, file: File) -> bool:
        return all(one in self.log for one in file.cover.heads)

    def replaced_by(self, file: File) -> list[str]:
        """List the files that a file replaces with effect. Only packs replace those of other devices."""
        kind = file.entry.kind
        return [
            name
            for name in (() if file.entry.missing_since else file.cover.replaces)
            if (old := self.files.get(name))
            and old.entry.kind is kind
            and (file.is_sound if kind is FileKind.PACK else old.cover.device == file.cover.device)
        ]

    def current(self, kind: FileKind) -> list[File]:
        """List the unreplaced files of a kind. Packs count only if they are open."""
        files = [
            one
            for one in self.of_kind(kind)
            if kind is not FileKind.PACK or one.entry.status is FileStatus.OPEN
        ]
        replaced = {name for one in files for name in self.replaced_by(one)}
        return [one for one in files if one.name not in replaced]

    def is_listed(self, name: str) -> bool:
        return name in self.entries and not self.entries[name].missing_since

    def lacking(self, entry: CatalogueEntry) -> frozenset[Cid]:
        """Find the records of a pack that this machine lacks, or whose payload it lacks."""
        held, contents = self.here.held, entry.contents
        empty = (one for one in contents.filled if one in held and held[one].is_here is False)
        return frozenset(one for one in contents.records if one not in held).union(empty)

    def has_taken(self, pack: File) -> bool:
        return (
            pack.entry.status is FileStatus.OPEN
            and self.lacking(pack.entry) <= pack.entry.contents.erased.keys()
        )

    def is_unread(self, file: File) -> bool:
        """Tell whether a file is a former member's pack that may have the only copy of a record."""
        author, device = file.cover.author, file.cover.device
        if file.is_sound or file.entry.kind is not FileKind.PACK or self.here.is_removed(author, device):
            return False
        return not self.has_taken(file)

    @cached_property
    def packs(self) -> list[File]:
        return self.current(FileKind.PACK)

    @cached_property
    def receipts(self) -> list[tuple[File, MailboxReceipt]]:
        """The sound, unreplaced receipts."""
        return [
            (one, one.entry.message)
            for one in self.current(FileKind.RECEIPT)
            if one.is_sound and isinstance(one.entry.message, MailboxReceipt)
        ]

    @cached_property
    def damaged(self) -> dict[str, int]:
        """The files that other devices call damaged, each with the time at which that was last found."""
        return {
            name: file.entry.found
            for file, said in sorted(self.receipts, key=lambda one: one[0].entry.found)
            if file.cover.device != self.here.device
            for name in said.damaged
        }

    def needs_part(self, name: str) -> bool:
        """Tell whether a holder writes a part. Its bytes are always the same, so that loses nothing."""
        entry = self.entries.get(name)
        if entry is None or entry.status not in (FileStatus.UNREAD, FileStatus.OPEN):
            return True
        return entry.checked < self.damaged.get(name, 0) <= self.here.now

    @cached_property
    def halted_by(self) -> frozenset[AuthorId]:
        """The members who know more changes, and leave this device out of their letter (rule 5)."""
        return frozenset(
            one.cover.author
            for one in self.current(FileKind.LETTER)
            if one.is_sound and one.entry.status is FileStatus.LOCKED and not self.knows_heads(one)
        )

    @property
    def may_write(self) -> bool:
        return self.here.is_member and not self.here.due and not self.halted_by
