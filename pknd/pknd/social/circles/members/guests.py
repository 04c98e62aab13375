"""Guests whom a used-up link did not admit, and links that admitted too many."""

from __future__ import annotations

from collections.abc import Iterator

from pkn_protocol.alerts import AlertKind
from pkn_protocol.amounts import count
from pkn_protocol.control.circles import Guest
from pkn_protocol.control.status import Alert
from pkn_protocol.records.ids import did_key
from pkn_protocol.teams.team import LogCircle
from pknd.social.trust.audiences import circle_label
from pknd.social.trust.view import PeopleView


def list_guests(view: PeopleView, now: int, circle: str | None = None) -> tuple[Guest, ...]:
    """List the guests who wait for the user's answer as an admin, in one team or in all."""
    return tuple(
        Guest(
            did_key(person),
            view.given_names.get(person) or view.distinct_name(person, request.name or "no name"),
            person not in view.given_names,
            circle_label(view, team),
            request.key in team.reader_links,
        )
        for team in _managed_teams(view)
        if circle in (None, team.id)
        for person, request in team.waiting_guests(now).items()
        if person not in view.blocked
    )


def guest_alerts(view: PeopleView, now: int) -> Iterator[Alert]:
    for team in _managed_teams(view):
        name = circle_label(view, team)
        if guests := list_guests(view, now, team.id):
            text = (
                f"{count(len(guests), 'guest asks', 'guests ask')} to join {name} by a link that is used up"
            )
            yield AlertKind.CIRCLE_RETURN.fault(text, circle=name)
        if team.surplus:
            text = (
                f"a link let too many people into {name}, since admins' computers were apart: "
                f"{view.join_names(team.surplus)}"
            )
            yield AlertKind.CIRCLE_SURPLUS.fault(text, circle=name)


def _managed_teams(view: PeopleView) -> list[LogCircle]:
    return [team for team in view.teams.values() if team.id in view.circles and view.me in team.admins]
