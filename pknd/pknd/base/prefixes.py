"""The common prefix of texts. Python 3.15 deprecates its own function for that."""

from __future__ import annotations


def common_prefix(*texts: str) -> str:
    first = min(texts, default="")
    last = max(texts, default="")
    return next((first[:index] for index, character in enumerate(first) if character != last[index]), first)
