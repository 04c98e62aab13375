"""Files that were kept back before, and gain readers only by a yes (docs/importing.md)."""

from __future__ import annotations

import sqlite3
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import field
from pathlib import Path

from pkn_protocol.control.work import FileNote, ImportRequest
from pkn_protocol.values import dataclass
from pknd.formats.capture.files.reading import shown
from pknd.social.trust.audiences import widens_audience
from pknd.social.trust.own_circles import PRIVATE
from pknd.storage.store.sources.kept_back import (
    Extent,
    KeptBackFile,
    Reason,
    find_kept_back,
    has_kept_back_files,
    release_kept_back,
    remember_kept_back,
)
from pknd.storage.store.sources.source_files import (
    Source,
    audience_of_source,
    has_sources,
    sources_with_content,
)
from pknd.transfer.importing.file_marks import Marks, marks_of
from pknd.transfer.importing.file_selection import SelectedFiles
from pknd.transfer.importing.remembering import MAX_IN_FOLDERS
from pknd.transfer.importing.scan import ImportScan, ScannedFile

_LIKE_NARROWER = "it has the text or the name of a note for fewer readers"
WHY: dict[str, str] = {
    Reason.IGNORED: "it was ignored before, or is a copy of an ignored file",
    Reason.TEMPLATE: "it was ignored before, or is a copy of an ignored file",
    Reason.SECRET: "it was left out before for a key or password",
    Reason.NARROWER: _LIKE_NARROWER,
    Reason.TWIN: _LIKE_NARROWER,
}
_OF_ITEMS = (Reason.NARROWER, Reason.TWIN)


@dataclass(slots=True)
class _Match:
    """What the memory has of a file: `rows` of files, and those of the `folders` above it."""

    rows: list[KeptBackFile] = field(default_factory=list)
    folders: list[tuple[Path, KeptBackFile]] = field(default_factory=list)


class KeptFiles:
    """Check of one import's files against the memory. Its methods block, and are called in their order."""

    def __init__(self, scan: ImportScan, request: ImportRequest, chosen: SelectedFiles | None) -> None:
        self.waiting: list[FileNote] = []
        self.shared: list[FileNote] = []
        """Files that a script shares without a yes."""
        self._scan = scan
        self._request = request
        self._chosen = chosen
        self._allowed = set(map(Path, request.also))
        self._allowed.update(chosen.allowed if chosen else ())
        self._marks: dict[int, Marks] = {}
        self._matches: dict[int, _Match] = {}
        self._folders: dict[Path, list[tuple[Path, KeptBackFile]]] = {}
        self._rows: list[KeptBackFile] = []
        self._released: list[tuple[Marks, str, tuple[bytes, ...]]] = []
        self._opened: set[tuple[Path, bytes]] = set()
        self._waiting_paths = [file.path for file in chosen.left_out if file.waits] if chosen else []

    def look_up(self, db: sqlite3.Connection) -> None:
        """Find the files in the memory. This follows their reading at once, since they may change."""
        has_rows = has_kept_back_files(db)
        has_items = has_sources(db)
        for number, file in self._on_disk() if has_rows or has_items else ():
            match = _Match(list(self._narrower_items(db, file)) if has_items else [])
            if (has_rows or match.rows) and (marks := marks_of(file.file.path)) is not None:
                self._marks[number] = marks
                match.rows += matching_rows(db, marks, file.file.content or b"", is_new=file.source is None)
                match.folders = self._folders_above(db, file.file.path.parent) if file.source is None else []
            if match.rows or match.folders:
                self._matches[number] = match

    def hold_notes(self, db: sqlite3.Connection) -> None:
        """Decide on the notes, which count as private ones for their pictures if they wait."""
        self._decide(db, attachments=False)

    def hold_attachments(self, db: sqlite3.Connection) -> None:
        """Decide on the other files, whose readers are known once the links are."""
        self._decide(db, attachments=True)
        for number, file in self._scan.files.items():
            if not file.is_kept_back:
                self._note_narrower(number, file)

    @property
    def has_changes(self) -> bool:
        return bool(self._rows or self._released or self._opened)

    def keep(self, db: sqlite3.Connection, now: int) -> None:
        """Write the decisions into the memory."""
        for marks, audience, contents in self._released:
            release_kept_back(db, marks.place, audience, marks.identity, contents)
        still_closed = {folder for path in self._waiting_paths for folder in path.parents}
        for folder, place in self._opened:
            if folder not in still_closed:
                release_kept_back(db, place, PRIVATE)
        remember_kept_back(db, self._rows, now)

    def _on_disk(self) -> Iterator[tuple[int, ScannedFile]]:
        return ((number, file) for number, file in self._scan.files.items() if self._scan.is_on_disk(file))

    def _narrower_items(self, db: sqlite3.Connection, file: ScannedFile) -> Iterator[KeptBackFile]:
        """Describe the items for fewer readers whose text or path a file has taken."""
        content = file.file.content
        if file.source is not None and file.source.file.content == content:
            return
        twins = sources_with_content(db, content) if content and not file.is_blank else []
        if file.source is None and file.noted is not None:
            twins.append(file.noted)
        for twin in twins:
            audience = audience_of_source(db, twin)
            if audience is not None and (audience == PRIVATE or self._is_neighbour(twin)):
                yield KeptBackFile(b"", b"", None, None, Reason.TWIN, audience, Extent.FILE, False, False, 0)

    def _is_neighbour(self, source: Source) -> bool:
        return any(source.path.is_relative_to(root) for root in self._scan.typed)

    def _folders_above(self, db: sqlite3.Connection, folder: Path) -> list[tuple[Path, KeptBackFile]]:
        if folder not in self._folders:
            found: list[tuple[Path, KeptBackFile]] = []
            if any(map(folder.is_relative_to, self._scan.typed)):
                found += self._folders_above(db, folder.parent) if folder != folder.parent else ()
                if (marks := marks_of(folder)) is not None:
                    rows = find_kept_back(db, marks.place, marks.identity)
                    found += [(folder, row) for row in rows if row.extent != Extent.FILE]
            self._folders[folder] = found
        return self._folders[folder]

    def _decide(self, db: sqlite3.Connection, *, attachments: bool) -> None:
        for number, match in self._matches.items():
            file = self._scan.files.get(number)
            marks = self._marks.get(number)
            if file is None or marks is None or file.is_shown != attachments:
                continue
            if file.is_retracted or file.is_doubted:
                continue
            audience = file.readers.decide(file.before)[0]
            rows = [*match.rows, *(row for _, row in match.folders)]
            causes = [row for row in rows if self._restricts(row, file, audience)]
            if not causes or self._is_out(db, file, audience):
                self._released.append((marks, audience, ()))
            elif self._has_yes(file, match, causes) or self._is_script_free(file, causes):
                self._released.append((marks, audience, (marks.content, file.file.content or b"")))
                self._opened.update((folder, row.place) for folder, row in match.folders)
            else:
                self._hold(file, marks, causes)

    def _restricts(self, row: KeptBackFile, file: ScannedFile, audience: str) -> bool:
        is_widened = file.readers.may_widen and file.before not in (None, audience)
        # The notes that show a picture decide on its readers, also if a private note shows its twin.
        if row.reason in _OF_ITEMS and (file.readers.embedding_audiences or is_widened):
            return False
        return widens_audience(row.audience, audience, self._scan.people)

    def _is_out(self, db: sqlite3.Connection, file: ScannedFile, audience: str) -> bool:
        """Tell whether the file's readers have its content already."""
        if file.source is not None and file.source.digest == file.file.digest:
            return True
        content = b"" if file.is_blank else file.file.content
        twins = sources_with_content(db, content) if content else []
        audiences = (audience_of_source(db, twin) or PRIVATE for twin in twins)
        return any(not widens_audience(has, audience, self._scan.people) for has in audiences)

    def _has_yes(self, file: ScannedFile, match: _Match, causes: Sequence[KeptBackFile]) -> bool:
        path = file.file.path
        if self._request.share_kept or path in self._scan.typed:
            return True
        if self._request.everything and not _has_private_item(causes):
            return True
        if self._allowed and not self._allowed.isdisjoint((path, *path.parents)):
            return True
        is_stated = file.readers.stated_in_file not in (None, PRIVATE)
        return is_stated and bool(match.rows) and not any(row.names_readers for row in match.rows)

    def _is_script_free(self, file: ScannedFile, causes: Sequence[KeptBackFile]) -> bool:
        """Let a script share what it always did, except for a private item's text."""
        is_script = (
            self._chosen is None and self._request.share_kept is None and not self._request.as_followed
        )
        if not is_script or _has_private_item(causes):
            return False
        note = f"{WHY[causes[0].reason]}, and other people get it now"
        self.shared.append(FileNote(shown(file.file.path), note))
        return True

    def _hold(self, file: ScannedFile, marks: Marks, causes: Sequence[KeptBackFile]) -> None:
        file.is_kept_back = True
        self._waiting_paths.append(file.file.path)
        self.waiting.append(FileNote(shown(file.file.path), WHY[causes[0].reason]))
        # Beyond the limit, the rows that matched go on holding the files.
        if len(self.waiting) <= MAX_IN_FOLDERS and (row := lasting_row(marks, causes)) is not None:
            self._rows.append(row)

    def _note_narrower(self, number: int, file: ScannedFile) -> None:
        """Remember a file that has fewer readers than its neighbours."""
        scan = self._scan
        path = file.file.path
        audience = file.readers.decide(file.before)[0]
        usual = scan.default if path in scan.typed else scan.asked or scan.default
        if file.is_retracted or file.is_doubted or not widens_audience(audience, usual, scan.people):
            return
        if scan.is_on_disk(file) and (marks := self._marks.get(number) or marks_of(path)) is not None:
            self._rows.append(marks.kept(Reason.NARROWER, audience))


def _has_private_item(causes: Iterable[KeptBackFile]) -> bool:
    return any(row.reason in _OF_ITEMS and row.audience == PRIVATE for row in causes)


def matching_rows(
    db: sqlite3.Connection, marks: Marks, body: bytes = b"", *, is_new: bool
) -> list[KeptBackFile]:
    """Find the rows of a file. `body` is the digest of its text without front matter."""
    found = []
    for row in find_kept_back(db, marks.place, marks.identity, marks.content, body if marks.content else b""):
        has_content = bool(row.content) and row.content in (marks.content, body) and not marks.is_before(row)
        has_identity = row.identity is not None and row.identity == marks.identity
        if row.reason == Reason.NARROWER and row.place == marks.place and not is_new:
            # Its item says who reads it now.
            has_identity = False
        has_place = row.holds_place and row.place == marks.place
        if row.extent == Extent.FILE and (has_content or has_identity or has_place):
            found.append(row)
    return found


def lasting_row(marks: Marks, causes: Iterable[KeptBackFile]) -> KeptBackFile | None:
    """Make the row that keeps a waiting file back after it is edited or renamed."""
    lasting = [row for row in causes if row.reason != Reason.TEMPLATE]
    if not lasting:
        return None
    cause = min(lasting, key=lambda row: row.audience != PRIVATE)
    return marks.kept(Reason.TWIN if cause.reason in _OF_ITEMS else cause.reason, cause.audience)
