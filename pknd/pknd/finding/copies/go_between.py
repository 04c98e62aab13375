"""Answers to peers' requests for records, where they concern other people's public items."""

from __future__ import annotations

import sqlite3
from collections.abc import AsyncIterator, Callable
from dataclasses import replace
from functools import partial
from itertools import accumulate

from cachetools import LRUCache

from pkn_protocol.channel import messages as m
from pkn_protocol.pages.history import body_of
from pkn_protocol.records.ids import AuthorId, Cid
from pkn_protocol.records.model import Comment, Record
from pknd.base.errors import DomainError
from pknd.finding.copies.records import author_blocks, item_records, state_records
from pknd.finding.copies.service import CARRIED_BYTES, CONTENT_SECONDS, Copies
from pknd.finding.search.peers.recent_hits import RecentHits
from pknd.library.links.tables import comment_targets
from pknd.network.channel.budgets import Bucket
from pknd.network.channel.connection import Connection
from pknd.network.contents.fetcher import Fetcher
from pknd.network.sync.service import Sync
from pknd.social.trust.view import CurrentView
from pknd.storage.environment import Environment
from pknd.storage.store.contents.blocks import bytes_used, is_complete
from pknd.storage.store.records.links import linked_ids
from pknd.storage.store.records.lookup import StoredRecord, decoded, get
from pknd.storage.store.records.states import current_version, state_of
from pknd.storage.store.records.supplied import copy_of, is_shared
from pknd.storage.store.social.leads import is_hidden_lead

_ERRANDS_AN_HOUR = 3600
"""Requests of one person that this machine passes on. A page with its pictures may take dozens."""
_MAX_ASKERS = 1024
_MAX_LINKED_ITEMS = 128
_MAX_REPLY_BLOCKS = 512


class GoBetween:
    """`charge` counts bytes against the day's limit for relaying, and tells whether they fit."""

    def __init__(
        self,
        env: Environment,
        people: CurrentView,
        sync: Sync,
        fetcher: Fetcher,
        copies: Copies,
        charge: Callable[[AuthorId, int], bool],
    ) -> None:
        self.forwarded = RecentHits()
        """The hits of the queries that this machine has forwarded."""
        self._env, self._people, self._sync = env, people, sync
        self._fetcher, self._copies, self._charge = fetcher, copies, charge
        self._errands = LRUCache[AuthorId, Bucket](_MAX_ASKERS)

    async def give(self, connection: Connection, fetch: m.Fetch) -> AsyncIterator[m.Records]:
        asker = connection.peer.author
        if fetch.through is not None:
            yield await self._answer(asker, fetch.ids[0], fetch.through)
            return
        amend = partial(self._amend, asker, fetch.devices)
        async for part in self._sync.give_records(connection, fetch, amend):
            yield part

    def _amend(
        self, asker: AuthorId, devices: bool, db: sqlite3.Connection, cid: Cid, blocks: list[bytes]
    ) -> list[bytes]:
        """Add a forwarded hit or an author's name for a friend. Keep copies and leads from others."""
        if blocks and self._is_kept_back(db, asker, decoded(blocks[-1])):
            return []
        view, held = self._people.view, get(db, cid) if blocks else None
        if held and (held.record.is_item or held.record.kind == "comment"):
            copy = copy_of(db, held.record.item_id)
            is_closed = copy and copy.covers(held.record) and (copy.lapsed or asker not in view.neighbours)
            if is_closed and not is_shared(db, held.record.item_id, in_public=True):
                blocks = []
            elif devices and asker in view.neighbours:
                return [*author_blocks(db, held.record.author, named=True), *blocks]
        if not blocks and asker in view.neighbours and (hit := self.forwarded.get(cid)):
            about = [one.block for one in hit.author_records] or author_blocks(
                db, hit.record.author, named=True
            )
            return [*about, hit.record.block]
        return blocks

    def _is_kept_back(self, db: sqlite3.Connection, asker: AuthorId, record: Record) -> bool:
        """Tell whether a record would show a stranger whom the user's partners know."""
        view, author = self._people.view, record.author
        if asker in view.neighbours or asker == author:
            return False
        is_lead = author in view.leads or is_hidden_lead(db, author)
        return is_lead and not is_shared(db, record.item_id, in_public=True)

    async def _answer(self, asker: AuthorId, cid: Cid, through: m.Through) -> m.Records:
        read, onward = self._env.store.read, replace(through, steps=through.steps - 1)
        lacks = (
            "stranger"
            if asker not in self._people.view.neighbours
            else ""
            if self._may_ask(asker)
            else "limit"
        )
        if not lacks and (hit := self.forwarded.get(cid)):
            await self._copies.take(hit)
        if through.content:
            held = await read(
                lambda db: (
                    get(db, cid)
                    if cid in {record.id for record in self._given(db, asker, through.item, whole=True)}
                    else None
                )
            )
            return m.Records((), lacks=lacks or (await self._carry(asker, held, onward) if held else "away"))
        if not lacks:
            await self._copies.update(through.item, onward.steps, asker)
        return await read(lambda db: self._reply(db, asker, cid, through))

    def _may_ask(self, asker: AuthorId) -> bool:
        now = self._env.monotonic()
        return self._errands.setdefault(asker, Bucket(_ERRANDS_AN_HOUR, _ERRANDS_AN_HOUR / 3600, now)).allows(
            1, now
        )

    async def _carry(self, asker: AuthorId, held: StoredRecord, onward: m.Through) -> str:
        """Fetch a content for a peer, and return the value of `lacks`."""
        payload = body_of(held.record).payload if held.record.is_item else None
        if payload is None or await self._env.store.read(lambda db: is_complete(db, held.rowid)):
            return "nothing"
        here = partial(self._env.store.read, lambda db: bytes_used(db, held.rowid))
        if payload.size > CARRIED_BYTES or not self._charge(asker, max(0, payload.size - await here())):
            return "limit"
        reply = await self._copies.bring_content(held.record, onward.steps, asker)
        began, seconds = self._env.monotonic(), CONTENT_SECONDS - 1
        lacks = "slow" if reply and reply.lacks == "slow" else "away"
        try:
            if await self._fetcher.fetch(held, seconds, dial=False):
                return "nothing"
        except DomainError:
            lacks = "room"
        if self._env.monotonic() - began >= seconds:
            return "slow"
        self._charge(asker, min(0, await here() - payload.size))
        return lacks

    def _given(
        self, db: sqlite3.Connection, asker: AuthorId, item: Cid, *, whole: bool = False
    ) -> list[Record]:
        view = self._people.view
        if asker not in view.neighbours and copy_of(db, item) and not is_shared(db, item, in_public=True):
            return []
        authors = view.neighbours if asker in view.neighbours else view.near
        if (current := current_version(db, item)) and current.record.author in view.leads:
            authors |= {current.record.author}
        records = item_records(db, item, authors)
        if whole and records and records[0].is_item:
            records += state_records(db, records[0], authors)
        given = {record.id: record for record in records if record.author not in view.blocked}
        return [record for record in given.values() if not self._is_kept_back(db, asker, record)]

    def _reply(self, db: sqlite3.Connection, asker: AuthorId, cid: Cid, through: m.Through) -> m.Records:
        """Give an item and those that it links, as far as one message holds them."""
        item = through.item
        if not (records := self._given(db, asker, item, whole=through.whole)):
            return m.Records((), (cid,))
        links, heads = list[Cid](), {records[0].id, *state_of(db, item).heads}
        for record in records:
            if record.id in heads:
                links += linked_ids(db, record)
            elif (
                isinstance(record.body, Comment)
                and "[[" in record.body.text
                and len(links) < _MAX_LINKED_ITEMS
            ):
                links += comment_targets(db, records[0], record.author, record.body.text)[0].values()
        others = [other for other in dict.fromkeys(links) if other != item]
        linked = [record for other in others[:_MAX_LINKED_ITEMS] for record in self._given(db, asker, other)]
        blocks, authors = list[bytes](), set[AuthorId]()
        for record in records + sorted(linked, key=lambda one: one.kind != "file"):
            if record.author not in authors:
                authors.add(record.author)
                blocks += author_blocks(db, record.author, named=asker in self._people.view.neighbours)
            blocks.append(record.block)
        fitting = sum(size <= m.MAX_RECORD_BYTES for size in accumulate(map(len, blocks[:_MAX_REPLY_BLOCKS])))
        copy = copy_of(db, item)
        age = max(0, self._env.now() - copy.confirmed) if copy else 0
        return m.Records(tuple(blocks[:fitting]), age_ms=age, whole=through.whole)
