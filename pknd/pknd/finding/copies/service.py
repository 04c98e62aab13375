"""Opening of public items through a go-between, and keeping their copies current (SPEC, Queries, Opening)."""

from __future__ import annotations

import asyncio
import sqlite3
from collections.abc import Collection, Sequence
from contextlib import suppress
from dataclasses import replace
from functools import partial
from itertools import product
from weakref import WeakKeyDictionary, WeakSet

from cachetools import TTLCache

from pkn_protocol import amounts
from pkn_protocol.channel import messages as m
from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.references import split_version, without_address
from pkn_protocol.pages.history import body_of
from pkn_protocol.records.ids import AuthorId, Cid, did_key, is_record_cid
from pkn_protocol.records.model import Record
from pknd.base.errors import DomainError
from pknd.finding.copies.records import Source, belonging, is_news, lead_copy, store_copies, store_strangers
from pknd.finding.copies.suppliers import (
    Wanted,
    missing_shares,
    wanted_from,
    wanted_links,
    wanted_target,
    wanted_update,
)
from pknd.finding.search.peers.peer_query import valid_records
from pknd.finding.search.peers.recent_hits import HitSource, RecentHits
from pknd.library.references import find_item, id_range
from pknd.library.versions.item_text import held_versions
from pknd.network.channel.connection import Connection
from pknd.network.channel.errors import ConnectionClosed
from pknd.network.channel.fetching import fetch_records
from pknd.network.channel.network import Network
from pknd.network.contents.fetcher import Fetcher
from pknd.network.sync.service import Sync
from pknd.social.people.service import People
from pknd.social.trust.references import short_key
from pknd.storage.environment import Environment
from pknd.storage.store.changes import Topic
from pknd.storage.store.contents.blocks import is_complete
from pknd.storage.store.records.lookup import travelling, versions
from pknd.storage.store.records.states import current_version, state_of
from pknd.storage.store.records.supplied import Copy, copy_of, mark_opened, put_copy

CARRIED_BYTES = 32 * 1024 * 1024
"""The largest content that a go-between fetches for somebody."""
CONTENT_SECONDS, _RECORD_SECONDS = 20.0, 1.0
"""Patience for each step of the way."""
_ASLEEP_SECONDS = 45.0
"""A peer that did not answer delays no reading for this long. By then pings have ended a dead connection."""
_AT_ONCE = 2
"""Requests of each kind on a connection. Queries share its eight places."""
_ROUND_SECONDS, _ROUND_COPIES = 3600.0, 50
_MAX_ASKED_PEERS = 3
"""People who are asked for one item, in turn."""
_READING_LINKS, _REMEMBERED_LINKS, _LINK_SECONDS = 16, 4096, 600.0
"""Missing links that one reading asks for. A dead one delays no further reading for this long."""
_PROBLEMS = {
    "away": "{} could not get it, since no computer that has it is connected there",
    "limit": "{} passes on no more contents today",
    "room": "{} has no room to pass it on",
    "slow": "{} is still fetching it",
    "stranger": "{} fetches contents only for friends and, from pkn 0.7 on, colleagues",
}


class Copies:
    """The asking side. It asks one peer at a time, so that few learn what is read."""

    def __init__(
        self, env: Environment, people: People, network: Network, sync: Sync, fetcher: Fetcher
    ) -> None:
        self.results = RecentHits()
        """The hits that the user's searches have shown."""
        self._env, self._people, self._network, self._sync = env, people, network, sync
        self._places: WeakKeyDictionary[Connection, list[asyncio.Semaphore]] = WeakKeyDictionary()
        self._fetcher = fetcher
        self._asleep_until: WeakKeyDictionary[Connection, float] = WeakKeyDictionary()
        self._asked_links = TTLCache[Cid, bool](_REMEMBERED_LINKS, _LINK_SECONDS, env.monotonic)
        self._fetching_shares = asyncio.Lock()

    async def open(
        self, typed: str, *, is_read: bool = False, is_download: bool = False, is_local: bool = False
    ) -> None:
        """Store the result or linked item that a reference names. If it `is_read`, bring it up to date."""
        # The route itself tells the user what is wrong with the reference.
        low = high = b""
        with suppress(DomainError):
            low, high = id_range(split_version(without_address(typed))[0])
        view = self._people.view
        hits = [
            one
            for one in self.results.values()
            if low <= one.record.id <= high or low <= one.record.item_id <= high
        ]
        for hit in hits:
            await self.take(hit)
            self.results.pop(hit.record.id, None)

        def find(db: sqlite3.Connection) -> tuple[Copy | None, Wanted | None, list[Wanted]]:
            try:
                record = find_item(db, typed).record
            except DomainError as error:
                is_id = error.code == ErrorCode.NO_SUCH_ITEM and low == high and is_record_cid(Cid(low))
                return None, wanted_target(db, Cid(low), view) if is_id and not is_local else None, []
            # An update could delete the very version that a download names.
            item, is_version = record.item_id, record.item is not None and low <= record.id <= high
            is_due = is_read or hits or (is_download and not is_version)
            update = wanted_update(db, item, view) if is_due else None
            copy = copy_of(db, item) or lead_copy(db, record, view, self._env.now())
            return copy, update, wanted_links(db, item, view) if is_read else []

        copy, wanted, links = await self._env.store.read(find)
        if copy and not copy.opened:
            await self._env.store.write(partial(_open_copy, copy=copy))
        if is_local:
            return
        if wanted:
            await self._bring(wanted, is_opened=True)
        if wanted and is_read:
            *_, links = await self._env.store.read(find)
        links = [link for link in links if link.item not in self._asked_links and self._peers(link.people)]
        self._asked_links.update((link.item, True) for link in links[:_READING_LINKS])
        await asyncio.gather(*map(self._bring, links[:_READING_LINKS]))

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

    async def take(self, hit: HitSource) -> None:
        source = Source(hit.supplier, hit.device, hit.time, hit.supplier in self._people.view.neighbours)
        await self._store(hit.record.item_id, [*hit.author_records, hit.record], source)

    async def update(
        self, item: Cid, steps: int = m.MAX_THROUGH_STEPS, asker: AuthorId | None = None
    ) -> None:
        """Ask for the present state of a held item, unless sync keeps it current."""
        if wanted := await self._env.store.read(partial(wanted_update, item=item, view=self._people.view)):
            people = tuple(person for person in wanted.people if person != asker)
            await self._bring(wanted._replace(people=people), steps)

    async def fetch_shared(self, sender: AuthorId, items: Collection[Cid]) -> None:
        """Ask the person who has sent shares of some items for those that are missing."""
        async with self._fetching_shares:
            missing = await self._env.store.read(partial(missing_shares, sent=items))
            for share in missing[:_ROUND_COPIES]:
                await self._bring(share._replace(people=(sender,)), is_opened=True, is_patient=True)

    async def bring_content(
        self, record: Record, steps: int = m.MAX_THROUGH_STEPS, asker: AuthorId | None = None
    ) -> m.Records | None:
        """Have the next peer on the way to a version's author fetch its content. None if none answers."""
        copy = await self._env.store.read(lambda db: copy_of(db, record.item_id))
        if (connection := self._next_peer(record, copy, asker)) is None or steps < 1:
            return None
        through = m.Through(record.item_id, steps, content=True)
        return await self._request(connection, record.id, through, steps * CONTENT_SECONDS)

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
        reply = await self.bring_content(record)
        if reply is None:
            return f"{name} did not answer"
        if reply.lacks == "nothing":
            return None
        return _PROBLEMS.get(reply.lacks, "{} does not have it, and needs a newer pkn to fetch it").format(
            name
        )

    async def run(self) -> None:
        """Have copies and shared items confirmed when their supplier connects, and every hour."""
        wakeup, met = self._env.store.changes.wakeup(Topic.CONNECTIONS), WeakSet[Connection]()
        asked, due = dict[Cid, float](), 0.0
        while True:
            if self._env.monotonic() >= due:
                met, due = WeakSet(), self._env.monotonic() + _ROUND_SECONDS
            new = {one.peer.author for one in self._network.connections.values() if one not in met}
            met.update(self._network.connections.values())
            if new:
                copies, shares = await self._env.store.read(partial(wanted_from, people=new))
                for group in shares, copies:
                    # In turns, so that copies which nobody confirms do not keep the others waiting.
                    for wanted in sorted(group, key=lambda wanted: asked.get(wanted.item, -1.0))[
                        :_ROUND_COPIES
                    ]:
                        asked[wanted.item] = self._env.monotonic()
                        await self._confirm(wanted)
            await wakeup.wait(due - self._env.monotonic())

    async def _confirm(self, wanted: Wanted) -> None:
        """Update a copy, or fetch a shared item. One that the user could read offline stays so."""
        read, item = self._env.store.read, wanted.item
        if (old := await read(partial(current_version, item=item))) is None:
            await self._bring(wanted, is_opened=True, is_patient=True)
            return

        def is_readable(db: sqlite3.Connection) -> bool:
            if (copy := copy_of(db, item)) and not copy.opened:
                return False
            # Sync brings a lead's next version without its text.
            known = versions(db, item) if old.record.author in self._people.view.leads else [old]
            return any(is_complete(db, version.rowid) for version in known)

        was_readable = await read(is_readable)
        await self.update(item)
        wording = (await read(partial(state_of, item=item))).wording
        ids = (*wording.merged, *wording.awaited) if was_readable else ()
        for new in await read(partial(held_versions, ids=ids)):
            if (payload := body_of(new.record).payload) and payload.size <= CARRIED_BYTES:
                # Without room, the next reading says so.
                with suppress(DomainError):
                    await self._fetcher.fetch(new, CONTENT_SECONDS)

    async def _bring(
        self,
        wanted: Wanted,
        steps: int = m.MAX_THROUGH_STEPS,
        *,
        is_opened: bool = False,
        is_patient: bool = False,
    ) -> None:
        """Ask people in turn for an item's state, and store the first reply that has any of it."""
        item, view = wanted.item, self._people.view
        held, copy = await self._env.store.read(lambda db: (current_version(db, item), copy_of(db, item)))
        seconds = steps * (CONTENT_SECONDS if is_patient else _RECORD_SECONDS)
        # A peer gives a passer-by's item only by the id of a version.
        ways = [m.Through(item, steps, whole=True), *([None] if is_opened and not held else [])]
        for connection, through in product(self._peers(wanted.people, copy) if steps else (), ways):
            peer, is_asleep = connection.peer, self._env.monotonic() < self._asleep_until.get(connection, 0.0)
            if is_asleep or not (reply := await self._request(connection, wanted.version, through, seconds)):
                continue
            records = await asyncio.to_thread(valid_records, reply.blocks)
            records = [record for record in records if record.author not in view.blocked]
            named = (record for record in records if record.id == wanted.version and record.is_item)
            known, is_trusted = held.record if held else next(named, None), peer.author in view.neighbours
            confirmed, is_whole = self._env.now() - reply.age_ms, is_trusted and reply.whole
            source = Source(peer.author, peer.device, confirmed, is_trusted, is_whole, is_opened)
            # A link may name a later version.
            meant = known.item_id if known else item
            if kept := belonging(records, meant, known, source):
                await self._store(meant, kept, source)
                return

    async def _request(
        self, connection: Connection, version: Cid, through: m.Through | None, seconds: float
    ) -> m.Records | None:
        places = self._places.setdefault(connection, [asyncio.Semaphore(_AT_ONCE) for _ in range(2)])
        fetch = m.Fetch((version,), devices=True, through=through)
        try:
            async with asyncio.timeout(seconds), places[bool(through and through.content)]:
                parts = [part async for part in fetch_records(connection, fetch, timeout_s=seconds)]
        except (ConnectionClosed, TimeoutError):
            self._asleep_until[connection] = self._env.monotonic() + _ASLEEP_SECONDS
            return None
        blocks = dict.fromkeys(block for part in parts for block in part.blocks)
        return replace(parts[0], blocks=tuple(blocks)) if parts else None

    def _peers(self, people: Sequence[AuthorId], copy: Copy | None = None) -> list[Connection]:
        """List the connections to some people in their order, the device that gave a copy first."""
        found = [link for link in self._network.connections.values() if link.peer.author in people]
        found.sort(
            key=lambda link: (people.index(link.peer.author), link.peer.device != (copy and copy.device))
        )
        return found[:_MAX_ASKED_PEERS]

    def _next_peer(self, record: Record, copy: Copy | None, asker: AuthorId | None) -> Connection | None:
        """Choose the author, the supplier, a partner who named the author, or a friend who syncs them."""
        view, author = self._people.view, record.author
        order = [author, copy.supplier if copy else view.introducers.get(author), *view.leads.get(author, ())]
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

    async def _store(self, item: Cid, records: Sequence[Record], source: Source) -> None:
        store, view, now = self._env.store, self._people.view, self._env.now()
        if await store.read(lambda db: is_news(db, item, records, source, view)):
            about_people = [record.id for record in records if not record.is_item and not record.item]
            are_held = await store.read(lambda db: all(travelling(db, cid) for cid in about_people))
            await store.write(lambda db: store_copies(db, item, records, source, view, now))
            if not are_held:
                await self._people.refresh()


def _open_copy(db: sqlite3.Connection, copy: Copy) -> None:
    if copy_of(db, copy.item) is None:
        put_copy(db, copy)
    mark_opened(db, copy.item)
