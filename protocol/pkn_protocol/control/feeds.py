"""Shapes of `/v1/feeds`, `/v1/served-feeds` and `/v1/export/feed`: feeds that the user follows, and own items
as feeds."""

from __future__ import annotations

from pkn_protocol.aliases import add_aliases
from pkn_protocol.control.kinds import Kind
from pkn_protocol.control.routes import NOTHING, Route, between
from pkn_protocol.control.summaries import ItemSummary
from pkn_protocol.control.work import Work
from pkn_protocol.values import dataclass


@dataclass(frozen=True, slots=True)
class AddFeedRequest:
    """`address` is that of a feed or of a page that names one; `path` an OPML file, absolute. `every`: ms
    between two looks, null for the setting `feed_hours`. `tags` are given to all entries."""

    address: str | None = None
    path: str | None = None
    tags: tuple[str, ...] = ()
    every: int | None = None


@dataclass(frozen=True, slots=True)
class Feed:
    """A feed. `number` names it for good. `every`: ms between two looks; `entries` counts those held here.
    `next`: when it is looked at next, null for a feed that has ended. `failures` counts the failed looks
    since the last good one, and `problem` says in words what was wrong with the latest. Times are ms since
    1970."""

    number: int
    url: str
    title: str
    site: str
    tags: tuple[str, ...]
    every: int
    entries: int
    added: int
    looked: int | None
    next: int | None
    failures: int = 0
    problem: str | None = None
    unread: int = 0


@dataclass(frozen=True, slots=True)
class EntryFilter:
    """`feed` is a number, an address or a title; null for all feeds."""

    feed: str | None = None
    unread: bool = False
    limit: int = between(1, 1_000, 30)
    offset: int = between(0, 10**9, 0)


@dataclass(frozen=True, slots=True)
class Entry:
    """`enclosures` counts its recordings and files."""

    item: ItemSummary
    unread: bool
    enclosures: int
    downloaded: bool = False
    """One of its recordings is here."""


@dataclass(frozen=True, slots=True)
class Entries:
    """Newest first. `total` and `unread` count all that the filter admits."""

    entries: tuple[Entry, ...]
    total: int
    unread: int


@dataclass(frozen=True, slots=True)
class SeenEntries:
    """`items` are ids of entries; null for all of `feed`, or of all feeds."""

    feed: str | None = None
    items: tuple[str, ...] | None = None


@dataclass(frozen=True, slots=True)
class Feeds:
    """By title."""

    feeds: tuple[Feed, ...]


@dataclass(frozen=True, slots=True)
class AddedFeeds:
    """`known` were followed already. `refused` are addresses that are none. `entries` came at once; those of
    a list of feeds come later. `older` entries of the feed were left out."""

    added: tuple[Feed, ...]
    known: tuple[Feed, ...] = ()
    refused: tuple[str, ...] = ()
    entries: int = 0
    older: int = 0


@dataclass(frozen=True, slots=True)
class RefreshFeedsRequest:
    """`feeds` are numbers, addresses or titles; none for all."""

    feeds: tuple[str, ...] = ()


@dataclass(frozen=True, slots=True)
class FeedProblem:
    """`title` names the feed, `problem` says what is wrong."""

    title: str
    problem: str


@dataclass(frozen=True, slots=True)
class RefreshedFeeds:
    """`new` entries came, `changed` have a new version. `waiting` are feeds whose site must be left alone for
    now."""

    feeds: int
    new: int
    changed: int
    failed: tuple[FeedProblem, ...] = ()
    waiting: tuple[FeedProblem, ...] = ()


@dataclass(frozen=True, slots=True)
class RemovedFeed:
    """`retracted` counts the entries that were deleted with it."""

    feed: Feed
    retracted: int = 0


@dataclass(frozen=True, slots=True)
class FeedList:
    """The feeds as an OPML file."""

    opml: str


@dataclass(frozen=True, slots=True)
class DownloadRequest:
    """`item` is an entry of a feed; `number` counts its enclosures from 1. Its transcript comes too."""

    item: str
    number: int = 1
    transcript: bool = False
    """Download only the transcript."""


@dataclass(frozen=True, slots=True)
class Download:
    """The private item that an enclosure has become."""

    item: str
    title: str
    size: int
    warnings: tuple[str, ...] = ()


DEFAULT_ITEMS = 50
MAX_ITEMS = 1_000


@dataclass(frozen=True, slots=True)
class Podcast:
    """The facts of a show. `cover` is the web address of its picture. `category` is one of Apple's, with a
    slash before a subcategory. Without `lang`, it has the language of most episodes."""

    title: str = ""
    description: str = ""
    cover: str = ""
    category: str = ""
    lang: str = ""
    explicit: bool = False


@dataclass(frozen=True, slots=True)
class FeedChoice:
    """Items for an Atom feed, the newest first: the user's own public ones. `author` chooses those of another
    person, `everybody` those of all people. `query` has words, or the name of a saved question. `audience`:
    items that these people may read as well, `trusted` or `private`. With `podcast` the feed is RSS 2.0, and
    has only recordings and films."""

    tags: tuple[str, ...] = ()
    author: str | None = None
    kind: Kind | None = None
    since: int | None = None
    query: str | None = None
    audience: str = "public"
    everybody: bool = False
    limit: int = DEFAULT_ITEMS
    podcast: Podcast | None = None


@dataclass(frozen=True, slots=True)
class ExportFeedRequest:
    """`path` is the absolute path of the file. Pictures and recordings lie in a folder beside it, whose
    address begins with `base` (empty: readers find it beside the feed)."""

    path: str
    choice: FeedChoice = FeedChoice()
    base: str = ""


@dataclass(frozen=True, slots=True)
class ExportedFeed:
    """`entries` of the feed, and `media` files beside it in `folder`. `missing` are titles of items whose
    content could not be had. `earlier` is as in `BundleWritten`."""

    path: str
    entries: int
    media: int
    folder: str | None = None
    missing: tuple[str, ...] = ()
    earlier: str | None = None


@dataclass(frozen=True, slots=True)
class ServedFeed:
    """Feed that the daemon serves on this machine. Who knows its `address` can read it."""

    number: int
    address: str
    choice: FeedChoice
    made: int


@dataclass(frozen=True, slots=True)
class ServedFeeds:
    feeds: tuple[ServedFeed, ...]


@dataclass(frozen=True, slots=True)
class FeedRemoval:
    entries: bool = False


FEEDS = Route("GET /v1/feeds", NOTHING, Feeds, "List followed feeds")
ADD_FEED = Route("POST /v1/feeds", AddFeedRequest, AddedFeeds, "Follow feeds", status=201, slow=True)
ENTRIES = Route("GET /v1/feeds/entries", EntryFilter, Entries, "List entries")
MARK_ENTRIES = Route("POST /v1/feeds/seen", SeenEntries, Feeds, "Mark entries as read", large=True)
FEEDS_AS_OPML = Route("GET /v1/feeds/opml", NOTHING, FeedList, "List followed feeds as OPML")
REFRESH_FEEDS = Work("POST /v1/feeds/refresh", RefreshFeedsRequest, RefreshedFeeds, "Look for new entries")
DOWNLOAD = Work("POST /v1/feeds/download", DownloadRequest, Download, "Download an enclosure")
REMOVE_FEED = Route("DELETE /v1/feeds/{feed}", FeedRemoval, RemovedFeed, "Unfollow", parameters=FeedRemoval)
EXPORT_FEED = Work("POST /v1/export/feed", ExportFeedRequest, ExportedFeed, "Write a feed to a file")
SERVED_FEEDS = Route("GET /v1/served-feeds", NOTHING, ServedFeeds, "List served feeds")
SERVE_FEED = Route("POST /v1/served-feeds", FeedChoice, ServedFeed, "Serve items as a feed", status=201)
STOP_FEED = Route("DELETE /v1/served-feeds/{number}", NOTHING, ServedFeed, "Stop serving a feed", strict=True)

add_aliases(globals())
