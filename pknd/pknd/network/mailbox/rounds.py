"""The part of a mailbox's round after reading the letters: applying the rules to a team and its sections."""

from __future__ import annotations

import asyncio
from collections.abc import Collection, Mapping, Sequence
from dataclasses import replace
from functools import partial

from pkn_protocol.mailbox.files import FileKind
from pkn_protocol.mailbox.moving import is_place_confirmed
from pkn_protocol.mailbox.reading import (
    cover_secrets,
    locked_packs,
    packs_to_retry,
    parts_to_fetch,
    removed_device_packs,
    unread_packs,
)
from pkn_protocol.mailbox.receipts import last_heard_times, other_members_files, plan_receipt
from pkn_protocol.mailbox.snapshot import MailboxLocalState, MailboxSnapshot
from pkn_protocol.mailbox.writing import (
    RETENTION_MS,
    PostingPlan,
    TurnTimer,
    plan_deletions,
    plan_letters,
    plan_move_notices,
    plan_posting,
    plan_update_notice,
    update_void_times,
)
from pkn_protocol.records.ids import AuthorId, Cid
from pkn_protocol.records.model import ITEM_KINDS
from pkn_protocol.teams.team import Team
from pknd.base.version import PEER_AGENT
from pknd.network.mailbox.evidence import record_deliveries, record_member_activity
from pknd.network.mailbox.large_files import get_inner_record, post_parts
from pknd.network.mailbox.letters import write_letters
from pknd.network.mailbox.local_state import read_local_state
from pknd.network.mailbox.membership import answer_requests, late_guests
from pknd.network.mailbox.packs import Packs, UnreadRecord
from pknd.network.mailbox.places.place import PlaceError, PlaceFailure
from pknd.network.mailbox.state import MailboxDependencies
from pknd.network.mailbox.storage import MailboxStorage
from pknd.network.mailbox.stored_status import MailboxStatus
from pknd.network.mailbox.uploads import UploadLimit
from pknd.storage.store.changes import Topic
from pknd.storage.store.records.former_members import DELETING_KINDS
from pknd.storage.store.settings import UNREAD_WORK
from pknd.storage.store.social.mailboxes import SavedMailbox

_LARGE_FILE_BUDGET_SECONDS = 10.0
"""Time for large files in one round. Further ones wait for the next round, so that pages are not delayed."""
_MAX_UNREAD_RECORDS = 1000
"""Most unread records of one circle that its admin is shown. A former member must not fill the store."""


class RoundRunner:
    """Runner that reads and writes a mailbox's files in each round, once the letters are read."""

    def __init__(self, deps: MailboxDependencies, storage: MailboxStorage, status: MailboxStatus) -> None:
        self._status = status
        self._deps = deps
        self._env = deps.env
        self._storage = storage
        self._unreadable_payloads: set[Cid] = set()
        self.turn = TurnTimer()
        self.next_work_at: int | None = None
        """The time at which work that the last round postponed is due."""
        self._upload_limit = UploadLimit()
        self._unread_by_pack: dict[str, dict[Cid, UnreadRecord]] = {}
        self._accepted_ids: set[Cid] = set()
        """The records that the user has accepted. If the store refuses one, it needs no further decision."""

    async def run(
        self, teams: Sequence[Team], saved: SavedMailbox, *, began: int, is_former_place: bool
    ) -> None:
        """Run one round. All reading comes before any writing, so that a full storage still delivers."""
        storage = self._storage
        has_turn = self.turn.is_due(began)
        self._upload_limit.expire(began)
        await storage.read_messages(cover_secrets(teams))
        await (await self._load_packs(teams)).read_new()
        packs = await self._load_packs(teams)
        people_version = self._env.store.changes.count(Topic.PEOPLE)
        local_states = [await self._read_team(team, packs, is_former_place=is_former_place) for team in teams]
        shelves = list(map(self._make_shelf, local_states))
        self._status.halted_by = set[AuthorId]().union(
            *(shelf.halted_by for shelf in shelves if shelf.local_state.is_member)
        )
        self._status.last_receipt = max(
            last_heard_times(other_members_files(shelves[0])).values(), default=None
        )
        await self._deps.changes.write_due_changes()
        if people_version != self._env.store.changes.count(Topic.PEOPLE):
            local_states = [await self._read_local_state(team) for team in teams]
        await self._record_unread_work(local_states, packs, saved.number)
        self._record_leftovers(list(map(self._make_shelf, local_states)))
        self._status.is_read_since_move |= is_former_place and not storage.find_problem()
        if local_states[0].team.mailbox_changes != teams[0].mailbox_changes:
            self.next_work_at = self._env.now()  # The place must be judged again.
        elif is_former_place or not teams[0].mailbox_hint:
            notice_planner = (
                plan_update_notice if saved.move == teams[0].last_mailbox_move else plan_move_notices
            )
            await write_letters(
                self._deps,
                storage,
                self._make_shelf(local_states[0]),
                notice_planner if is_former_place else plan_letters,
            )
            await self._transfer_large_files(local_states, [PostingPlan()] * len(local_states))
        else:
            await self._post_all(local_states, packs, saved, began=began, has_turn=has_turn)

    async def accept_unread_work(self, team: Team, people: Collection[AuthorId]) -> None:
        packs = await self._load_packs([team])
        shelf = self._make_shelf(await self._read_local_state(team))
        for file in unread_packs(shelf):
            their_records = {
                cid
                for cid, unread in self._unread_by_pack.get(file.name, {}).items()
                if unread.author in people
            }
            if their_records or file.cover.author in people:
                await packs.accept_unread_work(file.entry, people)
                self._accepted_ids |= their_records

    async def decide_on_guest(self, team: Team, guest: AuthorId, *, admits: bool) -> None:
        await answer_requests(
            self._deps, self._storage, self._make_shelf(await self._read_local_state(team)), {guest: admits}
        )
        self._status.guests = {
            person: late_guest for person, late_guest in self._status.guests.items() if person != guest
        }

    def _record_leftovers(self, shelves: Sequence[MailboxSnapshot]) -> None:
        """Record the waiting guests, and the packs that former members and removed devices left."""
        status = self._status
        me = self._env.keys.author
        managed = [shelf for shelf in shelves if me in shelf.local_state.team.admins]
        status.guests = late_guests(shelves[0])
        status.locked_by = {pack.cover.author for shelf in managed for pack in locked_packs(shelf)}
        status.erased_with = {
            pack.cover.author
            for shelf in managed
            for pack in unread_packs(shelf)
            if any(cid not in shelf.local_state.stored_records for cid in pack.entry.contents.erased)
        }
        dropped = sorted(
            (pack.entry.void_since, pack.cover.author)
            for shelf in shelves
            for pack in removed_device_packs(shelf)
            if shelf in managed or pack.cover.author == me
        )
        status.dropped = {person: since for since, person in dropped}

    def _record_vanished(
        self, local_states: Sequence[MailboxLocalState], undecided: Mapping[Cid, AuthorId]
    ) -> None:
        now = self._env.now()
        candidates = self._status.vanished | {cid: (author, now) for cid, author in undecided.items()}
        listed = (entry.contents for entry in self._storage.entries if candidates and not entry.missing_since)
        listed_ids = {cid for contents in listed for cid in (*contents.records, *contents.named_erasures)}
        self._status.vanished = {
            cid: (author, since)
            for cid, (author, since) in candidates.items()
            if now - since < RETENTION_MS
            and cid not in listed_ids
            and not any(cid in local_state.stored_records for local_state in local_states)
        }

    async def _record_unread_work(
        self, local_states: Sequence[MailboxLocalState], packs: Packs, mailbox_number: int
    ) -> None:
        """Tell the store which work of former members waits here for the user's decision."""
        rows = list[list[object]]()
        cached = self._unread_by_pack
        self._unread_by_pack = {}
        stored_rows = await self._env.store.read(UNREAD_WORK.of(mailbox_number).get) or []
        for local_state in local_states:
            waiting: dict[Cid, UnreadRecord] = {}
            for name, entry, _, _ in (
                unread_packs(self._make_shelf(local_state))
                if local_state.me in local_state.team.admins
                else ()
            ):
                unread = cached.get(name)
                if unread is None and entry.may_fetch(local_state.now):
                    unread = await packs.list_unread(entry)
                if unread is None:
                    unread = {
                        cid: UnreadRecord(*rest)
                        for _, cid, *rest in stored_rows
                        if cid in entry.contents.records
                    }
                else:
                    self._unread_by_pack[name] = unread
                settled = self._accepted_ids.union(entry.contents.erased)
                waiting |= {
                    cid: unread[cid]
                    for cid in unread.keys() - settled
                    if cid not in local_state.stored_records
                }
            ordered_ids = sorted(waiting, key=lambda cid: (waiting[cid].kind not in DELETING_KINDS, cid))
            rows += ([local_state.team.id, cid, *waiting[cid]] for cid in ordered_ids[:_MAX_UNREAD_RECORDS])
        written_kinds = ITEM_KINDS | {"comment"}
        self._record_vanished(
            local_states, {cid: author for _, cid, author, kind, *_ in stored_rows if kind in written_kinds}
        )
        if rows != stored_rows:
            await self._env.store.write(lambda db: UNREAD_WORK.of(mailbox_number).put(db, rows))

    async def _post_all(
        self,
        local_states: Sequence[MailboxLocalState],
        packs: Packs,
        saved: SavedMailbox,
        *,
        began: int,
        has_turn: bool,
    ) -> None:
        try:
            postings = [
                await self._write_team(local_state, packs, has_turn=has_turn) for local_state in local_states
            ]
            waits = any(posting.has_deferred_work for posting in postings)
            member_count = len(local_states[0].team.people)
            if await self._transfer_large_files(local_states, postings):
                self.next_work_at = self.turn.schedule(
                    began, has_deferred_work=waits, members=member_count, random=self._env.random()
                )
            else:
                self.next_work_at = self._env.now()
        finally:
            confirmed = is_place_confirmed(local_states[0].team, self._storage.entries, saved.confirmed)
            for local_state in local_states:
                await record_deliveries(self._env, self._make_shelf(local_state), is_confirmed=confirmed)
            self._status.held_back = await self._env.store.read(
                lambda db: {
                    local_state.team.id: dict(self._upload_limit.oversized_records(db, local_state))
                    for local_state in local_states
                }
            )

    async def _read_team(self, team: Team, packs: Packs, *, is_former_place: bool) -> MailboxLocalState:
        local_state = await self._read_local_state(team)
        if retry_packs := await asyncio.to_thread(packs_to_retry, self._make_shelf(local_state)):
            await packs.read(retry_packs)
            local_state = await self._read_local_state(team)
        for entry in update_void_times(self._make_shelf(local_state)):
            self._storage.catalogue.put(entry)
        shelf = self._make_shelf(local_state)
        if not is_former_place:
            await self._env.store.write(lambda db: record_member_activity(db, self._env, shelf))
            covers = [
                file.cover
                for file in shelf.current_files(FileKind.RECEIPT)
                if file.is_sound and file.cover.author != local_state.me
            ]
            if newest := max(covers, key=lambda cover: cover.time, default=None):
                self._deps.clocks.record_receipt_time(team.id, newest.time, newest.author, newest.device)
        await answer_requests(self._deps, self._storage, shelf)
        return local_state

    async def _write_team(
        self, local_state: MailboxLocalState, packs: Packs, *, has_turn: bool
    ) -> PostingPlan:
        storage = self._storage
        await storage.delete(await asyncio.to_thread(plan_deletions, self._make_shelf(local_state)))
        await write_letters(self._deps, storage, self._make_shelf(local_state))
        while (posting := await self._write_packs(local_state, packs, has_turn=has_turn)) is None:
            local_state = replace(
                local_state, stored_records=(await self._read_local_state(local_state.team)).stored_records
            )
        if receipt := await asyncio.to_thread(plan_receipt, self._make_shelf(local_state), PEER_AGENT):
            await storage.post_message(FileKind.RECEIPT, *receipt)
        return posting

    async def _write_packs(
        self, local_state: MailboxLocalState, packs: Packs, *, has_turn: bool
    ) -> PostingPlan | None:
        """Plan and write packs. Return None if the storage refused a size, and smaller packs are needed."""
        posting = await asyncio.to_thread(
            plan_posting,
            self._make_shelf(local_state),
            has_turn=has_turn,
            limit=self._upload_limit.pack_bytes,
        )
        for plan in posting.packs:
            try:
                await packs.write(local_state, plan, self._unreadable_payloads)
            except PlaceError as error:
                if error.kind is PlaceFailure.TOO_LARGE and self._upload_limit.lower_limit(local_state, plan):
                    return None
                raise
        return posting

    async def _write_parts(self, local_state: MailboxLocalState, sealed: Cid) -> None:
        try:
            if not await post_parts(self._env, self._storage, self._make_shelf(local_state), sealed):
                self._unreadable_payloads.add(sealed)
        except PlaceError as error:
            if error.kind is not PlaceFailure.TOO_LARGE:
                raise
            self._upload_limit.refused_ids.add(sealed)

    async def _transfer_large_files(
        self, local_states: Sequence[MailboxLocalState], postings: Sequence[PostingPlan]
    ) -> bool:
        """Fetch and post large payloads. Return whether the time was enough for all."""
        env = self._env
        deadline = self._env.monotonic() + _LARGE_FILE_BUDGET_SECONDS
        for local_state in local_states:
            for cid in await asyncio.to_thread(parts_to_fetch, self._make_shelf(local_state)):
                if env.monotonic() < deadline and (
                    stored := await env.store.read(partial(get_inner_record, sealed=cid))
                ):
                    await self._deps.fetcher.prefetch(stored)
                    self._deps.mirror.retry_now()
        is_done = env.monotonic() < deadline
        deadline = env.monotonic() + _LARGE_FILE_BUDGET_SECONDS
        for local_state, posting in zip(local_states, postings, strict=True):
            for cid in posting.parts:
                if env.monotonic() < deadline:
                    await self._write_parts(local_state, cid)
        return is_done and env.monotonic() < deadline

    async def _load_packs(self, teams: Sequence[Team]) -> Packs:
        return await self._env.store.read(lambda db: Packs(db, self._deps, self._storage, teams))

    async def _read_local_state(self, team: Team) -> MailboxLocalState:
        return await self._env.store.read(
            lambda db: read_local_state(
                db, self._deps, team, self._unreadable_payloads | self._upload_limit.refused_ids
            )
        )

    def _make_shelf(self, local_state: MailboxLocalState) -> MailboxSnapshot:
        return MailboxSnapshot(local_state, self._storage.catalogue.entries)
