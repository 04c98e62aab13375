"""Conversion of HTML to Markdown, for feed entries and for notes exported from programs such as Evernote."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Iterator, Sequence
from enum import Enum
from typing import Any

from pkn_protocol.values import value_class
from pknd.formats.capture.syntax.html import visible_text

_MAX_NESTING = 60
"""Limit on nesting. Deeper elements are read as plain text."""
_BLOCKS = frozenset(
    {
        *("en-note", "html", "body", "div", "p", "section", "article", "header", "footer", "main", "aside"),
        *("nav", "figure", "figcaption", "blockquote", "ul", "ol", "li", "dl", "dt", "dd", "pre", "hr"),
        *("table", "thead", "tbody", "tfoot", "tr", "td", "th", "h1", "h2", "h3", "h4", "h5", "h6"),
        *("details", "summary", "center", "form", "fieldset", "address", "caption"),
    }
)
HEADINGS = frozenset({"h1", "h2", "h3", "h4", "h5", "h6"})
UNSEEN = frozenset({"script", "style", "head", "template", "title", "meta", "link", "noscript", "iframe"})
EMPHASIS = {
    **dict.fromkeys(("b", "strong"), "**"),
    **dict.fromkeys(("i", "em", "cite"), "*"),
    **dict.fromkeys(("s", "del", "strike"), "~~"),
}
_ENTITY = re.compile(r"&(?!(?:amp|lt|gt|quot|apos);)(\w{2,32});")
_DOCTYPE = re.compile(r"<!DOCTYPE[^>\[]{0,1000}(?:\[.*?\]\s*)?>", re.DOTALL | re.IGNORECASE)
_SPECIAL = re.compile(
    r"`|\*(?=\S)|<(?=[a-zA-Z/!?])|\[(?=\[|[^\[\]]{0,200}\]\()|(?<!\w)_(?=\w)|(?<=\w)_(?!\w)"
)
_ANY_MARK = re.compile(r"[\\`*_\[\]<]|~(?=~)|&(?=#?\w+;)")
_BEGINS_BLOCK = re.compile(r"^(?:(?=>|(?:#{1,6}|[-=]+|\+)(?:\s|$))|\d{1,9}(?=[.)](?:\s|$)))", re.MULTILINE)
_MAX_TRACKED_COLUMNS = 64
"""Limit on the table columns in which merged cells are tracked."""
CONTROLS = re.compile("[\x00-\x08\x0b\x0c\x0e-\x1f\ud800-\udfff\ufffe\uffff]")
"""Characters that lxml reads, but refuses to put into an element."""
_SIGNS = "`*<[_"
_SPACES = re.compile(r"[ \t\r\n\f\u00a0]+")
_RULE = re.compile(r"[-=_*]{2,}")
_CHECKED, _UNCHECKED = "[x] ", "[ ] "
_BREAK = "  \n"

Element = Any
"""An lxml element. lxml has no type annotations."""
Replace = Callable[[Element], str | None]
"""Hook that converts an application-specific element to Markdown, or returns None for an ordinary element."""


class Sort(Enum):
    LINE = 1
    PARAGRAPH = 2
    ITEM = 3


@value_class
class Block:
    text: str
    sort: Sort = Sort.PARAGRAPH


def markdown_of_xhtml(source: str, replace: Replace = lambda _: None) -> str:
    """Convert XHTML to Markdown. `replace` may return custom Markdown for an element, or else None."""
    from html.entities import html5

    from lxml import etree

    plain = _ENTITY.sub(lambda name: html5.get(name[1] + ";", name[0].replace("&", "&amp;")), source)
    parser = etree.XMLParser(
        recover=True, resolve_entities=False, no_network=True, load_dtd=False, huge_tree=True
    )
    root = etree.fromstring(_DOCTYPE.sub("", plain, count=1).encode("utf-8", "replace").strip(), parser)
    if root is None or parser.error_log.filter_from_fatals():
        # The XML parser drops words at an error, such as all behind an unclosed `<br>`.
        return markdown_of_html(_DOCTYPE.sub("", source, count=1).replace("</br>", ""), replace)
    return markdown_of_element(root, replace)


def markdown_of_html(source: str, replace: Replace = lambda _: None) -> str:
    """Convert HTML to Markdown, tolerating errors as browsers do.

    `replace` may return custom Markdown for an element, or None for the default conversion.
    """
    root = parsed_html(source)
    return visible_text(source) if root is None else markdown_of_element(root, replace)


def markdown_of_element(
    element: Element, replace: Replace = lambda _: None, *, is_foreign: bool = False
) -> str:
    """Convert a parsed HTML element to Markdown. `replace` may return custom Markdown for an inner element.

    Text such as "- milk" becomes a Markdown list. Set `is_foreign` for other people's HTML, to escape it.
    """
    return joined(Converter(replace, is_foreign=is_foreign).blocks(element, 0))


def literal(text: str | None) -> str:
    """Escape every character that has a meaning in inline Markdown."""
    return _ANY_MARK.sub(r"\\\g<0>", _SPACES.sub(" ", text or ""))


def parsed_html(source: str) -> Element | None:
    """Parse HTML into an lxml tree. Return None if it is empty or nested too deeply."""
    from lxml import etree

    if not source.strip():
        return None
    parser = etree.HTMLParser(encoding="utf-8", no_network=True, huge_tree=True)
    root = etree.fromstring(source.encode("utf-8", "replace"), parser)
    return None if _is_cut(parser) else root


def _is_cut(parser: Element) -> bool:
    """Tell whether the parser dropped elements that were nested too deeply."""
    return any("depth" in one.message for one in parser.error_log)


class Converter:
    """Converter of a parsed HTML tree, such as a note or a feed entry, to Markdown."""

    def __init__(self, replace: Replace, *, is_foreign: bool) -> None:
        self._is_foreign = is_foreign
        self._text = literal if is_foreign else _text
        self._replace = replace

    def _anchor(self, element: Element) -> str:
        """Return "". Subclasses return markup here that keeps `#id` links to the element working."""
        return ""

    def _finished(self, text: str) -> str:
        return text

    def _is_too_deep(self, level: int) -> bool:
        return level > _MAX_NESTING

    def _entry(self, element: Element, level: int) -> str:
        return joined(self.blocks(element, level, Sort.LINE))

    def _run(self, element: Element, level: int) -> str:
        return _run(self._parts(element, level))

    def blocks(self, element: Element, level: int, sort: Sort = Sort.PARAGRAPH) -> list[Block]:
        """Convert an HTML element's content to Markdown blocks, such as paragraphs, lists and tables.

        `level` is the nesting depth. `sort` says whether loose text becomes paragraphs or single lines.
        """
        if level > _MAX_NESTING:
            return [Block(self._text("".join(element.itertext())), sort)]
        found: list[Block] = []
        run = [self._anchor(element), self._text(element.text)]

        def end_run() -> None:
            if not any(run):
                run.clear()
                return
            text = self._finished(_tidy(_run(run)))
            if self._is_foreign and tag_name(element) not in HEADINGS:
                text = _BEGINS_BLOCK.sub(r"\g<0>\\", text)
            run.clear()
            if text.startswith((_CHECKED, _UNCHECKED)) and tag_name(element) != "li":
                found.append(Block(f"- {text}", Sort.ITEM))
            elif text:
                found.append(Block(text, Sort.PARAGRAPH if _RULE.fullmatch(text) else sort))

        for child in element:
            name = tag_name(child)
            if name and name not in UNSEEN:
                if (text := self._replace(child)) is not None:
                    run.append(text)
                elif "checkbox" in (child.get("class") or "").split():
                    run.append(_CHECKED if "checkbox-on" in child.get("class") else _UNCHECKED)
                elif name in _BLOCKS:
                    end_run()
                    found += self._block(child, name, level + 1)
                elif any(tag_name(one) in _BLOCKS for one in child.iter()):
                    end_run()
                    found += self.blocks(child, level + 1, sort)
                    if name == "a" and (target := child.get("href")):
                        found.append(Block(f"[{literal(target)}]({link_target(target)})"))
                else:
                    run.append(self._inline(child, name, level + 1))
            run.append(self._text(child.tail))
        end_run()
        return found

    def _block(self, element: Element, name: str, level: int) -> list[Block]:
        if name in ("ul", "ol"):
            return self._list(element, level, is_numbered=name == "ol")
        if name == "table":
            return self._table(element, level)
        if name == "pre" or "-en-codeblock:true" in _style(element):
            return [Block(fenced(code_of(element)))]
        if name == "hr":
            return [Block("---")]
        if name[0] == "h" and name[1:].isdigit():
            text = " ".join(joined(self.blocks(element, level)).split())
            return [Block(f"{'#' * int(name[1])} {text}")] if text else []
        if name == "blockquote":
            text = joined(self.blocks(element, level))
            return [Block(quoted(text))] if text else []
        if name == "div":
            # An editor's lines; an empty one parts paragraphs.
            return self.blocks(element, level, Sort.LINE) or [Block("")]
        return self.blocks(element, level)

    def _list(self, element: Element, level: int, *, is_numbered: bool) -> list[Block]:
        has_boxes = "--en-todo:true" in _style(element)
        lines: list[str] = []
        number, mark = _number(element, "start") - 1, ""
        for child in _list_entries(element):
            name = tag_name(child)
            if name in ("ul", "ol") and lines:
                # Evernote has an inner list beside the entry that it belongs to.
                inner = joined(self._list(child, level + 1, is_numbered=name == "ol"))
                lines.append(_indented(inner, " " * len(mark)))
                continue
            number += 1
            mark = f"{number}. " if is_numbered else "- "
            text = self._entry(child, level + 1)
            if has_boxes:
                text = (_CHECKED if "--en-checked:true" in _style(child) else _UNCHECKED) + text
            if text:
                lines.append(mark + _indented(text, " " * len(mark)).lstrip())
        return [Block("\n".join(lines), Sort.ITEM)] if lines else []

    def _table(self, element: Element, level: int) -> list[Block]:
        rows = rows_of(element)
        # Newsletters lay out their text in tables within tables, and blogs their code beside line numbers.
        if (
            max(map(len, rows), default=0) < 2
            or next(element.iterdescendants("table", "pre"), None) is not None
        ):
            return self._unframed(element, rows, level)
        caption = [block for one in element.findall("caption") for block in self.blocks(one, level + 1)]
        return [
            *caption,
            Block(table_text(rows, lambda cell: joined(self.blocks(cell, level + 1, Sort.LINE)))),
        ]

    def _unframed(self, table: Element, rows: Sequence[Sequence[Element]], level: int) -> list[Block]:
        """Convert a table that only serves as page layout: output its cells' contents one after another."""
        cells = [*table.findall("caption"), *(cell for row in rows for cell in row)] if rows else [table]
        return [block for cell in cells for block in self.blocks(cell, level + 1)]

    def _inline(self, element: Element, name: str, level: int) -> str:
        if name == "br":
            return _BREAK
        if name == "img":
            source, words = element.get("src") or "", self._text(element.get("alt"))
            return (
                f"![{words}]({link_target(source)})" if source and not source.startswith("data:") else words
            )
        if name == "input":
            is_box = element.get("type") == "checkbox"
            return (_UNCHECKED if element.get("checked") is None else _CHECKED) if is_box else ""
        if name in ("code", "tt", "kbd", "samp"):
            text = " ".join("".join(element.itertext()).split())
            return f"`{text}`" if text and "`" not in text else self._text(text)
        if level > _MAX_NESTING:
            return self._text("".join(element.itertext()))
        text = self._run(element, level)
        if name == "a" and (target := element.get("href")):
            return around(text, "[", f"]({link_target(target)})")
        mark = EMPHASIS.get(name)
        return text if mark is None or mark in text else around(text, mark, mark)

    def _parts(self, element: Element, level: int) -> Iterator[str]:
        yield self._text(element.text)
        for child in element:
            name = tag_name(child)
            if name and name not in UNSEEN:
                said = self._replace(child)
                yield self._inline(child, name, level + 1) if said is None else said
            yield self._text(child.tail)


def _list_entries(element: Element) -> Iterator[Element]:
    """Yield the items of an HTML list. Stray text between its `<li>` elements is wrapped in a new `<li>`."""
    loose = element.makeelement("li")
    loose.text = CONTROLS.sub(" ", element.text or "")
    for child in [*element, None]:
        if child is not None and tag_name(child) not in _BLOCKS:
            loose.append(child)
            continue
        if (loose.text or "").strip() or any(
            tag_name(one) not in ("", "br") or (one.tail or "").strip() for one in loose
        ):
            yield loose
        if child is not None:
            yield child
            loose = element.makeelement("li")
            loose.text = CONTROLS.sub(" ", child.tail or "")


def rows_of(table: Element) -> list[list[Element]]:
    """List the cells of an HTML table row by row, excluding the cells of nested tables."""
    rows = (
        [cell for cell in row if tag_name(cell) in ("td", "th")]
        for row in table.iter()
        if tag_name(row) == "tr" and next(row.iterancestors("table"), None) is table
    )
    return [row for row in rows if row]


def table_text(rows: Sequence[Sequence[Element]], text_of: Callable[[Element], str]) -> str:
    """Build a Markdown table with the first row as header. `text_of` converts one HTML cell to Markdown."""
    grid = list(_grid(rows))
    width, lines = max(map(len, grid)), list[str]()
    for row in grid:
        cells = ["" if cell is None else text_of(cell).replace("|", "\\|") for cell in row]
        cells = ["<br>".join(filter(None, map(str.strip, cell.split("\n")))) for cell in cells]
        # Only the head must have all columns. One wide row would else multiply the size of the text.
        cells += [""] * ((min(width, _MAX_TRACKED_COLUMNS) if lines else width) - len(cells))
        lines.append(f"| {' | '.join(cells)} |")
    lines.insert(1, "|" + " --- |" * width)
    return "\n".join(lines)


def quoted(text: str) -> str:
    return "\n".join(f"> {line}" if line else ">" for line in text.split("\n"))


def _grid(rows: Sequence[Sequence[Element]]) -> Iterator[list[Element | None]]:
    """Arrange the cells of an HTML table in rows and columns."""
    covered_until: dict[int, int] = {}
    for number, row in enumerate(rows):
        line: list[Element | None] = []
        for cell in row:
            # Positions that a merged cell covers stay empty.
            while covered_until.get(len(line), 0) > number:
                line.append(None)
            for column in range(len(line), min(len(line) + _number(cell, "colspan"), _MAX_TRACKED_COLUMNS)):
                covered_until[column] = number + _number(cell, "rowspan")
            line.append(cell)
        yield line


def _number(element: Element, attribute: str) -> int:
    text = element.get(attribute) or ""
    return int(text) if re.fullmatch("[0-9]{1,6}", text) else 1


def _run(parts: Iterable[str]) -> str:
    """Concatenate pieces of Markdown without forming new syntax: `!` and `[a](b)` must not make a picture."""
    found: list[str] = []
    for part in filter(None, parts):
        meeting = found[-1][-1] + part[0] if found else ""
        if meeting == "![":
            found[-1] = found[-1][:-1] + "\\!"
        found.append(f" {part}" if meeting == "``" else part)
    return "".join(found)


def tag_name(element: Element) -> str:
    """Return an element's tag name in lower case, or "" for comments and the like."""
    tag = element.tag
    return tag.rpartition("}")[2].lower() if isinstance(tag, str) else ""


def _style(element: Element) -> str:
    return "".join((element.get("style") or "").split())


def _text(text: str | None) -> str:
    """Collapse whitespace in HTML text, and escape characters that would become Markdown syntax."""
    if not text:
        return ""
    plain = _SPACES.sub(" ", text)
    if not any(sign in plain for sign in _SIGNS):
        return plain
    return _SPECIAL.sub(r"\\\g<0>", plain)


def _tidy(text: str) -> str:
    if "\n" not in text and "  " not in text:
        return text.strip()
    lines = [" ".join(filter(None, line.split(" "))) for line in text.split("\n")]
    return _BREAK.join(lines).strip()


def link_target(href: str) -> str:
    """Escape a URL for use as the target of a Markdown link."""
    href = re.sub(r"[<>\r\n]", lambda sign: f"%{ord(sign[0]):02X}", href.strip())
    return f"<{href}>" if re.search(r"[\s()]", href) else href


def around(text: str, begin: str, end: str) -> str:
    """Wrap a text in `begin` and `end`, keeping leading and trailing spaces outside."""
    bare = text.strip()
    if not bare:
        return text
    at = text.index(bare)
    return f"{text[:at]}{begin}{bare}{end}{text[at + len(bare) :]}"


def code_of(element: Element) -> str:
    """Return the text of a code block, whose lines may be `div` elements or end in `br`."""
    for line_end in element.iter("br"):
        line_end.tail = "\n" + CONTROLS.sub(" ", line_end.tail or "")
    lines, loose = list[str](), [element.text or ""]
    for child in [*element, None]:
        if (child is None or tag_name(child) == "div") and (text := "".join(loose)).strip():
            lines.append(text.strip("\n"))
        if child is not None:
            text = "".join(child.itertext()) if tag_name(child) else ""
            if tag_name(child) == "div":
                lines.append(text.rstrip("\n"))
                loose, text = [], ""
            loose += (text, child.tail or "")
    return "\n".join(lines)


def fenced(code: str, language: str = "") -> str:
    fence = "`" * max(3, *(len(run) + 1 for run in re.findall("`+|$", code)))
    return f"{fence}{language}\n{code}\n{fence}"


def _indented(text: str, indent: str) -> str:
    return "\n".join(indent + line if line else line for line in text.split("\n"))


def joined(blocks: Sequence[Block]) -> str:
    """Join Markdown blocks, such as paragraphs and list items, into one text."""
    parts: list[str] = []
    before: Block | None = None
    for block in blocks:
        if block.text and before is not None:
            is_near = block.sort is before.sort and before.text != ""
            between = {Sort.LINE: _BREAK, Sort.ITEM: "\n"}.get(block.sort, "\n\n") if is_near else "\n\n"
            parts.append(between if parts else "")
        parts.append(block.text)
        before = block
    return "".join(parts).strip()
