"""Watched pages and folders: their news, and how a watch follows and ends."""

from pathlib import Path

import pytest

from pkn_protocol.control.circles import CircleRequest
from pkn_protocol.control.collections import MoveRequest
from pkn_protocol.control.items import EditRequest, PublishRequest
from pkn_protocol.control.kinds import Kind
from pkn_protocol.control.news import WatchedRequest
from pkn_protocol.control.readers import ReadersRequest
from pkn_protocol.control.remarks import CommentRequest
from pkn_protocol.control.status import RECOVERY_WORDS, RecoveryWordsRequest
from pkn_protocol.control.work import RetractRequest
from tests.support.authoring import refused
from tests.support.harness import Node, running, wait_for
from tests.support.inside import Inside
from tests.support.inside_node import InsideNode
from tests.support.inside_node import settle as settle_nodes
from tests.support.machines import another_machine, join, key, meet
from tests.support.page import browser_of, part_of
from tests.support.released import BRIDGE, ReleasedNode
from tests.support.settling import settle
from tests.support.wiki import CIRCLE, change, wiki


async def write(who: Inside, title: str, folder: str) -> str:
    text = f"# {title}\n\nOne apple.\n\nSome words between.\n\nOne pear.\n"
    asked = PublishRequest(text=text, kind=Kind.PAGE, audience=CIRCLE, folder=folder)
    return (await who.daemon.items.service.publish(asked)).item


async def move(who: Inside, to: str, *, item: str | None = None, folder: str | None = None) -> None:
    async for _ in who.daemon.items.collections.move(MoveRequest(to, item, folder, CIRCLE)):
        pass


async def delete(who: Inside, item: str, *, for_good: bool = False) -> None:
    asked = RetractRequest((item,), trash=not for_good, others=for_good)
    async for _ in who.daemon.items.service.retract_all(asked):
        pass


async def told(who: Inside) -> set[tuple[object, ...]]:
    """Read the news of the watches, and mark all as seen."""
    await settle()
    feed = who.daemon.search.news
    news = await feed.news(limit=100, bundled=False)
    assert await feed.count_unread(bundled=False) == sum(one.personal for one in news.lines)
    await feed.mark_seen(news.upto)
    found = [
        (one.item.title, one.event or one.remark or one.since or one.reason)
        for one in news.lines
        if one.watched and one.personal
    ]
    assert len(set(found)) == len(found)
    return set(found)


async def watched(who: Inside) -> set[tuple[str | None, str]]:
    await settle()
    found = await who.daemon.search.watch_list.list_watches()
    return {(one.circle, one.title if one.item else one.folder) for one in found}


@pytest.mark.slow
async def test_a_watch_tells_of_changes_and_follows_its_folder_on_two_machines(tmp_path: Path) -> None:
    async with wiki(tmp_path, "Anna", "Bruno") as (anna, bruno):
        watching = bruno.daemon.search.watch_list
        rota, lamps = await write(anna, "Rota", "ops/night"), await write(anna, "Lamps", "ops")
        menu, other = await write(anna, "Menu", "canteen"), await write(anna, "Other", "canteen")
        await settle()
        await watching.start_watching(WatchedRequest(folder="ops"))
        await watching.start_watching(WatchedRequest(menu))
        await refused(
            watching.start_watching(WatchedRequest(folder="nowhere", circle=CIRCLE)), "no-such-folder"
        )
        assert 'its folder "ops"' in await refused(
            watching.stop_watching(WatchedRequest(rota)), "no-such-watch"
        )

        for old, new in (("apple", "fig"), ("pear", "plum"), ("fig", "date")):
            for item in (rota, other):
                await change(anna, item, old, new)
            await settle()
        keys = await write(anna, "Keys", "ops")
        await change(anna, keys, "apple", "key")
        await anna.daemon.items.remarks.comment(menu, CommentRequest("Soup?"))
        await change(bruno, lamps, "apple", "lamp")
        assert await told(bruno) == {("Rota", 1), ("Keys", "published"), ("Menu", "comment")}

        await change(anna, rota, "date", "lime")
        await move(anna, "canteen", item=keys)
        await move(anna, "ops", item=other)
        await move(anna, "food", item=menu)
        await delete(anna, lamps)
        moves = {("Keys", "moved-out"), ("Other", "moved-in"), ("Menu", "refiled")}
        assert await told(bruno) == {("Rota", 4), ("Lamps", "trashed"), *moves}
        await anna.daemon.items.service.edit(lamps, EditRequest(restore=True))
        await change(anna, keys, "pear", "door")
        assert await told(bruno) == {("Lamps", "restored")}

        laptop = another_machine(bruno)
        await join(laptop, bruno)
        async with laptop.running():
            await meet(laptop, bruno)
            assert await watched(laptop) == {(CIRCLE, "/ops"), (CIRCLE, "Menu")}
        await bruno.stop()
        await move(anna, "running", folder="ops")
        await move(anna, "site/running", folder="running")
        await change(anna, rota, "lime", "kiwi")
        await bruno.start()
        await meet(bruno, anna)
        assert await told(bruno) == {("Rota", 5)}
        async with laptop.running():
            await meet(laptop, bruno)
            for one in (bruno, laptop):
                assert await watched(one) == {(CIRCLE, "/site/running"), (CIRCLE, "Menu")}
            await told(laptop)
            await change(anna, other, "plum", "nut")
            assert await told(laptop) == await told(bruno) == {("Other", 4)}
            await laptop.daemon.search.watch_list.stop_watching(WatchedRequest(folder="site/running"))
            assert await watched(bruno) == {(CIRCLE, "Menu")}
        assert await watched(anna) == set()


@pytest.mark.slow
async def test_the_count_follows_a_block_and_the_trash_and_names_no_editor_as_author(tmp_path: Path) -> None:
    async with wiki(tmp_path, "Anna", "Bruno", "Carl") as (anna, bruno, carl):
        feed = bruno.daemon.search.news

        async def entries() -> set[tuple[str, object]]:
            await settle()
            lines = [one for one in (await feed.news(limit=100, bundled=False)).lines if one.personal]
            assert await feed.count_unread() == len(lines)
            return {(one.item.title, one.event or one.changed) for one in lines}

        (file := tmp_path / "map.bin").write_bytes(bytes(range(256)))
        drawn = await anna.daemon.items.service.publish(PublishRequest(path=str(file), audience=CIRCLE))
        await settle()
        await bruno.daemon.search.watch_list.start_watching(WatchedRequest(circle=CIRCLE))
        await anna.daemon.items.service.edit(drawn.item, EditRequest(title="Map"))
        # A file has no difference to lead to.
        assert await told(bruno) == {("Map", "version")}
        rota, keys = await write(anna, "Rota", "/"), await write(anna, "Keys", "/")
        await write(carl, "Menu", "/")
        await settle()
        await change(anna, keys, "apple", "fig")
        await change(carl, rota, "apple", "fig")
        assert await entries() == {("Rota", True), ("Keys", False), ("Menu", False)}
        await delete(anna, keys)
        assert await entries() == {("Rota", True), ("Keys", "trashed"), ("Menu", False)}
        await anna.daemon.items.service.edit(keys, EditRequest(restore=True))
        assert ("Keys", "restored") in await entries()
        await delete(anna, keys, for_good=True)
        assert ("Keys", False) not in await entries()
        await bruno.daemon.social.people.block(key(carl))
        assert ("Menu", False) not in await entries()


@pytest.mark.slow
async def test_a_watch_goes_along_to_other_readers_and_ends_with_erasure_or_leaving(tmp_path: Path) -> None:
    async with wiki(tmp_path, "Anna", "Bruno") as (anna, bruno), browser_of(bruno.daemon) as browser:
        await anna.daemon.social.circles.create("board", CircleRequest(people=("Bruno",), team=CIRCLE))
        pay, plan, code = [await write(anna, *one) for one in (("Pay", "hr"), ("Plan", "/"), ("Code", "/"))]
        await settle()
        assert "Watch this folder" in (await browser.get(f"/folder?circle={CIRCLE}&path=/hr"))[1]
        await browser.send("/watched", wanted="yes", folder="/hr", circle=CIRCLE)
        for item in (plan, code):
            _, view = await browser.send("/watched", wanted="yes", item=item, back=f"/items/{item}")
            assert "Stop watching this page" in view

        await change(anna, pay, "apple", "fig")
        await change(anna, pay, "pear", "plum")
        await settle()
        [address] = part_of((await browser.get("/inbox"))[1], "entries").xpath(".//a[.='Pay']/@href")
        difference = part_of((await browser.get(address))[1], "main")
        assert {"fig", "plum"} <= {one.strip(". ") for one in difference.xpath(".//ins/text()")}
        assert await told(bruno) == set()

        asked = ReadersRequest("board", confirmed=True, others=True)
        await anna.daemon.items.audience_changer.change(plan, asked)
        await anna.daemon.items.audience_changer.change(
            "hr", ReadersRequest("board", confirmed=True, circle=CIRCLE)
        )
        await delete(anna, code, for_good=True)
        assert await watched(bruno) == {("board", "/hr"), ("board", "Plan")}
        marked = bruno.env.store.read_blocking(lambda db: db.execute("SELECT item FROM read_mark").fetchall())
        assert marked == []
        await told(bruno)
        for item in (pay, plan):
            await change(anna, item, "words", "lines")
        assert await told(bruno) == {("Pay", 1), ("Plan", 1)}
        listed = part_of((await browser.get("/watched"))[1], "main")
        assert listed.xpath(".//li//a/text()") == ["hr", "Plan"]

        await bruno.daemon.social.circles.leave("board")
        assert await watched(bruno) == set()


def test_the_terminal_watches(tmp_path: Path) -> None:
    anna, bruno = InsideNode("Anna", tmp_path), InsideNode("Bruno", tmp_path)
    with running(anna, bruno):
        anna.pkn("circle", "new", CIRCLE)
        bruno.pkn("join", anna.pkn("invite", "--circle", CIRCLE)["invitation"], "--yes")
        (text := tmp_path / "rota.md").write_text("# Rota\n\nMonday\n")
        item = anna.pkn("publish", str(text), "--to", CIRCLE, "--kind", "page", "--folder", "ops")["item"]
        settle_nodes()
        assert 'watching the folder "ops" of aero' in bruno.run("watch", "--folder", "ops").stdout
        assert bruno.pkn("watch", "--page", "Rota")["item"] == item
        assert bruno.run("watch", "--page", "Rota", "words").returncode == 2
        for day in ("Tuesday", "Friday"):
            text.write_text(f"# Rota\n\n{day}\n")
            anna.pkn("publish", str(text), "--to", CIRCLE)
        anna.pkn("move", item, "--folder", "lab")
        settle_nodes()
        news = bruno.run("news").stdout
        assert "It has left a folder that you watch." in news
        difference = bruno.run(
            *news.partition(", pkn ")[2].replace(",", ")").partition(")")[0].split()
        ).stdout
        assert "-Monday" in difference and "+Friday" in difference, news
        assert "Rota" in bruno.run("watch", "list").stdout
        bruno.pkn("watch", "remove", "--page", item)
        assert bruno.pkn("watch", "list")["watched"] == []
        assert 'watching the folder "ops"' in bruno.run("watch", "remove", "--folder", "ops").stdout


@pytest.mark.long
@pytest.mark.needs("release")
def test_a_watch_that_0_3_kept_unread_works_after_the_upgrade(tmp_path: Path) -> None:
    anna, desk = (ReleasedNode(name, tmp_path, BRIDGE) for name in ("Anna", "Bruno"))
    old_laptop = ReleasedNode("Laptop", tmp_path, "0.3.0")
    with running(anna, desk):
        anna.pkn("circle", "new", CIRCLE)
        desk.pkn("join", anna.pkn("invite", "--circle", CIRCLE)["invitation"], "--yes")
        item = anna.publish("# Rota\n\nMonday\n", "--to", CIRCLE, "--kind", "page")
        wait_for("the page", lambda: desk.run("watch", "--page", item).returncode == 0)

        words = str(desk.control.json(RECOVERY_WORDS, RecoveryWordsRequest())["words"])
        invitation = desk.pkn("device", "invite", text=words)["invitation"]
        try:
            old_laptop.pkn("up", "--join", invitation, "--listen", "127.0.0.1:0", "--no-mdns")
            kept = "SELECT 1 FROM own_setting WHERE key GLOB 'watched/*'"
            wait_for("the watch at the old laptop", lambda: bool(old_laptop.asked_of_disk(kept)))
        finally:
            old_laptop.run("down")
    with running(upgraded_desk := Node("Bruno", tmp_path), laptop := Node("Laptop", tmp_path)):
        laptop.connect(upgraded_desk)
        wait_for("the watch", lambda: bool(laptop.pkn("watch", "list")["watched"]))
        assert upgraded_desk.pkn("watch", "list")["watched"]
