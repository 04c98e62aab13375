"""Matching of local files to items that the user already published, so that imports make no duplicates."""

from __future__ import annotations

import sqlite3
from dataclasses import replace
from functools import cache

from pkn_protocol.pages.history import body_of
from pkn_protocol.records.ids import AuthorId, Cid
from pkn_protocol.records.model import Item, Record
from pkn_protocol.search.believed import is_text
from pkn_protocol.text.ancestry import Ancestry
from pknd.formats.capture.parsed_content import ItemKind, ParsedContent
from pknd.library.contents.payloads import content_sizes, is_content_of
from pknd.library.sources.files import merges_edits
from pknd.storage.store.pause import last_rollback
from pknd.storage.store.records.lookup import get_row, versions
from pknd.storage.store.records.states import state_of
from pknd.storage.store.social.own_settings import shares_state
from pknd.storage.store.social.recovery import recovery_progress
from pknd.storage.store.sources.source_files import Source, SourceFile


class ReturnedItems:
    """Finds a file's existing item when this machine has no record of publishing the file.

    That happens after the database was lost, or if another of the user's machines published the file.
    """

    def __init__(self, db: sqlite3.Connection, me: AuthorId) -> None:
        self.found: list[Source] = []
        self._rows: dict[int, list[int]] = {}
        """Row ids of the candidates by content size. They are loaded once a file has that size."""
        self._named: dict[tuple[int, str | None], list[Record]] = {}
        self._me = me
        self._taken: set[Cid] = set()
        self._is_shared = shares_state(db)
        self._may_forget = may_forget_files(db)
        if not self._may_forget:
            return
        is_joint = cache(lambda item: merges_edits(db, item) or state_of(db, item).is_trashed)
        # A file here may be older than the item that another machine or a colleague has gone on with.
        for length, row, item, is_head in db.execute(
            "SELECT payload.size, record.rowid, record.item, record.head"
            " FROM payload JOIN record ON record.rowid = payload.record"
            " WHERE record.author = ? AND record.shown AND record.item NOT IN (SELECT item FROM source)"
            " ORDER BY NOT record.head, record.rowid",
            (me,),
        ):
            if is_head or self._is_shared or is_joint(Cid(item)):
                self._rows.setdefault(length, []).append(row)

    def take(self, db: sqlite3.Connection, file: SourceFile, parsed: ParsedContent) -> Source | None:
        """Find a published item that has the same name and content as a file. This call blocks."""
        if not self._rows and not self._named:
            return None
        alike = [record for size in content_sizes(parsed) for record in self._with(db, size, parsed.name)]
        # Prefer an item that also has the file's title. No item matches twice.
        for record in sorted(alike, key=lambda one: not _says_the_same(one, parsed)):
            if record.item_id not in self._taken and has_content(record, parsed):
                self._taken.add(record.item_id)
                self._named[_place_of(record)].remove(record)
                # With no digest it counts as changed, and its next version says what the file says.
                digest = file.digest if _came_of(record, parsed) else b""
                source = Source(replace(file, digest=digest), record.item_id, record.id)
                self.found.append(source)
                return source
        return None

    def caught_up(
        self, db: sqlite3.Connection, source: Source, file: SourceFile, parsed: ParsedContent
    ) -> Source:
        """Link a changed file to a later version of its item that already has the file's new content.

        Return the old link (`source`) if there is none. Such a version came from another machine or a
        colleague's copy of the file, or was published before a backup was restored.
        """
        if source.digest == file.digest or source.path != file.path:
            return source
        state = state_of(db, source.item)
        if (not self._may_forget and state.circle is None) or state.heads == (source.record,):
            return source
        found = [one.record for one in versions(db, source.item) if one.shown]
        ancestry = Ancestry({one.id: one.replaces for one in found})
        earlier, sizes = ancestry.upto([source.record]), content_sizes(parsed)
        # Where edits are kept, a merge has replaced the file's version at once.
        is_joint = merges_edits(db, source.item)
        is_alike = _says_the_same if source.file.content == file.content else _came_of
        for one in found:
            payload, is_head = body_of(one).payload, one.id in state.heads
            if one.id in earlier or payload is None or payload.size not in sizes or not is_alike(one, parsed):
                continue
            is_own = self._may_forget and one.author == self._me
            is_known = (is_own and self._is_shared and (is_head or is_joint)) or (
                (is_own or is_head or body_of(one).source is not None)
                and source.record in ancestry.upto([one.id])
            )
            if is_known and has_content(one, parsed):
                self.found.append(Source(file, source.item, one.id))
                return self.found[-1]
        return source

    def _with(self, db: sqlite3.Connection, size: int, name: str | None) -> list[Record]:
        """List the user's unmatched versions that have this content size and file name."""
        for row in self._rows.pop(size, ()):
            held = get_row(db, row)
            if held is not None and isinstance(held.record.body, Item):
                self._named.setdefault(_place_of(held.record), []).append(held.record)
        return self._named.get((size, name), [])


def may_forget_files(db: sqlite3.Connection) -> bool:
    """Tell whether the user may have published files that this database has no record of."""
    return recovery_progress(db) is not None or last_rollback(db) is not None or shares_state(db)


def _came_of(record: Record, parsed: ParsedContent) -> bool:
    """Tell whether a version could have been imported from a file, judging by metadata such as the tags.

    The content is not compared. The version may have more tags than the file.
    """
    item = body_of(record)
    return _says_the_same(record, parsed) or (item.source is not None and set(parsed.tags) <= set(item.tags))


def _place_of(record: Record) -> tuple[int, str | None]:
    item = record.body
    if not isinstance(item, Item) or item.payload is None:
        raise TypeError(f"a {record.kind} without a content")
    return item.payload.size, item.name


def _says_the_same(record: Record, parsed: ParsedContent) -> bool:
    item = record.body
    if isinstance(item, Item) and item.payload is not None and not is_text(item.payload):
        # Its title and text come from the content, which is the same.
        return True
    return isinstance(item, Item) and (item.title, item.tags, record.kind, record.dated) == (
        " ".join(parsed.title.split()),
        parsed.tags,
        ItemKind.PAGE if (record.kind, parsed.kind) == (ItemKind.PAGE, ItemKind.NOTE) else parsed.kind,
        parsed.dated,
    )


def has_content(record: Record, parsed: ParsedContent) -> bool:
    """Tell whether a version has exactly the content of a file. This reads and hashes the file."""
    item = record.body
    if not isinstance(item, Item) or (payload := item.payload) is None:
        return False
    return any(is_content_of(parsed, payload, traces=traces) for traces in (False, True))
