"""The blocks of a document as HTML elements, from which both its text and its layout are made."""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import Any, TypeAlias

from lxml import etree

from pknd.formats.capture.syntax.html_markdown import CONTROLS

Element: TypeAlias = Any
BETWEEN_CELLS = " | "
BULLET = "•"
COVERED = "covered"
"""Tag for the place of a cell that a merged one covers. The text has it as an empty cell."""
READING = "reading"
"""Tag for the pronunciation above a word (ruby). The text lacks it, so that the word stays whole."""
MAX_SPAN = 1000
"""Browsers accept no larger `colspan`."""
_ENTRY = re.compile("\ufdd0(\\d)([^\ufdd0\ufdd1]*)\ufdd1")
"""Level and label of a list's entry, between two code points that no text may have."""
_NUMBER = re.compile(r"(0|[1-9]\d{0,5})\.")
_LINES = frozenset({"p", "h1", "h2", "h3", "h4", "h5", "h6"})


def element(tag: str, into: Element | None = None, text: str = "", **attributes: str) -> Element:
    """Make an element, at the end of another one."""
    clean = {name: CONTROLS.sub("", value) for name, value in attributes.items()}
    made = etree.Element(tag, clean) if into is None else etree.SubElement(into, tag, clean)
    write(made, text)
    return made


def write(into: Element, text: str) -> None:
    """Append text to an element, with `br` for its line ends."""
    for number, line in enumerate(CONTROLS.sub("", text).split("\n")):
        if number:
            etree.SubElement(into, "br")
        if (last := next(into.iterchildren(reversed=True), None)) is not None:
            last.tail = (last.tail or "") + line
        else:
            into.text = (into.text or "") + line


def cell(row: Element, columns: int = 1, rows: int = 1, tag: str = "td") -> Element:
    """Add a cell that may span others."""
    spans = {"colspan": columns, "rowspan": rows}
    return element(tag, row, **{name: str(min(span, MAX_SPAN)) for name, span in spans.items() if span > 1})


def entry_mark(level: int, label: str) -> str:
    """Make the beginning of a paragraph that is an entry of a list."""
    return f"\ufdd0{min(max(level, 0), 9)}{label}\ufdd1"


def paragraphs(block: Element) -> Iterator[str]:
    """Yield the text of each paragraph. A row of a table counts as one."""
    if block.tag in _LINES:
        yield _labelled(_line(block)).replace("~~~~", "")
    elif block.tag == "tr":
        yield row_text([" ".join(" ".join(paragraphs(one)).split()) for one in block])
    else:
        yield block.text or ""
        for one in block:
            yield from paragraphs(one)


def row_text(cells: list[str]) -> str:
    """Join cells so that each stays in its column."""
    while cells and not cells[-1]:
        cells.pop()
    return BETWEEN_CELLS.join(one.replace("|", "\\|") for one in cells)


def _line(inline: Element) -> str:
    text = (inline.text or "") + "".join(_line(one) + (one.tail or "") for one in inline)
    if inline.tag == "s" and text.strip():
        return f"~~{text}~~"
    return {"br": "\n", READING: ""}.get(inline.tag, text)


def _labelled(text: str) -> str:
    return _ENTRY.sub(lambda entry: f"{entry[2]} " if entry[2] else "", text) if "\ufdd0" in text else text


def finished(root: Element) -> str:
    """Write blocks as HTML, with their lists."""
    etree.strip_elements(root, COVERED)
    for empty in [one for one in root.iter(*_LINES) if not len(one) and not (one.text or "").strip()]:
        empty.getparent().remove(empty)
    for parent in dict.fromkeys(one.getparent() for one in root.iter("p")):
        _nest_lists(parent)
    # The style sheet spaces the outermost blocks, and a cell needs no paragraph.
    etree.strip_tags(root, "div", READING)
    # A merged cell cannot reach from the head of a table into its body.
    etree.strip_tags(root, "thead", "tbody")
    for only in root.xpath("//td[count(*) = 1]/p | //th[count(*) = 1]/p"):
        only.tag = "span"
    blocks = (etree.tostring(one, method="html", encoding="unicode") for one in root)
    return _labelled("".join(blocks))


def _nest_lists(parent: Element) -> None:
    """Gather entries into lists. A label such as "2.1" or "(a)" stays text, as Markdown has no such."""
    open_lists: list[tuple[int, Element, int | None]] = []
    for one in list(parent):
        if one.tag != "p" or (entry := _ENTRY.match(one.text or "")) is None:
            open_lists.clear()
            continue
        level, label = int(entry[1]), entry[2]
        number = int(label[:-1]) if _NUMBER.fullmatch(label) else None
        is_listed = number is not None or label == BULLET
        into = None
        while open_lists and open_lists[-1][0] >= level:
            depth, last, expected = open_lists.pop()
            if is_listed and (depth, expected) == (level, number):
                into = last
        if not is_listed:
            if open_lists:
                open_lists[-1][1][-1].append(one)
            continue
        if into is None:
            into = element("ul") if number is None else element("ol", start=str(number))
            (open_lists[-1][1][-1].append if open_lists else one.addprevious)(into)
        one.tag, one.text = "li", one.text[entry.end() :]
        into.append(one)
        open_lists.append((level, into, None if number is None else number + 1))
