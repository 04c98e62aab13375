"""Membership of a team: a circle with several admins, who sign changes into a shared log."""

from __future__ import annotations

from collections.abc import Collection, Iterable
from sqlite3 import Connection
from typing import ClassVar

from pkn_protocol.channel.messages import JoinState
from pkn_protocol.control.circles import CircleRequest
from pkn_protocol.control.errors import Candidate, ErrorCode
from pkn_protocol.control.steps import NextStep, Notice, Step
from pkn_protocol.invitations.links import link_key
from pkn_protocol.records.circles import EpochKey
from pkn_protocol.records.ids import AuthorId
from pkn_protocol.records.model import Record
from pkn_protocol.records.rosters import MAX_MEMBERS
from pkn_protocol.teams.changes import READER, Act, Add, Former, Link, Remove
from pkn_protocol.teams.log import MAX_PEOPLE
from pkn_protocol.teams.team import Team, readers_of
from pkn_protocol.values import value_class
from pknd.base.errors import DomainError
from pknd.social.circles.legacy.abilities import Ability, lacking, lacks
from pknd.social.circles.legacy.team_rosters import has_rosters
from pknd.social.circles.team_upkeep import compared_at, is_recent, may_act
from pknd.social.circles.team_writer import TeamWriter, stored_key, team_key
from pknd.social.trust.view import PeopleView
from pknd.storage.environment import Environment
from pknd.storage.store.settings import LEFT_TEAM_SEATS
from pknd.storage.store.social.circles import circle_choices, set_circle_choice
from pknd.storage.store.social.invitations import SavedInvitation

_JUST_COMPARED_MS = 10 * 60_000

Decision = tuple[JoinState, list[Record] | None]
"""The answer to a request to join or leave, and the records to send (None if nothing changed)."""


@value_class
class TeamMembership:
    """Member operations for a circle with several admins. Changes return the records to send to peers."""

    team: Team
    removes_blocked: ClassVar[bool] = False
    """True if blocking a person also removes them from the circle."""

    def check_admin(self, view: PeopleView) -> None:
        """Raise DomainError unless the user may change the members."""
        if view.me not in self.team.admins:
            admins = view.listed(self.team.admins, " or ")
            raise DomainError(
                ErrorCode.NOT_YOURS,
                f"only an admin of {self.team.name} can change who is in it",
                f"ask {admins}" if admins else "it has none left, so any member can continue it",
            )

    def promote(
        self, db: Connection, env: Environment, view: PeopleView, people: list[AuthorId]
    ) -> list[Record]:
        """Promote `people` to admins of the circle. They also get the keys to all its earlier items."""
        team = self.team
        refuse(view, set(people) - team.people, f"not in {team.name}", "add them first")
        refuse(view, team.admins.intersection(people), f"already an admin of {team.name}")
        refuse(
            view,
            lacking(db, people, Ability.TEAM_LOG),
            "using a pkn that is too old for an admin",
            "ask them to update it",
        )
        return self._write(db, env, view, [Add(one, admin=True) for one in people], yes=False)

    def add(
        self, db: Connection, env: Environment, view: PeopleView, people: list[AuthorId], how: CircleRequest
    ) -> list[Record]:
        """Add people to the circle."""
        team, outer = self.team, view.circles.get(self.team.followed_team_id or "")
        # A newcomer to a section keeps the name that they have in its team, and a reader stays one.
        names = {**view.names, **(outer.names if outer else {}), **team.names}
        readers = {
            one for one in people if one in readers_of(outer) or team.last_role(one) == READER
        } - team.people
        if how.name is None:
            idle = [one for one in team.people.intersection(people) if team.has_past(one) or not how.past]
            refuse(view, idle, f"already in {team.name}")
        if not team.people.issuperset(people):
            check_size(len(team.people.union(people)))
        # `how.past` lets them read earlier items.
        acts = [
            Add(
                one,
                how.name or names.get(one, ""),
                past=how.past or team.has_past(one),
                role=READER if one in readers else None,
            )
            for one in people
        ]
        return self._write(db, env, view, acts, yes=how.yes)

    def remove(
        self, db: Connection, env: Environment, view: PeopleView, people: list[AuthorId], how: CircleRequest
    ) -> list[Record]:
        """Remove people from the circle, and replace the circle's key."""
        team = self.team
        refuse(view, set(people).difference(team.people, team.former), f"not in {team.name}")
        admins, others = team.admins.intersection(people), team.people.difference(people, [view.me])
        is_current = is_recent(db, compared_at(db, team.id), env.now(), _JUST_COMPARED_MS)
        if admins and others and not (how.yes or is_current):
            raise question(
                f"no member of {team.name} is connected,"
                f" so people whom {view.listed(admins)} added lately would be out too;"
                f" {removal_rule(how.strict)}",
                "connect to a member first",
            )
        return self._write(db, env, view, map(Remove, people), yes=how.yes, strict=how.strict)

    def clear(self, db: Connection, env: Environment, view: PeopleView) -> list[Record]:
        """Remove all other members, as part of deleting the circle."""
        team, hint = self.team, "leave the team, or remove them first"
        refuse(view, team.admins - {view.me}, f"in charge of {team.name} too", hint)
        acts = [*self._revocations(), *map(Remove, sorted(team.people - {view.me}))]
        return self._write(db, env, view, acts, yes=True)

    def as_team(self, db: Connection, env: Environment) -> TeamMembership:
        return self

    def key(self, db: Connection) -> EpochKey | None:
        """Read the key that encrypts new records; None if a new key is needed."""
        return team_key(db, self.team)

    def ensure_key(self, db: Connection, env: Environment) -> EpochKey:
        return TeamWriter(db, env, self.team.id).key()

    def last_key(self, db: Connection) -> EpochKey | None:
        """Read the circle's newest stored key, even if the user has left."""
        return stored_key(db, next(reversed(list(self.team.epochs)), None))

    def granted_tags(self, person: AuthorId, agent: str | None) -> list[bytes]:
        """List the ids of the team keys to send to `person` separately, because their pkn is old.

        `agent` is the version string of their pkn. The list is empty unless that version is 0.1 or 0.2.
        """
        # Newer programs get the keys with the log.
        return self.team.readable_by(person) if lacks(agent, Ability.TEAM_LOG) else []

    def invitations(self, db: Connection, me: AuthorId, now: int) -> list[Link]:
        """List the invitations that are neither expired nor revoked."""
        return [Link(key, self.team.links[key][0]) for key in self.team.open_links(now)]

    def add_invitation(self, db: Connection, env: Environment, saved: SavedInvitation) -> None:
        """Write an invitation to the team's log, so that any admin can admit its guests."""
        TeamWriter(db, env, self.team.id).write(invitation_act(saved))

    def end_invitation(self, db: Connection, env: Environment, saved: SavedInvitation) -> None:
        """Revoke an invitation in the team's log, so that no admin accepts it."""
        key = invitation_act(saved).key
        if key in self.team.open_links(0 if env.keys.author in self.team.admins else env.now()):
            TeamWriter(db, env, self.team.id).write(self.team.build_link_act(key, 0))

    def end_invitations(self, db: Connection, env: Environment, view: PeopleView) -> list[Record]:
        return self._write(db, env, view, self._revocations(), yes=False)

    def is_suspended(self, db: Connection, me: AuthorId, saved: SavedInvitation) -> bool:
        """Tell whether an invitation stopped working, because it was revoked or a member was removed."""
        return self.team.link_state(invitation_act(saved).key, 0) is not JoinState.ADMITTED

    def shared_invitation(
        self, db: Connection, env: Environment, key: bytes, saved: SavedInvitation | None
    ) -> JoinState | None:
        """Decide whether a guest may join with the invitation whose public key is `key`, made by any admin.

        `saved` is the invitation if this machine made it. Return None if the team's log does not have it.
        """
        if key not in self.team.links:
            return None  # It is not in the team's log.
        state = self.team.link_state(key, env.now())
        is_new = saved is not None and is_recent(db, saved.created_at, env.now())
        if state is JoinState.ADMITTED and not (is_new or may_act(db, env, self.team)):
            return JoinState.NOT_NOW
        return state

    def admit(self, db: Connection, env: Environment, add: Add) -> Decision:
        """Add an invited guest, unless the circle is full."""
        people = self.team.people | {add.person}
        ends_rosters = has_rosters(self.team) and len(people) - 1 > MAX_MEMBERS
        # Only the user decides to leave earlier programs behind.
        if len(people) > MAX_PEOPLE or (ends_rosters and lacking(db, people, Ability.TEAM_LOG)):
            return JoinState.FULL, None
        return JoinState.ADMITTED, TeamWriter(db, env, self.team.id).finish(add)

    def let_leave(self, db: Connection, env: Environment, person: AuthorId) -> Decision:
        """Remove a member who asked to leave. As after any removal, old invitation links stop working."""
        if not may_act(db, env, self.team):
            return JoinState.NOT_NOW, None
        return JoinState.ADMITTED, TeamWriter(db, env, self.team.id).finish(Remove(person, asked=True))

    def check_leaving(self, db: Connection, view: PeopleView, connected: set[AuthorId], *, yes: bool) -> None:
        """Raise DomainError if the user may not leave the circle now."""
        team, me = self.team, view.me
        if team.admins == {me}:
            raise conflict(
                f"you are the last admin of {team.name}", "name another admin first, or delete the team"
            )
        # The creator must confirm if members with an older pkn would stop getting new items.
        if me == team.owner and has_rosters(team) and not yes:
            _ask_for_outdated(db, view, team)
        if me in team.admins and not connected & team.admins:
            raise conflict(
                f"no other admin of {team.name} is connected to take over",
                f"try again when one is online, or ask one to remove you: {view.listed(team.admins - {me})}",
            )

    def note_leaving(self, db: Connection, me: AuthorId) -> None:
        """Store the user's choice to leave this circle."""
        set_circle_choice(db, self.team.id, is_in=False)
        # The user gives up the seats that they know of. A later seat is an offer to come back.
        seats = " ".join(one.id.hex() for one, _ in self.team.log.all_seats(me))
        LEFT_TEAM_SEATS.of(self.team.id).put(db, seats)

    def is_leaving_due(self, db: Connection, me: AuthorId) -> bool:
        """Tell whether the user has chosen to leave the circle, but still has to tell an admin."""
        log, given_up = self.team.log, (LEFT_TEAM_SEATS.of(self.team.id).get(db) or "").split()
        was_out = log.removals(me) or any(act.person == me for _, act in log.acts(Former))
        return any(one.id.hex() in given_up or not was_out for one, _ in log.seats(me))

    def is_offered(self, db: Connection, me: AuthorId) -> bool:
        """Tell whether to list the circle among those that the user can join."""
        team = self.team
        has_left = circle_choices(db).get(team.id) is False and self.is_leaving_due(db, me)
        return me in team.people and not (has_left and me in team.admins)

    def approvers(self) -> frozenset[AuthorId]:
        """Return the circle's admins, who answer members' requests to leave it."""
        return self.team.admins

    def approver_name(self, view: PeopleView) -> str:
        return "an admin"

    def version(self) -> object:
        """Return a value that changes whenever the member list does."""
        return self.team.log.heads

    def _revocations(self) -> list[Act]:
        # Expired ones too: the clock of this machine may be ahead.
        return [self.team.build_link_act(key, 0) for key in self.team.open_links(0)]

    def _write(
        self,
        db: Connection,
        env: Environment,
        view: PeopleView,
        acts: Iterable[Act],
        *,
        yes: bool,
        strict: bool = False,
    ) -> list[Record]:
        writer = TeamWriter(db, env, self.team.id)
        writer.write(*acts)
        if has_rosters(self.team) and not has_rosters(writer.team) and not yes:
            _ask_for_outdated(db, view, writer.team)
        return writer.finish(strict=strict)


def invitation_act(saved: SavedInvitation) -> Link:
    """Convert a saved invitation to its entry in the team's log: public key and expiry time."""
    return Link(link_key(saved.content.secret).public, saved.content.expires)


def removal_rule(strict: bool) -> str:
    """Return the message that explains which work of people removed from a circle stays visible.

    If `strict`, only work already on this machine stays. Otherwise all that they wrote until now stays.
    """
    if strict:
        return (
            "only their work that is on this computer stays, and the rest is hidden until an admin accepts it"
        )
    return "what they wrote until now stays, also if it reaches this computer later"


def check_size(people: int) -> None:
    if people > MAX_PEOPLE:
        raise DomainError(ErrorCode.TOO_MANY, f"a team has at most {MAX_PEOPLE} people", "make a second one")


def conflict(message: str, hint: str | NextStep) -> DomainError:
    return DomainError(ErrorCode.CONFLICT, message, hint)


def refuse(
    view: PeopleView, people: Collection[AuthorId], fact: str, hint: str = "nothing was changed"
) -> None:
    """Raise the DomainError "NAME is `fact`", such as "Ann is not in Family", if `people` is not empty."""
    if people:
        raise conflict(f"{view.name(min(people))[0]} is {fact}", hint)


def question(consequence: str, otherwise: str, choices: tuple[Candidate, ...] = ()) -> DomainError:
    """Build the error that asks the user to confirm a risky action.

    `consequence` states the risk, and `otherwise` the safer step, such as "connect to a member first".
    """
    return DomainError(ErrorCode.UNCONFIRMED, consequence, Notice(otherwise, NextStep(Step.CONFIRM)), choices)


def _ask_for_outdated(db: Connection, view: PeopleView, team: Team) -> None:
    if old := lacking(db, team.members, Ability.TEAM_LOG):
        raise question(
            f"{view.listed(old)} would get nothing new of {team.name} until they update pkn",
            "ask them to update first",
        )
