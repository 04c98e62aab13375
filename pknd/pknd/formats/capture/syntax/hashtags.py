"""Hashtags of a text, such as `#garden/winter`, as Obsidian, Logseq and Foam read them."""

from __future__ import annotations

import re

from pknd.formats.capture.syntax.code import without_code

# Punctuation ends a tag, but for a dot before a letter, as Dendron has it. Letters of all scripts with their
# marks, digits, signs such as emoji, and - _ / belong to it.
_IN_TAG = (
    r"[^\s!-,.:-@\[-^`{-~\x7f-\xa1\xa7\xab\xb6\xb7\xbb\xbf\u2000-\u200b\u200e-\u206f"
    r"\u3000-\u303f\uff01-\uff0f\uff1a-\uff20\uff3b-\uff40\uff5b-\uff65]"
)
_TAG = re.compile(rf"#(?<!\S#)(?:\[\[([^\]\n]{{1,100}})\]\]|(?![-/])((?>{_IN_TAG}|\.(?=[a-z]))++))")
# Quick first look: the search for a plain first character is fast.
_ANY = re.compile(r"#(?<!\S#)[^\s#]")
_COMMENT = re.compile(r"<!--.*?(?:-->|\Z)|%%.*?%%|<style\b.*?(?:</style>|\Z)", re.DOTALL)
# #a1b2c3, #fff, #efefef, #abcdef; not #add or #facade.
_COLOUR = re.compile(
    r"(?=[a-f]*\d)(?:[\da-f]{3,4}|[\da-f]{6}|[\da-f]{8})|([a-f])\1{2,7}|([a-f]{2})\2{2}|[b-df]{3,8}|abcdef",
    re.IGNORECASE,
)
_NUMBER = re.compile(r"[\d/_-]+")


def hashtags(body: str) -> list[str]:
    """List the hashtags of a Markdown text in order, ignoring code, URLs, colours and numbers."""
    if _ANY.search(body) is None:
        return []
    body = without_code(body, span="`")
    if "%%" in body or "<" in body:
        body = _COMMENT.sub("", body)
    found = [match[1] or match[2].rstrip("/-") for match in _TAG.finditer(body)]
    return [tag for tag in found if not _NUMBER.fullmatch(tag) and not _COLOUR.fullmatch(tag)]
