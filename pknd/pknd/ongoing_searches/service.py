"""Searches that keep looking, for the front ends: beginning, opening, ending and erasing them."""

import sqlite3
from collections.abc import Mapping, Sequence
from dataclasses import replace
from functools import partial
from itertools import count
from typing import NamedTuple

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.filters import Filters
from pkn_protocol.control.looking import MAX_LOOKING, OngoingSearch, SearchResults
from pkn_protocol.control.news import MAX_WATCHES, WATCH_NAME_CHARS, WatchRequest
from pkn_protocol.control.query import MAX_HITS, Hit, QueryRequest, QueryResult, Scope
from pkn_protocol.control.steps import NextStep, Notice, Step
from pkn_protocol.records.ids import Cid, DeviceId, cid_text, parse_cid
from pkn_protocol.search.ongoing import FIRST_RESULTS
from pknd.base import log
from pknd.base.errors import DomainError
from pknd.inbox.saved_searches import build_saved_watch
from pknd.inbox.service import NewsFeed
from pknd.items.reading.filters import saved_filters
from pknd.items.reading.summaries import summary_fields
from pknd.ongoing_searches.first_sync import FirstSync
from pknd.ongoing_searches.judging import build_request
from pknd.ongoing_searches.results import LateResults
from pknd.remote_copies.service import Copies
from pknd.search.peers.recipients import people_to_ask
from pknd.search.service import Queries, QueryContext
from pknd.search.unquoted_retry import final_result
from pknd.social.trust.view import CurrentView
from pknd.storage.environment import Environment
from pknd.storage.store.changes import Topic
from pknd.storage.store.errors import DiskFull
from pknd.storage.store.news.ongoing_searches import (
    ResultState,
    StoredSearch,
    add_people,
    add_search,
    announce_end,
    end_search,
    erase_search,
    follow_clock,
    live_versions,
    mark_searches_seen,
    ongoing_searches,
    put_results,
    record_answers,
    restart_search,
    results_of,
    set_scope,
    unread_of,
)
from pknd.storage.store.news.unmatched import last_document, queue_documents_after
from pknd.storage.store.news.watches import find_watch
from pknd.storage.store.records.lookup import StoredRecord
from pknd.storage.store.records.quotas.supplied import remove_unreserved_copies

_MAX_SHOWN_RESULTS = 20
"""Limit on the first results that a search keeps. It is as many as the browser shows."""
_CLOCK_SECONDS = 60.0
"""Time between two looks at the clock while there are searches. Timers stand still while a laptop sleeps."""
_OVERDUE_MS = 300_000
"""A search whose end is noticed this late ran out while the computer was off or asleep."""
_CLOCK_NOTE_MS = 3_600_000
"""Time between two notes of the clock on disk. A clock that is set back prolongs a search by at most this."""


class OngoingSearches:
    """Service for the searches that keep looking."""

    def __init__(
        self,
        env: Environment,
        people: CurrentView,
        queries: Queries,
        copies: Copies,
        news: NewsFeed,
        results: LateResults,
        first_sync: FirstSync,
    ) -> None:
        self._env = env
        self._people = people
        self._queries = queries
        self._copies = copies
        self._news = news
        self._results = results
        self._first_sync = first_sync
        self._wakeup = env.store.changes.wakeup(Topic.ONGOING_SEARCHES, Topic.CONNECTIONS)

    async def begin(self, request: QueryRequest) -> SearchResults:
        """Run a search, and keep looking for it. A search that is looking already goes on as it was.

        Raises:
            DomainError: the query is invalid, or there are too many searches.
        """
        store = self._env.store
        words, filters = await store.read(partial(self._resolve, request=request))
        await store.read(partial(self._find_place, words=words, filters=filters))
        last_searched_doc = await store.read(last_document)
        context = QueryContext()
        scope = self._queries.scope_of(request)
        result = await final_result(self._queries.query(request.within(scope), context=context))
        shown = result.hits[:_MAX_SHOWN_RESULTS]

        def save(db: sqlite3.Connection) -> int:
            number = self._save_search(db, words, filters, scope)
            record_answers(db, number, context.answered)
            _add_shown_results(db, number, shown)
            queue_documents_after(db, last_searched_doc)
            return number

        async with self._results.lock:
            number = await store.write(save)
            for hit in shown:
                if source := self._copies.recent_hits.get(parse_cid(hit.id)):
                    await self._copies.reserve(source.record, source)
        store.changes.notify(Topic.ONGOING_SEARCHES)
        describer = self._news.search_describer()
        return SearchResults(await store.read(lambda db: describer.describe(db, _find(db, number))), result)

    def _resolve(self, db: sqlite3.Connection, request: QueryRequest) -> tuple[str, Filters]:
        """Split a request into words and filters, with the people, team and times that these mean today."""
        view = self._people.view
        watch_request = Filters.of(request).applied_to(WatchRequest(request.query))
        watch = build_saved_watch(
            db, view, watch_request, self._copies.recent_hits.claimed_names, self._env.now()
        )
        return watch.search_words, replace(saved_filters(watch, view), circle=watch.filters.audience)

    def _find_place(self, db: sqlite3.Connection, words: str, filters: Filters) -> StoredSearch | None:
        """Return the search with these words and filters, if any. Raise if no further search may look."""
        now = self._env.now()
        searches = ongoing_searches(db)
        same = next(
            (search for search in searches if (search.words, search.filters) == (words, filters)), None
        )
        advice = Notice("remove one of them", NextStep(Step.LIST_WATCHES))
        if sum(search.is_looking(now) for search in searches if search is not same) >= MAX_LOOKING:
            raise DomainError(
                ErrorCode.TOO_MANY, f"{MAX_LOOKING} searches keep looking already, the maximum", advice
            )
        if same is None and len(searches) >= MAX_WATCHES:
            message = f"{MAX_WATCHES} searches are looking or have ended, the maximum"
            raise DomainError(ErrorCode.TOO_MANY, message, advice)
        return same

    def _save_search(self, db: sqlite3.Connection, words: str, filters: Filters, scope: Scope) -> int:
        device = self._env.keys.device
        now = self._env.now()
        same = self._find_place(db, words, filters)
        number = same.number if same else add_search(db, _unused_name(db, words), words, filters, device, now)
        goes_on = same is not None and same.is_looking(now) and same.device == device
        if same and not goes_on:
            restart_search(db, number, device, now)
        is_wide = scope in (Scope.HORIZON, Scope.EVERYONE)
        if is_wide or not goes_on:
            set_scope(db, number, self._queries.default_scope, only_teams=not is_wide)
        add_people(
            db, number, people_to_ask(self._people.view, filters.circle, Scope.HORIZON if is_wide else scope)
        )
        return number

    async def open(self, ref: str | int, *, marks_seen: bool = True) -> SearchResults:
        """List the old and late results of a search, given by name or number. No peer is asked.

        Raises:
            DomainError: there is no such search.
        """
        store = self._env.store
        now = self._env.now()
        describer = self._news.search_describer()

        def load(db: sqlite3.Connection) -> _LoadedSearch:
            search = _find(db, ref)
            states = results_of(db, search.number)
            versions = live_versions(db, states, now)
            return _LoadedSearch(
                search, describer.describe(db, search), states, versions, unread_of(db, search.number)
            )

        search, description, states, versions, unread = await store.read(load)
        result = await self._list_results(search, versions)
        if marks_seen and unread:
            seen = partial(mark_searches_seen, upto=max(unread.values()), now=now, number=search.number)
            try:
                await store.write(seen)
            except DiskFull as error:
                # A full disk must not keep the user from reading. The results stay unread.
                log.failure("news.not_marked", error)
        items = [stored.record.item_id for stored in versions]
        late = tuple(cid_text(item) for item in items if states[item] is ResultState.REPORTED)
        return SearchResults(description, result, late)

    async def _list_results(self, search: StoredSearch, versions: Sequence[StoredRecord]) -> QueryResult:
        """Rank a search's results among all that this computer has. None of them is left out."""
        request = build_request(search.words, search.filters)
        request = replace(request, limit=min(max(FIRST_RESULTS, len(versions)), MAX_HITS))
        context = QueryContext(stored_hits=[stored.record for stored in versions])
        try:
            result = await final_result(self._queries.query(request, context=context))
            scope = search.scope_under(self._queries.default_scope)
            recipients = self._queries.choose_recipients(scope, request.circle)
            result = replace(result, askable=recipients.askable_audiences())
        except DomainError as error:
            # The user has left the team that was searched.
            result = QueryResult(search.words, True, 0, 0, 0, 0.0, (), hint=str(error))
        listed = {entry.item for hit in result.hits for entry in (hit, *hit.variants)}
        # The user saw these by a corrected word, by meaning, or by words that only their supplier knows.
        unlisted = [stored for stored in versions if cid_text(stored.record.item_id) not in listed]
        summarise = self._news.summary_reader()
        further_hits = await self._env.store.read(
            lambda db: [Hit(**summary_fields(summarise(db, stored)), score=0.0) for stored in unlisted]
        )
        return replace(result, hits=(*result.hits, *further_hits))

    async def erase(self, ref: str | int) -> OngoingSearch:
        """Erase a search, given by name or number, with the copies that the user has not opened.

        Raises:
            DomainError: there is no such search.
        """
        describer = self._news.search_describer()

        def find_and_erase(db: sqlite3.Connection) -> OngoingSearch:
            description = describer.describe(db, _find(db, ref))
            self._erase_with_copies(db, description.number)
            return description

        async with self._results.lock:
            return await self._env.store.write(find_and_erase)

    def _erase_with_copies(self, db: sqlite3.Connection, number: int) -> None:
        view = self._people.view
        erase_search(db, number)
        remove_unreserved_copies(db, view.known_people, view.leads)

    async def run(self) -> None:
        """End and erase searches when their time has come."""
        store = self._env.store
        while True:
            searches = await store.read(ongoing_searches)
            if any(_needs_upkeep(search, self._env.keys.device, self._env.now()) for search in searches):
                has_synced = await self._await_first_sync(searches)
                async with self._results.lock:
                    await store.write(partial(self._end_and_erase_due, has_synced=has_synced))
            await self._wakeup.wait(_CLOCK_SECONDS if searches else None)

    async def _await_first_sync(self, searches: Sequence[StoredSearch]) -> bool:
        """Let the overdue searches judge what was written meanwhile. Return False if nobody has connected."""
        view = self._people.view
        overdue = filter(self._is_overdue, searches)
        people = {
            person
            for search in overdue
            for person in people_to_ask(
                view, search.filters.circle, search.scope_under(self._queries.default_scope)
            )
        }
        return not people - {view.me} or await self._first_sync.wait(people - {view.me})

    def _is_overdue(self, search: StoredSearch) -> bool:
        is_open = not search.has_ended and search.device == self._env.keys.device
        return is_open and self._env.now() > search.ends + _OVERDUE_MS

    def _end_and_erase_due(self, db: sqlite3.Connection, *, has_synced: bool) -> None:
        now = self._env.now()
        follow_clock(db, now)
        for search in ongoing_searches(db):
            if search.is_due_for_erasure(now):
                self._erase_with_copies(db, search.number)
            elif self._is_overdue(search) and not has_synced:
                announce_end(db, search.number)
            elif not search.is_looking(now) or search.device != self._env.keys.device:
                end_search(db, search.number)


class _LoadedSearch(NamedTuple):
    search: StoredSearch
    description: OngoingSearch
    states: Mapping[Cid, ResultState]
    versions: Sequence[StoredRecord]
    unread: Mapping[Cid | None, int]


def _needs_upkeep(search: StoredSearch, device: DeviceId, now: int) -> bool:
    must_end = not search.has_ended and (now >= search.ends or search.device != device)
    is_clock_noted = 0 <= now - search.checked < _CLOCK_NOTE_MS
    return must_end or search.is_due_for_erasure(now) or not is_clock_noted


def _find(db: sqlite3.Connection, ref: str | int) -> StoredSearch:
    wanted = " ".join(ref.split()).casefold() if isinstance(ref, str) else ref
    for search in ongoing_searches(db):
        if wanted in (search.number, search.name.casefold()):
            return search
    message = f"no search {ref!r} keeps looking" if isinstance(ref, str) else "this search was removed"
    raise DomainError(ErrorCode.NO_SUCH_WATCH, message, NextStep(Step.LIST_WATCHES))


def _unused_name(db: sqlite3.Connection, words: str) -> str:
    """Name a search by its words, so that it can be typed after a command. A number tells namesakes apart."""
    printable = "".join(char for char in words if char.isprintable() and char != '"')
    base = " ".join(printable.lstrip("- ")[: WATCH_NAME_CHARS - 4].split())
    taken = {search.name.casefold() for search in ongoing_searches(db)}
    names = (f"{base} {number}" if number > 1 else base for number in count(1))
    return next(name for name in names if name.casefold() not in taken and not find_watch(db, name))


def _add_shown_results(db: sqlite3.Connection, number: int, hits: Sequence[Hit]) -> None:
    """Note what the user has seen. The results that an earlier run has reported stay late ones."""
    known = results_of(db, number)
    items = {parse_cid(hit.item) for hit in hits}
    new_items = [item for item in items if known.get(item, ResultState.WEAK).is_only_listed]
    put_results(db, number, dict.fromkeys(new_items, ResultState.SHOWN))
