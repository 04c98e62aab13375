"""Names of exported files: they suit every disk, and no two differ only in their case."""

from __future__ import annotations

import re
import unicodedata
from collections.abc import Iterable
from pathlib import PurePosixPath

NAME_BYTES = 255
"""The maximum on most disks (NAME_MAX)."""
_ROOM_FOR_NUMBER = 10
_MAX_SUFFIX_BYTES = 32
_FORBIDDEN = re.compile(r'[/\\:*?"<>|]+')
"""Not allowed on Windows or on the disks of most cameras and phones."""
_RESERVED = re.compile(r"(?:con|prn|aux|nul|com[0-9¹²³]|lpt[0-9¹²³])(?:\.|$)", re.IGNORECASE)
_UNSEEN = frozenset({"Cc", "Cf", "Cs", "Co", "Cn", "Zl", "Zp"})
_JOINERS = "\u200c\u200d"
"""They stand within words of Persian and of Indian languages, and within emoji."""
_NUMBERED = re.compile(r" \((\d{1,7})\)$")


def portable_name(name: str, ending: str = "") -> str:
    """Make a file name of any text. It has at most 255 bytes, begins with neither hyphen nor dot, and is not
    reserved on any system."""
    plain = "".join(
        char if char in _JOINERS or unicodedata.category(char) not in _UNSEEN else " "
        for char in unicodedata.normalize("NFC", name)
    )
    plain = " ".join(_FORBIDDEN.sub("-", plain.replace(": ", " - ")).split())
    plain = plain.lstrip("-. ").rstrip(". ")
    if not ending:
        suffix = PurePosixPath(plain).suffix
        if len(suffix.encode()) <= _MAX_SUFFIX_BYTES:
            plain, ending = plain.removesuffix(suffix), suffix
    if _RESERVED.match(plain + ending):
        plain = f"_{plain}"
    return _cut(plain, NAME_BYTES - _ROOM_FOR_NUMBER - len(ending.encode())) + ending


def portable_path(parts: Iterable[str]) -> str:
    """Make a relative path of the names of folders and, last, of a file."""
    return "/".join(portable_name(part) for part in parts)


def _cut(stem: str, most: int) -> str:
    return stem.encode()[:most].decode("utf-8", "ignore").rstrip(". ") or "Untitled"


class FreePaths:
    """Paths that are still free in an export; letter case and ways to write an accent make no difference."""

    def __init__(self) -> None:
        self._files: set[str] = set()
        self._folders: dict[str, str] = {}
        self._next: dict[str, int] = {}

    def take(self, path: str) -> str:
        """Take a path; if it is taken, the same one with a number."""
        folder, slash, name = path.rpartition("/")
        if slash:
            path = f"{self._folder(folder)}/{name}"
        stem, ending = _parted(path)
        key = _folded(path)
        number = self._next.get(key, 2)
        while not self.is_free(path):
            path = f"{stem} ({number}){ending}"
            number += 1
        self._next[key] = number
        self._files.add(_folded(path))
        return path

    def is_free(self, path: str) -> bool:
        return _folded(path) not in self._files and _folded(path) not in self._folders

    def _folder(self, path: str) -> str:
        """A folder as it was first spelled; another one where a file has its name."""
        found = ""
        for part in path.split("/"):
            found = f"{found}/{part}" if found else part
            while _folded(found) in self._files:
                found += "_"
            found = self._folders.setdefault(_folded(found), found)
        return found


def is_numbered(path: str, wanted: str) -> bool:
    """Whether a path is the wanted one, or that one with a number."""
    stem, ending = _parted(path)
    return path == wanted or _NUMBERED.sub("", stem) + ending == wanted


def _parted(path: str) -> tuple[str, str]:
    ending = PurePosixPath(path).suffix
    return path.removesuffix(ending), ending


def _folded(path: str) -> str:
    return unicodedata.normalize("NFC", unicodedata.normalize("NFC", path).casefold())
