"""The other side of a relationship: whether a person has trusted the user, and who has the user's writing."""

from collections.abc import Iterable

from pkn_protocol.control.people import Person, Trust
from pkn_protocol.naming import name_person
from pkn_protocol.readership_words import ReaderWords, not_trusted_yet
from pknd.frontends.web.common.words import format_relative_time


def reader_words(now: int) -> ReaderWords:
    return ReaderWords(
        str, lambda time: format_relative_time(time, now), "deleted page or file", "deleted pages and files"
    )


def describe_missing_trust(people: Iterable[Person]) -> str:
    """Name the friends who have not trusted the user, or return an empty text."""
    waiting = [person for person in people if person.trust is Trust.TRUSTED and person.trusted_you is False]
    if not waiting:
        return ""
    sentence = not_trusted_yet([str(name_person(person)) for person in waiting])
    return f"{sentence}, so you cannot read their notes for friends."
