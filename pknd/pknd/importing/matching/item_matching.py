"""Matching of files that this computer has never imported to a team's existing items.

For example, a colleague who has since left may have imported the same files.
"""

import sqlite3
from collections import defaultdict
from collections.abc import Collection, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import field, replace

from pkn_protocol.control.steps import Notice
from pkn_protocol.control.work import FileNote
from pkn_protocol.pages.history import body_of
from pkn_protocol.records.ids import Cid
from pkn_protocol.records.model import Item
from pkn_protocol.records.paths import TOP
from pkn_protocol.records.rosters import name_in
from pkn_protocol.records.targets import hash_former_name, name_key
from pkn_protocol.values import dataclass
from pknd.base.errors import DomainError
from pknd.formats.capture.files.reading import format_path
from pknd.importing.matching.upload_matcher import UploadMatcher
from pknd.importing.scan import ImportScan
from pknd.importing.structure.folder_planning import FolderPlan
from pknd.items.sources.circle_items import (
    erased_names,
    find_ended_files,
    link_to_existing_item,
    match_files,
)
from pknd.items.sources.erased_words import ENDED_NOTICE, ENDED_TITLE_NOTICE
from pknd.items.sources.files import find_source_path
from pknd.items.sources.planning import FilePlan
from pknd.items.versions.editors import may_edit
from pknd.social.trust.audiences import AUDIENCES
from pknd.social.trust.view import PeopleView
from pknd.storage.store.contents.files import BlockFiles
from pknd.storage.store.records.items.states import current_version, state_of
from pknd.storage.store.records.lookup import stored_versions
from pknd.storage.store.sources.canonical_paths import are_distinct_entries
from pknd.storage.store.sources.source_files import Source, paths_of, sources_of

_OWN_NAME_LABEL = "you"
_MAX_BOILERPLATE_PAGES = 10
"""The most identical pages that two unrelated projects may have, such as a licence and a code of conduct."""


@dataclass(slots=True)
class ItemMatches:
    """Result of matching unknown files to existing items."""

    matched: dict[int, FileNote] = field(default_factory=dict)
    """The matched files by number, each with the name of its item's owner."""
    unconfirmed: list[FileNote] = field(default_factory=list)
    """Matching files that become new items, because the user has not confirmed the match."""
    blocked: dict[int, Notice] = field(default_factory=dict)
    """Files that are skipped because they could bring back erased text or a moved page, with the reason."""
    moved: set[int] = field(default_factory=set)
    """The matched files whose items follow them into another folder."""


def match_existing_items(
    db: sqlite3.Connection,
    blocks: BlockFiles,
    scan: ImportScan,
    plans: Mapping[int, FilePlan],
    folder_plan: FolderPlan,
    people: PeopleView,
    *,
    confirmed: bool,
    again: bool,
) -> ItemMatches:
    """Match unknown files to existing items, and record each file's item in `scan`. Blocking.

    The caller must plan the matched files again.
    """
    result = ItemMatches()
    claimed_items = set(scan.items.values())
    matches: list[tuple[int, Cid]] = []
    unknown_files = _group_unknown_files(scan, plans, folder_plan)
    for circle, files in unknown_files.items():
        matched = match_files(db, circle, files)
        matches += matched.items()
        if not again:
            unmatched = {number: location for number, location in files.items() if number not in matched}
            result.blocked |= dict.fromkeys(
                _find_renamed_erased_pages(scan, unmatched, erased_names(db, circle)), ENDED_TITLE_NOTICE
            )
            result.blocked |= dict.fromkeys(find_ended_files(db, circle, unmatched), ENDED_NOTICE)
    is_copy = _is_newer_copy_of_wiki(db, scan, plans, matches)
    sources = {}
    for number, item in matches:
        location = scan.files[number].file.path
        if item in claimed_items or any(
            are_distinct_entries(item_path, location) for item_path in paths_of(db, {item})[item]
        ):
            continue
        # The writer reads a bad file again, and reports it.
        with suppress(DomainError, OSError):
            file = scan.files[number].file
            state = state_of(db, item)
            source = link_to_existing_item(db, state, file, scan.parsed_content(number))
            if source.digest != file.digest and (legacy_content := scan.read_as_legacy(scan.path(number))):
                source = link_to_existing_item(db, state, file, legacy_content)
            sources[number] = source
    is_upload = scan.is_upload
    if is_upload:
        is_copy = _is_newer_upload(scan, plans, sources)
    for audience, files in unknown_files.items() if is_upload else ():
        folders = {number: folder for number, (folder, _) in files.items() if number not in result.blocked}
        texts = _select_texts(scan, folders)
        if not is_copy and len(texts) < 2:
            continue  # One text proves no renamed folder, and matching it reads all notes of its folder.
        items = UploadMatcher(db, blocks, people, scan, audience, folders).match(sources)
        # If most files have new paths, they may be meant as copies. The user is asked below.
        if is_copy or 2 * len(texts.intersection(items)) > max(2, len(texts)):
            result.moved |= _reassign_sources(db, scan, sources, folders, items)
    for number, source in sources.items():
        scanned = scan.files[number]
        item = source.item
        state = state_of(db, item)
        owner = state.creator or people.me
        owner_note = FileNote(
            format_path(scanned.file.path), _OWN_NAME_LABEL if owner == people.me else people.name(owner)[0]
        )
        is_by_other_member = owner != people.me and owner in people.members(state.circle or "")
        # Two of the user's folders may each have a README.md.
        needs_confirmation = is_by_other_member or (not is_copy and find_source_path(db, item) is not None)
        if is_upload:
            # An upload has no path to recognise it by, and an equal file changes nothing.
            needs_confirmation = (is_by_other_member or not is_copy) and source.digest != scanned.file.digest
        # As a new item, the file would get past the check for erased words.
        needs_confirmation = needs_confirmation and (
            again or not state.max_level or source.digest == scanned.file.digest
        )
        if (
            needs_confirmation
            and not confirmed
            and (may_edit(state, people) or source.digest == scanned.file.digest)
        ):
            result.unconfirmed.append(owner_note)
            continue
        scan.put(replace(scanned, source=source, old_audience=state.audience))
        scan.items[number] = item
        result.matched[number] = owner_note
    return result


def _reassign_sources(
    db: sqlite3.Connection,
    scan: ImportScan,
    sources: dict[int, Source],
    folders: Mapping[int, str],
    items: Mapping[int, Cid],
) -> set[int]:
    """Give files other `items` than those at their places. Return the files whose items change folders."""
    moved = set()
    for number, folder in folders.items():
        if number in sources and sources[number].item == items.get(number):
            continue
        sources.pop(number, None)
        if number not in items:
            continue
        state = state_of(db, items[number])
        file = scan.files[number].file
        # A move in pkn survives later uploads.
        if _last_uploaded_folder(db, state.item) == (state.path or TOP) != folder:
            moved.add(number)
        # The writer reads a bad file again, and reports it.
        with suppress(DomainError, OSError):
            parsed = scan.parsed_content(number)
            source = link_to_existing_item(db, state, file, parsed)
            current = current_version(db, state.item)
            if number in moved or (current and body_of(current.record).name != parsed.name):
                # Without a digest the file counts as changed, so a version states its new name and folder.
                source = replace(source, file=replace(source.file, digest=b""))
            sources[number] = source
    return moved


def _last_uploaded_folder(db: sqlite3.Connection, item: Cid) -> str | None:
    """Find the last folder that a version gave an item. Versions only repeat a move in pkn, with its time."""
    for version in stored_versions(db, item):
        body = body_of(version.record)
        if version.shown and (body.placed == version.record.time or version.record.id == item):
            return body.path or TOP
    return None


def _find_renamed_erased_pages(
    scan: ImportScan, files: Mapping[int, tuple[str, str]], erased: Mapping[str, set[bytes]]
) -> Iterator[int]:
    """Yield the numbers of the files that may be renamed copies of closed or partly erased pages.

    A file matches if it has the title of such a page, and goes into the same folder. `erased` has the hashed
    titles and names of those pages, by folder.
    """
    for number, (folder, _) in files.items():
        if folder in erased and not scan.files[number].is_attachment:
            # The writer reads a bad file again, and reports it.
            with suppress(DomainError, OSError):
                if hash_former_name(name_key(scan.parsed_content(number).title)) in erased[folder]:
                    yield number


def _is_newer_copy_of_wiki(
    db: sqlite3.Connection,
    scan: ImportScan,
    plans: Mapping[int, FilePlan],
    matches: Sequence[tuple[int, Cid]],
) -> bool:
    """Tell whether the files are a newer copy of a wiki that was imported from another folder.

    Most pages must match an item by name, and at least half of the matches must be unchanged.
    """
    pages = {
        number
        for number, plan in plans.items()
        if (plan.as_page or name_in(plan.audience)) and not scan.files[number].is_attachment
    }
    matched = [(number, item) for number, item in matches if number in pages]
    changed = [
        (number, item)
        for number, item in matched
        if all(source.digest != scan.files[number].file.digest for source in sources_of(db, item))
    ]
    equal_count = len(matched) - len(changed)
    if scan.keeps_audience or 2 * len(matched) <= len(pages) or equal_count < max(2, len(changed)):
        return False
    try:
        return equal_count > _MAX_BOILERPLATE_PAGES or all(
            scan.parsed_content(number).title == _title_of(db, item) for number, item in changed
        )
    except DomainError, OSError:
        return False


def _is_newer_upload(scan: ImportScan, plans: Mapping[int, FilePlan], sources: Mapping[int, Source]) -> bool:
    """Tell whether an upload is a newer copy of an imported wiki, judging by the versions' contents."""
    texts = _select_texts(scan, plans)
    unchanged_flags = [
        source.digest == scan.files[number].file.digest
        for number, source in sources.items()
        if number in texts
    ]
    return len(unchanged_flags) > max(1, len(texts) / 2) and 2 * sum(unchanged_flags) >= len(unchanged_flags)


def _select_texts(scan: ImportScan, numbers: Collection[int]) -> set[int]:
    return {number for number in numbers if not scan.files[number].is_attachment} or set(numbers)


def _title_of(db: sqlite3.Connection, item: Cid) -> str | None:
    version = current_version(db, item)
    return body.title if version is not None and isinstance(body := version.record.body, Item) else None


def keep_current_folders(folder_plan: FolderPlan, continued: Mapping[int, FileNote]) -> None:
    """Take matched files out of the folder plan, so that their items stay where people have put them."""
    for number in continued:
        folder_plan.paths.pop(number, None)
    paths = {note.path for note in continued.values()}
    folder_plan.name_clashes = [note for note in folder_plan.name_clashes if note.path not in paths]


def _group_unknown_files(
    scan: ImportScan, plans: Mapping[int, FilePlan], folder_plan: FolderPlan
) -> dict[str, dict[int, tuple[str, str]]]:
    """Group the files that have no item yet. Return {audience: {file number: (folder, name)}}."""
    unknown = defaultdict[str, dict[int, tuple[str, str]]](dict)
    is_upload = scan.is_upload
    for number, plan in plans.items():
        may_match_by_name = name_in(plan.audience) is not None or (is_upload and plan.audience in AUDIENCES)
        scanned = scan.files[number]
        if scanned.source is None and may_match_by_name and not scanned.is_separate_copy:
            unknown[plan.audience][number] = (
                folder_plan.paths.get(number, TOP),
                scan.converted.conversions.item_name(scan.path(number)),
            )
    return unknown
