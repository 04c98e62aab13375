"""Warnings about front matter fields that pkn does not save.

A text that the user typed has no other copy, so its warning quotes the fields. An import only names them.
"""

from __future__ import annotations

from collections.abc import Collection

from pknd.formats.capture.fields.audience import affects_audience
from pknd.formats.capture.fields.front_matter import FrontMatter, parse_leading_properties, read_front_matter
from pknd.formats.capture.fields.lines import FENCES
from pknd.formats.capture.fields.parsing import Field
from pknd.formats.capture.notes.stated_fields import StatedMetadata, extract_metadata, is_field_used
from pknd.formats.capture.omissions import OmissionKind
from pknd.formats.capture.parsed_content import ParsedContent
from pknd.formats.capture.syntax.comments import without_comments

_METADATA_ATTRIBUTES = ("title", "tags", "lang", "dated", "url", "kind")
_MAX_QUOTED_CHARS = 2000
DROPPED_PROPERTY = OmissionKind(
    "property",
    "properties",
    "left out, so neither shown nor searched",
    "to share a property, write it into the note's text",
)


def dropped_properties(
    front_matter: FrontMatter, metadata: StatedMetadata
) -> tuple[tuple[OmissionKind, str], ...]:
    """List the fields of a file's front matter that its item lacks, for the import's report."""
    if front_matter.is_exported:
        return ()
    # Lines such as `key:: value` stay in the text.
    kept_fields = parse_leading_properties(front_matter.body)[0] if front_matter.content_start else []
    fields = front_matter.entries[: len(front_matter.entries) - len(kept_fields)]
    return tuple((DROPPED_PROPERTY, field.name) for field in fields if not is_field_used(field, metadata))


def dropped_property_notices(parsed: ParsedContent) -> tuple[str, ...]:
    """Name a file's dropped properties where no import's report does."""
    names = ", ".join(name for kind, name in parsed.omissions if kind == DROPPED_PROPERTY)
    return (f"these properties were left out: {names}",) if names else ()


def unsaved_field_warnings(text: str, *, overridden: Collection[str] | None = None) -> tuple[str, ...]:
    """Return a warning that quotes the front matter lines that pkn discards, so the user can restore them.

    By default, the warning quotes the lines that pkn has no use for.

    `overridden` names metadata that the caller replaces with its own values, such as `["title"]`. If it is
    given, the warning quotes only the lines that set this metadata.
    """
    front_matter = read_front_matter(text)
    if front_matter.body == text or front_matter.is_exported:
        return ()
    block = text[: text.rindex(front_matter.body)] if front_matter.body else text
    field_by_line = {entry.line: entry for entry in front_matter.entries}
    lines = []
    field = None
    for number, line in enumerate(block.splitlines(), 1):
        field = field_by_line.get(number, field)
        if line.strip() in ("", "...", "{", "}", *FENCES):
            continue
        is_comment = field is None or line.startswith("#") or without_comments(line) != line
        attributes = set() if field is None or is_comment else _list_affected_attributes(field)
        if not attributes if overridden is None else attributes.intersection(overridden):
            lines.append(f'"{line.strip()}"')
    if not lines:
        return ()
    quoted = ", ".join(lines)
    quoted = quoted if len(quoted) <= _MAX_QUOTED_CHARS else f"{quoted[:_MAX_QUOTED_CHARS]}…"
    advice = "; to keep such lines, write them below a heading" if overridden is None else ""
    return (f"these fields at the top of the text were not saved: {quoted}{advice}",)


def _list_affected_attributes(field: Field) -> set[str]:
    """Return the names of the metadata attributes, such as "title", that a front matter field sets.

    The result includes "other" if the field affects the audience or causes a warning.
    """
    metadata = extract_metadata(FrontMatter([field], ""))
    defaults = extract_metadata(FrontMatter([], ""))
    attributes = {name for name in _METADATA_ATTRIBUTES if getattr(metadata, name) != getattr(defaults, name)}
    if (field.name, field.value) == ("kind", defaults.kind):
        attributes.add("kind")
    # A field with a warning of its own needs no second one.
    return attributes | ({"other"} if affects_audience(field.name) or metadata.warnings else set())
