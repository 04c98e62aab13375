"""Episodes of a podcast: their page, their transcripts, and downloads that break off."""

import asyncio
import re
import sqlite3
from collections.abc import AsyncIterator
from email.utils import formatdate
from pathlib import Path

import pytest

from pkn_protocol.control.feeds import AddFeedRequest, Download, DownloadRequest, EntryFilter
from pkn_protocol.control.items import EditRequest
from pkn_protocol.control.recognition import CorrectRequest
from pkn_protocol.control.remarks import CommentRequest, TagRequest
from pknd.base.errors import DomainError
from pknd.daemon import Daemon
from pknd.frontends.web.pages.players import link_timestamps
from pknd.storage.store.changes import Topic
from pknd.storage.store.sources.feeds import downloads_to_prolong, entries_to_keep
from tests.support.authoring import hits, seen
from tests.support.feed_texts import entry, rss
from tests.support.feeds import refreshed
from tests.support.inside import Inside
from tests.support.machines import another_machine, join
from tests.support.page import Browser, anna, browser
from tests.support.recognition import recognise
from tests.support.recordings import VTT, sound
from tests.support.settling import settle
from tests.support.sharing import keep_up
from tests.support.site import Handler, Site, redirect, serving, told

__all__ = ["anna", "browser"]
SOUND = sound()
ENCLOSURE = '<enclosure url="/1.wav" type="audio/wav"/>'
TRANSCRIPTS = (
    '<podcast:transcript url="/de" type="text/vtt" language="de"/>'
    '<podcast:transcript url="/1.srt" type="text/plain" rel="captions"></podcast:transcript>'
    '<podcast:transcript url="/1" type="text/vtt" />'
    '<podcast:transcript url="/1.html" type="text/html"/>'
)


@pytest.fixture
async def site() -> AsyncIterator[Site]:
    async with serving() as found:
        found.answers = {"/": feed(), "/1.wav": told(SOUND, kind="audio/wav")}
        yield found


def feed(more: str = "") -> bytes:
    return told(rss(entry(1, "<p>02:00 Tides, 59:00 never</p>", more=ENCLOSURE + more), title="Harbour"))


async def follow(daemon: Daemon, site: Site) -> str:
    await daemon.import_export.feeds.add(AddFeedRequest(site.url("/")))
    return (await daemon.import_export.feeds.list_entries(EntryFilter())).entries[0].item.item


async def download(daemon: Daemon, item: str, *, transcript: bool = False) -> Download:
    *_, done = [
        one async for one in daemon.import_export.feeds.download(DownloadRequest(item, 1, transcript))
    ]
    assert isinstance(done, Download)
    return done


def ranges(site: Site, data: bytes, mark: str, *, most: int = 10**9) -> Handler:
    """Serve `most` bytes at a time, and ignore If-Range."""

    async def answer(writer: asyncio.StreamWriter) -> None:
        asked = re.search(r"Range: bytes=(\d+)-", site.requests[-1])
        first = int(asked[1]) if asked else 0
        stated = f"Content-Range: bytes {first}-{len(data) - 1}/{len(data)}"
        status = "416 No" if first >= len(data) else "206 Partial" if asked else "200 OK"
        head, _, body = told(data[first:], mark, stated, status=status, kind="audio/wav").partition(
            b"\r\n\r\n"
        )
        writer.write(head + b"\r\n\r\n" + body[:most])

    return answer


async def test_an_episode_is_one_page(anna: Inside, browser: Browser, site: Site) -> None:
    item = await follow(anna.daemon, site)
    # A transcript often comes later, without any other change.
    site.answers["/"] = feed(TRANSCRIPTS)
    await refreshed(anna.daemon)
    assert "Download only the transcript" in (await browser.get(f"/items/{item}"))[1]
    site.answers["/1"] = told(b"<p>Please log in")
    done = await download(anna.daemon, item)
    assert [one.split()[1] for one in site.requests[-3:]] == ["/1", "/1.srt", "/de"]
    assert "transcript is missing" in done.warnings[0]

    site.answers["/1.srt"] = told(VTT.encode("utf-16"), kind="application/octet-stream")
    _, page = await browser.send(f"/items/{item}/download", transcript="1")
    [hit] = await hits(anna.daemon, "postpone")
    assert (hit.feed, hit.seconds) == ("Harbour", 120)
    for one in (page, *[(await browser.get(f"/items/{ref}"))[1] for ref in (item, done.item, hit.item)]):
        assert all(
            part in one for part in ("<audio", "Harbour", '<a href="#t=120">02:00</a> Tides, 59:00', "Köln")
        )
        assert "Download the" not in one
    assert "Tides" not in (await browser.get(f"/items/{done.item}?file=1"))[1].partition("<article")[2]
    assert done.item not in (await browser.get("/mine"))[1].partition("<main")[0]
    assert "Downloaded" in (await browser.get("/entries"))[1]
    assert (await browser.get("/search?part=list&q=entry+"))[1].count("<h2") == 1
    assert await download(anna.daemon, item) == Download(done.item, "Entry 1", len(SOUND))
    assert len((await seen(anna.daemon, item)).transcripts) == 1


@pytest.mark.slow
@pytest.mark.parametrize(
    ("before", "after", "seconds", "asks_for_rest"),
    [
        ('ETag: "a"', 'ETag: "a"', 2000, [True]),
        ("Last-Modified: Sun, 1 Nov 2026 10:00:00 GMT", "X: y", 2000, [True]),
        ('ETag: "a"', 'ETag: "b"', 2000, [True, False]),
        ('ETag: "a"', 'ETag: "a"', 2100, [True, False]),
        ('ETag: "a"', 'ETag: "a"', 2, [True, False]),
        ('ETag: W/"a"', 'ETag: W/"a"', 2000, [False]),
    ],
    ids=["same", "dated", "changed", "longer", "shorter", "weak"],
)
async def test_a_broken_download_goes_on_unless_the_file_has_changed(
    tmp_path: Path, site: Site, before: str, after: str, seconds: int, asks_for_rest: list[bool]
) -> None:
    ann, first = Inside("Ann", tmp_path), sound(2000)
    later = first if all(asks_for_rest) else sound(seconds).replace(b"xyz", b"zyx")
    # The client's buffer is lost with the connection, so each part must be larger than that.
    site.answers["/1.wav"] = ranges(site, first, before, most=1_500_000)
    async with ann.running() as daemon:
        item = await follow(daemon, site)
        with pytest.raises(DomainError, match="broke off"):
            await download(daemon, item)
    assert sum("Range" in one for one in site.requests) == (3 if asks_for_rest[0] else 0)
    site.answers["/1.wav"] = ranges(site, later, after)
    site.requests.clear()
    async with ann.running() as daemon:
        content = await daemon.items.service.payload((await download(daemon, item)).item, timeout_s=5)
        assert b"".join([part async for part in content.chunks]) == later
    assert ["If-Range" in one for one in site.requests] == asks_for_rest
    assert not (ann.folder / "download").exists()


async def whole_episode(person: Inside, site: Site) -> tuple[str, str]:
    """Return an entry and its recording, which has a transcript and recognised words."""
    site.answers |= {"/": feed(TRANSCRIPTS), "/1": told(VTT.encode())}
    item = await follow(person.daemon, site)
    file = (await download(person.daemon, item)).item
    await recognise(person, file, {3: "The dredger is late."})
    await settle()
    await assert_whole(person.daemon, item, file)
    return item, file


async def live_until(day: int, *people: Inside) -> None:
    for person in people:
        await keep_up(person, day)
    for person in people:
        person.env.store.changes.notify(Topic.FEEDS)
    await settle()


async def assert_whole(daemon: Daemon, item: str, file: str) -> None:
    shown = await seen(daemon, item)
    assert (len(shown.recordings), len(shown.transcripts)) == (1, 1)
    assert shown.url and shown.dated and "Tides" in (shown.text or "")
    content = await daemon.items.service.payload(file, timeout_s=5)
    assert b"".join([part async for part in content.chunks]) == SOUND
    assert await hits(daemon, "postpone") and await hits(daemon, "dredger")


@pytest.mark.slow
@pytest.mark.parametrize("act", ["tag", "edit", "comment on file", "edit file", "unfollow, tag", "nothing"])
async def test_a_kept_episode_keeps_its_downloads(anna: Inside, site: Site, act: str) -> None:
    daemon = anna.daemon
    item, file = await whole_episode(anna, site)
    site.answers["/"] = told(rss())
    if "unfollow" in act:
        await daemon.import_export.feeds.remove("Harbour", entries=False)
    if "tag" in act:
        await daemon.items.remarks.tag(item, TagRequest(add=("keep",)))
    if "edit" in act:
        await daemon.items.service.edit(file if "file" in act else item, EditRequest(title="The best"))
    if "comment" in act:
        await daemon.items.remarks.comment(file, CommentRequest("Tell Benedikt"))
        await daemon.import_export.feeds.remove("Harbour", entries=True)
    await live_until(0, anna)
    await live_until(400, anna)
    if act == "nothing":
        assert not [word for word in ("tides", "postpone", "dredger") if await hits(daemon, word)]
    else:
        await assert_whole(daemon, item, file)
        assert bool(await hits(daemon, "Benedikt")) == ("comment" in act)
        await daemon.items.service.edit(file, EditRequest(title="Still mine"))
        await daemon.items.service.retract(file)
        assert not await hits(daemon, "dredger")


@pytest.mark.slow
async def test_words_can_be_corrected_after_the_first_version_has_expired(anna: Inside, site: Site) -> None:
    item, file = await whole_episode(anna, site)
    library = anna.daemon.items
    await library.remarks.tag(item, TagRequest(add=("keep",)))
    await live_until(0, anna)
    await live_until(91, anna)
    await library.corrections.correct(file, CorrectRequest("late", "punctual"))
    await settle()
    await assert_whole(anna.daemon, item, file)
    assert await hits(anna.daemon, "punctual")


@pytest.mark.slow
async def test_looking_for_kept_episodes_reads_no_other_entries(anna: Inside, site: Site) -> None:
    def count_steps(db: sqlite3.Connection) -> int:
        steps: list[None] = []
        db.set_progress_handler(lambda: steps.append(None), 1)
        assert not entries_to_keep(db) and not downloads_to_prolong(db, b"", now=0)
        db.set_progress_handler(None, 1)
        return len(steps)

    await whole_episode(anna, site)
    before = await anna.env.store.write(count_steps)
    site.answers["/"] = told(rss(*(entry(number, "<p>More</p>") for number in range(2, 52))))
    await refreshed(anna.daemon)
    assert await anna.env.store.write(count_steps) < before + 50


@pytest.mark.slow
async def test_downloads_stay_while_the_feed_lists_their_entry(anna: Inside, site: Site) -> None:
    item, file = await whole_episode(anna, site)
    await live_until(80, anna)
    await refreshed(anna.daemon)
    site.answers["/"] = told(rss())
    await live_until(80, anna)
    await live_until(169, anna)
    await assert_whole(anna.daemon, item, file)
    await live_until(171, anna)
    assert not await hits(anna.daemon, "dredger")


@pytest.mark.slow
@pytest.mark.parametrize("days", [(0, 0, 91), (89, 91)], ids=["in turn", "at once"])
async def test_both_computers_keep_the_downloads(anna: Inside, site: Site, days: tuple[int, ...]) -> None:
    item, file = await whole_episode(anna, site)
    await join(laptop := another_machine(anna), anna)
    async with laptop.running():
        await settle()
        await laptop.daemon.items.remarks.tag(item, TagRequest(add=("keep",)))
        await settle()
        for day in days:
            await live_until(day, anna, laptop)
        for person in (anna, laptop):
            await assert_whole(person.daemon, item, file)


def test_only_times_in_prose_are_links() -> None:
    plain = '<a title="1:00">1:00</a><code>1:00</code> 10:30 am, 3:1, 1:60, T10:30, 1:00:00:00 a.org:80:10'
    assert link_timestamps(plain, None) == plain
    linked = link_timestamps("<li>(1:02:09) 75:00.</li>", None)
    assert linked == '<li>(<a href="#t=3729">1:02:09</a>) <a href="#t=4500">75:00</a>.</li>'


async def test_a_feeds_password_goes_only_to_its_own_origin(anna: Inside, site: Site) -> None:
    async with serving() as other:
        other.answers = {"/1.wav": told(SOUND, kind="audio/wav")}
        site.answers = {
            "/": feed(TRANSCRIPTS),
            "/1": told(VTT.encode()),
            "/1.wav": told(b"", f"Location: {site.url('/2.wav')}", status="302 Found"),
            "/2.wav": told(b"", f"Location: {other.url('/1.wav')}", status="302 Found"),
        }
        await anna.daemon.import_export.feeds.add(
            AddFeedRequest(site.url("/").replace("://", "://ann:se%40cret@"))
        )
        item = (await anna.daemon.import_export.feeds.list_entries(EntryFilter())).entries[0].item.item
        assert (await download(anna.daemon, item)).size == len(SOUND)
        assert ["Basic YW5uOnNlQGNyZXQ=" in request for request in site.requests] == [True] * 4
        assert ["Authorization" in request for request in other.requests] == [False]


async def test_an_error_is_no_recording_and_a_stated_type_names_unknown_bytes(
    anna: Inside, site: Site
) -> None:
    item = await follow(anna.daemon, site)
    site.answers["/1.wav"] = told(b'{"error": "expired"}', kind="application/json")
    with pytest.raises(DomainError, match="did not send the recording"):
        await download(anna.daemon, item)
    site.answers["/1.wav"] = told(b"\xff\xf3" + bytes(range(256)), kind="audio/mpeg")
    assert (await seen(anna.daemon, (await download(anna.daemon, item)).item)).media_type == "audio/mpeg"


async def test_a_show_moves_once_its_new_address_has_caught_up(anna: Inside, site: Site) -> None:
    def show(path: str, *numbers: int) -> bytes:
        return told(rss(f"<itunes:new-feed-url>{site.url(path)}</itunes:new-feed-url>", *map(entry, numbers)))

    await follow(anna.daemon, site)
    site.answers["/"] = show("/new", 1, 2)
    for answer, path in (
        (told(b"", status="404 No"), "/"),
        (show("/new", 1), "/"),
        (show("/", 1, 2), "/"),
        (show("/new", 1, 2, 3), "/new"),
    ):
        site.answers["/new"] = answer
        await refreshed(anna.daemon)
        [followed] = (await anna.daemon.import_export.feeds.list_feeds()).feeds
        assert followed.url == site.url(path)
    assert followed.entries == 3


@pytest.mark.slow
async def test_a_show_comes_with_its_old_episodes_and_counts_the_rest(anna: Inside, site: Site) -> None:
    episodes = (entry(number, more=ENCLOSURE.replace("1", str(number))) for number in range(1100))
    site.answers["/"] = told(rss(*episodes))
    added = await anna.daemon.import_export.feeds.add(AddFeedRequest(site.url("/")))
    assert (added.entries, added.older) == (500, 600)


@pytest.mark.parametrize(
    ("paid", "public"),
    [
        ("/feed?auth=secret", (1, 2, 3)),
        ("/u/k7Qx92ma/feed", (1, 3)),
        ("/members", (1, 3)),
        ("/3f786850e387550f", (1, 3)),
    ],
)
async def test_a_paid_show_does_not_move_to_the_public_one(
    anna: Inside, site: Site, paid: str, public: tuple[int, ...]
) -> None:
    moved = f"<itunes:new-feed-url>{site.url('/public')}</itunes:new-feed-url>"
    site.answers[paid] = site.answers[paid.partition("?")[0]] = told(rss(moved, entry(1), entry(2)))
    site.answers["/public"] = told(rss(*map(entry, public)))
    await anna.daemon.import_export.feeds.add(AddFeedRequest(site.url(paid)))
    await refreshed(anna.daemon)
    [followed] = (await anna.daemon.import_export.feeds.list_feeds()).feeds
    assert (followed.url, followed.entries) == (site.url(paid), 2)
    assert f"add {site.url('/public')} if" in (followed.problem or "")


@pytest.mark.parametrize(
    "path", ["/s/1a2b3c4d/podcast/rss", "/123456.rss", "/shows/3f786850-e387-550f-dab8-36ed7e6dc881"]
)
async def test_a_public_show_moves_to_a_host_that_lists_only_recent_episodes(
    anna: Inside, site: Site, path: str
) -> None:
    moved = f"<itunes:new-feed-url>{site.url('/new')}</itunes:new-feed-url>"
    site.answers |= {path: told(rss(moved, entry(1), entry(2))), "/new": told(rss(entry(2), entry(3)))}
    [followed] = (await anna.daemon.import_export.feeds.add(AddFeedRequest(site.url(path)))).added
    assert (followed.url, followed.problem) == (site.url("/new"), None)


@pytest.mark.slow
async def test_a_refused_move_is_shown_and_tried_once_a_day(
    anna: Inside, browser: Browser, site: Site
) -> None:
    async def unchanged(writer: asyncio.StreamWriter) -> None:
        is_known = "If-None-Match" in site.requests[-1]
        writer.write(told(b"", status="304 Same") if is_known else told(old, 'ETag: "a"'))

    old = rss(f"<itunes:new-feed-url>{site.url('/new')}</itunes:new-feed-url>", entry(1), entry(2))
    site.answers |= {"/": unchanged, "/new": told(rss(entry(1)))}
    await follow(anna.daemon, site)
    site.requests.clear()
    assert not (await refreshed(anna.daemon)).failed
    assert ["If-None-Match" in request for request in site.requests] == [True]
    _, page = await browser.get("/feeds")
    assert "The feed names a new address that lacks episodes" in page and "try failed" not in page
    site.answers["/new"] = told(rss(entry(1), entry(2)))
    await keep_up(anna, 1)
    await refreshed(anna.daemon)
    await settle()
    [followed] = (await anna.daemon.import_export.feeds.list_feeds()).feeds
    assert (followed.url, followed.problem) == (site.url("/new"), None)


async def test_a_show_with_a_password_does_not_move_to_another_site(anna: Inside, site: Site) -> None:
    async with serving() as public:
        public.answers["/"] = told(rss(entry(1), entry(2)))
        site.answers["/"] = told(
            rss(f"<itunes:new-feed-url>{public.url('/')}</itunes:new-feed-url>", entry(1))
        )
        await anna.daemon.import_export.feeds.add(AddFeedRequest(site.url("/").replace("://", "://anna:pw@")))
        [followed] = (await anna.daemon.import_export.feeds.list_feeds()).feeds
        assert followed.entries == 1 and not public.requests


@pytest.mark.slow
@pytest.mark.parametrize("keeps_key", [False, True])
async def test_a_show_with_a_key_in_its_path_moves_only_with_that_key(
    anna: Inside, site: Site, keeps_key: bool
) -> None:
    paid = "/rss/x7Kq2bZp9LmV4tRw8YcN3d.xml"
    new = "/new/x7Kq2bZp9LmV4tRw8YcN3d" if keeps_key else "/public"
    site.answers[new] = told(rss(entry(1)))
    site.answers[paid] = told(rss(f"<itunes:new-feed-url>{site.url(new)}</itunes:new-feed-url>", entry(1)))
    await anna.daemon.import_export.feeds.add(AddFeedRequest(site.url(paid)))
    [followed] = (await anna.daemon.import_export.feeds.list_feeds()).feeds
    assert followed.url == site.url(new if keeps_key else paid)


@pytest.mark.slow
@pytest.mark.parametrize("paid", ["/rss/x7Kq2bZp9LmV4tRw8YcN3d", "/rss?key=x7Kq2bZp9LmV4tRw8YcN3d"])
async def test_a_redirect_moves_a_paid_show_only_with_its_key(anna: Inside, site: Site, paid: str) -> None:
    feeds = anna.daemon.import_export.feeds
    moved = f"/new{paid}"
    site.answers["/public"] = site.answers[moved] = told(rss(entry(1)))
    site.answers[paid] = redirect("/public", "301 Moved Permanently")
    [added] = (await feeds.add(AddFeedRequest(site.url(paid)))).added
    assert added.url == site.url(paid)
    for target, stored in [("/public", paid), (moved, moved)]:
        site.answers[paid] = redirect(target, "301 Moved Permanently")
        assert (await refreshed(anna.daemon)).failed == ()
        [followed] = (await feeds.list_feeds()).feeds
        assert followed.url == site.url(stored)


@pytest.mark.slow
async def test_adding_a_feed_keeps_the_id_that_a_redirect_drops(anna: Inside, site: Site) -> None:
    site.answers["/public"] = told(rss(entry(1)))
    site.answers["/3f786850e387550f"] = redirect("/public", "301 Moved Permanently")
    url = site.url("/3f786850e387550f")
    [added] = (await anna.daemon.import_export.feeds.add(AddFeedRequest(url))).added
    assert added.url == url


@pytest.mark.slow
@pytest.mark.parametrize(("episodes", "is_moved"), [((2, 3), True), ((1, 3), False), ((), False)])
async def test_a_redirect_that_drops_an_id_needs_the_recent_episodes(
    anna: Inside, site: Site, episodes: tuple[int, ...], is_moved: bool
) -> None:
    feeds = anna.daemon.import_export.feeds
    path = "/shows/3f786850e387550fdab836ed"
    site.answers[path] = told(rss(entry(1), entry(2)))
    await feeds.add(AddFeedRequest(site.url(path)))
    site.answers[path] = redirect("/new", "301 Moved Permanently")
    site.answers["/new"] = told(rss(*(entry(number, guid=f"new{number}") for number in episodes)))
    for _ in range(2):
        await refreshed(anna.daemon)
        [followed] = (await feeds.list_feeds()).feeds
        assert followed.url == site.url("/new" if is_moved else path)
        assert (f"add {site.url('/new')} if" in (followed.problem or "")) != is_moved


@pytest.mark.slow
async def test_old_episodes_that_were_never_taken_come_without_news(anna: Inside, site: Site) -> None:
    def episode(number: int) -> str:
        return entry(number, more=ENCLOSURE.replace("1", str(number)))

    site.answers["/"] = told(rss(*map(episode, range(38, 138))))
    await anna.daemon.import_export.feeds.add(AddFeedRequest(site.url("/")))
    await settle()
    new = re.sub("<pubDate>[^<]*", f"<pubDate>{formatdate(anna.now() / 1000 + 60)}", episode(138))
    site.answers["/"] = told(rss(*map(episode, range(138)), new))
    await refreshed(anna.daemon)
    await settle()
    [followed] = (await anna.daemon.import_export.feeds.list_feeds()).feeds
    assert (followed.entries, followed.unread) == (139, 101)


@pytest.mark.slow
async def test_old_episodes_are_no_news_in_place_of_deleted_ones(anna: Inside, site: Site) -> None:
    episodes = [entry(number, more=ENCLOSURE.replace("1", str(number))) for number in range(105)]
    site.answers["/"] = told(rss(*episodes[5:]))
    await anna.daemon.items.service.retract(await follow(anna.daemon, site))
    await keep_up(anna, 40)
    site.answers["/"] = told(rss(*episodes))
    await refreshed(anna.daemon)
    await settle()
    [followed] = (await anna.daemon.import_export.feeds.list_feeds()).feeds
    assert followed.unread == 99
