"""Export of public items as a static site."""

from __future__ import annotations

import asyncio
import os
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
from pknd.base.errors import DomainError
from pknd.formats.capture.files.reading import capture_file
from pknd.formats.capture.syntax.comments import without_comments
from pknd.formats.capture.syntax.excerpts import excerpt_of
from pknd.formats.capture.syntax.html import visible_text
from pknd.formats.html.renderer import Renderer
from pknd.formats.html.texts import WEB, cleaned
from pknd.formats.html.wordings import with_remark
from pknd.library.contents.reader import ContentReader
from pknd.library.links.embeds import EmbedLoader, RenderedText, assemble_html
from pknd.library.links.resolved import Links, links_in
from pknd.library.links.targets import item_id_in_link
from pknd.library.links.titles import backlinks_by_name
from pknd.library.publishing.attachments import MARKUP_SUFFIXES
from pknd.library.publishing.uploads import is_uploaded
from pknd.library.sources.canonical_paths import EXPORTS_ROOT
from pknd.library.versions.item_text import load_versions
from pknd.library.versions.shown_text import merged_text_links
from pknd.social.trust.own_circles import PRIVATE, PUBLIC
from pknd.social.trust.view import PeopleView
from pknd.storage.environment import Environment
from pknd.storage.store.contents.originals import OriginalChanged
from pknd.storage.store.contents.reading import MAX_SHOWN_TEXT_BYTES
from pknd.storage.store.records.links import linked_ids
from pknd.storage.store.records.lookup import get_by_rowid
from pknd.storage.store.records.states import state_of
from pknd.storage.store.sources.former_items import is_former_item
from pknd.storage.store.sources.source_files import Source, all_sources
from pknd.transfer.exporting.atom import AtomEntry, AtomFeed, AtomMedia, atom_text
from pknd.transfer.exporting.contents import MissingContents, pieces
from pknd.transfer.exporting.folder import ExportFolder, filling
from pknd.transfer.exporting.last_copies import LastCopies
from pknd.transfer.exporting.layout import CoWritten, Exported, chosen, described
from pknd.transfer.exporting.site.addresses import SEARCH_INDEX, file_path, give_paths
from pknd.transfer.exporting.site.contents import Chapter, contents_of
from pknd.transfer.exporting.site.web_pages import Attachment, SiteEntry, WebPages

FEED = "feed.xml"
FEED_ENTRIES = 50
_SVG = "image/svg+xml"
_INLINE_BYTES = 8 * 1024 * 1024
"""Of the drawings within one web page."""
_RENDER_SECONDS = 30.0
"""Longer than for the web interface: here a text that was not rendered stays so."""


class SiteExport:
    """One export. It replaces all that the last one wrote, so an item that is not chosen leaves the site."""

    def __init__(
        self, env: Environment, view: PeopleView, contents: ContentReader, request: SiteRequest
    ) -> None:
        self._env = env
        self._view = view
        self._request = request
        self._base = f"{request.base.rstrip('/')}/" if request.base else ""
        self._title = request.title or view.names.get(view.me) or "Notes"
        self._absent = MissingContents(env, contents, timeout_s=request.timeout_ms / 1000)
        self._items: dict[Cid, tuple[Exported, Item]] = {}
        self._entries: dict[Cid, SiteEntry] = {}
        """Newest first."""
        self._backlinks: dict[Cid, list[SiteEntry]] = {}
        self._feed: list[AtomEntry] = []
        self._left_out: list[FileNote] = []

    async def run(self) -> AsyncGenerator[Progress | ExportSummary, None]:
        """Write the site, with progress and the summary last.

        Raises:
            DomainError: the folder cannot be used, or a filter names nothing.
        """
        if self._request.circle is not None or self._request.sections:
            raise DomainError(
                ErrorCode.BAD_REQUEST, "a site has no team's pages", "export the team as Markdown"
            )
        if self._base and not self._base.startswith(("http://", "https://")):
            problem = f'"{self._request.base}" is not a web address'
            raise DomainError(ErrorCode.BAD_REQUEST, problem, "write it as https://example.org/notes/")
        folder = await asyncio.to_thread(
            _site_folder, self._request.path, LastCopies(self._env, self._view, public=True)
        )
        web_pages = await asyncio.to_thread(self._env.store.read_blocking, partial(self._choose, folder))
        async for progress in self._absent.fetch([one for one, _ in self._items.values()]):
            yield progress
        renderer = Renderer(seconds=_RENDER_SECONDS)
        load = partial(self._text, folder, renderer)
        async with filling(folder):
            if not folder.generated(SEARCH_INDEX):
                # It marks the folder as a site, also after an interruption.
                await asyncio.to_thread(folder.write, SEARCH_INDEX, None, b"", time=self._env.now())
            try:
                for done, (cid, entry) in enumerate(self._entries.items(), 1):
                    text = await EmbedLoader(load).load_embeds(await load(cid_text(cid)))
                    await asyncio.to_thread(self._write_web_page, cid, text, folder, web_pages)
                    yield Progress(done, len(self._entries), entry.title)
            finally:
                await renderer.close()
            await asyncio.to_thread(self._write_lists, folder, web_pages)
        yield folder.summary(
            len(self._entries), self._absent.missing.values(), [*self._absent.notes, *self._left_out]
        )

    def _choose(self, folder: ExportFolder, db: sqlite3.Connection) -> WebPages:
        sources = {source.item: source for source in all_sources(db)}
        dates, links = {}, {}
        others = CoWritten(folder.earlier)
        now, self._left_out = self._env.now(), others.notes
        for held in chosen(db, self._request, self._view, now=now, audience=PUBLIC, takes=others.takes):
            record, one = held.record, described(db, held, sources.get(held.record.item_id))
            self._items[one.item] = one, body_of(record)
            merged = [held] if one.is_plain else load_versions(db, state_of(db, one.item).text_merge.merged)
            links[one.item] = {cid for version in merged for cid in linked_ids(db, version.record)}
            dates[one.item] = record.time if record.dated is None else record.dated
        give_paths((one for one, _ in self._items.values()), folder.earlier)
        for cid in sorted(dates, key=lambda cid: (dates[cid], cid), reverse=True):
            one, item = self._items[cid]
            self._entries[cid] = entry = self._entry(one, item, dates[cid])
            for linked in links[cid]:
                self._backlinks.setdefault(linked, []).append(entry)
        for cid in self._entries:
            for held in backlinks_by_name(db, cid, limit=len(self._entries)):
                if (source := held.record.item_id) in links and cid not in links[source]:
                    self._backlinks.setdefault(cid, []).append(self._entries[source])
        listed = {cid: entry for cid, entry in self._entries.items() if self._is_listed(cid)}
        for cid, entry in listed.items():
            doubts = _doubts(db, cid, sources.get(cid), is_early=entry.date > now)
            self._left_out += [FileNote(entry.title, doubt) for doubt in doubts]
        owners = {self._items[cid][0].owner: entry.author for cid, entry in listed.items()}
        pages = {cid: Chapter(entry.title, entry.path) for cid, entry in listed.items()}
        return WebPages(self._title, list(listed.values()), contents_of(db, owners, pages, now=now))

    def _entry(self, one: Exported, item: Item, date: int) -> SiteEntry:
        file = None
        if one.size is not None and (
            one.size > MAX_SHOWN_TEXT_BYTES or not one.media_type.startswith("text/")
        ):
            path = file_path(one, own=one.author == self._view.me)
            file = Attachment(path, one.name or one.title, one.media_type, one.size)
        # The name that a person chose. The user's own name for them is private.
        author = self._view.names.get(one.owner, "")
        url = item.url if item.url and WEB.match(item.url) else None
        return SiteEntry(one.path, one.title, author, date, item.excerpt, one.tags, item.lang, url, file)

    def _is_listed(self, cid: Cid) -> bool:
        """A picture that a text shows is no entry of lists."""
        return not (cid in self._backlinks and self._items[cid][0].media_type.startswith("image/"))

    async def _content(self, cid: Cid, folder: ExportFolder) -> str:
        """Write an item's file, or return its text."""
        (one, item), entry = self._items[cid], self._entries[cid]
        if item.payload is None:
            return ""
        joined = self._absent.joined.get(one.row)
        content = iter([joined.text.encode()]) if joined else pieces(self._env.store, item.payload)
        try:
            if (file := entry.file) is not None:
                if not await asyncio.to_thread(folder.has, file.path, cid, size=file.size, time=one.time):
                    await asyncio.to_thread(folder.write, file.path, cid, content, time=one.time)
                return ""
            text = (await asyncio.to_thread(b"".join, content)).decode("utf-8", "replace")
            # Earlier programs published them.
            text = await asyncio.to_thread(without_comments, text, one.media_type)
        except (LookupError, BadManifest, BadChunk, OriginalChanged) as error:
            self._absent.missing.setdefault(one.row, FileNote(one.title, str(error)))
            entry.file = None
            return ""
        return text

    async def _text(self, folder: ExportFolder, renderer: Renderer, item: str) -> RenderedText:
        """Render an item of the site. Its links know no other items, so it embeds no others either."""
        cid = parse_cid(item)
        one, written = self._items[cid][0], await self._content(cid, folder)
        html = await renderer.text(written, one.media_type, one.title) if written else ""
        html = with_remark(html, self._absent.unshown.get(one.row, ""))
        return RenderedText(
            item, one.title, html, await self._env.store.read(partial(self._links, one=one, text=written))
        )

    def _write_web_page(
        self, cid: Cid, whole: RenderedText, folder: ExportFolder, web_pages: WebPages
    ) -> None:
        (one, item), entry = self._items[cid], self._entries[cid]
        lost = set[str]()
        html, text = whole.html, assemble_html(whole, partial(self._linked, top="../", lost=lost))
        if lost:
            names = ", ".join(f'"{unquote(href)}"' for href in sorted(lost))
            self._left_out.append(FileNote(entry.title, f"the site lacks what it shows or links: {names}"))
        seen = visible_text(text)
        entry.words = " ".join(dict.fromkeys(seen.lower().split()))
        if html and one.is_markdown and item.page_sketch is None:
            # Earlier programs signed Markdown source as the excerpt.
            entry.excerpt = excerpt_of(seen, entry.title)
        web_page = web_pages.item(entry, text, self._backlinks.get(cid, ()))
        # A web page without its text must not replace one that has it.
        if not (one.row in self._absent.missing and folder.keep(entry.path)):
            folder.write(entry.path, cid, web_page, time=self._env.now())
        if self._is_listed(cid) and len(self._feed) < FEED_ENTRIES:
            file = entry.file
            self._feed.append(
                AtomEntry(
                    id=f"pkn:{cid_text(cid)}",
                    title=entry.title,
                    updated=one.time,
                    published=entry.date,
                    author=entry.author,
                    uri=did_key(one.owner),
                    url=self._base + quote(entry.path),
                    summary="" if html else entry.excerpt,
                    html=str(assemble_html(whole, partial(self._linked, top=self._base))),
                    lang=entry.lang,
                    tags=entry.tags,
                    media=[AtomMedia(self._base + quote(file.path), file.media_type, file.size)]
                    if file
                    else (),
                )
            )

    def _links(self, db: sqlite3.Connection, one: Exported, text: str) -> Links:
        held = get_by_rowid(db, one.row)
        linked, targets = ((), {}) if held is None else links_in(db, held.record, text)
        if joined := self._absent.joined.get(one.row):
            linked, targets = merged_text_links(db, joined)
        # The title of an item that is not in the site must not become the words of a link.
        return Links([other for other in linked if parse_cid(other.id) in self._entries], targets)

    def _linked(self, html: str, links: Links, top: str, lost: set[str] | None = None) -> str:
        """Clean a text. Its links lead to the site below `top`; those to other items become plain words."""
        room = _INLINE_BYTES

        def meant(href: str) -> Cid | None:
            cid = item_id_in_link(f"pkn:{links.find_item_id(href)}")
            if lost is not None and cid not in self._entries:
                lost.add(href)
            return cid if cid in self._entries else None

        def find(href: str) -> str | None:
            if (cid := meant(href)) is None:
                return None
            entry = self._entries[cid]
            is_picture = entry.file is not None and entry.file.media_type.startswith("image/")
            return top + quote(entry.file.path if entry.file and is_picture else entry.path)

        def content(href: str) -> str | None:
            nonlocal room
            if (cid := meant(href)) is None or (file := self._entries[cid].file) is None:
                return None
            if file.media_type == _SVG and not file.path.endswith(".svg") and file.size <= room:
                room -= file.size
                return self._inline_svg(self._items[cid][1])
            return top + quote(file.path)

        return cleaned(links.rewrite_html(html), find, content)

    def _inline_svg(self, item: Item) -> str | None:
        """Inline another person's drawing. As a file of the site it could run scripts."""
        try:
            data = b"" if item.payload is None else b"".join(pieces(self._env.store, item.payload))
        except (LookupError, BadManifest, BadChunk, OriginalChanged):
            # The summary names it when its own web page is written.
            return None
        return f"data:{_SVG};base64,{b64encode(data).decode()}"

    def _write_lists(self, folder: ExportFolder, web_pages: WebPages) -> None:
        view, base, now = self._view, self._base, self._env.now()
        author = view.names.get(view.me, "")
        feed = AtomFeed(base or did_key(view.me), self._title, author, self._feed, base and base + FEED, base)
        folder.write(FEED, None, atom_text(feed, now=now), time=now)
        for path, content in web_pages.others():
            folder.write(path, None, content, time=now)


def _doubts(db: sqlite3.Connection, item: Cid, source: Source | None, *, is_early: bool) -> Iterator[str]:
    """Name the signs that a post is not meant to be on the site."""
    step = NextStep(Step.RETRACT_ITEM, {"item": cid_text(item)})
    if is_early:
        yield "it is dated in the future, and is on the site already"
    if source is None:
        if is_former_item(db, item):
            yield Notice("it is still on the site, though its file is a draft or has other readers now", step)
    elif not (source.path.is_relative_to(EXPORTS_ROOT) or is_uploaded(source.path)):
        if not os.path.lexists(source.path):
            yield Notice("it is still on the site, though its file is gone", step)
        elif source.path.name.lower().endswith(MARKUP_SUFFIXES):
            try:
                if capture_file(source.path).audience == PRIVATE:
                    yield Notice("it is still on the site, though its file is a draft or private", step)
            except (DomainError, OSError):
                yield "its file cannot be read, so the site may have an outdated text"


def _site_folder(path: str, copies: LastCopies) -> ExportFolder:
    folder = ExportFolder(Path(path), copies)
    if folder.earlier and not folder.generated(SEARCH_INDEX):
        problem = f"{path} holds an export as Markdown, which may have private notes"
        raise DomainError(ErrorCode.CONFLICT, problem, "choose another folder")
    return folder
