"""The matcher as it serves the user's own query, on a bare database."""

import sqlite3
from pathlib import Path
from typing import Any

from pkn_protocol.control.query import QueryRequest
from pkn_protocol.search.passages import Passage
from pkn_protocol.search.query import Query
from pkn_protocol.search.scoring import Statistics
from pkn_protocol.search.weights import DEFAULT_WEIGHTS
from pknd.search.matching.hits import LocalHit
from pknd.search.matching.judging.ranking_context import Scoring
from pknd.search.matching.judging.standing import Standing
from pknd.search.matching.matcher import SPARE_MATCHES, MatcherFactory
from pknd.search.matching.parsing.query_parsing import ParsedQuery
from pknd.search.matching.query_filters import build_filter, parse_words, read_request
from pknd.search.matching.reading.texts import TextLoader, no_text
from pknd.search.matching.sources.index_search import IndexSearch
from pknd.search.matching.views.statistics import statistics_of
from pknd.search.passages.item_passages import PassageSelector
from pknd.social.trust.view import PeopleView
from pknd.storage.config.file import ConfigFile
from pknd.storage.store.index.index import IndexReader
from pknd.storage.store.records.lookup import ItemFilter, StoredRecord
from tests.support.people import NOW, Person

ME = Person("me")
_DEFAULTS = ConfigFile(Path(__file__).with_name("absent.toml"), {}).config


def select_passage(
    db: sqlite3.Connection, stored: StoredRecord, query: Query, statistics: Statistics, text_of: TextLoader
) -> Passage | None:
    return PassageSelector(query, statistics, text_of).select(db, [(stored, 0)])[stored.record.id]


def view_of(distances):
    """The view of a user who knows people at these distances."""
    distances = {ME.author: 0, **distances}
    return PeopleView(ME.author, {}, {}, distances, {}, {}, dict.fromkeys(distances, 1.0))


def begin_search(
    db, query, *, view=None, filters=None, limit=10, text_of=no_text, statistics=None, withheld=None
):
    """A search for a query as it stands, before any source has been asked."""
    filters = filters or ItemFilter(now=NOW)
    scoring = Scoring(ParsedQuery(query), statistics or statistics_of(db, query), text_of)
    standing = Standing(db, view, DEFAULT_WEIGHTS, filters.now, withheld or {})
    return IndexSearch(db, IndexReader(db), scoring, standing, filters, limit)


def best_matches(db: sqlite3.Connection, query: Query, **options: Any) -> list[LocalHit]:
    """The candidates of the first source, with the scores of their words and their authors' standing."""
    search: IndexSearch = begin_search(db, query, **options)
    return search.load(search.matches)


def search(db, words, view, *, limit=10, text_of=no_text):
    """Parse, expand and score a query as a user's. The result has at least the best `limit` hits."""
    matcher = MatcherFactory().for_user(db, view, _DEFAULTS, text_of)
    request = QueryRequest(words)
    typed = read_request(request)
    filters = build_filter(db, view, request, typed, NOW, {})
    parsed_query = parse_words(matcher, request, typed, filters)
    return matcher.match(parsed_query, filters, limit + SPARE_MATCHES, in_comments=True, favours_solved=True)
