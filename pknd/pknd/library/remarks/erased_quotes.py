"""Quotes that may have erased words: their comments missed an erasure (SPEC, Pages, Levels)."""

from __future__ import annotations

import sqlite3
from dataclasses import replace
from functools import cached_property

from pkn_protocol.records.ids import Cid
from pkn_protocol.records.model import Comment, Quote
from pkn_protocol.text.passages import QuotableText
from pknd.formats.capture.syntax.marks import plain_prose
from pknd.library.versions.item_text import current_text
from pknd.storage.store.contents.files import BlockFiles
from pknd.storage.store.records.lookup import get
from pknd.storage.store.records.states import state_of


class QuoteFilter:
    """The quotes of one item that readers may see. Without `files`, no doubtful one is shown."""

    def __init__(self, db: sqlite3.Connection, files: BlockFiles | None, item: Cid) -> None:
        self._db, self._files, self._item = db, files, item

    def quote_of(self, comment: Comment) -> Quote | None:
        if (quote := comment.quote) is None or not self._is_cleaned:
            return quote
        if (version := get(self._db, comment.about)) is not None and version.shown:
            return quote
        if not self._has(quote.exact):
            # A reworded passage keeps its thread, under its present words.
            span = self._passages.find(quote) if self._text else None
            return None if span is None else self._passages.quote(span)
        before = quote.before if self._has(quote.before + quote.exact) else ""
        return replace(
            quote, before=before, after=quote.after if self._has(quote.exact + quote.after) else ""
        )

    def _has(self, words: str) -> bool:
        letters = _letters(words)
        return bool(letters) and any(letters in text for text in self._texts)

    @cached_property
    def _is_cleaned(self) -> bool:
        return state_of(self._db, self._item).max_level > 0

    @cached_property
    def _text(self) -> str:
        now = None if self._files is None else current_text(self._db, self._files, self._item)
        return "" if now is None else now.text

    @cached_property
    def _passages(self) -> QuotableText:
        return QuotableText(plain_prose(self._text))

    @cached_property
    def _texts(self) -> list[str]:
        return [_letters(plain_prose(self._text)), _letters(self._text)]


def _letters(text: str) -> str:
    """Reduce a text to what its source and its rendered form share."""
    return "".join(filter(str.isalnum, text))
