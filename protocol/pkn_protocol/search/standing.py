"""Matching of newly received items against saved queries, by stems alone.

The module remains only for programs that use the released API.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Hashable, Mapping
from typing import Generic, TypeVar

from pkn_protocol.search.documents import Terms, has_words
from pkn_protocol.search.query import Query

K = TypeVar("K", bound=Hashable)


class StandingQueries(Generic[K]):
    """A set of named saved queries, indexed by stem.

    An item is tested only against the queries with which it shares a stem. None stands for a query that has
    only filters, and matches every item.
    """

    def __init__(self, queries: Mapping[K, Query | None]) -> None:
        self._queries = dict(queries)
        self._filter_only_query_keys = {key for key, query in queries.items() if query is None}
        self._query_keys_by_stem: dict[int, set[K]] = defaultdict(set)
        for key, query in queries.items():
            for term in () if query is None else query.terms:
                for stem in term.stems:
                    self._query_keys_by_stem[stem].add(key)

    def matching(self, terms: Terms, lang: str) -> list[K]:
        """Return the names of the queries whose words match an item, in the queries' original order.

        Words match by the same rule as in `documents.text_score`. The caller must check filters and the word
        order of phrases.
        """
        candidates = set(self._filter_only_query_keys)
        for stem in self._query_keys_by_stem.keys() & terms.classes.keys():
            candidates |= self._query_keys_by_stem[stem]
        return [
            key
            for key, query in self._queries.items()
            if key in candidates and (query is None or has_words(query, terms, lang))
        ]
