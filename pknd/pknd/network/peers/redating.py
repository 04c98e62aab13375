"""Watch for the user's records from the future, which are repaired once a peer confirms the clock."""

from __future__ import annotations

import asyncio
import sqlite3
from collections.abc import Callable, Mapping
from functools import partial

from pkn_protocol.control.status import Alert
from pkn_protocol.reconciliation.sums import REFUSED_AHEAD_MS
from pkn_protocol.records.cbor import BadEncoding
from pkn_protocol.records.fields import RecordError
from pkn_protocol.records.ids import AuthorId, Cid, DeviceId
from pkn_protocol.records.model import Record
from pknd.base import log
from pknd.network.peers.clocks import Clocks
from pknd.network.sync.service import Sync
from pknd.social.circles.legacy.abilities import Ability, lacking
from pknd.social.people.future_members import future_kinds, has_joined_after, redate_kind
from pknd.social.people.future_records import NotRepeated, future_items, redate, replaced_rows
from pknd.social.people.service import People
from pknd.storage.environment import Environment
from pknd.storage.store.changes import Topic
from pknd.storage.store.errors import DiskFull
from pknd.storage.store.records.removal import remove_records
from pknd.storage.store.records.states import state_of
from pknd.storage.store.rows import parts
from pknd.storage.store.social.people import devices_of

_CHECK_SECONDS = 60.0
"""Time between checks, since the user can correct the clock while peers stay connected."""
_GATHER_SECONDS = 1.0
"""Time for further peers to show their clocks, which may contradict the first."""
_CATCH_UP_SECONDS = 30.0
_AT_ONCE = 50
_MAX_NAMED_ITEMS = 5
_MEMBERS = "a change of members or readers"
_SUBJECTS = {"profile": "your name", "vouch": "a vouch", "grant": _MEMBERS, "departure": _MEMBERS}


class Redating:
    def __init__(self, env: Environment, people: People, clocks: Clocks, sync: Sync) -> None:
        self._env, self._people, self._clocks, self._sync = env, people, clocks, sync
        self._witnessed = env.store.changes.wakeup(Topic.CONNECTIONS, Topic.CLOCKS)

    async def run(self) -> None:
        env = self._env

        def is_due(db: sqlite3.Connection) -> bool:
            now = env.now()
            return bool(future_kinds(db, env, now) or future_items(db, env, now) or replaced_rows(db, now))

        while True:
            await self._witnessed.wait(_CHECK_SECONDS, gather=_GATHER_SECONDS)
            if await self._may_repair() and await env.store.read(is_due):
                # Peers may know of an erasure or a removal that forbids the copies.
                await self._sync.caught_up(_CATCH_UP_SECONDS, compared=True)
                if await self._may_repair():
                    await self._repair_members()
                    await self._repair_items()

    async def alerts(self) -> list[Alert]:
        """Name the clocks that disagree, and the changes that peers refuse. Their clocks count for that."""
        env, view = self._env, self._people.view
        off, witnesses = self._clocks.off_ms() or 0, self._clocks.witnesses()
        now = env.now() - off

        def work(db: sqlite3.Connection) -> list[Alert]:
            items = future_items(db, env, now)
            names = [_SUBJECTS[kind] for kind in future_kinds(db, env, now) if kind in _SUBJECTS]
            names += (_called(db, item) for item in items[:_MAX_NAMED_ITEMS])
            if not names or (view.neighbours == {view.me} and len(devices_of(db, view.me)) < 2):
                return self._old_peers(db, now + REFUSED_AHEAD_MS)
            more = f" and {len(items) - _MAX_NAMED_ITEMS} more" if len(items) > _MAX_NAMED_ITEMS else ""
            named = ", ".join(dict.fromkeys(names)) + more
            if off:
                advice = "correct the clock that is wrong; pkn then sends them again"
            elif witnesses and not _confirms_clock(db, witnesses, now):
                advice = "if today's date is right here, connect to a friend whose clock was never wrong"
            else:
                advice = "check this computer's clock; pkn sends them again once somebody is online"
            return [
                Alert(
                    "dated-ahead",
                    f"others do not see your changes that are dated over a day ahead: {named}",
                    advice,
                )
            ]

        return self._clocks.alerts() + await env.store.read(work)

    def _old_peers(self, db: sqlite3.Connection, latest: int) -> list[Alert]:
        """Name the people whose release refuses a record that only the author key could sign again."""
        view, removed = self._people.view, "SELECT 1 FROM device_retraction WHERE author = ? AND time > ?"
        if has_joined_after(db, self._env.keys.device, latest):
            subject = "this computer, which was set up"
        elif db.execute(removed, (view.me, latest)).fetchone():
            subject = "your removal of a computer, which was made"
        else:
            return []
        old = view.listed(lacking(db, view.neighbours, Ability.DEVICES_OF_ANY_DATE))
        text = f"the older pkn of {old} ignores {subject} under a wrong date"
        return [Alert("dated-ahead", text, "ask them to update pkn")] if old else []

    async def _may_repair(self) -> bool:
        """A clock that is behind makes all records look like ones from the future, so it needs a witness."""
        env, witnesses = self._env, self._clocks.witnesses()
        if not witnesses or env.store.pause.is_on:
            return False
        return await env.store.read(lambda db: _confirms_clock(db, witnesses, env.now()))

    async def _repair_members(self) -> None:
        env = self._env
        removal = await env.store.write(lambda db: remove_records(db, replaced_rows(db, env.now())))
        kinds = await env.store.read(lambda db: future_kinds(db, env, env.now()))
        done = [kind for kind in kinds if await self._write(partial(redate_kind, env=env, kind=kind))]
        if done or removal.records:
            log.event("clock.redated", kinds=" ".join(done))
            await self._people.circles_changed(())
        if "device" in done or "grant" in done:
            # Peers remember what they have refused, and get past keys once a connection.
            self._sync.reconnect()

    async def _repair_items(self) -> None:
        env = self._env
        for some in parts(await env.store.read(lambda db: future_items(db, env, env.now())), _AT_ONCE):
            writes = (self._write(partial(redate, env=env, item=item)) for item in some)
            if await self._may_repair() and (done := sum(await asyncio.gather(*writes))):
                log.event("clock.redated", items=done)

    async def _write(self, repair: Callable[[sqlite3.Connection], list[Record]]) -> bool:
        try:
            self._sync.announce(await self._env.store.write(repair))
        except (NotRepeated, RecordError, BadEncoding, DiskFull):
            # The alert goes on naming it.
            return False
        return True


def _confirms_clock(db: sqlite3.Connection, witnesses: Mapping[DeviceId, AuthorId], now: int) -> bool:
    """Tell whether a device that agrees with this clock shows no sign of being behind too.

    Two slow clocks see its whole history lie ahead. Two that were fast leave a short, distant stretch.
    """
    query = "SELECT min(time), max(time) FROM record WHERE author = ? AND time > ? AND signer = ?"
    latest = now + REFUSED_AHEAD_MS
    for device, author in witnesses.items():
        first, last = db.execute(query, (author, latest, device)).fetchone()
        if not has_joined_after(db, device, latest) and (first is None or last - first < first - latest):
            return True
    return False


def _called(db: sqlite3.Connection, item: Cid | None) -> str:
    if item is None:
        return "folders"
    title = state_of(db, item).wording.title
    return f"“{title[:80]}”" if title else "a deletion"
