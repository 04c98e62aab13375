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
from pknd.followed_folders.scan import FolderScan
from pknd.formats.capture.files.clutter import cloud_placeholder_names
from pknd.formats.capture.files.reading import capture_file
from pknd.formats.capture.files.unreadable import find_read_error
from pknd.formats.capture.parsed_content import ParsedContent
from pknd.importing.kept_back.templates import TemplateFinder
from pknd.importing.matching.moved_texts import published_text
from pknd.importing.reporting.missing_files import find_missing_files
from pknd.items.contents.fingerprints import phrases
from pknd.items.links.targets import aliases_of
from pknd.items.sources.files import find_source, snapshot_file
from pknd.social.trust.audiences import AUDIENCES, widens_audience
from pknd.social.trust.own_circles import PRIVATE
from pknd.storage.environment import Environment
from pknd.storage.store.contents.files import BlockFiles
from pknd.storage.store.sources.folders import FollowedFolder
from pknd.storage.store.sources.source_files import (
    Source,
    audience_of_source,
    source_paths_below,
    sources_below,
)

_MIN_SIMILARITY = 0.5
"""The similarity from which a new file may be a renamed copy of a missing note. It is Git's default."""
_HEADING_OR_PROMPT_PATTERN = re.compile(r"#+ .*|.*[:?][*_]*")
_MAX_COMPARED_TEXTS = 200
"""The most new texts, and the most missing texts, to compare in the search for renamed files.

So the files of a folder that was replaced entirely count as new.
"""


@value_class
class MissingFiles:
    """Published files that are no longer in a followed folder, and what became of them."""

    paths: frozenset[bytes] = frozenset()
    """The paths of all missing files."""
    renamed: Mapping[Path, Path] = field(default_factory=dict)
    """The earlier path of each renamed file, by its new path."""
    gone_files: tuple[GoneFile, ...] = ()
    """The missing files that were not renamed, each with its item."""
    doubted: frozenset[Path] = frozenset()
    """New files that may be renamed copies of missing notes that had fewer readers."""
    unreadable: Mapping[Path, OSError] = field(default_factory=dict)
    """New files that could not be compared with the missing ones."""


def check_missing_files(
    env: Environment,
    folder: FollowedFolder,
    scan_result: FolderScan,
    changed: Collection[str],
    previous: MissingFiles,
    *,
    has_new_files: bool,
) -> MissingFiles:
    """Find the published files that a scan did not see. Blocking.

    Renamed files are recognised at once, before the user can edit them.

    `previous` is the result of the last call. `has_new_files` says that files have appeared since that call.
    """
    published_paths = env.store.read_blocking(partial(source_paths_below, folder=folder.path))
    present = set(map(os.fsencode, scan_result.stamps))
    present.update(os.fsencode(file.path) for file in scan_result.skipped_files)
    paths = frozenset(path for path in published_paths - present if not _has_cloud_placeholder(path, present))
    if not paths:
        return MissingFiles()
    new_files = [Path(path) for path in changed if os.fsencode(path) not in published_paths]
    renamed = {
        new_path: old_path
        for new_path, old_path in previous.renamed.items()
        if new_path in new_files and os.fsencode(old_path) in paths
    }
    maybe_renamed_paths = previous.doubted.intersection(new_files)
    detected = MissingFiles()
    if has_new_files or previous.unreadable or paths != previous.paths:
        detected = _detect_renames(
            env, folder, paths, [path for path in new_files if path not in renamed], renamed, previous
        )
        renamed = {**renamed, **detected.renamed}
        maybe_renamed_paths = maybe_renamed_paths | detected.doubted
    elif (renamed, maybe_renamed_paths) == (previous.renamed, previous.doubted):
        return previous
    existing_paths = set(map(Path, scan_result.stamps)) | {file.path for file in scan_result.skipped_files}
    gone_files, _ = find_missing_files(env, [folder.path], existing_paths, set(renamed.values()))
    return MissingFiles(
        paths,
        renamed,
        tuple(file for file in gone_files if os.fsencode(file.path) in paths),
        maybe_renamed_paths,
        detected.unreadable,
    )


def _detect_renames(
    env: Environment,
    folder: FollowedFolder,
    paths: Collection[bytes],
    new_files: list[Path],
    renamed: Mapping[Path, Path],
    previous: MissingFiles,
) -> MissingFiles:
    if not new_files:
        return MissingFiles()
    old_paths = set(renamed.values())
    sources = env.store.read_blocking(partial(sources_below, folder=folder.path))
    missing_sources = [
        source for source in sources if os.fsencode(source.path) in paths and source.path not in old_paths
    ]
    default_audience = folder.audience or folder.default_audience
    gone_paths = {Path(file.path) for file in previous.gone_files}
    folders = {path.parent for path in new_files}
    present_sources = [source for source in sources if os.fsencode(source.path) not in paths]
    templates = TemplateFinder()
    present_sources.sort(
        key=lambda source: (not templates.is_template(source.path), source.path.parent not in folders)
    )
    return env.store.read_blocking(
        lambda db: (
            _match_renamed_files(
                db,
                env.store.files,
                new_files,
                missing_sources,
                present_sources[:_MAX_COMPARED_TEXTS],
                gone_paths,
                default_audience=default_audience,
            )
            if missing_sources
            else MissingFiles()
        )
    )


def _has_cloud_placeholder(path: bytes, present: Collection[bytes]) -> bool:
    """Tell whether a missing file is only in the cloud: a sync program has left a placeholder for it."""
    folder, slash, name = path.rpartition(os.fsencode(os.sep))
    return any(
        folder + slash + os.fsencode(other) in present for other in cloud_placeholder_names(os.fsdecode(name))
    )


def _match_renamed_files(
    db: sqlite3.Connection,
    files: BlockFiles,
    new_files: Sequence[Path],
    missing: Collection[Source],
    present_sources: Sequence[Source],
    gone: Collection[Path],
    *,
    default_audience: str,
) -> MissingFiles:
    """Match new files to the `missing` files that they were renamed from. Blocking.

    A new file matches if it has the missing file's content, or all of its lines except the title. A smaller
    overlap is not enough, since it could come from a template.

    Files in `gone` were missing at an earlier scan already. They are not matched here: the import recognises
    them, by equal content only.

    A file with changed content is never matched to an item that has more readers than `default_audience`, the
    audience of a new file.
    """
    unmatched_sources = {source.path: source for source in missing}
    renamed: dict[Path, Path] = {}
    changed_contents: dict[Path, ParsedContent] = {}
    doubted: set[Path] = set()
    unreadable: dict[Path, OSError] = {}
    for path in new_files:
        try:
            parsed = capture_file(path)
            source = find_source(db, snapshot_file(path, parsed, aliases_of(parsed)), set(renamed.values()))
        except (DomainError, OSError) as error:
            if cause := find_read_error(error, path):
                unreadable[path] = cause
            continue
        if source is not None and source.path in gone:
            if audience_of_source(db, source) != default_audience:
                doubted.add(path)
        elif source is not None and source.path in unmatched_sources:
            renamed[path] = source.path
            del unmatched_sources[source.path]
        elif parsed.text and len(changed_contents) < _MAX_COMPARED_TEXTS:
            changed_contents[path] = parsed
    if not changed_contents or len(unmatched_sources) > _MAX_COMPARED_TEXTS:
        return MissingFiles(renamed=renamed, doubted=frozenset(doubted), unreadable=unreadable)
    old_texts = {
        path: text
        for path, source in unmatched_sources.items()
        if not _is_wider_than_default(audience_of_source(db, source) or PRIVATE, default_audience)
        and (text := published_text(db, files, source))
    }
    common_lines = {
        line
        for source in present_sources
        if old_texts
        for line in _nonblank_lines(published_text(db, files, source))
    }
    own_phrases = {path: _collect_phrases(text, common_lines) for path, text in old_texts.items()}
    # A note with only the lines of `present_sources`, or only headings and labels, is an empty template.
    body_lines = {
        path: _body_lines(text) for path, text in old_texts.items() if own_phrases[path] and path not in gone
    }
    other_audience_phrases = {
        path: own_phrases[path] or (set() if path in gone else _collect_phrases(text))
        for path, text in old_texts.items()
        if audience_of_source(db, unmatched_sources[path]) != default_audience
    }
    for path, parsed in changed_contents.items():
        new_lines = set(_nonblank_lines(parsed.text or ""))
        candidates = [old_path for old_path in body_lines if body_lines[old_path] <= new_lines]
        best_old_path = max(candidates, key=lambda old_path: len(body_lines[old_path]), default=None)
        if (
            other_audience_phrases
            and best_old_path not in other_audience_phrases
            and _is_similar_to_any(_collect_phrases(parsed.text or ""), other_audience_phrases.values())
        ):
            doubted.add(path)
        elif best_old_path is not None:
            renamed[path] = best_old_path
            del body_lines[best_old_path]
    return MissingFiles(renamed=renamed, doubted=frozenset(doubted), unreadable=unreadable)


def _is_similar_to_any(new_phrases: set[str], notes: Iterable[set[str]]) -> bool:
    return any(
        len(old_phrases & new_phrases) >= _MIN_SIMILARITY * max(min(len(old_phrases), len(new_phrases)), 1)
        for old_phrases in notes
    )


def _is_wider_than_default(audience: str, default_audience: str) -> bool:
    # A note of a circle must be recognised: as a new file it would go to the folder's readers.
    return widens_audience(default_audience, audience) and (
        default_audience == PRIVATE or audience in AUDIENCES
    )


def _nonblank_lines(text: str) -> list[str]:
    return [line for line in map(str.strip, text.splitlines()) if line]


def _body_lines(text: str) -> set[str]:
    """Collect a text's lines without its title, which often changes with the file's name."""
    lines = _nonblank_lines(text)
    return set(lines[lines[0].startswith("# ") :])


def _collect_phrases(text: str, common_lines: Container[str] | None = None) -> set[str]:
    """Collect a text's phrases, for comparing texts.

    If `common_lines` is given, skip the lines that may come from a template: those in `common_lines`, and all
    headings, labels and questions.
    """
    own_lines = [
        line
        for line in _nonblank_lines(text)
        if common_lines is None or not (line in common_lines or _HEADING_OR_PROMPT_PATTERN.fullmatch(line))
    ]
    # A line of two words has no phrase.
    return {phrase for line in own_lines for phrase in phrases(line) or phrases(line, 1)}
