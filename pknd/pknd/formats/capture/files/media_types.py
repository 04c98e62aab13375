"""Detection of a file's media type from its bytes. For text, the suffix decides, such as `.md`."""

from __future__ import annotations

import codecs
import re
from pathlib import PurePath

from pkn_protocol.file_formats import DOCUMENT_BY_SUFFIX, DOCUMENT_BY_TYPE, suffix_of, text_format

# Enough for every signature, and for telling text from bytes.
HEAD_BYTES = 64 * 1024
PLAIN_BYTES = "application/octet-stream"
# Formats that may be all ASCII, and are no texts to read: what they hold is code for a printer or a program.
_WRITTEN_IN_ASCII = (
    (b"%PDF-", "application/pdf"),
    (b"%!PS", "application/postscript"),
    (b"{\\rtf", "application/rtf"),
)
# puremagic trusts these only together with the right suffix.
_SHORT_SIGNATURES = (
    (rb"\xff\xd8\xff", "image/jpeg"),
    (rb"BM.{4}\0{4}", "image/bmp"),
    (rb"ID3[\2-\4]\0", "audio/mpeg"),
)
BOXES = rb".{4}(?:ftyp|moov|mdat|wide|free|skip)"
"""The beginning of MP4 of any maker's brand, and of QuickTime from before brands."""
RECORDINGS = {
    ".mp3": (rb"\xff[\xe2\xe3\xf2\xf3\xfa\xfb]", "audio/mpeg"),
    ".aac": (rb"\xff[\xf0\xf1\xf8\xf9]", "audio/aac"),
    ".mov": (BOXES, "video/quicktime"),
    ".3gp": (BOXES, "video/3gpp"),
    **dict.fromkeys((".amr", ".awb"), (rb"#!AMR", "audio/amr")),
    **dict.fromkeys((".m4a", ".m4b"), (BOXES, "audio/mp4")),
    **dict.fromkeys((".mp4", ".m4v"), (BOXES, "video/mp4")),
    **dict.fromkeys((".mts", ".m2ts", ".ts"), (rb"(?:G.{187}){3}|(?:.{4}G.{187}){3}", "video/mp2t")),
}
"""The beginning and type of recordings that puremagic misses, or takes for films, by their suffix."""
_OFFICE_ENTRIES = {b"word/document": ".docx", b"ppt/slides/": ".pptx", b"xl/workbook": ".xlsx"}
# Control characters that stand in texts: tab, line feed, form feed, carriage return, escape (ISO 2022).
_TEXT_CONTROLS = frozenset(b"\t\n\f\r\x1b")
_UTF16_MARKS = (codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE)
# puremagic's guesses from a few bytes are guesses; below this it is not sure enough to be told to others.
_MIN_CONFIDENCE = 0.4


def is_text(head: bytes, *, whole: bool) -> bool:
    """Tell whether a file's first bytes (`head`) are UTF-8 text. `whole` says they are the entire file."""
    if b"\0" in head or _ascii_format(head) is not None:
        return False
    try:
        # Unless `head` is the whole file, it may end in the middle of a character.
        codecs.getincrementaldecoder("utf-8")().decode(head, final=whole)
    except UnicodeDecodeError:
        return False
    return True


def may_be_text(head: bytes) -> bool:
    """Tell whether bytes that are not UTF-8 look like text in another encoding."""
    if head.startswith(_UTF16_MARKS):
        return True
    return _ascii_format(head) is None and not any(
        byte < 0x20 and byte not in _TEXT_CONTROLS for byte in set(head)
    )


def rough_text(head: bytes) -> str:
    """Decode bytes of unknown encoding roughly, so that at least their ASCII characters are right."""
    for mark in (*_UTF16_MARKS, codecs.BOM_UTF8):
        head = head.removeprefix(mark)
    return head.replace(b"\0", b"").decode("latin-1")


def has_signature(head: bytes) -> bool:
    """Tell whether bytes begin like PDF, PostScript or RTF, which may be ASCII but are not plain text."""
    return _ascii_format(head) is not None


def _ascii_format(head: bytes) -> str | None:
    return next((kind for mark, kind in _WRITTEN_IN_ASCII if head.startswith(mark)), None)


def text_type(name: str) -> str:
    """Return the media type of a text file by the suffix of its name."""
    return text_format(name).media_type


def document_type(head: bytes, name: str) -> str | None:
    """Detect a document format such as PDF. The file's suffix and its first bytes must agree."""
    kind = DOCUMENT_BY_SUFFIX.get(suffix_of(name))
    if kind is None or not re.match(kind.begins, head.removeprefix(codecs.BOM_UTF8).lstrip()):
        return None
    return kind.media_type


def _zip_type(head: bytes) -> str:
    """Detect the media type of a zip file, which may be a document such as a Word file."""
    for kind in DOCUMENT_BY_TYPE:
        if b"mimetype" + kind.encode() in head[:256]:
            return kind
    for entry, suffix in _OFFICE_ENTRIES.items():
        if entry in head:
            return DOCUMENT_BY_SUFFIX[suffix].media_type
    return "application/zip"


def media_type(head: bytes, name: str, *, whole: bool) -> str:
    """Detect a file's media type from its first bytes (`head`). `whole` says that they are the entire file.

    A UTF-8 file without NUL bytes is text, and the suffix of `name` gives its type. Other files are
    recognised by their signature. An unknown one is `application/octet-stream`.
    """
    if (known := document_type(head, name)) is not None:
        return known
    if is_text(head, whole=whole):
        return text_type(name)
    if (known := _ascii_format(head)) is not None:
        return known
    known = _by_signature(head, name)
    if known in DOCUMENT_BY_TYPE and head.startswith(b"PK"):
        return _zip_type(head)
    begins, played = RECORDINGS.get(suffix_of(name), (b"", ""))
    if (
        played
        and not known.startswith(("audio/", played.partition("/")[0]))
        and re.match(begins, head, re.DOTALL)
    ):
        return played
    if known == PLAIN_BYTES:
        return next((kind for mark, kind in _SHORT_SIGNATURES if re.match(mark, head, re.DOTALL)), known)
    return known


def _by_signature(head: bytes, name: str) -> str:
    import puremagic

    try:
        # The suffix alone: puremagic 2 opens a file of the given name.
        matches = puremagic.magic_string(head, filename=PurePath(name).suffix)
    except (puremagic.PureError, ValueError, IndexError):
        return PLAIN_BYTES
    for match in matches:
        if (
            match.mime_type
            and match.confidence >= _MIN_CONFIDENCE
            and not match.mime_type.startswith("text/")
        ):
            return str(match.mime_type)
    return PLAIN_BYTES
