"""Reader of OpenDocument texts, presentations and spreadsheets, as LibreOffice writes them."""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Iterator
from typing import BinaryIO

from pkn_protocol.file_formats import suffix_of
from pknd.formats.media.documents.blocks import (
    BULLET,
    COVERED,
    MAX_SPAN,
    READING,
    Element,
    cell,
    element,
    entry_mark,
    paragraphs,
    write,
)
from pknd.formats.media.documents.covers import covered_in_open_document
from pknd.formats.media.documents.extraction import Extraction, Unreadable
from pknd.formats.media.documents.numbering import Count
from pknd.formats.media.documents.open_styles import OUTLINE, OpenStyles, is_struck
from pknd.formats.media.documents.package import Package, attribute, integer, is_within, name_of, resolved
from pknd.formats.media.documents.pictures import INCHES, amount, picture_name
from pknd.formats.media.documents.sheets import LAST_COLUMN, Sheet
from pknd.formats.media.facts import PICTURE_TYPES, Hidden
from pknd.formats.missing_text import Problem

_MANIFEST, _CONTENT = "META-INF/manifest.xml", "content.xml"
_CHARACTERS = {"s": " ", "tab": "\t", "line-break": "\n"}
_NO_TEXT = frozenset(
    {
        "number",
        "title",
        "desc",
        "forms",
        "binary-data",
        "script",
        "creator",
        "date",
        "index-source",
    }
)
_UNSEEN = ("tracked-changes", "covered-table-cell", "hidden-text")
_CLIP = re.compile(r"rect\(\s*([^\s,]+)[\s,]+([^\s,]+)[\s,]+([^\s,]+)[\s,]+([^\s,)]+)")
_VALUES = ("value", "date-value", "time-value", "boolean-value", "string-value")
_FLOATING = frozenset({"frame", "custom-shape", "rect", "g", "annotation"})
"""Elements within a paragraph that have paragraphs of their own."""


def read_open_document(file: BinaryIO, found: Extraction) -> None:
    package = Package(file)
    if _MANIFEST in package and list(package.elements(_MANIFEST, "encryption-data")):
        raise Unreadable(Problem.ENCRYPTED)
    package.describe("meta.xml", found, "creation-date", "date")
    kind = next(package.chunks("mimetype"), b"") if "mimetype" in package else b""
    styles = OpenStyles()
    common = package.tree("styles.xml", found) if "styles.xml" in package else element("none")
    styles.add(common)
    blocks = _Blocks(styles, found)
    if kind.endswith(b".spreadsheet"):
        _read_sheets(package, styles, blocks, found)
        return
    # The headers of slides are mostly those of the template.
    margins = [blocks.of(one) for one in common.iter("{*}master-page")] if kind.endswith(b".text") else []
    content = package.tree(_CONTENT, found)
    styles.add(content)
    if not kind.endswith(b".presentation"):
        found.covered = covered_in_open_document(content, styles.of)
    blocks.is_at_top = True
    found.show(blocks.of(body := next(content.iter("{*}body"), content)), blocks.pages)
    if found.layout is not None:
        found.expected = " ".join(blocks.all_text(body))
    texts = [text for one in margins for text in paragraphs(one) if any(map(str.isalpha, text))]
    if blocks.notes or texts:
        for one in (element("hr"), *blocks.notes, *(element("p", text=one) for one in dict.fromkeys(texts))):
            found.show(one)


class _Blocks:
    """Converter of paragraphs, lists, tables and pictures. Footnotes gather in `notes`."""

    def __init__(self, styles: OpenStyles, found: Extraction) -> None:
        self.notes: list[Element] = []
        self.pages: list[int] = []
        self.is_at_top = False
        self._styles = styles
        self._found = found
        self._counts: dict[str, Count] = defaultdict(Count)
        """By the id of a list, and by the style of the last one."""
        self._label = ""

    def of(self, source: Element) -> Element:
        root = element("div")
        for one in source:
            self._add(one, root)
        return root

    def all_text(self, source: Element, *, is_text: bool = False) -> Iterator[str]:
        """Yield the text of all visible paragraphs, whatever elements they stand in."""
        if (name := name_of(source)) in _NO_TEXT or name in _UNSEEN or self._is_hidden(source):
            return
        if is_text := name in ("p", "h") or (is_text and name not in _FLOATING):
            yield from source.xpath("text()")
        for one in source:
            yield from self.all_text(one, is_text=is_text)

    def cell_text(self, source: Element, usual_style: str) -> str:
        """Read a cell of a sheet as its program shows it."""
        style = self._styles.of(source, usual_style)
        text = "\n".join(filter(None, paragraphs(self.of(source))))
        stored = "" if text else next(filter(None, (attribute(source, one) for one in _VALUES)), "")
        if not len(source) and "data-style-name" not in style:
            # Some programs write only the value.
            text = stored
        if style.get("cell-protect") == "hidden-and-protected" and any(
            attribute(one, "protected") == "true" for one in source.iterancestors("{*}table")
        ):
            text, stored = "", text or stored
        if not text and stored.strip("0"):
            self._found.hidden.add(Hidden.CELLS)
        return f"~~{text}~~" if text and is_struck(style) and "~~" not in text else text

    def _is_hidden(self, source: Element) -> bool:
        fields = source.iter("{*}hidden-paragraph") if name_of(source) in ("p", "h") else ()
        if not self._styles.hides(source) and all(attribute(one, "is-hidden") != "true" for one in fields):
            return False
        if name_of(source) == "page":
            self._found.hidden.add(Hidden.SLIDES)
        elif "".join(source.itertext()).strip():
            self._found.hidden.add(Hidden.TEXT)
        return True

    def _add(self, source: Element, into: Element) -> None:
        name = name_of(source)
        if name == "page":
            self.pages.append(len(into))
        if name in _NO_TEXT or self._is_hidden(source):
            return
        match name:
            case "tracked-changes":
                parts = source.iterfind(".//{*}deletion/*")
                if any("".join(one.itertext()) for one in parts if name_of(one) != "change-info"):
                    self._found.hidden.add(Hidden.DELETIONS)
                return
            case "p" | "h":
                self._add_paragraph(source, into)
                return
            case "numbered-paragraph":
                self._label = entry_mark(0, source.findtext("{*}number") or "")
            case "list":
                self._add_list(source, into, 0, "", None)
                return
            case "table-cell" | "covered-table-cell":
                for _ in range(min(integer(attribute(source, "number-columns-repeated")), MAX_SPAN)):
                    if name == "table-cell":
                        tag = "th" if is_within(source, "{*}table-header-rows") else "td"
                        cell(into, *_spans(source), tag).extend(self.of(source))
                    else:
                        element(COVERED, into)
                if name != "table-cell" and "".join(source.itertext()).strip():
                    self._found.hidden.add(Hidden.CELLS)
                return
            case "frame" if source.find("{*}table") is None:
                self._add_picture(source, into)
            case "page" if len(into):
                element("hr", into)
            case "notes" if not "".join(source.itertext()).strip():
                return
            case "table" | "table-row" | "notes":
                into = element({"table": "table", "table-row": "tr", "notes": "blockquote"}[name], into)
        for one in source:
            self._add(one, into)

    def _add_picture(self, frame: Element, into: Element) -> None:
        """Add the picture, chart or formula of a frame. It may have copies in several formats."""
        clip = _CLIP.match(self._styles.of(frame).get("clip", ""))
        edges = [amount(clip[at]) if clip else 0 for at in (4, 1, 2, 3)]
        hrefs = [
            attribute(one, "href") for one in frame.iterchildren("{*}image", "{*}object", "{*}object-ole")
        ]
        if names := [picture_name(resolved("", href), edges, self._found, INCHES) for href in hrefs]:
            best = next((name for name in names if suffix_of(name) in PICTURE_TYPES), "")
            element("img", element("p", into), src=best, alt=frame.findtext("{*}title") or "")

    def _add_list(self, source: Element, into: Element, depth: int, style: str, count: Count | None) -> None:
        style = attribute(source, "style-name") or style
        if not style and (first := source.find("*/{*}p")) is not None:
            style = self._styles.of(first).get("list-style-name", "")
        if count is None:
            goes_on = style if attribute(source, "continue-numbering") == "true" else ""
            earlier = attribute(source, "continue-list") or goes_on
            count = self._counts[style] = self._counts[earlier] if earlier else Count()
            self._counts[attribute(source, "id") or style] = count
        levels = self._styles.lists.get(style)
        for entry in source:
            for at, one in enumerate(entry):
                if name_of(one) == "list":
                    self._add_list(one, into, depth + 1, style, count)
                    continue
                is_first = at == 0 or (at == 1 and name_of(entry[0]) in ("soft-page-break", "number"))
                if is_first and name_of(entry) == "list-item" and name_of(one) in ("p", "h"):
                    if self._is_hidden(one):
                        continue
                    start = attribute(entry, "start-value")
                    label = count.next(levels, depth, integer(start) if start else None) if levels else BULLET
                    self._label = entry_mark(depth, label)
                self._add(one, into)

    def _add_paragraph(self, source: Element, into: Element) -> None:
        style, label, self._label = self._styles.of(source), self._label, ""
        is_title = "title" in style or attribute(source, "style-name") == "Title"
        is_slide_title = any(attribute(one, "class") == "title" for one in source.iterancestors("{*}frame"))
        level = 1 if is_title else 2 if is_slide_title else 0
        if name_of(source) == "h":
            level = integer(attribute(source, "outline-level"))
            if (
                not label
                and attribute(source, "is-list-header") != "true"
                and style.get("list-style-name") != ""
            ):
                label = self._counts[OUTLINE].next(self._styles.lists.get(OUTLINE, {}), level - 1)
                label = label and f"{label} "
        paragraph, floating = element(f"h{min(level, 6)}" if level else "p", into), element("div")
        self._write(source, element("s", paragraph) if is_struck(style) else paragraph, floating)
        if text := "".join(paragraph.itertext()).strip():
            if self.is_at_top and (is_title or is_slide_title):
                self._found.offer_title(text)
            self.is_at_top = False
            paragraph.text = label + (paragraph.text or "")
        into.extend(floating)

    def _write(self, source: Element, into: Element, floating: Element) -> None:
        write(into, (source.text or "").replace("\n", " "))
        for one in source:
            name = name_of(one)
            if name in _CHARACTERS:
                write(into, _CHARACTERS[name])
            elif name == "hidden-text" and attribute(one, "is-hidden") != "false":
                self._found.hidden.add(Hidden.TEXT)
            elif name in _FLOATING:
                self._add(one, floating)
            elif name == "ruby-text":
                element(READING, into, f"({one.text})" if one.text else "")
            elif name == "note":
                mark = f"[{one.findtext('{*}note-citation') or '*'}]"
                element("sup", into, mark)
                self.notes.append(note := self.of(one))
                for first in note.iterfind("p[1]"):
                    first.text = f"{mark} {first.text or ''}"
            elif name in ("bookmark", "bookmark-start"):
                element("a", into, id=attribute(one, "name"))
            elif name not in _NO_TEXT - {"title", "date", "creator"} and not self._is_hidden(one):
                self._write(one, self._marked(one, into), floating)
            write(into, (one.tail or "").replace("\n", " "))

    def _marked(self, source: Element, into: Element) -> Element:
        style = self._styles.of(source)
        if name_of(source) == "a":
            into = element("a", into, href=attribute(source, "href").removeprefix("../"))
        marks = {
            "s": is_struck(style),
            "strong": style.get("font-weight") == "bold",
            "em": style.get("font-style") == "italic",
            "sup": style.get("text-position", "").startswith("super"),
            "sub": style.get("text-position", "").startswith("sub"),
        }
        for tag in (tag for tag, applies in marks.items() if applies):
            into = element(tag, into)
        return into


def _spans(source: Element) -> tuple[int, int]:
    return integer(attribute(source, "number-columns-spanned")), integer(
        attribute(source, "number-rows-spanned")
    )


def _read_sheets(package: Package, styles: OpenStyles, blocks: _Blocks, found: Extraction) -> None:
    """Stream the sheets. Each cell holds its text as the program showed it."""
    sheet: Sheet | None = None
    row = 0
    usual: list[str] = []  # The style of each column's cells.
    remarks: list[Element] = []
    names = ("automatic-styles", "tracked-changes", "table-column", "table-row", "table")
    try:
        for one in package.elements(_CONTENT, *names):
            name = name_of(one)
            table = one if name == "table" else next(one.iterancestors("{*}table"), None)
            if name == "automatic-styles":
                styles.add(one)
            elif table is None:
                found.hidden.update([Hidden.DELETIONS] if one.find(".//{*}p") is not None else [])
            elif styles.hides(table):
                found.hidden.add(Hidden.SHEETS)
            elif is_within(table, "{*}table", "{*}dde-link"):
                continue
            elif name == "table":
                ended, sheet = sheet, None
                if ended is not None:
                    ended.show()
                for remark in (*remarks, *map(blocks.of, one.iterfind("{*}shapes"))):
                    found.show(remark)
                row, usual, remarks = 0, [], []
            else:
                sheet = sheet or Sheet(attribute(table, "name"), found)
                is_hidden = attribute(one, "visibility") in ("collapse", "filter") or any(
                    map(styles.hides, one.iterancestors("{*}table-row-group", "{*}table-column-group"))
                )
                if name == "table-column":
                    end = min(len(usual) + integer(attribute(one, "number-columns-repeated")), LAST_COLUMN)
                    sheet.hidden_columns.update(range(len(usual), end) if is_hidden else ())
                    usual += [attribute(one, "default-cell-style-name")] * (end - len(usual))
                    continue
                found.check_time()
                rows = range(row, row := row + integer(attribute(one, "number-rows-repeated")))
                if is_hidden:
                    sheet.hidden_rows.add(rows.start)
                elif any(map(len, one)) and sheet.passes_over(len(rows)):
                    continue
                remarks += _put_row(sheet, one, rows[:1] if is_hidden else rows, usual, blocks)
    finally:
        if sheet is not None:
            sheet.show()


def _put_row(sheet: Sheet, source: Element, rows: range, usual: list[str], blocks: _Blocks) -> list[Element]:
    """Note the cells of a row, which may repeat. Return the comments and drawings at its visible cells."""
    column, remarks = 0, []
    for one in source:
        columns = range(column, column := column + integer(attribute(one, "number-columns-repeated")))
        if (spans := _spans(one)) != (1, 1):
            sheet.merged[rows.start, columns.start] = (
                rows.start + spans[1] - 1,
                columns.start + spans[0] - 1,
            )
        if not len(one) and not attribute(one, "value-type"):
            continue
        floating = element("div")
        floating.extend([part for part in one if name_of(part) in _FLOATING])
        if len(floating) and not sheet.hides(rows.start, columns.start):
            remarks.append(blocks.of(floating))
        style = attribute(source, "default-cell-style-name") or "".join(
            usual[columns.start : columns.start + 1]
        )
        if text := blocks.cell_text(one, style):
            for row in rows:
                for at in columns[:LAST_COLUMN]:
                    sheet.put(row, at, text)
    return remarks
