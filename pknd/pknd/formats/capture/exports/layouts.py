"""Detection of exports that consist of several files. Folders and zips are judged by the same rules."""

from __future__ import annotations

import os
import re
import zlib
from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Iterator
from contextlib import suppress
from functools import cache
from itertools import islice
from pathlib import Path
from zipfile import ZipFile

from pkn_protocol.file_formats import DOCUMENT_BY_SUFFIX, NOTE_SUFFIXES
from pkn_protocol.values import value_class
from pkn_system import system
from pknd.formats.capture.exports.programs import signs_of
from pknd.formats.capture.exports.signs import ExportLayout, Program
from pknd.formats.capture.exports.unpacked import entries_in, read_head
from pknd.formats.capture.exports.zips import GZIP_MARK, HEAD_BYTES, head_text, is_visible, visible_files
from pknd.formats.capture.files.unreadable import is_foreign
from pknd.formats.capture.notes.export_notes import NOTE_NAME

_TRIED = 3
"""Number of files sampled at each end of a folder listing. Google Photos has a JSON file per picture."""
_TRIED_LATER = 50
"""The same for a layout's further marks, which few folders reach."""
_MAX_WRAPPER_FOLDERS = 3
_MAX_COUNTED_NAMES = 5000
_WRITTEN = (*NOTE_SUFFIXES, *DOCUMENT_BY_SUFFIX)
_OWN_NOTES = (".obsidian", NOTE_NAME)
"""Marks of a folder whose pages are the user's own notes by now, whichever program named them."""
_LAYOUTS = signs_of(ExportLayout)
_ANY_MARK = re.compile("|".join(sorted({layout.marks[0][0].partition("/")[0] for _, layout in _LAYOUTS})))


@value_class
class Found:
    """Export in `folder`. Its layout names the `members`, and it takes the `others` for lying beside them."""

    program: Program
    layout: ExportLayout
    folder: str
    members: frozenset[str]
    others: frozenset[str]
    is_alone: bool  # The folder has nothing else.
    error: OSError | None = None  # It is an export only if this unreadable file has the layout's mark.


@value_class
class Tree:
    """Files on a disk or in a zip. A folder's path ends in a separator, or is "" for the top of a zip."""

    names_in: Callable[[str], Collection[str]]
    read_head: Callable[[str], bytes]

    def exports_in(self, folder: str) -> list[Found]:
        """Find the exports whose files are at the top level of a folder. Blocking."""
        names = self.names_in(folder)
        if not (candidates := list(filter(_ANY_MARK.fullmatch, names))):
            return []
        found, visible = [], set(filter(is_visible, names))
        is_vault = any(name in names for name in _OWN_NOTES)
        for program, layout in _LAYOUTS:
            if layout.pages and is_vault:
                continue
            errors: list[OSError] = []
            if not (paths := self._marked(folder, candidates, layout, errors)):
                continue
            paths += [path for pattern in layout.members for path in self._glob(folder, names, pattern)]
            if layout.pages:
                # Notion names a page's folder as the page, without the id.
                paths += visible & {path.rpartition(" ")[0] for path in paths}
            members = frozenset(path.partition("/")[0] for path in paths)
            is_own = not is_vault and self._fills(folder, layout, members, visible - members)
            others = frozenset(name for name in names if is_own and not re.fullmatch(layout.foreign, name))
            is_alone = visible <= members | others
            found.append(Found(program, layout, folder, members, others, is_alone, *errors[:1]))
        return found

    def export_at(self, folder: str) -> Found | None:
        """Find the export that fills a folder, or a subfolder that is its only entry. Blocking."""
        for _ in range(_MAX_WRAPPER_FOLDERS + 1):
            if found := self.exports_in(folder):
                return next((one for one in found if one.is_alone), None)
            if len(names := list(filter(is_visible, self.names_in(folder)))) != 1:
                break
            folder += f"{names[0]}/"
        return None

    def exports_below(self, folder: str = "", levels: int = _MAX_WRAPPER_FOLDERS) -> Iterator[Found]:
        """Find the exports in a folder and its subfolders, each before those within it. Blocking."""
        yield from self.exports_in(folder)
        for name in sorted(self.names_in(folder)) if levels else ():
            yield from self.exports_below(f"{folder}{name}/", levels - 1)

    def _fills(
        self, folder: str, layout: ExportLayout, members: Collection[str], others: Collection[str]
    ) -> bool:
        """Tell whether a folder is an export's own. If not, the export has strayed among the user's notes."""
        own = self._names_below(folder, members)
        notes = (name for name in self._names_below(folder, others) if name.lower().endswith(_WRITTEN))
        if any(re.fullmatch(layout.descriptor, name) for name in members):
            return len(list(islice(own, 2))) > 1 or not any(notes)
        # Pictures and tables do not count for the export, since the user's have the same names.
        marked = filter(re.compile(layout.marks[-1][0].rpartition("/")[2]).fullmatch, own)
        return len(members) > len(others) and all(next(marked, None) for _ in notes)

    def _names_below(self, folder: str, names: Iterable[str]) -> Iterator[str]:
        """Yield the names of some entries of a folder and of those within them, level by level."""
        found = [(folder, name) for name in sorted(names)]
        for above, name in islice(found, _MAX_COUNTED_NAMES):
            yield name
            inner = f"{above}{name}/"
            found += ((inner, one) for one in sorted(self.names_in(inner)) if is_visible(one))

    def _marked(
        self, folder: str, names: Iterable[str], layout: ExportLayout, errors: list[OSError]
    ) -> list[str]:
        """List the paths that have a layout's marks, or none if a mark is missing."""
        found: list[str] = []
        for pattern, content in layout.marks:
            paths = self._glob(folder, self.names_in(folder) if found else names, pattern)
            if paths and content:
                most = _TRIED_LATER if found else _TRIED
                tried = {*paths[:most], *paths[-most:]}
                paths = [path for path in tried if self._may_have(folder + path, content, errors)]
                if layout.is_uniform and 2 * len(paths) <= len(tried):
                    return []
            if not paths:
                return []
            found += paths
        return found

    def _may_have(self, path: str, content: str, errors: list[OSError]) -> bool:
        try:
            return re.search(content, self._text(path), re.DOTALL | re.MULTILINE) is not None
        except OSError as error:
            if is_foreign(error):
                return False
            errors.append(error)
            return True

    def _glob(self, folder: str, names: Iterable[str], pattern: str) -> list[str]:
        first, *levels = map(re.compile, pattern.split("/"))
        paths = list(filter(first.fullmatch, names))
        for level in levels:
            paths = [
                f"{path}/{name}"
                for path in paths
                for name in self.names_in(f"{folder}{path}/")
                if level.fullmatch(name)
            ]
        return sorted(paths)

    def _text(self, path: str) -> str:
        head = self.read_head(path)
        if head.startswith(GZIP_MARK) and path.endswith(".gz"):
            with suppress(zlib.error):
                head = zlib.decompressobj(zlib.MAX_WBITS | 16).decompress(head, HEAD_BYTES)
        return head_text(head)


def disk_tree(top: str) -> Tree:
    """View the files below the folder `top`, without following links."""

    def is_readable(path: str, *refused: str, is_folder: bool = False) -> bool:
        name = os.path.split(path)[1]
        entry = listed(path.removesuffix(name)).get(name)
        if entry is None or system.mark_of(entry) in refused:
            return False
        return entry.is_dir() if is_folder else entry.is_file()

    @cache
    def listed(folder: str) -> dict[str, os.DirEntry[str]]:
        return entries_in(folder) if folder == top or is_readable(folder[:-1], "link", is_folder=True) else {}

    # Reading a cloud placeholder would download the file.
    return Tree(
        listed, cache(lambda path: read_head(Path(path)) if is_readable(path, "link", "cloud") else b"")
    )


def zip_tree(archive: ZipFile) -> Tree:
    files = {one.filename: one for one in visible_files(archive)}
    folders = defaultdict[str, set[str]](set)
    for name in files:
        folder = ""
        for part in name.split("/")[: 2 * (_MAX_WRAPPER_FOLDERS + 1)]:
            folders[folder].add(part)
            folder += f"{part}/"

    def read(name: str) -> bytes:
        if name not in files:
            return b""
        with archive.open(files[name]) as file:
            return file.read(HEAD_BYTES)

    return Tree(lambda folder: folders.get(folder, ()), read)


def unpacked_at(folder: Path) -> Found | None:
    """Find the export that fills a folder on the disk. Blocking. Raises OSError if that is open."""
    found = disk_tree(top := f"{folder}/").export_at(top) if folder.is_dir() else None
    if found and found.error:
        raise found.error
    return found


class ExportFolders:
    """Cached lookup of the unpacked export that a path belongs to, for an import of the paths `named`."""

    def __init__(self, named: Iterable[Path] = ()) -> None:
        self._named = set(named)
        self._folders: dict[str, tuple[Found | None, dict[str, Found]] | OSError] = {}

    def around(self, path: str) -> Found | None:
        """Find the unpacked export that a path belongs to. Blocking. Raises OSError if that is open."""
        folder, name = os.path.split(path)
        if not name:
            return None
        if folder not in self._folders:
            try:
                self._folders[folder] = self.around(folder), self._owners(Path(folder))
            except OSError as error:
                self._folders[folder] = error
        if isinstance(known := self._folders[folder], OSError):
            raise known.with_traceback(None)
        outer, inner = known[0], known[1].get(name)
        if inner and inner.error:
            raise inner.error.with_traceback(None)
        if inner is None or outer is None:
            return inner or outer
        is_part = inner.layout.pages or (outer.program is inner.program and not outer.layout.pages)
        return outer if is_part else inner

    def _owners(self, folder: Path) -> dict[str, Found]:
        owners: dict[str, Found] = {}
        try:
            exports = disk_tree(top := f"{folder}/").exports_in(top)
        except PermissionError:
            # The user may have the right to a folder, and none to list those above it.
            if self._named.isdisjoint((folder, *folder.parents)):
                return {}
            raise
        for found in reversed(exports):
            # An export that was unpacked in Downloads does not take a folder there that is imported by name.
            paths = (folder, *folder.parents, *(folder / name for name in found.members))
            others = () if self._named.isdisjoint(paths) else found.others
            owners |= dict.fromkeys((*found.members, *others), found)
        return owners
