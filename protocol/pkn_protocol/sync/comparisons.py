"""Scheduling of a connection's comparisons and their store reads (SPEC, Sync)."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import field
from functools import partial
from typing import TypeAlias

from pkn_protocol.aliases import add_aliases
from pkn_protocol.channel import messages as m
from pkn_protocol.channel.errors import ChannelError
from pkn_protocol.reconciliation.compare import (
    Effects,
    Ended,
    Initiator,
    Lacking,
    NeedIds,
    NeedRows,
    Responder,
)
from pkn_protocol.reconciliation.rows import ConnectionRoot
from pkn_protocol.reconciliation.sums import HOUR_MS, REFUSED_AHEAD_MS, comparison_instant
from pkn_protocol.sync.agreement import Agreement
from pkn_protocol.sync.allowance import Allowance
from pkn_protocol.sync.effects import Compute, Computed, IdsRead, ReadIds, ReadRows
from pkn_protocol.sync.facts import ConnectionInfo, RowChange, RowsQuery, RowsRead
from pkn_protocol.sync.kept_root import KeptRoot, RootsRead, roots_read
from pkn_protocol.sync.outbox import Outbox
from pkn_protocol.values import dataclass, value_class

COMPARE_EVERY_MS = 60_000
"""The dialling side compares this often, since a push may have been dropped."""
PATIENCE_MS = 30_000
"""A comparison without progress for this long is abandoned."""
MIN_INTERVAL_MS = 200
"""Least time between this side's comparisons. It doubles with each `stale` answer."""
BURST = 10
ONE_IN_MS = 2_000
"""Rate limit for each side's comparisons, since the peer triggers them and each may read all rows. Only the
newest one over the limit waits."""
STALE_OFTEN = 2
"""This many stale comparisons in a row mean that a want message was lost."""
MAX_INSTANT_SKEW_MS = 2 * HOUR_MS
"""Releases up to 0.4 answer `stale` to an instant that is farther from their own."""
MAX_QUEUED_MESSAGES = 256
"""Most messages that wait for the store before reading from the peer pauses."""

ComparisonMessage: TypeAlias = (
    m.Compare | m.Same | m.Stale | m.Rows | m.MoreIds | m.Lacks | m.MoreRows | m.Groups | m.Parts
)
COMPARISON_MESSAGES = (
    m.Compare, m.Same, m.Stale, m.Rows, m.MoreIds, m.Lacks, m.MoreRows, m.Groups, m.Parts,
)  # fmt: skip
_OF_RESPONDERS = (m.MoreRows, m.Groups, m.Parts)


@dataclass(slots=True, eq=False)
class _Run:
    """A comparison in progress. Its messages wait during store reads and computations."""

    machine: Initiator | Responder
    query: RowsQuery
    heard: int
    busy: bool = False
    held: list[m.Message] = field(default_factory=list)


@value_class
class _Root:
    """A read of rows for the kept root, or for the peer's `compare` if given."""

    query: RowsQuery
    compare: m.Compare | None = None
    whole: bool = True


@value_class
class _ForRun:
    run: _Run


class Comparisons:
    """One connection's comparisons, at most one started by each side."""

    def __init__(self, meeting: ConnectionInfo, agreement: Agreement, out: Outbox) -> None:
        self._meeting = meeting
        self._agreement = agreement
        self._out = out
        self._root = KeptRoot()
        # Odd numbers are the dialling side's comparisons, even ones the other's.
        self._next_number = 1 if meeting.outbound else 2
        self._own: _Run | None = None
        self._other: _Run | None = None
        self._jobs: dict[int, _Root | _ForRun] = {}
        self._reading_root = False
        self._begin_with_root = False
        self._compare_waits: m.Compare | None = None
        self._compare_early: m.Compare | None = None
        self._answer_at = 0
        self._may_begin = Allowance(BURST, ONE_IN_MS)
        self._may_answer = Allowance(BURST, ONE_IN_MS)
        self._due = False
        self._not_before = 0
        self._next_check: int | None = None
        self._stale = 0
        self._behind = 0
        self.is_owed = True
        """Whether a comparison with a reason has yet to end. The check of each minute has none."""
        self.want_was_lost = False
        """Whether the peer seems to have missed this side's want. The negotiation resends it."""
        self.results: list[Lacking | Ended] = []
        """Results of finished comparisons, for the download to take."""

    @property
    def is_full(self) -> bool:
        return any(
            run is not None and len(run.held) >= MAX_QUEUED_MESSAGES for run in (self._own, self._other)
        )

    def set_due(self, *, not_before: int = 0) -> None:
        """Compare as soon as possible after `not_before`."""
        self._due = self.is_owed = True
        self._not_before = max(self._not_before, not_before)

    def check_within(self, wait: int, now: int) -> None:
        """Compare after `wait` ms. Unlike `set_due`, this holds back no comparison with another reason."""
        self._next_check = now + min(wait, COMPARE_EVERY_MS)

    def wants_changed(self) -> None:
        """Discard the kept root, since other rows are compared now."""
        self._root.forget()

    def rows_changed(self, changes: Sequence[RowChange], version: int) -> None:
        self._root.change(changes, version)

    def deadline(self) -> int | None:
        times = []
        if self._own is not None:
            times.append(self._own.heard + PATIENCE_MS)
        elif self._due and self._agreement.ready and not self._begin_with_root:
            times.append(self._not_before)
        if self._compare_early is not None:
            times.append(self._answer_at)
        if self._next_check is not None and not self._due:
            times.append(self._next_check)
        return min(times, default=None)

    def work(self, now: int) -> None:
        """Abandon a stalled comparison, and start those that are due."""
        if self._own is not None and now >= self._own.heard + PATIENCE_MS:
            self._own = None
            self._next_check = now + COMPARE_EVERY_MS
        # A time this far ahead means that the clock was set back.
        if self._next_check is not None and not now < self._next_check <= now + COMPARE_EVERY_MS:
            self._due = True
        if self._compare_early is not None and now >= self._may_answer.earliest(now):
            self._take_compare(self._compare_early, now)
        if self._own is not None or self._begin_with_root or not self._due or now < self._not_before:
            return
        earliest = self._may_begin.earliest(now)
        if now < earliest:
            self._not_before = earliest
            return
        if not self._agreement.ready:
            # Wait for the peer's want, whose arrival calls this again.
            return
        self._due = False
        self._may_begin.take(now)
        self._next_check = now + COMPARE_EVERY_MS if self._meeting.outbound else None
        root = self._root.at(comparison_instant(now))
        if root is None:
            self._begin_with_root = True
            self._read_root(now)
        else:
            self._begin(root, now)

    def receive(self, message: ComparisonMessage, now: int) -> None:
        """Handle a comparison message. Raises ChannelError."""
        if isinstance(message, m.Compare):
            self._on_compare(message, now)
            return
        run = self._other if isinstance(message, _OF_RESPONDERS) else self._own
        if run is None or message.number != run.machine.number:
            # The message belongs to an abandoned comparison.
            return
        run.heard = now
        if run.busy:
            run.held.append(message)
        else:
            self._do(run, run.machine.receive(message), now)

    def answered(self, number: int, answer: RowsRead | IdsRead | Computed, now: int) -> None:
        """Handle the result of a read or computation. Raises ChannelError for the peer's fault."""
        job = self._jobs.pop(number, None)
        if isinstance(answer, Computed) and isinstance(answer.result, ChannelError):
            raise answer.result
        if isinstance(job, _ForRun) and not self._is_current(job.run):
            return
        match job, answer:
            case _Root(query), RowsRead():
                self._compute(job, partial(roots_read, query, answer, whole=job.whole))
            case _Root(), Computed(RootsRead() as roots):
                self._roots_are_here(job, roots, now)
            case _ForRun(run), RowsRead(table):
                self._compute(job, partial(run.machine.own_rows, table))
            case _ForRun(run), IdsRead(ids):
                self._compute(job, partial(run.machine.own_ids, ids))
            case _ForRun(run), Computed(tuple() as effects):
                run.busy, run.heard = False, now
                self._do(run, effects, now)
                while run.held and not run.busy and self._is_current(run):
                    self._do(run, run.machine.receive(run.held.pop(0)), now)

    def _begin(self, root: ConnectionRoot, now: int) -> None:
        agreement = self._agreement
        machine = Initiator(
            self._next_number,
            session=self._meeting.transcript,
            at=root.at,
            mine=agreement.number,
            yours=agreement.peer.number,
            root=root,
        )
        self._next_number += 2
        self._not_before = now + MIN_INTERVAL_MS
        self._own = _Run(machine, agreement.query(root.at), now)
        self._out.send(machine.start())

    def _on_compare(self, compare: m.Compare, now: int) -> None:
        if compare.at != comparison_instant(now) and not self._meeting.outbound:
            # The clocks differ, so the peer's comparison may not bring all that counts here.
            self.check_within(0, now)
        self._take_compare(compare, now)

    def _take_compare(self, compare: m.Compare, now: int) -> None:
        # A new comparison ends the previous one.
        self._other = self._compare_waits = self._compare_early = None
        self._answer_at = self._may_answer.earliest(now)
        if now < self._answer_at:
            self._compare_early = compare
            return
        self._may_answer.take(now)
        if self._is_stale(compare):
            self._out.send(m.Stale(compare.number))
            return
        at = comparison_instant(now)
        root = self._root.at(compare.at)
        if root is not None:
            self._answer(compare, self._agreement.query(compare.at), root, now)
        elif compare.at == at:
            self._compare_waits = compare
            self._read_root(now)
        else:
            # The clocks disagree on the hour, so read a root for this comparison alone.
            self._read_rows(_Root(self._agreement.query(compare.at), compare))

    def _is_stale(self, compare: m.Compare) -> bool:
        self._behind = 0 if compare.yours == self._agreement.number else self._behind + 1
        self.want_was_lost |= self._behind >= STALE_OFTEN
        return compare.mine != self._agreement.peer.number or compare.yours != self._agreement.number

    def _answer(self, compare: m.Compare, query: RowsQuery, root: ConnectionRoot, now: int) -> None:
        if self._is_stale(compare):
            self._out.send(m.Stale(compare.number))
            return
        machine = Responder(compare, session=self._meeting.transcript, root=root)
        self._other = run = _Run(machine, query, now)
        self._do(run, machine.start(), now)

    def _read_root(self, now: int) -> None:
        if not self._reading_root:
            self._reading_root = True
            everything = self._agreement.query(comparison_instant(now))
            query = self._root.ask(everything)
            self._read_rows(_Root(query, whole=query is everything))

    def _roots_are_here(self, job: _Root, roots: RootsRead, now: int) -> None:
        if job.compare is not None:
            whole = roots.even
            for part in roots.odd.values():
                whole.add(part)
            self._answer(job.compare, job.query, whole, now)
            return
        self._reading_root = False
        root = self._root.read(job.query, roots)
        if root is None:
            # The compared rows changed meanwhile, or only some were read.
            root = self._root.at(comparison_instant(now))
        if root is None:
            self._read_root(now)
        else:
            self._root_is_here(root, now)

    def _root_is_here(self, root: ConnectionRoot, now: int) -> None:
        if self._begin_with_root:
            self._begin_with_root = False
            self._begin(root, now)
        compare, self._compare_waits = self._compare_waits, None
        if compare is not None:
            if compare.at == root.at:
                self._answer(compare, self._agreement.query(root.at), root, now)
            else:
                self._take_compare(compare, now)

    def _read_rows(self, job: _Root) -> None:
        self._out.put(ReadRows(self._out.conn, self._job(job), job.query))

    def _do(self, run: _Run, effects: Effects, now: int) -> None:
        for effect in effects:
            match effect:
                case NeedRows():
                    run.busy = True
                    number = self._job(_ForRun(run))
                    self._out.put(ReadRows(self._out.conn, number, run.query))
                case NeedIds(rows=rows):
                    run.busy = True
                    number = self._job(_ForRun(run))
                    self._out.put(ReadIds(self._out.conn, number, rows, run.query))
                case Lacking() | Ended():
                    self._end(run, effect, now)
                case _:
                    self._out.send(effect)

    def _end(self, run: _Run, result: Lacking | Ended, now: int) -> None:
        if run is self._own:
            self._own = None
        elif run is self._other:
            self._other = None
        if result is Ended.STALE:
            wait = min(MIN_INTERVAL_MS << min(self._stale, 16), COMPARE_EVERY_MS)
            self._stale += 1
            self.want_was_lost |= self._stale >= STALE_OFTEN
            self.set_due(not_before=now + wait)
            return
        if run.query.at > now + REFUSED_AHEAD_MS:
            # It lists records that this side would refuse. Its own comparison finds the others.
            return
        self._stale = 0
        self.is_owed &= self._due or self._begin_with_root or self._own is not None
        self.results.append(result)

    def _compute(self, job: _Root | _ForRun, work: Callable[[], Effects | RootsRead]) -> None:
        self._out.put(Compute(self._out.conn, self._job(job), work))

    def _job(self, job: _Root | _ForRun) -> int:
        number = self._out.number()
        self._jobs[number] = job
        return number

    def _is_current(self, run: _Run) -> bool:
        return run is self._own or run is self._other


add_aliases(globals())
