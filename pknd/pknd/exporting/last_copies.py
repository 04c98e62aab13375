"""Detection of the files of earlier exports that may be the last copy of something.

After a recovery or a restore from backup, the database may lack items that nobody retracted. So an item's
absence from the database is no reason to delete its exported file.
"""

import itertools
import re
import shutil
import sqlite3
from dataclasses import replace
from hashlib import sha256
from pathlib import Path

from pkn_protocol.pages.history import body_of
from pkn_protocol.records.car import ArchiveReader, BadArchive
from pkn_protocol.records.circles import CannotOpen, open_sealed
from pkn_protocol.records.codec import RecordError, decode_record
from pkn_protocol.records.ids import BadId, Cid, cid_text, did_key, is_record_cid, parse_cid
from pkn_protocol.records.model import Record, Sealed
from pkn_system import presence
from pknd.base.disk import FileReplacement
from pknd.formats.capture.files.regular_files import open_regular
from pknd.formats.capture.notes.export_manifest import ManifestEntry
from pknd.items.sources.exported_files import (
    has_private_part,
    is_gone_on_purpose,
    is_stored_or_retracted,
    lacks_exported_version,
)
from pknd.social.trust.view import PeopleView
from pknd.storage.backup.home_files import LAST_COPIES_FOLDER
from pknd.storage.environment import Environment
from pknd.storage.store.contents.blocks import is_complete
from pknd.storage.store.contents.originals import cids_of_lost_originals
from pknd.storage.store.pause import last_rollback
from pknd.storage.store.records.items.states import current_version
from pknd.storage.store.records.lookup import get_record
from pknd.storage.store.social.circles import epoch_of
from pknd.storage.store.sources.source_files import source_at

_FEED_ENTRY_ID_PATTERN = re.compile(rb"<(?:entry|item)\b[^>]*>\s*<(?:id|guid)\b[^>]*>(?:pkn:)?([^<]*)</")
_PKN_FEED_MARKER = re.compile(rb"<id>did:key:|<generator>pkn</generator>")
"""Text that identifies an Atom feed or a podcast as written by pkn."""
_HEAD_BYTES = 4096
_MAX_STEM_CHARS = 56


class LastCopyChecker:
    """Checker of whether an exported file is the last copy of its item. All methods block.

    Pass `public` if the export is a static web site, and `for_upload` if it is meant for a web server.
    """

    def __init__(
        self, env: Environment, view: PeopleView, *, public: bool = False, for_upload: bool = False
    ) -> None:
        self.is_for_upload = public or for_upload
        """Whether a last copy must leave the export, where everybody could read it."""
        self.is_site_export = public
        self._env = env
        self._view = view
        self.exporter = did_key(view.me)
        """The user's key, as manifests name it."""

    def move_into_home(self, path: Path) -> Path:
        """Move a last copy into the home, and return its new path."""
        target = self.copy_into_home(path)
        path.unlink()
        return target

    def copy_into_home(self, path: Path) -> Path:
        """Keep a last copy of a file in the home, and return its path."""
        folder = self._env.home / LAST_COPIES_FOLDER
        folder.mkdir(mode=0o700, exist_ok=True)
        target = folder / path.name
        numbers = itertools.count(2)
        while presence.exists(target):
            target = folder / f"{path.stem[:_MAX_STEM_CHARS]}.{next(numbers)}{path.suffix}"
        # The home may be on another disk, and the copy must be safe there before the file goes.
        with open_regular(path) as file, FileReplacement(target, private=True) as replacement:
            shutil.copyfileobj(file, replacement.file)
            replacement.commit()
        return target

    def with_origin(self, manifest_entry: ManifestEntry) -> ManifestEntry:
        """Return a manifest entry with the facts added that later exports need in order to check the file.

        These are the exported version, its author, its expiry time, and whether it has private parts that no
        peer can restore.
        """

        def add_origin(db: sqlite3.Connection) -> ManifestEntry:
            if (stored_version := current_version(db, parse_cid(manifest_entry.item))) is None:
                return manifest_entry
            record = stored_version.record
            private = not self.is_site_export and has_private_part(db, record)
            version = cid_text(record.id)
            author = did_key(record.author)
            return replace(
                manifest_entry, version=version, author=author, expires=record.expires, private=private
            )

        return self._env.store.read_blocking(add_origin)

    def adopt_if_imported(self, path: Path, manifest_entry: ManifestEntry) -> ManifestEntry:
        """Return the manifest entry marked as `original` if the user has imported the exported file.

        An export does not remove an original. If the file was the last copy of an item, the returned entry
        names the item that the import has made.
        """
        source = self._env.store.read_blocking(lambda db: source_at(db, path))
        if source is None or not presence.exists(path):
            return manifest_entry
        if not self.is_site_export and self.is_last_copy(path, manifest_entry, rewritten=True):
            manifest_entry = ManifestEntry(
                cid_text(source.item),
                manifest_entry.digest,
                manifest_entry.fields,
                cid_text(source.record),
                created=manifest_entry.created,
                foreign=manifest_entry.foreign,
            )
        return replace(manifest_entry, original=True)

    def is_last_copy(self, path: Path, manifest_entry: ManifestEntry, *, rewritten: bool) -> bool:
        """Tell whether an exported file has something that this machine's store lacks.

        `rewritten` means that the current export has the content of the file's item.
        """
        try:
            return self._env.store.read_blocking(
                lambda db: self._is_last_copy(db, path, manifest_entry, rewritten)
            )
        except BadId:
            return True

    def _is_last_copy(
        self, db: sqlite3.Connection, path: Path, manifest_entry: ManifestEntry, rewritten: bool
    ) -> bool:
        item = parse_cid(manifest_entry.item)
        current = current_version(db, item)
        if current is None:
            return not is_gone_on_purpose(db, item, manifest_entry, self._view, now=self._env.now())
        if lacks_exported_version(db, path, manifest_entry, current.record):
            return True
        if self.is_for_upload and _has_lost_earlier_content(db, path, manifest_entry, current.record):
            return True
        if rewritten or getattr(current.record.body, "payload", None) is None:
            return False
        return not is_complete(db, current.rowid)


def _has_lost_earlier_content(
    db: sqlite3.Connection, path: Path, entry: ManifestEntry, current: Record
) -> bool:
    """Tell whether a file is the content of a replaced version, which the store can no longer read."""
    exported = None if entry.version is None else get_record(db, parse_cid(entry.version))
    payload = None if exported is None else body_of(exported.record).payload
    if exported is None or payload is None or payload == body_of(current).payload:
        return False
    is_lost = not is_complete(db, exported.rowid)
    return is_lost and path.stat().st_size == payload.size


def is_last_copy_bundle(db: sqlite3.Connection, path: Path, *, now: int) -> bool:
    """Tell whether the bundle at `path` has an item or a content that this machine's store lacks."""
    if not presence.exists(path) or not path.stat().st_size:
        return False
    with open_regular(path) as file:
        try:
            for section in ArchiveReader(file.read).sections():
                if _lacks_block(db, section.cid, section.block, path, now):
                    return True
        except BadArchive:
            return True
    return False


def _lacks_block(db: sqlite3.Connection, cid: Cid, block: bytes, path: Path, now: int) -> bool:
    if not is_record_cid(cid):
        return bool(cids_of_lost_originals(db, [cid]))
    if is_stored_or_retracted(db, cid):
        # A sealed record has its content with the record inside.
        incomplete_payload_rows = db.execute(
            "SELECT 1 FROM record JOIN payload ON payload.record = coalesce(record.inner, record.rowid)"
            " JOIN record AS opened ON opened.rowid = payload.record"
            " WHERE record.id = ? AND opened.head AND NOT payload.complete",
            (cid,),
        )
        return incomplete_payload_rows.fetchone() is not None and _was_written_in_rollback_gap(db, path)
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
        except CannotOpen, RecordError:
            return True
    return record.is_item and not is_stored_or_retracted(db, record.id) and (record.expires or now + 1) > now


def read_own_feed(path: Path) -> bytes:
    """Return the feed at `path` if pkn wrote it, and no bytes otherwise."""
    if not presence.is_file(path):
        return b""
    with open_regular(path) as file:
        head = file.read(_HEAD_BYTES)
        return head + file.read() if _PKN_FEED_MARKER.search(head) else b""


def with_digest(feed: bytes) -> bytes:
    """End a feed with its own digest, by which the next export sees whether it was edited."""
    return feed + b"<!-- sha256 %s -->\n" % sha256(feed).hexdigest().encode()


def matches_digest(feed: bytes) -> bool:
    """Tell whether a feed is exactly as `with_digest` has returned it."""
    return feed == with_digest(feed[: -len(with_digest(b""))])


def is_last_copy_feed(db: sqlite3.Connection, path: Path, feed: bytes) -> bool:
    """Tell whether the `feed` that pkn wrote at `path` has an entry that this machine's store lacks."""
    entry_ids = _FEED_ENTRY_ID_PATTERN.findall(feed)
    try:
        items = [parse_cid(entry_id.decode("ascii", "replace")) for entry_id in entry_ids]
    except BadId:
        return True
    # A feed does not name the versions of its entries.
    return _was_written_in_rollback_gap(db, path) or not all(
        is_stored_or_retracted(db, item) or current_version(db, item) is not None for item in items
    )


def _was_written_in_rollback_gap(db: sqlite3.Connection, path: Path) -> bool:
    """Tell whether a file was written in the period whose data the last restore or repair has lost."""
    rollback = last_rollback(db)
    return rollback is not None and rollback.as_of < path.lstat().st_mtime * 1000 < rollback.time
