"""Saved and watched questions, and the items that match them."""

from __future__ import annotations

import sqlite3
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping
from typing import NamedTuple

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.kinds import TEXT_KINDS
from pkn_protocol.control.news import WatchRequest
from pkn_protocol.control.query import QueryRequest
from pkn_protocol.pages.history import body_of
from pkn_protocol.reconciliation.sums import MAX_AHEAD_MS
from pkn_protocol.records.ids import AuthorId
from pkn_protocol.records.model import ITEM_KINDS
from pkn_protocol.records.recognised import kind_of
from pkn_protocol.search.filters import split_filters
from pkn_protocol.search.query import BadQuery, EmptyQuery, parse_query
from pknd.base.errors import DomainError
from pknd.finding.search.matching.local import admitted
from pknd.finding.search.matching.matcher import Matchers
from pknd.finding.search.matching.query_filters import wanted_by
from pknd.finding.search.matching.texts import TextOf
from pknd.social.trust.view import PeopleView
from pknd.storage.store.index.restricted import subset_of
from pknd.storage.store.news.arrivals import Came, last_arrival
from pknd.storage.store.news.awaited_texts import Awaited, awaited_text
from pknd.storage.store.news.watches import SavedWatch
from pknd.storage.store.records.lookup import Filter, StoredRecord, get_row
from pknd.storage.store.records.states import current_version
from pknd.storage.store.rows import select_in


def read_question(
    db: sqlite3.Connection, view: PeopleView, request: WatchRequest, names: Mapping[AuthorId, str], now: int
) -> SavedWatch:
    """Resolve the filters of a request, for the arrivals from `now` (ms) on. The result has no name yet.

    Raises:
        DomainError: the query is invalid, or would match everything.
    """
    asked = QueryRequest(
        request.query,
        request.tags,
        request.author,
        request.kind,
        request.since,
        circle=request.circle,
        folder=request.folder,
        dated_from=request.dated_from,
        dated_until=request.dated_until,
    )
    try:
        words, typed = split_filters(request.query)
        wanted = wanted_by(db, view, asked, typed, now, names)
        if words or wanted == Filter(now=now):
            parse_query(words, ())
    except EmptyQuery as error:
        message = "there are only words to leave out: type at least one to look for" if words else str(error)
        raise DomainError(ErrorCode.BAD_QUERY, message) from error
    except BadQuery as error:
        raise DomainError(ErrorCode.BAD_QUERY, str(error)) from error
    return SavedWatch(
        "",
        request.query,
        wanted.tags,
        wanted.author,
        wanted.kind,
        wanted.since,
        now,
        last_arrival(db),
        audience=wanted.audience,
        folder=wanted.folder or None,
        dated_from=wanted.dated_from,
        dated_until=wanted.dated_until,
        sections=request.sections and wanted.audience is not None,
        only_texts=request.only_texts,
    )


class NewItems:
    """The items among a batch of arrivals. Each question searches them together, which is much quicker."""

    def __init__(
        self,
        db: sqlite3.Connection,
        arrivals: Iterable[Came],
        view: PeopleView,
        matchers: Matchers,
        text_of: TextOf,
    ) -> None:
        self._db, self._view = db, view
        self._items: dict[int, _NewItem] = {}
        for came in arrivals:
            if came.kind not in ITEM_KINDS or not (came.head and came.shown) or came.is_join:
                continue
            earlier, held = awaited_text(db, came.rowid), get_row(db, came.rowid)
            if held and (earlier or not came.is_text):
                # A join stands in the index for the versions that it has merged.
                indexed = held if held.head else current_version(db, came.item) or held
                self._items.setdefault(came.rowid, _NewItem(came, indexed, earlier))
        self._docs = {item.indexed.rowid for item in self._items.values()}
        self._matcher = matchers.within(db, subset_of(db, self._docs), text_of)
        self._matched: dict[int, list[int]] = defaultdict(list)

    def matches(self, watch: SavedWatch, now: int) -> Iterator[tuple[Came, bool]]:
        """Yield the arrivals that newly match a question, and whether its phrases are confirmed."""
        found = self._search(watch, now) if self._docs else {}
        # The match of a saved question is shown when its time has come.
        latest = max((item.came.time for item in self._items.values()), default=now)
        if watch.number and latest > now + MAX_AHEAD_MS:
            found |= self._search(watch, latest)
        for came, indexed, earlier in self._items.values():
            if (
                indexed.rowid in found
                and (earlier if earlier and came.is_text else came).seq > watch.after
                and watch.author in (None, came.author)
                and (came.kind in TEXT_KINDS or not watch.only_texts)
            ):
                self._matched[came.rowid].append(watch.number)
                if not (watch.number and earlier and watch.number in earlier.watches):
                    yield came, found[indexed.rowid]

    def awaited(self) -> Iterator[tuple[int, Awaited, bool]]:
        """Yield the arguments of `note_matches` for the items whose words were or are incomplete."""
        whole = {
            doc
            for (doc,) in select_in(self._db, "SELECT doc FROM whole_document WHERE doc IN", [*self._docs])
        }
        for came, indexed, earlier in self._items.values():
            # Recognised words come in parts, and at any time.
            is_final = (indexed.rowid in whole or not body_of(indexed.record).payload) and not kind_of(
                indexed.record
            )
            if earlier or not is_final:
                first = earlier if earlier and came.is_text else came
                yield came.seq, Awaited(first.seq, self._matched[came.rowid]), is_final

    def _search(self, watch: SavedWatch, now: int) -> dict[int, bool]:
        sections = self._view.sections_of(watch.audience) if watch.audience and watch.sections else ()
        wanted = Filter(
            watch.tags,
            None,
            watch.kind,
            watch.since,
            watch.audience,
            now,
            folder=watch.folder,
            sections=tuple(section.id for section in sections),
            dated_from=watch.dated_from,
            dated_until=watch.dated_until,
        )
        if not (words := split_filters(watch.query)[0]):
            return dict.fromkeys(admitted(self._db, self._docs, wanted), True)
        limit = len(self._docs) + 1
        parsed_query = self._matcher.interpret(words, wanted, limit, as_typed=True)
        hits = self._matcher.match(parsed_query, wanted, limit, rescore=False).hits
        return {hit.held.rowid: hit.confirmed for hit in hits}


class _NewItem(NamedTuple):
    came: Came
    indexed: StoredRecord
    earlier: Awaited | None
