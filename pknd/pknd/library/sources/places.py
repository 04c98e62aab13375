"""Canonical paths, so that a file has the same path however the user typed its folder."""

from __future__ import annotations

import os
from pathlib import Path

from pkn_system import system

EXPORTS = Path("/dev/null/pkn")
"""Fake folder for the source paths of items imported from other programs' exports. No file can be there."""
ZIPPED_FOLDERS = (EXPORTS / "obsidian", EXPORTS / "notes")
_WIKIS = (EXPORTS / "confluence", EXPORTS / "mediawiki", EXPORTS / "team")


def are_other_entries(one: Path, other: Path) -> bool:
    """Tell whether two imported entries must be different pages or files, even if their content is equal.

    Only fake paths under `EXPORTS` can prove this. A wiki page's path has its id. A zipped file's path ends
    in three hashes (kind or name of archive, its location, entry), or in the entry's hash alone.
    """
    if not one.parent.parent == other.parent.parent == EXPORTS or one.with_suffix("") == other.with_suffix(
        ""
    ):
        return False
    if one.parent in _WIKIS or other.parent in _WIKIS:
        return True
    first, second = one.stem.split("-"), other.stem.split("-")
    if len(first) != len(second):
        return first[-1] == second[-1]
    return len(first) == 3 and first[0] == second[0] and first[1] != second[1]


def canonical(path: Path) -> Path:
    """Resolve symbolic links in a path's folders, and use the letter case that is on disk.

    A file that is itself a symbolic link keeps its name, since the item is named after it.
    """
    if os.path.isdir(path):  # noqa: PTH112 - Path.is_dir raises for an unreadable folder or too long a name
        return system.real_folder(path)
    folder = system.real_folder(path.parent)
    return folder / system.real_name(folder, path.name)
