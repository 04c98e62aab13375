"""Export of public items as a static site."""

import asyncio
import sqlite3
from base64 import b64encode
from collections.abc import AsyncGenerator, Iterator
from functools import partial
from pathlib import Path
from urllib.parse import quote, unquote

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.exporting import ExportSummary, SiteRequest
from pkn_protocol.control.steps import NextStep, Notice, Step
from pkn_protocol.control.work import FileNote, Progress
from pkn_protocol.pages.history import body_of
from pkn_protocol.records.ids import Cid, cid_text, did_key, parse_cid
from pkn_protocol.records.model import Item
from pkn_protocol.records.payload import BadChunk, BadManifest
from pkn_system import presence
from pknd.base.errors import DomainError
from pknd.exporting.atom import AtomEntry, AtomFeed, AtomMedia, render_atom
from pknd.exporting.citations import Citations
from pknd.exporting.contents import ContentFetcher
from pknd.exporting.folder import ExportFolder, finish_or_abort
from pknd.exporting.last_copies import LastCopyChecker
from pknd.exporting.layout import CoWrittenFilter, ExportedItem, describe_item, select_versions
from pknd.exporting.posts import publication_time
from pknd.exporting.site.addresses import SEARCH_INDEX_FILE, assign_page_paths, content_file_path
from pknd.exporting.site.contents import Chapter, build_table_of_contents
from pknd.exporting.site.web_pages import Attachment, SiteEntry, SiteRenderer
from pknd.formats.capture.files.reading import capture_file
from pknd.formats.capture.syntax.comments import without_comments
from pknd.formats.capture.syntax.excerpts import excerpt_of
from pknd.formats.capture.syntax.html import visible_text
from pknd.formats.capture.syntax.org import text_syntax
from pknd.formats.html.conflict_frames import prepend_notice
from pknd.formats.html.renderer import Renderer
from pknd.formats.html.sanitizer import EXTERNAL_URL, sanitize_html
from pknd.items.contents.parts import read_chunks
from pknd.items.contents.reader import ContentReader
from pknd.items.links.embeds import EmbedLoader, RenderedText, assemble_html
from pknd.items.links.resolved import Links, links_in
from pknd.items.links.targets import item_id_in_link
from pknd.items.links.titles import backlinks_by_name
from pknd.items.publishing.attachments import MARKUP_SUFFIXES
from pknd.items.publishing.uploads import is_uploaded
from pknd.items.versions.item_text import load_versions
from pknd.items.versions.shown_text import merged_text_links
from pknd.social.trust.own_circles import PRIVATE, PUBLIC
from pknd.social.trust.view import PeopleView
from pknd.storage.environment import Environment
from pknd.storage.store.contents.originals import OriginalChanged
from pknd.storage.store.contents.reading import MAX_SHOWN_TEXT_BYTES
from pknd.storage.store.records.items.links import linked_ids
from pknd.storage.store.records.items.states import state_of
from pknd.storage.store.records.lookup import get_by_rowid
from pknd.storage.store.sources.canonical_paths import is_export_entry
from pknd.storage.store.sources.former_items import is_former_item
from pknd.storage.store.sources.source_files import Source, all_sources

FEED_FILE = "feed.xml"
MAX_FEED_ENTRIES = 50
_SVG_MEDIA_TYPE = "image/svg+xml"
_MAX_INLINE_SVG_BYTES = 8 * 1024 * 1024
"""The limit for all SVG drawings that are inlined in one web page."""
_RENDER_TIMEOUT_S = 30.0
"""Time limit for rendering one text.

The limit is longer than in the web interface, since a static site gets no second chance to render a text.
"""


class SiteExport:
    """One export of a static site.

    Each export replaces all files of the previous one. So an item that is no longer selected disappears from
    the site.
    """

    def __init__(
        self, env: Environment, view: PeopleView, contents: ContentReader, request: SiteRequest
    ) -> None:
        self._env = env
        self._view = view
        self._request = request
        self._base_url = f"{request.base.rstrip('/')}/" if request.base else ""
        self._title = request.title or view.names.get(view.me) or "Notes"
        self._fetcher = ContentFetcher(env, contents, timeout_s=request.timeout_ms / 1000)
        self._items: dict[Cid, tuple[ExportedItem, Item]] = {}
        self._entries: dict[Cid, SiteEntry] = {}
        """The site's entries by item, newest first."""
        self._citations = Citations(view, self._entries)
        self._backlinks: dict[Cid, list[SiteEntry]] = {}
        self._feed_entries: list[AtomEntry] = []
        self._notes: list[FileNote] = []

    async def run(self) -> AsyncGenerator[Progress | ExportSummary]:
        """Write the site. Yield progress, and then the summary.

        Raises:
            DomainError: the output folder cannot be used, or a filter of the request names something unknown.
        """
        if self._request.circle is not None or self._request.sections:
            raise DomainError(
                ErrorCode.BAD_REQUEST, "a site has no team's pages", "export the team as Markdown"
            )
        if self._base_url and not self._base_url.startswith(("http://", "https://")):
            problem = f'"{self._request.base}" is not a web address'
            raise DomainError(ErrorCode.BAD_REQUEST, problem, "write it as https://example.org/notes/")
        folder = await asyncio.to_thread(
            _open_site_folder, self._request.path, LastCopyChecker(self._env, self._view, public=True)
        )
        web_pages = await asyncio.to_thread(self._env.store.read_blocking, partial(self._plan_site, folder))
        async for progress in self._fetcher.fetch([exported for exported, _ in self._items.values()]):
            yield progress
        renderer = Renderer(seconds=_RENDER_TIMEOUT_S)
        render_item = partial(self._render_item, folder, renderer)
        async with finish_or_abort(folder):
            if not folder.has_generated_file(SEARCH_INDEX_FILE):
                # It marks the folder as a site, also after an interruption.
                await asyncio.to_thread(folder.write, SEARCH_INDEX_FILE, None, b"", time=self._env.now())
            try:
                for done_count, (cid, entry) in enumerate(self._entries.items(), 1):
                    text = await EmbedLoader(render_item).load_embeds(await render_item(cid_text(cid)))
                    await asyncio.to_thread(self._write_web_page, cid, text, folder, web_pages)
                    yield Progress(done_count, len(self._entries), entry.title)
            finally:
                await renderer.close()
            await asyncio.to_thread(self._write_feed_and_lists, folder, web_pages)
        yield folder.summary(
            len(self._entries), self._fetcher.missing.values(), [*self._fetcher.notes, *self._notes]
        )

    def _plan_site(self, folder: ExportFolder, db: sqlite3.Connection) -> SiteRenderer:
        """Select the items, and work out their paths, entries, backlinks and table of contents."""
        sources = {source.item: source for source in all_sources(db)}
        dates = {}
        links = {}
        co_written_filter = CoWrittenFilter(folder.previous_paths)
        now = self._env.now()
        self._notes = co_written_filter.notes
        for stored in select_versions(
            db, self._request, self._view, now=now, audience=PUBLIC, accepts=co_written_filter.accepts
        ):
            record = stored.record
            exported = describe_item(db, stored, sources.get(stored.record.item_id))
            self._items[exported.item] = exported, body_of(record)
            merged_versions = (
                [stored]
                if exported.is_single_version
                else load_versions(db, state_of(db, exported.item).text_merge.merged)
            )
            links[exported.item] = {
                cid for version in merged_versions for cid in linked_ids(db, version.record)
            }
            dates[exported.item] = publication_time(db, exported.item, record.dated)
        assign_page_paths((exported for exported, _ in self._items.values()), folder.previous_paths)
        for cid in sorted(dates, key=lambda cid: (dates[cid], cid), reverse=True):
            exported, item = self._items[cid]
            self._entries[cid] = entry = self._build_entry(exported, item, dates[cid])
            for linked_id in links[cid]:
                self._backlinks.setdefault(linked_id, []).append(entry)
        for cid in self._entries:
            for stored in backlinks_by_name(db, cid, limit=len(self._entries)):
                if (source := stored.record.item_id) in links and cid not in links[source]:
                    self._backlinks.setdefault(cid, []).append(self._entries[source])
        listed = {cid: entry for cid, entry in self._entries.items() if self._appears_in_site_lists(cid)}
        for cid, entry in listed.items():
            warnings = _find_warnings(db, cid, sources.get(cid), is_future_dated=entry.date > now)
            self._notes += [FileNote(entry.title, warning) for warning in warnings]
        owners = {self._items[cid][0].owner: entry.author for cid, entry in listed.items()}
        pages = {cid: Chapter(entry.title, entry.path) for cid, entry in listed.items()}
        return SiteRenderer(
            self._title, list(listed.values()), build_table_of_contents(db, owners, pages, now=now)
        )

    def _build_entry(self, exported: ExportedItem, item: Item, date: int) -> SiteEntry:
        file = None
        if exported.size is not None and (
            exported.size > MAX_SHOWN_TEXT_BYTES or not exported.media_type.startswith("text/")
        ):
            path = content_file_path(exported, is_own=exported.author == self._view.me)
            file = Attachment(path, exported.name or exported.title, exported.media_type, exported.size)
        # The name that a person chose. The user's own name for them is private.
        author = self._view.names.get(exported.owner, "")
        url = item.url if item.url and EXTERNAL_URL.match(item.url) else None
        return SiteEntry(
            exported.path, exported.title, author, date, item.excerpt, exported.tags, item.lang, url, file
        )

    def _appears_in_site_lists(self, cid: Cid) -> bool:
        """Tell whether an item appears in the site's lists. Pictures that a text embeds are not listed."""
        return not (cid in self._backlinks and self._items[cid][0].media_type.startswith("image/"))

    async def _write_or_read_content(self, cid: Cid, folder: ExportFolder) -> str:
        """Return the text of an item, to be shown on its web page.

        Content that is not text, or is too large to show, is written as a separate file of the site instead.
        The result is then an empty string.
        """
        (exported, item), entry = self._items[cid], self._entries[cid]
        if item.payload is None:
            return ""
        merged = self._fetcher.merged_texts.get(exported.row)
        content = iter([merged.text.encode()]) if merged else read_chunks(self._env.store, item.payload)
        try:
            if (file := entry.file) is not None:
                if not await asyncio.to_thread(
                    folder.keep_if_unchanged, file.path, cid, size=file.size, time=exported.time
                ):
                    await asyncio.to_thread(folder.write, file.path, cid, content, time=exported.time)
                return ""
            text = (await asyncio.to_thread(b"".join, content)).decode("utf-8", "replace")
            # Earlier releases published hidden comments.
            text = await asyncio.to_thread(
                without_comments, text, text_syntax(exported.media_type, item.name)
            )
        except (LookupError, BadManifest, BadChunk, OriginalChanged) as error:
            self._fetcher.missing.setdefault(exported.row, FileNote(exported.title, str(error)))
            if entry.file is not None:
                folder.keep_previous(entry.file.path)
            entry.file = None
            return ""
        return text

    async def _render_item(self, folder: ExportFolder, renderer: Renderer, item_id: str) -> RenderedText:
        """Render an item of the site. It can link to and embed only items that are in the site too."""
        cid = parse_cid(item_id)
        exported = self._items[cid][0]
        source_text = await self._write_or_read_content(cid, folder)
        source_text, links = await self._env.store.read(
            partial(self._read_links, exported=exported, text=source_text)
        )
        html = (
            await renderer.render_text(source_text, exported.media_type, exported.title)
            if source_text
            else ""
        )
        html = prepend_notice(html, self._fetcher.version_warnings.get(exported.row, ""))
        return RenderedText(item_id, exported.title, html, links)

    def _write_web_page(
        self, cid: Cid, rendered: RenderedText, folder: ExportFolder, web_pages: SiteRenderer
    ) -> None:
        (exported, item), entry = self._items[cid], self._entries[cid]
        broken_links = set[str]()
        html = rendered.html
        text = assemble_html(
            rendered, partial(self._sanitize_html, site_root="../", broken_links=broken_links)
        )
        if broken_links:
            names = ", ".join(f'"{unquote(href)}"' for href in sorted(broken_links))
            self._notes.append(FileNote(entry.title, f"the site lacks what it shows or links: {names}"))
        plain_text = visible_text(text)
        entry.words = " ".join(dict.fromkeys(plain_text.lower().split()))
        if html and exported.is_markdown and item.page_sketch is None:
            # Earlier releases signed Markdown source as the excerpt.
            entry.excerpt = excerpt_of(plain_text, entry.title)
        web_page = web_pages.render_item(entry, text, self._backlinks.get(cid, ()))
        # A web page without its text must not replace one that has it.
        if not (exported.row in self._fetcher.missing and folder.keep_previous(entry.path)):
            folder.write(entry.path, cid, web_page, time=self._env.now())
        if self._appears_in_site_lists(cid) and len(self._feed_entries) < MAX_FEED_ENTRIES:
            file = entry.file
            self._feed_entries.append(
                AtomEntry(
                    id=f"pkn:{cid_text(cid)}",
                    title=entry.title,
                    updated=exported.time,
                    published=entry.date,
                    author=entry.author,
                    uri=did_key(exported.owner),
                    url=self._base_url + quote(entry.path),
                    related=entry.url,
                    summary="" if html else entry.excerpt,
                    html=str(assemble_html(rendered, partial(self._sanitize_html, site_root=self._base_url))),
                    lang=entry.lang,
                    tags=entry.tags,
                    media=[AtomMedia(self._base_url + quote(file.path), file.media_type, file.size)]
                    if file
                    else (),
                )
            )

    def _read_links(self, db: sqlite3.Connection, exported: ExportedItem, text: str) -> tuple[str, Links]:
        """Return the text with its citations, and its links."""
        version = get_by_rowid(db, exported.row)
        linked, targets = ((), {}) if version is None else links_in(db, version.record, text)
        if merged_item_text := self._fetcher.merged_texts.get(exported.row):
            linked, targets = merged_text_links(db, merged_item_text)
        if exported.is_markdown:
            text = self._citations.add_to(db, text, {href: parse_cid(item) for href, item in targets.items()})
        # The title of an item that is not in the site must not become the words of a link.
        return text, Links([other for other in linked if parse_cid(other.id) in self._entries], targets)

    def _sanitize_html(
        self, html: str, links: Links, site_root: str, broken_links: set[str] | None = None
    ) -> str:
        """Sanitize a text's HTML, and point its links at the site below `site_root`.

        Links to items outside the site become plain text, and are added to `broken_links`.
        """
        inline_budget = _MAX_INLINE_SVG_BYTES

        def resolve_item(href: str) -> Cid | None:
            cid = item_id_in_link(f"pkn:{links.find_item_id(href)}")
            if broken_links is not None and cid not in self._entries and cid not in self._citations.cited:
                broken_links.add(href)
            return cid if cid in self._entries else None

        def link_url(href: str) -> str | None:
            if (cid := resolve_item(href)) is None:
                return None
            entry = self._entries[cid]
            is_picture = entry.file is not None and entry.file.media_type.startswith("image/")
            return site_root + quote(entry.file.path if entry.file and is_picture else entry.path)

        def content_url(href: str) -> str | None:
            nonlocal inline_budget
            if (cid := resolve_item(href)) is None or (file := self._entries[cid].file) is None:
                return None
            if (
                file.media_type == _SVG_MEDIA_TYPE
                and not file.path.endswith(".svg")
                and file.size <= inline_budget
            ):
                inline_budget -= file.size
                return self._inline_svg(self._items[cid][1])
            return site_root + quote(file.path)

        return sanitize_html(links.rewrite_html(html), link_url, content_url)

    def _inline_svg(self, item: Item) -> str | None:
        """Return another person's SVG drawing as a `data:` URL, or None if it cannot be read.

        Served as a file of the site, the drawing could run scripts.
        """
        try:
            data = b"" if item.payload is None else b"".join(read_chunks(self._env.store, item.payload))
        except LookupError, BadManifest, BadChunk, OriginalChanged:
            # The summary names it when its own web page is written.
            return None
        return f"data:{_SVG_MEDIA_TYPE};base64,{b64encode(data).decode()}"

    def _write_feed_and_lists(self, folder: ExportFolder, web_pages: SiteRenderer) -> None:
        view = self._view
        base_url = self._base_url
        now = self._env.now()
        author = view.names.get(view.me, "")
        feed = AtomFeed(
            base_url or did_key(view.me),
            self._title,
            author,
            self._feed_entries,
            base_url and base_url + FEED_FILE,
            base_url,
        )
        folder.write(FEED_FILE, None, render_atom(feed, now=now), time=now)
        for path, content in web_pages.render_other_files():
            folder.write(path, None, content, time=now)


def _find_warnings(
    db: sqlite3.Connection, item: Cid, source: Source | None, *, is_future_dated: bool
) -> Iterator[str]:
    """Yield a warning for each sign that a post is not meant to be on the site."""
    step = NextStep(Step.RETRACT_ITEM, {"item": cid_text(item)})
    if is_future_dated:
        yield "it is dated in the future, and is on the site already"
    if source is None:
        if is_former_item(db, item):
            yield Notice("it is still on the site, though its file is a draft or has other readers now", step)
    elif not (is_export_entry(source.path) or is_uploaded(source.path)):
        if presence.is_surely_gone(source.path):
            yield Notice("it is still on the site, though its file is gone", step)
        elif source.path.name.lower().endswith(MARKUP_SUFFIXES):
            try:
                if capture_file(source.path).audience == PRIVATE:
                    yield Notice("it is still on the site, though its file is a draft or private", step)
            except DomainError, OSError:
                yield "its file cannot be read, so the site may have an outdated text"


def _open_site_folder(path: str, last_copy_checker: LastCopyChecker) -> ExportFolder:
    folder = ExportFolder(Path(path), last_copy_checker)
    if folder.previous_paths and not folder.has_generated_file(SEARCH_INDEX_FILE):
        problem = f"{path} holds an export as Markdown, which may have private notes"
        raise DomainError(ErrorCode.CONFLICT, problem, "choose another folder")
    return folder
