"""Export as a folder of Markdown files with attachments, which an import reads back."""

import asyncio
import sqlite3
from collections.abc import AsyncGenerator, Callable, Iterator, Sequence
from contextlib import aclosing
from functools import partial
from pathlib import Path, PurePosixPath
from typing import NamedTuple

from pkn_protocol.control.comments import Quote
from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.exporting import ExportRequest, ExportSummary
from pkn_protocol.control.kinds import Kind
from pkn_protocol.control.references import short_reference
from pkn_protocol.control.work import FileNote, Progress
from pkn_protocol.file_formats import suffix_of
from pkn_protocol.pages.history import body_of
from pkn_protocol.records.hidden import inserted
from pkn_protocol.records.ids import Cid, cid_text
from pkn_protocol.records.model import Item
from pkn_protocol.records.payload import BadChunk, BadManifest
from pkn_protocol.records.removed_parts import Restorer
from pkn_protocol.records.saved_pages import SavedPage
from pknd.base.errors import DomainError
from pknd.exporting.citations import Citations
from pknd.exporting.contents import ContentFetcher
from pknd.exporting.folder import ExportFolder, finish_or_abort
from pknd.exporting.front_matter import format_date, render_front_matter
from pknd.exporting.last_copies import LastCopyChecker
from pknd.exporting.layout import (
    CoWrittenFilter,
    ExportedItem,
    ExportLayout,
    build_layout,
    select_versions,
)
from pknd.exporting.relative_links import with_relative_links
from pknd.exporting.site.addresses import SEARCH_INDEX_FILE
from pknd.formats.capture.exports.team_index import INDEX_NAME
from pknd.formats.capture.fields.front_matter import REMARKS_SEPARATOR
from pknd.formats.capture.notes.export_manifest import ExportedFields
from pknd.formats.capture.parsed_content import LARGE_FILE_BYTES
from pknd.formats.capture.syntax.html_markdown import as_blockquote
from pknd.items.contents.hidden_comments import insertions_of, restore_own_comments
from pknd.items.contents.parts import read_chunks
from pknd.items.contents.reader import ContentReader
from pknd.items.contents.removed_parts import converted_file_of, removed_parts_of
from pknd.items.links.tables import targets_in
from pknd.items.publishing.bookmarks import is_feed_entry
from pknd.items.remarks.views import describe_comments, summarise_ratings
from pknd.items.versions.item_text import ItemText, merged_text
from pknd.social.trust.audiences import audience_label, widens_audience
from pknd.social.trust.own_circles import PRIVATE, PUBLIC
from pknd.social.trust.view import CurrentView, PeopleView
from pknd.storage.environment import Environment
from pknd.storage.store.contents.files import BlockFiles
from pknd.storage.store.contents.originals import OriginalChanged
from pknd.storage.store.contents.reading import read_payload
from pknd.storage.store.records.discussion.broken_threads import in_whole_threads
from pknd.storage.store.records.discussion.remarks import remarks_on
from pknd.storage.store.records.items.links import linked_ids
from pknd.storage.store.records.items.properties import properties_of
from pknd.storage.store.records.lookup import StoredRecord, get_by_rowid, stored_versions
from pknd.storage.store.sources.web_pages import saved_page
from pknd.storage.store.store import Store

BATCH_SIZE = 100
_MAX_TEXT_BYTES = LARGE_FILE_BYTES - 64 * 1024
"""Size of the largest text that gets front matter in an export. Larger texts are exported unchanged.

An import copies a larger text as it is, and would not strip the front matter.
"""


class MarkdownExport:
    """Export of the selected items into a folder of Markdown files."""

    def __init__(self, env: Environment, people: CurrentView, contents: ContentReader) -> None:
        self._env = env
        self._people = people
        self._contents = contents

    async def run(self, request: ExportRequest) -> AsyncGenerator[Progress | ExportSummary]:
        """Write the selected items. Yield progress, and then the summary.

        Raises:
            DomainError: the folder cannot be written, or a filter names something that does not exist.
        """
        store = self._env.store
        view = self._people.view
        folder = await asyncio.to_thread(ExportFolder, Path(request.path), LastCopyChecker(self._env, view))
        if folder.has_generated_file(SEARCH_INDEX_FILE):
            problem = f"{request.path} holds a site, whose visitors would get your private notes"
            raise DomainError(ErrorCode.CONFLICT, problem, "choose another folder")
        if folder.has_generated_file(INDEX_NAME):
            problem = f"{request.path} holds a team's export, whose readers would get your private notes"
            raise DomainError(ErrorCode.CONFLICT, problem, "choose another folder")
        co_written = CoWrittenFilter(folder.previous_paths)
        layout = await asyncio.to_thread(
            store.read_blocking, partial(self._build_layout, request, view, folder, co_written)
        )
        items = list(layout.items.values())
        fetcher = ContentFetcher(self._env, self._contents, timeout_s=request.timeout_ms / 1000)
        write_item = partial(self._write_item, layout, folder, view, fetcher)
        async with (
            finish_or_abort(folder),
            aclosing(write_items(store, items, folder, fetcher, write_item)) as steps,
        ):
            async for progress in steps:
                yield progress
        yield folder.summary(len(items), fetcher.missing.values(), [*fetcher.notes, *co_written.notes])

    def _build_layout(
        self,
        request: ExportRequest,
        view: PeopleView,
        folder: ExportFolder,
        co_written: CoWrittenFilter,
        db: sqlite3.Connection,
    ) -> ExportLayout:
        # Thousands of passing entries would bury the user's notes, and an import would keep them for good.
        selected_versions = (
            version
            for version in select_versions(db, request, view, now=self._env.now(), accepts=co_written.accepts)
            if version.record.expires is None or not is_feed_entry(db, version)
        )
        layout = build_layout(db, selected_versions, view, folder.previous_paths, folder.last_copy_paths)
        for path in layout.retained_paths:
            folder.keep_previous(path)
        return layout

    def _write_item(
        self,
        layout: ExportLayout,
        folder: ExportFolder,
        view: PeopleView,
        fetcher: ContentFetcher,
        exported: ExportedItem,
        version: StoredRecord,
    ) -> None:
        store = self._env.store
        item = body_of(version.record)
        version_warning = fetcher.version_warnings.get(exported.row, "")
        removed_parts = store.read_blocking(lambda db: removed_parts_of(db, version.record))
        restorer = Restorer(removed_parts, item.payload.size if item.payload else 0)
        if original := store.read_blocking(lambda db: converted_file_of(db, exported.item)):
            path = f"{PurePosixPath(exported.path).with_suffix('')}.original{suffix_of(original.name)}"
            fields = ExportedFields(original.name, Kind.FILE.value, PRIVATE, (), None, None, None)
            if path not in layout.paths:
                folder.write(
                    path, exported.item, original.data, time=exported.time, fields=fields, is_aside=True
                )
        if has_front_matter(exported):
            data, versions = store.read_blocking(
                partial(
                    self._render_markdown,
                    exported=exported,
                    version=version,
                    layout=layout,
                    view=view,
                    version_warning=version_warning,
                )
            )
            folder.write(exported.path, exported.item, data, time=exported.time, versions=versions)
        elif merged_item_text := store.read_blocking(lambda db: merged_text(db, store.files, version)):
            data = store.read_blocking(
                lambda db: merged_item_text.with_hidden_comments(db, store.files, view.me)
            ).encode()
            folder.write(
                exported.path,
                exported.item,
                data,
                time=exported.time,
                fields=_export_fields(exported, version, item, view),
                versions=merged_item_text.ids,
            )
        elif item.payload is not None and (
            hidden_comments := store.read_blocking(lambda db: insertions_of(db, version.record))
        ):
            data = inserted(restorer.restore(b"".join(read_chunks(store, item.payload))), hidden_comments)
            folder.write(
                exported.path,
                exported.item,
                data,
                time=exported.time,
                fields=_export_fields(exported, version, item, view),
            )
        elif item.payload is not None and not folder.keep_if_unchanged(
            exported.path, exported.item, size=restorer.size, time=exported.time
        ):
            content = map(restorer.restore, read_chunks(store, item.payload))
            folder.write(
                exported.path,
                exported.item,
                content,
                time=exported.time,
                fields=_export_fields(exported, version, item, view),
            )

    def _render_markdown(
        self,
        db: sqlite3.Connection,
        exported: ExportedItem,
        version: StoredRecord,
        layout: ExportLayout,
        view: PeopleView,
        version_warning: str,
    ) -> tuple[bytes, tuple[Cid, ...]]:
        """Render an item's file: its front matter, its text, and the remarks on it.

        Also return the versions that the text is made of.
        """
        item = body_of(version.record)
        files = self._env.store.files
        shared_text, merged_item_text, item_by_link, linked_item_ids = read_shared_text(db, files, version)
        if not merged_item_text and (removed_parts := removed_parts_of(db, version.record)):
            data = shared_text.encode()
            shared_text = Restorer(removed_parts, len(data)).restore(data).decode("utf-8", "replace")
        targets = [
            target
            for target in layout.link_targets(exported, linked_item_ids)
            if _can_link_by_path(db, version, shared_text, target.item)
        ]
        text, extra_links = with_relative_links(
            merged_item_text.with_hidden_comments(db, files, view.me)
            if merged_item_text
            else restore_own_comments(db, files, version, shared_text, view.me),
            exported.path,
            targets,
            item_by_link=item_by_link,
            resolve_link=partial(layout.resolve_link, path=exported.path),
        )
        text = Citations(view, layout.items).add_to(db, text, item_by_link)
        fields = render_front_matter(
            cid_text(exported.item),
            _export_fields(exported, version, item, view),
            author=None if exported.owner == view.me else view.name(exported.owner)[0],
            aliases=exported.aliases,
            links=extra_links,
            properties=properties_of(db, version.record.item_id),
        )
        remarks = _render_remarks(db, files, exported.item, view, now=self._env.now())
        if (web_page := saved_page(db, version.record)) is not None:
            remarks = (remarks or REMARKS_SEPARATOR) + _web_page_section(web_page)
        if version_warning:
            remarks = f"{remarks or REMARKS_SEPARATOR}\n## Other versions\n\n{version_warning}\n"
        if not remarks and REMARKS_SEPARATOR in text:
            remarks = REMARKS_SEPARATOR
        versions = merged_item_text.ids if merged_item_text else (version.record.id,)
        return (fields + text + remarks).encode("utf-8", "replace"), versions


async def write_items(
    store: Store,
    items: Sequence[ExportedItem],
    folder: ExportFolder,
    fetcher: ContentFetcher,
    write: Callable[[ExportedItem, StoredRecord], None],
) -> AsyncGenerator[Progress]:
    """Fetch the items' contents, and call `write` for each item in a thread.

    An item whose content is missing keeps its file from the previous export.
    """

    def write_batch(batch: Sequence[ExportedItem]) -> None:
        for exported in batch:
            if exported.row in fetcher.outdated_rows and folder.has_newer_file(exported.path, exported.time):
                fetcher.missing[exported.row] = FileNote(
                    exported.title, "its file stays, since it may have a newer text"
                )
            try:
                if exported.row not in fetcher.missing:
                    write(exported, _load_version(store, exported))
            except (LookupError, BadManifest, BadChunk, OriginalChanged) as error:
                fetcher.missing[exported.row] = FileNote(exported.title, str(error))
            if exported.row in fetcher.missing:
                folder.keep_previous(exported.path)

    for start in range(0, len(items), BATCH_SIZE):
        batch = items[start : start + BATCH_SIZE]
        async for progress in fetcher.fetch(batch):
            yield progress
        await asyncio.to_thread(write_batch, batch)
        yield Progress(start + len(batch), len(items), batch[-1].path)


def _load_version(store: Store, exported: ExportedItem) -> StoredRecord:
    version = store.read_blocking(lambda db: get_by_rowid(db, exported.row))
    if version is None or not isinstance(version.record.body, Item):
        raise LookupError("it was deleted meanwhile")
    return version


def has_front_matter(exported: ExportedItem) -> bool:
    """Tell whether an item's file gets front matter."""
    return exported.is_markdown and (exported.size or 0) <= _MAX_TEXT_BYTES


class SharedText(NamedTuple):
    """An item's text as its readers see it, together with the targets of its links."""

    text: str
    merged: ItemText | None
    item_by_link: dict[str, Cid]
    """The item that each link in the text leads to."""
    linked_items: tuple[Cid, ...]


def read_shared_text(db: sqlite3.Connection, files: BlockFiles, version: StoredRecord) -> SharedText:
    text = ""
    records = [version.record]
    if merged := merged_text(db, files, version):
        text = merged.text
        records = [version.record for version in reversed(merged.versions)]
    elif (payload := body_of(version.record).payload) is not None:
        text = read_payload(db, files, payload).decode("utf-8", "replace")
    item_by_link = {href: cid for record in records for href, cid in targets_in(db, record, text).items()}
    return SharedText(text, merged, item_by_link, (*linked_ids(db, version.record), *item_by_link.values()))


def _can_link_by_path(db: sqlite3.Connection, version: StoredRecord, text: str, target: Cid) -> bool:
    """Tell whether a link to `target` may be rewritten as a file path.

    A path shows the target's title. So a link by id must stay as it is if the target has fewer readers than
    the linking text.
    """
    if short_reference(cid_text(target)) not in text:
        return True
    readers = version.record.audience or PUBLIC
    return not any(
        widens_audience(target_version.record.audience or PUBLIC, readers)
        for target_version in stored_versions(db, target)
    )


def _export_fields(
    exported: ExportedItem, version: StoredRecord, item: Item, view: PeopleView
) -> ExportedFields:
    """Build an item's front matter fields.

    Other people's items that are not public become private, so that an import of the export does not share
    them with the user's own circle.
    """
    record = version.record
    audience = audience_label(view, record.audience or PUBLIC)
    if exported.owner != view.me and audience != PUBLIC:
        audience = PRIVATE
    return ExportedFields(
        exported.title, record.kind, audience, exported.tags, item.lang, record.dated, item.url
    )


def _render_remarks(
    db: sqlite3.Connection, files: BlockFiles, item: Cid, view: PeopleView, *, now: int
) -> str:
    """Render an item's comments and ratings as Markdown, or "" if it has none. `now` is in ms since 1970."""
    remarks = remarks_on(db, item, now=now)
    if not remarks.comments and not remarks.ratings:
        return ""
    return REMARKS_SEPARATOR + "\n" + "\n\n".join(_render_remark_sections(db, files, item, view, now)) + "\n"


def _web_page_section(page: SavedPage) -> str:
    """Render the saved web page of a bookmark as a quotation."""
    if page.is_markdown:
        return f"\n## Saved page\n\n{as_blockquote(page.text.replace(REMARKS_SEPARATOR.strip(), ''))}\n"
    text = page.text
    return (
        "\n## Saved page\n\n"
        + "\n>\n".join(f"> {_escape_markdown(line)}" for line in text.splitlines())
        + "\n"
    )


def _render_remark_sections(
    db: sqlite3.Connection, files: BlockFiles, item: Cid, view: PeopleView, now: int
) -> Iterator[str]:
    remarks = remarks_on(db, item, now=now)
    if comments := in_whole_threads(db, remarks.comments):
        yield "## Comments"
        version_ids = {version.record.id for version in stored_versions(db, item)}
        for comment in describe_comments(db, comments, view, versions=version_ids, files=files):
            yield render_comment(
                comment.author_name, format_date(comment.time)[:10], comment.quote, comment.text
            )
    if remarks.ratings:
        yield "## Ratings"
        yield "\n".join(
            f"- {_escape_markdown(rating.author_name)}: {rating.value} of 5"
            for rating in summarise_ratings(remarks, view).by
        )


def render_comment(author: str, date: str, quote: Quote | None, text: str) -> str:
    """Render a comment as a Markdown quotation below its author's name."""
    passage = [] if quote is None else [f"> {_escape_markdown(quote.exact)}", ""]
    lines = (f"> {line}".rstrip() for line in (*passage, *text.splitlines()))
    return f"{_escape_markdown(author)}, {date}:\n\n" + "\n".join(lines)


def _escape_markdown(text: str) -> str:
    return "".join(f"\\{char}" if char in "\\`*_[]<>" else char for char in " ".join(text.split()))
