"""Fetcher of contents: short texts and documents of near authors in the background, the rest on request."""

from __future__ import annotations

import asyncio
import shutil
import sqlite3
from collections.abc import AsyncGenerator, AsyncIterator, Awaitable, Callable, Sequence
from contextlib import aclosing, asynccontextmanager
from functools import partial

from cachetools import LRUCache

from pkn_protocol.channel.messages import MOST_HAVE
from pkn_protocol.control.status import LogLevel
from pkn_protocol.records.ids import AuthorId, Cid, DeviceId
from pkn_protocol.records.limits import PAYLOAD_BYTES
from pkn_protocol.records.model import Item, Record
from pkn_protocol.records.payload import BadManifest
from pkn_protocol.search.believed import document_of, is_text
from pknd.base import log
from pknd.base.errors import DomainError
from pknd.base.tasks import Tasks
from pknd.network.channel.connection import Connection
from pknd.network.channel.network import Network
from pknd.network.contents.download import ContentDownload
from pknd.network.contents.fetched_item import ItemGone
from pknd.network.contents.small_contents import SmallContent, SmallContents, in_requests
from pknd.network.contents.withheld_texts import WithheldTexts, gone_of
from pknd.network.retention import Retention
from pknd.social.trust.view import CurrentView
from pknd.storage.environment import Environment
from pknd.storage.store.changes import Topic
from pknd.storage.store.contents.blocks import bytes_used, is_complete, missing_payloads
from pknd.storage.store.contents.spoiled_blocks import let_go_of_spoiled
from pknd.storage.store.records.lookup import Held, get_row, is_in_row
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
FIRST_RETRY_S = 1.0
"""A peer that passes a record on may not have its text yet. Each further pause is twice as long."""
_GATHER_S = 0.1
"""Records often come in a row. Their texts then share a request and a transaction."""
MOST_PUT_OFF_S = 30.0
"""Texts wait until their records are in, since thousands of requests would delay these. The wait ends,
because a peer could announce more records for ever."""
_BACKGROUND_PATIENCE_S = 30.0
_SHORT_PATIENCE_S, _MOST_BESIDE = 5.0, 16
"""Patience while fewer than so many downloads run: a slow one goes on beside the next ones."""
_LOOKS = 8192
"""Texts that are listed at once, which reads all missing ones."""
_BATCH = 32
"""Downloads between two checks of the room."""
_AT_ONCE = 4
_KEPT_FREE = 2 * 1024**3
"""Bytes: the films of the user's large machine must not fill the small one."""
_MOST_PROBLEMS = 256
_MOST_PASSED = 50_000
_TOPICS = (Topic.MISSING_CONTENTS, Topic.REMARKS, Topic.PEOPLE, Topic.SETTINGS, Topic.CONNECTIONS)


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
        self._records_come_first = partial(caught_up, MOST_PUT_OFF_S)
        self._running: dict[tuple[int, Cid], SharedDownload] = {}
        """By row and id, since a row can pass to another record, and a record to another row."""
        self._passed: set[Cid] = set()
        """Records that the background fetch leaves out: no texts, or wrongly described by their author."""
        self._not_had: tuple[frozenset[DeviceId], set[Cid]] = (frozenset(), set())
        """Own items whose content these devices do not have."""
        self._tasks = Tasks(failed=None)
        self._wake = env.store.changes.wakeup(*_TOPICS)
        self._last_arrival = self._last_listing = 0
        """Values of `_news` when records of near people arrived, and when missing contents were listed."""
        self._is_at_new = False
        self.withheld = WithheldTexts(BACKGROUND_EVERY_S)
        self.from_mailbox: Callable[[Held], Awaitable[bool]] | None = None
        """Fetches a content that no peer has, while this machine uses a mailbox."""
        self.through_friend: Callable[[Record], Awaitable[str | None]] | None = None
        """Has a go-between fetch a public content. It gives None, or a problem that may be empty."""
        self.problems = LRUCache[Cid, str](_MOST_PROBLEMS)
        """The reasons why go-betweens did not bring the contents of these records."""

    def _connections(self) -> Sequence[Connection]:
        return list(self._network.connections.values())

    @property
    def _news(self) -> int:
        return self._env.store.changes.count(*_TOPICS)

    @property
    def is_fetching_new(self) -> bool:
        """Whether the background fetch is at contents that it has not tried before, or may soon be."""
        return self._is_at_new or (
            self._last_arrival > self._last_listing and bool(self._network.connections)
        )

    def records_came(self, records: Sequence[Record]) -> None:
        """Note that the texts of received records will be fetched soon, if their authors are near."""
        view = self._people.view
        if any(one.author in view.distances or one.author in view.writers for one in records):
            self._last_arrival = self._news

    async def run(self) -> None:
        """Fetch short texts in the background, as long as the daemon runs."""
        pause, before = BACKGROUND_EVERY_S, set[Cid]()
        while True:
            woken = await self._wake.wait(pause, gather=_GATHER_S)
            if not woken and self._env.keys.author in self._network.authors():
                # Another device of the user may have fetched them meanwhile.
                self._not_had[1].clear()
            await self._records_come_first()
            try:
                tried = await self._background(before) if self._connections() else set()
            finally:
                self._is_at_new = False
            if tried - before:
                pause = FIRST_RETRY_S
            else:
                pause = min(2 * pause, BACKGROUND_EVERY_S) if tried else BACKGROUND_EVERY_S
            before = tried

    async def fetch(self, held: Held, timeout_s: float, *, dial: bool = True) -> bool:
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
    async def following(self, held: Held, *, dial: bool = True) -> AsyncIterator[SharedDownload | None]:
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

    def _begin(self, held: Held, *, dial: bool) -> SharedDownload | None:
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

    async def _run(self, download: ContentDownload, held: Held, size: int, *, dial: bool) -> bool:
        # The ceiling is for the contents of others.
        if size > BACKGROUND_BYTES and held.record.author != self._env.keys.author:
            here = await self._env.store.read(lambda db: bytes_used(db, held.rowid))
            await self._room.make_room(max(0, download.total - here))
        if held.record.author not in self._people.view.known:
            item = held.record.item_id
            copy = await self._env.store.read(lambda db: None if is_shared(db, item) else copy_of(db, item))
            download.only_from = (copy.supplier, held.record.author) if copy else ()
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

    async def _background(self, before: set[Cid]) -> set[Cid]:
        """Try each wanted content once, and return the records that were tried."""
        view, files = self._people.view, self._env.store.files
        if files.spoiled:
            # Blocks of own items are let go only on request: perhaps no other device has them.
            await self._env.store.write(lambda db: let_go_of_spoiled(db, files, unless_of=view.me))
        if records := self.withheld.records:
            self.withheld.forget(await self._env.store.read(lambda db: gone_of(db, records)))
        if len(self._passed) > _MOST_PASSED:
            self._passed.clear()
        devices = frozenset(connection.peer.device for connection in self._connections())
        if devices != self._not_had[0]:
            self._not_had = (devices, set())
        tried: set[Cid] = set()
        while True:
            view = self._people.view
            near = {bytes(a) for a, d in view.distances.items() if 0 < d <= BACKGROUND_DISTANCE}
            near |= view.writers
            closest = {bytes(a) for a, d in view.distances.items() if d == 1} | view.writers
            if not await self._room.has_room():
                near = set()
            if not await self._room.has_room(BACKGROUND_BYTES, _DOCUMENTS_SHARE):
                closest = set()
            news = self._news
            without = frozenset(tried | self._passed | self._not_had[1])
            listed = await self._env.store.read(
                partial(_wanted_unasked, me=view.me, near=near, closest=closest, without=without)
            )
            self._last_listing, self._is_at_new = news, any(cid not in before for _, cid in listed)
            if not listed:
                return tried
            async with aclosing(self._fetch_listed(listed)) as steps:
                async for done in steps:
                    tried.update(done)
                    await self._records_come_first()
                    if self._news != news:
                        # Newer texts come first.
                        await asyncio.sleep(_GATHER_S)
                        break
                    if near and not await self._room.has_room():
                        break

    async def _fetch_listed(self, listed: Sequence[tuple[int, Cid]]) -> AsyncGenerator[list[Cid], None]:
        """Fetch contents in steps, and yield the records that each step has tried."""
        read, me = self._env.store.read, self._env.keys.author
        for part in parts(listed, MOST_HAVE):
            left: dict[int, Record] = {}
            for held in await read(partial(_still_held, listed=part)):
                if held.record.author == me or _has_text(held.record):
                    left[held.rowid] = held.record
                else:
                    self._passed.add(held.record.id)
            if not left:
                yield []
            not_begun = [record for row, record in left.items() if (row, record.id) not in self._running]
            for request in in_requests(not_begun):
                rows = await self.fetch_small(request)
                if came := [left.pop(row).id for row in rows if row in left]:
                    self.withheld.forget(came)
                    yield came
            # New notes wait for the end of a step.
            step = _AT_ONCE if any(_size(one) > BACKGROUND_BYTES for one in left.values()) else _BATCH
            for batch in parts([(row, record.id) for row, record in left.items()], step):
                self._not_had[1].update(cid for row, cid in batch if left[row].author == me)
                await self._download(await read(partial(_still_held, listed=batch)))
                yield [cid for _, cid in batch]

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

    async def fetch_unasked(self, held: Held) -> None:
        """Fetch a content that has become available, if it is current, small enough, and has room."""
        is_own = held.record.author == self._env.keys.author
        if held.head and held.shown and (is_own or _size(held.record) <= DOCUMENT_BYTES):
            await self._download([held])

    async def _fits(self, held: Held) -> bool:
        """Tell whether a content may be fetched unasked, beside those that are in progress."""
        if (size := _size(held.record)) <= BACKGROUND_BYTES:
            return True
        size += sum(one.download.total for one in self._running.values())
        if held.record.author != self._env.keys.author:
            return len(self._running) < _MOST_BESIDE and await self._room.has_room(size, _DOCUMENTS_SHARE)
        return size < (await asyncio.to_thread(shutil.disk_usage, self._env.home)).free - _KEPT_FREE

    async def _download(self, wanted: Sequence[Held]) -> None:
        slots = asyncio.Semaphore(_AT_ONCE)

        async def one(held: Held) -> None:
            async with slots:
                if not await self._fits(held):
                    return
                few = len(self._running) < _MOST_BESIDE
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


def _still_held(db: sqlite3.Connection, listed: Sequence[tuple[int, Cid]]) -> list[Held]:
    """Read records by row and id, without those that were retracted or replaced since they were listed."""
    found = ((get_row(db, row), cid) for row, cid in listed)
    return [
        held for held, cid in found if held is not None and held.record.id == cid and held.head and held.shown
    ]


def _wanted_unasked(
    db: sqlite3.Connection, me: AuthorId, near: set[bytes], closest: set[bytes], without: frozenset[Cid]
) -> list[tuple[int, Cid]]:
    """List missing own contents, else short ones of near authors, else larger ones of the closest."""
    own = missing_payloads(db, {me}, most_bytes=PAYLOAD_BYTES, limit=_LOOKS, without=without)
    return (
        own
        or missing_payloads(db, near, most_bytes=BACKGROUND_BYTES, limit=_LOOKS, without=without)
        or missing_payloads(db, closest, most_bytes=DOCUMENT_BYTES, limit=_LOOKS, without=without)
    )
