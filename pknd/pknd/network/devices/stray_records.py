"""Sealing anew of what an own device with an earlier release has written for a reader set.

That device seals with a stray key, which no reader may get (SPEC, Circles, Reader sets).
"""

from __future__ import annotations

import sqlite3
from collections.abc import Callable, Mapping, Sequence
from functools import partial
from typing import NamedTuple

from pkn_protocol.channel.errors import CloseCode
from pkn_protocol.records.ids import AuthorId, DeviceId
from pkn_protocol.records.model import Record
from pknd.network.channel.connection import Connection
from pknd.network.channel.network import Network
from pknd.network.devices.exchange import StateExchange
from pknd.social.people.service import People
from pknd.social.trust.own_circles import ensure_current_key
from pknd.storage.environment import Environment
from pknd.storage.own_records import OwnRecords
from pknd.storage.store.changes import Topic
from pknd.storage.store.records.lookup import get_by_rowid
from pknd.storage.store.social.reader_sets import own_reader_sets, stray_tags

_BATCH_SIZE = 200
"""Records that are sealed in one transaction."""
_DEBOUNCE_SECONDS = 0.5
"""Time to wait for the rest of a device's records, so that one new connection serves them all."""


class _Sighting(NamedTuple):
    """The rows of a device's stray records at one moment, and the connection to it at that moment."""

    rows: Sequence[int]
    connection: Connection | None


class StrayRecords:
    """Background task that gives the records under stray keys to their readers.

    The writing device may have known of a block or a reader's stolen computer, and its record can overtake
    that news. Only the state that begins a later connection is sure to have it, so the record waits for one.
    """

    def __init__(
        self,
        env: Environment,
        people: People,
        network: Network,
        exchange: StateExchange,
        announce: Callable[[Sequence[Record]], None],
    ) -> None:
        self._env = env
        self._people = people
        self._network = network
        self._exchange = exchange
        self._announce = announce
        self._sightings: dict[DeviceId, _Sighting] = {}

    async def run(self) -> None:
        store = self._env.store
        me = self._env.keys.author
        key_wakeup = store.changes.wakeup(Topic.PEOPLE, Topic.OWN_STATE)
        while not await store.read(partial(stray_tags, me=me)):
            await key_wakeup.wait()
        wakeup = store.changes.wakeup(Topic.COMMITS, Topic.SYNC)
        while True:
            await store.pause.wait()
            for device, rows in (await store.read(partial(_find_stray_rows, me=me))).items():
                await self._handle(device, rows)
            await wakeup.wait(debounce=_DEBOUNCE_SECONDS)

    async def _handle(self, device: DeviceId, rows: Sequence[int]) -> None:
        keys = self._env.keys
        if device == keys.device or (keys.author, device) in self._people.view.removed_devices:
            await self._reseal(rows)
            return
        connection = self._network.connections.get(device)
        sighting = self._sightings.setdefault(device, _Sighting(rows, connection))
        if connection is None:
            return
        if connection is sighting.connection:
            await connection.close(CloseCode.GOING_AWAY, "connecting again")
        elif self._exchange.has_state_of(connection):
            await self._reseal(self._sightings.pop(device).rows)

    async def _reseal(self, rows: Sequence[int]) -> None:
        # This ends the keys that a removed device knows.
        await self._people.refresh()
        for start in range(0, len(rows), _BATCH_SIZE):
            write = partial(self._reseal_batch, rows=rows[start : start + _BATCH_SIZE])
            self._announce(await self._env.store.write(write))

    def _reseal_batch(self, db: sqlite3.Connection, rows: Sequence[int]) -> list[Record]:
        audiences_by_tag = stray_tags(db, self._env.keys.author)
        own_records = OwnRecords(db, self._env)
        for stored in filter(None, (get_by_rowid(db, row) for row in rows)):
            audience = audiences_by_tag.get(stored.scope)
            if audience is None:
                continue
            seals = db.execute("SELECT scope FROM record WHERE inner = ? AND +wire", (stored.rowid,))
            tag = next((scope for (scope,) in seals.fetchall() if scope not in audiences_by_tag), None)
            if tag is None:
                key, grants = ensure_current_key(db, self._env, audience, self._people.view.readers(audience))
                own_records.to_announce += grants
                own_records.reseal(stored.record, key)
                tag = key.tag
            # Peers get a content by the scope of the record inside.
            db.execute("UPDATE record SET scope = ? WHERE rowid = ?", (tag, stored.rowid))
        return own_records.to_announce


def _find_stray_rows(db: sqlite3.Connection, me: AuthorId) -> Mapping[DeviceId, list[int]]:
    """List the rows of the records that are filed under a stray key, by the device that wrote them."""
    known_sets = own_reader_sets(db, me)
    rows_by_device: dict[DeviceId, list[int]] = {}
    for tag, audience in stray_tags(db, me).items():
        if audience not in known_sets:
            continue
        for row, device in db.execute(
            "SELECT record.rowid, record.signer FROM record AS sealed"
            " CROSS JOIN record ON record.rowid = sealed.inner WHERE sealed.wire AND sealed.scope = ?1"
            " AND sealed.author = ?2 AND record.scope = ?1 AND +record.audience = ?3 ORDER BY 1",
            (tag, me, audience),
        ):
            rows_by_device.setdefault(device, []).append(row)
    return rows_by_device
