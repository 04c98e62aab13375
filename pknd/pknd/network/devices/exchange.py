"""Exchange of the own state with the user's other devices: all of it at a meeting, then each change."""

from __future__ import annotations

import asyncio
import contextlib
import sqlite3
from collections.abc import AsyncIterator, Awaitable, Callable, Iterable, Iterator, Sequence
from dataclasses import field
from weakref import WeakKeyDictionary

from pkn_protocol.channel import messages as m
from pkn_protocol.channel.errors import ChannelError, CloseCode
from pkn_protocol.control.status import LogLevel
from pkn_protocol.records.codec import TooNew, decode_record, verify_record
from pkn_protocol.records.model import Record
from pkn_protocol.values import dataclass
from pknd.base import log
from pknd.base.errors import DomainError
from pknd.base.wakeup import Wakeup
from pknd.network.channel.connection import Connection
from pknd.network.channel.errors import ConnectionClosed
from pknd.network.devices.own_state import OwnState
from pknd.storage.config.file import ConfigFile
from pknd.storage.environment import Environment
from pknd.storage.keys.secrets import is_recovering
from pknd.storage.store.changes import Topic
from pknd.storage.store.records.ingest import ingest
from pknd.storage.store.social.own_settings import shares_state
from pknd.storage.store.social.people import devices_of
from pknd.storage.store.social.recovery import state_is_back

MAX_STATE_BYTES = 64 * 1024 * 1024
"""Of one batch: the state of a person who knows some 50,000 people."""
_MIN_RECORD_BYTES = 128
"""Two keys and a signature. A batch of tiny blocks would take many times its size in memory."""


@dataclass(slots=True)
class _Sibling:
    """A connected device of the user. `known`: blocks that it has; `batch`: those of an unfinished batch."""

    known: set[bytes] = field(default_factory=set)
    batch: list[bytes] = field(default_factory=list)
    batch_bytes: int = 0
    due: Wakeup = field(default_factory=Wakeup)
    is_heard: bool = False


class StateExchange:
    """Keeper of one state on all devices. `changed` is told the topics in which something is new."""

    def __init__(
        self, env: Environment, config: ConfigFile, changed: Callable[[set[str]], Awaitable[None]]
    ) -> None:
        self._env = env
        self._config = config
        self._changed = changed
        self._siblings: WeakKeyDictionary[Connection, _Sibling] = WeakKeyDictionary()
        self._topics: set[str] = set()
        self._due = env.store.changes.wakeup(Topic.OWN_STATE, Topic.SETTINGS)
        self._lock = asyncio.Lock()
        """Held from a look at the settings file to the end of the transaction that uses it."""

    async def run(self) -> None:
        """Sign changes when they happen, so that each has its time, and act on those of other devices."""
        while True:
            if await self._env.store.read(shares_state):
                await self._settle()
            await self._due.wait()

    def has_state_of(self, connection: Connection) -> bool:
        """Tell whether the first batch of a connected own device is stored."""
        return connection in self._siblings and self._siblings[connection].is_heard

    async def begin_sharing(self) -> None:
        """Sign the whole state before a device joins."""
        async with self._lock:
            self._note(await self._env.store.write(lambda db: self._state(db).sign_changes(is_source=True)))

    @contextlib.asynccontextmanager
    async def serving(self, connection: Connection) -> AsyncIterator[None]:
        """Tell a peer what it lacks while the block runs, if it is a device of the user."""
        if connection.peer.author != self._env.keys.author:
            yield
            return
        async with asyncio.TaskGroup() as tasks:
            telling = tasks.create_task(self._tell(connection))
            yield
            telling.cancel()

    async def _tell(self, connection: Connection) -> None:
        sibling = self._siblings.setdefault(connection, _Sibling())

        def work(db: sqlite3.Connection) -> tuple[set[str], list[bytes]]:
            state = self._state(db)
            return (state.sign_changes(), state.blocks()) if self._is_own(db, connection) else (set(), [])

        async def sign() -> list[bytes]:
            async with self._lock:
                topics, blocks = await self._env.store.write(work)
            self._note(topics)
            return blocks

        with contextlib.suppress(ConnectionClosed):
            while True:
                # The daemon must hear of what was signed, such as a new key, also if the connection ends.
                blocks = await asyncio.shield(sign())
                new, sibling.known = [block for block in blocks if block not in sibling.known], set(blocks)
                for message in _messages(new):
                    await connection.send(message)
                await sibling.due.wait()

    async def receive(self, connection: Connection, message: m.Own) -> None:
        """Take a batch once it is whole: a new key must not be here before the loss of trust that caused it.

        Raises:
            ChannelError: the batch is too large, has an invalid record, or could not be stored.
        """
        if connection.peer.author != self._env.keys.author:
            return
        sibling = self._siblings.setdefault(connection, _Sibling())
        if any(len(block) < _MIN_RECORD_BYTES for block in message.blocks):
            raise ChannelError(CloseCode.BAD_RECORD, "a block is too short to be a record")
        sibling.batch += message.blocks
        sibling.batch_bytes += sum(map(len, message.blocks))
        if sibling.batch_bytes > MAX_STATE_BYTES:
            raise ChannelError(CloseCode.OVER_BUDGET, "the own state is too large")
        if message.more:
            return
        blocks, sibling.batch, sibling.batch_bytes = sibling.batch, [], 0
        held = set(await self._env.store.read(lambda db: self._state(db).blocks()))
        records = await asyncio.to_thread(_verified, (one for one in blocks if one not in held))
        try:
            # The daemon must hear of what was stored, also if the connection ends meanwhile.
            await asyncio.shield(self._take(connection, records))
        except DomainError as error:
            # Later batches build on this one. The next connection brings all again.
            raise ChannelError(CloseCode.GOING_AWAY, "the own state could not be stored") from error
        sibling.is_heard = True
        self._env.store.changes.tell(Topic.SYNC)

    async def _take(self, connection: Connection, records: Sequence[Record]) -> None:
        def work(db: sqlite3.Connection) -> set[str]:
            if not self._is_own(db, connection):
                return set()
            state_is_back(db, now=self._env.now(), by_words=is_recovering(self._env.home / "keys"))
            return self._state(db).take(records)

        async with self._lock:
            self._note(await self._env.store.write(work))

    def _note(self, topics: set[str]) -> None:
        if topics:
            self._topics |= topics
            self._due.set()

    async def _settle(self) -> None:
        def work(db: sqlite3.Connection) -> tuple[set[str], dict[str, str | None]]:
            state = self._state(db)
            return state.sign_changes(), state.config_changes()

        async with self._lock:
            topics, settings = await self._env.store.write(work)
            for key, text in settings.items():
                try:
                    await (self._config.unset(key) if text is None else self._config.set(key, text))
                except (DomainError, OSError) as error:
                    log.event("devices.bad_setting", LogLevel.WARNING, key=key, error=str(error))
        topics, self._topics = topics | self._topics, set()
        if topics:
            for sibling in self._siblings.values():
                sibling.due.set()
            try:
                await self._changed(topics)
            except Exception:
                self._topics |= topics
                raise

    def _state(self, db: sqlite3.Connection) -> OwnState:
        return OwnState(db, self._env, self._config.personal())

    def _is_own(self, db: sqlite3.Connection, connection: Connection) -> bool:
        """Tell whether the peer still belongs to the user. It may have joined through a third device."""
        ingest(db, connection.peer.device_record, now=self._env.now())
        return connection.peer.device in devices_of(db, self._env.keys.author)


def _messages(blocks: Sequence[bytes]) -> Iterator[m.Own]:
    part: list[bytes] = []
    size = 0
    for block in blocks:
        if len(part) == m.MAX_FETCHED_RECORDS or size + len(block) > m.MAX_RECORD_BYTES:
            yield m.Own(tuple(part), more=True)
            part, size = [], 0
        part.append(block)
        size += len(block)
    if part:
        yield m.Own(tuple(part))


def _verified(blocks: Iterable[bytes]) -> list[Record]:
    records = []
    for block in blocks:
        try:
            record = decode_record(block)
            verify_record(record)
        except TooNew:
            continue
        except ValueError as error:
            raise ChannelError(CloseCode.BAD_RECORD, f"a record that is not valid: {error}") from error
        records.append(record)
    return records
