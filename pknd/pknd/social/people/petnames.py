"""Petnames (the user's own nicknames for people): their validation, and default petnames."""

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
    """Return the petname on one line with single spaces. Return None if `petname` is None.

    Raises:
        DomainError: the petname is not a short line of text, is a word for the user such as "me", or looks
            like a key.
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
    """Propose a default petname for each trusted person who has no petname.

    The proposal is the name in the person's own profile. A person is left out if that name is no valid
    petname, or already refers to somebody else.
    """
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
    """Store the default petnames that `available_petnames` proposes.

    A stored petname stays the same if the person later changes the name in their profile.
    """
    stored_opinions = opinions(db)
    for author, name in available_petnames(db, view).items():
        # Another device may have changed the opinion since the view was read.
        if stored_opinions.get(author) == view.opinions[author]:
            set_opinion(db, author, Trust.TRUSTED, name, now)
