"""Links of the notes that an import leaves out: their pictures are not for the folder's readers."""

from __future__ import annotations

import os
from collections.abc import Iterable, Iterator
from itertools import chain, islice
from pathlib import Path

from pknd.formats.capture.files.clutter import NEVER_TAKEN
from pknd.formats.capture.files.folder import FoundFile
from pknd.formats.capture.files.regular_files import open_regular
from pknd.formats.capture.syntax.links import links_of
from pknd.library.publishing.attachments import MARKUP

_MOST_FILES = 20_000
"""Of one folder that is left out; a cache may have millions."""
_READ_BYTES = 1024 * 1024
_OF_PROGRAMS = frozenset({*NEVER_TAKEN, "node_modules", "site-packages"})


def links_of_left_out(left_out: Iterable[FoundFile], failed: Iterable[Path]) -> Iterator[tuple[Path, str]]:
    """Yield each link of ignored and failed notes, after the path of its note; blocking."""
    ignored = (islice(_files(one.path), _MOST_FILES) for one in left_out if one.ignored is not None)
    for path in chain(failed, chain.from_iterable(ignored)):
        if path.name.lower().endswith(MARKUP):
            yield from ((path, href) for href in links_of(_text(path)))


def _files(top: Path) -> Iterator[Path]:
    yield top
    if top.name not in _OF_PROGRAMS:
        for folder, folders, names in os.walk(top):
            folders[:] = [name for name in folders if name not in _OF_PROGRAMS]
            yield from (Path(folder, name) for name in names)


def _text(path: Path) -> str:
    try:
        if not path.is_file():
            return ""
        with open_regular(path) as file:
            return file.read(_READ_BYTES).decode("utf-8", "replace")
    except OSError:
        return ""
