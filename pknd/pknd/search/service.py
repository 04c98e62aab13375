"""Queries: first the own disk, then the peers."""

from __future__ import annotations

import asyncio
import sqlite3
from collections.abc import AsyncGenerator, Callable, Mapping
from typing import TypeAlias

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.query import QueryRequest, QueryResult, Scope
from pkn_protocol.control.status import LogLevel
from pkn_protocol.control.steps import NextStep, Step
from pkn_protocol.records.ids import AuthorId, Cid, DeviceId
from pkn_protocol.search.budget import Budget
from pkn_protocol.search.fanout import AskPeer, FanOut, Finished, TopChanged
from pkn_protocol.search.filters import TypedFilters, split_filters
from pkn_protocol.search.patience import PeerCandidate
from pkn_protocol.search.query import BadQuery, EmptyQuery, parse_query, sent_part
from pkn_protocol.search.variants import Variants
from pknd import log
from pknd.channel.network import Network
from pknd.channel.peer_link import LinkClosed
from pknd.config.file import ConfigFile
from pknd.contents.withheld_texts import WithheldTexts
from pknd.environment import Environment
from pknd.errors import DomainError
from pknd.items.summaries import Holders
from pknd.search.comments import with_commented
from pknd.search.full_texts import scored_by_texts
from pknd.search.hints import typed_filters
from pknd.search.local import local_query, statistics_of, told_statistics
from pknd.search.peer_answers import PeerAnswers
from pknd.search.peer_query import PeerHit, ask_message, ask_peer, seen_hash
from pknd.search.query_filters import wanted_by
from pknd.search.results import Findings, QueryProgress, Results
from pknd.search.strangers import Strangers
from pknd.search.suggestions import unknown_words
from pknd.search.texts import Texts, once_read
from pknd.services import QueryUpdate
from pknd.store.index.index import IndexReader, query_languages
from pknd.store.index.vocabulary import stems_beginning_with
from pknd.sync.service import Sync
from pknd.trust.view import CurrentView, PeopleView

_MORE_THAN_SHOWN = 4
"""Matches are looked at for each that is shown: several may be one text."""
_MOST_SPARE = 60
"""… but at first only so many more than are shown …"""
_MOST_MATCHES = 4000
"""… and where most of them are, so many at most."""
_ANSWERS_WAITING = 64
_Inbox: TypeAlias = asyncio.Queue[tuple[DeviceId, list[PeerHit] | None, bool]]
"""Who answered, with what (None: not at all), and whether more may follow."""


class Queries:
    """Queries of the user: answered from the own disk first, then by the peers. `holders` says who is
    online."""

    def __init__(
        self,
        env: Environment,
        config: ConfigFile,
        people: CurrentView,
        network: Network,
        sync: Sync,
        withheld: WithheldTexts,
        holders: Callable[[], Holders],
    ) -> None:
        self._env = env
        self._config = config
        self._people = people
        self._network = network
        self._sync = sync
        self._withheld = withheld
        self._strangers = Strangers()
        texts = Texts(env.store.files)
        self._text_of = texts.of
        self._results = Results(env, people, holders)
        self._incoming = PeerAnswers(env, config, people, withheld)
        self._silences: dict[DeviceId, int] = {}
        self._slow: set[DeviceId] = set()

    async def query(self, request: QueryRequest) -> AsyncGenerator[QueryUpdate, None]:
        """Give a first result from the disk, then one whenever answers change the top; the last one is
        final."""
        began = self._env.monotonic()
        state = await self._local(request)
        fan = FanOut(request.limit, {cid: r.score for cid, r in state.ranks.items()})
        is_local = request.scope is Scope.LOCAL or state.sent is None
        candidates = [] if is_local else self._candidates(state, request)
        complete = True
        query_id = self._env.random_bytes(16)
        inbox: _Inbox = asyncio.Queue(_ANSWERS_WAITING)
        tasks: dict[DeviceId, asyncio.Task[None]] = {}
        if candidates:
            # Where nobody is asked the final one follows at once.
            yield QueryUpdate(await self._result(request, state, fan, began), final=False)
        effects = fan.start(candidates, self._env.monotonic() * 1000)
        try:
            while True:
                for effect in effects:
                    match effect:
                        case AskPeer(device, budget):
                            tasks[device] = asyncio.create_task(
                                self._ask(device, state, budget, request, query_id, inbox)
                            )
                        case TopChanged():
                            yield QueryUpdate(await self._result(request, state, fan, began), final=False)
                        case Finished(all_answered):
                            complete = all_answered
                if fan.finished:
                    break
                effects = await self._next(fan, state, inbox, began, request)
        finally:
            for task in tasks.values():
                task.cancel()
            await asyncio.gather(*tasks.values(), return_exceptions=True)
            for device in fan.silent():
                self._silences[device] = self._silences.get(device, 0) + 1
            self._slow -= fan.slow.keys()
            self._slow |= {device for device, slow in fan.slow.items() if slow}
        yield QueryUpdate(
            await self._result(request, state, fan, began, final=True, complete=complete), final=True
        )

    def _is_in_step(self, device: DeviceId) -> bool:
        peer = self._sync.peers().get(device)
        return peer is not None and peer.in_step.is_set()

    async def _local(self, request: QueryRequest) -> Findings:
        view, withheld = self._people.view, self._withheld.records
        # What is read for the score is shown too, and sketches that were compared are compared again.
        text_of, variants = once_read(self._text_of), Variants()
        limit = min(request.limit * _MORE_THAN_SHOWN, request.limit + _MOST_SPARE)

        def work(db: sqlite3.Connection) -> Findings:
            index = IndexReader(db)
            found = self._begun(db, index, request, view, withheld)
            found.text_of, found.variants = text_of, variants
            hits = local_query(
                db,
                found.query,
                found.statistics,
                found.wanted,
                index=index,
                limit=limit,
                text_of=text_of,
                distances=view.distances,
                weights=view.weights,
                shown=0,
                rank_weights=self._config.config.rank_weights,
                withheld=withheld,
            )
            hits = scored_by_texts(
                db, hits, found.query, found.statistics, text_of=text_of, doubted=view.doubted
            )
            hits, found.comments = with_commented(
                db,
                hits,
                found.query,
                found.statistics,
                found.wanted,
                view,
                index=index,
                text_of=text_of,
                rank_weights=self._config.config.rank_weights,
            )
            for hit in hits:
                found.enter(hit.held, hit.rank, None, confirmed=hit.confirmed)
            return found

        while True:
            found = await self._env.store.read(work)
            texts = len(await found.grouped(view, request))
            if texts >= request.limit or len(found.held) < limit or limit >= _MOST_MATCHES:
                return found
            # Copies of a few texts must not keep all others out.
            limit *= _MORE_THAN_SHOWN

    def _begun(
        self,
        db: sqlite3.Connection,
        index: IndexReader,
        request: QueryRequest,
        view: PeopleView,
        withheld: Mapping[int, Cid],
    ) -> Findings:
        """Read the query, and collect the statistics for it.

        Raises:
            DomainError: the query cannot be read.
        """
        typed = TypedFilters()
        try:
            words, typed = split_filters(request.query)
            langs = query_languages(db, self._config.config.lang)
            query = parse_query(words, langs, lambda word: stems_beginning_with(db, word, langs))
        except BadQuery as error:
            if isinstance(error, EmptyQuery) and (filters := typed_filters(request, typed)):
                message, listing = "there are filters but no words to search for", Step.FILTER_ITEMS
                raise DomainError(ErrorCode.BAD_QUERY, message, NextStep(listing, filters)) from error
            raise DomainError(ErrorCode.BAD_QUERY, str(error)) from error
        wanted = wanted_by(db, view, request, typed, self._env.now())
        left_out = self._strangers.left_out(db, view.distances, withheld)
        statistics = statistics_of(db, query, index, left_out)
        sent = sent_part(query, told_statistics(db, query, index, left_out))
        return Findings(query, statistics, sent, wanted, langs, unknown_words(query, index))

    def _candidates(self, state: Findings, request: QueryRequest) -> list[PeerCandidate]:
        view, scope = self._people.view, request.scope
        # They have the texts that are not here.
        confirming = state.unconfirmed_authors(request.limit)
        promise: dict[AuthorId, float] = {}
        for cid, ranked in state.ranks.items():
            author = state.held[cid].record.author
            promise[author] = promise.get(author, 0.0) + ranked.score
        found = []
        for device, link in self._network.links.items():
            author = link.peer.author
            if scope is Scope.HORIZON and author not in view.distances:
                continue
            found.append(
                PeerCandidate(
                    device,
                    author,
                    view.distances.get(author),
                    promise.get(author, 0.0),
                    unknown=author not in view.distances or not self._is_in_step(device),
                    rtt_ms=link.rtt_ms,
                    silences=self._silences.get(device, 0),
                    confirms=author in confirming,
                    slow=device in self._slow,
                )
            )
        return found

    async def _ask(
        self,
        device: DeviceId,
        state: Findings,
        budget: Budget,
        request: QueryRequest,
        query_id: bytes,
        inbox: _Inbox,
    ) -> None:
        link = self._network.links.get(device)
        if link is not None and state.sent is not None:
            everybody = (self._env.keys.device, *self._network.links)
            message = ask_message(
                *state.sent,
                state.wanted,
                budget,
                request,
                query_id=query_id,
                # In an order that does not say who asks.
                seen=tuple(sorted(seen_hash(one, query_id) for one in everybody)),
            )
            try:
                async for part, more in ask_peer(
                    self._env, link, message, timeout_s=request.timeout_ms / 1000
                ):
                    await inbox.put((device, part, more))
                return
            except (LinkClosed, TimeoutError) as error:
                log.event("query.unanswered", LogLevel.DEBUG, device=device.hex()[:16], error=str(error))
        await inbox.put((device, None, False))

    async def _next(
        self,
        fan: FanOut,
        state: Findings,
        inbox: _Inbox,
        began: float,
        request: QueryRequest,
    ) -> list[AskPeer | TopChanged | Finished]:
        now = self._env.monotonic() * 1000
        deadline = began * 1000 + request.timeout_ms
        wake = min(fan.wake_at(now) or deadline, deadline)
        try:
            async with asyncio.timeout(max(0.0, wake - now) / 1000 + 0.001):
                device, found, more = await inbox.get()
        except TimeoutError:
            now = self._env.monotonic() * 1000
            return [*fan.stop()] if now >= deadline else [*fan.tick(now)]
        now = self._env.monotonic() * 1000
        if found is None:
            return [*fan.failed(device, now)]
        self._silences.pop(device, None)
        scores = await self._incoming.scored(state, found)
        fan.confirm(state.unconfirmed_authors(request.limit))
        return [*fan.answered(device, scores, now, more=more)]

    async def _result(
        self,
        request: QueryRequest,
        found: Findings,
        fan: FanOut,
        began: float,
        *,
        final: bool = False,
        complete: bool = False,
    ) -> QueryResult:
        asked = QueryProgress(
            known=len(self._network.links),
            asked=fan.asked,
            answered=fan.answers,
            elapsed_ms=(self._env.monotonic() - began) * 1000,
            complete=complete,
        )
        return await self._results.result(request, found, fan.sources, asked, final=final)
