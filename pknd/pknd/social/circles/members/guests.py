"""Guests whom a used-up link did not admit, and links that admitted too many."""

import sqlite3
from collections.abc import Iterator, Mapping

from pkn_protocol.alerts import AlertKind
from pkn_protocol.amounts import count
from pkn_protocol.control.circles import Guest
from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.status import Alert
from pkn_protocol.records.ids import AuthorId, did_key
from pkn_protocol.teams.changes import GuestRequest
from pkn_protocol.teams.team import LogCircle
from pknd.base.errors import DomainError
from pknd.social.trust.audiences import circle_label
from pknd.social.trust.references import find_person, short_key
from pknd.social.trust.view import PeopleView
from pknd.storage.store.social.people import holder_of_petname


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


def find_guest(
    db: sqlite3.Connection, view: PeopleView, typed: str, waiting: Mapping[AuthorId, GuestRequest]
) -> AuthorId:
    """Resolve a guest's key. The usual advice for a claimed name, to trust that person, is wrong here."""
    keys = [short_key(guest) for guest, request in waiting.items() if request.name == typed]
    if keys and holder_of_petname(db, typed) is None:
        problem = f"{typed!r} is only a name that a guest claims"
        raise DomainError(ErrorCode.NO_SUCH_PERSON, problem, f"name the guest by the id: {', '.join(keys)}")
    return find_person(db, view, typed, waiting)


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
