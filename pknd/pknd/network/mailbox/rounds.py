"""The part of a round that follows the letters: it carries out the rules for a team and its sections."""

from __future__ import annotations

import asyncio
from collections.abc import Collection, Sequence
from functools import partial

from pkn_protocol.mailbox.files import Kind
from pkn_protocol.mailbox.reading import cover_secrets, packs_to_retry, parts_to_fetch, unread_packs
from pkn_protocol.mailbox.receipts import last_heard, plan_receipt, witnesses
from pkn_protocol.mailbox.shelf import Shelf, Standpoint
from pkn_protocol.mailbox.writing import Posting, Turn, mark_void, plan_deletions, plan_posting
from pkn_protocol.records.ids import AuthorId, Cid
from pkn_protocol.teams.team import Team
from pknd.base.version import AGENT
from pknd.network.mailbox.evidence import note_deliveries, note_members
from pknd.network.mailbox.large_files import post_parts, sealed_in
from pknd.network.mailbox.letters import write_letters
from pknd.network.mailbox.packs import Packs
from pknd.network.mailbox.seats import answer_requests
from pknd.network.mailbox.standpoints import read_standpoint
from pknd.network.mailbox.state import Surroundings
from pknd.network.mailbox.storage import Storage
from pknd.storage.store.changes import Topic

_FILES_SECONDS = 10.0
"""After so long, further large files wait for the next round, so that pages do not."""


class Rounds:
    def __init__(self, around: Surroundings, storage: Storage) -> None:
        self._around, self._env, self._storage = around, around.env, storage
        self._unreadable: set[Cid] = set()
        self.turn = Turn()
        self.again_at: int | None = None
        """The time at which work is due that the last round has left."""
        self.halted_by: frozenset[AuthorId] = frozenset()
        self.last_receipt: int | None = None

    async def run(self, teams: Sequence[Team], *, began: int) -> None:
        """Read all before anything is written: a full storage must still deliver."""
        storage, has_turn = self._storage, self.turn.has_come(began)
        await storage.read_messages(cover_secrets(teams))
        await (await self._packs(teams)).read_new()
        packs = await self._packs(teams)
        views = self._env.store.changes.count(Topic.PEOPLE)
        heres = [await self._read(team, packs) for team in teams]
        shelves = list(map(self._shelf, heres))
        self.halted_by = frozenset[AuthorId]().union(
            *(one.halted_by for one in shelves if one.here.is_member)
        )
        self.last_receipt = max(last_heard(witnesses(shelves[0])).values(), default=None)
        await self._around.changes.keep_up()
        if views != self._env.store.changes.count(Topic.PEOPLE):
            heres = [await self._standpoint(team) for team in teams]
        try:
            postings = [await self._write(here, packs, has_turn=has_turn) for here in heres]
            waits, members = any(one.waits for one in postings), len(teams[0].people)
            if await self._move_files(heres, postings):
                self.again_at = self.turn.follow(
                    began, waits=waits, members=members, chance=self._env.chance()
                )
            else:
                self.again_at = self._env.now()
        finally:
            for here in heres:
                await note_deliveries(self._env, self._shelf(here))

    async def write_last_letter(self, team: Team) -> None:
        await write_letters(self._around, self._storage, self._shelf(await self._standpoint(team)))

    async def take_unread(self, team: Team, people: Collection[AuthorId]) -> None:
        packs, shelf = await self._packs([team]), self._shelf(await self._standpoint(team))
        for file in unread_packs(shelf, people):
            await packs.take_unread(file.entry, file.cover.author)

    async def _read(self, team: Team, packs: Packs) -> Standpoint:
        here = await self._standpoint(team)
        if again := await asyncio.to_thread(packs_to_retry, self._shelf(here)):
            await packs.read(again)
            here = await self._standpoint(team)
        for entry in mark_void(self._shelf(here)):
            self._storage.catalogue.put(entry)
        shelf = self._shelf(here)
        await self._env.store.write(lambda db: note_members(db, self._env, shelf))
        await answer_requests(self._around, self._storage, shelf)
        return here

    async def _write(self, here: Standpoint, packs: Packs, *, has_turn: bool) -> Posting:
        storage = self._storage
        await storage.delete(await asyncio.to_thread(plan_deletions, self._shelf(here)))
        await write_letters(self._around, storage, self._shelf(here))
        posting = await asyncio.to_thread(plan_posting, self._shelf(here), has_turn=has_turn)
        for plan in posting.packs:
            await packs.write(here, plan, self._unreadable)
        if receipt := await asyncio.to_thread(plan_receipt, self._shelf(here), AGENT):
            await storage.post_message(Kind.RECEIPT, *receipt)
        return posting

    async def _move_files(self, heres: Sequence[Standpoint], postings: Sequence[Posting]) -> bool:
        """Fetch and post large payloads. Return whether the time was enough for all."""
        env, until = self._env, self._env.monotonic() + _FILES_SECONDS
        for here in heres:
            for cid in await asyncio.to_thread(parts_to_fetch, self._shelf(here)):
                if env.monotonic() < until and (held := await env.store.read(partial(sealed_in, sealed=cid))):
                    await self._around.fetcher.fetch_unasked(held)
                    self._around.mirror.hurry()
        is_done, until = env.monotonic() < until, env.monotonic() + _FILES_SECONDS
        for here, posting in zip(heres, postings, strict=True):
            for cid in posting.parts:
                if env.monotonic() < until and not await post_parts(
                    env, self._storage, self._shelf(here), cid
                ):
                    self._unreadable.add(cid)
        return is_done and env.monotonic() < until

    async def _packs(self, teams: Sequence[Team]) -> Packs:
        return await self._env.store.read(lambda db: Packs(db, self._around, self._storage, teams))

    async def _standpoint(self, team: Team) -> Standpoint:
        return await self._env.store.read(
            lambda db: read_standpoint(db, self._around, team, self._unreadable)
        )

    def _shelf(self, here: Standpoint) -> Shelf:
        return Shelf(here, self._storage.catalogue.entries)
