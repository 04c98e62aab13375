"""The files that org-attach keeps for a note's entries, whether or not the note links to them."""

import os
import re
from collections.abc import Iterator
from itertools import islice
from pathlib import Path
from urllib.parse import quote

from pkn_protocol.patterns import lazy_pattern

_FOLDER_PROPERTY = lazy_pattern(r"^[ \t]*+:(ID|DIR|ATTACH_DIR):[ \t]++([^\r\n]{1,300})", re.I | re.M)
_ID_FOLDER = "data"
_ID_SPLITS = (2, 6)
"""A folder is named by the first characters of an id: two of a UUID, or the year and month of a time."""
_MAX_PARENT_LEVELS = 3
"""People who keep one folder for all attachments have it at the top of their notes."""
_MAX_FILES = 1000
"""Limit on the files of one entry."""


def attached_files(path: Path, text: str) -> Iterator[str]:
    """List, as links, the attachments of the entries in a text of the Org note at `path`. Blocking."""
    if not path.is_absolute():
        return  # The text is a stored one.
    parents = path.parents[:_MAX_PARENT_LEVELS]
    id_folders = [parent / _ID_FOLDER for parent in parents if os.path.isdir(parent / _ID_FOLDER)]  # noqa: PTH112
    for name, value in dict.fromkeys(_FOLDER_PROPERTY.findall(text)):
        value = value.strip()
        if name.upper() == "ID":
            folders = [top / value[:split] / value[split:] for top in id_folders for split in _ID_SPLITS]
        else:
            folders = [path.parent / value]
        for folder in folders:
            folder = Path(os.path.normpath(folder))
            # A folder that holds the note itself is more than one entry's attachments.
            if folder.is_relative_to(parents[-1]) and not path.is_relative_to(folder):
                for file in islice(_files_below(folder), _MAX_FILES):
                    yield "./" + quote(os.fsencode(Path(os.path.relpath(file, path.parent)).as_posix()))


def _files_below(folder: Path) -> Iterator[Path]:
    if "\0" not in str(folder):
        for parent, _, names in os.walk(folder):
            yield from (Path(parent, name) for name in sorted(names))
