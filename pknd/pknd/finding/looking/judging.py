"""Choice of the late results that count: those among the first ten, and the good ones of these."""

from __future__ import annotations

import sqlite3
from collections.abc import Sequence
from dataclasses import replace
from functools import partial
from typing import NamedTuple

from pkn_protocol.control.filters import Filters
from pkn_protocol.control.query import QueryRequest, Scope
from pkn_protocol.pages.history import body_of
from pkn_protocol.records.circles import only_member
from pkn_protocol.records.ids import Cid, did_key
from pkn_protocol.search.believed import analysed_as
from pkn_protocol.search.documents import terms_of
from pkn_protocol.search.folders import folder_stems
from pkn_protocol.search.ongoing import FIRST_RESULTS, is_good_result
from pkn_protocol.search.typed_query import (
    as_text,
)
from pkn_protocol.text.whole import whole_stems
from pknd.finding.search.query_state import QueryState
from pknd.social.trust.view import PeopleView
from pknd.storage.store.index.index import IndexReader
from pknd.storage.store.records.lookup import StoredRecord
from pknd.storage.store.store import Store


class RankedResult(NamedTuple):
    """One of the first ten results of a search."""

    stored: StoredRecord
    is_good: bool
    items: frozenset[Cid]
    """The result's item, and the other items that have the same text."""


def build_request(words: str, filters: Filters) -> QueryRequest:
    """Build the request that runs a stored search on this computer.

    It corrects no word, since a word that this computer lacks is the very thing that the user waits for. It
    loads no model, since nobody has asked for that at this moment.
    """
    request = QueryRequest(
        as_text(words), limit=FIRST_RESULTS, scope=Scope.LOCAL, as_typed=True, words_only=True
    )
    person = only_member(filters.circle or "")
    return (replace(filters, circle=did_key(person)) if person else filters).applied_to(request)


async def judge_first_results(
    store: Store, state: QueryState, view: PeopleView, request: QueryRequest
) -> Sequence[RankedResult]:
    """List the first ten results of a query, the best first."""
    results = []
    for group in await state.get_groups(view, request):
        shown = group.shown.record
        items = frozenset({shown.item_id, *(variant.record.item_id for variant, _ in group.variants)})
        is_good = await store.read(partial(_is_good, state=state, cid=shown.id))
        results.append(RankedResult(state.records[shown.id], is_good, items))
    return results


def _is_good(db: sqlite3.Connection, state: QueryState, cid: Cid) -> bool:
    stored = state.records[cid]
    query = state.multilingual_query or state.query
    if query.phrases and cid not in state.confirmed:
        return False
    if stored.rowid in state.compound_docs:
        query = state.parsed_query.widened_query or query
    item = body_of(stored.record)
    terms = terms_of(stored.record)
    stems = {*terms.classes, *folder_stems(item.path or "", analysed_as(item))}
    # A sketch lacks the late words of a long text. The index or the peer's passage may have them.
    if passage := state.peer_passages.get(cid):
        stems.update(whole_stems(passage.text, analysed_as(item)))
    if stored.rowid:
        index = IndexReader(db)
        for term in query.terms:
            if stored.rowid in index.documents_with_any(term.stems):
                stems |= term.stems
    return is_good_result(query, state.statistics, stems, terms.names, state.ranks[cid].text)
