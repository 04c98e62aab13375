"""One payload on its way here: from everybody who has parts of it, each kept as it comes."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Collection, Sequence
from dataclasses import field
from functools import partial

from pkn_protocol.bulk.schedule import AskHolder, FetchFrom, GiveUp, Loss, Schedule
from pkn_protocol.channel import messages as m
from pkn_protocol.channel.errors import CloseCode
from pkn_protocol.control.status import LogLevel
from pkn_protocol.records.ids import AuthorId, Cid, DeviceId
from pkn_protocol.records.model import Payload
from pkn_protocol.records.payload import BLOCK_BYTES, BadManifest, stored_size
from pkn_protocol.records.walk import BadBlock, WantedBlock, check_length, check_place
from pkn_protocol.values import dataclass
from pknd.base import log
from pknd.network.channel.connection import Connection
from pknd.network.channel.errors import ConnectionClosed, SourceBusy
from pknd.network.contents.block_writer import BlockWriter, ReceivedBlock
from pknd.network.contents.fetched_item import FetchedItem
from pknd.network.contents.missing_blocks import MissingBlocks
from pknd.storage.environment import Environment
from pknd.storage.store.changes import Topic
from pknd.storage.store.contents.blocks import IN_ROW_BYTES, bytes_used
from pknd.storage.store.contents.partials import PartialFile
from pknd.storage.store.errors import translated
from pknd.storage.store.records.lookup import StoredRecord

PATIENCE_S = 30.0
"""When nobody who is here has what is missing, though something came: a daemon that restarts is back then."""
PATIENCE_ASKED_S = 4.0
"""The same when only manifests came, or its author is connected and lacks a part: by then all were asked once
more, as one may be fetching it itself."""
_TICK_S = 0.25
_HAVE_S = 10.0
_REJOIN_S = 10.0
"""So often a connected source that the schedule has dropped gets another try. Only while others bring blocks,
so that a download from failing sources still ends."""
_AUTHOR_FIRST, _OTHERS = 0.0, 1.0


@dataclass(slots=True)
class ChangeSignal:
    """Counter of changes that tasks can wait on."""

    count: int = 0
    _event: asyncio.Event = field(default_factory=asyncio.Event)

    def tell(self) -> None:
        self.count += 1
        event, self._event = self._event, asyncio.Event()
        event.set()

    async def since(self, count: int) -> None:
        """Wait until the counter is no longer `count`."""
        while self.count == count:
            await self._event.wait()


@dataclass(slots=True)
class _BlockFetch:
    task: asyncio.Task[None]
    size: int
    into: PartialFile | None = None
    given_up: bool = False


class ContentDownload:
    """`run` once. `done` and `total` count stored bytes, those included that an earlier run has left here.
    `absent` is told each device that answers that it has not got the payload's first block."""

    def __init__(
        self,
        env: Environment,
        connections: Callable[[], Sequence[Connection]],
        held: StoredRecord,
        payload: Payload,
        absent: Callable[[DeviceId], None] = lambda device: None,
    ) -> None:
        self.done = 0
        self.total = stored_size(payload.size, sealed=payload.key is not None)
        self.changes = ChangeSignal()
        self.author_lacks = False
        """The device that published it, connected, has answered that a part of it is not to be had there."""
        self.is_abandoned = False
        """Nobody waits for it any more: it ends as soon as something would have to be fetched."""
        self.only_from: Collection[AuthorId] = ()
        """If set, no other people learn of the download."""
        self.last_resort: Callable[[], Awaitable[bool]] | None = None
        """Called once if no source has the content. It tells whether one may have it now."""
        self._env = env
        self._connections = connections
        self._item = FetchedItem(env.store, held)
        self._author = held.record.author
        self._signer = held.record.by
        self._payload = payload
        self._absent = absent
        self._missing = MissingBlocks(env, self._item, payload)
        self._schedule: Schedule[Connection] = Schedule()
        self._writer = BlockWriter(env, self._item, self._on_kept)
        self._met: set[Connection] = set()
        self._fetching: dict[tuple[Connection, Cid], _BlockFetch] = {}
        self._asking: set[asyncio.Task[None]] = set()
        self._wake = env.store.changes.wakeup(Topic.CONNECTIONS)
        self._connects = 0
        self._fetched = 0
        self._has_chunks = False
        self._look_round_at = 0.0
        self._rejoin_at = 0.0
        self._stuck_since: float | None = None
        self._failure: BaseException | None = None

    @property
    def has_all(self) -> bool:
        """Whether nothing is to be fetched that is known of: what came is to be kept, the end to be noted."""
        return self._missing.has_looked and not self._missing.window and not self._fetching

    def read_at(self, stored: int) -> None:
        """A reader waits at that stored byte: what follows it comes first."""
        if self._missing.read_at(stored):
            self._wake.set()

    async def run(self) -> bool:
        """Whether the payload is here now.

        Raises:
            BadManifest: its author's tree is invalid. ItemGone. DiskFull. NothingStays.
        """
        self._missing.begin()
        self.done = await self._env.store.read(lambda db: bytes_used(db, self._item.row))
        self.changes.tell()
        try:
            async with asyncio.TaskGroup() as tasks:
                keeping = tasks.create_task(self._writer.run())
                complete = await self._work(tasks)
                keeping.cancel()
                for fetching in self._fetching.values():
                    fetching.task.cancel()
                for asking in self._asking:
                    asking.cancel()
        except ExceptionGroup as group:
            raise _first(group) from None
        finally:
            await self._writer.close()
            if self.total > IN_ROW_BYTES:
                await asyncio.to_thread(self._env.store.files.partials.trim)
            self.changes.tell()
        return complete

    async def _work(self, tasks: asyncio.TaskGroup) -> bool:
        while True:
            if self._failure is not None:
                raise self._failure
            if await self._missing.look(lambda: self._writer.cids):
                wanted = self._missing.window.values()
                self._schedule.want([(one.cid, one.stored if one.level == 0 else 0) for one in wanted])
            if self._missing.is_empty and not self._writer.cids:
                if await self._missing.note_complete():
                    return True
                continue
            if self.is_abandoned and self._missing.window:
                return False
            now, connects = self._env.monotonic(), self._env.store.changes.count(Topic.CONNECTIONS)
            if now >= self._look_round_at or connects != self._connects:
                self._look_round_at, self._connects = now + _TICK_S, connects
                self._meet()
                self._tell_progress(now)
            if not self._writer.is_full:
                for effect in self._schedule.next(now):
                    self._do(effect, tasks)
            if self._is_stuck(now):
                resort, self.last_resort = self.last_resort, None
                if resort is None or not await resort():
                    return False
                while self._met:
                    self._schedule.leave(self._met.pop())
                self._look_round_at = 0.0
                continue
            await self._wake.wait(_TICK_S)

    def _is_stuck(self, now: float) -> bool:
        """Whether it has been hopeless for too long."""
        if self._fetching or self._writer.cids or not self._schedule.is_hopeless(now):
            self._stuck_since = None
            return False
        if self._stuck_since is None:
            self._stuck_since = now
        some = PATIENCE_ASKED_S if self.author_lacks else PATIENCE_S
        patience = some if self._has_chunks else PATIENCE_ASKED_S if self._fetched else 0.0
        return now - self._stuck_since >= patience

    def _meet(self) -> None:
        only = self.only_from
        connections = {one for one in self._connections() if not only or one.peer.author in only}
        for connection in self._met - connections:
            self._schedule.leave(connection)
        self._met &= connections
        # Up to one block it is cheaper to try than to ask.
        assumed = self.total <= BLOCK_BYTES
        for connection in connections - self._met:
            first = _AUTHOR_FIRST if connection.peer.author == self._author else _OTHERS
            self._schedule.join(
                connection, preference=first + min(connection.rtt_ms or 0.0, 5000.0) / 10_000, assumed=assumed
            )
            self._met.add(connection)

    def _tell_progress(self, now: float) -> None:
        for (connection, cid), fetching in self._fetching.items():
            if fetching.into is not None:
                self._schedule.moved(connection, cid, max(0, fetching.into.length - fetching.into.had), now)

    def _do(
        self,
        effect: AskHolder[Connection] | FetchFrom[Connection] | GiveUp[Connection],
        tasks: asyncio.TaskGroup,
    ) -> None:
        match effect:
            case AskHolder():
                asking = tasks.create_task(self._ask(effect.source, effect.cids))
                self._asking.add(asking)
                asking.add_done_callback(self._asking.discard)
            case FetchFrom():
                wanted = self._missing.window[effect.cid]
                task = tasks.create_task(self._fetch(effect.source, wanted))
                self._fetching[effect.source, effect.cid] = _BlockFetch(task, wanted.stored)
                task.add_done_callback(partial(self._on_ended, effect.source, effect.cid))
            case GiveUp():
                if (fetching := self._fetching.get((effect.source, effect.cid))) is not None:
                    fetching.given_up = True
                    fetching.task.cancel()

    async def _ask(self, connection: Connection, cids: tuple[Cid, ...]) -> None:
        held: Sequence[bool] = ()
        try:
            reply = await connection.request(m.Have(cids), timeout_s=_HAVE_S)
            if isinstance(reply, m.Holds):
                held = [bool(one) for one in reply.held]
                self.author_lacks |= connection.peer.device == self._signer and not all(held)
        except (ConnectionClosed, TimeoutError) as error:
            log.event("fetch.unanswered", LogLevel.DEBUG, device=_name(connection), error=str(error))
        self._schedule.told(connection, cids, held, self._env.monotonic())
        self._wake.set()

    async def _fetch(self, connection: Connection, wanted: WantedBlock) -> None:
        """Fetch one block, and tell the schedule what became of it."""
        key = connection, wanted.cid
        loss: Loss | None = Loss.BROKEN
        try:
            loss = await self._from(connection, wanted)
            if loss is Loss.ABSENT and wanted.cid == self._payload.cid:
                self._absent(connection.peer.device)
        except asyncio.CancelledError:
            if not self._fetching[key].given_up:
                raise
            loss = Loss.GIVEN_UP
        except SourceBusy:
            loss = Loss.BUSY
        except ConnectionClosed as error:
            # The connection may be gone with it.
            self._look_round_at = 0.0
            log.event("fetch.broken", LogLevel.DEBUG, device=_name(connection), error=str(error))
        except BadBlock as error:
            await connection.close(CloseCode.BAD_RECORD, str(error))
            self._schedule.leave(connection)
        except OSError as error:
            self._failure = translated(error, self._env.store.path)
        finally:
            del self._fetching[key]
        if loss is not None:
            self.author_lacks |= connection.peer.device == self._signer and loss is Loss.ABSENT
            self._schedule.lost(connection, wanted.cid, loss, self._env.monotonic())
        self._wake.set()

    def _on_ended(self, connection: Connection, cid: Cid, task: asyncio.Task[None]) -> None:
        """A fetch that was given up before its task began never came to tell the schedule so."""
        fetching = self._fetching.get((connection, cid))
        if fetching is None or fetching.task is not task:
            return
        del self._fetching[connection, cid]
        self._schedule.lost(connection, cid, Loss.GIVEN_UP, self._env.monotonic())
        self._wake.set()

    async def _from(self, connection: Connection, wanted: WantedBlock) -> Loss | None:
        """None: it came, and can stand in its place."""
        if wanted.most_bytes <= IN_ROW_BYTES:
            block = await connection.fetch_block(wanted.cid, most_bytes=BLOCK_BYTES)
            if block is None:
                return Loss.ABSENT
            check_place(wanted, block)
            self._came(connection, ReceivedBlock(wanted.cid, block), len(block))
            return None
        partials = self._env.store.files.partials
        into = partials.open(wanted.cid, most_bytes=BLOCK_BYTES)
        self._fetching[connection, wanted.cid].into = into
        try:
            if not await connection.receive_block(wanted.cid, into):
                into.close()
                return Loss.ABSENT
            check_length(wanted, into.length)
        except BadManifest:
            into.close(keep=False)
            raise
        except BaseException:
            into.close(keep=not self._item.is_gone)
            raise
        self._came(connection, ReceivedBlock(wanted.cid, into), max(0, into.length - into.had))
        return None

    def _came(self, connection: Connection, arrival: ReceivedBlock, fetched: int) -> None:
        now = self._env.monotonic()
        self._schedule.came(connection, arrival.cid, fetched, now)
        if now >= self._rejoin_at:
            self._rejoin_at = now + _REJOIN_S
            self._met.intersection_update(self._schedule.sources)
        self._fetched += fetched
        wanted = self._missing.window.pop(arrival.cid, None)
        self._has_chunks = self._has_chunks or (wanted is not None and wanted.level == 0)
        if arrival.cid in self._missing and arrival.cid not in self._writer.cids:
            self._writer.put(arrival)
        elif isinstance(arrival.block, PartialFile):
            # It was given up, another source brought it, and then it came all the same.
            arrival.block.close(keep=False)

    async def _on_kept(self, kept: Sequence[ReceivedBlock], lost: Sequence[Cid]) -> None:
        """A group is on disk."""
        self._missing.kept(kept)
        self.done = min(self.total, self.done + sum(arrival.size for arrival in kept))
        self._wake.set()
        self.changes.tell()


def _first(group: BaseExceptionGroup[Exception]) -> BaseException:
    error = group.exceptions[0]
    return _first(error) if isinstance(error, BaseExceptionGroup) else error


def _name(connection: Connection) -> str:
    return connection.peer.device.hex()[:16]
