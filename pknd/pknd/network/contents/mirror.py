"""Copies of contents for the time when their authors are offline or gone (SPEC, Keeping, Copies)."""

import asyncio
import sqlite3
from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from functools import partial
from itertools import batched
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
from pknd.network.contents.mirror_plan import STATEMENT_LIFETIME_MS, CopyDuty, MirrorPlan, plan_mirror
from pknd.network.contents.small_contents import batch_small_contents, find_unavailable_blocks
from pknd.network.retention import Retention
from pknd.social.circles.control.work_report import circle_alerts
from pknd.social.circles.members.departures import write_sealed
from pknd.social.circles.members.guests import guest_alerts
from pknd.social.circles.membership import writing_key
from pknd.social.trust.view import CurrentView
from pknd.storage.config.file import ConfigFile
from pknd.storage.environment import Environment
from pknd.storage.store.changes import Topic
from pknd.storage.store.contents.circle_contents import CircleContent
from pknd.storage.store.contents.missing import missing_content_rows, missing_contents
from pknd.storage.store.records.lookup import get_record

_FIRST_RETRY_SECONDS = 1.0
_MAX_RETRY_SECONDS = 3600.0
CONTENT_LIMIT_DISK_DIVISOR = 10
"""Divisor of `max_disk` that gives the largest content that is copied for a trusted person.

A tenth of `max_disk` is always free as long as `Retention.has_room` returns True.
"""
TURN_SECONDS = 5.0
"""Base length of a turn. Members copy a circle's file in turns, so that not all fetch it at once.

A turn is longer for a larger file.
"""
_ASSUMED_BYTES_PER_SECOND = 2 * 1024 * 1024
_CIRCLE_FILES_DISK_FRACTION = 0.7
"""Share of `max_disk` up to which a circle's files are fetched. The rest is for its records and texts."""
_REPLAN_SECONDS = 600.0
_MIN_PAUSE_SECONDS = 0.5
_MAX_PAUSE_SECONDS = 30.0
_PAUSE_TO_PLANNING_RATIO = 10
"""Length of the pause between two passes, as a multiple of the time that planning took.

Planning is costly, because it lists all files of all circles.
"""
_TIME_SLICE_SECONDS = 2.0
"""Minimum time that each kind of fetching may run before a new plan is made.

The plan is renewed because other members may have copied some files in the meantime.
"""
_FETCH_TIMEOUT_SECONDS = 600.0
_BATCH_SIZE = 256
_WAKE_TOPICS = (Topic.CIRCLE_RECORDS, Topic.PEOPLE, Topic.SETTINGS, Topic.CONNECTIONS, Topic.ROOM)


class RetrySchedule:
    """Schedule of each record's next download attempt, with exponential backoff. `clock` returns seconds."""

    def __init__(self, clock: Callable[[], float]) -> None:
        self._clock = clock
        self._next_tries: dict[Cid, tuple[float, float]] = {}
        """The time of each record's next attempt, and the backoff before it."""

    def __len__(self) -> int:
        return len(self._next_tries)

    def seconds_until_due(self, record: Cid) -> float:
        """Return the seconds until a record is due."""
        return max(0.0, self._next_tries[record][0] - self._clock()) if record in self._next_tries else 0.0

    def record_attempts(self, records: Iterable[Cid]) -> None:
        for record_id in records:
            backoff = (
                min(2 * self._next_tries[record_id][1], _MAX_RETRY_SECONDS)
                if record_id in self._next_tries
                else _FIRST_RETRY_SECONDS
            )
            self._next_tries[record_id] = (self._clock() + backoff, backoff)

    def keep_only(self, records: Collection[Cid]) -> None:
        self._next_tries = {
            record_id: retry for record_id, retry in self._next_tries.items() if record_id in records
        }

    def retry_now(self) -> None:
        """Make all records due for a retry soon.

        The backoffs are not reset. This is called whenever a peer connects, which happens often in a large
        circle.
        """
        early_retry_at = self._clock() + _FIRST_RETRY_SECONDS
        self._next_tries = {
            record_id: (min(due_at, early_retry_at), backoff)
            for record_id, (due_at, backoff) in self._next_tries.items()
        }


class ContentMirror:
    """Service that keeps local copies of the contents of the user's circles.

    All texts are copied. Members take turns to copy the other files, so this machine copies only some of
    them.

    A helper (an always-on computer) copies all files of the circles. It also copies everything that trusted
    people publish.
    """

    def __init__(
        self,
        env: Environment,
        config: ConfigFile,
        people: CurrentView,
        network: Network,
        fetcher: Fetcher,
        retention: Retention,
        announce: Callable[[Sequence[Record]], None],
    ) -> None:
        self._env = env
        self._config = config
        self._people = people
        self._network = network
        self._fetcher = fetcher
        self._retention = retention
        self._announce_records = announce
        self._retries = RetrySchedule(env.monotonic)
        self._needed_since_by_file: dict[Cid, float] = {}
        self._texts_lacking_disk_space: dict[Cid, str] = {}
        """The texts that were not fetched for lack of disk space, as a map from record id to circle."""
        self._pause = _MIN_PAUSE_SECONDS
        self._seen_changes = 0
        self._neighbours: WeakSet[Connection] = WeakSet()
        self._wake = env.store.changes.wakeup(*_WAKE_TOPICS)
        self._helper_mode_wakeup = env.store.changes.wakeup(*_WAKE_TOPICS, Topic.MISSING_CONTENTS)

    def retry_now(self) -> None:
        """Try again soon the contents that no peer had, or that did not fit."""
        self._retries.retry_now()
        self._wake.set()
        self._helper_mode_wakeup.set()

    async def alerts(self) -> list[Alert]:
        view = self._people.view
        full_circles = set(self._texts_lacking_disk_space.values())
        alerts = await self._env.store.read(lambda db: circle_alerts(db, view, full_circles=full_circles))
        return [*guest_alerts(view, self._env.now()), *alerts]

    async def run(self) -> None:
        while True:
            has_work = self._config.config.helper or self._people.view.circles
            has_sources = self._network.connections or self._fetcher.fetch_from_mailbox
            delay = await self._run_pass() if has_work and has_sources else None
            await (self._helper_mode_wakeup if self._config.config.helper else self._wake).wait(delay)
            await asyncio.sleep(self._pause)

    async def _run_pass(self) -> float:
        """Do some of the work that is due, and return the seconds until there is more."""
        neighbours = {
            connection
            for connection in self._network.connections.values()
            if connection.peer.author in self._people.view.neighbours
        }
        changes = self._env.store.changes.count(Topic.SETTINGS, Topic.ROOM)
        if changes != self._seen_changes or neighbours.difference(self._neighbours):
            self._retries.retry_now()
        self._seen_changes = changes
        self._neighbours = WeakSet(neighbours)
        plan = await self._make_plan()
        trusted_ids = await self._find_missing_trusted_contents()
        # The fetcher downloads the short texts, in larger batches.
        short_texts = [text for text in plan.texts if text.is_head and text.size <= BACKGROUND_BYTES]
        texts = [text for text in plan.texts if not text.is_head or text.size > BACKGROUND_BYTES]
        self._texts_lacking_disk_space = {
            text.id: text.circle for text in texts if text.id in self._texts_lacking_disk_space
        }
        if short_texts and not await self._retention.has_room():
            self._texts_lacking_disk_space |= {text.id: text.circle for text in short_texts}
        pending_ids = [*trusted_ids, *(text.id for text in texts)]
        self._retries.keep_only({*pending_ids, *self._needed_since_by_file})
        await self._announce_copies(plan.lost_files, is_stored=False)
        await self._fetch_texts(self._filter_due(texts))
        await self._fetch_files([duty for duty in plan.files if not self._seconds_until_duty(duty)])
        for cid, _ in zip(
            [record_id for record_id in trusted_ids if not self._retries.seconds_until_due(record_id)],
            self._time_slice(),
            strict=False,
        ):
            if self._config.config.helper and await self._retention.has_room():
                await self._fetch(cid)
            self._retries.record_attempts([cid])
        return min(
            [
                _REPLAN_SECONDS,
                *map(self._retries.seconds_until_due, pending_ids),
                *map(self._seconds_until_duty, plan.files),
            ]
        )

    async def _make_plan(self) -> MirrorPlan:
        env = self._env
        view = self._people.view
        is_helper_mode = self._config.config.helper
        started_at = self._env.monotonic()
        plan = await env.store.read(
            lambda db: plan_mirror(db, view, env.keys.device, helper=is_helper_mode, now=env.now())
        )
        self._pause = min(
            max(_MIN_PAUSE_SECONDS, _PAUSE_TO_PLANNING_RATIO * (env.monotonic() - started_at)),
            _MAX_PAUSE_SECONDS,
        )
        self._needed_since_by_file = {
            file.id: self._needed_since_by_file.get(file.id, started_at) for _, file in plan.files
        }
        return plan

    async def _find_missing_trusted_contents(self) -> list[Cid]:
        config = self._config.config
        if not config.helper or not await self._retention.has_room():
            return []
        trusted = self._people.view.trusted
        max_size = config.disk_limit(self._env.home) // CONTENT_LIMIT_DISK_DIVISOR
        missing = await self._env.store.read(
            lambda db: [
                content.id
                for content in missing_contents(db, missing_content_rows(db))
                if content.author in trusted and content.size <= max_size
            ]
        )
        return missing[: _BATCH_SIZE + len(self._retries)]

    def _filter_due(self, contents: Sequence[CircleContent]) -> list[CircleContent]:
        return [content for content in contents if not self._retries.seconds_until_due(content.id)]

    def _seconds_until_duty(self, duty: CopyDuty) -> float:
        turns, file = duty
        due_at = self._needed_since_by_file[file.id] + turns * (
            TURN_SECONDS + file.size / _ASSUMED_BYTES_PER_SECOND
        )
        return max(due_at - self._env.monotonic(), self._retries.seconds_until_due(file.id))

    def _time_slice(self) -> Iterator[None]:
        """Yield until the time for one kind of work is used up."""
        deadline = self._env.monotonic() + max(_TIME_SLICE_SECONDS, self._pause)
        while self._env.monotonic() < deadline:
            yield

    async def _fetch_texts(self, texts: Sequence[CircleContent]) -> None:
        done_rows = set[int]()
        peers = list(self._network.connections.values())
        for part in batched([text for text in texts if text.size <= BACKGROUND_BYTES], _BATCH_SIZE):
            if await self._retention.has_room(sum(text.size for text in part)):
                for request in batch_small_contents(
                    await self._env.store.read(partial(_read_records, contents=part))
                ):
                    done_rows.update(await self._fetcher.fetch_small(request))
                unavailable = await find_unavailable_blocks(
                    peers, {text.payload for text in part if text.row not in done_rows}
                )
                for text in (text for text in part if text.payload in unavailable):
                    self._retries.record_attempts([text.id])
                    self._texts_lacking_disk_space.pop(text.id, None)
                    done_rows.add(text.row)
        for pending_text, _ in zip(
            [text for text in texts if text.row not in done_rows], self._time_slice(), strict=False
        ):
            if await self._retention.has_room(pending_text.size):
                self._texts_lacking_disk_space.pop(pending_text.id, None)
                await self._fetch(pending_text.id)
            else:
                self._texts_lacking_disk_space[pending_text.id] = pending_text.circle
            self._retries.record_attempts([pending_text.id])

    async def _fetch_files(self, duties: Sequence[CopyDuty]) -> None:
        stored_files = []
        for (turns_to_wait, file), _ in zip(duties, self._time_slice(), strict=False):
            # Only the members whose turn is first dial a holder. Hundreds would displace its neighbours.
            if file.is_stored or (
                await self._retention.has_room(file.size, _CIRCLE_FILES_DISK_FRACTION)
                and await self._fetch(file.id, dial=not turns_to_wait)
            ):
                stored_files.append(file)
            self._retries.record_attempts([file.id])
        await self._announce_copies(stored_files, is_stored=True)

    async def _fetch(self, version: Cid, *, dial: bool = False) -> bool:
        stored = await self._env.store.read(lambda db: get_record(db, version))
        try:
            return stored is not None and await self._fetcher.fetch(stored, _FETCH_TIMEOUT_SECONDS, dial=dial)
        except DomainError as error:
            log.event("fetch.failed", LogLevel.WARNING, error=error.message)
            return False

    async def _announce_copies(self, files: Sequence[CircleContent], *, is_stored: bool) -> None:
        """Tell the circles' members that this machine has copies of these files, or no longer has them."""

        def write_statements(db: sqlite3.Connection) -> list[Record]:
            written: list[Record] = []
            for circle in {file.circle for file in files}:
                if (key := writing_key(db, self._people.view, circle)) is not None:
                    fields = copies_fields(
                        (file.id for file in files if file.circle == circle), held=is_stored
                    )
                    written += write_sealed(
                        db,
                        self._env,
                        circle,
                        key,
                        KIND,
                        fields,
                        expires=self._env.now() + STATEMENT_LIFETIME_MS,
                    )
            return written

        # After a restore the circle's key may be an outdated one.
        if files and not self._env.store.pause.is_active:
            self._announce_records(await self._env.store.write(write_statements))


def _read_records(db: sqlite3.Connection, contents: Sequence[CircleContent]) -> list[Record]:
    return [stored.record for content in contents if (stored := get_record(db, content.id)) is not None]
