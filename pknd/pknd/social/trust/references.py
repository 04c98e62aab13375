"""Lookup of a person by what the user types.

The text may be a petname, a name in a circle, or the beginning of the person's key or of a device's key.
"""

import re
import sqlite3
from collections.abc import Iterable, Mapping

from pkn_protocol.control.errors import Candidate, ErrorCode
from pkn_protocol.control.steps import NextStep, Notice, Step
from pkn_protocol.records.ids import AuthorId, BadId, did_key, parse_did_key
from pknd.base.errors import DomainError
from pknd.social.trust.audiences import explain_friends_claim, find_member
from pknd.social.trust.view import PeopleView
from pknd.storage.store.social.people import (
    authors_by_device_prefix,
    holder_of_petname,
    known_authors,
    listed_authors,
)

_KEY_PREFIX = "z6Mk"
_MIN_KEY_CHARS = 8
_SELF_NAMES = ("me", "self")
# A typed key has 8 characters or more. A person's name with a number at its end is no key.
_BASE58_PATTERN = re.compile(r"[1-9A-HJ-NP-Za-km-z]{8,}")
_DEVICE_KEY_PATTERN = re.compile(r"[0-9a-f]{12,64}")
"""Pattern for a device's key, or for a prefix at least as long as the one that `pkn peers` shows.

A shorter prefix is refused, because an attacker could generate a key that matches it.
"""
_MAX_KEY_PREFIX_CHARS = 55
"""Text up to this length is only a prefix of a key. A whole did:key has 56 or 57 characters."""


def find_person(
    db: sqlite3.Connection, view: PeopleView, typed: str, strangers: Iterable[AuthorId] = ()
) -> AuthorId:
    """Resolve a typed name or key to a person, who may also be one of these `strangers`.

    The name in a person's own profile is an unverified claim, and never matches. The error suggests such
    people instead.

    Raises:
        DomainError: the text is unknown, ambiguous, too short for a key, or only a claimed name.
    """
    text = typed.strip()
    if (petname_holder := holder_of_petname(db, text)) is not None:
        return petname_holder
    if text.lower() in _SELF_NAMES:
        return view.me
    people_by_key = {did_key(author): author for author in {*known_authors(db), *strangers, view.me}}
    if text.startswith("did:key:") and len(text) > _MAX_KEY_PREFIX_CHARS:
        # A whole key names its person even before anything of theirs is here.
        try:
            return parse_did_key(text)
        except BadId as error:
            raise DomainError(ErrorCode.BAD_REFERENCE, f"{typed!r} is not a person's id: {error}") from error
    prefix = text.removeprefix("did:key:").removeprefix(_KEY_PREFIX)
    if len(prefix) >= _MIN_KEY_CHARS:
        matching_keys = [key for key in sorted(people_by_key) if _key_starts_with(key, prefix)]
        if _DEVICE_KEY_PATTERN.fullmatch(text):
            matching_keys = sorted({*matching_keys, *map(did_key, authors_by_device_prefix(db, text))})
        if len(matching_keys) == 1:
            return people_by_key[matching_keys[0]]
        if matching_keys:
            raise DomainError(
                ErrorCode.AMBIGUOUS,
                f"{typed!r} matches {len(matching_keys)} people",
                "type more of it",
                tuple(_build_person_candidate(view, people_by_key[key]) for key in matching_keys[:10]),
            )
    if (member := find_member(view, text)) is not None:
        return member
    # A partner's leads must not make the name of a listed person ambiguous.
    listed_names = {author: view.names[author] for author in listed_authors(db) & view.names.keys()}
    if claimants := _match_claimed_name(listed_names, text) or _match_claimed_name(view.names, text):
        if friends := [claimant for claimant in claimants if claimant in view.trusted]:
            raise DomainError(
                ErrorCode.NO_SUCH_PERSON,
                explain_friends_claim(view, text, friends),
                "type the name that you gave them, or their id",
                tuple(_build_person_candidate(view, author) for author in claimants[:10]),
            )
        key = short_key(claimants[0]) if len(claimants) == 1 else "ID"
        raise DomainError(
            ErrorCode.NO_SUCH_PERSON,
            f"{typed!r} is only a name that somebody claims",
            Notice("use their id", NextStep(Step.NAME_PERSON, {"person": key})),
            tuple(_build_person_candidate(view, author) for author in claimants[:10]),
        )
    if len(prefix) < _MIN_KEY_CHARS and (
        prefix != text or any(_key_starts_with(key, prefix) for key in people_by_key)
    ):
        raise DomainError(
            ErrorCode.BAD_REFERENCE,
            f"{typed!r} is too short for a person's id",
            Notice(
                f"type {_MIN_KEY_CHARS} or more characters after {_KEY_PREFIX}", NextStep(Step.LIST_PEOPLE)
            ),
        )
    raise DomainError(
        ErrorCode.NO_SUCH_PERSON,
        f"no person matches {typed!r}",
        NextStep(Step.LIST_PEOPLE),
    )


def find_author(
    db: sqlite3.Connection, view: PeopleView, typed: str, names: Mapping[AuthorId, str]
) -> AuthorId:
    """Resolve a typed name or key to a person, for use in a filter.

    A filter grants no access. So, unlike in `find_person`, the unverified name in a person's own profile
    matches too. `names` has further such names, besides those in the view.
    """
    try:
        return find_person(db, view, typed)
    except DomainError as error:
        names = {**names, **view.names}
        prefix = typed.removeprefix("did:key:").removeprefix(_KEY_PREFIX)
        by_key = [
            author
            for author in names
            if len(prefix) >= _MIN_KEY_CHARS and _key_starts_with(did_key(author), prefix)
        ]
        matches = by_key or _match_claimed_name(names, typed)
        if error.code is ErrorCode.AMBIGUOUS or not matches:
            raise
        if len(matches) == 1:
            return matches[0]
        candidates = tuple(Candidate(short_key(author), names[author]) for author in matches[:10])
        message = f"{len(matches)} people call themselves {typed!r}"
        raise DomainError(ErrorCode.AMBIGUOUS, message, "type the person's id", candidates) from error


def strip_name_marks(typed: str) -> str:
    """Return the bare name in a pasted `“Bea” (unverified)`."""
    return typed.strip().removesuffix(" (unverified)").strip("“”")


def _match_claimed_name(names: Mapping[AuthorId, str], typed: str) -> list[AuthorId]:
    # People also type first names.
    query = strip_name_marks(typed).casefold()
    exact_matches = [author for author, name in names.items() if name.casefold() == query]
    return exact_matches or [author for author, name in names.items() if query in name.casefold().split()]


def is_known_key_prefix(db: sqlite3.Connection, name: str, me: AuthorId) -> bool:
    """Tell whether a name is also a prefix of a known person's key."""
    return len(name) >= _MIN_KEY_CHARS and any(
        _key_starts_with(did_key(author), name) for author in {*known_authors(db), me}
    )


def _key_starts_with(key: str, prefix: str) -> bool:
    return key.startswith(f"did:key:{_KEY_PREFIX}{prefix}")


def looks_like_a_key(name: str) -> bool:
    """Tell whether a name resembles part of a key: base58 with mixed case and a digit before a letter."""
    return (
        _BASE58_PATTERN.fullmatch(name) is not None
        and re.search(r"[a-z]", name) is not None
        and re.search(r".[A-Z]", name) is not None
        and re.search(r"\d.*[A-Za-z]", name) is not None
    )


def short_key(author: AuthorId) -> str:
    """Return the prefix of a person's key that tables show. It is long enough to type as a reference."""
    return did_key(author).removeprefix("did:key:")[: len(_KEY_PREFIX) + _MIN_KEY_CHARS]


def _build_person_candidate(view: PeopleView, author: AuthorId) -> Candidate:
    return Candidate(short_key(author), view.names.get(author, ""))
