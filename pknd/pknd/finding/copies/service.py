"""Fetching and refreshing of cached copies of public items through a proxy (SPEC, Queries, Opening)."""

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
from pknd.finding.copies.records import (
    CopySource,
    copy_for_lead_item,
    is_worth_storing,
    select_relevant_records,
    store_copies,
    store_stranger_records,
)
from pknd.finding.copies.suppliers import (
    FetchPlan,
    plan_link_target,
    plan_missing_links,
    plan_missing_shares,
    plan_refreshes,
    plan_update,
)
from pknd.finding.search.hit_source import HitSource
from pknd.finding.search.peers.peer_query import decode_valid_records
from pknd.finding.search.peers.recent_hits import RecentHits
from pknd.library.references import find_item, id_range
from pknd.library.versions.item_text import load_versions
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
from pknd.storage.store.records.lookup import get_wire_record, stored_versions
from pknd.storage.store.records.states import current_version, state_of
from pknd.storage.store.records.supplied import Copy, copy_of, mark_opened, put_copy

MAX_RELAYED_BYTES = 32 * 1024 * 1024
"""Size of the largest content that a go-between fetches for a peer."""
CONTENT_TIMEOUT_SECONDS, _RECORD_TIMEOUT_SECONDS = 20.0, 1.0
"""Timeouts for each hop of a relayed request."""
_UNRESPONSIVE_SECONDS = 45.0
"""Time for which a peer that did not answer is skipped. By then pings have ended a dead connection."""
_MAX_CONCURRENT_REQUESTS = 2
"""Limit per connection, for records and for contents each. Queries share the connection's eight slots."""
_REFRESH_SECONDS = 3600.0
_MAX_COPIES_PER_ROUND = 50
_MAX_ASKED_PEERS = 3
"""Number of peers that are asked for one item, one after another."""
_MAX_LINKS_PER_READ, _MAX_REMEMBERED_LINKS, _LINK_RETRY_SECONDS = 16, 4096, 600.0
"""Limits on fetching the missing link targets of an item that is read. A dead link is not retried sooner."""
_FAILURE_MESSAGES = {
    "away": "{} could not get it, since no computer that has it is connected there",
    "limit": "{} passes on no more contents today",
    "room": "{} has no room to pass it on",
    "slow": "{} is still fetching it",
    "stranger": "{} fetches contents only for friends and, from pkn 0.7 on, colleagues",
}


class Copies:
    """Service that fetches remote public items from peers, and keeps their cached copies current.

    It asks one peer at a time, so that few peers learn what the user reads.
    """

    def __init__(
        self, env: Environment, people: People, network: Network, sync: Sync, fetcher: Fetcher
    ) -> None:
        self.recent_hits = RecentHits()
        """The hits that the user's searches have shown."""
        self._env = env
        self._people = people
        self._network = network
        self._sync = sync
        self._request_slots: WeakKeyDictionary[Connection, list[asyncio.Semaphore]] = WeakKeyDictionary()
        self._fetcher = fetcher
        self._unresponsive_until: WeakKeyDictionary[Connection, float] = WeakKeyDictionary()
        self._requested_links = TTLCache[Cid, bool](_MAX_REMEMBERED_LINKS, _LINK_RETRY_SECONDS, env.monotonic)
        self._shares_lock = asyncio.Lock()

    async def open_item(
        self, ref: str, *, is_read: bool = False, is_download: bool = False, is_local: bool = False
    ) -> None:
        """Store a copy of the search result or linked item that `ref` names.

        With `is_read`, also bring it up to date and fetch the missing items that it links to. With
        `is_local`, ask no peer.
        """
        # The route itself tells the user what is wrong with the reference.
        low = high = b""
        with suppress(DomainError):
            low, high = id_range(split_version(without_address(ref))[0])
        view = self._people.view
        hits = [
            hit
            for hit in self.recent_hits.values()
            if low <= hit.record.id <= high or low <= hit.record.item_id <= high
        ]
        for hit in hits:
            await self.store_hit(hit)
            self.recent_hits.pop(hit.record.id, None)

        def plan_fetches(db: sqlite3.Connection) -> tuple[Copy | None, FetchPlan | None, list[FetchPlan]]:
            try:
                record = find_item(db, ref).record
            except DomainError as error:
                is_id = error.code == ErrorCode.NO_SUCH_ITEM and low == high and is_record_cid(Cid(low))
                return None, plan_link_target(db, Cid(low), view) if is_id and not is_local else None, []
            # An update could delete the very version that a download names.
            item = record.item_id
            is_version = record.item is not None and low <= record.id <= high
            needs_update = is_read or hits or (is_download and not is_version)
            update = plan_update(db, item, view) if needs_update else None
            copy = copy_of(db, item) or copy_for_lead_item(db, record, view, self._env.now())
            return copy, update, plan_missing_links(db, item, view) if is_read else []

        copy, plan, links = await self._env.store.read(plan_fetches)
        if copy and not copy.opened:
            await self._env.store.write(partial(_record_copy_opened, copy=copy))
        if is_local:
            return
        if plan:
            await self._fetch_state(plan, is_opened=True)
        if plan and is_read:
            *_, links = await self._env.store.read(plan_fetches)
        links = [
            link
            for link in links
            if link.item not in self._requested_links and self._connections_to(link.people)
        ]
        self._requested_links.update((link.item, True) for link in links[:_MAX_LINKS_PER_READ])
        await asyncio.gather(*map(self._fetch_state, links[:_MAX_LINKS_PER_READ]))

    async def store_author_name(self, typed_key: str) -> None:
        """Store the name of a search result's author, if the user types their key."""
        key = typed_key.removeprefix("did:key:")
        hits = {hit.record.author: hit for hit in self.recent_hits.values() if hit.author_records}
        for author, hit in hits.items():
            if (
                key.startswith(short_key(author))
                and key in did_key(author)
                and author not in self._people.view.names
            ):
                view = self._people.view
                now = self._env.now()
                await self._env.store.write(
                    partial(store_stranger_records, records=hit.author_records, view=view, now=now)
                )
                await self._people.refresh()

    async def store_hit(self, hit: HitSource) -> None:
        """Store the records of a search hit as a cached copy."""
        source = CopySource(hit.supplier, hit.device, hit.time, hit.supplier in self._people.view.neighbours)
        await self._store_records(hit.record.item_id, [*hit.author_records, hit.record], source)

    async def refresh_copy(
        self, item: Cid, steps: int = m.MAX_THROUGH_STEPS, asker: AuthorId | None = None
    ) -> None:
        """Ask peers for the current state of a stored item, unless sync keeps it current."""
        if plan := await self._env.store.read(partial(plan_update, item=item, view=self._people.view)):
            people = tuple(person for person in plan.people if person != asker)
            await self._fetch_state(plan._replace(people=people), steps)

    async def fetch_shared(self, sender: AuthorId, items: Collection[Cid]) -> None:
        """Fetch missing shared items from the person who has just sent shares of `items`."""
        async with self._shares_lock:
            missing = await self._env.store.read(partial(plan_missing_shares, shared_items=items))
            for share in missing[:_MAX_COPIES_PER_ROUND]:
                await self._fetch_state(share._replace(people=(sender,)), is_opened=True, long_timeout=True)

    async def request_content(
        self, record: Record, steps: int = m.MAX_THROUGH_STEPS, asker: AuthorId | None = None
    ) -> m.Records | None:
        """Ask the next peer towards a version's author to fetch its content. Return None if none answers."""
        copy = await self._env.store.read(lambda db: copy_of(db, record.item_id))
        if (connection := self._choose_next_hop(record, copy, asker)) is None or steps < 1:
            return None
        through = m.Through(record.item_id, steps, content=True)
        return await self._request_records(connection, record.id, through, steps * CONTENT_TIMEOUT_SECONDS)

    async def fetch_via_go_between(self, record: Record) -> str | None:
        """Ask a go-between to fetch a version's content, so that this device can download it from there.

        Return None if the go-between has the content now. Otherwise return a reason for the user, which may
        be empty.
        """
        view = self._people.view
        payload = body_of(record).payload
        copy = await self._env.store.read(lambda db: copy_of(db, record.item_id))
        if (connection := self._choose_next_hop(record, copy, None)) is None:
            return f"it came through {view.peer_label(copy.supplier)}, who is not connected" if copy else ""
        if payload is None or record.author in (view.me, connection.peer.author):
            return ""
        name = view.peer_label(connection.peer.author)
        if payload.size > MAX_RELAYED_BYTES:
            return f"{name} does not have it, and passes on at most {amounts.size(MAX_RELAYED_BYTES)}"
        reply = await self.request_content(record)
        if reply is None:
            return f"{name} did not answer"
        if reply.lacks == "nothing":
            return None
        return _FAILURE_MESSAGES.get(
            reply.lacks, "{} does not have it, and needs a newer pkn to fetch it"
        ).format(name)

    async def run(self) -> None:
        """Refresh copies and shared items when their supplier connects, and every hour."""
        wakeup = self._env.store.changes.wakeup(Topic.CONNECTIONS)
        handled_connections = WeakSet[Connection]()
        last_asked_at = dict[Cid, float]()
        next_round_at = 0.0
        while True:
            if self._env.monotonic() >= next_round_at:
                handled_connections = WeakSet()
                next_round_at = self._env.monotonic() + _REFRESH_SECONDS
            new_people = {
                connection.peer.author
                for connection in self._network.connections.values()
                if connection not in handled_connections
            }
            handled_connections.update(self._network.connections.values())
            if new_people:
                copies, shares = await self._env.store.read(partial(plan_refreshes, people=new_people))
                for group in shares, copies:
                    # In turns, so that copies which nobody confirms do not keep the others waiting.
                    for plan in sorted(group, key=lambda plan: last_asked_at.get(plan.item, -1.0))[
                        :_MAX_COPIES_PER_ROUND
                    ]:
                        last_asked_at[plan.item] = self._env.monotonic()
                        await self._confirm_copy(plan)
            await wakeup.wait(next_round_at - self._env.monotonic())

    async def _confirm_copy(self, plan: FetchPlan) -> None:
        """Refresh a copy, or fetch a shared item. An item that was readable offline stays readable."""
        read = self._env.store.read
        item = plan.item
        if (old_version := await read(partial(current_version, item=item))) is None:
            await self._fetch_state(plan, is_opened=True, long_timeout=True)
            return

        def is_readable(db: sqlite3.Connection) -> bool:
            if (copy := copy_of(db, item)) and not copy.opened:
                return False
            # Sync brings a lead's next version without its text.
            known = (
                stored_versions(db, item)
                if old_version.record.author in self._people.view.leads
                else [old_version]
            )
            return any(is_complete(db, version.rowid) for version in known)

        was_readable = await read(is_readable)
        await self.refresh_copy(item)
        wording = (await read(partial(state_of, item=item))).text_merge
        ids = (*wording.merged, *wording.awaited) if was_readable else ()
        for new_version in await read(partial(load_versions, ids=ids)):
            if (payload := body_of(new_version.record).payload) and payload.size <= MAX_RELAYED_BYTES:
                # If the disk has no room, the user is told at the next reading.
                with suppress(DomainError):
                    await self._fetcher.fetch(new_version, CONTENT_TIMEOUT_SECONDS)

    async def _fetch_state(
        self,
        plan: FetchPlan,
        steps: int = m.MAX_THROUGH_STEPS,
        *,
        is_opened: bool = False,
        long_timeout: bool = False,
    ) -> None:
        """Ask peers in turn for an item's state, and store the first reply with relevant records."""
        item = plan.item
        view = self._people.view
        stored, copy = await self._env.store.read(lambda db: (current_version(db, item), copy_of(db, item)))
        timeout_s = steps * (CONTENT_TIMEOUT_SECONDS if long_timeout else _RECORD_TIMEOUT_SECONDS)
        # A peer gives a passer-by's item only by the id of a version.
        request_forms = [m.Through(item, steps, whole=True), *([None] if is_opened and not stored else [])]
        for connection, through in product(
            self._connections_to(plan.people, copy) if steps else (), request_forms
        ):
            peer = connection.peer
            is_unresponsive = self._env.monotonic() < self._unresponsive_until.get(connection, 0.0)
            if is_unresponsive or not (
                reply := await self._request_records(connection, plan.version, through, timeout_s)
            ):
                continue
            records = await asyncio.to_thread(decode_valid_records, reply.blocks)
            records = [record for record in records if record.author not in view.blocked]
            requested_versions = (
                record for record in records if record.id == plan.version and record.is_item
            )
            known_version = stored.record if stored else next(requested_versions, None)
            is_trusted = peer.author in view.neighbours
            confirmed_at = self._env.now() - reply.age_ms
            has_full_state = is_trusted and reply.whole
            source = CopySource(peer.author, peer.device, confirmed_at, is_trusted, has_full_state, is_opened)
            # A link may name a later version.
            actual_item = known_version.item_id if known_version else item
            if relevant := select_relevant_records(records, actual_item, known_version, source):
                await self._store_records(actual_item, relevant, source)
                return

    async def _request_records(
        self, connection: Connection, version: Cid, through: m.Through | None, timeout_s: float
    ) -> m.Records | None:
        """Send one request, and join the parts of its reply. Return None if the peer does not answer."""
        slots = self._request_slots.setdefault(
            connection, [asyncio.Semaphore(_MAX_CONCURRENT_REQUESTS) for _ in range(2)]
        )
        fetch = m.Fetch((version,), devices=True, through=through)
        try:
            async with asyncio.timeout(timeout_s), slots[bool(through and through.content)]:
                parts = [part async for part in fetch_records(connection, fetch, timeout_s=timeout_s)]
        except (ConnectionClosed, TimeoutError):
            self._unresponsive_until[connection] = self._env.monotonic() + _UNRESPONSIVE_SECONDS
            return None
        blocks = dict.fromkeys(block for part in parts for block in part.blocks)
        return replace(parts[0], blocks=tuple(blocks)) if parts else None

    def _connections_to(self, people: Sequence[AuthorId], copy: Copy | None = None) -> list[Connection]:
        """List the connections to `people` in their order, preferring the device that supplied `copy`."""
        connections = [
            connection
            for connection in self._network.connections.values()
            if connection.peer.author in people
        ]
        connections.sort(
            key=lambda connection: (
                people.index(connection.peer.author),
                connection.peer.device != (copy and copy.device),
            )
        )
        return connections[:_MAX_ASKED_PEERS]

    def _choose_next_hop(
        self, record: Record, copy: Copy | None, asker: AuthorId | None
    ) -> Connection | None:
        """Choose the connection on which to ask for a record's content.

        The preference is the author, the supplier, a partner who named the author, and then a friend who
        syncs the author.
        """
        view = self._people.view
        author = record.author
        preferred = [
            author,
            copy.supplier if copy else view.introducers.get(author),
            *view.leads.get(author, ()),
        ]
        candidates = [
            connection
            for device, connection in self._network.connections.items()
            if (person := connection.peer.author) != asker
            and (
                person in preferred
                or (person in view.neighbours and author in self._sync.exchanged_authors(device))
            )
        ]
        return min(
            candidates,
            key=lambda connection: (
                [*preferred, connection.peer.author].index(connection.peer.author),
                connection.peer.device not in (record.by, copy and copy.device),
                connection.rtt_ms or 0.0,
            ),
            default=None,
        )

    async def _store_records(self, item: Cid, records: Sequence[Record], source: CopySource) -> None:
        store = self._env.store
        view = self._people.view
        now = self._env.now()
        if await store.read(lambda db: is_worth_storing(db, item, records, source, view)):
            author_info_ids = [record.id for record in records if not record.is_item and not record.item]
            knows_authors = await store.read(
                lambda db: all(get_wire_record(db, cid) for cid in author_info_ids)
            )
            await store.write(lambda db: store_copies(db, item, records, source, view, now))
            if not knows_authors:
                await self._people.refresh()


def _record_copy_opened(db: sqlite3.Connection, copy: Copy) -> None:
    if copy_of(db, copy.item) is None:
        put_copy(db, copy)
    mark_opened(db, copy.item)
