"""Safe reading of untrusted zip archives, with guards against zip bombs and path traversal."""

import lzma
import re
import stat
import struct
import unicodedata
import zipfile
import zlib
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import IO

from pkn_protocol.file_formats import DOCUMENT_BY_SUFFIX
from pkn_protocol.text.encodings import decode_text, detect_encoding
from pknd.formats.capture.exports.conversion import MAX_ENTRIES, ConversionOutput
from pknd.formats.capture.files.clutter import NEVER_IMPORTED_NAMES
from pknd.formats.capture.parsed_content import CaptureError

try:
    from compression.zstd import ZstdError
except ImportError:  # Python can be built without it, and zipfile then raises this.
    ZstdError = NotImplementedError  # type: ignore[assignment, misc]

_MAX_DIRECTORY_BYTES = 256 * 1024 * 1024
"""Maximum size of a zip's central directory, which is read whole. A million entries fit within it."""
_END_RECORD_MAGIC = b"PK\x05\x06"
_END_RECORD_BYTES = 22
_MAX_COMMENT_BYTES = 65_535
_ZIP_BOMB_COMPRESSION_RATIO = 300
"""Compression ratio that suggests a zip bomb. Texts mostly shrink to a tenth."""
_ZIP_BOMB_UNPACKED_BYTES = 256 * 1024 * 1024
_COPY_CHUNK_BYTES = 1024 * 1024
_ENCRYPTED_FLAG = 0x1
_UTF8_FLAG = 0x800
_NAME_ENCODINGS = (
    *("cp437", "cp850", "cp852", "cp866", "cp737", "cp775", "cp857", "cp862", "cp720"),
    *("cp874", "cp1258", "cp932", "gbk", "cp949", "big5"),
)
"""The code pages in which Windows writes names into a zip. macOS and Linux write UTF-8 without saying so."""
_MAX_TEXT_BYTES = 64 * 1024 * 1024
_MAX_FOLDER_DEPTH = 60
"""Maximum folder depth in a zip.

It must stay below 64, because an import does not look into deeper folders.
"""
_ZIP_ERRORS = (
    zipfile.BadZipFile,
    zlib.error,
    lzma.LZMAError,
    ZstdError,
    EOFError,
    struct.error,
    NotImplementedError,
    UnicodeDecodeError,
)
_DOCUMENT_MARKERS = frozenset({"[Content_Types].xml", "mimetype"})
"""Names of the entries that show that a zip is one document, such as a Word file or an EPUB."""
_MAIN_CONTENT_ENTRIES = frozenset(
    {"word/document.xml", "xl/workbook.xml", "ppt/presentation.xml", "content.xml", "META-INF/container.xml"}
)
"""Names of the entries that hold the main content of a zipped document, such as a Word file.

They identify a document that lacks the `_DOCUMENT_MARKERS`, which some small programs omit. They count only
if the file's suffix is in `_DOCUMENT_SUFFIXES_TO_CONFIRM`.
"""
_DOCUMENT_SUFFIXES_TO_CONFIRM = tuple(
    suffix for suffix, file_format in DOCUMENT_BY_SUFFIX.items() if file_format.begins.startswith(b"PK")
)
"""Suffixes of zipped documents, such as `.docx`, for which the zip's entries must confirm the format."""
_ALWAYS_DOCUMENT_SUFFIXES = (
    *(".pages", ".numbers", ".key", ".xmind", ".sketch", ".fig", ".kmz", ".cbz"),
    *(".mscz", ".mxl", ".ggb", ".usdz", ".fcstd"),
)
"""Suffixes that identify a zip as a document, whatever entries it has."""
ZIP_MAGIC = b"PK\x03\x04"
GZIP_MAGIC = b"\x1f\x8b"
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
        if _central_directory_size(path) > _MAX_DIRECTORY_BYTES:
            raise too_many_entries_error(name)
        with zipfile.ZipFile(path) as archive:
            _decode_names(archive.infolist())
            if checked:
                _check_entries(
                    archive.infolist(), name
                )  # too many entries, a zip bomb, or a path outside the folder
            yield archive
    except _ZIP_ERRORS as error:
        raise CaptureError("damaged", f"{name} is damaged: {error}", "export it again") from None


def _decode_names(entries: list[zipfile.ZipInfo]) -> None:
    """Decode the names whose encoding the zip does not state, and turn Windows backslashes into slashes."""
    raw_names = {entry: raw_name for entry in entries if (raw_name := _undecoded_name(entry))}
    # One name is too short to tell its code page by.
    encoding = detect_encoding(b"\n".join(raw_names.values()), *_NAME_ENCODINGS) if raw_names else None
    for entry in entries:
        name = entry.filename
        if encoding and entry in raw_names:
            name = raw_names[entry].decode(encoding, "replace")
        entry.filename = unicodedata.normalize("NFC", name).replace("\\", "/").removeprefix("./") or "./"


def _undecoded_name(entry: zipfile.ZipInfo) -> bytes | None:
    """Return the bytes of a name that is not ASCII, unless a flag or an extra field gives it in UTF-8."""
    name = entry.orig_filename.partition("\0")[0]
    is_stated = entry.flag_bits & _UTF8_FLAG or entry.filename != zipfile.ZipInfo(name).filename
    return None if is_stated or name.isascii() else name.encode("cp437")


def is_zipped_document(path: Path) -> bool:
    """Tell whether a zip file is really one document, such as a Word file. Blocking."""
    name = path.name.lower()
    if name.endswith((*_ALWAYS_DOCUMENT_SUFFIXES, ".zip")):
        return not name.endswith(".zip")
    try:
        with open_zip(path, name, checked=False) as archive:
            markers = (
                _DOCUMENT_MARKERS | _MAIN_CONTENT_ENTRIES
                if name.endswith(_DOCUMENT_SUFFIXES_TO_CONFIRM)
                else _DOCUMENT_MARKERS
            )
            return not markers.isdisjoint(archive.namelist())
    except CaptureError:
        return name.endswith(_DOCUMENT_SUFFIXES_TO_CONFIRM)


def too_many_entries_error(name: str) -> CaptureError:
    return CaptureError("too-large", f"{name} has more than {MAX_ENTRIES:,} entries", "export it in parts")


def _central_directory_size(path: Path) -> int:
    """Read how many bytes a zip archive's table of contents takes."""
    with path.open("rb") as file:
        size = file.seek(0, 2)
        file.seek(max(0, size - _END_RECORD_BYTES - _MAX_COMMENT_BYTES))
        tail = file.read()
    end_offset = tail.rfind(_END_RECORD_MAGIC)
    if end_offset < 0 or len(tail) < end_offset + _END_RECORD_BYTES:
        return 0  # `zipfile` reports the damage later.
    directory_size = int.from_bytes(tail[end_offset + 12 : end_offset + 16], "little")
    if directory_size == 0xFFFFFFFF and (zip64_offset := tail.rfind(b"PK\x06\x06", 0, end_offset)) >= 0:
        return int.from_bytes(tail[zip64_offset + 40 : zip64_offset + 48], "little")
    return directory_size


def _check_entries(entries: list[zipfile.ZipInfo], name: str) -> None:
    if len(entries) > MAX_ENTRIES:
        raise too_many_entries_error(name)
    for entry in entries:
        parts = entry.filename.split("/")
        if len(parts) > _MAX_FOLDER_DEPTH:
            raise CaptureError(
                "too-deep",
                f"{name} has folders more than {_MAX_FOLDER_DEPTH} levels deep",
                "export it in parts",
            )
        if entry.filename.startswith("/") or ".." in parts or re.fullmatch("[A-Za-z]:", parts[0]):
            raise CaptureError(
                "hostile", f"{name} has an entry outside its folder: {entry.filename[:80]!r}", "do not use it"
            )
    unpacked_size = sum(entry.file_size for entry in entries)
    packed_size = sum(entry.compress_size for entry in entries)
    if is_zip_bomb(unpacked_size, packed_size):
        raise CaptureError(
            "hostile",
            f"{name} unfolds to {unpacked_size // max(packed_size, 1):,} times its size",
            "do not use it",
        )


def is_zip_bomb(unpacked_size: int, packed_size: int) -> bool:
    """Tell whether compressed data expands far more than any real export does."""
    return unpacked_size > _ZIP_BOMB_UNPACKED_BYTES and unpacked_size > _ZIP_BOMB_COMPRESSION_RATIO * max(
        packed_size, 1
    )


def is_file(entry: zipfile.ZipInfo) -> bool:
    """Tell whether an entry is a regular file: not a folder, not a symbolic link, not encrypted."""
    mode = entry.external_attr >> 16
    is_link = stat.S_ISLNK(mode)
    return not entry.is_dir() and not is_link and not entry.flag_bits & _ENCRYPTED_FLAG


def is_encrypted(archive: zipfile.ZipFile) -> bool:
    return any(entry.flag_bits & _ENCRYPTED_FLAG for entry in archive.infolist())


def is_visible(name: str) -> bool:
    """Tell whether a path in a zip has no hidden part, such as `.git`, `__MACOSX` or `Thumbs.db`."""
    return not any(
        part.startswith((".", "__MACOSX")) or part in NEVER_IMPORTED_NAMES for part in name.split("/")
    )


def visible_files(archive: zipfile.ZipFile) -> list[zipfile.ZipInfo]:
    """List a zip's regular files that are not hidden. Of several with one name, keep the last."""
    return list(
        {
            entry.filename: entry
            for entry in archive.infolist()
            if is_file(entry) and is_visible(entry.filename)
        }.values()
    )


def read_entry_head(archive: zipfile.ZipFile, entry: zipfile.ZipInfo) -> str:
    """Read the beginning of a zip entry as text."""
    with archive.open(entry) as file:
        return decode_text(file.read(HEAD_BYTES))


def read_entry(
    archive: zipfile.ZipFile, entry: zipfile.ZipInfo, name: str, *, max_bytes: int = _MAX_TEXT_BYTES
) -> bytes:
    """Read a whole file from a zip into memory. `name` is the zip's name in error messages.

    Raises:
        CaptureError: the file is larger than `max_bytes`.
    """
    if entry.file_size > max_bytes:
        raise CaptureError("too-large", f"{entry.filename} in {name} is too large", "export it in parts")
    with archive.open(entry) as file:
        return file.read(max_bytes)


def copy_entry(
    archive: zipfile.ZipFile, entry: zipfile.ZipInfo, destination: IO[bytes], out: ConversionOutput
) -> None:
    """Copy a zip entry of any size to a file, checking the free disk space."""
    with archive.open(entry) as file:
        while data := file.read(_COPY_CHUNK_BYTES):
            out.count_bytes(len(data))
            destination.write(data)
