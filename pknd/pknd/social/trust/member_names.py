"""Index of the names that people have in circles, typed as `aero/Chiara` or just `Chiara`."""

from __future__ import annotations

from collections.abc import Collection, Mapping
from dataclasses import field
from unicodedata import normalize

from pkn_protocol.records.ids import AuthorId
from pkn_protocol.teams.team import AnyCircle
from pkn_protocol.values import value_class
from pknd.social.trust.own_circles import PRIVATE, PUBLIC, TRUSTED

ME = ("me", "self", "you")
RESERVED = frozenset({TRUSTED, PUBLIC, PRIVATE, *ME, "sealed", "everybody"})
"""Reserved words, which are never accepted as the name of a circle or a person."""


@value_class
class MemberNames:
    """Lookup between people and their names in circles. `shown` has only the unambiguous names."""

    by_name: Mapping[str, set[AuthorId]] = field(default_factory=dict)
    shown: Mapping[AuthorId, str] = field(default_factory=dict)

    def called(self, typed: str) -> list[AuthorId]:
        """List the people who match a typed name."""
        return sorted(self.by_name.get(_folded(typed), ()))


def member_names(circles: Collection[AnyCircle], taken: Collection[str]) -> MemberNames:
    """Build the index. A name in `taken` works only as `CIRCLE/NAME`. Members win over former members."""
    present: dict[str, set[AuthorId]] = {}
    former: dict[str, set[AuthorId]] = {}
    unusable = {*RESERVED, *map(_folded, taken), *(_folded(circle.name) for circle in circles)}
    for circle in circles:
        people = circle.people
        for person, name in circle.names.items():
            for typed in {_folded(name), _folded(f"{circle.name}/{name}")} - unusable:
                if not typed.startswith(("did:", "z6mk")):
                    (present if person in people else former).setdefault(typed, set()).add(person)
    by_name = former | present
    names = (pair for circle in circles for pair in circle.names.items())
    return MemberNames(by_name, {one: name for one, name in names if by_name.get(_folded(name)) == {one}})


def _folded(name: str) -> str:
    return normalize("NFKC", " ".join(name.split())).casefold()
