"""Reader of PowerPoint files."""

from __future__ import annotations

from typing import BinaryIO

from pknd.formats.hidden_content import Aside, HiddenContent
from pknd.formats.media.documents.blocks import BULLET, Element, list_marker, make_element, paragraph_texts
from pknd.formats.media.documents.covered_slides import pptx_covered_pictures, pptx_texts_beside
from pknd.formats.media.documents.extraction import Extraction
from pknd.formats.media.documents.formulas import formula_to_text
from pknd.formats.media.documents.numbering import ListCounter, ListLevel
from pknd.formats.media.documents.office import (
    BlockConverter,
    auxiliary_parts,
    join_runs,
    open_package,
    referenced_ids,
    related_parts,
)
from pknd.formats.media.documents.package import get_attribute, parse_int

_AUXILIARY_PART_KINDS = ("diagramData", "chart")
_NUMBER_STYLES = {"alphaLc": "a", "alphaUc": "A", "romanLc": "i", "romanUc": "I"}
_LABEL_TEMPLATES = {"ParenBoth": "({})", "ParenR": "{})", "Plain": "{}"}


def read_pptx(file: BinaryIO, extraction: Extraction) -> None:
    package, main = open_package(file, extraction, "ppt/presentation.xml")
    slides = related_parts(package, main, "slide")
    order = (
        [get_attribute(slide_id, "id") for slide_id in package.iter_elements(main, "sldId")] if slides else []
    )
    # A tiny file could list one slide thousands of times.
    listed_parts = dict.fromkeys(slides[key] for key in order if key in slides)
    parts = list(listed_parts) or package.numbered_parts("ppt/slides/slide")
    sizes = [dict(size.attrib) for size in package.iter_elements(main, "sldSz")] if slides else []
    for number, part in enumerate(parts, 1):
        extraction.check_deadline()
        extraction.begin_page()
        slide = package.parse_part(part, extraction)
        if slide.get("show") in ("0", "false"):
            extraction.hidden.add(HiddenContent.SLIDES)
            continue
        extraction.covered_pictures = [*extraction.covered_pictures, *pptx_covered_pictures(slide, number)]
        for formula in list(slide.iter("{*}oMath")):
            formula[:] = [make_element("t", text=formula_to_text(formula))]
        shapes_beside = make_element("div")
        shapes_beside.extend(pptx_texts_beside(slide, sizes[0]) if sizes else ())
        original_ids = referenced_ids(slide)
        blocks = BlockConverter(package, part, extraction, _ParagraphStyler().on_paragraph).convert(slide)
        if extraction.lines:
            extraction.add_block(make_element("hr"))
        else:
            extraction.offer_title(
                " ".join(text for heading in blocks.iter("h2") for text in paragraph_texts(heading))
            )
        extraction.add_block(blocks)
        for other in auxiliary_parts(
            package, part, original_ids - referenced_ids(slide), *_AUXILIARY_PART_KINDS
        ):
            extraction.add_block(
                BlockConverter(package, other, extraction).convert(package.parse_part(other, extraction))
            )
        if len(shapes_beside):
            blocks_beside = BlockConverter(package, part, extraction).convert(shapes_beside)
            extraction.add_aside(Aside.BESIDE_SLIDES, blocks_beside)
        for other in related_parts(package, part, "comments").values():
            comments = BlockConverter(package, other, extraction).convert(
                package.parse_part(other, extraction)
            )
            extraction.add_aside(Aside.COMMENTS, comments)
        for notes in related_parts(package, part, "notesSlide").values():
            tree = package.parse_part(notes, extraction)
            for shape in [
                candidate
                for candidate in tree.iter("{*}sp")
                if _placeholder_type(candidate) in ("sldNum", "dt")
            ]:
                shape.clear()
            notes_blockquote = BlockConverter(package, notes, extraction).convert(tree)
            notes_blockquote.tag = "blockquote"
            extraction.add_aside(Aside.SPEAKER_NOTES, notes_blockquote)


def _placeholder_type(shape: Element | None) -> str | None:
    """Return the type of the placeholder that a shape fills, such as "title", or None."""
    placeholder = None if shape is None else shape.find("*/*/{*}ph")
    return None if placeholder is None else str(placeholder.get("type", "body"))


class _ParagraphStyler:
    """Styler that turns a slide's paragraphs into headings and list items."""

    def __init__(self) -> None:
        self._current_text_body: Element | None = None
        self._counter = ListCounter()
        self._list_level_by_depth: dict[int, ListLevel] = {}

    def on_paragraph(self, source: Element, paragraph: Element) -> None:
        body = source.getparent()
        role = _placeholder_type(next(source.iterancestors("{*}sp"), None))
        depth = parse_int(next((properties.get("lvl") for properties in source.iterfind("{*}pPr")), None), 0)
        number = source.find("{*}pPr/{*}buAutoNum")
        if not join_runs(source).strip():
            return
        if body is not self._current_text_body or (
            number is None and depth <= min(self._list_level_by_depth, default=0)
        ):
            self._current_text_body, self._counter, self._list_level_by_depth = body, ListCounter(), {}
        if role in ("title", "ctrTitle"):
            paragraph.tag = "h2"
        elif number is not None:
            kind = number.get("type", "")
            label = next(
                (template for end, template in _LABEL_TEMPLATES.items() if kind.endswith(end)), "{}."
            )
            self._list_level_by_depth[depth] = ListLevel(
                label.format(f"%{depth + 1}"),
                _NUMBER_STYLES.get(kind[:7], "1"),
                parse_int(number.get("startAt")),
            )
            paragraph.text = list_marker(depth, self._counter.next_label(self._list_level_by_depth, depth))
        elif source.find("{*}pPr/{*}buChar") is not None or (
            role == "body" and len(body.findall("{*}p")) > 1 and source.find("{*}pPr/{*}buNone") is None
        ):
            paragraph.text = list_marker(depth, BULLET)
