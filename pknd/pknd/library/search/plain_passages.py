"""Passages without the marks of Markdown and HTML.

Short expressions clean a few hundred characters. A parser would read the whole text for one passage.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Collection, Sequence
from html import unescape
from typing import TypeAlias

from pkn_protocol.records.model import Item
from pkn_protocol.search.passages import PASSAGE_CHARS, Passage, best_passage
from pkn_protocol.search.query import Query
from pkn_protocol.text.whole import tokens_with

_AFTER_CHARS = 480
"""Characters behind a passage that are read as well: without marks there is room for more words."""

_Rule: TypeAlias = tuple[str, re.Pattern[str], str]
"""A mark without which the pattern need not be tried, the pattern, and what stays of a match."""
_MARKDOWN: Sequence[_Rule] = (
    # The passage begins inside of a link.
    ("](", re.compile(r"\A([^\[\]\n]*)\]\([^()\s]*\)"), r"\1"),
    # Lines of marks alone: code fences, rules, underlines of headings, the lines below the heads of tables.
    ("", re.compile(r"^[ \t]*(?:```|~~~)[^\n`]*$", re.MULTILINE), ""),
    ("", re.compile(r"^[ \t]*[-=*_|:+][-=*_|:+ \t]{2,}$", re.MULTILINE), ""),
    # What begins a line.
    (">", re.compile(r"^[ \t]*>[> \t]*", re.MULTILINE), ""),
    ("#", re.compile(r"^[ \t]*#{1,6}[ \t]+", re.MULTILINE), ""),
    ("", re.compile(r"^[ \t]*[-*+][ \t]+(?:\[[ xX]\][ \t]+)?", re.MULTILINE), ""),
    # Links and pictures: what they are called.
    ("](", re.compile(r"!?\[([^\[\]\n]*)\]\([^()\s]*(?:[ \t]+[\"'][^\"'\n]*[\"'])?\)"), r"\1"),
    ("[[", re.compile(r"!?\[\[[^\[\]|\n]+\|([^\[\]\n]+)\]\]"), r"\1"),
    ("[[", re.compile(r"!?\[\[([^\[\]|\n]+)\]\]"), r"\1"),
    ("][", re.compile(r"!?\[([^\[\]\n]+)\]\[[^\[\]\n]*\]"), r"\1"),
    ("<", re.compile(r"<((?:https?://|mailto:)[^<>\s]+)>"), r"\1"),
    # Emphasis, code, and what was escaped.
    ("`", re.compile(r"(`{1,2})([^`\n]+)\1"), r"\2"),
    ("**", re.compile(r"\*\*(?=\S)([^*\n]+)(?<=\S)\*\*"), r"\1"),
    ("__", re.compile(r"(?<!\w)__(?=\S)([^_\n]+)(?<=\S)__(?!\w)"), r"\1"),
    ("*", re.compile(r"(?<![\w*\\])\*(?=[^\s*])([^*\n]+)(?<=[^\s*\\])\*(?![\w*])"), r"\1"),
    ("_", re.compile(r"(?<![\w\\])_(?=[^\s_])([^_\n]+)(?<=[^\s_\\])_(?!\w)"), r"\1"),
    ("~~", re.compile(r"~~(?=\S)([^~\n]+)(?<=\S)~~"), r"\1"),
    ("\\", re.compile(r"\\([!-/:-@\[-`{-~])"), r"\1"),
)
_ANY_MARK = re.compile(r"[\]`~<*_\\]|^[ \t]*[-=|:+>#]", re.MULTILINE)
"""Each rule above needs one of these. Most passages have none."""
_CUT_TAG = re.compile(r"\A[^<>]*>|<[^<>]*\Z")
_TAG = re.compile(r"<[^<>]*>")


def plain_passage(
    text: str, item: Item, query: Query, weights: Sequence[float], matching: Collection[str] | None = None
) -> Passage | None:
    """Find the passage that answers a query best, in an item's text or excerpt, without marks.

    See `best_passage`.
    """
    lang = item.lang or ""
    found = best_passage(text, lang, query, weights, matching)
    form = None if item.payload is None else _FORMS.get(item.payload.type.partition(";")[0].strip())
    if found is None or form is None:
        return found
    raw = text[found.start : found.start + len(found.text)]
    if form(raw) == raw:
        return found
    around = text[found.start : found.start + PASSAGE_CHARS + _AFTER_CHARS]
    plain = form(around)
    # Only tokens that have lost a mark, or may have been cut at either end, are new.
    known = () if matching is None else set(around.split()[1:-1]).difference(matching)
    matching = tokens_with(set(plain.split()).difference(known), lang, query.stems)
    return best_passage(plain, lang, query, weights, matching) or found


def _of_markdown(text: str) -> str:
    if _ANY_MARK.search(text) is None:
        return text
    for mark, pattern, kept in _MARKDOWN:
        if mark in text:
            text = pattern.sub(kept, text)
    return text


def _of_html(text: str) -> str:
    return unescape(_TAG.sub(" ", _CUT_TAG.sub(" ", text)))


_FORMS: dict[str, Callable[[str], str]] = {"text/markdown": _of_markdown, "text/html": _of_html}
