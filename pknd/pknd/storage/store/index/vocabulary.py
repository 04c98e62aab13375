"""Word lists for prefix search, since the index has only hashes.

Like the texts, they are stored unencrypted. Each is deleted with its document.
"""

from __future__ import annotations

import glob
import re
import sqlite3
from collections import Counter
from collections.abc import Collection, Iterable

from pkn_protocol.records.model import Item, Record
from pkn_protocol.text.analysis import query_stems
from pkn_protocol.text.vocabulary import listed_form, listed_words
from pknd.storage.store.rows import insert_rows

MOST_WORDS = 200
"""A prefix expands to this many of its most frequent words."""
_MOST_READ = 10_000
"""Newest documents scanned to expand a prefix."""


def put(db: sqlite3.Connection, documents: Iterable[tuple[int, Record, str]]) -> None:
    """Store the words of each (number, record, `IndexedText.words`), with title, tags and file name."""
    rows = [(doc, _listed(record, words)) for doc, record, words in documents]
    insert_rows(db, "INSERT OR REPLACE INTO document_words (doc, words)", 2, rows)


def stems_beginning_with(db: sqlite3.Connection, beginning: str, langs: Collection[str]) -> set[int]:
    """Return the stems of the words with a prefix, in the given languages."""
    sought = "\n" + listed_form(beginning)
    word = re.compile(re.escape(sought) + "[^\n]*")
    counts: Counter[str] = Counter()
    # GLOB takes some two thirds of the time of instr.
    for (words,) in db.execute(
        "SELECT words FROM document_words WHERE words GLOB ? ORDER BY doc DESC LIMIT ?",
        (f"*{glob.escape(sought)}*", _MOST_READ),
    ):
        counts.update(word.findall(words))
    return {stem for found, _ in counts.most_common(MOST_WORDS) for stem in query_stems(found, langs)}


def _listed(record: Record, words: str) -> str:
    if not words:
        return "\n".join(("", *_named(record)))
    lines = f"\n{words}\n"
    return lines[:-1] + "".join([f"\n{word}" for word in _named(record) if f"\n{word}\n" not in lines])


def _named(record: Record) -> set[str]:
    item = record.body
    return (
        listed_words(" ".join((item.title, *item.tags, item.name or ""))) if isinstance(item, Item) else set()
    )
