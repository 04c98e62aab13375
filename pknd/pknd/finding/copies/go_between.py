"""Answers to peers' requests for records, including other people's public items that this device proxies."""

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
from pknd.finding.copies.service import CONTENT_TIMEOUT_SECONDS, MAX_RELAYED_BYTES, Copies
from pknd.finding.search.peers.recent_hits import RecentHits
from pknd.library.links.tables import comment_targets
from pknd.network.channel.budgets import TokenBucket
from pknd.network.channel.connection import Connection
from pknd.network.contents.fetcher import Fetcher
from pknd.network.sync.service import Sync
from pknd.social.trust.view import CurrentView
from pknd.storage.environment import Environment
from pknd.storage.store.contents.blocks import is_complete, sum_record_bytes
from pknd.storage.store.records.links import linked_ids
from pknd.storage.store.records.lookup import StoredRecord, decode_stored, get_record
from pknd.storage.store.records.states import current_version, state_of
from pknd.storage.store.records.supplied import copy_of, is_shared
from pknd.storage.store.social.leads import is_hidden_lead

_MAX_RELAYED_PER_HOUR = 3600
"""Hourly limit on the requests relayed for one person. A page with its pictures may take dozens."""
_MAX_ASKERS = 1024
_MAX_LINKED_ITEMS = 128
_MAX_REPLY_BLOCKS = 512


class GoBetween:
    """Proxy that answers peers' requests for records, and fetches other people's public items for them.

    `charge_bytes` counts bytes against the daily limit for relaying, and tells whether they fit.
    """

    def __init__(
        self,
        env: Environment,
        people: CurrentView,
        sync: Sync,
        fetcher: Fetcher,
        copies: Copies,
        charge_bytes: Callable[[AuthorId, int], bool],
    ) -> None:
        self.forwarded_hits = RecentHits()
        """The hits of the queries that this machine has forwarded."""
        self._env = env
        self._people = people
        self._sync = sync
        self._fetcher = fetcher
        self._copies = copies
        self._charge_bytes = charge_bytes
        self._rate_limits = LRUCache[AuthorId, TokenBucket](_MAX_ASKERS)

    async def answer_fetch(self, connection: Connection, fetch: m.Fetch) -> AsyncIterator[m.Records]:
        """Yield the replies to a peer's request for records, relaying it if it has `through`."""
        asker = connection.peer.author
        if fetch.through is not None:
            yield await self._answer_relayed_fetch(asker, fetch.ids[0], fetch.through)
            return
        amend = partial(self._amend_blocks, asker, fetch.devices)
        async for part in self._sync.answer_fetch(connection, fetch, amend):
            yield part

    def _amend_blocks(
        self, asker: AuthorId, with_devices: bool, db: sqlite3.Connection, cid: Cid, blocks: list[bytes]
    ) -> list[bytes]:
        """Adjust the blocks that sync would send for the record `cid`.

        A friend also gets a forwarded search hit, or the author's name. Other peers get neither cached copies
        nor the records of leads.
        """
        if blocks and self._would_reveal_lead(db, asker, decode_stored(blocks[-1])):
            return []
        view = self._people.view
        stored = get_record(db, cid) if blocks else None
        if stored and (stored.record.is_item or stored.record.kind == "comment"):
            copy = copy_of(db, stored.record.item_id)
            is_withheld = (
                copy and copy.covers(stored.record) and (copy.lapsed or asker not in view.neighbours)
            )
            if is_withheld and not is_shared(db, stored.record.item_id, in_public=True):
                blocks = []
            elif with_devices and asker in view.neighbours:
                return [*author_blocks(db, stored.record.author, with_profile=True), *blocks]
        if not blocks and asker in view.neighbours and (hit := self.forwarded_hits.get(cid)):
            author_info = [record.block for record in hit.author_records] or author_blocks(
                db, hit.record.author, with_profile=True
            )
            return [*author_info, hit.record.block]
        return blocks

    def _would_reveal_lead(self, db: sqlite3.Connection, asker: AuthorId, record: Record) -> bool:
        """Tell whether sending a record would reveal to a stranger whom the user's partners know."""
        view = self._people.view
        author = record.author
        if asker in view.neighbours or asker == author:
            return False
        is_lead = author in view.leads or is_hidden_lead(db, author)
        return is_lead and not is_shared(db, record.item_id, in_public=True)

    async def _answer_relayed_fetch(self, asker: AuthorId, cid: Cid, through: m.Through) -> m.Records:
        """Answer a relayed request, first fetching the item's state or content if the asker may have that."""
        read = self._env.store.read
        next_hop = replace(through, steps=through.steps - 1)
        refusal = (
            "stranger"
            if asker not in self._people.view.neighbours
            else ""
            if self._admit_request(asker)
            else "limit"
        )
        if not refusal and (hit := self.forwarded_hits.get(cid)):
            await self._copies.store_hit(hit)
        if through.content:
            stored = await read(
                lambda db: (
                    get_record(db, cid)
                    if cid
                    in {
                        record.id
                        for record in self._records_for_asker(db, asker, through.item, full_state=True)
                    }
                    else None
                )
            )
            return m.Records(
                (),
                lacks=refusal
                or (await self._fetch_content_for(asker, stored, next_hop) if stored else "away"),
            )
        if not refusal:
            await self._copies.refresh_copy(through.item, next_hop.steps, asker)
        return await read(lambda db: self._build_reply(db, asker, cid, through))

    def _admit_request(self, asker: AuthorId) -> bool:
        """Count a request against the asker's hourly limit, and tell whether it is allowed."""
        now = self._env.monotonic()
        return self._rate_limits.setdefault(
            asker, TokenBucket(_MAX_RELAYED_PER_HOUR, _MAX_RELAYED_PER_HOUR / 3600, now)
        ).try_consume(1, now)

    async def _fetch_content_for(self, asker: AuthorId, version: StoredRecord, next_hop: m.Through) -> str:
        """Fetch a version's content for a peer. Return the reply's `lacks`, which is "nothing" on success."""
        payload = body_of(version.record).payload if version.record.is_item else None
        if payload is None or await self._env.store.read(lambda db: is_complete(db, version.rowid)):
            return "nothing"
        read_stored_bytes = partial(self._env.store.read, lambda db: sum_record_bytes(db, version.rowid))
        if payload.size > MAX_RELAYED_BYTES or not self._charge_bytes(
            asker, max(0, payload.size - await read_stored_bytes())
        ):
            return "limit"
        reply = await self._copies.request_content(version.record, next_hop.steps, asker)
        started_at = self._env.monotonic()
        timeout_s = CONTENT_TIMEOUT_SECONDS - 1
        lacks = "slow" if reply and reply.lacks == "slow" else "away"
        try:
            if await self._fetcher.fetch(version, timeout_s, dial=False):
                return "nothing"
        except DomainError:
            lacks = "room"
        if self._env.monotonic() - started_at >= timeout_s:
            return "slow"
        self._charge_bytes(asker, min(0, await read_stored_bytes() - payload.size))
        return lacks

    def _records_for_asker(
        self, db: sqlite3.Connection, asker: AuthorId, item: Cid, *, full_state: bool = False
    ) -> list[Record]:
        """List the records of a public item that `asker` may receive."""
        view = self._people.view
        if asker not in view.neighbours and copy_of(db, item) and not is_shared(db, item, in_public=True):
            return []
        authors = view.neighbours if asker in view.neighbours else view.trust_network
        if (current := current_version(db, item)) and current.record.author in view.leads:
            authors |= {current.record.author}
        records = item_records(db, item, authors)
        if full_state and records and records[0].is_item:
            records += state_records(db, records[0], authors)
        records_by_id = {record.id: record for record in records if record.author not in view.blocked}
        return [record for record in records_by_id.values() if not self._would_reveal_lead(db, asker, record)]

    def _build_reply(
        self, db: sqlite3.Connection, asker: AuthorId, cid: Cid, through: m.Through
    ) -> m.Records:
        """Build a reply with an item and the items that it links to, as many as fit into one message."""
        item = through.item
        if not (records := self._records_for_asker(db, asker, item, full_state=through.whole)):
            return m.Records((), (cid,))
        links = list[Cid]()
        heads = {records[0].id, *state_of(db, item).heads}
        for record in records:
            if record.id in heads:
                links += linked_ids(db, record)
            elif (
                isinstance(record.body, Comment)
                and "[[" in record.body.text
                and len(links) < _MAX_LINKED_ITEMS
            ):
                links += comment_targets(db, records[0], record.author, record.body.text)[0].values()
        linked_items = [other for other in dict.fromkeys(links) if other != item]
        linked_records = [
            record
            for other in linked_items[:_MAX_LINKED_ITEMS]
            for record in self._records_for_asker(db, asker, other)
        ]
        blocks = list[bytes]()
        authors = set[AuthorId]()
        for record in records + sorted(linked_records, key=lambda record: record.kind != "file"):
            if record.author not in authors:
                authors.add(record.author)
                blocks += author_blocks(db, record.author, with_profile=asker in self._people.view.neighbours)
            blocks.append(record.block)
        fitting_count = sum(
            size <= m.MAX_RECORD_BYTES for size in accumulate(map(len, blocks[:_MAX_REPLY_BLOCKS]))
        )
        copy = copy_of(db, item)
        age_ms = max(0, self._env.now() - copy.confirmed) if copy else 0
        return m.Records(tuple(blocks[:fitting_count]), age_ms=age_ms, whole=through.whole)
