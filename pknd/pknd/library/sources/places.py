"""Canonical paths, so that a file has one spelling however its folder was typed."""

from __future__ import annotations

import os
from pathlib import Path

from pkn_system import system

EXPORTS = Path("/dev/null/pkn")
"""Fake folder for the source paths of items imported from other programs' exports. No file can be there."""
ZIPPED_FOLDERS = (EXPORTS / "obsidian", EXPORTS / "notes")


def canonical(path: Path) -> Path:
    """Resolve symbolic links in a path's folders, and use the letter case that is on disk.

    A file that is itself a symbolic link keeps its name, since the item is named after it.
    """
    if os.path.isdir(path):  # noqa: PTH112 - Path.is_dir raises for an unreadable folder or too long a name
        return system.real_folder(path)
    folder = system.real_folder(path.parent)
    return folder / system.real_name(folder, path.name)
