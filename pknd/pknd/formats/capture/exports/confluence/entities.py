"""The objects in a dump of Confluence's database, and their reading from `entities.xml`."""

from __future__ import annotations

import sys
from collections import defaultdict
from collections.abc import Generator, Iterator
from typing import IO

from pknd.formats.capture.exports.conversion import ConversionOutput
from pknd.formats.capture.exports.xml_stream import xml_entries
from pknd.formats.capture.parsed_content import CaptureError
from pknd.formats.capture.syntax.html_markdown import Element

Fields = dict[str, str]
"""Properties of a Confluence object, by name. References to other objects are space-separated ids."""

OTHER = "Other"
"""Class for entries of the page tree that have no text, such as whiteboards and databases."""
_CONTENT = ("title", "contentStatus", "creationDate", "bodyContents", "contentPermissionSets")
_PAGE = (*_CONTENT, "space", "parent", "position", "children", "childrens", "attachments", "labellings")
_WANTED = {
    "Page": _PAGE,
    "BlogPost": _PAGE,
    "Folder": _PAGE,
    OTHER: _PAGE,
    "Draft": ("title",),
    "Changes": ("of", "title", "bodyContents"),
    "PageTemplate": ("name",),
    "Comment": (
        *_CONTENT,
        "containerContent",
        "owner",
        "page",
        "creator",
        "creatorName",
        "contentProperties",
    ),
    "ContentProperty": ("content", "stringValue"),
    "Attachment": (*_CONTENT, "fileName", "containerContent", "content", "version", "attachmentVersion"),
    "BodyContent": ("content", "bodyType"),
    "Space": ("key", "name", "homePage", "spaceType"),
    "SpacePermission": ("type", "space", "group", "userSubject", "userName"),
    "ContentPermissionSet": ("type", "owningContent"),
    "ContentPermission": ("type", "owningSet"),
    "Label": ("name", "namespace"),
    "Labelling": ("label", "content"),
    "ConfluenceUserImpl": ("name", "atlassianAccountId"),
    "InternalUser": ("name", "displayName"),
}
_MAX_OBJECTS = 1_000_000
_MAX_CHARS = 128 * 1024 * 1024
"""Maximum number of objects in memory, and total size of their properties. Page bodies are kept on disk."""


class Entities:
    """Index of the objects (pages, comments, users…) in a dump of Confluence's database.

    Old versions are skipped. The texts of pages and comments are stored in `spool`, an empty temporary file.
    """

    def __init__(self, spool: IO[bytes], out: ConversionOutput) -> None:
        self.of = defaultdict[str, dict[str, Fields]](dict)
        self.has_restrictions = True
        """False if the dump does not tell which pages are restricted."""
        self._spool, self._out = spool, out
        self._spans: dict[str, tuple[int, int]] = {}
        self._bodies: dict[str, str] = {}
        self._objects = self._chars = 0

    def read(self, file: IO[bytes]) -> Generator[int, None, None]:
        for element in xml_entries(file, self._out.name, "object"):
            kind = element.get("class") if element.get("class") in _WANTED else OTHER
            if kind != OTHER or element.find("property[@name='parent']/id") is not None:
                self.add(kind, (element.findtext("id") or "").strip(), dict(_properties(element)))
            yield 0

    def body(self, number: str, fields: Fields) -> tuple[str, bool]:
        """Return the text of the page or comment with the id `number` and the properties `fields`.

        Also return True if the text is in Confluence's old wiki markup instead of XHTML.
        """
        listed = (one for one in fields.get("bodyContents", "").split() if one in self._spans)
        if (body := next(listed, self._bodies.get(number))) is None:
            return "", False
        begin, size = self._spans[body]
        self._spool.seek(begin)
        return self._spool.read(size).decode(), self.of["BodyContent"][body].get("bodyType") == "0"

    def add(self, kind: str, number: str, said: Fields) -> None:
        """Keep the object of the class `kind` with the id `number` and the properties `said`."""
        if said.get("originalVersion") or said.get("originalVersionId"):
            # An earlier version, or the unpublished changes of a page.
            if said.get("contentStatus") == "draft":
                page = said.get("originalVersion") or said["originalVersionId"]
                self.add("Changes", number, {name: said.get(name, "") for name in _CONTENT} | {"of": page})
            return
        if kind == "ContentProperty" and said.get("name") != "inline-original-selection":
            return
        fields = {sys.intern(name): said[name] for name in _WANTED[kind] if said.get(name)}
        self.of[kind][number] = fields
        self._objects += 1
        self._chars += len(number) + sum(map(len, fields.values()))
        if self._objects > _MAX_OBJECTS or self._chars > _MAX_CHARS:
            problem = f"{self._out.name} has too many pages and versions"
            raise CaptureError("too-large", problem, "export one space at a time, or a part of it")
        if kind == "BodyContent":
            data = said.get("body", "").encode()
            self._out.spend(len(data))
            self._spans[number] = self._spool.tell(), len(data)
            self._bodies[fields.get("content", "")] = number
            self._spool.write(data)


def _properties(element: Element) -> Iterator[tuple[str, str]]:
    for one in element.iterchildren("property", "collection"):
        ids = " ".join((number.text or "").strip() for number in one.iter("id"))
        yield one.get("name"), ids or (one.text or "").strip()
