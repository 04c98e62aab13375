"""Opening of public items through a go-between, and keeping their copies current (SPEC, Queries, Opening)."""

from __future__ import annotations

import asyncio
import sqlite3
from collections.abc import Sequence
from contextlib import suppress
from functools import partial
from weakref import WeakKeyDictionary, WeakSet

from pkn_protocol import amounts
from pkn_protocol.channel import messages as m
from pkn_protocol.control.references import split_version, without_address
from pkn_protocol.pages.history import body_of
from pkn_protocol.records.ids import AuthorId, Cid, did_key
from pkn_protocol.records.model import Record
from pknd.base.errors import DomainError
from pknd.library.copies.records import Source, belonging, is_ended, store_copies, store_strangers
from pknd.library.references import find_item, id_range
from pknd.library.search.peer_query import valid_records
from pknd.library.search.recent_hits import RecentHits, Supply
from pknd.network.channel.connection import Connection
from pknd.network.channel.errors import ConnectionClosed
from pknd.network.channel.network import Network
from pknd.network.contents.fetcher import Fetcher
from pknd.network.sync.service import Sync
from pknd.social.people.service import People
from pknd.social.trust.references import short_key
from pknd.storage.environment import Environment
from pknd.storage.store.changes import Topic
from pknd.storage.store.contents.blocks import is_complete
from pknd.storage.store.records.lookup import travelling
from pknd.storage.store.records.states import current_version
from pknd.storage.store.records.supplied import Copy, all_copies, copy_of, put_copy, remove_copy

CARRIED_BYTES = 32 * 1024 * 1024
"""The largest content that a go-between fetches for somebody."""
CONTENT_SECONDS, _RECORD_SECONDS = 20.0, 1.0
"""Patience for each step of the way."""
_ASLEEP_SECONDS = 45.0
"""A peer that did not answer delays no reading for this long. By then pings have ended a dead connection."""
_AT_ONCE = 2
"""Requests of each kind on a connection. Queries share its eight places."""
_ROUND_SECONDS, _ROUND_COPIES = 3600.0, 50
_EXACT_MS = 600_000
"""A confirmation within this time is not written. Each write makes open browsers ask again."""
_PROBLEMS = {
    "away": "{} could not get it, since no computer that has it is connected there",
    "limit": "{} passes on no more contents today",
    "room": "{} has no room to pass it on",
    "slow": "{} is still fetching it",
    "stranger": "{} fetches contents only for friends and, from pkn 0.7 on, colleagues",
}


class Copies:
    """The asking side. Each step asks one peer, so that no other learns what is read."""

    def __init__(
        self, env: Environment, people: People, network: Network, sync: Sync, fetcher: Fetcher
    ) -> None:
        self.results = RecentHits()
        """The hits that the user's searches have shown."""
        self._env, self._people, self._network, self._sync = env, people, network, sync
        self._places: WeakKeyDictionary[Connection, list[asyncio.Semaphore]] = WeakKeyDictionary()
        self._fetcher = fetcher
        self._asleep_until: WeakKeyDictionary[Connection, float] = WeakKeyDictionary()
        self._has_copies = True
        """False spares each request a read, for the many users who have none."""

    async def open(self, typed: str, *, is_read: bool, is_local: bool) -> None:
        """Store the search result that a reference names. If it `is_read`, bring its copy up to date."""
        # The route itself tells the user what is wrong with the reference.
        low = high = b""
        with suppress(DomainError):
            low, high = id_range(split_version(without_address(typed))[0])
        near = self._people.view.neighbours
        hits = [
            one
            for one in self.results.values()
            if low <= one.record.id <= high or low <= one.record.item_id <= high
        ]
        for hit in hits:
            await self.take(hit)
            self.results.pop(hit.record.id, None)

        def find(db: sqlite3.Connection) -> tuple[Copy | None, Record | None]:
            try:
                record = find_item(db, typed).record
            except DomainError:
                return None, None
            return None if record.author in near else copy_of(db, record.item_id), record

        copy, record = await self._env.store.read(find) if self._has_copies else (None, None)
        if copy and not copy.opened:
            await self._env.store.write(partial(put_copy, copy=copy._replace(opened=True)))
        if copy and record and (is_read or hits) and not is_local:
            await self.bring(record, m.Through(record.item_id))

    async def introduce(self, typed: str) -> None:
        """Store the name of a search result's author, if the user types their key."""
        key = typed.removeprefix("did:key:")
        hits = {one.record.author: one for one in self.results.values() if one.author_records}
        for author, hit in hits.items():
            if (
                key.startswith(short_key(author))
                and key in did_key(author)
                and author not in self._people.view.names
            ):
                view, now = self._people.view, self._env.now()
                await self._env.store.write(
                    partial(store_strangers, records=hit.author_records, view=view, now=now)
                )
                await self._people.refresh()

    async def take(self, hit: Supply) -> None:
        await self._store(
            [*hit.author_records, hit.record],
            hit.record,
            Source(hit.supplier, hit.device, hit.time, hit.supplier in self._people.view.neighbours),
        )

    async def bring(
        self, record: Record, through: m.Through, *, asker: AuthorId | None = None
    ) -> m.Records | None:
        """Ask the next peer on the way to an item's author, and store its reply. None if there is none."""
        copy = await self._env.store.read(lambda db: copy_of(db, record.item_id))
        connection = self._next_peer(record, copy, asker)
        if connection is None or through.steps < 1:
            return None
        if not through.content and self._env.monotonic() < self._asleep_until.get(connection, 0.0):
            return None
        places = self._places.setdefault(connection, [asyncio.Semaphore(_AT_ONCE) for _ in range(2)])
        seconds = through.steps * (CONTENT_SECONDS if through.content else _RECORD_SECONDS)
        fetch = m.Fetch((record.id,), devices=True, through=through)
        try:
            async with asyncio.timeout(seconds), places[through.content]:
                reply = await connection.request(fetch, timeout_s=seconds)
        except (ConnectionClosed, TimeoutError):
            self._asleep_until[connection] = self._env.monotonic() + _ASLEEP_SECONDS
            return None
        if not isinstance(reply, m.Records):
            return None
        if copy is not None and not through.content:
            records = await asyncio.to_thread(valid_records, reply.blocks)
            is_trusted = connection.peer.author in (view := self._people.view).neighbours
            source = Source(copy.supplier, copy.device, self._env.now() - reply.age_ms, is_trusted)
            await self._store(belonging(records, record, is_trusted=is_trusted), record, source)
            if is_trusted and record.kind == "page" and is_ended(records, copy.item):
                # Without the first version, the store cannot tell that the page's owner retracted it.
                await self._env.store.write(lambda db: remove_copy(db, copy.item, view.known))
        return reply

    async def ask_for_content(self, record: Record) -> str | None:
        """Have a go-between fetch a content. Return None if it has it now, or else any reason to tell."""
        view, payload = self._people.view, body_of(record).payload
        copy = await self._env.store.read(lambda db: copy_of(db, record.item_id))
        if (peer := self._next_peer(record, copy, None)) is None:
            return f"it came through {view.called(copy.supplier)}, who is not connected" if copy else ""
        if payload is None or record.author in (view.me, peer.peer.author):
            return ""
        name = view.called(peer.peer.author)
        if payload.size > CARRIED_BYTES:
            return f"{name} does not have it, and passes on at most {amounts.size(CARRIED_BYTES)}"
        reply = await self.bring(record, m.Through(record.item_id, content=True))
        if reply is None:
            return f"{name} did not answer"
        if reply.lacks == "nothing":
            return None
        return _PROBLEMS.get(reply.lacks, "{} does not have it, and needs a newer pkn to fetch it").format(
            name
        )

    async def run(self) -> None:
        """Have copies confirmed when their supplier connects, and every hour."""
        wakeup, met = self._env.store.changes.wakeup(Topic.CONNECTIONS), WeakSet[Connection]()
        asked, due = dict[Cid, float](), 0.0
        while True:
            if self._env.monotonic() >= due:
                met, due = WeakSet(), self._env.monotonic() + _ROUND_SECONDS
            new = {one.peer.author for one in self._network.connections.values() if one not in met}
            met.update(self._network.connections.values())
            commits = self._env.store.changes.count(Topic.COMMITS)
            copies = await self._env.store.read(all_copies) if self._has_copies else []
            if commits == self._env.store.changes.count(Topic.COMMITS):
                self._has_copies = bool(copies)
            # In turns, so that copies which nobody confirms do not keep the others waiting.
            asked = {one.item: asked.get(one.item, -1.0) for one in copies}
            theirs = sorted(
                (one.item for one in copies if new & {one.supplier, one.author}), key=asked.__getitem__
            )
            for item in theirs[:_ROUND_COPIES]:
                asked[item] = self._env.monotonic()
                await self._confirm(item)
            await wakeup.wait(due - self._env.monotonic())

    async def _confirm(self, item: Cid) -> None:
        """Update a copy. One that the user could read offline stays so."""
        read, current = self._env.store.read, partial(current_version, item=item)
        if (old := await read(current)) is None:
            return
        was_readable = await read(
            lambda db: (one := copy_of(db, item)) and one.opened and is_complete(db, old.rowid)
        )
        await self.bring(old.record, m.Through(item))
        new = await read(current) if was_readable else None
        if new and (payload := body_of(new.record).payload) and payload.size <= CARRIED_BYTES:
            # Without room, the next reading says so.
            with suppress(DomainError):
                await self._fetcher.fetch(new, CONTENT_SECONDS)

    def _next_peer(self, record: Record, copy: Copy | None, asker: AuthorId | None) -> Connection | None:
        """Choose the author, or else the supplier, or else the nearest friend who syncs the author."""
        view, author = self._people.view, record.author
        order = [author, copy.supplier if copy else view.introducers.get(author)]
        fitting = [
            one
            for device, one in self._network.connections.items()
            if (person := one.peer.author) != asker
            and (person in order or (person in view.neighbours and author in self._sync.held_by(device)))
        ]
        return min(
            fitting,
            key=lambda one: (
                [*order, one.peer.author].index(one.peer.author),
                one.peer.device not in (record.by, copy and copy.device),
                one.rtt_ms or 0.0,
            ),
            default=None,
        )

    async def _store(self, records: Sequence[Record], asked: Record, source: Source) -> None:
        view, now = self._people.view, self._env.now()

        def look(db: sqlite3.Connection) -> tuple[list[Record], bool]:
            copy, confirms = (
                copy_of(db, asked.item_id),
                asked.author not in view.neighbours and asked in records,
            )
            is_noted = copy and copy.device == source.device and copy.confirmed > source.confirmed - _EXACT_MS
            return [one for one in records if travelling(db, one.id) is None], confirms and not is_noted

        new, is_confirmed = await self._env.store.read(look)
        if new or is_confirmed:
            await self._env.store.write(lambda db: store_copies(db, records, source, view, now))
            self._has_copies = True
        if any(not one.is_item and not one.item for one in new):
            await self._people.refresh()
