"""The part of a team's trash that is older than the user's membership, which she is not shown."""

# ruff: noqa: S608 (the SQL is put together from constants and numbers)
import sqlite3

from pkn_protocol.records.ids import AuthorId, Cid
from pkn_protocol.teams.team import LogCircle
from pknd.storage.store.records.lookup import ITEM_KIND_LIST
from pknd.storage.store.settings import OWNER, OWNER_SQL
from pknd.storage.store.social.teams import known_circle

# What she has written or trashed stays visible, even if the trasher's clock is behind that of the admin who
# added her.
_IS_EARLIER_TRASH = (
    "{0}.trashed < {1} AND NOT EXISTS (SELECT 1 FROM record AS work WHERE work.item = {0}.item"
    f" AND work.kind IN ({ITEM_KIND_LIST}, 'place') AND +work.author = {OWNER_SQL})"
)


def is_trashed_before_joining(db: sqlite3.Connection, item: Cid) -> bool:
    query = "SELECT circle FROM item_state WHERE item = ? AND trashed NOT NULL AND circle NOT NULL"
    row = db.execute(query, (item,)).fetchone()
    if row is None:
        return False
    condition = _IS_EARLIER_TRASH.format("item_state", _hidden_until(db, row[0]))
    return db.execute(f"{query} AND {condition}", (item,)).fetchone() is not None


def no_earlier_trash_sql(db: sqlite3.Connection, alias: str = "item_state") -> str:
    """Return a condition on a row of `item_state`: its item was not trashed before the user joined."""
    rows = db.execute("SELECT DISTINCT circle FROM item_state WHERE trashed NOT NULL AND circle NOT NULL")
    cases = "".join(
        f" WHEN x'{circle.encode().hex()}' THEN {time}"
        for (circle,) in rows.fetchall()
        if (time := _hidden_until(db, circle))
    )
    if not cases:
        return "1"
    return f"({_IS_EARLIER_TRASH.format(alias, f'CASE CAST({alias}.circle AS BLOB){cases} END')}) IS NOT 1"


def _hidden_until(db: sqlite3.Connection, audience: str) -> int:
    """Return the time at which the user first joined a team. It is 0 for an admin, and in doubt."""
    me = AuthorId(OWNER.get(db) or b"")
    circle = known_circle(db, audience)
    if circle is None or me in circle.admins:
        return 0
    if not isinstance(circle, LogCircle):
        return circle.last.membership.joined.get(me, 0)
    # A seat that was carried over from rosters, or into a new beginning, is younger than the membership.
    seats = circle.log.all_seats(me)
    is_carried_over = any(add.first is not None for _, add in seats)
    return 0 if is_carried_over else min((seat.time for seat, _ in seats), default=0)
