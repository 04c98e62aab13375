"""A machine's notes on the files of a mailbox, by which it fetches each file once."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import field, replace
from enum import IntEnum

from pkn_protocol.mailbox.bodies import Message
from pkn_protocol.mailbox.files import FILE_BYTES, Cover, FileKind, Lock, kind_of
from pkn_protocol.records.ids import Cid
from pkn_protocol.values import value_class

MINUTE_MS = 60_000
HOUR_MS = 60 * MINUTE_MS
DAY_MS = 24 * HOUR_MS
REPOST_MS = 10 * MINUTE_MS
"""First wait for a missing file: a sync client may carry a deletion before the file that replaces it."""


class FileStatus(IntEnum):
    UNREAD = 0
    DAMAGED = 1
    """Its bytes do not fit its name, perhaps because it is still being written."""
    RUINED = 2
    """It was damaged for an hour, with the same size. Another machine's copy may be whole."""
    FOREIGN = 3
    """Too large, invalid, or of a later version. It is never read again."""
    LOCKED = 4
    """A key to its cover or body is missing."""
    OPEN = 5


@value_class
class Contents:
    """The records of a pack, but for expired ones. `filled` are those that have their payload with them."""

    epoch: bytes = b""
    records: frozenset[Cid] = frozenset()
    filled: frozenset[Cid] = frozenset()
    gone: Mapping[Cid, Cid] = field(default_factory=dict)
    erased: Mapping[Cid, Cid] = field(default_factory=dict)
    """Those that the store refuses as erased, each with the change of the key that sealed the erasure."""
    erased_parts: tuple[str, ...] = ()


@value_class
class CatalogueEntry:
    """One file. Times are this machine's, in ms since 1970, and 0 stands for never."""

    name: str
    kind: FileKind
    size: int
    found: int
    status: FileStatus = FileStatus.UNREAD
    failed: int = 0
    checked: int = 0
    missing_since: int = 0
    void_since: int = 0
    is_taken: bool = False
    """Whether a letter has given all that it has."""
    basis: bytes = b""
    """A hash of the circumstances of the last reading. Reading again is useless until they change."""
    lock: Lock | None = None
    cover: Cover | None = None
    contents: Contents = field(default_factory=Contents)
    message: Message | None = None

    def is_readable(self, now: int) -> bool:
        """Tell whether a fetch may be tried. The pauses after failures double."""
        # Only a part is posted again under the same name.
        longest = DAY_MS if self.status is FileStatus.RUINED and self.kind is not FileKind.PART else HOUR_MS
        pause = min(max(self.failed - self.found, MINUTE_MS // 2), longest)
        is_pausing = self.failed and is_within(self.failed, pause, now)
        return not (self.missing_since or is_pausing or self.status is FileStatus.FOREIGN)

    def as_damaged(self, now: int) -> CatalogueEntry:
        since = self.found if self.status in (FileStatus.DAMAGED, FileStatus.RUINED) else now
        status = FileStatus.RUINED if now - since >= HOUR_MS else FileStatus.DAMAGED
        return CatalogueEntry(self.name, self.kind, self.size, since, status, failed=now)


class Catalogue:
    """The entries of one mailbox. `changed` names those that the caller has yet to save or delete."""

    def __init__(self, entries: Iterable[CatalogueEntry] = ()) -> None:
        self.entries = {one.name: one for one in entries}
        self.changed: set[str] = set()
        self._losses, self._last_loss = 0, 0

    def put(self, entry: CatalogueEntry) -> None:
        if self.entries.get(entry.name) != entry:
            self.entries[entry.name] = entry
            self.changed.add(entry.name)

    def forget(self, name: str) -> None:
        self.entries.pop(name, None)
        self.changed.add(name)

    def note_listing(self, sizes: Mapping[str, int], now: int) -> list[CatalogueEntry]:
        """Follow a listing, and return the entries of the files that are lost. Other names are ignored."""
        self._losses *= is_within(self._last_loss, 2 * DAY_MS, now)
        wait, lost = min(REPOST_MS << self._losses, DAY_MS), []
        replaced = {name for one in self.entries.values() if one.cover for name in one.cover.replaces}
        for entry in list(self.entries.values()):
            size, since = sizes.get(entry.name), entry.missing_since or now
            if size == entry.size:
                if entry.missing_since:
                    self.put(replace(entry, missing_since=0))
            elif (
                size is None
                and _is_awaited(entry)
                and entry.name not in replaced
                and is_within(since, wait, now)
            ):
                self.put(replace(entry, missing_since=since))
            else:
                self.forget(entry.name)
                lost.append(entry)
        if any(one.missing_since and one.name not in replaced for one in lost):
            self._losses, self._last_loss = self._losses + 1, now
        for name in sorted(sizes.keys() - self.entries.keys()):
            if kind := kind_of(name):
                status = FileStatus.UNREAD if sizes[name] <= FILE_BYTES else FileStatus.FOREIGN
                self.put(CatalogueEntry(name, kind, min(sizes[name], 2**53), now, status))
        return lost


def is_within(since: int, span: int, now: int) -> bool:
    """Tell whether a wait lasts. A clock that was set back ends it."""
    return 0 <= now - since < span


def _is_awaited(entry: CatalogueEntry) -> bool:
    return entry.kind is FileKind.PART or bool(entry.contents.records)
