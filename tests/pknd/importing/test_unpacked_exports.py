"""Exports of other programs that lie unpacked in a larger or followed folder."""

import asyncio
import json
import shutil
from pathlib import Path
from typing import Any
from urllib.parse import quote

import pytest

from pkn_protocol.control.folders import PruneRequest
from pkn_system import system
from pknd.formats.capture.exports.layouts import ExportFolders
from pknd.formats.capture.exports.notion_folders import NotionFolders
from pknd.formats.capture.exports.unpacked import entries_by_name
from tests.support.documents import zipped
from tests.support.folders import KALE, imported, items, write
from tests.support.following import REST, following
from tests.support.page import anna

pytestmark = pytest.mark.usefixtures("imports_for_friends")

__all__ = ["anna"]

STAFF, REVIEWS, KIM, TASKS, SWEEP, FIRE, NEWS = (sign * 32 for sign in "abcdef1")
PICTURE = b"\x89PNG\r\n\x1a\n" + bytes(range(200))
OPEN_STAFF = f"# Staff\n\n[Reviews](Staff%20{STAFF}/Reviews%20{REVIEWS}.csv)\n"
NOTION = {
    f"Staff {STAFF}.md": OPEN_STAFF + "\n#private\n",
    f"Staff {STAFF}/Reviews {REVIEWS}.csv": "Name,Grade\nKim,Low\n",
    f"Staff {STAFF}/Reviews {REVIEWS}/Kim {KIM}.md": "# Kim\n\nGrade: Low\n\nOften unpunctual.\n",
    f"Tasks {TASKS}.csv": "Name,State\nFire Kim,Open\n",
    f"Tasks {TASKS}_all.csv": "Name,State\nSweep,Done\nFire Kim,Open\n",
    f"Tasks/Sweep {SWEEP}.md": "# Sweep\n\nState: Done\n\n![](broom.png)\n",
    "Tasks/broom.png": PICTURE,
    f"Tasks/Fire Kim {FIRE}.md": "# Fire Kim\n\nState: Open\n\n#private\n",
    f"News {NEWS}.md": f"# News\n\nNext: [Fire Kim](Tasks/Fire%20Kim%20{FIRE}.md)\n",
}
CHAT = json.dumps({"name": "Kim", "type": "personal_chat", "id": 1, "messages": [{"date_unixtime": "1"}]})


async def shared_titles(person) -> list[str]:
    found = await items(person)
    return sorted(title for title in found for item in found[title] if item.audience != "private")


@pytest.mark.parametrize("folder", ["notion", pytest.param(".", marks=pytest.mark.slow)])
async def test_notions_private_rows_and_their_titles_stay_private(anna, tmp_path, folder):
    notes = write(tmp_path / "notes", {"kale.md": KALE, ".obsidian/app.json": "{}"})
    write(notes / folder, NOTION)
    await imported(anna, notes)
    assert await shared_titles(anna) == ["Kale", "Sweep", "broom.png"]
    assert (await imported(anna, notes))["imported"] == 0


@pytest.mark.slow
async def test_no_reader_gets_what_notion_may_have_computed_from_a_private_row(anna, tmp_path):
    relation = f"Kim (Reviews%20{REVIEWS}/Kim%20{KIM}.md)"
    link = f'<a href="Tasks%20{TASKS}/Fire%20{FIRE}.md">Fire</a>'
    view = f'<tr><th>Cost</th><th>Name</th></tr><tr><td>77123</td><td class="cell-title">{link}</td></tr>'
    typed = f"| Task | Day |\n| --- | --- |\n| [Fire](Tasks%20{TASKS}/Fire%20{FIRE}.md) | Monday |\n"
    files = {
        f"Reviews {REVIEWS}.csv": "Name,Pay\nKim,77123\n",
        f"Reviews {REVIEWS}/Kim {KIM}.md": "# Kim\n\nPay: 77123\n\n#private\n",
        f"Tasks {TASKS}.csv": f"Name,Staff,Cost,Tags\nFire,{relation},77123,lazy\nSweep,,450,\n",
        f"Tasks {TASKS}/Fire {FIRE}.md": f"# Fire\n\nStaff: {relation}\nCost: 77123\nTags: lazy\n\nSoon.\n",
        f"Tasks {TASKS}/Sweep {SWEEP}.md": "# Sweep\n\nCost: 450\n",
        f"News {NEWS}.html": '<h1 class="page-title">News</h1><div class="page-body"><table>'
        f"{view}</table></div>",
        f"Week {'5' * 32}.md": f"# Week\n\n{typed}",
    }
    await imported(anna, write(tmp_path, {"notion.zip": zipped(files)}) / "notion.zip")
    shared = {
        item.title: await anna.daemon.items.service.show(item.id, fetch=False, timeout_s=0)
        for namesakes in (await items(anna)).values()
        for item in namesakes
        if item.audience != "private"
    }
    words = " ".join(f"{item.text} {item.tags}" for item in shared.values())
    assert "77123" not in words and "lazy" not in words and "Kim" not in words
    assert "450" in shared["Tasks"].text and "Soon." in shared["Fire"].text and "Fire" in shared["News"].text
    assert "77123" in str(shared["Fire"].properties)
    assert "Monday" in shared["Week"].text


@pytest.mark.slow
@pytest.mark.parametrize("is_zipped", [True, False])
async def test_no_reader_gets_a_private_value_through_a_third_row(anna, tmp_path, is_zipped):
    kim, fire = f"Kim (../Reviews%20{REVIEWS}/Kim%20{KIM}.md)", f"Fire (../Tasks%20{TASKS}/Fire%20{FIRE}.md)"
    files = {
        f"Reviews {REVIEWS}.csv": "Name,Pay,State\nKim,77123,Open\nIda,300,Open\n",
        f"Reviews {REVIEWS}/Kim {KIM}.md": "# Kim\n\nPay: 77123\nState: Open\n\n#private\n",
        f"Reviews {REVIEWS}/Ida {'2' * 32}.md": "# Ida\n\nPay: 300\nState: Open\n",
        f"Tasks {TASKS}.csv": f"Name,Staff\nFire,{kim}\n",
        f"Tasks {TASKS}/Fire {FIRE}.md": f"# Fire\n\nStaff: {kim}\n",
        f"Goals {NEWS}.csv": f"Name,Task,Cost,State\nSave,{fire},77123,Open\nGrow,{fire},450,Open\n",
        f"Goals {NEWS}/Save {'3' * 32}.md": f"# Save\n\nTask: {fire}\nCost: 77123\nState: Open\n",
        f"Goals {NEWS}/Grow {'4' * 32}.md": f"# Grow\n\nTask: {fire}\nCost: 450\nState: Open\n",
    }
    if is_zipped:
        await imported(anna, write(tmp_path, {"notion.zip": zipped(files)}) / "notion.zip")
    else:
        write(tmp_path / "notes/notion", files)
        await imported(anna, write(tmp_path / "notes", {"kale.md": KALE}))
    shared = {
        item.title: (await anna.daemon.items.service.show(item.id, fetch=False, timeout_s=0)).text
        for namesakes in (await items(anna)).values()
        for item in namesakes
        if item.audience != "private"
    }
    assert "77123" not in str(shared) and "450" in shared["Grow"]


def private_rows(folder: Path, rows: dict[str, dict[str, str]]) -> set[str]:
    """Export rows such as `Tasks/Fire`, of which Kim is private. A value that is a row is a relation."""
    names = {name for row in rows for name in row.split("/")}
    with_id = {name: f"{name} {number:032x}" for number, name in enumerate(sorted(names))}
    paths = {row: "/".join(with_id[name] for name in row.split("/")) + ".md" for row in rows}
    links = {row: f"{row.split('/')[1]} (../{quote(path)})" for row, path in paths.items()}
    files = {}
    for row, values in rows.items():
        database, title = row.split("/")
        lines = "".join(f"{key}: {links.get(value, value)}\n" for key, value in values.items())
        files[paths[row]] = f"# {title}\n\n{lines}" + "\n#private\n" * (title == "Kim")
        files[f"{with_id[database]}.csv"] = "Name,Link,Sum,State\n"
    write(folder, files)
    folders = NotionFolders()
    return {row for row, path in paths.items() if folders.find_privacy_reason(folder / path, None)}


def test_a_state_that_is_usual_in_its_own_database_repeats_nothing_private(tmp_path):
    rows = {
        "Reviews/Kim": {"Sum": "77123", "State": "Done"},
        "Tasks/Fire": {"Link": "Reviews/Kim"},
        "Goals/Save": {"Link": "Tasks/Fire", "Sum": "77123", "State": "Done"},
        "Goals/Grow": {"Link": "Tasks/Fire", "Sum": "450", "State": "Done"},
        "Goals/Sow": {"Sum": "5", "State": "Done"},
    }
    assert private_rows(tmp_path, rows) == {"Reviews/Kim", "Tasks/Fire", "Goals/Save"}


def test_a_value_is_not_usual_because_a_hidden_row_has_it(tmp_path):
    rows = {
        "Staff/Kim": {"Sum": "77123"},
        "Staff/Ida": {"Link": "Staff/Kim", "Sum": "77123"},
        "Staff/Max": {"Link": "Staff/Ida", "Sum": "77123"},
    }
    assert private_rows(tmp_path, rows) == rows.keys()


def test_a_table_in_notions_html_keeps_its_page_private(tmp_path):
    page = '<html><body><h1 class="page-title">{}</h1><div class="page-body">{}</div></body></html>'.format
    row = f'<td class="cell-title"><a href="Tasks/Fire%20Kim%20{FIRE}.html">Fire Kim</a></td>'
    files = {
        f"Tasks {TASKS}.html": page("Tasks", f"<table><tr>{row}</tr></table>"),
        f"Tasks/Fire Kim {FIRE}.html": page("Fire Kim", "<p>Soon.</p>").replace(
            "<div",
            '<table><tr class="property-row"><th>Private</th><td>Yes</td></tr>'
            '<tr class="property-row"><th>State</th><td>Open</td></tr></table><div',
        ),
        f"News {NEWS}.html": page("News", "<p>None.</p>"),
    }
    write(tmp_path, files)
    folders = NotionFolders()
    assert [bool(folders.find_privacy_reason(tmp_path / name, None)) for name in files] == [True, True, False]


def test_a_row_waits_while_a_page_above_it_is_in_the_cloud(tmp_path):
    write(tmp_path, NOTION)
    (tmp_path / f"Staff {STAFF}.md").rename(tmp_path / f".Staff {STAFF}.md.icloud")
    with pytest.raises(OSError, match="only in the cloud"):
        NotionFolders().find_privacy_reason(tmp_path / f"Staff {STAFF}/Reviews {REVIEWS}/Kim {KIM}.md", None)


@pytest.mark.slow
async def test_a_followed_folder_asks_about_the_files_that_went_out_before_their_export_was_known(tmp_path):
    files = {"kale.md": KALE, "Chat/files/lease.txt": "The deposit is overdue.\n"}
    async with following(tmp_path, files) as garden:
        write(garden.folder / "notion", {**NOTION, f"Staff {STAFF}.md": OPEN_STAFF})
        await garden.rests()
        assert not (await garden.state()).left
        write(garden.folder, {"Chat/result.json": CHAT, f"notion/Staff {STAFF}.md": OPEN_STAFF + "#private"})
        await garden.rests()
        gone = (await garden.state()).gone
        names = {Path(file.path).name.partition(" ")[0] for file in gone}
        assert {"lease.txt", "Kim"} <= names <= {"lease.txt", "Reviews", "Kim"}
        folders = garden.one.daemon.import_export.folders
        async for _ in folders.prune(PruneRequest(str(garden.folder), tuple(file.id for file in gone))):
            pass
        assert not await folders.list_alerts() and not (await garden.state()).left
        assert await garden.shared() == {"Kale", "Sweep", "broom.png"}


@pytest.mark.parametrize("placeholder", [".{}.icloud", "{}.nextcloud", "{}"])
def test_an_export_whose_marker_is_in_the_cloud_waits(tmp_path, monkeypatch, placeholder):
    files = {"Chat/files/lease.txt": "Overdue.", "own/kale.md": KALE, "own/kale.png": PICTURE}
    markers = {f"Chat/{placeholder.format('result.json')}": "", f"own/{placeholder.format('data.json')}": ""}
    write(tmp_path, files | markers)
    if placeholder == "{}":
        # Windows and macOS mark the file itself.
        monkeypatch.setattr(system, "entry_mark", lambda entry: "cloud" if "json" in entry.name else None)
    exports = ExportFolders([tmp_path])
    with pytest.raises(OSError, match="only in the cloud"):
        exports.find_export(str(tmp_path / "Chat/files/lease.txt"))
    for name in entries_by_name(str(tmp_path / "own")):
        assert exports.find_export(str(tmp_path / "own" / name)) is None


async def test_an_export_that_is_partly_in_the_cloud_is_not_converted(anna, tmp_path):
    export = write(tmp_path / "notion", NOTION)
    (export / f"Staff {STAFF}.md").rename(export / f".Staff {STAFF}.md.icloud")
    with pytest.raises(Exception, match="only in the cloud"):
        await imported(anna, export)
    assert not await items(anna)


@pytest.mark.slow
async def test_notions_pages_are_not_doubled_when_their_folder_is_followed_after_its_import(tmp_path):
    async with following(tmp_path, {"kale.md": KALE}) as garden:
        export = write(tmp_path / "notion", NOTION)
        await imported(garden.one, export)
        await garden.one.daemon.items.service.retract((await garden.items())["News"].item)
        before = {title: len(found) for title, found in (await items(garden.one)).items()}
        export.rename(garden.folder / "notion")
        await garden.rests()
        after = await items(garden.one)
        assert {title: len(found) for title, found in after.items() if "Last" not in title} == before
        assert any("from Notion's export" in note.note for note in (await garden.state()).notes)


@pytest.mark.slow
async def test_notions_zip_adds_only_new_pages_to_its_followed_folder(tmp_path):
    files: dict[str, Any] = NOTION | {"Tasks/film.bin": bytes(range(256)) * 40_000}
    files[f"Tasks/Sweep {SWEEP}.md"] += "\n[Film](film.bin)\n"
    async with following(tmp_path, {f"notion/{name}": data for name, data in files.items()}) as garden:
        before = await items(garden.one)
        newer = files | {f"Plan {'2' * 32}.md": "# Plan\n\nPaint the shed.\n"}
        summary = await imported(garden.one, write(tmp_path, {"a.zip": zipped(newer)}) / "a.zip")
        assert (summary["imported"], summary["failed"]) == (1, [])
        assert summary["skipped"] and all("unpacked folder" in file["note"] for file in summary["skipped"])
        after = await items(garden.one)
        assert after.pop("Plan") and after == before
        change = {f"notion/Tasks/Sweep {SWEEP}.md": "# Sweep\n\nAgain.\n"}
        write(garden.folder, change)
        await garden.rests()
        assert await garden.versions("Sweep") == 2


@pytest.mark.slow
async def test_a_public_notion_folder_is_known_after_it_has_moved(anna, tmp_path):
    notes = write(
        tmp_path / "notes", {"kale.md": KALE, f"notion/News {NEWS}.md": "# News\n\nAll our work.\n"}
    )
    await imported(anna, notes, audience="public")
    shutil.move(notes / "notion", tmp_path / "moved")
    await imported(anna, tmp_path / "moved", audience="public")
    assert await shared_titles(anna) == ["Kale", "News"]


@pytest.mark.slow
async def test_an_export_that_arrives_slowly_waits_for_the_file_that_identifies_it(tmp_path):
    async with following(tmp_path, {"kale.md": KALE}, "trusted") as garden:
        write(garden.folder, {"old/trash/Gone.txt": "I deleted this.", "leek.md": "# Leek\n"})
        number = 0
        while number < 12 or not await garden.has("Leek"):
            number += 1
            write(garden.folder, {f"old/{number}.txt": f"Note number {number}"})
            await asyncio.sleep(REST / 4)
        write(garden.folder, {"old/source/notes.json": json.dumps({"activeNotes": []})})
        await garden.rests()
        assert await garden.shared() == {"Kale", "Leek"}
