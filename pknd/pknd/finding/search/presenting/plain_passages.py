"""Passages (snippets) for search results, without Markdown and HTML markup."""

from __future__ import annotations

import re
from collections.abc import Callable, Collection, Sequence
from typing import NamedTuple

from pkn_protocol.records.model import Item
from pkn_protocol.search.passages import PASSAGE_CHARS, Passage, best_passage
from pkn_protocol.search.query import Query
from pkn_protocol.text.whole import tokens_with
from pknd.finding.search.presenting.sections import words_around
from pknd.formats.capture.syntax.entities import unescape
from pknd.formats.capture.syntax.excerpts import MARKDOWN, shown_excerpt
from pknd.formats.capture.syntax.marks import plain_markdown, without_conflict_marks

_MAX_CHARS_BEFORE_MARK = 120
"""A later first mark would lie below the two lines that the browser shows."""
_AFTER_CHARS = 480
"""Extra characters read after a passage, since removing markup makes room for more words."""

_NEXT_HEADING = re.compile(r"[.!?]\s*\n(?=#{1,6} )")
_CUT_TAG = re.compile(r"\A[^<>]*>|<[^<>]*\Z")
_TAG = re.compile(r"<[^<>]*>")


class Part(NamedTuple):
    """Some of an item's text, or its excerpt. `matching` has its tokens with a query word, if known."""

    text: str
    item: Item
    matching: Collection[str] | None = None


def plain_passages(parts: Sequence[Part], query: Query, weights: Sequence[float]) -> list[Passage | None]:
    """Find each part's best passage, and remove its markup. `weights` belong to the query's terms."""
    parts = [_narrowed(part, query, weights) for part in parts]
    plain = [_plain_text(part) for part in parts]
    matching = [_matching(part, text, query) for part, text in zip(parts, plain, strict=True)]
    return [_marked(*row, query, weights) for row in zip(parts, plain, matching, strict=True)]


def _narrowed(part: Part, query: Query, weights: Sequence[float]) -> Part:
    most = PASSAGE_CHARS + _AFTER_CHARS
    if len(part.text) <= most:
        return part
    found = best_passage(part.text, part.item.lang or "", query, weights, part.matching)
    return Part("" if found is None else part.text[found.start : found.start + most], part.item)


def _plain_text(part: Part) -> str:
    text, item, _ = part
    if text == item.excerpt and item.payload is not None and item.payload.type == MARKDOWN:
        # Its code has lost the backticks that would protect it.
        return shown_excerpt(text, MARKDOWN)
    return plain_form(item)(text)


def _matching(part: Part, plain: str, query: Query) -> list[str]:
    # Only tokens that have lost a mark are new.
    known = () if part.matching is None else set(part.text.split()).difference(part.matching)
    return tokens_with(set(plain.split()).difference(known), part.item.lang or "", query.stems)


def _marked(
    part: Part, plain: str, matching: Collection[str], query: Query, weights: Sequence[float]
) -> Passage | None:
    lang = part.item.lang or ""
    if (found := best_passage(plain, lang, query, weights, matching)) is None:
        # The words stand in the markup, such as the address of a link.
        return (
            None
            if part.text == part.item.excerpt
            else best_passage(part.text, lang, query, weights, part.matching)
        )
    start, end = (found.start + edge for edge in (*found.marks, (0, 0))[0])
    lead = start - found.start
    cut = (
        found.text.find(" ", lead - _MAX_CHARS_BEFORE_MARK // 2, lead) + 1
        if lead > _MAX_CHARS_BEFORE_MARK
        else 0
    )
    marks = tuple((begin - cut, stop - cut) for begin, stop in found.marks)
    return Passage(found.text[cut:], found.start + cut, marks, target=words_around(plain, start, end))


def passage_at(text: str, starts: Sequence[int], item: Item, query: Query) -> Passage | None:
    """Cut a passage for a search result out of `text`, around a given sentence, and highlight query words.

    `starts` are the offsets of consecutive sentences. The last of them is always shown, and earlier ones if
    there is room. The passage stops at the next heading.
    """
    start, form = starts[-1], plain_form(item)
    end = start + PASSAGE_CHARS + _AFTER_CHARS
    if heading := _NEXT_HEADING.search(text, start, end):
        end = heading.end()
    plain = " ".join(form(text[start:end]).split())
    for earlier in starts[-2::-1]:
        if (
            len(plain) > PASSAGE_CHARS
            or len(more := " ".join(form(text[earlier:end]).split())) > PASSAGE_CHARS
        ):
            break
        start, plain = earlier, more
    if len(plain) > PASSAGE_CHARS:
        plain = plain[: plain.rfind(" ", PASSAGE_CHARS // 2, PASSAGE_CHARS) + 1 or PASSAGE_CHARS].rstrip()
    marked = best_passage(plain, item.lang or "", query, [1.0] * len(query.terms))
    target = words_around(form(text[starts[-1] : end]).lstrip(), 0, 1)
    return Passage(plain, start, () if marked is None else marked.marks, target=target) if plain else None


def plain_form(item: Item) -> Callable[[str], str]:
    """Return the function that removes the markup of an item's format, such as Markdown or HTML."""
    media_type = "" if item.payload is None else item.payload.type.partition(";")[0].strip()
    return _FORMS.get(media_type, without_conflict_marks)


def _of_html(text: str) -> str:
    return unescape(_TAG.sub(" ", _CUT_TAG.sub(" ", text)))


_FORMS: dict[str, Callable[[str], str]] = {"text/markdown": plain_markdown, "text/html": _of_html}
