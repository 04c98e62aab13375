"""Detection of the export that a file or folder is, by the signs in `programs.py`."""

from __future__ import annotations

import re
from collections.abc import Generator
from itertools import accumulate
from pathlib import Path
from zipfile import ZipFile

from pknd.formats.capture.exports.conversion import ConversionOutput
from pknd.formats.capture.exports.layouts import unpacked_at, zip_tree
from pknd.formats.capture.exports.programs import CONFLUENCE_HTML, NOTES, XML_PROLOG, signs_of
from pknd.formats.capture.exports.signs import Archive, Cut, Format, Program, Text, ZipEntryPattern
from pknd.formats.capture.exports.unpacked import read_head
from pknd.formats.capture.exports.vault import is_notes
from pknd.formats.capture.exports.zips import (
    HEAD_BYTES,
    ZIP_MARK,
    head_of,
    head_text,
    is_document,
    is_encrypted,
    is_visible,
    open_zip,
    visible_files,
)
from pknd.formats.capture.files.regular_files import open_regular
from pknd.formats.capture.parsed_content import CaptureError

_TEXT_BYTES = 16 * 1024 * 1024
_SEARCHED_BYTES = 1024 * 1024
_CUT_NAMES = "|".join(sign.name for _, sign in signs_of(Cut))
_CUT_ZIP = re.compile(rf"PK\x03\x04.{{26}}[^\0-\x1f]{{0,300}}?(?:{_CUT_NAMES}|\.md)".encode(), re.DOTALL)
"""Regex that finds a file name typical of an export in the raw bytes of a truncated zip."""
_OPML = re.compile(XML_PROLOG + r"<opml[\s>]", re.DOTALL | re.IGNORECASE)
_NOTE = re.compile(r"(?!.*readme).*\.md", re.IGNORECASE)
_TEXTS, _ARCHIVES = signs_of(Text), signs_of(Archive)


def _refuse(path: Path, out: ConversionOutput) -> Generator[int, None, None]:
    with open_zip(path, out.name):  # It says what is wrong.
        raise CaptureError("damaged", f"{out.name} is damaged", "export it again")


_DAMAGED = Format("Damaged export", "damaged", "note", _refuse)


def recognise(path: Path) -> Format | None:
    """Detect the export format of a file or folder. Return None for an ordinary one. Blocking.

    Raises:
        OSError: a failed read leaves it open.
    """
    if path.is_dir():
        found = unpacked_at(path)
        return None if found is None else found.layout.format
    head = read_head(path)
    if head.startswith(ZIP_MARK):
        return _in_zip(path)
    for _, sign in _ARCHIVES:
        if re.match(sign.start, head, re.DOTALL):
            return sign.format if sign.test(path) else None
    return recognise_text(head_text(head))[1]


def recognise_text(text: str) -> tuple[Program | None, Format | None]:
    """Detect from the start of a file's text which program exported it, and the format if pkn reads it."""
    found = ((program, sign.format) for program, sign in _TEXTS if re.match(sign.start, text, re.DOTALL))
    return next(found, (None, None))


def is_feed_list(path: Path) -> bool:
    """Tell whether a file is an OPML list of feeds. Blocking. Raises OSError if it is unreadable."""
    with open_regular(path) as file:
        head = file.read(HEAD_BYTES)
        is_outline = _OPML.match(head_text(head)) is not None
        return is_outline and b"xmlurl" in (head + file.read(_TEXT_BYTES)).replace(b"\0", b"").lower()


def _in_zip(path: Path) -> Format | None:
    # An ordinary archive may be as odd as it likes: entries are checked when they are written out.
    try:
        with open_zip(path, path.name, checked=False) as archive:
            if is_encrypted(archive) or (is_document(path) and not any(zip_tree(archive).exports_below())):
                return None
            return _by_files(archive) or _by_text(archive)
    except CaptureError:
        with open_regular(path) as file:
            return _DAMAGED if _CUT_ZIP.search(file.read(_SEARCHED_BYTES)) and not is_document(path) else None


def _by_files(archive: ZipFile) -> Format | None:
    tree = zip_tree(archive)
    if (whole := tree.export_at("")) and whole.layout.format:
        return whole.layout.format
    exports = [one for one in tree.exports_below() if not one.layout.pages]
    taken = {f"{one.folder}{name}/" for one in exports for name in one.members | one.others}
    names = archive.namelist()
    others = [
        name for name in names if taken.isdisjoint(accumulate(f"{part}/" for part in name.split("/", 8)))
    ]
    notes = [name for name in others if is_visible(name) and _NOTE.fullmatch(name)]
    readable = next((one for one in exports if one.layout.format), None)
    known = readable.layout.format if readable else None
    if readable and known and known.is_wiki:
        # Confluence zips a space in one folder, and a note may have been put beside it.
        is_added = readable.folder.count("/") == len(notes) == 1 and "/" not in notes[0]
        if (is_added and known is CONFLUENCE_HTML) or not notes:
            return known
    for _, sign in signs_of(ZipEntryPattern):
        if any(map(re.compile(sign.name).search, others)):
            return sign.format
    if known and not known.is_wiki:
        return known
    # Exports among the notes stay private, as they do in a folder.
    return NOTES if is_notes(others) else None


def _by_text(archive: ZipFile) -> Format | None:
    files = visible_files(archive)
    if tables := [one for one in files if one.filename.lower().endswith(".csv")]:
        return recognise_text(head_of(archive, tables[0]))[1]
    found = recognise_text(head_of(archive, files[0]))[1] if len(files) == 1 else None
    return found if found and found.is_wiki else None
