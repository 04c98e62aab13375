"""Detection of texts that moved between files, as when files are swapped, archived or renumbered.

An item follows its text to the new file.
"""

from __future__ import annotations

import os
import sqlite3
from collections.abc import Container, Iterable, Mapping, Sequence
from contextlib import suppress
from pathlib import Path

from pkn_system import system
from pknd.base.errors import DomainError
from pknd.formats.capture.files.folder import FoundFile
from pknd.formats.capture.files.reading import capture_file
from pknd.importing.file_hashes import read_file_head
from pknd.importing.kept_back.kept_back_rows import folders_to_remember, single_files_to_remember
from pknd.items.contents.fingerprints import phrases
from pknd.items.sources.carry_over import parse_stored_text
from pknd.items.sources.files import is_distinctive, snapshot_file
from pknd.storage.store.contents.files import BlockFiles
from pknd.storage.store.records.lookup import get_record, time_of
from pknd.storage.store.sources.source_files import Source, source_at, sources_with_content

_MIN_KEPT_PHRASE_FRACTION = 0.5
"""The fraction of its published phrases that a file must keep to count as edited rather than replaced.

If another file has an edited file's old text, that other file is only a backup.
"""
_MAX_DUPLICATES = 20
"""The most published files that may have the same content, for that content to identify a moved text.

Content that is more common is probably a blank form.
"""
_MAX_COMPARED_IGNORED_FILES = 200
"""The most ignored files to read in the search for one moved text. Those that changed last come first."""


def find_moves(db: sqlite3.Connection, files: BlockFiles, contents: Mapping[Path, bytes]) -> dict[Path, Path]:
    """Find the texts that moved between files, and map each new path to the old path. Blocking.

    This covers only the moves where another file has the old path now, or had the new path before. Plain
    renamings are left to `find_source`.

    `contents` has the content digests of the new and changed files.
    """
    stored_sources = {path: source_at(db, path) for path in contents}
    changed = {
        path: content
        for path, content in contents.items()
        if (source := stored_sources[path]) is None or source.file.content != content
    }
    if not any(stored_sources[path] for path in changed):
        return {}
    pairs = [
        (path, source)
        for path, content in changed.items()
        for source in _find_duplicates(db, content)
        if source.path in changed or (stored_sources[path] is not None and not os.path.lexists(source.path))
    ]
    # Of several copies, the file itself comes first, and then one with the same name.
    pairs.sort(key=lambda pair: (not _was_renamed(db, *pair), pair[0].name != pair[1].path.name))
    target_paths = {path for path, _ in pairs}
    moves: dict[Path, Path] = {}
    claimed_paths: set[Path] = set()
    for path, source in pairs:
        if path in moves or source.path in claimed_paths:
            continue
        if source.path in target_paths or _was_renamed(db, path, source) or not _is_edited(db, files, source):
            moves[path] = source.path
            claimed_paths.add(source.path)
    return moves


def find_moves_into_ignored(
    db: sqlite3.Connection,
    files: BlockFiles,
    changed: Iterable[Source],
    left_out: Sequence[FoundFile],
    vacated: Container[Path],
) -> dict[Path, Path]:
    """Find the texts that moved to an ignored path, and whose old path another text has taken. Blocking.

    Map each new path to the old path. `changed` has the last publications of the changed files. For a path in
    `vacated`, any ignored file with the old text counts. For other paths, a backup must be ruled out.
    """
    if not any(found.remember_as for found in left_out):
        return {}
    replaced = [source for source in changed if not _is_edited(db, files, source)]
    ignored_files = _list_ignored_files(left_out) if replaced else []
    moves: dict[Path, Path] = {}
    for source in replaced:
        published_at_ns = (time_of(db, source.record) or 0) * 1_000_000
        paths = (
            path
            for changed_at_ns, path in ignored_files[:_MAX_COMPARED_IGNORED_FILES]
            if path.suffix == source.path.suffix and path not in moves
            # A renaming changes a file's ctime.
            if source.path in vacated or (changed_at_ns > published_at_ns and _was_renamed(db, path, source))
        )
        for path in paths:
            if source_at(db, path) is None and _has_published_content(db, files, source, path):
                moves[path] = source.path
                break
    return moves


def published_text(db: sqlite3.Connection, files: BlockFiles, source: Source) -> str:
    """Return the text that was last published from a file. It is empty if the store has no such text."""
    version = get_record(db, source.record)
    parsed = None if version is None else parse_stored_text(db, files, version.record)
    return "" if parsed is None else (parsed.text or "").strip()


def _list_ignored_files(left_out: Sequence[FoundFile]) -> list[tuple[int, Path]]:
    """List the ignored files that can be read, each with its ctime, the latest first."""
    found = []
    for entry in (*single_files_to_remember(left_out), *folders_to_remember(left_out)):
        if entry.read_content:
            with suppress(OSError):
                found.append((os.lstat(entry.path).st_ctime_ns, Path(entry.path)))
    return sorted(found, reverse=True)


def _has_published_content(db: sqlite3.Connection, files: BlockFiles, source: Source, path: Path) -> bool:
    if text := published_text(db, files, source):
        return _has_most_of(text, path)
    try:
        return (
            bool(source.file.content)
            and snapshot_file(path, capture_file(path)).content == source.file.content
        )
    except (DomainError, OSError):
        return False


def _find_duplicates(db: sqlite3.Connection, content: bytes) -> list[Source]:
    duplicates = sources_with_content(db, content) if content else []
    return duplicates if len(duplicates) <= (_MAX_DUPLICATES if is_distinctive(content) else 1) else []


def _was_renamed(db: sqlite3.Connection, path: Path, source: Source) -> bool:
    """Tell whether the file at `path` is the file of `source` under a new name, rather than a copy of it.

    A renamed file was created before the file that now has its old path, and before its version was
    published.
    """
    try:
        birth, successor_birth = (system.birth_time(name, os.lstat(name)) for name in (path, source.path))
    except OSError:
        return False
    if birth is None or successor_birth is None:
        return False
    return birth < successor_birth and birth // 1_000_000 <= (time_of(db, source.record) or 0)


def _is_edited(db: sqlite3.Connection, files: BlockFiles, source: Source) -> bool:
    """Tell whether a published file was merely edited: it still has most of its published text."""
    old_text = published_text(db, files, source)
    return bool(old_text) and _has_most_of(old_text, source.path)


def _has_most_of(old_text: str, path: Path) -> bool:
    text = read_file_head(path).decode("utf-8", "replace")
    old_phrases = set(phrases(old_text))
    if not old_phrases:
        return old_text in text
    return len(old_phrases.intersection(phrases(text))) >= _MIN_KEPT_PHRASE_FRACTION * len(old_phrases)
