"""Targets of the links in an import, and new versions of unchanged files whose targets came later."""

from __future__ import annotations

import asyncio
import re
import sqlite3
from collections.abc import AsyncGenerator, Callable, Iterator, Mapping, Sequence
from pathlib import Path

from pkn_protocol import amounts
from pkn_protocol.control.work import FileNote
from pkn_protocol.records.ids import AuthorId, Cid
from pkn_protocol.records.targets import ITSELF, NOWHERE
from pkn_protocol.values import value_class
from pknd.base.errors import DomainError
from pknd.formats.capture.files.reading import shown
from pknd.formats.capture.parsed_content import ParsedContent
from pknd.library.links.tables import (
    Targets,
)
from pknd.library.links.titles import LinkOrigin, TitleResolver, is_file_link
from pknd.library.links.warnings import link_warnings
from pknd.library.publishing.publisher import Publisher, UnsignedVersion
from pknd.library.sources.planning import FilePlan, draft_with_links, lacks_links, plan_file
from pknd.social.trust.view import PeopleView
from pknd.storage.environment import Environment
from pknd.storage.store.contents.files import BlockFiles
from pknd.storage.store.sources.source_files import source_at
from pknd.transfer.importing.scan import ImportScan, ScannedFile

_NAMED_LINKS = 5
_NO_FILE = re.compile(r"[a-zA-Z][\w+.-]+:|\[\[(?:\w+://|\d{1,3}\]\])")
"""Addresses for other programs, and citations such as [[1]]."""
_BATCH = 100
_BATCH_BYTES = 32 * 1024 * 1024
"""As an import's."""


@value_class
class Relinked:
    """How many of the late ones were seen to until now; in this step, how many unchanged files got a new
    version, and whose links could not be written."""

    seen: int
    linked: int
    failed: tuple[tuple[Path, DomainError], ...] = ()


def targets_of(scan: ImportScan, number: int, handle: Callable[[int], bytes] = lambda _: NOWHERE) -> Targets:
    """Name the target of each link of a file. `handle` names a file that is no item yet."""

    def named(target: int | Cid | None) -> bytes:
        if not isinstance(target, int):
            return target or NOWHERE
        return ITSELF if target == number else scan.items.get(target) or handle(target)

    return {href: named(target) for href, target in scan.files[number].targets}


def may_lack_links(
    db: sqlite3.Connection, scan: ImportScan, number: int, plan: FilePlan, me: AuthorId
) -> bool:
    """Tell whether an unchanged file lacks a link now, or may once the other files are items."""
    links = scan.files[number].links
    is_waiting = any(isinstance(link, int) and link not in scan.items for link in links)
    return is_waiting or (bool(links) and lacks_links(db, plan, targets_of(scan, number), me))


def dead_links(
    db: sqlite3.Connection, people: PeopleView, scan: ImportScan, plans: Mapping[int, FilePlan]
) -> Iterator[FileNote]:
    """Tell of the links in notes that mean no item, or one from elsewhere that has fewer readers."""
    for number, plan in plans.items():
        one = scan.files[number]
        dead = [href for href, target in one.targets if target is None and not _NO_FILE.match(href)]
        if wiki := [href for href in dead if href.startswith("[[") and not is_file_link(href)]:
            titles = TitleResolver(db, LinkOrigin(people.me, plan.audience), include_friends=True)
            found = {href: meant.item for href in wiki if (meant := titles.find(href))}
            dead = [href for href in dead if href not in found]
            for warning in link_warnings(db, people, titles.origin, found.values(), ()):
                yield FileNote(shown(one.file.path), warning)
        if dead and not one.is_shown:
            named = ", ".join(f'"{href}"' for href in dead[:_NAMED_LINKS]) + (
                ", …" if dead[_NAMED_LINKS:] else ""
            )
            count = amounts.count(len(dead), "link leads", "links lead")
            yield FileNote(shown(one.file.path), f"{count} to no imported file: {named}")


async def relink(
    env: Environment, publisher: Publisher, scan: ImportScan, late: Sequence[int]
) -> AsyncGenerator[Relinked, None]:
    """Write the missing links as new versions. One that cannot be written keeps no other from it, and the
    files themselves are items already."""
    seen = 0
    for part in parts(scan, late):
        found = await asyncio.to_thread(_drafts, env, publisher.people, scan, part)
        failed = await _write(publisher, found)
        seen += len(part)
        yield Relinked(
            seen,
            len(found) - len(failed),
            tuple((scan.files[one].file.path, error) for one, error in failed),
        )


def parts(scan: ImportScan, late: Sequence[int]) -> Iterator[Sequence[int]]:
    """As many at once as fit into memory: their files are read whole."""
    part: list[int] = []
    size = 0
    for one in late:
        bytes_now = scan.files[one].size
        if part and (len(part) >= _BATCH or size + bytes_now > _BATCH_BYTES):
            yield part
            part, size = [], 0
        part.append(one)
        size += bytes_now
    if part:
        yield part


async def _write(
    publisher: Publisher, found: Sequence[tuple[int, UnsignedVersion]]
) -> list[tuple[int, DomainError]]:
    """All at once, or if that is not to be, one by one: those that cannot be."""
    if not found:
        return []
    try:
        await publisher.publish([draft for _, draft in found])
    except DomainError:
        failed = []
        for one, draft in found:
            try:
                await publisher.publish([draft])
            except DomainError as error:
                failed.append((one, error))
        return failed
    return []


def _drafts(
    env: Environment, people: PeopleView, scan: ImportScan, part: Sequence[int]
) -> list[tuple[int, UnsignedVersion]]:
    def due(db: sqlite3.Connection) -> list[tuple[int, FilePlan]]:
        found = ((one, _plan(db, env.store.files, scan.files[one], people)) for one in part)
        return [
            (one, plan)
            for one, plan in found
            if plan is not None and lacks_links(db, plan, targets_of(scan, one), people.me)
        ]

    # Files are read while no snapshot of the database is held.
    parsed = [(one, plan, _unchanged_content(scan, one)) for one, plan in env.store.read_blocking(due)]

    def work(db: sqlite3.Connection) -> list[tuple[int, UnsignedVersion]]:
        return [
            (one, draft)
            for one, plan, file in parsed
            if file is not None
            and (draft := draft_with_links(db, plan, file, targets_of(scan, one), people.me)) is not None
        ]

    return env.store.read_blocking(work)


def _plan(db: sqlite3.Connection, files: BlockFiles, one: ScannedFile, people: PeopleView) -> FilePlan | None:
    source = source_at(db, one.file.path)
    return None if source is None else plan_file(db, files, one.file, one.readers, source, None, people)


def _unchanged_content(scan: ImportScan, number: int) -> ParsedContent | None:
    """A file's content, if it is what it was when it was signed."""
    try:
        return scan.parsed_content(number)
    except (DomainError, OSError):
        return None
