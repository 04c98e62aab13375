"""Answers to queries of peers: from this disk, and from peers that the asker cannot reach."""

from __future__ import annotations

import asyncio
import sqlite3
from collections.abc import AsyncIterator
from dataclasses import replace
from functools import partial

from pkn_protocol.channel import messages as m
from pknd.library.search.forwarding import Forwarder
from pknd.library.search.local import LocalHit, search
from pknd.library.search.peer_query import query_of, within_budget
from pknd.library.search.texts import Texts, once_read
from pknd.network.channel.connection import Connection
from pknd.network.contents.withheld_texts import WithheldTexts
from pknd.network.sync.service import Sync
from pknd.social.trust.view import CurrentView
from pknd.storage.environment import Environment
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
        withheld: WithheldTexts,
    ) -> None:
        self._env = env
        self._people = people
        self._sync = sync
        self._withheld = withheld
        self._texts = Texts(env.store.files, for_peers=True)
        self._forwarder = forwarder

    async def answer(self, connection: Connection, ask: m.Ask) -> AsyncIterator[m.Answers]:
        """Yield the local hits that the asking peer may see, and then the new hits of other peers."""
        others = self._forwarder.choose_peers(connection, ask)
        own = partial(self._own, connection=connection, ask=ask)
        if not others or ask.nodes <= 0:
            yield m.Answers(tuple(await self._env.store.read(own)), asked=1, cut=bool(others))
            return
        # The others search while this machine does.
        forwarding = asyncio.create_task(self._forwarder.forward(others, ask))
        try:
            hits = await self._env.store.read(own)
            yield m.Answers(tuple(hits), asked=1, more=True)
            heard, known = await forwarding, {hit.id for hit in hits}
            new = within_budget([hit for hit in heard.hits if hit.id not in known], ask)
            yield replace(heard, hits=tuple(new))
        finally:
            forwarding.cancel()

    def _own(self, db: sqlite3.Connection, connection: Connection, ask: m.Ask) -> list[m.AnswerHit]:
        query, statistics = query_of(ask)
        view = self._people.view
        wanted = Filter(ask.tags, ask.author, ask.kind, ask.since, None, self._env.now(), authors_tags=True)
        found = search(
            db,
            query,
            statistics,
            wanted,
            limit=min(ask.limit, _ANSWER_LIMIT),
            text_of=once_read(self._texts.of),
            withheld=self._withheld.records,
            admit=lambda held: (
                self._sync.may_see(connection, held.scope)
                and (held.record.author in view.distances or held.record.author == connection.peer.author)
            ),
        )
        return within_budget([_answer_hit(hit) for hit in found], ask)


def _answer_hit(hit: LocalHit) -> m.AnswerHit:
    passage = hit.passage.text if hit.passage is not None else ""
    marks = [place for mark in (hit.passage.marks if hit.passage is not None else ()) for place in mark]
    if len(passage.encode("utf-8")) > m.PASSAGE_BYTES:
        passage, marks = "", []
    return m.AnswerHit(
        hit.held.record.id, int(hit.text_score * 1000), passage, tuple(marks[:64]), hit.confirmed
    )
