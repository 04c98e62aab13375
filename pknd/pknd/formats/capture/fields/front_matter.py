"""Front matter: the block of fields at a text's beginning, in YAML, TOML or JSON.

A text must never reach more readers than its front matter allows. So an invalid line that may set the
audience makes the text private. Other fields are used as far as they can be parsed.
"""

from __future__ import annotations

import re
from collections.abc import Sequence
from dataclasses import replace

from pkn_protocol.values import value_class
from pknd.formats.capture.fields.audience import AUDIENCE, Readers, names_readers, readers_of
from pknd.formats.capture.fields.audience_lines import audience_line, unread_audience
from pknd.formats.capture.fields.lines import (
    FENCES,
    TOML_FENCE,
    YAML_FENCE,
    bare,
    fence_end,
    first_line_at,
    is_field,
    paragraph_end,
)
from pknd.formats.capture.fields.parsing import (
    KEY,
    Field,
    NotFields,
    ReadFields,
    folded,
    joined,
    json_fields,
    loose_fields,
    toml_fields,
    visible,
    yaml_fields,
)

_PROPERTY = re.compile(
    r"[ \t]*(?:[-*][ \t]+)?[*_]{0,3}+([^\W\d_][\w /.-]{0,40}?)[*_]{0,3}::"
    r"(?:[ \t]+([^\n]*?))?[ \t\r]*(?:\n|\Z)"
)
_PAIR = re.compile(r"([^\W\d][\w.-]*(?: [\w-]+){0,2}):(?:[ \t]+([^\n]*?))?[ \t\r]*(?:\n|\Z)")
# Blank lines, the title, and lines like a fence are passed over.
_BEFORE = re.compile(r"(?>[ \t\r]*\n|#[ \t][^\n]*(?:\n|\Z)|[-–—―−+=]{1,20}[ \t\r]*\n)*+")
# A paragraph is one of fields if it has one of these; others, such as `Note:`, stand in prose.
_KNOWN = frozenset(
    {"title", "date", "created", "createdtime", "creationdate", "tags", "tag", "keywords", "category"}
)
_MOST = 40
# A front matter block longer than this is not one; it also bounds what the readers are given.
FRONT_MATTER_CHARS = 64 * 1024
KNOWN_FIELDS = ("title", "tags", "lang", AUDIENCE, "kind", "date", "dated", "url")
ID_FIELD, ID_SCHEME, LINKS_FIELD = "id", "pkn:", "links"
"""Fields that `pkn export` writes: the item's id, and links that are not in the text."""
REMARKS_MARK = "\n\n<!-- What follows was said about this text. It is no part of it. -->\n"
"""Separator between an item's text and its comments, in a file that `pkn export` writes."""
# Properties behind front matter begin here at the latest.
_PROPERTIES_CHARS = 1024
_ENDS_LATER = re.compile(r"^(?:---|\+\+\+|\.\.\.)[ \t\r]*$", re.MULTILINE)
_IN_JSON = re.compile(r"""["']([^"'\n]{1,40})["']\s*:\s*["']?([^"',}\n]{1,40})""")
_BLANK = "\ufeff\u200b \t\r\n"


@value_class
class FrontMatter:
    """Text split into its front matter fields (`entries`) and the rest (`body`)."""

    entries: Sequence[Field]
    body: str
    begin: int = 0  # Offset in `body` after any leading `key:: value` lines.
    broken: Sequence[int] = ()  # Numbers of the invalid lines.
    unclosed: int = 0  # Number of a `---` line that nothing closes.
    unread: str = ""  # Message about a broken line that may name the audience.

    @property
    def is_exported(self) -> bool:
        """Tell whether the `pkn export` command wrote this front matter.

        If so, the text below the front matter is exactly the exported item's text, and is not trimmed.
        """
        return _are_exported(self.entries)

    @property
    def readers(self) -> Readers:
        """Return the audience that the front matter sets."""
        return readers_of(self.entries, unread=self.unread)


def read_front_matter(text: str) -> FrontMatter:
    """Split a text into its front matter and its body.

    Front matter is YAML between `---` lines, TOML between `+++` lines, or a JSON object. Blank lines may come
    before it. Field names ignore case. Leading lines such as `key:: value` count as fields too.
    """
    head = text[:FRONT_MATTER_CHARS]
    opening = head.lstrip(_BLANK)[:1]
    found, end = FrontMatter((), text), 0
    if opening and opening in "-+":
        found, end = _fenced(text, head)
    elif opening == "{":
        found, end = _in_json(text, head)
    if found.is_exported:
        begin = leading_properties(found.body[:FRONT_MATTER_CHARS])[1]
        found = replace(found, begin=begin)
        if any(entry.name == AUDIENCE for entry in found.entries):
            return found
    elif not found.entries or "::" in found.body[:_PROPERTIES_CHARS]:
        entries, begin = leading_properties(found.body[:FRONT_MATTER_CHARS])
        if entries:
            found = replace(found, entries=[*found.entries, *entries], begin=begin)
    if not found.unread and (unread := unread_audience(found.entries, head, end)):
        found = replace(found, unread=unread)
    return found


def has_front_matter(head: str) -> bool:
    """Tell whether a text begins with a `---` or `+++` line that a later line closes."""
    lines = head.splitlines(keepends=True) if head.lstrip(_BLANK)[:1] in ("-", "+") else []
    at = first_line_at(lines)
    return at is not None and bare(lines[at]) in FENCES[:2] and fence_end(lines, at) is not None


def _are_exported(entries: Sequence[Field]) -> bool:
    return any(
        entry.name == ID_FIELD and isinstance(entry.value, str) and entry.value.startswith(ID_SCHEME)
        for entry in entries
    )


def _fenced(text: str, head: str) -> tuple[FrontMatter, int]:
    """Parse front matter between `---` or `+++` lines. Return it, and the number of lines that it takes.

    Only `head`, the start of `text`, is parsed. The number is 0 if it has no complete front matter.
    """
    nothing = FrontMatter((), text)
    lines = head.splitlines(keepends=True)
    at = first_line_at(lines) or 0
    opening = bare(lines[at])
    if opening not in (YAML_FENCE, TOML_FENCE):
        return nothing, 0
    end = fence_end(lines, at)
    if end is None:
        begun = _unclosed(text, lines, at)
        if begun.entries and not begun.unread and _ENDS_LATER.search(text, len(head)):
            begun = replace(begun, unread=f"line {at + 1}: the front matter is too long")
        return begun, 0
    within = lines[at + 1 : end]
    try:
        # A tab or another fence is no field, but nothing else stands there all the same.
        blank = all(bare(line) in ("", *FENCES) for line in within)
        read = toml_fields if opening == TOML_FENCE else yaml_fields
        found = ReadFields(()) if blank else read("".join(within), at + 2)
    except NotFields:
        # A text may begin with a rule, and have another one further down: what is between them is prose then.
        if not _are_fields(lines, at + 1, end):
            return nothing, 0
        found = loose_fields(within, at + 2)
    body = text[sum(map(len, lines[: end + 1])) :]
    if _are_exported(found.entries):
        # Git or an editor may have given the file Windows line ends.
        mark = max(body.rfind(REMARKS_MARK), body.rfind(REMARKS_MARK.replace("\n", "\r\n")))
        body = body if mark < 0 else body[:mark]
    else:
        body = body.strip()
    return FrontMatter(found.entries, body, broken=found.broken, unread=_unread_in(found)), end + 1


def _unclosed(text: str, lines: Sequence[str], at: int) -> FrontMatter:
    """Parse front matter that opens at `lines[at]` but lacks its closing `---` or `+++` line."""
    begin = first_line_at(lines, at + 1)
    if begin is None or not _are_fields(lines, at + 1, len(lines)):
        return FrontMatter((), text)
    # The end is unknown, so read one paragraph as fields and leave it in the body too.
    found = loose_fields(lines[begin : paragraph_end(lines, begin)], begin + 1)
    unread = _unread_in(found)
    says = audience_line(lines, at + 1, len(lines), word=True) is not None
    if not unread and (says or any(names_readers(entry.name) for entry in found.entries)):
        unread = f"line {at + 1}: the front matter names an audience and does not end"
    return FrontMatter(found.entries, text, broken=found.broken, unclosed=at + 1, unread=unread)


def _in_json(text: str, head: str) -> tuple[FrontMatter, int]:
    try:
        found, end = json_fields(head)
    except NotFields:
        lines = head.splitlines()
        begin = first_line_at(lines) or 0
        end = paragraph_end(lines, begin)
        line = audience_line(lines, begin, end)
        said = _IN_JSON.findall("\n".join(lines[begin:end]))
        held = readers_of([Field(folded(name), value.strip(), begin + 1) for name, value in said])
        if line is None and held.audience is not None:
            line = begin + 1
        unread = (
            "" if line is None else f"line {line}: the front matter names an audience and is not valid JSON"
        )
        return FrontMatter((), text, unread=unread), 0
    return FrontMatter(found.entries, text[end:].strip()), head.count("\n", 0, end) + 1


def _unread_in(found: ReadFields) -> str:
    """Return a warning if a field that can restrict readers, such as `draft`, is invalid. Else return ""."""
    broken = frozenset(found.broken)
    return next(
        (
            f"line {entry.line}: the field {entry.name} may name the audience and cannot be read"
            for entry in found.entries
            if entry.line in broken and names_readers(entry.name)
        ),
        "",
    )


def _may_name_readers(line: str) -> bool:
    """Tell whether a line tries to set the audience, even in invalid YAML such as `draft:true`."""
    match = KEY.match(visible(line))
    return match is not None and names_readers(folded(match["key"]))


def _are_fields(lines: Sequence[str], begin: int, end: int) -> bool:
    """Tell whether `lines[begin:end]` look like front matter fields, even invalid ones, and not prose."""
    at = begin
    while at < end and (not bare(lines[at]) or lines[at].lstrip().startswith("#")):
        at += 1
    paragraph = lines[at : min(paragraph_end(lines, at), end)]
    if any(is_field(line, KNOWN_FIELDS) or _may_name_readers(line) for line in paragraph):
        return True
    return audience_line(lines, begin, end, word=True) is not None


def leading_properties(text: str) -> tuple[list[Field], int]:
    """Parse the `key:: value` lines at the top of a text. Return the fields and the offset after them."""
    begin = _BEFORE.match(text)
    at = first = begin.end() if begin else 0
    entries: list[Field] = []
    for pattern in (_PROPERTY, _PAIR):  # `Key: value` lines count too.
        while len(entries) < _MOST and (match := pattern.match(text, at)) is not None:
            entries.append(Field(folded(match[1]), match[2] or None, text.count("\n", 0, match.start()) + 1))
            at = match.end()
        if entries:
            break
    if not entries:
        return [], 0
    if pattern is _PAIR:
        # A paragraph of prose may begin like a field.
        if text[at : at + 1].strip() or not any(_is_known(entry.name) for entry in entries):
            return [], 0
        # `Audience: engineers` is prose; a line that names an audience is looked for by front_matter.
        entries = [entry for entry in entries if entry.name != AUDIENCE]
    return entries, at if at > first else 0


def _is_known(name: str) -> bool:
    return joined(name) in _KNOWN or names_readers(name)
