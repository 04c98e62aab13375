"""Copying of the originals that releases up to 0.14 only pointed at, and the alerts until that is done."""

import asyncio
import os
import sqlite3
from collections import defaultdict
from collections.abc import Awaitable, Callable, Mapping, Sequence
from contextlib import suppress
from functools import partial
from itertools import batched
from pathlib import Path

from pkn_protocol.alerts import AlertKind
from pkn_protocol.amounts import count, size, summarise_names
from pkn_protocol.control.status import Alert
from pkn_protocol.pages.history import body_of
from pkn_protocol.records.ids import Cid
from pkn_protocol.records.model import Record
from pkn_protocol.records.payload import BLOCK_BYTES
from pkn_protocol.records.removed_parts import ConvertedFile, RemovedPart
from pkn_protocol.search.believed import is_text
from pknd.base.errors import DomainError
from pknd.formats.capture.files.reading import format_path
from pknd.formats.capture.parsed_content import CaptureError
from pknd.items.contents.payloads import removed_parts_in_file
from pknd.items.contents.removed_parts import read_original
from pknd.items.sources.files import digest_of_content, digest_of_stat
from pknd.storage.backup.completeness import BackupFinder
from pknd.storage.environment import Environment
from pknd.storage.store.contents.blocks import adopt_block_files, read_own_file_chunk
from pknd.storage.store.contents.originals import Original, OriginalChanged, list_originals
from pknd.storage.store.contents.own_pieces import decode_pieces
from pknd.storage.store.contents.staging import (
    RESERVED_BYTES,
    StagedCopy,
    check_room_for_copy,
    room_for_copies,
)
from pknd.storage.store.records.lookup import get_record, stored_versions
from pknd.storage.store.room import lacks_room
from pknd.storage.store.settings import LACKS_REMOVED_PARTS
from pknd.storage.store.sources.source_files import Source, source_of_version

_BLOCKS_PER_COMMIT = 32
"""A kill loses the work on at most so many blocks."""
_PAUSE_SECONDS = 5.0
_PAUSE_SECONDS_PER_FILE = 0.05
"""Further time between two looks for missing originals, so that thousands of them cost little."""
_RETRY_CHANGED_SECONDS = 3600.0
_MAX_NAMED_FILES = 20
"""`pkn verify` lists all."""
_KeepParts = Callable[[Record, Sequence[RemovedPart] | ConvertedFile], Awaitable[None]]


class OriginalCopier:
    """Service that copies each intact original into the home, and waits for the others to come back.

    `keep_parts` stores a version's removed parts, or the file that it was converted from.
    """

    def __init__(
        self, env: Environment, keep_parts: _KeepParts, backup_folder: Callable[[], str | None]
    ) -> None:
        self._env = env
        self._store = env.store
        self._keep_parts = keep_parts
        self._backup_folder = backup_folder
        self._waiting: dict[int, int] = {}
        """The bytes to copy from each original that may be intact, by its row."""
        self._incomplete_count = 0
        """The number of versions whose files have something that the home lacks, such as camera data."""
        self._changed_files: set[tuple[int, Path, int]] = set()
        """The row, path and modification time of the files that have the right size, but other bytes."""
        self._gone: list[Original] = []
        self._gone_alerts: list[Alert] = []
        self._has_looked = asyncio.Event()

    async def run(self) -> None:
        forget_at = self._env.monotonic() + _RETRY_CHANGED_SECONDS
        while True:
            try:
                originals = await self._store.read(list_originals)
                incomplete = await self._store.read(_list_incomplete)
                found = await asyncio.to_thread(self._find_files, originals)
                present = await asyncio.to_thread(_without_missing_files, incomplete)
                self._waiting = {original.row: original.uncopied_bytes for original in found}
                self._incomplete_count = len(present)
            finally:
                self._has_looked.set()
            if self._env.monotonic() > forget_at:
                # A file may only have been unreadable for a while, and a drive with backups may be back.
                self._changed_files.clear()
                self._gone = []
                forget_at = self._env.monotonic() + _RETRY_CHANGED_SECONDS
            gone = [original for original in originals if original.row not in self._waiting]
            if gone != self._gone or not gone:
                self._gone = gone
                self._gone_alerts = await asyncio.to_thread(self._describe_gone, gone)
            if not originals and not incomplete:
                return
            left_count = len(self._waiting) + self._incomplete_count
            # The originals come first, since nothing else has their content.
            for original in found:
                await self._unless_full(self._copy(original))
            for version, source in present.items():
                await self._unless_full(self._complete(version, source))
            if len(self._waiting) + self._incomplete_count == left_count:
                await asyncio.sleep(
                    _PAUSE_SECONDS + _PAUSE_SECONDS_PER_FILE * (len(originals) + len(incomplete))
                )

    async def _unless_full(self, work: Awaitable[None]) -> None:
        """Leave a file among the waiting ones, which the alert counts, if the disk lacks room."""
        try:
            await work
        except DomainError as error:
            if not lacks_room(error):
                raise

    async def alerts(self) -> list[Alert]:
        """Say what still depends on an original, and which originals are gone."""
        with suppress(TimeoutError):  # A network drive may hang.
            await asyncio.wait_for(self._has_looked.wait(), 1)
        self._has_looked.set()
        alerts = list(self._gone_alerts)
        needed = sum(self._waiting.values())
        if self._waiting:
            text = f"pkn has yet to copy {count(len(self._waiting), 'large file')} with {size(needed)}"
            lacking = needed - await asyncio.to_thread(room_for_copies, self._store.files)
            if lacking > 0:
                advice = (
                    f"keep the originals, and free {size(lacking)} beyond the last {size(RESERVED_BYTES)}"
                )
                return [*alerts, AlertKind.ORIGINALS.fault(f"{text}, and the disk lacks room", advice)]
            alerts.append(AlertKind.ORIGINALS.note(text))
        elif self._incomplete_count:
            text = f"pkn has yet to copy what readers did not get of {count(self._incomplete_count, 'file')}"
            alerts.append(AlertKind.ORIGINALS.note(text))
        return alerts

    def _find_files(self, originals: Sequence[Original]) -> list[Original]:
        """Return the originals that may be intact, each with its present path and time. Blocking."""
        found: dict[int, Original] = {}
        for original in originals:
            for path in original.paths:
                with suppress(OSError):
                    stat = path.stat()
                    is_changed = (original.row, path, stat.st_mtime_ns) in self._changed_files
                    if stat.st_size == original.file.size and not is_changed:
                        file = original.file._replace(path=os.fsencode(path), mtime_ns=stat.st_mtime_ns)
                        found.setdefault(original.row, original._replace(file=file))
        return list(found.values())

    def _describe_gone(self, originals: Sequence[Original]) -> list[Alert]:
        """Name the originals of current versions, and those of earlier ones that a backup has. Blocking."""
        if not originals:
            return []
        backups = BackupFinder(self._env.home, self._backup_folder(), self._env.keys.author)
        names_by_backup = defaultdict[Path | None, list[str]](list)
        for original in originals:
            backup = backups.find(original.received, original.replaced_at)
            name = format_path(original.paths[0])
            if original.replaced_at is None:
                names_by_backup[backup].append(name)
            elif backup is not None:
                names_by_backup[backup].append(f"an earlier version of {name}")
        alerts = []
        for backup, names in names_by_backup.items():
            where = f"in the backup {backup}" if backup else "in no backup that pkn knows of"
            text = f"gone or changed before pkn made its copy, and {where}: "
            alerts.append(
                AlertKind.ORIGINAL_GONE.fault(text + summarise_names(sorted(names), _MAX_NAMED_FILES))
            )
        return alerts

    async def _copy(self, original: Original) -> None:
        files = self._store.files
        query = "SELECT position, cid FROM block WHERE own_file = ? ORDER BY position"
        try:
            await asyncio.to_thread(check_room_for_copy, files, original.uncopied_bytes)
            blocks = await self._store.read(lambda db: db.execute(query, (original.row,)).fetchall())
            for batch in batched(blocks, _BLOCKS_PER_COMMIT):
                with files.sparing([cid for _, cid in batch]):
                    copy = await asyncio.to_thread(self._copy_blocks, original, batch)
                    await self._store.write(partial(adopt_block_files, cids=list(copy.sizes)))
                self._waiting[original.row] -= sum(copy.sizes.values())
        except OriginalChanged as error:
            self._changed_files.add((original.row, error.path, original.file.mtime_ns))
        del self._waiting[original.row]

    def _copy_blocks(self, original: Original, blocks: Sequence[tuple[int, Cid]]) -> StagedCopy:
        file = original.file
        path = Path(os.fsdecode(file.path))
        pieces = decode_pieces(file.pieces)
        copy = StagedCopy(self._store.files, format_path(path), min(file.size, len(blocks) * BLOCK_BYTES))
        copy.write(
            read_own_file_chunk(path, file.size, file.mtime_ns, file.key, position, cid, pieces=pieces)
            for position, cid in blocks
        )
        copy.move_into_place()
        return copy

    async def _complete(self, version_id: Cid, source: Source | None) -> None:
        """Store what a version lacks of its file, if that is still the one that was published."""
        version = await self._store.read(partial(get_record, cid=version_id))
        payload = None if version is None else body_of(version.record).payload
        if version is not None and payload is not None and source is not None:
            if is_text(payload):
                if file := await asyncio.to_thread(_read_if_unchanged, source, version.received):
                    await self._keep_parts(version.record, file)
            elif parts := await asyncio.to_thread(removed_parts_in_file, source.path, payload):
                # A later version with another title has the same content.
                for stored in await self._store.read(partial(stored_versions, item=source.item)):
                    if body_of(stored.record).payload == payload:
                        await self._keep_parts(stored.record, parts)
        await self._store.write(LACKS_REMOVED_PARTS.of(version_id).remove)
        self._incomplete_count -= 1


def _list_incomplete(db: sqlite3.Connection) -> dict[Cid, Source | None]:
    """List the versions that lack something of their files, each with the file that it was published from."""
    versions = [Cid(bytes.fromhex(key)) for key in LACKS_REMOVED_PARTS.members(db)]
    return {version: source_of_version(db, version) for version in versions}


def _without_missing_files(sources: Mapping[Cid, Source | None]) -> dict[Cid, Source | None]:
    return {
        version: source
        for version, source in sources.items()
        if source is None or os.access(source.path, os.R_OK)
    }


def _read_if_unchanged(source: Source, published_at: int) -> ConvertedFile | None:
    """Read the file of a converted text, unless it has changed since. Blocking."""
    try:
        file = read_original(source.path)
        stat = source.path.stat()
    except CaptureError, OSError:
        return None
    # Only a mail has a digest of its own bytes. Other files have that of their pages.
    digests = (digest_of_content(file.data), digest_of_stat(stat.st_size, stat.st_mtime_ns))
    is_untouched = max(stat.st_mtime, stat.st_ctime) * 1000 <= published_at
    return file if is_untouched or source.file.content in digests else None
