"""Checks and lookups of the names that a user types in circle commands."""

from __future__ import annotations

import sqlite3
from collections.abc import Sequence
from unicodedata import normalize

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.people import Trust
from pkn_protocol.control.steps import NextStep, Step
from pkn_protocol.records.ids import AuthorId, did_key
from pkn_protocol.records.rosters import (
    CIRCLE_NAME_BYTES,
    MEMBER_NAME_BYTES,
    is_circle_name,
    member_name,
)
from pkn_protocol.teams.team import AnyCircle
from pknd.base.errors import DomainError
from pknd.social.circles.continuations import offer_called
from pknd.social.circles.team_membership import conflict
from pknd.social.trust.audiences import circles_called, find_circle
from pknd.social.trust.member_names import RESERVED
from pknd.social.trust.references import find_person
from pknd.social.trust.view import PeopleView


def checked_name(typed: str) -> str:
    name = normalize("NFC", " ".join(typed.split()))
    if not is_circle_name(name) or name.startswith("-"):
        raise DomainError(
            ErrorCode.BAD_REQUEST,
            f"{typed[:80]!r} cannot be the name of a team",
            f"choose a short name without a slash; it has at most {CIRCLE_NAME_BYTES} bytes",
        )
    if name.casefold() in RESERVED or name.startswith(("did:", "z6Mk")):
        raise DomainError(ErrorCode.BAD_REQUEST, f"{name!r} means something else", "choose another name")
    return name


def checked_member_name(typed: str) -> str:
    name = normalize("NFC", " ".join(typed.split()))
    if not name or name != member_name(name) or name.casefold() in RESERVED:
        raise DomainError(
            ErrorCode.BAD_REQUEST,
            f"{typed[:80]!r} cannot be a name in a team",
            f"choose a name without a slash, of at most {MEMBER_NAME_BYTES} bytes",
        )
    return name


def found_people(
    db: sqlite3.Connection, view: PeopleView, refs: Sequence[str], *, blocked: bool = False
) -> list[AuthorId]:
    """Look up the people whose names (`refs`) the user typed in a circle command.

    Raise DomainError for the user's own name, and for a blocked person unless `blocked` is True.
    """
    found = list(dict.fromkeys(find_person(db, view, ref) for ref in refs))
    for person in found:
        if person == view.me:
            raise conflict(
                "you cannot add or remove yourself", "name other people, or leave or delete the team"
            )
        if view.trust(person) is Trust.BLOCKED and not blocked:
            raise conflict(
                f"{view.name(person)[0]} is blocked",
                NextStep(Step.UNBLOCK_PERSON, {"person": did_key(person)}),
            )
    return found


def any_circle(db: sqlite3.Connection, view: PeopleView, ref: str) -> AnyCircle:
    """Find a circle by name. Search the user's circles first, then the circles that the user could join."""
    try:
        return find_circle(view, ref)
    except DomainError as error:
        if error.code != ErrorCode.NO_SUCH_CIRCLE:
            raise
        if not circles_called(view.offered, view, ref) and (offer := offer_called(db, view, ref)):
            return offer
        return find_circle(view, ref, view.offered)
