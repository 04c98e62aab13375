"""Decision whether an archive is a newer copy of an earlier import, or an unrelated one with the same name.

The key of an archive's entry, by which a later import finds its item, is not unique by itself. In a zip of
notes the key is the entry's path. In a Confluence export it is an id that another site may use too. So each
key is prefixed with a name for its archive.

In doubt the import creates a second item, so that nothing is lost.
"""

import re
import sqlite3
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from enum import Enum, auto
from functools import cache
from itertools import count

from pkn_protocol.file_formats import NOTE_SUFFIXES
from pkn_protocol.records.model import Item
from pknd.base.errors import DomainError
from pknd.formats.capture.exports.conversion import make_import_key
from pknd.formats.capture.files.reading import capture_file
from pknd.formats.capture.parsed_content import ParsedContent
from pknd.importing.other_programs.converted_exports import ConvertedExport
from pknd.items.sources.files import digest_of_content
from pknd.storage.store.records.items.states import current_version
from pknd.storage.store.records.lookup import get_record
from pknd.storage.store.sources.source_files import Source, sources_below

_LEGACY_ARCHIVE_NAME = ""
"""The archive name of the keys that earlier releases stored without any archive prefix.

It is unknown which of these keys came from the same archive.
"""
_HASH_CHARS = 8
_COMPARED_TEXT_CHARS = 2000
_PAGE_SUFFIXES = (*NOTE_SUFFIXES, ".mediawiki")


def assign_archive_keys(db: sqlite3.Connection, exports: Sequence[ConvertedExport]) -> None:
    """Prefix the key of each exported entry with a name for its archive, as "family-archive-entry".

    The family is a hash of the export's `key_namespace`. An export that is a newer copy of an earlier archive
    gets the name of that archive.
    """
    assigned_keys: set[str] = set()
    for export in exports:
        if (namespace := export.output.key_namespace) is None:
            continue
        keys = export.output.keys
        archive = next(
            name
            for name in _rank_archive_names(db, export, make_import_key(namespace)[:_HASH_CHARS])
            if assigned_keys.isdisjoint(_join_key(name, key) for key in keys.values())
        )
        keys.update({path: _join_key(archive, key) for path, key in keys.items()})
        assigned_keys.update(keys.values())


def _rank_archive_names(db: sqlite3.Connection, export: ConvertedExport, family: str) -> Iterator[str]:
    """Yield the earlier archives that an export may be a copy of, likeliest first, and then unused names."""
    folder_prefix = f"{family}-{make_import_key(str(export.file.parent))[:_HASH_CHARS]}"
    earlier = _find_earlier_archives(db, export, family)
    matcher = _ArchiveMatcher(db, export)
    scored = []
    for archive, notes in earlier.items():
        is_in_folder = archive.startswith(folder_prefix)
        if score := matcher.similarity(notes, is_same_folder=is_in_folder or archive == _LEGACY_ARCHIVE_NAME):
            scored.append((score, is_in_folder, archive))
    yield from (archive for *_, archive in sorted(scored, reverse=True))
    yield from (name for number in count() if (name := f"{folder_prefix}{number}") not in earlier)


def _find_earlier_archives(
    db: sqlite3.Connection, export: ConvertedExport, family: str
) -> dict[str, dict[str, Source]]:
    """Return the notes of each imported archive of a family, by the archive's name and the note's key."""
    entry_keys = set(export.output.keys.values())
    archives: dict[str, dict[str, Source]] = {}
    for source in sources_below(db, export.stable_root):
        archive, _, key = source.path.stem.rpartition("-")
        if archive.startswith(family) or (archive == _LEGACY_ARCHIVE_NAME and key in entry_keys):
            notes = archives.setdefault(archive, {})
            if source.path.suffix in _PAGE_SUFFIXES:
                notes[key] = source
    return archives


def _join_key(archive: str, key: str) -> str:
    return f"{archive}-{key}" if archive else key


class _Change(Enum):
    """How a note differs from the one that had its key in an earlier archive."""

    NONE = auto()
    EDITED = auto()
    """It has the same title, and similar words."""
    RETITLED = auto()
    """It has another title, and similar words. Only a wiki's keys outlast a new title."""
    REWRITTEN = auto()
    """It has the same title, and other words."""
    UNRELATED = auto()


class _ArchiveMatcher:
    """Comparison of one export's notes with those of earlier imported archives."""

    def __init__(self, db: sqlite3.Connection, export: ConvertedExport) -> None:
        self._db = db
        self._export = export
        self._notes = {
            key: path for path, key in export.output.keys.items() if path.lower().endswith(_PAGE_SUFFIXES)
        }
        self._cached_digest_title_words = cache(self._read_digest_title_words)

    def similarity(self, earlier: Mapping[str, Source], *, is_same_folder: bool) -> float:
        """Score how strongly the notes suggest that this export is a newer copy of an earlier archive.

        The score is 0 if more notes speak against that than for it. `is_same_folder` says that the earlier
        archive lay in the same folder as this export.
        """
        changes = Counter(
            self._compare(path, earlier[key]) for key, path in self._notes.items() if key in earlier
        )
        if self._export.format.is_wiki:
            return _score_wiki(changes, is_same_folder=is_same_folder)
        renamed = self._count_renamed(earlier)
        # These notes are gone, and as many others have come.
        replaced = max(0, min(len(earlier), len(self._notes)) - changes.total() - renamed)
        unchanged = changes[_Change.NONE] + renamed
        if not unchanged and (replaced or not is_same_folder):
            return 0
        in_favour = unchanged + changes[_Change.EDITED]
        against = changes[_Change.REWRITTEN] + changes[_Change.UNRELATED]
        against += replaced * (1 if is_same_folder else 3)
        return in_favour if in_favour >= against else 0

    def _compare(self, path: str, earlier: Source) -> _Change:
        content, title, words = self._cached_digest_title_words(path)
        old_title, old_words = self._stored_title_words(earlier)
        if content == earlier.file.content and (words or title == old_title):
            return _Change.NONE
        is_similar = 2 * len(words & old_words) >= max(1, min(len(words), len(old_words)))
        if title == old_title:
            return _Change.EDITED if is_similar else _Change.REWRITTEN
        # Notes from one template have most words in common.
        return _Change.RETITLED if is_similar and self._export.format.is_wiki else _Change.UNRELATED

    def _count_renamed(self, earlier: Mapping[str, Source]) -> int:
        """Count the notes with a new key that have the content of a note whose key is gone."""
        missing = {source.file.content for key, source in earlier.items() if key not in self._notes}
        if not missing:
            return 0
        new_paths = (path for key, path in self._notes.items() if key not in earlier)
        return sum(self._cached_digest_title_words(path)[0] in missing for path in new_paths)

    def _read_digest_title_words(self, path: str) -> tuple[bytes | None, str, frozenset[str]]:
        with suppress(DomainError):
            parsed: ParsedContent = capture_file(self._export.output.folder / path)
            words = _word_set((parsed.text or "")[:_COMPARED_TEXT_CHARS]) - _word_set(parsed.title)
            return parsed.data and digest_of_content(parsed.data), parsed.title, words
        return None, "", frozenset()

    def _stored_title_words(self, source: Source) -> tuple[str, frozenset[str]]:
        version = get_record(self._db, source.record) or current_version(self._db, source.item)
        if version is None or not isinstance(item := version.record.body, Item):
            return "", frozenset()
        return item.title, _word_set(item.excerpt) - _word_set(item.title)


def _score_wiki(changes: Counter[_Change], *, is_same_folder: bool) -> float:
    """Score by the common pages alone, since an export may have any part of a wiki."""
    has_familiar_page = any(changes[change] for change in (_Change.NONE, _Change.EDITED, _Change.REWRITTEN))
    if not has_familiar_page and changes.total() > (1 if is_same_folder else 0):
        return 0
    against = changes[_Change.UNRELATED]
    # A title alone counts half, since two sites may each have a page "Home".
    in_favour = changes.total() - against - changes[_Change.REWRITTEN] / 2
    # With no common page, it is still taken for another part of the same wiki.
    return in_favour + 0.1 if in_favour >= against else 0


def _word_set(text: str) -> frozenset[str]:
    return frozenset(re.findall(r"\w+", text.casefold()))
