"""The part of a round that follows the letters: it carries out the rules for a team and its sections."""

from __future__ import annotations

import asyncio
from collections.abc import Collection, Mapping, Sequence
from dataclasses import replace
from functools import partial

from pkn_protocol.mailbox.files import FileKind
from pkn_protocol.mailbox.moving import is_confirmed
from pkn_protocol.mailbox.reading import (
    cover_secrets,
    dropped_packs,
    locked_packs,
    packs_to_retry,
    parts_to_fetch,
    unread_packs,
)
from pkn_protocol.mailbox.receipts import last_heard, plan_receipt, witnesses
from pkn_protocol.mailbox.shelf import MailboxLocalState, Shelf
from pkn_protocol.mailbox.writing import (
    KEPT_MS,
    Posting,
    Turn,
    mark_void,
    plan_deletions,
    plan_letters,
    plan_move_notices,
    plan_posting,
    plan_update_notice,
)
from pkn_protocol.records.ids import AuthorId, Cid
from pkn_protocol.records.model import ITEM_KINDS
from pkn_protocol.teams.team import Team
from pknd.base.version import AGENT
from pknd.network.mailbox.evidence import note_deliveries, note_members
from pknd.network.mailbox.large_files import post_parts, sealed_in
from pknd.network.mailbox.letters import write_letters
from pknd.network.mailbox.local_state import read_local_state
from pknd.network.mailbox.packs import Packs, Unread
from pknd.network.mailbox.places.place import Failure, PlaceError
from pknd.network.mailbox.seats import answer_requests, late_guests
from pknd.network.mailbox.state import MailboxDependencies
from pknd.network.mailbox.storage import Storage
from pknd.network.mailbox.stored_status import MailboxStatus
from pknd.network.mailbox.uploads import UploadLimit
from pknd.storage.store.changes import Topic
from pknd.storage.store.records.former_members import DELETING_KINDS
from pknd.storage.store.settings import UNREAD_WORK
from pknd.storage.store.social.mailboxes import SavedMailbox

_FILES_SECONDS = 10.0
"""After so long, further large files wait for the next round, so that pages do not."""
_MAX_UNREAD_RECORDS = 1000
"""Records of one circle that its admin is shown. A former member must not fill the store with them."""


class Rounds:
    def __init__(self, around: MailboxDependencies, storage: Storage, found: MailboxStatus) -> None:
        self._found = found
        self._around, self._env, self._storage = around, around.env, storage
        self._unreadable: set[Cid] = set()
        self.turn = Turn()
        self.again_at: int | None = None
        """The time at which work is due that the last round has left."""
        self._limit = UploadLimit()
        self._unread: dict[str, dict[Cid, Unread]] = {}
        self._accepted: set[Cid] = set()
        """The store may refuse an accepted record, which then needs no further decision."""

    async def run(self, teams: Sequence[Team], saved: SavedMailbox, *, began: int, is_left: bool) -> None:
        """Read all before anything is written: a full storage must still deliver."""
        storage, has_turn = self._storage, self.turn.has_come(began)
        self._limit.expire(began)
        await storage.read_messages(cover_secrets(teams))
        await (await self._packs(teams)).read_new()
        packs = await self._packs(teams)
        views = self._env.store.changes.count(Topic.PEOPLE)
        heres = [await self._read(team, packs, is_left=is_left) for team in teams]
        shelves = list(map(self._shelf, heres))
        self._found.halted_by = set[AuthorId]().union(
            *(one.halted_by for one in shelves if one.here.is_member)
        )
        self._found.last_receipt = max(last_heard(witnesses(shelves[0])).values(), default=None)
        await self._around.changes.keep_up()
        if views != self._env.store.changes.count(Topic.PEOPLE):
            heres = [await self._read_local_state(team) for team in teams]
        await self._note_unread(heres, packs, saved.number)
        self._note_leftovers(list(map(self._shelf, heres)))
        self._found.is_read_since_move |= is_left and not storage.problem()
        if heres[0].team.mailbox_changes != teams[0].mailbox_changes:
            self.again_at = self._env.now()  # The place must be judged again.
        elif is_left or not teams[0].mailbox:
            notices = plan_update_notice if saved.move == teams[0].mailbox_move else plan_move_notices
            await write_letters(
                self._around, storage, self._shelf(heres[0]), notices if is_left else plan_letters
            )
            await self._move_files(heres, [Posting()] * len(heres))
        else:
            await self._post(heres, packs, saved, began=began, has_turn=has_turn)

    async def take_unread(self, team: Team, people: Collection[AuthorId]) -> None:
        packs, shelf = await self._packs([team]), self._shelf(await self._read_local_state(team))
        for file in unread_packs(shelf):
            theirs = {cid for cid, one in self._unread.get(file.name, {}).items() if one.author in people}
            if theirs or file.cover.author in people:
                await packs.take_unread(file.entry, people)
                self._accepted |= theirs

    async def decide(self, team: Team, guest: AuthorId, *, admits: bool) -> None:
        await answer_requests(
            self._around, self._storage, self._shelf(await self._read_local_state(team)), {guest: admits}
        )
        self._found.guests = {person: one for person, one in self._found.guests.items() if person != guest}

    def _note_leftovers(self, shelves: Sequence[Shelf]) -> None:
        found, me = self._found, self._env.keys.author
        managed = [one for one in shelves if me in one.here.team.admins]
        found.guests = late_guests(shelves[0])
        found.locked_by = {pack.cover.author for one in managed for pack in locked_packs(one)}
        found.erased_with = {
            pack.cover.author
            for one in managed
            for pack in unread_packs(one)
            if any(cid not in one.here.held for cid in pack.entry.contents.erased)
        }
        dropped = sorted(
            (pack.entry.void_since, pack.cover.author)
            for one in shelves
            for pack in dropped_packs(one)
            if one in managed or pack.cover.author == me
        )
        found.dropped = {person: since for since, person in dropped}

    def _note_vanished(self, heres: Sequence[MailboxLocalState], waited: Mapping[Cid, AuthorId]) -> None:
        now = self._env.now()
        gone = self._found.vanished | {cid: (author, now) for cid, author in waited.items()}
        listed = (one.contents for one in self._storage.entries if gone and not one.missing_since)
        known = {cid for one in listed for cid in (*one.records, *one.gone)}
        self._found.vanished = {
            cid: (author, since)
            for cid, (author, since) in gone.items()
            if now - since < KEPT_MS and cid not in known and not any(cid in one.held for one in heres)
        }

    async def _note_unread(self, heres: Sequence[MailboxLocalState], packs: Packs, number: int) -> None:
        """Tell the store which work of former members waits here for the user's decision."""
        rows, known, self._unread = list[list[object]](), self._unread, {}
        stored = await self._env.store.read(UNREAD_WORK.of(number).get) or []
        for here in heres:
            waiting: dict[Cid, Unread] = {}
            for name, entry, _, _ in unread_packs(self._shelf(here)) if here.me in here.team.admins else ():
                found = known.get(name)
                if found is None and entry.is_readable(here.now):
                    found = await packs.list_unread(entry)
                if found is None:
                    found = {cid: Unread(*rest) for _, cid, *rest in stored if cid in entry.contents.records}
                else:
                    self._unread[name] = found
                settled = self._accepted.union(entry.contents.erased)
                waiting |= {cid: found[cid] for cid in found.keys() - settled if cid not in here.held}
            first = sorted(waiting, key=lambda cid: (waiting[cid].kind not in DELETING_KINDS, cid))
            rows += ([here.team.id, cid, *waiting[cid]] for cid in first[:_MAX_UNREAD_RECORDS])
        written = ITEM_KINDS | {"comment"}
        self._note_vanished(heres, {cid: author for _, cid, author, kind, *_ in stored if kind in written})
        if rows != stored:
            await self._env.store.write(lambda db: UNREAD_WORK.of(number).put(db, rows))

    async def _post(
        self,
        heres: Sequence[MailboxLocalState],
        packs: Packs,
        saved: SavedMailbox,
        *,
        began: int,
        has_turn: bool,
    ) -> None:
        try:
            postings = [await self._write(here, packs, has_turn=has_turn) for here in heres]
            waits, members = any(one.waits for one in postings), len(heres[0].team.people)
            if await self._move_files(heres, postings):
                self.again_at = self.turn.follow(
                    began, waits=waits, members=members, random=self._env.random()
                )
            else:
                self.again_at = self._env.now()
        finally:
            confirmed = is_confirmed(heres[0].team, self._storage.entries, saved.confirmed)
            for here in heres:
                await note_deliveries(self._env, self._shelf(here), is_confirmed=confirmed)
            self._found.held_back = await self._env.store.read(
                lambda db: {one.team.id: dict(self._limit.held_back(db, one)) for one in heres}
            )

    async def _read(self, team: Team, packs: Packs, *, is_left: bool) -> MailboxLocalState:
        here = await self._read_local_state(team)
        if again := await asyncio.to_thread(packs_to_retry, self._shelf(here)):
            await packs.read(again)
            here = await self._read_local_state(team)
        for entry in mark_void(self._shelf(here)):
            self._storage.catalogue.put(entry)
        shelf = self._shelf(here)
        if not is_left:
            await self._env.store.write(lambda db: note_members(db, self._env, shelf))
            covers = [
                file.cover
                for file in shelf.current(FileKind.RECEIPT)
                if file.is_sound and file.cover.author != here.me
            ]
            if last := max(covers, key=lambda cover: cover.time, default=None):
                self._around.clocks.posted(team.id, last.time, last.author, last.device)
        await answer_requests(self._around, self._storage, shelf)
        return here

    async def _write(self, here: MailboxLocalState, packs: Packs, *, has_turn: bool) -> Posting:
        storage = self._storage
        await storage.delete(await asyncio.to_thread(plan_deletions, self._shelf(here)))
        await write_letters(self._around, storage, self._shelf(here))
        while (posting := await self._write_packs(here, packs, has_turn=has_turn)) is None:
            here = replace(here, held=(await self._read_local_state(here.team)).held)
        if receipt := await asyncio.to_thread(plan_receipt, self._shelf(here), AGENT):
            await storage.post_message(FileKind.RECEIPT, *receipt)
        return posting

    async def _write_packs(self, here: MailboxLocalState, packs: Packs, *, has_turn: bool) -> Posting | None:
        """Return None if the storage has refused a size, and smaller packs must be planned."""
        posting = await asyncio.to_thread(
            plan_posting, self._shelf(here), has_turn=has_turn, limit=self._limit.pack_bytes
        )
        for plan in posting.packs:
            try:
                await packs.write(here, plan, self._unreadable)
            except PlaceError as error:
                if error.kind is Failure.TOO_LARGE and self._limit.narrow(here, plan):
                    return None
                raise
        return posting

    async def _write_parts(self, here: MailboxLocalState, sealed: Cid) -> None:
        try:
            if not await post_parts(self._env, self._storage, self._shelf(here), sealed):
                self._unreadable.add(sealed)
        except PlaceError as error:
            if error.kind is not Failure.TOO_LARGE:
                raise
            self._limit.refused.add(sealed)

    async def _move_files(self, heres: Sequence[MailboxLocalState], postings: Sequence[Posting]) -> bool:
        """Fetch and post large payloads. Return whether the time was enough for all."""
        env, until = self._env, self._env.monotonic() + _FILES_SECONDS
        for here in heres:
            for cid in await asyncio.to_thread(parts_to_fetch, self._shelf(here)):
                if env.monotonic() < until and (held := await env.store.read(partial(sealed_in, sealed=cid))):
                    await self._around.fetcher.fetch_unasked(held)
                    self._around.mirror.retry_now()
        is_done, until = env.monotonic() < until, env.monotonic() + _FILES_SECONDS
        for here, posting in zip(heres, postings, strict=True):
            for cid in posting.parts:
                if env.monotonic() < until:
                    await self._write_parts(here, cid)
        return is_done and env.monotonic() < until

    async def _packs(self, teams: Sequence[Team]) -> Packs:
        return await self._env.store.read(lambda db: Packs(db, self._around, self._storage, teams))

    async def _read_local_state(self, team: Team) -> MailboxLocalState:
        return await self._env.store.read(
            lambda db: read_local_state(db, self._around, team, self._unreadable | self._limit.refused)
        )

    def _shelf(self, here: MailboxLocalState) -> Shelf:
        return Shelf(here, self._storage.catalogue.entries)
