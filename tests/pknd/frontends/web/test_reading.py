"""A page as it is read: its cost at any age, its pages of comments, what is kept, and what changed."""

import asyncio
import re
import sqlite3
from collections import Counter
from pathlib import Path
from typing import Any
from unittest.mock import patch

import pytest
from markupsafe import Markup

import pkn_client
from pkn_protocol.control.circles import CircleRequest
from pkn_protocol.control.items import PAGE_LENGTH, EditRequest, PublishRequest
from pkn_protocol.control.kinds import Kind
from pkn_protocol.control.remarks import CommentRequest
from pknd.formats.html.diff import diff_html
from pknd.storage.store.records import lookup
from pknd.storage.store.store import Store
from tests.support.page import Browser, browser_of, part_of
from tests.support.settling import settle
from tests.support.sizes import sizes
from tests.support.wiki import CIRCLE, change, page, wiki

STEPS_TO_COUNT = 26 + 4 + 4
"""SQLite's steps for one comment: to count it, to see that its thread is whole, and that it links no note."""


async def cost_of_view(browser: Browser, item: str) -> Counter[str]:
    """Count the work of a view for which no links are kept."""
    counts, read = Counter[str](), Store.read

    def counted(store: Store, work: Any) -> Any:
        def run(db: sqlite3.Connection) -> Any:
            db.set_trace_callback(lambda _: counts.update(["statements"]))
            db.set_progress_handler(lambda: counts.update(["steps"]), 1)
            try:
                return work(db)
            finally:
                db.set_trace_callback(None)
                db.set_progress_handler(None, 1)

        return read(store, run)

    await settle()
    before = sum(lookup.decode_stored.cache_info()[:2])
    with patch.object(Store, "read", counted):
        assert (await browser.get(f"/items/{item}", **{"Sec-Fetch-Dest": "empty"}))[0] == 200
    counts["decodes"] = sum(lookup.decode_stored.cache_info()[:2]) - before
    return counts


def text_in(view: str, part: str) -> str:
    return " ".join(part_of(view, part).text_content().split())


@pytest.mark.slow
@sizes("many", 60, 2000)
async def test_a_view_costs_the_same_at_any_age_and_history_comes_in_pages(tmp_path: Path, many: int) -> None:
    async with wiki(tmp_path, "Ann") as (ann,), browser_of(ann.daemon) as browser:
        items, costs = ann.daemon.items.service, []
        await page(ann, "# Rota\n\nSee [[List]].\n")
        item = await page(ann, "# List\n\n- [ ] Step 1 of the [[Rota]]\n")
        for number in range(2, many + 1):
            await items.edit(item, EditRequest(text=f"# List\n\n- [ ] Step {number} of the [[Rota]]\n"))
            if number in (10, many):
                costs.append(await cost_of_view(browser, item))
        assert all(costs[1][name] <= costs[0][name] * 1.1 for name in costs[0]), costs

        client = pkn_client.connect(ann.folder)
        everything = await asyncio.to_thread(client.history, item)
        second = await asyncio.to_thread(client.history, item, page=2)
        assert len(everything.versions) == second.total == many
        assert second.versions == everything.versions[PAGE_LENGTH : 2 * PAGE_LENGTH]
        _, view = await browser.get(f"/items/{item}/history")
        assert f"1 to 50 of {many} versions" in view and f"Version {many - 49} " in view
        assert f"Version {many - 50} " not in view
        assert f"Version {many - 50} " in (await browser.get(f"/items/{item}/history?page=2"))[1]


@pytest.mark.slow
@sizes("many", 105, 1005)
async def test_comments_come_in_pages_with_whole_threads(tmp_path: Path, many: int) -> None:
    async with wiki(tmp_path, "Ann", "Ben") as (ann, ben), browser_of(ann.daemon) as browser:
        item, library = await page(ann, "# Meeting\n\nWhat went well?\n"), ann.daemon.items
        offer = await ben.daemon.items.service.edit(
            item, EditRequest(text="# Meeting\n\nWhat else?\n", suggest=True)
        )
        await settle()
        await ben.stop()
        said, costs = list[str](), []
        for number in range(1, many + 1):
            said.append((await library.remarks.comment(item, CommentRequest(f"Point {number}."))).id)
            if number in (PAGE_LENGTH, many):
                costs.append(await cost_of_view(browser, item))
        costs[1]["steps"] -= STEPS_TO_COUNT * (many - PAGE_LENGTH)
        assert all(costs[1][name] <= costs[0][name] * 1.1 for name in costs[0]), costs

        await library.remarks.comment(item, CommentRequest("A late answer.", reply_to=said[0]))
        _, view = await browser.get(f"/items/{item}")
        assert f"1 to 50 of {many + 2} comments" in view and f'id="c-{offer.id}"' in view
        assert "Point 1." in view and "A late answer." in view and "Point 2." not in view
        _, view = await browser.get(f"/items/{item}?comment={said[1]}")
        assert "Point 2." in view and "A late answer." in view and f"Point {many}." not in view
        for odd in ("comment=x", f"comment={item}", "page=0", "page=x", "page=99999"):
            assert (await browser.get(f"/items/{item}?{odd}"))[0] == 200

        client = pkn_client.connect(ann.folder)
        everything = await asyncio.to_thread(client.show, item)
        assert len(everything.comments) == everything.comment_count == many + 2
        pages = [await asyncio.to_thread(client.show, item, page=one) for one in range(1, many // 50 + 3)]
        assert {one for found in pages for one in found.comments} == set(everything.comments)


@pytest.mark.slow
async def test_backlinks_are_counted_and_come_in_pages(tmp_path: Path) -> None:
    async with wiki(tmp_path, "Ann") as (ann,), browser_of(ann.daemon) as browser:
        items = ann.daemon.items.service

        async def link(numbers: range) -> None:
            for number in numbers:
                text = f"# Part {number}\n\nSee [[Hub]].\n"
                await items.publish(PublishRequest(text=text, kind=Kind.PAGE, audience=CIRCLE))

        # These name a page that does not exist yet.
        await link(range(5))
        hub = await page(ann, "# Hub\n\nThe middle.\n")
        await link(range(5, 55))
        assert "and 47 more" in text_in((await browser.get(f"/items/{hub}"))[1], "linked")
        views = [text_in((await browser.get(f"/items/{hub}/links?page={one}"))[1], "main") for one in (1, 2)]
        assert "51 to 55 of 55 links" in views[1]
        assert sorted(map(int, re.findall(r"Part (\d+)", " ".join(views)))) == list(range(55))


@pytest.mark.slow
async def test_a_kept_text_follows_its_targets_the_readers_rights_and_an_erasure(tmp_path: Path) -> None:
    async with wiki(tmp_path, "Ann", "Ben") as (ann, ben), browser_of(ben.daemon) as browser:
        door = await page(ann, "# Door\n\nSay qqsesame.\n")
        item = await page(ann, f"# Start\n\n![[Door]]\n\nAlso [[Keys]].\n\n- [ ] Read pkn:{door}\n")

        async def read() -> str:
            await settle()
            return (await browser.get(f"/items/{item}"))[1]

        view = await read()
        assert "qqsesame" in view and "does not exist yet" in view and 'class="task"' in view
        with patch("pknd.frontends.web.pages.formatted.assemble_html", side_effect=AssertionError):
            assert "qqsesame" in await read()

        keys = await page(ann, "# Keys\n\nIn the box.\n")
        await ann.daemon.items.service.edit(door, EditRequest(title="Gate"))
        view = await read()
        assert f'href="/items/{keys}"' in view and "Gate" in text_in(view, "note")

        async with browser_of(ann.daemon) as admin:
            await admin.send(f"/erase?circle={CIRCLE}", words="qqsesame", sure="yes")
        await settle()
        assert len(ben.daemon.items.service.memo) == 0
        assert "qqsesame" not in (view := await read()) and "[erased]" in view

        await ann.daemon.social.circles.remove(CIRCLE, CircleRequest(("Ben",)))
        assert 'class="task"' not in await read()


@pytest.mark.slow
async def test_what_changed_covers_all_since_the_last_reading(tmp_path: Path) -> None:
    async with wiki(tmp_path, "Ann", "Ben") as (ann, ben), browser_of(ben.daemon) as browser:
        text = "# Leave\n\nAsk **early**.\n\n| Kind | Days |\n|---|---|\n| Paid | 25 |\n\nThe end.\n"
        item = await page(ann, text)
        assert "since you last read" not in (await browser.get(f"/items/{item}"))[1]
        await change(ann, item, "early", "very early")
        await change(ann, item, "25", "30")
        await ann.daemon.items.service.edit(item, EditRequest(folder="Time off"))
        await settle()
        # An open tab refreshes itself, with or without a reader.
        await browser.get(f"/items/{item}", **{"Sec-Fetch-Dest": "empty"})
        assert "since you last read" in (await browser.get(f"/items/{item}"))[1]
        for _ in range(2):
            _, view = await browser.get(f"/items/{item}/changes")
            assert (
                "<ins><strong>very </strong></ins>" in view and "<td><del>25</del><ins>30</ins></td>" in view
            )
        _, view = await browser.get(f"/items/{item}/changes?from=3&to=2")
        assert "<ins>30</ins>" in view and "very </strong></ins>" not in view
        assert "| Paid |" in (await browser.get(f"/items/{item}/changes?to=3&as=source"))[1]

        # Ben reads two edits as one text, and later sees only what came after both.
        base = (await ann.daemon.items.service.show(item, fetch=False, timeout_s=0)).id
        text = text.replace("early", "very early").replace("25", "30")
        for old, new in (("Ask", "Apply"), ("The end", "The finish")):
            await ann.daemon.items.service.edit(item, EditRequest(text=text.replace(old, new), base=base))
        await settle()
        await browser.get(f"/items/{item}")
        await change(ann, item, "Paid", "Unpaid")
        await settle()
        _, view = await browser.get(f"/items/{item}/changes")
        assert re.findall("<ins>(.*?)</ins>", view) == ["Added", "Unpaid"]


@pytest.mark.slow
def test_differences_are_marked_within_the_structure() -> None:
    def marked(before: str, after: str) -> str | None:
        return diff_html(Markup(before), Markup(after))

    assert marked("<p>Same</p>\n", "<p>Same</p>") is None
    assert marked("<ul><li>a b c</li><li>gone</li></ul>", "<ul><li>new</li><li>a b d</li></ul>") == (
        '<ul><li data-change="ins"><ins>new</ins></li><li>a b <del>c</del><ins>d</ins></li>'
        '<li data-change="del"><del>gone</del></li></ul>'
    )
    assert marked('<p>See <a href="/a">it</a> &amp; go</p>', '<p>See <a href="/b">it</a> &lt; go</p>') == (
        '<p>See <a href="/a"><del>it</del></a><del> &amp;</del>'
        '<a href="/b"><ins>it</ins></a><ins> &lt;</ins> go</p>'
    )
    # A text's own marks are no changes, and what is gone has no anchor.
    assert marked('<h2 id="x">Old</h2><p><ins>a</ins></p>', "<p><ins>a</ins></p>") == (
        '<h2 data-change="del"><del>Old</del></h2><p><u>a</u></p>'
    )
    same = "".join(f"<p>{number}</p>" for number in range(5))
    assert "Unchanged text</summary><p>0</p><p>1</p><p>2</p><p>3</p></details><p>4</p>" in str(
        marked(same, f"{same}<hr>")
    )
    deep = "<blockquote>" * 3000 + "<p>{}</p>" + "</blockquote>" * 3000
    assert re.search("<del>.*old.*</del>.*<ins>.*new", str(marked(deep.format("old"), deep.format("new"))))
