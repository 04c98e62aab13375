"""Parsing of the title and fields of texts in Org, AsciiDoc and reStructuredText."""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping
from dataclasses import replace

from pknd.formats.capture.fields.audience import names_readers
from pknd.formats.capture.fields.front_matter import FrontMatter
from pknd.formats.capture.fields.parsing import Field, folded
from pknd.formats.capture.syntax.headings import plain_title

# Fields stand in the first lines.
_HEAD_CHARS = 16 * 1024
_BLANK = re.compile(r"[ \t\r]*(?:\n|\Z)")

_ORG_FIELD = re.compile(r"[ \t]*(?:#\+([\w-]+)|:([\w-]+)):[ \t]*([^\n]*?)[ \t\r]*(?:\n|\Z)")
# Org-roam's users list the notes that one belongs to.
_ORG_LISTED = re.compile(r"-[ \t]+(tags)[ \t]+::[ \t]*([^\n]*)(?:\n|\Z)")
_ORG_COMMENT = re.compile(r"[ \t]*#(?: [^\n]*)?(?:\n|\Z)")
_ORG_HEADING = re.compile(r"^\*[ \t]+([^\n]*)", re.MULTILINE)
_ORG_STATE = re.compile(
    r"^(?:TODO|NEXT|DONE|WAITING|CANCELLED)\s+|\[#[A-Z]\]\s*|\s+(?P<tags>:[\w@#%:]+:)\s*$"
)
_ORG_LINK = re.compile(r"\[\[[^\]]*\]\[([^\]]*)\]\]")

_ADOC_FIELD = re.compile(r":(!?)([\w][\w-]*)(!?):(?:[ \t]+([^\n]*?))?[ \t\r]*(?:\n|\Z)")
_ADOC_TITLE = re.compile(r"[=#][ \t]+([^\n]*)(?:\n|\Z)")
_ADOC_COMMENT = re.compile(
    r"//(?!//)[^\n]*(?:\n|\Z)|(/{4,})[ \t]*\n.*?\n\1[ \t]*(?:\n|\Z)|\[[^\]\n]*\][ \t]*\n", re.DOTALL
)
_ADOC_AUTHOR = re.compile(r"[^\W\d][^\n]*(?:\n|\Z)")
_ADOC_REVISION = re.compile(r"(?:v?[\d.]+,[ \t]*)?(\d{4}-\d\d-\d\d)\b[^\n]*(?:\n|\Z)")

_RST_FIELD = re.compile(r":([^:\n]+):[ \t]+([^\n]*?)[ \t\r]*(?:\n|\Z)")
# Nikola writes its fields as comments; other comments and directives are passed over, with what is indented.
_RST_COMMENT = re.compile(
    r"\.\.(?:[ \t]+(?:([\w-]+):(?!:)[ \t]*)?([^\n]*?))?[ \t\r]*(?:\n|\Z)(?:[ \t]+\S[^\n]*(?:\n|\Z))*"
)
_RST_TITLE = re.compile(
    r"(?:([!-/:-@\[-`{-~])\1+[ \t\r]*\n)?[ \t]*(?P<title>\S[^\n]*)\n"
    r"([!-/:-@\[-`{-~])\3+[ \t\r]*(?:\n|\Z)"
)
_RST_ROLE = re.compile(r":[\w:-]+:`([^`<]*?)(?:\s*<[^`]*>)?`")


def read_markup(syntax: str, front: FrontMatter) -> tuple[FrontMatter, str]:
    """Parse the header of an Org, AsciiDoc or reST text. Return all the text's fields and its title."""
    read = _READERS.get(syntax)
    if read is None:
        return front, ""
    entries, begin, title = read(front.body[:_HEAD_CHARS])
    return replace(front, entries=[*front.entries, *entries], begin=max(begin, front.begin)), title


def _org(text: str) -> tuple[list[Field], int, str]:
    entries: list[Field] = []
    at = 0
    while at < len(text):
        if match := _ORG_FIELD.match(text, at):
            if match[3]:
                entries.append(Field(folded(match[1] or match[2]), match[3], _line(text, at)))
        elif match := _ORG_LISTED.match(text, at):
            entries.append(Field(match[1], _ORG_LINK.sub(r"[[\1]]", match[2]), _line(text, at)))
        elif not (match := _BLANK.match(text, at) or _ORG_COMMENT.match(text, at)):
            break
        at = match.end()
    headings = list(_ORG_HEADING.finditer(text))
    # With a second one they are sections.
    if len(headings) != 1 or headings[0].start() != at:
        return entries, at, ""
    title = headings[0][1].strip()
    if tags := re.search(r"\s+(:[\w@#%:]+:)$", title):
        entries.append(Field("filetags", tags[1], _line(text, at)))
    return entries, at, plain_title(_ORG_LINK.sub(r"\1", _ORG_STATE.sub("", title)))


def _adoc(text: str) -> tuple[list[Field], int, str]:
    entries: list[Field] = []
    at, title = 0, ""
    while at < len(text):
        if match := _ADOC_FIELD.match(text, at):
            name = folded(match[2])
            # An attribute without a value is switched on.
            value = match[4] or ("true" if names_readers(name) else "")
            if not match[1] and not match[3]:
                entries.append(Field(name, value, _line(text, at)))
        elif match := _ADOC_COMMENT.match(text, at):
            pass
        elif not title and (match := _ADOC_TITLE.match(text, at) or _RST_TITLE.match(text, at)):
            title = match.groupdict().get("title") or match[1]
        elif title and (match := _ADOC_REVISION.match(text, at)):
            entries.append(Field("revdate", match[1], _line(text, at)))
        elif title and (match := _ADOC_AUTHOR.match(text, at)):
            pass
        elif match := _BLANK.match(text, at):
            if title:
                break
        else:
            break
        at = match.end() if match else len(text)
    return entries, at, plain_title(title)


def _rst(text: str) -> tuple[list[Field], int, str]:
    entries: list[Field] = []
    at, title = 0, ""
    while at < len(text):
        if (match := _RST_FIELD.match(text, at)) or (match := _RST_COMMENT.match(text, at)):
            if match[1] and match[2]:
                entries.append(Field(folded(match[1]), match[2], _line(text, at)))
        elif not title and (match := _RST_TITLE.match(text, at)):
            title = match["title"]
        elif not (match := _BLANK.match(text, at)):
            break
        at = match.end()
    return entries, at, plain_title(_RST_ROLE.sub(r"\1", title))


def _line(text: str, at: int) -> int:
    return text.count("\n", 0, at) + 1


_READERS: Mapping[str, Callable[[str], tuple[list[Field], int, str]]] = {
    "org": _org,
    "asciidoc": _adoc,
    "rst": _rst,
}
