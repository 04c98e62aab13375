"""Recognition of a held-back note that has come back as an edited new file, as it may after `git pull`.

A new note is that note if the old one has vanished, and the new one has most of its text. All functions
block.
"""

import os
import sqlite3
from collections import Counter
from collections.abc import Collection, Iterable, Sequence
from pathlib import Path

from pknd.formats.capture.files.folder import FoundFile
from pknd.importing.held_back.held_back_rows import folders_to_remember, single_files_to_remember
from pknd.importing.held_back.note_fingerprints import (
    MIN_COMMON_PHRASES,
    hash_phrases,
    is_note,
    read_phrases,
    sampled_hashes,
)
from pknd.importing.held_back.templates import TemplateFinder
from pknd.importing.held_back.vanished_folders import FolderLocator
from pknd.storage.store.sources.held_back import Reason
from pknd.storage.store.sources.held_back_texts import (
    HeldBackText,
    get_held_back_texts,
    list_held_back_text_places,
)
from pknd.storage.store.sources.source_files import source_paths_below


def find_renamed_notes(
    db: sqlite3.Connection, roots: Collection[Path], new_files: Iterable[Path], left_out: Sequence[FoundFile]
) -> dict[Path, list[HeldBackText]]:
    """Map each new note to the vanished notes below `roots` of whose text it has most."""
    notes = [path for path in new_files if is_note(path.name)]
    vanished = _find_vanished_notes(db, roots) if notes else []
    if not vanished:
        return {}
    template_phrases = {
        phrase for path in _list_templates(db, roots, left_out) for phrase in read_phrases(path)
    }
    renamed: dict[Path, list[HeldBackText]] = {}
    for key in {text.hash_key for text in vanished}:
        texts = [text for text in vanished if text.hash_key == key]
        index = _PhraseIndex(texts, hash_phrases(template_phrases, key))
        for path in notes:
            if matches := index.find_matches(hash_phrases(read_phrases(path), key)):
                renamed.setdefault(path, []).extend(matches)
    return renamed


class _PhraseIndex:
    """Index of notes by their own phrases, which are those that no template has."""

    def __init__(self, texts: Iterable[HeldBackText], template_hashes: set[int]) -> None:
        self._texts_by_hash: dict[int, list[HeldBackText]] = {}
        self._own_counts: dict[bytes, int] = {}
        for text in texts:
            own_hashes = sampled_hashes(text) - template_hashes
            self._own_counts[text.place] = len(own_hashes)
            for phrase_hash in own_hashes:
                self._texts_by_hash.setdefault(phrase_hash, []).append(text)

    def find_matches(self, hashes: Iterable[int]) -> list[HeldBackText]:
        hits = Counter(text for phrase_hash in hashes for text in self._texts_by_hash.get(phrase_hash, ()))
        return [
            text
            for text, count in hits.items()
            if count >= MIN_COMMON_PHRASES and 2 * count >= self._own_counts[text.place]
        ]


def _find_vanished_notes(db: sqlite3.Connection, roots: Iterable[Path]) -> list[HeldBackText]:
    locator = FolderLocator(roots)
    places = [
        place for place, parents in list_held_back_text_places(db) if locator.lacks_file(place, parents)
    ]
    return get_held_back_texts(db, places)


def _list_templates(
    db: sqlite3.Connection, roots: Iterable[Path], left_out: Sequence[FoundFile]
) -> list[Path]:
    """List the ignored and the published templates. A new one does not count: it may be the vanished note."""
    entries = (*single_files_to_remember(left_out), *folders_to_remember(left_out))
    paths = [Path(entry.path) for entry in entries if entry.reason is Reason.TEMPLATE and entry.read_content]
    published = (Path(os.fsdecode(path)) for root in roots for path in source_paths_below(db, root))
    paths += filter(TemplateFinder().is_template, published)
    return [path for path in paths if is_note(path.name)]
