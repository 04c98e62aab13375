"""The web addresses at which an imported wiki was, remembered for later imports of it."""

from __future__ import annotations

import os
import sqlite3
from collections.abc import Sequence
from hashlib import blake2b
from pathlib import Path
from typing import NamedTuple

from pknd.formats.capture.sites.sources import names_in
from pknd.library.sources.canonical_paths import EXPORTS_ROOT
from pknd.storage.store.settings import FORMER_ADDRESSES

_MAX_WIKIS = 100
_MAX_NAMES = 100
_MIN_SHARED_NAMES = 3


class _Wiki(NamedTuple):
    """The path and the names are hashes, since a retraction leaves none of them behind."""

    path: str
    audience: str | None
    names: list[str]
    addresses: list[str]


class FormerAddresses:
    """The addresses that the user has `given` now, or else gave before. Blocking."""

    def __init__(
        self, db: sqlite3.Connection | None = None, given: Sequence[str] = (), audience: str | None = None
    ) -> None:
        self._given, self._audience = given, audience
        self._known = [_Wiki(*row) for row in (FORMER_ADDRESSES.get(db) if db else None) or ()]
        self.has_changed = False

    def of(self, root: Path, place: Path) -> list[str]:
        """List the addresses of an imported folder. `place` is the path by which it is known."""
        if not self._given and not self._known:
            return []
        names = [_hash(name) for name in sorted(names_in(root))[:_MAX_NAMES]]
        if self._given:
            wiki = _Wiki(_hash(place), self._audience, names, [one for one in self._given if one])
            self._known = [wiki, *(one for one in self._known if one.path != wiki.path)][:_MAX_WIKIS]
            self.has_changed = True
            return wiki.addresses
        paths = {_hash(one) for one in (place, *place.parents)}
        same = (one for one in self._known if one.path in paths)
        # A newer copy may lie in another folder.
        alike = (
            one
            for one in self._known
            if one.audience == self._audience
            and len({*names} & {*one.names}) >= max(_MIN_SHARED_NAMES, len({*names, *one.names}) * 0.6)
        )
        return found.addresses if (found := next(same, None) or next(alike, None)) else []

    def of_export(self, program: str) -> list[str]:
        """List the addresses of the wiki whose exports go to this audience. Each has another file name."""
        place = EXPORTS_ROOT / program / (self._audience or "")
        return self.of(place, place)

    def keep(self, db: sqlite3.Connection) -> None:
        FORMER_ADDRESSES.put(db, self._known)


def _hash(name: str | Path) -> str:
    return blake2b(os.fsencode(name), digest_size=8).hexdigest()
