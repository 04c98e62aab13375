"""First pass of an import: reading the fields, audience and links of all files.

All files are read before anything is written, for two reasons. Links can be resolved only once the names of
all files are known. And a picture gets the readers of the notes that embed it.

A bounded cache keeps texts for the second pass. Files that do not fit into the cache are read again then.
"""

from __future__ import annotations

import os
import sqlite3
from collections import deque
from collections.abc import Collection, Container, Iterable, Mapping, Sequence
from dataclasses import field, replace
from pathlib import Path

from pkn_protocol.control.steps import Notice, joined
from pkn_protocol.control.work import FailedFile, FileNote, ImportRequest
from pkn_protocol.file_formats import NOTE_SUFFIXES
from pkn_protocol.records.ids import Cid
from pkn_protocol.values import dataclass
from pknd.base.errors import DomainError
from pknd.formats.capture.exports.archive_privacy import is_kept_private
from pknd.formats.capture.files.folder import FoundFile
from pknd.formats.capture.files.media_types import OCTET_STREAM
from pknd.formats.capture.files.reading import format_path
from pknd.formats.capture.files.unreadable import find_read_error, unreadable_error
from pknd.formats.capture.notes.drawings import is_canvas, shown_files
from pknd.formats.capture.notes.unsaved_fields import dropped_property_notices
from pknd.formats.capture.omissions import OmissionKind
from pknd.formats.capture.parsed_content import CaptureError, ParsedContent
from pknd.library.contents.fingerprints import FingerprintIndex
from pknd.library.contents.payloads import retains_location
from pknd.library.contents.saved_files import SavedFiles
from pknd.library.links.file_names import FileNameIndex
from pknd.library.links.targets import (
    aliases_of,
    hrefs_of,
    item_id_in_link,
    outermost_folders,
    private_hrefs,
    vault_of,
)
from pknd.library.publishing.attachments import MARKUP_SUFFIXES
from pknd.library.publishing.drafts import content_warnings
from pknd.library.publishing.stated_circles import with_stated_audience
from pknd.library.publishing.uploads import is_uploaded
from pknd.library.sources.canonical_paths import EXPORTS_ROOT
from pknd.library.sources.existing_items import ExistingItemMatcher
from pknd.library.sources.files import digest_of_file, find_moved_source, find_source, snapshot_file
from pknd.library.sources.planning import AudienceRules
from pknd.social.trust.audiences import choose_audience, clamp_audience, widens_audience
from pknd.social.trust.own_circles import PRIVATE
from pknd.social.trust.view import PeopleView
from pknd.storage.store.contents.files import BlockFiles
from pknd.storage.store.records.items.audience_changes import is_withdrawn
from pknd.storage.store.sources.imports import import_roots_of
from pknd.storage.store.sources.source_files import (
    Source,
    SourceFile,
    audience_of_source,
    has_sources,
    imported_items_linking_to,
    retracted_fingerprints,
    source_at,
    sources_below,
    was_any_retracted,
    was_retracted,
)
from pknd.storage.store.sources.standalone import is_standalone
from pknd.storage.store.sources.uploads import withdrawn_items_outside
from pknd.transfer.importing.content_cache import ContentCache
from pknd.transfer.importing.kept_back.merge_conflicts import find_merge_conflict
from pknd.transfer.importing.matching.bookmark_merges import UNMERGED_BOOKMARK, prepare_merge
from pknd.transfer.importing.matching.known_entries import KnownBookmarks
from pknd.transfer.importing.matching.moved_texts import find_moves, find_moves_into_ignored
from pknd.transfer.importing.other_programs.converted_exports import ConvertedExports
from pknd.transfer.importing.other_programs.former_addresses import FormerAddresses
from pknd.transfer.importing.other_programs.sites import SCAFFOLDING, SiteFinder
from pknd.transfer.importing.other_programs.vault_folders import VaultFolders
from pknd.transfer.importing.round_trip.own_exports import ListedFile, OwnExports, ReadFile, SeparateCopy
from pknd.transfer.importing.round_trip.returning_files import ExportMatch
from pknd.transfer.importing.round_trip.team_files import TeamFiles
from pknd.transfer.importing.round_trip.unpacked_exports import (
    SHARED_EARLY_NOTICE,
    UnconvertedNotionFiles,
    find_parts_shared_early,
    match_converted_notion_file,
)
from pknd.transfer.importing.structure.outside_notes import find_published_embeds, links_in_left_out_notes

_PLAIN_TEXT_SUFFIX = ".txt"
_UNLINKED_FILE_OMISSION = OmissionKind(
    "file of an export that no page links",
    "files of an export that no page links",
    "kept private",
    "you can share each by itself",
)

MAY_BE_RENAMED = "it is much like a missing note that had other readers"


@dataclass(slots=True)
class ScannedFile:
    """One file of an import, after its first reading."""

    number: int
    file: SourceFile
    size: int
    rules: AudienceRules
    source: Source | None = None
    """The item and version that the file was published as before, if any."""
    stored_source: Source | None = None  # as in `plan_file`
    old_audience: str | None = None
    """The audience of the item that the file was published as before, if any."""
    links: tuple[int | Cid, ...] = ()
    """The distinct targets of the file's links, in order. Each is a file number or an item id."""
    targets: tuple[tuple[str, int | Cid | None], ...] = ()
    """Each link as it is written, and its target."""
    notices: tuple[str, ...] = ()
    stays_file: bool = False
    """Whether the file is published as a plain file, rather than as a page or note."""
    is_attachment: bool = False
    """Whether the file gets the audience of the notes that embed it, as a picture does."""
    is_drawing: bool = False
    """Whether the file is a drawing or a canvas: an attachment that decides on its own pictures' readers."""
    shown: tuple[int, ...] = ()
    """The files that it shows without a link, as a canvas does."""
    has_location: bool = False
    """Whether the file may reveal where it was taken, even after its metadata is removed."""
    needs_link: bool = False
    """Whether the file is part of an export, and stays private unless a page embeds it or links to it."""
    is_shared_archive: bool = False
    """Whether the file is an archive that an earlier release shared without checking its contents."""
    is_doubted: bool = False
    """Whether the user may have retracted the file or kept it private before.

    Such a file is shared only on request.
    """
    is_retracted: bool = False
    """Whether the user has retracted the file's item. Such a file is imported again only on request."""
    is_withdrawn: bool = False
    """Whether the file is an upload of an item that was moved to another audience. It counts as retracted."""
    is_kept_back: bool = False
    """Whether the file waits for the user's consent, for example because it was ignored before."""
    is_blank: bool = False
    export_match: ExportMatch | None = None
    """The item that the file belongs to, if the file returns to the team or home that exported it."""
    is_own_export: bool = False
    """Whether `export_match` comes from the user's own export, rather than from a team's."""
    is_separate_copy: bool = False
    """Whether the file is a copy of an exported file. No item is matched to it by its name."""
    stated_audience: str | None = None
    """The audience that the file itself stated when it was read."""


@dataclass(slots=True)
class ImportScan:
    """The state of an import's first pass: all its files by number, with their links and audiences."""

    requested_audience: str | None
    default_audience: str
    name_index: FileNameIndex
    roots: Sequence[Path] = ()
    """The folders whose earlier published files can be link targets too."""
    files: dict[int, ScannedFile] = field(default_factory=dict)
    items: dict[int, Cid] = field(default_factory=dict)
    """Item ids by file number, for the files that have an item."""
    failed: list[FailedFile] = field(default_factory=list)
    notes: list[FileNote] = field(default_factory=list)
    """Messages about files that the user needs even if the files are unchanged."""
    own_exports: OwnExports | None = None
    item_matcher: ExistingItemMatcher | None = None
    people: PeopleView | None = None
    """The people and circles that files may name as their audience."""
    named_paths: frozenset[Path] = frozenset()
    """The files and folders that the user named."""
    sites: SiteFinder = field(default_factory=SiteFinder)
    team_files: TeamFiles = field(default_factory=TeamFiles)
    keeps_audience: bool = False
    """If true, an item keeps its audience unless its file states one. See `SelectedFiles`."""
    may_widen: bool | None = None
    saved_files: SavedFiles | None = None
    retracted: FingerprintIndex[bool] | None = None
    """Fingerprints of the texts of retracted files.

    None if no file was retracted, or if the user wants retracted files imported again.
    """
    withdrawn: Container[tuple[str | None, str]] = ()
    """The (file name, title) of each item that was moved away from its earlier readers.

    An upload must not give such an item back to those readers.
    """
    renamed: Mapping[Path, Path] = field(default_factory=dict)
    """The earlier path of each renamed file, by its new path."""
    maybe_renamed: Container[Path] = ()
    """New files that may be renamed copies of notes that had fewer readers. See `SelectedFiles`."""
    moves: dict[Path, Path] = field(default_factory=dict)
    """Maps the new path of each moved text to its old path, as when two files swap names.

    It has only the moves where another file has the old path now, or had the new path before.
    """
    moved_to_ignored: list[tuple[Source, Path]] = field(default_factory=list)
    """Published files that have moved to an ignored path, while another file has their old path."""
    is_followed: bool = False
    again: bool = False
    """Whether the user wants the files that an import would skip."""
    may_have_conflicts: Container[Path] = ()
    """Files that the user has agreed to publish even with the marks of a merge conflict."""
    bookmarks: KnownBookmarks | None = None
    unconverted_notion_files: UnconvertedNotionFiles | None = None
    converted: ConvertedExports = field(default_factory=ConvertedExports)
    vault_folders: VaultFolders = field(default_factory=VaultFolders)
    content_cache: ContentCache = field(default_factory=ContentCache)
    linked: set[int | Cid] = field(default_factory=set)
    """The files and items that contain a link, or are the target of one.

    When a file is published, its new item is added to `items` only if the file is in this set.
    """
    new_chars: int = 0
    """Length of all new or changed texts that were read."""
    _shared_early: set[Path] = field(default_factory=set)
    """Files of exports that went out before their export was recognised."""
    _matched_source_paths: set[Path] = field(default_factory=set)
    _old_paths_of_moved_texts: set[Path] = field(default_factory=set)
    """The old paths of the texts that have moved to other files, and have taken their items along."""
    _merge_conflict_paths: set[Path] = field(default_factory=set)
    _attachments_awaiting_merge: dict[int, Path] = field(default_factory=dict)
    """Attachments that wait because a note that embeds them has a merge conflict.

    Maps each attachment's number to the path of that note.
    """
    _interned_rules: dict[AudienceRules, AudienceRules] = field(default_factory=dict)
    """One shared instance of each distinct `AudienceRules`, since most files have equal rules."""
    _hrefs_by_file: dict[int, tuple[str, ...]] = field(default_factory=dict)
    _shown_hrefs: dict[int, tuple[str, ...]] = field(default_factory=dict)
    _shown_files: set[int] = field(default_factory=set)
    """The files that a canvas or drawing shows without a link."""
    _ignored_paths: set[Path] = field(default_factory=set)
    _hidden_hrefs: dict[int, tuple[str, ...]] = field(default_factory=dict)
    _outside_embedder_audiences: dict[int, set[str]] = field(default_factory=dict)
    _reread_errors: dict[int, DomainError] = field(default_factory=dict)
    """Errors from reading a file a second time, by file number.

    Such a file is not tried again, since the failure made the import's plan skip a check of the file.
    """
    _read_errors: list[OSError] = field(default_factory=list)
    """Failed reads that leave it unknown which files a note embeds, or who reads that note."""

    def read(self, db: sqlite3.Connection, files: BlockFiles, paths: Iterable[Path]) -> None:
        """Read a batch of files, and add them to the scan. Blocking."""
        self._read_files(db, files, paths, {})

    def read_parts_shared_early(
        self, db: sqlite3.Connection, files: BlockFiles, left_out: Iterable[FoundFile]
    ) -> None:
        """Add the unchanged files of a followed folder that now prove to be parts of an export. Blocking.

        They become private, and their shared items are reported until the user retracts them.
        """
        left_out_paths = {file.path for file in left_out}
        for folder in self.named_paths:
            self._shared_early.update(find_parts_shared_early(db, self.converted, folder, left_out_paths))
        if self._shared_early:
            self._shared_early.difference_update(map(Path, self.name_index.paths))
            self.read(db, files, sorted(self._shared_early))

    def may_convert(self, db: sqlite3.Connection, path: Path) -> bool:
        """Tell whether a document may become a page. An exported file stays as it is. Blocking."""
        if self.sites.is_unused_scaffolding(path) or path in self.team_files.by_path:
            return False
        return self.own_exports is None or not self.own_exports.is_listed(db, path)

    def detect_moved_texts(
        self,
        db: sqlite3.Connection,
        files: BlockFiles,
        known_moves: Mapping[Path, Path],
        left_out: Sequence[FoundFile],
        vacated: Container[Path],
    ) -> None:
        """Find the texts that moved to other files, and assign their items to those files.

        Call this after all files are read. `known_moves` has the moves that the scan of a followed folder has
        already found, and `vacated` the paths that it has seen empty.
        """
        if not (known_moves or any(file.stored_source for file in self.files.values())):
            return
        numbers = {
            file.file.path: number
            for number, file in self.files.items()
            if self.is_on_disk(file) and not file.export_match
        }
        changed = {
            path: file.file.content or b""
            for path, number in numbers.items()
            if (file := self.files[number]).stored_source is None
            or file.stored_source.file.content != file.file.content
        }
        if not (known_moves or any(self.files[numbers[path]].stored_source for path in changed)):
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
            if (source := self.files[numbers[path]].stored_source) is not None
        }
        for path, old_path in find_moves_into_ignored(db, files, stayed.values(), left_out, vacated).items():
            self.moved_to_ignored.append((stayed[old_path], path))
            self._old_paths_of_moved_texts.add(old_path)
        self._matched_source_paths |= self._old_paths_of_moved_texts
        numbers_to_reread = []
        for path, number in numbers.items():
            source = self.files[number].source
            if path in self.moves or (source is not None and source.path in self._old_paths_of_moved_texts):
                numbers_to_reread.append(number)
        self.reread(db, files, numbers_to_reread)
        for source, _ in self.moved_to_ignored:
            if source.path in vacated and numbers[source.path] in self.files:
                # The new file has nothing to do with the note that left long before.
                self.files[numbers[source.path]].stored_source = None

    def reread(self, db: sqlite3.Connection, files: BlockFiles, numbers: Iterable[int]) -> None:
        """Read files again, now that it is known where they have moved from. Blocking."""
        number_by_path = {self.path(number): number for number in numbers}
        for number in number_by_path.values():
            self.postpone(number)
            self.items.pop(number, None)
            self._hidden_hrefs.pop(number, None)
        self._read_files(db, files, number_by_path, number_by_path)

    def is_on_disk(self, file: ScannedFile) -> bool:
        """Tell whether a file is one of the user's own, and not an upload or an entry of an export."""
        path = file.file.path
        is_entry = str(path) != self.name_index.paths[file.number] or path.is_relative_to(EXPORTS_ROOT)
        is_edited = file.source is not None and file.source.digest != file.file.digest
        is_as_exported = file.export_match is not None and not (file.is_own_export and is_edited)
        return not (is_entry or is_as_exported or is_uploaded(path) or path in self.team_files.by_path)

    def _read_files(
        self, db: sqlite3.Connection, files: BlockFiles, paths: Iterable[Path], numbers: Mapping[Path, int]
    ) -> None:
        has_any_source = has_sources(db)
        pending_paths = deque(paths)
        while pending_paths:
            path = pending_paths.popleft()
            if (
                self.sites.is_unused_scaffolding(path)
                and source_at(db, self.converted.stable_path(path)) is None
            ):
                self.sites.unlinked_scaffolding.add(path)
                continue
            if path not in numbers and self.sites.check_repeated_read(path):
                continue
            number = numbers[path] if path in numbers else self.name_index.add(str(path))
            try:
                parsed = self._read_and_parse_file(path)
                choose_audience(None, parsed.audience, self.default_audience)
                stable_path = self.converted.stable_path(path)
                file = snapshot_file(stable_path, parsed, aliases_of(parsed))
                hrefs = hrefs_of(parsed)
                pending_paths += self.sites.find_linked_extras(path, hrefs) if hrefs else ()
                stored_source = source_at(db, stable_path) if has_any_source else None
                read = ReadFile(path, file, parsed, stored_source)
                exported = self._recognise_exported(db, files, read)
            except (DomainError, OSError) as error:
                self.failed.append(
                    describe_failure(
                        path, unreadable_error(path, error) if isinstance(error, OSError) else error
                    )
                )
                self._record_read_error(path, find_read_error(error, path))
                continue
            self.name_index.set_aliases(number, file.names)
            # An upload is never a moved file, since an equal file may be an item for other readers. Nor is a
            # file of a team's export, whose original stays with the old team.
            is_team_file = path in self.team_files.by_path
            may_have_moved = not (is_uploaded(stable_path) or is_team_file)
            if conflict := self._find_conflict(db, files, path, file, parsed, stored_source):
                self._merge_conflict_paths.add(path)
                self.failed.append(FailedFile(format_path(path), conflict))
                continue
            if isinstance(exported, ListedFile):
                self._add_listed_file(number, read, hrefs, exported)
                continue
            source = stored_source if is_team_file else None
            export_match = None
            if (reimported_file := self.team_files.reimported.get(path)) and self.people:
                export_match = reimported_file.match_page(db, files, file, parsed, stored_source, self.people)
                source = export_match.source if export_match else source
            if has_any_source and may_have_moved:
                source = self._find_source(db, file)
            if source is not None and source.digest != file.digest:
                legacy_content = self.read_as_legacy(path)
                if (
                    legacy_content is not None
                    and digest_of_file(stable_path, legacy_content) == source.digest
                ):
                    # Only pkn has changed. A version would undo the trash, or conflict with an edit.
                    source = replace(source, file=replace(source.file, digest=file.digest))
            if (
                source is not None
                and source.path != stable_path
                and path in self.converted.conversions.attachment_paths
            ):
                # An equal file belongs to another page, which may have other readers.
                source = None
            if source is None and self.item_matcher is not None and may_have_moved:
                source = self.item_matcher.match_file(db, file, parsed)
            elif source is not None and self.item_matcher is not None:
                source = self.item_matcher.advance_source(db, source, file, parsed)
            if source is None and self.bookmarks is not None and not is_team_file:
                source = self.bookmarks.claim_match(db, file, parsed)
                if source is not None and source.digest == file.digest and self.item_matcher is not None:
                    self.item_matcher.matched_sources.append(source)
            if exported is not None and source is not None and source.item == exported.protected_item:
                source = None
            rules = self._audience_rules_for(db, parsed, source, path)
            if source is not None and self.bookmarks is not None and not is_team_file:
                source = prepare_merge(db, files, source, file, parsed, rules)
                if source is None:
                    self.converted.omissions.add(UNMERGED_BOOKMARK, parsed.title)
                    continue
            scanned = ScannedFile(
                number,
                file,
                parsed.size,
                rules if exported is None else _limit_to_copy(rules, exported),
                source,
                stored_source,
                notices=content_warnings(parsed),
                stays_file=parsed.kind == "file",
                is_blank=parsed.text is not None and not parsed.text.strip(),
                export_match=export_match,
                stated_audience=parsed.audience,
                is_separate_copy=exported is not None,
            )
            if source is None and self.retracted is not None:
                scanned.is_retracted = _was_retracted(db, file, parsed) or any(
                    self.retracted.find_matches(parsed.text)
                )
            if export_match and not source:
                scanned.is_retracted = True
            elif not (may_have_moved or export_match) and (parsed.name, parsed.title) in self.withdrawn:
                scanned.is_retracted = scanned.is_withdrawn = True
            scanned.has_location = retains_location(parsed)
            scanned.is_drawing = parsed.is_drawing or is_canvas(path.name)
            is_note = _is_note(parsed) and not self.converted.conversions.is_document(path)
            scanned.is_attachment = (parsed.audience is None or is_kept_private(parsed)) and not is_note
            if parsed.audience is None and path not in self.named_paths and self.converted.needs_link(path):
                scanned.is_attachment = scanned.needs_link = True
            self.files[number] = scanned
            if hrefs:
                self._hrefs_by_file[number] = hrefs
            if shown_hrefs := shown_files(path, parsed.text or "", is_drawing=parsed.is_drawing):
                self._shown_hrefs[number] = shown_hrefs
            if self.keeps_audience and source is None:
                # A followed folder shows no report of its later imports.
                scanned.notices += dropped_property_notices(parsed)
            for kind, name in parsed.omissions:
                self.converted.omissions.add(kind, name or path.name)
            old_audience = None if source is None else audience_of_source(db, source)
            if source is None and parsed.audience is None and stable_path in self.maybe_renamed:
                scanned.rules = replace(scanned.rules, stated_in_file=PRIVATE, reason=MAY_BE_RENAMED)
                old_audience = PRIVATE
            if hidden_hrefs := private_hrefs(parsed, old_audience):
                self._hidden_hrefs[number] = hidden_hrefs
            if source is not None:
                self._matched_source_paths.add(source.path)
                self.items[number] = source.item
                scanned.old_audience = old_audience
                scanned.is_attachment = (
                    scanned.is_attachment and not export_match and not is_standalone(db, source.item)
                )
                if path in self._shared_early:
                    self.notes.append(FileNote(format_path(path), SHARED_EARLY_NOTICE))
                elif is_kept_private(parsed) and source.digest == file.digest and scanned.old_audience:
                    # The user may have shared this very archive. It keeps its readers, and gets no others.
                    scanned.rules = replace(scanned.rules, stated_in_file=scanned.old_audience)
                    scanned.is_shared_archive = scanned.old_audience != PRIVATE and (
                        path in self.named_paths or not is_standalone(db, source.item)
                    )
            if source is None or source.digest != file.digest:
                self.content_cache.put(number, parsed)
                self.new_chars += len(parsed.text or "")

    def _recognise_exported(
        self, db: sqlite3.Connection, files: BlockFiles, read: ReadFile
    ) -> ListedFile | SeparateCopy | None:
        if self.own_exports is None or read.path in self.team_files.by_path:
            return None
        exported = self.own_exports.recognise(db, files, read)
        if exported is not None or self.again:
            return exported
        if self.unconverted_notion_files and (listed := self.unconverted_notion_files.match(db, read)):
            return listed
        return match_converted_notion_file(db, self.converted, read)

    def _add_listed_file(
        self, number: int, read: ReadFile, hrefs: tuple[str, ...], listed: ListedFile
    ) -> None:
        """Add an exported file that stands for an item. The item keeps its readers, whatever is requested."""
        source = listed.match.source
        rules = AudienceRules(listed.audience, people=self.people)
        self.files[number] = ScannedFile(
            number,
            read.file,
            read.parsed.size,
            self._interned_rules.setdefault(rules, rules),
            source,
            read.stored_source,
            old_audience=None if source is None else listed.audience,
            notices=content_warnings(read.parsed),
            stays_file=read.parsed.kind == "file",
            has_location=retains_location(read.parsed),
            is_retracted=source is None,
            export_match=listed.match,
            is_own_export=True,
            stated_audience=read.parsed.audience,
        )
        if hrefs:
            self._hrefs_by_file[number] = hrefs
        if hidden_hrefs := private_hrefs(read.parsed, listed.audience):
            self._hidden_hrefs[number] = hidden_hrefs
        if listed.notice is not None:
            self.notes.append(FileNote(format_path(read.file.path), listed.notice))
        if source is not None:
            self._matched_source_paths.add(source.path)
            self.items[number] = source.item

    def _find_conflict(
        self,
        db: sqlite3.Connection,
        files: BlockFiles,
        path: Path,
        file: SourceFile,
        parsed: ParsedContent,
        stored_source: Source | None,
    ) -> Notice | None:
        if not self.is_followed or path in self.may_have_conflicts:
            return None
        source = stored_source or self._find_renamed_source(db, file.path)
        return find_merge_conflict(db, files, path, file, parsed, source, self.people)

    def _audience_rules_for(
        self, db: sqlite3.Connection, parsed: ParsedContent, source: Source | None, path: Path
    ) -> AudienceRules:
        # The usual command for a whole folder must not undo a move to fewer readers.
        keeps_narrowed_audience = (
            source is not None
            and path not in self.named_paths
            and is_withdrawn(db, source.item)
            and widens_audience(
                audience_of_source(db, source) or PRIVATE, self.requested_audience or PRIVATE, self.people
            )
        )
        rules = AudienceRules(
            self.default_audience,
            self.requested_audience,
            parsed.audience,
            parsed.audience_reason,
            keeps_existing=self.keeps_audience or keeps_narrowed_audience,
            saved_from=None
            if self.saved_files is None or path in self.team_files.by_path
            else self.saved_files.audience_limit(db, parsed, source),
            may_widen=bool(self.may_widen),
            people=self.people,
        )
        return self._interned_rules.setdefault(rules, rules)

    def _find_source(self, db: sqlite3.Connection, file: SourceFile) -> Source | None:
        if file.path in self.moves:
            return source_at(db, self.moves[file.path])
        if file.path in self._old_paths_of_moved_texts:
            return find_moved_source(db, file, self._matched_source_paths)
        return self._find_renamed_source(db, file.path) or find_source(db, file, self._matched_source_paths)

    def _find_renamed_source(self, db: sqlite3.Connection, path: Path) -> Source | None:
        """Find the item of a file whose earlier path is known."""
        old_path = self.renamed.get(path)
        if old_path is None or old_path in self._matched_source_paths:
            return None
        return source_at(db, path) or source_at(db, old_path)

    def postpone(self, number: int) -> None:
        """Remove a file from this scan, and leave it for a later import."""
        scanned = self.files.pop(number)
        self._hrefs_by_file.pop(number, None)
        self._shown_hrefs.pop(number, None)
        self.content_cache.take(number)
        if scanned.source is None:
            self.items.pop(number, None)

    def add_published(self, db: sqlite3.Connection, files: BlockFiles) -> None:
        """Add the files that were published from the same folders before, but are not part of this import.

        The imported files may link to these earlier files, or be embedded in them.
        """
        has_attachments = any(scanned.is_attachment for scanned in self.files.values())
        if not self._hrefs_by_file and not has_attachments:
            return
        published_sources = [
            root_source
            for root in self.roots
            for root_source in sources_below(db, root)
            if root_source.path not in self._matched_source_paths
        ]
        for source in published_sources:
            number = self.name_index.add(str(source.path))
            self.name_index.set_aliases(number, source.file.names)
            self.items[number] = source.item
        if self.own_exports is not None and self.own_exports.manifests.top_folders:
            known_paths = set(self.name_index.paths)
            for path, item in self.own_exports.list_items(db):
                if str(path) not in known_paths:
                    self.items[self.name_index.add(str(path))] = item
        if has_attachments:
            for number, audience, is_link in find_published_embeds(
                db, files, published_sources, self.name_index, self._is_attachment_of, self._read_errors
            ):
                self._add_outside_audience(number, audience)
                if not is_link:
                    self._shown_files.add(number)
        outside_items = {item for number, item in self.items.items() if number not in self.files}
        has_drawings = any(scanned.is_drawing for scanned in self.files.values())
        ignored_items = {
            source.item for source in published_sources if has_drawings and self._is_ignored(source)
        }
        for scanned in self.files.values():
            if scanned.is_attachment and scanned.source is not None:
                for item, audience in imported_items_linking_to(db, scanned.source.item):
                    if item in outside_items and not (scanned.is_drawing and item in ignored_items):
                        self._add_outside_audience(scanned.number, audience)

    def add_left_out(self, left_out: Sequence[FoundFile]) -> None:
        """Limit the audience of the attachments that a skipped or failed note embeds. Blocking.

        Each such note counts as a private note.
        """
        if not any(scanned.is_attachment for scanned in self.files.values()):
            return
        self._ignored_paths = {file.path for file in left_out if file.remember_as and not file.is_kept_back}
        for found_file in left_out:
            self._record_read_error(found_file.path, found_file.cause)
        for path, href in links_in_left_out_notes(
            left_out, [Path(file.path) for file in self.failed], self._read_errors
        ):
            number = self.name_index.find(href, str(path))
            if number in self.files and self.files[number].is_attachment:
                self._add_outside_audience(number, PRIVATE)
                if path in self._merge_conflict_paths:
                    self._attachments_awaiting_merge[number] = path

    def _record_read_error(self, path: Path, cause: OSError | None) -> None:
        may_embed = path.name.lower().endswith(NOTE_SUFFIXES) or is_canvas(path.name)
        # A folder may have notes.
        if cause and (may_embed or not os.path.isfile(path)):  # noqa: PTH113 - this one never raises
            self._read_errors.append(cause)

    def _narrow_or_postpone_attachments(self) -> None:
        """Decide the attachments' audiences, allowing for notes that could not be read.

        An unreadable note is assumed to be private, and to embed every attachment. An attachment that would
        lose readers by this assumption is postponed, since the note may in fact be shared.
        """
        attachments = [
            file
            for file in self.files.values()
            if file.is_attachment and (self._read_errors or file.number in self._attachments_awaiting_merge)
        ]
        for file in attachments:
            self._add_outside_audience(file.number, PRIVATE)
        self._narrow_attachments()
        for file in attachments:
            unrestricted_rules = replace(file.rules, embedding_audiences=None)
            audience = unrestricted_rules.decide(file.old_audience)[0]
            path = self.path(file.number)
            if audience == file.rules.decide(file.old_audience)[0]:
                # The assumed note alone must not turn the file into an attachment.
                file.rules = file.rules if file.number in self.linked else unrestricted_rules
            elif audience == file.old_audience and file.source and file.source.digest == file.file.digest:
                file.rules = unrestricted_rules
            elif self._read_errors:
                self.failed.append(describe_failure(path, unreadable_error(path, self._read_errors[0])))
                self.postpone(file.number)
            else:
                note = format_path(self._attachments_awaiting_merge[file.number])
                self.failed.append(
                    FailedFile(format_path(path), f"it waits for the merge conflict in {note}")
                )
                self.postpone(file.number)

    def _add_outside_audience(self, number: int, audience: str) -> None:
        """Record the audience of a note that embeds a file, but is not imported now."""
        self._outside_embedder_audiences.setdefault(number, set()).add(audience)

    def _is_attachment_of(self, number: int, note: Source) -> bool:
        """Tell whether a file that a note links to is a picture or an attachment of that note."""
        scanned = self.files.get(number)
        if scanned is None or not scanned.is_attachment:
            return False
        if scanned.is_drawing and self._is_ignored(note):
            return False
        return not self._is_plain_note(number, [note.path])

    def _is_ignored(self, note: Source) -> bool:
        """Tell whether the file of a published note is ignored now.

        Such a note lends a drawing no readers. Making the note private would take only its pictures along.
        """
        return not self._ignored_paths.isdisjoint((note.path, *note.path.parents))

    def resolve_links(self) -> None:
        """Resolve all links, and from them decide who may read pictures and attachments. Blocking."""
        for site_build_file in sorted(self.sites.unlinked_scaffolding):
            self.converted.omissions.add(SCAFFOLDING, site_build_file.name)
        for number, hrefs in self._hrefs_by_file.items():
            path = self.name_index.paths[number]
            targets = [item_id_in_link(href) or self.name_index.find(href, path) for href in hrefs]
            unique_targets = dict.fromkeys(
                target for target in targets if target is not None and target != number
            )
            self.files[number].links = tuple(unique_targets)
            self.files[number].targets = tuple(zip(hrefs, targets, strict=True))
            self.linked.update(unique_targets, (number,))
        self._hrefs_by_file.clear()
        for number, hrefs in self._shown_hrefs.items():
            found = (self.name_index.find(href, self.name_index.paths[number]) for href in hrefs)
            self.files[number].shown = tuple(file for file in found if file is not None and file != number)
            self._shown_files.update(self.files[number].shown)
        for number, hrefs in self._hidden_hrefs.items():
            # A hidden comment counts as a private note.
            for linked_number in {
                self.name_index.find(href, self.name_index.paths[number]) for href in hrefs
            }:
                if (
                    linked_number is not None
                    and linked_number in self.files
                    and self.files[linked_number].is_attachment
                ):
                    self._add_outside_audience(linked_number, PRIVATE)
        self._narrow_or_postpone_attachments()
        self._release_unrestricted_files()
        for scanned in self.files.values():
            if (
                scanned.old_audience is not None
                and scanned.rules.decide(scanned.old_audience)[0] != scanned.old_audience
            ):
                # Links to the file mean the item that it becomes now.
                del self.items[scanned.number]

    def _narrow_attachments(self) -> None:
        """Narrow each attachment's audience to the readers of the notes that embed it.

        An attachment may embed another one.
        """
        embedders_by_file: dict[int, list[int]] = {number: [] for number in self._outside_embedder_audiences}
        for scanned in self.files.values():
            for target in (*scanned.links, *scanned.shown):
                if isinstance(target, int) and target in self.files and self.files[target].is_attachment:
                    embedders_by_file.setdefault(target, []).append(scanned.number)
        for number in [
            number
            for number, embedders in embedders_by_file.items()
            if self._is_plain_note(number, map(self.path, embedders))
        ]:
            del embedders_by_file[number]
        for number in self._unattached_documents(embedders_by_file):
            del embedders_by_file[number]
        for number in self._unattached_drawings(embedders_by_file):
            del embedders_by_file[number]
        for scanned in self.files.values():
            if scanned.needs_link and scanned.is_attachment and scanned.number not in embedders_by_file:
                scanned.rules = replace(scanned.rules, embedding_audiences=frozenset())
                self.converted.omissions.add(_UNLINKED_FILE_OMISSION, self.path(scanned.number).name)
        for number in embedders_by_file:
            scanned = self.files[number]
            scanned.rules = replace(
                scanned.rules, embedding_audiences=frozenset(self._outside_embedder_audiences.get(number, ()))
            )
        has_audience_changed = True
        while has_audience_changed:
            has_audience_changed = False
            for number, embedders in embedders_by_file.items():
                scanned = self.files[number]
                audiences = frozenset(
                    (
                        *(scanned.rules.embedding_audiences or ()),
                        *(self._embedding_audience(note, scanned) for note in embedders),
                    )
                )
                if audiences != scanned.rules.embedding_audiences:
                    scanned.rules = replace(scanned.rules, embedding_audiences=audiences)
                    has_audience_changed = True

    def _unattached_documents(self, embedded: Iterable[int]) -> list[int]:
        """Select the converted documents that are linked only by each other, like the pages of a website.

        These documents are not treated as attachments.
        """
        is_document = self.converted.conversions.is_document
        if not (documents := [number for number in embedded if is_document(self.path(number))]):
            return []
        reachable_files = self._reachable_from(
            scanned.number
            for scanned in self.files.values()
            if not scanned.is_attachment or scanned.is_drawing
        )
        return [number for number in documents if number not in reachable_files]

    def _unattached_drawings(self, embedded: Collection[int]) -> list[int]:
        """Select the drawings that only show each other, or their own rendered pictures."""
        drawings = [number for number in embedded if number in self.files and self.files[number].is_drawing]
        if not drawings:
            return []
        reachable_files = self._reachable_from(
            number
            for number, scanned in self.files.items()
            if number not in embedded or self._embedding_audience(number, scanned) == PRIVATE
        )
        return [number for number in drawings if number not in reachable_files]

    def _reachable_from(self, numbers: Iterable[int]) -> set[int]:
        """Follow all links from these files, and from the notes outside the import."""
        reachable_files = {*self._outside_embedder_audiences, *numbers}
        pending = list(reachable_files)
        while pending:
            scanned = self.files.get(pending.pop())
            for target in (*scanned.links, *scanned.shown) if scanned else ():
                if isinstance(target, int) and target not in reachable_files:
                    reachable_files.add(target)
                    pending.append(target)
        return reachable_files

    def _release_unrestricted_files(self) -> None:
        """Let drawings and the files on a canvas be items of their own, unless a note limits their readers.

        An attachment is listed with its note, and no note lists these files.
        """
        linked_files = {target for scanned in self.files.values() for target in scanned.links}
        for number, scanned in self.files.items():
            is_only_shown = number in self._shown_files and number not in linked_files
            is_markdown_drawing = scanned.is_drawing and not scanned.stays_file
            if scanned.rules.embedding_audiences and (is_markdown_drawing or is_only_shown):
                free_rules = replace(scanned.rules, embedding_audiences=None)
                if free_rules.decide(scanned.old_audience) == scanned.rules.decide(scanned.old_audience):
                    scanned.rules = free_rules

    def _is_plain_note(self, number: int, embedders: Iterable[Path]) -> bool:
        """Tell whether a `.txt` file is a separate note rather than an attachment.

        That is so if another `.txt` file links to it.
        """
        return _is_plain_text(self.path(number)) and any(map(_is_plain_text, embedders))

    def path(self, number: int) -> Path:
        """Return the path from which a file is read.

        For an entry of an export, this differs from the path that identifies the entry across imports.
        """
        path = self.name_index.paths[number]
        scanned = self.files.get(number)
        return scanned.file.path if scanned is not None and str(scanned.file.path) == path else Path(path)

    def _embedding_audience(self, number: int, attachment: ScannedFile) -> str:
        """Return the audience that the file `number` allows for an attachment that it embeds."""
        scanned = self.files[number]
        if scanned.is_doubted or scanned.is_kept_back:
            # The note may merely have changed, so its attachments keep their readers.
            return attachment.old_audience or PRIVATE
        return PRIVATE if scanned.is_retracted else scanned.rules.decide(scanned.old_audience)[0]

    def parsed_content(self, number: int) -> ParsedContent:
        """Return the content of a file, from memory or from disk. Blocking.

        Raises:
            CaptureError: the file can no longer be read, or has changed since the scan.
        """
        if (cached := self.content_cache.take(number)) is not None:
            return cached
        scanned = self.files[number]
        path = self.path(number)
        if number in self._reread_errors:
            raise self._reread_errors[number]
        try:
            parsed = self._read_and_parse_file(path)
            digest = digest_of_file(path, parsed)
        except (DomainError, OSError) as error:
            self._reread_errors[number] = (
                unreadable_error(path, error) if isinstance(error, OSError) else error
            )
            raise self._reread_errors[number] from None
        has_other_readers = parsed.audience != scanned.stated_audience and not is_kept_private(parsed)
        if has_other_readers or digest != scanned.file.digest:
            # It may be for fewer people by now.
            raise CaptureError("changed", "it changed while it was imported", "import it again")
        return parsed

    def read_as_legacy(self, path: Path) -> ParsedContent | None:
        """Read a site's page as release 0.4 did. Return None for other or unreadable files. Blocking."""
        if not self.sites.is_page(path):
            return None
        try:
            parsed = self.sites.translate_page(path, self.converted.capture(path), as_legacy=True)
        except (DomainError, OSError):
            return None
        return None if parsed.data is None else parsed

    def _read_and_parse_file(self, path: Path) -> ParsedContent:
        if self.own_exports is not None:
            self.own_exports.manifests.check_finished(path)
        if path in self.team_files.by_path:
            parsed = self.team_files.capture(path)
        else:
            parsed = self.sites.translate_page(path, self.converted.capture(path))
        return (
            parsed
            if self.people is None
            else with_stated_audience(parsed, self.people, self.requested_audience)
        )


def begin_scan(
    db: sqlite3.Connection,
    paths: Sequence[Path],
    *,
    people: PeopleView,
    request: ImportRequest,
    default_audience: str,
    converted: ConvertedExports,
    now: int,
) -> ImportScan:
    """Create the empty scan for an import of `paths`.

    The scan's `roots` are set so that links can lead to earlier imports. They cover the folders around
    `paths`, and earlier exports of the same programs.
    """
    roots = [*converted.folders, *converted.stable_roots]
    for path in paths:
        if path in converted.folders:
            continue
        roots += [path if path.is_dir() else path.parent, *import_roots_of(db, path)]
        if (vault := vault_of(path)) is not None:
            roots.append(vault)
    team_files = TeamFiles()
    team_files.add_exports(converted, request, people)
    return ImportScan(
        request.audience,
        default_audience,
        FileNameIndex(map(str, dict.fromkeys(roots))),
        outermost_folders(roots),
        sites=SiteFinder(
            paths,
            converted,
            FormerAddresses(db, request.former_addresses, request.audience),
            as_pages=request.pages,
            forced_paths=map(Path, request.also),
            everything=request.everything,
        ),
        team_files=team_files,
        own_exports=OwnExports(people, again=request.again, now=now),
        item_matcher=ExistingItemMatcher(db, people.me),
        people=people,
        named_paths=frozenset(paths),
        may_widen=request.widen,
        again=request.again,
        withdrawn=withdrawn_items_outside(db, request.audience)
        if request.audience and request.audience != PRIVATE and any(is_uploaded(path / "-") for path in paths)
        else (),
        saved_files=SavedFiles(db),
        retracted=None
        if request.again or not was_any_retracted(db)
        else FingerprintIndex((fingerprint, True) for fingerprint in retracted_fingerprints(db)),
        bookmarks=KnownBookmarks(people.me) if converted.exports else None,
        unconverted_notion_files=UnconvertedNotionFiles(db, converted),
        converted=converted,
    )


def _limit_to_copy(rules: AudienceRules, copy: SeparateCopy) -> AudienceRules:
    limit = clamp_audience(copy.audience, [rules.saved_from or copy.audience])
    return replace(rules, saved_from=limit, saved_reason=copy.reason)


def _is_plain_text(path: Path) -> bool:
    return path.suffix.lower() == _PLAIN_TEXT_SUFFIX


def _is_note(parsed: ParsedContent) -> bool:
    """Tell whether a file is a note, which never becomes an attachment, even if another note links to it."""
    name = (parsed.name or "").lower()
    return not parsed.is_drawing and (parsed.media_type == "text/markdown" or name.endswith(MARKUP_SUFFIXES))


def describe_failure(path: Path, error: DomainError | None) -> FailedFile:
    """Build the report of a failed file. The path is cut from the message, since it is shown beside it."""
    if error is None:
        return FailedFile(format_path(path), "")
    return FailedFile(
        format_path(path), joined(error.message.removeprefix(format_path(path)).strip(), error.hint)
    )


def _was_retracted(db: sqlite3.Connection, file: SourceFile, parsed: ParsedContent) -> bool:
    if was_retracted(db, file):
        return True
    if not parsed.media_type.startswith(("image/", "audio/")):
        return False
    # Earlier releases took a JPEG named .png for plain bytes, and the type is a part of the digest.
    try:
        digest = digest_of_file(file.path, replace(parsed, media_type=OCTET_STREAM))
    except OSError:
        return False  # The import reports a file that has gone.
    return was_retracted(db, replace(file, digest=digest))
