"""The recipes of the signals that change text scores, in their order (SPEC, Search, The text score).

Each returns the new scores of the hits, or None if it has nothing to do.
"""

from collections.abc import Mapping, Sequence
from heapq import nlargest
from math import inf, sqrt

from pkn_protocol.search.best_part import terms_among
from pkn_protocol.search.documents import full_text_scores
from pkn_protocol.search.few_texts import relevance_ratio
from pkn_protocol.search.query import stop_languages
from pkn_protocol.search.scoring import relevance_to_score, score_to_relevance
from pkn_protocol.search.weights import (
    CODE_BOOST,
    COMMENT_SHARE,
    IN_COMPOUND_WORTH,
    JUST_BELOW,
)
from pknd.search.matching.hits import AnyHit
from pknd.search.matching.judging.ranking_context import Scoring, Snapshot
from pknd.search.matching.judging.typed_forms import FormVerdict
from pknd.search.matching.judging.typed_spelling import MAX_TERMS_FOR_FORMS
from pknd.search.matching.reading.exact_matches import code_patterns

MAX_RESCORED_HITS = 20
"""Number of top matches that are scored by their texts. On two collections, 100 gave the same top ten."""

Scores = list[float] | None


def score_full_texts(snapshot: Snapshot, hits: Sequence[AnyHit]) -> Scores:
    """Exact counts of the words replace the rough ones of the index, such as "three or four"."""
    scoring = snapshot.scoring
    if not scoring.rescore:
        return None
    best_hits = _most_promising(snapshot, hits)
    scoring.scanned.scan(snapshot.db, snapshot.index, [hit.version for hit in best_hits])
    records = [hit.version.record for hit in best_hits]
    texts = scoring.scanned.texts
    ids = [record.id for record in records if record.id in texts and record.author not in scoring.doubted]
    scores = full_text_scores([texts[cid] for cid in ids], scoring.query, scoring.statistics)
    score_by_id = dict(zip(ids, scores, strict=True))
    # A phrase of stop words has no stem to count.
    return [score_by_id.get(hit.version.record.id) or hit.rank.text for hit in hits]


def _most_promising(snapshot: Snapshot, hits: Sequence[AnyHit]) -> Sequence[AnyHit]:
    if len(hits) <= MAX_RESCORED_HITS:
        return hits
    promises = [hit.rank.score for hit in hits]
    if len(snapshot.scoring.query.content_terms) <= MAX_TERMS_FOR_FORMS:
        # Other forms may fill the top, and will fall.
        verdicts = snapshot.scoring.forms.judge(snapshot.index, hits)
        promises = [promise * verdict.factor for promise, verdict in zip(promises, verdicts, strict=True)]
    return [hits[place] for place in nlargest(MAX_RESCORED_HITS, range(len(hits)), key=promises.__getitem__)]


def score_options(snapshot: Snapshot, hits: Sequence[AnyHit]) -> Scores:
    """An excluded word that a text has as a command's option counts as a word that occurs once."""
    if not snapshot.scoring.query.excluded:
        return None
    statistics = snapshot.scoring.statistics
    return [hit.rank.text + snapshot.exclusions.option_weight(hit.version.rowid, statistics) for hit in hits]


def score_split_words(snapshot: Snapshot, hits: Sequence[AnyHit]) -> Scores:
    """A text that writes a word of the query as two scores as if it had that word."""
    scores = snapshot.scoring.split_scores
    return [_score_in(scores, hit, hit.rank.text) for hit in hits] if scores else None


def _score_in(scores_by_doc: Mapping[int, float], hit: AnyHit, default: float) -> float:
    return scores_by_doc.get(hit.version.rowid, default) if hit.version.rowid else default


def score_by_better_statistics(snapshot: Snapshot, hits: Sequence[AnyHit]) -> Scores:
    """Neither the statistics of a holder with few texts nor those of a small home's leads decide a score."""
    if snapshot.scoring.own_statistics is None and hits[0].receipt is None:
        return None
    return [_score_by_better_statistics(snapshot, hit) for hit in hits]


def _score_by_better_statistics(snapshot: Snapshot, hit: AnyHit) -> float:
    scoring = snapshot.scoring
    statistics = scoring.statistics
    record = hit.version.record
    query = scoring.coverage.received_query
    holder = hit.receipt.holder_statistics if hit.receipt else None
    if holder and holder.documents < statistics.documents:
        score = hit.rank.text * relevance_ratio(record, query, holder, statistics)
        # The limit on claims holds for false statistics too.
        return relevance_to_score(score_to_relevance(score, statistics), sum(statistics.weights()))
    view = snapshot.standing.view
    if scoring.own_statistics and view and record.author not in view.leads and not hit.is_claimed:
        return hit.rank.text * max(1.0, relevance_ratio(record, query, statistics, scoring.own_statistics))
    return hit.rank.text


def score_without_scattered(snapshot: Snapshot, hits: Sequence[AnyHit]) -> Scores:
    """A long text loses the words that lie far apart. If most stand together, it loses less."""
    if not snapshot.scoring.rescore:
        return None
    check = snapshot.scoring.coverage
    check.examine_all(snapshot.db, filter(check.may_be_outsized, [hit.version for hit in hits]))
    scores = []
    for hit in hits:
        factor = 1.0
        if check.is_scattered(snapshot.db, hit.version):
            coverage = check.of(snapshot.db, hit.version)
            factor = coverage.without_scattered(1.0)
            if coverage.has_most:
                factor = sqrt(factor)
        scores.append(hit.rank.text * factor)
    return scores


def score_best_parts(snapshot: Snapshot, hits: Sequence[AnyHit]) -> Scores:
    """A long text scores by its best part, if that matches better than the whole."""
    scoring = snapshot.scoring
    if not scoring.rescore:
        return None
    scores = []
    for hit in hits:
        part_score = 0.0
        if scoring.coverage.may_be_outsized(hit.version):
            finding = scoring.coverage.examine(snapshot.db, hit.version)
            part_score = finding.part_score
            if finding.is_in_compound:
                scoring.memory.in_compounds.add(hit.version.record.id)
        scores.append(max(hit.rank.text, part_score))
    return scores


def score_compounds(snapshot: Snapshot, hits: Sequence[AnyHit]) -> Scores:
    """A word inside a longer one earns a share of its score, below every hit with all the whole words."""
    scoring = snapshot.scoring
    if not scoring.compound_scores:
        return None
    whole_word_scores = [
        hit.rank.text
        for hit, stems in zip(hits, snapshot.stems_of(hits), strict=True)
        if all(not term.stems.isdisjoint(stems) for term in scoring.query.content_terms)
    ]
    best_score = max(scoring.compound_scores.values()) or 1.0
    factor = IN_COMPOUND_WORTH * min(1.0, min(whole_word_scores, default=inf) / best_score)
    scores = []
    for hit in hits:
        score = factor * _score_in(scoring.compound_scores, hit, 0.0)
        if score > hit.rank.text:
            scoring.memory.in_compounds.add(hit.version.record.id)
        scores.append(max(score, hit.rank.text))
    return scores


def score_word_order(snapshot: Snapshot, hits: Sequence[AnyHit]) -> Scores:
    """A title or text that has the words in the typed order gains a boost."""
    scoring = snapshot.scoring
    terms = [term.stems for term in scoring.query.terms if not stop_languages(term.word)]
    scores = []
    for hit, stems in zip(hits, snapshot.stems_of(hits), strict=True):
        # A peer's hit may have a word by a stem that the local query lacks.
        may_have_all = hit.receipt is not None or not any(map(stems.isdisjoint, terms))
        boost = scoring.exact.order_boost(snapshot.db, hit.version) if may_have_all else 0.0
        scores.append(hit.rank.text + boost)
    return scores


def score_spellings(snapshot: Snapshot, hits: Sequence[AnyHit]) -> Scores:
    """A text that has a word only with other accents loses much of that word's share."""
    factors = snapshot.scoring.spelling.factors(snapshot.db, hits)
    return [hit.rank.text * factor for hit, factor in zip(hits, factors, strict=True)]


def score_forms(snapshot: Snapshot, hits: Sequence[AnyHit]) -> Scores:
    """A hit scores by the worth of its forms. For a single word, all hits with the typed form come first."""
    scoring = snapshot.scoring
    judged = [*zip(hits, scoring.forms.judge(snapshot.index, hits), strict=True)]
    scale = _scale_below_typed_form(scoring, judged) if len(scoring.query.content_terms) == 1 else 1.0
    return [
        hit.rank.text * verdict.factor * scale if verdict.lesser_terms else hit.rank.text
        for hit, verdict in judged
    ]


def _scale_below_typed_form(scoring: Scoring, judged: Sequence[tuple[AnyHit, FormVerdict]]) -> float:
    """Return the factor that puts the hits with other forms below all hits so far that have the typed one."""
    memory = scoring.memory
    best_other_score = 0.0
    for hit, verdict in judged:
        if verdict.lesser_terms:
            best_other_score = max(best_other_score, hit.rank.score * verdict.factor)
        elif verdict.has_any_term and hit.rank.score > scoring.min_ceiling_score:
            memory.lowest_typed_score = min(memory.lowest_typed_score, hit.rank.score)
    if not best_other_score:
        return 1.0
    return min(1.0, JUST_BELOW * memory.lowest_typed_score / best_other_score)


def score_comments(snapshot: Snapshot, hits: Sequence[AnyHit]) -> Scores:
    """A word that only a comment has counts by the trust in its writer, and so does a whole answer."""
    scoring = snapshot.scoring
    if not scoring.comments.by_item:
        return None
    weights = scoring.statistics.weights()
    scores = []
    for hit, stems in zip(hits, snapshot.stems_of(hits), strict=True):
        item = hit.version.record.item_id
        score = hit.rank.text
        shares = scoring.comments.shares_by_term(item)
        # Without a word of its own, an item scores as its answer does, whose length counts too.
        if shares and (own_terms := terms_among(scoring.query, stems)):
            score += sum(weights[term] * share for term, share in shares.items() if term not in own_terms)
        if answer := scoring.comments.answers.get(item):
            score = max(score, answer.score)
        scores.append(score)
    return scores


def score_codes(snapshot: Snapshot, hits: Sequence[AnyHit]) -> Scores:
    """A text or comment that has an address or identifier exactly gains a boost."""
    scoring = snapshot.scoring
    codes = code_patterns(scoring.query)
    if not codes:
        return None
    scores = [hit.rank.text for hit in hits]
    best_score = max(scores)
    for code in codes:
        boost = CODE_BOOST * best_score * min(len(code.words) / len(scoring.query.terms), 1.0) ** 2
        for place, hit in enumerate(hits):
            if scoring.exact.has_code(snapshot.db, hit.version, code):
                scores[place] += boost
                continue
            comments = scoring.comments.by_item.get(hit.version.record.item_id, ())
            trust_factors = [comment.trust_factor for comment in comments if code.words in comment.codes]
            # A friend's comment earns the whole boost.
            scores[place] += boost * max(trust_factors, default=0.0) / COMMENT_SHARE
    return scores


def score_meaning(snapshot: Snapshot, hits: Sequence[AnyHit]) -> Scores:
    """A text that is near the query by the user's sentence model gains, and any other loses."""
    embedding = snapshot.scoring.embedding
    if embedding is None:
        return None
    return embedding.blend_scores(
        snapshot.db, hits, lambda: snapshot.scoring.exact.is_pasted(snapshot.db, hits)
    )
