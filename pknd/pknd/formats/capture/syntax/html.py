"""Extraction of the title and the visible text from HTML."""

# The HTML is untrusted, and Python's html.parser takes quadratic time on broken input. These regular
# expressions take linear time. An unclosed element hides the rest, as in a browser (HTML, 13.2.5).

from __future__ import annotations

import re
from collections import Counter

from pkn_protocol.patterns import lazy_pattern
from pknd.formats.capture.syntax.entities import unescape
from pknd.formats.capture.syntax.transcripts import read_transcript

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
_INLINE = lazy_pattern(
    r"</?(?:a|abbr|acronym|b|bdi|bdo|big|cite|code|data|del|dfn|em|font|i|ins|kbd|label|mark|math|mfrac|mi|mn|mo"
    r"|mrow|msub|msup|nobr|q|rp|rt|ruby|s|samp|small|span|strike|strong|sub|sup|time|tspan|tt|u|var|wbr)(?=[\s/>])"
    + _ATTRIBUTES,
    re.IGNORECASE,
)
_TAG = re.compile(r"</?[a-z]" + _ATTRIBUTES + r"|<[!?/][^>]*+(?:>|\Z)", re.IGNORECASE)
_NAMED_TAG = re.compile(r"<(/?)([a-z][^\s/>]*+)(" + _ATTRIBUTES + ")", re.IGNORECASE)
_ATTRIBUTE = re.compile(r"""([^\s/>=]++)(?:\s*+=\s*+("[^"]*+"?|'[^']*+'?|[^\s>]*+))?""")
_HIDING = re.compile(
    r"(?<![\w-])(?:display\s*+:\s*+none|visibility\s*+:\s*+hidden|mso-hide\s*+:\s*+all)", re.I
)
_MAY_HIDE = re.compile("hid|none", re.IGNORECASE)
_EMPTY = frozenset(
    {"area", "base", "br", "col", "embed", "hr", "img", "input", "link", "meta", "source", "wbr"}
)
_NESTING = ("table", "ul", "ol", "dl")
_ENDED_BY = {
    "p": {"p", "div", "ul", "ol", "table", "pre", "blockquote", "h1", "h2", "h3", "h4", "h5", "h6"},
    "li": {"li"},
    "tr": {"tr"},
    "option": {"option"},
    **{name: {"td", "th", "tr"} for name in ("td", "th")},
    **{name: {"dt", "dd"} for name in ("dt", "dd")},
}
"""Elements that need no end tag, and the start tags that end them."""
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
    """Return the text that the search index stores for a document. HTML and transcripts lose their markup."""
    if media_type.partition(";")[0].strip() == "text/html":
        return visible_text(source)
    return read_transcript(source, media_type) or source


def title_and_text(source: str) -> tuple[str | None, str]:
    """Return an HTML document's title, if it has one, and the beginning of its visible text."""
    title, text = _read(source[:_READ_CHARS])
    return title or None, text


def without_hidden(source: str) -> str:
    """Remove invisible HTML: comments, scripts, and elements hidden by `hidden` or an inline style."""
    source = _UNSEEN.sub("", source)
    kept, at, hidden = [], 0, ""
    around, inner = Counter[str](), Counter[str]()  # Open elements outside and inside the `hidden` one.
    for tag in _NAMED_TAG.finditer(source) if _MAY_HIDE.search(source) else ():
        is_end, name = bool(tag[1]), tag[2].lower()
        if hidden and is_end and inner[name]:
            inner[name] -= 1
        elif hidden and is_end and (name == hidden or around[name]):
            at, hidden = tag.end() if name == hidden else tag.start(), ""
            around[name] -= at == tag.start()
        elif hidden and name in _ENDED_BY.get(hidden, ()) and not any(inner[one] for one in _NESTING):
            at, hidden = tag.start(), ""
        elif hidden:
            inner[name] += not is_end
        else:
            around[name] = max(around[name] + (-1 if is_end else 1), 0)
        if not hidden and not is_end and _is_hidden(name, tag[3]):
            kept.append(source[at : tag.start()])
            around[name] = max(around[name] - 1, 0)
            at, inner = tag.end(), Counter()
            hidden = "" if name in _EMPTY or tag[3].endswith("/>") else name
    return "".join(kept) + ("" if hidden else source[at:])


def _is_hidden(name: str, attributes: str) -> bool:
    # A page that hides all of itself waits for a script.
    if name in ("html", "body") or not _MAY_HIDE.search(attributes):
        return False
    said = {key.lower(): value for key, value in _ATTRIBUTE.findall(attributes)}
    return "until-found" not in said.get("hidden", "until-found") or bool(
        _HIDING.search(said.get("style", ""))
    )


def _read(source: str) -> tuple[str, str]:
    seen = without_hidden(source)
    # The title of a drawing is a tooltip, not the document's.
    title = _TITLE.search(seen.partition("<svg")[0])
    # Line ends of the source are spaces to a reader.
    text = _INLINE.sub("", _TITLE.sub("", seen).replace("\n", " "))
    text = _SPACES.sub(" ", unescape(_TAG.sub("\n", text)))
    return " ".join(unescape(title[1] or "").split()) if title else "", _LINE_ENDS.sub("\n", text).strip()
