"""Reader of Excel files. It streams, since a sheet may have a million rows."""

from __future__ import annotations

import re
import string
from datetime import datetime, timedelta
from functools import lru_cache, reduce
from typing import BinaryIO

from pknd.formats.media.documents.blocks import Element, element
from pknd.formats.media.documents.extraction import Extraction
from pknd.formats.media.documents.number_formats import (
    BUILT_IN,
    DAY_ZERO,
    DAY_ZERO_1904,
    shown_number,
    shown_text,
)
from pknd.formats.media.documents.office import (
    TRUE,
    Blocks,
    has_text,
    is_on,
    opened,
    part_of,
    related,
    text_of,
)
from pknd.formats.media.documents.package import Package, attribute, integer, name_of
from pknd.formats.media.documents.sheets import LAST_COLUMN, Sheet
from pknd.formats.media.facts import Hidden

_ESCAPED = re.compile(r"_x([0-9A-F]{4})_")
_PLACE = re.compile(r"([A-Z]{1,3})(\d{1,7})")
_NO_SIZE = re.compile(r"0(?:\.0\d*)?")


def read_xlsx(file: BinaryIO, found: Extraction) -> None:
    package, main = opened(file, found, "xl/workbook.xml")
    parts, cells = related(package, main, "worksheet"), _Cells(package, main, found)
    listed: dict[str, str | None] = {}
    for one in package.elements(main, "sheet", "workbookPr"):
        if is_hidden := one.get("state", "visible") != "visible":
            found.hidden.add(Hidden.SHEETS)
        if one.get("date1904") in TRUE:
            cells.day_zero = DAY_ZERO_1904
        elif (key := attribute(one, "id")) in parts:
            listed[parts[key]] = None if is_hidden else one.get("name", "")
    for part, name in (listed or dict.fromkeys(package.numbered("xl/worksheets/sheet"), "")).items():
        if name is None:
            continue
        sheet = Sheet(name, found)
        try:
            _fill(sheet, package, part, cells, found)
        finally:
            sheet.show()
        for comments in related(package, part, "comments").values():
            for comment in package.elements(comments, "comment"):
                row, column = _place(comment.get("ref", "")) or (0, 0)
                if not sheet.hides(row, column):
                    found.show(element("p", text=f"{comment.get('ref', '')}: {text_of(comment)}"))
        for other in related(package, part, "drawing").values():
            drawing = package.tree(other, found)
            for anchor in drawing.findall("{*}twoCellAnchor"):
                # A shape shrinks with the rows and columns below it.
                if has_text(anchor) and all(sheet.hides(*_corner(anchor, end)) for end in ("from", "to")):
                    anchor.clear()
            found.show(Blocks(package, other, found).of(drawing))


def _corner(anchor: Element, end: str) -> tuple[int, int]:
    row, column = (integer(anchor.findtext(f"{{*}}{end}/{{*}}{one}"), 0) + 1 for one in ("row", "col"))
    return row, column


def _fill(sheet: Sheet, package: Package, part: str, cells: _Cells, found: Extraction) -> None:
    row, cells.shows_zeros = 0, True
    for one in package.elements(part, "sheetView", "col", "row", "mergeCell"):
        name = name_of(one)
        is_hidden = one.get("hidden") in TRUE or _NO_SIZE.fullmatch(one.get("ht", one.get("width", "")))
        if name == "sheetView":
            cells.shows_zeros = one.get("showZeros", "1") in TRUE
        elif name == "row":
            found.check_time()
            row, column = integer(one.get("r"), row + 1), 0
            if is_hidden:
                sheet.hidden_rows.add(row)
            elif not any(map(len, one)) or sheet.passes_over():
                continue
            for cell in one:
                column = _column(cell.get("r", "").rstrip(string.digits)[:3]) or column + 1
                if len(cell):
                    sheet.put(row, column, cells.shown(cell))
        elif name == "mergeCell":
            first, _, last = one.get("ref", "").partition(":")
            if (begin := _place(first)) and (end := _place(last)):
                sheet.merged[begin] = end
        elif is_hidden:
            last = min(integer(one.get("max")), LAST_COLUMN)
            sheet.hidden_columns.update(range(integer(one.get("min")), last + 1))


def _place(name: str) -> tuple[int, int] | None:
    """Find the row and column of a name such as B3."""
    if (place := _PLACE.fullmatch(name)) is None:
        return None
    return int(place[2]), _column(place[1])


@lru_cache(maxsize=1024)
def _column(letters: str) -> int:
    return reduce(lambda number, letter: number * 26 + ord(letter) - 64, letters, 0)


class _Cells:
    """The texts and formats that the cells of a workbook share."""

    def __init__(self, package: Package, main: str, found: Extraction) -> None:
        self.day_zero = DAY_ZERO
        self.shows_zeros = True
        self._found = found
        part = part_of(package, main, "sharedStrings", "xl/sharedStrings.xml")
        self._strings = [_rich(one) for one in package.elements(part, "si")] if part in package else []
        self._styles: dict[str, tuple[str, bool]] = {}
        if (part := part_of(package, main, "styles", "xl/styles.xml")) in package:
            styles = package.tree(part, found)
            codes = BUILT_IN | {
                integer(one.get("numFmtId")): one.get("formatCode", "")
                for one in styles.iterfind("{*}numFmts/*")
            }
            struck = {at for at, one in enumerate(styles.iterfind("{*}fonts/*")) if _is_struck(one)}
            self._styles = {
                str(at): (
                    codes.get(integer(one.get("numFmtId"), 0), ""),
                    integer(one.get("fontId"), 0) in struck,
                )
                for at, one in enumerate(styles.iterfind("{*}cellXfs/*"))
            }

    def shown(self, cell: Element) -> str:
        code, is_struck = self._styles.get(cell.get("s", "0"), ("", False))
        kind, value = cell.get("t", "n"), next((one.text or "" for one in cell if name_of(one) == "v"), "")
        if kind == "inlineStr":
            value = "".join(map(_rich, cell.iterfind("{*}is")))
        elif kind == "s" and value:
            value = self._strings[int(value)]
        if not value:
            # Some programs save formulas without their results.
            formula = cell.findtext("{*}f") if kind == "n" else None
            return shown_text(f"={formula}", code) if formula else ""
        if kind == "n" and value == "0" and not self.shows_zeros and code.count(";") < 2:
            return ""
        if not (text := self._formatted(value, kind, code)).strip() and value.strip(" 0"):
            self._found.hidden.add(Hidden.CELLS)
        return f"~~{text}~~" if is_struck and text.strip() and "~~" not in text else text

    def _formatted(self, value: str, kind: str, code: str) -> str:
        try:
            if kind == "n":
                return shown_number(float(value), code, self.day_zero)
            if kind == "d":
                days = (datetime.fromisoformat(value).replace(tzinfo=None) - DAY_ZERO) / timedelta(days=1)
                return shown_number(days, code or BUILT_IN[14])
        except ValueError:
            return value
        if kind == "b":
            value = "TRUE" if value in TRUE else "FALSE"
        return shown_text(_ESCAPED.sub(lambda match: chr(int(match[1], 16)), value), code)


def _rich(text: Element) -> str:
    if text.find("{*}r/{*}rPr/{*}strike") is None:
        return text_of(text)
    runs = ((text_of(one), _is_struck(one.find("{*}rPr"))) for one in text.iterfind("{*}r"))
    return "".join(f"~~{part}~~" if is_struck else part for part, is_struck in runs).replace("~~~~", "")


def _is_struck(font: Element | None) -> bool:
    return font is not None and is_on(font.find("{*}strike"))
