"""Index of the names that people have in circles, typed as `aero/Chiara` or just `Chiara`."""

from collections.abc import Collection, Iterable, Mapping
from dataclasses import field
from functools import lru_cache
from itertools import count
from unicodedata import normalize

from pkn_protocol.naming import name_with_key
from pkn_protocol.records.ids import AuthorId, did_key
from pkn_protocol.records.names import MEMBER_NAME_BYTES, member_name
from pkn_protocol.teams.team import AnyCircle
from pkn_protocol.values import value_class
from pknd.social.trust.namesakes import name_skeleton
from pknd.social.trust.own_circles import PRIVATE, PUBLIC, TRUSTED

SELF_NAMES = ("me", "self", "you")
RESERVED_NAMES = frozenset({TRUSTED, PUBLIC, PRIVATE, *SELF_NAMES, "sealed", "everybody"})
"""Reserved words, which are never accepted as the name of a circle or a person."""
_NUMBER_SUFFIX_BYTES = 6
"""Bytes reserved in a name for a space and the number that tells namesakes apart."""


@value_class
class MemberNames:
    """Lookup between people and their names in circles. No two people share a name in `display_names`."""

    by_name: Mapping[str, set[AuthorId]] = field(default_factory=dict)
    display_names: Mapping[AuthorId, str] = field(default_factory=dict)

    def find_people(self, typed: str) -> list[AuthorId]:
        """List the people who match a typed name."""
        return sorted(self.by_name.get(normalise_name(typed), ()))


def index_member_names(circles: Collection[AnyCircle], used_names: Collection[str]) -> MemberNames:
    """Build the index of the names that people have in `circles`.

    A name in `used_names` already means somebody, so a member of that name is found only as `CIRCLE/NAME`. If
    a present and a former member have the same name, the name means the present member.
    """
    current: dict[str, set[AuthorId]] = {}
    former: dict[str, set[AuthorId]] = {}
    unusable = {
        *RESERVED_NAMES,
        *map(normalise_name, used_names),
        *(normalise_name(circle.all_names[0]) for circle in circles),
    }
    for circle in circles:
        people = circle.people
        for person, name in circle.names.items():
            for typed in (
                set(map(normalise_name, (name, *(f"{team}/{name}" for team in circle.all_names)))) - unusable
            ):
                if not typed.startswith(("did:", "z6mk")):
                    (current if person in people else former).setdefault(typed, set()).add(person)
    by_name = former | current
    names = [pair for circle in circles for pair in circle.names.items()]
    look_alikes = _find_look_alikes((*(name for _, name in names), *used_names, *SELF_NAMES))
    misleading = {name for _, name in names if name in look_alikes or contains_key(name)}
    display_names = {
        member: name
        for member, name in names
        if by_name.get(normalise_name(name)) == {member} and name not in misleading
    }
    people_by_name: dict[str, set[AuthorId]] = {}
    for member, name in names:
        people_by_name.setdefault(normalise_name(name), set()).add(member)
    for member, name in names:
        if member not in display_names and (
            len(people_by_name[normalise_name(name)]) > 1 or name in misleading
        ):
            display_names[member] = name_with_key(name, did_key(member))
            by_name[normalise_name(display_names[member])] = {member}
    return MemberNames(by_name, display_names)


def _find_look_alikes(names: Iterable[str]) -> set[str]:
    """Find the names that read like another one, but are typed differently."""
    names_by_look: dict[str, set[str]] = {}
    for name in names:
        names_by_look.setdefault(name_skeleton(name), set()).add(name)
    return {
        name for group in names_by_look.values() if len(set(map(normalise_name, group))) > 1 for name in group
    }


def unused_name(circle: AnyCircle, requested_name: str) -> str:
    """Return a new member's name, with a number appended if a present or former member has that name."""
    name = member_name(requested_name)
    used_names = {*map(normalise_name, circle.names.values())}
    if normalise_name(name) not in used_names:
        return name
    stem = name.encode()[: MEMBER_NAME_BYTES - _NUMBER_SUFFIX_BYTES].decode(errors="ignore").rstrip()
    return next(
        candidate for number in count(2) if normalise_name(candidate := f"{stem} {number}") not in used_names
    )


def contains_key(name: str) -> bool:
    """Tell whether a name could pass for a result of `name_with_key`."""
    return "z6mk" in name_skeleton(name)


@lru_cache(maxsize=4096)
def normalise_name(name: str) -> str:
    return normalize("NFKC", " ".join(name.split())).casefold()
