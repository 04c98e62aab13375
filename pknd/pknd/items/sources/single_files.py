"""The item of a file that is published by itself, found by the rules of an import's match stage."""

import sqlite3
from collections.abc import Callable
from dataclasses import replace

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.values import value_class
from pknd.base.errors import DomainError
from pknd.formats.capture.parsed_content import ParsedContent
from pknd.items.sources.existing_items import ExistingItemMatcher, has_content
from pknd.items.sources.file_matcher import FileMatcher, list_vanished_beside
from pknd.items.sources.files import find_source
from pknd.social.trust.view import PeopleView
from pknd.storage.store.contents.files import BlockFiles
from pknd.storage.store.records.items.states import state_of
from pknd.storage.store.records.lookup import get_record
from pknd.storage.store.sources.source_files import Fate, Source, SourceFile


@value_class
class SingleMatch:
    """Result of matching one file."""

    source: Source | None
    discovered: tuple[Source, ...] = ()
    """The rows to store even if the file needs no new version."""
    is_doubtful: bool = False
    """Whether the item may be another file's, and has more readers than a new one gets."""
    is_lookalike: bool = False
    """Whether the file has no item, but resembles a vanished note for fewer readers."""


def match_single_file(
    db: sqlite3.Connection,
    blocks: BlockFiles,
    people: PeopleView,
    file: SourceFile,
    parsed: ParsedContent,
    *,
    usual_audience: str,
    extract: Callable[[ParsedContent], ParsedContent],
) -> SingleMatch:
    """Find a file's item. Only a file of its own folder may have been renamed and edited. Blocking.

    Raises:
        DomainError: the item waits for this file. Only an import decides for whom it returns.
    """
    own_items = ExistingItemMatcher(db, people.me)
    if (source := find_source(db, file)) is None:
        source = own_items.match_file(db, file, parsed)
    else:
        source = own_items.advance_source(db, source, file, parsed)
    if source is not None and (source.path != file.path or source.digest == file.digest):
        return SingleMatch(source, tuple(own_items.matched_sources))

    matcher = FileMatcher(
        db,
        blocks,
        people,
        (),
        read_text=lambda _: parsed.text or "",
        usual_audience=lambda _: usual_audience,
        read_document=lambda _: extract(parsed).text or "",
    )
    matcher.add(file, source)
    if matcher.open_files:
        matcher.finish(list_vanished_beside(db, [file.path]))
    match = matcher.matches.get(file.path)
    is_proven = file.path not in matcher.unproven
    if match is not None and match.gone and not _may_take_back(db, match):
        match = source
        is_proven = False
    if match is None:
        return SingleMatch(None, is_lookalike=file.path in matcher.lookalikes)
    is_doubtful = not is_proven and matcher.has_more_readers(match, file.path)
    # The digest of a large file changes with its time.
    if is_doubtful and (version := get_record(db, match.record)):
        is_doubtful = not has_content(version.record, parsed)
    discovered = [replace(match, file=file)] if match.gone else own_items.matched_sources
    return SingleMatch(match, tuple(discovered), is_doubtful)


def _may_take_back(db: sqlite3.Connection, source: Source) -> bool:
    state = state_of(db, source.item)
    if source.fate is Fate.ASKED or state.waits_for_file:
        place = "is in the trash" if state.is_trashed else "waits for your answer"
        problem = f"{state.text_merge.title!r} {place}, since this file was gone"
        raise DomainError(ErrorCode.CONFLICT, problem, "import the file to bring it back")
    return not state.is_trashed
