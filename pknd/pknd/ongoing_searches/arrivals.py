"""Loop that shows the notes that arrive by sync to the searches that need a rank to judge them.

These are the searches that keep looking, and the saved searches as far as the notes are by leads.
"""

import sqlite3
from collections.abc import Collection, Sequence
from dataclasses import replace
from functools import partial

from pkn_protocol.search.ongoing import FIRST_RESULTS
from pkn_protocol.search.query import BadQuery
from pknd.base import log
from pknd.base.errors import DomainError
from pknd.items.reading.filters import saved_filters
from pknd.network.sync.service import Sync
from pknd.ongoing_searches.judging import build_request, judge_first_results
from pknd.ongoing_searches.results import LateResults
from pknd.search.matching.matcher import MatcherFactory
from pknd.search.matching.reading.texts import ItemTextReader
from pknd.search.matching.views.filtering import filter_documents
from pknd.search.service import Queries
from pknd.social.trust.own_circles import PUBLIC
from pknd.social.trust.view import CurrentView
from pknd.storage.environment import Environment
from pknd.storage.store.changes import Topic
from pknd.storage.store.index.restricted import subset_of
from pknd.storage.store.news.ongoing_searches import StoredSearch, ongoing_searches
from pknd.storage.store.news.unmatched import (
    count_lead_match,
    count_recent_lead_matches,
    dequeue_documents,
    is_unread,
    report_lead_match,
    unmatched_documents,
    unopened_lead_documents,
    was_reported,
)
from pknd.storage.store.news.watches import SavedWatch, find_watch, saved_watches
from pknd.storage.store.records.folders.typed_titles import with_folder_titles
from pknd.storage.store.records.lookup import ItemFilter, StoredRecord, is_in_row, stored_from_row

LEAD_MATCHES_PER_DAY = 10
"""Limit on the notes that saved searches report through one partner. A new partner brings many old notes."""
_BATCH_SIZE = 5_000
_DEBOUNCE_SECONDS = 1.0
"""Time to wait for more notes, and for the short texts that follow their summaries."""
_SYNC_SECONDS = 15.0
"""Longest wait for the rest of a sync, so that its best notes are reported and not its first."""


class ArrivalMatcher:
    """Consumer of the queue of unmatched documents."""

    def __init__(
        self,
        env: Environment,
        people: CurrentView,
        sync: Sync,
        queries: Queries,
        matchers: MatcherFactory,
        results: LateResults,
    ) -> None:
        self._env = env
        self._people = people
        self._sync = sync
        self._queries = queries
        self._matchers = matchers
        self._results = results
        self._texts = ItemTextReader(env.store.files)
        self._wakeup = env.store.changes.wakeup(Topic.UNMATCHED)

    async def run(self) -> None:
        store = self._env.store
        while True:
            batch = await store.read(partial(unmatched_documents, limit=_BATCH_SIZE))
            if batch:
                await self._match_documents(set(batch.values()))
                await store.write(partial(dequeue_documents, last_seq=max(batch)))
            if len(batch) < _BATCH_SIZE:
                await self._wakeup.wait(debounce=_DEBOUNCE_SECONDS)
                await self._sync.wait_until_caught_up(_SYNC_SECONDS)

    async def _match_documents(self, docs: Collection[int]) -> None:
        store = self._env.store
        for search in await store.read(ongoing_searches):
            # A search that ran out while this computer was off has not ended before its first sync.
            if not search.has_ended:
                await self._match_ongoing(search, docs)
        received_by_doc = await store.read(partial(unopened_lead_documents, docs=docs))
        for watch in await store.read(saved_watches) if received_by_doc else ():
            # Indexing an old note again must not make it news. A search from the future met a wrong clock.
            since = watch.made if watch.made <= self._env.now() else 0
            lead_docs = {doc for doc, received in received_by_doc.items() if received >= since}
            if not lead_docs or watch.filters.audience not in (None, PUBLIC):
                continue
            try:
                matches = await self._find_lead_matches(watch, lead_docs)
            except (BadQuery, DomainError) as error:
                # A later release may have saved it. It must not hold up the other searches.
                log.failure("news.not_matched", error, watch=watch.number)
                continue
            if matches:
                await store.write(partial(self._report_lead_matches, watch=watch, matches=matches))

    async def _match_ongoing(self, search: StoredSearch, docs: Collection[int]) -> None:
        if not await self._has_any_word(search.words, docs):
            return
        state = await self._results.rank_stored(search)
        if state:
            arrived = {cid for cid, stored in state.records.items() if stored.rowid in docs}
            await self._results.admit(search, state, arrived)

    async def _has_any_word(self, words: str, docs: Collection[int]) -> bool:
        """Tell whether any of `docs` matches at all. That costs little, however large the home is."""

        def match(db: sqlite3.Connection) -> bool:
            matcher = self._matchers.for_subset(db, subset_of(db, docs), self._texts.read_text, leads=True)
            item_filter = ItemFilter(now=self._env.now())
            parsed_query = matcher.parse_query(words, item_filter, 1, as_typed=True)
            return bool(matcher.match(parsed_query, item_filter, 1, rescore=False).hits)

        await self._queries.wait_until_idle()
        return await self._env.store.read(match)

    async def _find_lead_matches(self, watch: SavedWatch, docs: Collection[int]) -> list[StoredRecord]:
        """List those of `docs` that are good results of a saved search, the best first."""
        store = self._env.store
        words = watch.search_words
        if not words:
            item_filter = replace(watch.filters, now=self._env.now(), leads=True)
            rows = await store.read(
                lambda db: filter_documents(db, docs, with_folder_titles(db, item_filter))
            )
            newest_first = sorted(map(stored_from_row, rows.values()), key=lambda stored: -stored.record.time)
            return newest_first[:FIRST_RESULTS]
        if not await self._has_any_word(words, docs):
            return []
        view = self._people.view
        request = build_request(words, saved_filters(watch, view))
        state = await self._queries.search_locally(request)
        first_results = await judge_first_results(store, state, view, request)
        good = (result.version for result in first_results if result.is_good)
        return [version for version in good if isinstance(version, StoredRecord) and version.rowid in docs]

    def _report_lead_matches(
        self, db: sqlite3.Connection, watch: SavedWatch, matches: Sequence[StoredRecord]
    ) -> None:
        saved = find_watch(db, watch.name)
        if saved is None or saved.number != watch.number:
            return
        for version in matches:
            if is_in_row(db, version.record.id, version.rowid) and self._admit_lead_match(db, version):
                report_lead_match(db, version, watch.number)

    def _admit_lead_match(self, db: sqlite3.Connection, version: StoredRecord) -> bool:
        """Tell whether a note may be reported, and count it for a partner who has named its author."""
        item = version.record.item_id
        if was_reported(db, item):
            # An edit takes the place of unread news, and a further search joins them.
            return is_unread(db, item)
        now = self._env.now()
        counts = count_recent_lead_matches(db, now)
        for partner in self._people.view.leads.get(version.record.author, ()):
            if counts[partner] < LEAD_MATCHES_PER_DAY:
                count_lead_match(db, item, partner, now)
                return True
        return False
