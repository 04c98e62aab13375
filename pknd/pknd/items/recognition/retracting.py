"""Retraction of the user's comments with recognised words that have missed an erasure of words."""

import sqlite3
from functools import partial

from pkn_protocol.control.status import LogLevel
from pkn_protocol.records.ids import Cid, cid_text
from pknd.base import log
from pknd.base.errors import DomainError
from pknd.items.publishing.publisher import Publisher
from pknd.items.publishing.write_checks import retraction_draft
from pknd.storage.store.store import Store


class DroppedPartRetractor:
    """Repair that retracts the user's comments with recognised words that no longer count."""

    def __init__(self, store: Store, publisher: Publisher) -> None:
        self._store = store
        self._publisher = publisher

    async def is_due(self) -> bool:
        return bool(await self._store.read(_list_dropped_parts))

    async def repair(self) -> None:
        for cid, audience in await self._store.read(_list_dropped_parts):
            draft = retraction_draft(audience, cid, in_transaction=partial(_forget_dropped_part, part=cid))
            try:
                await self._publisher.commit([draft])
            except DomainError as error:
                # A team's section may be waiting for a member's removal, which causes the next try.
                log.event("recognition.not_retracted", LogLevel.INFO, part=cid_text(cid), error=error.code)


def _list_dropped_parts(db: sqlite3.Connection) -> list[tuple[Cid, str | None]]:
    return db.execute("SELECT id, audience FROM dropped_part").fetchall()


def _forget_dropped_part(db: sqlite3.Connection, part: Cid) -> None:
    db.execute("DELETE FROM dropped_part WHERE id = ?", (part,))
