"""Key rotation for the user's circles after a device that could read them was removed."""

from __future__ import annotations

import sqlite3
from collections.abc import Collection, Mapping

from pkn_protocol.records.ids import AuthorId, DeviceId
from pkn_protocol.records.model import Record
from pkn_protocol.records.rosters import name_in
from pknd.social.circles.single_owner.rosters import members_without, write_roster
from pknd.social.trust.own_circles import write_grants
from pknd.social.trust.view import read_view
from pknd.storage.environment import Environment
from pknd.storage.own_records import is_this_device_removed
from pknd.storage.store.records.admission.removed_devices import is_removal_complete
from pknd.storage.store.social.circles import circles_of, end_epoch
from pknd.storage.store.social.own_settings import undo_void_settings
from pknd.storage.store.social.teams import owned_roster_circles

MAX_DEVICE_REMOVALS = 5
"""Limit on how many of another person's device removals cause a key rotation within `REMOVAL_WINDOW_MS`."""
REMOVAL_WINDOW_MS = 30 * 24 * 3_600_000


def devices_needing_rotation(db: sqlite3.Connection, env: Environment) -> list[tuple[AuthorId, DeviceId]]:
    """List the removed devices that may still know a circle's current key."""
    me = env.keys.author
    if is_this_device_removed(db, env):
        return []
    # Skip people who recently removed `MAX_DEVICE_REMOVALS` devices or more, since those may be fake.
    rows = db.execute(
        "SELECT author, device FROM device_retraction WHERE author NOT IN ("
        " SELECT author FROM device_retraction WHERE author <> ? AND renewed > max(0, ?)"
        " GROUP BY author HAVING count(DISTINCT device) >= ?"
        ") GROUP BY author, device HAVING NOT max(renewed)",
        (me, env.now() - REMOVAL_WINDOW_MS, MAX_DEVICE_REMOVALS),
    )
    # Wait for all records of the removal of the user's own device, or a thief could choose the readers.
    return [
        (author, device)
        for author, device in rows.fetchall()
        if author != me or is_removal_complete(db, me, device)
    ]


def rotate_circle_keys(
    db: sqlite3.Connection, env: Environment, intruders: Mapping[str, Collection[AuthorId]] | None = None
) -> list[Record]:
    """Replace the keys of the user's circles that a removed device may know. Return the records to send.

    `intruders` maps circle ids to people whom a thief added with that device. They are removed too.
    """
    removed_devices = devices_needing_rotation(db, env)
    db.executemany(
        "UPDATE device_retraction SET renewed = ? WHERE author = ? AND device = ?",
        [(env.now(), *removal) for removal in removed_devices],
    )
    undo_void_settings(db, env.keys.author, now=env.now())
    # Quotas play no part here.
    view = read_view(db, env.keys.author, max_disk=0, now=env.now())
    device_owners = {author for author, _ in removed_devices}
    grants: list[Record] = []
    for circle in circles_of(db, view.me):
        if device_owners.isdisjoint({view.me, *view.readers(circle)}):
            continue
        end_epoch(db, view.me, circle)
        if (
            circle in view.circles
            and (roster_circle := owned_roster_circles(db, view.me).get(circle)) is not None
        ):
            # `intruders` maps a circle's id to people to remove in the same step.
            members = members_without(roster_circle, (intruders or {}).get(circle, ()))
            grants += write_roster(db, env, roster_circle.name, members, new_key=True)
        elif name_in(circle) is None:
            grants += write_grants(db, env, circle, view.readers(circle))
    return grants
