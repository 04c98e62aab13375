"""Bring the sources up to date: the rows that link imported files to items.

Their folders get one spelling, and each gets its content's digest. Pictures and videos that were shared with
their location are marked as changed.
"""

import os
import sqlite3
from dataclasses import replace
from functools import partial
from itertools import count
from pathlib import Path

from pkn_protocol.records.model import Item
from pkn_system import system
from pknd.cleanups.upgrade import BATCH_SIZE, Upgrade
from pknd.formats.capture.files.regular_files import open_regular
from pknd.formats.capture.traces.changes import reader_of
from pknd.formats.capture.traces.removal import has_camera_metadata
from pknd.items.sources.files import LOCATION_LEAK_DIGEST, digest_of_content, digest_of_stat
from pknd.social.trust.own_circles import PRIVATE
from pknd.storage.store.contents.files import BlockFiles
from pknd.storage.store.contents.originals import OriginalChanged
from pknd.storage.store.contents.reading import read_payload
from pknd.storage.store.records.lookup import get_record
from pknd.storage.store.settings import CONVERTS_SINCE, SOURCES_MIGRATED
from pknd.storage.store.sources.canonical_paths import canonical_path
from pknd.storage.store.sources.source_files import (
    Source,
    SourceFile,
    move_source,
    source_at,
    sources_without_content_hash,
    update_source_details,
)


async def run(upgrade: Upgrade) -> None:
    env = upgrade.env
    keep_metadata = upgrade.publisher.keep_metadata
    store = env.store
    if await store.read(CONVERTS_SINCE.get) is None:
        await store.write(partial(CONVERTS_SINCE.put, value=env.now()))
    if await store.read(SOURCES_MIGRATED.get) is not None:
        return
    await store.write(_canonicalise_paths)
    for done_count in count(step=BATCH_SIZE):
        await upgrade.report(f"reading imported files, {done_count:,} done")
        source_files = await store.read(
            partial(_compute_next_content_digests, files=store.files, keep_metadata=keep_metadata)
        )
        if not source_files:
            break
        await store.write(partial(update_source_details, files=source_files))


def _canonicalise_paths(db: sqlite3.Connection) -> None:
    canonical_folders: dict[Path, Path] = {}
    for (encoded_path,) in db.execute("SELECT path FROM source").fetchall():
        path = Path(os.fsdecode(encoded_path))
        folder = canonical_folders.get(path.parent)
        if folder is None:
            folder = canonical_folders[path.parent] = canonical_path(path.parent)
        if folder != path.parent and source_at(db, folder / path.name) is None:
            move_source(db, path, folder / path.name)


def _compute_next_content_digests(
    db: sqlite3.Connection, files: BlockFiles, *, keep_metadata: bool
) -> list[SourceFile]:
    """Return the next batch of files that lack a content digest, with the digest filled in.

    The digest is that of the content that was published from the file.
    """
    return [
        _describe_source(db, files, source, keep_metadata=keep_metadata)
        for source in sources_without_content_hash(db, limit=BATCH_SIZE)
    ]


def _describe_source(
    db: sqlite3.Connection, files: BlockFiles, source: Source, *, keep_metadata: bool
) -> SourceFile:
    version = get_record(db, source.record)
    item = None if version is None else version.record.body
    if version is None or not isinstance(item, Item) or item.payload is None:
        return replace(source.file, content=b"")
    is_picture_or_video = item.payload.type.startswith(("image/", "video/"))
    may_reveal_location = is_picture_or_video and version.record.audience != PRIVATE and not keep_metadata
    own_file_row = db.execute(
        "SELECT size, mtime_ns FROM own_file WHERE path = ? ORDER BY rowid DESC LIMIT 1",
        (os.fsencode(source.path),),
    ).fetchone()
    if own_file_row is not None:
        content = digest_of_stat(*own_file_row)
        has_location = may_reveal_location and _has_camera_metadata(source.path)
    else:
        try:
            data = read_payload(db, files, item.payload)
        except LookupError, ValueError, OriginalChanged:
            return replace(source.file, content=b"")
        content = digest_of_content(data)
        has_location = may_reveal_location and has_camera_metadata(reader_of(data), len(data))
    return replace(
        source.file, content=content, digest=LOCATION_LEAK_DIGEST if has_location else source.digest
    )


def _has_camera_metadata(path: Path) -> bool:
    try:
        with open_regular(path) as file:
            descriptor = file.fileno()
            size = os.fstat(descriptor).st_size
            return has_camera_metadata(lambda offset, count: system.read_at(descriptor, count, offset), size)
    except OSError:
        return False
