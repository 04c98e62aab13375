"""Google Keep's notes in a .tgz of Takeout. It can only be read in order, so they are repacked as a zip."""

from __future__ import annotations

import gzip
import tarfile
import zipfile
import zlib
from collections.abc import Generator, Iterator
from pathlib import Path
from posixpath import dirname
from typing import IO

from pknd.formats.capture.captured import CaptureError
from pknd.formats.capture.exports.keep import KEEP_NOTE, unfold_keep
from pknd.formats.capture.exports.unfolding import Unfolding
from pknd.formats.capture.exports.zips import HEAD_BYTES

GZIP_MARK = b"\x1f\x8b"
_READ_BYTES = 1024 * 1024
_MOST_ENTRIES = 200_000
_SEARCHED_BYTES = 256 * 1024 * 1024
"""An archive of photos may have 50 GB. One without a note in so much stays a private file."""
_MOST_RATIO = 300


class _Unpacked(gzip.GzipFile):
    def read(self, size: int | None = -1) -> bytes:
        # tarfile reads an extended header whole, whatever size it states.
        if size is None or not 0 <= size <= _READ_BYTES:
            raise tarfile.ReadError("a header is too large")
        return super().read(size)


_DAMAGE = (tarfile.TarError, gzip.BadGzipFile, zlib.error, EOFError, ValueError, RecursionError)


def keep_folder_in_tgz(path: Path) -> str | None:
    """Find the folder with the notes; None for any other archive."""
    try:
        for name, file in _files(path, _SEARCHED_BYTES):
            if not name.startswith("Takeout/"):
                break
            if name.endswith(".json") and KEEP_NOTE.match(file.read(HEAD_BYTES).decode("utf-8", "ignore")):
                return dirname(name)
    except (*_DAMAGE, OSError):
        return None
    return None


def unfold_keep_tgz(path: Path, out: Unfolding) -> Generator[int, None, None]:
    """Write out notes and attachments; yields how many notes there are so far."""
    folder, repacked = keep_folder_in_tgz(path), out.folder / ".repacked"
    try:
        with zipfile.ZipFile(repacked, "x") as archive:
            for name, file in _files(path, max(_SEARCHED_BYTES, _MOST_RATIO * path.stat().st_size)):
                # Files of other services stay empty: they are only counted.
                with archive.open(name, "w", force_zip64=True) as entry:
                    while dirname(name) == folder and (data := file.read(_READ_BYTES)):
                        out.spend(len(data))
                        entry.write(data)
                yield 0
    except _DAMAGE as error:
        raise CaptureError("damaged", f"{out.name} cannot be read: {error}", "export it as a zip") from None
    else:
        yield from unfold_keep(repacked, out)
    finally:
        repacked.unlink(missing_ok=True)


def _files(path: Path, most_bytes: int) -> Iterator[tuple[str, IO[bytes]]]:
    with _Unpacked(path) as unpacked, tarfile.open(fileobj=unpacked, mode="r:", errors="replace") as archive:
        for number, member in enumerate(archive):
            if (
                number > _MOST_ENTRIES
                or member.offset_data + member.size > most_bytes
                or len(member.name) > 4096
            ):
                raise tarfile.ReadError("it is too large")
            if member.isfile() and not member.issparse() and (file := archive.extractfile(member)):
                yield member.name.removeprefix("./"), file
