"""Zip archives that anybody may have made: bounded, and never written out of their folder."""

from __future__ import annotations

import lzma
import re
import stat
import struct
import unicodedata
import zipfile
import zlib
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import IO

from pknd.formats.capture.captured import CaptureError
from pknd.formats.capture.exports.unfolding import MOST_ENTRIES, Unfolding

_LIST_BYTES = 256 * 1024 * 1024
"""Of an archive's list of entries, which is read at once: a million take less."""
_END = b"PK\x05\x06"
_END_BYTES = 22
_COMMENT_BYTES = 65_535
_SUSPICIOUS_RATIO = 300
"""Texts shrink to a tenth, mostly."""
_SUSPICIOUS_BYTES = 256 * 1024 * 1024
_COPY_BYTES = 1024 * 1024
_ENCRYPTED, _UTF8 = 0x1, 0x800
_TEXT_BYTES = 64 * 1024 * 1024
_MOST_LEVELS = 60
"""Folders within each other; the walk through a folder ends at 64."""
_DAMAGE = (
    zipfile.BadZipFile,
    zlib.error,
    lzma.LZMAError,
    EOFError,
    struct.error,
    NotImplementedError,
    UnicodeDecodeError,
)
_DOCUMENT_MARKS = frozenset({"[Content_Types].xml", "mimetype"})
_DOCUMENT_SUFFIXES = (
    *(".docx", ".xlsx", ".pptx", ".odt", ".ods", ".odp", ".epub", ".pages", ".numbers", ".key"),
    *(".xmind", ".sketch", ".fig", ".kmz", ".cbz", ".mscz", ".mxl", ".ggb", ".usdz", ".fcstd"),
)
ZIP_MARK = b"PK\x03\x04"
HEAD_BYTES = 16 * 1024
"""The beginning of a file that tells its program."""


@contextmanager
def open_zip(path: Path, name: str, *, checked: bool = True) -> Iterator[zipfile.ZipFile]:
    """Open an archive. `checked`: its entries are to be written out.

    Raises:
        CaptureError: it is damaged, has too many entries, unfolds without end, or reaches out of its folder.
    """
    try:
        if _list_bytes(path) > _LIST_BYTES:
            raise _too_many(name)
        with zipfile.ZipFile(path) as archive:
            for entry in archive.infolist():
                entry.filename = _name_of(entry)
            if checked:
                _check(archive.infolist(), name)
            yield archive
    except _DAMAGE as error:
        raise CaptureError("damaged", f"{name} is damaged: {error}", "export it again") from None


def _name_of(entry: zipfile.ZipInfo) -> str:
    """Read a name as it was meant. macOS and Linux write UTF-8 without the flag, and Windows writes `\\`."""
    name = entry.filename
    if not entry.flag_bits & _UTF8:
        with suppress(UnicodeError):
            name = name.encode("cp437").decode("utf-8")
    return unicodedata.normalize("NFC", name).replace("\\", "/").removeprefix("./") or "./"


def is_document(path: Path) -> bool:
    """Tell whether a zip is one document, such as a text of Word; blocking."""
    name = path.name.lower()
    if name.endswith((*_DOCUMENT_SUFFIXES, ".zip")):
        return not name.endswith(".zip")
    try:
        with open_zip(path, name, checked=False) as archive:
            return not _DOCUMENT_MARKS.isdisjoint(archive.namelist())
    except CaptureError:
        return False


def _too_many(name: str) -> CaptureError:
    return CaptureError("too-large", f"{name} has more than {MOST_ENTRIES:,} entries", "unpack it first")


def _list_bytes(path: Path) -> int:
    """Read the size of the list of entries; 0 if there is none, which `zipfile` reports."""
    with path.open("rb") as file:
        size = file.seek(0, 2)
        file.seek(max(0, size - _END_BYTES - _COMMENT_BYTES))
        tail = file.read()
    at = tail.rfind(_END)
    if at < 0 or len(tail) < at + _END_BYTES:
        return 0
    listed = int.from_bytes(tail[at + 12 : at + 16], "little")
    if listed == 0xFFFFFFFF and (far := tail.rfind(b"PK\x06\x06", 0, at)) >= 0:
        return int.from_bytes(tail[far + 40 : far + 48], "little")
    return listed


def _check(entries: list[zipfile.ZipInfo], name: str) -> None:
    if len(entries) > MOST_ENTRIES:
        raise _too_many(name)
    for entry in entries:
        parts = entry.filename.split("/")
        if len(parts) > _MOST_LEVELS:
            raise CaptureError(
                "too-deep", f"{name} has folders more than {_MOST_LEVELS} levels deep", "unpack it first"
            )
        if entry.filename.startswith("/") or ".." in parts or re.fullmatch("[A-Za-z]:", parts[0]):
            raise CaptureError(
                "hostile", f"{name} has an entry outside its folder: {entry.filename[:80]!r}", "do not use it"
            )
    whole, packed = sum(one.file_size for one in entries), sum(one.compress_size for one in entries)
    if whole > _SUSPICIOUS_BYTES and whole > _SUSPICIOUS_RATIO * max(packed, 1):
        raise CaptureError(
            "hostile", f"{name} unfolds to {whole // max(packed, 1):,} times its size", "do not use it"
        )


def is_file(entry: zipfile.ZipInfo) -> bool:
    """Whether an entry is an ordinary file that can be read."""
    mode = entry.external_attr >> 16
    is_link = stat.S_ISLNK(mode)
    return not entry.is_dir() and not is_link and not entry.flag_bits & _ENCRYPTED


def is_encrypted(archive: zipfile.ZipFile) -> bool:
    return any(entry.flag_bits & _ENCRYPTED for entry in archive.infolist())


def is_visible(name: str) -> bool:
    """Tell whether neither an entry nor a folder around it is hidden."""
    return not any(part.startswith((".", "__MACOSX")) for part in name.split("/"))


def visible_files(archive: zipfile.ZipFile) -> list[zipfile.ZipInfo]:
    """List the files that are not hidden. Of several with one name the last counts."""
    return list(
        {
            one.filename: one for one in archive.infolist() if is_file(one) and is_visible(one.filename)
        }.values()
    )


def head_of(archive: zipfile.ZipFile, entry: zipfile.ZipInfo) -> str:
    """Read the beginning of a text."""
    with archive.open(entry) as file:
        return file.read(HEAD_BYTES).decode("utf-8-sig", "ignore")


def read_entry(
    archive: zipfile.ZipFile, entry: zipfile.ZipInfo, name: str, *, most_bytes: int = _TEXT_BYTES
) -> bytes:
    """Read a whole entry.

    Raises:
        CaptureError: it is too large.
    """
    if entry.file_size > most_bytes:
        raise CaptureError("too-large", f"{entry.filename} in {name} is too large", "unpack it first")
    with archive.open(entry) as file:
        return file.read(most_bytes)


def copy_entry(archive: zipfile.ZipFile, entry: zipfile.ZipInfo, to: IO[bytes], out: Unfolding) -> None:
    """Write out an entry of any size."""
    with archive.open(entry) as file:
        while data := file.read(_COPY_BYTES):
            out.spend(len(data))
            to.write(data)
