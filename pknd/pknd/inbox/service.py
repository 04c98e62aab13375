"""News and saved searches for the control API (SPEC, Search, News)."""

import sqlite3
from collections import Counter
from collections.abc import AsyncGenerator, Awaitable, Callable, Mapping, Sequence
from dataclasses import asdict, replace
from functools import partial
from itertools import groupby

from pkn_protocol.control.circles import Guest
from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.kinds import PrivateItems
from pkn_protocol.control.looking import SearchNews
from pkn_protocol.control.news import (
    LATE,
    MAX_WATCHES,
    MISSED_TRASH,
    WATCH_NAME_CHARS,
    News,
    NewsLine,
    NewsReason,
    Seen,
    Watch,
    Watches,
    WatchMatch,
    WatchRequest,
)
from pkn_protocol.control.query import Scope
from pkn_protocol.control.referrals import Passing
from pkn_protocol.control.sign_offs import ReadRequest, ToRead
from pkn_protocol.control.steps import NextStep, Notice, Step
from pkn_protocol.control.summaries import Contributor, ItemSummary
from pkn_protocol.pages.history import body_of
from pkn_protocol.pages.state import ItemState
from pkn_protocol.questions.state import QuestionStatus, question_status_of
from pkn_protocol.records.ids import AuthorId, BadId, did_key, parse_cid
from pkn_protocol.records.model import Item
from pkn_protocol.search.believed import is_text
from pkn_protocol.search.news import BUNDLE_ABOVE, count_lines, lines_of
from pkn_protocol.search.typed_query import as_text
from pknd.base import log
from pknd.base.errors import DomainError
from pknd.formats.capture.syntax.markdown_stripping import plain_markdown
from pknd.inbox.addressed import mentions_user
from pknd.inbox.collector import NewsCollector, Watcher
from pknd.inbox.deleted_files import deleted_files
from pknd.inbox.events import correct_event
from pknd.inbox.mention_lines import find_mention_line, mention_line_in_page
from pknd.inbox.ongoing import SearchDescriber
from pknd.inbox.people import member_changes, new_friends, new_trusters, refused_removals, role_changes
from pknd.inbox.remarks import NO_REMARK, describe_remark
from pknd.inbox.saved_searches import build_saved_watch
from pknd.inbox.unread_list import UnreadNewsCache
from pknd.inbox.watching import list_watched
from pknd.inbox.without_private import MayKnow, without_private
from pknd.items.reading.filters import saved_filters
from pknd.items.reading.summaries import SourceDevices, summary_of
from pknd.items.versions.item_text import load_versions, read_merged_text, versions_behind
from pknd.social.circles.members.guests import list_guests
from pknd.social.trust.audiences import circle_name, find_audience
from pknd.social.trust.view import CurrentView, PeopleView
from pknd.storage.environment import Environment
from pknd.storage.store.changes import Topic
from pknd.storage.store.contents.files import BlockFiles
from pknd.storage.store.contents.reading import MAX_SHOWN_TEXT_BYTES
from pknd.storage.store.errors import DiskFull
from pknd.storage.store.news.ongoing_searches import is_unread_result, mark_result_seen, mark_searches_seen
from pknd.storage.store.news.rules import PERSONAL
from pknd.storage.store.news.unread import (
    NewsEntry,
    has_news,
    last_seen_time,
    mark_items_seen,
    mark_seen,
    seen_news,
    unseen_news,
)
from pknd.storage.store.news.watches import SavedWatch, find_watch, remove_watch, save_watch, saved_watches
from pknd.storage.store.records.discussion.conversations import read_side
from pknd.storage.store.records.discussion.remarks import current_remark
from pknd.storage.store.records.items.audience_changes import redirect_notice_of
from pknd.storage.store.records.items.places import is_blank_front_page
from pknd.storage.store.records.items.states import current_version, state_of
from pknd.storage.store.records.items.version_list import count_versions, distinct_versions
from pknd.storage.store.records.lookup import StoredRecord, get_by_rowid, get_record
from pknd.storage.store.settings import ENTRIES_COUNTED

LineReader = Callable[[sqlite3.Connection, NewsEntry], NewsLine]
"""Function that turns a news entry into a display line, given a database connection."""

_CATCH_UP_TIMEOUT_SECONDS = 2.0
"""Longest time that a request for news waits until the newest records have been checked for news."""
_REASONS_WITH_COMMENT = (NewsReason.MENTION, NewsReason.ANSWER, NewsReason.COMMENT, NewsReason.FEED)
_SHORT_COMMENT_CHARS = 120
_DEBOUNCE_SECONDS = 0.5
"""Delay that merges a burst of new records into one update of the news.

Bursts occur because a first sync with a peer arrives in batches.
"""


class NewsFeed:
    """Service that lists the user's news, marks them as read, and manages saved searches."""

    def __init__(
        self,
        env: Environment,
        people: CurrentView,
        collector: NewsCollector,
        holders: Callable[[], SourceDevices],
        load_read_requests: Callable[[], Awaitable[ToRead]] | None = None,
        describe_passing: Callable[
            [sqlite3.Connection, StoredRecord], Passing | None
        ] = lambda _db, _question: None,
        result_names: Callable[[], Mapping[AuthorId, str]] = dict,
        may_know: MayKnow = lambda _db, _question, _private_items: False,
        default_scope: Callable[[], Scope] = lambda: Scope.HORIZON,
    ) -> None:
        self._may_know = may_know
        self._get_default_scope = default_scope
        self._describe_forwarding = describe_passing
        """Callback that says who may know the answer to a question, and to whom it was forwarded."""
        self._load_read_requests = load_read_requests
        self._env = env
        self._collector = collector
        self._people = people
        self._get_source_devices = holders
        self._get_search_author_names = result_names
        """Callback that returns the names of the authors of recent search results."""
        self._unread_cache = UnreadNewsCache()

    async def news(
        self,
        *,
        limit: int,
        bundled: bool,
        circle: str | None = None,
        seen: bool = False,
        private_items: PrivateItems = PrivateItems.ALL,
    ) -> News:
        """List the unread news, without marking them as read. With `seen`, list the read news instead.

        With `bundled`, many similar entries share one line.
        """
        if seen:
            return await self._load_history(limit, bundled, circle, private_items)
        await self.wait_until_caught_up()
        return replace(
            await self._load_unread(limit, bundled, circle, private_items, after=0),
            to_read=await self.list_read_requests(circle),
            guests=self.list_guests(circle),
        )

    async def wait_until_caught_up(self) -> None:
        """Wait briefly until all records stored so far are checked for news."""
        await self._collector.wait_until_caught_up(seconds=_CATCH_UP_TIMEOUT_SECONDS)

    def summary_reader(self) -> Callable[[sqlite3.Connection, StoredRecord], ItemSummary]:
        """Return a function that summarises an item, for use inside a database read."""
        return partial(summary_of, view=self._people.view, holders=self._get_source_devices())

    async def list_read_requests(self, circle: str | None = None) -> tuple[ReadRequest, ...]:
        """List the items that the user is asked to read and sign. Each stays in the inbox until signed."""
        requests = () if self._load_read_requests is None else (await self._load_read_requests()).requests
        name = (
            None
            if circle is None
            else circle_name(self._people.view, self._find_audience(circle) or "") or ""
        )
        return tuple(request for request in requests if name in (None, request.circle))

    def list_guests(self, circle: str | None = None) -> tuple[Guest, ...]:
        """List the guests who wait for the user as an admin. Each stays in the inbox until answered."""
        return list_guests(self._people.view, self._env.now(), self._find_audience(circle))

    def search_describer(self) -> SearchDescriber:
        """Return the describer of searches that keep looking, for use inside a database read."""
        env = self._env
        return SearchDescriber(
            self._people.view,
            self._get_source_devices(),
            env.now(),
            env.store.pause.is_active,
            self._get_default_scope(),
        )

    async def list_search_news(self) -> tuple[SearchNews, ...]:
        """List the inbox's lines of the searches that keep looking."""
        return await self._env.store.read(self.search_describer().list_news)

    async def list_inbox(self, *, limit: int, bundled: bool, skip: int = 0) -> list[NewsLine]:
        """List the unread entries of the inbox, the most personal first."""
        view = self._people.view
        holders = self._get_source_devices()

        def load_lines(db: sqlite3.Connection) -> list[NewsLine]:
            unread = self._unread_cache.read(db, self._env.now())
            page, _ = unread.arrange_lines(limit=None, bundled=bundled, personal=True)
            return [
                self._describe_entry(db, unread.by_seq[line.newest.seq], line.count, view, holders)
                for line in page.lines[skip : skip + limit]
            ]

        return await self._env.store.read(load_lines)

    def inbox_entries(self, db: sqlite3.Connection) -> list[NewsEntry]:
        """List the unread inbox entries one by one, without the cost of building display lines."""
        unread = self._unread_cache.read(db, self._env.now())
        page, _ = unread.arrange_lines(limit=None, bundled=False, personal=True)
        return [unread.by_seq[line.newest.seq] for line in page.lines]

    def line_reader(self) -> LineReader:
        """Return a function that turns a news entry into a display line, for use in a database read."""
        view = self._people.view
        holders = self._get_source_devices()
        files = self._env.store.files
        return lambda db, entry: _build_line(db, files, entry, 1, view, holders)

    async def count_unread(self, *, bundled: bool = True, with_searches: bool = False) -> int:
        """Count the unread inbox entries. With `bundled`, many similar entries by one person count as one.

        `with_searches` adds the lines of the searches that keep looking.
        """
        describer = self.search_describer()

        def count_entries(db: sqlite3.Connection) -> int:
            sizes = self._unread_cache.read(db, self._env.now()).group_sizes
            search_count = len(describer.list_news(db)) if with_searches else 0
            return search_count + (count_lines(sizes) if bundled else sizes.total())

        return await self._env.store.read(count_entries)

    async def count_unseen(self) -> int:
        """Count all unseen news, in the inbox or not."""

        def count(db: sqlite3.Connection) -> int:
            return self._unread_cache.read(db, self._env.now()).count(counted=ENTRIES_COUNTED.get(db) or 0)

        return await self._env.store.read(count)

    async def mark_item_seen(self, item: str) -> bool:
        """Mark the news about an item as seen; return whether there were any."""
        cid = parse_cid(item)
        now = self._env.now()
        if not await self._env.store.read(lambda db: has_news(db, cid, now=now) or is_unread_result(db, cid)):
            return False

        def mark(db: sqlite3.Connection) -> None:
            mark_items_seen(db, [cid], now=now)
            mark_result_seen(db, cid)

        try:
            await self._env.store.write(mark)
        except DiskFull as error:
            # A full disk must not keep the user from reading. The entries stay unread.
            log.failure("news.not_marked", error)
            return False
        return True

    async def follow(
        self,
        *,
        limit: int,
        bundled: bool,
        circle: str | None = None,
        private_items: PrivateItems = PrivateItems.ALL,
    ) -> AsyncGenerator[News]:
        """Yield the current news, even if empty, and then an update whenever there is more."""
        # It is also news that somebody joined by an invitation, or joined or left a circle.
        wakeup = self._env.store.changes.wakeup(Topic.NEWS, Topic.PEOPLE, Topic.REMARKS, Topic.STATES)
        news = await self.news(limit=limit, bundled=bundled, circle=circle, private_items=private_items)
        yield news
        after = news.upto
        searches_after = news.searches_upto
        people_after = _latest_people_news_time(news, 0)
        reported_requests = {(request.id, request.reminded) for request in news.to_read}
        reported_guests = news.guests
        while True:
            if not news.left:
                await wakeup.wait(debounce=_DEBOUNCE_SECONDS)
            news = await self._load_unread(
                limit, bundled, circle, private_items, after=after, people_after=people_after
            )
            new_requests = [
                request
                for request in await self.list_read_requests(circle)
                if (request.id, request.reminded) not in reported_requests
            ]
            reported_requests.update((request.id, request.reminded) for request in new_requests)
            new_searches = tuple(line for line in news.searches if line.seq > searches_after)
            guests = self.list_guests(circle)
            new_guests = tuple(guest for guest in guests if guest not in reported_guests)
            reported_guests = guests
            news = replace(news, to_read=tuple(new_requests), searches=new_searches, guests=new_guests)
            if news.lines or news.has_people or new_requests or new_searches or new_guests:
                searches_after = max(searches_after, news.searches_upto)
                after = news.upto if news.lines else after
                people_after = _latest_people_news_time(news, people_after)
                yield news

    async def mark_seen(
        self,
        upto: int,
        circle: str | None = None,
        entries: Sequence[str] | None = None,
        searches_upto: int = 0,
    ) -> Seen:
        """Mark the news as read, through entry number `upto`. With `circle`, mark only that circle's news."""
        now = self._env.now()
        audience = self._find_audience(circle)
        try:
            entry_ids = None if entries is None else list(map(parse_cid, entries))
        except BadId as error:
            raise DomainError(ErrorCode.BAD_REQUEST, "an entry is not named by its id") from error

        def mark(db: sqlite3.Connection) -> None:
            mark_seen(db, last_seq=upto, now=now, audience=audience, entries=entry_ids)
            mark_searches_seen(db, searches_upto, now)

        await self._env.store.write(mark)
        return Seen(await self.count_unseen(), now)

    async def list_watches(self, *, with_pages: bool = True) -> Watches:
        """List the saved searches, and the watched pages and folders."""
        view = self._people.view

        def load_watches(db: sqlite3.Connection) -> Watches:
            unread_counts = Counter(self._unread_cache.read(db, self._env.now()).watch_names)
            return Watches(
                tuple(_describe_watch(watch, view, unread_counts[watch.name]) for watch in saved_watches(db)),
                watched=list_watched(db, view, self._env.now()) if with_pages else (),
                looking=self.search_describer().describe_all(db),
            )

        return await self._env.store.read(load_watches)

    async def save_search(self, name: str, request: WatchRequest) -> Watch:
        """Save a search, and match it against every item that arrives from now on.

        Raises:
            DomainError: the query is invalid, the name is taken or invalid, or too many searches are saved.
        """
        view = self._people.view
        now = self._env.now()
        clean_name = _validate_name(name)

        def check_and_save(db: sqlite3.Connection) -> Watch:
            search = build_saved_watch(db, view, request, self._get_search_author_names(), now)
            if find_watch(db, clean_name) is not None:
                raise DomainError(
                    ErrorCode.CONFLICT,
                    f"there is already a saved search {clean_name!r}",
                    Notice("choose another name", NextStep(Step.REMOVE_WATCH, {"name": clean_name})),
                )
            if len(saved_watches(db)) >= MAX_WATCHES:
                raise DomainError(
                    ErrorCode.TOO_MANY,
                    f"you already have {MAX_WATCHES} saved searches, the maximum",
                    Notice("remove one of them", NextStep(Step.LIST_WATCHES)),
                )
            save_watch(db, replace(search, name=clean_name))
            saved = find_watch(db, clean_name)
            if saved is None:
                raise RuntimeError("a search was saved and is not there")
            return _describe_watch(saved, view, 0)

        return await self._env.store.write(check_and_save)

    async def remove_search(self, name: str) -> Watch:
        """Remove a saved search.

        Raises:
            DomainError: there is none of that name.
        """
        view = self._people.view
        now = self._env.now()

        def find_and_remove(db: sqlite3.Connection) -> Watch:
            watch = find_watch(db, _collapse_whitespace(name))
            if watch is None:
                raise DomainError(
                    ErrorCode.NO_SUCH_WATCH,
                    f"there is no saved search {name!r}",
                    NextStep(Step.LIST_WATCHES),
                )
            unread_count = sum(watch.name in entry.piece.watches for entry in unseen_news(db, now=now))
            remove_watch(db, watch.name)
            return _describe_watch(watch, view, unread_count)

        return await self._env.store.write(find_and_remove)

    async def stream_matches(self, request: WatchRequest) -> AsyncGenerator[WatchMatch | int | None]:
        """Stream the newly arriving items that match a query.

        The first value yielded is None, which signals that the stream is active. Each match follows. If the
        caller reads too slowly, matches are dropped, and their number is yielded as an int.

        Raises:
            DomainError: the query is invalid, or too many streams are open.
        """
        view = self._people.view
        now = self._env.now()
        watcher = Watcher(
            await self._env.store.read(
                lambda db: build_saved_watch(db, view, request, self._get_search_author_names(), now)
            )
        )
        await self._collector.add_watcher(watcher)
        try:
            yield None
            while True:
                yield await watcher.queue.get()
                if watcher.missed_count and watcher.queue.empty():
                    missed_match_count = watcher.missed_count
                    watcher.missed_count = 0
                    yield missed_match_count
        finally:
            self._collector.remove_watcher(watcher)

    def _describe_entry(
        self,
        db: sqlite3.Connection,
        entry: NewsEntry,
        count: int,
        view: PeopleView,
        holders: SourceDevices,
        private_items: PrivateItems = PrivateItems.ALL,
    ) -> NewsLine:
        """Build the display line of an unread entry. For a question, add who may know the answer."""
        line = _build_line(db, self._env.store.files, entry, count, view, holders, private_items)
        is_waiting = bool(line.state) and QuestionStatus(line.state).is_unresolved
        question = get_by_rowid(db, entry.rowid) if is_waiting and count == 1 else None
        passing = question and self._describe_forwarding(db, question)
        if passing and private_items is not PrivateItems.ALL:
            passing = replace(passing, notes=())
        return replace(line, passing=passing) if passing else line

    def _find_audience(self, circle: str | None) -> str | None:
        return None if circle is None else find_audience(self._people.view, circle)

    async def _load_history(
        self, limit: int, bundled: bool, circle: str | None, private_items: PrivateItems
    ) -> News:
        view = self._people.view
        holders = self._get_source_devices()
        now = self._env.now()

        def load_news(db: sqlite3.Connection) -> News:
            entries = seen_news(db, now=now, audience=self._find_audience(circle))
            entries = without_private(db, entries, private_items, view, self._may_know)
            by_read_time = groupby(entries, key=lambda entry: entry.seen_at)
            all_lines = [
                line
                for _, entries_read_together in by_read_time
                for line in _group_into_lines(list(entries_read_together), bundled)
            ]
            lines = tuple(
                _build_line(db, self._env.store.files, entry, count, view, holders, private_items)
                for entry, count in all_lines[:limit]
            )
            return News(lines, len(entries), len(all_lines) - len(lines), 0, last_seen_time(db))

        return await self._env.store.read(load_news)

    async def _load_unread(
        self,
        limit: int,
        bundled: bool,
        circle: str | None,
        private_items: PrivateItems,
        *,
        after: int,
        people_after: int = 0,
    ) -> News:
        """Load the unread news that come after the entry number `after`.

        News about people, such as a new member, have no entry number. They are included only if they are
        later than the time `people_after` (ms).
        """
        view = self._people.view
        holders = self._get_source_devices()

        def load_news(db: sqlite3.Connection) -> News:
            unread = self._unread_cache.read(db, self._env.now())
            sees_all = private_items is PrivateItems.ALL
            if not sees_all:
                unread = unread.with_entries(
                    without_private(db, unread.by_seq.values(), private_items, view, self._may_know)
                )
            page, total = unread.arrange_lines(
                limit=limit,
                bundled=bundled,
                audience=self._find_audience(circle),
                after=after,
                counted=ENTRIES_COUNTED.get(db) or 0,
            )
            lines = [
                self._describe_entry(
                    db, unread.by_seq[line.newest.seq], line.count, view, holders, private_items
                )
                for line in page.lines
            ]
            last_read_at = last_seen_time(db)
            if circle is not None:
                return News(tuple(lines), total, page.left, page.upto, last_read_at)
            since = max(last_read_at or 0, people_after)
            truster_news = new_trusters(db, view, after=since)
            friend_news = new_friends(db, view, after=since)
            membership_news = member_changes(db, view, after=since)
            refused_removal_news = refused_removals(db, view, after=since)
            return News(
                tuple(lines),
                total,
                page.left,
                page.upto,
                last_read_at,
                truster_news,
                friend_news,
                membership_news,
                refused_removal_news,
                role_changes(db, view, after=since),
                deleted_files=deleted_files(db, after=since) if sees_all else (),
                searches=self.search_describer().list_news(db) if sees_all else (),
            )

        return await self._env.store.read(load_news)


def _group_into_lines(entries: list[NewsEntry], bundled: bool) -> list[tuple[NewsEntry, int]]:
    """Group news entries into display lines. Return each line's newest entry and its number of entries.

    With `bundled`, many similar entries share a line, such as a bulk import by one person.
    """
    by_seq = {entry.piece.seq: entry for entry in entries}
    bundling_threshold = BUNDLE_ABOVE if bundled else None
    page = lines_of([entry.piece for entry in entries], limit=len(entries), bundle_above=bundling_threshold)
    return [(by_seq[line.newest.seq], line.count) for line in page.lines]


def _latest_people_news_time(news: News, default: int) -> int:
    """Return the time of the latest news about people, such as a new member, or `default` if none."""
    times = [*(truster.time for truster in news.trusting), *(friend.time for friend in news.joined)]
    times += [*(change.time for change in news.members), *(removal.time for removal in news.refused)]
    times += [*(change.time for change in news.roles), *(file.time for file in news.deleted_files)]
    return max(times, default=default)


def _build_line(
    db: sqlite3.Connection,
    files: BlockFiles,
    entry: NewsEntry,
    count: int,
    view: PeopleView,
    holders: SourceDevices,
    private_items: PrivateItems = PrivateItems.ALL,
) -> NewsLine:
    """Build the display line for `count` bundled news entries, of which `entry` is the newest."""
    stored = get_by_rowid(db, entry.rowid)
    if stored is None:
        raise LookupError("news of a record that is not here")
    versions = distinct_versions(db, stored.record.item_id)
    state = state_of(db, stored.record.item_id)
    heads = [version for version in versions if version.head and version.shown]
    event = entry.piece.event
    time = stored.record.time
    reason = entry.piece.reason
    is_mention = entry.piece.reason is NewsReason.MENTION
    if entry.since == 0 and reason is NewsReason.VERSION:
        # A watched item that is new has no earlier version.
        reason = NewsReason.PUBLISHED
    remark = NO_REMARK
    mention_line = ""
    if entry.piece.remark and not event:
        remark = describe_remark(db, latest_remark := current_remark(db, stored), versions, view)
        # A short comment is shown whole.
        if is_mention and remark.comment and len(remark.comment.text) > _SHORT_COMMENT_CHARS:
            mention_line = find_mention_line(view, latest_remark, remark.comment.text)
        stored = current_version(db, state.item) or _notice_of(db, state) or heads[0]
    elif event:
        event, item = correct_event(db, event, state, private_items)
        stored = stored if event == LATE else current_version(db, item) or stored
    elif is_mention:
        # Versions arrive in any order, and the later ones only repeat the mention.
        first_mention = next(
            (version for version in reversed(versions) if version.shown and mentions_user(version, view.me)),
            stored,
        )
        stored = next(
            (version for version in heads if version.record.author == first_mention.record.author),
            first_mention,
        )
        mention_line = mention_line_in_page(
            db, files, view, [version for version in heads if mentions_user(version, view.me)]
        )
    summary = summary_of(db, stored, view, holders)
    if event == MISSED_TRASH:
        summary = replace(summary, excerpt="", tags=())  # The title is enough to name the edit.
    if entry.piece.remark and not (event or state.heads):
        # The item's own id would lead on to its new copy, which lacks the comment.
        summary = replace(summary, item=summary.id)
    if stored.record.item is not None and not (event or entry.piece.remark):
        # An edit of a kept note or a referral is the editor's own.
        summary = replace(summary, speaker=None, kept_by=None, carrier=None)
    line = NewsLine(
        reason,
        summary,
        count,
        entry.piece.changed,
        entry.piece.watches
        if count == 1 or entry.piece.reason is not NewsReason.MATCH
        else entry.piece.watches[:1],
        remark.comment if reason in _REASONS_WITH_COMMENT else None,
        remark.shared,
        remark.kind,
        remark.rating,
        _count_conflicting_versions(db, files, state),
        summary.feed if entry.piece.reason is NewsReason.FEED else None,
        mention=is_mention,
        addressed=entry.piece.reason is NewsReason.ADDRESSED,
        personal=entry.piece.reason in PERSONAL,
        seen=entry.seen_at,
        watched=entry.is_watched,
        since=_diff_base_number(db, stored, entry.since),
        mention_line=mention_line,
        new_folder=reason is NewsReason.PUBLISHED
        and not (event or entry.piece.changed)
        and is_blank_front_page(db, state.item),
        state=question_status_of(read_side(db, state.item), view).value if state.kind == "question" else "",
    )
    if event:
        actor = entry.piece.author
        contributor = Contributor(did_key(actor), *view.name(actor), own=actor == view.me)
        return replace(line, event=event, by=contributor, event_time=time)
    return replace(line, plain_quote=plain_markdown(line.quote).strip())


def _notice_of(db: sqlite3.Connection, state: ItemState) -> StoredRecord | None:
    notice = redirect_notice_of(db, state.item)
    return None if notice is None else get_record(db, notice.id)


def _diff_base_number(db: sqlite3.Connection, version: StoredRecord, number: int | None) -> int | None:
    """Return the number of the old version against which a news entry shows a diff.

    The result is `number`, but at most the number of the item's second newest version. Return None if there
    is no diff to show, as for binary files and very long texts.
    """
    if not number or not isinstance(item := version.record.body, Item):
        return None
    if item.payload is not None and (not is_text(item.payload) or item.payload.size > MAX_SHOWN_TEXT_BYTES):
        return None
    # An erasure of versions lowers the numbers.
    return min(number, count_versions(db, version.record.item_id) - 1) or None


def _count_conflicting_versions(db: sqlite3.Connection, files: BlockFiles, state: ItemState) -> int:
    """Count the conflicting versions of an item's text, between which a reader must choose.

    The count is 1 if there is no conflict. Versions that have not been received yet do not count.
    """
    text_merge = state.text_merge
    count = len(versions_behind(db, text_merge.merged))
    # A single version of a shared draft can have the wordings of two writers.
    may_conflict = count > 1 or any(
        body_of(each.record).draft for each in load_versions(db, text_merge.merged)
    )
    text = read_merged_text(db, files, text_merge) if may_conflict else None
    return (max(count, 2) if text is not None and text.conflicts else 1) + len(text_merge.unmerged)


def _describe_watch(saved: SavedWatch, view: PeopleView, unread_count: int) -> Watch:
    author = saved.filters.author
    return Watch(
        name=saved.name,
        query=saved.query,
        words=as_text(saved.search_words),
        author_name=None if author is None else view.name(author)[0],
        made=saved.made,
        new=unread_count,
        **asdict(saved_filters(saved, view)),
    )


def _collapse_whitespace(name: str) -> str:
    return " ".join(name.split())


def _validate_name(name: str) -> str:
    clean = _collapse_whitespace(name)
    if not clean or not clean.isprintable() or len(clean) > WATCH_NAME_CHARS or clean.startswith("-"):
        raise DomainError(
            ErrorCode.BAD_REQUEST,
            f"{name[:WATCH_NAME_CHARS]!r} cannot be the name of a saved search",
            f"choose one line of 1 to {WATCH_NAME_CHARS} characters that does not begin with a hyphen",
        )
    return clean
