"""First reading of all files of an import: their fields, audience and links.

Links mean something only once the names of all files are known, and a picture is for those who may read the
notes that show it. So everything is read before anything is written. Texts are kept for the writing, as far
as a bounded part of memory holds them; the others are read again.
"""

from __future__ import annotations

import os
import sqlite3
from collections import deque
from collections.abc import Container, Iterable, Mapping, Sequence
from dataclasses import field, replace
from pathlib import Path

from pkn_protocol.control.steps import Notice, NoticeCode, joined
from pkn_protocol.control.work import FailedFile, ImportRequest
from pkn_protocol.file_formats import NOTE_SUFFIXES
from pkn_protocol.records.ids import Cid
from pkn_protocol.values import dataclass
from pknd.base.errors import DomainError
from pknd.formats.capture.exports.unread import is_kept_private
from pknd.formats.capture.files.folder import FoundFile
from pknd.formats.capture.files.media_types import PLAIN_BYTES
from pknd.formats.capture.files.reading import shown
from pknd.formats.capture.files.unreadable import cause_of, unreadable
from pknd.formats.capture.omissions import OmissionKind
from pknd.formats.capture.parsed_content import CaptureError, ParsedContent
from pknd.formats.capture.syntax.conflicts import has_conflict_marks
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
from pknd.social.trust.audiences import choose_audience, widens_audience
from pknd.social.trust.own_circles import PRIVATE
from pknd.social.trust.view import PeopleView
from pknd.storage.store.contents.files import BlockFiles
from pknd.storage.store.records.audience_changes import is_withdrawn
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
from pknd.transfer.importing.converted_exports import ConvertedExports
from pknd.transfer.importing.file_marks import head_of
from pknd.transfer.importing.former_addresses import FormerAddresses
from pknd.transfer.importing.kept_contents import KeptContents
from pknd.transfer.importing.known_entries import KnownBookmarks
from pknd.transfer.importing.moved_texts import find_moves
from pknd.transfer.importing.outside_notes import links_of_left_out, shown_before
from pknd.transfer.importing.returning_files import Return
from pknd.transfer.importing.sites import SCAFFOLDING, Sites
from pknd.transfer.importing.team_files import TeamFiles
from pknd.transfer.importing.vault_folders import VaultFolders

_PLAIN_TEXT = ".txt"
_UNLINKED = OmissionKind(
    "file of an export that no page links",
    "files of an export that no page links",
    "kept private",
    "you can share each by itself",
)

IN_CONFLICT = Notice(
    "it has the marks of a merge conflict; resolve that, and it goes out by itself",
    code=NoticeCode.MERGE_CONFLICT,
)
MAY_BE_RENAMED = "it is much like a missing note that had other readers"


@dataclass(slots=True)
class ScannedFile:
    """File that was read. `source` is the item that it was published as, for the audience `before`. `links`
    are numbers of files and ids of items, in order. `is_shown`: a picture or an attachment, whose audience is
    that of the notes that show it. `has_place`: it may say where it was taken, also when it is cleaned."""

    number: int
    file: SourceFile
    size: int
    readers: AudienceRules
    source: Source | None = None
    noted: Source | None = None  # as in `plan_file`
    before: str | None = None
    links: tuple[int | Cid, ...] = ()
    targets: tuple[tuple[str, int | Cid | None], ...] = ()
    """Each link as it is written, and its target."""
    notes: tuple[str, ...] = ()
    is_file: bool = False
    """It stays a file, and becomes no page."""
    is_shown: bool = False
    has_place: bool = False
    needs_link: bool = False
    """It is a file of an export, and stays private unless a page shows or links it."""
    is_shared_archive: bool = False
    """An earlier release imported it for others, without looking into it."""
    is_doubted: bool = False
    """It may have been retracted or private, and is not shared unasked."""
    is_retracted: bool = False
    """It was taken back, and is not to come again unasked."""
    is_withdrawn: bool = False
    """It is an upload, and its item was moved to other readers. It counts as retracted."""
    is_kept_back: bool = False
    """It was kept back before, and waits for a yes."""
    is_blank: bool = False
    returns: Return | None = None


@dataclass(slots=True)
class ImportScan:
    """All files of an import. `items` has the item of each file number, as far as it is one. Links may also
    mean files that were published before from below `roots`. `Chosen` explains `keeps`, `renamed`
    and `doubted`."""

    asked: str | None
    default: str
    names: FileNameIndex
    roots: Sequence[Path] = ()
    files: dict[int, ScannedFile] = field(default_factory=dict)
    items: dict[int, Cid] = field(default_factory=dict)
    failed: list[FailedFile] = field(default_factory=list)
    returned: ExistingItemMatcher | None = None
    people: PeopleView | None = None
    """The people and circles that files may name as their audience."""
    typed: frozenset[Path] = frozenset()
    """The files and folders that the user named."""
    sites: Sites = field(default_factory=Sites)
    teams: TeamFiles = field(default_factory=TeamFiles)
    keeps: bool = False
    widen: bool | None = None
    saved: SavedFiles | None = None
    retracted: FingerprintIndex[bool] | None = None
    """Texts of retracted files; None if the user wants those files again."""
    withdrawn: Container[tuple[str | None, str]] = ()
    """Names and titles of the items that an upload must not give back to their earlier readers."""
    renamed: Mapping[Path, Path] = field(default_factory=dict)
    doubted: Container[Path] = ()
    moves: dict[Path, Path] = field(default_factory=dict)
    """Earlier paths of texts whose old or new path is taken."""
    is_followed: bool = False
    bookmarks: KnownBookmarks | None = None
    converted: ConvertedExports = field(default_factory=ConvertedExports)
    folders: VaultFolders = field(default_factory=VaultFolders)
    kept: KeptContents = field(default_factory=KeptContents)
    linked: set[int | Cid] = field(default_factory=set)
    """Both ends of all links. New items of other files are not noted in `items`."""
    new_chars: int = 0
    """Length of all new or changed texts that were read."""
    _taken: set[Path] = field(default_factory=set)
    _vacated: set[Path] = field(default_factory=set)
    """Paths whose items have gone with their texts."""
    _conflicted: set[Path] = field(default_factory=set)
    _awaited: dict[int, Path] = field(default_factory=dict)
    """Attachments, each with a note in conflict that shows it."""
    _readers: dict[AudienceRules, AudienceRules] = field(default_factory=dict)
    """Most files have the same ones, and share one object."""
    _hrefs: dict[int, tuple[str, ...]] = field(default_factory=dict)
    _hidden_hrefs: dict[int, tuple[str, ...]] = field(default_factory=dict)
    _shown_elsewhere: dict[int, set[str]] = field(default_factory=dict)
    _lost: dict[int, DomainError] = field(default_factory=dict)
    """Errors of second readings. They last, since the plan has skipped a check of such a file."""
    _unread: list[OSError] = field(default_factory=list)
    """Failed reads that hide which files a note shows, or to whom."""

    def read(self, db: sqlite3.Connection, files: BlockFiles, paths: Iterable[Path]) -> None:
        """Read some files; blocking."""
        self._read(db, files, paths, {})

    def follow_texts(self, db: sqlite3.Connection, files: BlockFiles, earlier: Mapping[Path, Path]) -> None:
        """Let items follow their texts, once all files are read. `earlier` moves are known from a scan."""
        if not (earlier or any(file.noted for file in self.files.values())):
            return
        numbers = {file.file.path: number for number, file in self.files.items() if self.is_on_disk(file)}
        changed = {
            path: file.file.content or b""
            for path, number in numbers.items()
            if (file := self.files[number]).noted is None or file.noted.file.content != file.file.content
        }
        if not (earlier or any(self.files[numbers[path]].noted for path in changed)):
            return
        self.moves = find_moves(db, files, changed)
        self._vacated = set(self.moves.values())
        for path, old in earlier.items():
            if path in changed and path not in self.moves and old not in self._vacated:
                self.moves[path] = old
                self._vacated.add(old)
        again = {}
        for path, number in numbers.items():
            source = self.files[number].source
            if path in self.moves or (source is not None and source.path in self._vacated):
                again[path] = number
                self.leave(number)
                self.items.pop(number, None)
                self._hidden_hrefs.pop(number, None)
        self._taken |= self._vacated
        self._read(db, files, again, again)

    def is_on_disk(self, file: ScannedFile) -> bool:
        """Tell the user's own files from uploads and entries of exports."""
        path = file.file.path
        is_entry = str(path) != self.names.paths[file.number] or path.is_relative_to(EXPORTS_ROOT)
        return not (is_entry or file.returns or is_uploaded(path) or path in self.teams.listed)

    def _read(
        self, db: sqlite3.Connection, files: BlockFiles, paths: Iterable[Path], numbers: Mapping[Path, int]
    ) -> None:
        known = has_sources(db)
        waiting = deque(paths)
        while waiting:
            path = waiting.popleft()
            if self.sites.holds_back(path) and source_at(db, self.converted.place(path)) is None:
                self.sites.held.add(path)
                continue
            if path not in numbers and self.sites.is_repeated(path):
                continue
            number = numbers[path] if path in numbers else self.names.add(str(path))
            try:
                parsed = self._capture(path)
                choose_audience(None, parsed.audience, self.default)
                place = self.converted.place(path)
                file = snapshot_file(place, parsed, aliases_of(parsed))
                hrefs = hrefs_of(parsed)
                waiting += self.sites.brought_by(path, hrefs) if hrefs else ()
            except (DomainError, OSError) as error:
                self.failed.append(
                    failure(path, unreadable(path, error) if isinstance(error, OSError) else error)
                )
                self._note_unread(path, cause_of(error, path))
                continue
            self.names.set_aliases(number, file.names)
            # An upload is no moved file: its twin may be an item for other readers.
            # Nor is a file of a team's export, whose twin stays with the old team.
            is_teams = path in self.teams.listed
            has_past = not (is_uploaded(place) or is_teams)
            noted = source_at(db, place) if known else None
            if (
                self.is_followed
                and _is_in_conflict(path, parsed)
                and not (noted and noted.digest == file.digest)
            ):
                self._conflicted.add(path)
                self.failed.append(FailedFile(shown(path), IN_CONFLICT))
                continue
            source = noted if is_teams else None
            returns = None
            if (returning := self.teams.returning.get(path)) and self.people:
                returns = returning.find(db, files, file, parsed, noted, self.people)
                source = returns.source if returns else source
            if known and has_past:
                source = self._source_of(db, file)
            if source is not None and source.digest != file.digest:
                earlier = self.as_released(path)
                if earlier is not None and digest_of_file(place, earlier) == source.digest:
                    # Only pkn has changed. A version would undo the trash, or conflict with an edit.
                    source = replace(source, file=replace(source.file, digest=file.digest))
            if source is not None and source.path != place and path in self.converted.conversions.attached:
                # An equal file belongs to another page, which may have other readers.
                source = None
            if source is None and self.returned is not None and has_past:
                source = self.returned.match_file(db, file, parsed)
            elif source is not None and self.returned is not None:
                source = self.returned.advance_source(db, source, file, parsed)
            if source is None and self.bookmarks is not None and not is_teams:
                source = self.bookmarks.take(db, file, parsed)
                if source is not None and source.digest == file.digest and self.returned is not None:
                    self.returned.matched_sources.append(source)
            one = ScannedFile(
                number,
                file,
                parsed.size,
                self._readers_of(db, parsed, source, path),
                source,
                noted,
                notes=content_warnings(parsed),
                is_file=parsed.kind == "file",
                is_blank=parsed.text is not None and not parsed.text.strip(),
                returns=returns,
            )
            if source is None and self.retracted is not None:
                one.is_retracted = _was_retracted(db, file, parsed) or any(
                    self.retracted.find_matches(parsed.text)
                )
            if returns and not source:
                one.is_retracted = True
            elif not (has_past or returns) and (parsed.name, parsed.title) in self.withdrawn:
                one.is_retracted = one.is_withdrawn = True
            one.has_place = retains_location(parsed)
            is_note = _is_note(parsed) and not self.converted.conversions.is_document(path)
            one.is_shown = (parsed.audience is None or is_kept_private(parsed)) and not is_note
            if parsed.audience is None and path not in self.typed and self.converted.needs_link(path):
                one.is_shown = one.needs_link = True
            self.files[number] = one
            if hrefs:
                self._hrefs[number] = hrefs
            for kind, name in parsed.omissions:
                self.converted.omissions.add(kind, name or path.name)
            before = None if source is None else audience_of_source(db, source)
            if source is None and parsed.audience is None and place in self.doubted:
                one.readers, before = (
                    replace(one.readers, stated_in_file=PRIVATE, reason=MAY_BE_RENAMED),
                    PRIVATE,
                )
            if hidden := private_hrefs(parsed, before):
                self._hidden_hrefs[number] = hidden
            if source is not None:
                self._taken.add(source.path)
                self.items[number] = source.item
                one.before = before
                one.is_shown = one.is_shown and not returns and not is_standalone(db, source.item)
                if is_kept_private(parsed) and source.digest == file.digest and one.before:
                    # The user may have shared this very archive. It keeps its readers, and gets no others.
                    one.readers = replace(one.readers, stated_in_file=one.before)
                    one.is_shared_archive = one.before != PRIVATE and not is_standalone(db, source.item)
            if source is None or source.digest != file.digest:
                self.kept.put(number, parsed)
                self.new_chars += len(parsed.text or "")

    def _readers_of(
        self, db: sqlite3.Connection, parsed: ParsedContent, source: Source | None, path: Path
    ) -> AudienceRules:
        # The usual command for a whole folder must not undo a move to fewer readers.
        stays = (
            source is not None
            and path not in self.typed
            and is_withdrawn(db, source.item)
            and widens_audience(audience_of_source(db, source) or PRIVATE, self.asked or PRIVATE, self.people)
        )
        readers = AudienceRules(
            self.default,
            self.asked,
            parsed.audience,
            parsed.audience_reason,
            keeps_existing=self.keeps or stays,
            saved_from=None
            if self.saved is None or path in self.teams.listed
            else self.saved.audience_limit(db, parsed, source),
            may_widen=bool(self.widen),
            people=self.people,
        )
        return self._readers.setdefault(readers, readers)

    def _source_of(self, db: sqlite3.Connection, file: SourceFile) -> Source | None:
        if file.path in self.moves:
            return source_at(db, self.moves[file.path])
        if file.path in self._vacated:
            return find_moved_source(db, file, self._taken)
        return self._renamed(db, file.path) or find_source(db, file, self._taken)

    def _renamed(self, db: sqlite3.Connection, path: Path) -> Source | None:
        """Find the item of a file whose earlier path is known."""
        before = self.renamed.get(path)
        if before is None or before in self._taken:
            return None
        return source_at(db, path) or source_at(db, before)

    def leave(self, number: int) -> None:
        """Leave a file for a later import."""
        one = self.files.pop(number)
        self._hrefs.pop(number, None)
        self.kept.take(number)
        if one.source is None:
            self.items.pop(number, None)

    def add_published(self, db: sqlite3.Connection, files: BlockFiles) -> None:
        """Add what was published before from the same folders and is not imported now: links may mean it, and
        it may show what is."""
        has_shown = any(one.is_shown for one in self.files.values())
        if not self._hrefs and not has_shown:
            return
        before = [
            one for root in self.roots for one in sources_below(db, root) if one.path not in self._taken
        ]
        for source in before:
            number = self.names.add(str(source.path))
            self.names.set_aliases(number, source.file.names)
            self.items[number] = source.item
        if has_shown:
            for number, audience in shown_before(
                db, files, before, self.names, self._is_shown_by, self._unread
            ):
                self._note_shown(number, audience)
        others = {item for number, item in self.items.items() if number not in self.files}
        for one in self.files.values():
            if one.is_shown and one.source is not None:
                for item, audience in imported_items_linking_to(db, one.source.item):
                    if item in others:
                        self._note_shown(one.number, audience)

    def add_left_out(self, left_out: Sequence[FoundFile]) -> None:
        """Count the notes that are not imported as private ones, for the files that they show; blocking."""
        if not any(one.is_shown for one in self.files.values()):
            return
        for found in left_out:
            self._note_unread(found.path, found.cause)
        for path, href in links_of_left_out(
            left_out, [Path(file.path) for file in self.failed], self._unread
        ):
            number = self.names.find(href, str(path))
            if number in self.files and self.files[number].is_shown:
                self._note_shown(number, PRIVATE)
                if path in self._conflicted:
                    self._awaited[number] = path

    def _note_unread(self, path: Path, cause: OSError | None) -> None:
        # A folder may have notes.
        if cause and (path.name.lower().endswith(NOTE_SUFFIXES) or not os.path.isfile(path)):  # noqa: PTH113 - this one never raises
            self._unread.append(cause)

    def _narrow_or_wait(self) -> None:
        """Narrow audiences as if an unread note were private and showed every file. Files that would lose
        readers by that wait, since the note may as well be shared."""
        attachments = [
            file
            for file in self.files.values()
            if file.is_shown and (self._unread or file.number in self._awaited)
        ]
        for file in attachments:
            self._note_shown(file.number, PRIVATE)
        self._narrow()
        for file in attachments:
            unlimited = replace(file.readers, embedding_audiences=None)
            audience, path = unlimited.decide(file.before)[0], self.path(file.number)
            if audience == file.readers.decide(file.before)[0]:
                # The assumed note makes it no attachment.
                file.readers = file.readers if file.number in self.linked else unlimited
            elif audience == file.before and file.source and file.source.digest == file.file.digest:
                file.readers = unlimited
            elif self._unread:
                self.failed.append(failure(path, unreadable(path, self._unread[0])))
                self.leave(file.number)
            else:
                note = shown(self._awaited[file.number])
                self.failed.append(FailedFile(shown(path), f"it waits for the merge conflict in {note}"))
                self.leave(file.number)

    def _note_shown(self, number: int, audience: str) -> None:
        """Note for whom a file is shown by a note that is not imported now."""
        self._shown_elsewhere.setdefault(number, set()).add(audience)

    def _is_shown_by(self, number: int, note: Source) -> bool:
        """Whether a file that a note links to is a picture or an attachment of it."""
        one = self.files.get(number)
        return one is not None and one.is_shown and not self._is_plain_note(number, [note.path])

    def resolve(self) -> None:
        """Find out what links mean, and from that who may read pictures and attachments; blocking."""
        for held in sorted(self.sites.held):
            self.converted.omissions.add(SCAFFOLDING, held.name)
        for number, hrefs in self._hrefs.items():
            path = self.names.paths[number]
            targets = [item_id_in_link(href) or self.names.find(href, path) for href in hrefs]
            found = dict.fromkeys(target for target in targets if target is not None and target != number)
            self.files[number].links = tuple(found)
            self.files[number].targets = tuple(zip(hrefs, targets, strict=True))
            self.linked.update(found, (number,))
        self._hrefs.clear()
        for number, hrefs in self._hidden_hrefs.items():
            # A hidden comment counts as a private note.
            for named in {self.names.find(href, self.names.paths[number]) for href in hrefs}:
                if named is not None and named in self.files and self.files[named].is_shown:
                    self._note_shown(named, PRIVATE)
        self._narrow_or_wait()
        for one in self.files.values():
            if one.before is not None and one.readers.decide(one.before)[0] != one.before:
                # Links to the file mean the item that it becomes now.
                del self.items[one.number]

    def _narrow(self) -> None:
        """Narrow the audience of files to the readers of the notes that show them; an attachment may show
        another one."""
        showing: dict[int, list[int]] = {number: [] for number in self._shown_elsewhere}
        for one in self.files.values():
            for target in one.links:
                if isinstance(target, int) and target in self.files and self.files[target].is_shown:
                    showing.setdefault(target, []).append(one.number)
        for number in [
            number for number, by in showing.items() if self._is_plain_note(number, map(self.path, by))
        ]:
            del showing[number]
        for number in self._documents_of_no_note(showing):
            del showing[number]
        for one in self.files.values():
            if one.needs_link and one.is_shown and one.number not in showing:
                one.readers = replace(one.readers, embedding_audiences=frozenset())
                self.converted.omissions.add(_UNLINKED, self.path(one.number).name)
        for number in showing:
            one = self.files[number]
            one.readers = replace(
                one.readers, embedding_audiences=frozenset(self._shown_elsewhere.get(number, ()))
            )
        changed = True
        while changed:
            changed = False
            for number, by in showing.items():
                one = self.files[number]
                most = frozenset(
                    (*(one.readers.embedding_audiences or ()), *(self._reach(note, one) for note in by))
                )
                if most != one.readers.embedding_audiences:
                    one.readers, changed = replace(one.readers, embedding_audiences=most), True

    def _documents_of_no_note(self, showing: Iterable[int]) -> list[int]:
        """Select the converted documents that only link to each other, as the pages of a site do."""
        is_document = self.converted.conversions.is_document
        if not (documents := [number for number in showing if is_document(self.path(number))]):
            return []
        reached = {*self._shown_elsewhere, *(one.number for one in self.files.values() if not one.is_shown)}
        waiting = list(reached)
        while waiting:
            links = self.files[at].links if (at := waiting.pop()) in self.files else ()
            waiting += (found := {one for one in links if isinstance(one, int)} - reached)
            reached |= found
        return [number for number in documents if number not in reached]

    def _is_plain_note(self, number: int, by: Iterable[Path]) -> bool:
        """Tell whether a plain text is a note among others, and not the attachment of one."""
        return _is_plain(self.path(number)) and any(map(_is_plain, by))

    def path(self, number: int) -> Path:
        """Return where a file is read; an entry of an export is known by another place."""
        path, one = self.names.paths[number], self.files.get(number)
        return one.file.path if one is not None and str(one.file.path) == path else Path(path)

    def _reach(self, number: int, attachment: ScannedFile) -> str:
        """Find the audience of a file that shows others."""
        one = self.files[number]
        if one.is_doubted or one.is_kept_back:
            # The note may merely have changed, so its attachments keep their readers.
            return attachment.before or PRIVATE
        return PRIVATE if one.is_retracted else one.readers.decide(one.before)[0]

    def parsed_content(self, number: int) -> ParsedContent:
        """Get the content of a file, from memory or from disk; blocking.

        Raises:
            CaptureError: it cannot be read any more, or says something else now.
        """
        if (kept := self.kept.take(number)) is not None:
            return kept
        one, path = self.files[number], self.path(number)
        if number in self._lost:
            raise self._lost[number]
        try:
            parsed = self._capture(path)
            digest = digest_of_file(path, parsed)
        except (DomainError, OSError) as error:
            self._lost[number] = unreadable(path, error) if isinstance(error, OSError) else error
            raise self._lost[number] from None
        has_other_readers = parsed.audience != one.readers.stated_in_file and not is_kept_private(parsed)
        if has_other_readers or digest != one.file.digest:
            # It may be for fewer people by now.
            raise CaptureError("changed", "it changed while it was imported", "import it again")
        return parsed

    def as_released(self, path: Path) -> ParsedContent | None:
        """Read a site's page as release 0.4 did; None for another file, or one that has gone. Blocking."""
        if not self.sites.is_page(path):
            return None
        try:
            parsed = self.sites.translated(path, self.converted.capture(path), as_released=True)
        except (DomainError, OSError):
            return None
        return None if parsed.data is None else parsed

    def _capture(self, path: Path) -> ParsedContent:
        if path in self.teams.listed:
            parsed = self.teams.capture(path)
        else:
            parsed = self.sites.translated(path, self.converted.capture(path))
        return parsed if self.people is None else with_stated_audience(parsed, self.people, self.asked)


def begin_scan(
    db: sqlite3.Connection,
    paths: Sequence[Path],
    *,
    people: PeopleView,
    request: ImportRequest,
    default: str,
    converted: ConvertedExports,
) -> ImportScan:
    """Begin the survey of files and folders, with what was published before from the folders around them, or
    from earlier exports of the same programs."""
    roots = [*converted.folders, *converted.places]
    for path in paths:
        if path in converted.folders:
            continue
        roots += [path if path.is_dir() else path.parent, *import_roots_of(db, path)]
        if (vault := vault_of(path)) is not None:
            roots.append(vault)
    teams = TeamFiles()
    teams.admit(converted, request, people)
    return ImportScan(
        request.audience,
        default,
        FileNameIndex(map(str, dict.fromkeys(roots))),
        outermost_folders(roots),
        sites=Sites(
            paths,
            converted,
            FormerAddresses(db, request.former_addresses, request.audience),
            as_pages=request.pages,
            wanted=map(Path, request.also),
            everything=request.everything,
        ),
        teams=teams,
        returned=ExistingItemMatcher(db, people.me),
        people=people,
        typed=frozenset(paths),
        widen=request.widen,
        withdrawn=withdrawn_items_outside(db, request.audience)
        if request.audience and request.audience != PRIVATE and any(is_uploaded(one / "-") for one in paths)
        else (),
        saved=SavedFiles(db),
        retracted=None
        if request.again or not was_any_retracted(db)
        else FingerprintIndex((one, True) for one in retracted_fingerprints(db)),
        bookmarks=KnownBookmarks(people.me) if converted.exports else None,
        converted=converted,
    )


def _is_in_conflict(path: Path, parsed: ParsedContent) -> bool:
    """Look for conflict marks in the file itself, since the text lacks the front matter."""
    if parsed.text is None:
        return False
    is_whole = parsed.data is not None and parsed.media_type != "text/markdown"
    text = parsed.text if is_whole else head_of(path).decode("utf-8", "replace")
    return has_conflict_marks(text, is_note=path.name.lower().endswith(NOTE_SUFFIXES))


def _is_plain(path: Path) -> bool:
    return path.suffix.lower() == _PLAIN_TEXT


def _is_note(parsed: ParsedContent) -> bool:
    """Tell whether a file is a text of its own, whoever links to it."""
    name = (parsed.name or "").lower()
    return parsed.media_type == "text/markdown" or name.endswith(MARKUP_SUFFIXES)


def failure(path: Path, error: DomainError | None) -> FailedFile:
    """Describe a failure without the path, which stands beside it."""
    if error is None:
        return FailedFile(shown(path), "")
    return FailedFile(shown(path), joined(error.message.removeprefix(shown(path)).strip(), error.hint))


def _was_retracted(db: sqlite3.Connection, file: SourceFile, parsed: ParsedContent) -> bool:
    if was_retracted(db, file):
        return True
    if not parsed.media_type.startswith(("image/", "audio/")):
        return False
    # Earlier releases took a JPEG named .png for plain bytes, and the type is a part of the digest.
    try:
        digest = digest_of_file(file.path, replace(parsed, media_type=PLAIN_BYTES))
    except OSError:
        return False  # The import reports a file that has gone.
    return was_retracted(db, replace(file, digest=digest))
