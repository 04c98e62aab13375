"""A kept-back folder is known by its files, a note by its text, and moved files by their paths."""

import shutil
from pathlib import Path
from typing import Any

import pytest

from pknd.importing.held_back import held_back_rows
from tests.support.folders import imported, write
from tests.support.following import Garden, following
from tests.support.inside import Inside

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("imports_for_friends")]

BREAD = "# Bread\n\nBake it for forty minutes in a hot oven, and let it cool on a rack.\n"
SOUP = "# Soup\n\nSweat two leeks in butter, add stock, and simmer for half an hour.\n"
MONDAY = "# Monday\n\nMy neighbour is insufferable, and so is his dog, which barks all night.\n"
BANK = "# Bank\n\nThe mortgage is refused, and we have to look for a smaller flat by June.\n"
FLAT = "# Flat\n\nThe landlord wants us out by May, the cellar is damp, and nobody at work must hear of it.\n"
JOURNAL = {"Journal/monday.md": MONDAY, "Journal/2026/bank.md": BANK}
VAULT = {"bread.md": BREAD, ".pknignore": "Journal/\nbuild/\n", **JOURNAL}
SIBLING = {"Home/Recipes/soup.md": SOUP}


def diary(more: str = "") -> dict[str, str]:
    return {name.replace("Journal", "Home/Diary"): text + more for name, text in JOURNAL.items()}


async def kept_after(
    tmp_path: Path, before: dict[str, str], removed: list[str], added: dict[str, str]
) -> dict[str, str]:
    """Import a folder, change it, and import it again. Return the files that wait, with the reasons."""
    notes = write(tmp_path / "notes", before)
    async with (ann := Inside("Ann", tmp_path)).running():
        await imported(ann, notes)
        for name in removed:
            (shutil.rmtree if (notes / name).is_dir() else Path.unlink)(notes / name)
        write(notes, added)
        plan = await imported(ann, notes, share_kept=False, dry_run=True)
        summary = await imported(ann, notes, share_kept=False)
    assert plan["kept_back"] == summary["kept_back"]
    return {Path(file["path"]).relative_to(notes).as_posix(): file["note"] for file in summary["kept_back"]}


@pytest.mark.parametrize(
    ("removed", "added", "waiting"),
    [
        pytest.param(["Journal"], diary("Edited.\n"), "Home/Diary/", id="renamed and all edited"),
        pytest.param([], diary(), "Home/Diary/", id="copied"),
        pytest.param(["Journal/2026"], {"Home/Diary/bank.md": "Edited."}, "Home/Diary/", id="subfolder"),
        pytest.param(["Journal"], {"Home/Diary/other.md": "Other."}, "Home/", id="no match"),
        pytest.param(["build"], {}, None, id="generated"),
        pytest.param(["Journal"], {".trash/Journal/monday.md": MONDAY}, None, id="in the trash"),
        pytest.param([], {"Home/Diary/monday.md": "Work."}, None, id="only a name"),
    ],
)
async def test_only_the_folder_with_the_files_waits(tmp_path, removed, added, waiting):
    added = {**added, **SIBLING, "Home/Diary/new.md": "# New\n", "Home/top.md": "# Top\n"}
    kept = await kept_after(tmp_path, {**VAULT, "build/new.md": "# Built\n"}, removed, added)
    assert kept.keys() == {name for name in added if waiting and name.startswith(waiting)}
    assert all(("may be that folder" in note) == (waiting == "Home/") for note in kept.values())


@pytest.mark.parametrize("folder", ["Log", "site", "out", "public"])
@pytest.mark.parametrize("moved", [dict.fromkeys(diary(), "Rewritten."), {}], ids=["renamed", "deleted"])
async def test_a_journal_that_is_named_like_a_generated_folder_is_known_but_causes_no_doubt(
    tmp_path, folder, moved
):
    log = {name.replace("Journal", folder): text for name, text in JOURNAL.items()}
    before = {"bread.md": BREAD, ".pknignore": f"{folder}/\n", **log}
    assert (await kept_after(tmp_path, before, [folder], {**moved, **SIBLING})).keys() == moved.keys()


@pytest.mark.parametrize(
    ("old", "encoding"), [("flat.own.md", "utf-8"), ("Journal/flat.md", "utf-8"), ("flat.own.md", "utf-16")]
)
async def test_a_note_that_is_renamed_and_edited_at_once_waits(tmp_path, old, encoding):
    before: Any = {**VAULT, **SIBLING, ".pknignore": "Journal/\n*.own.md\n", old: FLAT.encode(encoding)}
    added = {"Home/Recipes/a.md": "Today.\n" + FLAT.replace("damp", "wet"), "tea.md": "# Tea\n\n" + SOUP}
    assert await kept_after(tmp_path, before, [old], added) == {
        "Home/Recipes/a.md": "it has most of the text of a held-back note that vanished"
    }


@pytest.mark.parametrize("rule", ["", "Templates/\n"], ids=["shared", "ignored"])
async def test_a_vanished_note_is_known_by_the_words_that_its_template_lacks(tmp_path, rule):
    form = "".join(f"## What is the answer to question {number} of today?\n\n" for number in range(20))
    before = {".pknignore": "*.own.md\n" + rule, "Templates/day.md": form, "a.own.md": form + BANK}
    added = {"moved.md": form + BANK + "Edited.\n", "filled.md": form + SOUP}
    assert (await kept_after(tmp_path, before, ["a.own.md"], added)).keys() == {"moved.md"}


async def test_a_note_waits_through_two_renamings_until_a_yes(tmp_path):
    async with following(tmp_path, {"bread.md": BREAD, ".pknignore": "*.own.md", "0.own.md": FLAT}) as garden:
        for old, new in [("0.own.md", "1.md"), ("1.md", "2.md")]:
            (garden.folder / old).unlink()
            write(garden.folder, {new: f"{FLAT}\nEdited in {new}.\n"})
            await garden.rests()
            assert await garden.kept() == {new}
        stored = b"".join(path.read_bytes() for path in garden.one.folder.glob("pkn.db*"))
        assert b"landlord" not in stored
        await garden.share("2.md")
        write(garden.folder, {"3.md": FLAT.replace("# Flat", "# Letter")})
        await garden.rests()
        assert await garden.shared() == {"Bread", "Flat", "Letter"}


@pytest.mark.parametrize("leftover", ["Journal/.DS_Store", "Journal/uncommitted.md"])
async def test_a_file_that_git_leaves_behind_hides_no_renaming(tmp_path, leftover):
    moved = {**diary("Edited.\n"), "Home/Diary/new.md": "# New\n"}
    kept = await kept_after(tmp_path, VAULT, ["Journal"], {**moved, **SIBLING, leftover: "Left."})
    assert kept.keys() == moved.keys()


async def test_new_folders_are_in_doubt_when_most_files_have_left_without_a_trace(tmp_path):
    async with following(tmp_path, {**VAULT, "Journal/stays.md": "# Stays\n"}) as garden:
        for name in JOURNAL:
            (garden.folder / name).unlink()
        write(garden.folder, {"Diary/1.md": MONDAY + "Edited.\n"})
        await garden.rests()
        assert await garden.kept() == {"Diary/1.md"}


@pytest.mark.parametrize("rule", ["Journal/*", "/Journal/**/*.md"])
async def test_a_folder_whose_files_are_ignored_one_by_one_is_known_too(tmp_path, rule):
    added = {**diary("Edited.\n"), **SIBLING}
    kept = await kept_after(tmp_path, {**VAULT, ".pknignore": rule}, ["Journal"], added)
    assert kept.keys() == diary().keys()


async def test_a_folder_that_is_too_large_to_list_is_known_by_some_files(tmp_path, monkeypatch):
    monkeypatch.setattr(held_back_rows, "MAX_FOLDER_ENTRIES", 4)
    days = [f"{day}.md" for day in range(9)]
    added = {f"Diary/{day}": f"Edited {day}" for day in days}
    before = {**VAULT, **{f"Journal/{day}": f"Day {day}" for day in days}}
    assert (await kept_after(tmp_path, before, ["Journal"], {**added, **SIBLING})).keys() == added.keys()


async def test_files_that_join_a_shared_folder_wait_one_by_one(tmp_path):
    added = {**diary("Edited.\n"), "Home/Diary/new.md": "# New\n"}
    kept = await kept_after(tmp_path, {**VAULT, "Home/Diary/soup.md": SOUP}, ["Journal"], added)
    assert kept.keys() == diary().keys()


async def test_a_renamed_folder_waits_with_its_later_files_until_a_yes(tmp_path):
    async with following(tmp_path, VAULT) as garden:
        notes = garden.folder
        shutil.rmtree(notes / "Journal")
        write(notes, {**diary("Edited.\n"), **SIBLING})
        await garden.rests()
        write(notes, {"Home/Diary/tuesday.md": "# Tuesday\n", "Home/tea.md": "# Tea\n"})
        await garden.rests()
        assert await garden.kept() == {*diary(), "Home/Diary/tuesday.md"}
    shutil.rmtree(notes / "Home/Diary")
    write(notes, {"Log/tuesday.md": "# Tuesday\n\nEdited.\n", "Log/friday.md": "# Friday\n"})
    async with garden.one.running():
        await garden.rests()
        assert await garden.shared() == {"Bread", "Soup", "Tea"}
        for name in await garden.kept():
            await garden.share(name)
        write(notes, {"Log/sunday.md": "# Sunday\n"})
        await garden.rests()
        assert await garden.shared() == {"Bread", "Soup", "Tea", "Tuesday", "Friday", "Sunday"}


async def test_a_note_that_was_shared_before_opens_no_renamed_folder(tmp_path):
    async with following(tmp_path, {**VAULT, "soup.md": SOUP}) as garden:
        (garden.folder / "soup.md").rename(garden.folder / "Journal/soup.md")
        await garden.rests()
        shutil.rmtree(garden.folder / "Journal")
        added = {**diary(), "Home/Diary/soup.md": SOUP + "Too salty.\n", "Home/Diary/new.md": "# New\n"}
        write(garden.folder, added)
        await garden.rests()
        assert await garden.kept() == added.keys()


async def test_a_folder_that_appears_later_is_not_in_doubt(tmp_path):
    async with following(tmp_path, VAULT) as garden:
        shutil.rmtree(garden.folder / "Journal")
        await garden.rests()
        write(garden.folder, {**SIBLING, **diary(), "Home/Diary/new.md": "# New\n"})
        await garden.rests()
        assert await garden.shared() == {"Bread", "Soup"}


async def test_the_files_of_a_moved_vault_keep_their_items_and_go_on_waiting(tmp_path):
    files = {
        **VAULT,
        "soup.md": SOUP,
        "tea.md": "# Tea\n",
        "plans/flat.md": "---\ndraft: true\n---\n# Flat\n",
    }
    old = write(tmp_path / "old", files)
    async with (ann := Inside("Ann", tmp_path)).running():
        garden = Garden(ann, tmp_path / "new")
        await imported(ann, old)
        before = await garden.items()
        shutil.copytree(old, garden.folder)
        shutil.rmtree(old)
        changes = {"plans/flat.md": "# Flat\n\nRewritten.\n", "tea.md": "# Tea\n\nGreen.\n", ".pknignore": ""}
        write(garden.folder, {**changes, **dict.fromkeys(JOURNAL, "Rewritten."), "Journal/new.md": "New."})
        await garden.follow()
        after = await garden.items()
        assert {title: item.item for title, item in after.items()} == {
            title: item.item for title, item in before.items()
        }
        assert await garden.shared() == {"Bread", "Soup", "Tea"}
        assert (await garden.versions("Flat"), await garden.versions("Tea")) == (2, 2)
        assert await garden.kept() == {*JOURNAL, "Journal/new.md"}


async def test_names_alone_keep_a_note_private_and_make_none_public(tmp_path):
    old = write(tmp_path / "old/notes", {"bank.md": BANK, "soup.md": SOUP, "bread.md": BREAD})
    async with (ann := Inside("Ann", tmp_path)).running():
        await imported(ann, old / "bank.md", audience="private")
        await imported(ann, old / "soup.md", audience="public")
        await imported(ann, old)
        shutil.rmtree(old)
        new = write(tmp_path / "new/notes", {"bank.md": BANK + "More.\n", "soup.md": "# Other\n"})
        assert (await imported(ann, new))["by_audience"] == {"private": 1, "trusted": 1}
