"""A document as HTML, and the pictures that it shows."""

from __future__ import annotations

from typing import BinaryIO

from pkn_protocol.file_formats import FileFormat, suffix_of
from pknd.formats.capture.syntax.lost_words import lost_words
from pknd.formats.media.documents.blocks import element, finished
from pknd.formats.media.documents.extraction import Extraction, Unreadable, whole
from pknd.formats.media.documents.package import Package
from pknd.formats.media.documents.pictures import named_picture
from pknd.formats.media.documents.rtf import rtf_picture
from pknd.formats.media.documents.word import SIMPLER
from pknd.formats.media.facts import PICTURE_TYPES, Facts, Hidden
from pknd.formats.missing_text import Problem

_MAX_PICTURES = 1000


def layout_facts(kind: FileFormat, file: BinaryIO) -> Facts:
    found = Extraction(has_layout=True)
    found.read(kind, file)
    if (root := found.layout) is None:
        raise Unreadable(Problem.READER)
    has_content = root.find(".//img") is not None or root.xpath("normalize-space()").replace(SIMPLER, "")
    numbers: dict[str, int] = {}
    lost, lost_pictures = lost_words(found.expected, " ".join(root.itertext())), 0
    for picture in root.iter("img"):
        name, words = picture.get("src", ""), picture.get("alt", "")
        if suffix_of(name) in PICTURE_TYPES and len(numbers) < _MAX_PICTURES:
            picture.set("src", str(numbers.setdefault(name, len(numbers))))
        else:
            lost_pictures += 1
            picture.attrib.clear()
            picture.tag, picture.text = "em", f"[{words or 'A picture'}: see the original file]"
    if found.problem is not None:
        root.insert(0, note := element("p"))
        element("em", note, f"This is only a part of the file: {found.problem}. Save the file to see all.")
    elif lost:
        element("em", element("p", root), "Some words are missing here. The original file has them.")
    return Facts(
        found.title,
        dated=found.dated,
        problem=found.problem,
        hidden=tuple(one for one in Hidden if one in found.hidden),
        html=finished(root) if has_content else "",
        pictures=tuple(numbers),
        lost_words=lost,
        lost_pictures=lost_pictures,
        covered=tuple(map(str, found.covered)),
    )


def picture_in(file: BinaryIO, name: str) -> bytes:
    is_zip = file.read(2) == b"PK"
    file.seek(0)
    return named_picture(
        name, lambda part: b"".join(Package(file).chunks(part)) if is_zip else rtf_picture(whole(file), part)
    )
