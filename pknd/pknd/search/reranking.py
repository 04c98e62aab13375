"""Reranking of a question's first hits, on the asker's machine (SPEC, Search, The reranker)."""

from dataclasses import replace

from pkn_protocol.search.reranking import rerank, suits_reranker, texts_to_read
from pkn_protocol.search.strong_hits import MAX_STRONG_HITS
from pkn_protocol.text.languages import is_english_tag
from pknd.search.meaning.service import MeaningSearch
from pknd.search.presenting.results import DisplayedResults
from pknd.search.query_state import QueryState


async def rerank_results(
    meaning: MeaningSearch, state: QueryState, shown: DisplayedResults
) -> DisplayedResults:
    """Return the results in the reranker's order. If it fails, hits that it has not read stay in place."""
    if not state.question or shown.is_pasted or not suits_reranker(shown.hits):
        return shown
    logits = await meaning.score_answers(state.question, texts_to_read(shown.hits, shown.hearsay))
    if isinstance(logits, str):
        state.meaning_problem = state.meaning_problem or logits
    else:
        state.logits |= logits
    if not state.logits:
        # The user may be reading this order, and has waited once.
        state.question = ""
        return shown
    hits, has_answer = rerank(shown.hits, shown.hearsay, state.logits)
    has_foreign_hit = not all(is_english_tag(hit.lang) for hit in hits[:MAX_STRONG_HITS])
    if isinstance(logits, str) or has_foreign_hit:
        # Only the words can judge a hit that the reranker has not read.
        has_answer = has_answer or shown.has_good_hit
    return replace(shown, hits=hits, has_good_hit=has_answer, is_reranked=True)
