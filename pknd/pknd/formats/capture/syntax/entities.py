"""Decoding of HTML character references in untrusted texts."""

from __future__ import annotations

import html
import re

_OVERLONG_NUMERIC_ENTITY = re.compile(r"&#[0-9]{99,};?")


def unescape(text: str) -> str:
    """Decode like `html.unescape`, but without its ValueError for a number with thousands of digits."""
    try:
        return html.unescape(text)  # noqa: TID251
    except ValueError:
        return html.unescape(_OVERLONG_NUMERIC_ENTITY.sub("\ufffd", text))  # noqa: TID251
