"""Copies of contents for the time when their authors are offline or gone (SPEC, Keeping, Copies)."""

from __future__ import annotations

import asyncio
import sqlite3
from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from functools import partial
from weakref import WeakSet

from pkn_protocol.control.status import Alert, LogLevel
from pkn_protocol.records.copies import KIND, copies_fields
from pkn_protocol.records.ids import Cid
from pkn_protocol.records.model import Record
from pknd.base import log
from pknd.base.errors import DomainError
from pknd.network.channel.connection import Connection
from pknd.network.channel.network import Network
from pknd.network.contents.fetcher import BACKGROUND_BYTES, Fetcher
from pknd.network.contents.mirror_plan import LIFETIME_MS, Duty, MirrorPlan, plan_mirror
from pknd.network.contents.small_contents import in_requests, lacked_by_all
from pknd.network.retention import Retention
from pknd.social.circles.departures import write_sealed
from pknd.social.circles.membership import writing_key
from pknd.social.circles.work_report import circle_alerts
from pknd.social.trust.view import CurrentView
from pknd.storage.config.file import ConfigFile
from pknd.storage.environment import Environment
from pknd.storage.store.changes import Topic
from pknd.storage.store.contents.circle_contents import Content
from pknd.storage.store.contents.missing import missing_contents, missing_rows
from pknd.storage.store.records.lookup import get
from pknd.storage.store.rows import parts

_FIRST_SECONDS, _MAX_RETRY_SECONDS = 1.0, 3600.0
LARGEST_SHARE = 10
"""A trusted person's content may take a tenth of `max_disk`. So much is free while `has_room` holds."""
TURN_SECONDS, _TURN_BYTES_A_SECOND = 5.0, 2 * 1024 * 1024
_FILES_SHARE = 0.7
"""Of the room, up to which a circle's files are fetched. The rest is for its records and texts."""
_AGAIN_SECONDS = 600.0
_PAUSE_SECONDS, _MAX_PAUSE_SECONDS = 0.5, 30.0
_PAUSE_FACTOR = 10
"""A plan reads all files of all circles. The pause after it is so many times as long."""
_STEP_SECONDS = 2.0
"""Least time for each kind of work before the next plan. Other members may have made copies by then."""
_PATIENCE_SECONDS = 600.0
_BATCH = 256
_TOPICS = (Topic.CIRCLE_RECORDS, Topic.PEOPLE, Topic.SETTINGS, Topic.CONNECTIONS)


class Retries:
    """The time of each record's next try; `clock` gives seconds."""

    def __init__(self, clock: Callable[[], float]) -> None:
        self._clock = clock
        self._tries: dict[Cid, tuple[float, float]] = {}
        """The time at which each is due, and the pause before that."""

    def __len__(self) -> int:
        return len(self._tries)

    def wait(self, record: Cid) -> float:
        """Return the seconds until a record is due."""
        return max(0.0, self._tries[record][0] - self._clock()) if record in self._tries else 0.0

    def tried(self, records: Iterable[Cid]) -> None:
        for one in records:
            pause = min(2 * self._tries[one][1], _MAX_RETRY_SECONDS) if one in self._tries else _FIRST_SECONDS
            self._tries[one] = (self._clock() + pause, pause)

    def keep_only(self, records: Collection[Cid]) -> None:
        self._tries = {one: known for one, known in self._tries.items() if one in records}

    def retry_now(self) -> None:
        """Make all due soon, but keep their pauses: in a large circle peers connect all the time."""
        soon = self._clock() + _FIRST_SECONDS
        self._tries = {one: (min(due, soon), pause) for one, (due, pause) in self._tries.items()}


class ContentMirror:
    """Fetcher of all texts of the user's circles, and of their files in its turn.

    A helper fetches all those files, and all that trusted people publish.
    """

    def __init__(
        self,
        env: Environment,
        config: ConfigFile,
        people: CurrentView,
        network: Network,
        fetcher: Fetcher,
        room: Retention,
        announce: Callable[[Sequence[Record]], None],
    ) -> None:
        self._env = env
        self._config = config
        self._people = people
        self._network = network
        self._fetcher = fetcher
        self._room = room
        self._announce = announce
        self._retries = Retries(env.monotonic)
        self._needed_since: dict[Cid, float] = {}
        self._without_room: dict[Cid, str] = {}
        """Texts that did not fit, each with its circle."""
        self._pause = _PAUSE_SECONDS
        self._settings = config.config
        self._neighbours: WeakSet[Connection] = WeakSet()
        self._wake = env.store.changes.wakeup(*_TOPICS)
        self._helper_wake = env.store.changes.wakeup(*_TOPICS, Topic.MISSING_CONTENTS)

    def retry_now(self) -> None:
        """Try again soon the contents that no peer had, or that did not fit."""
        self._retries.retry_now()
        self._wake.set()
        self._helper_wake.set()

    async def alerts(self) -> list[Alert]:
        view, full = self._people.view, set(self._without_room.values())
        return await self._env.store.read(lambda db: circle_alerts(db, view, without_room=full))

    async def run(self) -> None:
        while True:
            has_work = self._config.config.helper or self._people.view.circles
            has_sources = self._network.connections or self._fetcher.from_mailbox
            wait = await self._turn() if has_work and has_sources else None
            await (self._helper_wake if self._config.config.helper else self._wake).wait(wait)
            await asyncio.sleep(self._pause)

    async def _turn(self) -> float:
        """Do some of the work that is due, and return the seconds until there is more."""
        near = {
            one
            for one in self._network.connections.values()
            if one.peer.author in self._people.view.neighbours
        }
        if self._settings is not self._config.config or near.difference(self._neighbours):
            self._retries.retry_now()
        self._settings, self._neighbours = self._config.config, WeakSet(near)
        plan, of_trusted = await self._plan(), await self._missing_of_trusted()
        # The fetcher brings these, in larger steps.
        short = [one for one in plan.texts if one.is_head and one.size <= BACKGROUND_BYTES]
        texts = [one for one in plan.texts if not one.is_head or one.size > BACKGROUND_BYTES]
        self._without_room = {one.id: one.circle for one in texts if one.id in self._without_room}
        if short and not await self._room.has_room():
            self._without_room |= {one.id: one.circle for one in short}
        pending = [*of_trusted, *(one.id for one in texts)]
        self._retries.keep_only({*pending, *self._needed_since})
        await self._state(plan.lost, held=False)
        await self._fetch_texts(self._due(texts))
        await self._fetch_files([duty for duty in plan.files if not self._wait_for(duty)])
        for cid, _ in zip(
            [one for one in of_trusted if not self._retries.wait(one)], self._step(), strict=False
        ):
            if self._config.config.helper and await self._room.has_room():
                await self._fetch(cid)
            self._retries.tried([cid])
        return min([_AGAIN_SECONDS, *map(self._retries.wait, pending), *map(self._wait_for, plan.files)])

    async def _plan(self) -> MirrorPlan:
        env, view, helper, began = (
            self._env,
            self._people.view,
            self._config.config.helper,
            self._env.monotonic(),
        )
        plan = await env.store.read(
            lambda db: plan_mirror(db, view, env.keys.device, helper=helper, now=env.now())
        )
        self._pause = min(max(_PAUSE_SECONDS, _PAUSE_FACTOR * (env.monotonic() - began)), _MAX_PAUSE_SECONDS)
        self._needed_since = {one.id: self._needed_since.get(one.id, began) for _, one in plan.files}
        return plan

    async def _missing_of_trusted(self) -> list[Cid]:
        config = self._config.config
        if not config.helper or not await self._room.has_room():
            return []
        trusted, most = self._people.view.trusted, config.disk_ceiling(self._env.home) // LARGEST_SHARE
        missing = await self._env.store.read(
            lambda db: [
                lack.id
                for lack in missing_contents(db, missing_rows(db))
                if lack.author in trusted and lack.size <= most
            ]
        )
        return missing[: _BATCH + len(self._retries)]

    def _due(self, contents: Sequence[Content]) -> list[Content]:
        return [one for one in contents if not self._retries.wait(one.id)]

    def _wait_for(self, duty: Duty) -> float:
        turns, one = duty
        due = self._needed_since[one.id] + turns * (TURN_SECONDS + one.size / _TURN_BYTES_A_SECOND)
        return max(due - self._env.monotonic(), self._retries.wait(one.id))

    def _step(self) -> Iterator[None]:
        """Yield until the time for one kind of work is used up."""
        until = self._env.monotonic() + max(_STEP_SECONDS, self._pause)
        while self._env.monotonic() < until:
            yield

    async def _fetch_texts(self, texts: Sequence[Content]) -> None:
        done, peers = set[int](), list(self._network.connections.values())
        for part in parts([one for one in texts if one.size <= BACKGROUND_BYTES], _BATCH):
            if await self._room.has_room(sum(one.size for one in part)):
                for request in in_requests(await self._env.store.read(partial(_records, contents=part))):
                    done.update(await self._fetcher.fetch_small(request))
                lacked = await lacked_by_all(peers, {text.payload for text in part if text.row not in done})
                for text in (text for text in part if text.payload in lacked):
                    self._retries.tried([text.id])
                    self._without_room.pop(text.id, None)
                    done.add(text.row)
        for one, _ in zip([one for one in texts if one.row not in done], self._step(), strict=False):
            if await self._room.has_room(one.size):
                self._without_room.pop(one.id, None)
                await self._fetch(one.id)
            else:
                self._without_room[one.id] = one.circle
            self._retries.tried([one.id])

    async def _fetch_files(self, duties: Sequence[Duty]) -> None:
        here = []
        for (turns, one), _ in zip(duties, self._step(), strict=False):
            # Only the first in the order dial a holder. Hundreds would push out its neighbours.
            if one.is_here or (
                await self._room.has_room(one.size, _FILES_SHARE)
                and await self._fetch(one.id, dial=not turns)
            ):
                here.append(one)
            self._retries.tried([one.id])
        await self._state(here, held=True)

    async def _fetch(self, version: Cid, *, dial: bool = False) -> bool:
        held = await self._env.store.read(lambda db: get(db, version))
        try:
            return held is not None and await self._fetcher.fetch(held, _PATIENCE_SECONDS, dial=dial)
        except DomainError as error:
            log.event("fetch.failed", LogLevel.WARNING, error=error.message)
            return False

    async def _state(self, files: Sequence[Content], *, held: bool) -> None:
        """Tell the members that files are here, or no longer."""

        def work(db: sqlite3.Connection) -> list[Record]:
            written: list[Record] = []
            for circle in {one.circle for one in files}:
                if (key := writing_key(db, self._people.view, circle)) is not None:
                    fields = copies_fields((one.id for one in files if one.circle == circle), held=held)
                    written += write_sealed(
                        db, self._env, circle, key, KIND, fields, expires=self._env.now() + LIFETIME_MS
                    )
            return written

        # After a restore the circle's key may be an outdated one.
        if files and not self._env.store.pause.is_on:
            self._announce(await self._env.store.write(work))


def _records(db: sqlite3.Connection, contents: Sequence[Content]) -> list[Record]:
    return [held.record for one in contents if (held := get(db, one.id)) is not None]
