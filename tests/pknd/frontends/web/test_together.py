"""Two members of a circle who write together in their browsers."""

import re
from pathlib import Path

import pytest

from pkn_protocol.control.circles import CircleRequest
from pkn_protocol.control.folders import FollowRequest
from pkn_protocol.control.summaries import ListFilter
from pknd.daemon import Daemon
from tests.support.authoring import TEXT, friends, has_states, reads, seen, text_of
from tests.support.folders import write
from tests.support.inside import until_so
from tests.support.page import Browser, browser_of, part_of
from tests.support.settling import settle
from tests.support.titles import listed_titles

pytestmark = pytest.mark.slow


async def ids(daemon: Daemon, title: str) -> list[str]:
    return [
        one.item for one in (await daemon.items.service.list_items(ListFilter())).items if one.title == title
    ]


async def arrived(daemon: Daemon, title: str) -> str:
    await settle()
    [item] = await ids(daemon, title)
    return item


async def words(browser: Browser, address: str) -> str:
    return " ".join(re.sub("<[^<>]*>", "", (await browser.get(address))[1]).split())


async def test_a_member_edits_a_page_and_suggests_a_change_of_a_note(tmp_path: Path) -> None:
    async with friends(tmp_path) as (ann, ben), browser_of(ann) as anns, browser_of(ben) as bens:
        await ann.social.circles.create("team", CircleRequest(("Ben",)))
        await anns.send("/write", title="List", text="- tea", to="team")
        await anns.send("/write", title="Rye", text=TEXT, to="team", kind="note")
        page, note = await arrived(ben, "List"), await arrived(ben, "Rye")
        assert (await bens.get(f"/items/{page}/edit"))[0] == 200
        await bens.send(f"/items/{page}/edit", title="List", text="- tea\n- milk", base=page)
        await reads(ann, page, "- tea\n- milk")
        await anns.send(f"/items/{page}/edit", title="List", text="- tea\n- jam", base=page)
        await reads(ben, page, "- tea\n- milk\n- jam")
        _, old = await bens.get(f"/items/{page}@2/edit")
        assert "- milk</textarea>" in old and f'name="base" value="{(await seen(ben, page)).id}"' in old

        status, refusal = await bens.get(f"/items/{note}/edit")
        assert status == 403 and f"/items/{note}/suggest" in refusal
        changed = TEXT.replace("230", "<b>240")
        _, sent = await bens.send(f"/items/{note}/suggest", title="Rye", text=changed, base=note)
        assert "waits for a decision" in sent and ">Accept<" not in sent
        await has_states(ann, note, "open")
        _, shown = await anns.get(f"/items/{note}")
        assert "<del>230</del><ins>&lt;b&gt;240</ins>" in shown and ">Accept<" in shown
        await anns.send(f"/items/{note}/merge", suggestion=(await seen(ann, note)).comments[0].id)
        await reads(ben, note, changed)
        await has_states(ben, note, "accepted")
        told = (await ben.search.news.news(limit=9, bundled=False)).lines
        assert [one.remark for one in told if one.item.item == note] == ["accepted"]

        await ann.social.circles.remove("team", CircleRequest(("Ben",)))
        await settle()
        assert (await bens.get(f"/items/{page}/edit"))[0] == 403


async def test_a_followed_file_and_a_colleague_take_turns(tmp_path: Path) -> None:
    folder = write(tmp_path / "book", {"rye.md": TEXT})
    async with friends(tmp_path) as (ann, ben), browser_of(ann) as anns, browser_of(ben) as bens:
        await ann.social.circles.create("team", CircleRequest(("Ben",)))
        async for _ in ann.import_export.folders.follow(FollowRequest(str(folder), "team", rest_s=0.05)):
            pass
        await anns.send("/folders", do="follow", path=str(folder), to="team", kind="page")
        write(folder, {"new.md": "# New"})
        await until_so("the new file", lambda: listed_titles(ann), {"Rye", "New"})
        assert (await seen(ben, await arrived(ben, "New"))).kind == "page"
        page, text = await arrived(ben, "Rye"), TEXT
        assert (await seen(ben, page)).kind == "page"
        for turn in (1, 2):
            text = text.replace("Bake", "Bake well")
            await bens.send(f"/items/{page}/edit", title="Rye", text=text)
            await reads(ann, page, text)
            write(folder, {"rye.md": TEXT.replace("daily", "daily" + "!" * turn)})
            text = text.replace("daily", "daily!")
            await until_so("the changed file", lambda: text_of(ben, page), text)
        write(folder, {"rye.md": TEXT.replace("Bake", "Fry")})
        both = "<<<<<<<\nBake well well at 230 degrees.\n=======\nFry at 230 degrees.\n>>>>>>>"
        await until_so(
            "the changed file", lambda: text_of(ben, page), TEXT.replace("Bake at 230 degrees.", both)
        )
        choice = part_of((await bens.get(f"/items/{page}"))[1], "main").text_content()
        assert "Fry at 230" in choice and "Bake well well at 230" in choice


async def test_a_note_for_friends_becomes_a_page_when_it_is_shared_with_a_circle(tmp_path: Path) -> None:
    async with friends(tmp_path) as (ann, ben), browser_of(ann) as anns, browser_of(ben) as bens:
        await ann.social.circles.create("team", CircleRequest(("Ben",)))
        await anns.send("/write", title="Plan", text="Soon.", to="trusted")
        address = f"/items/{await arrived(ann, 'Plan')}/readers"
        _, form = await anns.get(address)
        _, kind = re.findall(r'<option value="(\w+)" selected', form)
        _, plan = await anns.send(address, to="team", kind=kind)
        [confirmed] = re.findall(r'name="plan" value="(\w+)"', plan)
        await anns.send(address, to="team", kind=kind, plan=confirmed)
        shared = await arrived(ann, "Plan")
        assert await ids(ben, "Plan") == [shared]
        await reads(ben, shared, "Soon.")
        assert (await bens.get(f"/items/{shared}/edit"))[0] == 200


async def press_who_can_edit(browser: Browser, item: str, label: str) -> None:
    [form] = part_of((await browser.get(f"/items/{item}"))[1], "editors").forms
    [button] = [button for button in form.iter("button") if button.text == label]
    fields = {button.get("name"): button.get("value")} if button.get("name") else {}
    assert (await browser.send(form.action, **fields))[0] == 200
    await settle()


async def test_a_teams_note_becomes_a_page_and_a_note_again_without_a_copy(tmp_path: Path) -> None:
    async with friends(tmp_path) as (ann, ben), browser_of(ann) as anns, browser_of(ben) as bens:
        await ann.social.circles.create("team", CircleRequest(("Ben",)))
        await anns.send("/write", title="List", text="- tea", to="team", kind="note")
        item = await arrived(ben, "List")
        await press_who_can_edit(anns, item, "Let the team edit it")
        assert 'id="editors"' not in (await bens.get(f"/items/{item}"))[1]
        assert (await bens.send(f"/items/{item}/editors"))[0] == 403
        await bens.send(f"/items/{item}/edit", title="List", text="- milk", base=(await seen(ben, item)).id)
        await reads(ann, item, "- milk")
        await press_who_can_edit(anns, item, "Let only its author and the admins edit it")
        assert (await bens.get(f"/items/{item}/edit"))[0] == 403
        assert await ids(ben, "List") == [item] and (await seen(ben, item)).text == "- milk"


async def test_a_page_for_friends_is_closed_to_their_edits_by_the_same_form(tmp_path: Path) -> None:
    async with friends(tmp_path) as (ann, ben), browser_of(ann) as anns:
        await anns.send("/write", title="List", text="- tea", to="trusted", kind="page")
        item = await arrived(ben, "List")
        await press_who_can_edit(anns, item, "Take them in on this computer")
        assert (await seen(ben, item)).friends_edit
        await press_who_can_edit(anns, item, "Let only me edit it")
        assert (await seen(ben, item)).editing == "suggest"


async def test_a_page_counts_for_its_first_author_after_a_colleague_has_edited_it(tmp_path: Path) -> None:
    async with friends(tmp_path) as (ann, ben), browser_of(ann) as anns, browser_of(ben) as bens:
        await ann.social.circles.create("team", CircleRequest(("Ben",)))
        await anns.send("/write", title="List", text="- tea", to="team")
        await anns.send("/write", title="Who has the key?", text="", to="team", kind="question")
        page, _ = await arrived(ben, "List"), await arrived(ben, "Who has the key?")
        await bens.send(f"/items/{page}/edit", title="List", text="- milk", base=page)
        assert "Ann friend in team" in await words(bens, "/people")
        assert [one.items for one in (await ben.network.peer_list.list_peers()).peers] == [2]
        assert "Ann, changed by you" in await words(bens, "/search?q=milk&only=here")
        assert "By Ann; last changed by you" in await words(bens, f"/items/{page}")


async def test_the_inbox_and_results_quote_links_by_their_words(tmp_path: Path) -> None:
    async with friends(tmp_path) as (ann, ben), browser_of(ann) as anns, browser_of(ben) as bens:
        await anns.send("/write", title="Rye", text=TEXT, to="trusted")
        note = await arrived(ben, "Rye")
        said = f"See [[Rye]], [[Rye|the bread]] and [this](pkn:{note}), not `[[code]]`"
        await bens.send(f"/items/{note}/comments", text=said)
        await settle()
        assert "See Rye, the bread and this, not [[code]]" in (await anns.get("/inbox"))[1]
        assert "See Rye, the bread and this" in await words(anns, "/search?q=bread&only=here")


async def test_a_page_with_two_versions_at_once_is_similar_only_once(tmp_path: Path) -> None:
    async with friends(tmp_path) as (ann, ben), browser_of(ann) as anns, browser_of(ben) as bens:
        await ann.social.circles.create("team", CircleRequest(("Ben",)))
        await anns.send("/write", title="Rye", text=TEXT, to="team")
        await anns.send("/write", title="Spelt", text=TEXT + "Or spelt.", to="team")
        page, other = await arrived(ben, "Rye"), await arrived(ben, "Spelt")
        await anns.send(f"/items/{page}/edit", title="Rye", text=TEXT.replace("230", "240"), base=page)
        await reads(ben, page, TEXT.replace("230", "240"))
        await bens.send(f"/items/{page}/edit", title="Rye", text=TEXT.replace("230", "250"), base=page)
        assert len((await seen(ben, page)).heads) == 2
        similar = (await ben.items.service.show(other, fetch=True, timeout_s=20, related=True)).related
        assert [one.title for one in similar] == ["Rye"]
