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
from pknd.library.remarks.views import describe_tags
from pknd.library.versions.history import identify_person
from pknd.social.trust.audiences import audience_label
from pknd.social.trust.own_circles import PUBLIC
from pknd.social.trust.references import find_person
from pknd.social.trust.view import PeopleView
from pknd.storage.store.contents.files import BlockFiles
from pknd.storage.store.contents.reading import read_text
from pknd.storage.store.records.discussion.remarks import remarks_on
from pknd.storage.store.records.lookup import ItemFilter, filter_clauses, get_by_rowid

_NOTE_EXCERPT_BYTES = 4096
"""Number of bytes of a bookmark's note that are read to make an excerpt."""
_FALLBACK_TRUST_DISTANCE = 99
"""Trust distance given to a person who is known only through a circle (team), so that they sort last."""


class _BookmarkRow(NamedTuple):
    time: int
    row: int
    author: AuthorId


class BookmarkList:
    """Service that lists bookmarks, grouped by URL."""

    def __init__(self, files: BlockFiles) -> None:
        self._files = files
        # Cache of each bookmark's URL and date, since decoding is slow.
        self._address_cache: dict[bytes, tuple[str | None, int]] = {}

    def list_bookmarks(
        self, db: sqlite3.Connection, request: BookmarkFilter, view: PeopleView, now: int
    ) -> Bookmarks:
        """List bookmarked URLs, newest or most popular first. Strangers' bookmarks do not count."""
        author = None if request.author is None else find_person(db, view, request.author)
        record_filter = ItemFilter(clean_tags(request.tags), author, ItemKind.BOOKMARK, now=now)
        matching_rowids = {row for row, _, _ in _select_rows(db, record_filter)}
        groups = [
            group
            for group in self._group_by_address(db, view, now)
            if any(bookmark.row in matching_rowids for bookmark in group)
        ]
        groups.sort(key=max, reverse=True)
        if request.popular:
            groups.sort(key=lambda group: -len({bookmark.author for bookmark in group}))
        page = groups[request.offset : request.offset + request.limit]
        return Bookmarks(tuple(self._describe_group(db, group, view, now) for group in page), len(groups))

    def _group_by_address(
        self, db: sqlite3.Connection, view: PeopleView, now: int
    ) -> list[list[_BookmarkRow]]:
        people = view.neighbours
        new_cache = WordDict[bytes, tuple[str | None, int]]()
        groups: dict[str, list[_BookmarkRow]] = defaultdict(list)
        for row, cid, author in _select_rows(db, ItemFilter(kind=ItemKind.BOOKMARK, now=now, feeds=False)):
            if author in people:
                address, time = new_cache[cid] = self._address_cache.get(cid) or _address_and_date(db, row)
                if address is not None:
                    groups[address].append(_BookmarkRow(time, row, author))
        self._address_cache = new_cache
        return list(groups.values())

    def _describe_group(
        self, db: sqlite3.Connection, group: Sequence[_BookmarkRow], view: PeopleView, now: int
    ) -> Bookmark:
        newest = {bookmark.author: bookmark for bookmark in sorted(group)}
        items = []
        bookmark_owners = []
        for bookmark in sorted(
            newest.values(),
            key=lambda bookmark: (view.distances.get(bookmark.author, _FALLBACK_TRUST_DISTANCE), bookmark),
        ):
            stored = get_by_rowid(db, bookmark.row)
            if stored is None or not isinstance(item := stored.record.body, Item):
                continue
            items.append(item)
            bookmark_owners.append(
                Keeper(
                    cid_text(stored.record.item_id),
                    *identify_person(view, bookmark.author),
                    own=bookmark.author == view.me,
                    time=bookmark.time,
                    audience=audience_label(view, stored.record.audience or PUBLIC),
                    tags=tuple(dict.fromkeys((*item.tags, *_added_tags(db, stored.record, view, now)))),
                    note=markdown_excerpt(
                        read_text(db, self._files, stored, max_bytes=_NOTE_EXCERPT_BYTES) or "", item.title
                    ),
                )
            )
        # A bookmark without its web page is called by its address.
        title = next((item.title for item in items if item.title not in (item.url or "")), items[0].title)
        excerpt = next((item.excerpt for item in items if item.page_sketch is not None), "")
        return Bookmark(items[0].url or "", title, excerpt, tuple(bookmark_owners))


def _select_rows(db: sqlite3.Connection, record_filter: ItemFilter) -> list[tuple[int, bytes, AuthorId]]:
    clause, values = filter_clauses(record_filter)
    return db.execute(f"SELECT rowid, id, author FROM record WHERE {clause}", values).fetchall()  # noqa: S608


def _address_and_date(db: sqlite3.Connection, row: int) -> tuple[str | None, int]:
    stored = get_by_rowid(db, row)
    if stored is None:
        return None, 0
    record = stored.record
    # An imported bookmark keeps the date that its original program gave it.
    return address_of(record), min(record.time, max(record.dated or record.time, 0))


def _added_tags(db: sqlite3.Connection, record: Record, view: PeopleView, now: int) -> list[str]:
    """List the tags that an item's author added later with `pkn tag`."""
    author = identify_person(view, record.author)[0]
    tags = describe_tags(remarks_on(db, record.item_id, now=now).taggings, view)
    return [added_tag.tag for added_tag in tags if added_tag.author == author]
