"""Bookmarks that are published again: one item for one address."""

from dataclasses import replace
from pathlib import Path

import pytest

from pkn_protocol.control.bookmarks import BookmarkFilter
from pkn_protocol.control.circles import CircleRequest
from pkn_protocol.control.items import PublishRequest
from pkn_protocol.control.kinds import Kind
from pkn_protocol.control.summaries import ListFilter
from pknd.items.publishing.bookmarks import make_bookmark
from pknd.items.publishing.version_drafts import UnsignedVersion
from tests.support.authoring import hits
from tests.support.inside import Inside

URL = "https://example.org/sloes"


@pytest.mark.slow
async def test_the_same_address_is_the_same_item(tmp_path: Path) -> None:
    ann = Inside("Ann", tmp_path)
    async with ann.running() as daemon:
        items = daemon.items.service
        first = await items.publish(PublishRequest(url=URL, title="Sloes", tags=("fruit",), text="ripe late"))
        again = await items.publish(PublishRequest(url=URL))
        assert again.unchanged and again.id == first.id
        assert (await items.publish(PublishRequest(url=URL, title="Sloes", tags=("fruit",)))).unchanged
        tagged = await items.publish(PublishRequest(url=URL, tags=("gin",)))
        assert (tagged.item, tagged.title, tagged.unchanged) == (first.item, "Sloes", False)
        shown = await items.show(first.item, fetch=False, timeout_s=1)
        assert (set(shown.tags), shown.text, shown.url) == ({"fruit", "gin"}, "ripe late", URL)
        named = await items.publish(PublishRequest(url=URL, title="Sloe gin"))
        assert (named.item, named.title) == (first.item, "Sloe gin")
        noted = await items.publish(PublishRequest(url=URL, text="after frost"))
        assert noted.item == first.item
        assert (await items.show(first.item, fetch=False, timeout_s=1)).text == "after frost"
        [listed] = (await items.list_items(ListFilter())).items
        assert listed.title == "Sloe gin"


async def test_another_audience_or_address_is_another_item(tmp_path: Path) -> None:
    ann = Inside("Ann", tmp_path)
    async with ann.running() as daemon:
        items = daemon.items.service
        first = await items.publish(PublishRequest(url=URL, audience="public"))
        # Without an audience it stays for whom it was.
        assert (await items.publish(PublishRequest(url=URL))).unchanged
        private = await items.publish(PublishRequest(url=URL, audience="private"))
        assert private.item != first.item and 'audience "public" is still there' in private.warnings[0]
        assert (await items.publish(PublishRequest(url=URL, audience="public"))).id == first.id
        assert (await items.publish(PublishRequest(url=URL, audience="private"))).id == private.id
        assert (await items.publish(PublishRequest(url=URL + "/gin"))).item not in (first.item, private.item)
        question = PublishRequest(url=URL + "/when", kind=Kind.QUESTION)
        asked = await items.publish(question)
        assert (await items.publish(question)).id == asked.id
        assert (await items.publish(PublishRequest(text=URL))).kind == Kind.NOTE


async def test_the_circle_of_the_earlier_item_is_named(tmp_path: Path) -> None:
    async with Inside("Ann", tmp_path).running() as daemon:
        await daemon.social.circles.create("aero", CircleRequest())
        await daemon.items.service.publish(PublishRequest(url=URL, audience="aero"))
        private = await daemon.items.service.publish(PublishRequest(url=URL, audience="private"))
        assert 'audience "aero" is still there' in private.warnings[0]


async def test_a_bookmark_that_was_retracted_is_published_anew(tmp_path: Path) -> None:
    ann = Inside("Ann", tmp_path)
    async with ann.running() as daemon:
        first = await daemon.items.service.publish(PublishRequest(url=URL))
        await daemon.items.service.retract(first.id)
        anew = await daemon.items.service.publish(PublishRequest(url=URL))
        assert not anew.unchanged and anew.item != first.item


async def test_other_readers_get_a_private_note_only_if_it_is_given_again(tmp_path: Path) -> None:
    async with Inside("Ann", tmp_path).running() as daemon:
        items = daemon.items.service
        await items.publish(PublishRequest(url=URL, text="table", tags=("sea",), audience="private"))
        bare = await items.publish(PublishRequest(url=URL, audience="trusted", widen=True))
        assert "lacks the earlier note and tags" in bare.warnings[0]
        shown = await items.show(bare.item, fetch=False, timeout_s=1)
        assert not shown.text and not shown.tags
        for audience in ("trusted", "public"):
            whole = await items.publish(
                PublishRequest(url=URL, text="table", tags=("sea",), audience=audience, widen=True)
            )
            shown = await items.show(whole.item, fetch=False, timeout_s=1)
            assert (shown.text, shown.tags) == ("table", ("sea",))
            assert "lacks" not in str(whole.warnings)


async def test_another_spelling_adds_to_the_bookmark(tmp_path: Path) -> None:
    async with Inside("Ann", tmp_path).running() as daemon:
        items = daemon.items.service
        first = await items.publish(PublishRequest(url=URL, text="ripe late", tags=("fruit",)))
        for spelling in (f"{URL}?utm_source=news", "http://WWW.Example.org/sloes/#"):
            assert (await items.publish(PublishRequest(url=spelling))).unchanged
        request = PublishRequest(url=f"{URL}?fbclid=1", text="ripe", tags=("gin",))
        assert (await items.publish(request)).item == first.item
        assert (await items.publish(request)).unchanged
        shown = await items.show(first.item, fetch=False, timeout_s=1)
        assert (shown.text, shown.tags, shown.url) == ("ripe late\n\nripe", ("fruit", "gin"), URL)


@pytest.mark.parametrize(
    ("first_audience", "url", "audience", "result"),
    [
        ("trusted", "https://ann:secret@example.org/sloes", None, "private"),
        ("trusted", f"{URL}#access_token=Zk3v9Qx72LmA", None, "private"),
        ("public", f"{URL}?utm_source=news", None, "trusted"),
        ("private", f"{URL}?utm_source=news", "public", "public"),
    ],
)
async def test_another_spelling_gives_no_note_a_new_reader(
    tmp_path: Path, first_audience: str, url: str, audience: str | None, result: str
) -> None:
    async with Inside("Ann", tmp_path).running() as daemon:
        items = daemon.items.service
        first = await items.publish(PublishRequest(url=URL, text="old", audience=first_audience))
        second = await items.publish(PublishRequest(url=url, text="new", audience=audience))
        assert (await items.show(first.item, fetch=False, timeout_s=1)).id == first.id
        listed = (await items.bookmarks(BookmarkFilter())).bookmarks
        notes = {keeper.audience: keeper.note for bookmark in listed for keeper in bookmark.kept_by}
        assert (second.audience, notes) == (result, {first_audience: "old", result: "new"})


async def test_old_duplicates_show_together(tmp_path: Path) -> None:
    async with Inside("Ann", tmp_path).running() as daemon:
        for url, note, tag in ((URL, "ripe late", "fruit"), (f"{URL}?utm_source=news", "after frost", "gin")):
            parsed = replace(make_bookmark(url, note, None), tags=(tag,))
            await daemon.items.publisher.publish([UnsignedVersion(parsed, "trusted")])
        [listed] = (await daemon.items.service.bookmarks(BookmarkFilter())).bookmarks
        [keeper] = listed.kept_by
        assert set(keeper.note.split(" · ")) == {"ripe late", "after frost"}
        assert set(keeper.tags) == {"fruit", "gin"} and len(await hits(daemon, "sloes")) == 1


async def test_a_note_on_an_address_in_a_private_network_stays_private(tmp_path: Path) -> None:
    url = "https://wiki.internal/sloes"
    async with Inside("Ann", tmp_path).running() as daemon:
        await daemon.items.service.publish(PublishRequest(url=url, audience="trusted"))
        noted = await daemon.items.service.publish(PublishRequest(url=f"{url}?utm_source=a", text="Mine"))
        assert noted.audience == "private"
