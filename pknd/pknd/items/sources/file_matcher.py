"""The rules that say which item a new or changed file is, among all files that have changed together."""

import os
import sqlite3
from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Sequence
from functools import cache, cached_property
from itertools import chain, islice
from pathlib import Path

from pkn_system import presence
from pknd.formats.capture.files.clutter import cloud_placeholder_names
from pknd.items.sources.carry_over import published_text
from pknd.items.sources.files import common_tail_length, is_distinctive, may_have_moved
from pknd.items.sources.similar_texts import ComparedText, is_edit, resemble, score_renaming
from pknd.social.trust.audiences import widens_audience
from pknd.social.trust.own_circles import PRIVATE
from pknd.social.trust.view import PeopleView
from pknd.storage.store.contents.files import BlockFiles
from pknd.storage.store.index.document_texts import document_text
from pknd.storage.store.records.items.states import current_version, state_of
from pknd.storage.store.sources.canonical_paths import are_distinct_entries, is_export_entry
from pknd.storage.store.sources.gone_files import gone_below, gone_from
from pknd.storage.store.sources.source_files import (
    GoneCause,
    Source,
    SourceFile,
    audience_of_source,
    has_sources,
    names_in_folder,
    source_at,
    source_paths_below,
    sources_below,
    sources_with_content,
    sources_with_digest,
)

MAY_BE_RENAMED = "it is much like a missing note that had other readers"
_MAX_COMPARED_TEXTS = 1000
"""The most missing and gone notes in which a renamed one is sought. The latest come first."""
_MAX_COMPARED_PAIRS = 200_000
"""Beyond this, a file is compared only with the vanished notes of its name."""
_MAX_FORM_SAMPLES = 200
"""The most notes to read for the lines that come from templates."""


def list_vanished_beside(db: sqlite3.Connection, files: Iterable[Path]) -> list[Source]:
    """List the items whose files have left the folders of these single files. Blocking."""
    vanished: list[Source] = []
    for folder in sorted({file.parent for file in files}):
        known_names = names_in_folder(db, folder)
        try:
            present = set(os.listdir(folder)) if known_names else set()  # noqa: PTH208 - names are quicker
        except OSError:
            continue  # No file of an unreadable folder is certainly missing.
        for name in sorted(known_names - present):
            path = folder / name
            if present.isdisjoint(cloud_placeholder_names(name)) and presence.is_surely_gone(path):
                vanished += filter(None, (source_at(db, path), *gone_from(db, path)))
    return vanished


class FileMatcher:
    """Matcher of files to items. All methods block.

    Each rule takes the files and items that the rules before it have left:

    1. A file that keeps its path and a similar text keeps its item.
    2. A file gets the item that had its content.
    3. A file gets the item of its path, if that has stayed occupied.
    4. A file gets the item that had a similar text.

    Only `find_equal` and `list_form_samples` are meant to be overridden, for items that have no source rows.
    """

    def __init__(
        self,
        db: sqlite3.Connection,
        blocks: BlockFiles,
        people: PeopleView,
        roots: Collection[Path],
        read_text: Callable[[Path], str],
        usual_audience: Callable[[Path], str],
        read_document: Callable[[Path], str] = lambda _: "",
        taken: Iterable[Source] = (),
    ) -> None:
        """Prepare to match. `read_document` extracts words, and `taken` are the items of the other files."""
        self.matches: dict[Path, Source] = {}
        self.unproven: set[Path] = set()
        """The matched files for which only the path speaks, or only the text. They get no more readers."""
        self.lookalikes: set[Path] = set()
        """The files without an item that resemble a vanished text which lacked some of their readers."""
        self.open_files: dict[Path, SourceFile] = {}
        """The files that have no item yet."""
        self.occupants: dict[Path, Source] = {}
        """The items that the paths of the open files had."""
        self.db = db
        self._people = people
        self._roots = roots
        self._usual_audience = usual_audience
        self._read_document = read_document
        self._new_text = cache(lambda path: ComparedText(read_text(path)))
        self._old_text = cache(lambda source: ComparedText(published_text(db, blocks, source)))
        self._audience = cache(lambda source: audience_of_source(db, source) or PRIVATE)
        self._claimed_items = {source.item for source in taken}

    def add(self, file: SourceFile, occupant: Source | None) -> None:
        """Add a file with the item that its path has, if any, and apply the first rule."""
        path = file.path
        self.open_files[path] = file
        if occupant is None:
            return
        if occupant.file.content == file.content:
            self._bind(path, occupant)
        elif self._resembles(occupant, path):
            self._bind(path, occupant, is_proven=self._is_edit(occupant, path))
        else:
            self.occupants[path] = occupant

    def finish(self, missing: Sequence[Source], uploads: Sequence[Source] = ()) -> None:
        """Apply the other rules.

        `missing` are the items whose files are not at their paths. `uploads` are items without a file, which
        only a file of their name can get.
        """
        if not self.open_files or not (missing or uploads or self.occupants or has_sources(self.db)):
            return
        self._match_equal_contents(uploads)
        has_text = any(self._new_text(path).phrases for path in self.open_files)
        vanished = self._list_vanished(missing) if has_text else []
        for path, occupant in self.occupants.items():
            if path in self.open_files and self._is_free(occupant):
                narrower = self._find_narrower(
                    path, self._audience(occupant), filter(self._is_free, vanished)
                )
                is_proven = narrower is None and self._is_same_document(occupant, path)
                self._bind(path, narrower or occupant, is_proven=is_proven)
        self._match_similar_texts([*vanished, *uploads])
        self.lookalikes = {
            path
            for path in self.open_files
            if self._find_narrower(path, self._usual_audience(path), vanished)
        }

    def has_more_readers(self, source: Source, path: Path) -> bool:
        """Tell whether an item has readers that a new file at this path would not get."""
        return widens_audience(self._usual_audience(path), self._audience(source), self._people)

    def _bind(self, path: Path, source: Source, *, is_proven: bool = True) -> None:
        self.matches[path] = source
        self._claimed_items.add(source.item)
        del self.open_files[path]
        if not is_proven:
            self.unproven.add(path)

    def _is_free(self, source: Source) -> bool:
        return source.item not in self._claimed_items

    def _resembles(self, source: Source, path: Path) -> bool:
        old_phrases = self._old_text(source).phrases
        return bool(old_phrases) and resemble(old_phrases, self._new_text(path).phrases)

    def _is_edit(self, source: Source, path: Path) -> bool:
        """Tell whether a resembling text is surely an edit of an item, if that matters."""
        old, new = self._old_text(source), self._new_text(path)
        return not self.has_more_readers(source, path) or is_edit(old, new, self._common_lines)

    def _is_same_document(self, source: Source, path: Path) -> bool:
        """Tell whether a document has kept its item's words. It is read only if that matters."""
        version = current_version(self.db, source.item) if self.has_more_readers(source, path) else None
        if version is None or (old := document_text(self.db, version.rowid)) is None:
            return False
        return is_edit(ComparedText(old.text), ComparedText(self._read_document(path)), ())

    def _match_equal_contents(self, uploads: Sequence[Source]) -> None:
        uploads_by_digest = defaultdict[bytes, list[Source]](list)
        for upload in uploads:
            uploads_by_digest[upload.digest].append(upload)
        pairs = [
            (path, source)
            for path, file in self.open_files.items()
            for source in (*self.find_equal(file), *uploads_by_digest.get(file.digest, ()))
            if source.gone or self.occupants.get(source.path) == source or may_have_moved(source, path, ())
        ]
        pairs.sort(
            key=lambda pair: (
                -common_tail_length(pair[0], pair[1].path),
                bool(pair[1].gone),
                self._audience(pair[1]) != PRIVATE,
                -pair[1].gone,
            )
        )
        for path, source in pairs:
            is_nearby = any(map(source.path.is_relative_to, (path.parent, *self._roots)))
            if (
                path in self.open_files
                and self._is_free(source)
                and (is_nearby or self._may_return(source, path))
            ):
                self._bind(path, source)

    def find_equal(self, file: SourceFile) -> set[Source]:
        """Find the items that had a file's content."""
        content = file.content or b""
        equals = sources_with_content(self.db, content) if content else []
        # Two short files may be equal by chance.
        return {
            *sources_with_digest(self.db, file.digest),
            *(source for source in equals if is_distinctive(content) or source.path.name == file.path.name),
        }

    def _may_return(self, source: Source, path: Path) -> bool:
        """Tell whether a file at another place may have an item. One in the trash has lost its readers."""
        return not (self.has_more_readers(source, path) and state_of(self.db, source.item).is_trashed)

    def _list_vanished(self, missing: Sequence[Source]) -> list[Source]:
        """List the items whose texts have left their paths."""
        gone = (source for root in self._roots for source in gone_below(self.db, root, _MAX_COMPARED_TEXTS))
        sources = [*islice((*missing, *self.occupants.values(), *gone), _MAX_COMPARED_TEXTS)]
        sources += (source for path in self.open_files for source in gone_from(self.db, path))
        return [
            source
            for source in dict.fromkeys(sources)
            if source.cause is not GoneCause.MARKED and self._old_text(source).phrases
        ]

    def _find_narrower(self, path: Path, audience: str, sources: Iterable[Source]) -> Source | None:
        """Find an item that lacks some of these readers, and whose own words a file resembles."""
        for source in sources:
            if source.path == path and not source.gone:
                continue
            if widens_audience(self._audience(source), audience, self._people) and self._resembles(
                source, path
            ):
                old = self._old_text(source)
                own_phrases = old.own_phrases(self._common_lines) or (set() if source.gone else old.phrases)
                if resemble(own_phrases, self._new_text(path).phrases):
                    return source
        return None

    def _match_similar_texts(self, sources: Sequence[Source]) -> None:
        compares_all = len(sources) * len(self.open_files) <= _MAX_COMPARED_PAIRS
        scored = [
            (score, path, source)
            for source in filter(self._is_free, sources)
            for path in self.open_files
            if source.path.stem == path.stem or (compares_all and source.path.suffix == path.suffix)
            if self._resembles(source, path) and (score := self._score(source, path))
        ]
        for _, path, source in sorted(scored, key=lambda entry: -entry[0]):
            if path in self.open_files and self._is_free(source):
                self._bind(path, source, is_proven=source.path == path)

    def _score(self, source: Source, path: Path) -> float:
        # The made-up path of a zip's entry has no drive, so on Windows it is not absolute either.
        is_upload = not source.path.anchor
        if (is_upload and source.path.name != path.name) or are_distinct_entries(source.path, path):
            return 0
        if source.path != path and not self._may_return(source, path):
            return 0
        old, new = self._old_text(source), self._new_text(path)
        score = score_renaming(old, new, self._common_lines, is_gone=bool(source.gone))
        return score and score + common_tail_length(source.path, path)

    @cached_property
    def _common_lines(self) -> set[str]:
        """The lines of templates and of other notes, which say nothing about where a text comes from."""
        samples = islice(self.list_form_samples(), _MAX_FORM_SAMPLES)
        return {line for source in samples for line in self._old_text(source).lines}

    def list_form_samples(self) -> Iterable[Source]:
        """List the notes from which to learn the lines of templates, the most telling first."""
        db = self.db
        changed_paths = {*self.open_files, *self.matches}
        paths = (path for root in self._roots for path in source_paths_below(db, root))
        templates = (source_at(db, Path(os.fsdecode(path))) for path in paths if b"template" in path.lower())
        folders = (*sorted({path.parent for path in changed_paths}), *self._roots)
        neighbours = (source for folder in folders for source in sources_below(db, folder, _MAX_FORM_SAMPLES))
        return (
            source
            for source in chain(filter(None, templates), neighbours)
            if source.path not in changed_paths and self._is_present(source)
        )

    def _is_present(self, source: Source) -> bool:
        return not (
            self._is_free(source) if is_export_entry(source.path) else presence.is_surely_gone(source.path)
        )
