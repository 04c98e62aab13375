"""Word lists for prefix search, since the index has only hashes.

Each document has its list. In idle time the lists are counted into one sorted table, so an import does not
wait for that. Like the texts, the words are stored unencrypted. They are deleted with their documents.
"""

from __future__ import annotations

import json
import sqlite3
from collections import Counter
from collections.abc import Collection, Iterable, Sequence
from contextlib import closing

from pkn_protocol.records.model import Item, Record
from pkn_protocol.text.inflection import word_stems
from pkn_protocol.text.vocabulary import listed_form, listed_words
from pknd.storage.store.index.postings import Words
from pknd.storage.store.rows import insert_rows

MAX_COMPLETIONS = 200
"""A prefix expands to this many of its most frequent words."""
_MAX_SCANNED_LISTS = 10_000
"""Newest uncounted lists that are scanned to expand a prefix."""
_FEW_UNCOUNTED = 100
"""Scanning so many lists costs less than writing all over the table after each new note."""
_COUNTED_CHARS = 200_000
"""Of lists in one step."""
_LISTS_AT_ONCE = 64
_UNCOUNTED = "uncounted_words CROSS JOIN document_words USING (doc)"


def put(db: sqlite3.Connection, documents: Iterable[tuple[int, Record, str]]) -> None:
    """Store the words of each (number, record, `IndexedText.words`), with title, tags and file name."""
    rows = [(doc, _listed(record, words)) for doc, record, words in documents]
    if rows:
        # REPLACE would not run the trigger that takes the old words out of the count.
        docs = json.dumps([doc for doc, _ in rows])
        db.execute("DELETE FROM document_words WHERE doc IN (SELECT value FROM json_each(?))", (docs,))
        insert_rows(db, "INSERT INTO document_words (doc, words)", 2, rows)


def is_count_due(db: sqlite3.Connection) -> bool:
    found = db.execute("SELECT 1 FROM uncounted_words LIMIT 1 OFFSET ?", (_FEW_UNCOUNTED,))
    return found.fetchone() is not None


def count_some(db: sqlite3.Connection) -> None:
    """Count the oldest lists into the sorted table."""
    counts: Counter[str] = Counter()
    last, chars = -1, 0
    with closing(db.execute(f"SELECT doc, words FROM {_UNCOUNTED} ORDER BY doc")) as lists:  # noqa: S608
        while chars < _COUNTED_CHARS and (row := lists.fetchone()):
            last, words = row
            counts.update(set(words.split("\n")[1:]))
            chars += len(words)
    db.execute(
        "INSERT INTO word (word, documents) SELECT key, value FROM json_each(?) WHERE true"
        " ON CONFLICT DO UPDATE SET documents = documents + excluded.documents",
        (json.dumps(counts, sort_keys=True, ensure_ascii=False),),
    )
    db.execute("DELETE FROM uncounted_words WHERE doc <= ?", (last,))


def has_letters(db: sqlite3.Connection, doc: int, parts: Iterable[str]) -> bool:
    """Tell whether any of some strings is within a word of a document's list."""
    row = db.execute("SELECT CAST(words AS BLOB) FROM document_words WHERE doc = ?", (doc,)).fetchone()
    return row is not None and any(map(row[0].__contains__, map(str.encode, parts)))


def has_word(db: sqlite3.Connection, docs: Words, word: str) -> bool:
    """Tell whether the list of any of some documents has a word."""
    query = (
        "SELECT 1 FROM json_each(?) CROSS JOIN document_words ON doc = value"
        " WHERE instr(words || x'0a', x'0a' || ? || x'0a') LIMIT 1"
    )
    parts = (docs[start : start + _LISTS_AT_ONCE].tolist() for start in range(0, len(docs), _LISTS_AT_ONCE))
    return any(db.execute(query, (json.dumps(part), word)).fetchone() for part in parts)


def words_of(db: sqlite3.Connection, docs: Sequence[int]) -> str:
    """Join the lists of some documents. Each word stands between line feeds."""
    query = "SELECT group_concat(words, '') FROM json_each(?) CROSS JOIN document_words ON doc = value"
    return f"{db.execute(query, (json.dumps(docs),)).fetchone()[0] or ''}\n"


def completions_in(words: str, beginning: str) -> list[str]:
    """List the most frequent words with a prefix among `words_of`."""
    listed_prefix = listed_form(beginning)
    found = sorted(listed_prefix + rest.partition("\n")[0] for rest in words.split(f"\n{listed_prefix}")[1:])
    return [word for word, _ in Counter(found).most_common(MAX_COMPLETIONS)]


def long_words(db: sqlite3.Connection, least_chars: int) -> str:
    """Return all words of some length, each between line feeds."""
    [counted] = db.execute(
        "SELECT group_concat(word, x'0a') FROM word WHERE length(word) >= ?", (least_chars,)
    ).fetchone()
    others: set[str] = set()
    for (words,) in db.execute(
        f"SELECT words FROM {_UNCOUNTED} ORDER BY doc DESC LIMIT ?", (_MAX_SCANNED_LISTS,)
    ):  # noqa: S608
        others.update(words.split("\n"))
    return "\n".join(("", counted or "", *(word for word in others if len(word) >= least_chars), ""))


def stems_of_words(words: Iterable[str], langs: Collection[str]) -> set[int]:
    return {stem for word in words for stem in word_stems(word, langs)}


def words_beginning_with(
    db: sqlite3.Connection, beginning: str, most: int | None = MAX_COMPLETIONS
) -> list[str]:
    """List the words with a prefix that most documents have."""
    listed_prefix = listed_form(beginning)
    counted = db.execute(
        "SELECT word, documents FROM word WHERE word BETWEEN ? AND ? ORDER BY documents DESC LIMIT ?",
        (listed_prefix, f"{listed_prefix}\U0010ffff", most or -1),
    )
    counts = Counter(dict(counted.fetchall()))
    # Python finds bytes several times as fast as SQLite's GLOB.
    lists = f"SELECT CAST(words AS BLOB) FROM {_UNCOUNTED} ORDER BY doc DESC LIMIT ?"  # noqa: S608
    line = f"\n{listed_prefix}".encode()
    for (words,) in db.execute(lists, (_MAX_SCANNED_LISTS,)):
        if (first := words.find(line)) >= 0:
            counts.update(
                listed_prefix + rest.partition(b"\n")[0].decode() for rest in words[first:].split(line)[1:]
            )
    return [word for word, _ in counts.most_common(most)]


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
