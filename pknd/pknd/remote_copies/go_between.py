"""Answers to peers' requests for records, including other people's public items that this device proxies."""

import sqlite3
from collections.abc import AsyncIterator, Callable
from dataclasses import replace
from functools import partial

from cachetools import LRUCache

from pkn_protocol.channel import messages as m
from pkn_protocol.pages.history import body_of
from pkn_protocol.records.ids import AuthorId, Cid
from pkn_protocol.records.model import Comment, Record
from pknd.base.errors import DomainError
from pknd.items.links.tables import comment_targets
from pknd.network.channel.budgets import TokenBucket
from pknd.network.channel.connection import Connection
from pknd.network.contents.fetcher import Fetcher
from pknd.network.sync.service import Sync
from pknd.remote_copies.service import CONTENT_TIMEOUT_SECONDS, MAX_RELAYED_BYTES, Copies
from pknd.remote_copies.serving import author_blocks, count_fitting, item_records, state_records
from pknd.search.peers.recent_hits import RecentHits
from pknd.social.trust.view import CurrentView
from pknd.storage.environment import Environment
from pknd.storage.store.contents.blocks import is_complete, sum_record_bytes
from pknd.storage.store.records.items.links import linked_ids
from pknd.storage.store.records.items.states import current_version, state_of
from pknd.storage.store.records.lookup import StoredRecord, decode_stored, get_record
from pknd.storage.store.records.quotas.supplied import copy_of, is_reserved, is_shared
from pknd.storage.store.social.leads import is_hidden_lead

_MAX_RELAYED_PER_HOUR = 3600
"""Hourly limit on the requests relayed for one person. A page with its pictures may take dozens."""
_MAX_RATE_LIMITED_ASKERS = 1024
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
        self._copy_service = copies
        self._charge_bytes = charge_bytes
        self._rate_limits = LRUCache[AuthorId, TokenBucket](_MAX_RATE_LIMITED_ASKERS)

    async def answer_fetch(self, connection: Connection, fetch: m.Fetch) -> AsyncIterator[m.Records]:
        """Yield the replies to a peer's request for records, relaying it if it has `through`."""
        asker = connection.peer.author
        if fetch.through is not None:
            yield await self._answer_relayed_fetch(asker, fetch.ids[0], fetch.through)
            return
        adjust_blocks = partial(self._adjust_blocks_for_asker, asker, fetch.devices)
        async for part in self._sync.answer_fetch(connection, fetch, adjust_blocks):
            yield part

    def _adjust_blocks_for_asker(
        self, asker: AuthorId, with_devices: bool, db: sqlite3.Connection, cid: Cid, blocks: list[bytes]
    ) -> list[bytes]:
        """Adjust the blocks that sync would send for the record `cid`.

        A friend also gets a forwarded search hit, or the author's name. Other peers get neither cached copies
        nor the records of leads.
        """
        if blocks and self._would_reveal_lead(db, asker, decode_stored(blocks[-1])):
            return []
        is_neighbour = asker in self._people.view.neighbours
        stored = get_record(db, cid) if blocks else None
        if stored and (stored.record.is_item or stored.record.kind == "comment"):
            if _is_held_back_copy(db, stored.record, is_for_neighbour=is_neighbour):
                blocks = []
            elif with_devices and is_neighbour:
                return [*author_blocks(db, stored.record.author, with_profile=True), *blocks]
        if not blocks and is_neighbour:
            return self._forwarded_hit_blocks(db, cid)
        return blocks

    def _forwarded_hit_blocks(self, db: sqlite3.Connection, cid: Cid) -> list[bytes]:
        """List the blocks of a forwarded search hit, its author's first. Return [] if `cid` names no hit."""
        hit = self.forwarded_hits.get(cid)
        if not hit:
            return []
        blocks = [record.block for record in hit.author_records]
        if not blocks:
            blocks = author_blocks(db, hit.record.author, with_profile=True)
        return [*blocks, hit.record.block]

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
        read_store = self._env.store.read
        next_hop = replace(through, steps=through.steps - 1)
        refusal = self._admit_request(asker)
        if not refusal:
            hit = self.forwarded_hits.get(cid)
            if hit:
                await self._copy_service.store_hit(hit)
        if through.content:
            version = await read_store(lambda db: self._find_version_for_asker(db, asker, through.item, cid))
            if refusal:
                failure_reason = refusal
            elif version:
                failure_reason = await self._fetch_content_for(asker, version, next_hop)
            else:
                failure_reason = "away"
            return m.Records((), lacks=failure_reason)
        if not refusal:
            await self._copy_service.refresh_copy(through.item, next_hop.steps, asker)
        return await read_store(lambda db: self._build_reply(db, asker, cid, through))

    def _admit_request(self, asker: AuthorId) -> str:
        """Count a request against the asker's hourly limit. Return the reason for refusing it, or ""."""
        if asker not in self._people.view.neighbours:
            return "stranger"
        now = self._env.monotonic()
        new_token_bucket = TokenBucket(_MAX_RELAYED_PER_HOUR, _MAX_RELAYED_PER_HOUR / 3600, now)
        bucket = self._rate_limits.setdefault(asker, new_token_bucket)
        if not bucket.try_consume(1, now):
            return "limit"
        return ""

    def _find_version_for_asker(
        self, db: sqlite3.Connection, asker: AuthorId, item: Cid, cid: Cid
    ) -> StoredRecord | None:
        """Return the record `cid` if it is among the records of `item` that `asker` may receive."""
        allowed_ids = {record.id for record in self._records_for_asker(db, asker, item, full_state=True)}
        if cid not in allowed_ids:
            return None
        return get_record(db, cid)

    async def _fetch_content_for(self, asker: AuthorId, version: StoredRecord, next_hop: m.Through) -> str:
        """Fetch a version's content for a peer. Return the reply's `lacks`, which is "nothing" on success."""
        payload = body_of(version.record).payload if version.record.is_item else None
        if payload is None or await self._env.store.read(lambda db: is_complete(db, version.rowid)):
            return "nothing"
        if payload.size > MAX_RELAYED_BYTES:
            return "limit"
        if not self._charge_bytes(asker, await self._count_missing_bytes(version, payload.size)):
            return "limit"
        reply = await self._copy_service.request_content(version.record, next_hop.steps, asker)
        started_at = self._env.monotonic()
        timeout_s = CONTENT_TIMEOUT_SECONDS - 1
        failure_reason = "slow" if reply and reply.lacks == "slow" else "away"
        try:
            if await self._fetcher.fetch(version, timeout_s, dial=False):
                return "nothing"
        except DomainError:
            failure_reason = "room"
        if self._env.monotonic() - started_at >= timeout_s:
            return "slow"
        # Refund the bytes that were charged but have not arrived.
        missing_bytes = await self._count_missing_bytes(version, payload.size)
        self._charge_bytes(asker, -missing_bytes)
        return failure_reason

    async def _count_missing_bytes(self, version: StoredRecord, size: int) -> int:
        stored_bytes = await self._env.store.read(lambda db: sum_record_bytes(db, version.rowid))
        return max(0, size - stored_bytes)

    def _records_for_asker(
        self, db: sqlite3.Connection, asker: AuthorId, item: Cid, *, full_state: bool = False
    ) -> list[Record]:
        """List the records of a public item that `asker` may receive."""
        view = self._people.view
        is_neighbour = asker in view.neighbours
        if not is_neighbour and copy_of(db, item) and not is_shared(db, item, in_public=True):
            return []
        authors = view.neighbours if is_neighbour else view.authors_shown_to(asker)
        current = current_version(db, item)
        if current and (current.record.author in view.leads or is_shared(db, item, in_public=True)):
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
        records = self._records_for_asker(db, asker, item, full_state=through.whole)
        if not records:
            return m.Records((), (cid,))
        linked_records: list[Record] = []
        for linked_item in _find_linked_items(db, item, records):
            linked_records += self._records_for_asker(db, asker, linked_item)
        # Files come first, since the end of the reply may be cut off.
        linked_records.sort(key=lambda record: record.kind != "file")
        blocks = self._blocks_with_authors(db, asker, records + linked_records)[:_MAX_REPLY_BLOCKS]
        fitting_count = count_fitting(blocks, m.MAX_RECORD_BYTES)
        copy = copy_of(db, item)
        age_ms = max(0, self._env.now() - copy.confirmed) if copy else 0
        return m.Records(tuple(blocks[:fitting_count]), age_ms=age_ms, whole=through.whole)

    def _blocks_with_authors(
        self, db: sqlite3.Connection, asker: AuthorId, records: list[Record]
    ) -> list[bytes]:
        """List the blocks of `records`, with each author's devices before that author's first record."""
        blocks: list[bytes] = []
        seen_authors: set[AuthorId] = set()
        for record in records:
            if record.author not in seen_authors:
                seen_authors.add(record.author)
                is_neighbour = asker in self._people.view.neighbours
                blocks += author_blocks(db, record.author, with_profile=is_neighbour)
            blocks.append(record.block)
        return blocks


def _is_held_back_copy(db: sqlite3.Connection, record: Record, *, is_for_neighbour: bool) -> bool:
    """Tell whether a record belongs to a cached copy that the asker may not receive.

    Only neighbours get a copy, and none that is lapsed or reserved, unless the item was shared in public.
    """
    copy = copy_of(db, record.item_id)
    if not copy or not copy.covers(record):
        return False
    if is_for_neighbour and not (copy.lapsed or is_reserved(db, copy.item)):
        return False
    return not is_shared(db, record.item_id, in_public=True)


def _find_linked_items(db: sqlite3.Connection, item: Cid, records: list[Record]) -> list[Cid]:
    """List the other items that an item's heads and comments link to. `records` starts with its version."""
    main_version = records[0]
    heads = {main_version.id, *state_of(db, item).heads}
    links: list[Cid] = []
    for record in records:
        body = record.body
        if record.id in heads:
            links += linked_ids(db, record)
        elif isinstance(body, Comment) and "[[" in body.text and len(links) < _MAX_LINKED_ITEMS:
            targets = comment_targets(db, main_version, record.author, body.text)[0]
            links += targets.values()
    linked_items = [other for other in dict.fromkeys(links) if other != item]
    return linked_items[:_MAX_LINKED_ITEMS]
