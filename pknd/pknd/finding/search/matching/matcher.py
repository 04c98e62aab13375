"""The one matcher: for the user's queries, answers to peers, `who` and saved searches (SPEC, Search)."""

from __future__ import annotations

import sqlite3
from collections import defaultdict
from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING

from pkn_protocol.records.ids import Cid
from pkn_protocol.search.passages import Passage
from pkn_protocol.search.rank import Weights
from pkn_protocol.search.scoring import Statistics
from pkn_protocol.values import value_class
from pknd.finding.search.matching.comments import CommentsFound, with_commented
from pknd.finding.search.matching.compound_parts import CompoundParts, by_parts
from pknd.finding.search.matching.compounds import Parted, with_parted, with_parts
from pknd.finding.search.matching.full_texts import scored_by_texts
from pknd.finding.search.matching.leads import WithoutLeads
from pknd.finding.search.matching.local import NONE_WITHHELD, LocalHit, local_query, statistics_of
from pknd.finding.search.matching.originals import without_originals
from pknd.finding.search.matching.outsiders import Outsiders
from pknd.finding.search.matching.query_parsing import ParsedQuery, understand
from pknd.finding.search.matching.strangers import LeftOut, Strangers
from pknd.finding.search.matching.texts import TextOf
from pknd.finding.search.matching.typed_order import TypedOrder
from pknd.finding.search.matching.whole_codes import with_whole_codes
from pknd.finding.search.presenting.item_passages import passages_for
from pknd.social.trust.view import PeopleView
from pknd.storage.config.settings import Config
from pknd.storage.store.index.catalogue import Catalogue
from pknd.storage.store.index.index import IndexReader
from pknd.storage.store.index.restricted import ExtendedIndex, RestrictedIndex, Subset
from pknd.storage.store.records.lookup import Filter, StoredRecord

if TYPE_CHECKING:
    from pknd.finding.search.meaning.ranking import Question

MAX_MATCHES = 4000
"""Matches examined when most of them are copies."""
SPARE_MATCHES = 10
"""Extra matches in the first pass: as many as rescoring may push down."""
_TEXT_ONLY = Weights({None: 1.0}, claim=1.0, ratings=0.0, age_share=0.0)


@value_class
class Matched:
    """Hits, the best first. The documents in `by_parts` have a word of the query only within a compound."""

    hits: Sequence[LocalHit]
    statistics: Statistics
    by_parts: Collection[int]
    comments: CommentsFound


@value_class
class Matcher:
    """Search of one snapshot of the index. Without a `view` it ranks by the texts alone."""

    db: sqlite3.Connection
    index: IndexReader
    text_of: TextOf
    parts: CompoundParts
    withheld: Mapping[int, Cid]
    view: PeopleView | None = None
    weights: Weights = _TEXT_ONLY
    default_lang: str = "en"
    left_out: LeftOut | None = None
    finds_leads: bool = False
    core: Callable[[], IndexReader] | None = None
    """The user's index without leads, if `index` has them."""

    def interpret(
        self, words: str, wanted: Filter, limit: int, *, as_typed: bool, is_remote: bool = False
    ) -> ParsedQuery:
        """Parse and expand the typed words by this index. Raises BadQuery."""
        langs = {*self.index.languages(), self.default_lang}
        # Filters may leave few of the texts that have the whole words.
        enough = limit if replace(wanted, now=0, authors_tags=False) == Filter() else MAX_MATCHES
        return understand(
            self.db,
            self.index,
            words,
            langs,
            replace(wanted, leads=self.finds_leads),
            text_of=self.text_of,
            as_typed=as_typed,
            is_remote=is_remote,
            suggests=self.view is not None,
            widen=partial(self.parts.widened, self.db, self.index, langs=langs, limit=enough),
        )

    def match(
        self,
        parsed_query: ParsedQuery,
        wanted: Filter,
        limit: int,
        *,
        rescore: bool = True,
        in_comments: bool = False,
        question: Question | None = None,
    ) -> Matched:
        """Find at least the best `limit` items. `question` is the embedding for a search by meaning."""
        db, text_of, query = self.db, self.text_of, parsed_query.query
        by_words = partial(
            Matcher._by_words,
            parsed_query=parsed_query,
            wanted=wanted,
            limit=limit,
            rescore=rescore,
            in_comments=in_comments,
        )
        found = by_words(self)
        if self.core and not (self.left_out and self.left_out.everything):
            # A small home's statistics are those of its leads, which must not lower its own items.
            found = _best_of(found, by_words(replace(self, index=self.core(), finds_leads=False)))
        hits = found.hits
        if question is not None:
            wanted = replace(wanted, leads=self.finds_leads)
            ranked = partial(self._ranker(), query, statistics=found.statistics, wanted=wanted, limit=limit)
            hits = question.blended(
                db,
                hits,
                query,
                found.statistics,
                wanted,
                index=self.index,
                ranker=lambda scored: ranked(scored=scored),
                doubted=self.view.doubted if self.view else frozenset(),
                limit=limit // 2 if rescore else limit,
            )
        hits = sorted(without_originals(db, hits, text_of), key=lambda hit: -hit.rank.score)
        return replace(found, hits=hits)

    def _by_words(
        self, parsed_query: ParsedQuery, wanted: Filter, limit: int, *, rescore: bool, in_comments: bool
    ) -> Matched:
        """Match by words alone. The hits are in no order."""
        db, index, text_of, view, query = self.db, self.index, self.text_of, self.view, parsed_query.query
        wanted = replace(wanted, leads=self.finds_leads)
        statistics = statistics_of(db, query, index, self.left_out)
        doubted = view.doubted if view else frozenset()
        ranked_for = partial(self._ranker(), statistics=statistics, wanted=wanted, limit=limit)
        ranked = partial(ranked_for, query)
        hits, compounded = ranked(), {}
        comments: CommentsFound = {}
        if rescore:
            hits = scored_by_texts(db, hits, query, statistics, text_of=text_of, doubted=doubted, index=index)
        hits = with_parted(db, hits, parsed_query.parted, query, statistics, ranked)
        if wider := parsed_query.wider:
            compounded = by_parts(db, index, hits, query, wider, ranked, text_of=text_of, limit=limit)
            hits = [*({hit.held.rowid: hit for hit in hits} | compounded).values()]
        hits = TypedOrder(query, statistics).applied(db, index, hits, text_of, ranked_for)
        if in_comments and view:
            hits, comments = with_commented(
                db,
                hits,
                query,
                statistics,
                wanted,
                view,
                index=index,
                text_of=text_of,
                rank_weights=self.weights,
            )
        hits = with_whole_codes(db, hits, query, text_of, ranked_for)
        return Matched(hits, statistics, compounded.keys(), comments)

    def _ranker(self) -> Callable[..., list[LocalHit]]:
        ranker = partial(
            local_query,
            self.db,
            index=self.index,
            text_of=self.text_of,
            rank_weights=self.weights,
            withheld=self.withheld,
        )
        if (view := self.view) is None:
            return partial(ranker, distances={})
        outsiders = Outsiders(self.db, view, self.weights, self.finds_leads)
        return partial(
            ranker,
            distances=view.steps,
            weights=view.weights,
            colleagues=view.colleagues,
            outsiders=outsiders,
        )


def _best_of(whole: Matched, core: Matched) -> Matched:
    """Give each item the better of two scores. These compare by their relevance, as peers' hits do."""
    scale = sum(whole.statistics.weights()) / (sum(core.statistics.weights()) or 1.0)
    hits = {hit.held.rowid: hit for hit in whole.hits}
    for hit in core.hits:
        scaled = hit.with_score(hit.rank.text * scale)
        other = hits.get(hit.held.rowid)
        if other is None or scaled.rank.score > other.rank.score:
            hits[hit.held.rowid] = scaled
    by_parts = {*whole.by_parts, *core.by_parts}
    return Matched([*hits.values()], whole.statistics, by_parts, {**core.comments, **whole.comments})


class Matchers:
    """Maker of matchers, with their shared caches. `withheld` lists the items whose texts never came."""

    def __init__(self, withheld: Callable[[], Mapping[int, Cid]] = lambda: NONE_WITHHELD) -> None:
        self._withheld = withheld
        self.catalogue = Catalogue()
        self.without_leads = WithoutLeads(self.catalogue)
        self._parts = CompoundParts()
        self._strangers = Strangers(self.catalogue)

    def for_user(
        self,
        db: sqlite3.Connection,
        view: PeopleView,
        config: Config,
        text_of: TextOf,
        *,
        leads: bool = False,
    ) -> Matcher:
        """Search all that the user has, with or without `leads`, and rank by trust and ratings too."""
        core = partial(self.without_leads.index, db, view)
        left_out = self._strangers.left_out(db, view.steps, withheld := self._withheld())
        return Matcher(
            db,
            ExtendedIndex(db, core) if leads else core(),
            text_of,
            self._parts,
            withheld,
            view,
            config.rank_weights,
            config.lang,
            left_out,
            finds_leads=leads,
            core=core if leads else None,
        )

    def within(
        self, db: sqlite3.Connection, subset: Subset, text_of: TextOf, *, leads: bool = False
    ) -> Matcher:
        """Search as if the home held only a subset, and had no trust, ratings or comments."""
        return Matcher(
            db, RestrictedIndex(db, subset), text_of, self._parts, self._withheld(), finds_leads=leads
        )


def matching_passages(
    db: sqlite3.Connection,
    items: Sequence[StoredRecord],
    parsed_query: ParsedQuery,
    statistics: Statistics,
    compounded: Collection[int],
    text_of: TextOf,
    question: Question | None = None,
) -> dict[Cid, Passage | None]:
    """Pick each item's passage, by the form in which it has the query's words."""
    by_form = defaultdict[tuple[bool, tuple[Parted, ...]], list[StoredRecord]](list)
    for held in items:
        parted = tuple(word for word in parsed_query.parted if held.rowid in word.docs)
        by_form[held.rowid in compounded, parted].append(held)
    found = {}
    for (is_part, parted), alike in by_form.items():
        wider = parsed_query.wider if is_part else None
        query, counts = with_parts(wider or parsed_query.query, parted, statistics)
        for held, passage in zip(alike, passages_for(db, alike, query, counts, text_of), strict=True):
            found[held.record.id] = (
                question.passage(db, held, query, passage, text_of) if question else passage
            )
    return found
