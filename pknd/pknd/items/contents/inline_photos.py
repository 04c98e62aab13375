"""Removal of camera metadata from the photos that a text holds in `data:` addresses, and of an SVG's own."""

import binascii
import re
from collections.abc import Sequence
from dataclasses import replace

from pkn_protocol.file_formats import NOTEBOOK
from pkn_protocol.patterns import lazy_pattern
from pkn_protocol.records.removed_parts import RemovedPart
from pknd.formats.capture.files.regular_files import open_regular
from pknd.formats.capture.files.unreadable import unreadable_error
from pknd.formats.capture.parsed_content import MAX_NOTE_BYTES, ParsedContent
from pknd.formats.capture.traces.changes import reader_of
from pknd.formats.capture.traces.pictures import PNG_SIGNATURE
from pknd.formats.capture.traces.removal import is_gif_without_xmp, may_reveal_location, strip_camera_metadata

SVG = "image/svg+xml"
_LICENCE = r'cc:license\b(?!\s++rdf:resource="")|dc:rights\b'
"""A description with a licence stays, since the licence may demand the author's name."""
_SVG_PART = lazy_pattern(
    rf"<rdf:RDF\b(?:[^<]++|<(?!/?rdf:RDF\b|{_LICENCE}))*+</rdf:RDF\s*+>"
    r"|<x:xmpmeta\b(?:[^<]++|<(?!/?x:xmpmeta\b))*+</x:xmpmeta\s*+>"
    r"""|\b(?:sodipodi:(?:docname|docbase|absref)|inkscape:export-filename)=(?:"[^"<]*+"|'[^'<]*+')"""
)
"""The author, and the paths that Inkscape notes. `<metadata>` itself may hold an editor's scene."""
_MARK = ";base64,"
_GAP = r"[\s=]|&#(?:1[03]|x[AaDd]);|\\[nr]|%0[AaDd]"
"""The padding, and the line ends that XML, JSON and URLs escape. Inkscape writes `&#10;`."""
_ESCAPED_SLASH = "\\/"
_WRAPPED_DIGITS = rf"""(?>(?:[\w+/]++|\\/|{_GAP})+)(?=\\?["')])"""
# Only an address in quotation marks or brackets may go on after a gap.
_ADDRESS = lazy_pattern(
    rf"""(?P<head>(?P<opening>["'(]\s*+data:[\w\\/+.;=-]{{0,100}}?)?{_MARK})"""
    rf"(?P<file>(?(opening){_WRAPPED_DIGITS}|(?!))|[\w+/]++)",
    re.ASCII,
)
_GAP_OR_DIGITS = lazy_pattern(rf"{_GAP}|([\w+/]++)", re.ASCII)
_MIN_PHOTO_BYTES = 128
"""No location fits into less. Manuals show such beginnings of photos as examples."""


def may_have_inline_files(parsed: ParsedContent) -> bool:
    if parsed.media_type == NOTEBOOK:
        # Its searched text lacks the addresses.
        return parsed.path is not None or _MARK.encode() in (parsed.data or b"")
    return parsed.media_type == SVG or _MARK in (parsed.text or "")


def strip_inline_metadata(text: str, media_type: str = "") -> str:
    """Clean each photo of a text. All lengths stay, so the positions of hidden comments still hold."""
    if media_type == SVG:
        text = _blank_svg_metadata(text)
    if _MARK not in text:
        return text
    return _ADDRESS.sub(lambda address: address["head"] + _clean(address["file"]), text)


def has_inline_location(text: str) -> bool:
    """Tell whether a text has a photo with camera metadata, or one whose format cannot be cleaned."""
    photos = (_decode(address["file"]) for address in _ADDRESS.finditer(text)) if _MARK in text else ()
    return any(
        may_reveal_location(reader_of(photo), len(photo)) or _strip_and_pad(photo) != photo
        for photo in map(_without_program_name, photos)
        if not is_gif_without_xmp(reader_of(photo), len(photo))
    )


def _without_program_name(photo: bytes) -> bytes:
    """Cut out the chunk of a PNG that names its program, which is all the metadata of most charts."""
    kind_at = photo.find(b"tEXtSoftware\0") if photo.startswith(PNG_SIGNATURE) else -1
    if kind_at < 0:
        return photo
    length = int.from_bytes(photo[kind_at - 4 : kind_at])
    return photo[: kind_at - 4] + photo[kind_at + length + 8 :]


def without_inline_metadata(parsed: ParsedContent) -> ParsedContent:
    """Clean the photos in a note or another text file. Blocking. Raises CaptureError."""
    if not may_have_inline_files(parsed) or parsed.size > MAX_NOTE_BYTES:
        return parsed
    data = _read_data(parsed)
    cleaned_data = strip_inline_metadata(data.decode("latin-1"), parsed.media_type).encode("latin-1")
    if cleaned_data == data:
        return parsed
    return replace(
        parsed,
        text=parsed.text and strip_inline_metadata(parsed.text, parsed.media_type),
        excerpt=parsed.excerpt and strip_inline_metadata(parsed.excerpt, parsed.media_type),
        data=cleaned_data,
        path=None,
        is_temporary=False,
    )


def find_inline_originals(parsed: ParsedContent) -> list[RemovedPart]:
    """List the parts that `without_inline_metadata` changes, as they were. Blocking. Raises CaptureError."""
    if not may_have_inline_files(parsed) or parsed.size > MAX_NOTE_BYTES:
        return []
    text = _read_data(parsed).decode("latin-1")
    spans = []
    rest = text
    if parsed.media_type == SVG:
        spans = [part.span() for part in _SVG_PART.finditer(text)]
        rest = _blank_svg_metadata(text)
    spans += [
        photo.span("file") for photo in _ADDRESS.finditer(rest) if _clean(photo["file"]) != photo["file"]
    ]
    return [RemovedPart(begin, end, text[begin:end].encode("latin-1")) for begin, end in sorted(spans)]


def relocate_inline_originals(parts: Sequence[RemovedPart], parsed: ParsedContent) -> list[RemovedPart]:
    """Find the places of the cleaned photos of an earlier text in this one. Blocking."""
    if not parts or not may_have_inline_files(parsed):
        return []
    originals = {_clean(part.data.decode("latin-1")): part.data for part in parts}
    return [
        RemovedPart(*address.span("file"), originals[address["file"]])
        for address in _ADDRESS.finditer(_read_data(parsed).decode("latin-1"))
        if address["file"] in originals
    ]


def _blank_svg_metadata(text: str) -> str:
    return _SVG_PART.sub(lambda part: " " * len(part[0]), text)


def _read_data(parsed: ParsedContent) -> bytes:
    if parsed.path is None:
        return parsed.data or b""
    try:
        with open_regular(parsed.path) as file:
            return file.read(MAX_NOTE_BYTES)
    except OSError as error:
        raise unreadable_error(parsed.path, error) from error


def _decode(encoded: str) -> bytes:
    try:
        photo = binascii.a2b_base64("".join(_GAP_OR_DIGITS.findall(encoded)) + "==")
    except binascii.Error:
        return b""
    return photo if len(photo) >= _MIN_PHOTO_BYTES else b""


def _strip_and_pad(photo: bytes) -> bytes:
    # Viewers ignore whatever follows a picture's end.
    return strip_camera_metadata(photo).ljust(len(photo), b"\0")


def _clean(encoded: str) -> str:
    photo = _decode(encoded)
    cleaned = _strip_and_pad(photo)
    # Another digit behind a backslash would break the JSON around it.
    if cleaned == photo or len(cleaned) > len(photo) or _ESCAPED_SLASH in encoded:
        return encoded
    digits = binascii.b2a_base64(cleaned).decode()
    position = 0

    def take_digits(run: re.Match[str]) -> str:
        nonlocal position
        if run[1] is None:
            return run[0]
        position += len(run[0])
        return digits[position - len(run[0]) : position]

    return _GAP_OR_DIGITS.sub(take_digits, encoded)
