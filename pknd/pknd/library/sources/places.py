"""Places by which files are known: one spelling for each, however its folder was typed."""

from __future__ import annotations

import os
from pathlib import Path

from pkn_system import system

EXPORTS = Path("/dev/null/pkn")
"""Place of what came out of exports of other programs. No file can lie there."""
ZIPPED_FOLDERS = (EXPORTS / "obsidian", EXPORTS / "notes")


def canonical(path: Path) -> Path:
    """The one spelling of a path: links in its folder are followed, and letter case is that of the
    disk. The last part of a link keeps its name, since that is what the item is called by.

    `/tmp/notes` and `/private/tmp/notes` are thus the same folder.
    """
    if os.path.isdir(path):  # noqa: PTH112 - Path.is_dir raises for a closed folder or too long a name
        return system.real_folder(path)
    folder = system.real_folder(path.parent)
    return folder / system.real_name(folder, path.name)
