"""Export as a folder of Markdown files with attachments, which an import reads back."""

from __future__ import annotations

import asyncio
import sqlite3
from collections.abc import AsyncGenerator, Callable, Iterator, Sequence
from contextlib import aclosing
from functools import partial
from pathlib import Path
from typing import NamedTuple

from pkn_protocol.control.comments import Quote
from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.exporting import ExportRequest, ExportSummary
from pkn_protocol.control.work import FileNote, Progress
from pkn_protocol.pages.history import body_of
from pkn_protocol.records.hidden import inserted
from pkn_protocol.records.ids import Cid, cid_text
from pkn_protocol.records.model import Item
from pkn_protocol.records.payload import BadChunk, BadManifest
from pkn_protocol.records.saved_pages import SavedPage
from pknd.base.errors import DomainError
from pknd.formats.capture.exports.team_index import INDEX_NAME
from pknd.formats.capture.fields.front_matter import REMARKS_MARK
from pknd.formats.capture.notes.export_notes import NotedFields
from pknd.formats.capture.parsed_content import REFERENCE_ABOVE_BYTES
from pknd.formats.capture.syntax.html_markdown import quoted
from pknd.library.contents.hidden_comments import insertions_of, restore_own_comments
from pknd.library.contents.reader import ContentReader
from pknd.library.links.tables import targets_in
from pknd.library.publishing.bookmarks import is_feed_entry
from pknd.library.remarks.views import describe_comments, summarise_ratings
from pknd.library.versions.item_text import ItemText, merged_text
from pknd.social.trust.audiences import audience_label, widens_audience
from pknd.social.trust.own_circles import PRIVATE, PUBLIC
from pknd.social.trust.view import CurrentView, PeopleView
from pknd.storage.environment import Environment
from pknd.storage.store.contents.files import BlockFiles
from pknd.storage.store.contents.originals import OriginalChanged
from pknd.storage.store.contents.reading import read_payload
from pknd.storage.store.records.links import linked_ids
from pknd.storage.store.records.lookup import StoredRecord, get_by_rowid, stored_versions
from pknd.storage.store.records.remarks import remarks_on
from pknd.storage.store.sources.web_pages import saved_page
from pknd.storage.store.store import Store
from pknd.transfer.exporting.contents import MissingContents, pieces
from pknd.transfer.exporting.folder import ExportFolder, filling
from pknd.transfer.exporting.front_matter import date_text, front_matter
from pknd.transfer.exporting.last_copies import LastCopies
from pknd.transfer.exporting.layout import CoWritten, Exported, Layout, chosen, lay_out
from pknd.transfer.exporting.relative_links import with_relative_links
from pknd.transfer.exporting.site.addresses import SEARCH_INDEX

BATCH = 100
_TEXT_BYTES = REFERENCE_ABOVE_BYTES - 64 * 1024
"""An import leaves larger texts in their place, with their front matter. They are exported as they are."""


class MarkdownExport:
    def __init__(self, env: Environment, people: CurrentView, contents: ContentReader) -> None:
        self._env = env
        self._people = people
        self._contents = contents

    async def run(self, request: ExportRequest) -> AsyncGenerator[Progress | ExportSummary, None]:
        """Write the chosen items, with progress and the summary last.

        Raises:
            DomainError: the folder cannot be written, or a filter names nothing.
        """
        store, view = self._env.store, self._people.view
        folder = await asyncio.to_thread(ExportFolder, Path(request.path), LastCopies(self._env, view))
        if folder.generated(SEARCH_INDEX):
            problem = f"{request.path} holds a site, whose visitors would get your private notes"
            raise DomainError(ErrorCode.CONFLICT, problem, "choose another folder")
        if folder.generated(INDEX_NAME):
            problem = f"{request.path} holds a team's export, whose readers would get your private notes"
            raise DomainError(ErrorCode.CONFLICT, problem, "choose another folder")
        last = await asyncio.to_thread(folder.last_copy_paths)
        others = CoWritten(folder.earlier)
        layout = await asyncio.to_thread(
            store.read_blocking, partial(self._lay_out, request, view, folder, last, others)
        )
        items = list(layout.items.values())
        absent = MissingContents(self._env, self._contents, timeout_s=request.timeout_ms / 1000)
        write = partial(self._write_one, layout, folder, view, absent)
        async with filling(folder), aclosing(write_items(store, items, folder, absent, write)) as steps:
            async for progress in steps:
                yield progress
        yield folder.summary(len(items), absent.missing.values(), [*absent.notes, *others.notes])

    def _lay_out(
        self,
        request: ExportRequest,
        view: PeopleView,
        folder: ExportFolder,
        last: set[str],
        others: CoWritten,
        db: sqlite3.Connection,
    ) -> Layout:
        # Thousands of passing entries would bury the user's notes, and an import would keep them for good.
        kept = (
            held
            for held in chosen(db, request, view, now=self._env.now(), takes=others.takes)
            if held.record.expires is None or not is_feed_entry(db, held)
        )
        layout = lay_out(db, kept, view, folder.earlier, last)
        for path in layout.others:
            folder.keep(path)
        return layout

    def _write_one(
        self,
        layout: Layout,
        folder: ExportFolder,
        view: PeopleView,
        absent: MissingContents,
        one: Exported,
        held: StoredRecord,
    ) -> None:
        store, item, unshown = self._env.store, body_of(held.record), absent.unshown.get(one.row, "")
        if has_fields(one):
            data = store.read_blocking(
                partial(self._text, one=one, held=held, layout=layout, view=view, unshown=unshown)
            )
            folder.write(one.path, one.item, data, time=one.time)
        elif joined := store.read_blocking(lambda db: merged_text(db, store.files, held)):
            data = store.read_blocking(
                lambda db: joined.with_hidden_comments(db, store.files, view.me)
            ).encode()
            folder.write(one.path, one.item, data, time=one.time, fields=_fields(one, held, item, view))
        elif item.payload is not None and (
            hidden := store.read_blocking(lambda db: insertions_of(db, held.record))
        ):
            data = inserted(b"".join(pieces(store, item.payload)), hidden)
            folder.write(one.path, one.item, data, time=one.time, fields=_fields(one, held, item, view))
        elif item.payload is not None and not folder.has(
            one.path, one.item, size=item.payload.size, time=one.time
        ):
            content = pieces(store, item.payload)
            folder.write(one.path, one.item, content, time=one.time, fields=_fields(one, held, item, view))

    def _text(
        self,
        db: sqlite3.Connection,
        one: Exported,
        held: StoredRecord,
        layout: Layout,
        view: PeopleView,
        unshown: str,
    ) -> bytes:
        """The text of an item with its fields, and with what was said about it."""
        item, files = body_of(held.record), self._env.store.files
        shared, joined, meant, linked = shared_text(db, files, held)
        targets = [
            target for target in layout.targets(one, linked) if _may_name(db, held, shared, target.item)
        ]
        text, others = with_relative_links(
            joined.with_hidden_comments(db, files, view.me)
            if joined
            else restore_own_comments(db, files, held, shared, view.me),
            one.path,
            targets,
            meant=meant,
            leads_to=partial(layout.meant, path=one.path),
        )
        fields = front_matter(
            cid_text(one.item),
            _fields(one, held, item, view),
            author=None if one.owner == view.me else view.name(one.owner)[0],
            aliases=one.aliases,
            links=others,
        )
        remarks = _remarks_text(db, files, one.item, view, now=self._env.now())
        if (web_page := saved_page(db, held.record)) is not None:
            remarks = (remarks or REMARKS_MARK) + _web_page_section(web_page)
        if unshown:
            remarks = f"{remarks or REMARKS_MARK}\n## Other versions\n\n{unshown}\n"
        if not remarks and REMARKS_MARK in text:
            remarks = REMARKS_MARK
        return (fields + text + remarks).encode("utf-8", "replace")


async def write_items(
    store: Store,
    items: Sequence[Exported],
    folder: ExportFolder,
    absent: MissingContents,
    write: Callable[[Exported, StoredRecord], None],
) -> AsyncGenerator[Progress, None]:
    """Fetch contents, and call `write` in a thread. An item without its content keeps its earlier file."""

    def write_batch(batch: Sequence[Exported]) -> None:
        for one in batch:
            if one.row in absent.earlier and folder.has_later(one.path, one.time):
                absent.missing[one.row] = FileNote(
                    one.title, "its file stays, since it may have a newer text"
                )
            try:
                if one.row not in absent.missing:
                    write(one, _version(store, one))
            except (LookupError, BadManifest, BadChunk, OriginalChanged) as error:
                absent.missing[one.row] = FileNote(one.title, str(error))
            if one.row in absent.missing:
                folder.keep(one.path)

    for at in range(0, len(items), BATCH):
        batch = items[at : at + BATCH]
        async for progress in absent.fetch(batch):
            yield progress
        await asyncio.to_thread(write_batch, batch)
        yield Progress(at + len(batch), len(items), batch[-1].path)


def _version(store: Store, one: Exported) -> StoredRecord:
    held = store.read_blocking(lambda db: get_by_rowid(db, one.row))
    if held is None or not isinstance(held.record.body, Item):
        raise LookupError("it was deleted meanwhile")
    return held


def has_fields(one: Exported) -> bool:
    """Tell whether an item's file gets front matter."""
    return one.is_markdown and (one.size or 0) <= _TEXT_BYTES


class SharedText(NamedTuple):
    """A text as its readers have it, with the item that each link means, and all that it links to."""

    text: str
    joined: ItemText | None
    meant: dict[str, Cid]
    linked: tuple[Cid, ...]


def shared_text(db: sqlite3.Connection, files: BlockFiles, held: StoredRecord) -> SharedText:
    text, records = "", [held.record]
    if joined := merged_text(db, files, held):
        text, records = joined.text, [version.record for version in reversed(joined.versions)]
    elif (payload := body_of(held.record).payload) is not None:
        text = read_payload(db, files, payload).decode("utf-8", "replace")
    meant = {href: cid for record in records for href, cid in targets_in(db, record, text).items()}
    return SharedText(text, joined, meant, (*linked_ids(db, held.record), *meant.values()))


def _may_name(db: sqlite3.Connection, held: StoredRecord, text: str, target: Cid) -> bool:
    """Tell whether a link may become a path. That would give away the title of an item for fewer people."""
    if cid_text(target) not in text:
        return True
    readers = held.record.audience or PUBLIC
    return not any(
        widens_audience(one.record.audience or PUBLIC, readers) for one in stored_versions(db, target)
    )


def _fields(one: Exported, held: StoredRecord, item: Item, view: PeopleView) -> NotedFields:
    """The fields of an item. Others' items for some people are private here: an import of the export must
    not give them to the user's own circle."""
    record = held.record
    audience = audience_label(view, record.audience or PUBLIC)
    if one.owner != view.me and audience != PUBLIC:
        audience = PRIVATE
    return NotedFields(one.title, record.kind, audience, one.tags, item.lang, record.dated, item.url)


def _remarks_text(db: sqlite3.Connection, files: BlockFiles, item: Cid, view: PeopleView, *, now: int) -> str:
    """Write what was said about an item as Markdown; empty where that is nothing. `now` in ms since 1970."""
    said = remarks_on(db, item, now=now)
    if not said.comments and not said.ratings:
        return ""
    return REMARKS_MARK + "\n" + "\n\n".join(_remark_parts(db, files, item, view, now)) + "\n"


def _web_page_section(page: SavedPage) -> str:
    """Write the saved web page of a bookmark as a quotation."""
    if page.is_markdown:
        return f"\n## Saved page\n\n{quoted(page.text.replace(REMARKS_MARK.strip(), ''))}\n"
    text = page.text
    return "\n## Saved page\n\n" + "\n>\n".join(f"> {_escaped(line)}" for line in text.splitlines()) + "\n"


def _remark_parts(
    db: sqlite3.Connection, files: BlockFiles, item: Cid, view: PeopleView, now: int
) -> Iterator[str]:
    said = remarks_on(db, item, now=now)
    if said.comments:
        yield "## Comments"
        held = {one.record.id for one in stored_versions(db, item)}
        for one in describe_comments(db, said.comments, view, versions=held, files=files):
            yield comment_text(one.author_name, date_text(one.time)[:10], one.quote, one.text)
    if said.ratings:
        yield "## Ratings"
        yield "\n".join(
            f"- {_escaped(one.author_name)}: {one.value} of 5" for one in summarise_ratings(said, view).by
        )


def comment_text(author: str, date: str, quote: Quote | None, text: str) -> str:
    """Write a comment as a quotation below its writer's name."""
    passage = [] if quote is None else [f"> {_escaped(quote.exact)}", ""]
    lines = (f"> {line}".rstrip() for line in (*passage, *text.splitlines()))
    return f"{_escaped(author)}, {date}:\n\n" + "\n".join(lines)


def _escaped(text: str) -> str:
    return "".join(f"\\{char}" if char in "\\`*_[]<>" else char for char in " ".join(text.split()))
