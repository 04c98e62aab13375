"""Parsing of texts other than Markdown: plain text, other markup, HTML, data and code."""

from __future__ import annotations

from dataclasses import replace

from pkn_protocol.file_formats import text_format
from pknd.formats.capture.fields.audience import StatedAudience, determine_audience
from pknd.formats.capture.fields.audience_lines import check_audience_field
from pknd.formats.capture.fields.front_matter import (
    MAX_FRONT_MATTER_CHARS,
    FrontMatter,
    has_front_matter,
    read_front_matter,
)
from pknd.formats.capture.notes.markup import parse_markup_header
from pknd.formats.capture.notes.stated_fields import extract_metadata, with_metadata, with_readers
from pknd.formats.capture.parsed_content import ItemKind, ParsedContent, first_line
from pknd.formats.capture.syntax.hashtags import hashtags, possible_hashtags
from pknd.formats.capture.syntax.headings import is_placeholder, plain_title
from pknd.formats.capture.syntax.html import title_and_text
from pknd.formats.capture.syntax.links import links_of

# A first line that is longer is the beginning of a text, not its title.
_MAX_TITLE_CHARS = 120
_SHEBANG = "#!"
_CONFIG_FILE_NAMES = frozenset(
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
    if text.startswith(_SHEBANG) or syntax == "data" or name in _CONFIG_FILE_NAMES:
        return replace(capture_data(text, "text/plain", name=name), kind=ItemKind.NOTE)
    front_matter, heading = parse_markup_header(syntax, read_front_matter(text))
    body = front_matter.body[front_matter.content_start :]
    metadata = (
        extract_metadata(front_matter, hashtags(body), possible_hashtags(body))
        if syntax == "prose"
        else extract_metadata(front_matter)
    )
    # Front matter stays in the content, since it may be a part of the text.
    parsed = with_metadata(_text_file_content(text, "text/plain", name), metadata)
    return replace(
        parsed,
        kind=metadata.kind,
        title=metadata.title
        or heading
        or (_title_from_first_line(body) if syntax == "prose" else "")
        or stem,
        heading=heading or None,
        excerpt=body if len(body) < len(text) else None,
        links=links_of(text),
    )


def capture_html(source: str, *, name: str) -> ParsedContent:
    """Parse an HTML file, including any front matter that a site generator put before it."""
    front_matter = read_front_matter(source) if source.lstrip()[:1] in ("-", "+") else FrontMatter((), source)
    title, visible_text = title_and_text(front_matter.body)
    if title is not None and is_placeholder(title):
        title = None
    metadata = extract_metadata(front_matter)
    parsed = with_metadata(_text_file_content(source, "text/html", name), metadata)
    return replace(parsed, title=metadata.title or title or name, heading=title, excerpt=visible_text)


def capture_data(text: str, media_type: str, *, name: str) -> ParsedContent:
    """Parse a file of data or source code into the content of an item."""
    head = text[:MAX_FRONT_MATTER_CHARS]
    readers = StatedAudience()
    if has_front_matter(head):  # Here front matter only decides who may see the file.
        readers = read_front_matter(text).readers
    elif audience_error := check_audience_field((), head, 0):
        readers = determine_audience((), parse_error=audience_error)
    return with_readers(_text_file_content(text, media_type, name), readers)


def _text_file_content(text: str, media_type: str, name: str) -> ParsedContent:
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


def _title_from_first_line(body: str) -> str:
    """Return a plain text's first line as its title, or "" if that line is too long."""
    line = first_line(body, strip="#=")
    return plain_title(line) if len(line) <= _MAX_TITLE_CHARS else ""
