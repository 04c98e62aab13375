"""Fetching of strangers' items that people known to the user have shared."""

from __future__ import annotations

import asyncio
import sqlite3
from collections.abc import Sequence

from pkn_protocol.channel import messages as m
from pkn_protocol.records.model import Device, Record, Retraction, Share
from pknd.library.copies.records import store_strangers
from pknd.library.search.peer_query import valid_records
from pknd.network.channel.connection import Connection
from pknd.network.channel.errors import ConnectionClosed
from pknd.network.channel.fetching import fetch_records
from pknd.social.trust.view import CurrentView
from pknd.storage.environment import Environment
from pknd.storage.store.records.lookup import BY_KNOWN, ITEM_KIND_LIST, decoded

_TIMEOUT_S = 30.0
_MOST = 50
"""Maximum number of items in one request, newest shares first. Each reply has their whole records."""
_HELD = (
    "SELECT 1 FROM record AS held WHERE held.item = record.item"  # noqa: S608
    f" AND held.kind IN ({ITEM_KIND_LIST})"
)


class SharedItems:
    """Fetcher of shared items that normal sync does not deliver, because their authors are strangers.

    Sync does not deliver their retractions either. So the person who shared an item is asked for it again on
    each connection, and replies with the retraction if there is one.
    """

    def __init__(self, env: Environment, people: CurrentView) -> None:
        self._env = env
        self._people = people

    async def arrived(self, records: Sequence[Record], connection: Connection) -> None:
        """Fetch the shared items that are missing, if the newly received `records` include a share."""
        if any(record.kind == "share" for record in records):
            await self._fetch(connection, await self._env.store.read(_missing))

    async def met(self, connection: Connection) -> None:
        """Fetch the strangers' items that a newly connected person has shared, or their retractions."""
        author = connection.peer.author
        if author in self._people.view.neighbours:
            await self._fetch(connection, await self._env.store.read(lambda db: _shared_by(db, author)))

    async def _fetch(self, connection: Connection, shares: Sequence[Share]) -> None:
        wanted = tuple(dict.fromkeys(share.about for share in shares))
        if not wanted:
            return
        blocks: list[bytes] = []
        try:
            async for reply in fetch_records(connection, m.Fetch(wanted, devices=True), timeout_s=_TIMEOUT_S):
                blocks += reply.blocks
        except (ConnectionClosed, TimeoutError):
            return
        records = [
            one
            for one in await asyncio.to_thread(valid_records, blocks)
            if one.audience is None
            and ((one.is_item and one.id in wanted) or isinstance(one.body, Device | Retraction))
        ]
        if records:
            view, now = self._people.view, self._env.now()
            await self._env.store.write(lambda db: store_strangers(db, records, view, now))


def _missing(db: sqlite3.Connection) -> list[Share]:
    return _shares(db, f"NOT EXISTS ({_HELD})")


def _shared_by(db: sqlite3.Connection, author: bytes) -> list[Share]:
    """List a person's shares of strangers' items, the newest first."""
    return _shares(
        db,
        f"author = ? AND NOT EXISTS ({_HELD} AND held.author IN (SELECT author FROM near))",  # noqa: S608
        author,
    )


def _shares(db: sqlite3.Connection, condition: str, *values: object) -> list[Share]:
    rows = db.execute(
        f"SELECT block FROM record WHERE kind = 'share' AND shown AND {BY_KNOWN}"  # noqa: S608
        f" AND {condition} ORDER BY time DESC LIMIT ?",
        (*values, _MOST),
    )
    return [body for (block,) in rows if isinstance(body := decoded(block).body, Share)]
