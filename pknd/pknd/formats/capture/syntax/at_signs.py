"""Search for possible mentions of people in a text, such as `@anna`."""

from __future__ import annotations

import re
from itertools import islice

from pkn_protocol.patterns import lazy_pattern
from pknd.formats.capture.syntax.code import without_code

MAX_AT_SIGNS = 2_000
"""Limit on the `@` signs examined in one text. A log or a chat export has many thousands."""
SPACELESS = "\u0e00-\u0eff\u3040-\u30ff\u3400-\u9fff\uac00-\ud7af"
"""Scripts that put no space after a name: Thai, Lao, Japanese, Chinese and Korean."""
AT_SIGN = rf"@(?<![^\W_{SPACELESS}]@)(?<![\\@=+\[]@)(?<!\w[_-]@)(?=\w)"
"""Pattern for an `@` that is not escaped, and not in an email address or a citation."""
NAME_END = rf"(?<=\S)(?![^\W_{SPACELESS}]|[-_./@]\w)"
"""Pattern for the end of a name. It rules out `@Anna` in `@Annabel` and in the package `@anna/ui`."""
_SIGN = lazy_pattern(AT_SIGN)
_ADDRESS = re.compile(r"(?:://|\]\(|\bmailto:|\w\.\w++/)[^\s)>`]*")


def at_signs(text: str) -> list[int]:
    """List the offsets of the `@` signs that may begin a mention such as `@anna`, outside code and URLs."""
    if _SIGN.search(text) is None:
        return []
    prose = "\n".join(
        _ADDRESS.sub(lambda address: " " * len(address[0]), line) if "@" in line else line
        for line in without_code(text).split("\n")
    )
    return [found.start() for found in islice(_SIGN.finditer(prose), MAX_AT_SIGNS)]
