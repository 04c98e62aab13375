"""The browser's forms for the trash and for erasing."""

import re
from pathlib import Path

import pytest

from pkn_protocol.control.circles import CircleRequest
from pkn_protocol.control.items import PublishRequest
from pkn_protocol.control.remarks import CommentRequest
from pkn_protocol.control.summaries import ListFilter
from pknd.daemon import Daemon
from tests.support.authoring import friends, seen, text_of
from tests.support.folders import imported, items, write
from tests.support.forms import submit
from tests.support.page import browser_of, part_of
from tests.support.settling import settle
from tests.support.wiki import change, page, wiki


@pytest.mark.slow
async def test_an_admin_sees_what_goes_before_it_is_erased(tmp_path: Path) -> None:
    async with wiki(tmp_path, "Ann", "Ben") as (ann, ben), browser_of(ann.daemon) as browser:
        item = await page(ben, "# Door\n\nRude\n")
        await change(ben, item, "Rude", "Say qqsesame.")
        said = await ben.daemon.items.remarks.comment(item, CommentRequest("Ruder"))
        await settle()

        await browser.send(f"/items/{item}/retract", sure="yes", trash="yes")
        assert f"/items/{item}/untrash" in (await browser.get("/trash?circle=aero"))[1]
        assert f"/items/{said.id}/erase" in (await browser.send(f"/items/{item}/untrash"))[1]
        assert "The trash is empty" in (await browser.get("/trash?circle=aero"))[1]

        assert f"/items/{item}@1/erase" in (await browser.get(f"/items/{item}@1"))[1]
        for ref, plan in ((f"{item}@1", "the other versions stay"), (said.id, "Erases the comment by Ben")):
            assert plan in (await browser.get(f"/items/{ref}/erase"))[1]
            await browser.send(f"/items/{ref}/erase", sure="yes")
        assert "Erases 1 version by Ben" in (await browser.send("/erase?circle=aero", words="qqsesame"))[1]
        assert "qqsesame" in str(await text_of(ann.daemon, item))
        await browser.send("/erase?circle=aero", words="qqsesame", sure="yes")
        await settle()
        now = await seen(ben.daemon, item)
        assert (now.text, now.versions, now.comments) == ("# Door\n\nSay [erased].\n", 1, ())

        await browser.send(f"/items/{item}/erase", sure="yes")
        await settle()
        assert (await seen(ben.daemon, item)).title == "Erased"


@pytest.mark.slow
async def test_a_page_is_signed_as_it_was_read_and_moves_into_a_section_and_back(tmp_path: Path) -> None:
    async with wiki(tmp_path, "Ann", "Ben") as (ann, ben), browser_of(ann.daemon) as browser:
        item = await page(ben, "# Fares\n\nUp to 100 euros.\n")
        assert f'name="began" value="{item}"' in (await browser.get(f"/items/{item}"))[1]
        now = (await change(ben, item, "100", "900")).id
        await settle()
        shown = (await browser.send(f"/items/{item}/sign", began=item, base=now))[1]
        assert "nothing is signed yet" in shown and "900</ins>" in shown
        assert "You signed this" not in (await browser.get(f"/items/{item}"))[1]
        assert "You signed this" in (await browser.send(f"/items/{item}/sign", base=now))[1]

        assert 'name="keep" value="yes" checked' in (await browser.get(f"/items/{item}/readers"))[1]
        await ann.daemon.social.circles.new_section("board", "aero", CircleRequest())
        for here, there in (("aero", "board"), ("board", "aero")):
            assert f'value="to={there}&amp;path=%2F"' in (await browser.get(f"/move?item={item}"))[1]
            form = {"move": "yes", "circle": here, "place": f"to={there}&path=/"}
            [plan] = re.findall(
                r'name="plan" value="(.*?)"', (await browser.send(f"/move?item={item}", **form))[1]
            )
            shown = (await browser.send(f"/items/{item}/readers", plan=plan, **form))[1]
            assert "Signatures on version 2 of Fares" in shown
            assert (await seen(ann.daemon, item)).audience == there


@pytest.mark.slow
async def test_the_yes_covers_only_the_hits_that_were_shown(tmp_path: Path) -> None:
    async with wiki(tmp_path, "Ann") as (ann,), browser_of(ann.daemon) as browser:
        staff = await page(ann, "# Staff\n\nMark left.\n\nIda stays.\n")
        plan = (await browser.send("/erase?circle=aero", words="Mark"))[1]
        [shown] = re.findall(r'name="shown" value="(.*?)"', plan)
        await change(ann, staff, "Ida", "Eva")
        late = await page(ann, "# Exams\n\nMark each answer.\n")
        done = (await browser.send("/erase?circle=aero", words="Mark", shown=shown, sure="yes"))[1]
        assert "have changed since you saw them" in done
        assert "[erased] left" in str(await text_of(ann.daemon, staff))
        assert "Mark each" in str(await text_of(ann.daemon, late))


@pytest.mark.slow
async def test_a_folder_reaches_a_section_by_move(tmp_path: Path) -> None:
    async with wiki(tmp_path, "Ann") as (ann,), browser_of(ann.daemon) as browser:
        item, move = await page(ann, "# Pay\n"), "/move?circle=aero&path=/hr/pay"
        await browser.send(f"/move?item={item}", folder="hr/pay")
        await ann.daemon.social.circles.new_section("board", "aero", CircleRequest())
        assert 'value="to=board&amp;path=%2F"' in (await browser.get(move))[1]
        form = {
            "move": "yes",
            "circle": "aero",
            "place": "to=board&path=/",
            "path": "/hr/pay",
            "new": "old",
            "name": "pay",
        }
        [plan] = re.findall(r'name="plan" value="(.*?)"', (await browser.send(move, **form))[1])
        assert "plan has changed" in (await browser.send("/folder/readers", plan="older", **form))[1]
        assert (await seen(ann.daemon, item)).audience == "aero"
        assert (await browser.send("/folder/readers", plan=plan, **form))[0] == 200
        assert (await browser.get("/folder?circle=board&path=/old/pay"))[0] == 200
        assert (await seen(ann.daemon, item)).audience == "board"


@pytest.mark.slow
async def test_a_page_in_a_section_keeps_its_links_to_the_team(tmp_path: Path) -> None:
    files = {"pay.md": "# Pay\n\nSee [the rules](trips/rules.md).\n", "trips/rules.md": "# Travel\n"}
    async with wiki(tmp_path, "Ann", "Ben") as (ann, ben), browser_of(ann.daemon) as browser:
        await imported(ann, write(tmp_path / "book", files), audience="aero", pages=True)
        pay, travel = [(await items(ann))[title][0].item for title in ("Pay", "Travel")]
        await ann.daemon.social.circles.new_section("board", "aero", CircleRequest(("Ben",)))
        _, shown = await browser.send(f"/items/{pay}/readers", to="board")
        [plan] = re.findall(r'name="plan" value="(.*?)"', shown)
        await browser.send(f"/items/{pay}/readers", to="board", plan=plan)
        await settle()
        moved = await seen(ben.daemon, (await items(ann))["Pay"][0].item)
        assert moved.audience == "board" and travel in str(moved.links)
        assert "cannot open" not in shown
        _, written = await browser.send("/write", to="board", text=f"See [this](pkn:{travel}).")
        assert travel in written and "may not be able to open" not in written


def field_of(view: str, name: str) -> str:
    return str(re.findall(f'name="{name}" value="(.+?)"', view)[0])


@pytest.mark.slow
@pytest.mark.parametrize("audience", ["private", "trusted"])
async def test_her_own_item_goes_to_her_trash_with_its_draft(tmp_path: Path, audience: str) -> None:
    text = "# Letter\n\nDear Ben.\n"
    async with friends(tmp_path) as (ann, ben), browser_of(ann) as browser:
        item = (await ann.items.service.publish(PublishRequest(text=text, audience=audience))).item
        await ann.items.remarks.comment(item, CommentRequest("Too short?"))
        form = (await browser.get(f"/items/{item}/edit"))[1]
        await submit(browser, form, text=f"{text}\nI resign.\n", later="1")
        assert "Letter" in part_of((await browser.get("/drafts"))[1], "main").text_content()

        assert "Only you can read it" in (await browser.send(f"/items/{item}/retract", sure="yes"))[1]
        await settle(30)
        assert "Letter" not in part_of((await browser.get("/drafts"))[1], "main").text_content()
        assert f"/items/{item}/erase" in (await browser.get("/trash"))[1]

        view = (await browser.send(f"/items/{item}/untrash"))[1]
        if audience != "private":
            assert "Ben" in part_of(view, "plan").text_content()
            assert "The trash is empty" not in (await browser.get("/trash"))[1]
            view = (await browser.send(f"/items/{item}/untrash", shown=field_of(view, "shown")))[1]
            await settle()
            assert await text_of(ben, item) == text
        assert "Too short?" in view
        assert "I resign." in (await browser.get(f"/items/{item}/edit"))[1]

        await browser.send(f"/items/{item}/erase", sure="yes")
        await settle(30)
        assert "Letter" not in part_of((await browser.get("/drafts"))[1], "main").text_content()
        assert not (await ann.items.service.list_items(ListFilter())).items


@pytest.mark.slow
async def test_her_folders_readers_lose_it_and_are_named_before_it_returns(tmp_path: Path) -> None:
    async def titles(daemon: Daemon) -> list[str]:
        await settle()
        return sorted(item.title for item in (await daemon.items.service.list_items(ListFilter())).items)

    async with friends(tmp_path) as (ann, ben), browser_of(ann) as browser:
        for title, audience in ("Diary", "private"), ("Oven", "trusted"):
            await ann.items.service.publish(
                PublishRequest(text=f"# {title}\n", audience=audience, folder="home")
            )
        address = "/folder/trash?path=/home"
        await browser.send(address, shown=field_of((await browser.get(address))[1], "shown"))
        assert await titles(ann) == await titles(ben) == []

        [key] = re.findall('name="key" value="(.+?)"', (await browser.get("/trash"))[1])
        view = (await browser.send("/folder/restore", key=key))[1]
        assert "Ben" in part_of(view, "plan").text_content() and await titles(ann) == []
        await browser.send("/folder/restore", key=key, shown=field_of(view, "shown"))
        assert (await titles(ann), await titles(ben)) == (["Diary", "Oven"], ["Oven"])
