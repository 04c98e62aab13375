"""Making, trashing and restoring folders in the browser, and an import on the team's home."""

import re
from contextlib import AsyncExitStack
from pathlib import Path

import pytest
from PIL import Image

from pkn_protocol.control.circles import CircleRequest
from pkn_protocol.control.collections import TreeRequest
from pkn_protocol.control.items import EditRequest, PublishRequest
from pkn_protocol.control.kinds import Kind
from pkn_protocol.control.roles import RoleRequest
from pkn_protocol.control.sign_offs import SignRequest
from pkn_protocol.control.work import RetractRequest
from pkn_protocol.records.folder_names import readable_name
from pkn_protocol.records.ids import cid_text
from pknd.base.errors import DomainError
from tests.support.authoring import seen
from tests.support.folders import imported, items, write
from tests.support.harness import running
from tests.support.inside import Inside
from tests.support.inside_node import Background, InsideNode
from tests.support.live import editor
from tests.support.machines import another_machine, join, meet
from tests.support.page import Browser, browser_of, part_of
from tests.support.settling import settle
from tests.support.sharing import rows
from tests.support.wiki import change, wiki

HR = "circle=aero&path=/hr"


async def add(person: Inside, text: str, folder: str = "hr", kind: Kind = Kind.PAGE, to: str = "aero") -> str:
    made = await person.daemon.items.service.publish(
        PublishRequest(text=f"# {text}\n", kind=kind, audience=to, folder=folder)
    )
    await settle()
    return made.item


async def titles(person: Inside, circle: str | None = "aero") -> set[str]:
    await settle()
    return {one.title for one in (await person.daemon.items.collections.tree(TreeRequest(circle))).entries}


async def value(browser: Browser, address: str, name: str) -> str:
    [found] = re.findall(f'name="{name}" value="(.*?)"', (await browser.get(address))[1])
    return str(found)


async def trash(browser: Browser, folder: str = HR) -> None:
    address = f"/folder/trash?{folder}"
    assert (await browser.send(address, shown=await value(browser, address, "shown")))[0] == 200
    await settle()


async def restore(browser: Browser) -> None:
    key = await value(browser, "/trash", "key")
    status, view = await browser.send("/folder/restore", key=key)
    if "Share it again?" in view:
        [shown] = re.findall('name="shown" value="(.*?)"', view)
        status, _ = await browser.send("/folder/restore", key=key, shown=shown)
    assert status == 200
    await settle()


async def erasing(browser: Browser) -> str:
    [address] = re.findall('href="(/folder/erase.*?)"', (await browser.get("/trash"))[1])
    return str(address)


async def changes(browser: Browser) -> list[str]:
    await settle()
    lines = part_of((await browser.get("/circle?name=aero"))[1], "changes").iterfind(".//li/div")
    return [" ".join(one.text_content().split()) for one in lines]


def test_a_folders_name_reads_as_words() -> None:
    names = {"communities-of-practice": "Communities of practice", "it": "IT", "about-us": "About us"}
    names |= {"hr_faqs": "HR FAQs", "2026-01-05-offsite": "2026-01-05 offsite", "e-mail": "E-mail"}
    names |= {"über-uns": "Über uns"} | {one: one for one in ("iOS-apps", "node.js", "_drafts", "会议", "")}
    assert {one: readable_name(one) for one in names} == names


@pytest.mark.slow
async def test_a_folder_is_made_trashed_and_restored_in_each_kind_of_tree(tmp_path: Path) -> None:
    async with wiki(tmp_path, "Ann", "Ben") as (ann, ben), browser_of(ann.daemon) as browser:
        await ann.daemon.social.circles.new_section("board", "aero", CircleRequest(people=("Ben",)))
        for circle, reader in ((None, ann), ("aero", ben), ("board", ben)):
            tree = f"circle={circle or ''}"
            assert "No pages yet" in (await browser.send(f"/folder/new?{tree}", name="Q1/Q2 #private"))[1]
            for name in ("q1/q2 #PRIVATE", " ", ".."):
                assert (await browser.send(f"/folder/new?{tree}", name=name))[0] in (400, 409)
            plan = await add(ann, "Plan", "Q1-Q2 #private/deep", to=circle or "trusted")
            await trash(browser, f"{tree}&path=/Q1-Q2 %23private")
            assert not await titles(reader, circle) and (await seen(reader.daemon, plan)).trashed
            assert "Q1/Q2 #private</bdi>" in (await browser.get("/trash"))[1]
            assert ">Restore</button>" in (await browser.get(f"/items/{plan}"))[1]
            await restore(browser)
            assert await titles(reader, circle) == {"Q1/Q2 #private", "Plan"}


@pytest.mark.slow
async def test_a_new_folder_is_no_page(tmp_path: Path) -> None:
    async with wiki(tmp_path, "Ann", "Ben") as (ann, ben), browser_of(ben.daemon) as browser:
        await ann.daemon.items.collections.folders.create("aero", "/", "hr")
        await settle()
        assert "made the folder" in (await browser.get("/"))[1]
        assert await changes(browser) == ["hr New Ann made the folder"]
        assert "An empty folder" in (await browser.get(f"/folder/trash?{HR}"))[1]
        await add(ann, "Pay")
        assert ">1 page<" in (await browser.get(f"/folder/trash?{HR}"))[1]
        await trash(browser)
        assert "Show 1 page<" in (await browser.get("/trash"))[1]
        assert (await changes(browser))[0].endswith("You moved 1 page to the trash")


@pytest.mark.slow
async def test_a_writer_trashes_only_what_they_saw_and_may_move(tmp_path: Path) -> None:
    async with wiki(tmp_path, "Ann", "Ben") as (ann, ben), browser_of(ben.daemon) as browser:
        leave, pay, old = [await add(ann, text) for text in ("Leave\n\nTen days.", "Pay", "Old")]
        await add(ann, "Memo", kind=Kind.NOTE)
        Image.new("RGB", (4, 4)).save(file := tmp_path / "map.png")
        picture = await ben.daemon.items.service.publish(
            PublishRequest(str(file), title="Map", audience="aero", folder="hr")
        )
        await settle()
        await add(ann, f"Office\n\n![](pkn:{picture.item}) [[Pay]]", "hr2")
        await ann.daemon.items.sign_offs.approve(pay, SignRequest((pay,)))
        await ann.daemon.items.service.retract(old, trash=True)
        await settle()
        shown = await value(browser, f"/folder/trash?{HR}", "shown")
        await add(ann, "Door\n\nSay qqsesame.")
        plan = (await browser.send(f"/folder/trash?{HR}", shown=shown))[1]
        for words in (
            "changed meanwhile",
            "3 pages",
            "1 other page",
            "1 page with sign",
            "“Office” shows",
            "Only its author",
        ):
            assert words in plan

        await ann.stop()
        await trash(browser)
        await ben.stop()
        await ann.start()
        await change(ann, leave, "Ten", "Twenty")
        await add(ann, "New")
        await ben.start()
        await meet(ann, ben)
        staying = {"Leave", "New", "Memo", "Map", "Office"}
        assert await titles(ann) == await titles(ben) == staying

        async with browser_of(ann.daemon) as hers:
            assert "HR Ben moved 2 pages to the trash" in await changes(hers)
            async for _ in ann.daemon.items.service.retract_all(
                RetractRequest(words="qqsesame", circle="aero")
            ):
                pass
            await restore(hers)
            assert await titles(ben) == {*staying, "Pay", "Door"}
            assert "Approved" in (await hers.get(f"/items/{pay}"))[1]


@pytest.mark.slow
async def test_an_import_is_one_entry_and_only_a_changed_file_leaves_the_trash(tmp_path: Path) -> None:
    files = {f"hr/{n}.md": f"# Rule {n}\n\nBe kind.\n" for n in range(20)} | {"hr.md": "# People\n"}
    async with wiki(tmp_path, "Ann", "Ben") as (ann, ben), browser_of(ben.daemon) as browser:
        await add(ann, "Earlier", "")
        await imported(ann, write(tmp_path / "book", files), audience="aero", pages=True, folder_names=True)
        assert await changes(browser) == ["People Ann imported 21 pages", "Earlier New Ann added it"]
        await trash(browser)
        book = write(tmp_path / "book", {"hr/3.md": "# Rule 3\n\nBe quick.\n"})
        await imported(ann, book, audience="aero", pages=True, folder_names=True)
        assert await titles(ben) == {"Earlier", "Rule 3"}
        await restore(browser)
        assert (await changes(browser))[:2] == [
            "People You restored 20 pages from the trash",
            "Rule 3 Ann edited it · what changed",
        ]


@pytest.mark.slow
async def test_own_notes_are_in_the_trash_of_both_machines_until_they_are_deleted(tmp_path: Path) -> None:
    laptop = another_machine(ann := Inside("Ann", tmp_path))
    async with ann.running(), browser_of(ann.daemon) as browser, AsyncExitStack() as stack:
        await join(laptop, ann)
        await stack.enter_async_context(laptop.running())
        await meet(laptop, ann)
        await add(ann, "Diary", kind=Kind.NOTE, to="private")
        recipe = await add(ann, "Recipe", kind=Kind.NOTE, to="public")
        await trash(browser, "path=/hr")
        assert not await titles(laptop, None)
        await browser.send(f"/items/{recipe}/erase", sure="yes")
        await restore(browser)
        assert await titles(laptop, None) == {"Diary"}
        await trash(browser, "path=/hr")
        assert "Diary</" not in (await browser.get("/search?q=diary"))[1]
        address = await erasing(browser)
        await browser.send(address, sure="yes", shown=await value(browser, address, "shown"))
        await settle()
        assert not await laptop.daemon.items.collections.folders.list_trashed(None)


@pytest.mark.slow
async def test_an_admin_erases_a_folder_and_a_reader_changes_none(tmp_path: Path) -> None:
    async with (
        wiki(tmp_path, "Ann", "Ben") as (ann, ben),
        browser_of(ann.daemon) as hers,
        browser_of(ben.daemon) as his,
    ):
        pay, leave, _ = await add(ben, "Pay"), await add(ben, "Leave"), await add(ann, "Keys")
        async with editor(ben, pay) as typist:
            await settle()
            typist.type("unsaved")
            await settle()
            await trash(hers)
            assert typist.last["ended"]["reason"] == "trashed"
        await restore(hers)
        async with editor(ben, pay) as typist:
            await settle()
            assert typist.words == ["unsaved"]
        await trash(hers)
        address, key = await erasing(hers), await value(hers, "/trash", "key")
        shown = await value(hers, address, "shown")
        assert "Only an admin" in (await his.send(address, sure="yes", shown=shown))[1]
        await change(ben, leave, "Leave", "Holidays")
        await settle()
        await ann.daemon.social.roles.set_role("aero", RoleRequest("Ben", "reader", yes=True))
        await settle()
        for act in ("new", "trash", "restore"):
            assert (await his.send(f"/folder/{act}?{HR}", name="Mine", key=key))[0] == 403
        assert "Erase for good?" in (await hers.send(address, sure="yes", shown=shown))[1]
        await hers.send(address, sure="yes", shown=await value(hers, address, "shown"))
        assert await titles(ben) == {"Holidays"} and (await seen(ben.daemon, pay)).ended
        assert "The trash is empty" in (await his.get("/trash"))[1]


@pytest.mark.slow
async def test_no_edit_hides_in_an_import_or_a_restored_folder(tmp_path: Path) -> None:
    async with wiki(tmp_path, "Ann", "Ben") as (ann, ben), browser_of(ann.daemon) as browser:

        async def news(since: int) -> list[str]:
            await settle()
            collections = ben.daemon.items.collections
            told = await collections.recent_changes(TreeRequest("aero"), since=since, skip=0, limit=9)
            return [one.action for one in told.entries]

        for text, acts in (("Be kind.", ["imported"]), ("Be quick.", ["edited"] * 4)):
            visit = ben.env.now()
            book = write(tmp_path / "book", {f"hr/{n}.md": f"# Rule {n}\n\n{text}\n" for n in range(4)})
            await imported(ann, book, audience="aero", pages=True, folder_names=True)
            assert await news(visit) == acts
        await trash(browser)
        await restore(browser)
        assert await news(visit) == ["restored", *acts]


@pytest.mark.slow
async def test_only_tools_that_nobody_wants_stay_out_of_a_team(tmp_path: Path) -> None:
    names = (
        "package.json",
        "Dockerfile",
        "deploy.sh",
        "tox.ini",
        "demo/Gemfile",
        "demo/Rakefile",
        "seo/CNAME",
    )
    files = {one: f"echo {one}" for one in names} | {"guide.md": "[Run](deploy.sh) with [[tox.ini]]."}
    async with wiki(tmp_path, "Ann") as (ann,):
        book = write(tmp_path / "book", files)
        for pages, held in ((True, 6), (False, 8), (True, 8)):
            report = await imported(ann, book, audience="aero", pages=pages)
            assert len(await items(ann)) == held and not report["gone"]


@pytest.mark.slow
async def test_a_note_in_the_trash_keeps_a_picture_that_gets_fewer_readers(tmp_path: Path) -> None:
    (notes := tmp_path / "notes").mkdir()
    Image.new("RGB", (4, 4)).save(notes / "map.png")
    (notes / "tour.md").write_text("# Tour\n\n![](map.png)\n")
    async with (ann := Inside("Ann", tmp_path)).running() as daemon, browser_of(daemon) as browser:
        await imported(ann, notes, audience="public")
        [tour] = rows(ann, "SELECT item FROM item_state WHERE NOT attached")
        [public] = rows(ann, "SELECT item FROM item_state WHERE attached")
        diary = await add(ann, f"Diary\n\n![](pkn:{cid_text(public[0])})", kind=Kind.NOTE, to="private")
        await trash(browser, "path=/hr")
        await daemon.items.service.retract(cid_text(tour[0]))
        assert "Diary" not in await titles(ann, None)
        await restore(browser)
        [picture] = re.findall(r"pkn:(\w+)", (await seen(daemon, diary)).text or "")
        assert (await seen(daemon, picture)).audience == "private"


@pytest.mark.slow
async def test_a_folder_moves_whole_and_merges_only_after_a_yes(tmp_path: Path) -> None:
    async with wiki(tmp_path, "Ann") as (ann,), browser_of(ann.daemon) as browser:
        await add(ann, "Leave")
        await add(ann, "Minutes", "archive")

        async def move(path: str, **typed: str) -> str:
            address = f"/move?circle=aero&path={path}"
            [form] = part_of((await browser.get(address))[1], "main").forms
            return (await browser.send(address, **dict(form.form_values()) | typed))[1]

        async def folders() -> set[str]:
            return {
                one.path for one in (await ann.daemon.items.collections.tree(TreeRequest("aero"))).folders
            }

        await move("/hr", new="Archive")
        assert "would merge" not in await move("/archive/hr", title="People")
        assert await folders() == {"/archive", "/archive/hr"}
        await move("/archive/hr", place="to=aero&path=/")
        assert "cannot be a folder" in await move("/hr", name="..")
        assert "inside itself" in await move("/hr", new="People")
        await ann.daemon.social.circles.new_section("board", "aero", CircleRequest())
        assert "is a restricted section" in await move("/hr", new="Board")
        _, page = await browser.send("/write", text="Salaries", to="aero", folder="board/pay")
        assert "is a restricted section" in page and "Salaries" in page
        assert "is a restricted section" in await move("/hr", name="board")
        assert "merges the folder" not in await move("/hr", place="to=board&path=/")
        await add(ann, "Pay", to="board")
        assert "merges the folder" in await move("/hr", place="to=board&path=/")
        assert "would merge" in await move("/hr", name="Archive")
        assert "would merge" in await move("/hr", name="", merge="/archive")
        assert await folders() == {"/archive", "/hr"}
        await move("/hr", name="archive", merge="/archive")
        assert await folders() == {"/archive"} and await titles(ann) == {"Leave", "Minutes"}


@pytest.mark.slow
def test_no_entrance_makes_a_folder_that_looks_like_a_section(tmp_path: Path) -> None:
    ann = InsideNode("Ann", tmp_path)
    note = tmp_path / "pay.md"
    note.write_text("# Pay\n")

    async def make_folder(parent: str, name: str) -> str:
        async with browser_of(ann.inside.daemon) as browser:
            return (await browser.send(f"/folder/new?circle=aero&path={parent}", name=name))[1]

    with running(ann):
        ann.pkn("team", "new", "aero")
        page = ann.publish("# Leave\n", "--to", "aero", "--folder", "hr")
        ann.publish("# Menu\n", "--to", "aero", "--folder", "canteen")
        Background.current().run(
            ann.inside.daemon.social.circles.new_section("board", "aero", CircleRequest())
        )
        assert "is a restricted section" in Background.current().run(make_folder("/", " Board "))
        for command in [
            ("publish", str(note), "--to", "aero", "--folder", "board/pay"),
            ("move", page, "Board"),
            ("move", "hr/", "board/", "--team", "aero"),
            ("move", "hr/", "board/"),
        ]:
            assert "is a restricted section" in ann.run(*command).stderr, command
        own = ann.publish("# Bonus\n", "--to", "private")
        write(tmp_path / "wiki", {"salaries.md": "# Salaries\n"})
        write(tmp_path / "hr", {"hours.md": "# Hours\n"})
        for command in [
            ("move", own, "--folder", "board", "--to", "aero", "--yes"),
            ("import", str(tmp_path / "wiki"), "--to", "aero", "--folder", "board", "--yes"),
            ("import", str(tmp_path / "hr"), "--to", "aero", "--folder", "hr", "--yes"),
            ("import", str(tmp_path / "hr"), "--to", "aero", "--folder", "board", "--yes"),
        ]:
            done = ann.run(*command)
            assert ("is a restricted section" in done.stdout + done.stderr) == ("board" in command), done
        edit = ann.inside.daemon.items.service.edit(page, EditRequest(text="# Pay\n", folder="board"))
        with pytest.raises(DomainError, match="is a restricted section"):
            Background.current().run(edit)

        assert "is a restricted section" not in Background.current().run(make_folder("/hr", "Board"))
        ann.pkn("publish", str(note), "--to", "board", "--folder", "board")
        tree = Background.current().run(ann.inside.daemon.items.collections.tree(TreeRequest("aero")))
        assert {one.path for one in tree.folders} == {"/canteen", "/hr", "/hr/Board"}


@pytest.mark.slow
@pytest.mark.parametrize("moved", ["page", "folder"])
async def test_sharing_finds_a_typed_folder_and_refuses_a_section(tmp_path: Path, moved: str) -> None:
    async with wiki(tmp_path, "Ann") as (ann,), browser_of(ann.daemon) as browser:
        await add(ann, "Minutes", "old-minutes")
        await ann.daemon.social.circles.new_section("board", "aero", CircleRequest())
        item = await add(ann, "Pay", to="board")
        address = f"/items/{item}/readers" if moved == "page" else "/folder/readers"
        typed = {"circle": "board", "path": "/hr", "to": "aero"}
        _, page = await browser.send(address, **typed, folder="Board")
        assert "is a restricted section" in page and 'name="folder" value="Board"' in page
        _, page = await browser.send(address, **typed, folder="Old minutes")
        [yes] = part_of(page, "main").xpath(".//*[@name='plan']/@value")
        await browser.send(address, **typed, folder="Old minutes", plan=yes)
        tree = await ann.daemon.items.collections.tree(TreeRequest("aero"))
        assert [one.path for one in tree.folders] == ["/old-minutes"] and "Pay" in await titles(ann)


@pytest.mark.slow
async def test_an_imported_folder_has_its_name_and_counts_until_it_is_erased(tmp_path: Path) -> None:
    files = {
        "SUMMARY.md": "* [Home](README.md)\n* [Pay](pay.md)\n",
        "README.md": "# Home\n\nWelcome.\n",
        "pay.md": "# Pay\n",
        "rates.csv": "a,b\n1,2\n",
    }
    async with wiki(tmp_path, "Ann") as (ann,), browser_of(ann.daemon) as browser:
        await imported(ann, write(tmp_path / "book", files), audience="aero", folder="hr")
        await trash(browser)
        assert "3 pages and 1 file" in part_of((await browser.get("/trash"))[1], "main").text_content()
        plan = part_of((await browser.get(await erasing(browser)))[1], "main").text_content()
        assert "The folder “HR” holds 3 pages and 1 file." in plan
