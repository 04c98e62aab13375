"""Zip archives that anybody may have made: bounded, and never written out of their folder."""

from __future__ import annotations

import stat
import struct
import zipfile
import zlib
from collections.abc import Iterator
from contextlib import contextmanager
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
_ENCRYPTED = 1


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
            if checked:
                _check(archive.infolist(), name)
            yield archive
    except (zipfile.BadZipFile, zlib.error, EOFError, struct.error, NotImplementedError) as error:
        raise CaptureError("damaged", f"{name} is damaged: {error}", "export it again") from None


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
        parts = entry.filename.replace("\\", "/").split("/")
        if entry.filename.startswith("/") or ".." in parts or ":" in parts[0]:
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


def read_entry(archive: zipfile.ZipFile, entry: zipfile.ZipInfo, name: str, *, most_bytes: int) -> bytes:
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
