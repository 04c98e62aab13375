"""A circle's work outlives the membership and the machines of its authors."""

import random
from contextlib import AsyncExitStack
from pathlib import Path

import pytest

from pkn_protocol.control.circle_work import CircleWork
from pkn_protocol.control.circles import CircleRequest
from pkn_protocol.control.items import EditRequest, PublishRequest
from pkn_protocol.control.kinds import Kind
from pkn_protocol.control.remarks import CommentRequest
from pkn_protocol.records.device_removal import removal_records
from pkn_protocol.trust import quotas
from pknd.network.contents import mirror
from pknd.network.reach.holders import reach_holder
from pknd.social.circles.holders import list_shared_files
from pknd.storage.store.records.admission.ingest import ingest
from pknd.storage.store.records.lookup import records_of_kind
from tests.support.inside import Inside, until
from tests.support.machines import key, meet, readable
from tests.support.page import Browser, anna, browser
from tests.support.settling import settle
from tests.support.sharing import DAY, keep_up, note, rows
from tests.support.titles import found_titles, titles

pytestmark = pytest.mark.slow

__all__ = ["anna", "browser"]

COMMENTS = "SELECT id FROM record WHERE kind = 'comment' AND shown"
WHOLE = "SELECT record FROM payload WHERE complete"
TURNS_SECONDS = 5 * mirror.TURN_SECONDS
"""Members take turns to fetch a file that lacks holders."""


async def add(owner: Inside, *people: Inside) -> None:
    """Put people who trust the owner into the circle. The owner does not trust them."""
    social = owner.daemon.social
    for one in people:
        await one.daemon.social.people.trust(key(owner), petname=owner.name)
        await meet(one, owner)
    act = social.circles.add if social.people.view.circles else social.circles.create
    await act("aero", CircleRequest(tuple(map(key, people)), past=True))
    await settle()
    assert all(one.daemon.social.people.view.circles for one in people)


async def remove(owner: Inside, person: Inside) -> None:
    await owner.daemon.social.circles.remove("aero", CircleRequest((key(person),)))


async def page(person: Inside, text: str) -> str:
    request = PublishRequest(text=text, audience="aero", kind=Kind.PAGE)
    return (await person.daemon.items.service.publish(request)).item


async def file(person: Inside, size: int) -> str:
    path = person.folder.parent / "tunnel.bin"
    path.write_bytes(random.Random(1).randbytes(size))
    request = PublishRequest(path=str(path), title="Tunnel", audience="aero")
    return (await person.daemon.items.service.publish(request)).item


async def work(person: Inside) -> CircleWork:
    found = (await person.daemon.social.circles.circle("aero")).work
    assert found is not None
    return found


def holders(person: Inside) -> set[bytes]:
    view = person.daemon.social.people.view
    files = person.env.store.read_blocking(
        lambda db: list_shared_files(db, view, view.circles, now=person.now())
    )
    return {one for kept in files for one in kept.holders}


async def alerts(person: Inside) -> list[str]:
    return [one.code for one in await person.daemon.network.mirror.alerts()]


async def test_a_newcomer_gets_all_work_of_a_former_member_a_year_later(anna: Inside, tmp_path: Path) -> None:
    xenia, nadia = Inside("Xenia", tmp_path), Inside("Nadia", tmp_path)
    async with xenia.running() as x:
        await add(anna, xenia)
        item = await page(xenia, "# Draft\n\nFirst thoughts.")
        await x.items.service.edit(item, EditRequest(text="# Flutter\n\n" + "Wings shake. " * 8000))
        await x.items.remarks.comment(item, CommentRequest("Measured twice."))
        await file(xenia, 5_000_000)
        await settle()
        assert len(rows(anna, WHOLE)) == 3 and rows(anna, COMMENTS)
    await remove(anna, xenia)
    await keep_up(anna, 365)
    # She has given up her laptop since, and holds nothing of the circle that she could list.
    keys = xenia.env.keys
    assert keys.author_key is not None
    [removal] = removal_records(keys.author_key, keys.device, [], time=anna.now())
    await anna.env.store.write(lambda db: ingest(db, removal, now=anna.now()))
    nadia.offset = 365 * DAY
    async with nadia.running():
        await add(anna, nadia)
        await settle()
        assert titles(nadia) == {"Flutter", "Tunnel"}
        assert len(rows(nadia, WHOLE)) == 3 and rows(nadia, COMMENTS)
        assert len(holders(nadia)) == 2


async def test_late_changes_of_a_former_member_wait_for_an_admin(tmp_path: Path) -> None:
    owner, bruno, xenia = (Inside(name, tmp_path) for name in ("Anna", "Bruno", "Xenia"))
    async with owner.running():
        async with bruno.running(), xenia.running():
            await add(owner, bruno, xenia)
            his, hers = await page(bruno, "# His"), await note(xenia, "Hers", "aero")
            await settle()
            assert titles(owner) == titles(bruno) == titles(xenia) == {"His", "Hers"}
            assert all(len(rows(one, WHOLE)) == 2 for one in (owner, xenia))
        await remove(owner, xenia)
    async with bruno.running():
        async with xenia.running() as x:
            await meet(xenia, bruno)
            await x.items.service.edit(his, EditRequest(text="# Spoilt"))
            await x.items.remarks.comment(his, CommentRequest("Late words."))
            await x.items.service.retract(hers)
            await note(xenia, "Late", "aero")
            await settle()
            assert titles(bruno) == {"Spoilt", "Late"}
            assert len(rows(bruno, WHOLE)) == 3 and rows(bruno, COMMENTS)
        async with owner.running() as a:
            await meet(owner, bruno)
            await settle()
            assert len(rows(owner, "SELECT id FROM record WHERE NOT understood")) == 4
            assert titles(owner) == titles(bruno) == {"His", "Hers"}
            assert not rows(owner, COMMENTS) and not rows(bruno, COMMENTS)
            assert (await a.items.service.show(his, fetch=False, timeout_s=1)).title == "His"
            assert ("retraction", "Hers") in [(one.kind, one.title) for one in (await work(owner)).withheld]
            assert (await alerts(owner), await alerts(bruno)) == (["circle-withheld"], [])
            await a.social.circles.accept_pending("aero", CircleRequest((key(xenia),)))
            await settle()
            assert titles(owner) == titles(bruno) == {"Spoilt", "Late"}
            assert len(rows(owner, WHOLE)) == 3
            assert rows(owner, COMMENTS) and not await alerts(owner)


async def test_a_file_gets_three_holders_and_again_after_a_removal(
    anna: Inside, browser: Browser, tmp_path: Path
) -> None:
    await anna.daemon.social.circles.create("aero", CircleRequest())
    await file(anna, 200_000)
    await page(anna, "# Alone")
    assert {one.title for one in (await work(anna)).single} == {"Tunnel", "Alone"}
    assert "On one computer only" in (await browser.get("/circle/people?name=aero"))[1]
    people = [Inside(name, tmp_path) for name in ("Bruno", "Chiara", "Dario", "Emil", "Helper")]
    async with AsyncExitStack() as stack:
        for one in people:
            await stack.enter_async_context(one.running())
        await add(anna, *people[:3])
        await settle(TURNS_SECONDS)
        assert len(holders(anna)) == 3
        assert (await work(anna)).single_total == 0
        await add(anna, people[3])
        await remove(anna, people[0])
        await settle(TURNS_SECONDS)
        assert holders(anna) == {one.env.keys.author for one in people[1:4]}
        await people[4].config.set("helper", "true")
        await add(anna, people[4])
        await settle(TURNS_SECONDS)
        assert len(holders(anna)) == 4


async def test_a_reader_dials_a_holder_who_is_no_neighbour(anna: Inside, tmp_path: Path) -> None:
    bruno = Inside("Bruno", tmp_path)
    async with bruno.running() as b:
        await add(anna, bruno)
        await file(anna, 1000)
        await settle()
        assert titles(bruno) == {"Tunnel"}
        [held] = bruno.env.store.read_blocking(lambda db: list(records_of_kind(db, "file")))
        b.network.dialer.add_addresses(
            anna.env.keys.device, [("127.0.0.1", anna.daemon.network.channel.port)], "manual"
        )
        await b.network.channel.drop(anna.env.keys.device, "too many neighbours")
        # A state midway, since the dialer would connect them again.
        await until(
            "the end", lambda: not (b.network.channel.connections or anna.daemon.network.channel.connections)
        )
        await reach_holder(b.network.reach.meetings, held.record)
        assert b.network.channel.is_connected(anna.env.keys.device)


async def test_a_cut_is_told_and_the_rest_comes_with_more_room(
    anna: Inside, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(quotas, "CIRCLES_SHARE", 20_000)
    bruno, chiara = Inside("Bruno", tmp_path), Inside("Chiara", tmp_path)
    await anna.config.set("max_disk", "200 MiB")
    async with bruno.running(), chiara.running():
        await add(anna, bruno, chiara)
        await note(bruno, "Oldest", "aero")
        for number in range(30):
            await note(chiara, f"Note {number}", "aero")
        await settle()
        assert {"Oldest", "Note 29"} <= titles(anna)
        assert await alerts(anna) == ["circle-full"]
        assert "Note 0" not in titles(anna) and (await work(anna)).cut
        await anna.config.set("max_disk", "2 GiB")
        await settle()
        assert len(titles(anna)) == 31
        assert not await alerts(anna)


async def test_a_page_that_others_wrote_on_goes_into_the_trash_unless_an_admin_insists(
    anna: Inside, browser: Browser, tmp_path: Path
) -> None:
    bruno = Inside("Bruno", tmp_path)
    async with bruno.running() as b:
        await add(anna, bruno)
        item = await page(anna, "# Draft")
        await settle()
        assert "Draft" in readable(bruno)
        his = await b.items.service.edit(item, EditRequest(text="# Rules\n\nWear goggles."))
        await settle()
        assert titles(anna) == {"Rules"}
        assert "Move to the trash" in (await browser.get(f"/items/{item}"))[1]
        await browser.send(f"/items/{item}/retract", sure="yes")
        await settle()
        assert titles(anna) == titles(bruno) == set()
        assert await found_titles(b, "goggles", peers=0) == []
        await b.items.service.edit(his.id, EditRequest(restore=True))
        await settle()
        assert titles(anna) == titles(bruno) == {"Rules"}
        await browser.send(f"/items/{item}/erase", sure="yes")
        await settle()
        assert [one.title for one in (await b.items.service.history(item)).versions] == ["Erased"]
        assert titles(anna) == set()
