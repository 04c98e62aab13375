"""The beginning of a new team's log."""

import sqlite3
from collections.abc import Sequence
from itertools import count

from pkn_protocol.records.ids import AuthorId
from pkn_protocol.records.model import Record
from pkn_protocol.records.names import CIRCLE_NAME_BYTES
from pkn_protocol.records.rosters import named_circle
from pkn_protocol.teams.changes import Act, Add, Rename
from pknd.formats.capture.syntax.excerpts import truncate_utf8
from pknd.social.circles.teams.team_membership import conflict_error
from pknd.social.circles.teams.team_upkeep import save_sync_time
from pknd.social.circles.teams.team_writer import TeamWriter
from pknd.storage.environment import Environment
from pknd.storage.store.social.circles import epochs_of, opt_into_circle
from pknd.storage.store.social.people import claimed_names
from pknd.storage.store.social.teams import known_circle, lost_logs


def found_team(
    db: sqlite3.Connection, env: Environment, name: str, people: Sequence[AuthorId]
) -> tuple[str, list[Record]]:
    """Begin a team with the user as its admin. Return its audience, and the records to send.

    A team's first name decides its audience. So a team with the name of a deleted one begins under another
    name, and is renamed at once. Otherwise the old team's items would count as the new one's.
    """
    me = env.keys.author
    audience = named_circle(me, name)
    names = claimed_names(db)
    acts: list[Act] = [Add(person, names.get(person, "")) for person in people]
    if _is_used(db, me, audience):
        earlier = known_circle(db, audience)
        if earlier is None or not earlier.admins == earlier.people == {me}:
            raise conflict_error(f"{name!r} is the name of a team that you founded", "choose another name")
        audience = _find_unused_audience(db, me, name)
        acts.insert(0, Rename(name))
    TeamWriter(db, env, audience).write(Add(me, names.get(me, ""), admin=True))
    opt_into_circle(db, audience)
    save_sync_time(db, audience, env.now())
    return audience, TeamWriter(db, env, audience).finish(*acts)


def _is_used(db: sqlite3.Connection, me: AuthorId, audience: str) -> bool:
    return bool(known_circle(db, audience) or audience in lost_logs(db) or epochs_of(db, me, audience))


def _find_unused_audience(db: sqlite3.Connection, me: AuthorId, name: str) -> str:
    """Number a name, as in "aero (2)", until it gives an audience that the user has never had."""
    suffixes = (f" ({number})" for number in count(2))
    names = (truncate_utf8(name, CIRCLE_NAME_BYTES - len(suffix)).rstrip() + suffix for suffix in suffixes)
    audiences = (named_circle(me, numbered_name) for numbered_name in names)
    return next(audience for audience in audiences if not _is_used(db, me, audience))
