"""Uploaded documents become pages, at once or later, and a mere link takes no file out of its folder."""

from io import BytesIO
from pathlib import Path
from urllib.parse import quote
from zipfile import ZipFile

import pytest

from pkn_protocol.control.readers import ReadersRequest
from pkn_protocol.control.work import RetractRequest
from pkn_protocol.records.ids import cid_text
from tests.support.authoring import seen
from tests.support.documents import docx, said, word_file, zipped
from tests.support.folders import imported, items, write
from tests.support.inside import Inside
from tests.support.page import Browser, browser_of
from tests.support.settling import settle
from tests.support.uploads import Files, confirm, drop
from tests.support.wiki import CIRCLE, change, wiki

pytestmark = pytest.mark.slow


def word(text: str, *hrefs: str) -> bytes:
    links = "".join(
        f'<w:p><w:hyperlink r:id="{href}"><w:r><w:t>more</w:t></w:r></w:hyperlink></w:p>' for href in hrefs
    )
    with ZipFile(BytesIO(word_file(said(text) + links))) as file:
        body = file.read("word/document.xml")
    schemas = "http://schemas.openxmlformats.org"
    kind = f"{schemas}/officeDocument/2006/relationships/hyperlink"
    listed = "".join(f'<Relationship Id="{href}" Type="{kind}" Target="{href}"/>' for href in hrefs)
    listing = f'<Relationships xmlns="{schemas}/package/2006/relationships">{listed}</Relationships>'
    return zipped({"word/document.xml": body, "word/_rels/document.xml.rels": listing})


LINKS = (quote("Expense policy.docx"), "../README.md", quote("../Opening hours.txt"))
OFFICE: dict[str, str | bytes] = {
    "office/README.md": "# Office\n\n[Expenses](HR/Expense%20policy.docx), [hours](Opening%20hours.txt)\n",
    "office/Opening hours.txt": "Opening hours\n\nNine to five.\n",
    "office/HR/Expense policy.docx": docx("Keep the receipts."),
    "office/HR/Dress code.docx": word("Wear shoes.", *LINKS),
}
FILES = {"/README.md", "/Opening hours.txt", "/HR/Expense policy.docx", "/HR/Dress code.docx"}
PAGES = {"/README.md", "/Opening hours.txt", "/HR/Expense policy.md", "/HR/Dress code.md"}


async def tree(one: Inside) -> dict[str, str]:
    """Return the team's tree, as items by their folders and file names."""
    query = "SELECT folder || name, item FROM item_state WHERE circle NOT NULL AND live AND NOT attached"
    rows = await one.daemon.storage.env.store.read(lambda db: db.execute(query).fetchall())
    assert len(rows) == len(dict(rows))
    return {path: cid_text(item) for path, item in rows}


async def upload(browser: Browser, files: Files, *, converts: bool = True) -> None:
    address, _ = await drop(browser, f"circle={CIRCLE}", files)
    if not converts:
        assert "Nothing is imported yet" in await confirm(browser, address, asks_documents="yes")
    assert "Imported" in await confirm(browser, address, **{"continue": "yes"})


async def test_new_documents_become_pages_and_stay_so(tmp_path: Path) -> None:
    others = {
        "office/site.html": "<p>Site</p>",
        "office/Plan.md": "# Plan",
        "office/Plan.rtf": r"{\rtf1\ansi Plan\par}",
    }
    async with wiki(tmp_path, "Ann") as (ann,), browser_of(ann.daemon) as browser:
        await upload(browser, OFFICE | others)
        first = await tree(ann)
        assert set(first) == PAGES | {"/site.html", "/Plan.md", "/Plan.rtf"}
        newer = {"office/HR/Dress code.docx": word("Wear boots.", *LINKS)}
        await upload(browser, OFFICE | others | newer, converts=False)
        assert await tree(ann) == first
        page = await seen(ann.daemon, first["/HR/Dress code.md"])
        assert page.kind == "page" and "boots" in str(page.text)


async def test_converting_later_gives_the_same_page_in_place_of_the_file(tmp_path: Path) -> None:
    async with wiki(tmp_path, "Ann", "Ben") as (ann, ben), browser_of(ann.daemon) as browser:
        await upload(browser, OFFICE, converts=False)
        files = await tree(ben)
        assert set(files) == FILES
        await upload(browser, OFFICE)
        assert await tree(ben) == files
        for name in ("Expense policy.docx", "Dress code.docx", "Dress code.docx"):
            await browser.send(f"/items/{files[f'/HR/{name}']}/page")
        await settle()
        pages = await tree(ben)
        assert set(pages) == PAGES and set(pages.values()) == set(files.values())
        page = await seen(ben.daemon, pages["/HR/Dress code.md"])
        linked = ("/HR/Expense policy.md", "/README.md", "/Opening hours.txt")
        assert [page.targets.get(href) for href in LINKS] == [pages[path] for path in linked]
        assert "Dress code.docx" in [item.name for item in page.linked]

        await change(ben, page.item, "Wear shoes.", "Wear clean shoes.")
        await settle()
        _, plan = await drop(browser, f"circle={CIRCLE}", OFFICE)
        assert "0 new or changed" in plan
        await upload(
            browser, OFFICE | {"office/HR/Dress code.docx": word("Wear shoes.", *LINKS, "https://a.example")}
        )
        assert await tree(ben) == pages
        text = (await seen(ben.daemon, page.item)).text or ""
        assert "clean shoes" in text and "a.example" in text


async def test_a_page_that_was_made_later_follows_its_file_on_disk(tmp_path: Path) -> None:
    folder = write(tmp_path / "in", OFFICE) / "office"
    async with wiki(tmp_path, "Ann") as (ann,):
        await imported(ann, folder, audience=CIRCLE)
        item = (await tree(ann))["/HR/Dress code.docx"]
        await ann.daemon.items.service.documents.convert_stored_file(item, {})
        pages = await tree(ann)
        assert (await imported(ann, folder, audience=CIRCLE))["imported"] == 0
        write(folder, {"HR/Dress code.docx": word("Wear boots.")})
        await imported(ann, folder, audience=CIRCLE)
        assert await tree(ann) == pages and "boots" in str((await seen(ann.daemon, item)).text)


@pytest.mark.parametrize("kind", ["team", "trusted"])
async def test_linked_files_stay_in_their_folders_and_outlive_the_page(tmp_path: Path, kind: str) -> None:
    files = {
        "README.md": "# Office\n\n[a](HR/linked.docx) [b](hours.txt) ![[shown.docx]]\n",
        "diary.md": "---\nprivate: true\n---\n[wages](wages.docx)",
        "hours.txt": "Hours\n\nNine to five.\n",
        **{f"{name}.docx": docx(f"This is {name}.") for name in ("HR/linked", "shown", "wages")},
    }
    query = (
        "SELECT name, attached FROM item_state JOIN record ON record.rowid = item_state.record"
        " WHERE live AND ended IS NULL AND audience IS NOT 'private'"
    )
    async with wiki(tmp_path, "Ann") as (ann,):

        async def shared() -> dict[str, int]:
            return dict(await ann.daemon.storage.env.store.read(lambda db: db.execute(query).fetchall()))

        await imported(ann, write(tmp_path / "in", files), audience=CIRCLE if kind == "team" else kind)
        assert await shared() == {"README.md": 0, "linked.docx": 0, "hours.txt": 0, "shown.docx": 1}
        [readme] = (await items(ann))["Office"]
        await ann.daemon.items.service.retract(readme.item)
        await settle()
        assert await shared() == {"linked.docx": 0, "hours.txt": 0}


async def test_a_linked_document_still_gets_the_readers_of_its_note(tmp_path: Path) -> None:
    note = "# Diary\n\n[wages](wages.docx)\n"
    folder = write(tmp_path / "in", {"diary.md": note, "wages.docx": docx("Wages.")})
    async with wiki(tmp_path, "Ann", "Ben") as (ann, ben):
        await imported(ann, folder, audience="trusted")
        await settle()
        assert set(await items(ben)) == {"Diary", "Wages."}
        write(folder, {"diary.md": f"---\nprivate: true\n---\n{note}"})
        await imported(ann, folder, audience="trusted")
        await settle()
        assert not await items(ben) and set(await items(ann)) == {"Diary", "Wages."}


async def test_a_linked_document_follows_its_note_out_and_back(tmp_path: Path) -> None:
    files = {"diary.md": "# Diary\n\n[wages](HR/wages.docx)\n", "HR/wages.docx": docx("Wages.")}
    async with wiki(tmp_path, "Ann", "Ben") as (ann, ben):
        await imported(ann, write(tmp_path / "in", files), audience="private")
        for audience, expected in ("trusted", {"Diary", "Wages."}), ("private", set()):
            [diary] = (await items(ann))["Diary"]
            await ann.daemon.items.audience_changer.change(
                diary.item, ReadersRequest(audience, confirmed=True)
            )
            await settle()
            assert set(await items(ben)) == expected


async def test_an_erased_document_does_not_return_as_a_page(tmp_path: Path) -> None:
    files = OFFICE | {"office/wages-2026.docx": docx("Salaries")}
    async with wiki(tmp_path, "Ann", "Ben") as (ann, ben), browser_of(ben.daemon) as browser:
        await upload(browser, files, converts=False)
        await settle()
        erasure = RetractRequest(((await tree(ann))["/wages-2026.docx"],), others=True)
        async for _ in ann.daemon.items.service.retract_all(erasure):
            pass
        await settle()
        await upload(browser, files)
        assert set(await tree(ben)) == FILES


async def test_a_renamed_document_is_not_doubled_as_a_page(tmp_path: Path) -> None:
    files = OFFICE | {f"office/{number}.md": f"# Note {number}\n" for number in range(4)}
    async with wiki(tmp_path, "Ann") as (ann,), browser_of(ann.daemon) as browser:
        await upload(browser, files, converts=False)
        before = await tree(ann)
        await upload(browser, {name.replace("Dress code", "Clothes"): data for name, data in files.items()})
        assert await tree(ann) == {
            name.replace("Dress code", "Clothes"): item for name, item in before.items()
        }


async def test_a_document_does_not_overwrite_the_page_that_links_to_it(tmp_path: Path) -> None:
    files: Files = {
        "office/Budget.md": "# Budget\n\n[form](Budget.docx)\n",
        "office/Budget.docx": docx("Form."),
    }
    async with wiki(tmp_path, "Ann") as (ann,), browser_of(ann.daemon) as browser:
        await upload(browser, files)
        before = await tree(ann)
        await upload(browser, {"Budget.docx": docx("New form.")})
        assert await tree(ann) == before
        assert "[form]" in str((await seen(ann.daemon, before["/Budget.md"])).text)
