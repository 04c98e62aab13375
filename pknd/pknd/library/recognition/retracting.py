"""Retraction of the user's recognised words if their file version was dropped, or they missed an erasure."""

from __future__ import annotations

import sqlite3
from functools import partial

from pkn_protocol.control.status import LogLevel
from pkn_protocol.records.ids import Cid, cid_text
from pknd.base import log
from pknd.base.errors import DomainError
from pknd.library.publishing.gate import retraction_draft
from pknd.library.publishing.publisher import Publisher
from pknd.storage.store.changes import Topic
from pknd.storage.store.store import Store


async def retract_dropped_parts(store: Store, publisher: Publisher) -> None:
    """Keep retracting the user's comments with recognised words that a drop has deleted here.

    Some peers show these parts as ordinary comments, and need the retraction.
    """
    changed = store.changes.wakeup(Topic.REMOVALS, Topic.REMARKS, Topic.PEOPLE)
    while True:
        for cid, audience in await store.read(
            lambda db: db.execute("SELECT id, audience FROM dropped_part").fetchall()
        ):
            await store.pause.wait()
            try:
                await publisher.commit(
                    [retraction_draft(audience, cid, in_transaction=partial(_forget_dropped_part, part=cid))]
                )
            except DomainError as error:
                # A team's section may be waiting for a member's removal. The next iteration tries again.
                log.event("recognition.not_retracted", LogLevel.INFO, part=cid_text(cid), error=error.code)
        await changed.wait()


def _forget_dropped_part(db: sqlite3.Connection, part: Cid) -> None:
    db.execute("DELETE FROM dropped_part WHERE id = ?", (part,))
