"""Extracts the title and the visible text from HTML."""

# The HTML is untrusted, and Python's html.parser takes quadratic time on broken input. These regular
# expressions take linear time. An unclosed element hides the rest, as in a browser (HTML, 13.2.5).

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
    """Return the title and the visible text of an HTML document, with a line for each block."""
    title, text = _read(source)
    return "\n".join(part for part in (title, text) if part)


def body_text(source: str) -> str:
    """Return the visible text of an HTML document, without its title."""
    return _read(source)[1]


def seen_text(source: str, media_type: str) -> str:
    """Return the text that the search index stores for a document. HTML loses its markup."""
    return visible_text(source) if media_type.partition(";")[0].strip() == "text/html" else source


def title_and_text(source: str) -> tuple[str | None, str]:
    """Return an HTML document's title, if it has one, and the beginning of its visible text."""
    title, text = _read(source[:_READ_CHARS])
    return title or None, text


def _read(source: str) -> tuple[str, str]:
    seen = _UNSEEN.sub("", source)
    # The title of a drawing is a tooltip, not the document's.
    title = _TITLE.search(seen.partition("<svg")[0])
    # Line ends of the source are spaces to a reader.
    text = _INLINE.sub("", _TITLE.sub("", seen).replace("\n", " "))
    text = _SPACES.sub(" ", unescape(_TAG.sub("\n", text)))
    return " ".join(unescape(title[1] or "").split()) if title else "", _LINE_ENDS.sub("\n", text).strip()
