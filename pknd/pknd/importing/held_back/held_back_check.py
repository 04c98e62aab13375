"""Check for held-back files, which are shared only with the user's consent (docs/following.md).

A file is held back if it matches a file that was ignored before, held a secret, or had fewer readers. A
database table remembers those earlier files.
"""

import sqlite3
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import field
from pathlib import Path

from pkn_protocol.control.work import ImportRequest
from pkn_protocol.values import dataclass
from pknd.formats.capture.files.folder import FoundFile
from pknd.importing.file_selection import SelectedFiles
from pknd.importing.held_back.held_back_matches import (
    REASONS_FROM_EXISTING_ITEMS,
    build_lasting_row,
    find_held_back_rows,
    has_template_text,
    without_short_templates,
)
from pknd.importing.held_back.held_back_rows import MAX_FOLDER_ENTRIES
from pknd.importing.held_back.note_fingerprints import fingerprint_notes
from pknd.importing.held_back.renamed_folders import RenamedFolders, RenamedFolderSearch
from pknd.importing.held_back.renamed_notes import find_renamed_notes
from pknd.importing.held_back.templates import TemplateFinder
from pknd.importing.limits import Cause, Wait
from pknd.importing.scan import ImportScan, ScannedFile
from pknd.items.sources.file_hashes import FileHashes, hash_file
from pknd.social.trust.audiences import widens_audience
from pknd.social.trust.own_circles import PRIVATE
from pknd.storage.store.sources.gone_files import gone_from
from pknd.storage.store.sources.held_back import (
    Extent,
    HeldBackFile,
    Reason,
    find_held_back,
    has_held_back_files,
    hash_path,
    release_held_back,
    remember_held_back,
)
from pknd.storage.store.sources.held_back_folders import (
    FolderRole,
    describe_folder,
    forget_held_back_folder,
    remember_held_back_folders,
)
from pknd.storage.store.sources.held_back_texts import (
    HeldBackText,
    forget_held_back_texts,
    remember_held_back_texts,
)
from pknd.storage.store.sources.source_files import (
    Source,
    audience_of_source,
    has_sources,
    sources_with_content,
)

_COPY_OF_NARROWER_NOTE_MESSAGE = "it has the text or the name of a note for fewer readers"
REASON_MESSAGES: dict[str, str] = {
    Reason.IGNORED: "it was ignored before, or is a copy of an ignored file",
    Reason.TEMPLATE: "it was ignored before, or is a copy of an ignored file",
    Reason.SECRET: "it was left out before for a key or password",
    Reason.NARROWER: _COPY_OF_NARROWER_NOTE_MESSAGE,
    Reason.DUPLICATE: _COPY_OF_NARROWER_NOTE_MESSAGE,
    Reason.RENAMED: "its folder has the files of a folder that was held back",
    Reason.DOUBTED: "its folder appeared when a held-back folder vanished, and may be that folder",
    Reason.SIMILAR: "it has most of the text of a held-back note that vanished",
}


@dataclass(slots=True)
class _MatchingRows:
    """The rows in the table of held-back files that match one file."""

    rows: list[HeldBackFile] = field(default_factory=list)
    """The matching rows for single files."""
    folders: list[tuple[Path, HeldBackFile]] = field(default_factory=list)
    """The rows for the folders above the file, each with the folder's path."""
    vanished_notes: Sequence[HeldBackText] = ()
    """The vanished notes of whose text the file has most."""
    is_from_template: bool = False
    """Whether the file has the text of a template."""


class HeldBackCheck:
    """Check of one import's files against the table of files that need consent to be shared.

    The public methods block, and must be called in the order in which they are defined.
    """

    def __init__(
        self,
        scan: ImportScan,
        request: ImportRequest,
        selection: SelectedFiles | None,
        *,
        allows_secrets: bool,
    ) -> None:
        self._allows_secrets = allows_secrets
        self._scan = scan
        self._request = request
        self._selection = selection
        self._allowed = set(map(Path, request.also))
        self._allowed.update(selection.allowed if selection else ())
        self._hashes: dict[int, FileHashes] = {}
        self._matching_rows_by_file: dict[int, _MatchingRows] = {}
        self._folder_rows: dict[Path, list[tuple[Path, HeldBackFile]]] = {}
        self._former_paths: Mapping[Path, Path] = {}
        self._renamed = RenamedFolders()
        self._templates = TemplateFinder()
        self._waiting_files_by_folder: dict[Path, list[Path]] = {}
        self._outgoing_pictures: dict[bytes, set[str]] = {}
        """The audiences that this import gives to each content because a note shows it."""
        self._waiting_count = 0
        self._new_rows: list[HeldBackFile] = []
        self._new_texts: list[HeldBackText] = []
        self._waiting_files: list[tuple[Path, HeldBackFile]] = []
        self._released_texts: set[bytes] = set()
        self._released_files: list[tuple[FileHashes, str, tuple[bytes, ...]]] = []
        self._released_folders: set[tuple[Path, bytes]] = set()
        self._paths_awaiting_approval = (
            [found_file.path for found_file in selection.left_out if found_file.is_held_back]
            if selection
            else []
        )

    def look_up_files(
        self,
        db: sqlite3.Connection,
        left_out: Sequence[FoundFile],
        former_paths: Mapping[Path, Path],
        later_moves: Mapping[Path, Path],
    ) -> None:
        """Find the table's rows that match each file.

        Call this right after the files are read, since the files may change on disk. `former_paths` says
        where the new files of a moved folder lay, and the folders above them. `later_moves` has the old
        paths of the renamed files that are left for a later import.
        """
        self._former_paths = former_paths
        self._renamed = self._find_renamed_folders(db, left_out, later_moves)
        has_rows = has_held_back_files(db) or bool(self._renamed)
        has_items = has_sources(db)
        new_files = (scanned.file.path for _, scanned in self._files_on_disk() if _is_at_new_path(scanned))
        renamed_notes = (
            find_renamed_notes(db, self._scan.named_paths, new_files, left_out) if has_rows else {}
        )
        for number, scanned in self._files_on_disk() if has_rows or has_items else ():
            match = _MatchingRows(list(self._rows_for_exposed_items(db, scanned)) if has_items else [])
            if (has_rows or match.rows) and (hashes := hash_file(scanned.file.path)) is not None:
                self._hashes[number] = hashes
                self._add_stored_rows(db, scanned, hashes, match)
            match.vanished_notes = renamed_notes.get(scanned.file.path, ())
            if match.rows or match.folders or match.vanished_notes:
                self._matching_rows_by_file[number] = match

    def check_notes(self, db: sqlite3.Connection) -> dict[int, Wait]:
        """Decide which notes must wait for the user's consent.

        When the audience of a picture is decided, such a note counts as a private note that embeds it.
        """
        return self._check_files(db, attachments=False)

    def check_attachments(self, db: sqlite3.Connection) -> dict[int, Wait]:
        """Decide which attachments must wait for the user's consent.

        Call this after links are resolved, since only then are the attachments' audiences known.
        """
        for scanned in self._scan.files.values() if self._matching_rows_by_file else ():
            self._note_outgoing_picture(scanned)
        limits = self._check_files(db, attachments=True)
        self._new_texts = fingerprint_notes(db, self._waiting_files)
        for number, scanned in self._scan.files.items():
            if number not in limits:
                self._remember_if_fewer_readers(number, scanned)
        return limits

    @property
    def has_changes(self) -> bool:
        has_releases = bool(self._released_files or self._released_folders)
        return has_releases or bool(self._new_rows or self._renamed or self._waiting_files_by_folder)

    def save(self, db: sqlite3.Connection, now: int) -> None:
        """Write the decisions into the table of held-back files."""
        self._renamed.save(db, now)
        for hashes, audience, contents in self._released_files:
            release_held_back(db, hashes.path_hash, audience, hashes.identity, contents)
        blocked_folders = {folder for path in self._paths_awaiting_approval for folder in path.parents}
        for folder, path_hash in self._released_folders:
            if folder not in blocked_folders:
                release_held_back(db, path_hash, PRIVATE)
                forget_held_back_folder(db, path_hash)
        forget_held_back_texts(db, self._released_texts)
        remember_held_back(db, self._new_rows, now)
        remember_held_back_texts(db, self._new_texts, now)
        waiting_folders = []
        for folder, files in self._waiting_files_by_folder.items():
            is_top = self._waiting_files_by_folder.keys().isdisjoint(folder.parents)
            waiting_folders.append(
                describe_folder(folder, FolderRole.TOP if is_top else FolderRole.INNER, files)
            )
        remember_held_back_folders(db, waiting_folders, now, are_complete=False)

    def _find_renamed_folders(
        self, db: sqlite3.Connection, left_out: Sequence[FoundFile], later_moves: Mapping[Path, Path]
    ) -> RenamedFolders:
        files = [scanned for _, scanned in self._files_on_disk() if scanned.stored_source is None]
        paths = [scanned.file.path for scanned in files]
        old_paths = {scanned.file.path: scanned.source.path for scanned in files if scanned.source}
        roots = self._scan.named_paths
        selection = self._selection
        if selection is None or not selection.keeps_audience:
            return RenamedFolderSearch(db, roots, paths, old_paths, left_out).run()
        if not paths:
            return RenamedFolders()
        old_paths = {**later_moves, **old_paths}
        search = RenamedFolderSearch(db, roots, [*paths, *selection.later_files], old_paths, left_out)
        return search.run(due_files=paths)

    def _add_stored_rows(
        self, db: sqlite3.Connection, scanned: ScannedFile, hashes: FileHashes, match: _MatchingRows
    ) -> None:
        path = scanned.file.path
        body_digest = scanned.file.content or b""
        is_name_reused = scanned.stored_source is None and bool(gone_from(db, path))
        match.rows += find_held_back_rows(
            db, hashes, body_digest, is_new=scanned.source is None, is_name_reused=is_name_reused
        )
        match.is_from_template = bool(match.rows) and has_template_text(
            db, hashes, body_digest, self._templates
        )
        if match.is_from_template:
            match.rows = without_short_templates(match.rows, hashes)
        if _is_at_new_path(scanned):
            match.rows += self._rows_from_other_path(db, path, hashes)
            match.folders = self._ancestor_folder_rows(db, path.parent)

    def _rows_from_other_path(
        self, db: sqlite3.Connection, path: Path, hashes: FileHashes
    ) -> list[HeldBackFile]:
        """List the rows that a file or folder has brought along when a folder was renamed or moved."""
        if path in self._former_paths and path not in self._renamed.rows:
            for row in find_held_back(db, hash_path(self._former_paths[path]), None):
                extent = Extent.FILE if row.extent == Extent.FILE else Extent.FOLDER
                self._renamed.rows[path] = hashes.to_held_back_row(row.reason, row.audience, extent)
        return [self._renamed.rows[path]] if path in self._renamed.rows else []

    def _note_outgoing_picture(self, scanned: ScannedFile) -> None:
        verdict = self._scan.verdict(scanned.number)
        audience = verdict.audience
        content = scanned.file.content
        if not (content and verdict.shown_by) or verdict.skip:
            return
        match = self._matching_rows_by_file.get(scanned.number, _MatchingRows())
        if not match.folders and not any(
            self._is_restricted_by(row, scanned, audience) for row in match.rows
        ):
            self._outgoing_pictures.setdefault(content, set()).add(audience)

    def _files_on_disk(self) -> Iterator[tuple[int, ScannedFile]]:
        return (
            (number, scanned)
            for number, scanned in self._scan.files.items()
            if self._scan.is_on_disk(scanned)
        )

    def _rows_for_exposed_items(self, db: sqlite3.Connection, scanned: ScannedFile) -> Iterator[HeldBackFile]:
        """Yield a temporary row for each item that this file may expose to more readers.

        Such an item has the same text as the file, or was published from the file's path.
        """
        content = scanned.file.content
        if scanned.source is not None and scanned.source.file.content == content:
            return
        duplicates = sources_with_content(db, content) if content and not scanned.is_blank else []
        places_and_sources = [(b"", duplicate) for duplicate in duplicates]
        if scanned.source is None and scanned.stored_source is not None:
            places_and_sources.append((hash_path(scanned.file.path), scanned.stored_source))
        for place, source in places_and_sources:
            audience = audience_of_source(db, source)
            if audience is not None and (audience == PRIVATE or self._is_in_named_paths(source)):
                yield HeldBackFile(
                    place, b"", None, None, Reason.DUPLICATE, audience, Extent.FILE, False, False, 0
                )

    def _is_in_named_paths(self, source: Source) -> bool:
        return any(source.path.is_relative_to(root) for root in self._scan.named_paths)

    def _ancestor_folder_rows(self, db: sqlite3.Connection, folder: Path) -> list[tuple[Path, HeldBackFile]]:
        if folder not in self._folder_rows:
            folder_rows: list[tuple[Path, HeldBackFile]] = []
            if any(map(folder.is_relative_to, self._scan.named_paths)):
                folder_rows += (
                    self._ancestor_folder_rows(db, folder.parent) if folder != folder.parent else ()
                )
                if (hashes := hash_file(folder)) is not None:
                    rows = find_held_back(db, hashes.path_hash, hashes.identity)
                    rows += self._rows_from_other_path(db, folder, hashes)
                    folder_rows += [(folder, row) for row in rows if row.extent != Extent.FILE]
            self._folder_rows[folder] = folder_rows
        return self._folder_rows[folder]

    def _check_files(self, db: sqlite3.Connection, *, attachments: bool) -> dict[int, Wait]:
        limits = {}
        for number, match in self._matching_rows_by_file.items():
            scanned = self._scan.files.get(number)
            hashes = self._hashes.get(number)
            if scanned is None or hashes is None or _is_checked_as_attachment(scanned) != attachments:
                continue
            verdict = self._scan.verdict(number)
            if verdict.skip or (verdict.wait and verdict.wait.cause is not Cause.UNSHOWN):
                continue
            audience = verdict.audience
            rows = [*match.rows, *(row for _, row in match.folders)]
            rows += [hashes.to_held_back_row(Reason.SIMILAR, text.audience) for text in match.vanished_notes]
            causes = [row for row in rows if self._is_restricted_by(row, scanned, audience)]
            if not causes or self._is_already_shared(db, scanned, audience):
                self._released_files.append((hashes, audience, ()))
            elif self._has_consent(scanned, match, causes):
                self._released_files.append((hashes, audience, (hashes.content, scanned.file.content or b"")))
                self._released_folders.update((folder, row.place) for folder, row in match.folders)
                self._released_texts.update(text.place for text in match.vanished_notes)
            else:
                self._keep_back(scanned, hashes, match, causes)
                limits[number] = Wait(Cause.HELD_BACK, REASON_MESSAGES[causes[0].reason])
        return limits

    def _is_restricted_by(self, row: HeldBackFile, scanned: ScannedFile, audience: str) -> bool:
        is_widened = scanned.rules.may_widen and scanned.old_audience not in (None, audience)
        # The notes that show a picture decide on its readers, also if a private note shows its duplicate.
        if row.reason in REASONS_FROM_EXISTING_ITEMS and (
            self._scan.verdict(scanned.number).shown_by or is_widened
        ):
            return False
        return widens_audience(row.audience, audience, self._scan.people)

    def _is_already_shared(self, db: sqlite3.Connection, scanned: ScannedFile, audience: str) -> bool:
        """Tell whether the file's readers have its content already, or get it with a note."""
        if scanned.source is not None and scanned.source.digest == scanned.file.digest:
            return True
        content = b"" if scanned.is_blank else scanned.file.content
        duplicates = sources_with_content(db, content) if content else []
        audiences = {audience_of_source(db, duplicate) or PRIVATE for duplicate in duplicates}
        audiences.update(self._outgoing_pictures.get(content or b"", ()))
        return any(not widens_audience(shared_with, audience, self._scan.people) for shared_with in audiences)

    def _has_consent(
        self, scanned: ScannedFile, match: _MatchingRows, causes: Sequence[HeldBackFile]
    ) -> bool:
        path = scanned.file.path
        if self._request.share_kept or path in self._scan.named_paths:
            return True
        is_secret = not self._allows_secrets and any(row.reason == Reason.SECRET for row in causes)
        if self._request.everything and not (is_secret or _has_private_item(causes)):
            return True
        if self._allowed and not self._allowed.isdisjoint((path, *path.parents)):
            return True
        file_states_audience = self._scan.verdict(scanned.number).rules.stated_in_file not in (None, PRIVATE)
        return file_states_audience and bool(match.rows) and not any(row.names_readers for row in match.rows)

    def _keep_back(
        self, scanned: ScannedFile, hashes: FileHashes, match: _MatchingRows, causes: Sequence[HeldBackFile]
    ) -> None:
        self._paths_awaiting_approval.append(scanned.file.path)
        self._waiting_count += 1
        # Beyond the limit, the rows that matched go on holding the files.
        if self._waiting_count > MAX_FOLDER_ENTRIES:
            return
        path = scanned.file.path
        for folder in {folder for folder, row in match.folders if row.reason != Reason.TEMPLATE}:
            self._waiting_files_by_folder.setdefault(folder, []).append(path)
        row = build_lasting_row(
            hashes,
            causes,
            is_template=self._templates.is_template(path),
            is_from_template=match.is_from_template,
        )
        if row is not None:
            self._new_rows.append(row)
            self._waiting_files.append((path, row))

    def _remember_if_fewer_readers(self, number: int, scanned: ScannedFile) -> None:
        """Remember a file if it has fewer readers than the other files of the import get by default."""
        scan = self._scan
        path = scanned.file.path
        verdict = scan.verdict(number)
        audience = verdict.audience
        usual_audience = scan.default_audience if path in scan.named_paths else scan.usual_audience(path)
        if verdict.skip or verdict.wait or not widens_audience(audience, usual_audience, scan.people):
            return
        if scan.is_on_disk(scanned) and (hashes := self._hashes.get(number) or hash_file(path)) is not None:
            self._new_rows.append(hashes.to_held_back_row(Reason.NARROWER, audience))


def _is_at_new_path(scanned: ScannedFile) -> bool:
    return scanned.source is None or scanned.source.path != scanned.file.path


def _is_checked_as_attachment(scanned: ScannedFile) -> bool:
    """A drawing or canvas is checked with the notes, since its pictures must wait with it."""
    return scanned.is_attachment and not scanned.is_drawing


def _has_private_item(causes: Iterable[HeldBackFile]) -> bool:
    return any(row.reason in REASONS_FROM_EXISTING_ITEMS and row.audience == PRIVATE for row in causes)
