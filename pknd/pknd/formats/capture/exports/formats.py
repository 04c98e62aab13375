"""Detection of other programs' exports by their content.

To add a program, write a function that unpacks its export into files, and list it here.
"""

from __future__ import annotations

import re
import tarfile
from collections.abc import Callable, Generator
from dataclasses import replace
from pathlib import Path

from pkn_protocol.values import value_class
from pknd.formats.capture.captured import CaptureError
from pknd.formats.capture.exports.bookmark_tables import table_layout, unfold_table
from pknd.formats.capture.exports.evernote import unfold_evernote
from pknd.formats.capture.exports.joplin import unfold_joplin
from pknd.formats.capture.exports.keep import (
    GZIP_MARK,
    keep_folder,
    keep_folder_in_tgz,
    unfold_keep,
    unfold_keep_tgz,
)
from pknd.formats.capture.exports.netscape import unfold_html_bookmarks
from pknd.formats.capture.exports.notion import is_notion, unfold_notion
from pknd.formats.capture.exports.pinboard import unfold_pinboard
from pknd.formats.capture.exports.simplenote import simplenote_entry, unfold_simplenote
from pknd.formats.capture.exports.textbundles import is_textbundles, unfold_textbundles
from pknd.formats.capture.exports.unfolding import Unfolding
from pknd.formats.capture.exports.vault import is_notes, is_vault, unfold_vault
from pknd.formats.capture.exports.zips import (
    HEAD_BYTES,
    ZIP_MARK,
    head_of,
    is_document,
    is_encrypted,
    open_zip,
    visible_files,
)
from pknd.formats.capture.files.regular_files import open_regular

_TEXT_BYTES = 16 * 1024 * 1024
_XML = (
    r"\s*(?:<\?xml[^>]{0,200}>\s*)?(?:<!--.{0,500}?-->\s*)?"
    r"(?:<!DOCTYPE[^>\[]{0,300}(?:\[.{0,2000}?\]\s*)?>\s*)?"
)


@value_class
class Format:
    """Export format of one program, with the function that unpacks it into files."""

    name: str
    place: str  # The program's name in the paths under which imported entries are remembered.
    entry: str  # The word for one entry, such as "note".
    unfold: Callable[[Path, Unfolding], Generator[int, None, None]]
    has_ids: bool = True  # If not, different notes of two exports may get the same key.


EVERNOTE = Format("Evernote export", "evernote", "note", unfold_evernote, has_ids=False)
JOPLIN = Format("Joplin export", "joplin", "note", unfold_joplin)
NOTION = Format("Notion export", "notion", "page", unfold_notion)
OBSIDIAN = Format("Obsidian vault", "obsidian", "note", unfold_vault)
NOTES = Format("Archive of notes", "notes", "note", unfold_vault)
PINBOARD = Format("Pinboard export", "pinboard", "bookmark", unfold_pinboard)
KEEP = Format("Google Keep export", "keep", "note", unfold_keep, has_ids=False)
_KEEP_TGZ = replace(KEEP, unfold=unfold_keep_tgz)
SIMPLENOTE = Format("Simplenote export", "simplenote", "note", unfold_simplenote)
TEXTBUNDLES = Format("Archive of TextBundles", "textbundle", "note", unfold_textbundles)


def _html(name: str, place: str) -> Format:
    return Format(name, place, "bookmark", unfold_html_bookmarks)


_BROWSER = _html("Browser bookmarks", "browser")
# The first expression that the beginning of a text matches tells the program.
_TEXTS = (
    (re.compile(_XML + r"<en-export[\s>]", re.DOTALL | re.IGNORECASE), EVERNOTE),
    (re.compile(_XML + r"<posts\s[^>]*>\s*<post\s[^>]*\bhref=", re.DOTALL), PINBOARD),
    (
        re.compile(r'\s*\[\s*\{(?=.*?"href"\s*:)(?=.*?"description"\s*:).*?"extended"\s*:', re.DOTALL),
        PINBOARD,
    ),
    (
        re.compile(r".{0,500}?<title>Pocket Export</title>", re.DOTALL | re.IGNORECASE),
        _html("Pocket export", "pocket"),
    ),
)
_OPML = re.compile(_XML + r"<opml[\s>]", re.DOTALL | re.IGNORECASE)
_NETSCAPE = re.compile(r"\s*<!DOCTYPE\s+NETSCAPE-Bookmark-file-1\s*>", re.IGNORECASE)
_OF_SERVICES = (
    (
        re.compile(r"<H1>Shaarli export|<TITLE>[^<]*Shaarli", re.IGNORECASE),
        _html("Shaarli export", "shaarli"),
    ),
    (re.compile(r"<TITLE>Pinboard Bookmarks", re.IGNORECASE), _html("Pinboard export", "pinboard")),
    (re.compile(r'PRIVATE="[01]" TOREAD="[01]" TAGS='), _html("linkding export", "linkding")),
)


def recognise(path: Path) -> Format | None:
    """Detect the export format of a file. Return None for an ordinary file. Blocking."""
    head = read_head(path)
    if head.startswith(ZIP_MARK):
        return _in_zip(path)
    if head.startswith(GZIP_MARK):
        return None if keep_folder_in_tgz(path) is None else _KEEP_TGZ
    if head[257:262] == b"ustar" and re.match(rb"(?:\./)?[0-9a-f]{32}\.md\0|resources/", head[:100]):
        return JOPLIN if _is_joplin(path) else None
    return format_of_text(head_text(head))


def read_head(path: Path) -> bytes:
    """Read the first bytes of a regular file, or no bytes if it is unreadable."""
    try:
        with open_regular(path) as file:
            return file.read(HEAD_BYTES)
    except OSError:
        return b""


def head_text(head: bytes) -> str:
    return head.decode("utf-16" if head[:2] in (b"\xff\xfe", b"\xfe\xff") else "utf-8-sig", "ignore")


def format_of_text(text: str) -> Format | None:
    """Detect the export format of a text file by its beginning."""
    if _NETSCAPE.match(text):
        return next((known for mark, known in _OF_SERVICES if mark.search(text)), _BROWSER)
    return _table(text) or next((known for mark, known in _TEXTS if mark.match(text)), None)


def is_feed_list(path: Path) -> bool:
    """Tell whether a file is an OPML list of feeds. Blocking."""
    try:
        with open_regular(path) as file:
            head = file.read(HEAD_BYTES)
            is_outline = _OPML.match(head_text(head)) is not None
            return is_outline and b"xmlurl" in (head + file.read(_TEXT_BYTES)).replace(b"\0", b"").lower()
    except OSError:
        return False


def _is_joplin(path: Path) -> bool:
    try:
        with tarfile.open(path, "r:") as archive:
            member = archive.next()
            if member is None or not member.isfile():
                return False
            file = archive.extractfile(member)
            return file is not None and ("/" in member.name or b"\ntype_: " in file.read(_TEXT_BYTES))
    except (tarfile.TarError, EOFError):
        return False


def _in_zip(path: Path) -> Format | None:
    # An ordinary archive may be as odd as it likes: entries are checked when they are written out.
    try:
        with open_zip(path, path.name, checked=False) as archive:
            names = archive.namelist()
            if is_encrypted(archive) or is_document(path):
                return None
            if is_notion(names):
                return NOTION
            if is_vault(names):
                return OBSIDIAN
            if is_textbundles(names):
                return TEXTBUNDLES
            if keep_folder(archive) is not None:
                return KEEP
            if simplenote_entry(archive) is not None:
                return SIMPLENOTE
            if is_notes(names):
                return NOTES
            tables = [one for one in visible_files(archive) if one.filename.lower().endswith(".csv")]
            return _table(head_of(archive, tables[0])) if tables else None
    except (CaptureError, OSError):
        return None


def _table(text: str) -> Format | None:
    layout = table_layout(text)
    return (
        None if layout is None else Format(f"{layout[0]} export", layout[0].lower(), "bookmark", unfold_table)
    )
