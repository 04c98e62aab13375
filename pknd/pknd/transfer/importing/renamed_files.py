"""Files that were renamed and perhaps changed since: which missing file each of them was."""

from __future__ import annotations

import sqlite3
from collections import Counter
from collections.abc import Collection, Sequence
from pathlib import Path

from pknd.base.errors import DomainError
from pknd.formats.capture.captured import Captured
from pknd.formats.capture.files.reading import capture_file
from pknd.library.contents.fingerprints import phrases
from pknd.library.links.targets import names_of
from pknd.library.sources.carry_over import stored_text
from pknd.library.sources.files import file_now, source_of
from pknd.social.trust.audiences import AUDIENCES, widens
from pknd.social.trust.own_circles import PRIVATE
from pknd.storage.store.contents.files import BlockFiles
from pknd.storage.store.records.lookup import get
from pknd.storage.store.sources.source_files import Source, audience_of_source

_LEAST_ALIKE = 0.5
"""Git's default for renamed files."""
_MOST_PAIRS = 200
"""Of each side, texts that are compared; a folder that was replaced whole is a new one."""


def renamed_files(
    db: sqlite3.Connection,
    files: BlockFiles,
    new: Sequence[Path],
    missing: Collection[Source],
    *,
    usual: str,
) -> dict[Path, Path]:
    """Find the earlier paths of new files among the `missing` ones; blocking.

    A file with the same content is the same file, and so is one with half of its phrases, unless the item has
    more readers than a new file gets (`usual`): the likeness may be that of a template.
    """
    waiting = {one.path: one for one in missing}
    found: dict[Path, Path] = {}
    changed: dict[Path, Captured] = {}
    for path in new:
        try:
            captured = capture_file(path)
            source = source_of(db, file_now(path, captured, names_of(captured)), set(found.values()))
        except (DomainError, OSError):
            continue
        if source is not None and source.path in waiting:
            found[path] = source.path
            del waiting[source.path]
        elif captured.text and len(changed) < _MOST_PAIRS:
            changed[path] = captured
    if not changed or len(waiting) > _MOST_PAIRS:
        return found
    before = {
        path: text
        for path, one in waiting.items()
        if not _is_wider(audience_of_source(db, one) or PRIVATE, usual)
        and (text := _text_before(db, files, one))
    }
    for path, captured in changed.items():
        now = captured.text or ""
        alike = {earlier: _likeness(text, now) for earlier, text in before.items()}
        best = max(alike, key=alike.__getitem__, default=None)
        if best is not None and alike[best] >= _LEAST_ALIKE:
            found[path] = best
            del before[best]
    return found


def _is_wider(audience: str, usual: str) -> bool:
    # A note of a circle must be recognised: as a new file it would go to the folder's readers.
    return widens(usual, audience) and (usual == PRIVATE or audience in AUDIENCES)


def _text_before(db: sqlite3.Connection, files: BlockFiles, source: Source) -> str:
    held = get(db, source.record)
    captured = None if held is None else stored_text(db, files, held.record)
    return "" if captured is None else (captured.text or "").strip()


def _likeness(before: str, now: str) -> float:
    """Compare two texts: the share of the phrases of the shorter one that are in both."""
    if before in now:
        # A note of two words has no phrase.
        return 1.0
    one, other = Counter(phrases(before)), Counter(phrases(now))
    return (one & other).total() / max(min(one.total(), other.total()), 1)
