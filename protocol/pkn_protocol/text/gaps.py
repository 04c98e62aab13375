"""The spellings of the gap that erased words leave in a text."""

from __future__ import annotations

import re

GAP = "[erased]"
ESCAPED_GAP = r"\[erased\]"
URL_ENCODED_GAP = "%5Berased%5D"
PARENTHESISED_GAP = "(erased)"
"""For wiki links, footnotes and front matter, which have no escapes."""
_BRACKETED_GAP = re.compile("|".join(map(re.escape, (GAP, ESCAPED_GAP, URL_ENCODED_GAP))))
ANY_GAP = re.compile(f"{_BRACKETED_GAP.pattern}|{re.escape(PARENTHESISED_GAP)}")
FRONT_MATTER = re.compile(r"\ufeff?---[ \t]*\r?\n.*?\n(?:---|\.\.\.)", re.DOTALL)


def split_at_gaps(line: str, *, is_front_matter: bool) -> list[str]:
    """Split a line of text or of front matter. In plain prose, round brackets are the writer's own."""
    return (ANY_GAP if is_front_matter or "[[" in line or "[^" in line else _BRACKETED_GAP).split(line)
