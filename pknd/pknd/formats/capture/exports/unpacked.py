"""Detection of exports that are already unpacked in a folder, and a `ZipFile` interface to read them."""

from __future__ import annotations

import os
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from functools import cache
from pathlib import Path
from typing import IO, Any
from zipfile import ZipFile, ZipInfo

from pkn_protocol.values import value_class
from pkn_system import system
from pknd.formats.capture.exports.layouts import Layout, exports_among
from pknd.formats.capture.exports.unfolding import MOST_ENTRIES
from pknd.formats.capture.exports.zips import HEAD_BYTES, ZIP_MARK, head_text, is_visible, open_zip, too_many
from pknd.formats.capture.files.regular_files import open_regular

_MOST_WRAPPERS = 3


@value_class
class Unpacked:
    """Export found unpacked in `folder`. `members` names the files and subfolders that belong to it."""

    layout: Layout
    folder: Path
    members: frozenset[str]


def read_head(path: Path) -> bytes:
    """Read the first bytes of a regular file, or no bytes if it is unreadable."""
    try:
        with open_regular(path) as file:
            return file.read(HEAD_BYTES)
    except OSError:
        return b""


def unpacked_in(folder: Path) -> list[Unpacked]:
    """Find the unpacked exports whose files are at the top level of a folder. Blocking."""
    listed = cache(lambda name: _listed(folder / name))

    @cache
    def head_of(name: str) -> str:
        parent, _, last = name.rpartition("/")
        entry = listed(parent).get(last)
        # Reading a cloud placeholder would download the file.
        is_here = entry is not None and system.mark_of(entry) not in ("cloud", "link")
        return head_text(read_head(folder / name)) if is_here else ""

    return [Unpacked(layout, folder, members) for layout, members in exports_among(listed, head_of)]


def unpacked_at(folder: Path) -> Unpacked | None:
    """Find an unpacked export in a folder, descending into a subfolder that is its only entry. Blocking."""
    for _ in range(_MOST_WRAPPERS + 1):
        if found := unpacked_in(folder):
            return found[0]
        entries = [one for name, one in _listed(folder).items() if is_visible(name)]
        if len(entries) != 1 or not entries[0].is_dir(follow_symlinks=False):
            break
        folder = Path(entries[0].path)
    return None


def has_others(found: Unpacked) -> bool:
    """Tell whether an export shares its folder with other files. Blocking."""
    return any(is_visible(name) and name not in found.members for name in _listed(found.folder))


class ExportFolders:
    """Cached lookup of the unpacked export that a path belongs to. Each folder is examined only once."""

    def __init__(self) -> None:
        self._folders: dict[str, tuple[Unpacked | None, list[Unpacked]]] = {}

    def around(self, path: str) -> Unpacked | None:
        """Find the unpacked export that a file or folder belongs to. Blocking."""
        folder, name = os.path.split(path)
        if not name:
            return None
        if folder not in self._folders:
            self._folders[folder] = self.around(folder), unpacked_in(Path(folder))
        outer, own = self._folders[folder]
        inner = next((one for one in own if name in one.members), None)
        is_part = inner is None or (outer is not None and outer.layout.program == inner.layout.program)
        return outer if is_part else inner


@contextmanager
def open_export(path: Path, name: str) -> Iterator[ZipFile]:
    """Open another program's export as a `ZipFile`. `name` is the export's name in error messages.

    `path` may be a zip, a folder, or a single file, which may have an `attachments` folder beside it.

    Raises:
        CaptureError: the export is damaged, too large or unsafe to extract.
    """
    if read_head(path).startswith(ZIP_MARK):
        with open_zip(path, name) as archive:
            yield archive
    elif not path.is_dir():
        beside = (one.members for one in unpacked_in(path.parent) if path.name in one.members)
        yield _Folder(path.parent, {path.name, *next(beside, frozenset()) & {"attachments"}}, name)
    else:
        found = unpacked_at(path)
        yield _Folder(path, (), name) if found is None else _Folder(found.folder, found.members, name)


class _Folder(ZipFile):
    """Adapter that reads a folder on disk as if it were a `ZipFile`. Symbolic links are not followed.

    Only the files and subfolders named in `members` are included.
    """

    def __init__(self, folder: Path, members: Iterable[str], name: str) -> None:
        self._folder, self.filelist, self.fp = folder, [], None
        waiting = [("", {key: one for key, one in _listed(folder).items() if key in members})]
        while waiting:
            above, entries = waiting.pop()
            for key, entry in sorted(entries.items()):
                if entry.is_file(follow_symlinks=False):
                    self.filelist.append(ZipInfo(above + key))
                    self.filelist[-1].file_size = entry.stat().st_size
                elif entry.is_dir(follow_symlinks=False) and system.mark_of(entry) != "link":
                    waiting.append((f"{above}{key}/", _listed(Path(entry.path))))
            if len(self.filelist) > MOST_ENTRIES:
                raise too_many(name)

    def open(self, name: str | ZipInfo, *args: Any, **options: Any) -> IO[bytes]:
        return open_regular(self._folder / (name if isinstance(name, str) else name.filename))


def _listed(folder: Path) -> dict[str, os.DirEntry[str]]:
    try:
        with os.scandir(folder) as entries:
            return {one.name: one for one in entries}
    except OSError:
        return {}
