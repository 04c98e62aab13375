"""Service that runs the user's queries, first on the local index and then on peers."""

from __future__ import annotations

import asyncio
import sqlite3
from collections.abc import AsyncGenerator, Callable, Sequence
from contextlib import aclosing, closing
from dataclasses import replace
from functools import partial

from pkn_protocol.control.query import DEFAULT_TIMEOUT_MS, ENOUGH_MS, QueryRequest, QueryResult, Scope
from pkn_protocol.search.fanout import AskPeer, Effect, FanOut, TopChanged
from pkn_protocol.search.query import Term, excluded_parts, parse_query, sent_part
from pkn_protocol.search.variants import VariantGroup, Variants
from pkn_protocol.text.languages import STEMMERS
from pknd.base.services import QueryUpdate
from pknd.finding.search.far_order import FarOrder, Ordering, PausedQueries, hits_wanted
from pknd.finding.search.matching.accents import with_any_accents
from pknd.finding.search.matching.answering import is_solved
from pknd.finding.search.matching.local import told_statistics
from pknd.finding.search.matching.matcher import MAX_MATCHES, SPARE_MATCHES, Matcher, Matchers
from pknd.finding.search.matching.query_filters import interpret_request, may_find_leads
from pknd.finding.search.matching.texts import Texts, once_read
from pknd.finding.search.matching.unread_documents import has_unread
from pknd.finding.search.meaning.service import Meaning
from pknd.finding.search.peers.peer_answers import PeerAnswers
from pknd.finding.search.peers.peer_query import ask_message, seen_hash
from pknd.finding.search.peers.recent_hits import RecentHits, add_hit_sources
from pknd.finding.search.peers.recipients import Recipients
from pknd.finding.search.peers.waiting import QueryFanOut, UnresponsivePeers
from pknd.finding.search.presenting.hints import hint_for, is_poor
from pknd.finding.search.presenting.results import Presenter, QueryState, Shown
from pknd.finding.search.second_try import with_second_try
from pknd.library.reading.summaries import Holders
from pknd.network.channel.network import Network
from pknd.network.contents.fetcher import Fetcher
from pknd.network.sync.service import Sync
from pknd.social.trust.view import CurrentView
from pknd.storage.config.file import ConfigFile
from pknd.storage.environment import Environment
from pknd.storage.store.index.index import is_mostly_english
from pknd.storage.store.index.vocabulary import words_beginning_with

_MORE_THAN_SHOWN = 4
"""Number of matches examined for each hit shown, since several may be copies of one text."""
_SPARE_BY_MEANING = 60
"""Extra matches in the first pass: as many as meaning may push down."""
_FEW_MATCHES = 100
"""Maximum number of matches compared for duplicates in the database thread. More would delay other reads."""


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
        unresponsive: UnresponsivePeers,
        recent: RecentHits,
        matchers: Matchers,
    ) -> None:
        self._meaning = meaning
        self._env = env
        self._config = config
        self._people = people
        self._network = network
        self._sync = sync
        self._fetcher = fetcher
        self._matchers = matchers
        texts = Texts(env.store.files)
        self._text_of = texts.of
        self._holders = holders
        self._incoming = PeerAnswers(env, config, people, fetcher.withheld)
        self._unresponsive = unresponsive
        self._recent = recent
        self._paused = PausedQueries(env.monotonic)

    async def query(
        self, request: QueryRequest, ordering: Ordering = Ordering.NOW
    ) -> AsyncGenerator[QueryUpdate, None]:
        """Yield the local result, then an update whenever the top hits change. The last is final."""
        is_default = request.timeout_ms == DEFAULT_TIMEOUT_MS and not request.patient
        ask = partial(self._ask_once, is_default=is_default, ordering=ordering)
        async with aclosing(with_second_try(request, ask)) as updates:
            async for update in updates:
                yield update

    async def is_beginning(self, word: str) -> bool:
        """Tell whether a word of the local texts begins with these letters."""
        return bool(await self._env.store.read(lambda db: words_beginning_with(db, word)))

    async def fitting_model(self) -> str:
        """Name the model for search by meaning that suits the languages of the local texts."""
        return "english" if await self._env.store.read(is_mostly_english) else "multilingual"

    def recipients(self, scope: Scope, circle: str | None) -> Recipients:
        """Choose the peers that a query may ask. Raises DomainError for an unknown audience."""
        return Recipients(self._people.view, self._sync, self._network.connections.values(), scope, circle)

    async def _ask_once(
        self, request: QueryRequest, *, is_default: bool, ordering: Ordering
    ) -> AsyncGenerator[QueryUpdate, None]:
        if ordering is Ordering.RESUME and (resume := self._paused.of(request)):
            yield QueryUpdate(await resume(), final=True)
            return
        began, recipients = self._env.monotonic(), self.recipients(request.scope, request.circle)
        state, first = await self._local(request, alone=not (peers := recipients.peers))
        fan = FanOut(request.limit, {cid: r.score for cid, r in state.ranks.items()}, recipients.budget)
        result = partial(self._result, request, fan, began)
        patience_ms = ENOUGH_MS if is_default else request.timeout_ms
        fan_out = QueryFanOut(self._env, self._unresponsive, patience_ms)
        if peers and state.sent is not None:
            query_id = self._env.random_bytes(16)
            # In an order that does not say who asks.
            seen = tuple(sorted(seen_hash(one, query_id) for one in (self._env.keys.device, *peers)))
            message = partial(
                ask_message,
                *state.sent,
                state.wanted,
                query_id=query_id,
                seen=seen,
                timeout_ms=patience_ms,
                limit=hits_wanted(state.question, request.limit),
            )
            # From here, since loading a model must not use up the time of the peers.
            asked_ms, is_changed = self._env.monotonic() * 1000, True
            effects = fan.start(recipients.candidates(state, request.limit, fan_out), asked_ms)
            with closing(fan_out):
                while True:
                    for effect in effects:
                        if isinstance(effect, AskPeer):
                            fan_out.ask(peers[effect.device], message(effect.budget, request))
                        is_changed |= isinstance(effect, TopChanged)
                    if fan.finished:
                        break
                    if is_changed and not fan_out.has_unread:
                        yield QueryUpdate(await result(state, first), final=False)
                        first, is_changed = None, False
                    wait_ms = DEFAULT_TIMEOUT_MS if is_default and not state.ranks else patience_ms
                    effects = await self._next(fan, state, fan_out, asked_ms + wait_ms)
        if (state.parsed_query.corrected or any(state.claims.values())) and fan_out.parts:
            state = await self._without_wrong_corrections(request, state, fan_out)
        far = FarOrder(self._meaning, state, self._people.view)

        async def last(shown: Shown | None) -> QueryResult:
            found = await result(state, shown, final=True, complete=fan_out.is_complete)
            found = replace(found, askable=recipients.askable())
            return found if request.scope is Scope.LOCAL else recipients.report(found, fan_out)

        async def by_meaning() -> QueryResult:
            await far.apply(self._env.store)
            return await last(None)

        if peers:
            first = None
        if far.takes_time:
            by_words = replace(await last(first), ordering=True)
            if ordering is Ordering.LATER:
                self._paused.keep(request, by_meaning)
                yield QueryUpdate(by_words, final=True)
                return
            yield QueryUpdate(by_words, final=False)
        yield QueryUpdate(await (by_meaning() if far.is_due else last(first)), final=True)

    async def _without_wrong_corrections(
        self, request: QueryRequest, state: QueryState, fan_out: QueryFanOut
    ) -> QueryState:
        """Rank the answers again as typed, if one has the word. Asking again would tell what is missing."""
        if not await asyncio.to_thread(state.has_wrong_correction):
            return state
        again, _ = await self._local(replace(request, as_typed=True), alone=False)
        again.hit_sources = state.hit_sources
        for connection, part in fan_out.parts:
            await self._incoming.scored(again, part.hits, connection.peer.author)
        return again if again.ranks else state

    def _are_items_arriving(self) -> bool:
        return self._fetcher.is_fetching_new or not self._sync.is_caught_up(compared=True)

    async def _local(self, request: QueryRequest, *, alone: bool) -> tuple[QueryState, Shown | None]:
        """Search the local index. With few matches, also build the displayed hits, to save a thread switch.

        `alone` means that no peer will be asked, so these hits are final.
        """
        question, problem = (None, "") if request.words_only else await self._meaning.question(request.query)
        view, holders = self._people.view, self._holders()
        # Before the search, which misses the items that arrive while it runs.
        arriving = self._are_items_arriving()
        # What is read for the score is shown too, and sketches that were compared are compared again.
        text_of, variants = once_read(self._text_of), Variants()
        is_typing = request.words_only and request.query.endswith("*")
        spare = (
            max(0 if is_typing else SPARE_MATCHES, request.limit // 4)
            if question is None
            else _SPARE_BY_MEANING
        )
        limit = hits_wanted(question, min(request.limit * _MORE_THAN_SHOWN, request.limit + spare))

        def suffices(found: QueryState, groups: Sequence[VariantGroup]) -> bool:
            return len(groups) >= request.limit or len(found.held) < limit or limit >= MAX_MATCHES

        def work(db: sqlite3.Connection) -> tuple[QueryState, Shown | None]:
            leads = may_find_leads(db, view, request, self._env.now(), self._recent.names)
            matcher = self._matchers.for_user(db, view, self._config.config, text_of, leads=leads)
            parsed_query, wanted = interpret_request(
                matcher, view, request, self._env.now(), self._recent.names
            )
            # The next key replaces the hits of an unfinished word, so they are not rescored.
            local = matcher.match(
                parsed_query, wanted, limit, rescore=not is_typing, in_comments=True, question=question
            )
            found = QueryState(parsed_query.query, local.statistics, None, wanted, parsed_query)
            found.by_parts, found.comments = local.by_parts, local.comments
            found.text_of, found.variants = text_of, variants
            found.question, found.meaning_problem = question, problem
            found.arriving = arriving or has_unread(db)
            found.solved = {hit.held.record.item_id for hit in local.hits if is_solved(db, hit.held, view)}
            for hit in local.hits:
                found.enter(hit.held, hit.rank, None, confirmed=hit.confirmed)
            if not alone:
                _prepare_for_peers(found, matcher, as_typed=request.as_typed)
            if len(found.held) > _FEW_MATCHES or not suffices(found, groups := found.groups(view, request)):
                return found, None
            return found, Presenter(request, found, view, holders, {}).shown(db, groups, final=alone)

        while True:
            found, shown = await self._env.store.read(work)
            if suffices(found, await found.grouped(view, request)):
                return found, shown
            # Copies of a few texts must not keep all others out.
            limit *= _MORE_THAN_SHOWN
            if limit * _MORE_THAN_SHOWN > MAX_MATCHES:
                # The last try would repeat all the work of this one.
                limit = MAX_MATCHES

    async def _next(
        self, fan: FanOut, state: QueryState, fan_out: QueryFanOut, deadline_ms: float
    ) -> list[Effect]:
        now = self._env.monotonic() * 1000
        wake = min(fan.wake_at(now) or deadline_ms, deadline_ms)
        try:
            connection, part = await fan_out.next_part((wake - now + 1) / 1000)
        except TimeoutError:
            if wake < deadline_ms or fan_out.has_unread:
                return fan.tick(self._env.monotonic() * 1000)
            fan_out.give_up()
            return fan.stop()
        device, now = connection.peer.device, self._env.monotonic() * 1000
        if part is None:
            return fan.failed(device, now)
        add_hit_sources(state.hit_sources, part, connection, self._people.view)
        scores = await self._incoming.scored(state, part.hits, connection.peer.author)
        fan.confirm(state.unconfirmed_authors(fan.limit))
        return fan.answered(device, scores, now, more=part.more)

    async def _result(
        self,
        request: QueryRequest,
        fan: FanOut,
        began: float,
        found: QueryState,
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
            self._recent.remember(
                {cid: found.hit_sources[cid] for cid in found.summaries if cid in found.hit_sources}
            )
        return QueryResult(
            query=request.query,
            complete=complete and (bool(shown.hits) or not found.arriving),
            peers_known=len(self._network.connections),
            peers_asked=fan.asked,
            peers_answered=fan.answers,
            elapsed_ms=(self._env.monotonic() - began) * 1000,
            hits=shown.hits,
            hint=hint_for(found.query, found=bool(shown.hits), is_sent=fan.asked > 0),
            excluded=excluded_parts(found.query.text),
            did_you_mean=shown.meant,
            corrected=shown.corrected,
            arriving=found.arriving,
            meaning_problem=found.meaning_problem,
            meaning_may_help=final
            and not request.words_only
            and self._meaning.is_off
            and found.statistics.documents > 0
            and not shown.meant
            and is_poor(found.query, shown.hits),
        )


def _prepare_for_peers(found: QueryState, matcher: Matcher, *, as_typed: bool) -> None:
    """Stem the words in all languages of sketches, and without this computer's expansions."""
    query, plain = found.query, parse_query(found.query.text, STEMMERS)
    found.sent = sent_part(plain, told_statistics(matcher.db, plain, matcher.index, matcher.left_out))
    plain = with_any_accents(plain, STEMMERS, None)
    terms = tuple(
        Term(own.word, own.stems | more.stems, (own.local - more.stems) | more.local)
        for own, more in zip(query.terms, plain.terms, strict=True)
    )
    found.in_all_languages = replace(query, terms=terms, excluded=query.excluded + plain.excluded)
    found.correctable = () if as_typed else found.parsed_query.unknown
