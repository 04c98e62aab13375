"""Query fan-out: choose the peers to ask, and decide when to stop (SPEC, Search).

The state machine has no I/O. The caller reports events with their times and carries out the effects. Call
`start` only once the peers can be asked, since it starts their timeouts.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping
from dataclasses import field, replace
from typing import TypeAlias

from pkn_protocol.aliases import add_aliases
from pkn_protocol.records.ids import AuthorId, Cid, DeviceId
from pkn_protocol.search.budget import MAX_COLLEAGUE_NODES, Budget
from pkn_protocol.search.patience import NOBODY_YET_MS, AskedPeer, Patience, PeerCandidate, State
from pkn_protocol.values import dataclass, value_class

AT_ONCE = 8
"""Peers asked in parallel. An overdue peer frees its slot."""
FORWARDED_MS = 250.0
"""Time for which a peer keeps its slot while it forwards."""
MAX_ANSWER_PARTS = 2
"""An answer has the sender's own results, then forwarded ones."""
_SETTLED_ANSWERS = 2
"""After this many answers in a row without a change, the top has settled."""
_MAX_SETTLED_ANSWERS = 4
"""Upper limit of the unchanged answers in a row that are needed to stop asking."""
_MAX_EXTRA_NODES = 1
"""Extra nodes that a peer may get from unspent budget. More would gain little."""


@value_class
class AskPeer:
    """An effect: send the query to a device, with the budget that it may spend."""

    device: DeviceId
    budget: Budget


@value_class
class TopChanged:
    """An effect: the top results changed and are worth showing."""


@value_class
class Finished:
    """An effect: the query ended. It is `complete` if every asked peer answered."""

    complete: bool


Effect: TypeAlias = AskPeer | TopChanged | Finished


@dataclass(slots=True)
class FanOut:
    """The state machine that sends one query to peers. Times are milliseconds of a monotonic clock.

    It asks the best peers first, `AT_ONCE` at a time, and colleagues immediately. The caller scores hits. The
    query ends when all asked peers have answered or failed, apart from recently unresponsive peers
    (`PeerCandidate.silences`). The caller keeps the overall deadline, and calls `stop` when it passes.
    """

    limit: int
    scores: dict[Cid, float]
    budget: Budget = field(default_factory=Budget)
    sources: dict[Cid, set[DeviceId]] = field(default_factory=dict)
    finished: bool = False
    _waiting: list[PeerCandidate] = field(default_factory=list)
    _asked: dict[DeviceId, AskedPeer] = field(default_factory=dict)
    _patience: Patience = field(default_factory=Patience)
    _unchanged: int = 0
    _changes: int = 0
    _parts: int = 1
    _nodes: int = 0
    """Nodes left in the budget."""

    def start(self, candidates: Iterable[PeerCandidate], now: float) -> list[Effect]:
        """Start asking the candidates, with the local scores as a base."""
        ordered = (
            sorted(candidates, key=_candidate_sort_key)
            if self.budget.hops > 0 and self.budget.nodes > 0
            else []
        )
        self._waiting = [peer for peer in ordered if not peer.colleague]
        colleagues = [peer for peer in ordered if peer.colleague and (peer.unknown or peer.confirms)]
        del colleagues[MAX_COLLEAGUE_NODES:]
        share = replace(self.budget, nodes=MAX_COLLEAGUE_NODES).divided(len(colleagues))
        self._asked.update({peer.device: AskedPeer(peer, now) for peer in colleagues})
        self._parts = max(1, min(len(self._waiting), self.budget.nodes))
        self._nodes = self.budget.nodes
        self._patience.begin(now)
        return [*(AskPeer(peer.device, share) for peer in colleagues), *self._advance(now)]

    def answered(
        self, device: DeviceId, scores: Mapping[Cid, float], now: float, *, more: bool = False
    ) -> list[Effect]:
        """Handle a peer's answer, scored locally. With `more`, one part of forwarded answers may follow."""
        asked_peer = self._asked.get(device)
        if asked_peer is None or asked_peer.state is not State.WAITED_FOR or self.finished:
            return []
        self._patience.learn(asked_peer, now, more=more)
        asked_peer.parts += 1
        if more and asked_peer.parts < MAX_ANSWER_PARTS:
            asked_peer.more_until = now + FORWARDED_MS
        else:
            asked_peer.state = State.ANSWERED
            self._patience.answers += 1
        previous_top = self.top()
        for cid, score in scores.items():
            self.scores[cid] = max(score, self.scores.get(cid, 0.0))
            self.sources.setdefault(cid, set()).add(device)
        changed = self.top() != previous_top
        self._changes += changed
        if changed:
            self._unchanged = 0
        elif asked_peer.parts == 1 and not asked_peer.candidate.colleague:
            # Count each peer once, so that one peer cannot end the query with several parts.
            self._unchanged += 1
        effects: list[Effect] = [TopChanged()] if changed else []
        return effects + self._advance(now)

    def confirm(self, unconfirmed: Collection[AuthorId]) -> None:
        """Ask for phrase confirmations only from these authors.

        Call this before reporting the answer that confirmed the others.
        """
        self._patience.unconfirmed = unconfirmed

    def failed(self, device: DeviceId, now: float) -> list[Effect]:
        """Note that a peer left or refused. Another may take its slot."""
        asked_peer = self._asked.get(device)
        if asked_peer is None or asked_peer.state is not State.WAITED_FOR or self.finished:
            return []
        asked_peer.state = State.FAILED
        self._nodes += not asked_peer.candidate.colleague
        return self._advance(now)

    def tick(self, now: float) -> list[Effect]:
        """Handle timeouts."""
        return [] if self.finished else self._advance(now)

    def stop(self) -> list[Effect]:
        """End the query, at its deadline or at the asker's wish."""
        if self.finished:
            return []
        self.finished = True
        return [Finished(complete=False)]

    def wake_at(self, now: float) -> float | None:
        """Return the time of the next `tick`, or None if no answer is pending."""
        pending = self._pending_peers()
        if self.finished or not pending:
            return None
        times = map(self._patience.overdue_at, pending)
        return min((time for time in times if time > now), default=now + NOBODY_YET_MS)

    def top(self) -> list[Cid]:
        """Return the ids of the best `limit` documents so far."""
        ordered = sorted(self.scores.items(), key=lambda entry: (-entry[1], entry[0]))
        return [cid for cid, score in ordered[: self.limit] if score > 0]

    @property
    def asked(self) -> int:
        """Number of peers asked."""
        return len(self._asked)

    @property
    def answers(self) -> int:
        """Number of peers that answered."""
        return self._patience.answers

    @property
    def slow(self) -> Mapping[DeviceId, bool]:
        """For each answering peer that could confirm phrases, whether it delayed the query.

        It did if it was late and either took over SLOW_TO_CONFIRM_MS or left its texts unconfirmed.
        """
        return self._patience.slow

    def silent(self) -> list[DeviceId]:
        """Return the peers whose answers are pending, so that the caller can cancel their queries."""
        return [asked_peer.candidate.device for asked_peer in self._pending_peers()]

    def _pending_peers(self) -> list[AskedPeer]:
        return [asked_peer for asked_peer in self._asked.values() if asked_peer.state is State.WAITED_FOR]

    def _advance(self, now: float) -> list[Effect]:
        effects = self._ask_more_peers(now)
        if all(asked_peer.candidate.silences for asked_peer in self._pending_peers()):
            self.finished = True
            effects.append(Finished(complete=self.answers == self.asked))
        return effects

    def _ask_more_peers(self, now: float) -> list[Effect]:
        effects: list[Effect] = []
        awaited = (asked_peer for asked_peer in self._pending_peers() if not asked_peer.candidate.silences)
        on_time = sum(
            now < self._patience.overdue_at(asked_peer)
            for asked_peer in awaited
            if not asked_peer.candidate.colleague
        )
        if self._unchanged >= _SETTLED_ANSWERS:
            self._waiting = [
                candidate for candidate in self._waiting if self._is_worth_asking(candidate, now)
            ]
        for candidate in list(self._waiting):
            # No answer can make a peer with other authors needless, so it waits for no slot.
            if self._nodes <= 0 or (on_time >= AT_ONCE and not candidate.knows_others):
                continue
            self._waiting.remove(candidate)
            self._asked[candidate.device] = AskedPeer(candidate, now)
            on_time += not candidate.silences
            budget = self._budget_of(candidate)
            self._nodes -= 1 + budget.nodes
            effects.append(AskPeer(candidate.device, budget))
        return effects

    def _budget_of(self, candidate: PeerCandidate) -> Budget:
        """Return the next peer's budget.

        With a full top and more than AT_ONCE peers, none may forward until an answer changes the top. Each
        later peer may then ask one node from the unspent budget. The first peers with other authors
        always may, so that the query goes on beyond any number of peers.
        """
        even_share = self.budget.divided(self._parts)
        has_enough_hits = self._parts > AT_ONCE and len(self.scores) >= self.limit and not self._changes
        if has_enough_hits and not candidate.knows_others:
            return Budget(0, even_share.bytes, 0)
        peers_left = max(1, min(len(self._waiting) + 1, self._nodes))
        friends = (
            asked_peer.candidate for asked_peer in self._asked.values() if not asked_peer.candidate.colleague
        )
        is_among_first = candidate.knows_others and sum(friend.knows_others for friend in friends) <= AT_ONCE
        extra_nodes = (
            _MAX_EXTRA_NODES if is_among_first else min(_MAX_EXTRA_NODES, self._nodes // peers_left - 1)
        )
        return replace(even_share, nodes=min(max(even_share.nodes, extra_nodes), self._nodes - 1))

    def _is_worth_asking(self, candidate: PeerCandidate, now: float) -> bool:
        """Tell whether a peer may still change or confirm the top results after they have settled."""
        if now < self._patience.confirming_until and self._patience.may_confirm(candidate):
            return True
        if candidate.distance is None or candidate.knows_others:
            # They answer with other people's items, so other answers predict nothing.
            return candidate.unknown
        # Near peers hold much the same records. Each answer that changed the top suggests that more is
        # missing. While the top is not full, any missing match would enter it.
        is_settled = self._unchanged >= min(_SETTLED_ANSWERS + self._changes, _MAX_SETTLED_ANSWERS)
        return candidate.unknown and not (is_settled and len(self.scores) >= self.limit)


def _candidate_sort_key(candidate: PeerCandidate) -> tuple[int, float, int, int, float, bytes]:
    return (
        candidate.silences,
        -candidate.promise,
        -candidate.unknown - candidate.knows_others,
        99 if candidate.distance is None else candidate.distance,
        candidate.rtt_ms or 0.0,
        candidate.device,
    )


add_aliases(globals())
