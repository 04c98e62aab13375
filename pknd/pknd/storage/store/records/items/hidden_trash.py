"""The trash that the user is not shown: other people's own, and a team's from before her membership."""

# ruff: noqa: S608 (the SQL is put together from constants and numbers)
import sqlite3

from pkn_protocol.pages.state import Trash
from pkn_protocol.records.ids import AuthorId, Cid
from pkn_protocol.teams.team import LogCircle
from pknd.storage.store.records.lookup import ITEM_KIND_LIST
from pknd.storage.store.settings import OWNER, OWNER_SQL
from pknd.storage.store.social.teams import known_circle

IS_IN_OTHERS_TRASH = f"(item_state.trash >= {Trash.HIDDEN:d} AND item_state.owner IS NOT {OWNER_SQL})"
"""SQL condition on a row of `item_state`: its owner has hidden the item from the user."""
# What she has written or trashed stays visible, even if the trasher's clock is behind that of the admin who
# added her.
_IS_EARLIER_TRASH = (
    "{0}.trashed < {1} AND NOT EXISTS (SELECT 1 FROM record AS work WHERE work.item = {0}.item"
    f" AND work.kind IN ({ITEM_KIND_LIST}, 'place') AND +work.author = {OWNER_SQL})"
)


def is_hidden_trash(db: sqlite3.Connection, item: Cid) -> bool:
    source = "FROM item_state WHERE item = ?"
    row = db.execute(
        f"SELECT {IS_IN_OTHERS_TRASH}, iif(trashed NOT NULL, circle, NULL) {source}", (item,)
    ).fetchone()
    is_in_others_trash, circle = row or (False, None)
    if circle is None:
        return bool(is_in_others_trash)
    condition = _IS_EARLIER_TRASH.format("item_state", _hidden_until(db, circle))
    return db.execute(f"SELECT 1 {source} AND {condition}", (item,)).fetchone() is not None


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
