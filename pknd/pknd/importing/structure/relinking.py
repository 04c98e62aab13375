"""Link targets of imported files, and relinking.

Relinking gives an unchanged file a new version if one of its links leads to another item now.
"""

import asyncio
import re
import sqlite3
from collections.abc import AsyncGenerator, Callable, Collection, Iterable, Iterator, Mapping, Sequence
from functools import partial
from pathlib import Path

from pkn_protocol import amounts
from pkn_protocol.control.work import FileNote
from pkn_protocol.records.ids import Cid
from pkn_protocol.records.targets import ITSELF, NOWHERE
from pkn_protocol.values import value_class
from pknd.base.errors import DomainError
from pknd.formats.capture.files.reading import format_path
from pknd.formats.capture.parsed_content import ParsedContent
from pknd.importing.scan import ImportScan
from pknd.items.links.file_names import name_keys
from pknd.items.links.tables import (
    Targets,
    is_trashed,
    targets_in,
)
from pknd.items.links.targets import hash_names, hrefs_of
from pknd.items.links.titles import LinkOrigin, TitleResolver, is_file_link
from pknd.items.links.warnings import link_warnings
from pknd.items.publishing.origins import ContentOrigin
from pknd.items.publishing.publisher import Publisher
from pknd.items.publishing.version_drafts import UnsignedVersion
from pknd.items.sources.carry_over import parse_stored_text
from pknd.items.sources.planning import FilePlan, draft_with_links, lacks_links, plan_file
from pknd.social.trust.view import PeopleView
from pknd.storage.environment import Environment
from pknd.storage.store.contents.files import BlockFiles
from pknd.storage.store.records.items.states import current_version
from pknd.storage.store.sources.folders import followed_folders
from pknd.storage.store.sources.link_states import (
    LinkState,
    notes_mentioning,
    set_link_states,
    with_link_state,
)
from pknd.storage.store.sources.source_files import Source, SourceFile, source_at

_MAX_LISTED_LINKS = 5
_MAX_NOTES_WITH_DEAD_LINKS = 200
"""The most notes of a folder that its report reads for their links."""
_NON_FILE_LINK = re.compile(r"[a-zA-Z][\w+.-]+:|\[\[(?:\w+://|\d{1,3}\]\])")
"""Matches URLs with a scheme, and citations such as [[1]]."""
_BATCH_FILES = 100
_BATCH_BYTES = 32 * 1024 * 1024
"""Limit on the total size of the files that are in memory at once."""


@value_class
class RelinkProgress:
    """Progress after one batch of unchanged files was checked for missing links."""

    checked: int
    """The number of files checked so far, in all batches."""
    relinked: int
    """The number of files in this batch that got a new version."""
    failed: tuple[tuple[Path, DomainError], ...] = ()
    """The files in this batch whose links could not be written, each with the error."""


def link_targets(
    scan: ImportScan, number: int, handle_for: Callable[[int], bytes] = lambda _: NOWHERE
) -> Targets:
    """Map each link in a file to the id of its target.

    For a target file that is not an item yet, `handle_for` supplies a placeholder id.
    """

    def target_id(target: int | Cid | None) -> bytes:
        if not isinstance(target, int):
            return target or NOWHERE
        return ITSELF if target == number else scan.items.get(target) or handle_for(target)

    return {href: target_id(target) for href, target in scan.files[number].targets}


def may_lack_links(
    db: sqlite3.Connection, scan: ImportScan, number: int, plan: FilePlan, people: PeopleView
) -> bool:
    """Tell whether an unchanged file may need a new version for its links.

    That is so if its published version lacks a link, or if it links to a file that is not an item yet.
    """
    links = [target for _, target in scan.files[number].targets if target is not None]
    has_unpublished_target = any(isinstance(link, int) and link not in scan.items for link in links)
    return has_unpublished_target or (
        bool(links) and lacks_links(db, plan, link_targets(scan, number), people)
    )


def dead_link_notes(
    db: sqlite3.Connection, people: PeopleView, scan: ImportScan, plans: Mapping[int, FilePlan]
) -> Iterator[FileNote]:
    """Yield warnings about links that readers cannot follow.

    Such a link leads to no item, or to an item outside the import that has fewer readers.
    """
    for number, plan in plans.items():
        scanned = scan.files[number]
        dead = [href for href, target in scanned.targets if target is None and not _NON_FILE_LINK.match(href)]
        if wiki_links := [href for href in dead if href.startswith("[[") and not is_file_link(href)]:
            titles = TitleResolver(db, LinkOrigin(people.me, plan.audience), include_friends=True)
            item_by_wiki_link = {href: match.item for href in wiki_links if (match := titles.find(href))}
            dead = [href for href in dead if href not in item_by_wiki_link]
            for warning in link_warnings(db, people, titles.origin, item_by_wiki_link.values(), ()):
                yield FileNote(format_path(scanned.file.path), warning)
        if dead and not scanned.is_attachment:
            yield _describe_dead_links(scanned.file.path, dead)


def stored_dead_links(db: sqlite3.Connection, files: BlockFiles, folder: Path) -> Iterator[FileNote]:
    """Yield a warning for each note of a folder whose stored version has links that lead nowhere."""
    for source in with_link_state(db, folder, LinkState.DEAD, _MAX_NOTES_WITH_DEAD_LINKS):
        version = current_version(db, source.item)
        if version is None or (parsed := parse_stored_text(db, files, version.record)) is None:
            continue
        hrefs = [href for href in hrefs_of(parsed) if not _NON_FILE_LINK.match(href)]
        targets = targets_in(db, version.record, parsed.text or "")
        if dead := [href for href in hrefs if href not in targets or is_trashed(db, targets[href])]:
            yield _describe_dead_links(source.path, dead)


def _describe_dead_links(path: Path, hrefs: Sequence[str]) -> FileNote:
    names = ", ".join(f'"{href}"' for href in hrefs[:_MAX_LISTED_LINKS])
    more = ", …" if hrefs[_MAX_LISTED_LINKS:] else ""
    count = amounts.count(len(hrefs), "link leads", "links lead")
    return FileNote(format_path(path), f"{count} to no imported file: {names}{more}", names_dead_links=True)


async def mark_stale_links(
    env: Environment, scan: ImportScan, plans: Collection[FilePlan], gone: Sequence[Source]
) -> None:
    """Mark the followed notes outside an import that mention a name which the import brings or takes away."""

    def find_stale(db: sqlite3.Connection) -> dict[Path, LinkState]:
        folders = _list_followed_folders(db, scan)
        keys = set(hash_names(_list_changed_names(plans, gone))) if folders else set()
        imported = {plan.file.path for plan in plans}
        notes = (path for folder in folders if keys for path in notes_mentioning(db, folder, keys))
        return {path: LinkState.STALE for path in notes if path not in imported}

    if states := await asyncio.to_thread(env.store.read_blocking, find_stale):
        await env.store.write(partial(set_link_states, states=states))


async def mark_dead_links(env: Environment, scan: ImportScan, numbers: Iterable[int]) -> None:
    """Store which of these files have a link that leads to no item."""
    states: dict[Path, LinkState | None] = {}
    for file in (scan.files[number] for number in numbers):
        targets = (target for href, target in file.targets if not _NON_FILE_LINK.match(href))
        if any(target is None for target in targets) and not file.is_attachment:
            states[file.file.path] = LinkState.DEAD
    if states:
        await env.store.write(partial(set_link_states, states=states))


def _list_followed_folders(db: sqlite3.Connection, scan: ImportScan) -> list[Path]:
    folders = (folder.path for folder in followed_folders(db))
    return [
        folder
        for folder in folders
        if any(folder.is_relative_to(root) or root.is_relative_to(folder) for root in scan.roots)
    ]


def _list_changed_names(plans: Iterable[FilePlan], gone: Iterable[Source]) -> Iterator[str]:
    def keys_of(file: SourceFile) -> set[str]:
        return name_keys(str(file.path), file.names)

    for source in gone:
        yield from keys_of(source.file)
    for plan in plans:
        old = plan.source
        if old is None:
            yield from keys_of(plan.file)
        # Without `mentions`, it was published by itself, and no import has seen it yet.
        elif plan.has_moved or plan.current_id is None or old.gone or old.file.mentions is None:
            yield from keys_of(old.file) | keys_of(plan.file)
        elif old.file.names != plan.file.names:
            yield from keys_of(old.file) ^ keys_of(plan.file)


async def relink(
    env: Environment, publisher: Publisher, scan: ImportScan, numbers: Sequence[int]
) -> AsyncGenerator[RelinkProgress]:
    """Write new versions that add the missing links of unchanged files.

    A failure for one file does not stop the others. Only links are at stake, since all these files are items
    already.
    """
    checked_count = 0
    for batch in split_into_batches(scan, numbers):
        drafts = await asyncio.to_thread(_draft_link_updates, env, publisher.people, scan, batch)
        failed_files = await _publish_drafts(publisher, drafts)
        checked_count += len(batch)
        yield RelinkProgress(
            checked_count,
            len(drafts) - len(failed_files),
            tuple((scan.files[number].file.path, error) for number, error in failed_files),
        )


def split_into_batches(scan: ImportScan, numbers: Sequence[int]) -> Iterator[Sequence[int]]:
    """Split file numbers into batches that fit into memory, since each file is read completely."""
    batch: list[int] = []
    size = 0
    for number in numbers:
        file_size = scan.files[number].size
        if batch and (len(batch) >= _BATCH_FILES or size + file_size > _BATCH_BYTES):
            yield batch
            batch = []
            size = 0
        batch.append(number)
        size += file_size
    if batch:
        yield batch


async def _publish_drafts(
    publisher: Publisher, drafts: Sequence[tuple[int, UnsignedVersion]]
) -> list[tuple[int, DomainError]]:
    """Publish drafts all at once, or one by one if that fails. Return (file number, error) for failures."""
    if not drafts:
        return []
    drafts = [(number, draft.with_origin(ContentOrigin.PLANNED)) for number, draft in drafts]
    try:
        await publisher.publish([draft for _, draft in drafts])
    except DomainError:
        failed_files = []
        for number, draft in drafts:
            try:
                await publisher.publish([draft])
            except DomainError as error:
                failed_files.append((number, error))
        return failed_files
    return []


def _draft_link_updates(
    env: Environment, people: PeopleView, scan: ImportScan, batch: Sequence[int]
) -> list[tuple[int, UnsignedVersion]]:
    def find_outdated(db: sqlite3.Connection) -> list[tuple[int, FilePlan]]:
        plans = ((number, _replan_file(db, env.store.files, scan, number, people)) for number in batch)
        return [
            (number, plan)
            for number, plan in plans
            if plan is not None and lacks_links(db, plan, link_targets(scan, number), people)
        ]

    # Files are read while no snapshot of the database is held.
    parsed = [
        (number, plan, _read_content_if_unchanged(scan, number))
        for number, plan in env.store.read_blocking(find_outdated)
    ]

    def build_drafts(db: sqlite3.Connection) -> list[tuple[int, UnsignedVersion]]:
        return [
            (number, draft)
            for number, plan, content in parsed
            if content is not None
            and (draft := draft_with_links(db, plan, content, link_targets(scan, number), people)) is not None
        ]

    return env.store.read_blocking(build_drafts)


def _replan_file(
    db: sqlite3.Connection, files: BlockFiles, scan: ImportScan, number: int, people: PeopleView
) -> FilePlan | None:
    file = scan.files[number].file
    rules = scan.verdict(number).rules
    source = source_at(db, file.path)
    return None if source is None else plan_file(db, files, file, rules, source, None, people)


def _read_content_if_unchanged(scan: ImportScan, number: int) -> ParsedContent | None:
    """Return a file's content, or None if it is unreadable or has changed since the scan."""
    try:
        return scan.parsed_content(number)
    except DomainError, OSError:
        return None
