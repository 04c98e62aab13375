"""The ordered list of signals that make the scores and the order of hits (SPEC, Search, Signals).

A hit begins with the BM25 score of its words, or with the score that a peer claims. The first `SIGNALS`
change this text score, the next ones set the factors that multiply it, and the last ones arrange the list.
Each change is recorded for `--explain`.
"""

from __future__ import annotations

import sqlite3
from abc import ABC, abstractmethod
from collections.abc import Iterable, Sequence
from dataclasses import replace
from functools import partial
from typing import ClassVar

from pkn_protocol.control.query import Hit
from pkn_protocol.search.rank import SOLVED_FACTOR, WORDS_SIGNAL
from pkn_protocol.search.variants import VariantGroup
from pkn_protocol.search.weak_hits import with_weak_marks
from pknd.finding.search.matching.arranging.listing import (
    Listing,
    admit_passer_by,
    admit_undecided,
    drop_outdated,
    fold_variants,
    list_by_score,
    move_repeats_back,
)
from pknd.finding.search.matching.arranging.originals import drop_original_files
from pknd.finding.search.matching.hits import LocalHit
from pknd.finding.search.matching.judging.answering import is_solved
from pknd.finding.search.matching.judging.command_options import find_option_hits
from pknd.finding.search.matching.judging.comments import CommentsByItem, merge_comment_matches
from pknd.finding.search.matching.judging.outsiders import OutsiderRanker
from pknd.finding.search.matching.judging.ranking_context import IndexSearch, Receipt, Scoring
from pknd.finding.search.matching.judging.typed_forms import (
    add_displaced_forms,
    demote_other_forms,
    factor_of_received,
)
from pknd.finding.search.matching.judging.typed_spelling import MAX_EXAMINED_MATCHES
from pknd.finding.search.matching.parsing.compound_parts import find_compound_hits
from pknd.finding.search.matching.parsing.compounds import add_split_compound_hits
from pknd.finding.search.matching.reading.full_texts import rescore_by_full_texts
from pknd.finding.search.matching.reading.texts import no_text
from pknd.finding.search.matching.scoring.long_texts import (
    documents_with_compound_parts,
    find_buried_hits,
    place_long_summaries,
    score_by_best_part,
    score_without_scattered,
)
from pknd.finding.search.matching.scoring.whole_codes import boost_exact_codes
from pknd.finding.search.matching.sources.local import rank_hit


class Signal:
    """One reason to raise or lower a hit. A signal overrides the steps of a query in which it takes part.

    The steps are `rank` for the local index, `receive` and `compare` for each answer of a peer, and `arrange`
    and `mark` for each list that is shown.
    """

    name: ClassVar[str]

    def rank(self, search: IndexSearch, hits: list[LocalHit]) -> list[LocalHit]:
        """Return the local hits with their new scores, and any further hits."""
        return hits

    def receive(self, receipt: Receipt, hit: LocalHit) -> LocalHit:
        """Return a peer's hit with its new rank."""
        return hit

    def compare(
        self, db: sqlite3.Connection, scoring: Scoring, hits: list[LocalHit], comments: CommentsByItem
    ) -> list[LocalHit]:
        """Return all local and received hits, with the ranks that depend on the other hits."""
        return hits

    def arrange(self, listing: Listing, groups: list[VariantGroup]) -> list[VariantGroup]:
        """Return the hits in their new order, also those beyond the limit. No score changes."""
        return groups

    def mark(self, hits: tuple[Hit, ...]) -> tuple[Hit, ...]:
        """Return the shown hits with their new marks. No place changes."""
        return hits


class TextSignal(Signal, ABC):
    """A signal that can score each text alone, and so treats local and received hits alike."""

    is_in_claims: ClassVar[bool] = True
    """Whether a hit skips this signal if its score is the one that a peer claims."""

    @abstractmethod
    def score(self, db: sqlite3.Connection, scoring: Scoring, hit: LocalHit) -> float:
        """Return a hit's new text score. A hit that is not stored here has the row number 0."""

    def rank(self, search: IndexSearch, hits: list[LocalHit]) -> list[LocalHit]:
        return [hit.with_score(self.score(search.db, search.scoring, hit)) for hit in hits]

    def receive(self, receipt: Receipt, hit: LocalHit) -> LocalHit:
        if receipt.is_claimed and self.is_in_claims:
            return hit
        return hit.with_score(self.score(receipt.db, receipt.scoring, hit)).credited_to(self.name)


class DisplacedForms(Signal):
    """Matches with the typed form of a word join the hits, if other forms have crowded them out."""

    name = "form"

    def rank(self, search: IndexSearch, hits: list[LocalHit]) -> list[LocalHit]:
        return add_displaced_forms(search, hits)


class FullText(Signal):
    """Exact counts of the words replace the rough ones of the index."""

    name = "full_text"

    def rank(self, search: IndexSearch, hits: list[LocalHit]) -> list[LocalHit]:
        if not search.rescore:
            return hits
        scoring = search.scoring
        return rescore_by_full_texts(
            search.db,
            hits,
            scoring.query,
            scoring.statistics,
            text_of=scoring.text_of,
            doubted=scoring.doubted,
            index=search.index,
            scanned=scoring.scanned,
        )


class DisplacedSpellings(Signal):
    """Matches with the typed spelling join the hits, if other spellings have crowded them out."""

    name = "spelling"

    def rank(self, search: IndexSearch, hits: list[LocalHit]) -> list[LocalHit]:
        wide_ranker = search.ranker_for(MAX_EXAMINED_MATCHES)
        return search.scoring.spelling.add_displaced_hits(search.db, hits, wide_ranker, search.limit)


class Options(Signal):
    """A text has an excluded word as a command's option, such as `-p`."""

    name = "options"

    def rank(self, search: IndexSearch, hits: list[LocalHit]) -> list[LocalHit]:
        scoring = search.scoring
        rescore = partial(FullText().rank, search)
        return hits + find_option_hits(
            search.db,
            search.index,
            scoring.query,
            scoring.statistics,
            search.ranker,
            scoring.text_of,
            rescore,
        )


class SplitWords(Signal):
    """A text writes a word of the query as two."""

    name = "split_words"

    def rank(self, search: IndexSearch, hits: list[LocalHit]) -> list[LocalHit]:
        scoring = search.scoring
        compounds = scoring.parsed_query.split_compounds
        return add_split_compound_hits(
            search.db, hits, compounds, scoring.query, scoring.statistics, search.ranker
        )


class Scattered(TextSignal):
    """A long text has the words far apart."""

    name = "scattered"

    def score(self, db: sqlite3.Connection, scoring: Scoring, hit: LocalHit) -> float:
        return score_without_scattered(db, scoring, hit)

    def rank(self, search: IndexSearch, hits: list[LocalHit]) -> list[LocalHit]:
        if not search.rescore:
            return hits
        check = search.scoring.coverage
        check.examine_all(search.db, filter(check.may_be_outsized, (hit.stored for hit in hits)))
        return super().rank(search, hits)


class BestPart(TextSignal):
    """One part of a long text matches better than the whole."""

    name = "best_part"
    is_in_claims = False

    def score(self, db: sqlite3.Connection, scoring: Scoring, hit: LocalHit) -> float:
        return score_by_best_part(db, scoring, hit)

    def rank(self, search: IndexSearch, hits: list[LocalHit]) -> list[LocalHit]:
        if not search.rescore:
            return hits
        hits = super().rank(search, hits)
        hits += find_buried_hits(search, hits)
        search.compound_docs |= documents_with_compound_parts(search, hits)
        return hits


class Compounds(Signal):
    """A text has a word of the query inside a longer one."""

    name = "compounds"

    def rank(self, search: IndexSearch, hits: list[LocalHit]) -> list[LocalHit]:
        scoring = search.scoring
        widened_query = scoring.parsed_query.widened_query
        if not widened_query:
            return hits
        compound_hits = find_compound_hits(
            search.db,
            search.index,
            hits,
            scoring.query,
            widened_query,
            search.ranker,
            text_of=scoring.text_of,
            limit=search.limit,
        )
        search.compound_docs.update(compound_hits)
        return [*(_by_document(hits) | compound_hits).values()]


class WordOrder(TextSignal):
    """A title or text has the words in the typed order."""

    name = "word_order"

    def score(self, db: sqlite3.Connection, scoring: Scoring, hit: LocalHit) -> float:
        text_of = scoring.text_of if hit.stored.rowid else no_text
        return hit.rank.text + scoring.word_order.boost_for(db, hit.stored, text_of)

    def rank(self, search: IndexSearch, hits: list[LocalHit]) -> list[LocalHit]:
        scoring = search.scoring
        return scoring.word_order.boost_hits(search.db, search.index, hits, scoring.text_of, search.ranker)


class Spelling(TextSignal):
    """A text has a word only with other accents."""

    name = "spelling"

    def score(self, db: sqlite3.Connection, scoring: Scoring, hit: LocalHit) -> float:
        return hit.rank.text * scoring.spelling.factor_for(db, hit.stored)

    def rank(self, search: IndexSearch, hits: list[LocalHit]) -> list[LocalHit]:
        return search.scoring.spelling.demote_other_spellings(search.db, hits)


class Form(TextSignal):
    """A text has a word only in another form, inside a name, or by another language's stem."""

    name = "form"
    # Releases up to 0.10 claim full scores for foreign stems.
    is_in_claims = False

    def score(self, db: sqlite3.Connection, scoring: Scoring, hit: LocalHit) -> float:
        return hit.rank.text * factor_of_received(db, scoring, hit)

    def rank(self, search: IndexSearch, hits: list[LocalHit]) -> list[LocalHit]:
        return demote_other_forms(search, hits)


class Comments(Signal):
    """A comment matches better than its item."""

    name = "comments"

    def rank(self, search: IndexSearch, hits: list[LocalHit]) -> list[LocalHit]:
        if not (search.in_comments and search.view):
            return hits
        scoring = search.scoring
        hits, search.comments = merge_comment_matches(
            search.db,
            hits,
            scoring.query,
            scoring.statistics,
            search.filters,
            search.view,
            index=search.index,
            text_of=scoring.text_of,
            rank_weights=search.weights,
        )
        return hits


class Codes(Signal):
    """A text or comment has an address or identifier exactly."""

    name = "codes"

    def rank(self, search: IndexSearch, hits: list[LocalHit]) -> list[LocalHit]:
        scoring = search.scoring
        return boost_exact_codes(
            search.db, hits, scoring.query, scoring.text_of, search.ranker, search.comments
        )


class OwnStatistics(Signal):
    """A small home's statistics are those of its leads, which must not lower its own items."""

    name = "statistics"

    def rank(self, search: IndexSearch, hits: list[LocalHit]) -> list[LocalHit]:
        own_search = search.without_leads
        if own_search is None:
            return hits
        # The scores are compared by relevance, as those of peers' hits are.
        own_weight = sum(own_search.scoring.statistics.weights()) or 1.0
        scale = sum(search.scoring.statistics.weights()) / own_weight
        best_hits = _by_document(hits)
        for hit in rank_local_hits(own_search, SIGNALS[: SIGNALS.index(self)]):
            scaled_hit = hit.with_score(hit.rank.text * scale)
            other = best_hits.get(hit.stored.rowid)
            if other is None or scaled_hit.rank.score > other.rank.score:
                best_hits[hit.stored.rowid] = scaled_hit
        search.compound_docs |= own_search.compound_docs
        search.comments = {**own_search.comments, **search.comments}
        return [*best_hits.values()]


class Meaning(TextSignal):
    """A text is near the query by the user's sentence model."""

    name = "meaning"
    is_in_claims = False

    def score(self, db: sqlite3.Connection, scoring: Scoring, hit: LocalHit) -> float:
        if scoring.embedding is None:
            return hit.rank.text
        return scoring.embedding.blend_score(db, hit.stored, hit.rank.text)

    def rank(self, search: IndexSearch, hits: list[LocalHit]) -> list[LocalHit]:
        scoring = search.scoring
        if scoring.embedding is None:
            return hits
        return scoring.embedding.blend_hits(
            search.db,
            hits,
            scoring.query,
            scoring.statistics,
            search.filters,
            matches=search.matches,
            ranker=search.rank,
            doubted=scoring.doubted,
            limit=search.limit // 2 if search.rescore else search.limit,
        )


class Standing(Signal):
    """Trust in the author, ratings and age give the factors of `pkn_protocol.search.rank`.

    A local hit has them from the start, and those of `Supplier`, since they decide which matches are loaded.
    """

    name = "standing"

    def receive(self, receipt: Receipt, hit: LocalHit) -> LocalHit:
        view = receipt.view
        rank = rank_hit(
            receipt.db,
            hit,
            receipt.now,
            view.search_distances,
            view.weights,
            view.colleagues,
            receipt.ratings,
            receipt.weights,
            text_withheld=receipt.is_withheld,
        )
        return replace(hit, rank=replace(rank, shares=hit.rank.shares))


class Supplier(Signal):
    """A stranger's item counts by the trust in the person who has supplied it."""

    name = "supplier"

    def receive(self, receipt: Receipt, hit: LocalHit) -> LocalHit:
        ranker = OutsiderRanker(receipt.db, receipt.view, receipt.weights)
        rank = ranker.adjust_rank(hit.rank, hit.stored, receipt.supplier)
        if receipt.is_claimed and hit.stored.record.author != receipt.peer:
            # A peer's claimed score must not profit from the higher trust in the item's author.
            rank = min(rank, ranker.rank_by_supplier(rank, receipt.peer), key=lambda factors: factors.score)
        return replace(hit, rank=rank)


class Solved(Signal):
    """A question is solved."""

    name = "solved"

    def rank(self, search: IndexSearch, hits: list[LocalHit]) -> list[LocalHit]:
        if search.favours_solved and search.view:
            search.solved = {
                hit.stored.record.item_id for hit in hits if is_solved(search.db, hit.stored, search.view)
            }
        if not search.solved:
            return hits
        return [self._favour(hit) if hit.stored.record.item_id in search.solved else hit for hit in hits]

    def receive(self, receipt: Receipt, hit: LocalHit) -> LocalHit:
        return self._favour(hit) if receipt.is_solved else hit

    def _favour(self, hit: LocalHit) -> LocalHit:
        return replace(hit, rank=replace(hit.rank, solved=SOLVED_FACTOR))


class LongSummaries(Signal):
    """A long text's summary cannot tell whether its words stand together."""

    name = "summary"

    def rank(self, search: IndexSearch, hits: list[LocalHit]) -> list[LocalHit]:
        return self.compare(search.db, search.scoring, hits, search.comments) if search.rescore else hits

    def compare(
        self, db: sqlite3.Connection, scoring: Scoring, hits: list[LocalHit], comments: CommentsByItem
    ) -> list[LocalHit]:
        return place_long_summaries(db, scoring, hits, comments)


class Originals(Signal):
    """A file gives way to the page that was made from it."""

    name = "originals"

    def rank(self, search: IndexSearch, hits: list[LocalHit]) -> list[LocalHit]:
        return drop_original_files(search.db, hits, search.scoring.text_of)


class Versions(Signal):
    """An item is listed once, in its current version."""

    name = "versions"

    def arrange(self, listing: Listing, groups: list[VariantGroup]) -> list[VariantGroup]:
        return drop_outdated(listing, groups)


class Repeats(Signal):
    """Many hits match by the same line."""

    name = "repeats"

    def arrange(self, listing: Listing, groups: list[VariantGroup]) -> list[VariantGroup]:
        return move_repeats_back(listing, groups)


class Variants(Signal):
    """Several hits have nearly the same text."""

    name = "variants"

    def arrange(self, listing: Listing, groups: list[VariantGroup]) -> list[VariantGroup]:
        return fold_variants(listing, groups)


class Undecided(Signal):
    """Many texts with most of the words must not hide the only summary that has them all."""

    name = "undecided"

    def arrange(self, listing: Listing, groups: list[VariantGroup]) -> list[VariantGroup]:
        return admit_undecided(listing, groups)


class PasserBy(Signal):
    """Weak matches by known people must not hide a newcomer who has the answer."""

    name = "passer_by"

    def arrange(self, listing: Listing, groups: list[VariantGroup]) -> list[VariantGroup]:
        return admit_passer_by(listing, groups)


class Weak(Signal):
    """A hit lacks words and scores far below the best, so that screens fold it away."""

    name = "weak"

    def mark(self, hits: tuple[Hit, ...]) -> tuple[Hit, ...]:
        return with_weak_marks(hits)


SIGNALS: Sequence[Signal] = (
    # The text score
    DisplacedForms(),
    FullText(),
    DisplacedSpellings(),
    Options(),
    SplitWords(),
    Scattered(),
    BestPart(),
    Compounds(),
    WordOrder(),
    Spelling(),
    Form(),
    Comments(),
    Codes(),
    OwnStatistics(),
    Meaning(),
    # Its factors
    Standing(),
    Supplier(),
    Solved(),
    LongSummaries(),
    # The list
    Originals(),
    Versions(),
    Repeats(),
    Variants(),
    Undecided(),
    PasserBy(),
    Weak(),
)


def rank_local_hits(search: IndexSearch, signals: Sequence[Signal] = SIGNALS) -> list[LocalHit]:
    """Find the best matches in the index, and pass them through the signals. Return them best first."""
    hits = [hit.credited_to(WORDS_SIGNAL) for hit in search.rank(search.matches)]
    for signal in signals:
        new_hits = signal.rank(search, hits)
        if new_hits is not hits:
            hits = _credit_changes(search, signal, hits, new_hits)
    return sorted(hits, key=lambda hit: -hit.rank.score)


def rank_received_hit(receipt: Receipt, hit: LocalHit) -> LocalHit:
    """Pass a peer's hit through the signals."""
    for signal in SIGNALS:
        hit = signal.receive(receipt, hit)
    return hit


def compare_hits(
    db: sqlite3.Connection, scoring: Scoring, hits: list[LocalHit], comments: CommentsByItem
) -> list[LocalHit]:
    """Pass all hits through the signals, after some have been added or have new scores."""
    for signal in SIGNALS:
        hits = signal.compare(db, scoring, hits, comments)
    return hits


def arrange_hits(listing: Listing) -> list[VariantGroup]:
    """Return the hits to show, in their order and with their variants."""
    groups = list_by_score(listing)
    for signal in SIGNALS:
        new_groups = signal.arrange(listing, groups)
        if listing.request.explain and new_groups is not groups:
            _credit_moves(listing, signal, groups, new_groups)
        groups = new_groups
    return groups[: listing.request.limit]


def mark_hits(hits: tuple[Hit, ...]) -> tuple[Hit, ...]:
    """Pass the shown hits through the signals."""
    for signal in SIGNALS:
        hits = signal.mark(hits)
    return hits


def _credit_moves(
    listing: Listing, signal: Signal, old_groups: Sequence[VariantGroup], new_groups: Sequence[VariantGroup]
) -> None:
    old_places = {group.shown.record.id: place for place, group in enumerate(old_groups)}
    for place, group in enumerate(new_groups):
        cid = group.shown.record.id
        if place != old_places[cid]:
            listing.moves.setdefault(cid, {})[signal.name] = old_places[cid] - place


def _credit_changes(
    search: IndexSearch, signal: Signal, old_hits: Sequence[LocalHit], new_hits: Sequence[LocalHit]
) -> list[LocalHit]:
    """Record a signal's share in each hit. A hit that it has added begins with the score of its words."""
    old_by_doc = _by_document(old_hits)
    added_docs = {hit.stored.rowid for hit in new_hits if not hit.rank.shares} - old_by_doc.keys()
    word_scores = search.matches.scores_of(added_docs) if added_docs else {}
    credited_hits = []
    for hit in new_hits:
        doc = hit.stored.rowid
        old_hit = old_by_doc.get(doc)
        if hit is not old_hit:
            shares = (old_hit or hit).rank.shares or ((WORDS_SIGNAL, word_scores.get(doc, 0.0)),)
            hit = hit.credited_to(signal.name, shares)
        credited_hits.append(hit)
    return credited_hits


def _by_document(hits: Iterable[LocalHit]) -> dict[int, LocalHit]:
    return {hit.stored.rowid: hit for hit in hits}
