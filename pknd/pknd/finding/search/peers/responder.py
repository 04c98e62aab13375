"""Answers to queries of peers: from this disk, and from peers that the asker cannot reach."""

from __future__ import annotations

import asyncio
import sqlite3
from collections.abc import AsyncIterator, Collection, Sequence
from dataclasses import replace
from functools import cache, partial
from typing import NamedTuple

from pkn_protocol.channel import messages as m
from pkn_protocol.records.ids import AuthorId, Cid
from pkn_protocol.search.query import BadQuery, has_phrase, received_text
from pkn_protocol.search.scoring import claimed_score, relevance_of
from pknd.finding.search.matching.matcher import SPARE_MATCHES, Matcher, Matchers, matching_passages
from pknd.finding.search.matching.texts import Texts, is_searchable, once_read
from pknd.finding.search.peers.forwarding import Forwarder
from pknd.finding.search.peers.peer_query import answer_hit, query_of, within_budget
from pknd.network.channel.connection import Connection
from pknd.network.sync.service import Sync
from pknd.social.trust.own_circles import TRUSTED
from pknd.social.trust.view import CurrentView, PeopleView
from pknd.storage.environment import Environment
from pknd.storage.store.index.catalogue import Group
from pknd.storage.store.records.lookup import Filter

_ANSWER_LIMIT = 50


class LocalAnswer(NamedTuple):
    """The hits from this disk, with the ids of those whose texts are here, and of the leads' summaries."""

    hits: Sequence[m.AnswerHit] = ()
    with_texts: Collection[Cid] = ()
    of_leads: Collection[Cid] = ()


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
        self._matchers = matchers
        self._texts = Texts(env.store.files, for_peers=True)
        self._forwarder = forwarder

    async def answer(self, connection: Connection, ask: m.Ask) -> AsyncIterator[m.Answers]:
        """Yield the local hits that the asking peer may see, and then the new hits of other peers."""
        others = self._forwarder.choose_peers(connection, ask)
        own = partial(self._own, connection=connection, ask=ask)
        if not others or ask.nodes <= 0:
            local = await self._env.store.read(own)
            yield m.Answers(tuple(local.hits), asked=1, cut=bool(others))
            return
        # The others search while this machine does.
        forwarding = asyncio.create_task(self._forwarder.forward(others, ask))
        try:
            local = await self._env.store.read(own)
            first = (hit for hit in local.hits if hit.id not in local.of_leads)
            yield m.Answers(tuple(first), asked=1, more=True)
            heard = await forwarding
            yield replace(heard, hits=tuple(_second_part(local, heard.hits, ask)))
        finally:
            forwarding.cancel()

    def _own(self, db: sqlite3.Connection, connection: Connection, ask: m.Ask) -> LocalAnswer:
        view, asker = self._people.view, connection.peer.author
        has_key = cache(partial(self._sync.may_see, connection))
        leads = view.leads if view.leads and _gets_leads(view, asker, ask) else {}

        def is_readable(group: Group) -> bool:
            if not group.scope and group.author in leads:
                return True
            return not (ask.public and group.scope) and has_key(group.scope) and _may_read(view, asker, group)

        subset = self._matchers.catalogue.subset(db, is_readable)
        matcher = self._matchers.within(db, subset, once_read(self._texts.of), leads=bool(leads))
        return answer_with(matcher, ask, self._env.now(), leads)


def _gets_leads(view: PeopleView, asker: AuthorId, ask: m.Ask) -> bool:
    """Tell whether a query is answered from the summaries of leads too. These have no order of words."""
    if asker not in view.neighbours or ask.public or ask.phrases or ask.excluded_phrases:
        return False
    return not has_phrase(received_text(query_of(ask)[0]))


def _second_part(local: LocalAnswer, heard: Sequence[m.AnswerHit], ask: m.Ask) -> list[m.AnswerHit]:
    """Merge the forwarded hits with those of leads. The holder of a text knows more than its summary."""
    hits = {hit.id: hit for hit in local.hits if hit.id in local.of_leads}
    hits |= {hit.id: hit for hit in heard if hit.id not in local.with_texts}
    ordered = sorted(hits.values(), key=lambda hit: (-hit.score, hit.id))
    return within_budget(ordered[: ask.limit], ask)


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


def answer_with(matcher: Matcher, ask: m.Ask, now: int, leads: Collection[AuthorId] = ()) -> LocalAnswer:
    """Find the hits for a peer's query."""
    wanted = Filter(ask.tags, ask.author, ask.kind, ask.since, None, now, authors_tags=True)
    wanted = replace(wanted, dated_from=ask.dated_from, dated_until=ask.dated_until)
    limit, words = min(ask.limit, _ANSWER_LIMIT), received_text(query_of(ask)[0])
    try:
        parsed_query = matcher.interpret(words, wanted, limit, as_typed=ask.as_typed, is_remote=True)
    except BadQuery:
        return LocalAnswer()
    found = matcher.match(parsed_query, wanted, limit + SPARE_MATCHES)
    items = [hit.held for hit in found.hits[:limit]]
    with_texts = {held.record.id for held in items if is_searchable(matcher.text_of(matcher.db, held))}
    of_leads = {held.record.id for held in items if held.record.author in leads} - with_texts
    # The asker gets a summary's excerpt anyway. As a passage it would hide a better one from another peer.
    quoted = [held for held in items if held.record.id not in of_leads]
    passages = matching_passages(
        matcher.db, quoted, parsed_query, found.statistics, found.by_parts, matcher.text_of
    )
    stems = {term.word: term.stems for term in parsed_query.query.terms}
    corrected = {
        (typo.word, typo.instead): matcher.index.documents(stems[typo.word])
        for typo in parsed_query.corrected
    }
    asked_weight = sum(query_of(ask)[1].weights()) if of_leads else 0.0
    hits = []
    for hit in found.hits[:limit]:
        cid = hit.held.record.id
        passage = passages.get(cid)
        detail = m.HitDetail(
            relevance_of(hit.rank.score, found.statistics),
            passage.page if passage else None,
            passage.seconds if passage else None,
            tuple(pair for pair, docs in corrected.items() if hit.held.rowid in docs),
        )
        # A lead's hit is compared with forwarded ones, which are on the asker's scale.
        score = claimed_score(detail.relevance, asked_weight) if cid in of_leads else hit.text_score
        hits.append(answer_hit(cid, score, passage, detail, confirmed=hit.confirmed))
    return LocalAnswer(within_budget(hits, ask), with_texts, of_leads)
