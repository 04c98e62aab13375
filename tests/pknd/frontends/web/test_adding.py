"""Adding to a team in the browser: dropped files, new versions, templates, and the usual readers."""

import re
from pathlib import Path

import pytest
from lxml import html

from pkn_protocol.control.circles import CircleRequest
from pkn_protocol.control.readers import ReadersRequest
from pkn_protocol.control.summaries import ListFilter
from pknd.storage.store.sources.imports import import_roots
from pknd.storage.store.sources.source_files import all_sources
from tests.support.authoring import seen
from tests.support.confluence_exports import csv_export
from tests.support.documents import docx, zipped
from tests.support.folders import imported, write
from tests.support.inside import Inside
from tests.support.page import KEY, Browser, anna, browser, browser_of, part_of
from tests.support.settling import settle
from tests.support.uploads import Files, confirm, drop
from tests.support.wiki import change, wiki

__all__ = ["anna", "browser"]

LOGO = '<svg xmlns="http://www.w3.org/2000/svg" width="9" height="9"/>'
LEAVE = "# Leave\n\nAsk early.\n\n![logo](img/logo.svg)\n\n[Pay](https://old.example/hr/pay)\n\nTen days.\n"
BOOK: Files = {
    "book/leave.md": LEAVE,
    "book/hr/pay.md": "# Pay\n\nMonthly.\n",
    "book/hr/hours.md": "# Hours\n\nNine to five.\n",
    "book/hr/Travel.docx": docx("Take the train."),
    "book/idea.md": "---\ndraft: true\n---\n# Idea\n",
    "book/img/logo.svg": LOGO,
    "book/id_rsa": KEY,
    "book/scan.bin": b"\0\1\2" * 400_000,
}
NOTES = {f"notes/{name}.md": f"# {name}\n\nAll about {name}.\n" for name in ("Oven", "Resin", "Wax")}


async def places(person: Inside, audience: str = "aero") -> dict[str, str]:
    """Map "folder/title" to the item, and check that no two have the same."""
    items = person.daemon.items.service
    summaries = (await items.list_items(ListFilter(audience=audience, limit=100))).items
    listed = [await items.show(one.item, fetch=False, timeout_s=0, related=False) for one in summaries]
    found = {
        f"{(one.folder or '').rstrip('/')}/{one.name if one.kind == 'file' else one.title}": one.item
        for one in listed
    }
    assert len(found) == len(listed), [(one.folder, one.title) for one in listed]
    return found


async def assert_nothing_is_left(person: Inside, homes: Path) -> None:
    store = person.daemon.items.service._env.store
    paths = await store.read(lambda db: [*(one.path for one in all_sources(db)), *import_roots(db)])
    assert not [one for one in (*paths, *homes.rglob("*")) if "pkn-upload" in str(one)]


async def content(browser: Browser, item: str) -> bytes:
    async with browser.session.get(f"{browser.address}/items/{item}/content") as answer:
        return await answer.read()


@pytest.mark.slow
async def test_the_dropped_files_of_an_export_are_one_thing(tmp_path: Path) -> None:
    async with wiki(tmp_path, "Ann", "Ben") as (ann, ben), browser_of(ann.daemon) as anns:
        files = {name: data for name, data in csv_export().items() if "/" not in name} | {"New.md": "Wages"}
        for top in ("", "export/"):
            address, plan = await drop(
                anns, "circle=aero", {top + name: data for name, data in files.items()}
            )
            assert "Confluence CSV export" in plan and "pkn-upload" not in plan
            assert "pkn-upload" not in await confirm(anns, address)
            assert set(await places(ben)) == {"/Yard", "/Crane"}


@pytest.mark.slow
@pytest.mark.filterwarnings("ignore::aiohttp.BadContentDispositionHeader")
async def test_the_plan_has_files_with_any_name_and_says_what_safari_leaves_out(tmp_path: Path) -> None:
    names = ("a;b/Smith; Jones; Lee 2020.md", "a;b/100%3B Käse.md")
    async with wiki(tmp_path, "Ann") as (ann,), browser_of(ann.daemon) as browser:
        for agent, warns in (("Chrome/140.0", False), ("Version/26.0", True)):
            browser.session.headers["User-Agent"] = f"Mozilla/5.0 AppleWebKit/605.1 {agent} Safari/605.1"
            _, plan = await drop(browser, "circle=aero", {name: f"On {name}" for name in names})
            assert all(Path(name).name in plan for name in names) and (".pknignore" in plan) == warns


@pytest.mark.slow
async def test_notion_pages_that_came_as_plain_files_are_not_doubled(tmp_path: Path) -> None:
    async with wiki(tmp_path, "Ann") as (ann,), browser_of(ann.daemon) as anns:
        pages = {f"wiki/Mast {sign * 32}.md": f"# Mast {sign}" for sign in "ab"}
        # Beside as many notes the pages are plain files, as they always were in 0.4.0.
        notes = {f"wiki/{sign}.md": f"# Own {sign}" for sign in "ab"}
        await confirm(anns, (await drop(anns, "circle=aero", pages | notes))[0])
        before = await places(ann)
        await confirm(anns, (await drop(anns, "circle=aero", pages))[0])
        assert len(before) == 4 and await places(ann) == before


@pytest.mark.slow
async def test_a_dropped_folder_is_planned_imported_and_continued_by_a_newer_copy(tmp_path: Path) -> None:
    async with (
        wiki(tmp_path, "Ann", "Ben") as (ann, ben),
        browser_of(ann.daemon) as anns,
        browser_of(ben.daemon) as bens,
    ):
        address, plan = await drop(anns, "circle=aero", BOOK)
        assert (
            "Everyone in aero can read" in plan and "Only you can read 2 of them" in plan and "id_rsa" in plan
        )
        assert "pkn cannot show you, in 1 file" in plan and "Former address" in plan
        assert "pkn-upload" not in plan and not await places(ben)
        account = await confirm(anns, address, former="old.example", unshown="yes")
        assert not any(words in account for words in ("broken link", "missing picture", "pkn-upload"))
        assert "Not readable" not in account
        first = await places(ben)
        assert {"/Leave", "/hr/Pay"} <= set(first) and "/Idea" not in first
        assert first["/hr/Pay"] in (await seen(ben.daemon, first["/Leave"])).targets.values()
        assert await content(bens, first["/scan.bin"]) == BOOK["book/scan.bin"]
        await assert_nothing_is_left(ann, tmp_path)

        await change(ben, first["/Leave"], "Ask early", "Ask Ben")
        await settle()
        newer = {**BOOK, "book/leave.md": LEAVE.replace("Ten", "Thirty")}
        address, plan = await drop(anns, "circle=aero", newer)
        assert "1 new or changed" in plan and "newer versions of these" not in plan
        await confirm(anns, address)
        assert await places(ben) == first and len(await places(ann, "private")) == 1
        assert re.findall("Ask Ben|Thirty", (await seen(ben.daemon, first["/Leave"])).text or "") == [
            "Ask Ben",
            "Thirty",
        ]

        # Another folder of that name replaces nothing, unless the user says so.
        other = {"hr/pay.md": "# Pay rises\n\nIn May.\n", "hr/hours.md": "# Opening\n\nAt eight.\n"}
        address, plan = await drop(anns, "circle=aero", other)
        assert "newer versions of these" in plan
        assert "press Import again" in await confirm(anns, address, into="shop")
        assert "press Import again" not in await confirm(anns, address, into="shop")
        assert (await places(ben)).items() > first.items() and "/shop/Opening" in await places(ben)

        # The same files for other readers leave the team's pages alone.
        before = await places(ben)
        await confirm(anns, (await drop(anns, "", BOOK))[0])
        assert await places(ben) == before and "/book/Leave" in await places(ann, "private")

        scan, data = first["/scan.bin"], b"\0\3" * 600_000
        for one, name, why in ((bens, "scan.bin", "or an admin"), (anns, "scan.pdf", "another format")):
            address, question = await drop(one, f"item={scan}", {name: b"\0"})
            assert why in question and (await one.send(address, do="version"))[0] == 422
            await one.send(address, do="cancel")
        address, question = await drop(anns, f"item={scan}", {"scan.bin": b""})
        assert "It is empty" in question and (await anns.send(address, do="version"))[0] == 422
        await anns.send(address, do="cancel")
        address, plan = await drop(anns, "circle=aero", {**BOOK, "book/scan.bin": b""})
        assert "the upload is empty" in plan.lower()
        await anns.send(address, do="cancel")
        address, _ = await drop(anns, f"item={scan}", {"scan (2).bin": data})
        assert "new version is saved" in (await anns.send(address, do="version"))[1]
        await settle()
        assert await content(bens, scan) == data and await places(ben) == before

        await anns.send("/circles/role", name="aero", person="Ben", role="reader")
        await settle()
        assert "You are a reader" in (await drop(bens, "circle=aero", other))[1]
        assert "/import" not in (await bens.get("/circle?name=aero"))[1]
        for person in (ann, ben):
            await assert_nothing_is_left(person, tmp_path)


@pytest.mark.slow
async def test_a_zip_is_continued_by_a_newer_copy(anna: Inside, browser: Browser, tmp_path: Path) -> None:
    await anna.daemon.social.circles.create("aero", CircleRequest())
    for more in ({}, {"notes/Wax.md": "# Wax\n\nAll about Wax, and polish.\n"}):
        await confirm(
            browser, (await drop(browser, "circle=aero&path=/shop", {"a.zip": zipped(NOTES | more)}))[0]
        )
        found = await places(anna)
        assert len(found) == 3 and all(one.startswith("/shop/") for one in found)
    assert "polish" in ((await seen(anna.daemon, found[max(found)])).text or "")
    await assert_nothing_is_left(anna, tmp_path)


@pytest.mark.slow
async def test_a_page_taken_from_the_team_does_not_return_with_the_next_copy_of_its_folder(
    anna: Inside, browser: Browser, tmp_path: Path
) -> None:
    await anna.daemon.social.circles.create("aero", CircleRequest())
    # In an empty team, the folder's pages would land at the top.
    await confirm(browser, (await drop(browser, "circle=aero&path=/shop", NOTES))[0])
    rules = {f"rules/{name}.md": f"# {name}\n\nOn {name}.\n" for name in ("Pay", "Keys", "Hours", "Leave")}
    await confirm(browser, (await drop(browser, "circle=aero", rules))[0])
    await anna.daemon.social.circles.create("board", CircleRequest())
    for title, to in (("Pay", "board"), ("Keys", "private")):
        moving = ReadersRequest(to, confirmed=True)
        await anna.daemon.items.audience_changer.change((await places(anna))[f"/rules/{title}"], moving)
    found = await places(anna)
    account = await confirm(browser, (await drop(browser, "circle=aero", rules))[0])
    assert account.count("moved to other readers") == 2 and await places(anna) == found
    await assert_nothing_is_left(anna, tmp_path)


@pytest.mark.slow
async def test_bad_and_forgotten_uploads_leave_nothing(
    anna: Inside, browser: Browser, tmp_path: Path, monkeypatch
) -> None:
    address, _ = await drop(browser, "", {"../../up.md": "# Up", "./up.md": "# Twin"})
    assert sorted(one.name for one in next(tmp_path.rglob("pkn-upload-*")).iterdir()) == ["up-2.md", "up.md"]
    await browser.send(address, do="cancel")
    assert (await browser.get(address))[0] == 404
    assert "too old" in (await drop(browser, "", NOTES, token="stale"))[1]
    assert "No file was chosen" in (await drop(browser, "", {}))[1]
    assert "name of a file" in (await drop(browser, "", {"a": "x", "a/b": "y"}))[1]
    monkeypatch.setattr("pknd.frontends.web.imports.uploads.MAX_BYTES", 40)
    assert "at most" in (await drop(browser, "", NOTES))[1]
    await drop(browser, "", {"forgotten.md": "# Forgotten"})
    await anna.daemon.frontends.browser.stop()
    await assert_nothing_is_left(anna, tmp_path)


async def form_at(browser: Browser, address: str) -> tuple[str, dict[str, str]]:
    form = part_of((await browser.get(address))[1], "editor")
    return form.action, {name: value.lstrip("\n") for name, value in form.form_values()}


@pytest.mark.slow
async def test_templates_and_copies_stay_in_the_team_with_their_pictures(tmp_path: Path) -> None:
    files = {"hr/minutes.md": "# Minutes template\n\n![logo](logo.svg)\n\n## Agenda\n", "hr/logo.svg": LOGO}
    async with wiki(tmp_path, "Ann", "Ben") as (ann, ben), browser_of(ben.daemon) as bens:
        await imported(ann, write(tmp_path / "book", files), audience="aero", pages=True)
        await settle()
        template, logo = [(await places(ben))[one] for one in ("/hr/Minutes template", "/hr/logo.svg")]
        async with browser_of(ann.daemon) as anns:
            await anns.send(f"/items/{template}/template", wanted="yes")
        await settle()
        view = (await bens.get("/templates?circle=aero&path=/meetings"))[1]
        assert ".templates" not in view
        for address, place in (
            (part_of(view, "templates").xpath(".//a/@href")[0], r"/meetings/Minutes \d{4}-"),
            (f"/items/{template}/cut", "/hr/Copy of Minutes template"),
        ):
            action, fields = await form_at(bens, address)
            await bens.send(action, **fields)
            await settle()
            [made] = [item for name, item in (await places(ann)).items() if re.match(place, name)]
            shown = await seen(ann.daemon, made)
            assert (shown.kind, (shown.text or "").strip()) == ("page", f"![logo](pkn:{logo})\n\n## Agenda")
        await bens.send(f"/items/{template}/template", wanted="no")
        assert "no templates yet" in (await bens.get("/templates?circle=aero"))[1]


@pytest.mark.slow
async def test_new_things_go_to_the_team_that_the_user_is_in(anna: Inside, browser: Browser) -> None:
    async def readers() -> set[str]:
        views = [html.fromstring((await browser.get(one))[1]) for one in ("/write", "/bookmarks", "/folders")]
        return {form.fields["to"] for view in views for form in view.forms if "to" in form.fields}

    for name in ("aero", "board"):
        await anna.daemon.social.circles.create(name, CircleRequest())
    assert await readers() == {"private"}
    for address, wanted in (
        ("/circle?name=board", "board"),
        ("/circle?name=aero", "aero"),
        ("/mine", "private"),
    ):
        await browser.get(address)
        await browser.get("/search?q=resin")
        assert await readers() == {wanted}


@pytest.mark.slow
@pytest.mark.parametrize("tree", ["circle=aero", ""])
async def test_a_folder_shows_the_name_that_was_typed_for_its_import(tmp_path: Path, tree: str) -> None:
    async with wiki(tmp_path, "Ann") as (ann,), browser_of(ann.daemon) as browser:
        address, _ = await drop(browser, tree, {"book/README.md": "# Welcome\n\nHello.\n"})
        await confirm(browser, address, into="Handbook")
        assert "Open Handbook" in await confirm(browser, address, into="Handbook")
