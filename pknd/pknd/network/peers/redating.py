"""Watch for the user's records from the future, which are repaired once a peer confirms the clock."""

from __future__ import annotations

import asyncio
import sqlite3

from pkn_protocol.control.status import Alert
from pkn_protocol.records.cbor import BadEncoding
from pkn_protocol.records.fields import RecordError
from pkn_protocol.records.ids import Cid
from pknd.base import log
from pknd.network.channel.network import Network
from pknd.network.peers.clocks import Clocks
from pknd.network.sync.service import Sync
from pknd.social.people.future_records import NotRepeated, future_items, is_clock_behind, redate
from pknd.social.people.service import People
from pknd.storage.environment import Environment
from pknd.storage.store.changes import Topic
from pknd.storage.store.errors import DiskFull
from pknd.storage.store.records.states import state_of
from pknd.storage.store.rows import parts
from pknd.storage.store.social.people import devices_of

_CHECK_SECONDS = 60.0
"""Time between checks, since the user can correct the clock while peers stay connected."""
_GATHER_SECONDS = 1.0
"""Time for further peers to show their clocks, which may contradict the first."""
_CATCH_UP_SECONDS = 30.0
_AT_ONCE = 50
_MOST_NAMED = 5


class Redating:
    def __init__(
        self,
        env: Environment,
        people: People,
        network: Network,
        clocks: Clocks,
        sync: Sync,
    ) -> None:
        self._env, self._people, self._network, self._clocks = env, people, network, clocks
        self._sync = sync
        self._witnessed = env.store.changes.wakeup(Topic.CONNECTIONS, Topic.CLOCKS)

    async def run(self) -> None:
        env = self._env
        while True:
            await self._witnessed.wait(_CHECK_SECONDS, gather=_GATHER_SECONDS)
            if not self._may_repair() or await env.store.read(self._items) == []:
                continue
            # Peers may know of an erasure or a removal that forbids the copies.
            await self._sync.caught_up(_CATCH_UP_SECONDS, compared=True)
            for some in parts(await env.store.read(self._items), _AT_ONCE):
                if self._may_repair() and (done := sum(await asyncio.gather(*map(self._redate, some)))):
                    log.event("clock.redated", items=done)

    async def alerts(self) -> list[Alert]:
        """Name the items with changes that peers refuse. Their clocks count if this one disagrees."""
        env, view = self._env, self._people.view
        now = env.now() - (self._clocks.off_ms() or 0)

        def work(db: sqlite3.Connection) -> list[Alert]:
            items = future_items(db, env, now)
            if not items or (view.neighbours == {view.me} and len(devices_of(db, view.me)) < 2):
                return []
            names = list(dict.fromkeys(_called(db, one) for one in items[:_MOST_NAMED]))
            more = f" and {len(items) - _MOST_NAMED} more" if len(items) > _MOST_NAMED else ""
            text = f"others do not see your changes that are dated over a day ahead: {', '.join(names)}{more}"
            advice = "set this computer's clock right; pkn sends them again once somebody is online"
            return [Alert("dated-ahead", text, advice)]

        return await env.store.read(work)

    def _may_repair(self) -> bool:
        """A clock that is behind makes all records look like ones from the future, so it needs a witness."""
        known = self._people.view.neighbours
        witnesses = [device for device, one in self._network.connections.items() if one.peer.author in known]
        return self._clocks.is_confirmed(witnesses) and not self._env.store.pause.is_on

    def _items(self, db: sqlite3.Connection) -> list[Cid | None]:
        env, view = self._env, self._people.view
        items = future_items(db, env, env.now())
        return [] if items and is_clock_behind(db, env, view.neighbours - {view.me}) else items

    async def _redate(self, item: Cid | None) -> bool:
        try:
            self._sync.announce(await self._env.store.write(lambda db: redate(db, self._env, item)))
        except (NotRepeated, RecordError, BadEncoding, DiskFull):
            # The alert goes on naming the item.
            return False
        return True


def _called(db: sqlite3.Connection, item: Cid | None) -> str:
    if item is None:
        return "folders"
    title = state_of(db, item).wording.title
    return f"“{title[:80]}”" if title else "a deletion"
