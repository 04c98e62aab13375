"""The folder that an export writes into.

An export may be repeated into the same folder. It replaces or removes only the files that earlier exports
created and nobody has changed, as manifest files show. Each export names the other outdated files.
"""

import asyncio
import os
import stat
import threading
from collections.abc import AsyncIterator, Container, Iterable, Mapping, Sequence
from contextlib import asynccontextmanager, suppress
from dataclasses import replace
from hashlib import sha256
from pathlib import Path, PurePosixPath

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.exporting import ExportSummary
from pkn_protocol.control.work import FileNote
from pkn_protocol.records.ids import BadId, Cid, cid_text, parse_cid
from pkn_system import presence, system
from pknd.base.disk import (
    replace_file,
    set_aside,
)
from pknd.base.errors import DomainError
from pknd.exporting.last_copies import LastCopyChecker
from pknd.formats.capture.files.reading import format_path
from pknd.formats.capture.files.regular_files import open_regular
from pknd.formats.capture.files.unreadable import check_downloaded, suppress_missing, unreadable_error
from pknd.formats.capture.notes.export_manifest import (
    MANIFEST_NAME,
    MAX_MANIFEST_BYTES,
    UNFINISHED_MARK,
    ExportedFields,
    ExportManifest,
    ManifestEntry,
    is_safe_subfolder,
    parse_manifest,
    serialise_manifest,
)

SITE_CONTENTS_FOLDER = "files"
_TEMP_FILE_NAME = ".pkn-export.part"
_READ_BYTES = 1 << 20
_FOREIGN_FILE_MESSAGE = "no export wrote this file, so it stays; move it away, and export again"
_CHANGED_FILE_MESSAGE = "it was changed since the last export, so it stays; import it, or move it away"
_CHANGED_ORPHAN_MESSAGE = "it no longer belongs to the export, but was changed, so it stays; move it away"
_LAST_COPY_MESSAGE = "it stays, since this computer lacks what it has; import it, or delete it"
_MOVED_COPY_MESSAGE = "it was {} in the export, and this computer lacks what it has; import it, or delete it"
_UNVERIFIED_MESSAGE = "it was {} in the export and is out of date there, but may be yours; keep or delete it"
_IMPORTED_ORPHAN_MESSAGE = "it no longer belongs to the export, but you have imported it, so it stays"
_FOREIGN_ORPHAN_MESSAGE = (
    "it no longer belongs to the export, but is not pkn's file, so it stays; move it away"
)
_SYMLINK_MESSAGE = "a link leads out of the folder here; move it away, and export again"


class ExportFolder:
    """An export's target folder, with the manifests of the previous export. All methods block."""

    def __init__(self, root: Path, last_copy_checker: LastCopyChecker) -> None:
        """Open the folder `root`, or create it.

        Raises:
            DomainError: `root` is a file, or cannot be read or written.
        """
        self.root = root
        self.written = self.unchanged = self.removed = 0
        self.untouched_files: list[FileNote] = []
        self.last_copies: list[FileNote] = []
        self._last_copy_checker = last_copy_checker
        self._notes: list[FileNote] = []
        try:
            root.mkdir(parents=True, exist_ok=True)
            (root / _TEMP_FILE_NAME).unlink(missing_ok=True)
            self._was_interrupted = presence.exists(root / UNFINISHED_MARK)
        except OSError as error:
            raise _write_error(root, error) from error
        root_manifest = _read_manifest(root)
        self._previous_files: dict[str, ManifestEntry] = {}
        for folder in ("", *(name for name in root_manifest.folders if is_safe_subfolder(name))):
            for name, manifest_entry in _read_manifest(root / folder).files.items():
                if "/" not in name:
                    path = f"{folder}/{name}" if folder else name
                    self._previous_files[path] = self._check_listed_file(path, manifest_entry)
        self._current_files: dict[str, ManifestEntry] = {}
        self._write_lock = threading.Lock()
        self._is_aborted = False

    def _check_listed_file(self, path: str, manifest_entry: ManifestEntry) -> ManifestEntry:
        """Return an entry with what is known today of whose its file is."""
        checker = self._last_copy_checker
        is_plain_content = self._is_plain_content(path, manifest_entry)
        if is_plain_content or not checker.is_site_export:
            manifest_entry = checker.adopt_if_imported(self.root / path, manifest_entry)
        if manifest_entry.created or manifest_entry.foreign or not is_plain_content:
            return manifest_entry
        return replace(manifest_entry, foreign=manifest_entry.original, unverified=True)

    def _is_plain_content(self, path: str, manifest_entry: ManifestEntry) -> bool:
        """Tell whether a file has only an item's content, so that the user may have put the same bytes there.

        Only pkn makes a web page, an index, or a text with an item's id.
        """
        if self._last_copy_checker.is_site_export:
            return path.startswith(f"{SITE_CONTENTS_FOLDER}/")
        return bool(manifest_entry.item) and manifest_entry.fields is not None

    @property
    def previous_paths(self) -> Mapping[Cid, str]:
        """The path of each item in the previous export."""
        paths = {}
        for path, manifest_entry in self._previous_files.items():
            with suppress(BadId):
                if not manifest_entry.aside:
                    paths[parse_cid(manifest_entry.item)] = path
        return paths

    @property
    def previous_files(self) -> Mapping[str, ManifestEntry]:
        """The files of the previous export, by path."""
        return self._previous_files

    def adopt(self, path: str, manifest_entry: ManifestEntry) -> None:
        """Count a file that pkn wrote in another way among those of the previous export.

        An entry without a digest gets that of the file as it is now.
        """
        if digest := manifest_entry.digest or _hash_file(self.root / path):
            self._previous_files[path] = self._last_copy_checker.adopt_if_imported(
                self.root / path, replace(manifest_entry, digest=digest)
            )

    def last_copy_paths(self, skipped: Container[str]) -> set[str]:
        """Find the previous export's files that may be the last remaining copy of their item.

        No other item may be given one of these paths. The `skipped` ones are not examined.
        """
        paths = (path for path in self._previous_files if path not in skipped)
        return {path for path in paths if presence.exists(self.root / path) and self._is_last_copy(path)}

    def has_generated_file(self, path: str) -> bool:
        """Tell whether the previous export wrote this file, and the file belongs to no item.

        An index is such a file.
        """
        return path in self._previous_files and not self._previous_files[path].item

    def summary(
        self, item_count: int, missing: Iterable[FileNote], notes: Iterable[FileNote] = ()
    ) -> ExportSummary:
        counts = self.written, self.unchanged, self.removed
        return ExportSummary(
            str(self.root),
            item_count,
            *counts,
            tuple(self.untouched_files),
            tuple(missing),
            tuple(self.last_copies),
            (*notes, *self._notes),
        )

    def write(
        self,
        path: str,
        item: Cid | None,
        content: bytes | Iterable[bytes],
        *,
        time: int,
        fields: ExportedFields | None = None,
        versions: Sequence[Cid] = (),
        is_aside: bool = False,
    ) -> None:
        """Write a file of the export.

        An existing file is left alone if it has these bytes already, or if the user made or changed it.
        `time` becomes the file's modification time, in ms. `versions` are those whose merged text the file
        has, newest first. With `is_aside`, the file is not the item's main file.

        Raises:
            DomainError: the file cannot be written.
        """
        with self._write_lock:
            if not self._is_aborted:
                self._write(path, item, content, time, fields, versions)
                if is_aside and path in self._current_files:
                    self._current_files[path] = replace(self._current_files[path], aside=True)

    def begin(self) -> None:
        """Mark the export as unfinished, so that no import reads its files before their manifests.

        Raises:
            DomainError: the folder cannot be written.
        """
        try:
            (self.root / UNFINISHED_MARK).touch()
        except OSError as error:
            raise _write_error(self.root, error) from error

    def abort(self) -> None:
        """Stop writing, and save the manifests.

        From the manifests, the next export knows that the files written so far may be replaced.
        """
        with self._write_lock, suppress(OSError):
            self._is_aborted = True
            previous_files_on_disk = {
                path: manifest_entry
                for path, manifest_entry in self._previous_files.items()
                if presence.exists(self.root / path)
            }
            self._current_files = {
                path: manifest_entry
                for path, manifest_entry in previous_files_on_disk.items()
                if not self._crosses_symlink(path)
            } | self._current_files
            self._write_manifests()

    def _write(
        self,
        path: str,
        item: Cid | None,
        content: bytes | Iterable[bytes],
        time: int,
        fields: ExportedFields | None,
        versions: Sequence[Cid],
    ) -> None:
        target = self.root / path
        try:
            if not self._make_folders(path):
                self.untouched_files.append(FileNote(path, _SYMLINK_MESSAGE))
                return
            temp_path = self.root / _TEMP_FILE_NAME
            digest = (
                sha256(content).hexdigest()
                if isinstance(content, bytes)
                else _write_and_hash(temp_path, content)
            )
            manifest_entry = ManifestEntry("" if item is None else cid_text(item), digest, fields)
            if item is not None:
                manifest_entry = self._last_copy_checker.with_origin(manifest_entry)
            if versions:
                # The item may have got a newer version since its text was read.
                newest, *others = map(cid_text, versions)
                manifest_entry = replace(manifest_entry, version=newest, merged=tuple(others))
            disk_digest = _hash_file(target)
            listed = self._current_files.get(path) or self._previous_files.get(path)
            if disk_digest == manifest_entry.digest:
                manifest_entry = self._describe_equal_file(path, manifest_entry, listed)
                self.unchanged += 1
            elif disk_digest is None or (listed and listed.digest == disk_digest and not listed.foreign):
                manifest_entry = replace(
                    manifest_entry, created=True, original=bool(listed and listed.original)
                )
                if isinstance(content, bytes):
                    temp_path.write_bytes(content)
                os.utime(temp_path, ns=(time * 1_000_000,) * 2)
                if disk_digest is not None and path not in self._current_files:
                    self._save_last_copy(path, manifest_entry)
                system.rename(temp_path, target)
                self.written += path not in self._current_files
            else:
                is_foreign = listed is None or listed.foreign
                self.untouched_files.append(
                    FileNote(path, _FOREIGN_FILE_MESSAGE if is_foreign else _CHANGED_FILE_MESSAGE)
                )
                if listed is None:
                    return
                manifest_entry = listed
            self._current_files[path] = manifest_entry
        except OSError as error:
            raise _write_error(target, error) from error

    def _describe_equal_file(
        self, path: str, manifest_entry: ManifestEntry, listed: ManifestEntry | None
    ) -> ManifestEntry:
        """Complete the entry of a file that has the right bytes already, without making it pkn's own."""
        if listed is not None and listed.digest == manifest_entry.digest:
            return replace(
                manifest_entry,
                original=listed.original,
                unverified=listed.unverified,
                created=listed.created,
                foreign=listed.foreign,
            )
        manifest_entry = self._check_listed_file(path, manifest_entry)
        # An export that was killed has not listed the files that it wrote.
        may_be_own = self._was_interrupted and not (listed and listed.foreign)
        if manifest_entry.unverified and not may_be_own:
            return replace(manifest_entry, unverified=False, foreign=True)
        return manifest_entry

    def _save_last_copy(self, path: str, successor: ManifestEntry) -> None:
        """Move away a file that is about to be overwritten, if it may be the user's, or a last copy."""
        if not self._is_last_copy(path, rewritten=self._previous_files[path].item == successor.item):
            if self._previous_files[path].unverified:
                self._move_into_home(path, _UNVERIFIED_MESSAGE)
        elif self._last_copy_checker.is_for_upload:
            self._move_into_home(path)
        else:
            backup_path = set_aside(self.root / path).relative_to(self.root).as_posix()
            self._current_files[backup_path] = replace(self._previous_files[path], aside=True)
            self.last_copies.append(FileNote(backup_path, _LAST_COPY_MESSAGE))

    def _move_into_home(self, path: str, message: str = _MOVED_COPY_MESSAGE) -> None:
        new_path = self._last_copy_checker.move_into_home(self.root / path)
        self.last_copies.append(FileNote(format_path(new_path), message.format(path)))

    def _is_last_copy(self, path: str, *, rewritten: bool = False) -> bool:
        manifest_entry = self._previous_files[path]
        return bool(manifest_entry.item) and self._last_copy_checker.is_last_copy(
            self.root / path, manifest_entry, rewritten=rewritten
        )

    def keep_if_unchanged(self, path: str, item: Cid, *, size: int, time: int) -> bool:
        """Keep an item's file from the previous export if the file is up to date. Return whether it is.

        Only size and modification time are compared, so that large files are not read again.
        """
        manifest_entry = self._previous_files.get(path)
        if manifest_entry is None or manifest_entry.item != cid_text(item):
            return False
        with suppress(OSError):
            file_stat = (self.root / path).lstat()
            if stat.S_ISREG(file_stat.st_mode) and (file_stat.st_size, file_stat.st_mtime_ns) == (
                size,
                time * 1_000_000,
            ):
                self._current_files[path] = manifest_entry
                self.unchanged += 1
                return True
        return False

    def has_newer_file(self, path: str, time: int) -> bool:
        """Tell whether the previous export's file at `path` is dated after `time`, in ms."""
        with suppress(OSError):
            return path in self._previous_files and (self.root / path).lstat().st_mtime_ns > time * 1_000_000
        return False

    def keep_previous(self, path: str) -> bool:
        """Keep the previous export's file at `path`, and tell whether there is such a file."""
        if path in self._previous_files:
            self._current_files[path] = self._previous_files[path]
        return path in self._previous_files and presence.exists(self.root / path)

    def finish(self) -> None:
        """Remove the previous export's files that this export did not write or keep. Write the manifests.

        A file that may be the last copy of its item stays, or moves into the home.

        Raises:
            DomainError: a file cannot be removed or written.
        """
        try:
            (self.root / _TEMP_FILE_NAME).unlink(missing_ok=True)
            current_by_folded_path = {path.casefold(): path for path in self._current_files}
            for path in self._previous_files:
                namesake = current_by_folded_path.get(path.casefold())
                if path not in self._current_files and not (namesake and self._is_same_file(path, namesake)):
                    self._remove_stale_file(path)
            self._write_manifests()
        except OSError as error:
            raise _write_error(self.root, error) from error

    def _is_same_file(self, path: str, other_path: str) -> bool:
        """Tell whether two names that differ in case are one file, as they are on Windows and macOS."""
        with suppress(FileNotFoundError):
            return (self.root / path).samefile(self.root / other_path)
        return False

    def _remove_stale_file(self, path: str) -> None:
        target = self.root / path
        if self._crosses_symlink(path):
            if presence.exists(target):
                self.keep_previous(path)
                self.untouched_files.append(FileNote(path, _SYMLINK_MESSAGE))
            return
        disk_digest = _hash_file(target)
        if disk_digest is None:
            return
        listed = self._previous_files[path]
        if listed.original or listed.foreign:
            # The store may read a content from an original.
            self.keep_previous(path)
            note = FileNote(path, _IMPORTED_ORPHAN_MESSAGE if listed.original else _FOREIGN_ORPHAN_MESSAGE)
            # The user's own file does harm only in a folder that is uploaded.
            (self.untouched_files if self._last_copy_checker.is_for_upload else self._notes).append(note)
            return
        if listed.digest != disk_digest:
            self.keep_previous(path)
            self.untouched_files.append(FileNote(path, _CHANGED_ORPHAN_MESSAGE))
            return
        is_last_copy = self._is_last_copy(path)
        if listed.unverified and not is_last_copy:
            self._move_into_home(path, _UNVERIFIED_MESSAGE)
        elif not is_last_copy:
            target.unlink()
            self.removed += 1
        elif self._last_copy_checker.is_for_upload:
            self._move_into_home(path)
        else:
            self.keep_previous(path)
            self.last_copies.append(FileNote(path, _LAST_COPY_MESSAGE))

    def _write_manifests(self) -> None:
        by_folder: dict[str, dict[str, ManifestEntry]] = {"": {}}
        for path, manifest_entry in list(self._current_files.items()):
            folder, _, name = path.rpartition("/")
            by_folder.setdefault(folder, {})[name] = manifest_entry
        previous_folders = {path.rpartition("/")[0] for path in self._previous_files}
        for folder in previous_folders - by_folder.keys():
            if not self._crosses_symlink(f"{folder}/"):
                (self.root / folder / MANIFEST_NAME).unlink(missing_ok=True)
                self._prune_empty_folders(folder)
        folders = tuple(sorted(folder for folder in by_folder if folder))
        for folder, files in by_folder.items():
            if folder and self._crosses_symlink(f"{folder}/"):
                continue
            manifest_path = self.root / folder / MANIFEST_NAME
            manifest = ExportManifest(files, () if folder else folders, self._last_copy_checker.exporter)
            data = serialise_manifest(manifest).encode()
            if not presence.exists(manifest_path) or manifest_path.read_bytes() != data:
                replace_file(manifest_path, data, part=self.root / _TEMP_FILE_NAME, sync=False)
        (self.root / UNFINISHED_MARK).unlink(missing_ok=True)

    def _prune_empty_folders(self, folder: str) -> None:
        """Remove a folder and those above it, as far as they are empty."""
        for ancestor in (folder, *map(str, PurePosixPath(folder).parents)):
            if ancestor != ".":
                with suppress(OSError):
                    (self.root / ancestor).rmdir()

    def _make_folders(self, path: str) -> bool:
        """Make the folders above a file. Return False if one of them is a symbolic link or a file."""
        folder = self.root
        for part in path.split("/")[:-1]:
            folder /= part
            with suppress(FileExistsError):
                folder.mkdir()
            if not stat.S_ISDIR(folder.lstat().st_mode):
                return False
        return True

    def _crosses_symlink(self, path: str) -> bool:
        parts = path.split("/")[:-1]
        return any(
            presence.is_symlink(self.root.joinpath(*parts[: index + 1])) for index in range(len(parts))
        )


@asynccontextmanager
async def finish_or_abort(folder: ExportFolder) -> AsyncIterator[None]:
    """Finish the folder when the block ends, or abort the export if the block raises."""
    try:
        await asyncio.to_thread(folder.begin)
        yield
    except BaseException:
        await asyncio.to_thread(folder.abort)
        raise
    await asyncio.to_thread(folder.finish)


def _read_manifest(folder: Path) -> ExportManifest:
    """Read a folder's manifest, or return an empty manifest if there is none.

    An unreadable or damaged manifest stops the export. If the export went on without the manifest, the files
    of retracted items would stay for ever.

    Raises:
        DomainError: the manifest cannot be read.
    """
    path = folder / MANIFEST_NAME
    try:
        with suppress_missing(path), open_regular(path) as file:
            manifest = parse_manifest(file.read(min(path.stat().st_size, MAX_MANIFEST_BYTES)))
            if manifest is None:
                raise DomainError(
                    ErrorCode.CONFLICT,
                    f"{format_path(path)} is damaged, so pkn cannot remove the files of deleted items",
                    "export into a new folder, and use that in place of this one",
                )
            return manifest
        check_downloaded(path)
    except OSError as error:
        raise DomainError(
            ErrorCode.CONFLICT, unreadable_error(path, error).message, "export again when it can be read"
        ) from error
    return ExportManifest()


def _write_and_hash(path: Path, chunks: Iterable[bytes]) -> str:
    """Write a file, and return its SHA-256."""
    digest = sha256()
    with path.open("wb") as file:
        for chunk in chunks:
            digest.update(chunk)
            file.write(chunk)
    return digest.hexdigest()


def _hash_file(path: Path) -> str | None:
    """Return a file's SHA-256 in hex, None if it is missing, or "" if it is not a regular file."""
    try:
        if not stat.S_ISREG(path.lstat().st_mode):
            return ""
    except FileNotFoundError:
        return None
    digest = sha256()
    with path.open("rb") as file:
        while chunk := file.read(_READ_BYTES):
            digest.update(chunk)
    return digest.hexdigest()


def _write_error(path: Path, error: OSError) -> DomainError:
    return DomainError(
        ErrorCode.CONFLICT,
        f"{format_path(path)} cannot be written: {error.strerror}",
        "choose another folder",
    )
