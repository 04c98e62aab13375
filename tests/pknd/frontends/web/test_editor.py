"""The editor's form without scripts: files, tasks, and texts that changed while it was open."""

from pathlib import Path

import pytest
from lxml import html

from pkn_protocol.control.items import EditRequest, PublishRequest
from pkn_protocol.control.kinds import Kind
from pkn_protocol.control.readers import ReadersRequest
from pkn_protocol.control.summaries import ListFilter
from pknd.storage.store.contents.reading import MAX_SHOWN_TEXT_BYTES
from tests.support.authoring import TEXT, friends, reaches, seen
from tests.support.forms import submit
from tests.support.inside import Inside
from tests.support.page import KEY, Browser, published
from tests.support.page import anna as anna
from tests.support.page import browser as browser
from tests.support.photos import photo
from tests.support.settling import settle


async def titles(person: Inside) -> dict[str, str]:
    return {one.title: one.item for one in (await person.daemon.items.service.list_items(ListFilter())).items}


@pytest.mark.slow
async def test_files_outlast_a_refusal_and_go_with_their_note(anna: Inside, browser: Browser) -> None:
    items, text = anna.daemon.items.service, '![](a%20b.png "One") ![[c.png|40]] %%![](mine.png)%%'
    files = [(name, photo("PNG")) for name in ("a b.png", "c.png", "mine.png")]
    page = await submit(
        browser, (await browser.get("/write"))[1], *files, title="Pay", text=KEY, to="trusted"
    )
    page = await submit(browser, page, ("c.png", photo("JPEG")), text=text, preview="1")
    async with browser.session.get(browser.address + html.fromstring(page).xpath("//img/@src")[0]) as answer:
        assert await answer.read() == files[0][1]
    assert not await titles(anna)
    page = await submit(browser, page)
    pictures = {one.removesuffix("/content") for one in html.fromstring(page).xpath("//article//img/@src")}
    assert len(pictures) == 3 and "hidden comment stays" in page
    note = await items.show((await titles(anna))["Pay"], fetch=False, timeout_s=1)
    assert (await seen(anna.daemon, note.hidden_comments[0][6:-3])).audience == "private"
    await items.retract(note.item)
    assert 200 not in [(await browser.get(one))[0] for one in pictures]


@pytest.mark.slow
async def test_a_moved_note_names_the_picture_that_goes_with_its_past(anna: Inside, browser: Browser) -> None:
    blank = (await browser.get("/write"))[1]
    await submit(
        browser, blank, ("stove.png", photo("PNG")), title="Cabin", text="![](stove.png)", to="private"
    )
    await anna.daemon.items.service.edit("Cabin", EditRequest(text="The stove is sold."))
    await anna.daemon.items.audience_changer.change("Cabin", ReadersRequest("trusted", confirmed=True))
    page = (await browser.get(f"/items/{(await titles(anna))['Cabin']}/history"))[1]
    [form] = html.fromstring(page).xpath("//details[@id='drop']")
    assert "'stove.png' is erased" in form.text_content()


@pytest.mark.slow
async def test_a_repeated_form_without_its_bytes_keeps_the_picture(anna: Inside, browser: Browser) -> None:
    blank, picture = (await browser.get("/write"))[1], photo("PNG")
    fields = {"title": "Cabin", "text": "Password: Quince4Jelly\n\n![](stove.png)", "to": "trusted"}
    assert "arrived empty" in await submit(browser, blank, ("stove.png", b""), **fields)
    await submit(browser, blank, ("stove.png", picture), ("stove.png", picture), **fields)
    question = await submit(browser, blank, ("stove.png", b""), ("stove.png", b""), **fields)
    [consent] = html.fromstring(question).xpath("//input[@name='secret']/@value")
    page = await submit(browser, question, secret=consent)
    first, second = html.fromstring(page).xpath("//article//img/@src")
    for source in first, second:
        async with browser.session.get(browser.address + source) as answer:
            assert (await answer.read()).startswith(b"\x89PNG")


@pytest.mark.slow
async def test_a_tick_finds_its_task_after_other_edits(anna: Inside, browser: Browser) -> None:
    text = "%%\n- [ ] Salt\n%%\n```\n- [ ] Salt\n```\n- [ ] Salt\n\n> 1. [ ] Salt\r\n> 2. [X] Rye\n"
    item = await published(anna, text)
    _, second, third = html.fromstring((await browser.get(f"/items/{item}"))[1]).find_class("task")
    await anna.daemon.items.service.edit(item, EditRequest(text=f"- [ ] New\n\n{text}"))
    for task in (second, second, third):
        await browser.send(f"/items/{item}/tasks", **{task.get("name"): task.get("value")})
    now = await anna.daemon.items.service.show(item, fetch=False, timeout_s=1, hidden=True)
    assert now.text == "- [ ] New\n\n" + text.replace("1. [ ]", "1. [x]").replace("[X]", "[ ]")
    assert now.versions == 4
    assert "changed meanwhile" in (await browser.send(f"/items/{item}/tasks", done="gone"))[1]
    assert 'class="task"' not in (await browser.get(f"/items/{item}@1"))[1]


@pytest.mark.slow
async def test_an_edit_outlasts_a_conflict_its_version_and_its_item(anna: Inside, browser: Browser) -> None:
    library, item = anna.daemon.items, await published(anna, "# Rye")
    await library.service.edit(item, EditRequest(text=TEXT))
    _, opened = await browser.get(f"/items/{item}/edit")
    await library.service.edit(item, EditRequest(text=TEXT.replace("230", "240")))
    await submit(browser, opened, text=TEXT.replace("230", "250"))
    _, page = await browser.send(f"/items/{item}/merge", write="1")
    assert "<code>=======</code>" in await submit(browser, page, preview="1"), "a mark is no heading"
    page = await submit(browser, page, ("oven.png", photo("PNG")))
    assert "240" in page and "250" in page and "data-returned" in page
    await submit(browser, page, text=TEXT.replace("230", "245"))
    joined = await seen(anna.daemon, item)
    assert (len(joined.heads), len(joined.linked)) == (1, 1)

    await library.service.old_versions.drop(item)
    page = await submit(browser, opened, text="Spelt.")
    assert "two wordings" in page and "245" in page and "Spelt." in page
    await submit(browser, page, text="Spelt.")
    assert (await seen(anna.daemon, item)).text == "Spelt."

    await library.service.retract(item)
    page = await submit(browser, opened, title="Emmer", text="Emmer is old.")
    await submit(browser, page, to="private")
    assert "Emmer" in await titles(anna)


@pytest.mark.slow
async def test_an_edit_attaches_only_the_files_that_its_writer_names(tmp_path: Path) -> None:
    for name in ("loaf.png", "passport.png"):
        (tmp_path / name).write_bytes(photo("PNG"))
    text = f"{TEXT}\n![](passport.png)\n"
    (tmp_path / "rye.md").write_text(f"{text}\n![Loaf](loaf.png) ![](lost.png)\n")
    change = EditRequest(path=str(tmp_path / "rye.md"), files_in=str(tmp_path))
    async with friends(tmp_path) as (ann, ben):

        async def edited(audience: str) -> str:
            page = await ann.items.service.publish(
                PublishRequest(text=text, kind=Kind.PAGE, audience=audience)
            )
            await reaches(ben, page)
            assert '"lost.png" is not attached' in (await ben.items.service.edit(page.id, change)).warnings[1]
            await settle()
            [picture] = (await seen(ann, page.id)).linked
            assert (picture.name, (await seen(ann, picture.id)).audience) == ("loaf.png", audience)
            return page.id

        await edited("trusted")
        page = await edited("public")
        before = (await seen(ben, page)).text
        await ben.items.service.edit(page, change)
        assert (await seen(ben, page)).text == before


@pytest.mark.slow
async def test_an_edit_of_an_item_that_has_left_the_machine_is_kept(browser: Browser, anna: Inside) -> None:
    item = await published(anna, "# Rye")
    _, page = await browser.send(f"/items/{item[:20]}{'a' * 10}{item[30:]}/edit", text="Emmer is old.")
    assert "Emmer is old." in page


@pytest.mark.slow
async def test_a_path_in_a_very_long_text_attaches_nothing(anna: Inside, tmp_path: Path) -> None:
    text, path = "![](passport.png)\n\n", tmp_path / "long.md"
    path.write_text(text + ("x" * 1023 + "\n") * (MAX_SHOWN_TEXT_BYTES // 1024), "utf-8")
    note = await anna.daemon.items.service.publish(PublishRequest(path=str(path)))
    (tmp_path / "passport.png").write_bytes(photo("PNG"))
    await anna.daemon.items.service.edit(note.item, EditRequest(text=text, files_in=str(tmp_path)))
    assert (await seen(anna.daemon, note.item)).linked == ()


@pytest.mark.slow
async def test_writer_and_reader_are_told_of_missing_pictures(browser: Browser) -> None:
    text = '![Plan "&lt;b&gt;"](../../plan.png) ![](sub/map.png) ![[pond.png|200]] ![Here](c.png)'
    text += " [[a/../../b]]\n\n```mermaid\ngraph TD\nA --> B\n```"
    _, page = await browser.get("/write")
    page = await submit(browser, page, ("c.png", photo("JPEG")), title="Trip", text=text, preview="1")
    warnings = html.fromstring(page).xpath("//p[@class='warning']/text()")
    assert warnings[-1].startswith('Readers will not see "../../plan.png", "sub/map.png" and "pond.png";')

    [shown] = html.fromstring(await submit(browser, page)).xpath("//article//*[@class='prose']")
    assert shown.text_content().count("Picture not available") == 3
    assert 'Picture not available: Plan "<b>"' in shown.text_content()
    assert [one.get("alt") for one in shown.iter("img")] == ["Here", "Diagram"]
    assert not shown.xpath(".//a[@href]"), "no page can be made in a folder called .."


@pytest.mark.slow
async def test_an_untitled_text_is_named_by_its_words_or_files(anna: Inside, browser: Browser) -> None:
    _, page = await browser.get("/write")
    files = [(name, name.encode()) for name in ("Rota.csv", "Keys.csv")]
    await submit(browser, page, *files, text="![Rota.csv](<Rota.csv>)\n\n![Keys.csv](<Keys.csv>)")
    await submit(browser, page, ("Plan.csv", b"1"))
    await submit(browser, page, text="![](map.png) %%Rye%%\n\n- **Ask** [Ida](https://example.org)")
    assert {"Rota.csv and Keys.csv", "Plan.csv", "Ask Ida"} <= set(await titles(anna))


@pytest.mark.slow
async def test_an_edit_keeps_the_line_ends_of_windows(anna: Inside, browser: Browser) -> None:
    item = await published(anna, "# Rye\r\n\r\nSalt.\r\n")
    await submit(browser, (await browser.get(f"/items/{item}/edit"))[1], text="# Rye\n\nWater.\n")
    assert (await seen(anna.daemon, item)).text == "# Rye\r\n\r\nWater.\r\n"
