"""Saved articles and followed feeds on two machines of one person."""

import asyncio
import random
import re
from pathlib import Path

import pytest

from pkn_protocol.control.feeds import AddFeedRequest, EntryFilter, SeenEntries
from pkn_protocol.control.items import EditRequest, PublishRequest
from pkn_protocol.control.remarks import CommentRequest, TagRequest
from pkn_protocol.control.summaries import ListFilter
from pkn_protocol.records.ids import parse_cid
from pknd.feeds import refresher
from tests.support.authoring import PAGE, hits, keep, seen
from tests.support.feed_texts import entry, rss
from tests.support.feeds import refreshed
from tests.support.harness import running
from tests.support.inside import Inside
from tests.support.machines import another_machine, join, meet
from tests.support.released import ReleasedNode
from tests.support.settling import settle
from tests.support.sharing import rows
from tests.support.site import serving, told

pytestmark = pytest.mark.slow


def feed(count: int) -> bytes:
    sound = '<enclosure url="/1.mp3" length="9" type="audio/mpeg"/>'
    return told(rss(*(entry(n, more=sound) for n in range(count)), title="Wind"), kind="application/rss+xml")


async def entries(machine: Inside) -> dict[str, str]:
    """Map titles to items, and check that no list has an entry twice."""
    found = (await machine.daemon.import_export.feeds.list_entries(EntryFilter())).entries
    items = {one.item.title: one.item.item for one in found}
    listed = (await machine.daemon.items.service.list_items(ListFilter())).items
    assert sorted(one.item for one in listed) == sorted(items.values()) and len(found) == len(items)
    assert all((one.item.feed, one.enclosures) == ("Wind", 1) for one in found)
    return items


async def test_each_version_keeps_its_article_on_both_machines(tmp_path: Path) -> None:
    desk = Inside("Anna", tmp_path)
    laptop, noise = another_machine(desk), random.Random(1).randbytes(30_000).hex(" ", 4)
    async with serving() as site, desk.running() as anna:
        site.answers["/t"], url = told(PAGE.replace(b"syzygy", f"{noise} syzygy".encode())), site.url("/t")
        first = await keep(anna, url, "trusted")
        site.answers["/t"] = told(b"<p>You have used up your free articles. Subscribe to go on.</p>")
        again = await keep(anna, url, note="Worth a second look")
        assert "much shorter" in again.warnings[0]
        asked = await anna.items.service.publish(PublishRequest(url=url, fetch=True, replace_page=True))
        await join(laptop, desk)
        async with laptop.running() as other:
            await settle()
            await other.items.service.edit(f"{first.item}@1", EditRequest(restore=True))
            await settle()
            for one in (anna, other):
                texts = [(await seen(one, f"{first.item}@{n}")).page_text or "" for n in (1, 2, 3, 4)]
                assert ["syzygy" in text for text in texts] == [True, True, False, True]
                assert "Subscribe" in texts[2] and not asked.unchanged
                assert [hit.confirmed for hit in await hits(one, '"syzygy brings"')] == [True]


async def test_machines_that_read_a_feed_apart_show_each_entry_once(tmp_path: Path) -> None:
    desk = Inside("Anna", tmp_path)
    laptop = another_machine(desk)
    async with serving() as site:
        site.answers["/rss"] = feed(2)
        async with desk.running():
            await join(laptop, desk)
            async with laptop.running():
                await settle()
                await desk.daemon.import_export.feeds.add(AddFeedRequest(site.url("/rss")))
                await settle()
                assert await entries(laptop) == await entries(desk)
                assert (await laptop.daemon.search.news.news(limit=9, bundled=True)).total == 2
                assert (await refreshed(laptop.daemon)).new == 0
            site.answers["/rss"] = feed(5)
            await refreshed(desk.daemon)
        async with laptop.running():
            assert (await refreshed(laptop.daemon)).new == 3
            own = await entries(laptop)
            await laptop.daemon.items.remarks.comment(own["Entry 3"], CommentRequest("Tell Ben"))
            async with desk.running():
                await meet(desk, laptop)
                await settle()
                assert await entries(laptop) == own and len(await entries(desk)) == 5
                assert (await entries(desk))["Entry 3"] == own["Entry 3"]
                await laptop.daemon.items.service.retract(own["Entry 4"])
                await settle()
                await refreshed(desk.daemon)
                assert "Entry 4" not in await entries(desk)
                await desk.daemon.import_export.feeds.remove("Wind", entries=True)
                await settle()
                for one in (desk.daemon, laptop.daemon):
                    assert not (await one.import_export.feeds.list_feeds()).feeds
                    [left] = (await one.items.service.list_items(ListFilter())).items
                    assert (left.title, left.feed) == ("Entry 3", "Wind")


async def test_a_later_merge_on_another_machine_hides_no_edit_of_a_comment(
    tmp_path: Path, monkeypatch
) -> None:
    desk = Inside("Anna", tmp_path)
    laptop = another_machine(desk)

    async def comment(machine: Inside) -> None:
        await refreshed(machine.daemon)
        entry = (await entries(machine))["Entry 1"]
        await machine.daemon.items.remarks.comment(entry, CommentRequest("First thought"))
        await settle()

    async def comments(machine: Inside):
        await settle(seconds=60)
        return (await seen(machine.daemon, (await entries(machine))["Entry 1"])).comments

    async def postpone(*_) -> None:
        pass

    async with serving() as site:
        site.answers["/rss"] = feed(1)
        async with desk.running():
            await join(laptop, desk)
            async with laptop.running():
                await settle()
                await desk.daemon.import_export.feeds.add(AddFeedRequest(site.url("/rss")))
                await settle()
            site.answers["/rss"] = feed(2)
            await comment(desk)
        # The machines part after each has both items, and before either has merged them.
        with monkeypatch.context() as patch:
            patch.setattr(refresher, "merge_duplicates", postpone)
            async with laptop.running():
                await comment(laptop)
                async with desk.running():
                    await meet(desk, laptop)
                    await settle(seconds=60)
        async with desk.running():
            for moved in await comments(desk):
                await desk.daemon.items.service.edit(moved.id, EditRequest(text="Second thought"))
        async with laptop.running():
            assert [moved.text for moved in await comments(laptop)] == ["First thought"] * 2
            async with desk.running():
                await meet(desk, laptop)
                for machine in (desk, laptop):
                    assert [moved.text for moved in await comments(machine)] == ["Second thought"] * 2


@pytest.mark.parametrize("deleted", ["remaining", "ended"])
async def test_deleting_one_copy_while_another_machine_merges_loses_nothing_else(
    tmp_path: Path, monkeypatch, deleted: str
) -> None:
    desk = Inside("Anna", tmp_path)
    laptop = another_machine(desk)
    words: dict[str, str] = {}

    async def work(machine: Inside, word: str) -> None:
        await refreshed(machine.daemon)
        item, library = (await entries(machine))["Entry 1"], machine.daemon.items
        text = (await seen(machine.daemon, item)).text
        await library.service.edit(item, EditRequest(text=f"{text}\n\nEdited for {word}"))
        await library.remarks.comment(item, CommentRequest(f"Tell {word}"))
        await library.remarks.tag(item, TagRequest((word,)))
        words[item] = word
        await settle()

    async def postpone(*_) -> None:
        pass

    async def listed(machine: Inside):
        items = (await machine.daemon.items.service.list_items(ListFilter())).items
        return [await seen(machine.daemon, one.item) for one in items if one.title.startswith("Entry 1")]

    async with serving() as site:
        site.answers["/rss"] = feed(1)
        async with desk.running():
            await join(laptop, desk)
            async with laptop.running():
                await settle()
                await desk.daemon.import_export.feeds.add(AddFeedRequest(site.url("/rss")))
                await settle()
            site.answers["/rss"] = feed(2)
            await work(desk, "ben")
        with monkeypatch.context() as patch:
            patch.setattr(refresher, "merge_duplicates", postpone)
            async with laptop.running():
                await work(laptop, "eva")
                async with desk.running():
                    await meet(desk, laptop)
                    await settle(seconds=60)
                    for item in words:
                        assert "Edited" in ((await seen(desk.daemon, item)).text or "")
                gone, other = sorted(words, key=parse_cid, reverse=deleted == "ended")
                await laptop.daemon.items.service.retract(gone)
                await laptop.daemon.items.remarks.comment(other, CommentRequest("After the deletion"))
        async with desk.running():
            await settle(seconds=60)
            [merged] = await listed(desk)
            await desk.daemon.items.remarks.comment(merged.item, CommentRequest("After the merge"))
            async with laptop.running():
                await meet(desk, laptop)
                for _ in range(2):
                    await settle(seconds=120)
                for machine in (desk, laptop):
                    shown = await listed(machine)
                    [entry] = [one for one in shown if one.title == "Entry 1"]
                    in_feed = (await machine.daemon.import_export.feeds.list_entries(EntryFilter())).entries
                    assert entry.item in [one.item.item for one in in_feed]
                    assert f"Edited for {words[other]}" in (entry.text or "")
                    assert words[other] in [one.tag for one in entry.tags_by]
                    comments = [one.text for one in entry.comments]
                    assert {f"Tell {words[other]}", "After the deletion"} <= set(comments)
                    assert "After the merge" in " ".join([*comments, *(one.text or "" for one in shown)])
                # A deletion that knows of everything brings nothing back.
                for one in await listed(laptop):
                    await laptop.daemon.items.service.retract(one.item)
                await settle(seconds=120)
                assert await listed(desk) == await listed(laptop) == []


async def test_work_on_one_entry_on_unconnected_machines_ends_up_in_one_item(tmp_path: Path) -> None:
    desk = Inside("Anna", tmp_path)
    laptop = another_machine(desk)

    async def work(machine: Inside, word: str, stars: int) -> dict[str, str]:
        await refreshed(machine.daemon)
        own, library = await entries(machine), machine.daemon.items
        first = await library.remarks.comment(own["Entry 1"], CommentRequest(f"Tell {word}"))
        await library.remarks.comment(first.id, CommentRequest(f"Told {word}"))
        await library.remarks.rate(own["Entry 1"], stars)
        await library.remarks.tag(own["Entry 1"], TagRequest((word,)))
        for title in ("Entry 2", "Entry 3" if word == "ben" else "Entry 4"):
            text = (await seen(machine.daemon, own[title])).text
            edited = f"{word}\n\n{text}" if word == "ben" else f"{text}\n\n{word}"
            await library.service.edit(own[title], EditRequest(text=edited))
        await library.remarks.comment(own["Entry 4" if word == "ben" else "Entry 3"], CommentRequest(word))
        await settle()
        return own

    async def check(machine: Inside, former: list[dict[str, str]]) -> None:
        found = {title: await seen(machine.daemon, item) for title, item in (await entries(machine)).items()}
        assert len(found) == 5
        comments = {one.id: one for one in found["Entry 1"].comments}
        threads = [(one.text, one.reply_to and comments[one.reply_to].text) for one in comments.values()]
        assert threads == [
            ("Tell ben", None),
            ("Told ben", "Tell ben"),
            ("Tell eva", None),
            ("Told eva", "Tell eva"),
        ]
        assert found["Entry 1"].ratings.mean == 5
        assert sorted(one.tag for one in found["Entry 1"].tags_by) == ["ben", "eva"]
        for title, in_text, below in (
            ("Entry 2", "ben eva", ""),
            ("Entry 3", "ben", "eva"),
            ("Entry 4", "eva", "ben"),
        ):
            assert re.findall("ben|eva|<<<", found[title].text or "") == in_text.split()
            assert [one.text for one in found[title].comments] == below.split()
        for own in former:
            assert (await seen(machine.daemon, own["Entry 1"])).item == found["Entry 1"].item

    async with serving() as site:
        site.answers["/rss"] = feed(1)
        async with desk.running():
            await join(laptop, desk)
            async with laptop.running():
                await settle()
                await desk.daemon.import_export.feeds.add(AddFeedRequest(site.url("/rss")))
                await settle()
            site.answers["/rss"] = feed(5)
            former = [await work(desk, "ben", 2)]
        async with laptop.running():
            former.append(await work(laptop, "eva", 5))
            async with desk.running():
                await meet(desk, laptop)
                for seconds in (60, 120):
                    await settle(seconds=seconds)
                    for machine in (desk, laptop):
                        await check(machine, former)
                        assert (await refreshed(machine.daemon)).new == 0
                        assert not rows(machine, "SELECT * FROM private_draft")


async def test_only_the_entries_that_were_shown_count_as_seen(tmp_path: Path) -> None:
    async with serving() as site, Inside("Anna", tmp_path).running() as anna:
        site.answers["/rss"], news, feeds = feed(12), anna.search.news, anna.import_export.feeds
        await feeds.add(AddFeedRequest(site.url("/rss")))
        found = await news.news(limit=50, bundled=True)
        await news.mark_seen(found.upto, entries=[line.item.item for line in found.lines])
        await news.mark_seen(found.upto)
        assert [(await news.news(limit=50, bundled=how)).total for how in (True, False)] == [0, 11]
        listed = (await feeds.list_entries(EntryFilter("Wind", limit=3))).entries
        assert [one.unread for one in listed] == [False, True, True]
        left = await feeds.mark_seen(SeenEntries(items=tuple(one.item.item for one in listed)))
        assert left.feeds[0].unread == 9


@pytest.mark.needs("release")
@pytest.mark.parametrize("release", ["0.3.0", "0.5.0"])
async def test_an_upgrade_keeps_articles_and_entries(tmp_path: Path, release: str) -> None:
    def clip_and_follow(page: str, address: str) -> tuple[str, str]:
        with running(old := ReleasedNode("Anna", tmp_path, release)):
            item = old.pkn("publish", page, "--to", "trusted")["item"]
            old.pkn("feed", "add", address)
            text = old.pkn("show", item)["page_text"]
            old.stop()
        return item, text

    desk = Inside("Anna", tmp_path)
    laptop = another_machine(desk)
    async with serving() as site:
        site.answers["/t"], site.answers["/f"] = told(PAGE), feed(3)
        item, text = await asyncio.to_thread(clip_and_follow, site.url("/t"), site.url("/f"))
        async with desk.running() as anna:
            await join(laptop, desk)
            async with laptop.running() as other:
                await settle()
                for one in (anna, other):
                    await refreshed(one)
                    assert (await seen(one, item)).page_text == text and "syzygy" in text
                    assert (await one.import_export.feeds.list_entries(EntryFilter())).total == 3
                    assert len((await one.items.service.list_items(ListFilter())).items) == 4
