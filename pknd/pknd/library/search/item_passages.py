"""Selection of the passage (snippet) to show for a stored item, with the help of its term vector."""

from __future__ import annotations

import sqlite3

from pkn_protocol.records.model import Item
from pkn_protocol.search.bookmarks import has_page
from pkn_protocol.search.passages import Passage
from pkn_protocol.search.query import Query
from pkn_protocol.search.scoring import Statistics
from pkn_protocol.text.sketch import item_text
from pknd.library.contents.document_excerpts import excerpt_here
from pknd.library.search.plain_passages import plain_passage
from pknd.library.search.texts import TextOf, without_heading
from pknd.storage.store.index.term_vectors import vector_of
from pknd.storage.store.records.lookup import (
    Held,
)


def passage_of(
    db: sqlite3.Connection, held: Held, query: Query, statistics: Statistics, text_of: TextOf
) -> Passage | None:
    """Return the best matching passage of an item's text, or of its excerpt if the text is missing."""
    item = held.record.body
    if not isinstance(item, Item):
        return None
    text = text_of(db, held)
    shown = excerpt_here(db, held) if text is None else without_heading(text, item.title)
    matching = None if text is None else _matching_tokens(db, held, item, text, query)
    return plain_passage(shown, item, query, statistics.weights(), matching) if shown else None


def _matching_tokens(
    db: sqlite3.Connection, held: Held, item: Item, text: str, query: Query
) -> set[str] | None:
    """Return the words of `text` that match a query word by stem. Return None if the index cannot tell."""
    vector = None if has_page(held.record) else vector_of(db, held)
    if vector is None:
        return None
    tokens = item_text(item.title, text, item.url).split()
    # A byte order mark may be a token here, and none at the import.
    return vector.tokens_with(tokens, query.stems) if len(tokens) == vector.tokens else None
