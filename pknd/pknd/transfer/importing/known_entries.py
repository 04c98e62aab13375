"""Matching of an export's entries that have no ids to the user's existing items.

A bookmark is matched by its URL. A note is matched by the second of its creation. Other notes may share that,
so two of three must agree as well: title, notebook, and most words of the beginning. In doubt there are two
items, which loses nothing.
"""

from __future__ import annotations

import re
import sqlite3
from collections import defaultdict
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path

from pkn_protocol.records.ids import AuthorId
from pkn_protocol.records.model import Item, Record
from pkn_protocol.values import value_class
from pknd.formats.capture.exports.conversion import NoteFacts, key_of
from pknd.formats.capture.parsed_content import ItemKind, ParsedContent
from pknd.library.sources.files import MERGED_BOOKMARK_DIGEST
from pknd.storage.store.records.lookup import NO_FEED_ENTRY, get_by_rowid, get_record
from pknd.storage.store.records.states import current_version
from pknd.storage.store.sources.source_files import Source, SourceFile, sources_below
from pknd.transfer.importing.converted_exports import Export
from pknd.transfer.importing.vault_folders import nested_tag

_MAX_COMPARED_TITLES = 50
"""A program may have made thousands of notes in one second. Then only those of one title are compared."""


class KnownBookmarks:
    """Index of the own bookmarks. The first question reads them all."""

    def __init__(self, me: AuthorId) -> None:
        self._me = me
        self._by_address: dict[str, Record] | None = None

    def take(self, db: sqlite3.Connection, file: SourceFile, parsed: ParsedContent) -> Source | None:
        """Find the item of an address, once. It counts as unchanged if the export adds nothing to it."""
        if parsed.kind is not ItemKind.BOOKMARK or parsed.url is None:
            return None
        if self._by_address is None:
            self._by_address = self._read(db)
        record = self._by_address.pop(parsed.url, None)
        if record is None or not isinstance(record.body, Item):
            return None
        adds = bool(parsed.text) or not set(parsed.tags) <= set(record.body.tags)
        return Source(
            replace(file, digest=MERGED_BOOKMARK_DIGEST) if adds else file, record.item_id, record.id
        )

    def _read(self, db: sqlite3.Connection) -> dict[str, Record]:
        rows = db.execute(
            "SELECT rowid FROM record WHERE author = ? AND kind = ? AND head AND shown"  # noqa: S608
            f" AND {NO_FEED_ENTRY} ORDER BY time",
            (self._me, ItemKind.BOOKMARK.value),
        ).fetchall()
        held = (get_by_rowid(db, row) for (row,) in rows)
        return {
            one.record.body.url: one.record
            for one in held
            if one is not None and isinstance(one.record.body, Item) and one.record.body.url is not None
        }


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
        held = get_record(db, source.record) or current_version(db, source.item)
        if source.path.suffix == ".md" and held is not None and isinstance(item := held.record.body, Item):
            one = _Earlier(source.path.stem, _plain(item.title), item.tags, item.excerpt)
            found[_second(held.record.dated)].setdefault(one.title, []).append(one)
            keys.add(one.key)
    return found, keys


def _candidates(by_title: dict[str, list[_Earlier]], note: NoteFacts) -> list[_Earlier]:
    if note.created is None or len(by_title) > _MAX_COMPARED_TITLES:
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
