"""Detection of a file's media type from its bytes.

A text file's type comes from its suffix, such as `.md`.
"""

import codecs
import re
from pathlib import PurePath

from pkn_protocol.file_formats import DOCUMENT_BY_SUFFIX, DOCUMENT_BY_TYPE, suffix_of, text_format
from pkn_protocol.mails import mail_type

# Enough for every signature, and for telling text from bytes.
HEAD_BYTES = 64 * 1024
OCTET_STREAM = "application/octet-stream"
# Formats that may be all ASCII but are not readable text: they hold code for a printer or a program.
_ASCII_FORMAT_SIGNATURES = (
    (b"%PDF-", "application/pdf"),
    (b"%!PS", "application/postscript"),
    (b"{\\rtf", "application/rtf"),
)
# puremagic trusts these only together with the right suffix.
_SHORT_FILE_SIGNATURES = (
    (rb"\xff\xd8\xff", "image/jpeg"),
    (rb"BM.{4}\0{4}", "image/bmp"),
    (rb"ID3[\2-\4]\0", "audio/mpeg"),
)
MP4_SIGNATURE = rb".{4}(?:ftyp|moov|mdat|wide|free|skip)"
"""Pattern for the first bytes of any MP4 file, or of an old QuickTime file that has no `ftyp` header."""
RECORDING_SIGNATURES = {
    ".mp3": (rb"\xff[\xe2\xe3\xf2\xf3\xfa\xfb]", "audio/mpeg"),
    ".aac": (rb"\xff[\xf0\xf1\xf8\xf9]", "audio/aac"),
    ".mov": (MP4_SIGNATURE, "video/quicktime"),
    ".3gp": (MP4_SIGNATURE, "video/3gpp"),
    **dict.fromkeys((".amr", ".awb"), (rb"#!AMR", "audio/amr")),
    **dict.fromkeys((".m4a", ".m4b"), (MP4_SIGNATURE, "audio/mp4")),
    **dict.fromkeys((".mp4", ".m4v"), (MP4_SIGNATURE, "video/mp4")),
    **dict.fromkeys((".mts", ".m2ts", ".ts"), (rb"(?:G.{187}){3}|(?:.{4}G.{187}){3}", "video/mp2t")),
}
"""Map from the suffix of an audio or video file to the pattern of its first bytes and its media type.

These are the formats that the library puremagic does not recognise, or mistakes for video.
"""
_OFFICE_ZIP_ENTRIES = {b"word/document": ".docx", b"ppt/slides/": ".pptx", b"xl/workbook": ".xlsx"}
# Control characters that stand in texts: tab, line feed, form feed, carriage return, escape (ISO 2022).
_TEXT_CONTROL_BYTES = frozenset(b"\t\n\f\r\x1b")
_UTF16_BOMS = (codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE)
# puremagic guesses from a few bytes. Below this confidence, its guess is too unsure to publish.
_MIN_SIGNATURE_CONFIDENCE = 0.4


def is_text(head: bytes, *, is_complete: bool) -> bool:
    """Tell whether a file's first bytes are UTF-8 text. `is_complete` means that `head` is the whole file."""
    if b"\0" in head or _ascii_format_type(head) is not None:
        return False
    try:
        # Unless `head` is the whole file, it may end in the middle of a character.
        codecs.getincrementaldecoder("utf-8")().decode(head, final=is_complete)
    except UnicodeDecodeError:
        return False
    return True


def may_be_text(head: bytes) -> bool:
    """Tell whether bytes that are not UTF-8 look like text in another encoding."""
    if head.startswith(_UTF16_BOMS):
        return True
    return _ascii_format_type(head) is None and not any(
        byte < 0x20 and byte not in _TEXT_CONTROL_BYTES for byte in set(head)
    )


def decode_roughly(head: bytes) -> str:
    """Decode bytes of unknown encoding roughly, so that at least their ASCII characters are right."""
    for bom in (*_UTF16_BOMS, codecs.BOM_UTF8):
        head = head.removeprefix(bom)
    return head.replace(b"\0", b"").decode("latin-1")


def has_ascii_format_signature(head: bytes) -> bool:
    """Tell whether bytes begin like PDF, PostScript or RTF, which may be ASCII but are not plain text."""
    return _ascii_format_type(head) is not None


def _ascii_format_type(head: bytes) -> str | None:
    return next((kind for signature, kind in _ASCII_FORMAT_SIGNATURES if head.startswith(signature)), None)


def text_media_type(name: str) -> str:
    """Return the media type of a text file by the suffix of its name."""
    return text_format(name).media_type


def detect_document_type(head: bytes, name: str) -> str | None:
    """Detect a document format such as PDF. The file's suffix and its first bytes must agree.

    A mail may have any name.
    """
    document_format = DOCUMENT_BY_SUFFIX.get(suffix_of(name))
    if (media_type := mail_type(head, name)) or document_format is None or not document_format.begins:
        return media_type
    has_signature = re.match(document_format.begins, head.removeprefix(codecs.BOM_UTF8).lstrip())
    return document_format.media_type if has_signature else None


def _detect_zip_type(head: bytes) -> str:
    """Detect the media type of a zip file, which may be a document such as a Word file."""
    for kind in DOCUMENT_BY_TYPE:
        if b"mimetype" + kind.encode() in head[:256]:
            return kind
    for entry, suffix in _OFFICE_ZIP_ENTRIES.items():
        if entry in head:
            return DOCUMENT_BY_SUFFIX[suffix].media_type
    return "application/zip"


def detect_media_type(head: bytes, name: str, *, is_complete: bool) -> str:
    """Detect a file's media type from its first bytes. `is_complete` means that `head` is the whole file.

    A UTF-8 file without NUL bytes is text, and the suffix of `name` gives its type. Other files are
    recognised by their signature. A file of unknown format gets `application/octet-stream`.
    """
    if (detected := detect_document_type(head, name)) is not None:
        return detected
    if is_text(head, is_complete=is_complete):
        return text_media_type(name)
    if (detected := _ascii_format_type(head)) is not None:
        return detected
    detected = _detect_by_signature(head, name)
    if detected in DOCUMENT_BY_TYPE and head.startswith(b"PK"):
        return _detect_zip_type(head)
    recording_signature, recording_type = RECORDING_SIGNATURES.get(suffix_of(name), (b"", ""))
    if (
        recording_type
        and not detected.startswith(("audio/", recording_type.partition("/")[0]))
        and re.match(recording_signature, head, re.DOTALL)
    ):
        return recording_type
    if detected == OCTET_STREAM:
        return next(
            (kind for signature, kind in _SHORT_FILE_SIGNATURES if re.match(signature, head, re.DOTALL)),
            detected,
        )
    return detected.lower() if recording_type else detected  # puremagic writes "audio/AMR".


def _detect_by_signature(head: bytes, name: str) -> str:
    import puremagic

    try:
        # The suffix alone: puremagic 2 opens a file of the given name.
        matches = puremagic.magic_string(head, filename=PurePath(name).suffix)
    except puremagic.PureError, ValueError, IndexError:
        return OCTET_STREAM
    for match in matches:
        if (
            match.mime_type
            and match.confidence >= _MIN_SIGNATURE_CONFIDENCE
            and not match.mime_type.startswith("text/")
        ):
            return str(match.mime_type)
    return OCTET_STREAM
