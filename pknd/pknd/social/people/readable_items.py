"""Summary of the user's items for trusted people."""

from __future__ import annotations

import sqlite3

from pkn_protocol.control.people import Readable
from pkn_protocol.records.ids import AuthorId
from pkn_protocol.records.model import Item
from pknd.social.trust.circles import TRUSTED
from pknd.storage.store.records.lookup import Filter, filter_clauses, listed

_TITLES = 5


def readable(db: sqlite3.Connection, me: AuthorId, *, now: int) -> Readable:
    """Count the items by kind, and name the newest; `now` in ms."""
    wanted = Filter(author=me, audience=TRUSTED, now=now)
    clause, values = filter_clauses(wanted)
    rows = db.execute(
        f"SELECT kind, count(*), min(time) FROM record WHERE {clause} GROUP BY kind"  # noqa: S608
        " ORDER BY count(*) DESC, kind",
        values,
    ).fetchall()
    bodies = [held.record.body for held in listed(db, wanted, limit=_TITLES)]
    return Readable(
        items=sum(count for _, count, _ in rows),
        kinds={str(kind): count for kind, count, _ in rows},
        since=min((time for _, _, time in rows), default=None),
        newest=tuple(body.title for body in bodies if isinstance(body, Item)),
    )
