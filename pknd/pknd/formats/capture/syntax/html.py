"""Web pages that were saved as files: their title, and the text that a reader sees.

The sketch of a page is made from its source (SPEC, Text); lists and the local index use the visible text.

Pages come from others, and Python's html.parser takes quadratic time for broken ones. These expressions never
look at a character twice. What opens and does not end hides the rest of a page, as in a browser
(HTML, 13.2.5).
"""

from __future__ import annotations

import re
from html import unescape

# Title and first lines stand near the beginning.
_READ_CHARS = 256 * 1024
# The rest of a start tag; a ">" within a quoted value does not end it.
_ATTRIBUTES = r"""(?>[^>=]++|=\s*+(?:"[^"]*+(?:"|\Z)|'[^']*+(?:'|\Z)|(?!["'])))*+(?:>|\Z)"""
_UNSEEN = re.compile(
    # Comments, then elements that no reader sees. `annotation` is the source of a formula.
    r"<!--(?:>|->|.*?(?:--!?>|\Z))"
    r"|<(script|style|template|noscript|iframe|noframes|noembed|annotation)(?=[\s/>])"
    + _ATTRIBUTES
    + r"(?:(?<=/>)|[^<]*+(?><(?!/\1[\s/>])[^<]*+)*+(?:</[^>]*+>|\Z))",
    re.IGNORECASE | re.DOTALL,
)
_TITLE = re.compile(
    r"<title(?=[\s/>])" + _ATTRIBUTES + r"(?:(?<=/>)|([^<]*+(?><(?!/title[\s/>])[^<]*+)*+)(?:</[^>]*+>|\Z))",
    re.IGNORECASE,
)
# Tags of elements within a line: they part no words.
_INLINE = re.compile(
    r"</?(?:a|abbr|acronym|b|bdi|bdo|big|cite|code|data|del|dfn|em|font|i|ins|kbd|label|mark|math|mfrac|mi|mn|mo"
    r"|mrow|msub|msup|nobr|q|rp|rt|ruby|s|samp|small|span|strike|strong|sub|sup|time|tspan|tt|u|var|wbr)(?=[\s/>])"
    + _ATTRIBUTES,
    re.IGNORECASE,
)
_TAG = re.compile(r"</?[a-z]" + _ATTRIBUTES + r"|<[!?/][^>]*+(?:>|\Z)", re.IGNORECASE)
_LINE_ENDS = re.compile(r"\s*\n\s*")
_SPACES = re.compile(r"[^\S\n]+")


def visible_text(source: str) -> str:
    """The title and the text of a page, a line for each block.

    Scripts, styles, templates, comments and the head apart from the title are left out.
    """
    title, text = _read(source)
    return "\n".join(part for part in (title, text) if part)


def body_text(source: str) -> str:
    """Return the visible text of a page without its title."""
    return _read(source)[1]


def seen_text(source: str, media_type: str) -> str:
    """Return the text that a reader sees, which is also the text that is searched."""
    return visible_text(source) if media_type.partition(";")[0].strip() == "text/html" else source


def title_and_text(source: str) -> tuple[str | None, str]:
    """A page's title, None where it has none, and the beginning of its visible text."""
    title, text = _read(source[:_READ_CHARS])
    return title or None, text


def _read(source: str) -> tuple[str, str]:
    seen = _UNSEEN.sub("", source)
    # The title of a drawing is a hint on it, not the page's.
    title = _TITLE.search(seen.partition("<svg")[0])
    # Line ends of the source are spaces to a reader.
    text = _INLINE.sub("", _TITLE.sub("", seen).replace("\n", " "))
    text = _SPACES.sub(" ", unescape(_TAG.sub("\n", text)))
    return " ".join(unescape(title[1] or "").split()) if title else "", _LINE_ENDS.sub("\n", text).strip()
