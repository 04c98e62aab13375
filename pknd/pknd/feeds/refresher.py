"""Polling of feeds. Each host gets one request at a time, and no sooner than the host allows."""

import asyncio
import sqlite3
from collections import defaultdict
from collections.abc import Awaitable, Callable, Sequence
from dataclasses import replace
from functools import partial
from http import HTTPStatus
from itertools import chain
from urllib.parse import urlsplit

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.status import LogLevel
from pkn_protocol.values import value_class
from pknd.base import log
from pknd.base.errors import DomainError
from pknd.base.network_scopes import NetworkScope, scope_of_host
from pknd.feeds.duplicates import merge_duplicates
from pknd.feeds.entries import EntriesPlan, EntryPlanner, needs_renewal, prepare_entry_updates
from pknd.feeds.notices import dead_feed_notice, over_limit_notice, record_failure_streak
from pknd.feeds.novelty import Novelty, find_new_entries, lacks_stored_entries
from pknd.feeds.retention import extend_retention
from pknd.feeds.schedule import (
    HOUR_MS,
    host_backoff_ms,
    is_due,
    schedule_after_failure,
    schedule_after_success,
)
from pknd.formats.capture.secrets.addresses import tokens_in_path
from pknd.formats.http_client.client import FetchLimits, FetchResult, HttpClient, Validators
from pknd.formats.http_client.failures import FetchError
from pknd.formats.http_client.urls import hide_password, parse_web_address, with_login
from pknd.formats.media.feed_facts import USUAL_READING, WIDE_READING, FeedEntry, FeedFacts, FeedReading
from pknd.formats.media.feed_reader import FeedReader
from pknd.items.publishing.origins import ContentOrigin
from pknd.items.publishing.publisher import Publisher
from pknd.storage.config.file import ConfigFile
from pknd.storage.environment import Environment
from pknd.storage.store.changes import Topic
from pknd.storage.store.social.own_settings import has_met_other_device
from pknd.storage.store.sources.feed_history import FeedHistory, put_history
from pknd.storage.store.sources.feeds import (
    StoredFeed,
    all_feeds,
    feed_by_number,
    feed_by_url,
    forget_orphaned_entry_data,
    put_feed,
)

FEED_LIMITS = FetchLimits(max_bytes=32 * 1024 * 1024, seconds=60)
"""Limits for fetching a feed. They are generous, since a daily podcast lists thousands of episodes."""
_MAX_PARALLEL_HOSTS = 4
_MAX_TRIED_FEEDS = 4
"""How many of the feeds that a web page names are tried. The user is waiting."""
_UNREADABLE_FEED = "the feed is damaged, or too large to be read"
_DUE_CHECK_INTERVAL_S = 60.0
_DEVICE_SYNC_TIMEOUT_S = 20.0
_ADDRESS_CHANGE_RETRY_MS = 24 * HOUR_MS
"""Time between attempts to switch a feed to the new address that it announces.

A refused address is tried again, since it may gain the missing episodes while the old feed stays unchanged.
"""
_MISSING_LOGIN_REASON = "lacks your login"
_PUBLIC_QUERY_PARAMETERS = ("feed", "format")
"""URL query parameters that are not access tokens. WordPress and Squarespace use them for public feeds."""


@value_class
class RefreshResult:
    """Result of refreshing one feed.

    `problem` is None if all went well. `paused_until` is the end of the pause that its server asked for.
    """

    feed: StoredFeed
    new_count: int = 0
    changed_count: int = 0
    problem: str | None = None
    paused_until: int = 0
    is_over_limit: bool = False


class NoFeedError(DomainError):
    """Error for an address that is neither a feed nor a web page that links to a feed."""


class FeedRefresher:
    """Poller that fetches feeds and stores their entries. `is_online` tells whether there is a network."""

    def __init__(
        self,
        env: Environment,
        config: ConfigFile,
        publisher: Publisher,
        client: HttpClient,
        reader: FeedReader,
        *,
        is_online: Callable[[], bool],
    ) -> None:
        self._env = env
        self._config = config
        self._publisher = publisher
        self._client = client
        self._reader = reader
        self._is_online = is_online
        self._host_locks: defaultdict[str, asyncio.Lock] = defaultdict(asyncio.Lock)

    @property
    def default_interval_ms(self) -> int:
        """Milliseconds between two refreshes of a feed that has no interval of its own."""
        return round(self._config.config.feed_hours * 3_600_000)

    @property
    def _retention_ms(self) -> int:
        return round(self._config.config.feed_days * 86_400_000)

    async def run(self, wait_for_sync: Callable[[float], Awaitable[None]]) -> None:
        """Refresh each feed when it is due, as long as the daemon runs."""
        wakeup = self._env.store.changes.wakeup(Topic.FEEDS)
        while True:
            await merge_duplicates(
                self._env.store, self._publisher, lambda: wait_for_sync(_DEVICE_SYNC_TIMEOUT_S)
            )
            await extend_retention(self._env, self._publisher)
            now = self._env.now()
            due_feeds = [feed for feed in await self._env.store.read(all_feeds) if is_due(feed, now)]
            if due_feeds:
                if await self._env.store.read(has_met_other_device):
                    # Another device may have the new entries already.
                    await wait_for_sync(_DEVICE_SYNC_TIMEOUT_S)
                await self.refresh_feeds(due_feeds)
            await wakeup.wait(_DUE_CHECK_INTERVAL_S)

    async def refresh_feeds(
        self, feeds: Sequence[StoredFeed], on_result: Callable[[RefreshResult], None] = lambda result: None
    ) -> list[RefreshResult]:
        """Refresh several feeds, and call `on_result` after each. Offline, only local feeds are refreshed."""
        is_online = await asyncio.to_thread(self._is_online)
        reachable_feeds = [feed for feed in feeds if is_online or _is_local_url(feed.url)]
        semaphore = asyncio.Semaphore(_MAX_PARALLEL_HOSTS)
        results: list[RefreshResult] = []

        async def refresh_host(host_feeds: Sequence[StoredFeed]) -> None:
            for feed in host_feeds:
                async with semaphore:
                    result = await self._refresh_feed(feed)
                results.append(result)
                on_result(result)

        by_host: defaultdict[str, list[StoredFeed]] = defaultdict(list)
        for feed in reachable_feeds:
            by_host[_host(feed.url)].append(feed)
        async with asyncio.TaskGroup() as tasks:
            for host_feeds in by_host.values():
                tasks.create_task(refresh_host(host_feeds))
        return results

    async def discover_feed(self, address: str) -> tuple[StoredFeed, FetchResult, FeedFacts]:
        """Fetch the feed at an address. If the address is a web page, fetch the first working feed it names.

        Raises:
            DomainError: no feed is found.
        """
        url = address
        response, facts = await self._fetch_new_address(url, NetworkScope.THIS_MACHINE)
        if facts is not None and not facts.is_feed and facts.feeds:
            url, response, facts = await self._fetch_first_feed(facts.feeds, response.place)
        if facts is None or not facts.is_feed:
            raise NoFeedError(
                ErrorCode.NOT_CAPTURED,
                f"there is no feed at {hide_password(address)}",
                "look on the site for a link called RSS, Atom or feed, and add that address",
            )
        # No episodes are stored yet that would show whether a lost id was a key. The next check decides.
        response = replace(response, moved_to=None) if _drops_id(url, response) else response
        response = _without_lossy_move(url, response)
        response, facts, notice = await self._follow_move(StoredFeed(0, url), response, facts)
        # The target of a temporary redirect may work only for minutes.
        feed = StoredFeed(0, response.moved_to or url, problem=notice)
        return _with_http_cache_validators(feed, response), response, facts

    async def _fetch_first_feed(
        self, urls: Sequence[str], found_in: NetworkScope
    ) -> tuple[str, FetchResult, FeedFacts | None]:
        """Try the feeds that a web page names. If none works, the result is that of the last."""
        *first_urls, last_url = urls[:_MAX_TRIED_FEEDS]
        for url in first_urls:
            try:
                response, facts = await self._fetch_new_address(url, found_in)
            except FetchError as error:
                if error.status == HTTPStatus.TOO_MANY_REQUESTS or error.retry_after:
                    raise
                continue
            if facts is not None and facts.is_feed:
                return url, response, facts
        return last_url, *await self._fetch_new_address(last_url, found_in)

    async def _fetch_new_address(
        self, url: str, found_in: NetworkScope
    ) -> tuple[FetchResult, FeedFacts | None]:
        parse_web_address(url)
        async with self._host_locks[_host(url)]:
            try:
                return await self._fetch_feed(StoredFeed(0, url), found_in)
            except FetchError as error:
                if backoff_ms := host_backoff_ms(
                    interval_ms=self.default_interval_ms, status=error.status, retry_after=error.retry_after
                ):
                    until = self._env.now() + backoff_ms
                    await self._env.store.write(lambda db: _pause_host(db, _host(url), until))
                raise

    async def store_entries(self, feed: StoredFeed, response: FetchResult, facts: FeedFacts) -> RefreshResult:
        """Write the entries of a feed that are new or have changed. `facts` is the parsed `response`."""
        reading = USUAL_READING
        novelty = await self._find_new_entries(feed, facts)
        if facts.has_gap and novelty.new_count >= reading.reach and not novelty.is_first_reading:
            reading = WIDE_READING
            facts = await self._parse_again(response, reading)
            novelty = await self._find_new_entries(feed, facts)
        if novelty.wanted:
            facts = await self._parse_again(response, replace(reading, wanted=novelty.wanted))
        plan = await self._write(
            feed, lambda planner: planner.plan(facts, novelty.past_entries), novelty.history
        )
        if novelty.is_over_limit:
            await self._write_notice(feed, over_limit_notice(feed, now=self._env.now()))
        changed_count = len(plan.to_write) - plan.new_count
        return RefreshResult(feed, plan.new_count, changed_count, is_over_limit=novelty.is_over_limit)

    async def _find_new_entries(self, feed: StoredFeed, facts: FeedFacts) -> Novelty:
        expired_before = self._env.now() - self._retention_ms
        return await self._env.store.read(
            lambda db: find_new_entries(db, feed, facts, expired_before=expired_before)
        )

    async def _parse_again(self, response: FetchResult, reading: FeedReading) -> FeedFacts:
        facts = await self._parse(response, reading)
        if facts is None:
            raise NoFeedError(ErrorCode.NOT_CAPTURED, _UNREADABLE_FEED)
        return facts

    async def _write_notice(self, feed: StoredFeed, notice: FeedEntry) -> None:
        await self._write(feed, lambda planner: planner.plan_notice(notice))

    async def _write(
        self,
        feed: StoredFeed,
        make_plan: Callable[[EntryPlanner], EntriesPlan],
        history: FeedHistory | None = None,
    ) -> EntriesPlan:
        store = self._env.store
        now = self._env.now()
        retention_ms = self._retention_ms
        plan = await store.read(
            lambda db: make_plan(EntryPlanner(db, store.files, feed, now=now, retention_ms=retention_ms))
        )
        drafts = [planned.draft.with_origin(ContentOrigin.RELAYED) for planned in plan.to_write]
        signed_drafts = await self._publisher.sign(drafts)
        store_rows = prepare_entry_updates(plan, signed_drafts, feed.number, now=now)

        def store_reading(db: sqlite3.Connection) -> None:
            store_rows(db)
            if history is not None:
                put_history(db, feed.number, history)

        await self._publisher.commit(signed_drafts, in_transaction=store_reading)
        return plan

    async def _report_if_dead(self, feed: StoredFeed) -> bool:
        """Tell the user once that a feed has ended or keeps failing. Return whether that was done now."""
        now = self._env.now()
        notice = await self._env.store.read(lambda db: dead_feed_notice(db, feed, now=now))
        if notice is None:
            return False
        try:
            await self._write_notice(feed, notice)
        except DomainError as error:
            # The next failure tries again, and the list of feeds shows the problem.
            log.event("feeds.not_reported", LogLevel.WARNING, error=error.line())
            return False
        return True

    async def _refresh_feed(self, feed: StoredFeed) -> RefreshResult:
        async with self._host_locks[_host(feed.url)]:
            # The feed may have been refreshed or removed while it waited for the lock.
            current_feed = await self._env.store.read(lambda db: feed_by_number(db, feed.number))
            if current_feed is None or current_feed.looked != feed.looked:
                return RefreshResult(current_feed or feed)
            if current_feed.not_before > self._env.now():
                return RefreshResult(current_feed, problem="its server asked for a pause")
            result = await self._fetch_and_store(current_feed)
            is_reported = await self._report_if_dead(result.feed)
            await self._env.store.write(
                partial(_store_result, result=result, now=self._env.now(), is_reported=is_reported)
            )
        return result

    async def _fetch_and_store(self, feed: StoredFeed) -> RefreshResult:
        now = self._env.now()
        retention_ms = self._retention_ms
        notice = None if feed.failures else feed.problem
        is_move_due = (
            notice and (feed.looked or 0) // _ADDRESS_CHANGE_RETRY_MS != now // _ADDRESS_CHANGE_RETRY_MS
        )
        if is_move_due or await self._env.store.read(
            lambda db: needs_renewal(db, feed.number, now=now, retention_ms=retention_ms)
        ):
            # "Not modified" would prevent the move, or let the entries of a quiet feed expire.
            feed = replace(feed, etag=None, modified=None)
        try:
            response, facts = await self._fetch_feed(feed, NetworkScope.THIS_MACHINE)
            response = _without_lossy_move(feed.url, response)
            if facts is not None:
                response, facts, notice = await self._follow_move(feed, response, facts)
            elif _drops_id(feed.url, response):
                # Only the whole feed shows whether it may move, so the next check asks for it.
                response = replace(response, moved_to=None)
                feed = feed if notice else replace(feed, etag=None, modified=None)
            if facts is None and response.data is not None:
                raise NoFeedError(ErrorCode.NOT_CAPTURED, _UNREADABLE_FEED)
            if facts is not None and not facts.is_feed:
                raise NoFeedError(ErrorCode.NOT_CAPTURED, "there is a page now where the feed was")
            result = RefreshResult(feed) if facts is None else await self.store_entries(feed, response, facts)
        except DomainError as error:
            return self._failure_result(feed, error)
        except Exception as error:
            # A bug with one feed must neither starve the others nor fetch this one again and again.
            problem = f"the feed could not be read (error {log.failure('feeds.fault', error)} in the log)"
            return self._failure_result(feed, DomainError(ErrorCode.NOT_CAPTURED, problem))
        updated = schedule_after_success(
            feed, now=self._env.now(), default_interval_ms=self.default_interval_ms, random=self._env.random()
        )
        new_url = response.moved_to or feed.url
        if new_url != feed.url and not await self._env.store.read(lambda db: feed_by_url(db, new_url)):
            log.event("feeds.moved", feed=feed.number, host=_host(new_url))
            updated = replace(updated, url=new_url)
        if facts is not None:
            updated = replace(updated, title=updated.title or facts.title, site=facts.site or updated.site)
            updated = _with_http_cache_validators(updated, response)
        return replace(result, feed=replace(updated, problem=notice))

    def _failure_result(self, feed: StoredFeed, error: DomainError) -> RefreshResult:
        status = None
        retry_after = None
        if isinstance(error, FetchError):
            status = error.status
            retry_after = error.retry_after
        problem = "the site has ended this feed" if status == 410 else error.message
        log.event("feeds.failed", LogLevel.INFO, feed=feed.number, error=problem)
        if feed.problem and not feed.failures:
            # The failure displaces the notice of a move, which only the whole feed brings back.
            feed = replace(feed, etag=None, modified=None)
        updated_feed = schedule_after_failure(
            feed,
            problem,
            now=self._env.now(),
            default_interval_ms=self.default_interval_ms,
            status=status,
            retry_after=retry_after,
        )
        interval_ms = min(feed.every or self.default_interval_ms, self.default_interval_ms)
        backoff_ms = host_backoff_ms(interval_ms=interval_ms, status=status, retry_after=retry_after)
        return RefreshResult(
            updated_feed, problem=problem, paused_until=self._env.now() + backoff_ms if backoff_ms else 0
        )

    async def _follow_move(
        self, feed: StoredFeed, response: FetchResult, facts: FeedFacts
    ) -> tuple[FetchResult, FeedFacts, str | None]:
        """Switch to the new address that a podcast announces in `itunes:new-feed-url`.

        Return the response and the parsed feed to use, and a notice for the user or None. If the podcast does
        not really continue at the new address, the old feed is kept, and the notice says why.
        """
        if _drops_id(feed.url, response) and await self._env.store.read(
            lambda db: lacks_stored_entries(db, feed, facts)
        ):
            notice = _refused_move_notice(response.moved_to or "", "lacks episodes")
            return replace(response, moved_to=None), facts, notice
        own_urls = {_without_secrets(feed.url), _without_secrets(response.address)}
        try:
            announced_url = parse_web_address(facts.moved_to)
        except FetchError:
            return response, facts, None
        # Many feeds name themselves.
        if _without_secrets(url := str(with_login(announced_url, feed.url))) in own_urls:
            return response, facts, None

        def refuse_move(reason: str) -> tuple[FetchResult, FeedFacts, str]:
            return response, facts, _refused_move_notice(url, reason)

        if _new_url_lacks_credentials(feed.url, url):
            return refuse_move(_MISSING_LOGIN_REASON)
        try:
            new_response, new_facts = await self._fetch_feed(StoredFeed(0, url), response.place)
            if new_facts and not own_urls.isdisjoint(
                map(_without_secrets, (new_response.address, new_facts.moved_to or url))
            ):
                return response, facts, None
        except FetchError as error:
            log.event("feeds.not_moved", feed=feed.number, error=error.message)
            return refuse_move("pkn could not read")
        # It may be abandoned, or be the public part of a paid show.
        if new_facts is None or not new_facts.entries or _new_feed_lacks_episodes(new_facts, facts):
            return refuse_move("lacks episodes")
        if _new_url_lacks_credentials(feed.url, new_response.moved_to or url):
            return refuse_move(_MISSING_LOGIN_REASON)
        return replace(new_response, moved_to=new_response.moved_to or url), new_facts, None

    async def _fetch_feed(
        self, feed: StoredFeed, found_in: NetworkScope
    ) -> tuple[FetchResult, FeedFacts | None]:
        """Fetch a feed, and return the response and the parsed feed.

        The parsed feed is None if the feed has not changed, or cannot be read.
        """
        response = await self._client.fetch(
            feed.url,
            limits=FEED_LIMITS,
            validators=Validators(feed.etag, feed.modified),
            found_in=found_in,
            login=feed.url,
        )
        if response.data is None:
            return response, None
        return response, await self._parse(response, USUAL_READING)

    async def _parse(self, response: FetchResult, reading: FeedReading) -> FeedFacts | None:
        data = response.data or b""
        return await asyncio.to_thread(
            self._reader.read_feed, data, response.address, response.media_type, response.charset, reading
        )


def _store_result(db: sqlite3.Connection, result: RefreshResult, *, now: int, is_reported: bool) -> None:
    if (stored := feed_by_number(db, result.feed.number)) is not None:
        # The user may have changed these during the fetch.
        put_feed(db, replace(result.feed, tags=stored.tags, every=stored.every))
        record_failure_streak(db, result.feed, now=now, is_reported=is_reported)
    forget_orphaned_entry_data(db)
    if result.paused_until:
        _pause_host(db, _host(result.feed.url), result.paused_until)


def _pause_host(db: sqlite3.Connection, host: str, until: int) -> None:
    for feed in all_feeds(db):
        if _host(feed.url) == host and feed.not_before < until:
            put_feed(db, replace(feed, not_before=until))


def _with_http_cache_validators(feed: StoredFeed, response: FetchResult) -> StoredFeed:
    return replace(feed, etag=response.validators.etag, modified=response.validators.last_modified)


def _without_secrets(url: str) -> str:
    """Strip the login and query from a URL, so that it can be compared with others.

    A subscriber's personal feed may state its own URL without these parts.
    """
    return str(parse_web_address(url).with_user(None).with_query(None))


def _without_lossy_move(url: str, response: FetchResult) -> FetchResult:
    """Treat a permanent redirect as a temporary one if the feed's login or token would be lost."""
    if response.moved_to and _new_url_lacks_credentials(url, response.moved_to):
        return replace(response, moved_to=None)
    return response


def _drops_id(url: str, response: FetchResult) -> bool:
    """Tell whether a permanent redirect loses a hexadecimal id, which may be public or a subscriber's key."""
    ids = tokens_in_path(parse_web_address(url).path, is_feed=True)
    return response.moved_to is not None and any(token not in response.moved_to for token in ids)


def _refused_move_notice(url: str, reason: str) -> str:
    advice = f"add {parse_web_address(url).with_user(None)} if the show goes on there"
    return f"the feed names a new address that {reason}; {advice}"


def _new_url_lacks_credentials(old: str, new: str) -> bool:
    """Tell whether a feed's new URL lacks the login or a token of its old URL.

    Such a URL counts as a loss of access, even if the feed there lists all episodes.
    """
    old_url = parse_web_address(old)
    new_url = parse_web_address(new)
    if any(token not in new for token in tokens_in_path(old_url.path, is_feed=False)):
        return True
    values = (value or key for key, value in old_url.query.items() if key not in _PUBLIC_QUERY_PARAMETERS)
    tokens = (old_url.user, old_url.password, *values)
    new_parts = (new_url.user, new_url.password, *chain(*new_url.query.items()), *new_url.parts)
    return not set(filter(None, tokens)).issubset(new_parts)


def _new_feed_lacks_episodes(new: FeedFacts, old: FeedFacts) -> bool:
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


def _is_local_url(url: str) -> bool:
    return scope_of_host(_host(url)) is NetworkScope.THIS_MACHINE
