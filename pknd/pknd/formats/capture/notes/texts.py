"""Parsing of texts other than Markdown: plain text, other markup, HTML, data and code."""

from __future__ import annotations

from dataclasses import replace

from pkn_protocol.file_formats import text_format
from pknd.formats.capture.fields.audience import Readers, readers_of
from pknd.formats.capture.fields.audience_lines import unread_field
from pknd.formats.capture.fields.front_matter import (
    FRONT_MATTER_CHARS,
    FrontMatter,
    has_front_matter,
    read_front_matter,
)
from pknd.formats.capture.notes.markup import read_markup
from pknd.formats.capture.notes.stated_fields import narrowed, stated, with_stated
from pknd.formats.capture.parsed_content import ItemKind, ParsedContent, first_line
from pknd.formats.capture.syntax.hashtags import hashtags, possible_hashtags
from pknd.formats.capture.syntax.headings import is_placeholder, plain_title
from pknd.formats.capture.syntax.html import title_and_text
from pknd.formats.capture.syntax.links import links_of

# A first line that is longer is the beginning of a text, not its title.
_TITLE_CHARS = 120
_SCRIPT = "#!"
_SETTINGS = frozenset(
    {
        "CODEOWNERS",
        "OWNERS",
        "CNAME",
        "Makefile",
        "Dockerfile",
        "Gemfile",
        "Pipfile",
        "Procfile",
        "Vagrantfile",
    }
    | {
        "Brewfile",
        "Rakefile",
        "Justfile",
        "Jenkinsfile",
        "_redirects",
        "_headers",
        "requirements.txt",
        "robots.txt",
    }
)
"""Names of configuration files that would otherwise be mistaken for prose."""


def capture_plain(text: str, *, name: str, stem: str) -> ParsedContent:
    """Parse plain text, or markup such as Org, into a note. The file's `stem` is the fallback title."""
    syntax = text_format(name).reader
    # The first line of code or data is no title, and # begins a comment there.
    if text.startswith(_SCRIPT) or syntax == "data" or name in _SETTINGS:
        return replace(capture_data(text, "text/plain", name=name), kind=ItemKind.NOTE)
    front, heading = read_markup(syntax, read_front_matter(text))
    body = front.body[front.begin :]
    said = stated(front, hashtags(body), possible_hashtags(body)) if syntax == "prose" else stated(front)
    # Front matter stays in the content, since it may be a part of the text.
    parsed = with_stated(_text(text, "text/plain", name), said)
    return replace(
        parsed,
        kind=said.kind,
        title=said.title or heading or (_first_title(body) if syntax == "prose" else "") or stem,
        heading=heading or None,
        excerpt=body if len(body) < len(text) else None,
        links=links_of(text),
    )


def capture_html(source: str, *, name: str) -> ParsedContent:
    """Parse an HTML file, including any front matter that a site generator put before it."""
    front = read_front_matter(source) if source.lstrip()[:1] in ("-", "+") else FrontMatter((), source)
    title, seen = title_and_text(front.body)
    if title is not None and is_placeholder(title):
        title = None
    said = stated(front)
    parsed = with_stated(_text(source, "text/html", name), said)
    return replace(parsed, title=said.title or title or name, heading=title, excerpt=seen)


def capture_data(text: str, media_type: str, *, name: str) -> ParsedContent:
    """Parse a file of data or source code into the content of an item."""
    head = text[:FRONT_MATTER_CHARS]
    readers = Readers()
    if has_front_matter(head):  # Here front matter only decides who may see the file.
        readers = read_front_matter(text).readers
    elif unread := unread_field((), head, 0):
        readers = readers_of((), unread=unread)
    return narrowed(_text(text, media_type, name), readers)


def _text(text: str, media_type: str, name: str) -> ParsedContent:
    data = text.encode("utf-8")
    return ParsedContent(
        kind=ItemKind.FILE,
        title=name,
        media_type=media_type,
        text=text,
        data=data,
        size=len(data),
        name=name,
    )


def _first_title(body: str) -> str:
    """Return a plain text's first line as its title, or "" if that line is too long."""
    first = first_line(body, strip="#=")
    return plain_title(first) if len(first) <= _TITLE_CHARS else ""
