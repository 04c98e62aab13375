"""The former web addresses of an imported wiki, remembered for later imports of it."""

import os
import sqlite3
from collections.abc import Sequence
from hashlib import blake2b
from pathlib import Path
from typing import NamedTuple

from pknd.formats.capture.sites.sources import list_folder_names
from pknd.storage.store.settings import FORMER_ADDRESSES
from pknd.storage.store.sources.canonical_paths import EXPORTS_ROOT

_MAX_WIKIS = 100
_MAX_COMPARED_FILE_NAMES = 100
_MIN_COMMON_FILE_NAMES = 3


class _KnownWiki(NamedTuple):
    """A wiki whose former web addresses are remembered.

    Its path and file names are stored as hashes, since no name may remain after its item is retracted.
    """

    path: str
    audience: str | None
    names: list[str]
    addresses: list[str]


class FormerAddresses:
    """Lookup of a wiki's former web addresses. All methods block.

    If the user gave `new_addresses` for this import, a lookup returns these. If not, it returns the addresses
    that the user gave for an earlier import of the same wiki.
    """

    def __init__(
        self,
        db: sqlite3.Connection | None = None,
        new_addresses: Sequence[str] = (),
        audience: str | None = None,
    ) -> None:
        self._new_addresses = new_addresses
        self._audience = audience
        self._known_wikis = [_KnownWiki(*row) for row in (FORMER_ADDRESSES.get(db) if db else None) or ()]
        self.has_changed = False

    def for_folder(self, root: Path, stable_path: Path) -> list[str]:
        """Return the former web addresses of the wiki in an imported folder.

        Newly given addresses are remembered under `stable_path`, which identifies the folder from one import
        to the next.
        """
        if not self._new_addresses and not self._known_wikis:
            return []
        name_hashes = [_hash(name) for name in sorted(list_folder_names(root))[:_MAX_COMPARED_FILE_NAMES]]
        if self._new_addresses:
            wiki = _KnownWiki(
                _hash(stable_path),
                self._audience,
                name_hashes,
                [address for address in self._new_addresses if address],
            )
            self._known_wikis = [
                wiki,
                *(other_wiki for other_wiki in self._known_wikis if other_wiki.path != wiki.path),
            ][:_MAX_WIKIS]
            self.has_changed = True
            return wiki.addresses
        path_hashes = {_hash(folder) for folder in (stable_path, *stable_path.parents)}
        same_path = (known_wiki for known_wiki in self._known_wikis if known_wiki.path in path_hashes)
        # A newer copy may lie in another folder.
        similar = (
            known_wiki
            for known_wiki in self._known_wikis
            if known_wiki.audience == self._audience
            and len({*name_hashes} & {*known_wiki.names})
            >= max(_MIN_COMMON_FILE_NAMES, len({*name_hashes, *known_wiki.names}) * 0.6)
        )
        return match.addresses if (match := next(same_path, None) or next(similar, None)) else []

    def for_export(self, program: str) -> list[str]:
        """Return the former web addresses of a wiki that was exported by `program`.

        The wiki is identified by the program and the import's audience. The export's file name is not used,
        since each export has a different one.
        """
        stable_path = EXPORTS_ROOT / program / (self._audience or "")
        return self.for_folder(stable_path, stable_path)

    def save(self, db: sqlite3.Connection) -> None:
        FORMER_ADDRESSES.put(db, self._known_wikis)


def _hash(name: str | Path) -> str:
    return blake2b(os.fsencode(name), digest_size=8).hexdigest()
