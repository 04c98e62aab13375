"""Links to files that were published after those that link to them.

An item's id is the digest of its first version, links and signature included, so of two notes that link to
each other one is signed before the other has an id. Once both have one, the first gets another version.
"""

from __future__ import annotations

import asyncio
import sqlite3
from collections.abc import AsyncGenerator, Iterator, Sequence
from pathlib import Path

from pkn_protocol.records.ids import Cid
from pkn_protocol.values import value_class
from pknd.base.errors import DomainError
from pknd.formats.capture.captured import Captured
from pknd.library.authoring.planning import Plan, kept_links, lacks_links, plan_file, with_links
from pknd.library.authoring.publisher import Draft, Publisher
from pknd.storage.environment import Environment
from pknd.storage.store.sources.source_files import source_at
from pknd.transfer.importing.survey import Survey, Surveyed

_BATCH = 100
_BATCH_BYTES = 32 * 1024 * 1024
"""As an import's."""


@value_class
class LateLinks:
    """A file, by its number, that may lack links to what has become an item since it was signed. `unchanged`:
    it was not signed by this import."""

    number: int
    unchanged: bool


@value_class
class Relinked:
    """How many of the late ones were seen to until now; in this step, how many unchanged files got a new
    version, and whose links could not be written."""

    seen: int
    linked: int
    failed: tuple[tuple[Path, DomainError], ...] = ()


def items_of(survey: Survey, number: int) -> tuple[Cid, ...]:
    """What a file links to, as far as it is an item by now."""
    found = (survey.items.get(link) if isinstance(link, int) else link for link in survey.files[number].links)
    return kept_links(tuple(item for item in found if item is not None), survey.items.get(number))


async def relink(
    env: Environment, publisher: Publisher, survey: Survey, late: Sequence[LateLinks]
) -> AsyncGenerator[Relinked, None]:
    """Write the missing links as new versions. One that cannot be written keeps no other from it, and the
    files themselves are items already."""
    seen = 0
    for part in parts(survey, late):
        found = await asyncio.to_thread(_drafts, env, survey, part)
        failed = await _write(publisher, found)
        seen += len(part)
        amiss = {one for one, _ in failed}
        yield Relinked(
            seen,
            sum(one.unchanged for one, _ in found if one not in amiss),
            tuple((survey.files[one.number].file.path, error) for one, error in failed),
        )


def parts(survey: Survey, late: Sequence[LateLinks]) -> Iterator[Sequence[LateLinks]]:
    """As many at once as fit into memory: their files are read whole."""
    part: list[LateLinks] = []
    size = 0
    for one in late:
        bytes_now = survey.files[one.number].size
        if part and (len(part) >= _BATCH or size + bytes_now > _BATCH_BYTES):
            yield part
            part, size = [], 0
        part.append(one)
        size += bytes_now
    if part:
        yield part


async def _write(
    publisher: Publisher, found: Sequence[tuple[LateLinks, Draft]]
) -> list[tuple[LateLinks, DomainError]]:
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


def _drafts(env: Environment, survey: Survey, part: Sequence[LateLinks]) -> list[tuple[LateLinks, Draft]]:
    def due(db: sqlite3.Connection) -> list[tuple[LateLinks, Plan]]:
        found = ((one, _plan(db, survey.files[one.number])) for one in part)
        return [
            (one, plan)
            for one, plan in found
            if plan is not None and lacks_links(db, plan, items_of(survey, one.number))
        ]

    # Files are read while no snapshot of the database is held.
    captured = [(one, plan, _captured(survey, one.number)) for one, plan in env.store.read_now(due)]

    def work(db: sqlite3.Connection) -> list[tuple[LateLinks, Draft]]:
        return [
            (one, draft)
            for one, plan, file in captured
            if file is not None
            and (draft := with_links(db, plan, file, items_of(survey, one.number))) is not None
        ]

    return env.store.read_now(work)


def _plan(db: sqlite3.Connection, one: Surveyed) -> Plan | None:
    source = source_at(db, one.file.path)
    return None if source is None else plan_file(db, one.file, one.readers, source)


def _captured(survey: Survey, number: int) -> Captured | None:
    """A file's content, if it is what it was when it was signed."""
    try:
        return survey.captured(number)
    except (DomainError, OSError):
        return None
