"""Folder that an export writes, and may write again: it changes no other file than its own."""

from __future__ import annotations

import asyncio
import os
import stat
import threading
from collections.abc import AsyncIterator, Iterable, Mapping
from contextlib import asynccontextmanager, suppress
from dataclasses import replace
from hashlib import sha256
from pathlib import Path, PurePosixPath

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.exporting import ExportSummary
from pkn_protocol.control.work import FileNote
from pkn_protocol.records.ids import BadId, Cid, cid_text, parse_cid
from pkn_system import system
from pknd.base.disk import (
    replace_file,
    set_aside,
)
from pknd.base.errors import DomainError
from pknd.formats.capture.files.regular_files import open_regular
from pknd.formats.capture.files.unreadable import check_downloaded, unless_absent, unreadable
from pknd.formats.capture.notes.export_notes import (
    MAX_MANIFEST_BYTES,
    NOTE_NAME,
    ExportNote,
    NotedFields,
    NotedFile,
    note_text,
    parse_note,
)
from pknd.transfer.exporting.last_copies import LastCopies

_PART_NAME = ".pkn-export.part"
_READ_BYTES = 1 << 20
_FOREIGN = "no export wrote this file, so it stays; move it away, and export again"
_CHANGED = "it was changed since the last export, so it stays; import it, or move it away"
_LEFT = "it is no longer in pkn, but the file was changed, so it stays"
_LAST = "it stays, since this machine lacks what it has; import it, or delete it"
_LINK = "a link leads out of the folder here; move it away, and export again"


class ExportFolder:
    """An exported folder with what the last export noted of it. All methods block."""

    def __init__(self, root: Path, copies: LastCopies) -> None:
        """Open a folder, or make it.

        Raises:
            DomainError: it is a file, or cannot be read or written.
        """
        self.root = root
        self.written = self.unchanged = self.removed = 0
        self.kept: list[FileNote] = []
        self.last_copies: list[FileNote] = []
        self._copies = copies
        try:
            root.mkdir(parents=True, exist_ok=True)
            (root / _PART_NAME).unlink(missing_ok=True)
        except OSError as error:
            raise _refused(root, error) from error
        top = _read_note(root)
        self._before: dict[str, NotedFile] = {}
        for folder in ("", *(one for one in top.folders if _is_inside(one))):
            for name, noted in _read_note(root / folder).files.items():
                if "/" not in name:
                    path = f"{folder}/{name}" if folder else name
                    self._before[path] = copies.adopted(root / path, noted)
        self._now: dict[str, NotedFile] = {}
        self._writing = threading.Lock()
        self._is_broken_off = False

    @property
    def earlier(self) -> Mapping[Cid, str]:
        """The items of the last export with their paths."""
        found = {}
        for path, noted in self._before.items():
            with suppress(BadId):
                if not noted.aside:
                    found[parse_cid(noted.item)] = path
        return found

    def last_copy_paths(self) -> set[str]:
        """Find the files of the last export that may be last copies. No other item gets their paths."""
        return {path for path in self._before if (self.root / path).exists() and self._is_last(path)}

    def generated(self, path: str) -> bool:
        """Tell whether the last export wrote a file that belongs to no item."""
        return path in self._before and not self._before[path].item

    def summary(
        self, items: int, missing: Iterable[FileNote], notes: Iterable[FileNote] = ()
    ) -> ExportSummary:
        counts = self.written, self.unchanged, self.removed
        return ExportSummary(
            str(self.root),
            items,
            *counts,
            tuple(self.kept),
            tuple(missing),
            tuple(self.last_copies),
            tuple(notes),
        )

    def write(
        self,
        path: str,
        item: Cid | None,
        content: bytes | Iterable[bytes],
        *,
        time: int,
        fields: NotedFields | None = None,
        version: Cid | None = None,
    ) -> None:
        """Write a file, unless it has these bytes already or is not ours; `time` in ms.

        Raises:
            DomainError: the disk refused.
        """
        with self._writing:
            if not self._is_broken_off:
                self._write(path, item, content, time, fields, version)

    def break_off(self) -> None:
        """Write no more, and note what was written: the next export has to know these files as its own."""
        with self._writing, suppress(OSError):
            self._is_broken_off = True
            there = {path: one for path, one in self._before.items() if (self.root / path).exists()}
            self._now = {path: one for path, one in there.items() if not self._leads_out(path)} | self._now
            self._write_notes()

    def _write(
        self,
        path: str,
        item: Cid | None,
        content: bytes | Iterable[bytes],
        time: int,
        fields: NotedFields | None,
        version: Cid | None,
    ) -> None:
        target = self.root / path
        try:
            if not self._make_folders(path):
                self.kept.append(FileNote(path, _LINK))
                return
            part = self.root / _PART_NAME
            digest = sha256(content).hexdigest() if isinstance(content, bytes) else _written(part, content)
            noted = NotedFile("" if item is None else cid_text(item), digest, fields)
            if item is not None:
                noted = self._copies.with_origin(noted)
            if version is not None:
                # The item may have got another since its text was read.
                noted = replace(noted, version=cid_text(version))
            there = _digest_at(target)
            if path in self._before:
                noted = replace(noted, original=self._before[path].original)
            elif there == noted.digest:
                noted = self._copies.adopted(target, noted)
            if there == noted.digest:
                self.unchanged += 1
            elif there is None or self._is_ours(path, there):
                if isinstance(content, bytes):
                    part.write_bytes(content)
                os.utime(part, ns=(time * 1_000_000,) * 2)
                if there is not None and path not in self._now:
                    self._save_last_copy(path, noted)
                system.rename(part, target)
                self.written += path not in self._now
            else:
                self.kept.append(FileNote(path, _CHANGED if path in self._before else _FOREIGN))
                if path not in self._before:
                    return
                noted = self._before[path]
            self._now[path] = noted
        except OSError as error:
            raise _refused(target, error) from error

    def _save_last_copy(self, path: str, successor: NotedFile) -> None:
        if self._is_last(path, rewritten=self._before[path].item == successor.item):
            aside = set_aside(self.root / path).relative_to(self.root).as_posix()
            self._now[aside] = replace(self._before[path], aside=True)
            self.last_copies.append(FileNote(aside, _LAST))

    def _is_last(self, path: str, *, rewritten: bool = False) -> bool:
        noted = self._before[path]
        return bool(noted.item) and self._copies.is_last(self.root / path, noted, rewritten=rewritten)

    def has(self, path: str, item: Cid, *, size: int, time: int) -> bool:
        """Tell whether the file of a version lies there already: by its size and time, as large files are not
        read again."""
        noted = self._before.get(path)
        if noted is None or noted.item != cid_text(item):
            return False
        with suppress(OSError):
            about = (self.root / path).lstat()
            if stat.S_ISREG(about.st_mode) and (about.st_size, about.st_mtime_ns) == (size, time * 1_000_000):
                self._now[path] = noted
                self.unchanged += 1
                return True
        return False

    def has_later(self, path: str, time: int) -> bool:
        """Tell whether the last export left a file that is dated after `time`, in ms."""
        with suppress(OSError):
            return path in self._before and (self.root / path).lstat().st_mtime_ns > time * 1_000_000
        return False

    def keep(self, path: str) -> bool:
        """Keep what the last export wrote at a path; return whether there is such a file."""
        if path in self._before:
            self._now[path] = self._before[path]
        return path in self._before and (self.root / path).exists()

    def finish(self) -> None:
        """Remove the files of the last export that this one neither wrote nor kept, and write the notes.

        A file that may be the last copy of its item stays.

        Raises:
            DomainError: the disk refused.
        """
        try:
            (self.root / _PART_NAME).unlink(missing_ok=True)
            present = {path.casefold() for path in self._now}
            for path in self._before:
                if path not in self._now and path.casefold() not in present:
                    self._remove(path)
            self._write_notes()
        except OSError as error:
            raise _refused(self.root, error) from error

    def _remove(self, path: str) -> None:
        target = self.root / path
        there = None if self._leads_out(path) else _digest_at(target)
        if there is None:
            return
        if self._before[path].original:
            # The store may read a content from there.
            self.keep(path)
            return
        if not self._is_ours(path, there):
            self.kept.append(FileNote(path, _LEFT))
            return
        if self._is_last(path):
            self.keep(path)
            self.last_copies.append(FileNote(path, _LAST))
            return
        target.unlink()
        self.removed += 1

    def _write_notes(self) -> None:
        by_folder: dict[str, dict[str, NotedFile]] = {"": {}}
        for path, noted in list(self._now.items()):
            folder, _, name = path.rpartition("/")
            by_folder.setdefault(folder, {})[name] = noted
        earlier = {path.rpartition("/")[0] for path in self._before}
        for folder in earlier - by_folder.keys():
            if not self._leads_out(f"{folder}/"):
                (self.root / folder / NOTE_NAME).unlink(missing_ok=True)
                self._prune(folder)
        folders = tuple(sorted(folder for folder in by_folder if folder))
        for folder, files in by_folder.items():
            place = self.root / folder / NOTE_NAME
            data = note_text(ExportNote(files, () if folder else folders)).encode()
            if not place.exists() or place.read_bytes() != data:
                replace_file(place, data, part=self.root / _PART_NAME, sync=False)

    def _prune(self, folder: str) -> None:
        """Remove a folder and those above it, as far as they are empty."""
        for one in (folder, *map(str, PurePosixPath(folder).parents)):
            if one != ".":
                with suppress(OSError):
                    (self.root / one).rmdir()

    def _is_ours(self, path: str, digest: str) -> bool:
        noted = self._now.get(path) or self._before.get(path)
        return noted is not None and noted.digest == digest

    def _make_folders(self, path: str) -> bool:
        """Make the folders above a file; False where one is a symbolic link or a file."""
        folder = self.root
        for part in path.split("/")[:-1]:
            folder /= part
            with suppress(FileExistsError):
                folder.mkdir()
            if not stat.S_ISDIR(folder.lstat().st_mode):
                return False
        return True

    def _leads_out(self, path: str) -> bool:
        parts = path.split("/")[:-1]
        return any(self.root.joinpath(*parts[: at + 1]).is_symlink() for at in range(len(parts)))


@asynccontextmanager
async def filling(folder: ExportFolder) -> AsyncIterator[None]:
    """Finish a folder after its files were written, or break off if the export is interrupted."""
    try:
        yield
    except BaseException:
        await asyncio.to_thread(folder.break_off)
        raise
    await asyncio.to_thread(folder.finish)


def _read_note(folder: Path) -> ExportNote:
    """Read a manifest. Without it, the files of retracted items would stay for ever."""
    path = folder / NOTE_NAME
    try:
        with unless_absent(path), open_regular(path) as file:
            return parse_note(file.read(min(path.stat().st_size, MAX_MANIFEST_BYTES)))
        check_downloaded(path)
    except OSError as error:
        raise DomainError(
            ErrorCode.CONFLICT, unreadable(path, error).message, "export again when it can be read"
        ) from error
    return ExportNote()


def _written(path: Path, pieces: Iterable[bytes]) -> str:
    """Write a file, and return its SHA-256."""
    digest = sha256()
    with path.open("wb") as file:
        for piece in pieces:
            digest.update(piece)
            file.write(piece)
    return digest.hexdigest()


def _is_inside(folder: str) -> bool:
    """Whether the name of a folder in a note leads to a folder below: the note may be anybody's."""
    parts = folder.split("/")
    return bool(folder) and "\0" not in folder and not {"", ".", ".."}.intersection(parts)


def _digest_at(path: Path) -> str | None:
    """The SHA-256 of a file; None where there is none, and an empty text where it is no regular file."""
    try:
        if not stat.S_ISREG(path.lstat().st_mode):
            return ""
    except FileNotFoundError:
        return None
    digest = sha256()
    with path.open("rb") as file:
        while piece := file.read(_READ_BYTES):
            digest.update(piece)
    return digest.hexdigest()


def _refused(path: Path, error: OSError) -> DomainError:
    shown = os.fsencode(path).decode("utf-8", "replace")
    return DomainError(
        ErrorCode.CONFLICT, f"{shown} cannot be written: {error.strerror}", "choose another folder"
    )
