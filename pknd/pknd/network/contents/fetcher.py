"""Fetcher of contents: short texts and documents of near authors in the background, the rest on request."""

from __future__ import annotations

import asyncio
import shutil
import sqlite3
from collections import deque
from collections.abc import (
    AsyncIterator,
    Awaitable,
    Callable,
    Collection,
    Mapping,
    Sequence,
)
from contextlib import asynccontextmanager
from dataclasses import replace
from functools import partial
from weakref import WeakSet

from cachetools import LRUCache

from pkn_protocol.channel.messages import MAX_IDS_PER_REQUEST
from pkn_protocol.control.status import LogLevel
from pkn_protocol.records.ids import AuthorId, Cid, DeviceId
from pkn_protocol.records.limits import PAYLOAD_BYTES
from pkn_protocol.records.model import Item, Record
from pkn_protocol.records.payload import BadManifest
from pkn_protocol.search.believed import document_of, is_text
from pkn_protocol.values import dataclass
from pknd.base import log
from pknd.base.errors import DomainError
from pknd.base.tasks import Tasks
from pknd.network.channel.connection import Connection
from pknd.network.channel.network import Network
from pknd.network.contents.download import ContentDownload
from pknd.network.contents.fetched_item import ItemGone
from pknd.network.contents.small_contents import SmallContent, SmallContents, in_requests, lacked_by_all
from pknd.network.contents.withheld_texts import WithheldTexts, gone_of
from pknd.network.retention import Retention
from pknd.social.trust.view import CurrentView
from pknd.storage.environment import Environment
from pknd.storage.store.changes import Topic
from pknd.storage.store.contents.blocks import bytes_used, is_complete
from pknd.storage.store.contents.missing import (
    MissingContent,
    missing_contents,
    missing_rows,
    missing_rows_of,
)
from pknd.storage.store.contents.spoiled_blocks import let_go_of_spoiled
from pknd.storage.store.records.lookup import StoredRecord, get_row, is_in_row
from pknd.storage.store.records.supplied import copy_of, is_shared
from pknd.storage.store.rows import parts

BACKGROUND_BYTES = 64 * 1024
"""Texts up to this size are fetched in the background, if their author is near enough. Own contents always
are: they are missing only after a loss, and a friend may hold the last copy."""
BACKGROUND_DISTANCE = 2
DOCUMENT_BYTES = 32 * 1024 * 1024
"""Documents and long texts up to this size are fetched too, from trusted people and members of the user's
circles. A sketch lacks most of their words, and earlier releases signed none for documents."""
_DOCUMENTS_SHARE = 0.5
"""Of the room, up to which they are fetched. The rest is for notes and for what the user opens."""
BACKGROUND_EVERY_S = 60.0
"""Between two looks at the room. A peer that has connected is first asked again after this time."""
FIRST_RETRY_S = 1.0
"""A peer that passes a record on may not have its text yet."""
MAX_RETRY_S = 3600.0
"""Each pause is twice the last one, up to this. No message tells that a peer has got a text after all."""
_GATHER_S = 0.1
"""Records often come in a row. Their texts then share a request and a transaction."""
MAX_DEFER_S = 30.0
"""Texts wait until their records are in, since thousands of requests would delay these. The wait ends,
because a peer could announce more records for ever."""
_BACKGROUND_PATIENCE_S = 30.0
_SHORT_PATIENCE_S, _MAX_RUNNING_DOWNLOADS = 5.0, 16
"""Patience while fewer than so many downloads run: a slow one goes on beside the next ones."""
_BATCH = 32
"""Downloads between two checks of the room."""
_AT_ONCE = 4
_KEPT_FREE = 2 * 1024**3
"""Bytes: the films of the user's large machine must not fill the small one."""
_MAX_PROBLEMS = 256
_MAX_SKIPPED_RECORDS = 50_000
_TOPICS = (Topic.MISSING_CONTENTS, Topic.PEOPLE, Topic.SETTINGS, Topic.CONNECTIONS)


class SharedDownload:
    """Download with several followers. It goes on without them if `goes_on` is set."""

    def __init__(self, download: ContentDownload, task: asyncio.Task[bool]) -> None:
        self.download = download
        self.task = task
        self.followers = 0
        self.goes_on = False

    @property
    def is_over(self) -> bool:
        return self.task.done()

    def result(self) -> bool:
        """Return whether the content is here, after the download ended. Raises DomainError."""
        return not self.task.cancelled() and self.task.result()

    async def changed(self, count: int) -> None:
        """Wait for progress since `download.changes` had that count, or for the end."""
        if not self.is_over:
            await self.download.changes.since(count)


@dataclass(slots=True)
class _Round:
    """Repeated tries of some rows at all peers, or else of all missing contents at one peer."""

    pause: float
    rows: list[int]
    peer: Connection | None = None
    due: float = 0.0
    is_first: bool = True


class Fetcher:
    """One download an item; requests for the same item share it.

    `caught_up` waits for the records that are expected. `reach_holder` connects to a machine that has a
    content.
    """

    def __init__(
        self,
        env: Environment,
        people: CurrentView,
        network: Network,
        room: Retention,
        caught_up: Callable[[float], Awaitable[object]],
        reach_holder: Callable[[Record], Awaitable[None]],
    ) -> None:
        self._env = env
        self._small = SmallContents(env.store)
        self._people = people
        self._network = network
        self._room = room
        self._reach_holder = reach_holder
        self._records_come_first = partial(caught_up, MAX_DEFER_S)
        self._running: dict[tuple[int, Cid], SharedDownload] = {}
        """By row and id, since a row can pass to another record, and a record to another row."""
        self._passed: set[Cid] = set()
        """Records that the background fetch leaves out: no texts, or wrongly described by their author."""
        self._tasks = Tasks(failed=None)
        self._wake = env.store.changes.wakeup(*_TOPICS)
        self._is_at_new = False
        self.withheld = WithheldTexts(BACKGROUND_EVERY_S)
        self.from_mailbox: Callable[[StoredRecord], Awaitable[bool]] | None = None
        """Fetches a content that no peer has, while this machine uses a mailbox."""
        self.through_friend: Callable[[Record], Awaitable[str | None]] | None = None
        """Has a go-between fetch a public content. It gives None, or a problem that may be empty."""
        self.problems = LRUCache[Cid, str](_MAX_PROBLEMS)
        """The reasons why go-betweens did not bring the contents of these records."""

    def _connections(self) -> Sequence[Connection]:
        return list(self._network.connections.values())

    @property
    def is_fetching_new(self) -> bool:
        """Whether the background fetch is at contents that it has not tried before, or may soon be."""
        return self._is_at_new and bool(self._network.connections)

    def records_came(self, records: Sequence[Record]) -> None:
        """Note that the texts of received records will be fetched soon, if their authors are near."""
        view = self._people.view
        if any(one.author in view.distances or one.author in view.writers for one in records):
            self._is_at_new |= bool(self._env.store.changes.missed)

    async def run(self) -> None:
        """Fetch texts in the background, a step at a time. New rounds go before those in progress."""
        clock, met, limits = self._env.monotonic, WeakSet[Connection](), await self._limits()
        waiting, begun = list[_Round](), deque[tuple[_Round, AsyncIterator[bool]]]()
        while True:
            self._is_at_new &= bool(self._env.store.changes.missed or (begun and begun[0][0].is_first))
            if self._wake.is_set() or not begun:
                pauses = (round_.due - clock() for round_ in waiting)
                await self._wake.wait(min([BACKGROUND_EVERY_S, *pauses]), gather=_GATHER_S)
            await self._records_come_first()
            new = [_Round(BACKGROUND_EVERY_S, [], peer) for peer in self._connections() if peer not in met]
            met.update(self._connections())
            if rows := await self._newly_wanted(limits):
                new.append(_Round(FIRST_RETRY_S, sorted(rows)))
            now, present = clock(), {None, *self._connections()}
            begun.extendleft((round_, self._try(round_, limits)) for round_ in new)
            begun.extend((round_, self._try(round_, limits)) for round_ in waiting if round_.due <= now)
            waiting = [round_ for round_ in waiting if round_.due > now and round_.peer in present]
            if begun and not await anext(begun[0][1], False):
                over, _ = begun.popleft()
                # The peers' own rounds take over the rows that stay missing.
                if over.peer or (over.rows and over.pause < MAX_RETRY_S):
                    pause = min(2 * over.pause, MAX_RETRY_S)
                    waiting.append(replace(over, pause=pause, due=clock() + over.pause, is_first=False))

    async def fetch(self, held: StoredRecord, timeout_s: float, *, dial: bool = True) -> bool:
        """Fetch an item's content, and return whether it is here within `timeout_s`. A slower fetch goes on.

        Raises:
            DomainError: the content does not fit into the room for others' contents, or on the disk.
        """
        async with self.following(held, dial=dial) as fetching:
            if fetching is None:
                return True
            fetching.goes_on = True
            await asyncio.wait((fetching.task,), timeout=timeout_s)
            return fetching.is_over and fetching.result()

    @asynccontextmanager
    async def following(
        self, held: StoredRecord, *, dial: bool = True
    ) -> AsyncIterator[SharedDownload | None]:
        """Follow the download of an item's content; None if the content is here.

        The download ends with its last follower. Received blocks are kept, and a complete content is marked
        so. Without `dial` only connected peers are asked.
        """
        row, cid = held.rowid, held.record.id
        if await self._env.store.read(lambda db: is_in_row(db, cid, row) and is_complete(db, row)):
            yield None
            return
        fetching = self._running.get((row, cid)) or self._begin(held, dial=dial)
        if fetching is None:
            raise LookupError("it has no content")
        if dial and held.record.audience is None:
            fetching.download.last_resort = partial(self._ask_friend, held.record)
        fetching.followers += 1
        try:
            yield fetching
        finally:
            fetching.followers -= 1
            if not fetching.followers and not fetching.goes_on and not fetching.is_over:
                fetching.download.is_abandoned = True
                # It may end at any moment now, so the next follower gets a new one.
                self._running.pop((row, cid), None)
                if not fetching.download.has_all:
                    fetching.task.cancel()

    async def _ask_friend(self, record: Record) -> bool:
        problem = await self.through_friend(record) if self.through_friend else ""
        self.problems[record.id] = problem or ""
        return problem is None

    async def stop(self) -> None:
        await self._tasks.stop()

    def _begin(self, held: StoredRecord, *, dial: bool) -> SharedDownload | None:
        item = held.record.body
        if not isinstance(item, Item) or item.payload is None:
            return None
        record, row = held.record, held.rowid

        def absent(device: DeviceId) -> None:
            # Other devices may not have fetched the text yet, or may not see it.
            if device == record.by:
                self.withheld.absent(record.id, row, self._env.monotonic())

        download = ContentDownload(self._env, self._connections, held, item.payload, absent)
        task = self._tasks.begin(self._run(download, held, item.payload.size, dial=dial))
        fetching = SharedDownload(download, task)
        self._running[row, record.id] = fetching

        def over(task: asyncio.Task[bool]) -> None:
            if self._running.get((row, record.id)) is fetching:
                del self._running[row, record.id]
            download.changes.tell()

        task.add_done_callback(over)
        return fetching

    async def _run(self, download: ContentDownload, held: StoredRecord, size: int, *, dial: bool) -> bool:
        # The ceiling is for the contents of others.
        if size > BACKGROUND_BYTES and held.record.author != self._env.keys.author:
            here = await self._env.store.read(lambda db: bytes_used(db, held.rowid))
            await self._room.make_room(max(0, download.total - here))
        if held.record.author not in self._people.view.known:
            download.only_from = await self._env.store.read(partial(self._suppliers, record=held.record))
        try:
            # A connected author is the quicker way. Any other may be asleep for days.
            from_mailbox, is_connected = self.from_mailbox, held.record.author in self._network.authors()
            complete = from_mailbox is not None and not is_connected and await from_mailbox(held)
            if dial and not complete:
                await self._reach_holder(held.record)
            complete = complete or await download.run()
            complete = complete or (from_mailbox is not None and is_connected and await from_mailbox(held))
            if complete:
                self.withheld.forget({held.record.id})
            return complete
        except BadManifest as error:
            self._passed.add(held.record.id)
            self.withheld.contradicted(held.record.id, held.rowid, self._env.monotonic())
            log.event("fetch.bad_manifest", LogLevel.WARNING, error=str(error))
        except ItemGone:
            log.event("fetch.item_gone", LogLevel.DEBUG)
        return False

    def _suppliers(self, db: sqlite3.Connection, record: Record) -> tuple[AuthorId, ...]:
        """Name the only people to ask for a far content. For a shared item, anybody may be asked."""
        people = self._people.view.leads.get(record.author, ())
        if copy := copy_of(db, record.item_id):
            people += (copy.supplier,)
        return (*people, record.author) if people and not is_shared(db, record.item_id) else ()

    async def _limits(self) -> dict[AuthorId, int]:
        """Return the size up to which each author's contents are fetched unasked."""
        view, limits = self._people.view, dict[AuthorId, int]()
        for has_room, farthest, size in (
            (await self._room.has_room(), BACKGROUND_DISTANCE, BACKGROUND_BYTES),
            (await self._room.has_room(BACKGROUND_BYTES, _DOCUMENTS_SHARE), 1, DOCUMENT_BYTES),
        ):
            if has_room:
                near = (author for author, distance in view.distances.items() if distance <= farthest)
                limits |= dict.fromkeys((*near, *view.writers), size)
        return limits | {view.me: PAYLOAD_BYTES}

    async def _newly_wanted(self, limits: dict[AuthorId, int]) -> set[int]:
        """Update `limits`, and return the rows whose content has gone missing, or is now within them."""
        store, me, present = self._env.store, self._env.keys.author, await self._limits()
        if store.files.spoiled and self._connections():
            # Blocks of own items are let go only on request: perhaps no other device has them.
            await store.write(lambda db: let_go_of_spoiled(db, store.files, unless_of=me))
        rows = {store.changes.missed.popleft() for _ in range(len(store.changes.missed))}
        if raised := [author for author, size in present.items() if size > limits.get(author, 0)]:
            rows.update(await store.read(partial(missing_rows_of, authors=raised)))
        limits.clear()
        limits.update(present)
        return rows

    async def _try(self, round_: _Round, limits: Mapping[AuthorId, int]) -> AsyncIterator[bool]:
        """Try each content of a round once, and yield True after each step."""
        read = self._env.store.read
        peers = [peer for peer in self._connections() if round_.peer in (None, peer)]
        if not round_.is_first and (records := self.withheld.records):
            self.withheld.forget(await read(lambda db: gone_of(db, records)))
        if len(self._passed) > _MAX_SKIPPED_RECORDS:
            self._passed.clear()

        def wanted(db: sqlite3.Connection, rows: Collection[int]) -> list[MissingContent]:
            return [
                content
                for content in missing_contents(db, rows, short_bytes=BACKGROUND_BYTES)
                if content.size <= limits.get(content.author, -1) and content.id not in self._passed
            ]

        rows = [] if not peers else await read(missing_rows) if round_.peer else round_.rows
        if round_.peer or not round_.is_first:
            # Most of these are still nowhere, and one request asks for many.
            asked, rows, round_.rows = rows, [], []
            for part in parts(asked, MAX_IDS_PER_REQUEST):
                contents = await read(partial(wanted, rows=part))
                round_.rows += [] if round_.peer else [content.row for content in contents]
                rows += [content.row for content in await self._obtainable(contents, peers)]
                self._is_at_new |= round_.is_first and bool(rows)
                yield True
        for part in parts(
            await read(lambda db: [content.row for content in wanted(db, rows)]), MAX_IDS_PER_REQUEST
        ):
            contents = await read(partial(wanted, rows=part))
            self._is_at_new |= round_.is_first and bool(contents)
            async for _ in self._fetch_listed(contents, peers):
                yield True
                if any(content.author not in limits for content in contents):
                    break  # The room is used up.
            yield True

    async def _obtainable(
        self, contents: Sequence[MissingContent], peers: list[Connection]
    ) -> list[MissingContent]:
        """Pick the contents that are worth a download. A signer's refusal counts only there."""
        devices, withheld = {peer.peer.device for peer in peers}, self.withheld.records
        doubtful = {
            content.cid
            for content in contents
            if not content.is_begun and (content.signer not in devices or content.row in withheld)
        }
        lacked = await lacked_by_all(peers, doubtful)
        return [content for content in contents if content.cid not in lacked]

    async def _fetch_listed(
        self, contents: Sequence[MissingContent], peers: list[Connection]
    ) -> AsyncIterator[None]:
        """Fetch contents, and yield after each step."""
        read, left = self._env.store.read, dict[int, Record]()
        for held in await read(partial(_still_held, listed=contents)):
            if held.record.author == self._env.keys.author or _has_text(held.record):
                left[held.rowid] = held.record
            else:
                self._passed.add(held.record.id)
        not_begun = [record for row, record in left.items() if (row, record.id) not in self._running]
        for request in in_requests(not_begun):
            rows = await self.fetch_small(request)
            self.withheld.forget([left.pop(row).id for row in rows if row in left])
            yield
        rest = await self._obtainable([content for content in contents if content.row in left], peers)
        # New notes wait for the end of a step.
        step = _AT_ONCE if any(content.size > BACKGROUND_BYTES for content in rest) else _BATCH
        for batch in parts(rest, step):
            await self._download(await read(partial(_still_held, listed=batch)))
            yield

    async def fetch_small(self, wanted: Sequence[SmallContent]) -> list[int]:
        """Fetch a part of `in_requests`, and return the rows whose content is here now."""
        neighbours = self._people.view.neighbours
        try:
            return await self._small.fetch(
                wanted,
                [connection for connection in self._connections() if connection.peer.author in neighbours],
            )
        except DomainError as error:
            log.event("fetch.failed", LogLevel.WARNING, error=error.message)
            return []

    async def fetch_unasked(self, held: StoredRecord) -> None:
        """Fetch a content that has become available, if it is current, small enough, and has room."""
        is_own = held.record.author == self._env.keys.author
        if held.head and held.shown and (is_own or _size(held.record) <= DOCUMENT_BYTES):
            await self._download([held])

    async def _fits(self, held: StoredRecord) -> bool:
        """Tell whether a content may be fetched unasked, beside those that are in progress."""
        if (size := _size(held.record)) <= BACKGROUND_BYTES:
            return True
        size += sum(one.download.total for one in self._running.values())
        if held.record.author != self._env.keys.author:
            return len(self._running) < _MAX_RUNNING_DOWNLOADS and await self._room.has_room(
                size, _DOCUMENTS_SHARE
            )
        return size < (await asyncio.to_thread(shutil.disk_usage, self._env.home)).free - _KEPT_FREE

    async def _download(self, wanted: Sequence[StoredRecord]) -> None:
        slots = asyncio.Semaphore(_AT_ONCE)

        async def one(held: StoredRecord) -> None:
            async with slots:
                if not await self._fits(held):
                    return
                few = len(self._running) < _MAX_RUNNING_DOWNLOADS
                patience = _SHORT_PATIENCE_S if few else _BACKGROUND_PATIENCE_S
                try:
                    await self.fetch(held, patience, dial=False)
                except DomainError as error:
                    log.event("fetch.failed", LogLevel.WARNING, error=error.message)

        async with asyncio.TaskGroup() as tasks:
            for held in wanted:
                tasks.create_task(one(held))


def _has_text(record: Record) -> bool:
    item = record.body
    if not isinstance(item, Item) or item.payload is None:
        return False
    return document_of(record) is not None or is_text(item.payload)


def _size(record: Record) -> int:
    item = record.body
    return item.payload.size if isinstance(item, Item) and item.payload is not None else 0


def _still_held(db: sqlite3.Connection, listed: Sequence[MissingContent]) -> list[StoredRecord]:
    """Read records by row and id, without those that were retracted or replaced since they were listed."""
    found = ((get_row(db, content.row), content.id) for content in listed)
    return [
        held for held, cid in found if held is not None and held.record.id == cid and held.head and held.shown
    ]
