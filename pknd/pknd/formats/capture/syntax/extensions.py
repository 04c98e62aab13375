"""Patterns for pkn's additions to CommonMark. The renderer and the search for code both use them."""

from __future__ import annotations

import re

_KINDS = {
    "note": "note info todo abstract summary tldr example quote cite question help faq seealso"
    " details spoiler",
    "tip": "tip hint success check done",
    "warning": "warning important caution attention danger error bug failure fail missing",
}
TONES = {kind: tone for tone, kinds in _KINDS.items() for kind in kinds.split()}
COLONS = re.compile(r":{3,} *\{?(?:\.callout-)?(\w+)\}?(?:\[(.*)\](?:\{[^{}]*\})?| +(.*))?")
DIAGRAM = re.compile(r":{3,} *mermaid")
TAB = re.compile(r'===[!+]{0,2} +"(.*)"')
ELEMENT = re.compile(r"""<[a-z]++(?=[^<>]*\smarkdown(?:[\s>]|=["']?(?:1|block|span)))[^<>]*>""")
WIKI = re.compile(r"(!?)\[\[([^\[\]\n]{1,1000})\]\]")
DESTINATION = re.compile(r"\((?:https?://|[#/]|[^\s()]{1,1000}\.[a-z]{2,5}[#)])")
"""It makes an ordinary link of [[1]], as in web pages clipped from Wikipedia."""
VARIABLES = re.compile(
    r"\$(?:\{\w+\}|[A-Z_][A-Z0-9_]+|[a-z_]\w*(?=/\$)|[a-z_]{3,}(?=[/:]))(?:[^\s$]{0,200}?[/:\\.,;=_-]|(?<=\}))?\$(?=\{\w+\}|[A-Za-z_]\w|(?<=/\$)[a-z])"
)
"""`$HOME/$USER`, up to the second dollar sign."""
_ADDRESS = re.compile(r"https?://|\bwww\.")
_WORD = re.compile(r"[^\s<>()\[\]`]*")
ADDRESS_SIGNS = re.compile(r"(?:_++|\*|\$)(?=[./=&-]?[A-Za-z0-9])")
_NEAR_CHARS = 500
"""How far before a sign its address may begin."""


def is_in_address(text: str, at: int) -> bool:
    """Tell whether an offset lies in a bare web address, where `ADDRESS_SIGNS` are text."""
    before = text[max(at - _NEAR_CHARS, 0) : at]
    word = _WORD.match(before[::-1]) if "://" in before or "www." in before else None
    return word is not None and _ADDRESS.search(text, at - word.end(), at) is not None
