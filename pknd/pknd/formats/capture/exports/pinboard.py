"""Import of Pinboard's exports in JSON and XML. Its HTML export is read like a browser's."""

from __future__ import annotations

import json
from collections.abc import Generator, Iterator, Mapping
from pathlib import Path

from pknd.formats.capture.exports.bookmarks import TO_READ, Bookmark, write_bookmarks
from pknd.formats.capture.exports.conversion import ConversionOutput
from pknd.formats.capture.exports.netscape import read_text
from pknd.formats.capture.fields.dates import moment_of
from pknd.formats.capture.parsed_content import CaptureError


def convert_pinboard(path: Path, out: ConversionOutput) -> Generator[int, None, None]:
    """Write the bookmarks of a Pinboard export as note files. Yield the count so far."""
    text = read_text(path, out.name).strip()
    entries = _in_xml(text, out.name) if text.startswith("<") else _in_json(text, out.name)
    yield from write_bookmarks(map(_bookmark, entries), out)


def _in_json(text: str, name: str) -> Iterator[Mapping[str, str]]:
    try:
        found = json.loads(text)
    except (ValueError, RecursionError):
        raise CaptureError("damaged", f"{name} is damaged: it is not valid JSON", "export it again") from None
    for one in found if isinstance(found, list) else ():
        if isinstance(one, dict):
            yield {key: value for key, value in one.items() if isinstance(value, str)}


def _in_xml(text: str, name: str) -> Iterator[Mapping[str, str]]:
    from lxml import etree

    parser = etree.XMLParser(resolve_entities=False, no_network=True, load_dtd=False)
    try:
        root = etree.fromstring(text.encode("utf-8"), parser)
    except etree.XMLSyntaxError as error:
        raise CaptureError("damaged", f"{name} is damaged: {error.msg}", "export it again") from None
    for post in root.iter("post"):
        said = {str(key): str(value) for key, value in post.attrib.items()}
        yield {**said, "tags": said.get("tag", "")}


def _bookmark(said: Mapping[str, str]) -> Bookmark:
    tags = said.get("tags", "").split()
    if said.get("toread") == "yes":
        tags.append(TO_READ)
    return Bookmark(
        said.get("href", ""),
        said.get("description", ""),
        said.get("extended", ""),
        moment_of(said.get("time", "")),
        tags,
        held_back=("shared", "no") if said.get("shared") == "no" else None,
    )
