"""Count of what an import leaves out or cannot convert, for its closing account."""

from __future__ import annotations

from collections import Counter
from dataclasses import dataclass, field

from pkn_protocol.control.work import Omission
from pkn_protocol.values import value_class

_MOST_NAMES = 1000
"""Limit on the names of one kind in a reply. The others are only counted."""
_NAME_CHARS = 200


@value_class
class OmissionKind:
    """Wording of one kind, as in "3 restricted pages: kept private; share each with `pkn edit`"."""

    one: str  # "restricted page"
    many: str  # "restricted pages"
    outcome: str  # What became of them, and why.
    cure: str = ""  # What the user can do about it.


@dataclass(slots=True)
class Omissions:
    _found: dict[OmissionKind, Counter[str]] = field(default_factory=dict)

    def add(self, kind: OmissionKind, name: str = "", count: int = 1) -> None:
        """Count cases of a kind. `name` tells the user which: a title, a file or a macro."""
        if count:
            self._found.setdefault(kind, Counter())[name[:_NAME_CHARS]] += count

    def update(self, other: Omissions) -> None:
        for kind, names in other._found.items():
            self._found.setdefault(kind, Counter()).update(names)

    def listed(self) -> tuple[Omission, ...]:
        """List the kinds for a reply, each with its most frequent names first."""
        return tuple(
            Omission(
                names.total(),
                kind.one if names.total() == 1 else kind.many,
                kind.outcome,
                kind.cure,
                tuple(name for name, _ in names.most_common(_MOST_NAMES) if name),
            )
            for kind, names in self._found.items()
        )
