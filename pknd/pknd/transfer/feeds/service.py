"""Feeds of the control API: add, list, remove, refresh."""

from __future__ import annotations

import asyncio
import sqlite3
from collections.abc import AsyncGenerator, Sequence
from dataclasses import replace
from pathlib import Path

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.feeds import (
    AddedFeeds,
    AddFeedRequest,
    Download,
    DownloadRequest,
    Entries,
    Entry,
    EntryFilter,
    Feed,
    FeedList,
    FeedProblem,
    Feeds,
    RefreshedFeeds,
    RefreshFeedsRequest,
    RemovedFeed,
    SeenEntries,
)
from pkn_protocol.control.items import RetractOptions
from pkn_protocol.control.steps import NextStep, Step
from pkn_protocol.control.work import Progress
from pkn_protocol.records.ids import Cid, cid_text
from pkn_protocol.records.limits import TAG_BYTES
from pknd.base.errors import DomainError
from pknd.finding.news.service import NewsFeed
from pknd.formats.capture.fields.tags import clean_tags
from pknd.formats.capture.files.reading import shown
from pknd.formats.capture.files.regular_files import open_regular
from pknd.formats.http_client.urls import web_address
from pknd.formats.media.feed_facts import ListedFeed
from pknd.formats.media.feed_reader import FeedReader
from pknd.library.deleting.service import DeletionService
from pknd.library.links.companion_files import downloads_of, is_recording
from pknd.storage.environment import Environment
from pknd.storage.store.news.unread import mark_items_seen
from pknd.storage.store.records.lookup import StoredRecord, get_by_rowid
from pknd.storage.store.sources.feeds import (
    StoredFeed,
    all_feeds,
    enclosures_of,
    entry_counts,
    entry_rows,
    feed_by_number,
    feed_by_url,
    forget_orphaned_entry_data,
    removable_entries,
    remove_feed,
)
from pknd.storage.store.sources.shared_feeds import (
    follow_feed,
)
from pknd.transfer.feeds.enclosures import Enclosures
from pknd.transfer.feeds.opml import opml_of
from pknd.transfer.feeds.refresher import LIMITS, Looked, Refresher
from pknd.transfer.feeds.schedule import MIN_INTERVAL_MS, after_success

MAX_FEEDS = 5_000
_NUMBER_CHARS = 10


class FeedService:
    """The feeds that the user follows."""

    def __init__(
        self,
        env: Environment,
        refresher: Refresher,
        reader: FeedReader,
        deleting: DeletionService,
        enclosures: Enclosures,
        news: NewsFeed,
    ) -> None:
        self._news = news
        self._env = env
        self._refresher = refresher
        self._reader = reader
        self._enclosures = enclosures
        self._deleting = deleting

    async def add(self, request: AddFeedRequest) -> AddedFeeds:
        """Follow a feed, the feed of a web page, or all feeds of an OPML file.

        Raises:
            DomainError: there is no feed, or the request cannot be read.
        """
        tags = clean_tags(request.tags)
        if request.every is not None and request.every < MIN_INTERVAL_MS:
            raise DomainError(
                ErrorCode.BAD_REQUEST, "a feed is looked at every 5 minutes at most", "allow more time"
            )
        if request.path is not None:
            return await self._add_list(Path(request.path), tags, request.every)
        address = request.address or ""
        address = address.strip() if "://" in address else f"https://{address.strip()}"
        known = await self._env.store.read(lambda db: feed_by_url(db, address))
        if known is not None:
            return AddedFeeds((), (await self._told(known),))
        found, facts = await self._refresher.find(address)
        feed = replace(
            found,
            title=facts.title,
            site=facts.site,
            tags=tags,
            every=request.every,
            added=self._env.now(),
        )
        feed = after_success(feed, now=self._env.now(), every=self._refresher.every, random=0.5)
        feed = replace(feed, problem=found.problem)
        feed, is_new = await self._env.store.write(lambda db: _added(db, feed))
        if not is_new:
            return AddedFeeds((), (await self._told(feed),))
        await self._refresher.take(feed, facts)
        told = await self._told(feed)
        return AddedFeeds((told,), entries=told.entries, older=facts.older)

    async def feeds(self) -> Feeds:
        """List the feeds by title."""
        await self._news.wait_until_caught_up()

        def work(db: sqlite3.Connection) -> Feeds:
            counts = entry_counts(db)
            return Feeds(tuple(self._shape(one, counts) for one in all_feeds(db)))

        return await self._env.store.read(work)

    async def entries(self, wanted: EntryFilter) -> Entries:
        await self._news.wait_until_caught_up()
        summary = self._news.summary_reader()

        def work(db: sqlite3.Connection) -> Entries:
            rows = [row for row in self._rows(db, wanted.feed) if row[2] or not wanted.unread]
            shown = (
                Entry(
                    summary(db, held), bool(is_unread), len(enclosures_of(db, item)), _is_downloaded(db, held)
                )
                for row, item, is_unread in rows[wanted.offset : wanted.offset + wanted.limit]
                if (held := get_by_rowid(db, row))
            )
            return Entries(tuple(shown), len(rows), sum(is_unread for _, _, is_unread in rows))

        return await self._env.store.read(work)

    async def mark_seen(self, request: SeenEntries) -> Feeds:
        rows, named = await self._env.store.read(lambda db: self._rows(db, request.feed)), request.items
        items = [
            item for _, item, is_unread in rows if is_unread and (named is None or cid_text(item) in named)
        ]
        await self._env.store.write(lambda db: mark_items_seen(db, items, now=self._env.now()))
        return await self.feeds()

    def _rows(self, db: sqlite3.Connection, feed: str | None) -> list[tuple[int, Cid, bool]]:
        return entry_rows(db, _found(db, feed).number if feed else None, now=self._env.now())

    async def remove(self, ref: str, *, entries: bool) -> RemovedFeed:
        """Stop following a feed. `entries`: retract its entries as well, but for those that the user has
        tagged, rated, commented on or edited."""
        feed = await self._env.store.read(lambda db: _found(db, ref))
        told = await self._told(feed)
        retracted: Sequence[str] = ()
        if entries:
            found = await self._env.store.read(lambda db: removable_entries(db, feed.number))
            retracted = [cid_text(item) for item in found]
        await self._env.store.write(lambda db: remove_feed(db, feed.number))
        for item in retracted:
            try:
                await self._deleting.delete_one(item, RetractOptions())
            except DomainError as error:
                # An entry may have expired meanwhile.
                if error.code not in (ErrorCode.NO_SUCH_ITEM, ErrorCode.RETRACTED):
                    raise
        await self._env.store.write(forget_orphaned_entry_data)
        return RemovedFeed(told, len(retracted))

    async def refresh(self, request: RefreshFeedsRequest) -> AsyncGenerator[Progress | RefreshedFeeds, None]:
        """Look at feeds now, except where a site must be left alone."""

        def work(db: sqlite3.Connection) -> list[StoredFeed]:
            if request.feeds:
                return list(
                    {feed.number: feed for feed in (_found(db, ref) for ref in request.feeds)}.values()
                )
            return [feed for feed in all_feeds(db) if feed.due is not None]

        wanted = await self._env.store.read(work)
        now = self._env.now()
        ready = [feed for feed in wanted if feed.not_before <= now]
        done: asyncio.Queue[Looked] = asyncio.Queue()
        looking = asyncio.ensure_future(self._refresher.look_at(ready, done.put_nowait))
        looking.add_done_callback(lambda _: done.put_nowait(_OVER))
        try:
            yield Progress(0, len(ready))
            number = 0
            while (looked := await done.get()) is not _OVER:
                number += 1
                yield Progress(number, len(ready), _name(looked.feed))
            found = await looking
        finally:
            looking.cancel()
        offline = {feed.number for feed in ready} - {one.feed.number for one in found}
        failed = [FeedProblem(_name(one.feed), one.problem) for one in found if one.problem is not None]
        failed += [
            FeedProblem(_name(one), "this computer is offline") for one in ready if one.number in offline
        ]
        yield RefreshedFeeds(
            len(found),
            sum(one.new for one in found),
            sum(one.changed for one in found),
            tuple(failed),
            tuple(
                FeedProblem(_name(feed), feed.problem or "its server asked for a pause")
                for feed in wanted
                if feed.not_before > now
            ),
        )

    def download(self, request: DownloadRequest) -> AsyncGenerator[Progress | Download, None]:
        """Download the recording of an entry."""
        return self._enclosures.download(request)

    async def exported(self) -> FeedList:
        """Write the feeds as an OPML file."""
        return FeedList(opml_of(await self._env.store.read(all_feeds)))

    async def count_new(self, path: Path) -> int:
        """Count the feeds of an OPML file that are not followed yet.

        Raises:
            DomainError: it cannot be read, or has no feeds.
        """
        found = {one.url for one in await asyncio.to_thread(self._listed, path)}
        return await self._env.store.read(lambda db: sum(feed_by_url(db, url) is None for url in found))

    async def _add_list(self, path: Path, tags: tuple[str, ...], every: int | None) -> AddedFeeds:
        found = await asyncio.to_thread(self._listed, path)
        now = self._env.now()
        usable, refused = [], []
        for one in found:
            try:
                web_address(one.url)
            except DomainError:
                refused.append(one.url)
            else:
                usable.append(one)

        def work(db: sqlite3.Connection) -> list[tuple[StoredFeed, bool]]:
            return [
                _added(
                    db,
                    StoredFeed(
                        0,
                        one.url,
                        one.title,
                        tags=tuple(dict.fromkeys((*tags, *_usable_tags(one.tags)))),
                        every=every,
                        added=now,
                        due=now,
                    ),
                )
                for one in usable
            ]

        written = await self._env.store.write(work)
        counts = await self._env.store.read(entry_counts)
        return AddedFeeds(
            tuple(self._shape(feed, counts) for feed, is_new in written if is_new),
            tuple(self._shape(feed, counts) for feed, is_new in written if not is_new),
            tuple(refused),
        )

    def _listed(self, path: Path) -> list[ListedFeed]:
        try:
            with open_regular(path) as file:
                data = file.read(LIMITS.most_bytes + 1)
        except OSError as error:
            raise DomainError(
                ErrorCode.NOT_CAPTURED, f"{shown(path)} cannot be read: {error.strerror}", "check the path"
            ) from error
        found = self._reader.feeds_in(data) if len(data) <= LIMITS.most_bytes else None
        if not found:
            raise DomainError(
                ErrorCode.NOT_CAPTURED,
                f"{shown(path)} has no feeds in it",
                "give an OPML file, as readers of feeds export it",
            )
        return found

    async def _told(self, feed: StoredFeed) -> Feed:
        await self._news.wait_until_caught_up()
        counts = await self._env.store.read(entry_counts)
        return self._shape(feed, counts)

    def _shape(self, feed: StoredFeed, counts: dict[int, tuple[int, int]]) -> Feed:
        entries, unread = counts.get(feed.number, (0, 0))
        return Feed(
            number=feed.number,
            url=feed.url,
            title=_name(feed),
            site=feed.site,
            tags=feed.tags,
            every=feed.every or self._refresher.every,
            entries=entries,
            unread=unread,
            added=feed.added,
            looked=feed.looked,
            next=None if feed.due is None else max(feed.due, feed.not_before),
            failures=feed.failures,
            problem=feed.problem,
        )


_OVER = Looked(StoredFeed(0, ""))
"""Stands behind the last feed of a refresh."""


def _is_downloaded(db: sqlite3.Connection, entry: StoredRecord) -> bool:
    return any(map(is_recording, downloads_of(db, entry.record)))


def _added(db: sqlite3.Connection, feed: StoredFeed) -> tuple[StoredFeed, bool]:
    """Store a feed, and tell whether it is new."""
    known = feed_by_url(db, feed.url)
    if known is not None:
        return known, False
    if db.execute("SELECT count(*) FROM feed").fetchone()[0] >= MAX_FEEDS:
        raise DomainError(ErrorCode.TOO_MANY, f"you follow {MAX_FEEDS:,} feeds, the maximum", "remove one")
    return follow_feed(db, feed), True


def _found(db: sqlite3.Connection, ref: str) -> StoredFeed:
    """Find a feed by its number, its address, or a part of its title that no other has.

    Raises:
        DomainError: there is none, or there are several.
    """
    wanted = ref.strip()
    by_number = (
        feed_by_number(db, int(wanted))
        if wanted.isascii() and wanted.isdigit() and len(wanted) < _NUMBER_CHARS
        else None
    )
    if (found := by_number or feed_by_url(db, wanted)) is not None:
        return found
    alike = [one for one in all_feeds(db) if wanted.casefold() in f"{one.title} {one.url}".casefold()]
    if len(alike) == 1:
        return alike[0]
    raise DomainError(
        ErrorCode.BAD_REFERENCE,
        f'{len(alike)} feeds match "{ref}"' if alike else f'no feed matches "{ref}"',
        NextStep(Step.LIST_FEEDS),
    )


def _usable_tags(tags: Sequence[str]) -> tuple[str, ...]:
    """Make tags of the names of folders: without invisible characters, and cut to the length of a tag."""
    visible = ("".join(char for char in tag if char.isprintable() or char in "\u200c\u200d") for tag in tags)
    cut = (tag.encode()[:TAG_BYTES].decode(errors="ignore") for tag in visible)
    return clean_tags(tag for tag in cut if tag.strip("# "))


def _name(feed: StoredFeed) -> str:
    return feed.title or feed.url
