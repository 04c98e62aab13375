"""An erasure arrives in parts: its version, its drops and its text. Drafts meet each part."""

import json
from unittest.mock import patch

import pytest

from pkn_protocol.control.circles import CircleRequest
from pkn_protocol.control.work import RetractRequest
from pkn_protocol.live.batches import NAME_BYTES, TAB_BYTES
from pkn_protocol.records.ids import did_key, parse_cid
from pknd.storage.store.records.admission.ingest import ingest
from pknd.storage.store.records.lookup import decode_stored
from tests.support.audience_changes import change_audience
from tests.support.authoring import seen
from tests.support.forms import submit
from tests.support.links import on_disk
from tests.support.live import apart
from tests.support.page import browser_of
from tests.support.settling import settle
from tests.support.wiki import CIRCLE, change, drafts, erase, page, wiki

pytestmark = pytest.mark.slow

OLD = "# Wifi\n\nFirst line.\n\nMiddle.\n\nAsk about the router.\n"
SECRET = "# Wifi\n\nFirst line.\n\nMiddle.\n\nThe code is hunter22 today.\n\nLast line.\n"
TYPED = SECRET.replace("First", "Try hunter22 as code. First")


async def page_with_secret(writer):
    item = await page(writer, OLD)
    await change(writer, item, OLD, SECRET)
    await settle()
    return item


async def hand_over(giver, taker, item, *kinds):
    """Deliver an item's records of some kinds, without their texts."""
    query = (
        "SELECT seal.block, opened.block, opened.kind FROM record opened"
        " JOIN record seal ON seal.inner = opened.rowid WHERE opened.item = ? ORDER BY opened.rowid"
    )
    rows = await giver.env.store.read(lambda db: db.execute(query, (parse_cid(item),)).fetchall())
    records = [(decode_stored(seal), decode_stored(opened)) for seal, opened, kind in rows if kind in kinds]
    assert records
    await taker.env.store.write(
        lambda db: [ingest(db, seal, now=taker.env.now(), inner=opened) for seal, opened in records]
    )
    await settle(20)


async def erase_version(admin, ref):
    async for _ in admin.daemon.items.service.retract_all(RetractRequest((ref,), others=True)):
        pass


async def write(browser, item, editor="edit", **typed):
    return await submit(browser, (await browser.get(f"/items/{item}/{editor}"))[1], **typed)


@pytest.mark.parametrize("editor", ["edit", "cut"])
@pytest.mark.parametrize("first", ["page", "drop", "page drop"])
async def test_done_waits_and_the_draft_loses_only_the_secret(tmp_path, editor, first):
    async with wiki(tmp_path, "Ada", "Ben") as (ada, ben), browser_of(ben.daemon) as browser:
        item = await page_with_secret(ada)
        _, form = await browser.get(f"/items/{item}/{editor}")
        await submit(browser, form, text=TYPED, later="1")
        async with apart([ada], [ben]):
            await erase(ada, "hunter22")
            await hand_over(ada, ben, item, *first.split())
            assert "has not arrived" in await submit(browser, form, text=TYPED, to=CIRCLE)
        await settle(60)
        [draft] = await drafts(ben)
        assert draft.text == TYPED.replace("hunter22", "[erased]")
        assert draft.cause == ("erased" if editor == "edit" else "origin")
        assert not on_disk(ada, b"hunter22") and not on_disk(ben, b"hunter22")


@pytest.mark.parametrize("first", ["page", "page drop"])
async def test_a_draft_that_began_on_a_stand_in_keeps_its_typing(tmp_path, first):
    async with wiki(tmp_path, "Ada", "Ben") as (ada, ben), browser_of(ben.daemon) as browser:
        item = await page_with_secret(ada)
        async with apart([ada], [ben]):
            await erase(ada, "hunter22")
            await hand_over(ada, ben, item, *first.split())
            typed = ((await seen(ben.daemon, item)).text or "").replace("First", "New router")
            assert "has not arrived" in await write(browser, item, text=typed)
        await settle(60)
        assert [one.cause for one in await drafts(ben)] == ["erased"]
        await write(browser, item)
        await settle()
        wanted = SECRET.replace("First", "New router").replace("hunter22", "[erased]")
        assert (await seen(ada.daemon, item)).text == wanted


@pytest.mark.parametrize("first", ["drop", "page drop"])
async def test_a_draft_waits_for_the_text_behind_an_erased_version(tmp_path, first):
    async with wiki(tmp_path, "Ada", "Ben") as (ada, ben), browser_of(ben.daemon) as browser:
        item, typed = await page_with_secret(ada), SECRET.replace("Last", "Final")
        await write(browser, item, text=typed, later="1")
        async with apart([ada], [ben]):
            await change(ada, item, "hunter22", "elsewhere")
            await erase_version(ada, f"{item}@2")
            await hand_over(ada, ben, item, *first.split())
        await settle(60)
        assert [one.text for one in await drafts(ben)] == [typed.replace("hunter22", "elsewhere")]


@pytest.mark.parametrize("editor", ["edit", "cut"])
async def test_done_does_not_wait_if_only_an_older_version_went(tmp_path, editor):
    async with wiki(tmp_path, "Ada", "Ben") as (ada, ben), browser_of(ben.daemon) as browser:
        item = await page_with_secret(ada)
        async with apart([ada], [ben]):
            await change(ada, item, "Last", "Final")
            await erase_version(ada, f"{item}@1")
            await hand_over(ada, ben, item, "page", "drop")
            assert "as code" in await write(browser, item, editor, text=TYPED, to=CIRCLE)
            assert not await drafts(ben)


async def test_an_erasure_between_signing_and_storing_refuses_the_edit(tmp_path):
    async with wiki(tmp_path, "Ada", "Ben") as (ada, ben), browser_of(ben.daemon) as browser:
        item, publisher = await page_with_secret(ada), ben.daemon.items.service._publisher

        async def overtaken(*made, real=publisher.commit, **more):
            await erase(ada, "hunter22")
            await settle()
            await real(*made, **more)

        with patch.object(publisher, "commit", overtaken):
            form = await write(browser, item, text=TYPED)
        await settle(20)
        assert not on_disk(ada, b"hunter22")
        await submit(browser, form)
        await settle()
        assert (await seen(ada.daemon, item)).text == TYPED.replace("hunter22", "[erased]")


async def test_a_shared_draft_loses_the_secret_of_a_text_that_never_came(tmp_path):
    async with (
        wiki(tmp_path, "Ada", "Ben") as (ada, ben),
        browser_of(ada.daemon) as hers,
        browser_of(ben.daemon) as his,
    ):
        item, tab = await page(ada, "# Wifi\n\nFirst line.\n"), "ab" * TAB_BYTES
        point = {"key": "cd" * NAME_BYTES, "clock": {tab: 1}, "authors": {tab: did_key(ada.env.keys.author)}}
        live = json.dumps(point | {"ahead": True, "company": True, "since": SECRET})
        await write(his, item, text=TYPED, live=live, later="1")
        async with apart([ada], [ben]):
            await write(hers, item, text=SECRET, live=live)
            await hand_over(ada, ben, item, "page")
            await erase(ada, "hunter22")
        await settle(60)
        [draft] = await drafts(ben)
        assert draft.text and "Try [erased] as code" in draft.text and "hunter22" not in draft.text


@pytest.mark.parametrize("editor", ["edit", "cut"])
@pytest.mark.parametrize("is_joint", [True, False])
async def test_an_erasure_reaches_a_draft_along_with_a_move(tmp_path, editor, is_joint):
    async with wiki(tmp_path, "Ada", "Ben") as (ada, ben), browser_of(ben.daemon) as browser:
        await ada.daemon.social.circles.create("board", CircleRequest(people=("Ben",)))
        item = await page_with_secret(ben if is_joint else ada)
        await write(browser, item, editor, text=TYPED, later="1")
        async with apart([ada], [ben]):
            if is_joint:
                # No gap will show where it stood.
                await change(ada, item, "hunter22", "elsewhere")
            await erase(ada, "hunter22")
            await change_audience(ada.daemon, item, "board", others=is_joint)
        await settle(60)
        [draft] = await drafts(ben)
        assert draft.text and "Try [erased] as code" in draft.text and "hunter22" not in draft.text
