"""The spellings of the gap that erased words leave in a text."""

from __future__ import annotations

import re

GAP = "[erased]"
ESCAPED_GAP = r"\[erased\]"
ADDRESS_GAP = "%5Berased%5D"
ROUND_GAP = "(erased)"
"""For wiki links, footnotes and front matter, which have no escapes."""
_SQUARE_GAP = re.compile("|".join(map(re.escape, (GAP, ESCAPED_GAP, ADDRESS_GAP))))
ANY_GAP = re.compile(f"{_SQUARE_GAP.pattern}|{re.escape(ROUND_GAP)}")
FRONT_MATTER = re.compile(r"\ufeff?---[ \t]*\r?\n.*?\n(?:---|\.\.\.)", re.DOTALL)


def split_at_gaps(line: str, *, is_field: bool) -> list[str]:
    """Split a line of text or of front matter. In plain prose, round brackets are the writer's own."""
    return (ANY_GAP if is_field or "[[" in line or "[^" in line else _SQUARE_GAP).split(line)
