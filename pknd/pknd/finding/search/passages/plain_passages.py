"""Passages (snippets) for search results, without Markdown and HTML markup."""

from __future__ import annotations

import re
from collections.abc import Callable, Collection, Sequence
from typing import NamedTuple

from pkn_protocol.records.model import Item
from pkn_protocol.search.passages import PASSAGE_CHARS, Passage, best_passage
from pkn_protocol.search.query import Query
from pkn_protocol.text.whole import tokens_with
from pknd.finding.search.passages.sections import words_around
from pknd.formats.capture.syntax.entities import unescape
from pknd.formats.capture.syntax.excerpts import MARKDOWN, plain_excerpt
from pknd.formats.capture.syntax.markdown_stripping import plain_markdown, without_conflict_marks

_MAX_CHARS_BEFORE_HIGHLIGHT = 120
"""Maximum number of characters in a snippet before its first highlighted word.

More would push that word out of the two lines that the browser shows.
"""
_EXTRA_CHARS_FOR_MARKUP = 480
"""Extra characters read after a passage, since removing markup makes room for more words."""

_NEXT_HEADING = re.compile(r"[.!?]\s*\n(?=#{1,6} )")
_INCOMPLETE_HTML_TAG_PATTERN = re.compile(r"\A[^<>]*>|<[^<>]*\Z")
_HTML_TAG_PATTERN = re.compile(r"<[^<>]*>")


class TextPart(NamedTuple):
    """Part of an item's text, or the item's excerpt, from which a snippet is made."""

    text: str
    item: Item
    matching_tokens: Collection[str] | None = None
    """The tokens of `text` that contain a query word, or None if they are not known."""


def plain_passages(parts: Sequence[TextPart], query: Query, weights: Sequence[float]) -> list[Passage | None]:
    """Find the best matching passage in each of `parts`, and remove the passage's markup.

    `weights` has one weight for each of the query's terms.
    """
    parts = [_shorten_part(part, query, weights) for part in parts]
    plain = [_plain_text(part) for part in parts]
    matching = [_find_matching_tokens(part, text, query) for part, text in zip(parts, plain, strict=True)]
    return [_highlight_passage(*row, query, weights) for row in zip(parts, plain, matching, strict=True)]


def _shorten_part(part: TextPart, query: Query, weights: Sequence[float]) -> TextPart:
    max_chars = PASSAGE_CHARS + _EXTRA_CHARS_FOR_MARKUP
    if len(part.text) <= max_chars:
        return part
    passage = best_passage(part.text, part.item.lang or "", query, weights, part.matching_tokens)
    return TextPart(
        "" if passage is None else part.text[passage.start : passage.start + max_chars], part.item
    )


def _plain_text(part: TextPart) -> str:
    text, item, _ = part
    if text == item.excerpt and item.payload is not None and item.payload.type == MARKDOWN:
        # Its code has lost the backticks that would protect it.
        return plain_excerpt(text, MARKDOWN)
    return markup_stripper(item)(text)


def _find_matching_tokens(part: TextPart, plain: str, query: Query) -> list[str]:
    # Skip tokens known not to match. Only tokens that have lost their markup are new.
    non_matching_tokens = (
        () if part.matching_tokens is None else set(part.text.split()).difference(part.matching_tokens)
    )
    return tokens_with(set(plain.split()).difference(non_matching_tokens), part.item.lang or "", query.stems)


def _highlight_passage(
    part: TextPart, plain: str, matching: Collection[str], query: Query, weights: Sequence[float]
) -> Passage | None:
    lang = part.item.lang or ""
    if (passage := best_passage(plain, lang, query, weights, matching)) is None:
        # The words stand in the markup, such as the address of a link.
        return (
            None
            if part.text == part.item.excerpt
            else best_passage(part.text, lang, query, weights, part.matching_tokens)
        )
    start, end = (passage.start + mark_offset for mark_offset in (*passage.marks, (0, 0))[0])
    chars_before_mark = start - passage.start
    dropped_chars = (
        passage.text.find(" ", chars_before_mark - _MAX_CHARS_BEFORE_HIGHLIGHT // 2, chars_before_mark) + 1
        if chars_before_mark > _MAX_CHARS_BEFORE_HIGHLIGHT
        else 0
    )
    marks = tuple((begin - dropped_chars, stop - dropped_chars) for begin, stop in passage.marks)
    return Passage(
        passage.text[dropped_chars:],
        passage.start + dropped_chars,
        marks,
        target=words_around(plain, start, end),
    )


def passage_at(text: str, starts: Sequence[int], item: Item, query: Query) -> Passage | None:
    """Make a search result's snippet around one sentence of `text`, and highlight the query's words.

    `starts` are the offsets of consecutive sentences. The last of these sentences is always shown. The
    earlier ones are shown if there is room. The snippet stops at the next heading.
    """
    start = starts[-1]
    strip_markup = markup_stripper(item)
    end = start + PASSAGE_CHARS + _EXTRA_CHARS_FOR_MARKUP
    if heading := _NEXT_HEADING.search(text, start, end):
        end = heading.end()
    plain = " ".join(strip_markup(text[start:end]).split())
    for earlier_start in starts[-2::-1]:
        if (
            len(plain) > PASSAGE_CHARS
            or len(extended_text := " ".join(strip_markup(text[earlier_start:end]).split())) > PASSAGE_CHARS
        ):
            break
        start = earlier_start
        plain = extended_text
    if len(plain) > PASSAGE_CHARS:
        plain = plain[: plain.rfind(" ", PASSAGE_CHARS // 2, PASSAGE_CHARS) + 1 or PASSAGE_CHARS].rstrip()
    marked = best_passage(plain, item.lang or "", query, [1.0] * len(query.terms))
    target = words_around(strip_markup(text[starts[-1] : end]).lstrip(), 0, 1)
    if not plain:
        return None
    marks = () if marked is None else marked.marks
    return Passage(plain, start, marks, target=target)


def markup_stripper(item: Item) -> Callable[[str], str]:
    """Return the function that removes the markup of an item's format, such as Markdown or HTML."""
    media_type = "" if item.payload is None else item.payload.type.partition(";")[0].strip()
    return _MARKUP_STRIPPERS.get(media_type, without_conflict_marks)


def _strip_html(text: str) -> str:
    return unescape(_HTML_TAG_PATTERN.sub(" ", _INCOMPLETE_HTML_TAG_PATTERN.sub(" ", text)))


_MARKUP_STRIPPERS: dict[str, Callable[[str], str]] = {
    "text/markdown": plain_markdown,
    "text/html": _strip_html,
}
