"""The user's removals that no other member is known to have. A mailbox's storage could hide them."""

from __future__ import annotations

import sqlite3
from collections.abc import Iterable

from pkn_protocol.records.ids import AuthorId, Cid
from pkn_protocol.teams.changes import Remove, SetMailbox
from pkn_protocol.teams.team import Team
from pknd.storage.store.settings import CONFIRMED_REMOVAL
from pknd.storage.store.social.teams import team_of


def pending_removals(db: sqlite3.Connection, me: AuthorId, team: Team) -> dict[Cid, AuthorId]:
    """Find the unconfirmed removals from a team or section since the team has had a mailbox."""
    outer = team_of(db, team.followed_team_id) if team.followed_team_id else team
    if outer is None or not outer.mailbox_hint or me not in team.people or len(team.people) == 1:
        return {}
    since = min(one.time for one, _ in outer.log.admin_acts(SetMailbox))
    return {
        one.id: act.person
        for one, act in team.log.acts(Remove)
        if one.author == me and one.time >= since and not act.asked and act.person not in team.people
        if not CONFIRMED_REMOVAL.of(one.id).exists(db)
    }


def note_confirmed(db: sqlite3.Connection, removals: Iterable[Cid]) -> None:
    for removal in removals:
        CONFIRMED_REMOVAL.of(removal).put(db, b"")
