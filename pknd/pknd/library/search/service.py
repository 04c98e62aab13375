"""Service that runs the user's queries, first on the local index and then on peers."""

from __future__ import annotations

import asyncio
import sqlite3
from collections.abc import AsyncGenerator, Callable, Mapping, Sequence
from contextlib import aclosing
from dataclasses import replace
from functools import partial
from typing import TypeAlias

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.query import QueryRequest, QueryResult, Scope
from pkn_protocol.control.status import LogLevel
from pkn_protocol.control.steps import NextStep, Step
from pkn_protocol.records.ids import AuthorId, Cid, DeviceId
from pkn_protocol.search.budget import Budget
from pkn_protocol.search.fanout import AskPeer, FanOut, Finished, TopChanged
from pkn_protocol.search.filters import TypedFilters, split_filters
from pkn_protocol.search.patience import NOBODY_YET_MS, PeerCandidate
from pkn_protocol.search.query import BadQuery, EmptyQuery, sent_part
from pkn_protocol.search.variants import VariantGroup, Variants
from pknd.base import log
from pknd.base.errors import DomainError
from pknd.base.services import QueryUpdate
from pknd.library.reading.summaries import Holders
from pknd.library.search.comments import with_commented
from pknd.library.search.compounds import with_parted
from pknd.library.search.full_texts import scored_by_texts
from pknd.library.search.hints import hint_for, is_poor, typed_filters
from pknd.library.search.local import local_query, statistics_of, told_statistics
from pknd.library.search.meaning.service import Meaning
from pknd.library.search.originals import without_originals
from pknd.library.search.peer_answers import PeerAnswers
from pknd.library.search.peer_query import PeerHit, ask_message, ask_peer, seen_hash
from pknd.library.search.query_filters import wanted_by
from pknd.library.search.results import Findings, Presenter, Shown
from pknd.library.search.second_try import with_second_try
from pknd.library.search.silences import Silences
from pknd.library.search.strangers import Strangers
from pknd.library.search.texts import Texts, once_read
from pknd.library.search.understanding import understand
from pknd.library.search.unread_documents import has_unread
from pknd.library.search.whole_codes import with_whole_codes
from pknd.network.channel.errors import ConnectionClosed
from pknd.network.channel.network import Network
from pknd.network.contents.fetcher import Fetcher
from pknd.network.sync.service import Sync
from pknd.social.trust.view import CurrentView, PeopleView
from pknd.storage.config.file import ConfigFile
from pknd.storage.environment import Environment
from pknd.storage.store.index.index import IndexReader, is_mostly_english, query_languages
from pknd.storage.store.index.vocabulary import stems_beginning_with

_MORE_THAN_SHOWN = 4
"""Number of matches examined for each hit shown, since several may be copies of one text."""
_MOST_SPARE, _MOST_SPARE_BY_MEANING = 10, 60
"""Maximum number of extra matches in the first pass: as many as rescoring may push down."""
_MOST_MATCHES = 4000
"""Maximum number of matches examined when most of them are copies."""
_FEW_MATCHES = 100
"""Maximum number of matches compared for duplicates in the database thread. More would delay other reads."""
_ANSWERS_WAITING = 64
_Inbox: TypeAlias = asyncio.Queue[tuple[DeviceId, list[PeerHit] | None, bool]]
"""Queue of (device, its hits or None if it failed to answer, whether more may follow)."""


class Queries:
    """Runner of the user's searches: on the local index first, then on peers."""

    def __init__(
        self,
        env: Environment,
        config: ConfigFile,
        people: CurrentView,
        network: Network,
        sync: Sync,
        fetcher: Fetcher,
        holders: Callable[[], Holders],
        meaning: Meaning,
    ) -> None:
        self._meaning = meaning
        self._env = env
        self._config = config
        self._people = people
        self._network = network
        self._sync = sync
        self._fetcher = fetcher
        self._strangers = Strangers()
        texts = Texts(env.store.files)
        self._text_of = texts.of
        self._holders = holders
        self._incoming = PeerAnswers(env, config, people, fetcher.withheld)
        self._silences = Silences()
        self._slow: set[DeviceId] = set()

    async def query(self, request: QueryRequest) -> AsyncGenerator[QueryUpdate, None]:
        """Yield the local result, then an update whenever peers change the top hits. The last is final."""
        async with aclosing(with_second_try(request, self._ask_once)) as updates:
            async for update in updates:
                yield update

    async def is_beginning(self, word: str) -> bool:
        """Tell whether a word of the local texts begins with these letters."""
        return bool(await self._env.store.read(lambda db: stems_beginning_with(db, word, ())))

    async def fitting_model(self) -> str:
        """Name the model for search by meaning that suits the languages of the local texts."""
        return "english" if await self._env.store.read(is_mostly_english) else "multilingual"

    async def _ask_once(self, request: QueryRequest) -> AsyncGenerator[QueryUpdate, None]:
        began = self._env.monotonic()
        alone = request.scope is Scope.LOCAL or not self._network.connections
        state, first = await self._local(request, alone=alone)
        if state.question is not None or state.meaning_problem:
            # Loading the model must not use up the time of the peers.
            spent_ms = round((self._env.monotonic() - began) * 1000)
            request = replace(request, timeout_ms=request.timeout_ms + spent_ms)
        fan = FanOut(request.limit, {cid: r.score for cid, r in state.ranks.items()})
        candidates = [] if alone or state.sent is None else self._candidates(state, request)
        complete = True
        query_id = self._env.random_bytes(16)
        inbox: _Inbox = asyncio.Queue(_ANSWERS_WAITING)
        tasks: dict[DeviceId, asyncio.Task[None]] = {}
        if candidates:
            # Where nobody is asked the final one follows at once.
            yield QueryUpdate(await self._result(request, state, fan, began, first), final=False)
        heard: set[DeviceId] = set()

        async def ask(device: DeviceId, budget: Budget) -> None:
            async with aclosing(self._ask(device, state, budget, request, query_id)) as parts:
                async for found, more in parts:
                    if found is not None:
                        heard.add(device)
                        self._silences.heard(device)
                    if fan.finished:
                        return
                    await inbox.put((device, found, more))

        asked_ms = self._env.monotonic() * 1000
        effects = fan.start(candidates, asked_ms)
        try:
            while True:
                for effect in effects:
                    match effect:
                        case AskPeer(device, budget):
                            tasks[device] = asyncio.create_task(ask(device, budget))
                        case TopChanged():
                            yield QueryUpdate(await self._result(request, state, fan, began), final=False)
                        case Finished(all_answered):
                            complete = all_answered
                if fan.finished:
                    break
                effects = await self._next(fan, state, inbox, began, request)
        finally:
            fan.stop()
            # A later answer would be too late for any query.
            left_ms = asked_ms + NOBODY_YET_MS - self._env.monotonic() * 1000
            for device in (tasks.keys() - heard) & set(fan.silent()):
                if self._silences.missed(device, tasks[device], left_ms / 1000):
                    del tasks[device]
            for task in tasks.values():
                task.cancel()
            await asyncio.gather(*tasks.values(), return_exceptions=True)
            self._slow -= fan.slow.keys()
            self._slow |= {device for device, slow in fan.slow.items() if slow}
        last = first if alone or not (fan.asked or state.understood.meant) else None
        yield QueryUpdate(
            await self._result(request, state, fan, began, last, final=True, complete=complete), final=True
        )

    def _are_items_arriving(self) -> bool:
        return self._fetcher.is_fetching_new or not self._sync.is_caught_up(compared=True)

    def _is_in_step(self, device: DeviceId) -> bool:
        peer = self._sync.peers().get(device)
        return peer is not None and peer.in_step.is_set()

    async def _local(self, request: QueryRequest, *, alone: bool) -> tuple[Findings, Shown | None]:
        """Search the local index. With few matches, also build the displayed hits, to save a thread switch.

        `alone` means that no peer will be asked, so these hits are final.
        """
        question, problem = (None, "") if request.words_only else await self._meaning.question(request.query)
        view, withheld, holders = self._people.view, self._fetcher.withheld.records, self._holders()
        # Before the search, which misses the items that arrive while it runs.
        arriving = self._are_items_arriving()
        # What is read for the score is shown too, and sketches that were compared are compared again.
        text_of, variants = once_read(self._text_of), Variants()
        is_typing = request.words_only and request.query.endswith("*")
        spare = (
            max(0 if is_typing else _MOST_SPARE, request.limit // 4)
            if question is None
            else _MOST_SPARE_BY_MEANING
        )
        limit = min(request.limit * _MORE_THAN_SHOWN, request.limit + spare)

        def suffices(found: Findings, groups: Sequence[VariantGroup]) -> bool:
            return len(groups) >= request.limit or len(found.held) < limit or limit >= _MOST_MATCHES

        def work(db: sqlite3.Connection) -> tuple[Findings, Shown | None]:
            index = IndexReader(db)
            found = self._begun(db, index, request, view, withheld)
            found.text_of, found.variants, found.is_typing = text_of, variants, is_typing
            found.question, found.meaning_problem = question, problem
            found.arriving = arriving or has_unread(db)
            self._find(db, index, found, view, withheld, limit)
            if len(found.held) > _FEW_MATCHES or not suffices(found, groups := found.groups(view, request)):
                return found, None
            return found, Presenter(request, found, view, holders, {}).shown(db, groups, final=alone)

        while True:
            found, shown = await self._env.store.read(work)
            if suffices(found, await found.grouped(view, request)):
                return found, shown
            # Copies of a few texts must not keep all others out.
            limit *= _MORE_THAN_SHOWN
            if limit * _MORE_THAN_SHOWN > _MOST_MATCHES:
                # The last try would repeat all the work of this one.
                limit = _MOST_MATCHES

    def _find(
        self,
        db: sqlite3.Connection,
        index: IndexReader,
        found: Findings,
        view: PeopleView,
        withheld: Mapping[int, Cid],
        limit: int,
    ) -> None:
        """Add the best local matches to `found`, searching the index, full texts, comments and embeddings."""
        query, statistics, text_of = found.query, found.statistics, found.text_of
        weights = self._config.config.rank_weights
        ranked_for = partial(
            local_query,
            db,
            statistics=statistics,
            wanted=found.wanted,
            index=index,
            limit=limit,
            text_of=text_of,
            distances=view.distances,
            weights=view.weights,
            colleagues=view.colleagues,
            rank_weights=weights,
            withheld=withheld,
        )
        ranked = partial(ranked_for, query)
        hits = ranked()
        if not found.is_typing:
            hits = scored_by_texts(
                db, hits, query, statistics, text_of=text_of, doubted=view.doubted, index=index
            )
        hits = with_parted(db, hits, found.understood.parted, query, statistics, ranked)
        hits, found.comments = with_commented(
            db,
            hits,
            query,
            statistics,
            found.wanted,
            view,
            index=index,
            text_of=text_of,
            rank_weights=weights,
        )
        hits = with_whole_codes(db, hits, query, text_of, ranked_for)
        if found.question is not None:
            hits = found.question.blended(
                db,
                hits,
                query,
                statistics,
                found.wanted,
                index=index,
                ranker=lambda scored: ranked(scored=scored),
                doubted=view.doubted,
                limit=limit // 2,
            )
        for hit in without_originals(db, hits, text_of):
            found.enter(hit.held, hit.rank, None, confirmed=hit.confirmed)

    def _begun(
        self,
        db: sqlite3.Connection,
        index: IndexReader,
        request: QueryRequest,
        view: PeopleView,
        withheld: Mapping[int, Cid],
    ) -> Findings:
        """Parse the query and collect its document statistics.

        Raises:
            DomainError: the query cannot be parsed.
        """
        typed = TypedFilters()
        try:
            words, typed = split_filters(request.query)
            langs = query_languages(db, self._config.config.lang)
            wanted = wanted_by(db, view, request, typed, self._env.now())
            understood = understand(
                db, index, words, langs, wanted, text_of=self._text_of, as_typed=request.as_typed
            )
        except BadQuery as error:
            if isinstance(error, EmptyQuery) and (filters := typed_filters(request, typed)):
                message, listing = "there are filters but no words to search for", Step.FILTER_ITEMS
                raise DomainError(ErrorCode.BAD_QUERY, message, NextStep(listing, filters)) from error
            raise DomainError(ErrorCode.BAD_QUERY, str(error)) from error
        query = understood.query
        left_out = self._strangers.left_out(db, view.distances, withheld)
        statistics = statistics_of(db, query, index, left_out)
        sent = sent_part(query, told_statistics(db, query, index, left_out))
        return Findings(query, statistics, sent, wanted, understood)

    def _candidates(self, state: Findings, request: QueryRequest) -> list[PeerCandidate]:
        view, scope = self._people.view, request.scope
        # They have the texts that are not here.
        confirming = state.unconfirmed_authors(request.limit)
        promise: dict[AuthorId, float] = {}
        for cid, ranked in state.ranks.items():
            author = state.held[cid].record.author
            promise[author] = promise.get(author, 0.0) + ranked.score
        found = []
        for device, connection in self._network.connections.items():
            author = connection.peer.author
            if scope is Scope.HORIZON and author not in view.distances:
                continue
            found.append(
                PeerCandidate(
                    device,
                    author,
                    view.distances.get(author),
                    promise.get(author, 0.0),
                    unknown=author not in view.distances or not self._is_in_step(device),
                    rtt_ms=connection.rtt_ms,
                    silences=self._silences.counts[device],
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
    ) -> AsyncGenerator[tuple[list[PeerHit] | None, bool], None]:
        """Send a query to a peer. Yield (hits, more may follow) per reply, or (None, False) on failure."""
        connection = self._network.connections.get(device)
        if connection is not None and state.sent is not None:
            everybody = (self._env.keys.device, *self._network.connections)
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
                answer = ask_peer(self._env, connection, message, timeout_s=request.timeout_ms / 1000)
                async with aclosing(answer):
                    async for part in answer:
                        yield part
                return
            except (ConnectionClosed, TimeoutError) as error:
                log.event("query.unanswered", LogLevel.DEBUG, device=device.hex()[:16], error=str(error))
        yield None, False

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
        scores = await self._incoming.scored(state, found)
        fan.confirm(state.unconfirmed_authors(request.limit))
        return [*fan.answered(device, scores, now, more=more)]

    async def _result(
        self,
        request: QueryRequest,
        found: Findings,
        fan: FanOut,
        began: float,
        shown: Shown | None = None,
        *,
        final: bool = False,
        complete: bool = False,
    ) -> QueryResult:
        """Build a query's result from the hits found so far. `shown` has them ready for display, if given."""
        if shown is None:
            view = self._people.view
            groups = await found.grouped(view, request)
            presenter = Presenter(request, found, view, self._holders(), fan.sources)
            shown = await self._env.store.read(lambda db: presenter.shown(db, groups, final=final))
        return QueryResult(
            query=request.query,
            complete=complete and (bool(shown.hits) or not found.arriving),
            peers_known=len(self._network.connections),
            peers_asked=fan.asked,
            peers_answered=fan.answers,
            elapsed_ms=(self._env.monotonic() - began) * 1000,
            hits=shown.hits,
            hint=hint_for(found.query, found=bool(shown.hits)),
            did_you_mean=shown.meant,
            corrected=found.understood.corrected,
            arriving=found.arriving,
            meaning_problem=found.meaning_problem,
            meaning_may_help=final
            and not request.words_only
            and self._meaning.is_off
            and found.statistics.documents > 0
            and not shown.meant
            and is_poor(found.query, shown.hits),
        )
