"""Parts, paragraphs and tables that Word, PowerPoint and Excel files share (Office Open XML, ECMA-376)."""

from __future__ import annotations

import posixpath
from collections.abc import Callable, Iterator
from typing import BinaryIO

from pknd.formats.media.documents.blocks import COVERED, MAX_SPAN, Element, cell, element, write
from pknd.formats.media.documents.extraction import Extraction
from pknd.formats.media.documents.package import Package, attribute, integer, name_of, resolved
from pknd.formats.media.documents.pictures import amount, picture_name
from pknd.formats.media.facts import Hidden

TRUE = ("1", "true", "on")
_DRAWN = {"chart": "A chart", "relIds": "A diagram", "contentPart": "A drawing"}
PICTURES = ("blip", "imagedata", *_DRAWN)
"""Names of the elements that may show a picture."""
_VML_SHAPES = ("shape", "rect", "roundrect", "group", "oval", "line", "polyline", "arc", "curve", "image")
_EDGES = ("left", "top", "right", "bottom")
_CHARACTERS = {"tab": "\t", "ptab": "\t", "br": "\n", "cr": "\n", "noBreakHyphen": "-"}
_RAISED = str.maketrans("0123456789+-−", "⁰¹²³⁴⁵⁶⁷⁸⁹⁺⁻⁻")
_NO_TEXT = frozenset({"p", "pPr", "rPh", "rt", "Fallback"})
"""Inner paragraphs are read by themselves. The others are tab stops, reading aids and second copies."""


def opened(file: BinaryIO, found: Extraction, usual: str) -> tuple[Package, str]:
    """Open a package, take its title and date, and name its main part."""
    package = Package(file)
    package.describe(
        part_of(package, "", "core-properties", "docProps/core.xml"), found, "created", "modified"
    )
    return package, part_of(package, "", "officeDocument", usual)


def part_of(package: Package, source: str, kind: str, usual: str) -> str:
    return next(iter(related(package, source, kind).values()), usual)


def related(package: Package, source: str, *kinds: str) -> dict[str, str]:
    """List the parts of some kinds that a part refers to, by id."""
    folder, name = posixpath.split(source)
    listing = posixpath.join(folder, "_rels", name + ".rels")
    return {
        one.get("Id"): part
        for one in (package.elements(listing, "Relationship") if listing in package else ())
        if one.get("Type", "").rpartition("/")[2] in kinds
        and (part := resolved(source, one.get("Target", ""))) in package
    }


def is_on(switch: Element | None) -> bool:
    """Read one of Word's properties, which are on unless their value denies it."""
    return switch is not None and attribute(switch, "val") in ("", *TRUE)


def text_of(source: Element) -> str:
    """Join the runs of a text. One word may span several."""
    return "".join(text for text, _ in _runs(source))


def _runs(source: Element, *, is_struck: bool = False) -> Iterator[tuple[str, bool]]:
    is_raised = False
    for one in source:
        name = name_of(one)
        if name == "t" or name in _CHARACTERS:
            text = _CHARACTERS.get(name, one.text or "")
            # Ten to the third is not 103.
            yield text.translate(_RAISED) if is_raised else text, is_struck
        elif name == "rPr":
            is_struck = one.get("strike", "noStrike") != "noStrike" or is_on(one.find("{*}strike"))
            is_raised = integer(one.get("baseline", "").rstrip("%"), 0) > 0 or any(
                attribute(place, "val") == "superscript" for place in one.iterchildren("{*}vertAlign")
            )
        elif name not in _NO_TEXT:
            yield from _runs(one, is_struck=is_struck)


class Blocks:
    """Converter of one part's paragraphs, tables and pictures. `begun` may prepare each paragraph."""

    def __init__(
        self,
        package: Package,
        part: str,
        found: Extraction,
        begun: Callable[[Element, Element], None] = lambda source, made: None,
    ) -> None:
        self._package = package
        self._part = part
        self._found = found
        self._begun = begun
        self._pictures = related(package, part, "image")

    def of(self, source: Element) -> Element:
        root = element("div")
        remove_hidden_shapes(source, self._found)
        self._add(source, root)
        return root

    def _add(self, source: Element, into: Element) -> None:
        for one in source:
            match name_of(one):
                case "Fallback" | "rPr" | "pPr":
                    pass
                case "p":
                    self._begun(one, paragraph := element("p", into))
                    for text, is_struck in _runs(one):
                        write(element("s", paragraph) if is_struck else paragraph, text)
                    self._add(one, into)
                case "text":
                    # Comments on slides have no paragraphs.
                    element("p", into, text_of(one) or one.text or "")
                case name if (
                    name in PICTURES and (picture := picture_of(one, self._pictures, self._found)) is not None
                ):
                    element("p", into).append(picture)
                case "tbl" | "tr" as name:
                    self._add(one, element("table" if name == "tbl" else "tr", into))
                case "tc":
                    self._add_cell(one, into)
                case _:
                    self._add(one, into)

    def _add_cell(self, source: Element, row: Element) -> None:
        if source.get("hMerge") in TRUE or source.get("vMerge") in TRUE:
            element(COVERED, row)
            if has_text(source):
                self._found.hidden.add(Hidden.CELLS)
        elif (span := source.find("{*}tcPr/{*}gridSpan")) is None:
            self._add(source, cell(row, integer(source.get("gridSpan")), integer(source.get("rowSpan"))))
        else:
            # Word, unlike PowerPoint, has no elements for the covered cells.
            columns = min(integer(attribute(span, "val")), MAX_SPAN)
            self._add(source, cell(row, columns))
            row.extend(element(COVERED) for _ in range(columns - 1))


def picture_of(source: Element, parts: dict[str, str], found: Extraction) -> Element | None:
    """Make the `img` for one of `PICTURES`. Its `src` is empty if the file does not hold it as a picture."""
    key = next(filter(None, (attribute(source, name) for name in ("embed", "link", "id", "dm"))), None)
    if key is None:
        return None
    if (crop := source.find("../{*}srcRect")) is not None:
        edges = [amount(crop.get(edge[0], ""), 100_000) for edge in _EDGES]
    else:
        edges = [amount(source.get(f"crop{edge}", "")) for edge in _EDGES]
    if (fill := source.find("../{*}stretch/{*}fillRect")) is not None:
        # A picture that fills a shape is cropped by reaching beyond it.
        beyond = [-amount(fill.get(edge[0], ""), 100_000) for edge in _EDGES]
        scales = [(1 - sum(edges[axis::2])) / (1 + sum(beyond[axis::2]) or 1) for axis in (0, 1)]
        edges = [edge + max(beyond[at], 0) * scales[at % 2] for at, edge in enumerate(edges)]
    words = attribute(source, "title") or _DRAWN.get(name_of(source), "")
    frame = next(source.iterancestors("{*}inline", "{*}anchor"), source)
    for stated in frame.iterfind("{*}docPr"):
        words = stated.get("descr", "").strip() or stated.get("title") or words
    return element("img", src=picture_name(parts.get(key, ""), edges, found), alt=words)


def has_text(source: Element) -> bool:
    return any((one.text or "").strip() for one in source.iter("{*}t"))


def remove_hidden_shapes(root: Element, found: Extraction) -> None:
    for one in list(root.iter("{*}cNvPr", "{*}docPr", *(f"{{*}}{name}" for name in _VML_SHAPES))):
        if one.get("hidden") in TRUE or "visibility:hidden" in one.get("style", "").replace(" ", ""):
            shape = one if name_of(one) not in ("cNvPr", "docPr") else one.getparent()
            shape = shape.getparent() if name_of(shape).startswith("nv") else shape
            if has_text(shape) or references(shape) or shape.find(".//{*}blip") is not None:
                found.hidden.add(Hidden.TEXT)
            shape.clear()


def references(root: Element) -> set[str]:
    """Gather the ids of the charts, diagrams, headers and footers that a part shows."""
    found = root.iter("{*}chart", "{*}relIds", "{*}headerReference", "{*}footerReference")
    return {value for one in found for value in one.values()}


def parts_beside(package: Package, source: str, unseen: set[str], *kinds: str) -> list[str]:
    """List the parts with more text, except those whose ids are `unseen`."""
    return sorted({part for key, part in related(package, source, *kinds).items() if key not in unseen})
