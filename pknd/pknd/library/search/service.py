"""Service that runs the user's queries, first on the local index and then on peers."""

from __future__ import annotations

import sqlite3
from collections.abc import AsyncGenerator, Callable, Iterable, Mapping, Sequence
from contextlib import aclosing, closing
from dataclasses import replace
from functools import partial

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.query import DEFAULT_TIMEOUT_MS, ENOUGH_MS, QueryRequest, QueryResult, Scope
from pkn_protocol.control.steps import NextStep, Step
from pkn_protocol.records.ids import AuthorId, Cid, DeviceId
from pkn_protocol.search.fanout import AskPeer, Effect, FanOut, TopChanged
from pkn_protocol.search.filters import TypedFilters, split_filters
from pkn_protocol.search.patience import PeerCandidate
from pkn_protocol.search.query import BadQuery, EmptyQuery, excluded_parts, sent_part
from pkn_protocol.search.variants import VariantGroup, Variants
from pknd.base.errors import DomainError
from pknd.base.services import QueryUpdate
from pknd.library.reading.summaries import Holders
from pknd.library.search.comments import with_commented
from pknd.library.search.compound_parts import CompoundParts, by_parts
from pknd.library.search.compounds import with_parted
from pknd.library.search.full_texts import scored_by_texts
from pknd.library.search.hints import hint_for, is_poor, typed_filters
from pknd.library.search.local import local_query, statistics_of, told_statistics
from pknd.library.search.meaning.service import Meaning
from pknd.library.search.originals import without_originals
from pknd.library.search.outsiders import Outsiders
from pknd.library.search.peer_answers import PeerAnswers
from pknd.library.search.peer_query import ask_message, seen_hash
from pknd.library.search.query_filters import wanted_by
from pknd.library.search.recent_hits import RecentHits, add_supplies
from pknd.library.search.results import Findings, Presenter, Shown
from pknd.library.search.second_try import with_second_try
from pknd.library.search.strangers import Strangers
from pknd.library.search.texts import Texts, once_read
from pknd.library.search.typed_order import TypedOrder
from pknd.library.search.understanding import understand
from pknd.library.search.unread_documents import has_unread
from pknd.library.search.waiting import Round, Silences
from pknd.library.search.whole_codes import with_whole_codes
from pknd.network.channel.connection import Connection
from pknd.network.channel.network import Network
from pknd.network.contents.fetcher import Fetcher
from pknd.network.sync.service import Sync
from pknd.social.trust.view import CurrentView, PeopleView
from pknd.storage.config.file import ConfigFile
from pknd.storage.environment import Environment
from pknd.storage.store.index.index import IndexReader, is_mostly_english, query_languages
from pknd.storage.store.index.vocabulary import stems_beginning_with
from pknd.storage.store.records.lookup import Filter

_MORE_THAN_SHOWN = 4
"""Number of matches examined for each hit shown, since several may be copies of one text."""
_MOST_SPARE, _MOST_SPARE_BY_MEANING = 10, 60
"""Maximum number of extra matches in the first pass: as many as rescoring may push down."""
_MOST_MATCHES = 4000
"""Maximum number of matches examined when most of them are copies."""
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
        silences: Silences,
        recent: RecentHits,
    ) -> None:
        self._meaning = meaning
        self._env = env
        self._config = config
        self._people = people
        self._network = network
        self._sync = sync
        self._fetcher = fetcher
        self._strangers = Strangers()
        self._parts = CompoundParts()
        texts = Texts(env.store.files)
        self._text_of = texts.of
        self._holders = holders
        self._incoming = PeerAnswers(env, config, people, fetcher.withheld)
        self._silences = silences
        self._recent = recent

    async def query(self, request: QueryRequest) -> AsyncGenerator[QueryUpdate, None]:
        """Yield the local result, then an update whenever peers change the top hits. The last is final."""
        is_default = request.timeout_ms == DEFAULT_TIMEOUT_MS and not request.patient
        async with aclosing(
            with_second_try(request, partial(self._ask_once, is_default=is_default))
        ) as updates:
            async for update in updates:
                yield update

    async def is_beginning(self, word: str) -> bool:
        """Tell whether a word of the local texts begins with these letters."""
        return bool(await self._env.store.read(lambda db: stems_beginning_with(db, word, ())))

    async def fitting_model(self) -> str:
        """Name the model for search by meaning that suits the languages of the local texts."""
        return "english" if await self._env.store.read(is_mostly_english) else "multilingual"

    def peers(self, scope: Scope) -> dict[DeviceId, Connection]:
        """List the connections that a query may ask."""
        near = self._people.view.near
        return {
            device: connection
            for device, connection in self._network.connections.items()
            if scope is Scope.EVERYONE or (scope is Scope.HORIZON and connection.peer.author in near)
        }

    async def _ask_once(
        self, request: QueryRequest, *, is_default: bool
    ) -> AsyncGenerator[QueryUpdate, None]:
        began, peers = self._env.monotonic(), self.peers(request.scope)
        state, first = await self._local(request, alone=not peers)
        fan = FanOut(request.limit, {cid: r.score for cid, r in state.ranks.items()})
        result = partial(self._result, request, state, fan, began)
        patience_ms = ENOUGH_MS if is_default else request.timeout_ms
        round_ = Round(self._env, self._silences, patience_ms)
        if peers and state.sent is not None:
            query_id = self._env.random_bytes(16)
            # In an order that does not say who asks.
            seen = tuple(sorted(seen_hash(one, query_id) for one in (self._env.keys.device, *peers)))
            message = partial(
                ask_message, *state.sent, state.wanted, query_id=query_id, seen=seen, timeout_ms=patience_ms
            )
            # From here, since loading a model must not use up the time of the peers.
            asked_ms, is_changed = self._env.monotonic() * 1000, True
            effects = fan.start(self._candidates(state, request, peers, round_), asked_ms)
            with closing(round_):
                while True:
                    for effect in effects:
                        if isinstance(effect, AskPeer):
                            round_.ask(peers[effect.device], message(effect.budget, request))
                        is_changed |= isinstance(effect, TopChanged)
                    if fan.finished:
                        break
                    if is_changed and not round_.has_unread:
                        yield QueryUpdate(await result(first), final=False)
                        first, is_changed = None, False
                    wait_ms = DEFAULT_TIMEOUT_MS if is_default and not state.ranks else patience_ms
                    effects = await self._next(fan, state, round_, asked_ms + wait_ms)
        last = await result(None if peers else first, final=True, complete=round_.is_complete)
        if request.scope is not Scope.LOCAL and state.sent is not None:
            last = self._with_gaps(last, round_, peers)
        yield QueryUpdate(last, final=True)

    def _with_gaps(
        self, result: QueryResult, round_: Round, peers: Mapping[DeviceId, Connection]
    ) -> QueryResult:
        """Name the people whose answers a result lacks."""
        view = self._people.view

        def names(connections: Iterable[Connection]) -> tuple[str, ...]:
            return tuple(sorted(map(view.called, {one.peer.author for one in connections})))

        return replace(
            result,
            silent=names(round_.asked.keys() - round_.answered.keys()),
            silent_behind=names(one for one, part in round_.answered.items() if part.partial),
            offline=tuple(
                sorted(map(view.called, view.trusted - {one.peer.author for one in peers.values()}))
            ),
            unasked=names(set(peers.values()) - round_.asked.keys()),
            unasked_behind=names(one for one, part in round_.answered.items() if part.cut),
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
            outsiders=Outsiders(db, view, weights),
        )
        ranked = partial(ranked_for, query)
        hits = ranked()
        if not found.is_typing:
            hits = scored_by_texts(
                db, hits, query, statistics, text_of=text_of, doubted=view.doubted, index=index
            )
        hits = with_parted(db, hits, found.understood.parted, query, statistics, ranked)
        if wider := found.understood.wider:
            more = by_parts(db, index, hits, query, wider, ranked, text_of=text_of, limit=limit)
            hits, found.by_parts = [*({hit.held.rowid: hit for hit in hits} | more).values()], set(more)
        hits = TypedOrder(query, statistics).applied(db, index, hits, text_of, ranked_for)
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
            # Filters may leave few of the texts that have the whole words.
            enough = request.limit if wanted == Filter(now=wanted.now) else _MOST_MATCHES
            widen = partial(self._parts.widened, db, index, langs=langs, limit=enough)
            understood = understand(
                db, index, words, langs, wanted, text_of=self._text_of, as_typed=request.as_typed, widen=widen
            )
        except BadQuery as error:
            if isinstance(error, EmptyQuery) and (filters := typed_filters(request, typed)):
                message, listing = "there are filters but no words to search for", Step.FILTER_ITEMS
                raise DomainError(ErrorCode.BAD_QUERY, message, NextStep(listing, filters)) from error
            raise DomainError(ErrorCode.BAD_QUERY, str(error)) from error
        query = understood.query
        left_out = self._strangers.left_out(db, view.distances, withheld)
        statistics = statistics_of(db, query, index, left_out)
        sent = None
        if request.scope is not Scope.LOCAL:
            sent = sent_part(query, told_statistics(db, query, index, left_out))
        return Findings(query, statistics, sent, wanted, understood)

    def _candidates(
        self, state: Findings, request: QueryRequest, peers: Mapping[DeviceId, Connection], round_: Round
    ) -> list[PeerCandidate]:
        view = self._people.view
        # They have the texts that are not here.
        confirming = state.unconfirmed_authors(request.limit)
        promise: dict[AuthorId, float] = {}
        for cid, ranked in state.ranks.items():
            author = state.held[cid].record.author
            promise[author] = promise.get(author, 0.0) + ranked.score
        found = []
        for device, connection in peers.items():
            author = connection.peer.author
            beyond = author in view.distances and self._sync.knows_others(connection)
            found.append(
                PeerCandidate(
                    device,
                    author,
                    view.distances.get(author),
                    promise.get(author, 0.0),
                    unknown=beyond or author not in view.distances or not self._is_in_step(device),
                    rtt_ms=connection.rtt_ms,
                    silences=int(not round_.awaits(connection)),
                    confirms=author in confirming,
                    beyond=beyond,
                )
            )
        return found

    async def _next(self, fan: FanOut, state: Findings, round_: Round, deadline_ms: float) -> list[Effect]:
        now = self._env.monotonic() * 1000
        wake = min(fan.wake_at(now) or deadline_ms, deadline_ms)
        try:
            connection, part = await round_.next_part((wake - now + 1) / 1000)
        except TimeoutError:
            if wake < deadline_ms or round_.has_unread:
                return fan.tick(self._env.monotonic() * 1000)
            round_.give_up()
            return fan.stop()
        device, now = connection.peer.device, self._env.monotonic() * 1000
        if part is None:
            return fan.failed(device, now)
        add_supplies(state.supplies, part, connection, self._people.view)
        scores = await self._incoming.scored(state, part.hits)
        fan.confirm(state.unconfirmed_authors(fan.limit))
        return fan.answered(device, scores, now, more=part.more)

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
            self._recent.update(
                {cid: found.supplies[cid] for cid in found.summaries if cid in found.supplies}
            )
        return QueryResult(
            query=request.query,
            complete=complete and (bool(shown.hits) or not found.arriving),
            peers_known=len(self._network.connections),
            peers_asked=fan.asked,
            peers_answered=fan.answers,
            elapsed_ms=(self._env.monotonic() - began) * 1000,
            hits=shown.hits,
            hint=hint_for(found.query, found=bool(shown.hits)),
            excluded=excluded_parts(found.query.text),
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
