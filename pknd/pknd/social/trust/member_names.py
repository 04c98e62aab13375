"""Index of the names that people have in circles, typed as `aero/Chiara` or just `Chiara`."""

from __future__ import annotations

from collections.abc import Collection, Mapping
from dataclasses import field
from functools import lru_cache
from itertools import count
from unicodedata import normalize

from pkn_protocol.records.ids import AuthorId, did_key
from pkn_protocol.records.rosters import MEMBER_NAME_BYTES, member_name
from pkn_protocol.teams.team import AnyCircle
from pkn_protocol.values import value_class
from pknd.social.trust.own_circles import PRIVATE, PUBLIC, TRUSTED

ME = ("me", "self", "you")
RESERVED = frozenset({TRUSTED, PUBLIC, PRIVATE, *ME, "sealed", "everybody"})
"""Reserved words, which are never accepted as the name of a circle or a person."""
_NUMBER_BYTES = 6
"""Room in a name for a space and the number of a namesake."""


@value_class
class MemberNames:
    """Lookup between people and their names in circles. No two people share a name in `shown`."""

    by_name: Mapping[str, set[AuthorId]] = field(default_factory=dict)
    shown: Mapping[AuthorId, str] = field(default_factory=dict)

    def called(self, typed: str) -> list[AuthorId]:
        """List the people who match a typed name."""
        return sorted(self.by_name.get(folded(typed), ()))


def member_names(circles: Collection[AnyCircle], taken: Collection[str]) -> MemberNames:
    """Build the index. A name in `taken` works only as `CIRCLE/NAME`. Members win over former members."""
    present: dict[str, set[AuthorId]] = {}
    former: dict[str, set[AuthorId]] = {}
    unusable = {*RESERVED, *map(folded, taken), *(folded(circle.name) for circle in circles)}
    for circle in circles:
        people = circle.people
        for person, name in circle.names.items():
            for typed in {folded(name), folded(f"{circle.name}/{name}")} - unusable:
                if not typed.startswith(("did:", "z6mk")):
                    (present if person in people else former).setdefault(typed, set()).add(person)
    by_name = former | present
    names = [pair for circle in circles for pair in circle.names.items()]
    shown = {one: name for one, name in names if by_name.get(folded(name)) == {one} and not _has_key(name)}
    bearers: dict[str, set[AuthorId]] = {}
    for one, name in names:
        bearers.setdefault(folded(name), set()).add(one)
    for one, name in names:
        if one not in shown and (len(bearers[folded(name)]) > 1 or _has_key(name)):
            shown[one] = with_key(name, one)
            by_name[folded(shown[one])] = {one}
    return MemberNames(by_name, shown)


def with_key(name: str, person: AuthorId) -> str:
    """Tell a person from their namesakes by the beginning of their key."""
    return f"{name} ({did_key(person)[8:20]})"


def unused_name(circle: AnyCircle, wanted: str) -> str:
    """Number a newcomer's name if a present or former member has it."""
    name, used = member_name(wanted), {*map(folded, circle.names.values())}
    if folded(name) not in used:
        return name
    stem = name.encode()[: MEMBER_NAME_BYTES - _NUMBER_BYTES].decode(errors="ignore").rstrip()
    return next(one for number in count(2) if folded(one := f"{stem} {number}") not in used)


def _has_key(name: str) -> bool:
    """Tell whether a name could pass for a result of `with_key`."""
    return "z6mk" in folded(name)


@lru_cache(maxsize=4096)
def folded(name: str) -> str:
    return normalize("NFKC", " ".join(name.split())).casefold()
