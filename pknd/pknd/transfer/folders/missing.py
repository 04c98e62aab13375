"""Files of a followed folder that are missing: renamed, in the cloud, or deleted."""

from __future__ import annotations

import os
import re
import sqlite3
from collections.abc import Collection, Container, Iterable, Mapping, Sequence
from dataclasses import field
from functools import partial
from pathlib import Path

from pkn_protocol.control.work import GoneFile
from pkn_protocol.values import value_class
from pknd.base.errors import DomainError
from pknd.formats.capture.files.clutter import placeholders_of
from pknd.formats.capture.files.reading import capture_file
from pknd.formats.capture.files.unreadable import cause_of
from pknd.formats.capture.parsed_content import ParsedContent
from pknd.library.contents.fingerprints import phrases
from pknd.library.links.targets import aliases_of
from pknd.library.sources.carry_over import parse_stored_text
from pknd.library.sources.files import find_source, snapshot_file
from pknd.social.trust.audiences import AUDIENCES, widens_audience
from pknd.social.trust.own_circles import PRIVATE
from pknd.storage.environment import Environment
from pknd.storage.store.contents.files import BlockFiles
from pknd.storage.store.records.lookup import get_record
from pknd.storage.store.sources.folders import FollowedFolder
from pknd.storage.store.sources.source_files import (
    Source,
    audience_of_source,
    source_paths_below,
    sources_below,
)
from pknd.transfer.folders.scan import Scan
from pknd.transfer.importing.missing_files import gone_from

_MIN_SIMILARITY = 0.5
"""Git's default for renamed files. A file that is so like a missing note may be that note."""
_FRAME = re.compile(r"#+ .*|.*[:?][*_]*")
_MAX_COMPARED_TEXTS = 200
"""Of each side, texts that are compared; a folder that was replaced whole is a new one."""


@value_class
class Missing:
    """`paths` are those of published files that are not there. `renamed` has the earlier path of each renamed
    file, and `gone` the items of the others. `doubted` are new files that may be notes for fewer readers."""

    paths: frozenset[bytes] = frozenset()
    renamed: Mapping[Path, Path] = field(default_factory=dict)
    gone: tuple[GoneFile, ...] = ()
    doubted: frozenset[Path] = frozenset()
    unread: Mapping[Path, OSError] = field(default_factory=dict)
    """New files that could not be compared with the missing ones."""


def find_missing(
    env: Environment,
    folder: FollowedFolder,
    found: Scan,
    changed: Collection[str],
    before: Missing,
    *,
    fresh: bool,
) -> Missing:
    """Find missing files; blocking. Renamed ones are recognised at once, before somebody changes them.

    `before` is the last result, and `fresh` says that there are new files since.
    """
    places = env.store.read_blocking(partial(source_paths_below, folder=folder.path))
    here = set(map(os.fsencode, found.stamps))
    here.update(os.fsencode(one.path) for one in found.others)
    paths = frozenset(path for path in places - here if not _is_in_cloud(path, here))
    if not paths:
        return Missing()
    new = [Path(path) for path in changed if os.fsencode(path) not in places]
    renamed = {now: was for now, was in before.renamed.items() if now in new and os.fsencode(was) in paths}
    doubted = before.doubted.intersection(new)
    known = Missing()
    if fresh or before.unread or paths != before.paths:
        known = _recognised(env, folder, paths, [one for one in new if one not in renamed], renamed, before)
        renamed, doubted = {**renamed, **known.renamed}, doubted | known.doubted
    elif (renamed, doubted) == (before.renamed, before.doubted):
        return before
    everything = set(map(Path, found.stamps)) | {one.path for one in found.others}
    gone, _ = gone_from(env, [folder.path], everything, set(renamed.values()))
    return Missing(
        paths, renamed, tuple(file for file in gone if os.fsencode(file.path) in paths), doubted, known.unread
    )


def _recognised(
    env: Environment,
    folder: FollowedFolder,
    paths: Collection[bytes],
    new: list[Path],
    renamed: Mapping[Path, Path],
    before: Missing,
) -> Missing:
    if not new:
        return Missing()
    known = set(renamed.values())
    below = env.store.read_blocking(partial(sources_below, folder=folder.path))
    missing = [one for one in below if os.fsencode(one.path) in paths and one.path not in known]
    usual = folder.audience or folder.default_audience
    gone, folders = {Path(one.path) for one in before.gone}, {one.parent for one in new}
    others = [one for one in below if os.fsencode(one.path) not in paths]
    others.sort(key=lambda one: ("template" not in str(one.path).lower(), one.path.parent not in folders))
    return env.store.read_blocking(
        lambda db: (
            _renamed_files(db, env.store.files, new, missing, others[:_MAX_COMPARED_TEXTS], gone, usual=usual)
            if missing
            else Missing()
        )
    )


def _is_in_cloud(path: bytes, here: Collection[bytes]) -> bool:
    """Tell whether a placeholder of a cloud folder stands for a file."""
    folder, slash, name = path.rpartition(os.fsencode(os.sep))
    return any(folder + slash + os.fsencode(other) in here for other in placeholders_of(os.fsdecode(name)))


def _renamed_files(
    db: sqlite3.Connection,
    files: BlockFiles,
    new: Sequence[Path],
    missing: Collection[Source],
    others: Sequence[Source],
    gone: Collection[Path],
    *,
    usual: str,
) -> Missing:
    """Find the earlier paths of new files among the `missing` ones; blocking.

    A file is the same if it has the same content, or all lines but the title. Less could be a template's
    share. A file that was `gone` before is left to the import, which knows it by its content alone.
    No changed file continues an item with more readers than a new file gets (`usual`).
    """
    waiting = {one.path: one for one in missing}
    found: dict[Path, Path] = {}
    changed: dict[Path, ParsedContent] = {}
    doubted: set[Path] = set()
    unread: dict[Path, OSError] = {}
    for path in new:
        try:
            parsed = capture_file(path)
            source = find_source(db, snapshot_file(path, parsed, aliases_of(parsed)), set(found.values()))
        except (DomainError, OSError) as error:
            if cause := cause_of(error, path):
                unread[path] = cause
            continue
        if source is not None and source.path in gone:
            if audience_of_source(db, source) != usual:
                doubted.add(path)
        elif source is not None and source.path in waiting:
            found[path] = source.path
            del waiting[source.path]
        elif parsed.text and len(changed) < _MAX_COMPARED_TEXTS:
            changed[path] = parsed
    if not changed or len(waiting) > _MAX_COMPARED_TEXTS:
        return Missing(renamed=found, doubted=frozenset(doubted), unread=unread)
    before = {
        path: text
        for path, one in waiting.items()
        if not _is_wider(audience_of_source(db, one) or PRIVATE, usual)
        and (text := _text_before(db, files, one))
    }
    common = {line for one in others if before for line in _lines(_text_before(db, files, one))}
    own = {path: _phrases(text, common) for path, text in before.items()}
    # A note with only the lines of `others`, or only headings and labels, is an empty template.
    lines = {path: _body(text) for path, text in before.items() if own[path] and path not in gone}
    guarded = {
        path: own[path] or (set() if path in gone else _phrases(text))
        for path, text in before.items()
        if audience_of_source(db, waiting[path]) != usual
    }
    for path, parsed in changed.items():
        now = set(_lines(parsed.text or ""))
        kept = [earlier for earlier in lines if lines[earlier] <= now]
        best = max(kept, key=lambda earlier: len(lines[earlier]), default=None)
        if guarded and best not in guarded and _is_like_any(_phrases(parsed.text or ""), guarded.values()):
            doubted.add(path)
        elif best is not None:
            found[path] = best
            del lines[best]
    return Missing(renamed=found, doubted=frozenset(doubted), unread=unread)


def _is_like_any(now: set[str], notes: Iterable[set[str]]) -> bool:
    return any(len(old & now) >= _MIN_SIMILARITY * max(min(len(old), len(now)), 1) for old in notes)


def _is_wider(audience: str, usual: str) -> bool:
    # A note of a circle must be recognised: as a new file it would go to the folder's readers.
    return widens_audience(usual, audience) and (usual == PRIVATE or audience in AUDIENCES)


def _text_before(db: sqlite3.Connection, files: BlockFiles, source: Source) -> str:
    held = get_record(db, source.record)
    parsed = None if held is None else parse_stored_text(db, files, held.record)
    return "" if parsed is None else (parsed.text or "").strip()


def _lines(text: str) -> list[str]:
    return [line for line in map(str.strip, text.splitlines()) if line]


def _body(text: str) -> set[str]:
    """Collect a text's lines without its title, which often changes with the file's name."""
    lines = _lines(text)
    return set(lines[lines[0].startswith("# ") :])


def _phrases(text: str, common: Container[str] | None = None) -> set[str]:
    """Collect a text's phrases. With `common`, leave out those lines, and headings, labels and questions."""
    own = [line for line in _lines(text) if common is None or not (line in common or _FRAME.fullmatch(line))]
    # A line of two words has no phrase.
    return {phrase for line in own for phrase in phrases(line) or phrases(line, 1)}
