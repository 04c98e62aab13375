"""Reader of Word files.

Mammoth makes the layout. It knows neither hidden text nor automatic numbers, so it gets a copy in which
those are settled. The text is read from that copy directly, which is many times quicker.
"""

from __future__ import annotations

import io
from copy import deepcopy
from typing import BinaryIO
from zipfile import ZipFile

import mammoth
from lxml import etree

from pknd.formats.capture.syntax.html_markdown import parsed_html
from pknd.formats.media.documents.blocks import BULLET, MOST_SPAN, Element, element, entry_mark, paragraphs
from pknd.formats.media.documents.extraction import Extraction
from pknd.formats.media.documents.formulas import linear
from pknd.formats.media.documents.office import Blocks, opened, part_of, related, text_of
from pknd.formats.media.documents.package import Package, integer, is_within, name_of
from pknd.formats.media.documents.word_styles import Numbers, Styles, value
from pknd.formats.media.facts import Hidden

_NOTES = ("footnotes", "endnotes")
_BESIDE = ("diagramData", "chart", "comments", "header", "footer")
_MOST_ELEMENTS = 150_000
"""Mammoth takes some seconds for so many. A longer document gets a simpler layout."""
_STYLE_MAP = """
p[style-name='Quote'] => blockquote > p:fresh
p[style-name='Intense Quote'] => blockquote > p:fresh
r[style-name='Emphasis'] => em
"""


def read_docx(file: BinaryIO, found: Extraction) -> None:
    package, main = opened(file, found, "word/document.xml")
    settler = _Settler(package, main, found)
    trees = {
        part: settler.settled(part) for part in (main, *sorted(related(package, main, *_NOTES).values()))
    }
    layout = None
    if found.layout is not None and settler.elements <= _MOST_ELEMENTS:
        layout = _layout(package, trees, settler.style_names())
        found.layout.extend(() if layout is None else (layout,))
    for part, tree in trees.items():
        blocks = Blocks(package, part, found, _mark_heading).of(tree)
        if layout is None:
            found.show(blocks)
        else:
            for text in paragraphs(blocks):
                found.add(text)
    seen: set[str] = set()
    for part in sorted(set(related(package, main, *_BESIDE).values())):
        for text in paragraphs(Blocks(package, part, found).of(settler.settled(part))):
            # A page number alone says nothing, and sections repeat their headers.
            if text not in seen and any(map(str.isalpha, text)):
                if not seen:
                    found.show(element("hr"))
                seen.add(text)
                found.show(element("p", text=text))


def _mark_heading(source: Element, made: Element) -> None:
    if (style := value(source, "pPr/pStyle") or "").startswith("Heading") and style[7:] in tuple("123456"):
        made.tag = f"h{style[7:]}"


def _layout(package: Package, trees: dict[str, Element], styles: bytes) -> Element | None:
    """Let Mammoth convert the settled parts. Each picture in its copy holds only its own name."""
    copy = io.BytesIO()
    with ZipFile(copy, "w") as archive:
        pictures = {one for part in trees for one in related(package, part, "image").values()}
        for part in package.names():
            if part in trees:
                archive.writestr(part, etree.tostring(trees[part]))
            elif part.endswith("/styles.xml"):
                archive.writestr(part, styles)
            elif part in pictures:
                archive.writestr(part, part)
            elif part.endswith((".rels", "[Content_Types].xml")):
                archive.writestr(part, b"".join(package.chunks(part)))

    def source(picture: Element) -> dict[str, str]:
        try:
            with picture.open() as name:
                return {"src": name.read().decode(), "alt": picture.alt_text or ""}
        except Exception:  # it lies outside the file, or is missing
            return {}

    try:
        html = mammoth.convert_to_html(
            copy,
            style_map=_STYLE_MAP,
            include_embedded_style_map=False,
            convert_image=mammoth.images.img_element(source),
        ).value
    except Exception:  # the simpler layout takes what Mammoth refuses
        return None
    root = parsed_html(f"<div>{html}</div>") if html else None
    return None if root is None else root.find("body/div")


class _Settler:
    """Rewriter of a document's parts, so that they hold plainly what Word shows."""

    def __init__(self, package: Package, main: str, found: Extraction) -> None:
        self.elements = 0
        self._package = package
        self._found = found
        self._is_at_top = True
        styles, lists = (
            package.tree(part, found) if part in package else element("none")
            for part in (part_of(package, main, kind, f"word/{kind}.xml") for kind in ("styles", "numbering"))
        )
        self._defined = styles
        self._styles = Styles(styles)
        self._numbers = Numbers(lists, self._styles)

    def style_names(self) -> bytes:
        """Write the styles with nothing but their names. Parsing them whole takes most of Mammoth's time."""
        root = deepcopy(self._defined)
        etree.strip_elements(root, "{*}latentStyles", "{*}docDefaults")
        for style in root:
            style[:] = style.findall("{*}name")
        return bytes(etree.tostring(root))

    def settled(self, part: str) -> Element:
        root = self._package.tree(part, self._found)
        self._remove_deleted(root)
        for choice in list(root.iter("{*}AlternateContent")):
            # Both say the same. Mammoth reads the older form, and a list in it must count once.
            forms = choice.findall("{*}Fallback") or choice.findall("{*}Choice")
            for one in list(forms[0]) if forms else ():
                choice.addprevious(one)
            choice.getparent().remove(choice)
        for formula in list(root.iter("{*}oMathPara", "{*}oMath")):
            if (paragraph := next(formula.iterancestors("{*}p"), None)) is not None:
                formula.getparent().replace(formula, _run(paragraph, linear(formula)))
        for row in root.iter("{*}tr"):
            skipped = min(integer(value(row, "trPr/gridBefore"), 0), MOST_SPAN)
            row[:0] = [_sibling(row, "tc") for _ in range(skipped)]
        for paragraph in list(root.iter("{*}p")):
            if is_within(paragraph, root.tag):
                self._settle(paragraph)
            self._found.check_time()
        self.elements += sum(1 for _ in root.iter())
        return root

    def _remove_deleted(self, root: Element) -> None:
        for one in list(root.iter("{*}del", "{*}moveFrom")):
            parent = one.getparent()
            if name_of(parent) == "rPr":
                continue
            gone = parent.getparent() if name_of(parent) == "trPr" else one
            if name_of(one) == "del" and any(text.text for text in gone.iter("{*}delText", "{*}t")):
                self._found.hidden.add(Hidden.DELETIONS)
            gone.getparent().remove(gone)

    def _settle(self, paragraph: Element) -> None:
        table = next(paragraph.iterancestors("{*}tbl"), None)
        styles = (value(table, "tblPr/tblStyle"), self._styles.of(paragraph))
        for run in list(paragraph.iter("{*}r")):
            if next(run.iterancestors("{*}p"), None) is paragraph:
                self._settle_run(run, styles)
        text, end = text_of(paragraph), paragraph.find("{*}pPr/{*}rPr")
        is_gone = value(end, "del") is not None or value(end, "moveFrom") is not None
        if not text and (is_gone or "vanish" in self._styles.switches(end, *styles)):
            return
        if self._is_at_top and self._styles.is_title(paragraph):
            self._found.offer_title(text)
        self._is_at_top = self._is_at_top and not text.strip()
        heading, entry = self._styles.heading(paragraph), self._numbers.next(paragraph)
        if entry is not None and entry[1] and text.strip() and not (heading and entry[1] == BULLET):
            paragraph.insert(0, _run(paragraph, entry_mark(*entry)))
        if heading is not None and (style := paragraph.find("{*}pPr")) is not None:
            etree.strip_elements(style, "{*}pStyle")
            name = _sibling(paragraph, "pStyle")
            name.set(_sibling(paragraph, "val").tag, f"Heading{min(heading, 6)}")
            style.insert(0, name)

    def _settle_run(self, run: Element, styles: tuple[str | None, ...]) -> None:
        properties = run.find("{*}rPr")
        switches = self._styles.switches(properties, *styles)
        if "vanish" in switches:
            if any((one.text or "").strip() for one in run.iter("{*}t")):
                self._found.hidden.add(Hidden.TEXT)
            # The marks of fields must stay in pairs.
            run[:] = run.findall("{*}fldChar")
        elif switches:
            if properties is None:
                run.insert(0, properties := _sibling(run, "rPr"))
            properties.insert(0, _sibling(run, "strike"))
            for old in properties.findall("{*}strike")[1:]:
                properties.remove(old)


def _sibling(other: Element, name: str) -> Element:
    """Make an element in the namespace of another one. Word has two."""
    return etree.Element(etree.QName(etree.QName(other).namespace, name))


def _run(paragraph: Element, text: str) -> Element:
    run, words = _sibling(paragraph, "r"), _sibling(paragraph, "t")
    words.text = text
    run.append(words)
    return run
