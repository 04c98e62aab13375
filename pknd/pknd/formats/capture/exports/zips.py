"""Safe reading of untrusted zip archives, with guards against zip bombs and path traversal."""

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

from pkn_protocol.file_formats import DOCUMENT_BY_SUFFIX
from pknd.formats.capture.exports.conversion import MAX_ENTRIES, ConversionOutput
from pknd.formats.capture.files.clutter import NEVER_TAKEN
from pknd.formats.capture.parsed_content import CaptureError

_LIST_BYTES = 256 * 1024 * 1024
"""Maximum size of a zip's central directory, which is read whole. A million entries fit within it."""
_END = b"PK\x05\x06"
_END_BYTES = 22
_COMMENT_BYTES = 65_535
_SUSPICIOUS_RATIO = 300
"""Compression ratio that suggests a zip bomb. Texts mostly shrink to a tenth."""
_SUSPICIOUS_BYTES = 256 * 1024 * 1024
_COPY_BYTES = 1024 * 1024
_ENCRYPTED, _UTF8 = 0x1, 0x800
_TEXT_BYTES = 64 * 1024 * 1024
_MAX_LEVELS = 60
"""Maximum folder depth in a zip. It is below 64, the depth at which an import stops listing folders."""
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
_MAIN_PARTS = frozenset(
    {"word/document.xml", "xl/workbook.xml", "ppt/presentation.xml", "content.xml", "META-INF/container.xml"}
)
"""Zip entries that identify a document if its suffix is in `_MARKED_SUFFIXES`.

They are needed because some small programs omit the `_DOCUMENT_MARKS` entries.
"""
_MARKED_SUFFIXES = tuple(suffix for suffix, one in DOCUMENT_BY_SUFFIX.items() if one.begins.startswith(b"PK"))
_UNMARKED_SUFFIXES = (
    *(".pages", ".numbers", ".key", ".xmind", ".sketch", ".fig", ".kmz", ".cbz"),
    *(".mscz", ".mxl", ".ggb", ".usdz", ".fcstd"),
)
ZIP_MARK = b"PK\x03\x04"
GZIP_MARK = b"\x1f\x8b"
HEAD_BYTES = 16 * 1024
"""Bytes read from the start of a file to detect its format."""


@contextmanager
def open_zip(path: Path, name: str, *, checked: bool = True) -> Iterator[zipfile.ZipFile]:
    """Open an untrusted zip archive for reading. `name` is the archive's name in error messages.

    `checked=False` skips the checks for zip bombs and for paths that lead outside the target folder.

    Raises:
        CaptureError: the archive is damaged or unsafe to extract.
    """
    try:
        if _list_bytes(path) > _LIST_BYTES:
            raise too_many(name)
        with zipfile.ZipFile(path) as archive:
            for entry in archive.infolist():
                entry.filename = _name_of(entry)
            if checked:
                _check(archive.infolist(), name)  # too many entries, a zip bomb, or a path outside the folder
            yield archive
    except _DAMAGE as error:
        raise CaptureError("damaged", f"{name} is damaged: {error}", "export it again") from None


def _name_of(entry: zipfile.ZipInfo) -> str:
    """Decode a zip entry's name as UTF-8 if possible, and turn Windows backslashes into slashes.

    macOS and Linux write UTF-8 names without setting the zip's UTF-8 flag.
    """
    name = entry.filename
    if not entry.flag_bits & _UTF8:
        with suppress(UnicodeError):
            name = name.encode("cp437").decode("utf-8")
    return unicodedata.normalize("NFC", name).replace("\\", "/").removeprefix("./") or "./"


def is_document(path: Path) -> bool:
    """Tell whether a zip file is really one document, such as a Word file. Blocking."""
    name = path.name.lower()
    if name.endswith((*_UNMARKED_SUFFIXES, ".zip")):
        return not name.endswith(".zip")
    try:
        with open_zip(path, name, checked=False) as archive:
            marks = _DOCUMENT_MARKS | _MAIN_PARTS if name.endswith(_MARKED_SUFFIXES) else _DOCUMENT_MARKS
            return not marks.isdisjoint(archive.namelist())
    except CaptureError:
        return name.endswith(_MARKED_SUFFIXES)


def too_many(name: str) -> CaptureError:
    return CaptureError("too-large", f"{name} has more than {MAX_ENTRIES:,} entries", "export it in parts")


def _list_bytes(path: Path) -> int:
    """Read how many bytes a zip archive's table of contents takes."""
    with path.open("rb") as file:
        size = file.seek(0, 2)
        file.seek(max(0, size - _END_BYTES - _COMMENT_BYTES))
        tail = file.read()
    at = tail.rfind(_END)
    if at < 0 or len(tail) < at + _END_BYTES:
        return 0  # `zipfile` reports the damage later.
    listed = int.from_bytes(tail[at + 12 : at + 16], "little")
    if listed == 0xFFFFFFFF and (far := tail.rfind(b"PK\x06\x06", 0, at)) >= 0:
        return int.from_bytes(tail[far + 40 : far + 48], "little")
    return listed


def _check(entries: list[zipfile.ZipInfo], name: str) -> None:
    if len(entries) > MAX_ENTRIES:
        raise too_many(name)
    for entry in entries:
        parts = entry.filename.split("/")
        if len(parts) > _MAX_LEVELS:
            raise CaptureError(
                "too-deep", f"{name} has folders more than {_MAX_LEVELS} levels deep", "export it in parts"
            )
        if entry.filename.startswith("/") or ".." in parts or re.fullmatch("[A-Za-z]:", parts[0]):
            raise CaptureError(
                "hostile", f"{name} has an entry outside its folder: {entry.filename[:80]!r}", "do not use it"
            )
    whole, packed = sum(one.file_size for one in entries), sum(one.compress_size for one in entries)
    if is_bomb(whole, packed):
        raise CaptureError(
            "hostile", f"{name} unfolds to {whole // max(packed, 1):,} times its size", "do not use it"
        )


def is_bomb(whole: int, packed: int) -> bool:
    """Tell whether `packed` bytes unfold to more than any real export does."""
    return whole > _SUSPICIOUS_BYTES and whole > _SUSPICIOUS_RATIO * max(packed, 1)


def is_file(entry: zipfile.ZipInfo) -> bool:
    """Tell whether an entry is a regular file: not a folder, not a symbolic link, not encrypted."""
    mode = entry.external_attr >> 16
    is_link = stat.S_ISLNK(mode)
    return not entry.is_dir() and not is_link and not entry.flag_bits & _ENCRYPTED


def is_encrypted(archive: zipfile.ZipFile) -> bool:
    return any(entry.flag_bits & _ENCRYPTED for entry in archive.infolist())


def is_visible(name: str) -> bool:
    """Tell whether a path in a zip has no hidden part, such as `.git`, `__MACOSX` or `Thumbs.db`."""
    return not any(part.startswith((".", "__MACOSX")) or part in NEVER_TAKEN for part in name.split("/"))


def visible_files(archive: zipfile.ZipFile) -> list[zipfile.ZipInfo]:
    """List a zip's regular files that are not hidden. Of several with one name, keep the last."""
    return list(
        {
            one.filename: one for one in archive.infolist() if is_file(one) and is_visible(one.filename)
        }.values()
    )


def head_text(head: bytes) -> str:
    return head.decode("utf-16" if head[:2] in (b"\xff\xfe", b"\xfe\xff") else "utf-8-sig", "ignore")


def head_of(archive: zipfile.ZipFile, entry: zipfile.ZipInfo) -> str:
    """Read the beginning of a zip entry as text."""
    with archive.open(entry) as file:
        return head_text(file.read(HEAD_BYTES))


def read_entry(
    archive: zipfile.ZipFile, entry: zipfile.ZipInfo, name: str, *, most_bytes: int = _TEXT_BYTES
) -> bytes:
    """Read a whole file from a zip into memory. `name` is the zip's name in error messages.

    Raises:
        CaptureError: the file is larger than `most_bytes`.
    """
    if entry.file_size > most_bytes:
        raise CaptureError("too-large", f"{entry.filename} in {name} is too large", "export it in parts")
    with archive.open(entry) as file:
        return file.read(most_bytes)


def copy_entry(
    archive: zipfile.ZipFile, entry: zipfile.ZipInfo, to: IO[bytes], out: ConversionOutput
) -> None:
    """Copy a zip entry of any size to a file, checking the free disk space."""
    with archive.open(entry) as file:
        while data := file.read(_COPY_BYTES):
            out.spend(len(data))
            to.write(data)
