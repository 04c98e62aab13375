"""Check for kept-back files, which are shared only with the user's consent (docs/importing.md).

A file is kept back if it matches a file that was ignored before, held a secret, or had fewer readers. A
database table remembers those earlier files.
"""

from __future__ import annotations

import sqlite3
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import field
from pathlib import Path

from pkn_protocol.control.work import FileNote, ImportRequest
from pkn_protocol.values import dataclass
from pknd.formats.capture.files.reading import format_path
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
from pknd.transfer.importing.file_hashes import FileHashes, hash_file
from pknd.transfer.importing.file_selection import SelectedFiles
from pknd.transfer.importing.kept_back_rows import MAX_FOLDER_ENTRIES
from pknd.transfer.importing.scan import ImportScan, ScannedFile

_COPY_OF_NARROWER_NOTE_MESSAGE = "it has the text or the name of a note for fewer readers"
REASON_MESSAGES: dict[str, str] = {
    Reason.IGNORED: "it was ignored before, or is a copy of an ignored file",
    Reason.TEMPLATE: "it was ignored before, or is a copy of an ignored file",
    Reason.SECRET: "it was left out before for a key or password",
    Reason.NARROWER: _COPY_OF_NARROWER_NOTE_MESSAGE,
    Reason.TWIN: _COPY_OF_NARROWER_NOTE_MESSAGE,
}
_REASONS_FROM_EXISTING_ITEMS = (Reason.NARROWER, Reason.TWIN)


@dataclass(slots=True)
class _MatchingRows:
    """The rows in the table of kept-back files that match one file."""

    rows: list[KeptBackFile] = field(default_factory=list)
    """The matching rows for single files."""
    folders: list[tuple[Path, KeptBackFile]] = field(default_factory=list)
    """The rows for the folders above the file, each with the folder's path."""


class KeptBackCheck:
    """Check of one import's files against the table of files that need consent to be shared.

    The public methods block, and must be called in the order in which they are defined.
    """

    def __init__(self, scan: ImportScan, request: ImportRequest, selection: SelectedFiles | None) -> None:
        self.kept_back: list[FileNote] = []
        self.shared_by_script: list[FileNote] = []
        """Warnings about the files that need consent, but are shared because a script started the import."""
        self._scan = scan
        self._request = request
        self._selection = selection
        self._allowed = set(map(Path, request.also))
        self._allowed.update(selection.allowed if selection else ())
        self._hashes: dict[int, FileHashes] = {}
        self._matching_rows_by_file: dict[int, _MatchingRows] = {}
        self._folder_rows: dict[Path, list[tuple[Path, KeptBackFile]]] = {}
        self._new_rows: list[KeptBackFile] = []
        self._released_files: list[tuple[FileHashes, str, tuple[bytes, ...]]] = []
        self._released_folders: set[tuple[Path, bytes]] = set()
        self._paths_awaiting_approval = (
            [found_file.path for found_file in selection.left_out if found_file.is_kept_back]
            if selection
            else []
        )

    def look_up_files(self, db: sqlite3.Connection) -> None:
        """Find the table's rows that match each file.

        Call this right after the files are read, since the files may change on disk.
        """
        has_rows = has_kept_back_files(db)
        has_items = has_sources(db)
        for number, scanned in self._files_on_disk() if has_rows or has_items else ():
            match = _MatchingRows(list(self._rows_for_exposed_items(db, scanned)) if has_items else [])
            if (has_rows or match.rows) and (hashes := hash_file(scanned.file.path)) is not None:
                self._hashes[number] = hashes
                match.rows += find_kept_back_rows(
                    db, hashes, scanned.file.content or b"", is_new=scanned.source is None
                )
                match.folders = (
                    self._ancestor_folder_rows(db, scanned.file.path.parent) if scanned.source is None else []
                )
            if match.rows or match.folders:
                self._matching_rows_by_file[number] = match

    def check_notes(self, db: sqlite3.Connection) -> None:
        """Decide which notes must wait for the user's consent.

        When the audience of a picture is decided, such a note counts as a private note that embeds it.
        """
        self._check_files(db, attachments=False)

    def check_attachments(self, db: sqlite3.Connection) -> None:
        """Decide which attachments must wait for the user's consent.

        Call this after links are resolved, since only then are the attachments' audiences known.
        """
        self._check_files(db, attachments=True)
        for number, scanned in self._scan.files.items():
            if not scanned.is_kept_back:
                self._remember_if_fewer_readers(number, scanned)

    @property
    def has_changes(self) -> bool:
        return bool(self._new_rows or self._released_files or self._released_folders)

    def save(self, db: sqlite3.Connection, now: int) -> None:
        """Write the decisions into the table of kept-back files."""
        for hashes, audience, contents in self._released_files:
            release_kept_back(db, hashes.path_hash, audience, hashes.identity, contents)
        blocked_folders = {folder for path in self._paths_awaiting_approval for folder in path.parents}
        for folder, path_hash in self._released_folders:
            if folder not in blocked_folders:
                release_kept_back(db, path_hash, PRIVATE)
        remember_kept_back(db, self._new_rows, now)

    def _files_on_disk(self) -> Iterator[tuple[int, ScannedFile]]:
        return (
            (number, scanned)
            for number, scanned in self._scan.files.items()
            if self._scan.is_on_disk(scanned)
        )

    def _rows_for_exposed_items(self, db: sqlite3.Connection, scanned: ScannedFile) -> Iterator[KeptBackFile]:
        """Yield a temporary row for each item that this file may expose to more readers.

        Such an item has the same text as the file, or was published from the file's path.
        """
        content = scanned.file.content
        if scanned.source is not None and scanned.source.file.content == content:
            return
        duplicates = sources_with_content(db, content) if content and not scanned.is_blank else []
        if scanned.source is None and scanned.stored_source is not None:
            duplicates.append(scanned.stored_source)
        for duplicate in duplicates:
            audience = audience_of_source(db, duplicate)
            if audience is not None and (audience == PRIVATE or self._is_in_named_paths(duplicate)):
                yield KeptBackFile(b"", b"", None, None, Reason.TWIN, audience, Extent.FILE, False, False, 0)

    def _is_in_named_paths(self, source: Source) -> bool:
        return any(source.path.is_relative_to(root) for root in self._scan.named_paths)

    def _ancestor_folder_rows(self, db: sqlite3.Connection, folder: Path) -> list[tuple[Path, KeptBackFile]]:
        if folder not in self._folder_rows:
            folder_rows: list[tuple[Path, KeptBackFile]] = []
            if any(map(folder.is_relative_to, self._scan.named_paths)):
                folder_rows += (
                    self._ancestor_folder_rows(db, folder.parent) if folder != folder.parent else ()
                )
                if (hashes := hash_file(folder)) is not None:
                    rows = find_kept_back(db, hashes.path_hash, hashes.identity)
                    folder_rows += [(folder, row) for row in rows if row.extent != Extent.FILE]
            self._folder_rows[folder] = folder_rows
        return self._folder_rows[folder]

    def _check_files(self, db: sqlite3.Connection, *, attachments: bool) -> None:
        for number, match in self._matching_rows_by_file.items():
            scanned = self._scan.files.get(number)
            hashes = self._hashes.get(number)
            if scanned is None or hashes is None or scanned.is_attachment != attachments:
                continue
            if scanned.is_retracted or scanned.is_doubted:
                continue
            audience = scanned.rules.decide(scanned.old_audience)[0]
            rows = [*match.rows, *(row for _, row in match.folders)]
            causes = [row for row in rows if self._is_restricted_by(row, scanned, audience)]
            if not causes or self._is_already_shared(db, scanned, audience):
                self._released_files.append((hashes, audience, ()))
            elif self._has_consent(scanned, match, causes) or self._allow_if_run_by_script(scanned, causes):
                self._released_files.append((hashes, audience, (hashes.content, scanned.file.content or b"")))
                self._released_folders.update((folder, row.place) for folder, row in match.folders)
            else:
                self._keep_back(scanned, hashes, causes)

    def _is_restricted_by(self, row: KeptBackFile, scanned: ScannedFile, audience: str) -> bool:
        is_widened = scanned.rules.may_widen and scanned.old_audience not in (None, audience)
        # The notes that show a picture decide on its readers, also if a private note shows its twin.
        if row.reason in _REASONS_FROM_EXISTING_ITEMS and (scanned.rules.embedding_audiences or is_widened):
            return False
        return widens_audience(row.audience, audience, self._scan.people)

    def _is_already_shared(self, db: sqlite3.Connection, scanned: ScannedFile, audience: str) -> bool:
        """Tell whether the file's readers have its content already."""
        if scanned.source is not None and scanned.source.digest == scanned.file.digest:
            return True
        content = b"" if scanned.is_blank else scanned.file.content
        duplicates = sources_with_content(db, content) if content else []
        audiences = (audience_of_source(db, duplicate) or PRIVATE for duplicate in duplicates)
        return any(not widens_audience(shared_with, audience, self._scan.people) for shared_with in audiences)

    def _has_consent(
        self, scanned: ScannedFile, match: _MatchingRows, causes: Sequence[KeptBackFile]
    ) -> bool:
        path = scanned.file.path
        if self._request.share_kept or path in self._scan.named_paths:
            return True
        if self._request.everything and not _has_private_item(causes):
            return True
        if self._allowed and not self._allowed.isdisjoint((path, *path.parents)):
            return True
        file_states_audience = scanned.rules.stated_in_file not in (None, PRIVATE)
        return file_states_audience and bool(match.rows) and not any(row.names_readers for row in match.rows)

    def _allow_if_run_by_script(self, scanned: ScannedFile, causes: Sequence[KeptBackFile]) -> bool:
        """Allow a file without consent if a script started the import. Return whether it is allowed.

        Scripts may still share all files that they could in earlier releases, except for the text of a
        private item. Each file that is allowed this way gets a warning.
        """
        is_script = (
            self._selection is None and self._request.share_kept is None and not self._request.as_followed
        )
        if not is_script or _has_private_item(causes):
            return False
        note = f"{REASON_MESSAGES[causes[0].reason]}, and other people get it now"
        self.shared_by_script.append(FileNote(format_path(scanned.file.path), note))
        return True

    def _keep_back(self, scanned: ScannedFile, hashes: FileHashes, causes: Sequence[KeptBackFile]) -> None:
        scanned.is_kept_back = True
        self._paths_awaiting_approval.append(scanned.file.path)
        self.kept_back.append(FileNote(format_path(scanned.file.path), REASON_MESSAGES[causes[0].reason]))
        # Beyond the limit, the rows that matched go on holding the files.
        if (
            len(self.kept_back) <= MAX_FOLDER_ENTRIES
            and (row := build_lasting_row(hashes, causes)) is not None
        ):
            self._new_rows.append(row)

    def _remember_if_fewer_readers(self, number: int, scanned: ScannedFile) -> None:
        """Remember a file if it has fewer readers than the other files of the import get by default."""
        scan = self._scan
        path = scanned.file.path
        audience = scanned.rules.decide(scanned.old_audience)[0]
        usual_audience = (
            scan.default_audience
            if path in scan.named_paths
            else scan.requested_audience or scan.default_audience
        )
        if (
            scanned.is_retracted
            or scanned.is_doubted
            or not widens_audience(audience, usual_audience, scan.people)
        ):
            return
        if scan.is_on_disk(scanned) and (hashes := self._hashes.get(number) or hash_file(path)) is not None:
            self._new_rows.append(hashes.to_kept_back_row(Reason.NARROWER, audience))


def _has_private_item(causes: Iterable[KeptBackFile]) -> bool:
    return any(row.reason in _REASONS_FROM_EXISTING_ITEMS and row.audience == PRIVATE for row in causes)


def find_kept_back_rows(
    db: sqlite3.Connection, hashes: FileHashes, body_digest: bytes = b"", *, is_new: bool
) -> list[KeptBackFile]:
    """Find the rows in the table of kept-back files that match a file.

    `body_digest` is the digest of the file's text without its front matter.
    """
    rows = []
    for row in find_kept_back(
        db, hashes.path_hash, hashes.identity, hashes.content, body_digest if hashes.content else b""
    ):
        has_content = (
            bool(row.content)
            and row.content in (hashes.content, body_digest)
            and not hashes.is_older_than(row)
        )
        has_identity = row.identity is not None and row.identity == hashes.identity
        if row.reason == Reason.NARROWER and row.place == hashes.path_hash and not is_new:
            # Its item says who reads it now.
            has_identity = False
        has_path = row.holds_place and row.place == hashes.path_hash
        if row.extent == Extent.FILE and (has_content or has_identity or has_path):
            rows.append(row)
    return rows


def build_lasting_row(hashes: FileHashes, causes: Iterable[KeptBackFile]) -> KeptBackFile | None:
    """Build a row for a file that needs consent, so that it still does after an edit or a renaming.

    `causes` are the rows that the file matched. Return None if all of them are ignored templates, whose
    copies are meant to be filled in.
    """
    non_template_rows = [row for row in causes if row.reason != Reason.TEMPLATE]
    if not non_template_rows:
        return None
    cause = min(non_template_rows, key=lambda row: row.audience != PRIVATE)
    return hashes.to_kept_back_row(
        Reason.TWIN if cause.reason in _REASONS_FROM_EXISTING_ITEMS else cause.reason, cause.audience
    )
