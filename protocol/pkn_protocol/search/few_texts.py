"""Correction of the relevance that a computer with few texts claims (SPEC, Queries, Merging).

Such a computer cannot tell rare words from common ones, nor a long text from a short one. So it sends its
statistics along, and an asker with more texts replaces their effect by that of its own.
"""

from __future__ import annotations

from math import ceil

from pkn_protocol.records.model import Record
from pkn_protocol.search.documents import text_score
from pkn_protocol.search.query import Query
from pkn_protocol.search.scoring import Statistics

FEW_TEXTS = 100
"""The number of documents from which a computer's own statistics rank as well as those of a large one."""


def corrected_relevance(
    relevance: int, record: Record, query: Query, holder: Statistics, asker: Statistics
) -> int:
    """Estimate the relevance that `holder` would have claimed with the statistics of `asker`.

    The claim also reflects what only the whole text shows, such as the order of words. So it is not replaced,
    but multiplied by the factor by which the two statistics differ on the record's sketch.
    """
    if asker.documents <= holder.documents or len(holder.frequencies) != len(query.terms):
        return relevance
    holder_score = text_score(record, query, holder)
    asker_score = text_score(record, query, asker)
    if not holder_score or not asker_score:
        return relevance
    return ceil(relevance * (asker_score / sum(asker.weights())) / (holder_score / sum(holder.weights())))
