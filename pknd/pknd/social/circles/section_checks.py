"""Checks and user-facing messages for a team's sections."""

from __future__ import annotations

from collections.abc import Collection, Iterator
from dataclasses import replace
from sqlite3 import Connection

from pkn_protocol.control.status import Alert
from pkn_protocol.control.steps import NextStep, Notice, Step
from pkn_protocol.records.ids import AuthorId
from pkn_protocol.records.rosters import named_circle
from pkn_protocol.teams.sections import followed_team
from pkn_protocol.teams.team import AnyCircle
from pknd.social.circles.legacy.abilities import Ability, lacking
from pknd.social.circles.sections import stored_due
from pknd.social.circles.team_membership import conflict, refuse
from pknd.social.trust.audiences import audience_label, circle_label, circles_called
from pknd.social.trust.view import PeopleView
from pknd.storage.environment import Environment
from pknd.storage.store.social.teams import known_circle, team_of


def check_new_section(
    db: Connection, env: Environment, view: PeopleView, name: str, team: AnyCircle, people: list[AuthorId]
) -> None:
    """Raise DomainError unless the user can make this section now."""
    if (outer := followed_team(team)) is not None:
        raise conflict(f"{team.name} is a section itself", f"make it in {audience_label(view, outer)}")
    # A deleted circle of this name has the same audience, and its items would come along.
    if circles_called(view.circles, view, name) or known_circle(db, named_circle(view.me, name)):
        raise conflict(f"{name!r} is or was the name of a team of yours", "choose another name")
    if env.store.pause.is_active:
        raise conflict(
            "a new section must wait while sharing is paused", "review this computer's state first"
        )
    if lacking(db, [view.me], Ability.TEAM_LOG):
        raise conflict(
            "a section needs a newer pkn on another computer of yours",
            "update and connect it, or remove that device",
        )
    _check_colleagues(db, view, team, people)


def check_newcomers(db: Connection, view: PeopleView, circle: AnyCircle, people: list[AuthorId]) -> None:
    """Raise DomainError if `circle` is a section and any of `people` may not be added to it."""
    if (audience := followed_team(circle)) is None:
        return
    if (team := known_circle(db, audience)) is None:
        raise conflict(f"this computer lacks the team of {circle.name}", "connect to a member first")
    _check_colleagues(db, view, team, people)


def _check_colleagues(db: Connection, view: PeopleView, team: AnyCircle, people: list[AuthorId]) -> None:
    refuse(view, set(people) - team.people, f"not in {team.name}", "only its members can be in its sections")
    refuse(
        view,
        lacking(db, people, Ability.TEAM_LOG),
        "using a pkn that is too old for a section",
        "ask them to update it",
    )


def check_linkable(view: PeopleView, circle: AnyCircle) -> None:
    """Raise DomainError if a circle is a section, since sections have no invitation links."""
    if (team := followed_team(circle)) is not None:
        raise conflict(
            f"{circle.name} is a section, and has no links",
            f"invite people to {audience_label(view, team)}, and then add them to {circle.name}",
        )


def check_leaving_team(view: PeopleView, team: AnyCircle) -> None:
    """Raise DomainError if the user is the last admin of a section of `team` that has other members."""
    for one in view.sections_of(team.id):
        if view.members(one.id) & one.admins == {view.me} and view.readers(one.id):
            raise conflict(
                f"you are the last admin of the section {one.name}",
                "name another admin of it first, or delete it",
            )


def check_not_waiting(db: Connection, view: PeopleView, audience: str) -> None:
    """Raise DomainError if `audience` is a section that still lists a person who is not in its team."""
    section = team_of(db, audience)
    if section is not None and (due := stored_due(db, section)):
        # All is in the message, since the editor in the browser shows no hint.
        raise conflict(waiting_words(view, section, due), "")


def waiting_words(view: PeopleView, section: AnyCircle, due: frozenset[AuthorId]) -> str:
    """Explain that a section is read-only until the people in `due`, who are not in its team, are removed."""
    team, admins = audience_label(view, followed_team(section) or ""), section.admins - due
    who = f"{view.listed(due)}, who {'is' if len(due) == 1 else 'are'} not in {team}"
    fact = f"nothing can be written in {section.name} while it lists {who}"
    if view.me in admins:
        return f"{fact}; remove them from {section.name}"
    if admins:
        return f"{fact}; it waits for {view.listed(admins, ' or ')} to come online and remove them"
    return f"{fact}; no other admin is left, so a member has to continue the team {section.name}"


def waiting_alerts(view: PeopleView) -> list[Alert]:
    def alert(section: AnyCircle, due: frozenset[AuthorId]) -> Alert:
        told = Alert("circle-waiting", waiting_words(view, section, due))
        step = NextStep(Step.CONTINUE_CIRCLE, {"circle": circle_label(view, section)})
        return told if section.admins - due else replace(told, next=Notice("agree on who does it", step))

    return [alert(view.circles[one], due) for one, due in view.due.items() if one in view.circles]


def other_circles(
    before: PeopleView, view: PeopleView, circle: AnyCircle, people: Collection[AuthorId]
) -> Iterator[str]:
    """Yield messages that say which sections removed people lose, and which circles they are still in."""
    left = [one for one in before.sections_of(circle.id) if not one.people.isdisjoint(people)]
    if done := [circle_label(view, one) for one in left if one.id not in view.due]:
        yield f"they are also out of its {'sections' if done[1:] else 'section'} {', '.join(sorted(done))}"
    for one in left:
        if one.id in view.due:
            yield waiting_words(view, one, view.due[one.id])
    for person in sorted(people, key=view.name):
        if kept := [audience_label(view, one) for one in view.circles if person in view.members(one)]:
            yield f"{view.name(person)[0]} is still in {', '.join(sorted(kept))}, and goes on reading there"


def under_their_teams(circles: Collection[AnyCircle]) -> list[AnyCircle]:
    """Sort circles so that each section follows its team. Keep the order otherwise."""
    places = {one.id: place for place, one in enumerate(circles)}

    def place(one: AnyCircle) -> tuple[int, bool]:
        team = followed_team(one) or ""
        return places.get(team, places[one.id]), team in places

    return sorted(circles, key=place)
