"""Links by a result's reference, and what exports make of links to other people's notes."""

import re
from pathlib import Path

import pytest

from pkn_protocol.control.exporting import ExportRequest, SiteRequest
from pkn_protocol.control.references import short_reference
from pkn_protocol.control.work import ImportRequest
from tests.support.audience_changes import write
from tests.support.authoring import friends, seen
from tests.support.page import browser_of
from tests.support.settling import settle

pytestmark = pytest.mark.slow


async def test_a_reference_links_for_those_who_have_the_item(tmp_path: Path) -> None:
    async with friends(tmp_path) as (ann, ben):
        kiln = (await write(ben, "Fire slowly.", "public", title="Kiln")).item
        diary = (await write(ann, "Dear diary.", "private", title="Diary")).item
        await write(ann, "A namesake.", "trusted", title=short_reference(kiln))
        await settle()
        links = {f"[[{short_reference(item)}]]": item for item in (kiln, diary)}
        brief = (await write(ann, "See " + " and ".join(links), "trusted", title="Brief")).item
        await settle()
        assert (await seen(ann, brief)).targets == links
        assert list((await seen(ben, brief)).targets.values()) == [kiln]
        assert [link.title for link in (await seen(ben, kiln)).backlinks] == ["Brief"]
        assert [link.title for link in (await seen(ann, diary)).backlinks] == ["Brief"]
        async with browser_of(ben) as browser:
            _, page = await browser.get(f"/items/{brief}")
        assert ">Kiln</a>" in page and "Diary" not in page and diary not in page


async def test_an_export_cites_the_public_notes_that_it_lacks(tmp_path: Path) -> None:
    async with friends(tmp_path) as (ann, ben):
        kiln = (await write(ben, "Fire slowly.", "public", title="Kiln | *hot*")).item
        glaze = (await write(ben, "Ash.", "trusted", title="Glaze")).item
        await settle()
        ref = short_reference(kiln)
        others = f', [[Glaze]], `[[{ref}]]`, ![[{ref}]], <a href="pkn:{kiln}">it</a>\n'
        text = f"[[{ref}]], [[{ref}|his way]], [a note](pkn:{kiln}), <pkn:{kiln}>{others}"
        brief = (await write(ann, text, "public", title="Brief")).item
        exports = ann.import_export.exports
        async for _ in exports.export_markdown(ExportRequest(str(tmp_path / "out"))):
            pass
        file = tmp_path / "out" / "Brief.md"
        cited = r"“Kiln \| \*hot\*”, Ben, DAY"
        labels = (cited, f"his way ({cited})", f"a note ({cited})", cited)
        expected = ", ".join(f"[{label}](pkn:{kiln})" for label in labels) + others
        assert re.sub(r"\d{4}-\d\d-\d\d", "DAY", file.read_text("utf-8")).endswith(expected)

        async for _ in exports.export_site(SiteRequest(str(tmp_path / "site"))):
            pass
        site = "".join(page.read_text("utf-8") for page in (tmp_path / "site").rglob("*.html"))
        assert "his way (“Kiln | *hot*”, Ben, " in site and glaze not in site

        file.write_text(file.read_text("utf-8") + "\nOne more line.\n", "utf-8")
        async for _ in ann.import_export.work.import_paths(ImportRequest((str(tmp_path / "out"),))):
            pass
        edited = await seen(ann, brief)
        assert "One more line." in (edited.text or "") and kiln in edited.targets.values()
        async for _ in exports.export_markdown(ExportRequest(str(tmp_path / "again"))):
            pass
        assert (tmp_path / "again" / "Brief.md").read_text("utf-8").count("”, Ben, ") == len(labels)


async def test_a_link_in_a_table_keeps_its_heading_in_a_comment_and_an_export(tmp_path: Path) -> None:
    async with friends(tmp_path) as (ann, ben), browser_of(ann) as browser:
        kiln = (await write(ben, "## Firing\n\nSlowly.", "public", title="Kiln")).item
        await settle()
        table = f"| Step |\n|---|\n| [[{short_reference(kiln)}#Firing\\|his way]] |"
        brief = (await write(ann, table, "public", title="Brief")).item
        await browser.send(f"/items/{brief}/comments", text=table)
        await settle()
        assert f"| [his way](pkn:{kiln}#Firing) |" in (await seen(ben, brief)).comments[0].text
        async for _ in ann.import_export.exports.export_markdown(ExportRequest(str(tmp_path / "out"))):
            pass
        assert f")](pkn:{kiln}#Firing) |" in (tmp_path / "out" / "Brief.md").read_text("utf-8")
