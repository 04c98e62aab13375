"""Foreign HTML made safe for the web interface.

Nothing of it runs, imitates the interface, or is loaded from the web. Only items and diagrams are pictures.
"""

from __future__ import annotations

import html
import re
from collections.abc import Callable
from importlib.resources import files

import nh3
from markupsafe import Markup

from pknd.formats.capture.syntax.entities import unescape
from pknd.formats.html.anchors import anchor, anchor_in
from pknd.formats.html.diagrams import DRAWN

Find = Callable[[str], "str | None"]
"""The address of the item that a link in the text means; None where it means none."""

CODE = "hl-"
"""Beginning of the classes that colour code."""
_CLASSES = (CODE, "callout", "diagram")
_PREFIX = "text-"
"""Of ids in texts, so that none is one of the web interface's own."""
WIDE = "wide"
_MATH = {
    "math", "mfrac", "mi", "mn", "mo", "mover", "mpadded", "mphantom", "mroot", "mrow", "mspace", "msqrt",
    "mstyle", "msub", "msubsup", "msup", "mtable", "mtd", "mtext", "mtr", "munder", "munderover",
}  # fmt: skip
_TAGS = (nh3.ALLOWED_TAGS - {"map", "area"}) | {"input", "section", "audio", "video", "source"} | _MATH
_ATTRIBUTES: dict[str, set[str]] = {
    "*": {"lang", "dir", "title", "id"},
    "a": {"href"},
    "source": {"src"},
    "audio": {"src"},
    "video": {"src"},
    "img": {"src", "alt", "width", "height"},
    "td": {"colspan", "rowspan", "align"},
    "th": {"colspan", "rowspan", "align", "scope"},
    "ol": {"start"},
    "input": {"type", "checked", "disabled", "value"},
    "details": {"open", "class"},
    "blockquote": {"class"},
    "div": {"class", "tabindex"},
    "code": {"class"},
    "span": {"class"},
    "math": {"display"},
    "mo": {"stretchy", "fence", "separator"},
    "mtable": {"columnalign"},
}
_PLAYER = {"controls": "", "preload": "none"}
"""Reading a note fetches no film."""
_FORCED = {
    "input": {"disabled": "", "aria-label": "Done"},
    "img": {"loading": "lazy"},
    "pre": {"tabindex": "0"},
    "audio": _PLAYER,
    "video": _PLAYER,
}
WEB = re.compile(r"(?:https?://|mailto:)", re.IGNORECASE)
_NAMED_ANCHOR = re.compile(r"<a\s+name=", re.IGNORECASE)
_LINK_OR_PICTURE = re.compile(r"<(/?a|img)(?:\s[^<>]*)?>", re.IGNORECASE)
_SOURCE_OR_WORDS = re.compile(r"""\s(src|alt)\s*=\s*("[^"]*"|'[^']*'|[^\s>]+)""", re.IGNORECASE)


def text_style() -> bytes:
    """Read the style sheet for the classes in texts."""
    return (files(__package__) / "texts.css").read_bytes()


def cleaned(rendered: str, find: Find, content: Find | None = None) -> Markup:
    """Clean some HTML. `find` tells where its links lead, and `content` where its pictures and recordings
    lie, unless that is `/content` below the item."""

    def attribute(tag: str, name: str, value: str) -> str | None:
        if name == "href":
            if WEB.match(value):
                return value
            address = "" if value.startswith(("#", "[[#")) else find(value)
            if address is None:
                return None
            return f"{address}#{_PREFIX}{part}" if (part := anchor_in(value)) else address or "#"
        if name == "src":
            if value.startswith(DRAWN):
                return f"data:image/svg+xml;base64,{value.removeprefix(DRAWN)}"
            address = None if WEB.match(value) else (content or find)(value)
            return address if content or address is None else f"{address}/content"
        if name == "id":
            return _PREFIX + anchor(value)
        if name == "class":
            return (
                " ".join(part for part in value.split() if part == WIDE or part.startswith(_CLASSES)) or None
            )
        return {"type": "checkbox", "tabindex": "0"}.get(name, value)

    clean = nh3.clean(
        _without_web_pictures(_NAMED_ANCHOR.sub("<a id=", rendered)),
        tags=_TAGS,
        attributes=_ATTRIBUTES,
        attribute_filter=attribute,
        url_schemes={"http", "https", "mailto", "pkn"},
        set_tag_attribute_values=_FORCED,
    )
    return Markup(clean)  # noqa: S704 - cleaned just now


def _without_web_pictures(rendered: str) -> str:
    """Turn pictures in the web into links, since their owners would learn who reads the text.

    Within a link only the words stay, so that a badge still leads where it did.
    """
    is_in_link = False

    def replaced(tag: re.Match[str]) -> str:
        nonlocal is_in_link
        if tag[1].lower() != "img":
            is_in_link = not tag[1].startswith("/")
            return tag[0]
        found = _SOURCE_OR_WORDS.findall(tag[0])
        said = {name.lower(): html.escape(unescape(value.strip("\"'"))) for name, value in found}
        if not WEB.match(source := said.get("src", "")):
            return tag[0]
        words = said.get("alt") or source
        return words if is_in_link else f'<a href="{source}">{words}</a>'

    return _LINK_OR_PICTURE.sub(replaced, rendered)
