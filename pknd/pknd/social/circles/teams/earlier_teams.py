"""Items that have a team's audience, but were written for other people.

They are from a continuation that the user has left, from the original team after a continuation split from
it, or from a deleted team whose rosters had that audience.
"""

import sqlite3

from pkn_protocol.records.ids import Cid
from pknd.storage.store.records.items.states import current_version, state_records_of
from pknd.storage.store.social.circles import rostered_circles
from pknd.storage.store.social.teams import known_circle, present_epoch_tags, rival_epoch_tags


def is_of_earlier_team(db: sqlite3.Connection, audience: str, item: Cid) -> bool:
    """Tell whether the team that now has an item's audience has never had a version of it."""
    head = current_version(db, item)
    circle = known_circle(db, audience)
    if circle is None or head is None:
        return False
    present_tags = present_epoch_tags(circle)
    if head.scope in present_tags or head.scope not in _list_other_tags(db, audience):
        return False
    versions = (stored for stored in state_records_of(db, item) if stored.record.is_item)
    return present_tags.isdisjoint(version.scope for version in versions)


def _list_other_tags(db: sqlite3.Connection, audience: str) -> set[bytes]:
    tags = rival_epoch_tags(db, audience)
    if (rostered := rostered_circles(db).get(audience)) is not None:
        tags.update(tag for tag, number in rostered.epochs.items() if number < rostered.last.start)
    return tags
