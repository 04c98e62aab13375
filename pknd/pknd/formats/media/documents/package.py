"""Zip files with parts in XML, as office programs and e-books use them."""

from __future__ import annotations

import posixpath
from collections.abc import Iterator
from typing import BinaryIO
from urllib.parse import unquote
from zipfile import ZipFile

from lxml import etree

from pknd.formats.capture.fields.dates import moment_of
from pknd.formats.media.documents.blocks import Element
from pknd.formats.media.documents.extraction import Extraction, Unreadable
from pknd.formats.missing_text import Problem

UNPACKED_BYTES = 256 * 1024 * 1024
"""Of all parts that are read, together."""
_TREE_BYTES = 32 * 1024 * 1024
"""Of a part that is parsed whole, which takes some eight times its size in memory."""
_PARSING = {"resolve_entities": False, "remove_comments": True, "remove_pis": True, "huge_tree": True}
_STEP_BYTES = 64 * 1024
_COMPOUND_FILE = b"\xd0\xcf\x11\xe0"
"""Office wraps a document with a password in its older container."""


class Package:
    """An open package. Part names ignore letter case, and element names their namespace."""

    def __init__(self, file: BinaryIO) -> None:
        if file.read(len(_COMPOUND_FILE)) == _COMPOUND_FILE:
            raise Unreadable(Problem.ENCRYPTED)
        self._zip = ZipFile(file)
        self._parts = {one.filename.replace("\\", "/").lower(): one for one in self._zip.infolist()}
        self._left = UNPACKED_BYTES

    def __contains__(self, part: str) -> bool:
        return part.lower() in self._parts

    def names(self) -> list[str]:
        return [one.filename.replace("\\", "/") for one in self._parts.values()]

    def numbered(self, prefix: str) -> list[str]:
        """List parts such as `slide1.xml` in order, for a package that does not list them itself."""
        return sorted((one for one in self._parts if one.startswith(prefix)), key=lambda one: (len(one), one))

    def chunks(self, part: str) -> Iterator[bytes]:
        entry = self._parts[part.lower()]
        if entry.flag_bits & 1:
            raise Unreadable(Problem.ENCRYPTED)
        with self._zip.open(entry) as file:
            while data := file.read(_STEP_BYTES):
                self._left -= len(data)
                if self._left < 0:
                    raise Unreadable(Problem.TOO_LARGE)
                yield data

    def elements(self, part: str, *names: str) -> Iterator[Element]:
        """Yield elements as they end. Each is emptied afterwards, so a long part takes little memory."""
        parser = etree.XMLPullParser(tag=[f"{{*}}{name}" for name in names], **_PARSING)
        for data in self.chunks(part):
            parser.feed(data)
            for _, element in parser.read_events():
                yield element
                element.clear(keep_tail=True)
        parser.close()

    def tree(self, part: str, found: Extraction) -> Element:
        """Parse a part. Of a large or damaged one the beginning is kept, and the problem noted."""
        data = bytearray()
        for chunk in self.chunks(part):
            data += chunk
            if len(data) > _TREE_BYTES:
                found.problem = Problem.TOO_LARGE
                break
        try:
            return etree.fromstring(bytes(data), etree.XMLParser(**_PARSING))
        except etree.XMLSyntaxError:
            found.problem = found.problem or Problem.DAMAGED
            return etree.fromstring(bytes(data), etree.XMLParser(recover=True, **_PARSING))

    def describe(self, part: str, found: Extraction, *dates: str) -> None:
        """Take title and date from a part with metadata. `dates` name elements, the best first."""
        stated: dict[str, str] = {}
        try:
            for one in self.elements(part, "title", *dates):
                stated.setdefault(name_of(one), one.text or "")
        except (KeyError, etree.XMLSyntaxError):
            # The text is whole without this part, and the file name serves as the title.
            return
        found.offer_title(stated.get("title", ""))
        for name in dates:
            found.offer_date(moment_of(stated.get(name, "")))


def name_of(element: Element) -> str:
    return str(element.tag).rpartition("}")[2]


def attribute(element: Element, name: str) -> str:
    """Return an attribute, rather one that has some namespace; empty if it is missing."""
    found = (value for key, value in element.items() if key.endswith("}" + name))
    return next(found, None) or element.get(name) or ""


def integer(text: str | None, default: int = 1) -> int:
    return int(text) if text and text.isdecimal() and len(text) < 10 else default


def is_within(element: Element, *tags: str) -> bool:
    return next(element.iterancestors(*tags), None) is not None


def resolved(part: str, target: str) -> str:
    """Name the part that a reference in another part means."""
    return posixpath.normpath(posixpath.join(posixpath.dirname(part), unquote(target))).lstrip("/")
