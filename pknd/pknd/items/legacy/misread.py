"""Alerts for items that an earlier release shared by mistake, because it took part of a text for code.

That release then overlooked a tag such as `#private`, a private note's link to its picture, or a hidden
comment. The user's texts are scanned for such leaks once, at the first start. An alert lasts until the user
withdraws the item, or shares the item again on purpose.
"""

from __future__ import annotations

import asyncio
import sqlite3
from collections import defaultdict
from collections.abc import Iterator, Sequence
from contextlib import suppress
from enum import StrEnum, auto
from functools import partial
from itertools import islice
from pathlib import Path

from pkn_protocol.alerts import AlertKind
from pkn_protocol.control.status import Alert
from pkn_protocol.control.steps import NextStep, Notice, Step
from pkn_protocol.records.ids import Cid, cid_text, parse_cid
from pkn_protocol.records.model import Item
from pknd.formats.capture.fields.audience import determine_audience
from pknd.formats.capture.notes.texts import capture_plain
from pknd.formats.capture.parsed_content import MAX_ANALYSED_BYTES
from pknd.formats.capture.syntax.comments import (
    MARKDOWN,
    comment_spans,
    legacy_comment_spans,
    without_comments,
)
from pknd.formats.capture.syntax.hashtags import possible_hashtags
from pknd.formats.capture.syntax.links import links_of
from pknd.items.contents.hidden_comments import restore_hidden_comments
from pknd.items.deleting.old_versions import shared_comments_alert
from pknd.items.deleting.plans import has_other_authors
from pknd.items.links.file_names import FileNameIndex
from pknd.items.links.targets import local_hrefs, outermost_folders, vault_of
from pknd.items.publishing.attachments import MARKUP_SUFFIXES
from pknd.social.trust.audiences import describe_audience, widens_audience
from pknd.social.trust.own_circles import PRIVATE, PUBLIC
from pknd.social.trust.view import CurrentView
from pknd.storage.environment import Environment
from pknd.storage.store.contents.reading import read_text
from pknd.storage.store.records.items.states import current_version, state_of
from pknd.storage.store.records.items.version_list import latest_versions_by
from pknd.storage.store.records.lookup import (
    ITEM_KIND_LIST,
    StoredRecord,
    backlinks,
    get_by_rowid,
    get_record,
)
from pknd.storage.store.settings import MISREAD_VERSIONS
from pknd.storage.store.sources.former_items import is_former_item
from pknd.storage.store.sources.imports import import_roots_of
from pknd.storage.store.sources.source_files import Source, all_sources, is_published_from_file
from pknd.storage.store.sources.standalone import is_standalone

_BATCH_SIZE = 200
_MAX_STATUS_ALERTS = 5
_MAX_LINKING_NOTES = 1000
_STATUS_WAIT_SECONDS = 2.0
"""How long after the daemon's start a status request waits for the scan."""


class _LeakKind(StrEnum):
    """Kind of thing that an earlier release overlooked in a text, with the result that something leaked."""

    TAG = auto()
    ATTACHMENT = auto()
    COMMENT = auto()


class MisreadItemAlerts:
    """Service that finds the items that an earlier release shared by mistake, and raises alerts for them."""

    def __init__(self, env: Environment, people: CurrentView) -> None:
        self._env = env
        self._people = people
        self._leaks: list[tuple[str, str]] = []
        self._versions_shared_on_purpose: set[Cid] = set()
        """Versions with a private tag whose items the user has since shared on purpose.

        Remembering them saves reading the texts again.
        """
        self._scan_done = asyncio.Event()
        self._scan_wait_deadline = 0.0

    async def run(self) -> None:
        store = self._env.store
        self._scan_wait_deadline = self._env.monotonic() + _STATUS_WAIT_SECONDS
        try:
            if (saved_leaks := await store.read(MISREAD_VERSIONS.get)) is not None:
                self._leaks = saved_leaks
                return
            scan = await store.read(lambda db: _LeakScan(db, self._env))
            for start in range(0, len(scan.rows), _BATCH_SIZE):
                await store.read(partial(scan.scan_rows, rows=scan.rows[start : start + _BATCH_SIZE]))
            await store.read(scan.scan_attachments)
            self._leaks = [(cid_text(version), leak_kind) for (_, leak_kind), version in scan.leaks.items()]
            await store.write(partial(MISREAD_VERSIONS.put, value=self._leaks))
        finally:
            self._scan_done.set()

    async def status_alerts(self) -> list[Alert]:
        """Return the first few alerts, for the daemon's status."""
        with suppress(TimeoutError):
            async with asyncio.timeout(self._scan_wait_deadline - self._env.monotonic()):
                await self._scan_done.wait()
        if not self._leaks:
            return []
        alerts = await self._env.store.read(
            lambda db: list(islice(self._build_alerts(db), _MAX_STATUS_ALERTS + 1))
        )
        if len(alerts) > _MAX_STATUS_ALERTS:
            advice = Notice("", NextStep(Step.LIST_ALERTS))
            alerts[-1] = AlertKind.SHARED_BY_MISTAKE.fault(
                "an earlier pkn shared more pages or files by mistake", advice
            )
        return alerts

    async def all_alerts(self) -> list[Alert]:
        if self._scan_wait_deadline:
            await self._scan_done.wait()
        return await self._env.store.read(lambda db: list(self._build_alerts(db)))

    def _build_alerts(self, db: sqlite3.Connection) -> Iterator[Alert]:
        people = self._people.view
        for version, leak_kind in self._leaks:
            if (stored := get_record(db, parse_cid(version))) is None or not isinstance(
                stored.record.body, Item
            ):
                continue
            item = stored.record.item_id
            title = stored.record.body.title
            if leak_kind == _LeakKind.COMMENT:
                yield shared_comments_alert(item, title)
            elif not (
                self._is_shared_on_purpose(db, stored)
                if leak_kind == _LeakKind.TAG
                else is_standalone(db, item)
            ):
                reason = (
                    "a tag makes it private"
                    if leak_kind == _LeakKind.TAG
                    else "only notes for fewer people show it"
                )
                readers = describe_audience(people, stored.record.audience or PUBLIC)
                state = state_of(db, item)
                # If the item's file has become another item, that item is private already.
                can_move = state.heads and not (
                    state.is_trashed or is_former_item(db, item) or has_other_authors(db, people, state)
                )
                next_step = NextStep(
                    Step.MAKE_PRIVATE if can_move else Step.RETRACT_ITEM, {"item": cid_text(item)}
                )
                yield AlertKind.SHARED_BY_MISTAKE.fault(
                    f"an earlier pkn shared {title!r} with {readers}, though {reason}", Notice("", next_step)
                )

    def _is_shared_on_purpose(self, db: sqlite3.Connection, tagged: StoredRecord) -> bool:
        """Tell whether the user has since chosen to share a note that had a tag such as `#private`.

        The user must have published a later version. The latest such version must either lack the tag, or
        come from the note's file on disk.
        """
        if tagged.record.id in self._versions_shared_on_purpose:
            return True
        state = state_of(db, item := tagged.record.item_id)
        # A colleague's later version neither gives that consent nor withdraws it.
        latest_version = next(iter(latest_versions_by(db, item, tagged.record.author, state.heads)), tagged)
        if not state.heads or latest_version.record.id == tagged.record.id:
            return False
        text = read_text(db, self._env.store.files, latest_version.record, max_bytes=MAX_ANALYSED_BYTES) or ""
        if is_published_from_file(db, item, latest_version.record.id) or not _has_private_tag(
            restore_hidden_comments(db, latest_version.record, text)
        ):
            self._versions_shared_on_purpose.add(tagged.record.id)
        return tagged.record.id in self._versions_shared_on_purpose


class _LeakScan:
    """One scan of the user's texts for items that were shared by mistake.

    The scan first takes a snapshot of the list of source files, because the automatic import of a watched
    folder soon changes that list.
    """

    def __init__(self, db: sqlite3.Connection, env: Environment) -> None:
        self._files = env.store.files
        query = f"SELECT rowid, head FROM record WHERE author = ? AND kind IN ({ITEM_KIND_LIST})"  # noqa: S608
        self.rows: list[tuple[int, bool]] = sorted(map(tuple, db.execute(query, (env.keys.author,))))
        self.leaks: dict[tuple[Cid, _LeakKind], Cid] = {}
        """For each item and kind of leak, the version that has the leak."""
        self._source_files = all_sources(db)
        self._paths = {source.item: source.path for source in self._source_files}
        self._links: list[tuple[Path, Sequence[str], str]] = []
        """Tuples of a note's file path, links in that note, and the audience meant to see those links."""

    def scan_rows(self, db: sqlite3.Connection, rows: Sequence[tuple[int, bool]]) -> None:
        for row, is_head in rows:
            version = get_by_rowid(db, row)
            if version is None or not isinstance(body := version.record.body, Item) or body.payload is None:
                continue
            if (media_type := body.payload.type) not in (MARKDOWN, "text/plain"):
                continue
            item = version.record.item_id
            audience = version.record.audience or PUBLIC
            text = read_text(db, self._files, version.record, max_bytes=MAX_ANALYSED_BYTES) or ""
            if audience != PRIVATE and comment_spans(text, media_type) and not legacy_comment_spans(text):
                self.leaks[item, _LeakKind.COMMENT] = version.record.id
            if not is_head:
                continue
            source_text = restore_hidden_comments(db, version.record, text)
            if audience != PRIVATE and _has_overlooked_private_tag(body, source_text, media_type):
                self.leaks[item, _LeakKind.TAG], audience = version.record.id, PRIVATE
            if path := self._paths.get(item):
                visible_text = without_comments(text, media_type)
                self._links.append((path, local_hrefs(links_of(visible_text)), audience))
                if visible_text != source_text:
                    self._links.append((path, local_hrefs(links_of(source_text)), PRIVATE))

    def scan_attachments(self, db: sqlite3.Connection) -> None:
        for source, audiences in self._audiences_by_file(db).items():
            file = (
                None
                if source.path.name.lower().endswith(MARKUP_SUFFIXES)
                else current_version(db, source.item)
            )
            if file is not None and self._is_shared_too_widely(db, file, audiences):
                self.leaks[source.item, _LeakKind.ATTACHMENT] = file.record.id

    def _audiences_by_file(self, db: sqlite3.Connection) -> dict[Source, set[str]]:
        """Map each linked file to the audiences of the notes that link to it."""
        notes = {path.parent: path for path, hrefs, _ in self._links if hrefs}.values()
        roots = [
            root for path in notes for root in (*import_roots_of(db, path), vault_of(path) or path.parent)
        ]
        index = FileNameIndex(map(str, outermost_folders(roots)))
        sources_by_number = {}
        for source in self._source_files if roots else ():
            sources_by_number[number := index.add(str(source.path))] = source
            index.set_aliases(number, source.file.names)
        audiences = defaultdict[Source, set[str]](set)
        for path, hrefs, audience in self._links:
            for file_number in (index.find(href, str(path)) for href in hrefs):
                # A plain text that another one names is a note of its own.
                if file_number is not None and sources_by_number[file_number].path.suffix != path.suffix:
                    audiences[sources_by_number[file_number]].add(audience)
        return audiences

    def _is_shared_too_widely(self, db: sqlite3.Connection, file: StoredRecord, audiences: set[str]) -> bool:
        audience = file.record.audience or PUBLIC
        return all(widens_audience(intended_audience, audience) for intended_audience in audiences) and all(
            (note.record.item_id, _LeakKind.TAG) in self.leaks
            or widens_audience(note.record.audience or PUBLIC, audience)
            for note in backlinks(db, file.record.item_id, limit=_MAX_LINKING_NOTES)
        )


def _has_private_tag(text: str) -> bool:
    return determine_audience((), possible_hashtags(text)).audience is not None


def _has_overlooked_private_tag(body: Item, text: str, media_type: str) -> bool:
    # A release that saw the tag has shared the text because the user said so.
    if determine_audience((), body.tags).audience or not _has_private_tag(text):
        return False
    return media_type == MARKDOWN or capture_plain(text, name=body.name or "", stem="").audience == PRIVATE
