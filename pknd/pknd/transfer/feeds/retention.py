"""Retention of feed items: marked entries stay for good, and downloads as long as their entries."""

from __future__ import annotations

import sqlite3
from dataclasses import replace

from pkn_protocol.control.status import LogLevel
from pkn_protocol.pages.history import body_of
from pkn_protocol.records import limits
from pkn_protocol.records.feed_entries import read_feed_entry
from pkn_protocol.records.ids import Cid
from pknd.base import log
from pknd.base.errors import DomainError
from pknd.formats.capture.syntax.excerpts import truncate_utf8
from pknd.library.editing.copies import load_content
from pknd.library.publishing.preconditions import same_heads
from pknd.library.publishing.publisher import Publisher
from pknd.library.publishing.revisions import draft_next_version
from pknd.library.publishing.version_drafts import UnsignedVersion
from pknd.library.versions.successors import find_replaced_ids
from pknd.social.trust.view import PeopleView
from pknd.storage.environment import Environment
from pknd.storage.store.contents.blocks import is_complete
from pknd.storage.store.records.states import current_version, state_of
from pknd.storage.store.sources.feeds import (
    downloads_to_prolong,
    entries_to_keep,
    feed_title,
    record_prolonged_entry,
)
from pknd.storage.store.sources.shared_feeds import prefer_touched_duplicates, touched_duplicates
from pknd.storage.store.store import Store


async def extend_retention(env: Environment, publisher: Publisher) -> None:
    """Make entries that the user has marked permanent, and keep downloads as long as their entries."""
    store = env.store
    if await store.read(touched_duplicates):
        await store.write(prefer_touched_duplicates)
    for entry in await store.read(entries_to_keep):
        await _extend_expiry(store, publisher, entry, None)
    for file, expires in await store.read(
        lambda db: downloads_to_prolong(db, env.keys.device, now=env.now())
    ):
        await _extend_expiry(store, publisher, file, expires)


async def _extend_expiry(store: Store, publisher: Publisher, item: Cid, expires: int | None) -> None:
    """Write an unchanged version of an item that `expires` at another time, or never if that is None."""
    try:
        if draft := await store.read(lambda db: _draft_unchanged_version(db, store, item, publisher.people)):
            [signed_draft] = await publisher.sign([replace(draft, expires=expires)])
            await publisher.commit(
                [signed_draft], in_transaction=lambda db: record_prolonged_entry(db, signed_draft.record)
            )
    except DomainError as error:
        # The next turn tries again, and the feeds must not wait for that.
        log.event("feeds.not_kept", LogLevel.WARNING, error=error.line())


def _draft_unchanged_version(
    db: sqlite3.Connection, store: Store, item: Cid, people: PeopleView
) -> UnsignedVersion | None:
    """Draft an unchanged version of an expiring item. Only a machine that has its content does so."""
    state = state_of(db, item)
    current = current_version(db, item)
    if current is None or current.record.expires is None or state.is_trashed:
        return None
    record = current.record
    body = body_of(current.record)
    if body.payload is not None and not is_complete(db, current.rowid):
        return None
    parsed = replace(load_content(store, current, people), excerpt=body.excerpt, lang=body.lang)
    draft = draft_next_version(
        state, record, parsed, find_replaced_ids(db, set(state.heads)), has_new_text=False
    )
    draft = draft.with_fields(feed=truncate_utf8(feed_title(db, record) or "", limits.NAME_BYTES) or None)
    return replace(draft, feed_entry=read_feed_entry(record), preconditions=(same_heads(state),))
