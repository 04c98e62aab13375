"""Validation of petnames, the user's own names for people, and defaults for those who have none."""

from __future__ import annotations

import sqlite3

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.people import Trust
from pkn_protocol.records.ids import AuthorId
from pkn_protocol.records.limits import NAME_BYTES
from pknd.base.errors import DomainError
from pknd.social.trust.references import is_known_key_prefix, looks_like_a_key
from pknd.social.trust.view import PeopleView
from pknd.storage.store.social.people import holder_of_petname, opinions, set_opinion

_RESERVED_NAMES = ("me", "self", "you")


def validate_petname(petname: str | None) -> str | None:
    """Return the petname on one line with single spaces, or None for None.

    Raises:
        DomainError: it cannot be told from something else that one may type.
    """
    if petname is None:
        return None
    name = " ".join(petname.split())
    if not name or not name.isprintable() or len(name.encode()) > NAME_BYTES:
        raise DomainError(ErrorCode.BAD_REQUEST, "a petname is one line of text", "choose a short name")
    if name.lower() in _RESERVED_NAMES:
        raise DomainError(ErrorCode.BAD_REQUEST, f"{name!r} means yourself", "choose another petname")
    if name.startswith(("did:", "z6Mk")) or looks_like_a_key(name):
        raise DomainError(
            ErrorCode.BAD_REQUEST, f"{name!r} looks like the beginning of a key", "choose another petname"
        )
    return name


def available_petnames(db: sqlite3.Connection, view: PeopleView) -> dict[AuthorId, str]:
    """Map trusted people without a petname to the name that they claim, if it means no other person."""
    petnames: dict[AuthorId, str] = {}
    used_names: set[str] = set()
    for author in sorted(view.trusted):
        if view.petname(author) is not None:
            continue
        try:
            name = validate_petname(view.names.get(author))
        except DomainError:
            continue
        if name is None or name.casefold() in used_names or holder_of_petname(db, name) is not None:
            continue
        if not is_known_key_prefix(db, name, view.me):
            petnames[author] = name
            used_names.add(name.casefold())
    return petnames


def assign_default_petnames(db: sqlite3.Connection, view: PeopleView, *, now: int) -> None:
    """Store the available claimed names as petnames, which stay if a person later claims another name."""
    stored_opinions = opinions(db)
    for author, name in available_petnames(db, view).items():
        # Another device may have changed the opinion since the view was read.
        if stored_opinions.get(author) == view.opinions[author]:
            set_opinion(db, author, Trust.TRUSTED, name, now)
