"""Matching of a moved folder's files by their relative paths, as when a vault is copied to a new disk.

An unchanged file finds its item by its content. The other files of its folder follow it. All functions block.
"""

import os
import sqlite3
from collections import Counter
from collections.abc import Container, Iterator, Sequence
from dataclasses import replace
from functools import cache, partial
from pathlib import Path
from typing import NamedTuple

from pkn_system import presence
from pknd.importing.file_scanner import RETRACTED
from pknd.importing.scan import ImportScan, ScannedFile
from pknd.social.trust.audiences import widens_audience
from pknd.social.trust.own_circles import PRIVATE
from pknd.storage.store.sources.imports import import_roots
from pknd.storage.store.sources.source_files import (
    audience_of_source,
    has_sources,
    has_sources_below,
    source_at,
    source_paths_below,
    was_retracted,
)


class FolderMove(NamedTuple):
    """A folder's former and present path."""

    old: Path
    new: Path

    def former_path(self, path: Path) -> Path:
        return self.old / path.relative_to(self.new)


def match_moved_folders(
    db: sqlite3.Connection, scan: ImportScan, *, skips_retracted: bool
) -> tuple[dict[Path, Path], dict[Path, Path]]:
    """Find where the changed and new files of moved folders lay. Call this after all files are read.

    Return the former paths of the files that had items there. Also return those of the other files, and of
    the moved folders around them.
    """
    if not has_sources(db):
        return {}, {}
    files_on_disk = [
        scanned for scanned in scan.files.values() if scan.is_on_disk(scanned) and not scanned.export_match
    ]
    new_files = [scanned for scanned in files_on_disk if not (scanned.source or scanned.stored_source)]
    moves = _find_folder_moves(db, scan, files_on_disk) if new_files else {}
    renamed: dict[Path, Path] = {}
    former_paths: dict[Path, Path] = {}
    for scanned in new_files if moves else ():
        path = scanned.file.path
        move, is_certain = next((moves[folder] for folder in path.parents if folder in moves), (None, False))
        if move is None or not presence.is_surely_gone(old_path := move.former_path(path)):
            continue
        if (source := source_at(db, old_path)) is None:
            former_paths.update(_list_former_paths(move, path))
            if skips_retracted and was_retracted(db, replace(scanned.file, path=old_path)):
                scan.add_limits([(scanned.number, RETRACTED)])
            continue
        usual_audience = scan.usual_audience(path)
        audience = audience_of_source(db, source) or PRIVATE
        # Names alone must not bring a text to more readers than a new file gets.
        if is_certain or audience == PRIVATE or not widens_audience(usual_audience, audience, scan.people):
            renamed[path] = old_path
    return renamed, former_paths


def _find_folder_moves(
    db: sqlite3.Connection, scan: ImportScan, files: Sequence[ScannedFile]
) -> dict[Path, tuple[FolderMove, bool]]:
    """Find the folders that have most of another folder's published files, by their new paths.

    Each comes with a flag that says whether most of these files are unchanged, so that the move is certain.
    """
    unchanged_counts: Counter[FolderMove] = Counter()
    for scanned in files:
        if scanned.source is not None and scanned.source.path != scanned.file.path:
            unchanged_counts.update(_possible_moves(scanned.source.path, scanned.file.path, scan.named_paths))
    candidates = [move for move, _ in unchanged_counts.most_common()] + _find_namesakes(db, scan)
    if not candidates:
        return {}
    paths = {scanned.file.path for scanned in files}
    file_counts = Counter(folder for path in paths for folder in path.parents)
    published_paths = cache(partial(source_paths_below, db))
    moves: dict[Path, tuple[FolderMove, bool]] = {}
    for move in candidates:
        old_paths = published_paths(move.old)
        if move.new in moves or 2 * file_counts[move.new] <= len(old_paths):
            continue
        moved_count = sum(
            move.new / old_path.relative_to(move.old) in paths and presence.is_surely_gone(old_path)
            for old_path in map(Path, map(os.fsdecode, old_paths))
        )
        if 2 * moved_count > len(old_paths):
            moves[move.new] = move, 2 * unchanged_counts[move] >= moved_count
    return moves


def _possible_moves(old_path: Path, path: Path, roots: Container[Path]) -> Iterator[FolderMove]:
    """Yield the moves of folders that would have brought a file from `old_path` to `path`."""
    while old_path.name == path.name and path.name and path not in roots:
        old_path = old_path.parent
        path = path.parent
        yield FolderMove(old_path, path)


def _find_namesakes(db: sqlite3.Connection, scan: ImportScan) -> list[FolderMove]:
    """Pair each folder that is imported for the first time with the earlier imported folders of its name."""
    new_roots = {root.name: root for root in scan.named_paths if not has_sources_below(db, root)}
    old_roots = import_roots(db) if new_roots else ()
    return [FolderMove(old, new_roots[old.name]) for old in old_roots if old.name in new_roots]


def _list_former_paths(move: FolderMove, file: Path) -> Iterator[tuple[Path, Path]]:
    for path in (file, *file.parents):
        if path == move.new or not presence.is_surely_gone(old_path := move.former_path(path)):
            return
        yield path, old_path
