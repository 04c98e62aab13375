"""Parsing of a Markdown text into fields, title and body."""

from __future__ import annotations

from dataclasses import replace

from pknd.formats.capture.fields.front_matter import LINKS_FIELD, FrontMatter, read_front_matter
from pknd.formats.capture.fields.parsing import flat
from pknd.formats.capture.notes.stated_fields import stated
from pknd.formats.capture.notes.typed_fields import unsaved_fields
from pknd.formats.capture.parsed_content import ParsedContent
from pknd.formats.capture.syntax.comments import comments_in, without_comments
from pknd.formats.capture.syntax.hashtags import hashtags, possible_hashtags
from pknd.formats.capture.syntax.headings import heading_of, lower_title
from pknd.formats.capture.syntax.links import links_of, possible_links

__all__ = ["capture_markdown", "heading_of"]


def capture_markdown(
    text: str, *, fallback_title: str, name: str | None = None, is_typed: bool = True
) -> ParsedContent:
    """Parse Markdown and its front matter into the content of an item.

    Front matter fields that pkn does not know are dropped. `is_typed` means that the user typed the text, so
    no file keeps a copy. The result then has a warning that quotes the dropped fields.
    """
    front = read_front_matter(text)
    body = front.body
    shared = without_comments(text)
    seen = shared if body == text else without_comments(body)
    said = stated(front, tags := hashtags(seen), possible_hashtags(body))
    readers, fields, hidden = said.readers, front, set[str]()
    if shared != text:
        # A comment may narrow the readers, and says nothing else.
        fields = replace(read_front_matter(shared), body=seen)
        said = stated(fields, tags)
        hidden = set(possible_links(comments := "\n".join(comments_in(text))))
        if "]" in comments or fields.entries != front.entries:
            hidden.update(_links(front, text))  # A comment may use a link that is defined outside it.
    links = _links(fields, shared)
    heading, unsaved = heading_of(seen), unsaved_fields(text) if is_typed and body != text else ()
    data = body.encode("utf-8")
    return ParsedContent(
        kind=said.kind,
        title=said.title
        or heading
        or ("" if is_typed or front.begin else lower_title(seen, fallback_title))
        or fallback_title,
        media_type="text/markdown",
        text=body,
        excerpt=body[front.begin :] if front.begin else None,
        data=data,
        size=len(data),
        name=name,
        tags=said.tags,
        lang=said.lang,
        audience=readers.audience,
        dated=said.dated,
        url=said.url,
        links=links,
        hidden_links=tuple(sorted(hidden - set(links))),
        stated_title=said.title,
        heading=heading or None,
        aliases=said.aliases,
        audience_reason=readers.reason,
        circle=readers.circle,
        warnings=(*filter(None, [readers.warning]), *said.warnings, *unsaved),
    )


def _links(front: FrontMatter, text: str) -> tuple[str, ...]:
    """List the links in a Markdown text and its front matter."""
    if not front.is_exported:
        if text == front.body or not text.endswith(front.body):
            return links_of(text)
        return tuple(dict.fromkeys((*links_of(text.removesuffix(front.body)), *links_of(front.body))))
    # `pkn export` writes the text's own id into the front matter, and that is no link.
    named = [href for entry in front.entries if entry.name == LINKS_FIELD for href in flat(entry.value)]
    return tuple(dict.fromkeys((*named, *links_of(front.body))))
