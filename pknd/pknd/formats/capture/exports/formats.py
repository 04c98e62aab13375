"""Detection of other programs' exports by their content.

To add a program, write a function that unpacks its export into files, and list it here.
"""

from __future__ import annotations

import os
import re
import tarfile
from collections import defaultdict
from collections.abc import Callable, Collection, Generator, Iterator
from dataclasses import replace
from pathlib import Path
from zipfile import ZipFile

from pkn_protocol.values import value_class
from pknd.formats.capture.captured import CaptureError
from pknd.formats.capture.exports import layouts
from pknd.formats.capture.exports.bookmark_tables import table_layout, unfold_table
from pknd.formats.capture.exports.confluence.html_export import unfold_html
from pknd.formats.capture.exports.confluence.xml_export import unfold_xml
from pknd.formats.capture.exports.evernote import unfold_evernote
from pknd.formats.capture.exports.joplin import unfold_joplin
from pknd.formats.capture.exports.keep import (
    GZIP_MARK,
    keep_folder,
    keep_folder_in_tgz,
    unfold_keep,
    unfold_keep_tgz,
)
from pknd.formats.capture.exports.mediawiki import unfold_mediawiki
from pknd.formats.capture.exports.netscape import unfold_html_bookmarks
from pknd.formats.capture.exports.notion import is_notion, unfold_notion
from pknd.formats.capture.exports.pinboard import unfold_pinboard
from pknd.formats.capture.exports.simplenote import simplenote_entry, unfold_simplenote
from pknd.formats.capture.exports.textbundles import is_textbundles, unfold_textbundles
from pknd.formats.capture.exports.unfolding import Unfolding
from pknd.formats.capture.exports.unpacked import read_head, unpacked_at
from pknd.formats.capture.exports.vault import is_notes, is_vault, unfold_vault
from pknd.formats.capture.exports.zips import (
    HEAD_BYTES,
    ZIP_MARK,
    head_of,
    head_text,
    is_document,
    is_encrypted,
    open_zip,
    visible_files,
)
from pknd.formats.capture.files.regular_files import open_regular

_TEXT_BYTES = 16 * 1024 * 1024
XML_PROLOG = r"\s*+(?>(?><\?[^>]*+>|<!--.*?-->|<!DOCTYPE[^>\[]*+(?:\[.*?\]\s*)?>)\s*+)*+"
"""Regex for the text before an XML root element: declarations, comments and a DOCTYPE."""
_SEARCHED_BYTES = 1024 * 1024
_CUT_ZIP = re.compile(
    rb"PK\x03\x04.{26}[^\0-\x1f]{0,300}?(?:entities\.xml|exportDescriptor\.properties|attachments/\d+/"
    rb"|_\d+\.html|styles/site\.css|images/icons/|\.obsidian/|\.textbundle/|Takeout/|Export-[0-9a-f]{8}|\.md)",
    re.DOTALL,
)
"""Regex that finds a file name typical of an export in the raw bytes of a truncated zip."""
_MOST_WRAPPERS = 3


@value_class
class Format:
    """Export format of one program, with the function that unpacks it into files."""

    name: str
    place: str  # The program's name in the paths under which imported entries are remembered.
    entry: str  # The word for one entry, such as "note".
    unfold: Callable[[Path, Unfolding], Generator[int, None, None]]
    has_ids: bool = True  # If not, different notes of two exports may get the same key.
    is_wiki: bool = False  # Its folders are parent pages, and make no tags.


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
CONFLUENCE_HTML = Format("Confluence HTML export", "confluence", "page", unfold_html, is_wiki=True)
CONFLUENCE_XML = Format("Confluence XML export", "confluence", "page", unfold_xml, is_wiki=True)
MEDIAWIKI = Format("MediaWiki dump", "mediawiki", "page", unfold_mediawiki, is_wiki=True)
READABLE = {
    layouts.CONFLUENCE_HTML: CONFLUENCE_HTML,
    layouts.CONFLUENCE_XML: CONFLUENCE_XML,
    layouts.KEEP: KEEP,
    layouts.SIMPLENOTE: SIMPLENOTE,
}
"""Export formats that pkn can also import from an unpacked folder, keyed by `Layout.program`."""


def _refuse(path: Path, out: Unfolding) -> Generator[int, None, None]:
    with open_zip(path, out.name):  # It says what is wrong.
        raise CaptureError("damaged", f"{out.name} is damaged", "export it again")


_DAMAGED = Format("Damaged export", "damaged", "note", _refuse)


def _html(name: str, place: str) -> Format:
    return Format(name, place, "bookmark", unfold_html_bookmarks)


_BROWSER = _html("Browser bookmarks", "browser")
# The first regex that matches the beginning of a text identifies the program.
_TEXTS = (
    (re.compile(XML_PROLOG + r"<hibernate-generic[\s>]", re.DOTALL), CONFLUENCE_XML),
    (re.compile(XML_PROLOG + r"<mediawiki[\s>]", re.DOTALL), MEDIAWIKI),
    (re.compile(XML_PROLOG + r"<en-export[\s>]", re.DOTALL | re.IGNORECASE), EVERNOTE),
    (re.compile(XML_PROLOG + r"<posts\b[^>]*>\s*<post\s[^>]*\bhref=", re.DOTALL), PINBOARD),
    (
        re.compile(r'\s*\[\s*\{(?=.*?"href"\s*:)(?=.*?"description"\s*:).*?"extended"\s*:', re.DOTALL),
        PINBOARD,
    ),
    (
        re.compile(r".{0,500}?<title>Pocket Export</title>", re.DOTALL | re.IGNORECASE),
        _html("Pocket export", "pocket"),
    ),
)
_OPML = re.compile(XML_PROLOG + r"<opml[\s>]", re.DOTALL | re.IGNORECASE)
_NETSCAPE = re.compile(
    r"(?>\s*+<(?:\?[^>]*+|!--.*?--)>)*+\s*+<!DOCTYPE\s+NETSCAPE-Bookmark-file"
    # Without that line, by the attributes or the unclosed tags that only such files have.
    r"|\s*+<(?:[!?]|(?:html|head|meta|title|h1|dl|dt)\b)(?:(?!<(?:pre|code|textarea)\b).)*?"
    r"(?:<DT>\s*<(?:A|H3)\s[^<>]*\b(?:ADD_DATE|PRIVATE|TOREAD)=|<DL>\s*<p>\s*<DT>\s*<(?:A|H3)\b)",
    re.IGNORECASE | re.DOTALL,
)
_OF_SERVICES = (
    (
        re.compile(r"<H1>Shaarli export|<TITLE>[^<]*Shaarli", re.IGNORECASE),
        _html("Shaarli export", "shaarli"),
    ),
    (re.compile(r"<TITLE>Pinboard Bookmarks", re.IGNORECASE), _html("Pinboard export", "pinboard")),
    (re.compile(r'PRIVATE="[01]" TOREAD="[01]" TAGS='), _html("linkding export", "linkding")),
)


def recognise(path: Path) -> Format | None:
    """Detect the export format of a file or folder. Return None for an ordinary one. Blocking."""
    if os.path.isdir(path):  # noqa: PTH112 - Path.is_dir raises for an unreadable folder
        found = unpacked_at(path)
        return None if found is None else READABLE.get(found.layout.program)
    head = read_head(path)
    if head.startswith(ZIP_MARK):
        return _in_zip(path)
    if head.startswith(GZIP_MARK):
        return None if keep_folder_in_tgz(path) is None else _KEEP_TGZ
    if head[257:262] == b"ustar" and re.match(rb"(?:\./)?[0-9a-f]{32}\.md\0|resources/", head[:100]):
        return JOPLIN if _is_joplin(path) else None
    return format_of_text(head_text(head))


def format_of_text(text: str) -> Format | None:
    """Detect from the start of a file's text which program exported it. Return None for an ordinary text."""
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
            if is_encrypted(archive) or (is_document(path) and not any(layouts_in(archive))):
                return None
            wiki = READABLE.get(next((one.program for one in layouts_in(archive)), ""))
            # A zip of notes may have an export among them.
            if (
                wiki
                and wiki.is_wiki
                and not any(re.fullmatch(r"(?i)(?!.*attachments/|.*readme).*\.md", one) for one in names)
            ):
                return wiki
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
            if tables:
                return _table(head_of(archive, tables[0]))
            files = visible_files(archive)
            found = format_of_text(head_of(archive, files[0])) if len(files) == 1 else None
            return found if found and found.is_wiki else None
    except CaptureError:
        with open_regular(path) as file:
            return _DAMAGED if _CUT_ZIP.search(file.read(_SEARCHED_BYTES)) and not is_document(path) else None
    except OSError:
        return None


def layouts_in(archive: ZipFile) -> Iterator[layouts.Layout]:
    """Detect which programs' exports a zip contains, also in subfolders, the outermost first.

    Yield each export's `Layout`: the program's name, and the patterns that its files match.
    """
    files = {one.filename: one for one in visible_files(archive)}
    folders = defaultdict[str, set[str]](set)
    for name in files:
        parts = name.split("/")
        for depth, part in enumerate(parts[: _MOST_WRAPPERS + 1]):
            folders["".join(f"{one}/" for one in parts[:depth])].add(part)
    for top in sorted(folders, key=len):

        def entries_of(name: str, top: str = top) -> Collection[str]:
            return folders.get(f"{top}{name}/" if name else top, ())

        def head(name: str, top: str = top) -> str:
            return head_of(archive, files[top + name]) if top + name in files else ""

        yield from (layout for layout, _ in layouts.exports_among(entries_of, head))


def _table(text: str) -> Format | None:
    layout = table_layout(text)
    return (
        None if layout is None else Format(f"{layout[0]} export", layout[0].lower(), "bookmark", unfold_table)
    )
