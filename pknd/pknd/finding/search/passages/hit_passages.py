"""Passages for the hits of a query, each found by the form of the words that its text has."""

from __future__ import annotations

import sqlite3
from collections import defaultdict
from collections.abc import Collection, Sequence

from pkn_protocol.records.ids import Cid
from pkn_protocol.search.passages import Passage
from pkn_protocol.search.scoring import Statistics
from pknd.finding.search.matching.command_options import add_option_terms
from pknd.finding.search.matching.compounds import SplitCompound, add_part_terms
from pknd.finding.search.matching.embedding import Embedding
from pknd.finding.search.matching.query_parsing import ParsedQuery
from pknd.finding.search.matching.texts import TextLoader
from pknd.finding.search.passages.item_passages import select_passages
from pknd.storage.store.records.lookup import StoredRecord


def matching_passages(
    db: sqlite3.Connection,
    items: Sequence[StoredRecord],
    parsed_query: ParsedQuery,
    statistics: Statistics,
    compound_docs: Collection[int],
    text_of: TextLoader,
    embedding: Embedding | None = None,
) -> dict[Cid, Passage | None]:
    """Pick the passage to show for each item, also if it has a query word in a compound or as two words."""
    items_by_compound_form = defaultdict[tuple[bool, tuple[SplitCompound, ...]], list[StoredRecord]](list)
    for stored in items:
        split_compounds = tuple(word for word in parsed_query.split_compounds if stored.rowid in word.docs)
        items_by_compound_form[stored.rowid in compound_docs, split_compounds].append(stored)
    passages = {}
    for (is_match_in_compound, split_compounds), group in items_by_compound_form.items():
        widened_query = parsed_query.widened_query if is_match_in_compound else None
        query, statistics_with_parts = add_part_terms(
            widened_query or parsed_query.query, split_compounds, statistics
        )
        query, statistics_with_parts = add_option_terms(query, statistics_with_parts)
        keyword_passages = select_passages(db, group, query, statistics_with_parts, text_of)
        for stored, passage in zip(group, keyword_passages, strict=True):
            if embedding:
                passages[stored.record.id] = embedding.choose_passage(db, stored, query, passage, text_of)
            else:
                passages[stored.record.id] = passage
    return passages
