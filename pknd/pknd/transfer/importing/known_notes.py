"""Notes of programs that export no ids: the earlier item that each of them continues.

A note keeps the second in which it was made, but other notes may share it. So two of three must agree
as well: title, notebook, and most words of the beginning. In doubt there are two items, which loses nothing.
"""

from __future__ import annotations

import re
import sqlite3
from collections import defaultdict
from collections.abc import Sequence
from pathlib import Path

from pkn_protocol.records.model import Item
from pkn_protocol.values import value_class
from pknd.formats.capture.exports.unfolding import NoteFacts, key_of
from pknd.storage.store.records.lookup import get, versions
from pknd.storage.store.sources.source_files import sources_below
from pknd.transfer.importing.unfolded import Export
from pknd.transfer.importing.vault_folders import nested_tag

_MOST_COMPARED = 50
"""A program may have made thousands of notes in one second. Then only those of one title are compared."""


@value_class
class _Earlier:
    key: str
    title: str
    tags: tuple[str, ...]
    excerpt: str


def settle_keys(db: sqlite3.Connection, exports: Sequence[Export]) -> None:
    """Give notes the keys of the items that they continue, and all others a key that no item has."""
    for place in {one.place for one in exports if not one.format.has_ids}:
        earlier, used = _read(db, place)
        notes = [(one.out, note) for one in exports if one.place == place for note in one.out.written]
        pairs = [
            (likeness, -number, other.key)
            for number, (_, note) in enumerate(notes)
            for other in _candidates(earlier[_second(note.created)], note)
            if (likeness := _likeness(note, other)) is not None
        ]
        continued: dict[int, str] = {}
        free = set(used)
        for _, negative, key in sorted(pairs, reverse=True):
            if -negative not in continued and key in free:
                continued[-negative] = key
                free.remove(key)
        for number, (out, note) in enumerate(notes):
            key = continued.get(number, out.keys[note.path])
            while number not in continued and key in used:
                key = key_of(key, note.path)
            used.add(key)
            out.keys[note.path] = key


def _read(
    db: sqlite3.Connection, place: Path
) -> tuple[dict[int | None, dict[str, list[_Earlier]]], set[str]]:
    """Read the earlier notes of a program by second and title, and their keys."""
    found: dict[int | None, dict[str, list[_Earlier]]] = defaultdict(dict)
    keys = set()
    for source in sources_below(db, place):
        held = get(db, source.record) or next(iter(versions(db, source.item)), None)
        if source.path.suffix == ".md" and held is not None and isinstance(item := held.record.body, Item):
            one = _Earlier(source.path.stem, _plain(item.title), item.tags, item.excerpt)
            found[_second(held.record.dated)].setdefault(one.title, []).append(one)
            keys.add(one.key)
    return found, keys


def _candidates(by_title: dict[str, list[_Earlier]], note: NoteFacts) -> list[_Earlier]:
    if note.created is None or len(by_title) > _MOST_COMPARED:
        return by_title.get(_plain(note.title), [])
    return [one for same_title in by_title.values() for one in same_title]


def _likeness(note: NoteFacts, other: _Earlier) -> tuple[bool, bool, float] | None:
    """Rank an earlier note; None if it is another note."""
    notebook = nested_tag(note.path.split("/")[:-1])
    words, before = _words(note.beginning), _words(other.excerpt)
    shared = len(words & before)
    same_title, same_notebook = _plain(note.title) == other.title, notebook is None or notebook in other.tags
    similar = 2 * shared >= min(len(words), len(before)) and (shared > 0 or same_title)
    if same_title + same_notebook + similar < 2:
        return None
    return same_title, same_notebook, shared / max(len(words | before), 1)


def _second(moment: int | None) -> int | None:
    return None if moment is None else moment // 1000


def _plain(title: str) -> str:
    """Reduce a title to what stays of it when it is cleaned and cut for a record."""
    return " ".join(re.findall(r"\w+", title))[:60]


def _words(text: str) -> set[str]:
    return set(re.findall(r"\w+", text.casefold()))
