"""Reading and parsing of a file of any type, to make an item of it."""

from __future__ import annotations

import configparser
import os
import plistlib
import re
from dataclasses import replace
from pathlib import Path
from typing import IO
from urllib.parse import unquote

from pkn_protocol.file_formats import suffix_of, text_format
from pkn_protocol.records.limits import TAG_BYTES, URL_BYTES
from pkn_protocol.text.encodings import decode_non_utf8
from pknd.formats.capture.fields.audience import PRIVATE, readers_of
from pknd.formats.capture.fields.dates import date_in_name
from pknd.formats.capture.fields.front_matter import read_front_matter
from pknd.formats.capture.files.media_types import (
    HEAD_BYTES,
    PLAIN_BYTES,
    document_type,
    has_signature,
    is_text,
    may_be_text,
    media_type,
    rough_text,
    text_type,
)
from pknd.formats.capture.files.regular_files import NotRegular, open_regular, refuse_database
from pknd.formats.capture.files.unreadable import check_downloaded, unreadable
from pknd.formats.capture.notes.export_notes import NOTE_NAME, with_noted_fields
from pknd.formats.capture.notes.markdown import capture_markdown
from pknd.formats.capture.notes.stated_fields import narrowed
from pknd.formats.capture.notes.texts import capture_data, capture_html, capture_plain
from pknd.formats.capture.parsed_content import (
    ANALYSED_TEXT_BYTES,
    REFERENCE_ABOVE_BYTES,
    WHOLE_NOTE_BYTES,
    CaptureError,
    ItemKind,
    ParsedContent,
)
from pknd.formats.capture.syntax.comments import MARKDOWN, comment_spans, without_comments
from pknd.formats.capture.syntax.hashtags import raw_hashtags
from pknd.formats.capture.syntax.links import links_of

_SECTION, _KEY = "InternetShortcut", "URL"
_NOTION_ID = re.compile(r" [0-9a-f]{32}$")
# Folders that site generators do not publish, such as Jekyll's drafts.
_HELD_BACK = frozenset({"_drafts", "_private"})
# Front matter that matters stands within the first bytes.
_ROUGH_BYTES = 8 * 1024
_NOT_SEARCHED = "not UTF-8, so its words are not searched; save it as UTF-8"


def capture_file(path: Path, *, heeds_folders: bool = True) -> ParsedContent:
    """Read and parse one file, to make an item of it.

    Raises:
        CaptureError: not a regular file, unreadable, or changed while it was read.
    """
    refuse_database(path)
    try:
        file = open_regular(path)
    except NotRegular:
        raise CaptureError(
            "not-a-file", f"{shown(path)} is not a regular file", "name a file, or import a folder"
        ) from None
    except FileNotFoundError:
        raise CaptureError("not-found", f"{shown(path)} does not exist", "check the path") from None
    except OSError as error:
        raise unreadable(path, error) from error
    with file:
        about = os.fstat(file.fileno())
        try:
            parsed = with_noted_fields(_capture(path, file, about.st_size), path)
            if parsed.audience is None:
                check_downloaded(str(path).removesuffix(path.name) + NOTE_NAME)
        except OSError as error:
            raise unreadable(path, error) from error
    parts = path.parent.parts + (path.resolve().parent.parts if path.is_symlink() else ())
    folder = next((part for part in parts if heeds_folders and part in _HELD_BACK), None)
    if folder is not None and (parsed.audience != PRIVATE or parsed.circle is not None):
        reason = f"it is in a folder {folder}"
        return replace(parsed, audience=PRIVATE, audience_reason=reason, circle=None)
    return parsed


def _capture(path: Path, file: IO[bytes], size: int) -> ParsedContent:
    head = file.read(HEAD_BYTES)
    whole = len(head) >= size
    if whole and (address := address_in(path.name, head)) is not None:
        return _capture_address(path, address)
    if (kind := document_type(head, path.name)) is not None:
        name = file_name(path)
        document = ParsedContent(ItemKind.FILE, name, kind, name=name)
        if size > REFERENCE_ABOVE_BYTES:
            return replace(document, path=path, size=size)
        data = head + file.read(REFERENCE_ABOVE_BYTES)
        return replace(document, data=data, size=len(data))
    is_utf8 = is_text(head, whole=whole)
    if size <= REFERENCE_ABOVE_BYTES:
        data = head + (b"" if whole else file.read(REFERENCE_ABOVE_BYTES))
        return capture_text(path, data, size) if is_utf8 else _capture_bytes(path, data)
    if not is_utf8 and _decoded(head) is None:
        return _in_place(path, head, size)
    # A note's last line can keep it private, or the picture that it links.
    kind, fits = text_type(path.name), size <= WHOLE_NOTE_BYTES
    is_note = kind == MARKDOWN or (kind == "text/plain" and text_format(path.name).reader == "prose")
    end_counts = (kind == MARKDOWN and fits) or (is_note and _may_be_tagged(file))
    file.seek(0)
    data = file.read(size if end_counts and fits else ANALYSED_TEXT_BYTES)
    parsed = capture_text(path, data, size) if is_utf8 else _in_place(path, data, size)
    if end_counts and not fits:
        return _doubted(parsed, "it seems to have a tag such as #private, and is too large to tell")
    return parsed


def _may_be_tagged(file: IO[bytes]) -> bool:
    """Look through a file of any size for a tag that names its readers, even in code."""
    file.seek(0)
    window = b""
    while part := file.read(ANALYSED_TEXT_BYTES):
        window = window[-TAG_BYTES:] + part
        if (
            b"#" in window
            and readers_of((), raw_hashtags(window.replace(b"\0", b"").decode("utf-8", "replace"))).audience
        ):
            return True
    return False


def _doubted(parsed: ParsedContent, why: str) -> ParsedContent:
    return narrowed(parsed, readers_of((), unread=why))


def _capture_address(path: Path, address: str) -> ParsedContent:
    return ParsedContent(
        kind=ItemKind.BOOKMARK,
        title=stem_of(path),
        media_type="text/markdown",
        text="",
        excerpt="\n" + address,
        name=file_name(path),
        url=address,
    )


def capture_text(path: Path, data: bytes, size: int) -> ParsedContent:
    """Parse a UTF-8 text file into the content of an item."""
    in_place = size > REFERENCE_ABOVE_BYTES  # For a large file, `data` may be only the beginning.
    begin = data[:ANALYSED_TEXT_BYTES]
    try:
        text = begin.decode("utf-8-sig", errors="ignore" if len(begin) < size else "strict")
    except UnicodeDecodeError:
        text = "\0"
    if "\0" in text or "\x1b$" in text:
        # The head was text and the rest is not: another encoding, or bytes after all.
        return _in_place(path, data, size, PLAIN_BYTES) if in_place else _capture_bytes(path, data)
    whole = text if len(begin) == len(data) else data.decode("utf-8-sig", errors="ignore")
    parsed = _parse_text(path, whole)
    if in_place:
        # The payload is the file with its front matter.
        body = parsed.text if parsed.excerpt is None else parsed.excerpt
        if body and len(whole) > len(text):
            # An import keeps the text in memory. A comment may end behind the part that stays.
            body = without_comments(body, parsed.media_type)[: len(text)]
        return replace(parsed, text=text, excerpt=body, data=None, path=path, size=size)
    if parsed.media_type == "text/markdown":
        return parsed
    return replace(parsed, data=data, size=len(data))


def _parse_text(path: Path, text: str) -> ParsedContent:
    name = file_name(path)
    if "\r" in text and "\n" not in text:
        # Macs ended lines so until 2001.
        text = text.replace("\r", "\n")
    match text_type(name):
        case "text/markdown":
            parsed = capture_markdown(text, fallback_title=title_of(path), name=name, is_typed=False)
        case "text/plain":
            parsed = capture_plain(text, name=name, stem=title_of(path))
        case "text/html":
            return capture_html(text, name=name)
        case kind:
            return capture_data(text, kind, name=name)
    if parsed.dated is None and (dated := date_in_name(stem_of(path))) is not None:
        # An export names files by their titles, and states a date if there is one.
        return parsed if read_front_matter(text).is_exported else replace(parsed, dated=dated)
    return parsed


def _in_place(path: Path, head: bytes, size: int, kind: str | None = None) -> ParsedContent:
    name = file_name(path)
    parsed = ParsedContent(
        kind=ItemKind.FILE,
        title=name,
        media_type=kind or media_type(head[:HEAD_BYTES], name, whole=len(head) >= size),
        path=path,
        size=size,
        name=name,
    )
    decoded = _decoded(head[:HEAD_BYTES])
    if decoded is None:
        return _hidden(parsed, head)
    # Its payload is the file as it is, and no text in UTF-8; its beginning says what it is. What it shows is
    # for its readers alone, so its links count.
    whole = found[0] if (found := _decoded(head)) else head.decode("utf-8", "replace")
    said = _parse_text(path, whole)
    if b"\0" in head and comment_spans(whole, said.media_type):
        said = _doubted(said, "its hidden comments cannot be taken out in this encoding")
    return replace(
        said,
        kind=parsed.kind,
        media_type=parsed.media_type,
        text=None,
        excerpt=None,
        data=None,
        path=path,
        size=size,
        links=links_of(whole),
        warnings=(*said.warnings, _NOT_SEARCHED),
    )


def _capture_bytes(path: Path, data: bytes) -> ParsedContent:
    """Parse a file that is binary or uses an encoding other than UTF-8."""
    decoded = _decoded(data)
    if decoded is not None:
        text, note = decoded
        parsed = _parse_text(path, text)
        return replace(parsed, warnings=(*parsed.warnings, note)) if note else parsed
    name = file_name(path)
    parsed = ParsedContent(
        kind=ItemKind.FILE,
        title=name,
        media_type=media_type(data[:HEAD_BYTES], name, whole=len(data) <= HEAD_BYTES),
        data=data,
        size=len(data),
        name=name,
    )
    if may_be_text(data[:HEAD_BYTES]):
        parsed = replace(parsed, warnings=(_NOT_SEARCHED,))
    return _hidden(parsed, data)


def _decoded(data: bytes) -> tuple[str, str] | None:
    return None if has_signature(data) else decode_non_utf8(data)


def _hidden(parsed: ParsedContent, data: bytes) -> ParsedContent:
    """Mark an undecodable file as private if its bytes seem to have front matter that names an audience."""
    rough = rough_text(data[:_ROUGH_BYTES])
    if rough.lstrip()[:1] not in ("-", "+", "{") and "audience" not in rough.lower():
        return parsed
    front = read_front_matter(rough)
    readers = readers_of(front.entries, unread=front.unread)
    if readers.audience is None:
        return parsed
    unread = "its front matter may name an audience, but the file is not readable text"
    return _doubted(parsed, unread)


def file_name(path: Path) -> str:
    """Return a path's file name as valid UTF-8, with invalid bytes replaced."""
    name = path.name
    if name.isascii() and "\0" not in name:
        return name
    return os.fsencode(name).decode("utf-8", errors="replace").replace("\0", "�")


def stem_of(path: Path) -> str:
    return stem_of_name(file_name(path))


def stem_of_name(name: str) -> str:
    stem, _, suffix = name.rpartition(".")
    return stem if stem and suffix else name


def title_of(path: Path) -> str:
    """Make a note's title from its file name."""
    whole = stem_of(path)
    stem = _NOTION_ID.sub("", whole)
    # Logseq percent-encodes some characters in file names, and writes "/" as "___".
    if "%" in stem and (plain := unquote(stem, errors="replace")).isprintable() and "\ufffd" not in plain:
        stem = plain
    return stem.replace("___", "/") or whole


def shown(path: Path) -> str:
    """Format a path for a message, replacing bytes that are not UTF-8."""
    return os.fsencode(path).decode("utf-8", errors="replace")


def address_in(name: str, data: bytes) -> str | None:
    """Extract the web address from a `.url` or `.webloc` shortcut. Return None for other files."""
    match suffix_of(name):
        case ".url":
            address = _in_shortcut(data)
        case ".webloc":
            address = _in_location(data)
        case _:
            return None
    if not address.lower().startswith(("http://", "https://")) or not address.isprintable():
        return None
    return address if len(address.encode("utf-8", "replace")) <= URL_BYTES else None


def _in_shortcut(data: bytes) -> str:
    try:
        text = data.decode("utf-8-sig")
    except UnicodeDecodeError:
        # Windows writes them in the code page of its user; addresses are ASCII in any.
        text = data.decode("latin-1")
    parser = configparser.ConfigParser(interpolation=None, strict=False)
    try:
        parser.read_string(text)
    except configparser.Error:
        return ""
    return parser.get(_SECTION, _KEY, fallback="").strip()


def _in_location(data: bytes) -> str:
    try:
        # It takes no XML that declares entities.
        found = plistlib.loads(data)
    except Exception:
        # The file is anybody's, and it is told nowhere what the parser raises: ExpatError, KeyError,
        # IndexError, LookupError for an encoding that nobody knows, and more. Then it is a file as any other.
        return ""
    address = found.get(_KEY) if isinstance(found, dict) else None
    return address.strip() if isinstance(address, str) else ""
