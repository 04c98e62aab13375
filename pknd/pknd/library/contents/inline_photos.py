"""Removal of camera metadata from the photos that a text holds in `data:` addresses."""

from __future__ import annotations

import binascii
import re
from dataclasses import replace

from pkn_protocol.file_formats import NOTEBOOK
from pkn_protocol.patterns import lazy_pattern
from pknd.formats.capture.files.regular_files import open_regular
from pknd.formats.capture.files.unreadable import unreadable_error
from pknd.formats.capture.parsed_content import MAX_NOTE_BYTES, ParsedContent
from pknd.formats.capture.traces.changes import reader_of
from pknd.formats.capture.traces.removal import may_reveal_location, strip_camera_metadata

_MARK = ";base64,"
# Only an address in quotation marks or brackets may go on in the next line.
_ENCODED_FILE = lazy_pattern(rf"""(?<={_MARK})(?:[\w+/\s]++=*+(?=["')])|[\w+/]++=*+)""", re.ASCII)
_DIGIT_RUN = lazy_pattern(r"[^\s=]+")


def may_have_inline_files(parsed: ParsedContent) -> bool:
    if parsed.media_type == NOTEBOOK:
        # Its searched text lacks the addresses.
        return parsed.path is not None or _MARK.encode() in (parsed.data or b"")
    return _MARK in (parsed.text or "")


def strip_inline_metadata(text: str) -> str:
    """Clean each photo of a text. All lengths stay, so the positions of hidden comments still hold."""
    return _ENCODED_FILE.sub(lambda match: _clean(match[0]), text) if _MARK in text else text


def has_inline_location(text: str) -> bool:
    """Tell whether a text has a photo with camera metadata, or one whose format cannot be cleaned."""
    photos = map(_decode, _ENCODED_FILE.findall(text)) if _MARK in text else ()
    return any(may_reveal_location(reader_of(photo), len(photo)) for photo in photos) or (
        strip_inline_metadata(text) != text
    )


def without_inline_metadata(parsed: ParsedContent) -> ParsedContent:
    """Clean the photos in a note or another text file. Blocking. Raises CaptureError."""
    if not may_have_inline_files(parsed) or parsed.size > MAX_NOTE_BYTES:
        return parsed
    data = parsed.data or b""
    if parsed.path is not None:
        try:
            with open_regular(parsed.path) as file:
                data = file.read(MAX_NOTE_BYTES)
        except OSError as error:
            raise unreadable_error(parsed.path, error) from error
    cleaned_data = strip_inline_metadata(data.decode("latin-1")).encode("latin-1")
    if cleaned_data == data:
        return parsed
    return replace(
        parsed,
        text=parsed.text and strip_inline_metadata(parsed.text),
        excerpt=parsed.excerpt and strip_inline_metadata(parsed.excerpt),
        data=cleaned_data,
        path=None,
        is_copied=False,
    )


def _decode(encoded: str) -> bytes:
    try:
        return binascii.a2b_base64(encoded + "==")
    except binascii.Error:
        return b""


def _clean(encoded: str) -> str:
    photo = _decode(encoded)
    # Viewers ignore whatever follows a picture's end.
    cleaned = strip_camera_metadata(photo).ljust(len(photo), b"\0")
    if cleaned == photo or len(cleaned) > len(photo):
        return encoded
    digits = binascii.b2a_base64(cleaned).decode()
    position = 0

    def take_digits(run: re.Match[str]) -> str:
        nonlocal position
        position += len(run[0])
        return digits[position - len(run[0]) : position]

    return _DIGIT_RUN.sub(take_digits, encoded)
