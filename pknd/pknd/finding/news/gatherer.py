"""Queue of stored items not yet checked for news and for matches with saved questions.

Items are checked in order of arrival, in the background, so storing is never delayed. Items left unchecked
when the daemon stops are checked at its next start.
"""

from __future__ import annotations

import asyncio
import sqlite3
from collections.abc import Callable, Sequence
from dataclasses import field, replace

from cachetools import FIFOCache

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.news import RESTORED, TRASHED, WatchMatch
from pkn_protocol.control.sign_offs import READ
from pkn_protocol.control.steps import NextStep, Notice, Step
from pkn_protocol.records.circles import only_member
from pkn_protocol.records.drops import KIND as DROP
from pkn_protocol.records.ids import AuthorId, Cid
from pkn_protocol.records.model import ITEM_KINDS, Comment, Item
from pkn_protocol.records.places import KIND as PLACE
from pkn_protocol.records.referrals import PASSED_ON, is_kept
from pkn_protocol.search.news import REMARKS, Arrival, Reason, reason_for
from pkn_protocol.values import dataclass, value_class
from pknd.base import log
from pknd.base.errors import DomainError
from pknd.finding.news.addressed import (
    accepted_versions,
    ends_solution,
    is_accepted_change,
    is_answer,
    is_new_mention,
    is_only_carried,
    other_wordings,
)
from pknd.finding.news.events import Event, event_of, late_event
from pknd.finding.news.questions import NewItems
from pknd.finding.news.watched_changes import Concern, WatchedChanges
from pknd.finding.search.matching.answering import is_enclosed
from pknd.finding.search.matching.matcher import Matchers
from pknd.finding.search.matching.texts import Texts, once_read
from pknd.library.reading.summaries import Holders, fields_of, summary_of
from pknd.social.trust.view import CurrentView, PeopleView
from pknd.storage.environment import Environment
from pknd.storage.store.changes import Topic
from pknd.storage.store.news.arrivals import Came, arrivals_after, forget_arrivals
from pknd.storage.store.news.awaited_texts import Awaited, note_matches
from pknd.storage.store.news.unread import FoundNews, put_news, was_seen
from pknd.storage.store.news.watches import SavedWatch, saved_watches
from pknd.storage.store.records.distinct import distinct_records
from pknd.storage.store.records.fields import STATUS_MARK
from pknd.storage.store.records.lookup import StoredRecord, get, get_row
from pknd.storage.store.records.relayed import passed_on_by
from pknd.storage.store.records.remarks import REMARKS as IS_REMARK
from pknd.storage.store.sources.feeds import is_feed_news

MAX_WATCHERS = 64
"""Maximum number of open match streams. Each needs a queue, and a check of every new record."""
MATCHES_WAITING = 256
"""Size of each stream's queue of unread matches. Further matches are counted but dropped."""
_MAX_TOLD = 10_000
"""Matches that a stream remembers, since an item is matched again when its text arrives."""
_AT_ONCE = 500
_OTHER_ACTS = "('drop', 'hidden', 'relayed')"
_IS_SIGNATURE = f"mark IS '{READ}'"
"""SQL test for an "I have read this" comment, which does not subscribe its writer to the item's edits.

A whole team signs. The person who asked for signatures decides whether an edit concerns the signers.
"""
_LOOKED_AT_KEPT = 1_000
"""Batch size for dequeuing records that gave no news. A write for each would cost more than a recheck."""


@dataclass(slots=True, eq=False)
class Watcher:
    """Client that streams new matches of a search. `missed` counts the matches lost to a full `queue`."""

    question: SavedWatch
    queue: asyncio.Queue[WatchMatch] = field(default_factory=lambda: asyncio.Queue(MATCHES_WAITING))
    missed: int = 0
    told: FIFOCache[str, None] = field(default_factory=lambda: FIFOCache(_MAX_TOLD))

    def tell(self, match: WatchMatch) -> None:
        if match.id in self.told:
            return
        self.told[match.id] = None
        try:
            self.queue.put_nowait(match)
        except asyncio.QueueFull:
            self.missed += 1


@dataclass(slots=True)
class _Matches:
    """The numbers of matching saved questions by arrival, the matches for streams, and the awaited texts."""

    saved: dict[int, list[int]] = field(default_factory=dict)
    told: list[tuple[Watcher, WatchMatch]] = field(default_factory=list)
    awaited: list[tuple[int, Awaited, bool]] = field(default_factory=list)


@value_class
class _Looked:
    """Result of checking a batch of new records for news.

    `upto` is the last record's number in arrival order.
    """

    upto: int
    count: int
    news: tuple[FoundNews, ...]
    matches: _Matches
    watched: WatchedChanges


class Gatherer:
    """Background task that checks newly stored records for news, and for matches with saved searches.

    `may_know(db, question)` tells whether the user is likely to know the answer to another person's question.
    """

    def __init__(
        self,
        env: Environment,
        people: CurrentView,
        holders: Callable[[], Holders],
        may_know: Callable[[sqlite3.Connection, StoredRecord], bool],
        matchers: Matchers,
    ) -> None:
        self._env = env
        self._people = people
        self._holders = holders
        self._matchers = matchers
        self._may_know = may_know
        self._texts = Texts(env.store.files)
        self._upto = 0
        self._forgotten = 0
        self._came = env.store.changes.wakeup(Topic.ARRIVALS)
        self._done = asyncio.Event()
        self._looking = asyncio.Lock()
        self._watchers: set[Watcher] = set()

    async def run(self) -> None:
        """Check newly stored records for news, until the daemon stops."""
        self._came.set()
        while True:
            await self._came.wait()
            while await self._look():
                pass
            if not self._came.is_set():
                self._done.set()

    async def caught_up(self, *, seconds: float) -> None:
        """Wait up to `seconds` until all records stored so far are checked for news."""
        # Readers see a commit before the writer's thread has told of it.
        self._came.set()
        self._done.clear()
        try:
            async with asyncio.timeout(seconds):
                await self._done.wait()
        except TimeoutError:
            return

    async def add_watcher(self, watcher: Watcher) -> None:
        """Subscribe a watcher to matches. Every record stored after this returns is checked for it.

        Raises:
            DomainError: there are too many watchers already.
        """
        # A look that is under way knows nothing of them.
        async with self._looking:
            if len(self._watchers) >= MAX_WATCHERS:
                raise DomainError(
                    ErrorCode.TOO_MANY,
                    f"{MAX_WATCHERS} questions are being watched already, the maximum",
                    Notice("end one of them", NextStep(Step.SAVE_WATCH)),
                )
            self._watchers.add(watcher)

    def remove_watcher(self, watcher: Watcher) -> None:
        self._watchers.discard(watcher)

    async def _look(self) -> bool:
        """Check the next batch of new records. Return whether more may be waiting."""
        async with self._looking:
            return await self._look_on()

    async def _look_on(self) -> bool:
        watchers = tuple(self._watchers)
        looked = await self._env.store.read(lambda db: self._looked(db, watchers))
        if looked.count == 0:
            return False

        def keep(db: sqlite3.Connection) -> None:
            looked.watched.save(db)
            for arrival, state, is_final in looked.matches.awaited:
                note_matches(db, arrival, state, is_final=is_final)
            put_news(db, looked.news, upto=looked.upto)

        if looked.news or looked.matches.awaited or looked.watched.has_followed:
            await self._env.store.write(keep)
            self._forgotten = looked.upto
        elif looked.upto - self._forgotten >= _LOOKED_AT_KEPT:
            await self._env.store.write(lambda db: forget_arrivals(db, looked.upto))
            self._forgotten = looked.upto
        self._upto = looked.upto
        for watcher, match in looked.matches.told:
            watcher.tell(match)
        return looked.count == _AT_ONCE

    def _looked(self, db: sqlite3.Connection, watchers: tuple[Watcher, ...]) -> _Looked:
        arrivals = arrivals_after(db, self._upto, limit=_AT_ONCE)
        view = self._people.view
        blocked = view.blocked
        # The answer that names an enclosure tells of it.
        candidates = [came for came in arrivals if not _is_enclosed(db, came)]
        matches = self._matches(db, candidates, watchers)
        watched = WatchedChanges(db, view.me)
        news: list[FoundNews] = []
        for came in candidates:
            saved = tuple(matches.saved.get(came.seq, ()))
            if came.is_text:
                news += [FoundNews(came.seq, came.rowid, None, saved)] if saved else []
                continue
            is_act = came.kind in (DROP, PLACE)
            if not came.shown and (late := late_event(db, came, view.me)) is not None:
                news.append(
                    FoundNews(came.seq, came.rowid, Reason.VERSION, event=late.name, actor=late.actor)
                )
            if not (came.shown or is_act) or came.author in blocked:
                continue
            try:
                event, concern = event_of(db, came, view.me), watched.concern(db, came)
                if concern.move is not None and came.author != view.me:
                    event = event or Event(concern.move, came.author)
                if event is not None and event.actor not in blocked:
                    news.append(_event_news(db, came, event, concern, view.me))
                if is_act or came.is_join:
                    continue
                # A version that was replaced is not shown, but tells whether the newer one is a change.
                reason = self._reason(db, came, view, is_watched=concern.is_watched)
                answer = get_row(db, came.rowid) if reason is Reason.ANSWER else None
                covered = () if answer is None else tuple(accepted_versions(db, answer, view.me))
            except (sqlite3.Error, OSError):
                raise
            except Exception as error:
                # Whatever is the matter with one, those behind it are looked at.
                log.failure("news.not_looked_at", error, arrival=came.seq)
                continue
            if event is None and (reason is not None or saved):
                found = FoundNews(came.seq, came.rowid, reason, saved, covered)
                if concern.is_watched and reason in (Reason.VERSION, Reason.COMMENT):
                    found = replace(found, is_watched=True, since=concern.since)
                news.append(found)
        upto = arrivals[-1].seq if arrivals else self._upto
        return _Looked(upto, len(arrivals), tuple(news), matches, watched)

    def _matches(
        self, db: sqlite3.Connection, arrivals: Sequence[Came], watchers: Sequence[Watcher]
    ) -> _Matches:
        found, view, now, holders = _Matches(), self._people.view, self._env.now(), self._holders()
        questions = [
            *((watch, None) for watch in saved_watches(db)),
            *((watcher.question, watcher) for watcher in watchers),
        ]
        if not (questions and any(came.kind in ITEM_KINDS for came in arrivals)):
            return found
        items = NewItems(db, arrivals, view, self._matchers, once_read(self._text_of))
        for watch, watcher in questions:
            try:
                for came, confirmed in items.matches(watch, now):
                    if watcher is None:
                        found.saved.setdefault(came.seq, []).append(watch.number)
                    elif held := get_row(db, came.rowid):
                        found.told.append((watcher, _match(db, held, view, holders, confirmed=confirmed)))
            except (sqlite3.Error, OSError):
                raise
            except Exception as error:
                # A later release may have saved it. It must not hold up the other news.
                log.failure("news.not_matched", error, watch=watch.number)
        found.awaited += items.awaited()
        return found

    def _text_of(self, db: sqlite3.Connection, held: StoredRecord) -> str | None:
        try:
            return self._texts.of(db, held)
        except OSError as error:
            # One file that cannot be read must not keep everything behind it from being looked at.
            log.failure("news.unreadable", error, record=held.rowid)
            return None

    def _reason(
        self,
        db: sqlite3.Connection,
        came: Came,
        view: PeopleView,
        *,
        is_watched: bool,
    ) -> Reason | None:
        is_close = view.distance(came.author, came.audience) == 1
        near = is_close or came.author in (
            view.steps if came.kind in ("question", "comment") else view.distances
        )
        remark = came.kind if came.kind in REMARKS else ""
        if remark and not near:
            # Readers of a sealed item may be strangers to each other, but not to its author.
            near = not passed_on_by(db, came.rowid).isdisjoint(view.distances)
        held = get_row(db, came.rowid) if remark or came.mentions else None
        is_praise = remark in ("rating", "share")
        is_known = near or came.author in view.companions
        arrival = Arrival(
            own=came.author == view.me,
            trusted=is_close,
            near=near,
            remark=remark,
            told_before=bool(remark) and near and held is not None and _was_told(db, held, view.me),
            mention=is_known and held is not None and is_new_mention(db, held, view.me),
            answer=near and held is not None and is_answer(db, held, view.me),
            cutting=near and came.derived and _is_cutting_of_mine(db, came, view.me),
            question=came.kind == "question",
            later=came.later,
            feed=came.author == view.me and is_feed_news(db, came.item, later=came.later),
            took_part=(is_watched and not is_praise)
            or (came.later and _took_part(db, came.item, view.me, wrote=is_praise)),
        )

        def may_know() -> bool:
            held = get_row(db, came.rowid)
            return held is not None and self._may_know(db, held)

        if remark and held and not (arrival.mention or is_watched) and is_only_carried(db, held, view.me):
            return None
        reason = reason_for(arrival, may_know)
        if is_watched and not (remark or arrival.own) and reason in (None, Reason.PUBLISHED):
            return Reason.VERSION
        # The reply that accepts a change tells of its version too. The two arrive in any order.
        if reason is Reason.VERSION and near and (version := get_row(db, came.rowid)) is not None:
            return None if is_accepted_change(db, version, view.me) else reason
        return reason


def _event_news(
    db: sqlite3.Connection, came: Came, event: Event, concern: Concern, me: AuthorId
) -> FoundNews:
    is_watched = concern.is_watched or concern.move is not None
    is_personal = is_watched or event.name not in (TRASHED, RESTORED) or _took_part(db, came.item, me)
    why = Reason.VERSION if is_personal else Reason.PUBLISHED
    return FoundNews(came.seq, came.rowid, why, event=event.name, actor=event.actor, is_watched=is_watched)


def _is_enclosed(db: sqlite3.Connection, came: Came) -> bool:
    held = get_row(db, came.rowid) if came.audience and only_member(came.audience) else None
    return held is not None and is_enclosed(held.record)


def _was_told(db: sqlite3.Connection, remark: StoredRecord, me: AuthorId) -> bool:
    """Tell whether the user has seen an earlier wording.

    A correction from afar is told all the same, and so is an edit that ends the user's mark "solved".
    """
    is_copy = isinstance(body := remark.record.body, Comment) and body.mark == PASSED_ON
    return not is_copy and was_seen(db, other_wordings(db, remark)) and not ends_solution(db, remark, me)


def _is_cutting_of_mine(db: sqlite3.Connection, came: Came, me: AuthorId) -> bool:
    held = get_row(db, came.rowid)
    item = None if held is None else held.record.body
    if held is None or not isinstance(item, Item) or item.derived_from is None or is_kept(held.record):
        return False
    # The item is named by its first version, or by the one that was read.
    origin = get(db, item.derived_from)
    return _took_part(db, item.derived_from if origin is None else origin.record.item_id, me)


def _took_part(db: sqlite3.Connection, item: Cid, me: AuthorId, *, wrote: bool = False) -> bool:
    """Tell whether the user has edited, commented on or otherwise acted on an item.

    With `wrote`, only writing a version counts.
    """
    query = f"SELECT 1 FROM {distinct_records('?1')} AND author = ?2"  # noqa: S608
    if not wrote:
        query += (
            f" UNION ALL SELECT 1 FROM record WHERE item = ?1 AND author = ?2 AND {IS_REMARK}"  # noqa: S608
            f" AND NOT {_IS_SIGNATURE} AND mark IS NOT '{STATUS_MARK}'"
            f" UNION ALL SELECT 1 FROM record WHERE item = ?1 AND +author = ?2 AND kind IN {_OTHER_ACTS}"
        )
    return db.execute(query, (item, me)).fetchone() is not None


def _match(
    db: sqlite3.Connection, held: StoredRecord, view: PeopleView, holders: Holders, *, confirmed: bool
) -> WatchMatch:
    return WatchMatch(**fields_of(summary_of(db, held, view, holders)), confirmed=confirmed)
