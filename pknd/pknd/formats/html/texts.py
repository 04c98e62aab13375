"""Foreign HTML made safe for the page.

Nothing of it runs, dresses up as the page, or is loaded from the web. Only pictures that are items are shown.
"""

from __future__ import annotations

import re
from collections.abc import Callable

import nh3
from markupsafe import Markup

Find = Callable[[str], "str | None"]
"""The address of the item that a link in the text means; None where it means none."""

CODE = "hl-"
"""Beginning of the classes that colour code."""
_PREFIX = "text-"
"""Of ids in texts, so that none is one of the page's own."""
WIDE = "wide"
_MATH = {
    "math", "mfrac", "mi", "mn", "mo", "mover", "mpadded", "mphantom", "mroot", "mrow", "mspace", "msqrt",
    "mstyle", "msub", "msubsup", "msup", "mtable", "mtd", "mtext", "mtr", "munder", "munderover",
}  # fmt: skip
_TAGS = (nh3.ALLOWED_TAGS - {"map", "area"}) | {"input", "section", "audio", "video"} | _MATH
_ATTRIBUTES: dict[str, set[str]] = {
    "*": {"lang", "dir", "title"},
    "a": {"href", "id"},
    "li": {"id"},
    **{f"h{level}": {"id"} for level in range(1, 7)},
    "audio": {"src"},
    "video": {"src"},
    "img": {"src", "alt", "width", "height"},
    "td": {"colspan", "rowspan", "align"},
    "th": {"colspan", "rowspan", "align", "scope"},
    "ol": {"start"},
    "input": {"type", "checked", "disabled"},
    "details": {"open"},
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


def cleaned(rendered: str, find: Find, *, content: str = "/content") -> Markup:
    """Clean some HTML; `find` tells where its links lead. The content of an item has the same address with
    `content` behind it."""

    def attribute(tag: str, name: str, value: str) -> str | None:
        if name == "href":
            if value.startswith("#"):
                return f"#{_PREFIX}{value[1:]}"
            return value if WEB.match(value) else find(value)
        if name == "src":
            address = None if WEB.match(value) else find(value)
            return None if address is None else f"{address}{content}"
        if name == "class":
            return " ".join(part for part in value.split() if part == WIDE or part.startswith(CODE)) or None
        return {"type": "checkbox", "tabindex": "0"}.get(name, value)

    clean = nh3.clean(
        rendered,
        tags=_TAGS,
        attributes=_ATTRIBUTES,
        attribute_filter=attribute,
        url_schemes={"http", "https", "mailto", "pkn"},
        set_tag_attribute_values=_FORCED,
        id_prefix=_PREFIX,
    )
    return Markup(clean)  # noqa: S704 - cleaned just now
