"""The order of a question's first hits and their passages by the reranker (SPEC, Search, The reranker)."""

import math
from collections.abc import Collection, Mapping, Sequence
from dataclasses import fields, replace
from itertools import accumulate
from typing import NamedTuple

from pkn_protocol.control.query import FurtherPassage, Hit
from pkn_protocol.search.meaning import JUDGED_HITS, are_short
from pkn_protocol.search.strong_hits import MAX_STRONG_HITS
from pkn_protocol.search.weak_hits import fold_only_last, rescored
from pkn_protocol.search.weights import LOGIT_DIVISOR, SHORT_LOGIT_DIVISOR
from pkn_protocol.text.languages import is_english_tag

RERANKED_HITS = 10
MIN_ANSWER_LOGIT = 0.0
"""A passage with a lower logit probably does not answer."""
_MAX_LOGIT = 12.0
"""The published reranker stays within this on both sides. Another one must not overrule trust."""
_SHARE_DIVISOR = 8.0
_FACTOR_NAME = "reranker"
_MAX_TITLE_CHARS, _MAX_SECTION_CHARS = 100, 60
_PASSAGE_FIELDS = [field.name for field in fields(FurtherPassage) if field.name != "share"]

Logits = Mapping[str, float]
"""The reranker's logit for each text that it has read."""


class Reranked(NamedTuple):
    hits: tuple[Hit, ...]
    has_answer: bool


class _Candidate(NamedTuple):
    """One of the first hits, with its place and its two new scores."""

    hit: Hit
    place: int
    score: float
    proven_score: float
    """The score without any passage that is hearsay. The hit can rise by this one alone."""
    keeps_place: bool


def suits_reranker(hits: Sequence[Hit]) -> bool:
    """Tell whether most of the first hits are English."""
    first_hits = hits[:JUDGED_HITS]
    return 2 * sum(is_english_tag(hit.lang) for hit in first_hits) > len(first_hits)


def texts_to_read(hits: Sequence[Hit], hearsay: Collection[str]) -> list[str]:
    """List the texts whose logits `rerank` needs. `hearsay` has the ids of hits with unproven passages."""
    return [text for hit in hits[:RERANKED_HITS] for text in _texts_of(hit, hearsay)]


def rerank(hits: Sequence[Hit], hearsay: Collection[str], logits: Logits) -> Reranked:
    """Order the first hits and their passages. A hit without all its logits keeps its place."""
    divisor = SHORT_LOGIT_DIVISOR if are_short([hit.size for hit in hits]) else LOGIT_DIVISOR
    # A repeated line may score higher than the hits that were moved before it.
    old_scores = list(accumulate((hit.score for hit in hits), min))
    candidates = []
    best_logit = -math.inf
    for place, hit in enumerate(hits[:RERANKED_HITS]):
        texts = _texts_of(hit, hearsay)
        if not texts or not logits.keys() >= set(texts):
            candidates.append(_Candidate(hit, place, 0.0, 0.0, keeps_place=True))
            continue
        other_logits = [logits[text] for text in _other_texts(hit, hearsay)]
        logit = max(*(logits[text] for text in _passage_texts(hit)), *other_logits, -_MAX_LOGIT)
        is_hearsay = hit.id in hearsay
        proven_logit = max(other_logits) if is_hearsay else logit
        score, proven_score = (
            old_scores[place] * math.exp(min(value, _MAX_LOGIT) / divisor) for value in (logit, proven_logit)
        )
        keeps_place = is_hearsay and logit >= MIN_ANSWER_LOGIT
        candidates.append(_Candidate(_order_passages(hit, logits), place, score, proven_score, keeps_place))
        best_logit = max(best_logit, logit)
    ordered = _order_candidates(candidates)
    first_hits = [_fit_to_place(hit, place) for place, hit in enumerate(ordered)]
    later_factor = min(1.0, first_hits[-1].score / old_scores[len(first_hits) - 1])
    later_hits = [rescored(hit, hit.score * later_factor, _FACTOR_NAME) for hit in hits[RERANKED_HITS:]]
    return Reranked(fold_only_last([*first_hits, *later_hits]), best_logit >= MIN_ANSWER_LOGIT)


def _order_candidates(candidates: Sequence[_Candidate]) -> list[Hit]:
    """Fill the places from the top. Each hit gets a score that is no higher than the one before."""
    remaining = list(candidates)
    ordered: list[Hit] = []
    for place in range(len(candidates)):
        scores = [other.score if place >= other.place else other.proven_score for other in remaining]
        due = [other for other in remaining if other.keeps_place and other.place == place]
        chosen = due[0] if due else remaining[scores.index(max(scores))]
        remaining.remove(chosen)
        score = max(scores) or chosen.hit.score
        if ordered:
            score = min(score, ordered[-1].score)
        ordered.append(rescored(chosen.hit, score, _FACTOR_NAME))
    return ordered


def _fit_to_place(hit: Hit, place: int) -> Hit:
    if place < MAX_STRONG_HITS:
        return replace(hit, weak=hit.only_links)
    return replace(hit, further_passages=(), quotes_on=False)


def _order_passages(hit: Hit, logits: Logits) -> Hit:
    """Put a hit's best passage first. One that matched the words less well needs a lead in its logit."""
    if not hit.further_passages:
        return hit
    passages = _passages_of(hit)
    passage_logits = [logits[text] for text in _passage_texts(hit)]
    order = sorted(range(len(passages)), key=lambda place: math.log(1 + place) - passage_logits[place])
    best, *further = (
        replace(
            passages[place],
            share=round(math.exp((passage_logits[place] - max(passage_logits)) / _SHARE_DIVISOR), 3),
        )
        for place in order
    )
    best_fields = {name: getattr(best, name) for name in _PASSAGE_FIELDS}
    return replace(hit, **best_fields, further_passages=tuple(further))


def _texts_of(hit: Hit, hearsay: Collection[str]) -> list[str]:
    """List a hit's texts, unless it is a table of contents, which the reranker would take for an answer."""
    if hit.only_links or not is_english_tag(hit.lang):
        return []
    return [*_passage_texts(hit), *_other_texts(hit, hearsay)]


def _passages_of(hit: Hit) -> list[FurtherPassage]:
    first = FurtherPassage(**{name: getattr(hit, name) for name in _PASSAGE_FIELDS})
    return [replace(first, passage=hit.passage or hit.excerpt), *hit.further_passages]


def _passage_texts(hit: Hit) -> list[str]:
    return [_join_text(hit, passage.section, passage.passage) for passage in _passages_of(hit)]


def _other_texts(hit: Hit, hearsay: Collection[str]) -> list[str]:
    """List a hit's best comment, which may be the answer, and in place of hearsay its signed excerpt."""
    texts = [comment.passage for comment in hit.remarks[:1]]
    if hit.id in hearsay:
        texts.append(hit.excerpt)
    return [_join_text(hit, "", text) for text in texts]


def _join_text(hit: Hit, section: str, passage: str) -> str:
    return ". ".join(filter(None, (hit.title[:_MAX_TITLE_CHARS], section[:_MAX_SECTION_CHARS], passage)))
