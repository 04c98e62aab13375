"""Documents and the markup of other wikis are read in the browser, and become pages."""

import re
import shutil
from pathlib import Path

import pytest

from pkn_protocol.control.folders import FollowRequest
from pkn_protocol.control.items import ItemDetail, PublishRequest
from pkn_protocol.control.kinds import Kind
from pknd.base.errors import DomainError
from tests.support.authoring import seen
from tests.support.documents import handbook, word_file
from tests.support.folders import imported, items, write
from tests.support.inside import Inside
from tests.support.page import browser_of, part_of
from tests.support.photos import photo
from tests.support.settling import settle
from tests.support.wiki import CIRCLE, change, wiki

pytestmark = pytest.mark.usefixtures("imports_for_friends")

PNG = photo("PNG")
DOKUWIKI: dict[str, str | bytes] = {
    "conf/acl.auth.php": "* @ALL 0\n* @user 8\nboard:* @user 0\nboard:* @board 8\nboard:open @user 1\n",
    "data/pages/start.txt": "====== Club ======\n[[tools:Big Drill#Use|drill]] {{:logo.png?20}}((Mind.))\n",
    "data/pages/tools/big_drill.txt": "====== Drill ======\n^ A ^ B ^\n| | x |\n\n[[..:start]] {{tag>a}}\n",
    "data/pages/board/pay.txt": "====== Pay ======\nqqpay\n",
    "data/pages/board/open.txt": "====== Open ======\nMinutes\n",
    "data/attic/gone.1397827527.txt": "qqattic\n",
    "data/media/logo.png": PNG,
    "data/media/board/scan.png": photo("JPEG"),
}


async def titled(one: Inside, title: str) -> ItemDetail:
    [found] = [item for item in (await items(one))[title] if item.kind == "page"]
    return await seen(one.daemon, found.item)


@pytest.mark.slow
async def test_a_word_file_becomes_a_page_that_its_changes_continue(tmp_path: Path) -> None:
    files: dict[str, str | bytes] = {
        "rules.docx": handbook("End", PNG),
        "diary.md": "---\nprivate: true\n---\n[wages](wages.docx) [saved](saved.html)",
        "saved.html": '<a href="wages.html">more</a>',
        "wages.html": "<p>qqwage</p>",
        "wages.docx": handbook("qqwage", photo("JPEG")),
        "a.html": '<title>A</title><a href="b.html">b</a><p hidden>qq</p>',
        "b.html": '<title>B</title><a href="a.html">a</a>',
    }
    folder = write(tmp_path / "in", files)
    async with wiki(tmp_path, "Ann", "Ben") as (ann, ben):
        first = await imported(ann, folder / "rules.docx", audience=CIRCLE, allows_secrets=True)
        assert "hidden text" in str(first["notes"])
        summary = await imported(ann, folder, audience=CIRCLE, pages=True, allows_secrets=True)
        await settle()
        [warning] = [one for one in summary["notes"] if "hidden text" in str(one)]
        assert warning["path"] == str(folder / "a.html") and not summary["failed"]
        assert not [title for title in await items(ben) if "wages" in title]
        rules, a = await titled(ben, "Rules"), await titled(ben, "A")
        assert rules.text and "2. Sweep" in rules.text and "| Monday |  | Ida |" in rules.text
        assert "qq" not in f"{rules.text}{a.text}" and a.targets["b.html"] == (await titled(ben, "B")).item
        assert sorted(one.title.rpartition(".")[2] for one in rules.linked) == ["docx", "png"]
        assert (await imported(ann, folder, audience=CIRCLE))["imported"] == 0

        await change(ben, rules.item, "Lock up", "Lock both doors")
        await settle()
        write(folder, {"rules.docx": handbook("The end", PNG)})
        assert (await imported(ann, folder, audience=CIRCLE))["imported"] == 2
        await settle()
        later = await titled(ben, "Rules")
        assert later.item == rules.item and re.search("(?s)both doors.*The end", later.text or "")

        write(folder, {"rules.docx": handbook("Finis", PNG)})
        wanted = PublishRequest(path=str(folder / "rules.docx"))
        made = await ann.daemon.items.service.publish(wanted)
        await settle()
        last = await titled(ben, "Rules")
        assert made.item == rules.item and any("hidden text" in one for one in made.warnings)
        assert re.search("(?s)both doors.*Finis", last.text or "") and len(last.linked) == 2
        assert len(set(last.targets.values()) & set(rules.targets.values())) == 1
        assert (await ann.daemon.items.service.publish(wanted)).unchanged


@pytest.mark.slow
async def test_a_colleague_reads_documents_and_makes_a_page_of_one(tmp_path: Path) -> None:
    prices = "Stück;Preis für Käse\r\nMüsli;1,50 €\r\n"
    folder = write(
        tmp_path / "in", {"rules.docx": handbook("End", PNG), "prices.csv": prices.encode("cp1252")}
    )
    async with wiki(tmp_path, "Ann", "Ben") as (ann, ben), browser_of(ben.daemon) as browser:
        rules, table = [
            await ann.daemon.items.service.publish(
                PublishRequest(path=str(folder / name), audience=CIRCLE, secret=True)
            )
            for name in ("rules.docx", "prices.csv")
        ]
        await settle()
        assert any("hidden text" in one for one in rules.warnings)
        assert "<td>Müsli</td><td>1,50 €</td>" in (await browser.get(f"/items/{table.item}"))[1]
        for view in [
            await browser.get(f"/items/{rules.item}"),
            await browser.send(f"/items/{rules.item}/page"),
        ]:
            note = part_of(view[1], "note")
            assert note.xpath(".//ol[@start=2]/li") and note.xpath(".//s") and note.xpath(".//td[.='Ida']")
            assert "qq" not in note.text_content()
            async with browser.session.get(browser.address + note.xpath(".//img/@src")[0]) as picture:
                assert picture.content_type == "image/png"
        await browser.send(f"/items/{rules.item}/page")
        await settle()
        assert rules.item in (await titled(ann, "Rules")).targets.values()


@pytest.mark.slow
async def test_a_covered_picture_is_not_shared_without_a_yes(tmp_path: Path) -> None:
    shapes = '<v:imagedata r:id="a.png"/><v:rect style="position:absolute"/>'
    guide = word_file(f"<w:p><w:r><w:pict>{shapes}</w:pict></w:r></w:p>", {"a.png": PNG})
    folder, ann = write(tmp_path / "in", {"a.md": "# A"}), Inside("Ann", tmp_path)
    async with ann.running() as daemon:
        async for _ in daemon.import_export.folders.follow(FollowRequest(str(folder), None, 0.5, pages=True)):
            pass
    write(folder, {"guide.docx": guide})
    async with ann.running() as daemon:
        await settle()
        assert "a shape may cover" in repr((await daemon.import_export.folders.list_folders()).folders[0])
        with pytest.raises(DomainError, match=r"guide\.docx: a shape"):
            await daemon.items.service.publish(PublishRequest(str(folder / "guide.docx"), kind=Kind.PAGE))
        assert set(await items(ann)) == {"A"}
        assert (await imported(ann, folder, pages=True))["imported"] == 0
        for dry_run in (True, False):
            summary = await imported(ann, folder, pages=True, dry_run=dry_run, allows_secrets=True)
            assert summary["imported"] == 3 and "guide.docx" in summary["cautions"][0]["path"]
            assert str(summary).count("picture 1") == 1
        await settle(seconds=30)
        assert not (await daemon.import_export.folders.list_folders()).folders[0].failed


@pytest.mark.slow
async def test_the_plan_tells_of_cropped_pictures_and_of_all_that_a_page_lacks(tmp_path: Path) -> None:
    shapes = '<v:imagedata r:id="a.png" cropleft=".5"/><v:imagedata r:id="b.emf"/>'
    guide = word_file(f"<w:p><w:r><w:pict>{shapes}</w:pict></w:r></w:p>", {"a.png": PNG, "b.emf": b"EMF"})
    folder = write(tmp_path / "in", {"guide.docx": guide, "form.html": '<p>Owner <input value="Ida">'})
    async with wiki(tmp_path, "Ann") as (ann,):
        plan = await imported(ann, folder, audience=CIRCLE, pages=True, dry_run=True, allows_secrets=True)
        assert "cropped from pictures" in str(plan["notes"]) and '"Ida"' in str(plan["notes"])
        assert {Path(one["path"]).name for one in plan["notes"]} == {"form.html", "guide.docx"}
        account = plan["account"]
        assert (account["pictures"], account["dead_pictures"]) == (1, 1)
        assert sorted(one["names"][0] for one in account["omissions"]) == ['form.html ("Ida")', "guide.docx"]
        wanted = PublishRequest(path=str(folder / "guide.docx"), audience=CIRCLE, kind=Kind.PAGE, secret=True)
        assert "lacks 1 picture" in str((await ann.daemon.items.service.publish(wanted)).warnings)


@pytest.mark.slow
@pytest.mark.needs("pandoc")
async def test_the_markup_of_other_wikis_becomes_linked_pages(tmp_path: Path) -> None:
    others = {
        "docs/index.rst": "Guide\n=====\n\n:ref:`tools`\n\n.. toctree::\n\n   setup\n\n"
        ".. note:: Mind.\n\n.. qq\n",
        "docs/setup.rst": "Setup\n=====\n\n.. _tools:\n\nYour tools\n----------\n",
        "book/a.adoc": "= Manual\n\nxref:mesh[]\n\nifdef::staff[]\nqq\nendif::[]\n\ninclude::b.adoc[]\n",
        "book/b.adoc": '[id="mesh_{context}"]\n= Filter\n\nRinse.\n',
        "wiki/Main Page.mediawiki": "[[help_desk|Ask]] {{Note|Mind}}",
        "wiki/Help desk.mediawiki": "== Hours ==",
    }
    folders = write(tmp_path / "doku", DOKUWIKI), write(tmp_path / "others", others)
    async with wiki(tmp_path, "Ann") as (ann,):
        await imported(ann, *folders, audience=CIRCLE, pages=True)
        for title, target, parts in (
            ("Club", "Drill", ["big_drill.txt#Use)", "![logo.png|20](../media/logo.png)[^1]", "[^1]: Mind."]),
            ("Drill", "Club", ["|  | x |", "tag>a"]),
            ("Guide", "Setup", ["[Your tools](setup.rst#Your%20tools)", "- [Setup](setup.rst)", "> [!note]"]),
            ("Manual", "Filter", ["[Filter](b.adoc#Filter)", "![[./b.adoc]]"]),
            ("Main Page", "Help desk", ["Mind"]),
        ):
            one = await titled(ann, title)
            assert (await titled(ann, target)).item in one.targets.values() and not one.missing_links
            assert all(part in (one.text or "") for part in parts) and "qq" not in (one.text or ""), one.text


@pytest.mark.slow
async def test_without_pandoc_markup_stays_source_and_restricted_pages_stay_private(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(shutil, "which", lambda *_, **__: None)
    async with wiki(tmp_path, "Ann", "Ben") as (ann, ben):
        summary = await imported(ann, write(tmp_path / "doku", DOKUWIKI), audience=CIRCLE, pages=True)
        await settle()
        assert str(summary).count("is not installed") == 1
        assert set(await items(ben)) == {"Club", "Drill", "Open", "logo.png"}
        assert set(await items(ann)) - set(await items(ben)) == {"Pay", "scan.png"}
