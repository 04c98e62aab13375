"""Conversion of a page of Notion's HTML export to the Markdown of its other export."""

from __future__ import annotations

from collections.abc import Callable

from pknd.formats.capture.syntax.html_markdown import (
    CONTROLS,
    Element,
    markdown_of_element,
    markdown_of_html,
    parsed_html,
)
from pknd.formats.capture.syntax.lost_words import lost_words, shown_text


def page_in_html(source: str, shows_row: Callable[[str], bool]) -> tuple[str, list[str], tuple[str, ...]]:
    """Return a page's text, the names of its properties, and the words that the text lacks.

    `shows_row` judges a row of a database by the address of its page.
    """
    root = parsed_html(source)
    if root is None or not (bodies := _all(root, "div", "page-body")):
        return (text := markdown_of_html(source)), [], lost_words(shown_text(root), text)
    for cell in _all(root, "td", "cell-title"):
        if not shows_row(cell.xpath("string(.//a/@href)") or cell.getparent().get("id", "").replace("-", "")):
            cell.getparent().clear()
    _simplify(root)
    expected = shown_text(bodies[0])
    values = [(_words(row[0]), _value(row[1])) for row in _all(root, "tr", "property-row") if len(row) == 2]
    parts = (
        *(f"# {_words(title)}" for title in _all(root, "h1", "page-title")[:1]),
        "\n".join(f"{name}: {value}" for name, value in values if value),
        *map(markdown_of_element, _all(root, "p", "page-description")),
        body := markdown_of_element(bodies[0], lambda element: element.get("data-formula")),
    )
    return "\n\n".join(filter(None, parts)) + "\n", [name for name, _ in values], lost_words(expected, body)


def _simplify(root: Element) -> None:
    """Rewrite the elements that only Notion's style sheet makes readable."""
    initials = [icon for user in _all(root, "span", "user") for icon in _all(user, "span", "icon")]
    for icon in (*_all(root, "img", "icon"), *_all(root, "span", "property-icon"), *initials):
        icon.clear(keep_tail=True)
    for value in (
        *_all(root, "span", "selected-value"),
        *_all(root, "span", "user"),
        *root.iterfind(".//td/a"),
    ):
        if not value.tail and (after := value.getnext()) is not None and after.tag == value.tag:
            value.tail = ", "
    for box in _all(root, "div", "checkbox"):
        if box.getparent().tag == "td":
            box.text = "Yes" if "checkbox-on" in box.attrib.pop("class") else "No"
    for formula in _all(root, "span", "katex"):
        # It stands there three times: as MathML, as its source, and as it is drawn.
        if (source := formula.find(".//annotation")) is not None and formula.xpath("not(ancestor::header)"):
            sign, tex = "$$" if formula.xpath(".//math[@display='block']") else "$", _words(source)
            formula.clear(keep_tail=True)
            formula.set("data-formula", sign + tex.rstrip("\\ ") + sign)
    for callout in _all(root, "figure", "callout"):
        head = callout.makeelement("p")
        head.text = "[!note]"
        if len(callout) > 1 and (icons := _all(callout[0], "span", "icon")):
            head.text += f" {_words(icons[0])}"
            icons[0].clear(keep_tail=True)
        callout.tag = "blockquote"
        callout.insert(0, head)


def _all(root: Element, tag: str, kind: str) -> list[Element]:
    return [one for one in root.iter(tag) if kind in (one.get("class") or "").split()]


def _value(cell: Element) -> str:
    def bare_address(link: Element) -> str | None:
        return link.text if link.get("href", "") == link.text else None

    lines = markdown_of_element(cell, bare_address).removeprefix("@").splitlines()
    return "\n".join(filter(None, map(str.strip, lines)))


def _words(element: Element) -> str:
    return " ".join(CONTROLS.sub(" ", "".join(element.itertext())).split())
