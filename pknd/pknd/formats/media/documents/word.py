"""Reader of Word files.

Mammoth makes the layout. It knows neither hidden text nor automatic numbers, so it gets a copy in which
those are settled. The text is read from that copy directly, which is many times quicker.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator
from copy import deepcopy
from typing import BinaryIO

from lxml import etree

from pknd.formats.capture.syntax.lost_words import lost_words
from pknd.formats.media.documents.blocks import BULLET, MAX_SPAN, Element, element, entry_mark, paragraphs
from pknd.formats.media.documents.covers import covered_in_word
from pknd.formats.media.documents.extraction import Extraction
from pknd.formats.media.documents.formulas import linear
from pknd.formats.media.documents.office import (
    TRUE,
    Blocks,
    has_text,
    is_on,
    opened,
    part_of,
    parts_beside,
    references,
    related,
    remove_hidden_shapes,
    text_of,
)
from pknd.formats.media.documents.package import Package, attribute, integer, is_within, name_of
from pknd.formats.media.documents.word_layout import sibling, word_layout
from pknd.formats.media.documents.word_styles import Numbers, Styles, value
from pknd.formats.media.facts import Hidden
from pknd.formats.missing_text import Problem

_NOTES = ("footnotes", "endnotes")
_BESIDE = ("diagramData", "chart", "comments", "header", "footer")
_MAX_ELEMENTS = 60_000
"""Mammoth takes some seconds for so many. A longer document gets a simpler layout."""
SIMPLER = "pkn shows this document without its emphasis and links. The original file has them."
_RUBY_FIELD = re.compile(r"EQ .{0,200}?\\s\\up ?\d+\(([^()]*)\)[,;]([^()]*)\)")
_BUTTON_FIELD = re.compile(r"(?:MACRO|GOTO)BUTTON +\S+ +(.*)")


def read_docx(file: BinaryIO, found: Extraction) -> None:
    package, main = opened(file, found, "word/document.xml")
    settler = _Settler(package, main, found)
    trees = {
        part: settler.settled(part) for part in (main, *sorted(related(package, main, *_NOTES).values()))
    }
    _remove_unnamed_notes(trees[main], trees.values())
    found.covered = covered_in_word(trees[main])
    layout = None
    if found.layout is not None:
        found.expected = "".join(text for tree in trees.values() for text in _all_text(tree))
        if settler.elements <= _MAX_ELEMENTS:
            layout = word_layout(package, trees, settler.style_names(), found)
        if layout is not None and lost_words(found.expected, " ".join(layout.itertext())):
            layout = None
        found.layout.append(element("p", text=SIMPLER) if layout is None else layout)
    for part, tree in trees.items() if layout is None else ():
        found.show(Blocks(package, part, found, _mark_heading).of(tree))
    seen: set[str] = set()
    for part in parts_beside(package, main, settler.unseen[main], *_BESIDE):
        for text in paragraphs(Blocks(package, part, found).of(settler.settled(part))):
            # A page number alone says nothing, and sections repeat their headers.
            if text not in seen and any(map(str.isalpha, text)):
                if not seen:
                    found.show(element("hr"))
                seen.add(text)
                found.show(element("p", text=text))


def _remove_unnamed_notes(main: Element, trees: Iterable[Element]) -> None:
    """Remove the footnotes of hidden and deleted text."""
    marks = main.iter("{*}footnoteReference", "{*}endnoteReference")
    named = {(name_of(one).removesuffix("Reference"), attribute(one, "id")) for one in marks}
    for note in [one for tree in trees for one in tree.iter("{*}footnote", "{*}endnote")]:
        if (name_of(note), attribute(note, "id")) not in named:
            note.getparent().remove(note)


def _mark_heading(source: Element, made: Element) -> None:
    if (style := value(source, "pPr/pStyle") or "").startswith("Heading") and style[7:] in tuple("123456"):
        made.tag = f"h{style[7:]}"


def _all_text(root: Element) -> Iterator[str]:
    """Yield the text of a part, whatever elements it stands in."""
    for event, one in etree.iterwalk(root, events=("start", "end")):
        if (name := name_of(one)) == "t":
            yield one.text or "" if event == "start" else ""
        elif name in ("p", "rt") or (name != "rPr" and one is not root and name_of(one.getparent()) == "r"):
            yield " "


def _write_out_fields(root: Element) -> None:
    """Add the text that WordArt and some fields keep in their settings."""
    for art in list(root.iterfind(".//{*}textpath[@string]")):
        art.append(box := sibling(root, "txbxContent"))
        box.append(paragraph := sibling(root, "p"))
        paragraph.append(_run(root, art.get("string")))
    begin, codes = None, list[str]()
    for mark in list(root.iter("{*}fldChar", "{*}instrText", "{*}t")):
        if begin is None and name_of(mark) != "fldChar":
            continue
        kind = attribute(mark, "fldCharType")
        if name_of(mark) == "instrText":
            codes.append(mark.text or "")
        elif kind == "begin":
            begin, codes = mark, []
        elif kind != "separate":
            if kind == "end" and begin is not None and (text := _field_text("".join(codes).strip(), begin)):
                mark.addnext(sibling(mark, "t", text))
            begin = None


def _field_text(code: str, begin: Element) -> str:
    if code == "FORMDROPDOWN":
        entries = [attribute(entry, "val") for entry in begin.iter("{*}listEntry")]
        chosen = integer(value(begin, "ffData/ddList/result") or value(begin, "ffData/ddList/default"), 0)
        return "".join(entries[chosen : chosen + 1])
    if ruby := _RUBY_FIELD.match(code):
        return f"{ruby[2]}({ruby[1]})"
    return button[1] if (button := _BUTTON_FIELD.match(code)) else ""


class _Settler:
    """Rewriter of a document's parts, so that they hold plainly what Word shows."""

    def __init__(self, package: Package, main: str, found: Extraction) -> None:
        self.elements = 0
        self.unseen: dict[str, set[str]] = {}
        """By part, the ids of the other parts that only its hidden places refer to."""
        self._unseen_comments: set[str] = set()
        self._package = package
        self._found = found
        self._is_at_top = True
        styles, lists, settings = (
            package.tree(part, found) if part in package else element("none")
            for kind in ("styles", "numbering", "settings")
            for part in [part_of(package, main, kind, f"word/{kind}.xml")]
        )
        self._has_even_pages = is_on(settings.find("{*}evenAndOddHeaders"))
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
        referred, comments = references(root), _comments_in(root)
        self._remove_deleted(root)
        self._remove_unseen(root)
        for choice in list(root.iter("{*}AlternateContent")):
            # Both say the same. Mammoth reads the older form, and a list in it must count once.
            forms = choice.findall("{*}Fallback") or choice.findall("{*}Choice")
            for one in list(forms[0]) if forms else ():
                choice.addprevious(one)
            choice.getparent().remove(choice)
        for formula in list(root.iter("{*}oMathPara", "{*}oMath")):
            if (paragraph := next(formula.iterancestors("{*}p"), None)) is not None:
                for run in list(formula.iter("{*}r")):
                    if any(is_on(one) for one in run.iterfind("{*}rPr/{*}vanish")):
                        self._hide(run, Hidden.TEXT)
                formula.getparent().replace(formula, _run(paragraph, linear(formula)))
        for row in root.iter("{*}tr"):
            skipped = min(integer(value(row, "trPr/gridBefore"), 0), MAX_SPAN)
            row[:0] = [sibling(row, "tc") for _ in range(skipped)]
        for look in root.iter("{*}tblLook"):
            rows = look.getparent().getparent().findall("{*}tr")
            if attribute(look, "firstRow") in TRUE and len(rows) > 1 and len(rows[0].findall("{*}tc")) > 1:
                rows[0].insert(0, properties := sibling(look, "trPr"))
                properties.append(sibling(look, "tblHeader"))
        for paragraph in list(root.iter("{*}p")):
            if self._found.is_late:
                # An unsettled paragraph may be hidden.
                self._found.problem = self._found.lateness
                paragraph.clear()
            elif is_within(paragraph, root.tag):
                self._settle(paragraph)
        _write_out_fields(root)
        self.elements += sum(1 for _ in root.iter())
        self.unseen[part] = referred - references(root)
        self._unseen_comments |= comments - _comments_in(root)
        return root

    def _hide(self, one: Element, kind: Hidden) -> None:
        if has_text(one):
            self._found.hidden.add(kind)
        one.getparent().remove(one)

    def _remove_unseen(self, root: Element) -> None:
        """Remove what Word hides by other means than the format of a run."""
        remove_hidden_shapes(root, self._found)
        for row in list(root.iter("{*}tr")):
            if is_on(row.find("{*}trPr/{*}hidden")):
                self._hide(row, Hidden.ROWS)
        for cell in list(root.iter("{*}tc")):
            if any(value(cell, f"tcPr/{merge}") in ("", "continue") for merge in ("vMerge", "hMerge")):
                for content in [one for one in cell if name_of(one) != "tcPr"]:
                    self._hide(content, Hidden.CELLS)
        for comment in root.findall("{*}comment"):
            if attribute(comment, "id") in self._unseen_comments:
                self._hide(comment, Hidden.TEXT)
        # A later section may take over the headers of an earlier one.
        is_used = {"first": any(map(is_on, root.iter("{*}titlePg"))), "even": self._has_even_pages}
        for margin in list(root.iter("{*}headerReference", "{*}footerReference")):
            if not is_used.get(attribute(margin, "type"), True):
                margin.getparent().remove(margin)
        if root.find(".//{*}altChunk") is not None:
            # Word converts such an embedded file when it opens the document.
            self._found.problem = self._found.problem or Problem.FORMAT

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
            style.insert(0, sibling(paragraph, "pStyle", val=f"Heading{min(heading, 6)}"))

    def _settle_run(self, run: Element, styles: tuple[str | None, ...]) -> None:
        properties = run.find("{*}rPr")
        switches = self._styles.switches(properties, *styles)
        if "vanish" in switches:
            if has_text(run) or run.find("{*}drawing") is not None:
                self._found.hidden.add(Hidden.TEXT)
            # The marks of fields must stay in pairs.
            run[:] = run.findall("{*}fldChar")
        elif switches:
            if properties is None:
                run.insert(0, properties := sibling(run, "rPr"))
            properties.insert(0, sibling(run, "strike"))
            for old in properties.findall("{*}strike")[1:]:
                properties.remove(old)


def _comments_in(root: Element) -> set[str]:
    return {attribute(one, "id") for one in root.iter("{*}commentReference")}


def _run(paragraph: Element, text: str) -> Element:
    run = sibling(paragraph, "r")
    run.append(sibling(paragraph, "t", text))
    return run
