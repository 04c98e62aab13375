"""List of the bookmarks of the user and their contacts, grouped by URL."""

from __future__ import annotations

import sqlite3
from collections import defaultdict
from collections.abc import Sequence
from typing import NamedTuple

from pkn_protocol.caches import WordDict
from pkn_protocol.control.bookmarks import Bookmark, BookmarkFilter, Bookmarks, Keeper
from pkn_protocol.records.ids import AuthorId, cid_text
from pkn_protocol.records.model import Item, Record
from pkn_protocol.search.bookmarks import address_of
from pknd.formats.capture.fields.tags import clean_tags
from pknd.formats.capture.parsed_content import ItemKind
from pknd.formats.capture.syntax.excerpts import markdown_excerpt
from pknd.library.remarks.views import tags_of
from pknd.library.versions.history import named
from pknd.social.trust.audiences import audience_label
from pknd.social.trust.own_circles import PUBLIC
from pknd.social.trust.references import find_person
from pknd.social.trust.view import PeopleView
from pknd.storage.store.contents.files import BlockFiles
from pknd.storage.store.contents.reading import read_text
from pknd.storage.store.records.lookup import Filter, filter_clauses, get_row
from pknd.storage.store.records.remarks import remarks_on

_NOTE_BYTES = 4096
"""Bytes read of a bookmark's note to make its excerpt."""
_BEYOND = 99
"""Trust distance that sorts last, for a person who is known only from a circle."""


class _BookmarkRow(NamedTuple):
    time: int
    row: int
    author: AuthorId


class BookmarkList:
    """Service that lists bookmarks, grouped by URL."""

    def __init__(self, files: BlockFiles) -> None:
        self._files = files
        # Cache of each bookmark's URL and date, since decoding is slow.
        self._known: dict[bytes, tuple[str | None, int]] = {}

    def listed(self, db: sqlite3.Connection, wanted: BookmarkFilter, view: PeopleView, now: int) -> Bookmarks:
        """List bookmarked URLs, newest or most popular first. Strangers' bookmarks do not count."""
        author = None if wanted.author is None else find_person(db, view, wanted.author)
        asked = Filter(clean_tags(wanted.tags), author, ItemKind.BOOKMARK, now=now)
        matching = {row for row, _, _ in _rows(db, asked)}
        groups = [
            group for group in self._by_address(db, view, now) if any(one.row in matching for one in group)
        ]
        groups.sort(key=max, reverse=True)
        if wanted.popular:
            groups.sort(key=lambda group: -len({one.author for one in group}))
        batch = groups[wanted.offset : wanted.offset + wanted.limit]
        return Bookmarks(tuple(self._bookmark(db, group, view, now) for group in batch), len(groups))

    def _by_address(self, db: sqlite3.Connection, view: PeopleView, now: int) -> list[list[_BookmarkRow]]:
        people, known = view.neighbours, WordDict[bytes, tuple[str | None, int]]()
        groups: dict[str, list[_BookmarkRow]] = defaultdict(list)
        for row, cid, author in _rows(db, Filter(kind=ItemKind.BOOKMARK, now=now, feeds=False)):
            if author in people:
                address, time = known[cid] = self._known.get(cid) or _address_and_date(db, row)
                if address is not None:
                    groups[address].append(_BookmarkRow(time, row, author))
        self._known = known
        return list(groups.values())

    def _bookmark(
        self, db: sqlite3.Connection, group: Sequence[_BookmarkRow], view: PeopleView, now: int
    ) -> Bookmark:
        newest = {one.author: one for one in sorted(group)}
        items, keepers = [], []
        for one in sorted(newest.values(), key=lambda one: (view.distances.get(one.author, _BEYOND), one)):
            held = get_row(db, one.row)
            if held is None or not isinstance(item := held.record.body, Item):
                continue
            items.append(item)
            keepers.append(
                Keeper(
                    cid_text(held.record.item_id),
                    *named(view, one.author),
                    own=one.author == view.me,
                    time=one.time,
                    audience=audience_label(view, held.record.audience or PUBLIC),
                    tags=tuple(dict.fromkeys((*item.tags, *_added_tags(db, held.record, view, now)))),
                    note=markdown_excerpt(
                        read_text(db, self._files, held, most=_NOTE_BYTES) or "", item.title
                    ),
                )
            )
        # A bookmark without its web page is called by its address.
        title = next((one.title for one in items if one.title not in (one.url or "")), items[0].title)
        excerpt = next((one.excerpt for one in items if one.page_sketch is not None), "")
        return Bookmark(items[0].url or "", title, excerpt, tuple(keepers))


def _rows(db: sqlite3.Connection, wanted: Filter) -> list[tuple[int, bytes, AuthorId]]:
    clause, values = filter_clauses(wanted)
    return db.execute(f"SELECT rowid, id, author FROM record WHERE {clause}", values).fetchall()  # noqa: S608


def _address_and_date(db: sqlite3.Connection, row: int) -> tuple[str | None, int]:
    held = get_row(db, row)
    if held is None:
        return None, 0
    record = held.record
    # An imported bookmark is as old as its first program says.
    return address_of(record), min(record.time, max(record.dated or record.time, 0))


def _added_tags(db: sqlite3.Connection, record: Record, view: PeopleView, now: int) -> list[str]:
    """List the tags that an item's author added later with `pkn tag`."""
    author = named(view, record.author)[0]
    said = tags_of(remarks_on(db, record.item_id, now=now).taggings, view)
    return [one.tag for one in said if one.author == author]
