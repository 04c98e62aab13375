"""Retry of a search without its quotes, when the quoted phrases find nothing."""

from __future__ import annotations

from collections.abc import AsyncGenerator, Callable
from contextlib import aclosing
from dataclasses import replace
from typing import TypeAlias

from pkn_protocol.control.query import QueryRequest, QueryResult, Scope
from pkn_protocol.search.filters import split_filters
from pkn_protocol.search.query import parse_query, straighten_quotes, wanted_text, without_phrases
from pkn_protocol.text.asked import plain_words
from pknd.base.services import QueryUpdate

Updates: TypeAlias = AsyncGenerator[QueryUpdate, None]
_RunQuery: TypeAlias = Callable[[QueryRequest], Updates]
_MIN_WORDS_OUTSIDE_QUOTES = 2
"""Minimum number of words outside the quotes for a query to count as a question. Stop words count too.

If a query has fewer such words, the user is taken to want exactly the quoted phrase.
"""


async def final_result(updates: Updates) -> QueryResult:
    """Wait for the last update of a query, and return its result."""
    async with aclosing(updates):
        return [update async for update in updates][-1].result


async def query_with_retry(request: QueryRequest, run_query: _RunQuery) -> Updates:
    """Run a query and yield its updates.

    If the query has quotes and ends without hits, run it again without the quotes.
    """
    async with aclosing(run_query(request)) as updates:
        async for update in updates:
            if update.final and not request.as_typed:
                yield replace(update, result=await _retry_if_empty(request, update.result, run_query))
            else:
                yield update


async def _retry_if_empty(request: QueryRequest, first: QueryResult, run_query: _RunQuery) -> QueryResult:
    if first.hits or '"' not in straighten_quotes(request.query):
        return first
    request = replace(request, timeout_ms=max(1, round(request.timeout_ms - first.elapsed_ms)))
    retry_result = await _retry_unquoted(request, first, run_query)
    if retry_result.hits is first.hits:
        return retry_result
    return replace(retry_result, query=first.query, elapsed_ms=first.elapsed_ms + retry_result.elapsed_ms)


async def _retry_unquoted(request: QueryRequest, first: QueryResult, run_query: _RunQuery) -> QueryResult:
    """Retry a search without its quotes, because the `first` result has no hits.

    If the query has hardly any words besides the quoted phrase, the new hits are not returned. The result
    then only has a hint that the query finds something without quotes.
    """
    words = split_filters(request.query)[0]
    if not (phrases := parse_query(words, ()).phrases):
        return first
    other_word_count = len(plain_words(wanted_text(words))) - sum(map(len, phrases))
    is_question = other_word_count >= _MIN_WORDS_OUTSIDE_QUOTES
    unquoted_query = without_phrases(request.query)
    if not is_question:
        request = replace(request, scope=Scope.LOCAL, limit=1)
    retry_result = await final_result(run_query(replace(request, query=unquoted_query)))
    first = replace(first, asked=tuple(sorted({*first.asked, *retry_result.asked})))
    if not retry_result.hits:
        return first
    if not is_question:
        return replace(
            first, unquoted=unquoted_query, hint="no text has the phrase; without quotes there are results"
        )
    hits = tuple(replace(hit, confirmed=False) for hit in retry_result.hits)
    return replace(
        retry_result,
        hits=hits,
        asked=first.asked,
        unquoted=unquoted_query,
        hint="no text has the phrase; these results are without it",
    )
