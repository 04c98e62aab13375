"""The styles of an OpenDocument file: what they hide and mark, and how they number lists."""

from __future__ import annotations

from pknd.formats.media.documents.blocks import BULLET, Element
from pknd.formats.media.documents.numbering import Level
from pknd.formats.media.documents.package import attribute, integer, name_of

OUTLINE = "\0"
"""Name for the list style of headings."""
_MAX_INHERITANCE_DEPTH = 20
SHAPES = ("custom-shape", "rect", "ellipse", "circle", "polygon", "path")
_FAMILIES = {
    "p": "paragraph",
    "h": "paragraph",
    "span": "text",
    "a": "text",
    **dict.fromkeys(("frame", *SHAPES), "graphic"),
    "page": "drawing-page",
}


class OpenStyles:
    """Styles by family and name. Later ones replace earlier ones."""

    def __init__(self) -> None:
        self.lists: dict[str, dict[int, Level]] = {}
        self._hidden_layers: set[str] = set()
        self._own: dict[tuple[str, str], dict[str, str]] = {}
        self._whole: dict[tuple[str, str], dict[str, str]] = {}

    def add(self, root: Element) -> None:
        self._whole.clear()
        self._hidden_layers.update(
            attribute(one, "name") for one in root.iter("{*}layer") if attribute(one, "display") == "none"
        )
        for style in root.iter("{*}style"):
            self._own[attribute(style, "family"), attribute(style, "name")] = {
                key.rpartition("}")[2]: value for one in (style, *style) for key, value in one.items()
            }
        for style in root.iter("{*}list-style", "{*}outline-style"):
            name = OUTLINE if name_of(style) == "outline-style" else attribute(style, "name")
            self.lists[name] = {integer(attribute(one, "level")) - 1: _level(one) for one in style}

    def of(self, element: Element, name: str = "") -> dict[str, str]:
        """Gather the properties of an element's style. `name` names the style if the element does not."""
        kind = name_of(element)
        key = _FAMILIES.get(kind, kind), attribute(element, "style-name") or name
        if kind == "frame" and key not in self._own:
            key = "presentation", key[1]
        if key not in self._whole:
            found: dict[str, str] = {}
            name = key[1]
            for _ in range(_MAX_INHERITANCE_DEPTH):
                own = self._own.get((key[0], name), {})
                found = own | found
                if name == "Title":
                    found["title"] = name
                if not (name := own.get("parent-style-name", "")):
                    break
            self._whole[key] = found
        return self._whole[key]

    def hides(self, element: Element) -> bool:
        """Tell whether an element or its style hides it. A condition counts as met, since pkn cannot tell."""
        style = self.of(element)
        return (
            attribute(element, "layer") in self._hidden_layers
            or attribute(element, "display") in ("none", "false", "condition")
            or style.get("display") in ("none", "false", "condition")
            or style.get("visibility") == "hidden"
        ) and attribute(element, "is-hidden") != "false"


def is_struck(style: dict[str, str]) -> bool:
    return style.get("text-line-through-style", "none") != "none"


def _level(level: Element) -> Level:
    if name_of(level).endswith(("bullet", "image")):
        return Level(BULLET)
    depth = min(integer(attribute(level, "level")), 9)
    first = max(1, depth - integer(attribute(level, "display-levels")) + 1)
    numbers, style = ".".join(f"%{one}" for one in range(first, depth + 1)), attribute(level, "num-format")
    label = attribute(level, "num-prefix") + (numbers if style else "") + attribute(level, "num-suffix")
    # LibreOffice keeps Word's free labels, with `%1%` for a number.
    free = attribute(level, "num-list-format")
    for one in range(1, 10):
        free = free.replace(f"%{one}%", f"%{one}")
    return Level(free if free and style else label, style, integer(attribute(level, "start-value")))
