"""Own retractions that wait, because the private item that took their item's place is lost.

Friends keep the retraction, but never had the private item. So it would delete the last copy of a text from
an earlier state of the home (SPEC, Records, Moved items).
"""

from __future__ import annotations

import sqlite3

from pkn_protocol.records.ids import AuthorId
from pkn_protocol.records.model import Record, Retraction
from pknd.storage.store.records.former_members import is_withheld, withheld_of
from pknd.storage.store.records.lookup import OWNER, Held
from pknd.storage.store.records.moves import MOVED, is_private_now
from pknd.storage.store.settings import get_setting
from pknd.storage.store.social.own_settings import shares_state


def is_lost_move(db: sqlite3.Connection, record: Record) -> bool:
    """Tell whether a retraction must wait until its item is private again."""
    return (
        _ends_a_move(record)
        and record.author == get_setting(db, OWNER)
        # Another machine of the user sends the private item, perhaps after the retraction.
        and not shares_state(db)
        and db.execute("SELECT 1 FROM record WHERE item = ? AND +shown", (record.item,)).fetchone()
        is not None
        and not is_private_now(db, record.item_id)
    )


def waiting_retractions(db: sqlite3.Connection, me: AuthorId) -> list[Held]:
    """List the retractions that wait, oldest first."""
    return [
        one for one in withheld_of(db, me) if _ends_a_move(one.record) and not is_withheld(db, one.record)
    ]


def _ends_a_move(record: Record) -> bool:
    return isinstance(record.body, Retraction) and record.extra.get(MOVED) is True
