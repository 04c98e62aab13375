"""Reading and parsing of a file of any type, to make an item of it."""

import configparser
import io
import os
import plistlib
from dataclasses import replace
from pathlib import Path
from typing import IO
from urllib.parse import unquote

from pkn_protocol.control.kinds import Kind
from pkn_protocol.file_formats import (
    DOCUMENT_BY_SUFFIX,
    DOCUMENT_BY_TYPE,
    MAIL,
    NOTEBOOK,
    suffix_of,
    text_format,
)
from pkn_protocol.mails import has_envelope, has_several_mails, mail_type
from pkn_protocol.patterns import lazy_pattern
from pkn_protocol.records.limits import TAG_BYTES, URL_BYTES
from pkn_protocol.text.encodings import decode_text, detect_encoding, guess_notice
from pkn_system import presence
from pknd.formats.capture.fields.audience import PRIVATE, StatedAudience, determine_audience
from pknd.formats.capture.fields.dates import date_in_name
from pknd.formats.capture.fields.front_matter import read_front_matter
from pknd.formats.capture.files.media_types import (
    HEAD_BYTES,
    OCTET_STREAM,
    decode_roughly,
    detect_document_type,
    detect_media_type,
    has_ascii_format_signature,
    is_text,
    may_be_text,
    text_media_type,
)
from pknd.formats.capture.files.parse_cache import parse_once
from pknd.formats.capture.files.quarto import QuartoProject, find_quarto_project
from pknd.formats.capture.files.regular_files import NotRegularFile, open_regular, refuse_database
from pknd.formats.capture.files.rendered_copies import find_sources
from pknd.formats.capture.files.unreadable import check_downloaded, libraries_for, unreadable_error
from pknd.formats.capture.notes.export_manifest import MANIFEST_NAME, apply_manifest
from pknd.formats.capture.notes.guesses import overrule_guess, restore_guess
from pknd.formats.capture.notes.markdown import capture_markdown
from pknd.formats.capture.notes.notebooks import with_notebook_fields
from pknd.formats.capture.notes.org_attachments import attached_files
from pknd.formats.capture.notes.stated_fields import with_readers
from pknd.formats.capture.notes.texts import capture_data, capture_html, capture_plain
from pknd.formats.capture.notes.unrendered import has_unrendered_words
from pknd.formats.capture.notes.unshown import find_hidden_in_text
from pknd.formats.capture.parsed_content import (
    LARGE_FILE_BYTES,
    MAX_ANALYSED_BYTES,
    MAX_NOTE_BYTES,
    CaptureError,
    Credential,
    ParsedContent,
)
from pknd.formats.capture.secrets.credentials import find_credentials
from pknd.formats.capture.syntax.comments import MARKDOWN, comment_spans, comments_in, without_comments
from pknd.formats.capture.syntax.hashtags import raw_hashtags
from pknd.formats.capture.syntax.links import links_of
from pknd.formats.capture.syntax.org import ORG, text_syntax
from pknd.formats.hidden_content import HiddenContent

_SHORTCUT_SECTION = "InternetShortcut"
_SHORTCUT_URL_KEY = "URL"
_NOTION_ID = lazy_pattern(r" [0-9a-f]{32}$")
_NEVER_EMPTY_SUFFIXES = frozenset({*DOCUMENT_BY_SUFFIX, ".html", ".htm", ".opml", ".enex", ".zip"})
"""Programs write these formats, so an empty file is the trace of a failure."""
# Folders that site generators do not publish, such as Jekyll's drafts.
_PRIVATE_FOLDERS = frozenset({"_drafts", "_private"})
# Front matter that matters stands within the first bytes.
_FRONT_MATTER_PROBE_BYTES = 8 * 1024
# The reader of documents gives up on a larger file, which then counts as unread.
_MAX_DOCUMENT_BYTES = 64 * 1024 * 1024
# pkn reads no words of these, although their media types are those of pictures.
_UNREAD_PICTURE_TYPES = ("image/vnd.djvu", "image/vnd.adobe.photoshop", "image/x-xcf")
_CHARSET_DECLARATION = lazy_pattern(
    r"""(?i)(<(?:\?xml\s[^<>]{0,200}?encoding|meta\s[^<>]{0,200}?charset)\s*+=\s*+["']?)[\w.:-]++"""
)
_NOT_SEARCHED_WARNING = "not UTF-8, so its words are not searched; save it as UTF-8"


def capture_file(path: Path, *, honour_private_folders: bool = True) -> ParsedContent:
    """Read and parse one file, to make an item of it.

    With `honour_private_folders`, a file below a folder `_drafts` or `_private` becomes private. So do the
    drafts of a Quarto project, and the rendered copies of a private file.

    Raises:
        CaptureError: not a regular file, unreadable, or changed while it was read.
    """
    try:
        with libraries_for(path):
            parsed = _read_file(path)
    except OSError as error:
        raise unreadable_error(path, error) from error
    if not honour_private_folders:
        return parsed
    return restore_guess(_limit_by_place(overrule_guess(parsed), path))


def depends_on_place(path: Path) -> bool:
    """Tell whether other files have a say in what `capture_file` makes of a file. Blocking."""
    try:
        has_manifest = presence.exists(str(path).removesuffix(path.name) + MANIFEST_NAME)
        return has_manifest or any(find_sources(path)) or find_quarto_project(path) is not None
    except OSError:
        return True  # Capturing the file reports the error.


def _limit_by_place(parsed: ParsedContent, path: Path) -> ParsedContent:
    """Give a file no more readers than its folder and the files beside it allow."""
    if parsed.stays_private:
        return parsed
    try:
        parts = path.parent.parts + (path.resolve().parent.parts if presence.is_symlink(path) else ())
        if private_folder := next((part for part in parts if part in _PRIVATE_FOLDERS), None):
            return parsed.kept_private(f"it is in a folder {private_folder}")
        readers = _readers_by_other_files(path, find_quarto_project(path))
    except OSError as error:
        raise unreadable_error(path, error) from error
    if readers.audience is None or (readers.audience != PRIVATE and parsed.audience == PRIVATE):
        return parsed
    if parsed.audience not in (None, "public") and readers.circle not in (None, parsed.circle):
        readers = StatedAudience(PRIVATE, "it names other readers than the file from which it was made")
    return replace(with_readers(parsed, readers), has_new_marks=True)


def capture_stored(name: str, media_type: str, data: bytes) -> ParsedContent:
    """Parse the content of a stored version, to see what it holds. A typed text has no `name`."""
    path = Path(Path(name).name)
    if mail_type(data, name) == MAIL:
        parsed = _capture_mails(path if name else Path("mail.eml"), io.BytesIO(data), len(data))
    elif name and (content_type := detect_document_type(data[:HEAD_BYTES], name)) is not None:
        parsed = _capture_document(path, io.BytesIO(data), len(data), content_type)
    elif name and not is_text(data[:HEAD_BYTES], is_complete=len(data) <= HEAD_BYTES):
        return _capture_bytes(path, data)
    else:
        text = data.decode("utf-8-sig", "replace")
        parsed = _parse_text(path, text) if name else ParsedContent(Kind.NOTE, "", media_type)
        parsed = replace(parsed, text=text)
    return replace(parsed, data=data, path=None)


def _readers_by_other_files(path: Path, project: QuartoProject | None) -> StatedAudience:
    """Find the audience to which a Quarto project's settings, or a rendered copy's source, limit a file."""
    if project is not None and (reason := project.draft_reason(path)):
        return StatedAudience(PRIVATE, reason)
    for source_path in find_sources(path if project is None else project.place_of_source(path)):
        reason = f"it was made from {utf8_file_name(source_path)}"
        if project is not None and project.draft_reason(source_path):
            return StatedAudience(PRIVATE, f"{reason}, which is a draft")
        has_content = presence.is_file(source_path) and source_path.stat().st_size
        source = _read_file(source_path) if has_content else None
        if source and source.audience not in (None, "public"):
            return StatedAudience(
                source.audience, f"{reason}, and {source.audience_reason}", circle=source.circle
            )
    return StatedAudience()


def _read_file(path: Path) -> ParsedContent:
    refuse_database(path)
    try:
        file = open_regular(path)
    except NotRegularFile:
        raise CaptureError(
            "not-a-file", f"{format_path(path)} is not a regular file", "name a file, or import a folder"
        ) from None
    except FileNotFoundError:
        raise CaptureError("not-found", f"{format_path(path)} does not exist", "check the path") from None
    except OSError as error:
        raise unreadable_error(path, error) from error
    with file:
        file_stat = os.fstat(file.fileno())
        try:
            parsed = apply_manifest(overrule_guess(_capture_open_file(path, file, file_stat.st_size)), path)
            if parsed.audience is None:
                check_downloaded(str(path).removesuffix(path.name) + MANIFEST_NAME)
        except OSError as error:
            raise unreadable_error(path, error) from error
    return restore_guess(parsed)


def _capture_open_file(path: Path, file: IO[bytes], size: int) -> ParsedContent:
    head = file.read(HEAD_BYTES)
    if not head and suffix_of(path.name) in _NEVER_EMPTY_SUFFIXES:
        raise CaptureError("empty", f"{format_path(path)} is empty", "save or export it again")
    is_complete = len(head) >= size
    if is_complete and (address := extract_shortcut_url(path.name, head)) is not None:
        return _capture_bookmark(path, address)
    content_type = detect_document_type(head, path.name)
    if content_type == MAIL:
        return _capture_mails(path, file, size)
    if content_type is not None:
        return _capture_document(path, file, size, content_type)
    return _capture_plain_file(path, file, head, size)


def _capture_mails(path: Path, file: IO[bytes], size: int) -> ParsedContent:
    """Capture a file that begins with a mail. A mailbox is a plain file, unless it is named as one mail."""
    file.seek(0)
    data = file.read(min(size, _MAX_DOCUMENT_BYTES))
    if not has_several_mails(data) and not (size > len(data) and has_envelope(data)):
        return _capture_document(path, file, size, MAIL)
    if suffix_of(path.name) in DOCUMENT_BY_TYPE[MAIL].suffixes:
        parsed = _capture_document(path, file, size, MAIL)
    else:
        file.seek(0)
        parsed = replace(_capture_plain_file(path, file, file.read(HEAD_BYTES), size), stays_whole=True)
    return replace(parsed, hidden=(*parsed.hidden, HiddenContent.FURTHER_MAILS))


def _capture_plain_file(path: Path, file: IO[bytes], head: bytes, size: int) -> ParsedContent:
    """Capture a text, or bytes that no reader of documents takes. `head` has been read from `file`."""
    is_complete = len(head) >= size
    is_utf8 = is_text(head, is_complete=is_complete)
    if size <= LARGE_FILE_BYTES:
        data = head + (b"" if is_complete else file.read(LARGE_FILE_BYTES))
        return capture_text(path, data, size) if is_utf8 else _capture_bytes(path, data)
    if not is_utf8 and not _may_be_text_with_zeros(head) and _encoding_of(head) is None:
        return _capture_large_bytes(path, head, size)
    # A note's last line can keep it private, or the picture that it links.
    content_type = text_media_type(path.name)
    is_within_limit = size <= MAX_NOTE_BYTES
    is_note = content_type == MARKDOWN or (
        content_type == "text/plain" and text_format(path.name).reader == "prose"
    )
    needs_full_text = (text_syntax(content_type, path.name) in (MARKDOWN, ORG) and is_within_limit) or (
        is_note and _may_have_audience_tag(file)
    )
    file.seek(0)
    data = file.read(size if needs_full_text and is_within_limit else MAX_ANALYSED_BYTES)
    parsed = capture_text(path, data, size) if is_utf8 else _capture_large_bytes(path, data, size)
    if needs_full_text and not is_within_limit:
        return _make_private_as_precaution(
            parsed, "it seems to have a tag such as #private, and is too large to tell"
        )
    return parsed


def _capture_document(path: Path, file: IO[bytes], size: int, content_type: str) -> ParsedContent:
    """Capture a file such as a PDF, whose text the sandboxed reader extracts later."""
    name = utf8_file_name(path)
    document = ParsedContent(Kind.FILE, name, content_type, name=name)
    file.seek(0)
    if content_type == NOTEBOOK:
        source = file.read(_MAX_DOCUMENT_BYTES).decode("utf-8-sig", "replace")
        document = replace(with_notebook_fields(document, source), credentials=find_credentials(source))
        file.seek(0)
    if size > LARGE_FILE_BYTES:
        return replace(document, path=path, size=size)
    data = file.read(HEAD_BYTES + LARGE_FILE_BYTES)
    return replace(document, data=data, size=len(data))


def _may_have_audience_tag(file: IO[bytes]) -> bool:
    """Tell whether a file contains a hashtag such as `#private`, which sets who may read the file.

    A hashtag inside code counts too. The file may have any size.
    """
    file.seek(0)
    window = b""
    while chunk := file.read(MAX_ANALYSED_BYTES):
        window = window[-TAG_BYTES:] + chunk
        if (
            b"#" in window
            and determine_audience(
                (), raw_hashtags(window.replace(b"\0", b"").decode("utf-8", "replace"))
            ).audience
        ):
            return True
    return False


def _make_private_as_precaution(parsed: ParsedContent, reason: str) -> ParsedContent:
    """Return a private copy of parsed content, with a warning, for a file whose audience is uncertain."""
    return with_readers(parsed, determine_audience((), parse_error=reason))


def _capture_bookmark(path: Path, address: str) -> ParsedContent:
    return ParsedContent(
        kind=Kind.BOOKMARK,
        title=file_stem(path),
        media_type="text/markdown",
        text="",
        excerpt="\n" + address,
        name=utf8_file_name(path),
        url=address,
    )


def capture_text(path: Path, data: bytes, size: int) -> ParsedContent:
    """Parse a UTF-8 text file into the content of an item."""
    is_large = size > LARGE_FILE_BYTES  # For a large file, `data` may be only the beginning.
    head = data[:MAX_ANALYSED_BYTES]
    try:
        text = head.decode("utf-8-sig", errors="ignore" if len(head) < size else "strict")
    except UnicodeDecodeError:
        text = "\0"
    if "\0" in text or "\x1b$" in text:
        # The head was text and the rest is not: another encoding, or bytes after all.
        return (
            _capture_large_bytes(path, data, size, OCTET_STREAM) if is_large else _capture_bytes(path, data)
        )
    full_text = text if len(head) == len(data) else data.decode("utf-8-sig", errors="ignore")
    parsed = _parse_text(path, full_text)
    if is_large:
        # The payload is the file with its front matter.
        body = parsed.text if parsed.excerpt is None else parsed.excerpt
        if body and len(full_text) > len(text):
            # An import keeps the text in memory. A comment may end behind the part that stays.
            body = without_comments(body, parsed.syntax)[: len(text)]
        return replace(parsed, text=text, excerpt=body, data=None, path=path, size=size, omissions=())
    if parsed.media_type == "text/markdown":
        return parsed
    return replace(parsed, data=data, size=len(data))


def _parse_text(path: Path, text: str) -> ParsedContent:
    if "\r" in text and "\n" not in text:
        # Macs ended lines so until 2001.
        text = text.replace("\r", "\n")
    parsed = parse_once(text, path.name, lambda: _parse_and_check(path, text), ParsedContent.estimate_size)
    if parsed.syntax == ORG and (comments := comments_in(text, ORG)):
        attachments = attached_files(path, "\n".join(comments))
        parsed = replace(parsed, hidden_links=(*parsed.hidden_links, *attachments))
    return parsed


def _parse_and_check(path: Path, text: str) -> ParsedContent:
    """Parse a text, and find its credentials and hidden content. Only the name of `path` counts."""
    parsed = _parse_by_type(path, text)
    hidden = find_hidden_in_text(text, path.name)
    if not parsed.is_drawing and has_unrendered_words(parsed.text or "", parsed.syntax):
        hidden += (HiddenContent.UNRENDERED_TEXT,)
    credentials = _shared_credentials(text, parsed)
    return replace(parsed, hidden=hidden, credentials=credentials) if hidden or credentials else parsed


def _shared_credentials(text: str, parsed: ParsedContent) -> tuple[Credential, ...]:
    """List the credentials in a file's text, except those in hidden comments, which no reader gets."""
    name = parsed.name or ""
    if not find_credentials(text, name):
        return ()
    visible_parts = []
    offset = 0
    for begin, end in comment_spans(text, parsed.syntax):
        visible_parts += [text[offset:begin], "\n" * text.count("\n", begin, end)]
        offset = end
    credentials = find_credentials("".join(visible_parts) + text[offset:], name)
    # A label in the front matter stays behind with it.
    in_body = {credential.fingerprint for credential in find_credentials(parsed.text or "", name)}
    return tuple(found for found in credentials if found.is_certain or found.fingerprint in in_body)


def _hidden_in_binary(media_type: str) -> tuple[HiddenContent, ...]:
    """Tell whether a file that is no text has a format without a reader."""
    is_media = media_type.startswith(("image/", "audio/", "video/", "font/", "application/ogg"))
    if media_type in DOCUMENT_BY_TYPE or (is_media and media_type not in _UNREAD_PICTURE_TYPES):
        return ()
    return (HiddenContent.UNKNOWN_FORMAT,)


def _parse_by_type(path: Path, text: str) -> ParsedContent:
    name = utf8_file_name(path)
    match text_format(name, text).media_type:
        case "text/markdown":
            parsed = capture_markdown(
                text, fallback_title=title_from_file_name(path), name=name, is_typed=False
            )
        case "text/plain":
            parsed = capture_plain(text, name=name, stem=title_from_file_name(path))
        case "text/html":
            return capture_html(text, name=name)
        case kind:
            return capture_data(text, kind, name=name)
    if parsed.dated is None and (file_name_date := date_in_name(file_stem(path))) is not None:
        # An export names files by their titles, and states a date if there is one.
        return parsed if read_front_matter(text).is_exported else replace(parsed, dated=file_name_date)
    return parsed


def _capture_large_bytes(
    path: Path, head: bytes, size: int, content_type: str | None = None
) -> ParsedContent:
    """Parse a large file that is not UTF-8 text. The result has the file's path in place of its data."""
    name = utf8_file_name(path)
    parsed = ParsedContent(
        kind=Kind.FILE,
        title=name,
        media_type=content_type or detect_media_type(head[:HEAD_BYTES], name, is_complete=len(head) >= size),
        path=path,
        size=size,
        name=name,
    )
    if _encoding_of(head[:HEAD_BYTES]) is None:
        return _keep_protections(replace(parsed, hidden=_hidden_in_binary(parsed.media_type)), path, head)
    # The payload is the unchanged file, which is not UTF-8 text, and its first bytes give its media type. The
    # files that it shows are for its readers alone, so its links count.
    full_text = decode_text(head)
    parsed_text = _keep_protections(_parse_text(path, full_text), path, head)
    if b"\0" in head and comment_spans(full_text, parsed_text.syntax):
        parsed_text = _make_private_as_precaution(
            parsed_text, "its hidden comments cannot be taken out in this encoding"
        )
    return replace(
        parsed_text,
        kind=parsed.kind,
        media_type=parsed.media_type,
        text=None,
        excerpt=None,
        data=None,
        path=path,
        size=size,
        links=links_of(full_text),
        warnings=(*parsed_text.warnings, _NOT_SEARCHED_WARNING),
    )


def _capture_bytes(path: Path, data: bytes) -> ParsedContent:
    """Parse a file that is binary or uses an encoding other than UTF-8."""
    if (encoding := _encoding_of(data)) is not None:
        # Programs that crashed, and some exports, leave zeros in a text.
        text = data.decode(encoding, "replace").replace("\0", "")
        parsed = _keep_protections(_parse_text(path, _declare_utf8(path, text)), path, data)
        return replace(parsed, is_converted=True, warnings=(*parsed.warnings, guess_notice(encoding)))
    name = utf8_file_name(path)
    parsed = ParsedContent(
        kind=Kind.FILE,
        title=name,
        media_type=detect_media_type(data[:HEAD_BYTES], name, is_complete=len(data) <= HEAD_BYTES),
        data=data,
        size=len(data),
        name=name,
    )
    parsed = replace(parsed, hidden=_hidden_in_binary(parsed.media_type))
    if may_be_text(data[:HEAD_BYTES]):
        parsed = replace(parsed, warnings=(_NOT_SEARCHED_WARNING,))
    return _keep_protections(parsed, path, data)


def _declare_utf8(path: Path, text: str) -> str:
    """Correct the charset that a converted HTML or XML file declares, which other programs would believe."""
    if not (text.startswith("<?xml") or text_format(path.name, text).media_type == "text/html"):
        return text
    head = _CHARSET_DECLARATION.sub(r"\1utf-8", text[:HEAD_BYTES])
    return head + text[HEAD_BYTES:]


def _encoding_of(data: bytes) -> str | None:
    """Name the encoding of a plain text. Return None for any other file."""
    return None if has_ascii_format_signature(data) else detect_encoding(data)


def _may_be_text_with_zeros(data: bytes) -> bool:
    """Tell whether only zeros keep bytes from looking like text. chardet takes them for binary or UTF-16."""
    head = data[:HEAD_BYTES].replace(b"\0", b"")
    return bool(head) and b"\0" in data and may_be_text(head)


def _keep_protections(parsed: ParsedContent, path: Path, data: bytes) -> ParsedContent:
    """Add the private mark and the credentials that a file's bytes show and its decoding has missed."""
    parsed = _keep_private_mark(parsed, data)
    if not _may_be_text_with_zeros(data):
        return parsed
    rough_text = decode_roughly(data)
    if parsed.audience is None and _parse_text(path, rough_text).audience is not None:
        reason = "it seems to have a tag such as #private, but the file is not readable text"
        parsed = _make_private_as_precaution(parsed, reason)
    return replace(parsed, credentials=parsed.credentials or find_credentials(rough_text, parsed.name or ""))


def _keep_private_mark(parsed: ParsedContent, data: bytes) -> ParsedContent:
    """Make a file private if its bytes seem to name an audience that its decoding has missed."""
    if parsed.audience is not None:
        return parsed
    approximate_text = decode_roughly(data[:_FRONT_MATTER_PROBE_BYTES])
    if approximate_text.lstrip()[:1] not in ("-", "+", "{") and "audience" not in approximate_text.lower():
        return parsed
    front_matter = read_front_matter(approximate_text)
    readers = determine_audience(front_matter.entries, parse_error=front_matter.audience_error)
    if readers.audience is None:
        return parsed
    reason = "its front matter may name an audience, but the file is not readable text"
    return _make_private_as_precaution(parsed, reason)


def utf8_file_name(path: Path) -> str:
    """Return a path's file name as valid UTF-8, with invalid bytes replaced."""
    name = path.name
    if name.isascii() and "\0" not in name:
        return name
    return os.fsencode(name).decode("utf-8", errors="replace").replace("\0", "�")


def file_stem(path: Path) -> str:
    return stem_of_name(utf8_file_name(path))


def stem_of_name(name: str) -> str:
    stem, _, suffix = name.rpartition(".")
    return stem if stem and suffix else name


def title_from_file_name(path: Path) -> str:
    """Make a note's title from its file name."""
    full_stem = file_stem(path)
    stem = _NOTION_ID.sub("", full_stem)
    # Logseq percent-encodes some characters in file names, and writes "/" as "___".
    if (
        "%" in stem
        and (percent_decoded_stem := unquote(stem, errors="replace")).isprintable()
        and "\ufffd" not in percent_decoded_stem
    ):
        stem = percent_decoded_stem
    return stem.replace("___", "/") or full_stem


def format_path(path: Path) -> str:
    """Format a path for a message, replacing bytes that are not UTF-8."""
    return os.fsencode(path).decode("utf-8", errors="replace")


def extract_shortcut_url(name: str, data: bytes) -> str | None:
    """Extract the web address from a `.url` or `.webloc` shortcut. Return None for other files."""
    match suffix_of(name):
        case ".url":
            address = _url_from_windows_shortcut(data)
        case ".webloc":
            address = _url_from_webloc(data)
        case _:
            return None
    if not address.lower().startswith(("http://", "https://")) or not address.isprintable():
        return None
    return address if len(address.encode("utf-8", "replace")) <= URL_BYTES else None


def _url_from_windows_shortcut(data: bytes) -> str:
    parser = configparser.ConfigParser(interpolation=None, strict=False)
    try:
        parser.read_string(decode_text(data))
    except configparser.Error:
        return ""
    return parser.get(_SHORTCUT_SECTION, _SHORTCUT_URL_KEY, fallback="").strip()


def _url_from_webloc(data: bytes) -> str:
    try:
        # plistlib refuses XML that declares entities.
        plist = plistlib.loads(data)
    except Exception:
        # The file is untrusted, and the parser's exceptions are undocumented: ExpatError, KeyError,
        # IndexError, LookupError for an unknown encoding, and more. After any of them it counts as an
        # ordinary file.
        return ""
    address = plist.get(_SHORTCUT_URL_KEY) if isinstance(plist, dict) else None
    return address.strip() if isinstance(address, str) else ""
