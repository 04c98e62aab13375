"""Decision whether an archive is a newer copy of an earlier one, or only has its name.

The entries of a zip of notes are known by their paths, and those of Confluence by ids that another site has
too. So the key of an entry also names its archive. In doubt there are two items, which loses nothing.
"""

from __future__ import annotations

import re
import sqlite3
from collections import defaultdict
from collections.abc import Mapping, Sequence
from contextlib import suppress
from functools import cache
from itertools import count

from pkn_protocol.file_formats import NOTE_SUFFIXES
from pkn_protocol.records.model import Item
from pknd.base.errors import DomainError
from pknd.formats.capture.exports.conversion import key_of
from pknd.formats.capture.files.reading import capture_file
from pknd.formats.capture.parsed_content import ParsedContent
from pknd.library.sources.files import digest_of_content
from pknd.storage.store.records.lookup import get_record
from pknd.storage.store.records.states import current_version
from pknd.storage.store.sources.source_files import Source, sources_below
from pknd.transfer.importing.converted_exports import Export

_RELEASED = ""
"""The archive of keys that name none. Its other entries are unknown."""
_HASH_CHARS = 8
_BEGINNING_CHARS = 2000
_NOTES = (*NOTE_SUFFIXES, ".mediawiki")


def settle_archives(db: sqlite3.Connection, exports: Sequence[Export]) -> None:
    """Put the archive into the keys of its entries: "family-archive-entry"."""
    given: set[str] = set()
    for export in exports:
        if export.out.family is None:
            continue
        keys, family = export.out.keys, key_of(export.out.family)[:_HASH_CHARS]
        own, here = set(keys.values()), f"{family}-{key_of(str(export.file.parent))[:_HASH_CHARS]}"
        earlier = defaultdict[str, dict[str, Source]](dict)
        for source in sources_below(db, export.place):
            archive, _, key = source.path.stem.rpartition("-")
            if archive.startswith(family) or (archive == _RELEASED and key in own):
                notes = earlier[archive]
                if source.path.suffix in _NOTES:
                    notes[key] = source
        judge = _Judge(db, export)
        scores = [
            (score, archive.startswith(here), archive)
            for archive, notes in earlier.items()
            if (score := judge.likeness(notes, is_near=archive == _RELEASED or archive.startswith(here)))
        ]
        unused = (name for number in count() if (name := f"{here}{number}") not in earlier)
        for names in ([one[2] for one in sorted(scores, reverse=True)], unused):
            free = (name for name in names if given.isdisjoint(_key(name, key) for key in own))
            if (chosen := next(free, None)) is not None:
                keys.update({path: _key(chosen, key) for path, key in keys.items()})
                given.update(keys.values())
                break


def _key(archive: str, key: str) -> str:
    return f"{archive}-{key}" if archive else key


class _Judge:
    def __init__(self, db: sqlite3.Connection, export: Export) -> None:
        self._db, self._export = db, export
        self._notes = {key: path for path, key in export.out.keys.items() if path.lower().endswith(_NOTES)}
        self._read = cache(self._facts)

    def likeness(self, earlier: Mapping[str, Source], *, is_near: bool) -> float:
        """Count the notes that speak for one archive; 0 if more speak against it.

        `is_near`: the earlier archive lay in the same folder.
        """
        missing = {one.file.content for key, one in earlier.items() if key not in self._notes}
        is_wiki = self._export.format.is_wiki
        same = similar = unlike = renamed = titled = rewritten = 0
        for key, path in self._notes.items():
            if key not in earlier:
                renamed += bool(missing) and self._read(path)[0] in missing
                continue
            (content, title, words), (old_title, old_words) = self._read(path), self._earlier(earlier[key])
            titled += title == old_title
            if content == earlier[key].file.content and (words or title == old_title):
                same += 1
            # Notes from one template have most words in common. A wiki's ids outlast a new title.
            elif (is_wiki or title == old_title) and (
                2 * len(words & old_words) >= max(1, min(len(words), len(old_words)))
            ):
                similar += 1
            else:
                unlike += 1
                rewritten += title == old_title
        both = same + similar + unlike
        if is_wiki:
            # An export may have any part of a wiki, so missing pages say nothing.
            if not (titled or same) and both > is_near:
                return 0
            # Two sites may each have a page "Home".
            alike = same + similar + rewritten / 2
            return alike + 0.1 if alike >= unlike - rewritten else 0
        replaced = max(0, min(len(earlier), len(self._notes)) - both - renamed)
        if not same + renamed and (replaced or not is_near):
            return 0
        alike = same + renamed + similar
        return alike if alike >= unlike + replaced * (1 if is_near else 3) else 0

    def _facts(self, path: str) -> tuple[bytes | None, str, frozenset[str]]:
        with suppress(DomainError):
            parsed: ParsedContent = capture_file(self._export.out.folder / path)
            words = _words((parsed.text or "")[:_BEGINNING_CHARS]) - _words(parsed.title)
            return parsed.data and digest_of_content(parsed.data), parsed.title, words
        return None, "", frozenset()

    def _earlier(self, source: Source) -> tuple[str, frozenset[str]]:
        held = get_record(self._db, source.record) or current_version(self._db, source.item)
        if held is None or not isinstance(item := held.record.body, Item):
            return "", frozenset()
        return item.title, _words(item.excerpt) - _words(item.title)


def _words(text: str) -> frozenset[str]:
    return frozenset(re.findall(r"\w+", text.casefold()))
