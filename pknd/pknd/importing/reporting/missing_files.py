"""Imported files that are missing now: their items stay until their author retracts them."""

from __future__ import annotations

import os
import sqlite3
from collections.abc import Iterable, Sequence
from collections.abc import Set as AbstractSet
from functools import partial
from pathlib import Path

from pkn_protocol.control.work import FileNote, GoneFile
from pkn_protocol.records.ids import cid_text
from pknd.formats.capture.files.reading import format_path
from pknd.storage.environment import Environment
from pknd.storage.store.records.items.states import state_of
from pknd.storage.store.records.lookup import time_of
from pknd.storage.store.sources.source_files import Source, paths_of, source_paths_below, sources_below


def find_missing_files(
    env: Environment, roots: Iterable[Path], present: Iterable[Path], renamed: AbstractSet[Path]
) -> tuple[list[GoneFile], list[FileNote]]:
    """Return the items whose files below `roots` are missing, and notices about empty roots. Blocking.

    `present` has the files that exist. `renamed` has the old paths of the files that were recognised under a
    new name.

    A root that is no longer a folder is skipped. A root without any files only gets a notice, since its drive
    may be unmounted.
    """
    missing_sources: list[Source] = []
    notes: list[FileNote] = []
    present_paths = set(map(os.fsencode, present))
    for root in dict.fromkeys(roots):
        if not root.is_dir():
            continue
        # Mostly none is missing, and then it is enough to compare the paths.
        published_paths = env.store.read_blocking(partial(source_paths_below, folder=root))
        if published_paths <= present_paths:
            continue
        sources = env.store.read_blocking(partial(sources_below, folder=root))
        missing = [
            source
            for source in sources
            if os.fsencode(source.path) not in present_paths and source.path not in renamed
        ]
        missing = [source for source in missing if _is_missing(source.path)]
        if missing and not any(Path(os.fsdecode(path)).is_relative_to(root) for path in present_paths):
            notes.append(FileNote(format_path(root), _EMPTY_FOLDER_NOTICE.format(len(missing))))
        else:
            missing_sources += missing
    return (
        env.store.read_blocking(lambda db: _items_without_files(db, missing_sources))
        if missing_sources
        else []
    ), notes


_EMPTY_FOLDER_NOTICE = (
    "no files are there, and {} were published from it before; they stay in pkn, because the volume of the"
    " files may be away"
)


def _is_missing(path: Path) -> bool:
    """Tell whether a file is certainly missing. A file in an unreadable folder does not count as missing."""
    try:
        os.lstat(path)
    except (FileNotFoundError, NotADirectoryError):
        return True
    except OSError:
        return False
    return False


def _items_without_files(db: sqlite3.Connection, missing_sources: Sequence[Source]) -> list[GoneFile]:
    """List the items whose files are all missing, except for items in the trash.

    An item with several files is listed once, under the file that it was last published from.
    """
    paths_by_item = paths_of(db, {source.item for source in missing_sources})
    latest: dict[bytes, tuple[int, Source]] = {}
    for source in missing_sources:
        written_at = time_of(db, source.record)
        if written_at is None or not all(_is_missing(path) for path in paths_by_item[source.item]):
            continue
        if source.item not in latest or latest[source.item][0] < written_at:
            latest[source.item] = written_at, source
    ordered = sorted((source for _, source in latest.values()), key=lambda source: os.fsencode(source.path))
    states = ((source, state_of(db, source.item)) for source in ordered)
    return [
        GoneFile(format_path(source.path), cid_text(source.item), in_circle=state.circle is not None)
        for source, state in states
        if not state.is_trashed
    ]
