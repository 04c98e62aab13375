"""Answers to queries of peers: from this disk, and from peers that the asker cannot reach."""

from __future__ import annotations

import asyncio
import sqlite3
from collections.abc import AsyncIterator
from dataclasses import replace
from functools import cache, partial

from pkn_protocol.channel import messages as m
from pkn_protocol.records.ids import AuthorId, Cid
from pkn_protocol.search.query import BadQuery, received_text
from pkn_protocol.search.scoring import relevance_of
from pknd.finding.search.matching.matcher import SPARE_MATCHES, Matcher, Matchers, matching_passages
from pknd.finding.search.matching.texts import Texts, is_searchable, once_read
from pknd.finding.search.peers.forwarding import Forwarder
from pknd.finding.search.peers.peer_query import answer_hit, query_of, within_budget
from pknd.network.channel.connection import Connection
from pknd.network.sync.service import Sync
from pknd.social.trust.own_circles import TRUSTED
from pknd.social.trust.view import CurrentView, PeopleView
from pknd.storage.environment import Environment
from pknd.storage.store.index.catalogue import Catalogue, Group
from pknd.storage.store.records.lookup import Filter

_ANSWER_LIMIT = 50


class Responder:
    """Answers to queries of peers, from records that they may see."""

    def __init__(
        self,
        env: Environment,
        people: CurrentView,
        forwarder: Forwarder,
        sync: Sync,
        matchers: Matchers,
    ) -> None:
        self._env = env
        self._people = people
        self._sync = sync
        self._matchers, self._catalogue = matchers, Catalogue()
        self._texts = Texts(env.store.files, for_peers=True)
        self._forwarder = forwarder

    async def answer(self, connection: Connection, ask: m.Ask) -> AsyncIterator[m.Answers]:
        """Yield the local hits that the asking peer may see, and then the new hits of other peers."""
        others = self._forwarder.choose_peers(connection, ask)
        own = partial(self._own, connection=connection, ask=ask)
        if not others or ask.nodes <= 0:
            hits, _ = await self._env.store.read(own)
            yield m.Answers(tuple(hits), asked=1, cut=bool(others))
            return
        # The others search while this machine does.
        forwarding = asyncio.create_task(self._forwarder.forward(others, ask))
        try:
            hits, whole = await self._env.store.read(own)
            yield m.Answers(tuple(hits), asked=1, more=True)
            heard = await forwarding
            # The holder of a text knows more of it than its summary told here.
            new = within_budget([hit for hit in heard.hits if hit.id not in whole], ask)
            yield replace(heard, hits=tuple(new))
        finally:
            forwarding.cancel()

    def _own(
        self, db: sqlite3.Connection, connection: Connection, ask: m.Ask
    ) -> tuple[list[m.AnswerHit], set[Cid]]:
        has_key = cache(partial(self._sync.may_see, connection))
        may_read = partial(_may_read, self._people.view, connection.peer.author)
        subset = self._catalogue.subset(
            db, lambda group: not (ask.public and group.scope) and has_key(group.scope) and may_read(group)
        )
        return answer_with(self._matchers.within(db, subset, once_read(self._texts.of)), ask, self._env.now())


def _may_read(view: PeopleView, asker: AuthorId, group: Group) -> bool:
    """Tell whether a peer that has their key is answered from some documents."""
    author, audience = group.author, group.audience or ""
    # A former reader has the old key, under which recognised words may still arrive.
    if audience in view.circles and asker not in view.members(audience):
        return False
    if audience == TRUSTED and author == view.me != asker and asker not in view.trusted:
        return False
    # A stranger must not learn who the user's colleagues are.
    return author == asker or author in (view.neighbours if asker in view.neighbours else view.near)


def answer_with(matcher: Matcher, ask: m.Ask, now: int) -> tuple[list[m.AnswerHit], set[Cid]]:
    """Return the hits for a peer's query, and the ids of those whose texts are here."""
    wanted = Filter(ask.tags, ask.author, ask.kind, ask.since, None, now, authors_tags=True)
    wanted = replace(wanted, dated_from=ask.dated_from, dated_until=ask.dated_until)
    limit, words = min(ask.limit, _ANSWER_LIMIT), received_text(query_of(ask)[0])
    try:
        understood = matcher.interpret(words, wanted, limit, as_typed=ask.as_typed, is_remote=True)
    except BadQuery:
        return [], set()
    found = matcher.match(understood, wanted, limit + SPARE_MATCHES)
    items = [hit.held for hit in found.hits[:limit]]
    passages = matching_passages(
        matcher.db, items, understood, found.statistics, found.by_parts, matcher.text_of
    )
    stems = {term.word: term.stems for term in understood.query.terms}
    corrected = {
        (slip.word, slip.instead): matcher.index.documents(stems[slip.word]) for slip in understood.corrected
    }
    hits = []
    for hit in found.hits[:limit]:
        passage = passages[cid := hit.held.record.id]
        detail = m.HitDetail(
            relevance_of(hit.rank.score, found.statistics),
            passage.page if passage else None,
            passage.seconds if passage else None,
            tuple(pair for pair, docs in corrected.items() if hit.held.rowid in docs),
        )
        hits.append(answer_hit(cid, hit.text_score, passage, detail, confirmed=hit.confirmed))
    return within_budget(hits, ask), {
        held.record.id for held in items if is_searchable(matcher.text_of(matcher.db, held))
    }
