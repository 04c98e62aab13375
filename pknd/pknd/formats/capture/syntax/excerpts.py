"""Excerpts of texts, and truncation of fields to their size limit."""

from __future__ import annotations

import re

from pknd.formats.capture.syntax.marks import plain_prose

EXCERPT_CHARS = 280
MARKDOWN = "text/markdown"
_READ_CHARS = (1024, 8192)
"""Characters to read for an excerpt on the first and second try. Badges or long URLs need the second."""
_MARK_CHARS = 100
_BRACKETED = re.compile(r"\[([^\[\]]+)\]")
_DEFINED = re.compile(r"^ {0,3}\[([^\[\]\n]+)\]:", re.MULTILINE)
_RAW = re.compile(r"\]\([^()]*[./#:…]|\[\[[^\W\d]|\[!|\w\*\*\W|`|</\w| ## ")
_RAW_SIGNS = "][*`<#"
"""Characters of which every `_RAW` match contains one. Checking for them first is ten times faster."""
_FOLDED_MARKS = re.compile(r"(?<!\S)(?:#{2,6}|> \[!\w+\][+-]?|```\w*|[-|:]{3,})(?!\S)")


def markdown_excerpt(text: str, title: str) -> str:
    """Make a plain-text excerpt from the start of a Markdown text, skipping a first line equal to `title`."""
    # The first paragraphs are mostly enough, unless code or an element goes on behind them.
    first = text[: max(text.find("\n\n", EXCERPT_CHARS + len(title) + _MARK_CHARS, _READ_CHARS[0]), 0)]
    if not any(mark in first for mark in ("```", "~~~", "<", "…")):
        excerpt = excerpt_of(plain_prose(first), title)
        if excerpt.endswith("…") and "[" not in excerpt:
            return excerpt
    for length in _READ_CHARS:
        plain = plain_prose(text[:length])
        if len(text) <= length or len(plain) > 2 * EXCERPT_CHARS:
            break
    if "[" in plain:
        # [Words] are a link if any later line defines them.
        labels = {label.casefold() for label in _DEFINED.findall(text)}
        plain = _BRACKETED.sub(
            lambda one: one[1] if " ".join(one[1].casefold().split()) in labels else one[0], plain
        )
    return excerpt_of(plain, title)


def shown_excerpt(excerpt: str, media_type: str | None) -> str:
    """Strip Markdown syntax from a stored excerpt."""
    # Earlier releases stored excerpts with that syntax.
    if media_type != MARKDOWN or not any(sign in excerpt for sign in _RAW_SIGNS) or not _RAW.search(excerpt):
        return excerpt
    return " ".join(plain_prose(_FOLDED_MARKS.sub("", excerpt)).split())


def excerpt_of(text: str, title: str) -> str:
    """Join a text's first lines into a short excerpt, skipping a first line equal to `title`."""
    lines: list[str] = []
    length = 0
    for line in text.splitlines():
        plain = line.strip().lstrip("#").strip() if line.lstrip().startswith("#") else line.strip()
        if not plain or (not lines and plain == title):
            continue
        lines.append(plain)
        length += len(plain) + 1
        if length > EXCERPT_CHARS:
            break
    whole = " ".join(" ".join(lines).split())
    if len(whole) <= EXCERPT_CHARS:
        return whole
    cut = whole.rfind(" ", EXCERPT_CHARS // 2, EXCERPT_CHARS)
    return whole[: cut if cut > 0 else EXCERPT_CHARS - 1] + "…"


def clipped(text: str, most_bytes: int) -> str:
    """Shorten a text to at most `most_bytes` bytes of UTF-8."""
    encoded = text.replace("\0", "").encode("utf-8", errors="replace")
    if len(encoded) <= most_bytes:
        return encoded.decode("utf-8")
    return encoded[:most_bytes].decode("utf-8", errors="ignore")
