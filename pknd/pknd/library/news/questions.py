"""Saved and watched questions, and the items that match them."""

from __future__ import annotations

import sqlite3
from collections.abc import Callable, Collection, Hashable, Mapping
from dataclasses import replace
from typing import Generic, TypeVar

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.news import WatchRequest
from pkn_protocol.control.query import QueryRequest
from pkn_protocol.records.model import Item
from pkn_protocol.search.documents import terms_of, without_sketch
from pkn_protocol.search.filters import split_filters
from pkn_protocol.search.query import BadQuery, EmptyQuery, Query, parse_query
from pkn_protocol.search.standing import StandingQueries
from pkn_protocol.values import value_class
from pknd.base.errors import DomainError
from pknd.library.search.exact_places import phrase_verdict
from pknd.library.search.query_filters import admits, wanted_by
from pknd.library.search.texts import TextOf
from pknd.social.trust.view import PeopleView
from pknd.storage.store.records.lookup import Filter, Held
from pknd.storage.store.sources.web_pages import counted_web_page

K = TypeVar("K", bound=Hashable)


@value_class
class Question:
    """Search that is matched against each newly stored item.

    `words` is the query without its filters, and `wanted` holds the filters. Records are numbered as they
    arrive, and only those with a number above `after` can match.
    """

    words: str
    wanted: Filter
    after: int


def read_question(
    db: sqlite3.Connection, view: PeopleView, request: WatchRequest, *, langs: Collection[str], now: int
) -> tuple[str, Filter]:
    """Parse a watch request into its search words and its filters. `now` is in ms.

    Raises:
        DomainError: the query is invalid, or would match everything.
    """
    asked = QueryRequest(request.query, request.tags, request.author, request.kind, request.since)
    try:
        words, typed = split_filters(request.query)
        wanted = wanted_by(db, view, asked, typed, now)
        if words or wanted == Filter(now=now):
            parse_query(words, langs)
    except EmptyQuery as error:
        message = "there are only words to leave out: type at least one to look for" if words else str(error)
        raise DomainError(ErrorCode.BAD_QUERY, message) from error
    except BadQuery as error:
        raise DomainError(ErrorCode.BAD_QUERY, str(error)) from error
    return words, wanted


class Questions(Generic[K]):
    """Parsed questions, ready to be matched against items. `langs` are the languages of the stored items."""

    def __init__(self, questions: Mapping[K, Question], langs: Collection[str]) -> None:
        self._questions = dict(questions)
        # Read before; a later program may have saved what this one cannot read.
        read = {key: _parsed(one.words, langs) for key, one in self._questions.items()}
        self._queries = {key: query for key, query in read.items() if not isinstance(query, BadQuery)}
        self._standing = StandingQueries(self._queries)

    def __bool__(self) -> bool:
        return bool(self._queries)

    def matching(
        self,
        db: sqlite3.Connection,
        seq: int,
        held: Held,
        *,
        now: Callable[[K], int],
        doubted: bool,
        text_of: TextOf,
    ) -> dict[K, bool]:
        """Find the saved or streamed searches that the new item `held` matches, and return them by key.

        A value is False if the search has a quoted phrase that could not be checked, for lack of the full
        text. `seq` is the item's number in arrival order. `now(key)` gives the time for a search's filters.
        """
        record = held.record
        item = record.body
        if not isinstance(item, Item):
            return {}
        found: dict[K, bool] = {}
        text: str | None = None
        read = False
        for key in self._standing.matching(
            terms_of(without_sketch(record) if doubted else record, page=counted_web_page(db, record)),
            item.lang or "",
        ):
            question, query = self._questions[key], self._queries[key]
            if seq <= question.after or not admits(replace(question.wanted, now=now(key)), record):
                continue
            if query is None or not (query.phrases or query.excluded_phrases):
                found[key] = True
                continue
            if not read:
                text, read = text_of(db, held), True
            verdict = phrase_verdict(item, text, query)
            if verdict is not False:
                found[key] = verdict is True
        return found


def _parsed(words: str, langs: Collection[str]) -> Query | BadQuery | None:
    try:
        return parse_query(words, langs) if words else None
    except BadQuery as error:
        return error
