"""Footnotes, notices, formulas and code in the HTML of pandoc and Mammoth, as Markdown has them."""

from __future__ import annotations

import os
import re
from pathlib import Path
from urllib.parse import quote

from pknd.formats.capture.syntax.html_markdown import CONTROLS, Element

MARKDOWN = "pkn-markdown"
"""Tag of an element whose text is finished Markdown."""
_NOTE = re.compile(r"(?:fn|footnote-|endnote-)\d+")
_CALLOUTS = {
    **{kind: kind for kind in ("note", "tip", "important", "warning", "caution", "danger")},
    **dict.fromkeys(("admonition", "seealso", "topic", "sidebar", "tab", "todo"), "note"),
    "hint": "tip",
    "attention": "warning",
    "error": "danger",
    "deprecated": "warning",
}


def as_markdown(element: Element) -> str | None:
    return element.get("text") if element.tag == MARKDOWN else None


def become(element: Element, tag: str, words: str = "", **attributes: str) -> None:
    """Replace an element by another one."""
    element.clear(keep_tail=True)
    element.tag, element.text = tag, CONTROLS.sub("", words)
    element.attrib.update({name: CONTROLS.sub("", value) for name, value in attributes.items()})


def href(target: Path, source: Path, anchor: str = "") -> str:
    """Write the link from one file to another."""
    path = "" if anchor and target == source else Path(os.path.relpath(target, source.parent)).as_posix()
    return quote(path, errors="replace") + (f"#{quote(anchor)}" if anchor else "")


def with_footnotes(root: Element) -> Element:
    """Turn links to a list of notes into Markdown's footnotes."""
    notes = {one.get("id"): one for one in root.iter("li") if _NOTE.fullmatch(one.get("id", ""))}
    numbers: dict[str, int] = {}
    for link in list(root.iter("a")):
        if (name := link.get("href", "")[1:]) in notes:
            mark = link.getparent() if link.getparent().tag == "sup" else link
            become(mark, MARKDOWN, text=f"[^{numbers.setdefault(name, len(numbers) + 1)}]")
    for name, number in numbers.items():
        note = notes[name]
        for back in note.xpath(".//a[starts-with(@href, '#') and contains(@href, 'ref')]"):
            become(back, "span")
        for paragraph in note.iter("p"):
            paragraph.tag, paragraph.tail = "span", " "
        mark = note.makeelement(MARKDOWN, text=f"[^{number}]: ")
        mark.tail, note.text, note.tag = note.text, None, "p"
        note.insert(0, mark)
        note.getparent().tag = "div"
        for rule in note.getparent().xpath("preceding-sibling::*[1][self::hr]"):
            become(rule, "span")
    return root


def tidied(root: Element) -> Element:
    """Translate the classes of pandoc's HTML."""
    for one in list(root.iter("div", "pre", "span")):
        classes = one.get("class", "").split()
        if one.tag == "pre" and classes:
            one.set("class", f"language-{classes[-1]}")
        elif one.tag == "span" and "math" in classes:
            sign = "$$" if "display" in classes else "$"
            become(one, MARKDOWN, text=sign + " ".join((one.text or "")[2:-2].split()) + sign)
        elif one.tag == "div" and (kind := next(filter(_CALLOUTS.__contains__, classes), None)):
            one.tag = "blockquote"
            one.set("data-callout", _CALLOUTS[kind])
            is_titled = kind in ("admonition", "topic", "sidebar", "tab")
            if kind == "seealso":
                one.set("title", "See also")
            elif len(one) > 1 and (is_titled or one[0].get("class") == "title"):
                one.set("title", " ".join("".join(one[0].itertext()).split()))
                become(one[0], "span")
    for one in root.xpath("//*[self::div or self::span][@id]"):
        # Other pages may link to it.
        mark = one.makeelement("a", {"id": one.attrib.pop("id"), "data-anchor": ""})
        mark.tail, one.text = one.text, None
        one.insert(0, mark)
    return root
