"""Records that came from a peer: decoded, checked, opened, stored in one transaction a batch."""

from __future__ import annotations

import asyncio
import sqlite3
import threading
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import nullcontext
from dataclasses import field
from itertools import chain

from pkn_protocol.channel.errors import ChannelError, CloseCode
from pkn_protocol.channel.messages import MAX_FETCHED_RECORDS
from pkn_protocol.records.cbor import BadEncoding
from pkn_protocol.records.circles import CannotOpen, EpochKey, open_unverified
from pkn_protocol.records.codec import (
    InvalidKey,
    RecordError,
    TooNew,
    check_signatures,
    decode_record,
    signatures_of,
)
from pkn_protocol.records.departures import KIND as DEPARTURE
from pkn_protocol.records.hidden import KIND as HIDDEN
from pkn_protocol.records.ids import AuthorId, Cid, dag_cbor_cid
from pkn_protocol.records.model import DeviceRetraction, Record, Sealed
from pkn_protocol.records.recovery import BLOCKED
from pkn_protocol.records.relayed import ABOUT_OR_RELAYED_KINDS
from pkn_protocol.records.relayed import KIND as RELAYED
from pkn_protocol.records.rosters import name_in
from pkn_protocol.trust.quotas import Caps, Quota
from pkn_protocol.values import dataclass, value_class
from pknd.network.sync.signatures import FEWEST, Signatures
from pknd.social.trust.view import PeopleView
from pknd.storage.environment import Environment
from pknd.storage.store.records.batch import Arrival, ingest_many
from pknd.storage.store.records.caps import CapCheck
from pknd.storage.store.records.circle_quota import CircleQuota
from pknd.storage.store.records.ingest import Status, scope_of
from pknd.storage.store.records.lead_quota import LeadQuota
from pknd.storage.store.records.lookup import get
from pknd.storage.store.records.refusals import DROPPED
from pknd.storage.store.records.relayed import opened
from pknd.storage.store.records.retention import cut_records
from pknd.storage.store.records.sums import held_of
from pknd.storage.store.rows import select_in

_PEOPLE_KINDS = frozenset({"profile", "device", "grant", DEPARTURE})

SEALED_FOR_OTHERS = "sealed for others"
NO_ROOM = "beyond their author's share of the disk"
NOT_WANTED = "not wanted"
"""Reason for refusing a record by somebody beyond the horizon."""


@dataclass(slots=True)
class IngestResult:
    """What became of a batch: `added` are records that travel, standing ones first; `known` were held
    already; `unknown` are blocks by devices that are not known (yet). `fault`: a block is no valid record;
    the others were stored. `retracted` counts retracted public items, which need no refusal."""

    added: list[Record] = field(default_factory=list)
    cited: list[Record] = field(default_factory=list)
    """`added`, with what is inside in place of each sealed record."""
    known: list[Cid] = field(default_factory=list)
    refused: dict[str, list[Cid]] = field(default_factory=dict)
    retractions: list[bytes] = field(default_factory=list)
    unknown: list[bytes] = field(default_factory=list)
    people_changed: bool = False
    fault: ChannelError | None = None
    retracted: int = 0
    exceeded: set[AuthorId] = field(default_factory=set)
    """Authors of records that were refused for `NO_ROOM`."""

    def refuse(self, record: Cid, reason: str) -> None:
        self.refused.setdefault(reason, []).append(record)


@value_class
class Checked:
    """A batch before it is stored. `taken` tells of the records that did not pass."""

    passed: Sequence[Arrival]
    taken: IngestResult


class Intake:
    """`epochs`: keys by circle tag; `near`: authors within trust; `quota`: how much is kept of an author."""

    def __init__(
        self,
        env: Environment,
        *,
        epochs: Callable[[], Mapping[bytes, EpochKey]],
        near: Callable[[], frozenset[AuthorId]],
        quota: Callable[[AuthorId], Quota | None],
        caps: Callable[[AuthorId], Caps | None] = lambda author: None,
        circle_quota: Callable[[], CircleQuota] = lambda: CircleQuota((), {}, 0),
        lead_quota: Callable[[], LeadQuota] = LeadQuota,
    ) -> None:
        self._env = env
        self._epochs = epochs
        self._near = near
        self._quota = quota
        self._caps = caps
        self._circle_quota = circle_quota
        self._lead_quota = lead_quota
        self._signatures = Signatures()
        self._decoding = threading.Lock()

    def close(self) -> None:
        self._signatures.close()

    async def take(
        self,
        blocks: Sequence[bytes],
        wanted: Callable[[AuthorId], bool],
        may_bring: Callable[[bytes, Record], bool] = lambda tag, inner: True,
    ) -> IngestResult:
        """Store what is wanted and valid, in one transaction."""
        return await self.keep(await self.check(blocks, wanted, may_bring))

    async def check(
        self,
        blocks: Sequence[bytes],
        wanted: Callable[[AuthorId], bool],
        may_bring: Callable[[bytes, Record], bool],
    ) -> Checked:
        """Find what is wanted and valid, and store nothing. `may_bring` judges sealed records."""
        taken = IngestResult()
        checked: list[Arrival] = []
        for one in await asyncio.to_thread(self._sift, blocks, wanted, taken):
            if one.inner is None or may_bring(scope_of(one.record), one.inner):
                checked.append(one)
            else:
                taken.refuse(one.record.id, "not of this circle")
        return Checked(checked, taken)

    async def keep(self, checked: Checked) -> IngestResult:
        """Store the records that passed a check, in one transaction."""
        if checked.passed:
            await self._store(checked.passed, checked.taken)
        return checked.taken

    def _sift(
        self, blocks: Sequence[bytes], wanted: Callable[[AuthorId], bool], taken: IngestResult
    ) -> list[Arrival]:
        """One thread for all steps: a single new record would mostly wait for its turn."""
        # Large batches that decode side by side end together, and leave the other core idle until then.
        with self._decoding if len(blocks) >= FEWEST else nullcontext():
            new = self._env.store.read_now(lambda db: _new(db, blocks, taken))
            arrivals = list(_decoded(new, self._epochs(), wanted, taken))
            signed = [signatures_of(record) for one in arrivals for record in _layers(one)]
        valid = iter(self._signatures.verify(list(chain.from_iterable(signed))))
        verdicts = ([next(valid) for _ in some] for some in signed)
        checked = [one for one in arrivals if _is_valid(one, [next(verdicts) for _ in _layers(one)], taken)]
        checked.sort(key=lambda one: _turn(one.record))
        return checked

    async def _store(self, checked: Sequence[Arrival], taken: IngestResult) -> None:
        now, near = self._env.now(), self._near()

        def work(db: sqlite3.Connection) -> None:
            fitting = self._within_caps(db, checked, taken)
            outcomes = ingest_many(db, fitting, now=now, near=near)
            for one, outcome in zip(fitting, outcomes, strict=True):
                if outcome.status is Status.ADDED:
                    taken.added.append(one.record)
                    taken.cited.append(one.cited)
                    taken.people_changed |= one.cited.kind in _PEOPLE_KINDS
                    taken.people_changed |= isinstance(one.record.body, DeviceRetraction)
                elif outcome.status is Status.REFUSED:
                    taken.refuse(one.record.id, outcome.reason)
                elif outcome.status is Status.UNKNOWN_DEVICE:
                    taken.unknown.append(one.record.block)
                elif outcome.status is Status.KNOWN:
                    taken.known.append(one.record.id)
                elif outcome.status is Status.RETRACTED and outcome.by is not None:
                    if one.cited.kind in (*ABOUT_OR_RELAYED_KINDS, HIDDEN) or outcome.reason == DROPPED:
                        # Released programs keep these, and would offer them again.
                        taken.refuse(one.record.id, "taken back")
                    elif one.inner is not None:
                        # So would a peer that cannot read the retraction, or does not know the owner.
                        taken.refuse(one.record.id, "retracted")
                    else:
                        taken.retracted += 1
                    retraction = get(db, outcome.by)
                    if retraction is not None and retraction.scope == b"":
                        taken.retractions.append(retraction.record.block)
            for author in {one.record.author for one in checked}:
                self._keep_quota(db, author)
            self._circle_quota().keep(db)
            lead_quota = self._lead_quota()
            if any(record.author in lead_quota.leads for record in taken.added):
                taken.people_changed |= lead_quota.keep(db)

        await self._env.store.write(work, large=len(checked) > MAX_FETCHED_RECORDS)

    def _within_caps(
        self, db: sqlite3.Connection, checked: Sequence[Arrival], taken: IngestResult
    ) -> list[Arrival]:
        check, fitting = CapCheck(db, self._caps), []
        # The user may have blocked somebody while the batch was verified.
        blocked = {one for (one,) in db.execute("SELECT author FROM person WHERE trust = ?", (BLOCKED,))}
        for one in checked:
            if one.record.author in blocked:
                taken.refuse(one.record.id, NOT_WANTED)
            elif check.admits(one.record, one.inner):
                fitting.append(one)
            else:
                taken.refuse(one.record.id, NO_ROOM)
        taken.exceeded = check.exceeded
        return fitting

    def _keep_quota(self, db: sqlite3.Connection, author: AuthorId) -> None:
        quota = self._quota(author)
        if quota is None:
            return
        held = held_of(db, author)
        if held.bytes <= quota.bytes and (quota.records is None or held.records <= quota.records):
            return
        cut_records(db, author, quota)


def _decoded(
    blocks: Sequence[bytes],
    epochs: Mapping[bytes, EpochKey],
    wanted: Callable[[AuthorId], bool],
    taken: IngestResult,
) -> Iterator[Arrival]:
    """Decode records, and open those whose key is here. No signature is verified yet."""
    for block in blocks:
        try:
            record = decode_record(block)
            if not wanted(record.author):
                taken.refuse(record.id, NOT_WANTED)
            elif isinstance(record.body, Sealed) and record.body.tag in epochs:
                yield Arrival(record, open_unverified(record, epochs[record.body.tag]))
            else:
                yield Arrival(record)
        except TooNew:
            taken.refuse(dag_cbor_cid(block), "too new")
        except (RecordError, BadEncoding, CannotOpen) as error:
            taken.fault = _fault(error)


def _layers(one: Arrival) -> tuple[Record, ...]:
    return (one.record,) if one.inner is None else (one.record, one.inner)


def _is_valid(one: Arrival, verdicts: Sequence[Sequence[bool]], taken: IngestResult) -> bool:
    """Judge by the signatures of all `_layers`; what is wrong is noted in `taken`."""
    try:
        for record, valid in zip(_layers(one), verdicts, strict=True):
            check_signatures(record, valid)
    except RecordError as error:
        if isinstance(error, InvalidKey) and one.inner is None:
            taken.refuse(one.record.id, "about an invalid key")
        else:
            taken.fault = _fault(error)
        return False
    if isinstance(one.cited.body, Sealed):
        taken.refuse(one.record.id, SEALED_FOR_OTHERS)
        return False
    if one.inner is not None and one.inner.kind == RELAYED:
        opened(one.inner.block)
    return True


def _turn(record: Record) -> tuple[bool, bool, int]:
    """Records by the author key come first: they say which devices count. Then the other standing ones."""
    return bytes(record.by) != bytes(record.author), not record.is_standing, record.time


def _fault(error: Exception) -> ChannelError:
    """The sender pays for this one; the others may be anybody's, and are kept."""
    return ChannelError(CloseCode.BAD_RECORD, f"a record that is not valid: {error}")


def _new(db: sqlite3.Connection, blocks: Sequence[bytes], taken: IngestResult) -> list[bytes]:
    """Those that are not held; a few reads spare many signatures."""
    ids = [dag_cbor_cid(block) for block in blocks]
    held = {cid for (cid,) in select_in(db, "SELECT id FROM record WHERE id IN", ids)}
    taken.known += [cid for cid in ids if cid in held]
    return [block for block, cid in zip(blocks, ids, strict=True) if cid not in held]


def may_bring(view: PeopleView, peer: AuthorId, tag: bytes, inner: Record) -> bool:
    """Tell whether a record that is sealed under the epoch `tag` is taken from a peer.

    A named circle's key alone does not allow that, since removed members keep old keys.
    """
    audience = inner.audience or ""
    if peer == view.me:
        return True
    known = [one for one in (*view.circles.values(), *view.offered.values()) if tag in one.epochs]
    if not known:
        return name_in(audience) is None
    return any(
        one.id == audience and peer in one.people and not view.is_shut_out(one.id, peer) for one in known
    )
