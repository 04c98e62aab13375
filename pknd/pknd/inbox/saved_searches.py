"""Matching of newly arrived items against saved searches, and against searches that a client streams.

Some names in the code call such a search a "watch".
"""

import sqlite3
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import replace
from typing import NamedTuple

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.filters import Filters
from pkn_protocol.control.news import WatchRequest
from pkn_protocol.pages.history import body_of
from pkn_protocol.reconciliation.sums import MAX_AHEAD_MS
from pkn_protocol.records.ids import AuthorId, did_key
from pkn_protocol.records.model import ITEM_KINDS
from pkn_protocol.records.recognised import recognition_kind_of
from pkn_protocol.search.filters import split_filters
from pkn_protocol.search.query import BadQuery, EmptyQuery, parse_query
from pkn_protocol.search.typed_query import read_query
from pknd.base.errors import DomainError
from pknd.items.reading.filters import resolve_filters, with_sections
from pknd.search.matching.matcher import MatcherFactory
from pknd.search.matching.reading.texts import TextLoader
from pknd.search.matching.views.filtering import filter_documents
from pknd.social.trust.view import PeopleView
from pknd.storage.store.index.restricted import subset_of
from pknd.storage.store.news.arrivals import QueuedArrival, last_arrival_seq
from pknd.storage.store.news.awaited_texts import AwaitedText, awaited_text
from pknd.storage.store.news.watches import SavedWatch
from pknd.storage.store.records.folders.typed_titles import with_folder_titles
from pknd.storage.store.records.items.states import current_version
from pknd.storage.store.records.lookup import ItemFilter, StoredRecord, get_by_rowid
from pknd.storage.store.rows import select_in


def build_saved_watch(
    db: sqlite3.Connection, view: PeopleView, request: WatchRequest, names: Mapping[AuthorId, str], now: int
) -> SavedWatch:
    """Build an unnamed search from a request. The search matches items that arrive from `now` (ms) on.

    Raises:
        DomainError: the query is invalid, or would match everything.
    """
    typed = read_query(request.query)
    words = typed.words
    item_filter = resolve_filters(db, view, Filters.of(request), now, names, typed.conditions)
    try:
        if words or item_filter == ItemFilter(now=now):
            parse_query(words, ())
    except EmptyQuery as error:
        message = "there are only words to leave out: type at least one to look for" if words else str(error)
        raise DomainError(ErrorCode.BAD_QUERY, message) from error
    except BadQuery as error:
        raise DomainError(ErrorCode.BAD_QUERY, str(error)) from error
    return SavedWatch(
        name="",
        query=request.query,
        filters=replace(item_filter, now=0, sections=(), folder=item_filter.folder or None),
        made=now,
        after=last_arrival_seq(db),
        sections=request.sections and item_filter.audience is not None,
        words=None if words == _words_by_first_syntax(request.query) else words,
    )


def _words_by_first_syntax(query: str) -> str | None:
    try:
        return split_filters(query)[0]
    except BadQuery:
        return None


class NewItems:
    """The items in a batch of new records.

    Each saved search runs once over the whole batch, which is much quicker than one run per item.
    """

    def __init__(
        self,
        db: sqlite3.Connection,
        arrivals: Iterable[QueuedArrival],
        view: PeopleView,
        matchers: MatcherFactory,
        text_of: TextLoader,
    ) -> None:
        self._db = db
        self._view = view
        self._items: dict[int, _NewItem] = {}
        for arrival in arrivals:
            if (
                arrival.kind not in ITEM_KINDS
                or not (arrival.is_head and arrival.is_shown)
                or arrival.is_merge_version
            ):
                continue
            awaited_text_entry = awaited_text(db, arrival.rowid)
            stored = get_by_rowid(db, arrival.rowid)
            if stored and (awaited_text_entry or not arrival.is_text):
                # A merge version stands in the index for the versions that it has merged.
                indexed_version = stored if stored.head else current_version(db, arrival.item) or stored
                self._items.setdefault(arrival.rowid, _NewItem(arrival, indexed_version, awaited_text_entry))
        self._doc_rowids = {item.indexed_version.rowid for item in self._items.values()}
        self._matcher = matchers.for_subset(db, subset_of(db, self._doc_rowids), text_of)
        self._matched_watches: dict[int, list[int]] = defaultdict(list)

    def find_matches(self, watch: SavedWatch, now: int) -> Iterator[tuple[QueuedArrival, bool]]:
        """Yield each queued record that newly matches the search `watch`, with a flag `confirmed`.

        The flag is False if the search's quoted phrases could not be verified in the item's text.
        """
        hits = self._search(watch, now) if self._doc_rowids else {}
        # An item dated in the future matches a saved search too, and is shown once that time is reached.
        latest_time = max((item.arrival.time for item in self._items.values()), default=now)
        if watch.number and latest_time > now + MAX_AHEAD_MS:
            hits |= self._search(watch, latest_time)
        for arrival, indexed, awaited in self._items.values():
            if (
                indexed.rowid in hits
                and (awaited if awaited and arrival.is_text else arrival).seq > watch.after
                and _admits_author(watch.filters, arrival.author)
            ):
                self._matched_watches[arrival.rowid].append(watch.number)
                if not (watch.number and awaited and watch.number in awaited.watches):
                    yield arrival, hits[indexed.rowid]

    def awaited_texts(self) -> Iterator[tuple[int, AwaitedText, bool]]:
        """Yield the arguments of `record_matches` for each item that waits, or waited, for its full text.

        Such an item is matched again when more of its text is indexed.
        """
        fully_indexed_docs = {
            doc
            for (doc,) in select_in(
                self._db, "SELECT doc FROM whole_document WHERE doc IN", [*self._doc_rowids]
            )
        }
        for arrival, indexed_version, awaited_text_entry in self._items.values():
            # Recognised words come in parts, and at any time.
            is_final = (
                indexed_version.rowid in fully_indexed_docs or not body_of(indexed_version.record).payload
            ) and not recognition_kind_of(indexed_version.record)
            if awaited_text_entry or not is_final:
                first_arrival = awaited_text_entry if awaited_text_entry and arrival.is_text else arrival
                yield (
                    arrival.seq,
                    AwaitedText(first_arrival.seq, self._matched_watches[arrival.rowid]),
                    is_final,
                )

    def _search(self, watch: SavedWatch, now: int) -> dict[int, bool]:
        """Run the search `watch` over the batch, and return a flag for each matching document, by rowid.

        The flag is False if the search's quoted phrases could not be verified in the document's text.
        """
        # The author is that of the arrival, which `find_matches` checks.
        # The index may have a later merge version.
        conditions = tuple(condition for condition in watch.filters.conditions if condition.name != "author")
        item_filter = replace(watch.filters, author=None, conditions=conditions, now=now)
        item_filter = with_folder_titles(self._db, item_filter)
        if watch.sections:
            item_filter = with_sections(item_filter, self._view)
        if not (words := watch.search_words):
            return dict.fromkeys(filter_documents(self._db, self._doc_rowids, item_filter), True)
        limit = len(self._doc_rowids) + 1
        parsed_query = self._matcher.parse_query(words, item_filter, limit, as_typed=True)
        hits = self._matcher.match(parsed_query, item_filter, limit, rescore=False).hits
        return {hit.version.rowid: hit.confirmed for hit in hits}


def _admits_author(filters: ItemFilter, author: AuthorId) -> bool:
    conditions = (condition for condition in filters.conditions if condition.name == "author")
    return filters.author in (None, author) and all(
        (did_key(author) in condition.values) != condition.is_negated for condition in conditions
    )


class _NewItem(NamedTuple):
    """A newly arrived item that is to be matched against searches."""

    arrival: QueuedArrival
    indexed_version: StoredRecord
    """The version under which the search index has the item."""
    awaited: AwaitedText | None
    """The stored state of an earlier match that lacked the item's full text, or None."""
