"""The user's items as feeds: exported to files, and served on this machine under secret addresses."""

import asyncio
import errno
import json
import os
import sqlite3
from base64 import urlsafe_b64encode
from collections.abc import AsyncGenerator, Awaitable, Callable
from contextlib import aclosing
from dataclasses import replace
from functools import partial
from pathlib import Path
from urllib.parse import quote

from pkn_protocol.control.codec import from_json, to_json
from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.feeds import (
    ExportedFeed,
    ExportFeedRequest,
    FeedChoice,
    ServedFeed,
    ServedFeeds,
)
from pkn_protocol.control.work import Progress
from pkn_protocol.pages.history import body_of
from pkn_protocol.records.ids import cid_text, parse_cid
from pkn_protocol.records.model import Record
from pkn_system import presence
from pknd.base.disk import (
    FileReplacement,
    replace_file,
    set_aside,
)
from pknd.base.errors import DomainError
from pknd.base.services import PayloadContent
from pknd.exporting.feed_labels import FeedLabel
from pknd.exporting.feed_media import FeedMediaFolder, media_folder_of
from pknd.exporting.feed_media_files import media_file_name
from pknd.exporting.feed_writer import FeedWriter, is_allowed_in_feed
from pknd.exporting.folder import ExportFolder
from pknd.exporting.last_copies import (
    LastCopyChecker,
    is_last_copy_feed,
    matches_digest,
    read_own_feed,
    with_digest,
)
from pknd.exporting.posts import versions_with_same_content
from pknd.formats.capture.files.reading import format_path
from pknd.formats.capture.notes.export_manifest import MANIFEST_NAME
from pknd.items.links.targets import item_id_in_link
from pknd.storage.environment import Environment
from pknd.storage.store.records.sync.past import past_among
from pknd.storage.store.sources.served_feeds import (
    StoredServedFeed,
    keep_label,
    serve_feed,
    served_feed_by_secret,
    served_feeds,
    stop_serving,
)
from pknd.storage.store.store import Store

_FETCH_TIMEOUT_S = 30.0
_SECRET_BYTES = 24
_CONTENT_TIMEOUT_S = 30.0


class FeedExport:
    """Export of a feed to a file, with its media in a folder next to it."""

    def __init__(self, store: Store, writer: FeedWriter, last_copy_checker: LastCopyChecker) -> None:
        self._store = store
        self._writer = writer
        self._last_copy_checker = last_copy_checker

    async def run(self, request: ExportFeedRequest) -> AsyncGenerator[Progress | ExportedFeed]:
        """Write a feed's media files, then the feed, and then remove the files that are no longer published.

        Raises:
            DomainError: nothing can be written there, or a filter names something that does not exist.
        """
        try:
            async with aclosing(self._export(request)) as steps:
                async for step in steps:
                    yield step
        except OSError as error:
            raise DomainError(
                ErrorCode.CONFLICT,
                f"{format_path(Path(request.path))} cannot be written: {error.strerror}",
                "choose another place",
            ) from error

    async def _export(self, request: ExportFeedRequest) -> AsyncGenerator[Progress | ExportedFeed]:
        path = await asyncio.to_thread(_find_feed_file, Path(request.path))
        served_path = await asyncio.to_thread(_find_served_path, Path(request.path), path)
        selection = await self._writer.select_items(request.choice)
        folder = await asyncio.to_thread(FeedMediaFolder, self._store, served_path, self._last_copy_checker)
        media: dict[str, Record] = {}

        def content_url(db: sqlite3.Connection, version: Record) -> str:
            name = folder.choose_name(db, version)
            media[name] = version
            return request.base + quote(f"{folder.root.name}/{name}")

        url = request.base + quote(served_path.name, errors="surrogateescape") if request.base else None
        text, entry_count = await self._writer.write(selection, content_url, url=url)
        text = with_digest(text)
        missing = []
        try:
            for number, (name, version) in enumerate(media.items()):
                yield Progress(number, len(media), body_of(version).title)
                is_new = await asyncio.to_thread(folder.needs_file, name)
                if is_new and not await self._save_content(version, folder.root / name):
                    missing.append(body_of(version).title)
                else:
                    await asyncio.to_thread(folder.keep, name, version, is_new=is_new)
            earlier_path = await asyncio.to_thread(self._save_earlier_file, path)
            await self._writer.record_saved_feed(text, request.choice)
            # The feed never names what is not there.
            await asyncio.to_thread(replace_file, path, text, sync=False)
        except BaseException:
            await asyncio.to_thread(folder.abort)
            raise
        summary = ExportedFeed(
            str(path),
            entry_count,
            len(media),
            str(folder.root) if media else None,
            tuple(missing),
            None if earlier_path is None else format_path(earlier_path),
        )
        is_published = partial(self._writer.is_published, choice=selection.choice)
        summary = _with_media_outcome(summary, await asyncio.to_thread(folder.finish, is_published))
        if await asyncio.to_thread(_has_other_media_folder, Path(request.path), folder.root):
            # It is from before the file became a link, and must lose retracted files too.
            former = await asyncio.to_thread(
                FeedMediaFolder, self._store, Path(request.path), self._last_copy_checker
            )
            summary = _with_media_outcome(summary, await asyncio.to_thread(former.finish, is_published))
        yield summary

    def _save_earlier_file(self, path: Path) -> Path | None:
        """Keep the file at `path` if it may have something that pkn lacks, and return where it is kept."""
        feed = read_own_feed(path)
        if not feed:
            is_users_file = presence.is_file(path) and path.stat().st_size > 0
            return set_aside(path) if is_users_file else None
        if not matches_digest(feed) or self._store.read_blocking(
            lambda db: is_last_copy_feed(db, path, feed)
        ):
            return self._last_copy_checker.copy_into_home(path)
        return None

    async def _save_content(self, version: Record, path: Path) -> bool:
        """Save a version's content at `path`. Return False if the content is unavailable."""
        try:
            content = await self._writer.items.payload(
                cid_text(version.id), timeout_s=_FETCH_TIMEOUT_S, saves=True
            )
            async with aclosing(content.chunks) as chunks:
                with FileReplacement(path) as file_replacement:
                    async for chunk in chunks:
                        await asyncio.to_thread(file_replacement.file.write, chunk)
                    file_replacement.commit(sync=False)
        except DomainError:
            return False
        return True


def _find_feed_file(path: Path) -> Path:
    """Return the file that a symbolic link leads to, since that is the one which a server reads."""
    if not presence.is_symlink(path):
        return path
    target = Path(os.path.realpath(path))
    if presence.entry_exists(target) and not presence.is_file(target):
        raise OSError(errno.EINVAL, "it is a link that leads to no file")
    return target


def _find_served_path(named_path: Path, feed_file: Path) -> Path:
    """Return the path that gives the feed its address and its media folder.

    That is a link's own path if only the link has the media of earlier exports beside it.
    """
    is_link_served = _has_manifest(media_folder_of(named_path)) and not _has_manifest(
        media_folder_of(feed_file)
    )
    return named_path if is_link_served else feed_file


def _has_other_media_folder(named_path: Path, media_folder: Path) -> bool:
    folder = media_folder_of(named_path)
    return _has_manifest(folder) and folder.resolve() != media_folder.resolve()


def _has_manifest(folder: Path) -> bool:
    return presence.exists(folder / MANIFEST_NAME)


def _with_media_outcome(summary: ExportedFeed, files: ExportFolder | None) -> ExportedFeed:
    if files is None:
        return summary
    kept = {note.path: replace(note, path=f"{files.root.name}/{note.path}") for note in files.untouched_files}
    return replace(
        summary,
        removed=summary.removed + files.removed,
        kept=(*summary.kept, *kept.values()),
        last_copies=(*summary.last_copies, *files.last_copies),
    )


class OwnFeeds:
    """Service that exports the user's items as feeds, and serves such feeds on this machine.

    `start_site` starts the web interface's server, and returns its address.
    """

    def __init__(
        self, env: Environment, writer: FeedWriter, start_site: Callable[[], Awaitable[str]]
    ) -> None:
        self._env = env
        self._writer = writer
        self._start_site = start_site

    def export(self, request: ExportFeedRequest) -> AsyncGenerator[Progress | ExportedFeed]:
        checker = LastCopyChecker(self._env, self._writer.people, for_upload=True)
        return FeedExport(self._env.store, self._writer, checker).run(request)

    async def serve(self, choice: FeedChoice) -> ServedFeed:
        """Serve a feed from now on, also after a restart."""
        # A filter that names nothing is refused now, and not when a reader asks.
        selection = await self._writer.select_items(choice)
        secret = urlsafe_b64encode(self._env.random_bytes(_SECRET_BYTES)).decode()
        text = json.dumps(to_json(choice, defaults=False), sort_keys=True)
        now = self._env.now()
        stored = await self._env.store.write(lambda db: serve_feed(db, secret, text, now=now))
        await self._lasting_label(stored, selection.label)
        await self._env.store.pause.allow(f"feed {stored.number}")
        return _to_served_feed(stored, await self._start_site())

    async def list_served(self) -> ServedFeeds:
        """List the feeds that are served."""
        stored_feeds = await self._env.store.read(served_feeds)
        site = await self._start_site() if stored_feeds else ""
        return ServedFeeds(tuple(_to_served_feed(stored, site) for stored in stored_feeds))

    async def stop(self, number: int) -> ServedFeed:
        """Stop serving a feed. Its address never works again.

        Raises:
            DomainError: there is no such feed.
        """
        served_feed = next((feed for feed in (await self.list_served()).feeds if feed.number == number), None)
        if served_feed is None:
            raise DomainError(ErrorCode.BAD_REFERENCE, f"no feed with the number {number} is served")
        await self._env.store.write(lambda db: stop_serving(db, number))
        return served_feed

    async def read(self, secret: str, known_etag: str | None) -> tuple[str, bytes | None, str]:
        """Return a served feed's ETag, XML and media type. The XML is None if `known_etag` is current.

        Raises:
            DomainError: no feed has this secret.
        """
        stored = await self._load_feed(secret)
        choice = _choice_of(stored)
        site = await self._start_site()
        selection = await self._writer.select_items(choice, first_filters_only=stored.first_filters_only)
        selection = replace(selection, label=await self._lasting_label(stored, selection.label))
        media_type = "application/rss+xml" if choice.podcast else "application/atom+xml"
        if selection.etag == known_etag:
            return selection.etag, None, media_type

        def content_url(db: sqlite3.Connection, version: Record) -> str:
            first = versions_with_same_content(db, version)[0]
            # Apple's player wants a plain name with a suffix.
            name = media_file_name(first) if choice.podcast else body_of(first).name or "content"
            return f"{site}{_feed_url_path(secret)}/{cid_text(first.id)}/{quote(name, safe='')}"

        url = f"{site}{_feed_url_path(secret)}/feed.xml"
        text, _ = await self._writer.write(selection, content_url, url=url)
        return selection.etag, text, media_type

    async def read_content(self, secret: str, item: str, *, first: int, last: int | None) -> PayloadContent:
        """Read the content of an item that is allowed in a served feed.

        Raises:
            DomainError: no feed has this secret, or the feed's readers may not see the item.
        """
        choice = _choice_of(await self._load_feed(secret))
        if item_id_in_link(f"pkn:{item}") is None:
            # The answer would tell which titles exist.
            raise _no_such_feed_error()
        detail = await self._writer.items.show(item, fetch=False, timeout_s=_CONTENT_TIMEOUT_S)
        # A short reference could be guessed, and would open items that are not in this feed.
        if item not in (detail.id, detail.item) or not is_allowed_in_feed(
            self._writer.normalise_audience(choice), detail.audience
        ):
            raise _no_such_feed_error()
        if await self._env.store.read(lambda db: past_among(db, [parse_cid(detail.id)])):
            raise _no_such_feed_error()
        return await self._writer.items.payload(
            detail.id, timeout_s=_CONTENT_TIMEOUT_S, first=first, last=last
        )

    async def _lasting_label(self, stored: StoredServedFeed, label: FeedLabel) -> FeedLabel:
        """Keep a label that hides names. Once its saved search is removed, they would look like words."""
        if stored.label_json:
            return FeedLabel(*json.loads(stored.label_json))
        if label.hidden:
            await self._env.store.write(lambda db: keep_label(db, stored.number, json.dumps(label)))
        return label

    async def _load_feed(self, secret: str) -> StoredServedFeed:
        def read_feed(db: sqlite3.Connection) -> StoredServedFeed | None:
            return served_feed_by_secret(db, secret)

        stored = await self._env.store.read(read_feed)
        if stored is None or self._env.store.pause.is_blocked(f"feed {stored.number}"):
            raise _no_such_feed_error()
        return stored


def _choice_of(stored: StoredServedFeed) -> FeedChoice:
    return from_json(FeedChoice, json.loads(stored.filter_json))


def _feed_url_path(secret: str) -> str:
    return f"/feeds/{secret}"


def _to_served_feed(stored: StoredServedFeed, site: str) -> ServedFeed:
    return ServedFeed(
        stored.number,
        f"{site}{_feed_url_path(stored.secret)}/feed.xml",
        _choice_of(stored),
        stored.created_at,
    )


def _no_such_feed_error() -> DomainError:
    return DomainError(ErrorCode.NO_SUCH_ITEM, "there is no such feed", "the address may have been revoked")
