"""Reading and writing of letters, which carry a team's changes, keys and devices."""

from __future__ import annotations

import asyncio
import sqlite3
from collections import defaultdict
from collections.abc import Awaitable, Callable, Mapping, Sequence
from dataclasses import field, replace
from functools import partial

from pkn_protocol.mailbox.bodies import Letter, read_letter, seal_letter
from pkn_protocol.mailbox.catalogue import CatalogueEntry
from pkn_protocol.mailbox.files import FILE_BYTES, Cover, SealedFile
from pkn_protocol.mailbox.reading import (
    LETTERS,
    cover_secrets,
    has_given_all,
    letter_basis,
    letters_to_judge,
    order_letters,
)
from pkn_protocol.mailbox.shelf import Shelf
from pkn_protocol.mailbox.writing import LetterPlan, plan_letters
from pkn_protocol.records.ids import Cid, dag_cbor_cid
from pkn_protocol.records.model import Device, DeviceRetraction, Profile, Record
from pkn_protocol.teams.changes import Change, verified_changes
from pkn_protocol.teams.log import ChangeLog, root_begun_by
from pkn_protocol.teams.team import Team
from pkn_protocol.values import dataclass
from pknd.network.mailbox.local_state import carried_teams, read_membership
from pknd.network.mailbox.state import MailboxDependencies
from pknd.network.mailbox.storage import Storage
from pknd.social.circles.team_pulls import Pulled, take_pulled
from pknd.storage.store.records.lookup import get
from pknd.storage.store.social.teams import device_blocks, known_circle, secret_of, team_from, team_of


@dataclass(eq=False)
class Opened:
    entry: CatalogueEntry
    cover: Cover
    letter: Letter
    secrets: Mapping[Cid, bytes]
    changes: Mapping[Change, bytes] = field(default_factory=dict)
    """Those that the followed log lacks."""


class LetterReader:
    """One round's reading. `find_team` names the mailbox's team, if need be by the letters."""

    def __init__(
        self,
        around: MailboxDependencies,
        storage: Storage,
        find_team: Callable[[Sequence[Opened]], Awaitable[str | None]],
    ) -> None:
        self._around, self._env, self._storage, self._find_team = around, around.env, storage, find_team
        self._opened: dict[str, Opened] = {}
        self._verified: dict[Cid, tuple[Change, bytes]] = {}

    async def read(self) -> int:
        """Take all that the letters give. Return the time until which the round must wait, or 0."""
        circle = await self._find_team(())
        while True:
            teams = carried_teams(self._around.people.view, circle)
            if not (letters := await self._open_due(teams)):
                return 0
            circle = await self._find_team(letters)
            named = sorted({one.letter.circle for one in letters}, key=lambda one: one != circle)
            for audience in named if circle else ():
                some = [one for one in letters if one.letter.circle == audience]
                if until := await self._hear(audience, circle or "", some):
                    return until
            for one in letters:
                if one.entry.name in self._opened:
                    self._storage.catalogue.put(replace(one.entry, basis=letter_basis(teams)))

    async def _open_due(self, teams: Sequence[Team]) -> list[Opened]:
        storage, covers, keys = self._storage, cover_secrets(teams), self._env.keys
        due = await storage.find_unopened(LETTERS, covers) + letters_to_judge(
            storage.entries, teams, self._env.now()
        )

        def read(envelope: SealedFile, entry: CatalogueEntry) -> tuple[CatalogueEntry, Opened | None]:
            slot = envelope.open_slot(filter(None, (keys.device_key, keys.author_key)))
            if (secret := slot.secret if slot else envelope.lock.cover_secret(covers)) is None:
                return entry, None
            cover = envelope.open_cover(secret)
            entry = replace(entry, cover=cover)
            if slot is None:
                return entry, None
            return entry, Opened(entry, cover, *read_letter(envelope.open_body(cover, slot=slot), slot))

        self._opened = {one.name: self._opened[one.name] for one in due if one.name in self._opened}
        room = FILE_BYTES - sum(one.entry.size for one in self._opened.values())
        for entry in sorted(due, key=lambda one: one.size):
            if room > 0 and entry.name not in self._opened and (found := await storage.open(entry, read)):
                self._opened[entry.name] = replace(found[1], entry=found[0])
                room -= entry.size
        return list(self._opened.values())

    async def _hear(self, circle: str, team: str, letters: Sequence[Opened]) -> int:
        store, people = self._env.store, self._around.people
        held, outer = await store.read(lambda db: (team_of(db, circle), known_circle(db, team)))
        if circle != team and not (held and held.follows == team):
            # Only a member brings a new section.
            letters = [one for one in letters if not held and outer and one.cover.author in outer.people]
        by_root = defaultdict(list)
        for one in letters:
            try:
                root = await asyncio.to_thread(self._verify, one, held)
            except ValueError as error:
                self._storage.reject(self._opened.pop(one.entry.name).entry, error)
            else:
                by_root[root].append(one)
        for root, some in by_root.items():
            until, is_new = await store.write(partial(self._take, team=team, root=root, letters=some))
            if until:
                return until
            if is_new:
                await people.circles_changed(())
        if by_root and (known := people.view.teams.get(circle)):
            await self._take_records(known, by_root[known.root])
        return 0

    def _verify(self, opened: Opened, held: Team | None) -> bytes:
        """Verify the changes that no letter has brought yet, and return their root. Raises ValueError."""
        log, verified = held.log if held else ChangeLog(""), self._verified
        blocks = {cid: one for one in opened.letter.changes if (cid := dag_cbor_cid(one)) not in log}
        verified.update(
            {one.id: (one, by) for one, by in verified_changes(blocks.values(), verified).items()}
        )
        opened.changes = dict(verified[cid] for cid in blocks if cid in verified)
        first = next((one for one in opened.changes if one.seat is None), None)
        return log.root if first is None else root_begun_by(first)

    def _take(
        self, db: sqlite3.Connection, team: str, root: bytes, letters: Sequence[Opened]
    ) -> tuple[int, bool]:
        circle, is_new = letters[0].letter.circle, False

        def held_log() -> ChangeLog:
            return found.log if (found := team_from(db, circle, root)) else ChangeLog(circle, root)

        changes = (change for one in letters for change in one.changes)
        if circle != team and Team(held_log().extended(changes), {}).follows != team:
            return 0, False
        hearing = order_letters(held_log(), letters, self._env.now())
        for group in hearing.groups:
            log = held_log()
            is_wanted = circle == team or circle in self._around.people.view.circles
            for one in group:
                pulled = Pulled(circle, one.changes, one.secrets, member=False)
                is_new |= take_pulled(db, self._env, one.cover, pulled, wanted=is_wanted, judged_by=log).new
        return hearing.waits_until, is_new

    async def _take_records(self, team: Team, letters: Sequence[Opened]) -> None:
        here = await self._env.store.read(lambda db: read_membership(db, self._around, team))
        sound = [one for one in letters if here.counts(one.cover.author, one.cover.device)]
        if blocks := list({block: None for one in sound for block in one.letter.records}):
            await self._around.sync.take_posted(blocks, team.people | team.former, _is_about_a_person)
        for one in letters:
            one.entry = replace(one.entry, is_taken=has_given_all(here, one.cover, one.secrets))


async def write_letters(
    around: MailboxDependencies,
    storage: Storage,
    shelf: Shelf,
    planner: Callable[[Shelf], list[LetterPlan]] = plan_letters,
) -> None:
    for plan in await asyncio.to_thread(planner, shelf):
        letter, keys = await around.env.store.read(partial(_compose, team=shelf.here.team, plan=plan))
        seal = partial(seal_letter, plan.kind, plan.cover, letter, keys)
        storage.catalogue.put(await storage.write(plan.kind, plan.cover, seal))


def _compose(
    db: sqlite3.Connection, team: Team, plan: LetterPlan
) -> tuple[Letter, dict[bytes, dict[Cid, bytes]]]:
    changes = team.log.between((), plan.cover.heads)
    records = [held.record.block for cid in plan.records if (held := get(db, cid))]
    secrets = {tag: secret_of(db, team, tag) for tag in team.epochs}
    keys = {to: {team.epochs[tag]: secrets[tag] for tag in tags} for to, tags in plan.keys.items()}
    return Letter(team.id, [*device_blocks(db, changes), *(one.block for one in changes)], records), keys


def _is_about_a_person(record: Record, inner: Record | None) -> bool:
    return isinstance(record.body, Device | DeviceRetraction | Profile)
