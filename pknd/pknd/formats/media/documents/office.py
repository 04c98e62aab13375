"""Readers of Word, PowerPoint and Excel files (Office Open XML, ECMA-376)."""

from __future__ import annotations

import posixpath
import re
from collections.abc import Container, Sequence
from datetime import datetime, timedelta
from functools import partial
from typing import BinaryIO

from pknd.formats.media.documents.extraction import Extraction
from pknd.formats.media.documents.package import (
    BETWEEN_CELLS,
    Element,
    Package,
    attribute,
    is_within,
    name_of,
    resolved,
)

_CHARACTERS = {"tab": "\t", "ptab": "\t", "br": "\n", "cr": "\n", "noBreakHyphen": "-"}
_TEXTS = tuple(f"{{*}}{name}" for name in ("t", *_CHARACTERS))
_BESIDE = (
    "footnotes",
    "endnotes",
    "comments",
    "header",
    "footer",
    "notesSlide",
    "diagramData",
    "chart",
    "drawing",
)
"""Parts with more text of a document, slide or sheet."""
_DATE_FORMATS = frozenset({"14", "15", "16", "17", "22"})
_LITERALS = re.compile(r'"[^"]*"|\[[^\]]*\]|\\.')
_ESCAPED = re.compile(r"_x([0-9A-F]{4})_")


def read_docx(file: BinaryIO, found: Extraction) -> None:
    package, main = _opened(file, found, "word/document.xml")
    package.add_paragraphs(main, found, partial(_paragraph, found))
    _add_beside(package, main, found)


def read_pptx(file: BinaryIO, found: Extraction) -> None:
    package, main = _opened(file, found, "ppt/presentation.xml")
    slides = _related(package, main, "slide")
    order = [attribute(one, "id") for one in package.elements(main, "sldId")] if slides else []
    parts = [slides[key] for key in order if key in slides] or package.numbered("ppt/slides/slide")
    for shape in package.elements(parts[0] if parts else main, "sp"):
        if any(one.get("type") in ("title", "ctrTitle") for one in shape.iter("{*}ph")):
            found.offer_title(" ".join(map(_text, shape.iter("{*}p"))))
    for part in parts:
        package.add_paragraphs(part, found, _text)
        _add_beside(package, part, found)


def read_xlsx(file: BinaryIO, found: Extraction) -> None:
    package, main = _opened(file, found, "xl/workbook.xml")
    shared = _part(package, main, "sharedStrings", "xl/sharedStrings.xml")
    strings = [_text(one) for one in package.elements(shared, "si")] if shared in package else []
    dates = _date_styles(package, _part(package, main, "styles", "xl/styles.xml"))
    related, names, day_zero = _related(package, main, "worksheet"), {}, datetime(1899, 12, 30)
    for one in package.elements(main, "sheet", "workbookPr"):
        if one.get("date1904") in ("1", "true"):
            day_zero = datetime(1904, 1, 1)
        elif (key := attribute(one, "id")) in related:
            names[related[key]] = one.get("name", "")
    for part in names or package.numbered("xl/worksheets/sheet"):
        found.add(names.get(part, ""))
        for row in package.elements(part, "row"):
            cells = (_cell(one, strings, dates, day_zero) for one in row)
            line = BETWEEN_CELLS.join(filter(str.strip, cells))
            found.add(_ESCAPED.sub(lambda match: chr(int(match[1], 16)), line))
        _add_beside(package, part, found)


def _opened(file: BinaryIO, found: Extraction, usual: str) -> tuple[Package, str]:
    """Open a package, take its title and date, and name its main part."""
    package = Package(file)
    package.describe(_part(package, "", "core-properties", "docProps/core.xml"), found, "created", "modified")
    return package, _part(package, "", "officeDocument", usual)


def _part(package: Package, source: str, kind: str, usual: str) -> str:
    return next(iter(_related(package, source, kind).values()), usual)


def _related(package: Package, source: str, *kinds: str) -> dict[str, str]:
    """List the parts of some kinds that a part refers to, by id."""
    folder, name = posixpath.split(source)
    listing = posixpath.join(folder, "_rels", name + ".rels")
    return {
        one.get("Id"): part
        for one in (package.elements(listing, "Relationship") if listing in package else ())
        if one.get("Type", "").rpartition("/")[2] in kinds
        and (part := resolved(source, one.get("Target", ""))) in package
    }


def _add_beside(package: Package, source: str, found: Extraction) -> None:
    for part in sorted(set(_related(package, source, *_BESIDE).values())):
        package.add_paragraphs(part, found, _text)
        # Comments on cells and slides have no paragraphs.
        for comment in package.elements(part, "text"):
            found.add(_text(comment) or comment.text or "")


def _paragraph(found: Extraction, paragraph: Element) -> str:
    """Read a paragraph of Word. A heading at the very top may be the title."""
    text = _text(paragraph)
    style = None if found.lines else paragraph.find("{*}pPr/{*}pStyle")
    if style is not None and attribute(style, "val") in ("Title", "Titel", "Titre"):
        found.offer_title(text)
    return text


def _text(element: Element) -> str:
    """Join the runs of a text, without moved text and reading aids. One word may span several runs."""
    return "".join(
        _CHARACTERS.get(name_of(one), one.text or "")
        for one in element.iter(*_TEXTS)
        if not is_within(one, "{*}moveFrom", "{*}rPh", "{*}rt", "{*}pPr")
    )


def _date_styles(package: Package, part: str) -> set[str]:
    """Find the numbers of the cell styles that show a number as a date."""
    formats, styles = set(_DATE_FORMATS), set()
    for one in package.elements(part, "numFmt", "cellXfs") if part in package else ():
        if name_of(one) == "cellXfs":
            styles = {str(number) for number, style in enumerate(one) if style.get("numFmtId") in formats}
        elif re.search("(?i)yy|dd", _LITERALS.sub("", one.get("formatCode", ""))):
            formats.add(one.get("numFmtId"))
    return styles


def _cell(cell: Element, strings: Sequence[str], dates: Container[str], day_zero: datetime) -> str:
    kind = cell.get("t", "n")
    if kind == "inlineStr":
        return _text(cell)
    value: str = next((one.text or "" for one in cell.iter("{*}v")), "")
    if value and kind == "s":
        return strings[int(value)]
    if not value or kind != "n":
        return value
    try:
        if cell.get("s") in dates:
            moment = day_zero + timedelta(minutes=round(float(value) * 24 * 60))
            return moment.isoformat(" ", "minutes").removesuffix(" 00:00")
        # Excel shows 15 digits and stores 17.
        return f"{float(value):.15g}" if "." in value else value
    except (ValueError, OverflowError):
        return value
