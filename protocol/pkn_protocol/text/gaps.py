"""The spellings of the gap that erased words leave in a text."""

from __future__ import annotations

import re

GAP = "[erased]"
ESCAPED_GAP = r"\[erased\]"
ADDRESS_GAP = "%5Berased%5D"
ROUND_GAP = "(erased)"
"""For wiki links, footnotes and front matter, which have no escapes."""
ANY_GAP = re.compile("|".join(map(re.escape, (GAP, ESCAPED_GAP, ADDRESS_GAP, ROUND_GAP))))
