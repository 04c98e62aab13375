"""Matching of each file to the item that it was published as before."""

from __future__ import annotations

import sqlite3
from collections.abc import Callable, Container, Iterable, Mapping, Sequence
from dataclasses import replace
from pathlib import Path

from pknd.formats.capture.files.folder import FoundFile
from pknd.importing.matching.known_entries import KnownBookmarks
from pknd.importing.matching.moved_texts import find_moves, find_moves_into_ignored
from pknd.importing.round_trip.own_exports import ReadFile
from pknd.importing.round_trip.returning_files import ExportMatch
from pknd.importing.scan import ImportScan
from pknd.items.publishing.uploads import is_uploaded
from pknd.items.sources.existing_items import ExistingItemMatcher
from pknd.items.sources.files import digest_of_file, find_moved_source, find_source
from pknd.social.trust.view import PeopleView
from pknd.storage.store.contents.files import BlockFiles
from pknd.storage.store.sources.source_files import (
    Source,
    SourceFile,
    source_at,
)


class SourceMatcher:
    """Finder of the earlier items of one import's files. All methods block."""

    def __init__(
        self, db: sqlite3.Connection, scan: ImportScan, people: PeopleView, renamed: Mapping[Path, Path]
    ) -> None:
        self.renamed = dict(renamed)
        """The earlier path of each renamed file, by its new path."""
        self.moves: dict[Path, Path] = {}
        """Maps the new path of each moved text to its old path, as when two files swap names.

        It has only the moves where another file has the old path now, or had the new path before.
        """
        self.moved_to_ignored: list[tuple[Source, Path]] = []
        """Published files that have moved to an ignored path, while another file has their old path."""
        self.matched_paths: set[Path] = set()
        """The stored paths of the items that have found their file."""
        self._scan = scan
        self._people = people
        self._own_items = ExistingItemMatcher(db, people.me)
        self._bookmarks = KnownBookmarks(people.me) if scan.converted.exports else None
        self._old_paths_of_moved_texts: set[Path] = set()
        """The old paths of the texts that have moved to other files, and have taken their items along."""

    @property
    def discovered_sources(self) -> list[Source]:
        """The matches with items that this computer had not linked to a file. An import stores them."""
        return self._own_items.matched_sources

    def match(
        self, db: sqlite3.Connection, files: BlockFiles, read: ReadFile, *, has_any_source: bool
    ) -> tuple[Source | None, ExportMatch | None]:
        """Find a file's earlier item. For a file of a team's export, also return how it returns to its page.

        The first of these ways wins: the stored path, also after a move; an item that another of the user's
        computers made from the same file; a bookmark with the same address.
        """
        if read.path in self._scan.team_files.by_path:
            # It is never a moved file, since its original stays with the old team.
            reimported = self._scan.team_files.reimported.get(read.path)
            export_match = None
            if reimported is not None:
                export_match = reimported.match_page(
                    db, files, read.file, read.parsed, read.stored_source, self._people
                )
            source = export_match.source if export_match else read.stored_source
            if export_match and export_match.merged_versions:
                # The file is an edit even if it now equals one of these versions.
                return source, export_match
            return self._update_source(db, read, source), export_match
        source = self._match_by_path(db, read) if has_any_source else None
        return source or self._match_own_item(db, read) or self._match_bookmark(db, read), None

    def _match_by_path(self, db: sqlite3.Connection, read: ReadFile) -> Source | None:
        # An upload is never a moved file, since an equal file may be an item for other readers.
        if is_uploaded(read.file.path):
            return None
        return self._update_source(db, read, self._find_source(db, read.file))

    def _match_own_item(self, db: sqlite3.Connection, read: ReadFile) -> Source | None:
        return None if is_uploaded(read.file.path) else self._own_items.match_file(db, read.file, read.parsed)

    def _match_bookmark(self, db: sqlite3.Connection, read: ReadFile) -> Source | None:
        source = None if self._bookmarks is None else self._bookmarks.claim_match(db, read.file, read.parsed)
        if source is not None and source.digest == read.file.digest:
            self.discovered_sources.append(source)
        return source

    def _update_source(self, db: sqlite3.Connection, read: ReadFile, source: Source | None) -> Source | None:
        """Bring a stored source up to date. Return None if it belongs to another file."""
        if source is None:
            return None
        file = read.file
        if source.digest != file.digest:
            legacy_content = self._scan.read_as_legacy(read.path)
            if legacy_content is not None and digest_of_file(file.path, legacy_content) == source.digest:
                # Only pkn has changed. A version would undo the trash, or conflict with an edit.
                source = replace(source, file=replace(source.file, digest=file.digest))
        if source.path != file.path and read.path in self._scan.converted.conversions.attachment_paths:
            # An equal file belongs to another page, which may have other readers.
            return None
        return self._own_items.advance_source(db, source, file, read.parsed)

    def _find_source(self, db: sqlite3.Connection, file: SourceFile) -> Source | None:
        if file.path in self.moves:
            return source_at(db, self.moves[file.path])
        if file.path in self._old_paths_of_moved_texts:
            return find_moved_source(db, file, self.matched_paths)
        return self.find_renamed_source(db, file.path) or find_source(db, file, self.matched_paths)

    def find_renamed_source(self, db: sqlite3.Connection, path: Path) -> Source | None:
        """Find the item of a file whose earlier path is known."""
        old_path = self.renamed.get(path)
        if old_path is None or old_path in self.matched_paths:
            return None
        return source_at(db, path) or source_at(db, old_path)

    def detect_moved_texts(
        self,
        db: sqlite3.Connection,
        files: BlockFiles,
        known_moves: Mapping[Path, Path],
        left_out: Sequence[FoundFile],
        vacated: Container[Path],
        reread: Callable[[sqlite3.Connection, BlockFiles, Iterable[int]], None],
    ) -> None:
        """Find the texts that moved to other files, and assign their items to those files.

        Call this after all files are read. `known_moves` has the moves that the scan of a followed folder has
        already found, and `vacated` the paths that it has seen empty. `reread` scans files again.
        """
        if not (known_moves or any(file.stored_source for file in self._scan.files.values())):
            return
        numbers = {
            file.file.path: number
            for number, file in self._scan.files.items()
            if self._scan.is_on_disk(file) and not file.export_match
        }
        changed = {
            path: file.file.content or b""
            for path, number in numbers.items()
            if (file := self._scan.files[number]).stored_source is None
            or file.stored_source.file.content != file.file.content
        }
        if not (known_moves or any(self._scan.files[numbers[path]].stored_source for path in changed)):
            return
        self.moves = find_moves(db, files, changed)
        self._old_paths_of_moved_texts = set(self.moves.values())
        for path, old_path in known_moves.items():
            if path in changed and path not in self.moves and old_path not in self._old_paths_of_moved_texts:
                self.moves[path] = old_path
                self._old_paths_of_moved_texts.add(old_path)
        stayed = {
            path: source
            for path in changed.keys() - self._old_paths_of_moved_texts
            if (source := self._scan.files[numbers[path]].stored_source) is not None
        }
        for path, old_path in find_moves_into_ignored(db, files, stayed.values(), left_out, vacated).items():
            self.moved_to_ignored.append((stayed[old_path], path))
            self._old_paths_of_moved_texts.add(old_path)
        self.matched_paths |= self._old_paths_of_moved_texts
        numbers_to_reread = []
        for path, number in numbers.items():
            source = self._scan.files[number].source
            if path in self.moves or (source is not None and source.path in self._old_paths_of_moved_texts):
                numbers_to_reread.append(number)
        reread(db, files, numbers_to_reread)
        for source, _ in self.moved_to_ignored:
            if source.path in vacated and numbers[source.path] in self._scan.files:
                # The new file has nothing to do with the note that left long before.
                self._scan.put(replace(self._scan.files[numbers[source.path]], stored_source=None))

    def list_relocated(self) -> list[tuple[Source, Path]]:
        """List the texts that have moved to another file, as pairs of stored `Source` and new path."""
        if not (self.moves or self.moved_to_ignored):
            return []
        sources = {file.file.path: file.source for file in self._scan.files.values()}
        relocated = [(source, path) for path, source in sources.items() if source and path in self.moves]
        # An item leaves its path only when the file that has taken this path is dealt with.
        return relocated + [
            (source, path) for source, path in self.moved_to_ignored if source.path in sources
        ]
