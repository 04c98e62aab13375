"""Reports of admins who removed each other, and the forgetting of removals that the members refused."""

from __future__ import annotations

import sqlite3
from collections.abc import Iterable

from pkn_protocol.records.ids import AuthorId
from pkn_protocol.teams.changes import Change, Remove
from pkn_protocol.teams.disputes import own_disputed
from pkn_protocol.teams.team import Team
from pknd.social.trust.audiences import circles_called
from pknd.social.trust.view import PeopleView
from pknd.storage.store.social.disputes import forget_changes, refusers
from pknd.storage.store.social.teams import team_of

_MOST_NAMED = 5


def refused_removals(db: sqlite3.Connection, me: AuthorId, team: Team) -> list[tuple[Change, Remove]]:
    """List the user's removals that members have refused, because the user's own removal came first."""
    # The other party of a dispute refuses in any case.
    is_refused = any(one in team.people or one not in team.removers for one in refusers(db, team.id))
    return own_disputed(team.log, me) if is_refused else []


def refused_team(db: sqlite3.Connection, view: PeopleView, ref: str) -> Team | None:
    """Find the team named `ref` if its members have refused removals by the user."""
    teams = {name: one for name, one in view.teams.items() if refused_removals(db, view.me, one)}
    return next((teams[one.id] for one in circles_called(teams, view, ref, members=True)), None)


def forgetting_question(view: PeopleView, team: Team) -> str:
    """Say what `forget_refused` does, for the question before it."""
    people = _named(view, (act.person for _, act in own_disputed(team.log, view.me)))
    return (
        f"the members of {team.name} refused your removal of {people}; this machine would forget it,"
        f" and if you are still a member, {people} would read what you wrote there since"
    )


def forget_refused(db: sqlite3.Connection, me: AuthorId, circle: str) -> None:
    """Forget the user's refused removals, so that this machine agrees with the members again."""
    if (team := team_of(db, circle)) is not None:
        forget_changes(db, circle, [one.id for one, _ in refused_removals(db, me, team)])


def _named(view: PeopleView, people: Iterable[AuthorId]) -> str:
    names = sorted("you" if one == view.me else view.name(one)[0] for one in set(people))
    more = f" and {len(names) - _MOST_NAMED} more" if len(names) > _MOST_NAMED else ""
    return ", ".join(names[:_MOST_NAMED]) + more
