"""What Word's styles and lists add to a document: hidden and struck-out text, headings and numbers."""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Iterator
from dataclasses import replace

from pknd.formats.media.documents.blocks import BULLET, Element
from pknd.formats.media.documents.numbering import Count, Level
from pknd.formats.media.documents.office import TRUE, is_on
from pknd.formats.media.documents.package import attribute, integer, name_of

_NUMBER_STYLES = {
    "decimalZero": "01",
    "lowerLetter": "a",
    "upperLetter": "A",
    "lowerRoman": "i",
    "upperRoman": "I",
    "none": "",
}
_HEADING = re.compile(r"(?i)heading ?([1-9])")
_MAX_INHERITANCE_DEPTH = 20
_SWITCHES = ("{*}vanish", "{*}strike", "{*}dstrike")


def value(element: Element | None, path: str) -> str | None:
    """Read the value of a property; None if it is not set."""
    found = None if element is None else element.find("/".join(f"{{*}}{one}" for one in path.split("/")))
    return None if found is None else attribute(found, "val")


class Styles:
    """The styles of a document."""

    def __init__(self, root: Element) -> None:
        self._by_id = {attribute(one, "styleId"): one for one in root.iter("{*}style")}
        self._usual = next(
            (
                name
                for name, one in self._by_id.items()
                if attribute(one, "default") in TRUE and attribute(one, "type") == "paragraph"
            ),
            None,
        )
        self._switches: dict[str | None, dict[str, bool]] = {}
        self._defaults = _own(root.find("{*}docDefaults/{*}rPrDefault/{*}rPr"))

    def chain(self, name: str | None) -> Iterator[Element]:
        """Yield a style and those that it is based on."""
        for _ in range(_MAX_INHERITANCE_DEPTH):
            if (style := self._by_id.get(name or "")) is None:
                return
            yield style
            name = value(style, "basedOn")

    def of(self, paragraph: Element) -> str | None:
        return value(paragraph, "pPr/pStyle") or self._usual

    def inherited(self, paragraph: Element, path: str) -> str | None:
        """Read a property of a paragraph, or else of its style."""
        values = (value(one, path) for one in (paragraph, *self.chain(self.of(paragraph))))
        return next((one for one in values if one is not None), None)

    def switches(self, run: Element | None, *styles: str | None) -> set[str]:
        """Name those of `vanish`, `strike` and `dstrike` that a run's properties or styles switch on."""
        found = dict(self._defaults)
        for name in (*styles, value(run, "rStyle")):
            if name not in self._switches:
                chain = [one.find("{*}rPr") for one in self.chain(name)]
                self._switches[name] = {key: on for one in chain[::-1] for key, on in _own(one).items()}
            found |= self._switches[name]
        return {key for key, on in (found | _own(run)).items() if on}

    def is_title(self, paragraph: Element) -> bool:
        name = self.of(paragraph)
        return name in ("Title", "Titel", "Titre") or value(self._by_id.get(name or ""), "name") == "Title"

    def heading(self, paragraph: Element) -> int | None:
        """Find the level of a heading, from 1."""
        if self.is_title(paragraph):
            return 1
        name = self.of(paragraph) or ""
        if named := _HEADING.fullmatch(value(self._by_id.get(name), "name") or name):
            return int(named[1])
        level = integer(self.inherited(paragraph, "pPr/outlineLvl"), 9)
        return level + 1 if level < 9 else None


def _own(properties: Element | None) -> dict[str, bool]:
    # Deeper ones are the properties before a tracked change.
    found = () if properties is None else properties.iterchildren(*_SWITCHES)
    return {name_of(one): is_on(one) for one in found}


class Numbers:
    """The lists of a document. Those of one definition share their count."""

    def __init__(self, root: Element, styles: Styles) -> None:
        self._styles = styles
        self._counts: dict[str, Count] = defaultdict(Count)
        self._lists: dict[str, tuple[str, dict[int, Level], dict[int, int]]] = {}
        self._depths: dict[str | None, int] = {}
        defined = {attribute(one, "abstractNumId"): one for one in root.iter("{*}abstractNum")}
        linked = {value(one, "styleLink"): key for key, one in defined.items()}
        for one in root.iter("{*}num"):
            key = value(one, "abstractNumId") or ""
            key = linked.get(value(defined.get(key), "numStyleLink") or "", key)
            levels = {}
            for level in (*(defined[key].iter("{*}lvl") if key in defined else ()), *one.iter("{*}lvl")):
                depth = integer(attribute(level, "ilvl"), 0)
                levels[depth] = _level(level)
                if style := value(level, "pStyle"):
                    self._depths[style] = depth
            starts = {
                integer(attribute(other, "ilvl"), 0): integer(start)
                for other in one.iter("{*}lvlOverride")
                if (start := value(other, "startOverride"))
            }
            levels |= {at: replace(levels[at], start=start) for at, start in starts.items() if at in levels}
            self._lists[attribute(one, "numId")] = key, levels, starts

    def next(self, paragraph: Element) -> tuple[int, str] | None:
        """Count a paragraph, and return its level and label if it belongs to a list."""
        if (found := self._lists.get(self._styles.inherited(paragraph, "pPr/numPr/numId") or "")) is None:
            return None
        key, levels, starts = found
        stated = self._styles.inherited(paragraph, "pPr/numPr/ilvl")
        depth = integer(stated, self._depths.get(self._styles.of(paragraph), 0))
        return depth, self._counts[key].next(levels, depth, starts.pop(depth, None))


def _level(level: Element) -> Level:
    style = value(level, "numFmt") or ""
    return Level(
        BULLET if style == "bullet" else value(level, "lvlText") or "",
        _NUMBER_STYLES.get(style, "1"),
        integer(value(level, "start"), 0),
        restarts=value(level, "lvlRestart") != "0",
        has_only_digits=is_on(level.find("{*}isLgl")),
    )
