"""HTML of feeds as Markdown: only for `pknd.formats.media.process`, which confines it."""

from __future__ import annotations

import re
from urllib.parse import urljoin

import lxml.html
import nh3
from lxml.html import HtmlElement

_SPACES = re.compile(r"\s+")
_MEANT_AS_TEXT = re.compile(r"([\\`*_\[\]<])")
_BEGINS_BLOCK = re.compile(r"^(?:(#{1,6}|[-+>])(?=\s|$)|(\d{1,9})([.)])(?=\s|$))")
_BLANK_LINES = re.compile(r"\n{3,}")
_TAGS = {
    "a", "audio", "b", "blockquote", "br", "code", "dd", "del", "div", "dl", "dt", "em", "figcaption",
    "figure", "h1", "h2", "h3", "h4", "h5", "h6", "hr", "i", "iframe", "img", "li", "ol", "p", "pre", "s",
    "source", "strong", "table", "td", "th", "tr", "ul", "video",
}  # fmt: skip
_ATTRIBUTES = {
    "a": {"href"},
    "img": {"src", "alt"},
    **{name: {"src"} for name in ("audio", "video", "source", "iframe")},
}
_MARKS = {"b": "**", "strong": "**", "em": "*", "i": "*", "del": "~~", "s": "~~"}
_LINES = {"div", "figure", "figcaption", "p", "table", "dl", "dd", "dt", "audio", "video"}
_PLAYED = {"iframe": "Embedded page", "audio": "Recording", "video": "Film", "source": "Recording or film"}
_MOST_DEPTH = 100


def markdown_of(source: str, base: str) -> str:
    """Convert foreign HTML to Markdown. Pictures become links, so that showing the text loads nothing."""
    clean = nh3.clean(
        source, tags=_TAGS, attributes=_ATTRIBUTES, link_rel=None, url_schemes={"http", "https"}
    )
    if not clean.strip():
        return ""
    text = _inside(lxml.html.fragment_fromstring(clean, create_parent="div"), base, 0)
    lines = (line.rstrip() if not line.endswith("  ") else line for line in text.split("\n"))
    return _BLANK_LINES.sub("\n\n", "\n".join(lines)).strip()


def plain(source: str) -> str:
    """Return the text of some HTML in one line."""
    if "<" not in source and "&" not in source:
        return " ".join(source.split())
    return " ".join(lxml.html.fragment_fromstring(source or " ", create_parent="div").text_content().split())


def _inside(element: HtmlElement, base: str, depth: int) -> str:
    if depth > _MOST_DEPTH:
        return _words(str(element.text_content()))
    parts = [_words(element.text or "")]
    for child in element:
        if isinstance(child.tag, str):
            parts.append(_element(child, base, depth + 1))
        parts.append(_words(child.tail or ""))
    return "".join(parts)


def _element(element: HtmlElement, base: str, depth: int) -> str:
    name = str(element.tag)
    if name == "br":
        return "  \n"
    if name == "hr":
        return "\n\n---\n\n"
    if name == "pre":
        return f"\n\n```\n{str(element.text_content()).strip(chr(10)).replace('```', '` ` `')}\n```\n\n"
    if name == "code":
        return f"`{_SPACES.sub(' ', str(element.text_content())).replace('`', '')}`"
    if name == "img":
        return _link(element, "src", base, element.get("alt") or "Picture")
    if name in ("ul", "ol"):
        return _list(element, base, depth)
    inner = _inside(element, base, depth)
    if name in _PLAYED and element.get("src"):
        return f"{inner} {_link(element, 'src', base, _PLAYED[name])} "
    if name == "a":
        # A picture in a link is a link already, and one within another has no meaning.
        shown = inner.strip()
        return inner if not shown or "](" in shown else _link(element, "href", base, shown, escaped=True)
    if (mark := _MARKS.get(name)) is not None:
        shown = inner.strip()
        return inner if not shown or "\n\n" in shown else inner.replace(shown, f"{mark}{shown}{mark}", 1)
    if name[0] == "h" and name[1:].isdigit():
        return f"\n\n{'#' * max(int(name[1:]), 2)} {' '.join(inner.split())}\n\n"
    if name == "blockquote":
        quoted = _BLANK_LINES.sub("\n\n", inner.strip()).split("\n")
        return "\n\n" + "\n".join(f"> {line}".rstrip() for line in quoted) + "\n\n"
    if name == "tr":
        return f"{inner}\n\n"
    if name in ("td", "th"):
        return f"{inner.strip()}  "
    return f"\n\n{_at_line_start(inner.strip())}\n\n" if name in _LINES else inner


def _list(element: HtmlElement, base: str, depth: int) -> str:
    lines = []
    entries = [child for child in element if child.tag == "li"]
    for number, child in enumerate(entries, 1):
        mark = "-" if element.tag == "ul" else f"{number}."
        inner = _BLANK_LINES.sub("\n\n", _inside(child, base, depth + 1).strip())
        lines.append(f"{mark} " + inner.replace("\n", "\n" + " " * (len(mark) + 1)))
    return "\n\n" + "\n".join(lines) + "\n\n"


def _link(element: HtmlElement, attribute: str, base: str, shown: str, *, escaped: bool = False) -> str:
    text = shown if escaped else _words(shown)
    try:
        address = urljoin(base, (element.get(attribute) or "").strip())
    except ValueError:
        return text
    if not address.startswith(("http://", "https://")):
        return text
    address = address.replace(" ", "%20").replace("(", "%28").replace(")", "%29")
    return f"[{' '.join(text.split())}]({address})"


def _words(text: str) -> str:
    return _MEANT_AS_TEXT.sub(r"\\\1", _SPACES.sub(" ", text))


def _at_line_start(text: str) -> str:
    """Escape what would begin a heading or a list, and is the text of a paragraph."""
    found = _BEGINS_BLOCK.match(text)
    if found is None or "\n" in text:
        return text
    return f"\\{text}" if found[1] else f"{found[2]}\\{found[3]}{text[found.end() :]}"
