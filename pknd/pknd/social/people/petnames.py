"""Petnames (the user's own nicknames for people): their validation, and default petnames."""

import math
import sqlite3
from collections.abc import Collection, Iterable, Mapping
from itertools import chain, count

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.people import Trust
from pkn_protocol.records.ids import AuthorId
from pkn_protocol.records.limits import NAME_BYTES
from pknd.base.errors import DomainError
from pknd.social.trust.member_names import contains_key
from pknd.social.trust.namesakes import name_skeleton
from pknd.social.trust.references import is_known_key_prefix, looks_like_a_key
from pknd.social.trust.view import PeopleView
from pknd.storage.config.settings import AUDIENCES, is_printable_name
from pknd.storage.store.social.peers import last_heard_times
from pknd.storage.store.social.people import holder_of_petname, opinions, set_opinion

_RESERVED_NAMES = ("me", "self", "you")
_MAX_NEW_NAME_CHARS = 64
"""A longer name does not fit a line of a list."""
_MAX_STEM_CHARS = 48
"""Length to which a name is cut before a number or "(old)" is added."""


def validate_petname(petname: str | None) -> str | None:
    """Return the petname on one line with single spaces. Return None if `petname` is None.

    Raises:
        DomainError: the petname is not a short line of text, is a word for the user such as "me", or looks
            like a key.
    """
    if petname is None:
        return None
    name = " ".join(petname.split())
    if not name or not is_printable_name(name) or len(name.encode()) > NAME_BYTES:
        raise DomainError(ErrorCode.BAD_REQUEST, "a name is one line of text", "choose a short name")
    if name.lower() in _RESERVED_NAMES:
        raise DomainError(ErrorCode.BAD_REQUEST, f"{name!r} means yourself", "choose another name")
    if name.startswith(("did:", "z6Mk")) or looks_like_a_key(name):
        raise DomainError(
            ErrorCode.BAD_REQUEST, f"{name!r} looks like the beginning of an id", "choose another name"
        )
    return name


def validate_new_petname(petname: str | None) -> str | None:
    """Like `validate_petname`, for a name that is given now. One from an earlier release stays valid."""
    name = validate_petname(petname)
    if name is not None and len(name) > _MAX_NEW_NAME_CHARS:
        problem = f"a name has at most {_MAX_NEW_NAME_CHARS} characters"
        raise DomainError(ErrorCode.BAD_REQUEST, problem, "choose a shorter one")
    if name is not None and name.lower() in AUDIENCES:
        raise DomainError(ErrorCode.BAD_REQUEST, f"{name!r} names a kind of readers", "choose another name")
    return name


def available_petnames(db: sqlite3.Connection, view: PeopleView) -> dict[AuthorId, str]:
    """Propose a default petname for each trusted person who has no petname.

    The proposal is the name in the person's own profile, with a number if that name already means somebody
    else. A person is left out if that name is no valid petname.
    """
    petnames: dict[AuthorId, str] = {}
    for author in sorted(view.trusted):
        if view.petname(author) is None and (name := propose_petname(db, view, author, petnames.values())):
            petnames[author] = name
    return petnames


def propose_petname(
    db: sqlite3.Connection, view: PeopleView, person: AuthorId, proposed: Iterable[str] = ()
) -> str | None:
    """Propose a petname that reads like no other person's name, and like none of `proposed`."""
    try:
        name = validate_new_petname(view.names.get(person))
    except DomainError:
        return None
    if name is None or contains_key(name) or is_known_key_prefix(db, name, view.me):
        return None
    return _unused_petname(db, view, person, name, proposed)


def retired_petname(db: sqlite3.Connection, view: PeopleView, friend: AuthorId) -> str:
    """Return a petname for a friend's old key, such as "Dev (old)". That key's notes stay recognisable."""
    return _unused_petname(db, view, friend, f"{view.name(friend)[0][:_MAX_STEM_CHARS]} (old)")


def _unused_petname(
    db: sqlite3.Connection, view: PeopleView, person: AuthorId, name: str, proposed: Iterable[str] = ()
) -> str:
    """Return `name`, or the first of "NAME 2", "NAME 3" and so on that reads like nobody else's name."""
    proposed_skeletons = set(map(name_skeleton, proposed))
    numbered_names = (f"{name[:_MAX_STEM_CHARS]} {number}" for number in count(2))
    return next(
        candidate
        for candidate in chain([name], numbered_names)
        if name_skeleton(candidate) not in proposed_skeletons
        and view.namesakes.given_to(candidate) <= {person}
        and holder_of_petname(db, candidate) in (None, person)
    )


def find_replaceable_friend(
    view: PeopleView, person: AuthorId, online: Collection[AuthorId], last_seen: Mapping[AuthorId, int]
) -> AuthorId | None:
    """Find the friend whom `person` may be with a new key: a namesake who was not heard from since.

    This is only a guess, on which the user may be asked.
    """
    name = view.names.get(person)
    is_named_by_user = person in view.trusted and view.petname(person) == view.chosen_petnames.get(person)
    if not name or view.trust(person) in (Trust.SELF, Trust.BLOCKED) or is_named_by_user:
        return None
    seen_at = math.inf if person in online else last_seen.get(person, 0)
    friends = [
        friend
        for friend in view.namesakes.known_as(name) & view.trusted
        if friend != person and friend not in online and last_seen.get(friend, 0) < seen_at
    ]
    return min(friends, key=view.name, default=None)


def warn_of_lost_key(
    db: sqlite3.Connection, view: PeopleView, audience: str | None, online: Collection[AuthorId]
) -> tuple[str, ...]:
    """Warn that an item for a named friend may wait for a key that this friend has lost."""
    readers = view.addressees(audience or "") & view.trusted
    if not readers:
        return ()
    last_seen = last_heard_times(db)
    return tuple(
        f"{view.label(friend)} claims the name of {view.label(reader)} too, and was seen more recently; "
        "this item is not for that newer id"
        for friend in sorted(view.trusted - readers)
        if (reader := find_replaceable_friend(view, friend, online, last_seen)) and reader in readers
    )


def assign_default_petnames(db: sqlite3.Connection, view: PeopleView, *, now: int) -> None:
    """Store the default petnames that `available_petnames` proposes.

    A stored petname stays the same if the person later changes the name in their profile.
    """
    stored_opinions = opinions(db)
    for author, name in available_petnames(db, view).items():
        # Another device may have changed the opinion since the view was read.
        if stored_opinions.get(author) == view.opinions[author]:
            set_opinion(db, author, Trust.TRUSTED, name, now)
