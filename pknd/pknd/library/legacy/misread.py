"""Alerts for items that an earlier release shared because it took a part of a text for code.

It missed a tag such as `#private`, a private note's link to its picture, or a hidden comment. The user's
texts are read once, at the first start. An alert lasts until the user takes the item back, or shares it anew.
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

from pkn_protocol.control.status import Alert
from pkn_protocol.control.steps import NextStep, Notice, Step
from pkn_protocol.records.ids import Cid, cid_text, parse_cid
from pkn_protocol.records.model import Item
from pknd.formats.capture.fields.audience import readers_of
from pknd.formats.capture.notes.texts import capture_plain
from pknd.formats.capture.parsed_content import ANALYSED_TEXT_BYTES
from pknd.formats.capture.syntax.comments import (
    MARKDOWN,
    comment_spans,
    former_comment_spans,
    without_comments,
)
from pknd.formats.capture.syntax.hashtags import possible_hashtags
from pknd.formats.capture.syntax.links import links_of
from pknd.library.contents.hidden_comments import as_written
from pknd.library.deleting.old_versions import shared_comments_alert
from pknd.library.deleting.plans import is_joint
from pknd.library.links.file_names import FileNameIndex
from pknd.library.links.targets import local_hrefs, vault_of, widest
from pknd.library.publishing.attachments import MARKUP
from pknd.social.trust.audiences import readers_in_words, widens
from pknd.social.trust.own_circles import PRIVATE, PUBLIC
from pknd.social.trust.view import CurrentView
from pknd.storage.environment import Environment
from pknd.storage.store.contents.reading import read_text
from pknd.storage.store.records.lookup import ITEM_KIND_LIST, StoredRecord, backlinks, get, get_row
from pknd.storage.store.records.states import current_version, state_of
from pknd.storage.store.records.version_list import last_by
from pknd.storage.store.settings import MISREAD
from pknd.storage.store.sources.imports import roots_of
from pknd.storage.store.sources.left_items import is_left
from pknd.storage.store.sources.source_files import Source, all_sources, came_of_file
from pknd.storage.store.sources.standalone import is_standalone

_CODE = "shared-by-mistake"
_READ_AT_ONCE = 200
_MAX_STATUS_ALERTS = 5
_MAX_LINKING_NOTES = 1000
_PATIENCE_SECONDS = 2.0
"""How long after the start a status waits for the search."""


class _Fault(StrEnum):
    TAG = auto()
    ATTACHMENT = auto()
    COMMENT = auto()


class MisreadItems:
    def __init__(self, env: Environment, people: CurrentView) -> None:
        self._env, self._people = env, people
        self._found: list[tuple[str, str]] = []
        self._meant: set[Cid] = set()
        """Tagged versions that the user has shared anew. No later status reads their texts again."""
        self._searched = asyncio.Event()
        self._waits_until = 0.0

    async def run(self) -> None:
        store = self._env.store
        self._waits_until = self._env.monotonic() + _PATIENCE_SECONDS
        try:
            if (known := await store.read(MISREAD.get)) is not None:
                self._found = known
                return
            search = await store.read(lambda db: _Search(db, self._env))
            for at in range(0, len(search.rows), _READ_AT_ONCE):
                await store.read(partial(search.read, rows=search.rows[at : at + _READ_AT_ONCE]))
            await store.read(search.add_attachments)
            self._found = [(cid_text(version), fault) for (_, fault), version in search.found.items()]
            await store.write(partial(MISREAD.put, value=self._found))
        finally:
            self._searched.set()

    async def alerts(self) -> list[Alert]:
        """Name the first items, for the status."""
        with suppress(TimeoutError):
            async with asyncio.timeout(self._waits_until - self._env.monotonic()):
                await self._searched.wait()
        if not self._found:
            return []
        found = await self._env.store.read(lambda db: list(islice(self._alerts(db), _MAX_STATUS_ALERTS + 1)))
        if len(found) > _MAX_STATUS_ALERTS:
            advice = Notice("", NextStep(Step.LIST_ALERTS))
            found[-1] = Alert(_CODE, "an earlier pkn shared more pages or files by mistake", advice)
        return found

    async def all_alerts(self) -> list[Alert]:
        if self._waits_until:
            await self._searched.wait()
        return await self._env.store.read(lambda db: list(self._alerts(db)))

    def _alerts(self, db: sqlite3.Connection) -> Iterator[Alert]:
        people = self._people.view
        for version, fault in self._found:
            if (held := get(db, parse_cid(version))) is None or not isinstance(held.record.body, Item):
                continue
            item, title = held.record.item_id, held.record.body.title
            if fault == _Fault.COMMENT:
                yield shared_comments_alert(item, title)
            elif not (self._is_meant(db, held) if fault == _Fault.TAG else is_standalone(db, item)):
                why = (
                    "a tag makes it private" if fault == _Fault.TAG else "only notes for fewer people show it"
                )
                readers = readers_in_words(people, held.record.audience or PUBLIC)
                state = state_of(db, item)
                # The file of a left item has become a private item already.
                can_move = state.heads and not (
                    state.is_trashed or is_left(db, item) or is_joint(db, people, state)
                )
                step = NextStep(
                    Step.MAKE_PRIVATE if can_move else Step.RETRACT_ITEM, {"item": cid_text(item)}
                )
                yield Alert(
                    _CODE, f"an earlier pkn shared {title!r} with {readers}, though {why}", Notice("", step)
                )

    def _is_meant(self, db: sqlite3.Connection, tagged: StoredRecord) -> bool:
        """Tell whether the user has removed the tag since, or the note's file overrules it."""
        if tagged.record.id in self._meant:
            return True
        state = state_of(db, item := tagged.record.item_id)
        # A colleague's later version neither gives that consent nor withdraws it.
        now = next(iter(last_by(db, item, tagged.record.author, state.heads)), tagged)
        if not state.heads or now.record.id == tagged.record.id:
            return False
        text = read_text(db, self._env.store.files, now, most=ANALYSED_TEXT_BYTES) or ""
        if came_of_file(db, item, now.record.id) or not _has_private_tag(as_written(db, now.record, text)):
            self._meant.add(tagged.record.id)
        return tagged.record.id in self._meant


class _Search:
    """One reading of the user's texts. It notes their files first, which a followed folder soon changes."""

    def __init__(self, db: sqlite3.Connection, env: Environment) -> None:
        self._files = env.store.files
        own = f"SELECT rowid, head FROM record WHERE author = ? AND kind IN ({ITEM_KIND_LIST})"  # noqa: S608
        self.rows: list[tuple[int, bool]] = sorted(map(tuple, db.execute(own, (env.keys.author,))))
        self.found: dict[tuple[Cid, _Fault], Cid] = {}
        """The version that each fault of an item shows in."""
        self._sources = all_sources(db)
        self._paths = {source.item: source.path for source in self._sources}
        self._links: list[tuple[Path, Sequence[str], str]] = []
        """Each note's file, its links, and the audience that it was meant for."""

    def read(self, db: sqlite3.Connection, rows: Sequence[tuple[int, bool]]) -> None:
        for row, is_head in rows:
            held = get_row(db, row)
            if held is None or not isinstance(body := held.record.body, Item) or body.payload is None:
                continue
            if (media_type := body.payload.type) not in (MARKDOWN, "text/plain"):
                continue
            item, audience = held.record.item_id, held.record.audience or PUBLIC
            text = read_text(db, self._files, held, most=ANALYSED_TEXT_BYTES) or ""
            if audience != PRIVATE and comment_spans(text, media_type) and not former_comment_spans(text):
                self.found[item, _Fault.COMMENT] = held.record.id
            if not is_head:
                continue
            written = as_written(db, held.record, text)
            if audience != PRIVATE and _has_missed_tag(body, written, media_type):
                self.found[item, _Fault.TAG], audience = held.record.id, PRIVATE
            if path := self._paths.get(item):
                seen = without_comments(text, media_type)
                self._links.append((path, local_hrefs(links_of(seen)), audience))
                if seen != written:
                    self._links.append((path, local_hrefs(links_of(written)), PRIVATE))

    def add_attachments(self, db: sqlite3.Connection) -> None:
        for source, audiences in self._shown_for(db).items():
            held = None if source.path.name.lower().endswith(MARKUP) else current_version(db, source.item)
            if held is not None and self._is_too_wide(db, held, audiences):
                self.found[source.item, _Fault.ATTACHMENT] = held.record.id

    def _shown_for(self, db: sqlite3.Connection) -> dict[Source, set[str]]:
        """Map each linked file to the audiences of the notes that link to it."""
        notes = {path.parent: path for path, hrefs, _ in self._links if hrefs}.values()
        roots = [root for path in notes for root in (*roots_of(db, path), vault_of(path) or path.parent)]
        names, numbered = FileNameIndex(map(str, widest(roots))), {}
        for source in self._sources if roots else ():
            numbered[number := names.add(str(source.path))] = source
            names.call(number, source.file.names)
        shown = defaultdict[Source, set[str]](set)
        for path, hrefs, audience in self._links:
            for found in (names.find(href, str(path)) for href in hrefs):
                # A plain text that another one names is a note of its own.
                if found is not None and numbered[found].path.suffix != path.suffix:
                    shown[numbered[found]].add(audience)
        return shown

    def _is_too_wide(self, db: sqlite3.Connection, file: StoredRecord, audiences: set[str]) -> bool:
        audience = file.record.audience or PUBLIC
        return all(widens(meant, audience) for meant in audiences) and all(
            (note.record.item_id, _Fault.TAG) in self.found
            or widens(note.record.audience or PUBLIC, audience)
            for note in backlinks(db, file.record.item_id, most=_MAX_LINKING_NOTES)
        )


def _has_private_tag(text: str) -> bool:
    return readers_of((), possible_hashtags(text)).audience is not None


def _has_missed_tag(body: Item, text: str, media_type: str) -> bool:
    # A release that saw the tag has shared the text because the user said so.
    if readers_of((), body.tags).audience or not _has_private_tag(text):
        return False
    return media_type == MARKDOWN or capture_plain(text, name=body.name or "", stem="").audience == PRIVATE
