"""Detection of texts that have moved from one file of a followed folder to another.

Moves are detected at each scan, while the files still wait to be published.
"""

from __future__ import annotations

import sqlite3
from collections.abc import Iterable, Mapping
from pathlib import Path

from pknd.base.errors import DomainError
from pknd.formats.capture.files.reading import capture_file
from pknd.importing.matching.moved_texts import find_moves
from pknd.items.sources.files import snapshot_file
from pknd.storage.store.contents.files import BlockFiles
from pknd.storage.store.sources.source_files import source_at


class MoveTracker:
    """Tracker of texts that have moved from or to a path that is in use, as when two files swap names."""

    def __init__(self, files: BlockFiles) -> None:
        self.old_paths: dict[Path, Path] = {}
        """Maps the new path of each moved text to its old path.

        It has only the moves where another file has the old path now, or had the new path before.
        """
        self._block_files = files
        self._renamed_paths: dict[Path, Path] = {}
        self._digests: dict[str, tuple[bytes, bytes]] = {}
        """For each changed file, by path: the hash of its state, and the digest of its content."""

    def update(
        self, db: sqlite3.Connection, stamps: Mapping[str, bytes], renamed: Mapping[Path, Path]
    ) -> None:
        """Detect the moves that a scan shows. Blocking.

        `stamps` has a state hash for each changed file of the scan. `renamed` has the plain renamings, which
        leave no file at the old path.
        """
        previous_moves = {**self._renamed_paths, **self.old_paths}
        self._renamed_paths = dict(renamed)
        if not any(source_at(db, Path(path)) for path in stamps):
            self.old_paths = {}
            self._digests = {}
            return
        self._digests = {path: self._stamp_and_digest(path, stamp) for path, stamp in stamps.items()}
        digests = {Path(path): content for path, (_, content) in self._digests.items()}
        self.old_paths = find_moves(db, self._block_files, digests)
        used_old_paths = set(self.old_paths.values())
        # A moved file that is edited before it has settled is still the same.
        for path, old_path in previous_moves.items():
            if (
                path in self.old_paths
                or old_path in used_old_paths
                or path not in digests
                or old_path not in digests
            ):
                continue
            source = source_at(db, old_path)
            if (
                source is not None
                and source.file.content != digests[old_path]
                and source_at(db, path) is None
            ):
                self.old_paths[path] = old_path
                used_old_paths.add(old_path)

    def find_dependent_files(self, delayed: Iterable[str]) -> set[str]:
        """Find the files that must wait for the `delayed` ones, because items move between them."""
        move_partners_by_path: dict[str, list[str]] = {}
        for path, old_path in self.old_paths.items():
            move_partners_by_path.setdefault(str(path), []).append(str(old_path))
            move_partners_by_path.setdefault(str(old_path), []).append(str(path))
        dependent_paths: set[str] = set()
        stack = list(delayed) if move_partners_by_path else []
        while stack:
            newly_found_paths = set(move_partners_by_path.get(stack.pop(), ())) - dependent_paths
            dependent_paths |= newly_found_paths
            stack += newly_found_paths
        return dependent_paths

    def _stamp_and_digest(self, path: str, stamp: bytes) -> tuple[bytes, bytes]:
        if (cached_pair := self._digests.get(path)) is not None and cached_pair[0] == stamp:
            return cached_pair
        try:
            return stamp, snapshot_file(Path(path), capture_file(Path(path))).content or b""
        except (DomainError, OSError):
            # The import reports it.
            return stamp, b""
