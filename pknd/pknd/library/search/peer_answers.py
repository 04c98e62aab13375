"""Local scoring of the signed records with which peers answer a query."""

from __future__ import annotations

import sqlite3
from collections.abc import Mapping, Sequence
from dataclasses import replace

from pkn_protocol.records.ids import Cid
from pkn_protocol.records.model import Item, Record
from pkn_protocol.search.bookmarks import has_page
from pkn_protocol.search.documents import text_score, without_sketch
from pkn_protocol.search.rank import Rank
from pkn_protocol.text.sketch import Sketch
from pknd.library.search.exact_places import stored_verdict
from pknd.library.search.full_texts import vector_here
from pknd.library.search.local import LocalHit, is_withheld, rank_of
from pknd.library.search.outsiders import Outsiders
from pknd.library.search.peer_query import PeerHit
from pknd.library.search.query_filters import admits, taken_back
from pknd.library.search.ratings import Ratings
from pknd.library.search.reasons import Reasons
from pknd.library.search.results import Findings
from pknd.library.search.texts import TEXT_BYTES, no_text
from pknd.library.search.typed_order import TypedOrder
from pknd.network.contents.withheld_texts import WithheldTexts
from pknd.social.trust.view import CurrentView, PeopleView
from pknd.storage.config.file import ConfigFile
from pknd.storage.environment import Environment
from pknd.storage.store.records.lookup import Held, get
from pknd.storage.store.records.versions import PUBLIC_SCOPE
from pknd.storage.store.sources.web_pages import counted_web_page


class PeerAnswers:
    def __init__(
        self,
        env: Environment,
        config: ConfigFile,
        people: CurrentView,
        withheld: WithheldTexts,
    ) -> None:
        self._env = env
        self._config = config
        self._people = people
        self._withheld = withheld

    async def scored(self, state: Findings, found: Sequence[PeerHit]) -> dict[Cid, float]:
        """Score a peer's hits and add those that may be shown to the results `state`. Return scores by id."""
        view, now = self._people.view, self._env.now()
        # A stranger's hit is ranked again, since a nearer peer may have supplied it this time.
        new = {
            one.record.id: one.record
            for one in found
            if one.record.id not in state.held or one.record.author not in view.near
        }
        # In a thread: each sketch is decoded, and texts are read from the disk.
        matches = (
            await self._env.store.read(lambda db: self._matches(db, new, state, view, now)) if new else {}
        )
        for one in found:
            if match := matches.get(cid := one.record.id):
                state.enter(match.held, match.rank, one.passage, confirmed=one.confirmed or match.confirmed)
            elif cid in state.ranks:
                state.enter(state.held[cid], state.ranks[cid], one.passage, confirmed=one.confirmed)
        return {
            one.record.id: state.ranks[one.record.id].score for one in found if one.record.id in state.ranks
        }

    def _matches(
        self,
        db: sqlite3.Connection,
        records: Mapping[Cid, Record],
        state: Findings,
        view: PeopleView,
        now: int,
    ) -> dict[Cid, LocalHit]:
        """Return the records that match the query and may be shown."""
        withheld = self._withheld.records
        held = {cid: one for cid in records if (one := get(db, cid)) is not None}
        gone = taken_back(db, (record for cid, record in records.items() if cid not in held))
        ratings = Ratings(db, view.distances, view.weights, now, view.colleagues)
        outsiders = Outsiders(db, view, weights := self._config.config.rank_weights)
        found, reasons, order = {}, Reasons(state.query), TypedOrder(state.query, state.statistics)
        for cid, record in records.items():
            supplier = supply.supplier if (supply := state.supplies.get(cid)) else None
            if cid in state.ranks:
                if supplier in view.near:
                    rank = outsiders.ranked(state.ranks[cid], state.held[cid], supplier)
                    found[cid] = LocalHit(state.held[cid], rank.text, None, False, rank)
                continue
            one = held.get(cid) or _passing(record, now)
            if cid in gone or not (one.head and one.shown) or record.author in view.blocked:
                continue
            if not admits(state.wanted, record):
                continue
            found_by = without_sketch(record) if record.author in view.doubted else record
            stems = None if has_page(record) else _stems_here(db, one, state)
            text = text_score(found_by, state.query, state.statistics, stems, counted_web_page(db, record))
            if text is None or (one.rowid and not reasons.admit(db, one, state.text_of)):
                continue
            verdict = stored_verdict(db, one, state.query, state.text_of if one.rowid else no_text)
            if verdict is False:
                continue
            text += order.lead(db, one, state.text_of if one.rowid else no_text)
            if state.question is not None:
                text = state.question.text_score(db, one, text)
            hit = LocalHit(one, text, None, bool(verdict), Rank(text, 1.0, 1.0, 1.0))
            vain = is_withheld(db, one, withheld)
            rank = rank_of(
                db,
                hit,
                now,
                view.distances,
                view.weights,
                view.colleagues,
                ratings,
                weights,
                asked_in_vain=vain,
            )
            found[cid] = replace(hit, rank=outsiders.ranked(rank, one, supplier))
        return found


def _stems_here(db: sqlite3.Connection, one: Held, state: Findings) -> Sketch | None:
    """Build a sketch of all word stems in an item's text, or return None if the text is large or not stored.

    The item is then scored by this sketch instead of the one that its author published.
    """
    item = one.record.body
    if not one.rowid or not isinstance(item, Item) or item.payload is None or item.payload.size > TEXT_BYTES:
        return None
    vector = vector_here(db, one, item, state.text_of)
    return None if vector is None else vector.sketch()


def _passing(record: Record, now: int) -> Held:
    """Wrap a record from a peer's answer so that it can be ranked like a stored one. Its row number is 0."""
    return Held(0, record, now, head=True, shown=True, scope=PUBLIC_SCOPE)
