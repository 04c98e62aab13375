"""Episodes of a podcast: their page, their transcripts, and downloads that break off."""

from __future__ import annotations

import asyncio
import re
from collections.abc import AsyncIterator
from pathlib import Path

import pytest

from pkn_protocol.control.feeds import AddFeedRequest, Download, DownloadRequest, EntryFilter
from pknd.base.errors import DomainError
from pknd.daemon import Daemon
from pknd.faces.web.pages.players import with_time_links
from tests.support.authoring import hits, seen
from tests.support.feed_texts import entry, rss
from tests.support.feeds import refreshed
from tests.support.inside import Inside
from tests.support.page import Browser, anna, browser
from tests.support.recordings import VTT, sound
from tests.support.site import Handler, Site, serving, told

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
    await daemon.transfer.feeds.add(AddFeedRequest(site.url("/")))
    return (await daemon.transfer.feeds.entries(EntryFilter())).entries[0].item.item


async def download(daemon: Daemon, item: str, *, transcript: bool = False) -> Download:
    *_, done = [one async for one in daemon.transfer.feeds.download(DownloadRequest(item, 1, transcript))]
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
        content = await daemon.library.items.payload((await download(daemon, item)).item, timeout_s=5)
        assert b"".join([part async for part in content.chunks]) == later
    assert ["If-Range" in one for one in site.requests] == asks_for_rest
    assert not (ann.folder / "download").exists()


def test_only_times_in_prose_are_links() -> None:
    plain = '<a title="1:00">1:00</a><code>1:00</code> 10:30 am, 3:1, 1:60, T10:30, 1:00:00:00 a.org:80:10'
    assert with_time_links(plain, None) == plain
    linked = with_time_links("<li>(1:02:09) 75:00.</li>", None)
    assert linked == '<li>(<a href="#t=3729">1:02:09</a>) <a href="#t=4500">75:00</a>.</li>'
