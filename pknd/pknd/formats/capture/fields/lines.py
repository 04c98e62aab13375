"""Helpers for the lines at the top of a text: blank lines, front matter fences, and fields."""

from __future__ import annotations

from collections.abc import Sequence

from pknd.formats.capture.fields.parsing import KEY, folded, visible

YAML_FENCE, TOML_FENCE = "---", "+++"
# Closes YAML as well: the end of a document (YAML 1.2.2, 9.1.2), as pandoc reads it.
YAML_END = "..."
FENCES = (YAML_FENCE, TOML_FENCE, YAML_END)


def bare(line: str) -> str:
    return visible(line).strip()


def first_line_at(lines: Sequence[str], begin: int = 0) -> int | None:
    """Return the index of the first line from `begin` on that is not blank."""
    return next((at for at in range(begin, len(lines)) if bare(lines[at])), None)


def paragraph_end(lines: Sequence[str], begin: int) -> int:
    return next((at for at in range(begin, len(lines)) if not bare(lines[at])), len(lines))


def fence_end(lines: Sequence[str], at: int) -> int | None:
    """Return the index of the line that closes the front matter opened by `lines[at]`, or None."""
    opening = bare(lines[at])
    ends = (TOML_FENCE,) if opening == TOML_FENCE else (YAML_FENCE, YAML_END)
    indented = None
    for number in range(at + 1, len(lines)):
        line = lines[number]
        if not any(end in line for end in ends) or bare(line) not in ends:
            continue
        if not line[0].isspace():
            return number
        if indented is None and bare(line) == opening:
            indented = number
    return indented  # An indented line counts only if no other closes the block.


def is_field(line: str, known: Sequence[str]) -> bool:
    """Tell whether a line looks like a `key: value` field.

    Without a space after the colon, as in `draft:true`, the key must be one of the `known` field names.
    """
    match = KEY.match(visible(line))
    return match is not None and (match["space"] is not None or folded(match["key"]) in known)
