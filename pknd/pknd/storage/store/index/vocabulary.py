"""The words of each document, to find those that begin in some way: the index itself has only hashes.

They are in clear text in the home, as the texts are. The words of a document go with it.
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
"""Of the words that begin in one way those are looked for that most documents have."""
_MOST_READ = 10_000
"""Documents whose words are read for that, the newest first."""


def put(db: sqlite3.Connection, documents: Iterable[tuple[int, Record, str]]) -> None:
    """List the words of documents, given as (number, record, `IndexedText.words`), with those of title,
    tags and file name."""
    rows = [(doc, _listed(record, words)) for doc, record, words in documents]
    insert_rows(db, "INSERT OR REPLACE INTO document_words (doc, words)", 2, rows)


def stems_beginning_with(db: sqlite3.Connection, beginning: str, langs: Collection[str]) -> set[int]:
    """The stems of the words that begin so, in the languages at hand."""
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
