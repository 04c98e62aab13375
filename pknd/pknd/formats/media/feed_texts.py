"""Cleaning of the HTML in feeds: only for `pknd.formats.media.process`, which confines it."""

from __future__ import annotations

import html
import re
from contextlib import suppress
from urllib.parse import quote, urljoin

import nh3

from pknd.formats.capture.syntax.entities import unescape
from pknd.formats.capture.syntax.html_markdown import (
    CONTROLS,
    Element,
    literal,
    markdown_of_element,
    parsed_html,
)

_MEDIA = {
    "img": "Picture",
    "iframe": "Embedded page",
    "audio": "Recording",
    "video": "Film",
    "source": "Recording or film",
}
_TAGS = {*nh3.ALLOWED_TAGS, *_MEDIA, "section", "tfoot", "address", "main"}
_ATTRIBUTES = {
    "a": {"href"},
    "ol": {"start"},
    **{name: {"colspan", "rowspan"} for name in ("td", "th")},
    **{name: {"src", "alt"} for name in _MEDIA},
}
_TAG = re.compile(r"</?([a-zA-Z][\w:]*)(\s[^<>]*|/)?>")
_NOT_IN_TARGETS = re.compile(r"[\s()<>\\|`\x00-\x1f]")
ADDRESS_CHARS = 4_000
_LINE_CHARS = 500


def markdown_of(source: str, base: str) -> str:
    """Convert foreign HTML to Markdown. Pictures become links, so that showing the text loads nothing."""
    clean = nh3.clean(
        CONTROLS.sub(" ", source),
        tags=_TAGS,
        attributes=_ATTRIBUTES,
        link_rel=None,
        url_schemes={"http", "https"},
    )
    root = parsed_html(CONTROLS.sub(" ", clean))
    if root is None:
        return literal(plain(clean))
    for element in list(root.iter(*_MEDIA)):
        _make_link(element)
    for link in root.iter("a"):
        target = absolute(link.get("href"), base)
        link.set("href", _NOT_IN_TARGETS.sub(lambda sign: quote(sign[0]), target))
    for heading in root.iter("h1"):
        # The entry's title is the first level.
        heading.tag = "h2"
    return markdown_of_element(root, is_foreign=True)


def _make_link(element: Element) -> None:
    words, source = (element.get("alt") or "").strip() or _MEDIA[element.tag], element.get("src")
    element.tag = "span"
    if source:
        # Within a link, the words stand for the picture.
        is_linked = next(element.iterancestors("a"), None) is not None
        link = element.makeelement("span" if is_linked else "a", href=source)
        element.text, link.text, link.tail = " ", words, " "
        element.insert(0, link)


def html_of(text: str) -> str:
    """Write a plain text as HTML, with its paragraphs and lines."""
    parts = re.split(r"\n\s*\n", html.escape(text))
    return "".join(f"<p>{part}</p>" for part in parts).replace("\n", "<br>")


def plain(source: str) -> str:
    """Return the text of some HTML in one line. A tag that is never closed is text, as in `Vec<T>`."""
    closed = set(re.findall(r"</([\w:]+)", source.lower()))

    def replaced(tag: re.Match[str]) -> str:
        name = tag[1].lower()
        is_markup = name in closed or name == "br" or "=" in (tag[2] or "")
        return tag[0] if not is_markup else " " if name in ("br", "p", "div") else ""

    return " ".join(unescape(_TAG.sub(replaced, source)).split())


def one_line(text: str) -> str:
    return " ".join(text.split())[:_LINE_CHARS]


def absolute(given: object, base: str) -> str:
    """Resolve a web address; empty if it is none."""
    with suppress(ValueError):
        found = urljoin(base, str(given).strip()) if given else ""
        if found.startswith(("http://", "https://")) and len(found) <= ADDRESS_CHARS:
            return found
    return ""
