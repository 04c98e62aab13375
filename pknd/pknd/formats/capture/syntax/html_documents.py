"""Conversion of whole documents from HTML to Markdown: wiki pages, Word files and web pages.

This is more faithful than the converter for notes in `html_markdown`. Text that happens to look like Markdown
is escaped, and a table stays a table even if its cells hold code or other tables.
`<blockquote data-callout="tip" title="…">` becomes the callout box `> [!tip] …`.
"""

from __future__ import annotations

import html
import re
from urllib.parse import unquote

from pknd.formats.capture.syntax.html import visible_text
from pknd.formats.capture.syntax.html_emphasis import PLACEHOLDERS, with_emphasis
from pknd.formats.capture.syntax.html_markdown import (
    CONTROLS,
    EMPHASIS,
    HEADINGS,
    Block,
    Converter,
    Element,
    Replace,
    Sort,
    around,
    code_of,
    fenced,
    joined,
    link_target,
    literal,
    parsed_html,
    quoted,
    rows_of,
    table_text,
    tag_name,
)

_EXTENSIONS = re.compile(r"(?<![^ ])#(?=[^\s\d])|\$(?!\s)|(?<=%)%|(?<==)=|(?<=\{)[{%#]|\^(?=[\w-]+\s*$)")
"""Pattern for characters that start hashtags, formulas, hidden comments, highlights, templates or anchors."""
_PLAIN = re.compile(r" ?(?>[a-zA-Z0-9.,:;()?!/-]++ ?)*+")
_BEGINS_EXTENSION = re.compile(r"^(?=:[ :]|!!!|\?\?\?|\|)", re.MULTILINE)
_LANGUAGE = re.compile(r"(?:language-|lang-|highlight-source-|brush: *)([\w#+-]{1,30})")
_KEPT_TAGS = ("sub", "sup", "u", "ins", "mark")
_BOX = re.compile(r"(?:- )?\[([x ])\]\s+")
_STRUCK = re.compile(r"text-decoration[\w-]*:[^;]*line-through")
_HIDDEN = re.compile(r"display: *none|visibility: *hidden|mso-hide: *all", re.IGNORECASE)
_IN_CELLS = {"- [x] ": "☑ ", "- [ ] ": "☐ ", "- ": "• "}
_CELL_ITEM = re.compile(r"^( *)(- (?:\[[x ]\] )?|(?=\d+\. ))", re.MULTILINE)


def markdown_of_document(source: str | Element, replace: Replace = lambda _: None) -> str:
    """Convert an HTML document, or one parsed element, to Markdown.

    `replace` may return custom Markdown for an element, or None for the default conversion.
    """
    root = parsed_html(source) if isinstance(source, str) else source
    if root is None:
        return document_text(visible_text(source))
    clear_hidden(root)
    return joined(_Document(root, replace).blocks(root, 0))


def document_text(text: str | None) -> str:
    """Escape plain text so that pkn does not read it as inline Markdown, a `#tag` or a `$formula$`."""
    if not text or _PLAIN.fullmatch(text):
        return text or ""
    return _EXTENSIONS.sub(r"\\\g<0>", literal(CONTROLS.sub(" ", text)))


def is_hidden(element: Element) -> bool:
    return element.get("hidden") is not None or bool(_HIDDEN.search(element.get("style") or ""))


def clear_hidden(root: Element) -> None:
    """Empty the elements that a browser hides. A cell keeps its place in its row."""
    for element in filter(is_hidden, root.xpath(".//*[@hidden or @style]")):
        element.clear(keep_tail=True)
        element.tag = element.tag if element.tag in ("td", "th", "li") else "template"


class _Document(Converter):
    def __init__(self, root: Element, replace: Replace) -> None:
        super().__init__(replace, is_foreign=True)
        self._text = document_text
        self._cells = 0  # Markdown has no blocks within a cell.
        hrefs = (one.get("href") or "" for one in root.iter("a"))
        self._named = {unquote(href[1:]) for href in hrefs if href.startswith("#")}

    def _anchor(self, element: Element) -> str:
        """Return `<span id="…"></span>`, so that `#id` links to the element still work in Markdown.

        Return "" if the document has no such link, unless the element has a `data-anchor` attribute.
        """
        name = element.get("id") or (element.get("name") if element.tag == "a" else "")
        is_kept = name and (name in self._named or element.get("data-anchor") is not None)
        return (
            f'<span id="{html.escape(" ".join(CONTROLS.sub("", name).split()))}"></span>' if is_kept else ""
        )

    def _finished(self, text: str) -> str:
        return _BEGINS_EXTENSION.sub(r"\\", with_emphasis(text))

    def _block(self, element: Element, name: str, level: int) -> list[Block]:
        if name == "div":
            return self.blocks(element, level)
        if name == "pre":
            return self._code(element)
        if name == "details" or element.get("data-callout"):
            return self._callout(element, level)
        if self._cells and name in HEADINGS:
            text = " ".join(joined(self.blocks(element, level)).split())
            return [Block(text if "**" in text else around(text, "**", "**"))]
        if self._cells and name in ("blockquote", "hr"):
            return self.blocks(element, level)
        return super()._block(element, name, level)

    def _code(self, element: Element) -> list[Block]:
        code = CONTROLS.sub(" ", code_of(element)).replace("\r\n", "\n")
        if not code.strip():
            return []
        if self._cells:
            lines = (re.sub("^ +", lambda run: "\u00a0" * len(run[0]), line) for line in code.split("\n"))
            return [Block("\n".join(map(_code_span, lines)))]
        said = " ".join(value for one in (element, *element[:1]) for value in one.values())
        language = _LANGUAGE.search(said)
        return [Block(fenced(code, language[1] if language else ""))]

    def _callout(self, element: Element, level: int) -> list[Block]:
        title, summary = element.get("title") or "", element.find("summary")
        if summary is not None:
            title = "".join(summary.itertext())
            summary.clear(keep_tail=True)
        title, inner = document_text(title).strip(), self.blocks(element, level)
        if self._cells:
            return [Block(around(title, "**", "**")), *inner]
        kind, fold = element.get("data-callout") or "note", "-" if tag_name(element) == "details" else ""
        head = f"[!{kind}]{fold} {title or ('Details' if fold else '')}".strip()
        return [Block(quoted(f"{head}\n\n{joined(inner)}".strip()))]

    def _list(self, element: Element, level: int, *, is_numbered: bool) -> list[Block]:
        # Editors indent a list by putting it into an entry that has nothing else.
        for entry in element.findall("li"):
            inner = entry[0] if len(entry) == 1 and not (entry.text or "").strip() else None
            if inner is None or tag_name(inner) not in ("ul", "ol") or (inner.tail or "").strip():
                continue
            if len(element) == 1 and not (element.text or entry.tail or "").strip():
                return self.blocks(entry, level + 1)
            if entry.getprevious() is not None:
                inner.tail = CONTROLS.sub(" ", entry.tail or "")
                element.replace(entry, inner)
        return super()._list(element, level, is_numbered=is_numbered)

    def _entry(self, element: Element, level: int) -> str:
        blocks = [one for one in self.blocks(element, level, Sort.LINE) if one.text]
        text = joined(blocks)
        if len(blocks) == 2 and blocks[1].sort is Sort.ITEM and blocks[1].text.startswith(("- ", "1. ")):
            # An empty line would spread the whole list.
            text = f"{blocks[0].text}\n{blocks[1].text}"
        box = _BOX.match(text)
        return text if box is None else f"[{box[1]}] {text[box.end() :]}"

    def _table(self, element: Element, level: int) -> list[Block]:
        rows = rows_of(element)
        is_data = "confluenceTable" in (element.get("class") or "") or any(
            tag_name(cell) == "th" for row in rows for cell in row
        )
        is_layout = element.get("role") == "presentation" or max(map(len, rows), default=0) < 2
        # A single cell is a frame, and its lists and tasks work better without it.
        if sum(map(len, rows)) < 2 or (is_layout and not is_data):
            return self._unframed(element, rows, level)
        caption = [block for one in element.findall("caption") for block in self.blocks(one, level + 1)]
        self._cells += 1
        texts = {cell: self._cell(cell, level + 1) for row in rows for cell in row}
        self._cells -= 1
        if self._cells:
            return [*caption, Block("\n".join(" · ".join(texts[cell] for cell in row) for row in rows))]
        has_head = tag_name(rows[0][0].getparent().getparent()) == "thead" or all(
            tag_name(cell) == "th" or not texts[cell] or (texts[cell][:2] == texts[cell][-2:] == "**")
            for cell in rows[0]
        )
        for cell in (cell for row in rows[has_head:] for cell in row):
            if tag_name(cell) == "th" and not re.search(r"[*\n]", texts[cell]):
                texts[cell] = around(texts[cell], "**", "**")
        return [*caption, Block(table_text(rows if has_head else [[], *rows], texts.__getitem__))]

    def _cell(self, cell: Element, level: int) -> str:
        text = joined(self.blocks(cell, level, Sort.LINE))
        return _CELL_ITEM.sub(lambda item: "&emsp;" * (len(item[1]) // 2) + _IN_CELLS.get(item[2], ""), text)

    def _inline(self, element: Element, name: str, level: int) -> str:
        if name in ("code", "tt", "kbd", "samp") and element.find(".//a[@href]") is None:
            text = re.sub(r"\s+", " ", CONTROLS.sub(" ", "".join(element.itertext())))
            return text.replace(text.strip(), _code_span(text.strip()), 1)
        if name == "img":
            return self._picture(element)
        if name in ("video", "audio", "embed") and (source := _source(element)):
            return f"[{document_text(element.get('title') or unquote(source))}]({link_target(source)})"
        if name in ("br", "input") or self._is_too_deep(level):
            return super()._inline(element, name, level)
        text = self._run(element, level)
        if name == "a" and (target := element.get("href")):
            text = around(text.replace("  \n", " "), "[", f"]({link_target(CONTROLS.sub('', target))})")
        elif name == "rt" and element.find("../rp") is None:
            text = around(text, "(", ")")
        elif name in _KEPT_TAGS:
            text = around(text, f"<{name}>", f"</{name}>")
        elif sign := "~~" if _STRUCK.search(element.get("style") or "") else EMPHASIS.get(name):
            begin, end = PLACEHOLDERS[sign]
            text = around(text.replace(begin, "").replace(end, ""), begin, end)
        return self._anchor(element) + text

    def _picture(self, element: Element) -> str:
        source, words = CONTROLS.sub("", element.get("src") or ""), document_text(element.get("alt")).strip()
        if not source or source.startswith("data:"):
            return words
        width = element.get("width") or ""
        size = f"|{width}" if re.fullmatch("[1-9][0-9]{0,3}", width) else ""
        return f"![{words}{size}]({link_target(source)})"


def _source(element: Element) -> str:
    found = next((source for one in element.iter() if tag_name(one) and (source := one.get("src"))), "")
    return "" if found.startswith("data:") else CONTROLS.sub("", found)


def _code_span(code: str) -> str:
    if not code.strip():
        return ""
    ticks = "`" * (max(map(len, re.findall("`+", code)), default=0) + 1)
    return f"{ticks} {code} {ticks}" if len(ticks) > 1 else f"`{code}`"
