"""Note the versions that lack something of their files, such as camera data, for `OriginalCopier`."""

import sqlite3

from pkn_protocol.file_formats import WORD_PROCESSOR_SUFFIXES, suffix_of
from pkn_protocol.records.model import Item
from pknd.cleanups.upgrade import Upgrade
from pknd.items.publishing.mails import sender_of_record
from pknd.items.sources.converted_files import is_converted
from pknd.social.trust.own_circles import PRIVATE
from pknd.storage.store.records.lookup import get_record
from pknd.storage.store.settings import LACKS_REMOVED_PARTS
from pknd.storage.store.sources.canonical_paths import is_export_entry
from pknd.storage.store.sources.source_files import Source, all_sources

_WHOLE_SUFFIXES = (".md", *WORD_PROCESSOR_SUFFIXES)
"""A page that was made from a word processor's file has that file as an attachment."""


async def run(upgrade: Upgrade) -> None:
    await upgrade.env.store.write(_note_versions)


def _note_versions(db: sqlite3.Connection) -> None:
    for source in all_sources(db):
        if suffix_of(source.path.name) not in _WHOLE_SUFFIXES and _lacks_parts(db, source):
            LACKS_REMOVED_PARTS.of(source.record).put(db, b"")


def _lacks_parts(db: sqlite3.Connection, source: Source) -> bool:
    version = get_record(db, source.record)
    if version is None or not isinstance(body := version.record.body, Item) or body.payload is None:
        return False
    if body.payload.type.startswith(("image/", "video/")):
        return version.record.audience != PRIVATE
    is_mail_page = body.payload.type == "text/markdown" and sender_of_record(version.record) is not None
    has_own_file = not is_export_entry(source.path)
    return has_own_file and (is_mail_page or is_converted(db, source.path))
