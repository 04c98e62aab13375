"""Background checking of newly stored items, for news and for matches with saved searches.

Items wait in a queue, and are checked in order of arrival, so storing is never delayed. Items that are
unchecked when the daemon stops are checked at its next start.
"""

import asyncio
import sqlite3
from collections.abc import Callable, Sequence
from dataclasses import field, replace

from cachetools import FIFOCache

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.news import NewsReason, WatchMatch
from pkn_protocol.control.steps import NextStep, Notice, Step
from pkn_protocol.pages.history import is_retagging
from pkn_protocol.records.circles import only_member
from pkn_protocol.records.drops import KIND as DROP
from pkn_protocol.records.model import ITEM_KINDS
from pkn_protocol.records.places import KIND as PLACE
from pkn_protocol.values import dataclass, value_class
from pknd.base import log
from pknd.base.errors import DomainError
from pknd.inbox.addressed import (
    accepted_versions,
)
from pknd.inbox.arrival_facts import ArrivalFacts
from pknd.inbox.events import NewsEvent, detect_event, detect_late_version
from pknd.inbox.kept_notes import detect_note_event
from pknd.inbox.saved_searches import NewItems
from pknd.inbox.watched_changes import WatchedChanges, WatchEffect
from pknd.items.reading.summaries import SourceDevices, summary_fields, summary_of
from pknd.search.matching.judging.answering import is_enclosed
from pknd.search.matching.matcher import MatcherFactory
from pknd.search.matching.reading.texts import (
    MISSING_TEXT,
    ItemTextReader,
    LoadedText,
    cached_text_loader,
)
from pknd.social.trust.view import CurrentView, PeopleView
from pknd.storage.environment import Environment
from pknd.storage.store.changes import Topic
from pknd.storage.store.news.arrivals import QueuedArrival, arrivals_after, delete_arrivals, previous_arrival
from pknd.storage.store.news.awaited_texts import AwaitedText, record_matches
from pknd.storage.store.news.rules import reason_for, reason_for_event
from pknd.storage.store.news.unread import FoundNews, has_unread_news, put_news
from pknd.storage.store.news.watches import SavedWatch, saved_watches
from pknd.storage.store.records.lookup import AnyRecord, StoredRecord, get_by_rowid, get_record

MAX_WATCHERS = 64
"""The most clients that may stream a search's new matches at one time.

Each client needs a queue, and every new record must be checked against its search.
"""
MATCH_QUEUE_SIZE = 256
"""Size of each stream's queue of unread matches. Further matches are counted but dropped."""
_MAX_REMEMBERED_MATCHES = 10_000
"""The number of reported matches that a stream remembers, so that it reports none twice.

An item is matched a second time when its full text arrives.
"""
_BATCH_SIZE = 500
_DEQUEUE_BATCH_SIZE = 1_000
"""The number of checked records without news that are removed from the queue in one write.

A write for each record would cost more than checking these records again after a restart.
"""


@dataclass(slots=True, eq=False)
class Watcher:
    """A client that streams the new matches of a search."""

    search: SavedWatch
    """The search whose matches are streamed."""
    queue: asyncio.Queue[WatchMatch] = field(default_factory=lambda: asyncio.Queue(MATCH_QUEUE_SIZE))
    missed_count: int = 0
    """The number of matches that were dropped because `queue` was full."""
    reported_ids: FIFOCache[str, None] = field(default_factory=lambda: FIFOCache(_MAX_REMEMBERED_MATCHES))

    def notify(self, match: WatchMatch) -> None:
        if match.id in self.reported_ids:
            return
        self.reported_ids[match.id] = None
        try:
            self.queue.put_nowait(match)
        except asyncio.QueueFull:
            self.missed_count += 1


@dataclass(slots=True)
class _BatchSearchMatches:
    """The matches that a batch of new records has with saved searches and with streamed searches."""

    saved_by_arrival: dict[int, list[int]] = field(default_factory=dict)
    """The numbers of the saved searches that each record matches, by the record's number in the queue."""
    for_watchers: list[tuple[Watcher, WatchMatch]] = field(default_factory=list)
    awaited_texts: list[tuple[int, AwaitedText, bool]] = field(default_factory=list)
    """The arguments of `record_matches` for each item whose full text is missing, or was until now."""


@value_class
class _CheckedBatch:
    """Result of checking a batch of new records for news.

    `last_seq` is the last record's number in arrival order.
    """

    last_seq: int
    count: int
    news: tuple[FoundNews, ...]
    matches: _BatchSearchMatches
    watched_changes: WatchedChanges


class NewsCollector:
    """Background task that checks newly stored records for news, and for matches with saved searches.

    `may_know(db, question)` tells whether the user is likely to know the answer to another person's question.
    """

    def __init__(
        self,
        env: Environment,
        people: CurrentView,
        holders: Callable[[], SourceDevices],
        may_know: Callable[[sqlite3.Connection, StoredRecord], bool],
        matchers: MatcherFactory,
    ) -> None:
        self._env = env
        self._people = people
        self._holders = holders
        self._matchers = matchers
        self._may_know = may_know
        self._texts = ItemTextReader(env.store.files)
        self._checked_seq = 0
        self._dequeued_seq = 0
        self._arrival_wakeup = env.store.changes.wakeup(Topic.ARRIVALS)
        self._idle = asyncio.Event()
        self._check_lock = asyncio.Lock()
        self._watchers: set[Watcher] = set()

    async def run(self) -> None:
        """Check newly stored records for news, until the daemon stops."""
        self._arrival_wakeup.set()
        while True:
            await self._arrival_wakeup.wait()
            while await self._process_next_batch():
                pass
            if not self._arrival_wakeup.is_set():
                self._idle.set()

    async def wait_until_caught_up(self, *, seconds: float) -> None:
        """Wait up to `seconds` until all records stored so far are checked for news."""
        # Readers see a commit before the writer's thread has announced it.
        self._arrival_wakeup.set()
        self._idle.clear()
        try:
            async with asyncio.timeout(seconds):
                await self._idle.wait()
        except TimeoutError:
            return

    async def add_watcher(self, watcher: Watcher) -> None:
        """Subscribe a watcher to new matches.

        Every record that is stored after this call returns is checked against the watcher's search.

        Raises:
            DomainError: there are too many watchers already.
        """
        # A check that is in progress does not know the new watcher, so wait for its end.
        async with self._check_lock:
            if len(self._watchers) >= MAX_WATCHERS:
                raise DomainError(
                    ErrorCode.TOO_MANY,
                    f"{MAX_WATCHERS} questions are being watched already, the maximum",
                    Notice("end one of them", NextStep(Step.SAVE_WATCH)),
                )
            self._watchers.add(watcher)

    def remove_watcher(self, watcher: Watcher) -> None:
        self._watchers.discard(watcher)

    async def _process_next_batch(self) -> bool:
        """Check the next batch of new records. Return whether more may be waiting."""
        async with self._check_lock:
            return await self._process_batch_locked()

    async def _process_batch_locked(self) -> bool:
        """Check one batch, store its news and notify the watchers. The caller holds `_check_lock`."""
        watchers = tuple(self._watchers)
        batch = await self._env.store.read(lambda db: self._check_batch(db, watchers))
        if batch.count == 0:
            return False

        def save(db: sqlite3.Connection) -> None:
            batch.watched_changes.save(db)
            for seq, state, is_final in batch.matches.awaited_texts:
                record_matches(db, seq, state, is_final=is_final)
            put_news(db, batch.news, last_seq=batch.last_seq)

        if batch.news or batch.matches.awaited_texts or batch.watched_changes.has_moved_watches:
            await self._env.store.write(save)
            self._dequeued_seq = batch.last_seq
        elif batch.last_seq - self._dequeued_seq >= _DEQUEUE_BATCH_SIZE:
            await self._env.store.write(lambda db: delete_arrivals(db, batch.last_seq))
            self._dequeued_seq = batch.last_seq
        self._checked_seq = batch.last_seq
        for watcher, match in batch.matches.for_watchers:
            watcher.notify(match)
        return batch.count == _BATCH_SIZE

    def _check_batch(self, db: sqlite3.Connection, watchers: tuple[Watcher, ...]) -> _CheckedBatch:
        """Read the next batch of new records, and find its news and matches. Nothing is written."""
        arrivals = arrivals_after(db, self._checked_seq, limit=_BATCH_SIZE)
        view = self._people.view
        blocked_people = view.blocked
        # An enclosure needs no news entry, because the answer that names it has one.
        candidates = _without_retaggings(
            db, [arrival for arrival in arrivals if not _is_enclosed(db, arrival)]
        )
        matches = self._find_matches(db, candidates, watchers)
        watched_changes = WatchedChanges(db, view.me)
        news: list[FoundNews] = []
        for arrival in candidates:
            watch_numbers = tuple(matches.saved_by_arrival.get(arrival.seq, ()))
            if arrival.is_text:
                news += [FoundNews(arrival.seq, arrival.rowid, None, watch_numbers)] if watch_numbers else []
                continue
            is_deletion_or_placement = arrival.kind in (DROP, PLACE)
            if not arrival.is_shown:
                news += _news_of_unshown_record(db, arrival, view)
            if not (arrival.is_shown or is_deletion_or_placement) or arrival.author in blocked_people:
                continue
            try:
                event, effect = detect_event(db, arrival, view.me), watched_changes.find_effect(db, arrival)
                facts = ArrivalFacts(db, arrival, view, self._may_know, is_watched=effect.is_watched)
                if effect.move_event is not None and arrival.author != view.me:
                    event = event or NewsEvent(effect.move_event, arrival.author)
                if event is not None and event.actor not in blocked_people:
                    news.append(_news_for_event(arrival, facts, event, effect))
                if is_deletion_or_placement or arrival.is_merge_version:
                    continue
                # A version that was replaced is not shown, but tells whether the newer one is a change.
                reason = reason_for(facts)
                answer = get_by_rowid(db, arrival.rowid) if reason is NewsReason.ANSWER else None
                covered_rowids = () if answer is None else tuple(accepted_versions(db, answer, view.me))
            except sqlite3.Error, OSError:
                raise
            except Exception as error:
                # One faulty record must not keep the later ones from being checked.
                log.failure("news.not_looked_at", error, arrival=arrival.seq)
                continue
            if event is None and (reason is not None or watch_numbers):
                news_entry = FoundNews(arrival.seq, arrival.rowid, reason, watch_numbers, covered_rowids)
                if effect.is_watched and reason in (NewsReason.VERSION, NewsReason.COMMENT):
                    news_entry = replace(news_entry, is_watched=True, since=effect.previous_version)
                news.append(news_entry)
        last_seq = arrivals[-1].seq if arrivals else self._checked_seq
        return _CheckedBatch(last_seq, len(arrivals), tuple(news), matches, watched_changes)

    def _find_matches(
        self, db: sqlite3.Connection, arrivals: Sequence[QueuedArrival], watchers: Sequence[Watcher]
    ) -> _BatchSearchMatches:
        matches = _BatchSearchMatches()
        view = self._people.view
        now = self._env.now()
        holders = self._holders()
        searches = [
            *((watch, None) for watch in saved_watches(db)),
            *((watcher.search, watcher) for watcher in watchers),
        ]
        if not (searches and any(arrival.kind in ITEM_KINDS for arrival in arrivals)):
            return matches
        items = NewItems(db, arrivals, view, self._matchers, cached_text_loader(self._text_of))
        for watch, watcher in searches:
            try:
                for arrival, is_match_confirmed in items.find_matches(watch, now):
                    if watcher is None:
                        matches.saved_by_arrival.setdefault(arrival.seq, []).append(watch.number)
                    elif stored := get_by_rowid(db, arrival.rowid):
                        matches.for_watchers.append(
                            (watcher, _build_match(db, stored, view, holders, confirmed=is_match_confirmed))
                        )
            except sqlite3.Error, OSError:
                raise
            except Exception as error:
                # A later release may have saved it. It must not hold up the other news.
                log.failure("news.not_matched", error, watch=watch.number)
        matches.awaited_texts += items.awaited_texts()
        return matches

    def _text_of(self, db: sqlite3.Connection, version: AnyRecord) -> LoadedText:
        try:
            return self._texts.read_text(db, version)
        except OSError as error:
            # One unreadable file must not keep the later records from being checked.
            log.failure("news.unreadable", error, record=version.rowid)
            return MISSING_TEXT


def _news_of_unshown_record(
    db: sqlite3.Connection, arrival: QueuedArrival, view: PeopleView
) -> list[FoundNews]:
    """Find the news of a late version, or of a status about a kept note."""
    event = detect_late_version(db, arrival, view.me) or detect_note_event(db, arrival, view)
    if event is None:
        return []
    return [FoundNews(arrival.seq, arrival.rowid, NewsReason.VERSION, event=event.name, actor=event.actor)]


def _news_for_event(
    arrival: QueuedArrival, facts: ArrivalFacts, event: NewsEvent, effect: WatchEffect
) -> FoundNews:
    is_watched = effect.is_watched or effect.move_event is not None
    reason = reason_for_event(event.name, facts, is_watched=is_watched)
    return FoundNews(
        arrival.seq, arrival.rowid, reason, event=event.name, actor=event.actor, is_watched=is_watched
    )


def _without_retaggings(db: sqlite3.Connection, arrivals: Sequence[QueuedArrival]) -> list[QueuedArrival]:
    """Leave out the versions that only change tags, unless they replace a version that is unread."""
    kept = []
    kept_rows = set[int]()
    for arrival in arrivals:
        is_edit = arrival.is_later_version and arrival.kind in ITEM_KINDS and not arrival.is_text
        before = _version_before_retagging(db, arrival) if is_edit else None
        if before is None or before in kept_rows or has_unread_news(db, before):
            kept.append(arrival)
            kept_rows.add(arrival.rowid)
    return kept


def _version_before_retagging(db: sqlite3.Connection, arrival: QueuedArrival) -> int | None:
    """Return the row of the version that an arrival merely gives other tags, if it does."""
    if (new := get_by_rowid(db, arrival.rowid)) is None or not new.record.replaces:
        return None
    # Outside teams, a reader who was away never gets the versions in between.
    old = get_record(db, new.record.replaces[0]) or previous_arrival(db, arrival)
    return old.rowid if old and is_retagging(old.record, new.record) else None


def _is_enclosed(db: sqlite3.Connection, arrival: QueuedArrival) -> bool:
    """Tell whether a record is a note sent along with an answer, or a picture in a note for one person."""
    stored = get_by_rowid(db, arrival.rowid) if arrival.audience and only_member(arrival.audience) else None
    return stored is not None and is_enclosed(stored.record)


def _build_match(
    db: sqlite3.Connection, stored: StoredRecord, view: PeopleView, holders: SourceDevices, *, confirmed: bool
) -> WatchMatch:
    return WatchMatch(**summary_fields(summary_of(db, stored, view, holders)), confirmed=confirmed)
