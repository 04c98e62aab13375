"""Reader of Rich Text Format."""

from __future__ import annotations

import codecs
import re
from typing import BinaryIO

from striprtf.striprtf import rtf_to_text

from pknd.formats.capture.fields.dates import moment_of
from pknd.formats.media.documents.extraction import Extraction, whole

_TITLE = re.compile(r"\{\\title\b ?((?:\\.|[^\\{}]){1,4000})\}")
_CREATED = re.compile(r"\\creatim\s*\\yr(\d{4})\s*\\mo(\d\d?)\s*\\dy(\d\d?)")
_CODE_PAGE = re.compile(r"\\ansicpg(\d+)")


def read_rtf(file: BinaryIO, found: Extraction) -> None:
    data = whole(file)
    encoding = _encoding(data[:1024].decode("latin-1"))
    # The format is ASCII, but some programs write other characters as they are.
    try:
        source = data.decode("utf-8")
    except UnicodeDecodeError:
        # Binary pictures state their length in bytes.
        source = data.decode("latin-1" if b"\\bin" in data else encoding, "replace")
    if title := _TITLE.search(source):
        found.offer_title(_plain("{" + title[1] + "}", encoding))
    if day := _CREATED.search(source):
        found.offer_date(moment_of("-".join(part.zfill(2) for part in day.groups())))
    for line in _plain(source, encoding).splitlines():
        found.add(line)


def _encoding(head: str) -> str:
    try:
        return codecs.lookup(f"cp{page[1]}").name if (page := _CODE_PAGE.search(head)) else "cp1252"
    except LookupError:
        return "cp1252"


def _plain(source: str, encoding: str) -> str:
    text: str = rtf_to_text(source, encoding, "replace")  # type: ignore[no-untyped-call]
    # Characters beyond 16 bits come as two halves.
    return text.encode("utf-16", "surrogatepass").decode("utf-16", "replace")
