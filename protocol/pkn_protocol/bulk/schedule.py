"""Which block is fetched from whom next, when there are several sources (SPEC, Transport, Several sources).

Sans-I/O: the owner says what is wanted and what has happened, and does what `next` tells it. Time is in
seconds, passed in, and only goes forward. What a source sends is checked by the owner; here only presence,
speed and silence count. A block is in flight from one source at a time: one that gives it up loses nothing,
because the next goes on where it stopped.
"""

from __future__ import annotations

import math
from collections.abc import Collection, Iterator, Sequence
from dataclasses import field
from enum import Enum, auto
from typing import Generic, TypeVar

from pkn_protocol.channel.messages import MAX_IDS_PER_REQUEST
from pkn_protocol.records.ids import Cid
from pkn_protocol.records.payload import BLOCK_BYTES
from pkn_protocol.values import dataclass, value_class

Source = TypeVar("Source")
"""Told apart by hash and equality."""


@value_class
class Rules:
    """Times in seconds."""

    per_source: int = 4
    """In flight from one source: what a source allows a peer at a time (SPEC, Transport, Limits)."""
    in_flight: int = 16
    """In flight in all."""
    first_window: int = 2
    """For a source whose speed is not known yet."""
    in_flight_seconds: float = 0.5
    """So much of a source's time is asked of it beforehand: less leaves a fast one idle between requests,
    more leaves a slow one with blocks that others could bring."""
    look_ahead: int = 32
    """Blocks among which the rarest is chosen: enough for two who fetch the same to have something for each
    other, and near enough in order to be read while it comes."""
    low_water: int = 64
    """A source is asked what it has when it is known to have fewer of the wanted blocks than this, or
    not known to have the first one."""
    ask_again: float = 3.0
    most_ask_again: float = 60.0
    """After a source had not a block: it may be fetching it itself. Doubled while it has nothing."""
    stall: float = 3.0
    """Without a byte, after which another source gets the block: three retransmissions of a lost packet."""
    most_stall: float = 96.0
    """Where each who has the block gave it up before, one of them gets it back: after `stall`, doubled each
    time. Two who are slower than `stall` allows would else take it from each other for ever."""
    end_game: float = 2.0
    """When nothing else is left to begin: so many times slower than another source would be now, and the
    block is handed to that one."""
    overdue: float = 4.0
    """The same for the block that a reader waits for, while there is other work."""
    margin: float = 0.25
    """Less time than this is not worth a new request."""
    busy: float = 1.0
    most_busy: float = 16.0
    """A source that gives no further block now is left alone so long, doubled with each refusal in a row."""
    most_refusals: int = 10
    """In a row, without a byte in between: after one and a half minutes a source counts as gone, too."""
    first_backoff: float = 0.25
    most_backoff: float = 8.0
    most_failures: int = 5
    """In a row, after which a source counts as gone until it joins again."""
    most_lead: int = 128
    """Of the next blocks, so many at most are left to others by a source that had to give some up."""


@value_class
class AskHolder(Generic[Source]):
    """Ask a source which of these it has; answer with `told`."""

    source: Source
    cids: tuple[Cid, ...]


@value_class
class FetchFrom(Generic[Source]):
    """Fetch a block; answer with `came` or `lost`, in between with `moved`."""

    source: Source
    cid: Cid


@value_class
class GiveUp(Generic[Source]):
    """Stop a fetch, and answer with `lost`; another source will go on."""

    source: Source
    cid: Cid


class Loss(Enum):
    """Why a fetch brought nothing."""

    ABSENT = auto()
    """The source has not got it, or not for us."""
    BUSY = auto()
    BROKEN = auto()
    GIVEN_UP = auto()
    """Because we said so."""


@dataclass(slots=True)
class _BlockFetch:
    size: int
    began_at: float
    last_progress_at: float
    received: int = 0
    given_up: bool = False


@dataclass(slots=True)
class _SourceState:
    preference: float
    assumed_to_have_all: bool
    window: int
    available: set[Cid] = field(default_factory=set)
    missing: dict[Cid, float] = field(default_factory=dict)
    """Blocks that it had not, and when it said so."""
    abandoned: set[Cid] = field(default_factory=set)
    """Blocks that it gave up: others come first."""
    awaiting_answer: bool = False
    ask_interval: float = 0.0
    fetches: dict[Cid, _BlockFetch] = field(default_factory=dict)
    read_ahead: int = 0
    """How far ahead of the reader it works. Doubled with each block that it gives up, one less with each that
    it brings: a source that answers late would else lose every block before its first byte."""
    recent_bytes: float = 0.0
    recent_seconds: float = 0.0
    """Bytes and seconds, the older the less. Summed apart: blocks that are noticed together take no time, and
    a mean of their speeds would be a hundred times too high."""
    measured_at: float = 0.0
    failures: int = 0
    refusals: int = 0
    refusals_since_data: int = 0
    """Refusals since a byte came, also one of what was asked for before the last refusal."""
    not_before: float = 0.0

    @property
    def rate(self) -> float | None:
        """Bytes a second, all of its flights together."""
        return self.recent_bytes / self.recent_seconds if self.recent_seconds else None


class Schedule(Generic[Source]):
    """One payload's transfer. `want` gives the blocks that are missing, in the order in which they are read;
    they need not be all, the owner moves the window on."""

    def __init__(self, rules: Rules | None = None) -> None:
        self._rules = rules or Rules()
        self._wanted_sizes: dict[Cid, int] = {}
        self._sources: dict[Source, _SourceState] = {}
        self._hand_back_counts: dict[Cid, int] = {}
        """How often a block went back to somebody who had given it up."""

    @property
    def sources(self) -> Collection[Source]:
        return self._sources.keys()

    @property
    def in_flight(self) -> int:
        return sum(len(state.fetches) for state in self._sources.values())

    def is_hopeless(self, now: float) -> bool:
        """Nobody who is here has, or may yet turn out to have, a block that is wanted."""
        for state in self._sources.values():
            if state.fetches or state.awaiting_answer:
                return False
            if any(self._may_have(state, cid) is not False for cid in self._wanted_sizes):
                return False
        return True

    def want(self, blocks: Sequence[tuple[Cid, int]]) -> None:
        """What is missing now, as (block, bytes), in order; replaces what was wanted before."""
        self._wanted_sizes = dict(blocks)
        for cid in self._hand_back_counts.keys() - self._wanted_sizes.keys():
            del self._hand_back_counts[cid]
        for state in self._sources.values():
            state.available &= self._wanted_sizes.keys()
            state.abandoned &= self._wanted_sizes.keys()
            for cid in state.missing.keys() - self._wanted_sizes.keys():
                del state.missing[cid]

    def join(self, source: Source, *, preference: float = 0.0, assumed: bool = False) -> None:
        """A source is there; those of lower `preference` get work first. `assumed`: it is fetched from
        without asking what it has."""
        if source not in self._sources:
            rules = self._rules
            self._sources[source] = _SourceState(
                preference, assumed, rules.first_window, ask_interval=rules.ask_again
            )

    def leave(self, source: Source) -> None:
        """A source is gone; what was in flight from it is free for others, and is not answered any more."""
        self._sources.pop(source, None)

    def told(self, source: Source, cids: Sequence[Cid], held: Sequence[bool], now: float) -> None:
        """The answer to `Ask`; a source that could not answer is told to have none (`held` empty)."""
        state = self._sources.get(source)
        if state is None:
            return
        state.awaiting_answer = False
        if len(held) != len(cids):
            held = [False] * len(cids)
        rules = self._rules
        state.ask_interval = (
            rules.ask_again if any(held) else min(2 * state.ask_interval, rules.most_ask_again)
        )
        for cid, has in zip(cids, held, strict=True):
            if cid not in self._wanted_sizes:
                # The reader has jumped since. Counted towards `low_water`, these would stop all asking.
                continue
            if has:
                state.available.add(cid)
                state.missing.pop(cid, None)
            else:
                state.available.discard(cid)
                state.missing[cid] = now

    def moved(self, source: Source, cid: Cid, received: int, now: float) -> None:
        """A source has sent so many bytes of a block so far."""
        state = self._sources.get(source)
        if state is None:
            return
        fetch = state.fetches.get(cid)
        if fetch is not None and received != fetch.received:
            fetch.received, fetch.last_progress_at = received, now
            state.refusals_since_data = 0

    def came(self, source: Source, cid: Cid, fetched: int, now: float) -> None:
        """A block is here and good; `fetched` bytes of it came from this source."""
        self._wanted_sizes.pop(cid, None)
        self._hand_back_counts.pop(cid, None)
        for other in self._sources.values():
            other.available.discard(cid)
        state = self._sources.get(source)
        if state is None:
            return
        fetch = state.fetches.pop(cid, None)
        was_leaving = math.isinf(state.not_before)
        state.failures = state.refusals_since_data = 0
        if was_leaving or not state.refusals or state.not_before <= now:
            # Otherwise it was asked for before the refusal, and says nothing about what may be had next.
            state.refusals = 0
            state.not_before = 0.0
        if fetch is None:
            return
        elapsed = now - max(fetch.began_at, state.measured_at)
        state.measured_at = now
        state.read_ahead = max(0, state.read_ahead - 1)
        if fetched > 0:
            state.recent_bytes, state.recent_seconds = (
                0.8 * state.recent_bytes + fetched,
                0.8 * state.recent_seconds + elapsed,
            )
        if fetched > 0 and (rate := state.rate) is not None:
            ideal_window = math.ceil(rate * self._rules.in_flight_seconds / BLOCK_BYTES)
            state.window = max(1, min(self._rules.per_source, ideal_window))

    def lost(self, source: Source, cid: Cid, loss: Loss, now: float) -> None:
        """A fetch ended without the block."""
        state = self._sources.get(source)
        if state is None:
            return
        state.fetches.pop(cid, None)
        self._record_loss(state, cid, loss, now)
        rules = self._rules
        if state.failures >= rules.most_failures or state.refusals_since_data >= rules.most_refusals:
            state.not_before = math.inf
        if math.isinf(state.not_before) and not state.fetches:
            # Not while another block is on its way from there: nobody else may fetch that one too.
            self.leave(source)

    def _record_loss(self, state: _SourceState, cid: Cid, loss: Loss, now: float) -> None:
        rules = self._rules
        if loss is Loss.GIVEN_UP:
            state.abandoned.add(cid)
            state.read_ahead = min(rules.most_lead, 2 * state.read_ahead + rules.per_source)
            state.window = max(1, state.window - 1)
            return
        if loss is Loss.BUSY:
            # Several may be refused at once: that is one refusal.
            if state.not_before <= now:
                state.refusals += 1
                state.refusals_since_data += 1
                state.not_before = now + _backoff_seconds(rules.busy, state.refusals - 1, rules.most_busy)
            state.window = max(1, state.window - 1)
            return
        if loss is Loss.ABSENT:
            claimed = cid in state.available
            state.available.discard(cid)
            state.missing[cid] = now
            if not claimed:
                return
        state.failures += 1
        state.not_before = now + _backoff_seconds(rules.first_backoff, state.failures - 1, rules.most_backoff)

    def next(self, now: float) -> list[AskHolder[Source] | FetchFrom[Source] | GiveUp[Source]]:
        """What to do now; call it again whenever something happened, and a few times a second."""
        return [*self._plan_handovers(now), *self._plan_availability_checks(now), *self._plan_fetches(now)]

    def _plan_availability_checks(self, now: float) -> Iterator[AskHolder[Source]]:
        first_cid = next(iter(self._wanted_sizes), None)
        if first_cid is None:
            return
        for source, state in self._sources.items():
            if state.awaiting_answer or state.assumed_to_have_all or state.not_before > now:
                continue
            if len(state.available) >= self._rules.low_water and not self._should_ask_about(
                state, first_cid, now
            ):
                continue
            unknown = [cid for cid in self._wanted_sizes if self._should_ask_about(state, cid, now)][
                :MAX_IDS_PER_REQUEST
            ]
            if unknown:
                state.awaiting_answer = True
                yield AskHolder(source, tuple(unknown))

    def _should_ask_about(self, state: _SourceState, cid: Cid, now: float) -> bool:
        if cid in state.available:
            return False
        reported_at = state.missing.get(cid)
        return reported_at is None or now - reported_at >= state.ask_interval

    def _may_have(self, state: _SourceState, cid: Cid) -> bool | None:
        """None: it was not asked yet."""
        if cid in state.missing:
            return False
        return True if cid in state.available or state.assumed_to_have_all else None

    def _plan_fetches(self, now: float) -> Iterator[FetchFrom[Source]]:
        ready = [
            (source, state)
            for source, state in self._sources.items()
            if state.not_before <= now and len(state.fetches) < state.window
        ]
        if not ready:
            return
        in_flight = {cid for state in self._sources.values() for cid in state.fetches}
        unassigned = [cid for cid in self._wanted_sizes if cid not in in_flight]
        free_slots = self._rules.in_flight - len(in_flight)
        # One after the other, the faster first, so that a few blocks do not all go to one source.
        ready.sort(key=lambda pair: (pair[1].preference, -(pair[1].rate or 0.0)))
        while ready and unassigned and free_slots > 0:
            still_ready = []
            for source, state in ready:
                cid = self._choose_block(state, unassigned, now)
                if cid is None or free_slots <= 0:
                    continue
                unassigned.remove(cid)
                free_slots -= 1
                state.fetches[cid] = _BlockFetch(self._wanted_sizes[cid], now, now)
                yield FetchFrom(source, cid)
                if len(state.fetches) < state.window:
                    still_ready.append((source, state))
            ready = still_ready

    def _choose_block(self, state: _SourceState, unassigned: Sequence[Cid], now: float) -> Cid | None:
        """The rarest of the next blocks that a source has beyond its lead; of equally rare ones the first."""
        best: Cid | None = None
        furthest: Cid | None = None
        fewest_holders = considered = skipped = 0
        for cid in unassigned:
            if not self._may_have(state, cid):
                continue
            holders = [
                other
                for other in self._sources.values()
                if self._may_have(other, cid) and cid not in other.abandoned
            ]
            holder_count = len(holders)
            if cid in state.abandoned:
                if holder_count:
                    continue
                holder_count = len(self._sources) + 1
            elif any(
                other.not_before <= now and other.read_ahead + skipped < state.read_ahead for other in holders
            ):
                furthest, skipped = cid, skipped + 1
                continue
            if best is None or holder_count < fewest_holders:
                best, fewest_holders = cid, holder_count
            considered += 1
            if considered >= self._rules.look_ahead or fewest_holders <= 1:
                break
        return best or furthest

    def _plan_handovers(self, now: float) -> Iterator[GiveUp[Source]]:
        if len(self._sources) < 2:
            return
        in_flight = {cid for state in self._sources.values() for cid in state.fetches}
        unassigned = [cid for cid in self._wanted_sizes if cid not in in_flight]
        first_cid = next(iter(self._wanted_sizes), None)
        reserved_slots: dict[Source, int] = {}
        for source, state in self._sources.items():
            for cid, fetch in state.fetches.items():
                if fetch.given_up:
                    continue
                silent_seconds = now - fetch.last_progress_at
                stalled = silent_seconds >= self._rules.stall
                for other, other_state in self._sources.items():
                    slots = other_state.window - len(other_state.fetches) - reserved_slots.get(other, 0)
                    if (
                        other == source
                        or other_state.not_before > now
                        or not self._may_have(other_state, cid)
                    ):
                        continue
                    is_hand_back = cid in other_state.abandoned
                    if is_hand_back and silent_seconds < self._hand_back_timeout(cid):
                        continue
                    if stalled or self._is_too_slow(
                        state, fetch, other_state, now, cid == first_cid, slots, unassigned
                    ):
                        if is_hand_back:
                            other_state.abandoned.discard(cid)
                            self._hand_back_counts[cid] = self._hand_back_counts.get(cid, 0) + 1
                        reserved_slots[other] = reserved_slots.get(other, 0) + 1
                        fetch.given_up = True
                        yield GiveUp(source, cid)
                        break

    def _hand_back_timeout(self, cid: Cid) -> float:
        """Seconds of silence after which a block goes back to a source that gave it up."""
        rules = self._rules
        return _backoff_seconds(rules.stall, self._hand_back_counts.get(cid, 0), rules.most_stall)

    def _is_too_slow(
        self,
        state: _SourceState,
        fetch: _BlockFetch,
        other_state: _SourceState,
        now: float,
        is_first_block: bool,
        slots: int,
        unassigned: Sequence[Cid],
    ) -> bool:
        rules = self._rules
        if other_state.rate is None:
            return False
        remaining_bytes = fetch.size - fetch.received
        speed = self._estimate_speed(state, fetch, now)
        seconds_needed = remaining_bytes / speed if speed > 0 else math.inf
        seconds_elsewhere = remaining_bytes * max(1, len(other_state.fetches) + 1) / other_state.rate
        if seconds_needed < seconds_elsewhere + rules.margin:
            return False
        if (
            is_first_block
            and seconds_needed > rules.overdue * seconds_elsewhere
            and now - fetch.began_at > rules.margin
        ):
            return True
        idle = slots > 0 and not any(self._may_have(other_state, cid) for cid in unassigned)
        return idle and seconds_needed > rules.end_game * seconds_elsewhere

    @staticmethod
    def _estimate_speed(state: _SourceState, fetch: _BlockFetch, now: float) -> float:
        """Bytes a second of one flight, as far as can be told."""
        elapsed = now - fetch.began_at
        if fetch.received and elapsed > 0:
            return fetch.received / elapsed
        if state.rate is not None and elapsed < fetch.size * len(state.fetches) / state.rate:
            return state.rate / max(1, len(state.fetches))
        return 0.0


def _backoff_seconds(seconds: float, doublings: int, max_seconds: float) -> float:
    return min(max_seconds, seconds * 2.0 ** min(doublings, 64))
