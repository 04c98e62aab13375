"""Background fetching of the short texts of hidden leads, within their room (SPEC, Leads, Texts)."""

import math
import sqlite3
from collections.abc import Awaitable, Callable, Collection, Mapping, Sequence
from functools import partial
from itertools import batched
from typing import NamedTuple
from weakref import WeakSet

from pkn_protocol.channel.messages import MAX_IDS_PER_REQUEST
from pkn_protocol.pages.history import body_of
from pkn_protocol.records.ids import AuthorId, Cid
from pkn_protocol.records.model import Record
from pkn_protocol.search.believed import is_text
from pkn_protocol.trust.leads import HEADROOM_DIVISOR, choose_lead_texts
from pkn_protocol.values import dataclass
from pknd.base import log
from pknd.network.channel.connection import Connection
from pknd.network.channel.network import Network
from pknd.network.contents.fetcher import FIRST_RETRY_S, MAX_DEFER_S, MAX_RETRY_S
from pknd.network.contents.small_contents import batch_small_contents, matching_payloads, request_blocks
from pknd.network.retention import Retention
from pknd.social.trust.view import CurrentView
from pknd.storage.environment import Environment
from pknd.storage.store.changes import Topic
from pknd.storage.store.contents.blocks import put_payloads
from pknd.storage.store.errors import DiskFull
from pknd.storage.store.records.lookup import get_by_rowid
from pknd.storage.store.records.quotas.lead_texts import (
    LeadText,
    all_lead_texts,
    drop_lead_texts,
    lead_texts_of,
)

_DEBOUNCE_SECONDS = 0.3
"""Time to wait for more records. Meanwhile the partner fetches the text from its author."""
_REPLY_SECONDS = 60.0
_SUMMARIES_PER_SECOND_OF_PAUSE = 1000
"""A plan reads all summaries of leads, so the pause between two plans grows with their number."""
_REPLAN_SECONDS = 6 * 3600.0
"""Longest time between two plans. A plan also finds the room that deletions and expired copies have left."""
_MAX_NEW_ITEMS = 1000
"""Most new items that are looked up one by one. A plan is cheaper for more."""
_DROPS_PER_WRITE = 500


@dataclass(slots=True)
class _Want:
    """A missing text, and when to ask for it next."""

    author: AuthorId
    due_at: float = 0.0
    backoff: float = FIRST_RETRY_S


class _Basis(NamedTuple):
    """The facts for which the room was divided."""

    lists: Mapping[AuthorId, frozenset[AuthorId]]
    leads: Collection[AuthorId]
    room: int


class _Plan(NamedTuple):
    to_fetch: list[LeadText]
    to_drop: list[LeadText]
    summary_count: int


class LeadTexts:
    """Loop that fetches leads' texts from the partners who named them, and drops those without room.

    A plan divides nine tenths of the room. New texts take the last tenth as they come, so that a new note
    costs the same among many leads as among few. Once that tenth is used up, the next plan is due.

    `room` returns the bytes for these texts. `caught_up` waits until announced records have arrived.
    """

    def __init__(
        self,
        env: Environment,
        people: CurrentView,
        network: Network,
        retention: Retention,
        *,
        room: Callable[[], int],
        caught_up: Callable[[float], Awaitable[object]],
    ) -> None:
        self._env = env
        self._people = people
        self._network = network
        self._retention = retention
        self._room = room
        self._caught_up = caught_up
        self._wakeup = env.store.changes.wakeup(Topic.PEOPLE, Topic.SETTINGS, Topic.CONNECTIONS)
        self._wants: dict[Cid, _Want] = {}
        """The texts to fetch, by item."""
        self._new_items: set[Cid] = set()
        self._seen_connections = WeakSet[Connection]()
        self._basis: _Basis | None = None
        """The basis of the last plan, or None if a plan is due."""
        self._spare_bytes = 0
        self._may_plan_at = 0.0
        self._must_plan_at = 0.0

    def on_records_received(self, records: Sequence[Record]) -> None:
        """Note the new versions of leads."""
        leads = self._people.view.leads
        if items := {record.item_id for record in records if record.is_item and record.author in leads}:
            self._new_items |= items
            if len(self._new_items) > _MAX_NEW_ITEMS:
                self._new_items.clear()
                self._basis = None
            self._wakeup.set()

    async def run(self) -> None:
        """Keep the texts of leads up to date, until cancelled."""
        while True:
            await self._caught_up(MAX_DEFER_S)
            try:
                await self._update_wants()
                await self._fetch_due_texts()
            except DiskFull as error:
                log.failure("leads.texts_not_stored", error)
                self._wants.clear()
                self._env.store.room.call_when_freed(self._wakeup.set)
            await self._wakeup.wait(self._seconds_until_due(), debounce=_DEBOUNCE_SECONDS)

    def _seconds_until_due(self) -> float:
        plan_at = self._must_plan_at if self._basis else self._may_plan_at
        due_at = min([plan_at, *(want.due_at for want in self._wants.values())])
        return max(0.0, due_at - self._env.monotonic())

    async def _update_wants(self) -> None:
        view = self._people.view
        basis = _Basis(view.partners.lead_lists, view.leads, self._room())
        if basis != self._basis or self._env.monotonic() >= self._must_plan_at:
            self._basis = None
        new_items = self._new_items
        self._new_items = set()
        if new_items and self._basis and basis.room:
            await self._admit_new_texts(new_items)
        if self._basis is None and self._env.monotonic() >= self._may_plan_at:
            await self._divide_room(basis)

    async def _admit_new_texts(self, items: Collection[Cid]) -> None:
        """Want the new texts if the spare bytes allow it, and drop the texts that they replace."""
        texts = await self._env.store.read(partial(lead_texts_of, items=items))
        missing = [text for text in texts if text.is_missing]
        self._spare_bytes -= sum(text.size for text in missing if not text.is_exempt)
        if self._spare_bytes < 0:
            self._basis = None
            return
        self._wants.update((text.item, _Want(text.author)) for text in missing)
        await self._drop([text for text in texts if text.is_removable and not text.is_current])

    async def _divide_room(self, basis: _Basis) -> None:
        self._basis = basis
        self._spare_bytes = basis.room // HEADROOM_DIVISOR
        plan = await self._env.store.read(partial(_plan_texts, basis=basis))
        self._wants = {text.item: _Want(text.author) for text in plan.to_fetch}
        now = self._env.monotonic()
        self._may_plan_at = now + plan.summary_count / _SUMMARIES_PER_SECOND_OF_PAUSE
        self._must_plan_at = now + _REPLAN_SECONDS
        await self._drop(plan.to_drop)

    async def _drop(self, texts: Sequence[LeadText]) -> None:
        for batch in batched(texts, _DROPS_PER_WRITE):
            await self._env.store.write(partial(drop_lead_texts, texts=batch))

    async def _fetch_due_texts(self) -> None:
        """Ask each connected partner for the due texts of the people whom she has named."""
        lists = self._people.view.partners.lead_lists
        connections = [peer for peer in self._network.connections.values() if peer.peer.author in lists]
        has_new_partner = any(connection not in self._seen_connections for connection in connections)
        self._seen_connections.update(connections)
        now = self._env.monotonic()
        due = {item: want for item, want in self._wants.items() if has_new_partner or want.due_at <= now}
        asked: set[Cid] = set()
        for connection in connections:
            named = lists[connection.peer.author]
            items = [item for item, want in due.items() if want.author in named and item in self._wants]
            asked.update(items)
            await self._fetch_from(connection, items)
        for item, want in due.items():
            # Without a partner to ask, a text waits for the next connection.
            want.due_at = math.inf
            if item in asked:
                want.due_at = self._env.monotonic() + want.backoff
                want.backoff = min(2 * want.backoff, MAX_RETRY_S)

    async def _fetch_from(self, connection: Connection, items: Sequence[Cid]) -> None:
        """Fetch the texts of `items`, and stop wanting those that are no longer missing."""
        store = self._env.store
        for part in batched(items, MAX_IDS_PER_REQUEST):
            if not (self._room() and await self._retention.has_room()):
                return
            missing: set[Cid] = set()
            for contents in batch_small_contents(await store.read(partial(_missing_versions, items=part))):
                blocks = await request_blocks(
                    connection, {content.cid for content in contents}, _REPLY_SECONDS
                )
                if blocks is None:
                    return
                if payloads := matching_payloads(contents, blocks):
                    await store.write(partial(self._store_texts, items=part, payloads=payloads))
                versions = (content.record for content in contents)
                missing.update(version.item_id for version in versions if version.id not in payloads)
            for item in set(part) - missing:
                del self._wants[item]

    def _store_texts(
        self, db: sqlite3.Connection, items: Sequence[Cid], payloads: Mapping[Cid, bytes]
    ) -> None:
        # An author may have been met meanwhile, and strangers could then get her text.
        wanted = {version.id for version in _missing_versions(db, items)}
        put_payloads(db, self._env.store.files, {cid: payloads[cid] for cid in wanted & payloads.keys()})


def _plan_texts(db: sqlite3.Connection, basis: _Basis) -> _Plan:
    """Divide nine tenths of the room, and list the texts to fetch and to drop."""
    texts = all_lead_texts(db)
    current = [text for text in texts if text.is_current and text.author in basis.leads and basis.room]
    competing = [text for text in current if not text.is_exempt]
    room = basis.room - basis.room // HEADROOM_DIVISOR
    fits = choose_lead_texts(basis.lists.values(), [(text.author, text.size) for text in competing], room)
    chosen = {competing[index].row for index in fits}
    return _Plan(
        to_fetch=[text for text in current if text.is_missing and (text.is_exempt or text.row in chosen)],
        to_drop=[text for text in texts if text.is_removable and text.row not in chosen],
        summary_count=len(texts),
    )


def _missing_versions(db: sqlite3.Connection, items: Collection[Cid]) -> list[Record]:
    """Load the versions of `items` whose short text is missing."""
    versions = []
    for text in lead_texts_of(db, items):
        stored = get_by_rowid(db, text.row) if text.is_missing else None
        payload = body_of(stored.record).payload if stored else None
        if stored and payload and is_text(payload):
            versions.append(stored.record)
    return versions
