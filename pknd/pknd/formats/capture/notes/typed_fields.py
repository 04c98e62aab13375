"""Warnings about front matter fields that pkn does not save.

Unlike an imported file, a text that the user typed has no other copy, so these fields would be lost.
"""

from __future__ import annotations

from collections.abc import Collection

from pknd.formats.capture.fields.audience import names_readers
from pknd.formats.capture.fields.front_matter import FrontMatter, read_front_matter
from pknd.formats.capture.fields.lines import FENCES
from pknd.formats.capture.fields.parsing import Field
from pknd.formats.capture.notes.stated_fields import stated
from pknd.formats.capture.syntax.comments import without_comments

_USES = ("title", "tags", "lang", "dated", "url", "kind")
_MAX_QUOTED_CHARS = 2000


def unsaved_fields(text: str, *, overruled: Collection[str] | None = None) -> tuple[str, ...]:
    """Return a warning that quotes the front matter lines that pkn discards, so the user can restore them.

    By default these are the lines that pkn has no use for. With `overruled=["title"]`, quote only the lines
    that set the title, because the caller uses another title.
    """
    front = read_front_matter(text)
    if front.body == text or front.is_exported:
        return ()
    block = text[: text.rindex(front.body)] if front.body else text
    entries, lines, field = {one.line: one for one in front.entries}, [], None
    for number, line in enumerate(block.splitlines(), 1):
        field = entries.get(number, field)
        if line.strip() in ("", "...", "{", "}", *FENCES):
            continue
        is_remark = field is None or line.startswith("#") or without_comments(line) != line
        uses = set() if field is None or is_remark else _uses(field)
        if not uses if overruled is None else uses.intersection(overruled):
            lines.append(f'"{line.strip()}"')
    if not lines:
        return ()
    quoted = ", ".join(lines)
    quoted = quoted if len(quoted) <= _MAX_QUOTED_CHARS else f"{quoted[:_MAX_QUOTED_CHARS]}…"
    advice = "; to keep such lines, write them below a heading" if overruled is None else ""
    return (f"these fields at the top of the text were not saved: {quoted}{advice}",)


def _uses(field: Field) -> set[str]:
    said, nothing = stated(FrontMatter([field], "")), stated(FrontMatter([], ""))
    uses = {name for name in _USES if getattr(said, name) != getattr(nothing, name)}
    if (field.name, field.value) == ("kind", nothing.kind):
        uses.add("kind")
    # A field with a warning of its own needs no second one.
    return uses | ({"other"} if names_readers(field.name) or said.warnings else set())
