"""Building of the hits that the user sees, each with its summary, passage, comments and variants."""

import sqlite3
from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import field, replace
from functools import partial
from typing import Any, NamedTuple

from pkn_protocol.control.query import MAX_VARIANTS, FoundComment, Hit, QueryRequest, Suggestion, Variant
from pkn_protocol.mails import MAIL_FIELD, sender_of
from pkn_protocol.records.ids import Cid, DeviceId, cid_text
from pkn_protocol.records.paths import TOP
from pkn_protocol.search.meaning import is_question
from pkn_protocol.search.passages import Passage
from pkn_protocol.search.rank import Rank
from pkn_protocol.search.reranking import RERANKED_HITS
from pkn_protocol.search.strong_hits import MAX_STRONG_HITS, are_strong
from pkn_protocol.search.variants import Ranked, VariantGroup
from pkn_protocol.search.weak_hits import count_unfolded, with_weak_marks
from pkn_protocol.values import value_class
from pknd.items.reading.item_location import parent_note
from pknd.items.reading.summaries import SourceDevices, summaries_of, summary_fields, supplier_name
from pknd.search.first_screen import (
    FurtherHit,
    ScreenRequest,
    UnquotedHit,
    count_shown_at_once,
)
from pknd.search.hit_source import HitSource
from pknd.search.passages.item_passages import opening_passage
from pknd.search.presenting.arrangement import arrange
from pknd.search.presenting.contents_pages import is_contents_page
from pknd.search.presenting.found_comments import matching_properties, present_comments
from pknd.search.presenting.missing_words import find_missing_words
from pknd.search.presenting.passage_fields import hit_fields
from pknd.search.query_state import QueryState
from pknd.social.trust.view import PeopleView
from pknd.storage.store.records.items.places import Place, places_of

_JUDGED_HITS = 3
"""The number of first hits among which a good one spares the user advice. Later ones may be out of sight."""

Sources = Mapping[Cid, Collection[DeviceId]]
"""For each record id, the devices that answered with that record."""


@value_class
class DisplayedResults:
    """Hits to display, with spelling suggestions for unknown query words, and the corrections applied."""

    hits: tuple[Hit, ...]
    suggestions: tuple[Suggestion, ...]
    corrections: tuple[Suggestion, ...]
    has_good_hit: bool
    view: PeopleView
    is_pasted: bool = False
    """For the reranker: whether the query was copied from one of its hits."""
    hearsay: Collection[str] = ()
    """For the reranker: the ids of the hits whose passages only an unknown computer claims."""
    is_reranked: bool = False


class _Parts(NamedTuple):
    """All of a hit that may change while its query runs."""

    summary: Mapping[str, Any]
    rank: Rank
    score_parts: tuple[float, float] | None
    """The scores for words and for meaning, whose sum may equal the earlier score for words alone."""
    is_quoted: bool
    passage: Passage | None
    is_strong: bool
    is_confirmed: bool
    is_scattered: bool | None
    variants: tuple[Variant, ...]
    peer_reports: Sequence[object]
    """What peers say of a text that is not here, which decides the words that it is known to lack."""
    view: PeopleView


@value_class
class Presenter:
    """Builder of the search hits that the user sees. It runs in a database reader thread."""

    request: QueryRequest
    state: QueryState
    view: PeopleView
    holders: SourceDevices
    sources: Sources
    _missing_words: dict[Cid, tuple[str, ...]] = field(default_factory=dict)

    def build_results(self, db: sqlite3.Connection) -> DisplayedResults:
        """Build the hits with their summaries and passages."""
        arrangement = arrange(db, self.state, self.view, self.request)
        ids = [group.shown.record.id for group in arrangement.groups]
        hits = self._build_changed_hits(
            db, dict(zip(ids, arrangement.groups, strict=True)), arrangement.dated_count
        )
        if self.request.explain:
            hits = tuple(
                replace(hit, moves=arrangement.moves.get(cid, {})) for cid, hit in zip(ids, hits, strict=True)
            )
        hits = self._mark_contents_pages(db, dict(zip(ids, hits, strict=True)))
        corrections = self.state.list_corrections(ids)
        suggestions = self.state.remaining_suggestions(corrections)
        if self.state.newest_first:
            ids.sort(key=lambda cid: -self.state.ranks[cid].score)
        has_good_hit = any(self.state.is_good(db, cid) for cid in ids[:_JUDGED_HITS])
        results = DisplayedResults(hits, suggestions, corrections, has_good_hit, self.view)
        if not self.state.question:
            return results
        return replace(
            results,
            is_pasted=self.state.scoring.exact.is_pasted(db, self.state.hits_by_id().values()),
            hearsay={cid_text(cid) for cid in ids if self.state.is_hearsay(db, cid)},
        )

    def build_further(self, db: sqlite3.Connection, further: Sequence[FurtherHit]) -> tuple[Hit, ...]:
        """Build those further hits of an earlier search that the state has, in their order."""
        matches = self._best_versions()
        further = [hit for hit in further if hit.item in matches]
        groups = [
            VariantGroup(
                matches[hit.item],
                [(matches[item], likeness) for item, likeness in hit.variants if item in matches],
            )
            for hit in further
        ]
        self._load_summaries(db, groups)
        self.state.passages_of(db, {group.shown.record.id: False for group in groups})
        places = places_of(db, [hit.item for hit in further])
        hits = []
        for kept, group in zip(further, groups, strict=True):
            parts = self._changing_parts(db, group, is_strong=False, is_quoted=True)
            hits.append(replace(self._build_hit(db, group.shown.record.id, parts, places), weak=kept.is_weak))
        return tuple(hits)

    def _best_versions(self) -> dict[Cid, Ranked]:
        """Map each item that still matches to the best of its current versions."""
        state = self.state
        best: dict[Cid, Ranked] = {}
        for cid, rank in sorted(state.ranks.items(), key=lambda entry: (-entry[1].score, entry[0])):
            record = state.records[cid].record
            # A score for meaning depends on the other hits, and these are only the last ones.
            if rank.score > 0 or state.embedding:
                best.setdefault(record.item_id, Ranked(record, 1.0))
        return best

    def _choose_quoted(self, db: sqlite3.Connection, groups: Mapping[Cid, VariantGroup]) -> Collection[Cid]:
        """Choose the hits that get their passages now."""
        if not isinstance(self.request, ScreenRequest):
            return groups
        all_ids = list(groups)
        scores = [self.state.ranks[cid].score for cid in all_ids]
        count = count_unfolded(scores, lambda place: self._is_incomplete(db, all_ids[place]))
        quoted_ids = all_ids[:RERANKED_HITS] if self.state.question else []
        for ids, are_weak in (all_ids[:count], False), (all_ids[count:], True):
            cannot_wait = [not self._can_wait(db, groups[cid]) for cid in ids]
            quoted_ids += ids[: count_shown_at_once(cannot_wait, are_weak=are_weak)]
        return quoted_ids

    def _is_incomplete(self, db: sqlite3.Connection, cid: Cid) -> bool:
        is_scattered = self.state.scoring.coverage.is_scattered(db, self.state.records[cid])
        return bool(is_scattered or self._missing_words_of(db, cid))

    def _missing_words_of(self, db: sqlite3.Connection, cid: Cid) -> tuple[str, ...]:
        if cid not in self._missing_words:
            self._missing_words[cid] = find_missing_words(db, self.state, self.state.records[cid])
        return self._missing_words[cid]

    def _can_wait(self, db: sqlite3.Connection, group: VariantGroup) -> bool:
        members = (group.shown, *(variant for variant, _ in group.variants[:MAX_VARIANTS]))
        return all(self.state.can_quote_later(db, member.record.id) for member in members)

    def _build_changed_hits(
        self, db: sqlite3.Connection, groups: Mapping[Cid, VariantGroup], dated_count: int
    ) -> tuple[Hit, ...]:
        """Return the hit of each group. One that no answer has changed is that of the last update."""
        built_hits = self.state.built_hits
        self._load_summaries(db, groups.values())
        strengths = are_strong([self.state.ranks[cid].score for cid in groups])
        if dated_count:
            strengths = [place < min(MAX_STRONG_HITS, dated_count) for place in range(len(groups))]
        quoted_ids = self._choose_quoted(db, groups)
        all_parts = {
            cid: self._changing_parts(db, group, is_strong=is_strong, is_quoted=cid in quoted_ids)
            for (cid, group), is_strong in zip(groups.items(), strengths, strict=True)
        }
        changed = [cid for cid in groups if cid not in built_hits or built_hits[cid][0] != all_parts[cid]]
        places = places_of(db, [self.state.records[cid].record.item_id for cid in changed])
        new_hits = {cid: self._build_hit(db, cid, all_parts[cid], places) for cid in changed}
        hits = with_weak_marks(tuple(new_hits.get(cid) or built_hits[cid][1] for cid in groups))
        built_hits.update((cid, (all_parts[cid], hit)) for cid, hit in zip(groups, hits, strict=True))
        return hits

    def _changing_parts(
        self, db: sqlite3.Connection, group: VariantGroup, *, is_strong: bool, is_quoted: bool
    ) -> _Parts:
        state = self.state
        cid = group.shown.record.id
        version = state.records[cid]
        reports = (
            ()
            if cid in state.locally_searched
            else (state.peer_passages.get(cid), state.peer_claims.get(cid))
        )
        return _Parts(
            summary=self._summary_fields(cid),
            rank=state.ranks[cid],
            score_parts=state.embedding.score_parts.get(cid) if state.embedding else None,
            is_quoted=is_quoted,
            passage=state.passage_of(db, cid, further=is_strong) if is_quoted else None,
            is_strong=is_strong,
            is_confirmed=cid in state.confirmed,
            is_scattered=state.scoring.coverage.is_scattered(db, version),
            variants=self._build_variants(group),
            peer_reports=[*filter(None, reports)],
            view=self.view,
        )

    def _mark_contents_pages(self, db: sqlite3.Connection, hits: dict[Cid, Hit]) -> tuple[Hit, ...]:
        # From the last, so that of two pages that link to each other the better one stays.
        for cid in reversed(hits):
            if is_contents_page(db, self.state, cid, hits):
                hits[cid] = replace(hits[cid], only_links=True, weak=True)
        marked = tuple(hits.values())
        return with_weak_marks(marked) if any(hit.only_links for hit in marked) else marked

    def _build_hit(self, db: sqlite3.Connection, cid: Cid, parts: _Parts, places: Mapping[Cid, Place]) -> Hit:
        state = self.state
        summary = parts.summary
        rank = parts.rank
        version = state.records[cid]
        item_id = version.record.item_id
        comments = state.scoring.comments.by_item.get(item_id, ())
        embedding = state.embedding
        place = places.get(item_id)
        folder = place.path if place and place.path else TOP
        sender = sender_of(version.record.extra.get(MAIL_FIELD), summary["excerpt"], summary["media_type"])
        remarks: tuple[FoundComment, ...] = ()
        make_hit: Callable[..., Hit] = Hit
        passage = parts.passage
        if parts.is_quoted:
            passage = passage or matching_properties(db, comments, state.query, state.statistics)
            remarks = present_comments(db, version, comments, state.query, state.statistics, self.view)
        else:
            make_hit = partial(UnquotedHit, request=self._request_as_searched())
        if parts.is_quoted and passage is None and not remarks:
            opening = opening_passage(db, version, state.text_of(db, version), state.query)
            if opening:
                summary = {**summary, "excerpt": opening.text, "section": opening.section}
        return make_hit(
            **summary,
            folder=folder,
            attached_to=parent_note(db, item_id) if place and place.is_attached else None,
            score=rank.score,
            **hit_fields(passage, is_strong=parts.is_strong),
            explain=rank.explained() if self.request.explain else None,
            signals=dict(rank.shares) if self.request.explain else None,
            confirmed=parts.is_confirmed,
            by_meaning=embedding is not None and embedding.is_found_by_meaning_only(cid),
            text_parts=embedding.explain_score(cid) if embedding and self.request.explain else None,
            remarks=remarks,
            missing_words=self._missing_words_of(db, cid),
            scattered=parts.is_scattered,
            variants=parts.variants,
            mail_from=sender.name if sender else None,
            mail_address=(sender.address or None) if sender else None,
            quotes_on=parts.is_strong and parts.passage is not None and is_question(state.query.text),
        )

    def _request_as_searched(self) -> QueryRequest:
        is_unchanged = self.request.as_typed == self.state.as_typed
        return self.request if is_unchanged else replace(self.request, as_typed=self.state.as_typed)

    def _build_variants(self, group: VariantGroup) -> tuple[Variant, ...]:
        variants = []
        for variant, likeness in group.variants[:MAX_VARIANTS]:
            cid = variant.record.id
            summary = self._summary_fields(cid)
            variants.append(Variant(**summary, score=self.state.ranks[cid].score, likeness=likeness.value))
        return tuple(variants)

    def _load_summaries(self, db: sqlite3.Connection, groups: Collection[VariantGroup]) -> None:
        variants = [variant for group in groups for variant, _ in group.variants[:MAX_VARIANTS]]
        ids = [hit.record.id for hit in (*(group.shown for group in groups), *variants)]
        missing = {cid: self.state.records[cid] for cid in ids if cid not in self.state.summaries}
        summaries = summaries_of(db, missing.values(), self.view, self.holders)
        self.state.summaries.update(zip(missing, map(summary_fields, summaries), strict=True))

    def _summary_fields(self, cid: Cid) -> dict[str, Any]:
        """Return the fields of a record's summary, with the peers that supplied it in this query."""
        fields = dict(self.state.summaries[cid])
        hit_source = self.state.hit_sources.get(cid)
        if hit_source and hit_source.record.author not in self.view.neighbours:
            self._add_supplier_and_author(fields, hit_source)
        devices = self.sources.get(cid)
        if devices:
            sources = [*fields["sources"], *(device.hex() for device in devices)]
            fields["sources"] = tuple(dict.fromkeys(sources))
        return fields

    def _add_supplier_and_author(self, fields: dict[str, Any], hit_source: HitSource) -> None:
        """Name the supplier of a distant author's hit, and an unknown author by the name that they claim."""
        author = hit_source.record.author
        name = hit_source.claimed_name
        fields["through"] = supplier_name(self.view, hit_source.supplier) or fields["through"]
        if name and author not in self.view.names and author not in self.view.known_people:
            fields["author_name"] = self.view.distinct_name(author, name)
            fields["author_claimed"] = True
