"""Reader of OpenDocument texts, presentations and spreadsheets, as LibreOffice writes them."""

from __future__ import annotations

from functools import partial
from typing import BinaryIO

from pknd.formats.media.documents.extraction import Extraction, Unreadable
from pknd.formats.media.documents.package import Element, Package, attribute, is_within, name_of
from pknd.formats.media.facts import Problem

_MANIFEST = "META-INF/manifest.xml"
_CHARACTERS = {
    "s": " ",
    "tab": "\t",
    "line-break": "\n",
    "note": " ",
    "frame": " ",
    "annotation": "",
    "ruby-text": "",
}
"""Elements within a paragraph. The paragraphs in notes, frames and annotations are read by themselves."""


def read_open_document(file: BinaryIO, found: Extraction) -> None:
    package = Package(file)
    if _MANIFEST in package and list(package.elements(_MANIFEST, "encryption-data")):
        raise Unreadable(Problem.ENCRYPTED)
    package.describe("meta.xml", found, "creation-date", "date")
    package.add_paragraphs("content.xml", found, partial(_paragraph, found))
    # The headers of sheets and slides are mostly those of the template.
    if (
        "styles.xml" in package
        and "mimetype" in package
        and next(package.chunks("mimetype"), b"").endswith(b".text")
    ):
        package.add_paragraphs(
            "styles.xml", found, lambda one: _text(one) if is_within(one, "{*}master-page") else ""
        )


def _paragraph(found: Extraction, paragraph: Element) -> str:
    text = _text(paragraph)
    if not found.lines and (
        attribute(paragraph, "style-name") == "Title"
        or any(attribute(frame, "class") == "title" for frame in paragraph.iterancestors("{*}frame"))
    ):
        found.offer_title(text)
    return text


def _text(element: Element) -> str:
    if (character := _CHARACTERS.get(name_of(element))) is not None:
        return character
    return (element.text or "") + "".join(_text(one) + (one.tail or "") for one in element)
