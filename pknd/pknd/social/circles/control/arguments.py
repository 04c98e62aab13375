"""Checks and lookups of the names that a user types in circle commands."""

import sqlite3
from collections.abc import Sequence
from unicodedata import normalize

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.people import Trust
from pkn_protocol.control.steps import NextStep, Step
from pkn_protocol.records.ids import AuthorId, did_key
from pkn_protocol.records.names import (
    CIRCLE_NAME_BYTES,
    MEMBER_NAME_BYTES,
    may_write_circle_name,
    member_name,
)
from pkn_protocol.teams.team import AnyCircle
from pknd.base.errors import DomainError
from pknd.social.circles.teams.continuations import find_offer
from pknd.social.circles.teams.team_membership import conflict_error
from pknd.social.trust.audiences import find_audience, find_circle, match_circles
from pknd.social.trust.member_names import RESERVED_NAMES
from pknd.social.trust.references import find_person
from pknd.social.trust.view import PeopleView


def validate_circle_name(typed_name: str) -> str:
    """Return a circle's name in normalised form. Raise DomainError if it is invalid or reserved."""
    name = normalize("NFC", " ".join(typed_name.split()))
    if not may_write_circle_name(name) or name.startswith("-"):
        raise _bad_name(f"{typed_name[:80]!r} cannot be the name of a team", name, CIRCLE_NAME_BYTES)
    if name.casefold() in RESERVED_NAMES or name.startswith(("did:", "z6Mk")):
        raise DomainError(ErrorCode.BAD_REQUEST, f"{name!r} means something else", "choose another name")
    return name


def check_name_is_free(view: PeopleView, circle: AnyCircle, name: str) -> None:
    """Refuse a new name for a circle that means, or once meant, other readers."""
    others = {**view.left_circles, **view.joinable_circles, **view.circles}
    del others[circle.id]
    if match_circles(others, view, name):
        raise conflict_error(f"{name!r} is or was the name of another team", "choose another name")
    try:
        audience = find_audience(view, name)
    except DomainError as error:
        audience = "" if error.code == ErrorCode.AMBIGUOUS else circle.id
    if audience != circle.id:
        raise conflict_error(f"{name!r} already means other people", "choose another name")


def validate_member_name(typed_name: str) -> str:
    """Return a member's name in normalised form. Raise DomainError if it is invalid or reserved."""
    name = normalize("NFC", " ".join(typed_name.split()))
    if not name or name != member_name(name) or name.casefold() in RESERVED_NAMES:
        raise _bad_name(f"{typed_name[:80]!r} cannot be a name in a team", name, MEMBER_NAME_BYTES)
    return name


def _bad_name(problem: str, name: str, max_bytes: int) -> DomainError:
    is_too_long = len(name.encode(errors="replace")) > max_bytes
    hint = "choose a shorter one" if is_too_long else "choose another, without a slash or very new emoji"
    return DomainError(ErrorCode.BAD_REQUEST, problem, hint)


def resolve_people(
    db: sqlite3.Connection, view: PeopleView, refs: Sequence[str], *, allow_blocked: bool = False
) -> list[AuthorId]:
    """Look up the people whose names (`refs`) the user typed in a circle command.

    Raise DomainError for the user's own name, and for a blocked person unless `allow_blocked` is True.
    """
    people = list(dict.fromkeys(find_person(db, view, ref) for ref in refs))
    for person in people:
        if person == view.me:
            raise conflict_error(
                "you cannot add or remove yourself", "name other people, or leave or delete the team"
            )
        if view.trust(person) is Trust.BLOCKED and not allow_blocked:
            raise conflict_error(
                f"{view.label(person)} is blocked",
                NextStep(Step.UNBLOCK_PERSON, {"person": did_key(person)}),
            )
    return people


def find_any_circle(db: sqlite3.Connection, view: PeopleView, ref: str) -> AnyCircle:
    """Find a circle by name. Search the user's circles first, then the circles that the user could join."""
    try:
        return find_circle(view, ref)
    except DomainError as error:
        if error.code != ErrorCode.NO_SUCH_CIRCLE:
            raise
        if not match_circles(view.joinable_circles, view, ref) and (offer := find_offer(db, view, ref)):
            return offer
        return find_circle(view, ref, view.joinable_circles)
