"""Places by which files are known: one spelling for each, however its folder was typed."""

from __future__ import annotations

import os
import sys
from pathlib import Path

from pknd.base.disk import (
    path_on_disk,
)

EXPORTS = Path("/dev/null/pkn")
"""Place of what came out of exports of other programs. No file can lie there."""
ZIPPED_FOLDERS = (EXPORTS / "obsidian", EXPORTS / "notes")


def canonical(path: Path) -> Path:
    """The one spelling of a path: links in its folder are followed, and on macOS letter case is that of the
    disk. The last part of a link keeps its name, since that is what the item is called by.

    `/tmp/notes` and `/private/tmp/notes` are thus the same folder.
    """
    if os.path.isdir(path):  # noqa: PTH112 - Path.is_dir raises for a closed folder or too long a name
        return _folder(path)
    folder = _folder(path.parent)
    return folder / (_name_on_disk(folder, path.name) if sys.platform == "darwin" else path.name)


def _folder(path: Path) -> Path:
    real = Path(os.path.realpath(path))
    return path_on_disk(real) if sys.platform == "darwin" else real


def _name_on_disk(folder: Path, name: str) -> str:
    """A file's name in the letter case that the disk has."""
    try:
        about = os.lstat(folder / name)
        names = os.listdir(folder)  # noqa: PTH208 - names alone
        if name in names:
            return name
        alike = [one for one in names if one.casefold() == name.casefold()]
        return next((one for one in alike if os.path.samestat(os.lstat(folder / one), about)), name)
    except OSError:
        return name
