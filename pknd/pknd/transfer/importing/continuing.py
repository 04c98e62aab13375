"""Unknown files of an import that continue a circle's items, such as those of a colleague who has left."""

from __future__ import annotations

import sqlite3
from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import field

from pkn_protocol.control.steps import Notice
from pkn_protocol.control.work import FileNote
from pkn_protocol.records.ids import Cid
from pkn_protocol.records.model import Item
from pkn_protocol.records.paths import TOP
from pkn_protocol.records.rosters import name_in
from pkn_protocol.records.targets import hash_former_name, name_key
from pkn_protocol.values import dataclass
from pknd.base.errors import DomainError
from pknd.formats.capture.files.reading import shown
from pknd.library.publishing.uploads import is_uploaded
from pknd.library.sources.canonical_paths import are_distinct_entries
from pknd.library.sources.circle_items import (
    erased_names,
    find_ended_files,
    link_to_existing_item,
    match_files,
)
from pknd.library.sources.erased_words import ENDED_NOTICE, ENDED_TITLE_NOTICE
from pknd.library.sources.files import find_source_path
from pknd.library.sources.planning import FilePlan
from pknd.library.versions.editors import may_edit
from pknd.social.trust.own_circles import PRIVATE
from pknd.social.trust.view import PeopleView
from pknd.storage.store.records.states import current_version, state_of
from pknd.storage.store.sources.source_files import Source, paths_of, sources_of
from pknd.transfer.importing.placing import Placing
from pknd.transfer.importing.scan import ImportScan

_YOU = "you"
_MAX_BOILERPLATE_PAGES = 10
"""Two projects may have so many equal pages, such as a licence and a code of conduct."""


@dataclass(slots=True)
class Continuing:
    """Matched files by their numbers, each with the name of its item's owner."""

    matched: dict[int, FileNote] = field(default_factory=dict)
    unconfirmed: list[FileNote] = field(default_factory=list)
    """Files that become new items, because the user has not said yes."""
    held: dict[int, Notice] = field(default_factory=dict)
    """Files that could bring back erased words or a moved page, with the reason."""


def continue_items(
    db: sqlite3.Connection,
    scan: ImportScan,
    plans: Mapping[int, FilePlan],
    placing: Placing,
    people: PeopleView,
    *,
    confirmed: bool,
    again: bool,
) -> Continuing:
    """Give unknown files the sources of the items that they continue; blocking. They need new plans."""
    found, fed = Continuing(), set(scan.items.values())
    matches: list[tuple[int, Cid]] = []
    for circle, files in _unknown_files(scan, plans, placing).items():
        matched = match_files(db, circle, files)
        matches += matched.items()
        if not again:
            new = {number: place for number, place in files.items() if number not in matched}
            found.held |= dict.fromkeys(
                _find_renamed(scan, new, erased_names(db, circle)), ENDED_TITLE_NOTICE
            )
            found.held |= dict.fromkeys(find_ended_files(db, circle, new), ENDED_NOTICE)
    is_copy = _is_newer_copy(db, scan, plans, matches)
    sources = {}
    for number, item in matches:
        place = scan.files[number].file.path
        if item in fed or any(are_distinct_entries(one, place) for one in paths_of(db, {item})[item]):
            continue
        # The writer reads a bad file again, and reports it.
        with suppress(DomainError, OSError):
            file, state = scan.files[number].file, state_of(db, item)
            source = link_to_existing_item(db, state, file, scan.parsed_content(number))
            if source.digest != file.digest and (earlier := scan.as_released(scan.path(number))):
                source = link_to_existing_item(db, state, file, earlier)
            sources[number] = source
    is_upload = _is_upload(scan)
    if is_upload:
        is_copy = _is_newer_upload(scan, plans, sources)
    for number, source in sources.items():
        one, item, state = scan.files[number], source.item, state_of(db, source.item)
        owner = state.creator or people.me
        said = FileNote(shown(one.file.path), _YOU if owner == people.me else people.name(owner)[0])
        is_present = owner != people.me and owner in people.members(state.circle or "")
        # Two of the user's folders may each have a README.md.
        is_asked = is_present or (not is_copy and find_source_path(db, item) is not None)
        if is_upload:
            # It has no path by which it could be known, and an equal file changes nothing.
            is_asked = (is_present or not is_copy) and source.digest != one.file.digest
        # As a new item, the file would get past the check for erased words.
        is_asked = is_asked and (again or not state.max_level or source.digest == one.file.digest)
        if is_asked and not confirmed and (may_edit(state, people) or source.digest == one.file.digest):
            found.unconfirmed.append(said)
            continue
        one.source, one.before, scan.items[number] = source, state.audience, item
        found.matched[number] = said
    return found


def _find_renamed(
    scan: ImportScan, files: Mapping[int, tuple[str, str]], names: Mapping[str, set[bytes]]
) -> Iterator[int]:
    """Select the files whose titles are among the `names` of their folders."""
    for number, (folder, _) in files.items():
        if folder in names and not scan.files[number].is_shown:
            # The writer reads a bad file again, and reports it.
            with suppress(DomainError, OSError):
                if hash_former_name(name_key(scan.parsed_content(number).title)) in names[folder]:
                    yield number


def _is_newer_copy(
    db: sqlite3.Connection,
    scan: ImportScan,
    plans: Mapping[int, FilePlan],
    matches: Sequence[tuple[int, Cid]],
) -> bool:
    """Tell whether a wiki was imported from another folder: most pages have namesakes, and half are equal."""
    pages = {at for at, plan in plans.items() if plan.as_page and not scan.files[at].is_shown}
    matched = [(at, item) for at, item in matches if at in pages]
    changed = [
        (at, item)
        for at, item in matched
        if all(one.digest != scan.files[at].file.digest for one in sources_of(db, item))
    ]
    equal = len(matched) - len(changed)
    if scan.keeps or 2 * len(matched) <= len(pages) or equal < max(2, len(changed)):
        return False
    try:
        return equal > _MAX_BOILERPLATE_PAGES or all(
            scan.parsed_content(at).title == _title_of(db, item) for at, item in changed
        )
    except (DomainError, OSError):
        return False


def _is_upload(scan: ImportScan) -> bool:
    return any(is_uploaded(path / "-") for path in scan.typed)


def _is_newer_upload(scan: ImportScan, plans: Mapping[int, FilePlan], sources: Mapping[int, Source]) -> bool:
    """Tell the same of an upload, by the versions' contents."""
    texts = {at for at in plans if not scan.files[at].is_shown} or set(plans)
    equal = [one.digest == scan.files[at].file.digest for at, one in sources.items() if at in texts]
    return len(equal) > max(1, len(texts) / 2) and 2 * sum(equal) >= len(equal)


def _title_of(db: sqlite3.Connection, item: Cid) -> str | None:
    held = current_version(db, item)
    return body.title if held is not None and isinstance(body := held.record.body, Item) else None


def leave_in_place(placing: Placing, continued: Mapping[int, FileNote]) -> None:
    """Keep continued items where people have put them."""
    for number in continued:
        placing.paths.pop(number, None)
    paths = {one.path for one in continued.values()}
    placing.doubled = [one for one in placing.doubled if one.path not in paths]


def _unknown_files(
    scan: ImportScan, plans: Mapping[int, FilePlan], placing: Placing
) -> dict[str, dict[int, tuple[str, str]]]:
    unknown = defaultdict[str, dict[int, tuple[str, str]]](dict)
    is_upload = _is_upload(scan)
    for number, plan in plans.items():
        has_namesakes = name_in(plan.audience) is not None or (is_upload and plan.audience == PRIVATE)
        if scan.files[number].source is None and has_namesakes:
            unknown[plan.audience][number] = (
                placing.paths.get(number, TOP),
                scan.converted.conversions.name_of(scan.path(number)),
            )
    return unknown
