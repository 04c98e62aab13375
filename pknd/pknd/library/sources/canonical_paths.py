"""Canonical paths, so that a file has the same path however the user typed its folder."""

from __future__ import annotations

import os
from pathlib import Path

from pkn_system import system

EXPORTS_ROOT = Path("/dev/null/pkn")
"""Fake folder for the source paths of items imported from other programs' exports. No file can be there."""
ZIPPED_FOLDERS = (EXPORTS_ROOT / "obsidian", EXPORTS_ROOT / "notes")
_WIKI_FOLDERS = (EXPORTS_ROOT / "confluence", EXPORTS_ROOT / "mediawiki", EXPORTS_ROOT / "team")


def are_distinct_entries(left: Path, right: Path) -> bool:
    """Tell whether two imported entries must be different pages or files, even if their content is equal.

    Only fake paths under `EXPORTS_ROOT` can prove this. A wiki page's path has its id. A zipped file's path
    ends in three hashes (kind or name of archive, its location, entry), or in the entry's hash alone.
    """
    if not left.parent.parent == right.parent.parent == EXPORTS_ROOT or left.with_suffix(
        ""
    ) == right.with_suffix(""):
        return False
    if left.parent in _WIKI_FOLDERS or right.parent in _WIKI_FOLDERS:
        return True
    left_hashes = left.stem.split("-")
    right_hashes = right.stem.split("-")
    if len(left_hashes) != len(right_hashes):
        return left_hashes[-1] == right_hashes[-1]
    return len(left_hashes) == 3 and left_hashes[0] == right_hashes[0] and left_hashes[1] != right_hashes[1]


def canonical_path(path: Path) -> Path:
    """Resolve symbolic links in a path's folders, and use the letter case that is on disk.

    A file that is itself a symbolic link keeps its name, since the item is named after it.
    """
    if os.path.isdir(path):  # noqa: PTH112 - Path.is_dir raises for an unreadable folder or too long a name
        return system.real_folder(path)
    folder = system.real_folder(path.parent)
    return folder / system.real_name(folder, path.name)
