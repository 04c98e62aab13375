"""Small changes to parsed HTML, shared by both exports."""

from __future__ import annotations

import re

from pknd.formats.capture.omissions import OmissionKind
from pknd.formats.capture.syntax.html_markdown import CONTROLS, Element

MACROS = OmissionKind("macro without a counterpart", "macros without a counterpart", "only the text is kept")
CALLOUTS = {"info": "info", "information": "info", "tip": "tip", "note": "caution", "warning": "warning"}
"""Confluence's "note" is the yellow one."""
_EMOTICONS = {
    "smile": "🙂",
    "sad": "🙁",
    "cheeky": "😛",
    "laugh": "😃",
    "wink": "😉",
    "thumbs-up": "👍",
    "thumbs-down": "👎",
    "information": "\u2139\ufe0f",
    "tick": "✅",
    "cross": "❌",
    "warning": "⚠️",
    "plus": "\u2795",
    "minus": "\u2796",
    "question": "❓",
    "light-on": "💡",
    "light-off": "💡",
    "heart": "❤️",
    "broken-heart": "💔",
}


def become(element: Element, tag: str, text: str | None = None, **attributes: str) -> Element:
    """Turn an element into another one. With `text` it loses its content."""
    element.tag = tag
    if text is not None:
        element.clear(keep_tail=True)
        element.text = CONTROLS.sub(" ", text)
    element.attrib.clear()
    for name, value in attributes.items():
        element.set(name.replace("_", "-"), CONTROLS.sub(" ", value))
    return element


def add(parent: Element, tag: str, text: str = "", **attributes: str) -> Element:
    child = become(parent.makeelement(tag), tag, text, **attributes)
    parent.append(child)
    return child


def add_box(entry: Element, *, is_checked: bool) -> None:
    """Make a task of a list entry."""
    box = entry.makeelement("input", type="checkbox", **({"checked": ""} if is_checked else {}))
    box.tail, entry.text = entry.text, None
    entry.insert(0, box)


def words(element: Element | None) -> str:
    return "" if element is None else " ".join("".join(element.itertext()).split())


def emoji(code: str | None, name: str | None, otherwise: str | None) -> str:
    """Spell an emoticon by its code points, or by its name in older versions."""
    if code and re.fullmatch(r"(?:1?[0-9a-f]{4}|[0-9a-f]{2})(?:-1?[0-9a-f]{4}){0,12}", code):
        return "".join(chr(int(one, 16)) for one in code.split("-"))
    if name == "blue-star" and otherwise:  # Cloud gives this name to all that it has no name for.
        return otherwise
    return _EMOTICONS.get(name or "", "⭐" if (name or "").endswith("-star") else otherwise or "")
