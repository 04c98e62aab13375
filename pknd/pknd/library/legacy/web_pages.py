"""Conversion of the web pages that releases up to 0.5 kept in a table, so that all own devices get them."""

from __future__ import annotations

import sqlite3
from dataclasses import replace
from functools import partial

from pkn_protocol.records.ids import Cid
from pkn_protocol.records.saved_pages import SavedPage
from pkn_protocol.search.bookmarks import has_page
from pknd.library.publishing.gate import UnsignedRecord, page_drafts
from pknd.library.publishing.premises import same_heads
from pknd.library.publishing.publisher import Publisher
from pknd.storage.environment import Environment
from pknd.storage.store.records.lookup import versions
from pknd.storage.store.records.removed_devices import removed_at
from pknd.storage.store.records.states import state_of


async def convert_web_pages(env: Environment, publisher: Publisher) -> None:
    if await env.store.read(lambda db: removed_at(db, env.keys.author, env.keys.device)) is None:
        for (item,) in await env.store.read(lambda db: db.execute("SELECT item FROM web_page").fetchall()):
            await publisher.commit_plan(partial(_plan, item=item))


def _plan(db: sqlite3.Connection, item: Cid) -> list[UnsignedRecord]:
    row = db.execute("SELECT text FROM web_page WHERE item = ?", (item,)).fetchone()
    newest = next((held.record for held in versions(db, item) if has_page(held.record)), None)
    if row is None or newest is None:
        return []
    first, *others = page_drafts(newest, SavedPage(row[0]))

    def forget(db: sqlite3.Connection) -> None:
        db.execute("DELETE FROM web_page WHERE item = ?", (item,))

    return [replace(first, along=forget, premises=[same_heads(state_of(db, item))]), *others]
