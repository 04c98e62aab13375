"""Passages (snippets) for search results, without Markdown and HTML markup."""

from __future__ import annotations

import re
from collections.abc import Callable, Collection, Sequence
from html import unescape

from pkn_protocol.records.model import Item
from pkn_protocol.search.passages import PASSAGE_CHARS, Passage, best_passage
from pkn_protocol.search.query import Query
from pkn_protocol.text.whole import tokens_with
from pknd.formats.capture.syntax.excerpts import MARKDOWN, shown_excerpt
from pknd.formats.capture.syntax.marks import plain_markdown, without_conflict_marks

_AFTER_CHARS = 480
"""Extra characters read after a passage, since removing markup makes room for more words."""

_NEXT_HEADING = re.compile(r"[.!?]\s*\n(?=#{1,6} )")
_CUT_TAG = re.compile(r"\A[^<>]*>|<[^<>]*\Z")
_TAG = re.compile(r"<[^<>]*>")


def plain_passage(
    text: str, item: Item, query: Query, weights: Sequence[float], matching: Collection[str] | None = None
) -> Passage | None:
    """Find the passage of an item's text or excerpt that best matches a query, and remove its markup.

    `weights` has the weight of each query word. `matching` has the text's words that match one, if known.
    """
    lang = item.lang or ""
    if text == item.excerpt and item.payload is not None and item.payload.type == MARKDOWN:
        # Its code has lost the backticks that would protect it.
        return best_passage(shown_excerpt(text, MARKDOWN), lang, query, weights)
    found = best_passage(text, lang, query, weights, matching)
    if found is None:
        return None
    form = plain_form(item)
    raw = text[found.start : found.start + len(found.text)]
    if form(raw) == raw:
        return found
    around = text[found.start : found.start + PASSAGE_CHARS + _AFTER_CHARS]
    plain = form(around)
    # Only tokens that have lost a mark, or may have been cut at either end, are new.
    known = () if matching is None else set(around.split()[1:-1]).difference(matching)
    matching = tokens_with(set(plain.split()).difference(known), lang, query.stems)
    return best_passage(plain, lang, query, weights, matching) or found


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
    return Passage(plain, start, () if marked is None else marked.marks) if plain else None


def plain_form(item: Item) -> Callable[[str], str]:
    """Return the function that removes the markup of an item's format, such as Markdown or HTML."""
    media_type = "" if item.payload is None else item.payload.type.partition(";")[0].strip()
    return _FORMS.get(media_type, without_conflict_marks)


def _of_html(text: str) -> str:
    return unescape(_TAG.sub(" ", _CUT_TAG.sub(" ", text)))


_FORMS: dict[str, Callable[[str], str]] = {"text/markdown": plain_markdown, "text/html": _of_html}
