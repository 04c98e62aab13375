"""Matching of each file to the item that it was published as before."""

import sqlite3
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from pathlib import Path

from pkn_protocol.records.ids import Cid
from pknd.base.errors import DomainError
from pknd.formats.capture.files.reading import capture_file, format_path
from pknd.formats.capture.files.unreadable import find_read_error
from pknd.importing.job import ImportJob
from pknd.importing.limits import Cause, Wait
from pknd.importing.matching.known_entries import KnownBookmarks
from pknd.importing.round_trip.own_exports import ReadFile
from pknd.importing.round_trip.returning_files import ExportMatch
from pknd.importing.scan import ImportScan, ScannedFile
from pknd.items.publishing.uploads import is_uploaded
from pknd.items.sources.circle_items import link_to_existing_item
from pknd.items.sources.converted_files import find_original
from pknd.items.sources.existing_items import ExistingItemMatcher, has_content
from pknd.items.sources.file_matcher import FileMatcher, list_vanished_beside
from pknd.items.sources.files import digest_of_file, find_source, snapshot_file
from pknd.social.trust.audiences import widens_audience
from pknd.storage.store.contents.files import BlockFiles
from pknd.storage.store.records.items.links import linking_items
from pknd.storage.store.records.items.states import state_of
from pknd.storage.store.records.lookup import get_record
from pknd.storage.store.sources.canonical_paths import ZIPPED_FOLDERS
from pknd.storage.store.sources.gone_files import with_fate
from pknd.storage.store.sources.source_files import Fate, Source, SourceFile, source_at, sources_below
from pknd.storage.store.sources.uploads import namesakes_without_file

_UNPROVEN = Wait(
    Cause.HELD_BACK,
    "it may be another file than the one that was shared, and its item has more readers than a new one gets",
)


class SourceMatcher:
    """Finder of the earlier items of one import's files. All methods block."""

    def __init__(self, db: sqlite3.Connection, job: ImportJob, scan: ImportScan) -> None:
        self.assigned: dict[Path, Source | None] = {}
        """The items that only all files together reveal, where a file by itself would get another one."""
        self.lookalikes: set[Path] = set()  # as in `FileMatcher`
        self.later_matches: dict[Path, Source] = {}
        """The items of the files that are left for a later import."""
        self.has_unreadable_files = False
        """Whether a new file could not be read. It may be a missing one."""
        self.matched_paths: set[Path] = set()
        """The stored paths of the items that have found their file."""
        self.resumed_paths: set[Path] = set()  # as in `MatchedFiles`
        self._job = job
        self._scan = scan
        self._people = job.people
        self._own_items = ExistingItemMatcher(db, job.people.me)
        self._bookmarks = KnownBookmarks(job.people.me) if scan.converted.exports else None

    @property
    def discovered_sources(self) -> list[Source]:
        """The matches with items that this computer had not linked to a file. An import stores them."""
        return self._own_items.matched_sources

    def match(
        self, db: sqlite3.Connection, files: BlockFiles, read: ReadFile, *, has_any_source: bool
    ) -> tuple[Source | None, ExportMatch | None]:
        """Find a file's earlier item. For a file of a team's export, also return how it returns to its page.

        The first of these ways wins: the stored path, also after a move; an item that another of the user's
        computers made from the same file; a bookmark with the same address. `match_together` may correct it.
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
        if read.file.path in self.assigned:
            return self._update_source(db, read, self.assigned[read.file.path]), None
        source = self._match_by_path(db, read) if has_any_source else None
        return source or self._match_own_item(db, read) or self._match_bookmark(db, read), None

    def _match_by_path(self, db: sqlite3.Connection, read: ReadFile) -> Source | None:
        # An upload is never a moved file, since an equal file may be an item for other readers.
        if is_uploaded(read.file.path):
            return None
        return self._update_source(db, read, self.find_source(db, read.file))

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
        is_attachment = read.path in self._scan.converted.conversions.attachment_paths
        if is_attachment and source.path != file.path and file.path not in self.assigned:
            # An equal file belongs to another page, which may have other readers.
            return None
        return self._own_items.advance_source(db, source, file, read.parsed)

    def find_source(self, db: sqlite3.Connection, file: SourceFile) -> Source | None:
        """Find a file's item by its path, or by the content of a missing file."""
        if file.path in self.assigned:
            return self.assigned[file.path]
        return find_source(db, file, self.matched_paths)

    def match_together(
        self,
        db: sqlite3.Connection,
        missing: Sequence[Source],
        former_paths: Mapping[Path, Path],
        later_paths: Iterable[Path],
        reread: Callable[[sqlite3.Connection, BlockFiles, Iterable[int]], None],
    ) -> None:
        """Match the new and changed files, after all are read. `reread` scans those whose items change.

        `former_paths` are those of a moved folder's files. `later_paths` are changed files outside the scan.
        """
        scan = self._scan
        blocks = self._job.env.store.files
        files = {file.file.path: file for file in scan.files.values() if self._is_open(file)}
        later_texts: dict[Path, str] = {}

        def read_text(path: Path) -> str:
            return self._read_text(files[path]) if path in files else later_texts[path]

        def read_document(path: Path) -> str:
            return self._read_text(files[path], extracts=True) if path in files else ""

        taken = (file.source for file in scan.files.values() if file.source and file.file.path not in files)
        matcher = FileMatcher(
            db, blocks, self._people, scan.roots, read_text, scan.usual_audience, read_document, taken
        )
        for path, file in files.items():
            # A copy of a moved folder's file may have found the item by its content.
            is_moved = path in former_paths and former_paths[path] not in self.matched_paths
            former = source_at(db, former_paths[path]) if is_moved else None
            matcher.add(file.file, file.stored_source or former)
        has_vanished = missing or any(with_fate(db, root, Fate.OPEN, Fate.OLD) for root in scan.roots)
        has_replaced = any(file.source and path not in matcher.matches for path, file in files.items())
        for path in later_paths if has_vanished or matcher.open_files else ():
            occupant = source_at(db, path)
            if (occupant or has_vanished or has_replaced) and (later := self._read_later(path, occupant)):
                later_file, later_texts[path] = later
                matcher.add(later_file, occupant)
        new_files = [file for path, file in files.items() if not file.source and path not in matcher.matches]
        # These may have been renamed, but the import does not count them as gone.
        absent = [
            *list_vanished_beside(db, scan.named_paths.intersection(matcher.open_files)),
            *self._list_absent_entries(db, matcher.open_files),
        ]
        matcher.finish([*missing, *absent], list(self._list_uploads(db, new_files)))

        self.later_matches = {path: source for path, source in matcher.matches.items() if path in later_texts}
        self.lookalikes = matcher.lookalikes
        for path, file in files.items():
            if (source := matcher.matches.get(path)) != file.stored_source or path in self.lookalikes:
                self.assigned[path] = source
        self.matched_paths.update(path for path, file in files.items() if file.stored_source)
        reread(db, blocks, [files[path].number for path in self.assigned])
        reread(db, blocks, list(self._match_originals(db)))
        # The choice of the earlier zip has shown that its entries are the same files.
        proven = {path for path in files if path.parent in ZIPPED_FOLDERS and path not in self.assigned}
        numbers = (files[path].number for path in (matcher.unproven - proven) & files.keys())
        scan.add_limits((number, _UNPROVEN) for number in numbers if self._lacks_consent(db, number))

    def _match_originals(self, db: sqlite3.Connection) -> Iterator[int]:
        """Let attached originals follow their pages, and not their names. Yield those whose items change."""
        for page, original in self._scan.pair_pages_with_originals():
            if page.source and page.source.path == page.file.path:
                continue
            own = page.source and find_original(db, page.source)
            namesakes = state_of(db, stored.item).lineage if (stored := original.stored_source) else ()
            if own or any(linking_items(db, item) for item in namesakes):  # Those are another page's.
                self.assigned[original.file.path] = own
                yield original.number

    def _is_open(self, file: ScannedFile) -> bool:
        """Tell whether a file's item may depend on the other files."""
        is_own_file = file.file.path.parent in ZIPPED_FOLDERS or self._scan.is_on_disk(file)
        if file.export_match or file.is_separate_copy or not is_own_file:
            return False
        return file.source is None or (file.source == file.stored_source and file.is_changed)

    def _list_absent_entries(self, db: sqlite3.Connection, paths: Iterable[Path]) -> Iterator[Source]:
        """Yield the items of the entries that an earlier copy of these files' zip had, and this one lacks."""
        archives = {_archive_of(path) for path in paths if path.parent in ZIPPED_FOLDERS}
        scan = self._scan
        present = {scan.converted.stable_path(Path(path)) for path in scan.name_index.paths if archives}
        for folder in {folder for folder, _ in archives}:
            for source in sources_below(db, folder):
                if _archive_of(source.path) in archives and source.path not in present:
                    yield source

    def _read_text(self, file: ScannedFile, *, extracts: bool = False) -> str:
        try:
            parsed = self._scan.parsed_content(file.number)
        except DomainError:
            return ""  # Writing the file reports it.
        self._scan.content_cache.put(file.number, parsed)
        if extracts:
            parsed = self._job.cache.documents.complete(file.file.path, file.file.digest, parsed, keep=True)
        return parsed.text or ""

    def _read_later(self, path: Path, occupant: Source | None) -> tuple[SourceFile, str] | None:
        try:
            parsed = capture_file(path)
            return snapshot_file(path, parsed), parsed.text or ""
        except (DomainError, OSError) as error:
            # The import of this file reports it.
            self.has_unreadable_files |= occupant is None and find_read_error(error, path) is not None
            return None

    def _list_uploads(self, db: sqlite3.Connection, files: Sequence[ScannedFile]) -> Iterator[Source]:
        """Yield the items that may be uploads of these files, each with a bare name as its path.

        Nobody sees the plan of a followed folder's later files, so they take over none.
        """
        namesakes: dict[str, list[Cid]] = {}
        for file in () if self._scan.keeps_audience else files:
            name = file.file.path.name
            if name not in namesakes:
                namesakes[name] = namesakes_without_file(db, format_path(Path(name)))
            for item in namesakes[name]:
                with suppress(DomainError, OSError):  # Writing the file reports it.
                    parsed = self._scan.parsed_content(file.number)
                    source = link_to_existing_item(db, state_of(db, item), file.file, parsed)
                    version = get_record(db, source.record)
                    # Another computer's item has a file of its own.
                    if version and version.record.by == self._job.env.keys.device:
                        yield replace(source, file=replace(source.file, path=Path(name)), gone=1)

    def _lacks_consent(self, db: sqlite3.Connection, number: int) -> bool:
        """Tell whether a file would get more readers from its item than a new one, without the user's yes."""
        scan = self._scan
        if number not in scan.files:
            return False
        path = scan.files[number].file.path
        verdict = scan.verdict(number)
        selection = self._job.selection
        # Naming a file is no yes, since a shell's `*` names them all.
        allowed = {
            *map(Path, self._job.request.also),
            *(selection.allowed if selection else ()),
        }
        if (
            self._job.request.share_kept
            or path in allowed
            or verdict.rules.stated_in_file == verdict.audience
        ):
            return False
        if not widens_audience(scan.usual_audience(path), verdict.audience, self._people):
            return False
        # The digest of a large file changes with its time.
        source = scan.files[number].source
        version = source and get_record(db, source.record)
        with suppress(DomainError, OSError):  # Such a file cannot be written either.
            return not (version and has_content(version.record, scan.parsed_content(number)))
        return True


def _archive_of(entry: Path) -> tuple[Path, str]:
    """Name the zip of an entry, as `assign_archive_keys` has put it into the entry's path."""
    return entry.parent, entry.stem.rpartition("-")[0]
