"""Parsing of texts other than Markdown: plain text, other markup, HTML, data and code."""

from dataclasses import replace

from pkn_protocol.control.kinds import Kind
from pkn_protocol.file_formats import LATEX_SUFFIXES, suffix_of, text_format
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
from pknd.formats.capture.parsed_content import ParsedContent, first_line
from pknd.formats.capture.syntax.comments import comments_in, without_comments
from pknd.formats.capture.syntax.hashtags import hashtags, possible_hashtags
from pknd.formats.capture.syntax.headings import is_placeholder, plain_title
from pknd.formats.capture.syntax.html import title_and_text
from pknd.formats.capture.syntax.latex import latex_title
from pknd.formats.capture.syntax.links import links_of, possible_links
from pknd.formats.capture.syntax.org import ORG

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
    if syntax == "org" and not text.startswith(_SHEBANG):
        return _capture_org(text, name=name, stem=stem)
    if suffix_of(name) in LATEX_SUFFIXES:
        source = capture_data(text, "text/plain", name=name)
        title = latex_title(text)
        return replace(source, kind=Kind.NOTE, title=title or name, heading=title or None)
    # The first line of code or data is no title, and # begins a comment there.
    if text.startswith(_SHEBANG) or syntax == "data" or name in _CONFIG_FILE_NAMES:
        return replace(capture_data(text, "text/plain", name=name), kind=Kind.NOTE)
    return _capture_markup(text, syntax, name=name, stem=stem)


def _capture_org(text: str, *, name: str, stem: str) -> ParsedContent:
    """Parse an Org note. Its hidden parts may narrow its audience, but give it no title, tags or links."""
    whole = _capture_markup(text, "org", name=name, stem=stem)
    visible_text = without_comments(text, ORG)
    if visible_text == text:
        return whole
    visible = _capture_markup(visible_text, "org", name=name, stem=stem)
    stricter = _choose_stricter(whole, visible)
    hidden_links = set(possible_links("\n".join(comments_in(text, ORG)))) - set(visible.links)
    return replace(
        # A private note may be titled by its only heading, although that is hidden.
        whole if stricter.stays_private and not (visible.heading or visible.stated_title) else visible,
        text=whole.text,
        data=whole.data,
        size=whole.size,
        audience=stricter.audience,
        audience_reason=stricter.audience_reason,
        circle=stricter.circle,
        guess=whole.guess if whole.guess == visible.guess else None,
        warnings=stricter.warnings,
        excerpt=visible_text if visible.excerpt is None else visible.excerpt,
        links=visible.links,
        hidden_links=tuple(sorted(hidden_links)),
        has_new_marks=True,
    )


def _choose_stricter(whole: ParsedContent, visible: ParsedContent) -> ParsedContent:
    """A hidden part may name the readers, or stand above the field that does."""
    if whole.stays_private:
        return whole
    is_whole_unlimited = whole.audience in (None, "public")
    return visible if visible.stays_private or (is_whole_unlimited and visible.audience) else whole


def _capture_markup(text: str, syntax: str, *, name: str, stem: str) -> ParsedContent:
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
        is_kind_given=metadata.is_kind_given,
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
        kind=Kind.FILE,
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
