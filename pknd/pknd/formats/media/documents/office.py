"""Parts, paragraphs and tables that Word, PowerPoint and Excel files share (Office Open XML, ECMA-376)."""

import posixpath
from collections.abc import Callable, Iterator
from typing import BinaryIO

from pknd.formats.hidden_content import HiddenContent
from pknd.formats.media.documents.blocks import (
    COVERED_CELL_TAG,
    MAX_SPAN,
    Element,
    add_cell,
    append_text,
    make_element,
)
from pknd.formats.media.documents.charts import ChartSource, chart_table
from pknd.formats.media.documents.extraction import Extraction
from pknd.formats.media.documents.package import Package, get_attribute, local_name, parse_int, resolve_part
from pknd.formats.media.documents.pictures import make_picture_name, parse_measure

TRUE_VALUES = ("1", "true", "on")
_DRAWING_ALT_TEXTS = {"chart": "A chart", "relIds": "A diagram", "contentPart": "A drawing"}
PICTURE_TAGS = ("blip", "imagedata", *_DRAWING_ALT_TEXTS)
"""Names of the elements that may show a picture."""
_VML_SHAPES = ("shape", "rect", "roundrect", "group", "oval", "line", "polyline", "arc", "curve", "image")
_CROP_EDGE_NAMES = ("left", "top", "right", "bottom")
_CHARACTER_BY_TAG = {"tab": "\t", "ptab": "\t", "br": "\n", "cr": "\n", "noBreakHyphen": "-"}
_TO_SUPERSCRIPT = str.maketrans("0123456789+-−", "⁰¹²³⁴⁵⁶⁷⁸⁹⁺⁻⁻")
_SKIPPED_TAGS = frozenset({"p", "pPr", "rPh", "rt", "Fallback"})
"""Tags that are skipped when a paragraph's text is collected.

They are those of tab stops, ruby text, fallbacks and nested paragraphs. Nested paragraphs are read
separately.
"""


def open_package(file: BinaryIO, extraction: Extraction, default_main: str) -> tuple[Package, str]:
    """Open an Office file and extract its title and date. Return the package and its main part's name."""
    package = Package(file)
    package.note_embedded_data(extraction)
    package.extract_metadata(
        find_part(package, "", "core-properties", "docProps/core.xml"), extraction, "created", "modified"
    )
    return package, find_part(package, "", "officeDocument", default_main)


def find_part(package: Package, source: str, kind: str, default: str) -> str:
    """Return the name of the first part of type `kind` that the part `source` refers to.

    Return `default` if there is no such part.
    """
    return next(iter(related_parts(package, source, kind).values()), default)


def related_parts(package: Package, source: str, *kinds: str) -> dict[str, str]:
    """Map relationship ids to the parts of the given kinds that the part `source` refers to."""
    targets = related_targets(package, source, *kinds).items()
    return {key: part for key, target in targets if (part := resolve_part(source, target)) in package}


def related_targets(package: Package, source: str, *kinds: str) -> dict[str, str]:
    """Map relationship ids to their targets as they are written. That of a hyperlink is its address."""
    folder, name = posixpath.split(source)
    listing = posixpath.join(folder, "_rels", name + ".rels")
    return {
        relationship.get("Id"): relationship.get("Target", "")
        for relationship in (package.iter_elements(listing, "Relationship") if listing in package else ())
        if relationship.get("Type", "").rpartition("/")[2] in kinds
    }


def is_switched_on(switch: Element | None) -> bool:
    """Tell whether a boolean Word property is on. It is on if present, unless its value says otherwise."""
    return switch is not None and get_attribute(switch, "val") in ("", *TRUE_VALUES)


def join_runs(source: Element) -> str:
    """Join an element's runs (pieces of equal formatting) into one text. A word may span several runs."""
    return "".join(text for text, _, _ in _iter_runs(source))


def _iter_runs(source: Element, *, is_struck: bool = False) -> Iterator[tuple[str, bool, Element | None]]:
    """Yield each piece of text, whether it is struck out, and its link."""
    link = None
    is_superscript = False
    for child in source:
        name = local_name(child)
        if name == "t" or name in _CHARACTER_BY_TAG:
            text = _CHARACTER_BY_TAG.get(name, child.text or "")
            # Ten to the third is not 103.
            yield text.translate(_TO_SUPERSCRIPT) if is_superscript else text, is_struck, link
        elif name == "rPr":
            link = child.find("{*}hlinkClick")
            is_struck = child.get("strike", "noStrike") != "noStrike" or is_switched_on(
                child.find("{*}strike")
            )
            is_superscript = parse_int(child.get("baseline", "").rstrip("%"), 0) > 0 or any(
                get_attribute(alignment, "val") == "superscript"
                for alignment in child.iterchildren("{*}vertAlign")
            )
        elif name not in _SKIPPED_TAGS:
            yield from _iter_runs(child, is_struck=is_struck)


class BlockConverter:
    """Converter of one part's paragraphs, tables and pictures to HTML elements.

    `on_paragraph` is called with each source paragraph and its new, empty HTML element. With
    `chart_source`, each chart is followed by its titles and its visible values.
    """

    def __init__(
        self,
        package: Package,
        part: str,
        extraction: Extraction,
        on_paragraph: Callable[[Element, Element], None] = lambda source, paragraph: None,
        chart_source: ChartSource | None = None,
    ) -> None:
        self._package = package
        self._part = part
        self._extraction = extraction
        self._on_paragraph = on_paragraph
        self._chart_source = chart_source
        self._pictures = related_parts(package, part, "image")
        self._addresses = related_targets(package, part, "hyperlink")
        self._charts = related_parts(package, part, "chart") if chart_source else {}

    def convert(self, source: Element) -> Element:
        root = make_element("div")
        remove_hidden_shapes(source, self._extraction)
        self._add_children(source, root)
        return root

    def _add_children(self, source: Element, parent: Element) -> None:
        for child in source:
            match local_name(child):
                case "Fallback" | "rPr" | "pPr":
                    pass
                case "numCache" | "strCache":
                    pass  # A chart's points have no paragraphs, and walking a million of them takes seconds.
                case "p":
                    self._on_paragraph(child, paragraph := make_element("p", parent))
                    self._add_runs(child, paragraph)
                    self._add_children(child, parent)
                case "text":
                    # Comments on slides have no paragraphs.
                    make_element("p", parent, join_runs(child) or child.text or "")
                case name if (
                    name in PICTURE_TAGS
                    and (picture := make_picture(child, self._pictures, self._extraction)) is not None
                ):
                    make_element("p", parent).append(picture)
                    self._add_chart(get_attribute(child, "id"), parent)
                case "tbl" | "tr" as name:
                    self._add_children(child, make_element("table" if name == "tbl" else "tr", parent))
                case "tc":
                    self._add_cell(child, parent)
                case _:
                    self._add_children(child, parent)

    def _add_runs(self, source: Element, paragraph: Element) -> None:
        shape_link = source.find("../../*/{*}cNvPr/{*}hlinkClick") if self._addresses else None
        parent = paragraph
        for text, is_struck, run_link in _iter_runs(source):
            link = shape_link if run_link is None else run_link
            address = None if link is None else self._addresses.get(get_attribute(link, "id"))
            if address != parent.get("href"):
                parent = make_element("a", paragraph, href=address) if address else paragraph
            append_text(make_element("s", parent) if is_struck else parent, text)

    def _add_chart(self, key: str, parent: Element) -> None:
        # A tiny file could show one chart thousands of times.
        if self._chart_source and (part := self._charts.pop(key, None)):
            chart = self._package.parse_part(part, self._extraction)
            parent.append(BlockConverter(self._package, part, self._extraction).convert(chart))
            parent.append(chart_table(chart, self._chart_source))

    def _add_cell(self, source: Element, row: Element) -> None:
        if source.get("hMerge") in TRUE_VALUES or source.get("vMerge") in TRUE_VALUES:
            make_element(COVERED_CELL_TAG, row)
            if has_text(source):
                self._extraction.hidden.add(HiddenContent.CELLS)
        elif (span := source.find("{*}tcPr/{*}gridSpan")) is None:
            self._add_children(
                source, add_cell(row, parse_int(source.get("gridSpan")), parse_int(source.get("rowSpan")))
            )
        else:
            # Word, unlike PowerPoint, has no elements for the covered cells.
            columns = min(parse_int(get_attribute(span, "val")), MAX_SPAN)
            self._add_children(source, add_cell(row, columns))
            row.extend(make_element(COVERED_CELL_TAG) for _ in range(columns - 1))


def make_picture(source: Element, parts: dict[str, str], extraction: Extraction) -> Element | None:
    """Make the HTML `img` element for an element whose tag is in `PICTURE_TAGS`.

    The `src` attribute is empty if the file has no data for the picture.
    """
    key = next(filter(None, (get_attribute(source, name) for name in ("embed", "link", "id", "dm"))), None)
    if key is None:
        return None
    if (crop := source.find("../{*}srcRect")) is not None:
        edges = [parse_measure(crop.get(edge[0], ""), 100_000) for edge in _CROP_EDGE_NAMES]
    else:
        edges = [parse_measure(source.get(f"crop{edge}", "")) for edge in _CROP_EDGE_NAMES]
    if (fill := source.find("../{*}stretch/{*}fillRect")) is not None:
        # A picture that fills a shape is cropped by reaching beyond it.
        overhang = [-parse_measure(fill.get(edge[0], ""), 100_000) for edge in _CROP_EDGE_NAMES]
        scales = [(1 - sum(edges[axis::2])) / (1 + sum(overhang[axis::2]) or 1) for axis in (0, 1)]
        edges = [edge + max(overhang[index], 0) * scales[index % 2] for index, edge in enumerate(edges)]
    alt_text = get_attribute(source, "title") or _DRAWING_ALT_TEXTS.get(local_name(source), "")
    frame = next(source.iterancestors("{*}inline", "{*}anchor"), source)
    for properties in frame.iterfind("{*}docPr"):
        alt_text = properties.get("descr", "").strip() or properties.get("title") or alt_text
    return make_element("img", src=make_picture_name(parts.get(key, ""), edges, extraction), alt=alt_text)


def has_text(source: Element) -> bool:
    return any((text.text or "").strip() for text in source.iter("{*}t"))


def remove_hidden_shapes(root: Element, extraction: Extraction) -> None:
    for node in list(root.iter("{*}cNvPr", "{*}docPr", *(f"{{*}}{name}" for name in _VML_SHAPES))):
        if node.get("hidden") in TRUE_VALUES or "visibility:hidden" in node.get("style", "").replace(" ", ""):
            shape = node if local_name(node) not in ("cNvPr", "docPr") else node.getparent()
            shape = shape.getparent() if local_name(shape).startswith("nv") else shape
            if has_text(shape) or referenced_ids(shape) or shape.find(".//{*}blip") is not None:
                extraction.hidden.add(HiddenContent.TEXT)
            shape.clear()


def referenced_ids(root: Element) -> set[str]:
    """Gather the ids of the charts, diagrams, headers and footers that a part shows."""
    nodes = root.iter("{*}chart", "{*}relIds", "{*}headerReference", "{*}footerReference")
    return {value for reference in nodes for value in reference.values()}


def auxiliary_parts(package: Package, source: str, hidden_ids: set[str], *kinds: str) -> list[str]:
    """List the parts with additional text, such as charts and headers, that the part `source` refers to.

    Relationships whose ids are in `hidden_ids` are skipped.
    """
    return sorted(
        {part for key, part in related_parts(package, source, *kinds).items() if key not in hidden_ids}
    )
