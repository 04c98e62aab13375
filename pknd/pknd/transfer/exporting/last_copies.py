"""Files of earlier exports that may be the last copy of something.

A home that was recovered or restored lacks items that nobody retracted. So absence is no reason to delete.
"""

from __future__ import annotations

import re
import sqlite3
from dataclasses import replace
from pathlib import Path

from pkn_protocol.records.car import ArchiveReader, BadArchive
from pkn_protocol.records.circles import CannotOpen, open_sealed
from pkn_protocol.records.codec import RecordError, decode_record
from pkn_protocol.records.ids import BadId, Cid, cid_text, did_key, is_record_cid, parse_cid
from pkn_protocol.records.model import Record, Sealed
from pknd.formats.capture.files.regular_files import open_regular
from pknd.formats.capture.notes.export_notes import NotedFile
from pknd.library.contents.hidden_comments import insertions_of
from pknd.social.trust.view import PeopleView
from pknd.storage.environment import Environment
from pknd.storage.store.contents.blocks import is_complete
from pknd.storage.store.contents.originals import cids_of_lost_originals, lost_original_error
from pknd.storage.store.pause import last_rollback
from pknd.storage.store.records.lookup import get_record, time_of
from pknd.storage.store.records.retract import retraction_of
from pknd.storage.store.records.states import current_version
from pknd.storage.store.social.circles import epoch_of
from pknd.storage.store.sources.source_files import source_at
from pknd.storage.store.sources.web_pages import web_page_text

_ENTRY_ID = re.compile(rb"<(?:entry|item)\b[^>]*>\s*<(?:id|guid)\b[^>]*>(?:pkn:)?([^<]*)</")
_FEED_MARK = re.compile(rb"<id>did:key:|<generator>pkn</generator>")
"""By these an Atom feed and a podcast are known as pkn's."""
_HEAD_BYTES = 4096


class LastCopies:
    """Judge of the files in an exported folder; all methods block. A `public` one is a site."""

    def __init__(self, env: Environment, view: PeopleView, *, public: bool = False) -> None:
        self._public = public
        self._env = env
        self._view = view

    def with_origin(self, noted: NotedFile) -> NotedFile:
        """Add to the note of a file what a later export needs to judge it."""

        def work(db: sqlite3.Connection) -> NotedFile:
            if (held := current_version(db, parse_cid(noted.item))) is None:
                return noted
            record = held.record
            private = not self._public and _has_private_part(db, record)
            version, author = cid_text(record.id), did_key(record.author)
            return replace(noted, version=version, author=author, expires=record.expires, private=private)

        return self._env.store.read_blocking(work)

    def adopted(self, path: Path, noted: NotedFile) -> NotedFile:
        """Note that the user has imported a file. If it was a last copy, it belongs to the new item."""
        source = self._env.store.read_blocking(lambda db: source_at(db, path))
        if source is None or self._public or not path.exists():
            return noted
        if self.is_last(path, noted, rewritten=True):
            noted = NotedFile(cid_text(source.item), noted.digest, noted.fields, cid_text(source.record))
        return replace(noted, original=True)

    def is_last(self, path: Path, noted: NotedFile, *, rewritten: bool) -> bool:
        """Tell whether the home lacks what a file has. `rewritten`: the export has its item's content."""
        try:
            return self._env.store.read_blocking(lambda db: self._is_last(db, path, noted, rewritten))
        except BadId:
            return True

    def _is_last(self, db: sqlite3.Connection, path: Path, noted: NotedFile, rewritten: bool) -> bool:
        item = parse_cid(noted.item)
        held = current_version(db, item)
        if held is None:
            return not self._is_given_up(db, item, noted)
        if noted.version is not None:
            if not _is_known(db, parse_cid(noted.version)):
                return True
            exported = get_record(db, parse_cid(noted.version)) if noted.private else None
            if exported is not None and last_rollback(db) and not _has_private_part(db, exported.record):
                return True
        elif last_rollback(db) is not None and path.lstat().st_mtime_ns // 1_000_000 > held.record.time:
            # Earlier releases noted no version, but gave the file its time.
            return True
        if rewritten or getattr(held.record.body, "payload", None) is None:
            return False
        return not is_complete(db, held.rowid) or lost_original_error(db, held.rowid) is not None

    def _is_given_up(self, db: sqlite3.Connection, item: Cid, noted: NotedFile) -> bool:
        """Tell whether an item was retracted, has expired, or is by a blocked person."""
        # Anybody can sign a retraction for any item.
        rows = db.execute("SELECT author, owner FROM retracted WHERE item = ?", (item,))
        writer = noted.author or did_key(self._view.me)
        return (
            any(owner or did_key(author) == writer for author, owner in rows)
            or (noted.expires is not None and noted.expires <= self._env.now())
            or writer in map(did_key, self._view.blocked)
        )


def _has_private_part(db: sqlite3.Connection, record: Record) -> bool:
    """Tell whether a version has hidden comments or a saved web page, which no friend can give back."""
    return bool(insertions_of(db, record)) or web_page_text(db, record) is not None


def bundle_holds_more(db: sqlite3.Connection, path: Path, *, now: int) -> bool:
    """Tell whether the bundle at a path has an item or a content that the home lacks."""
    if not path.exists() or not path.stat().st_size:
        return False
    with open_regular(path) as file:
        try:
            for one in ArchiveReader(file.read).sections():
                if _lacks_block(db, one.cid, one.block, path, now):
                    return True
        except BadArchive:
            return True
    return False


def _lacks_block(db: sqlite3.Connection, cid: Cid, block: bytes, path: Path, now: int) -> bool:
    if not is_record_cid(cid):
        return bool(cids_of_lost_originals(db, [cid]))
    if _is_known(db, cid):
        # A sealed record has its content with the record inside.
        incomplete = db.execute(
            "SELECT 1 FROM record JOIN payload ON payload.record = coalesce(record.inner, record.rowid)"
            " JOIN record AS opened ON opened.rowid = payload.record"
            " WHERE record.id = ? AND opened.head AND NOT payload.complete",
            (cid,),
        )
        return incomplete.fetchone() is not None and _is_before_loss(db, path)
    try:
        record = decode_record(block)
    except RecordError:
        return False  # the manifest of a content
    if isinstance(record.body, Sealed):
        # A retraction leaves the id of the record inside.
        if (epoch := epoch_of(db, record.body.tag)) is None:
            return True
        try:
            record = open_sealed(record, epoch.key)
        except (CannotOpen, RecordError):
            return True
    return record.is_item and not _is_known(db, record.id) and (record.expires or now + 1) > now


def feed_holds_more(db: sqlite3.Connection, path: Path) -> bool:
    """Tell whether the file at a path is no feed of pkn, or has an entry that the home lacks."""
    if not path.is_file():
        return False
    with open_regular(path) as file:
        head = file.read(_HEAD_BYTES)
        if not _FEED_MARK.search(head):
            return bool(head)
        entries = _ENTRY_ID.findall(head + file.read())
    try:
        items = [parse_cid(one.decode("ascii", "replace")) for one in entries]
    except BadId:
        return True
    # A feed does not name the versions of its entries.
    return _is_before_loss(db, path) or not all(
        _is_known(db, item) or current_version(db, item) is not None for item in items
    )


def _is_before_loss(db: sqlite3.Connection, path: Path) -> bool:
    """Tell whether a file was written in the time that the home has lost."""
    rollback = last_rollback(db)
    return rollback is not None and rollback.as_of < path.lstat().st_mtime * 1000 < rollback.time


def _is_known(db: sqlite3.Connection, record: Cid) -> bool:
    return time_of(db, record) is not None or retraction_of(db, record) is not None
