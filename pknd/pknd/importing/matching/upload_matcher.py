"""The candidates among which `FileMatcher` finds the items of an upload, whose earlier files left no rows."""

import posixpath
import sqlite3
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from pathlib import Path
from typing import override

from pkn_protocol.pages.history import body_of
from pkn_protocol.records.ids import Cid
from pkn_protocol.records.model import Record
from pkn_protocol.records.paths import TOP, trail
from pknd.base.errors import DomainError
from pknd.importing.scan import ImportScan
from pknd.items.contents.payloads import possible_sizes
from pknd.items.sources.existing_items import has_content
from pknd.items.sources.file_matcher import FileMatcher
from pknd.items.sources.file_versions import last_imported_version
from pknd.items.sources.files import is_distinctive
from pknd.social.trust.view import PeopleView
from pknd.storage.store.contents.files import BlockFiles
from pknd.storage.store.records.items.states import current_version
from pknd.storage.store.records.lookup import get_record
from pknd.storage.store.sources.source_files import Source, SourceFile
from pknd.storage.store.sources.uploads import items_without_file


class UploadMatcher(FileMatcher):
    """Matcher of a folder's newer upload to the items that have its readers and its place in the tree."""

    def __init__(
        self,
        db: sqlite3.Connection,
        blocks: BlockFiles,
        people: PeopleView,
        scan: ImportScan,
        audience: str,
        folders: Mapping[int, str],
    ) -> None:
        """Prepare to match the files in `folders`, which has the folder in the tree of each by its number."""
        super().__init__(db, blocks, people, (), self._read_text, lambda _: audience)
        self._scan = scan
        self._upload_audience = audience
        self._folders = folders
        self._numbers = {scan.files[number].file.path: number for number in folders}
        self._candidates = defaultdict[int, list[tuple[Source, Record]]](list)
        """The items that have lost their file, with that file's version, by the size of its content."""

    def match(self, occupants: Mapping[int, Source]) -> dict[int, Cid]:
        """Return the item of each file that has one. `occupants` are the items at the files' places."""
        for number in self._folders:
            self.add(self._scan.files[number].file, occupants.get(number))
        if self.open_files:
            placed_items = {source.item for source in occupants.values()} | set(self._scan.items.values())
            missing = [source for source in self._list_items() if source.item not in placed_items]
            for source in (*missing, *self.occupants.values()):
                if (version := get_record(self.db, source.record)) and (
                    payload := body_of(version.record).payload
                ):
                    self._candidates[payload.size].append((source, version.record))
            # The rules read each open file, which a first upload is spared.
            if missing or self.occupants:
                self.finish(missing)
        return {self._numbers[path]: source.item for path, source in self.matches.items()}

    def _list_items(self) -> Iterator[Source]:
        """Yield the items that earlier uploads may have brought to this place."""
        common_folder = posixpath.commonpath(self._folders.values())
        own_tops = set(map(_top_folder, self._folders.values()))
        rows_by_top = defaultdict[str, list[tuple[Cid, str, str]]](list)
        for row in items_without_file(self.db, self._upload_audience):
            rows_by_top[_top_folder(row[1])].append(row)
        new_tops = own_tops - {TOP, *rows_by_top} if common_folder == TOP else set()
        names_in_new_tops = {
            path.name
            for path in self.open_files
            if _top_folder(self._folders[self._numbers[path]]) in new_tops
        }

        def is_in_upload(folder: str) -> bool:
            return _top_folder(folder) in own_tops and common_folder in trail(folder)

        for top, rows in rows_by_top.items():
            # Another top folder comes from elsewhere, unless a new one has most of its files.
            moved_count = sum(name in names_in_new_tops for *_, name in rows)
            is_renamed = top not in (TOP, *own_tops) and 2 * moved_count > len(rows)
            for item, folder, name in rows:
                is_own = is_in_upload(folder) or is_in_upload(self._first_folder(item) or folder)
                if (is_own or is_renamed) and (current := current_version(self.db, item)):
                    version = last_imported_version(self.db, item) or current.record
                    yield Source(self._vanished_file(folder, name), item, version.id)

    def _first_folder(self, item: Cid) -> str | None:
        """Return the folder that an item had before anybody moved it in pkn."""
        first_version = get_record(self.db, item)
        return None if first_version is None else body_of(first_version.record).path

    def _vanished_file(self, folder: str, name: str) -> SourceFile:
        """Describe an earlier upload's file, of which only its place in the tree is known.

        The rules compare the ends of paths, and take a file for moved only if nothing is at its path. So the
        place is appended to the path of an uploaded file, below which nothing can exist.
        """
        uploaded_file = next(iter(self._numbers))
        return SourceFile(Path(f"{uploaded_file}{folder}/{name}"), b"", b"")

    def _read_text(self, path: Path) -> str:
        with suppress(DomainError, OSError):  # Writing the file reports it.
            return self._scan.parsed_content(self._numbers[path]).text or ""
        return ""

    @override
    def find_equal(self, file: SourceFile) -> set[Source]:
        with suppress(DomainError, OSError):  # Writing the file reports it.
            parsed = self._scan.parsed_content(self._numbers[file.path])
            return {
                source
                for size in possible_sizes(parsed)
                for source, version in self._candidates.get(size, ())
                if is_distinctive(file.content or b"") or source.path.name == file.path.name
                if has_content(version, parsed)
            }
        return set()

    @override
    def list_form_samples(self) -> Iterable[Source]:
        return self.matches.values()


def _top_folder(folder: str) -> str:
    return trail(folder)[:2][-1]
