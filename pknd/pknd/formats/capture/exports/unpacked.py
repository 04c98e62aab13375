"""Reading of an export through one interface, whether it is a zip or lies unpacked on the disk."""

from __future__ import annotations

import os
import zlib
from collections.abc import Container, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import IO, Any
from unicodedata import normalize
from zipfile import ZipFile, ZipInfo

from pkn_protocol.control.work import IgnoredFile
from pkn_system import system
from pknd.formats.capture.exports.conversion import MAX_ENTRIES, ConversionOutput
from pknd.formats.capture.exports.zips import HEAD_BYTES, ZIP_MARK, is_visible, open_zip, too_many
from pknd.formats.capture.files.ignore_rules import rules_above
from pknd.formats.capture.files.reading import shown
from pknd.formats.capture.files.regular_files import open_regular
from pknd.formats.capture.files.unreadable import unless_absent, unreadable


def read_head(path: Path) -> bytes:
    """Read the first bytes of a regular file, if there is one. Raises OSError if it is unreadable."""
    with unless_absent(path), open_regular(path) as file:
        return file.read(HEAD_BYTES)
    return b""


def entries_in(folder: str) -> dict[str, os.DirEntry[str]]:
    """List a folder by name, if there is one. Raises OSError if it is unreadable."""
    with unless_absent(folder), os.scandir(folder) as entries:
        return {entry.name: entry for entry in entries}
    return {}


@contextmanager
def open_export(path: Path, out: ConversionOutput, *, needed: tuple[str, ...] = ()) -> Iterator[ZipFile]:
    """Open another program's export as a `ZipFile`.

    `path` may be a zip, a folder, or a single file, which may have an `attachments` folder beside it.
    Ignore files apply to a folder, except to names that end as `needed`. Those may say what is private.

    Raises:
        CaptureError: the export is damaged, too large or unsafe to extract.
    """
    if not path.is_dir() and read_head(path).startswith(ZIP_MARK):
        with open_zip(path, out.name) as archive:
            yield archive
    elif path.is_dir():
        yield _Folder(str(path), entries_in(str(path)), out, needed)
    else:
        yield _Folder(str(path.parent), (path.name, "attachments"), out, (path.name.lower(),))


class _File(ZipInfo):
    def __init__(self, name: str, entry: os.DirEntry[str]) -> None:
        super().__init__(normalize("NFC", name))
        self.path = Path(entry.path)
        self.file_size = self.compress_size = entry.stat().st_size

    @property
    def CRC(self) -> int:  # type: ignore[override]  # noqa: N802
        found = 0
        with open_regular(self.path) as file:
            while data := file.read(HEAD_BYTES):
                found = zlib.crc32(data, found)
        return found


class _Folder(ZipFile):
    """Adapter that reads the `members` of a folder as if they were a `ZipFile`. Links are not followed."""

    def __init__(
        self, top: str, members: Container[str], out: ConversionOutput, needed: tuple[str, ...]
    ) -> None:
        self.fp, self._files, rules = None, dict[str, _File](), rules_above(top)
        waiting = [("", top, rules.for_named(top))]
        while waiting:
            above, folder, rules = waiting.pop()
            with os.scandir(folder) as listed:
                entries = {one.name: one for one in listed}
            rules = rules.inside(folder, entries)
            if rules.error and not out.is_taken(Path(folder)):
                raise unreadable(Path(top), rules.error)
            for key, entry in sorted(entries.items()):
                is_folder = entry.is_dir(follow_symlinks=False)
                if not is_visible(key) or not (above or key in members):
                    continue
                rule = not key.lower().endswith(needed) and rules.ignoring(entry.path, is_folder=is_folder)
                if rule and not out.is_taken(Path(entry.path)):
                    out.ignored.append(IgnoredFile(shown(Path(entry.path)), f"by {rule}"))
                elif entry.is_file(follow_symlinks=False):
                    file = _File(above + key, entry)
                    self._files[file.filename] = file
                elif is_folder and system.mark_of(entry) != "link":
                    waiting.append((f"{above}{key}/", entry.path, rules))
            if len(self._files) > MAX_ENTRIES:
                raise too_many(out.name)
        self.filelist = list(self._files.values())

    def open(self, name: str | ZipInfo, *args: Any, **options: Any) -> IO[bytes]:
        return open_regular(self._files[name if isinstance(name, str) else name.filename].path)
