"""Export as a bundle (SPEC, Bundles).

A bundle is a file of signed records and content blocks, for machines that never connect to each other.
"""

import asyncio
import sqlite3
from collections.abc import AsyncGenerator, Collection, Iterator, Sequence
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import IO

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.exporting import BundleRequest, BundleWritten, ExportRequest
from pkn_protocol.control.work import FileNote, Progress
from pkn_protocol.records.car import header_bytes, is_archive, section_bytes
from pkn_protocol.records.ids import AuthorId, Cid
from pkn_protocol.records.model import Item, Payload
from pkn_protocol.records.payload import BadManifest
from pkn_protocol.records.walk import PayloadWalk
from pkn_protocol.text.ancestry import versions_in_plan
from pknd.base.disk import (
    FileReplacement,
    set_aside,
)
from pknd.base.errors import DomainError
from pknd.exporting.contents import ContentFetcher
from pknd.exporting.last_copies import is_last_copy_bundle
from pknd.exporting.layout import ExportedItem, describe_item, select_rows
from pknd.formats.capture.files.reading import format_path
from pknd.formats.capture.files.regular_files import open_regular
from pknd.items.contents.reader import ContentReader
from pknd.items.versions.item_text import load_versions
from pknd.social.people.service import People
from pknd.social.trust.own_circles import PUBLIC, TRUSTED
from pknd.storage.environment import Environment
from pknd.storage.store.contents.blocks import get_block
from pknd.storage.store.contents.originals import OriginalChanged
from pknd.storage.store.records.items.states import state_of
from pknd.storage.store.records.lookup import (
    get_by_rowid,
    get_record,
    outgoing_records_of,
    standing_records_of,
)
from pknd.storage.store.records.sync.past import past_among
from pknd.storage.store.social.circles import epochs_of, latest_grants
from pknd.storage.store.social.people import device_record_id

BATCH_SIZE = 100
_FORMAT_DETECTION_BYTES = 64


class BundleExport:
    """Export of the selected items into one bundle file."""

    def __init__(self, env: Environment, people: People, contents: ContentReader) -> None:
        self._env = env
        self._people = people
        self._contents = contents

    async def run(self, request: BundleRequest) -> AsyncGenerator[Progress | BundleWritten]:
        """Write the bundle file, completely or not at all. Yield progress, and then the summary.

        Raises:
            DomainError: the file cannot be written, or a filter names something that does not exist.
        """
        path = Path(request.path)
        await asyncio.to_thread(_check_replaceable, path)
        scopes = await self._find_scopes(request.to)
        rows = await self._env.store.read(partial(self._select_rows, request=request, scopes=scopes))
        temp_path = path.with_name(f".{path.name[:50]}.{self._env.random_bytes(4).hex()}.part")
        fetcher = ContentFetcher(self._env, self._contents, timeout_s=request.timeout_ms / 1000)
        try:
            with await asyncio.to_thread(FileReplacement, path, part=temp_path) as file_replacement:
                bundle = _BundleWriter(
                    self._env, file_replacement.file, scopes, request.since or 0, fetcher.missing
                )
                await asyncio.to_thread(bundle.write_header)
                for start in range(0, len(rows), BATCH_SIZE):
                    batch = rows[start : start + BATCH_SIZE]
                    needed_versions = await self._env.store.read(
                        partial(_find_needed_versions, rows=batch, scopes=scopes)
                    )
                    async for progress in fetcher.fetch(needed_versions):
                        yield progress
                    await asyncio.to_thread(
                        bundle.add_items, batch, [version.row for version in needed_versions]
                    )
                    yield Progress(start + len(batch), len(rows), "items")
                backup_path = None
                if await self._env.store.read(partial(is_last_copy_bundle, path=path, now=self._env.now())):
                    backup_path = format_path(await asyncio.to_thread(set_aside, path))
                size = file_replacement.file.tell()
                await asyncio.to_thread(file_replacement.commit)
        except OSError as error:
            raise _cannot_write_error(path, error) from error
        yield BundleWritten(
            request.path, len(rows), bundle.record_count, size, tuple(fetcher.missing.values()), backup_path
        )

    async def _find_scopes(self, audience: str | None) -> list[bytes]:
        """List the tags of the keys whose sealed records belong in a bundle for `audience`."""
        if audience in (None, PUBLIC):
            return []
        if audience != TRUSTED:
            raise DomainError(
                ErrorCode.BAD_REQUEST, f'a bundle cannot be for "{audience}"', "use trusted or public"
            )
        # A device may be known only from a bundle, and have no key yet.
        await self._people.grant_current_key(TRUSTED)
        epochs = await self._env.store.read(lambda db: epochs_of(db, self._env.keys.author, TRUSTED))
        return [epoch.key.tag for epoch in epochs]

    def _select_rows(
        self, db: sqlite3.Connection, request: BundleRequest, scopes: Collection[bytes]
    ) -> list[int]:
        """List the rows of the items that go into the bundle, oldest first."""
        export_request = ExportRequest(
            request.path, request.everybody, request.author, request.tags, request.kind
        )
        rows = []
        for row in select_rows(db, export_request, self._people.view, now=self._env.now()):
            if (row.scope and row.scope not in scopes) or past_among(db, [row.id]):
                continue
            if request.since is None or outgoing_records_of(db, row.item, scopes=scopes, since=request.since):
                rows.append(row.rowid)
        return rows[::-1]


class _BundleWriter:
    """Writer of a bundle's records and blocks to an open file. All methods block."""

    def __init__(
        self,
        env: Environment,
        file: IO[bytes],
        scopes: Collection[bytes],
        since: int,
        missing: dict[int, FileNote],
    ) -> None:
        self._env = env
        self._file = file
        self._scopes = scopes
        self._earliest_version_time = since
        self._missing_content_notes = missing
        self._authors: set[AuthorId] = set()
        self.record_count = 0

    def write_header(self) -> None:
        """Write the bundle's header, and the user's records that every receiver needs.

        The header names this device's record as the bundle's root. The user's standing records (devices,
        profiles, vouches and retractions) come next.

        Last come the user's grants of the bundle's keys, and the user's retractions that are sealed with
        those keys.
        """
        self._env.store.read_blocking(self._write_header)

    def _write_header(self, db: sqlite3.Connection) -> None:
        device = device_record_id(db, self._env.keys.device)
        if device is None or get_record(db, device) is None:
            raise LookupError("the device's own record is not in the store")
        self._file.write(header_bytes([device]))
        self._write_author_records(db, self._env.keys.author)
        for scope in self._scopes:
            for grant in latest_grants(db, self._env.keys.author, scope):
                self._write_record(grant.id, grant.block)
        # Public retractions are standing records. A restore must come along with the trashing that it undoes.
        deletions = db.execute(
            "SELECT outside.id, outside.block, outside.scope FROM record AS opened JOIN record AS outside"
            " ON outside.inner = opened.rowid WHERE opened.kind IN ('retraction', 'place')"
            " AND opened.author = ?1 AND (opened.kind = 'retraction' OR opened.sets_trash)"
            " AND NOT opened.past"
            " UNION ALL SELECT id, block, scope FROM record"
            " WHERE kind = 'place' AND author = ?1 AND +wire AND sets_trash AND NOT past",
            (self._env.keys.author,),
        )
        for cid, block, scope in deletions:
            if not scope or scope in self._scopes:
                self._write_record(cid, block)

    def add_items(self, rows: Sequence[int], content_rows: Sequence[int]) -> None:
        """Write the records about the items in `rows`, then the contents of the `content_rows`."""
        self._env.store.read_blocking(partial(self._add_records, rows=rows))
        for row in content_rows:
            if row not in self._missing_content_notes:
                self._env.store.read_blocking(partial(self._add_content, row=row))

    def _write_author_records(self, db: sqlite3.Connection, author: AuthorId) -> None:
        """Write an author's devices, profiles, vouches and retractions, unless they are written already.

        These records must come before any other record by the author.
        """
        if author not in self._authors:
            self._authors.add(author)
            for record in standing_records_of(db, author):
                self._write_record(record.id, record.block)

    def _add_records(self, db: sqlite3.Connection, rows: Sequence[int]) -> None:
        for row in rows:
            version = get_by_rowid(db, row)
            if version is None:
                continue
            for record in outgoing_records_of(
                db, version.record.item_id, scopes=self._scopes, since=self._earliest_version_time
            ):
                self._write_author_records(db, record.author)
                self._write_record(record.id, record.block)

    def _write_record(self, cid: Cid, block: bytes) -> None:
        self._file.write(section_bytes(cid, block))
        self.record_count += 1

    def _add_content(self, db: sqlite3.Connection, row: int) -> None:
        version = get_by_rowid(db, row)
        if version is None or not isinstance(item := version.record.body, Item) or item.payload is None:
            return
        if version.record.time < self._earliest_version_time:
            return
        try:
            for cid, block in self._read_blocks(db, item.payload):
                self._file.write(section_bytes(cid, block))
        except (LookupError, BadManifest, OriginalChanged) as error:
            self._missing_content_notes[row] = FileNote(item.title, str(error))

    def _read_blocks(self, db: sqlite3.Connection, payload: Payload) -> Iterator[tuple[Cid, bytes]]:
        """Yield the blocks of a content as they are stored. Sealed blocks stay sealed."""
        payload_walk = PayloadWalk(payload)
        while (next_block := payload_walk.wanted) is not None:
            block = get_block(db, self._env.store.files, next_block.cid)
            if block is None:
                raise LookupError("a part of its content is missing")
            payload_walk.receive(block)
            yield next_block.cid, block


def _check_replaceable(path: Path) -> None:
    """Refuse to replace a file that is not a bundle.

    Raises:
        DomainError: the path has another kind of file, or a folder.
    """
    try:
        with open_regular(path) as file:
            head = file.read(_FORMAT_DETECTION_BYTES)
    except FileNotFoundError:
        return
    except OSError as error:
        raise _cannot_write_error(path, error) from error
    if head and not is_archive(head):
        raise DomainError(
            ErrorCode.CONFLICT, f"{path.name} is another file, and no bundle", "choose another name"
        )


def _find_needed_versions(
    db: sqlite3.Connection, rows: Sequence[int], scopes: Collection[bytes]
) -> list[ExportedItem]:
    """List the versions whose contents a receiver needs in order to see the same text as the user.

    These are each item's current versions, and the earlier versions that are needed to merge them,
    unless those are past.
    """
    states = [
        state_of(db, version.record.item_id) for row in rows if (version := get_by_rowid(db, row)) is not None
    ]
    needed_ids = dict.fromkeys(
        cid for state in states for cid in (*state.heads, *versions_in_plan(state.text_merge.plan))
    )
    past_ids = past_among(db, list(needed_ids))
    versions = load_versions(db, [cid for cid in needed_ids if cid not in past_ids])
    versions_in_scope = (version for version in versions if not version.scope or version.scope in scopes)
    return [replace(describe_item(db, version), is_single_version=True) for version in versions_in_scope]


def _cannot_write_error(path: Path, error: OSError) -> DomainError:
    return DomainError(
        ErrorCode.CONFLICT, f"{format_path(path)} cannot be written: {error.strerror}", "choose another place"
    )
