"""The key that the members of a named circle write under."""

from __future__ import annotations

import sqlite3
from collections import Counter

from pkn_protocol.records.circles import EpochKey
from pkn_protocol.teams.changes import RETRACTION_BYTES, Lost
from pkn_protocol.teams.team import AnyCircle, Team
from pknd.storage.store.records.lookup import decoded
from pknd.storage.store.records.removed_devices import removal_notices
from pknd.storage.store.social.circles import epoch_of
from pknd.storage.store.social.teams import team_of

MOST_LOSSES = 32
"""Removed devices of one person that end a key. Further ones are likely invented to fill the log."""


def circle_key(db: sqlite3.Connection, circle: AnyCircle) -> EpochKey | None:
    """Read the key to write under; None if it has to be made first. `circle` may be older than the store."""
    circle = team_of(db, circle.id) or circle
    if isinstance(circle, Team):
        tag = None if unnoted_losses(db, circle) else circle.writing_tag
    else:
        tag = circle.last.tag
    epoch = None if tag is None else epoch_of(db, tag)
    return None if epoch is None else epoch.key


def last_key(db: sqlite3.Connection, circle: AnyCircle) -> EpochKey | None:
    """Read the newest key of a circle that the user is out of."""
    tags = list(circle.epochs) if isinstance(circle, Team) else [circle.last.tag]
    epoch = epoch_of(db, tags[-1]) if tags else None
    return None if epoch is None else epoch.key


def losses(db: sqlite3.Connection, team: Team) -> list[Lost]:
    """List the members' removed devices."""
    return [
        Lost(decoded(block)) for block in removal_notices(db, team.people) if len(block) <= RETRACTION_BYTES
    ]


def unnoted_losses(db: sqlite3.Connection, team: Team) -> list[Lost]:
    """List the members' removed devices that no change names yet."""
    noted, found = Counter(person for person, _ in team.log.lost), []
    for loss in losses(db, team):
        if loss.device not in team.log.lost and noted[loss.retraction.author] < MOST_LOSSES:
            noted[loss.retraction.author] += 1
            found.append(loss)
    return found
