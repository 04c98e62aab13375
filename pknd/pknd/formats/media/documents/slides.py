"""Reader of PowerPoint files."""

from __future__ import annotations

from typing import BinaryIO

from pknd.formats.media.documents.blocks import BULLET, Element, element, entry_mark, paragraphs
from pknd.formats.media.documents.extraction import Extraction
from pknd.formats.media.documents.formulas import linear
from pknd.formats.media.documents.numbering import Count, Level
from pknd.formats.media.documents.office import Blocks, opened, parts_beside, references, related, text_of
from pknd.formats.media.documents.package import attribute, integer
from pknd.formats.media.facts import Hidden

_BESIDE = ("diagramData", "chart", "comments")
_STYLES = {"alphaLc": "a", "alphaUc": "A", "romanLc": "i", "romanUc": "I"}
_LABELS = {"ParenBoth": "({})", "ParenR": "{})", "Plain": "{}"}


def read_pptx(file: BinaryIO, found: Extraction) -> None:
    package, main = opened(file, found, "ppt/presentation.xml")
    slides = related(package, main, "slide")
    order = [attribute(one, "id") for one in package.elements(main, "sldId")] if slides else []
    parts = [slides[key] for key in order if key in slides] or package.numbered("ppt/slides/slide")
    for part in parts:
        found.check_time()
        found.begin_page()
        slide = package.tree(part, found)
        if slide.get("show") in ("0", "false"):
            found.hidden.add(Hidden.SLIDES)
            continue
        for formula in list(slide.iter("{*}oMath")):
            formula[:] = [element("t", text=linear(formula))]
        referred = references(slide)
        blocks = Blocks(package, part, found, _Paragraphs().begin).of(slide)
        if found.lines:
            found.show(element("hr"))
        else:
            found.offer_title(" ".join(text for one in blocks.iter("h2") for text in paragraphs(one)))
        found.show(blocks)
        for other in parts_beside(package, part, referred - references(slide), *_BESIDE):
            found.show(Blocks(package, other, found).of(package.tree(other, found)))
        for notes in related(package, part, "notesSlide").values():
            tree = package.tree(notes, found)
            for shape in [one for one in tree.iter("{*}sp") if _role(one) in ("sldNum", "dt")]:
                shape.clear()
            quote = Blocks(package, notes, found).of(tree)
            quote.tag = "blockquote"
            if any(paragraphs(quote)):
                found.show(quote)


def _role(shape: Element | None) -> str | None:
    """Name the placeholder that a shape fills."""
    place = None if shape is None else shape.find("*/*/{*}ph")
    return None if place is None else str(place.get("type", "body"))


class _Paragraphs:
    """Marker of a slide's title and list entries."""

    def __init__(self) -> None:
        self._body: Element | None = None
        self._count = Count()
        self._levels: dict[int, Level] = {}

    def begin(self, source: Element, made: Element) -> None:
        body, role = source.getparent(), _role(next(source.iterancestors("{*}sp"), None))
        depth = integer(next((one.get("lvl") for one in source.iterfind("{*}pPr")), None), 0)
        number = source.find("{*}pPr/{*}buAutoNum")
        if not text_of(source).strip():
            return
        if body is not self._body or (number is None and depth <= min(self._levels, default=0)):
            self._body, self._count, self._levels = body, Count(), {}
        if role in ("title", "ctrTitle"):
            made.tag = "h2"
        elif number is not None:
            kind = number.get("type", "")
            label = next((one for end, one in _LABELS.items() if kind.endswith(end)), "{}.")
            self._levels[depth] = Level(
                label.format(f"%{depth + 1}"), _STYLES.get(kind[:7], "1"), integer(number.get("startAt"))
            )
            made.text = entry_mark(depth, self._count.next(self._levels, depth))
        elif source.find("{*}pPr/{*}buChar") is not None or (
            role == "body" and len(body.findall("{*}p")) > 1 and source.find("{*}pPr/{*}buNone") is None
        ):
            made.text = entry_mark(depth, BULLET)
