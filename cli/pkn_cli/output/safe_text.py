"""Sanitizing of other people's text before it reaches a terminal.

Titles, names, tags, texts and file names are other people's. Control characters could move the cursor or
retitle the window, bidirectional controls could make `exe.txt` of `txt.exe` (CVE-2021-42574), tag characters
and the like hide text. Each is replaced by U+FFFD, one for one, so that offsets into the text stay true.
"""

from __future__ import annotations

import re
from unicodedata import category

REPLACEMENT = "�"

# Format characters (Cf) that text in many scripts and emoji need, and that cannot reorder or hide anything:
# soft hyphen, zero width space, non-joiner and joiner, word joiner. Then the visible signs that span the
# following digits in Arabic, Syriac and Kaithi, such as the end of a verse.
_ALLOWED_FORMAT_CHARS = frozenset(
    "\u00ad\u200b\u200c\u200d\u2060"
    "\u0600\u0601\u0602\u0603\u0604\u0605\u06dd\u070f\u0890\u0891\u08e2\U000110bd\U000110cd"
)
_DIRECTION_MARKS = frozenset("\u200e\u200f\u061c")
"""Marks that mixed Hebrew or Arabic prose needs. In a name or path they could reorder its parts."""
_EMOJI_RANGE = ("\U0001f000", "\U0001faff")
"""The first and last character of the blocks that get new emoji, which Python's tables may not know yet."""
_FLAG_EMOJI = [
    "\U0001f3f4" + "".join(chr(0xE0000 + ord(letter)) for letter in region) + "\U000e007f"
    for region in ("gbeng", "gbsct", "gbwls")
]
"""The only emoji with tag characters that Unicode recommends: England, Scotland and Wales."""
# Controls, formats, surrogates, private use, not assigned, line and paragraph separators.
_UNSAFE_CATEGORIES = frozenset({"Cc", "Cf", "Cs", "Co", "Cn", "Zl", "Zp"})
_WHITESPACE = frozenset("\t\n\v\f\r\x85\u2028\u2029")


def sanitized(text: str, *, lines: bool = False, prose: bool = False) -> str:
    """Make text safe to print and keep its length.

    Line breaks and tabs become spaces unless `lines`. Only `prose`, an item's text, keeps marks of direction.
    """
    if text.isprintable():
        return text
    parts = re.split(f"({'|'.join(_FLAG_EMOJI)})", text)
    return "".join([part if part in _FLAG_EMOJI else _sanitize_part(part, lines, prose) for part in parts])


def _sanitize_part(text: str, lines: bool, prose: bool) -> str:
    return "".join([char if char.isprintable() else _sanitize_char(char, lines, prose) for char in text])


def _sanitize_char(char: str, lines: bool, prose: bool) -> str:
    if char in _WHITESPACE:
        return char if lines and char in "\t\n" else " "
    is_needed = char in _ALLOWED_FORMAT_CHARS or _EMOJI_RANGE[0] <= char <= _EMOJI_RANGE[1]
    if is_needed or (prose and char in _DIRECTION_MARKS):
        return char
    return REPLACEMENT if category(char) in _UNSAFE_CATEGORIES else char
