"""Sketches are believed until a text shows otherwise: of each text that comes the sketch is made anew."""

from __future__ import annotations

import asyncio
import sqlite3
from collections.abc import Awaitable, Callable, Sequence
from functools import partial

from pkn_protocol.control.status import LogLevel
from pkn_protocol.records.ids import did_key
from pkn_protocol.records.model import Item, Record
from pkn_protocol.search.believed import counted_sketch
from pkn_protocol.text.sketch import BadSketch, agrees_with_text, decode_sketch
from pknd.base import log
from pknd.formats.capture.captured import ANALYSED_TEXT_BYTES
from pknd.network.contents.content import read_text
from pknd.storage.environment import Environment
from pknd.storage.store.index.doubted_authors import doubted_among
from pknd.storage.store.index.sketches import doubt
from pknd.storage.store.records.lookup import Held, get_row

MOST_WAITING = 1024
"""Texts that wait to be checked; one that comes while so many wait is believed."""


class SketchCheck:
    """`found_out` is awaited when an author's sketches have turned out to say nothing."""

    def __init__(self, env: Environment, *, found_out: Callable[[], Awaitable[None]]) -> None:
        self._env = env
        self._found_out = found_out
        self._waiting: asyncio.Queue[int] = asyncio.Queue(MOST_WAITING)

    def content_came(self, rowid: int) -> None:
        """All of a record's content is here now."""
        if not self._waiting.full():
            self._waiting.put_nowait(rowid)

    async def run(self) -> None:
        """Check one after the other, as long as the daemon runs."""
        while True:
            await self.check(await self._waiting.get())

    async def check(self, *rowids: int) -> bool:
        """Whether the sketches of records still count. After a false one, none of its author's does."""
        store = self._env.store
        false = await asyncio.to_thread(store.read_now, lambda db: self._false_among(db, rowids))
        for record in false:
            if await store.write(partial(doubt, author=record.author, by=record.id)):
                log.event(
                    "sketch.false", LogLevel.WARNING, author=did_key(record.author), item=record.id.hex()
                )
                await self._found_out()
        return not false

    def _false_among(self, db: sqlite3.Connection, rowids: Sequence[int]) -> list[Record]:
        found = [held for rowid in rowids if (held := get_row(db, rowid)) is not None]
        exempt = {self._env.keys.author, *doubted_among(db, {held.record.author for held in found})}
        return [
            held.record for held in found if held.record.author not in exempt and self._is_false(db, held)
        ]

    def _is_false(self, db: sqlite3.Connection, held: Held) -> bool:
        item = held.record.body
        if not isinstance(item, Item) or item.lang is None or (sketch := counted_sketch(item)) is None:
            return False
        text = read_text(db, self._env.store.files, held, most=ANALYSED_TEXT_BYTES)
        if text is None or agrees_with_text(sketch, item.title, text, item.lang, item.url):
            return False
        try:
            decode_sketch(sketch)
        except BadSketch:
            # It counts as none, as one by another analyser does.
            return False
        return True
