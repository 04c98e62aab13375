"""Looks at feeds: one request at a time to a host, and no sooner than its server allows."""

from __future__ import annotations

import asyncio
import sqlite3
from collections import defaultdict
from collections.abc import Awaitable, Callable, Sequence
from dataclasses import replace
from itertools import chain
from urllib.parse import urlsplit

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.status import LogLevel
from pkn_protocol.values import value_class
from pknd.base import log
from pknd.base.errors import DomainError
from pknd.base.places import Place, place_of_host
from pknd.formats.http_client.client import Answer, HttpClient, Limits, Validators
from pknd.formats.http_client.failures import FetchError
from pknd.formats.http_client.urls import web_address, with_login
from pknd.formats.media.feed_facts import FeedFacts
from pknd.formats.media.feed_reader import FeedReader
from pknd.library.publishing.publisher import Publisher
from pknd.storage.config.file import ConfigFile
from pknd.storage.environment import Environment
from pknd.storage.store.changes import Topic
from pknd.storage.store.social.own_settings import has_met_other_device
from pknd.storage.store.sources.feeds import (
    StoredFeed,
    all_feeds,
    feed_by_number,
    feed_by_url,
    forget_orphaned_entry_data,
    put_feed,
)
from pknd.transfer.feeds.entries import Plan, needs_renewal, plan_entries, remember
from pknd.transfer.feeds.keeping import keep_wanted
from pknd.transfer.feeds.schedule import HOUR_MS, after_failure, after_success, host_pause, is_due

LIMITS = Limits(most_bytes=32 * 1024 * 1024, seconds=60)
"""A daily podcast lists thousands of episodes."""
_HOSTS_AT_ONCE = 4
_LOOK_AGAIN_SECONDS = 60.0
_CATCH_UP_SECONDS = 20.0
_MOVE_RETRY_MS = 24 * HOUR_MS
"""A new address may catch up while the old feed stays unchanged."""
_LACKS_LOGIN = "lacks your login"
_PUBLIC_KEYS = ("feed", "format")
"""WordPress and Squarespace name their public feeds by these parameters."""


@value_class
class Looked:
    """A feed after a look. `problem` None: all went well. `paused_until`: as its server asked."""

    feed: StoredFeed
    new: int = 0
    changed: int = 0
    problem: str | None = None
    paused_until: int = 0


class NoFeed(DomainError):
    """An address with neither a feed nor a web page that names one."""


class Refresher:
    """`online` tells whether this machine has a network."""

    def __init__(
        self,
        env: Environment,
        config: ConfigFile,
        publisher: Publisher,
        client: HttpClient,
        reader: FeedReader,
        *,
        online: Callable[[], bool],
    ) -> None:
        self._env = env
        self._config = config
        self._publisher = publisher
        self._client = client
        self._reader = reader
        self._online = online
        self._hosts: defaultdict[str, asyncio.Lock] = defaultdict(asyncio.Lock)

    @property
    def every(self) -> int:
        """Milliseconds between two looks at a feed that has no time of its own."""
        return round(self._config.config.feed_hours * 3_600_000)

    @property
    def _keep_ms(self) -> int:
        return round(self._config.config.feed_days * 86_400_000)

    async def run(self, caught_up: Callable[[float], Awaitable[None]]) -> None:
        """Look at each feed when it is due, as long as the daemon runs."""
        added = self._env.store.changes.wakeup(Topic.FEEDS)
        while True:
            await keep_wanted(self._env, self._publisher)
            now = self._env.now()
            due = [feed for feed in await self._env.store.read(all_feeds) if is_due(feed, now)]
            if due:
                if await self._env.store.read(has_met_other_device):
                    # Another device may have the new entries already.
                    await caught_up(_CATCH_UP_SECONDS)
                await self.look_at(due)
            await added.wait(_LOOK_AGAIN_SECONDS)

    async def look_at(
        self, feeds: Sequence[StoredFeed], told: Callable[[Looked], None] = lambda looked: None
    ) -> list[Looked]:
        """Look at several feeds. `told` hears of each one as it is done."""
        is_online = await asyncio.to_thread(self._online)
        reachable = [feed for feed in feeds if is_online or _is_here(feed.url)]
        some = asyncio.Semaphore(_HOSTS_AT_ONCE)
        found: list[Looked] = []

        async def look(same_host: Sequence[StoredFeed]) -> None:
            for feed in same_host:
                async with some:
                    looked = await self._look(feed)
                found.append(looked)
                told(looked)

        by_host: defaultdict[str, list[StoredFeed]] = defaultdict(list)
        for feed in reachable:
            by_host[_host(feed.url)].append(feed)
        async with asyncio.TaskGroup() as tasks:
            for same_host in by_host.values():
                tasks.create_task(look(same_host))
        return found

    async def find(self, address: str) -> tuple[StoredFeed, FeedFacts]:
        """Fetch the feed at an address, or the first one that the web page there names.

        Raises:
            DomainError: there is none.
        """
        url = address
        answer, facts = await self._first_look(url, Place.THIS_MACHINE)
        if facts is not None and not facts.is_feed and facts.feeds:
            url = facts.feeds[0]
            answer, facts = await self._first_look(url, answer.place)
        if facts is None or not facts.is_feed:
            raise NoFeed(
                ErrorCode.NOT_CAPTURED,
                f"there is no feed at {address}",
                "look on the site for a link called RSS, Atom or feed, and add that address",
            )
        answer, facts, notice = await self._after_move(StoredFeed(0, url), answer, facts)
        # The target of a temporary redirect may work only for minutes.
        return _with_marks(StoredFeed(0, answer.moved_to or url, problem=notice), answer), facts

    async def _first_look(self, url: str, found_in: Place) -> tuple[Answer, FeedFacts | None]:
        web_address(url)
        async with self._hosts[_host(url)]:
            try:
                return await self._fetched(StoredFeed(0, url), found_in)
            except FetchError as error:
                if pause := host_pause(usual=self.every, status=error.status, retry_after=error.retry_after):
                    until = self._env.now() + pause
                    await self._env.store.write(lambda db: _pause_host(db, _host(url), until))
                raise

    async def take(self, feed: StoredFeed, facts: FeedFacts) -> Plan:
        """Write the entries of a feed that are new or have changed."""
        now, keep = self._env.now(), self._keep_ms
        plan = await self._env.store.read(lambda db: plan_entries(db, feed, facts, now=now, keep=keep))
        made = await self._publisher.sign([one.draft for one in plan.write])
        await self._publisher.commit(made, in_transaction=remember(plan, made, feed.number, now=now))
        return plan

    async def _look(self, feed: StoredFeed) -> Looked:
        async with self._hosts[_host(feed.url)]:
            # It may have been looked at, or removed, while it waited for its turn.
            now_stored = await self._env.store.read(lambda db: feed_by_number(db, feed.number))
            if now_stored is None or now_stored.looked != feed.looked:
                return Looked(now_stored or feed)
            if now_stored.not_before > self._env.now():
                return Looked(now_stored, problem="its server asked for a pause")
            looked = await self._looked(now_stored)
            await self._env.store.write(lambda db: _note_look(db, looked))
        return looked

    async def _looked(self, feed: StoredFeed) -> Looked:
        now, keep = self._env.now(), self._keep_ms
        notice = None if feed.failures else feed.problem
        is_move_due = notice and (feed.looked or 0) // _MOVE_RETRY_MS != now // _MOVE_RETRY_MS
        if is_move_due or await self._env.store.read(
            lambda db: needs_renewal(db, feed.number, now=now, keep=keep)
        ):
            # "Not modified" would prevent the move, or let the entries of a quiet feed expire.
            feed = replace(feed, etag=None, modified=None)
        try:
            answer, facts = await self._fetched(feed, Place.THIS_MACHINE)
            if facts is not None:
                answer, facts, notice = await self._after_move(feed, answer, facts)
            if facts is None and answer.data is not None:
                raise NoFeed(ErrorCode.NOT_CAPTURED, "the feed is damaged, or too large to be read")
            if facts is not None and not facts.is_feed:
                raise NoFeed(ErrorCode.NOT_CAPTURED, "there is a page now where the feed was")
            plan = Plan() if facts is None else await self.take(feed, facts)
        except DomainError as error:
            return self._failed(feed, error)
        except Exception as error:
            # A bug with one feed must neither starve the others nor fetch this one again and again.
            problem = f"the feed could not be read (error {log.failure('feeds.fault', error)} in the log)"
            return self._failed(feed, DomainError(ErrorCode.NOT_CAPTURED, problem))
        after = after_success(feed, now=self._env.now(), every=self.every, random=self._env.random())
        if (moved := answer.moved_to) is not None and not await self._env.store.read(
            lambda db: feed_by_url(db, moved)
        ):
            log.event("feeds.moved", feed=feed.number, host=_host(moved))
            after = replace(after, url=moved)
        if facts is not None:
            after = replace(after, title=after.title or facts.title, site=facts.site or after.site)
            after = _with_marks(after, answer)
        return Looked(replace(after, problem=notice), plan.new, len(plan.write) - plan.new)

    def _failed(self, feed: StoredFeed, error: DomainError) -> Looked:
        status, retry_after = None, None
        if isinstance(error, FetchError):
            status, retry_after = error.status, error.retry_after
        problem = "the site has ended this feed" if status == 410 else error.message
        log.event("feeds.failed", LogLevel.INFO, feed=feed.number, error=problem)
        if feed.problem and not feed.failures:
            # The failure displaces the notice of a move, which only the whole feed brings back.
            feed = replace(feed, etag=None, modified=None)
        after = after_failure(
            feed, problem, now=self._env.now(), every=self.every, status=status, retry_after=retry_after
        )
        usual = min(feed.every or self.every, self.every)
        pause = host_pause(usual=usual, status=status, retry_after=retry_after)
        return Looked(after, problem=problem, paused_until=self._env.now() + pause if pause else 0)

    async def _after_move(
        self, feed: StoredFeed, answer: Answer, facts: FeedFacts
    ) -> tuple[Answer, FeedFacts, str | None]:
        """Follow `itunes:new-feed-url` if the show goes on there, or else return a notice for the user."""
        own = {_without_secrets(feed.url), _without_secrets(answer.address)}
        try:
            named = web_address(facts.moved_to)
        except FetchError:
            return answer, facts, None
        # Many feeds name themselves.
        if _without_secrets(url := str(with_login(named, feed.url))) in own:
            return answer, facts, None

        def stay(reason: str) -> tuple[Answer, FeedFacts, str]:
            advice = f"add {named.with_user(None)} if the show goes on there"
            return answer, facts, f"the feed names a new address that {reason}; {advice}"

        if _loses_access(feed.url, url):
            return stay(_LACKS_LOGIN)
        try:
            there, new = await self._fetched(StoredFeed(0, url), answer.place)
            if new and not own.isdisjoint(map(_without_secrets, (there.address, new.moved_to or url))):
                return answer, facts, None
        except FetchError as error:
            log.event("feeds.not_moved", feed=feed.number, error=error.message)
            return stay("pkn could not read")
        # It may be abandoned, or be the public part of a paid show.
        if new is None or not new.entries or _lacks_episodes(new, facts):
            return stay("lacks episodes")
        if _loses_access(feed.url, there.moved_to or url):
            return stay(_LACKS_LOGIN)
        return replace(there, moved_to=there.moved_to or url), new, None

    async def _fetched(self, feed: StoredFeed, found_in: Place) -> tuple[Answer, FeedFacts | None]:
        """Fetch a feed; without facts where it has not changed, or cannot be read."""
        answer = await self._client.fetch(
            feed.url,
            limits=LIMITS,
            validators=Validators(feed.etag, feed.modified),
            found_in=found_in,
            login=feed.url,
        )
        if answer.data is None:
            return answer, None
        read = await asyncio.to_thread(
            self._reader.feed, answer.data, answer.address, answer.media_type, answer.charset
        )
        return answer, read


def _note_look(db: sqlite3.Connection, looked: Looked) -> None:
    put_feed(db, looked.feed)
    forget_orphaned_entry_data(db)
    if looked.paused_until:
        _pause_host(db, _host(looked.feed.url), looked.paused_until)


def _pause_host(db: sqlite3.Connection, host: str, until: int) -> None:
    for feed in all_feeds(db):
        if _host(feed.url) == host and feed.not_before < until:
            put_feed(db, replace(feed, not_before=until))


def _with_marks(feed: StoredFeed, answer: Answer) -> StoredFeed:
    return replace(feed, etag=answer.validators.etag, modified=answer.validators.last_modified)


def _without_secrets(url: str) -> str:
    """A subscriber's feed may name itself without the password or token."""
    return str(web_address(url).with_user(None).with_query(None))


def _loses_access(old: str, new: str) -> bool:
    """Tell whether a new address lacks a password or a token of the query, whatever episodes it lists."""
    before, after = web_address(old), web_address(new)
    values = (value or key for key, value in before.query.items() if key not in _PUBLIC_KEYS)
    tokens = (before.user, before.password, *values)
    kept = (after.user, after.password, *chain(*after.query.items()), *after.parts)
    return not set(filter(None, tokens)).issubset(kept)


def _lacks_episodes(new: FeedFacts, old: FeedFacts) -> bool:
    ids = {entry.id for entry in new.entries} - {""}
    titles = {(entry.title, entry.time) for entry in new.entries}
    # A new host may list only the latest episodes.
    since = min((entry.time for entry in new.entries if entry.time), default=0)
    return any(
        entry.id not in ids and (entry.title, entry.time) not in titles and (entry.time or since) >= since
        for entry in old.entries
    )


def _host(url: str) -> str:
    return (urlsplit(url).hostname or "").lower()


def _is_here(url: str) -> bool:
    return place_of_host(_host(url)) is Place.THIS_MACHINE
