"""The table of an import's files, with what is known of each: fields, earlier item, audience rules and links.

A bounded cache keeps texts until they are written. Files that do not fit into the cache are read again then.
"""

import os
import sqlite3
from collections.abc import Collection, Iterable, Sequence
from dataclasses import field
from pathlib import Path

from pkn_protocol.control.steps import joined
from pkn_protocol.control.work import FailedFile, FileNote, ImportRequest
from pkn_protocol.file_formats import NOTE_SUFFIXES
from pkn_protocol.records.ids import Cid
from pkn_protocol.values import dataclass, value_class
from pknd.base.errors import DomainError
from pknd.formats.capture.exports.archive_privacy import is_kept_private
from pknd.formats.capture.fields.audience import GuessedLine
from pknd.formats.capture.files.parse_cache import ParseCache
from pknd.formats.capture.files.reading import format_path
from pknd.formats.capture.files.unreadable import unreadable_error
from pknd.formats.capture.notes.drawings import is_canvas
from pknd.formats.capture.parsed_content import CaptureError, ParsedContent
from pknd.formats.hidden_content import Aside
from pknd.importing.content_cache import ContentCache
from pknd.importing.limits import Cause, Limit, Verdict, combine
from pknd.importing.other_programs.converted_exports import ConvertedExports
from pknd.importing.other_programs.former_addresses import FormerAddresses
from pknd.importing.other_programs.sites import UPLOAD_FOLDERS, SiteFinder
from pknd.importing.round_trip.own_exports import OwnExports
from pknd.importing.round_trip.returning_files import ExportMatch
from pknd.importing.round_trip.team_files import TeamFiles
from pknd.items.contents.findings import (
    MAYBE_RESTRICTED,
    UNCLEANED,
    UNCOVERED_PICTURES,
    Concern,
    Finding,
    distinct,
    findings_of_fields,
    findings_of_file,
)
from pknd.items.contents.payloads import retains_location
from pknd.items.links.file_names import FileNameIndex
from pknd.items.links.targets import (
    outermost_folders,
    vault_of,
)
from pknd.items.publishing.attachments import is_document_or_text
from pknd.items.publishing.guessed_lines import read_as_prose
from pknd.items.publishing.stated_circles import with_stated_audience
from pknd.items.publishing.uploads import is_uploaded
from pknd.items.sources.files import digest_of_file
from pknd.items.sources.folder_choices import FolderChoice, FolderChoices
from pknd.items.sources.marks import list_marked_items
from pknd.items.sources.planning import AudienceRules
from pknd.social.trust.audiences import choose_audience
from pknd.social.trust.own_circles import PRIVATE, PUBLIC
from pknd.social.trust.view import PeopleView
from pknd.storage.store.sources.canonical_paths import is_export_entry
from pknd.storage.store.sources.import_stamps import LinkCounts
from pknd.storage.store.sources.imports import import_roots_of
from pknd.storage.store.sources.source_files import (
    Source,
    SourceFile,
)


@value_class
class OpenGuess:
    """The question whether to share a note although one of its lines seems to keep it private."""

    reason: str
    token: str  # Stands for the user's yes.
    audience: str  # The readers that a yes would give.
    has_password: bool


@value_class
class ScannedFile:
    """The facts about one file of an import. `ImportScan.verdict` says who may read it."""

    number: int
    file: SourceFile
    size: int
    rules: AudienceRules
    """What the request and the file itself say about its readers, before any check."""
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
    needs_link: bool = False
    """Whether the file is part of an export, and stays private unless a page embeds it or links to it."""
    predates_rules: bool = False
    """Whether a release up to 0.9 published the file's version. It is set only where that matters."""
    is_document: bool = False
    """Whether the file's text is known only after the reader of documents has parsed it."""
    document_warnings: tuple[str, ...] = ()
    findings: tuple[Finding, ...] = ()
    """The credentials and hidden content that readers would get with the file."""
    asides: tuple[Aside, ...] = ()
    has_omissions: bool = False
    has_text: bool = False
    is_blank: bool = False
    export_match: ExportMatch | None = None
    """The item that the file belongs to, if the file returns to the team or home that exported it."""
    is_own_export: bool = False
    """Whether `export_match` comes from the user's own export, rather than from a team's."""
    is_separate_copy: bool = False
    """Whether the file is a copy of an exported file. No item is matched to it by its name."""
    stated_audience: str | None = None
    """The audience that the file itself stated when it was read."""
    is_private_in_doubt: bool = False  # as in `ParsedContent`
    open_guess: OpenGuess | None = None
    overruled_lines: tuple[GuessedLine, ...] = ()
    agreed_keys: frozenset[str] = frozenset()
    """The findings to which the user has agreed together with `overruled_lines`."""

    @property
    def is_changed(self) -> bool:
        """Whether the file is new, or differs from its published version."""
        return self.source is None or self.source.digest != self.file.digest


@dataclass(slots=True)
class WrittenLinks:
    """The links of the files as they are written, by file number, and the notes whose links are unknown."""

    visible: dict[int, tuple[str, ...]] = field(default_factory=dict)
    shown: dict[int, tuple[str, ...]] = field(default_factory=dict)
    """The files that a canvas or drawing shows without a link."""
    hidden: dict[int, tuple[str, ...]] = field(default_factory=dict)
    """The links that readers do not get."""
    embedded: dict[int, list[str]] = field(default_factory=dict)
    """The names in those of the visible links that embed their files."""
    conflicted_notes: set[Path] = field(default_factory=set)
    """The notes that wait because they have a merge conflict."""
    read_errors: list[OSError] = field(default_factory=list)
    """Failed reads that leave it unknown which files a note embeds, or who reads that note."""

    def record_read_error(self, path: Path, cause: OSError | None) -> None:
        may_embed = path.name.lower().endswith(NOTE_SUFFIXES) or is_canvas(path.name)
        # A folder may have notes.
        if cause and (may_embed or not os.path.isfile(path)):  # noqa: PTH113
            self.read_errors.append(cause)


@dataclass(slots=True)
class ImportScan:
    """All files of an import by number, and the means to read each of them again."""

    requested_audience: str | None
    default_audience: str
    name_index: FileNameIndex
    roots: Sequence[Path] = ()
    """The folders whose earlier published files can be link targets too."""
    files: dict[int, ScannedFile] = field(default_factory=dict)
    unread: dict[Path, LinkCounts | None] = field(default_factory=dict)
    """The unchanged files that are not among `files`, with the counts of each text.

    None of them links to an attachment in `files`.
    """
    link_counts: dict[int, LinkCounts] = field(default_factory=dict)
    items: dict[int, Cid] = field(default_factory=dict)
    """Item ids by file number, for the files that have an item."""
    marked_items: dict[Cid, Source] = field(default_factory=dict)
    failed: list[FailedFile] = field(default_factory=list)
    notes: list[FileNote] = field(default_factory=list)
    """Messages about files that the user needs even if the files are unchanged."""
    own_exports: OwnExports | None = None
    people: PeopleView | None = None
    """The people and circles that files may name as their audience."""
    named_paths: frozenset[Path] = frozenset()
    """The files and folders that the user named."""
    sites: SiteFinder = field(default_factory=SiteFinder)
    team_files: TeamFiles = field(default_factory=TeamFiles)
    keeps_audience: bool = False
    """If true, an item keeps its audience unless its file states one. See `SelectedFiles`."""
    may_widen: bool = False
    choices: FolderChoices | None = None
    answer: str | None = None
    """The user's answer to who may read the named paths."""
    has_own_default: bool = True
    """Whether `default_audience` counts. Otherwise a new file for which nothing names readers is private."""
    converted: ConvertedExports = field(default_factory=ConvertedExports)
    content_cache: ContentCache = field(default_factory=ContentCache)
    parse_cache: ParseCache = field(default_factory=ParseCache)
    written_links: WrittenLinks = field(default_factory=WrittenLinks)
    linked: set[int | Cid] = field(default_factory=set)
    """The files and items that contain a link, or are the target of one.

    When a file is published, its new item is added to `items` only if the file is in this set.
    """
    embedded: set[int | None] = field(default_factory=set)
    """The documents that a text embeds or a canvas shows, among other files."""
    _limits: dict[int, tuple[Limit, ...]] = field(default_factory=dict)
    _consents: dict[int, tuple[Cause, ...]] = field(default_factory=dict)
    _reread_errors: dict[int, DomainError] = field(default_factory=dict)
    """Errors from reading a file a second time, by file number.

    Such a file is not tried again, since the failure made the import's plan skip a check of the file.
    """

    @property
    def is_upload(self) -> bool:
        """Whether a browser has uploaded the files."""
        return any(is_uploaded(path / "-") for path in self.named_paths)

    def put(self, file: ScannedFile) -> None:
        """Add a file, or replace it by a copy with further facts."""
        self.files[file.number] = file

    def add_limits(self, limits: Iterable[tuple[int, Limit]]) -> None:
        """Record the result of a check, by file number. The check ends before its first limit counts."""
        for number, limit in list(limits):
            self._limits[number] = (*self._limits.get(number, ()), limit)

    def add_consents(self, cause: Cause, numbers: Iterable[int]) -> None:
        """Record that the user has agreed to share these files in spite of one check."""
        for number in numbers:
            self._consents[number] = (*self._consents.get(number, ()), cause)

    def verdict(self, number: int, *limits: Limit, assuming: Collection[Cause] = ()) -> Verdict:
        """Combine a file's limits so far. Further `limits` and consents (`assuming`) count for this call."""
        file = self.files[number]
        all_limits = (*self._limits.get(number, ()), *limits)
        return combine(
            file.rules, file.old_audience, all_limits, (*self._consents.get(number, ()), *assuming)
        )

    def find_choice(self, path: Path) -> FolderChoice | None:
        return None if self.choices is None else self.choices.find(path.parent)

    def is_unchosen(self, path: Path) -> bool:
        """Tell whether neither the request, a setting nor its folder says who may read a new file."""
        is_said = self.requested_audience or self.answer or self.has_own_default
        return not is_said and self.find_choice(path) is None

    def lacks_yes_to_public(self, path: Path) -> bool:
        """Tell whether a file's folder remembers `public`, which a command must say again for new files."""
        if self.keeps_audience or self.requested_audience or PUBLIC in (self.answer, self.default_audience):
            return False
        choice = self.find_choice(path)
        return choice is not None and choice.audience == PUBLIC

    def chosen_audience(self, path: Path) -> str | None:
        """Return the audience that a new file gets from a choice about its folder, if that choice counts."""
        if self.is_unchosen(path) or self.lacks_yes_to_public(path):
            return PRIVATE
        choice = self.find_choice(path)
        if choice is None and self.requested_audience is None:
            return self.answer
        if choice is None or choice.audience == self.requested_audience:
            return None
        if self.requested_audience is None:
            return choice.audience
        if self.keeps_audience:
            return choice.audience if any(map(choice.folder.is_relative_to, self.named_paths)) else None
        # The usual command for a whole folder must not undo the choice of fewer readers for a part of it.
        if path in self.named_paths or self.named_paths.isdisjoint(choice.folder.parents):
            return None
        audience = choose_audience(self.requested_audience, choice.audience, PRIVATE)
        return None if audience == self.requested_audience else audience

    def usual_audience(self, path: Path) -> str:
        """Return the audience that a new file at this path gets unless something limits it."""
        return self.chosen_audience(path) or self.requested_audience or self.default_audience

    def may_convert(self, db: sqlite3.Connection, path: Path) -> bool:
        """Tell whether a document may become a page. An exported file stays as it is. Blocking."""
        if self.sites.is_unused_scaffolding(path) or path in self.team_files.by_path:
            return False
        return self.own_exports is None or not self.own_exports.is_listed(db, path)

    def is_merely_linked(self, number: int, parsed: ParsedContent) -> bool:
        """Tell whether a file is a document or text with a place of its own, although notes link to it."""
        file = self.files[number]
        path = self.path(number)
        is_part = path in self.converted.conversions.attachment_paths or self.converted.is_converted_entry(
            path
        )
        if is_part or file.needs_link or file.is_drawing or number in self.embedded:
            return False
        return is_document_or_text(parsed.media_type, parsed.name) and not UPLOAD_FOLDERS.search(
            path.as_posix()
        )

    def list_findings(self, path: Path, parsed: ParsedContent, *, is_exported: bool) -> tuple[Finding, ...]:
        """List the findings that count for a file. `is_exported` means that pkn has exported it."""
        findings = tuple(distinct([*findings_of_file(parsed), *findings_of_fields(parsed)]))
        if self.converted.may_be_restricted(path):
            findings += (MAYBE_RESTRICTED,)
        if path in self.converted.conversions.shape_warnings:
            findings += (UNCOVERED_PICTURES,)
        is_uncleaned = retains_location(parsed)
        if not findings and not is_uncleaned:
            return ()
        if path in self.converted.conversions.attachment_paths and not parsed.is_from_mail:
            # The user is asked about the page that was made from it.
            findings = tuple(finding for finding in findings if finding.concern is Concern.CREDENTIAL)
        if is_uncleaned:
            findings += (UNCLEANED,)
        if is_exported or self.converted.is_converted_entry(path):
            return tuple(finding for finding in findings if finding.concern is not Concern.OPAQUE)
        return findings

    def pair_pages_with_originals(self) -> list[tuple[ScannedFile, ScannedFile]]:
        """Pair each converted page with the document that is attached to it."""
        conversions = self.converted.conversions
        on_disk = {path: conversions.path_on_disk(path) for path in conversions.attachment_paths}
        files = {self.path(number): file for number, file in self.files.items()} if on_disk else {}
        return [(files[page], files[path]) for path, page in on_disk.items() if {page, path} <= files.keys()]

    def is_on_disk(self, file: ScannedFile) -> bool:
        """Tell whether a file is one of the user's own, and not an upload or an entry of an export."""
        path = file.file.path
        is_entry = str(path) != self.name_index.paths[file.number] or is_export_entry(path)
        is_edited = file.source is not None and file.source.digest != file.file.digest
        is_as_exported = file.export_match is not None and not (file.is_own_export and is_edited)
        return not (is_entry or is_as_exported or is_uploaded(path) or path in self.team_files.by_path)

    def postpone(self, number: int) -> None:
        """Remove a file from this scan, and leave it for a later import."""
        scanned = self.files.pop(number)
        self._limits.pop(number, None)
        self.written_links.visible.pop(number, None)
        self.written_links.shown.pop(number, None)
        self.content_cache.take(number)
        if scanned.source is None:
            self.items.pop(number, None)

    def path(self, number: int) -> Path:
        """Return the path from which a file is read.

        For an entry of an export, this differs from the path that identifies the entry across imports.
        """
        path = self.name_index.paths[number]
        scanned = self.files.get(number)
        return scanned.file.path if scanned is not None and str(scanned.file.path) == path else Path(path)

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
            parsed = self.parse_file(path)
            digest = digest_of_file(path, parsed)
        except (DomainError, OSError) as error:
            self._reread_errors[number] = (
                unreadable_error(path, error) if isinstance(error, OSError) else error
            )
            raise self._reread_errors[number] from None
        if parsed.guess and parsed.guess.lines == scanned.overruled_lines and self.people is not None:
            parsed = read_as_prose(parsed, self.people, self.requested_audience)
        has_other_readers = parsed.audience != scanned.stated_audience and not is_kept_private(parsed)
        if has_other_readers or digest != scanned.file.digest:
            # It may be for fewer people by now.
            self._reread_errors[number] = CaptureError(
                "changed", "it changed while it was imported", "import it again"
            )
            raise self._reread_errors[number]
        return parsed

    def read_as_legacy(self, path: Path) -> ParsedContent | None:
        """Read a site's page as release 0.4 did. Return None for other or unreadable files. Blocking."""
        if not self.sites.is_page(path):
            return None
        try:
            parsed = self.sites.translate_page(path, self.converted.capture(path), as_legacy=True)
        except DomainError, OSError:
            return None
        return None if parsed.data is None else parsed

    def parse_file(self, path: Path) -> ParsedContent:
        if self.own_exports is not None:
            self.own_exports.manifests.check_finished(path)
        with self.parse_cache.in_use():
            if path in self.team_files.by_path and not self.converted.conversions.has_tried(path):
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
    parse_cache: ParseCache,
    now: int,
    keeps_audience: bool,
    is_followed: bool,
    has_own_default: bool,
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
    choices = FolderChoices(db)
    if not keeps_audience:
        folders = [path for path in paths if path.is_dir() and path not in converted.folders]
        folders = [folder for folder in folders if not is_uploaded(folder / "-")]
        choices.add_request(request, folders, now, is_followed=is_followed)
    if request.choice is not None:
        for export in converted.exports:
            if export.format.is_zipped_folder:
                choices.add(FolderChoice(export.output.folder, request.choice, now), is_lasting=False)
    return ImportScan(
        request.audience,
        default_audience,
        FileNameIndex(map(str, dict.fromkeys(roots))),
        outermost_folders(roots),
        sites=SiteFinder(
            paths,
            converted,
            FormerAddresses(db, request.former_addresses, request.audience),
            as_pages=bool(request.pages),
            forced_paths=map(Path, request.also),
            everything=request.everything,
        ),
        team_files=team_files,
        own_exports=OwnExports(people, again=request.again, now=now),
        people=people,
        named_paths=frozenset(paths),
        keeps_audience=keeps_audience,
        may_widen=bool(request.widen),
        choices=choices,
        marked_items=list_marked_items(db),
        answer=request.choice,
        has_own_default=has_own_default,
        converted=converted,
        parse_cache=parse_cache,
    )


def describe_failure(path: Path, error: DomainError | None) -> FailedFile:
    """Build the report of a failed file. The path is cut from the message, since it is shown beside it."""
    if error is None:
        return FailedFile(format_path(path), "")
    return FailedFile(
        format_path(path), joined(error.message.removeprefix(format_path(path)).strip(), error.hint)
    )
