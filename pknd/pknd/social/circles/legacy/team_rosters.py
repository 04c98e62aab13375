"""Rosters (signed member lists) for pkn 0.1 and 0.2, which cannot read a team's log of changes."""

from __future__ import annotations

import sqlite3

from pkn_protocol.records.bodies import NONCE_BYTES
from pkn_protocol.records.ids import AuthorId
from pkn_protocol.records.model import Record
from pkn_protocol.records.rosters import MAX_MEMBERS, ROSTER_FIELD, NamedCircle, named_circles, seal_roster
from pkn_protocol.teams.changes import Act, Add, Former, OldEpoch, Remove
from pkn_protocol.teams.team import AnyCircle, Team
from pknd.social.circles.rosters import farewell_roster, next_number
from pknd.social.trust.own_circles import sign_grants
from pknd.storage.environment import Environment
from pknd.storage.store.social.circles import epoch_of, rostered_circles, rosters


def has_rosters(circle: AnyCircle) -> bool:
    """Tell whether the circle's founder still writes the member lists that pkn 0.1 and 0.2 need."""
    return not circle.root and circle.owner in circle.people and len(circle.members) <= MAX_MEMBERS


def unlisted_epochs(db: sqlite3.Connection, team: Team) -> list[OldEpoch]:
    """List a team's keys that appear in its old-format member lists but not in its log of changes."""
    circle = _before_changes(db, team)
    if circle is None:
        return []
    begun = circle.epochs.keys() - team.epochs.keys() - {act.tag for _, act in team.log.acts(OldEpoch)}
    found = sorted((circle.epochs[tag], tag) for tag in begun)
    return [OldEpoch(tag, number) for number, tag in found if number >= circle.last.start]


def missed_in_rosters(db: sqlite3.Connection, team: Team) -> list[Act]:
    """List the member changes that are in a team's old-format member lists but missing from its log."""
    circle, epochs, log = _before_changes(db, team), unlisted_epochs(db, team), team.log
    if circle is None:
        return []
    # A removal shows as an unlisted epoch, or as a `former` after a second first change.
    out = {act.person for one, act in log.acts(Former) if not (act.quit or log.is_void(one.id))}
    out |= circle.former if epochs else set()
    return [
        *(Remove(one) for one in sorted(out) if any(add.first is not None for _, add in log.seats(one))),
        *epochs,
        *(
            Add(one, circle.names.get(one, ""), past=circle.has_past(one), first=circle.last.members[one])
            for one in sorted(circle.members - team.people - team.former)
        ),
    ]


def rosters_due(db: sqlite3.Connection, me: AuthorId, team: Team) -> bool:
    """Tell whether the user must sign an updated member list for team members who run pkn 0.1 or 0.2."""
    if team.owner != me or not has_rosters(team) or (circle := _rostered(db, team)) is None:
        return False
    last = circle.last
    if last.changes is None:
        return True
    if last.changes not in team.log:
        return False
    has_ended = last.tag in team.epochs and not team.log.may_write_under(team.epochs[last.tag])
    gains_past = any(first > last.start and team.has_past(one) for one, first in last.members.items())
    return (
        has_ended
        or gains_past
        or circle.people != team.people
        or not team.epochs.keys() <= circle.epochs.keys()
    )


def repeat_in_rosters(db: sqlite3.Connection, env: Environment, team: Team) -> list[Record]:
    """Sign member lists in the old format, for circle members who run pkn 0.1 or 0.2."""
    before, [head] = _rostered(db, team), team.log.heads  # The team's log must not be forked.
    if before is None or team.writing_tag is None:
        return []
    tags = [
        *(tag for tag in team.epochs if tag not in before.epochs and tag != team.writing_tag),
        team.writing_tag,
    ]
    numbers = {**{tag: number for number, tag in enumerate(tags, next_number(before))}, **before.epochs}
    readable = {one: set(team.readable_by(one)) for one in team.members}
    members = {
        one: max(
            [before.last.start, *(numbers[tag] + 1 for tag in numbers.keys() - may if not team.has_past(one))]
        )
        for one, may in readable.items()
    }
    time = max(env.now(), before.last.time + 1)
    membership = before.last.membership.changed(before.members, members, time)
    grants = farewell_roster(db, env, before, members, membership, head)
    for epoch in filter(None, (epoch_of(db, tag) for tag in tags)):
        roster = seal_roster(
            team.name,
            numbers[epoch.key.tag],
            members,
            owner=team.owner,
            epoch=epoch.key,
            nonce=env.random_bytes(NONCE_BYTES),
            membership=membership,
            start=before.last.start,
            changes=head,
        )
        readers = [one for one, may in readable.items() if epoch.key.tag in may]
        after = grants[-1].time + 1 if grants else time
        grants += sign_grants(
            db, env, epoch.key, readers, earlier=[], extra={ROSTER_FIELD: roster}, not_before=after
        )
    return grants


def _before_changes(db: sqlite3.Connection, team: Team) -> NamedCircle | None:
    """Load the single-owner circle that a team was converted from, or None if there is no such circle."""
    circle = named_circles(one for one in rosters(db) if one.circle == team.id and not one.changes).get(
        team.id
    )
    start = min((act.number for _, act in team.log.acts(OldEpoch)), default=0)
    return None if team.log.root or next_number(circle) <= start else circle


def _rostered(db: sqlite3.Connection, team: Team) -> NamedCircle | None:
    return rostered_circles(db).get(team.id)
