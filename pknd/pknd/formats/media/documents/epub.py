"""Reader of e-books in EPUB 2 and 3."""

from __future__ import annotations

from typing import BinaryIO

from pkn_protocol.text.encodings import decode_html
from pknd.formats.capture.syntax.html import body_text
from pknd.formats.media.documents.extraction import Extraction
from pknd.formats.media.documents.package import Package, resolved
from pknd.formats.missing_text import Problem

_ENCRYPTION = "META-INF/encryption.xml"


def read_epub(file: BinaryIO, found: Extraction) -> None:
    package = Package(file)
    main = next(package.elements("META-INF/container.xml", "rootfile")).get("full-path")
    package.describe(main, found, "date")
    parts = {
        one.get("id"): resolved(main, one.get("href", ""))
        for one in package.elements(main, "item")
        if not one.get("media-type", "").startswith("image/")
    }
    # Free books list their fonts here too.
    ciphers = package.elements(_ENCRYPTION, "CipherReference") if _ENCRYPTION in package else ()
    encrypted = {resolved("", one.get("URI", "")) for one in ciphers}
    for part in filter(None, [parts.get(one.get("idref")) for one in package.elements(main, "itemref")]):
        if part in encrypted:
            found.problem = Problem.ENCRYPTED
        elif part not in package:
            found.problem = Problem.DAMAGED
        else:
            for line in body_text(decode_html(b"".join(package.chunks(part)), "utf-8")).splitlines():
                found.add(line)
