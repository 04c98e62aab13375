"""Building of the hits that the user sees, each with its summary, passage, comments and variants."""

from __future__ import annotations

import sqlite3
from collections.abc import Collection, Mapping, Sequence
from itertools import starmap
from typing import Any

from pkn_protocol.control.query import (
    MAX_VARIANTS,
    Hit,
    Mark,
    QueryRequest,
    Suggestion,
    Variant,
)
from pkn_protocol.records.ids import Cid, DeviceId
from pkn_protocol.records.paths import TOP
from pkn_protocol.search.variants import VariantGroup
from pkn_protocol.values import value_class
from pknd.finding.search.matching.comments import present_comments
from pknd.finding.search.passages.hit_passages import matching_passages
from pknd.finding.search.passages.sections import url_fragment
from pknd.finding.search.query_state import QueryState
from pknd.library.reading.item_location import parent_note
from pknd.library.reading.summaries import SourceDevices, summary_fields, summary_of, supplier_name
from pknd.social.trust.view import PeopleView
from pknd.storage.store.records.places import place_of

Sources = Mapping[Cid, Collection[DeviceId]]
"""For each record id, the devices that answered with that record."""


@value_class
class DisplayedResults:
    """Hits to display, with spelling suggestions for unknown query words, and the corrections applied."""

    hits: tuple[Hit, ...]
    suggestions: tuple[Suggestion, ...]
    corrections: tuple[Suggestion, ...]


@value_class
class Presenter:
    """Builder of the search hits that the user sees. It runs in a database reader thread."""

    request: QueryRequest
    state: QueryState
    view: PeopleView
    holders: SourceDevices
    sources: Sources

    def build_results(
        self, db: sqlite3.Connection, groups: Sequence[VariantGroup], *, final: bool
    ) -> DisplayedResults:
        """Build the hits with their summaries and passages. Only a final result suggests spellings."""
        ids = [group.shown.record.id for group in groups]
        self._find_passages(db, ids)
        summaries = [self._summary_fields(db, cid) for cid in ids]
        hits = tuple(self._build_hit(db, *pair) for pair in zip(groups, summaries, strict=True))
        corrections = self.state.list_corrections(ids)
        return DisplayedResults(
            hits, self.state.remaining_suggestions(corrections) if final else (), corrections
        )

    def _build_hit(self, db: sqlite3.Connection, group: VariantGroup, summary: Mapping[str, Any]) -> Hit:
        state = self.state
        cid = group.shown.record.id
        rank = state.ranks[cid]
        stored = state.records[cid]
        local_passage = state.passages.get(cid)
        peer_passage = state.peer_passages.get(cid)
        passage = (
            (peer_passage or local_passage) if cid in state.peer_claims else (local_passage or peer_passage)
        )
        comments = state.comments.get(stored.record.item_id, ())
        embedding = state.embedding
        place = place_of(db, stored.record.item_id)
        return Hit(
            **summary,
            folder=(place and place.path) or TOP,
            attached_to=parent_note(db, stored.record.item_id) if place and place.is_attached else None,
            score=rank.score,
            passage=None if passage is None else passage.text,
            marks=() if passage is None else tuple(starmap(Mark, passage.marks)),
            section="" if passage is None else passage.section,
            fragment="" if passage is None else url_fragment(passage),
            page=None if passage is None else passage.page,
            seconds=None if passage is None else passage.seconds,
            explain=rank.explained() if self.request.explain else None,
            confirmed=cid in state.confirmed,
            by_meaning=embedding is not None and embedding.is_found_by_meaning_only(cid),
            text_parts=embedding.explain_score(cid) if embedding and self.request.explain else None,
            remarks=present_comments(db, stored, comments, state.query, state.statistics, self.view),
            variants=tuple(
                Variant(
                    **self._summary_fields(db, variant.record.id),
                    score=state.ranks[variant.record.id].score,
                    likeness=likeness.value,
                )
                for variant, likeness in group.variants[:MAX_VARIANTS]
            ),
        )

    def _summary_fields(self, db: sqlite3.Connection, cid: Cid) -> dict[str, Any]:
        cached = self.state.summaries
        if cid not in cached:
            cached[cid] = summary_fields(summary_of(db, self.state.records[cid], self.view, self.holders))
        values = dict(cached[cid])
        if (
            hit_source := self.state.hit_sources.get(cid)
        ) and hit_source.record.author not in self.view.neighbours:
            author = hit_source.record.author
            name = hit_source.claimed_name
            values["through"] = supplier_name(self.view, hit_source.supplier) or values["through"]
            if name and author not in self.view.names and author not in self.view.known_people:
                values |= {"author_name": name, "author_claimed": True}
        if devices := self.sources.get(cid):
            values["sources"] = tuple(
                dict.fromkeys((*values["sources"], *(device.hex() for device in devices)))
            )
        return values

    def _find_passages(self, db: sqlite3.Connection, ids: Sequence[Cid]) -> None:
        state = self.state
        text_of = self.state.text_of
        # A peer's passage is better than an excerpt, but only a local text tells the section.
        without_passage = [
            state.records[cid]
            for cid in ids
            if cid not in state.passages
            and (cid not in state.peer_passages or text_of(db, state.records[cid]))
        ]
        state.passages |= matching_passages(
            db,
            without_passage,
            state.parsed_query,
            state.statistics,
            state.compound_docs,
            text_of,
            state.embedding,
        )
