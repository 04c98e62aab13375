"""The readers of a whole folder: chosen at its first import, and changed later."""

import shutil
from pathlib import Path
from typing import Any

import pytest

import pkn_client
from pkn_protocol.control.items import EditRequest, PublishRequest
from pkn_protocol.control.readers import FolderReadersChanged, FolderReadersRequest, ReadersRequest
from pknd.base.errors import DomainError
from pknd.storage.store.errors import DiskFull
from tests.support.folders import imported, items, write
from tests.support.following import Garden, following
from tests.support.inside import Inside
from tests.support.machines import befriend

pytestmark = pytest.mark.slow

PICTURE = b"\x89PNG\r\n\x1a\n" + bytes(range(200))
DRAFT = "---\ndraft: true\n---\n"
VAULT: dict[str, str | bytes] = {
    "kitchen.md": "# Kitchen\n\nSee [[pay]].\n",
    "finance/pay.md": "# Pay\n\n![](../files/chart.png) and the [backup](../files/old.7z)\n",
    "finance/cards.md": "# Cards\n",
    "finance/raise.md": DRAFT + "# Raise\n\n![](slip.png)\n",
    "finance/slip.png": PICTURE + b"slip",
    "finance/rates.json": '{"rate": 3}',
    "files/chart.png": PICTURE,
    "files/old.7z": b"7z\xbc\xaf\x27\x1c" + bytes(64),
}


async def move(home: Inside, audience: str, folder: str | None, **fields: Any) -> FolderReadersChanged:
    fields.setdefault("confirmed", True)
    request = FolderReadersRequest(audience, folder, **fields)
    *_, result = [step async for step in home.daemon.import_export.folder_readers.change(request)]
    assert isinstance(result, FolderReadersChanged) and not result.failed
    return result


async def titles_for(home: Inside, audience: str) -> set[str]:
    found = await items(home)
    return {title for title in found if any(item.audience == audience for item in found[title])}


def staying(result: FolderReadersChanged) -> set[str]:
    return {item.title for item in result.staying}


async def test_a_choice_is_asked_for_once_and_counts_for_later_files(tmp_path: Path) -> None:
    ann = Inside("Ann", tmp_path)
    notes = write(tmp_path / "notes", {"leek.md": "---\naudience: public\n---\n# Leek\n"})
    async with ann.running():
        assert (await imported(ann, notes, dry_run=True))["unchosen"] == [str(notes)]
        assert (await imported(ann, notes, dry_run=True, audience="trusted"))["unchosen"] == []
        await imported(ann, notes, choice="private")
        write(notes, {"beds/kale.md": "# Kale\n"})
        assert (await imported(ann, notes, dry_run=True))["unchosen"] == []
        await imported(ann, notes)
        assert await titles_for(ann, "private") == {"Leek", "Kale"}

        other = write(tmp_path / "other", {"pea.md": "# Pea\n"})
        await ann.daemon.social.settings.set("default_audience", "trusted")
        assert (await imported(ann, other, dry_run=True))["unchosen"] == []


async def test_a_former_draft_stays_back_even_if_its_import_broke_off(tmp_path: Path, monkeypatch) -> None:
    def fail(*_):
        raise DiskFull(tmp_path)

    ann = Inside("Ann", tmp_path)
    notes = write(
        tmp_path / "notes", {"finance/cards.md": "# Cards\n", "finance/plan.md": DRAFT + "# Plan\n"}
    )
    async with ann.running():
        with monkeypatch.context() as patch, pytest.raises(pkn_client.Error, match="no room left"):
            patch.setattr("pknd.importing.stages.apply.relink", fail)
            await imported(ann, notes, choice="private")
        write(notes, {"finance/plan.md": "# Plan\n"})
        await imported(ann, notes)
        assert staying(await move(ann, "trusted", "finance/")) == {"Plan"}
        assert await titles_for(ann, "trusted") == {"Cards"}


async def test_more_readers_get_only_what_a_fresh_import_would_share(tmp_path: Path) -> None:
    ann = Inside("Ann", tmp_path)
    notes = write(tmp_path / "notes", VAULT | {"finance/plan.md": DRAFT + "# Plan\n"})
    async with ann.running():
        await imported(ann, notes, choice="private")
        write(notes, {"finance/plan.md": "# Plan\n"})
        await imported(ann, notes)
        with pytest.raises(DomainError, match="would go to trusted people"):
            await move(ann, "trusted", "finance/", confirmed=False)
        plan = await move(ann, "trusted", "finance/", dry_run=True)
        assert staying(plan) == {"Raise", "slip.png", "rates.json", "Plan"}
        assert await titles_for(ann, "trusted") == set()

        await move(ann, "trusted", "finance/", shown=plan.shown)
        assert await titles_for(ann, "trusted") == {"Pay", "Cards", "chart.png"}
        write(notes, {"finance/tax.md": "# Tax\n", "diary.md": "# Diary\n"})
        assert (await imported(ann, notes))["by_audience"] == {"trusted": 1, "private": 1}
        assert "Tax" in await titles_for(ann, "trusted")


async def test_a_folder_comes_back_without_what_was_narrowed_by_hand(tmp_path: Path) -> None:
    ann = Inside("Ann", tmp_path)
    notes = write(tmp_path / "notes", VAULT)
    async with ann.running() as daemon:
        await imported(ann, notes, audience="trusted", unshown=())
        found = await items(ann)
        await daemon.items.audience_changer.change(found["Cards"][0].item, ReadersRequest("private"))
        await daemon.items.service.edit(found["Kitchen"][0].item, EditRequest(text="# Kitchen\n\nEdited.\n"))
        await daemon.items.service.publish(
            PublishRequest(text="# Memo", audience="private", folder="finance")
        )

        await move(ann, "private", "finance/")
        assert await titles_for(ann, "trusted") == {"Kitchen"}
        write(notes, {"finance/tax.md": "# Tax\n"})
        await imported(ann, notes, audience="trusted", unshown=())
        assert await titles_for(ann, "trusted") == {"Kitchen"}

        await move(ann, "private", None, path=str(notes))
        assert await titles_for(ann, "trusted") == set()
        result = await move(ann, "trusted", "/")
        assert await titles_for(ann, "trusted") == {"Kitchen"}
        assert {"Pay", "Tax", "History of Kitchen"} <= staying(result)

        result = await move(ann, "trusted", "finance/")
        assert await titles_for(ann, "trusted") == {"Kitchen", "Pay", "Tax", "chart.png"}
        assert {"Cards", "Memo", "Raise"} <= staying(result)


async def test_later_files_of_a_followed_folder_get_the_new_readers(tmp_path: Path) -> None:
    async with following(tmp_path, {"leek.md": "# Leek\n", "finance/pay.md": "# Pay\n"}, "trusted") as garden:
        await move(garden.one, "private", "finance/")
        write(
            garden.folder,
            {"finance/tax.md": "# Tax\n", "finance/pay.md": "# Pay\nMore\n", "kale.md": "# Kale\n"},
        )
        await garden.rests()
        assert await garden.shared() == {"Leek", "Kale"}

        await move(garden.one, "private", None, path=str(garden.folder))
        assert (await garden.state()).audience == "private"
        await move(garden.one, "public", "finance/")
        write(garden.folder, {"finance/vat.md": "# Vat\n", "pea.md": "# Pea\n"})
        await garden.rests()
        assert await garden.shared() == await titles_for(garden.one, "public") == {"Pay", "Tax", "Vat"}


@pytest.mark.parametrize("new_name", [None, "wages.md"])
async def test_a_narrowed_notes_file_frees_its_name_on_leaving(tmp_path: Path, new_name: str | None) -> None:
    pay = "# Pay\n\nEverybody in the workshop gets four percent more from the first of March on.\n"
    async with following(tmp_path, {"leek.md": "# Leek\n", "pay.md": pay}, "trusted") as garden:
        item = (await garden.items())["Pay"].item
        await garden.one.daemon.items.audience_changer.change(item, ReadersRequest("private"))
        if new_name:
            (garden.folder / "pay.md").rename(garden.folder / new_name)
            await garden.rests()
        else:
            (garden.folder / "pay.md").unlink()
            await garden.becomes("Leek")
        write(garden.folder, {"pay.md": "# Tolls\n\nThe bridge takes coins.\n"})
        await garden.rests()
        assert await garden.shared() == {"Leek", "Tolls"}

        write(garden.folder, {"copy.md": pay + "\nDo not tell yet.\n"})
        await garden.rests()
        assert await garden.shared() == {"Leek", "Tolls"}


async def test_a_plan_that_has_changed_is_not_carried_out(tmp_path: Path) -> None:
    ann = Inside("Ann", tmp_path)
    notes = write(tmp_path / "notes", {"beds/leek.md": "# Leek\n"})
    async with ann.running():
        await imported(ann, notes, audience="private")
        plan = await move(ann, "public", "beds/", dry_run=True)
        await imported(ann, write(notes, {"beds/diary.md": "# Diary\n"}), audience="private")
        with pytest.raises(DomainError, match="has changed since the plan"):
            await move(ann, "public", "beds/", shown=plan.shown)
        with pytest.raises(DomainError, match="no folder"):
            await move(ann, "public", "pots/")
        assert await titles_for(ann, "public") == set()


@pytest.mark.parametrize("is_copied", [False, True])
async def test_a_renamed_folder_keeps_its_choice(tmp_path: Path, is_copied: bool) -> None:
    ann = Inside("Ann", tmp_path)
    notes = write(tmp_path / "notes", {"beds/leek.md": "# Leek\n"})
    async with ann.running():
        await imported(ann, notes, choice="private")
        if is_copied:
            garden = shutil.copytree(notes, tmp_path / "garden")
            shutil.rmtree(notes)
        else:
            garden = notes.rename(tmp_path / "garden")
        await imported(ann, write(garden, {"diary.md": "# Diary\n"}))
        await imported(ann, write(garden, {"beds/kale.md": "# Kale\n"}))
        assert await titles_for(ann, "private") == {"Leek", "Diary", "Kale"}


async def test_a_renamed_part_of_a_followed_folder_keeps_its_choice(tmp_path: Path) -> None:
    async with following(tmp_path, {"leek.md": "# Leek\n", "finance/pay.md": "# Pay\n"}, "trusted") as garden:
        await move(garden.one, "private", "finance/")
        (garden.folder / "finance").rename(garden.folder / "money")
        write(garden.folder, {"money/tax.md": "# Tax\n", "kale.md": "# Kale\n"})
        await garden.becomes("Kale", "Leek", "Pay", "Tax")
        assert await garden.shared() == {"Leek", "Kale"}


async def test_one_import_for_more_readers_does_not_widen_later_files(tmp_path: Path) -> None:
    async with following(tmp_path, {"leek.md": "# Leek\n"}) as garden:
        await move(garden.one, "private", None, path=str(garden.folder))
        await imported(garden.one, garden.folder, audience="trusted", choice="trusted", widen=True)
        write(garden.folder, {"diary.md": "# Diary\n"})
        await garden.becomes("Diary", "Leek")
        assert "Diary" not in await garden.shared()

        other = write(tmp_path / "other", {"pea.md": "# Pea\n"})
        await imported(garden.one, other, choice="private")
        await imported(garden.one, other, audience="public", widen=True)
        await imported(garden.one, write(other, {"bean.md": "# Bean\n"}))
        assert await titles_for(garden.one, "public") == {"Pea"}


async def test_a_folder_whose_items_all_stay_keeps_its_readers_for_later_files(tmp_path: Path) -> None:
    ann = Inside("Ann", tmp_path)
    notes = write(tmp_path / "notes", {"leek.md": "# Leek\n", "kale.md": "# Kale\n"})
    diary = write(tmp_path / "diary", {"monday.md": "# Monday\n"})
    async with ann.running():
        await imported(ann, notes, choice="trusted")
        await imported(ann, diary, choice="private")
        assert staying(await move(ann, "public", "/")) == {"Monday"}
        await imported(ann, write(diary, {"friday.md": "# Friday\n"}))
        assert await titles_for(ann, "public") == {"Leek", "Kale"}


async def test_a_zip_of_notes_is_asked_about_when_it_brings_new_files(tmp_path: Path) -> None:
    ann = Inside("Ann", tmp_path)
    notes = write(tmp_path / "notes", {"leek.md": "# Leek\n", ".obsidian/app.json": "{}"})
    archive = Path(shutil.make_archive(str(tmp_path / "vault"), "zip", notes))
    async with ann.running():
        assert (await imported(ann, archive, dry_run=True))["unchosen"] == [str(archive)]
        assert (await imported(ann, archive, choice="private"))["by_audience"] == {"private": 1}
        assert (await imported(ann, archive, dry_run=True))["unchosen"] == []


async def test_a_followed_subfolder_gets_no_more_readers_with_the_folder_around_it(tmp_path: Path) -> None:
    ann = Inside("Ann", tmp_path)
    notes = write(tmp_path / "notes", {"leek.md": "# Leek\n", "diary/monday.md": "# Monday\n"})
    garden = Garden(ann, notes / "diary")
    async with ann.running():
        await garden.follow("private")
        await imported(ann, notes)
        await move(ann, "public", None, path=str(notes))
        write(garden.folder, {"friday.md": "# Friday\n"})
        await garden.becomes("Friday", "Leek", "Monday")
        assert await titles_for(ann, "public") == {"Leek"}


async def test_later_files_of_a_subfolder_for_one_friend_do_not_go_to_all_friends(tmp_path: Path) -> None:
    ann, ben = Inside("Ann", tmp_path), Inside("Ben", tmp_path)
    files = {"leek.md": "# Leek\n", "kale.md": "# Kale\n", "letters/monday.md": "# Monday\n"}
    notes = write(tmp_path / "notes", files)
    async with ann.running(), ben.running():
        await befriend(ann, ben)
        await imported(ann, notes, choice="private")
        await move(ann, "Ben", None, path=str(notes / "letters"))
        assert staying(await move(ann, "trusted", None, path=str(notes))) == {"Monday"}
        write(notes, {"letters/friday.md": "# Friday\n"})
        await imported(ann, notes)
        assert await titles_for(ann, "trusted") == {"Leek", "Kale"}
        assert await titles_for(ann, "Ben") == {"Monday", "Friday"}


async def test_a_plan_is_outdated_once_a_further_attachment_would_come_along(tmp_path: Path) -> None:
    ann = Inside("Ann", tmp_path)
    notes = write(tmp_path / "notes", {"beds/leek.md": "# Leek\n![](leek.png)\n", "beds/leek.png": PICTURE})
    async with ann.running():
        await imported(ann, notes, choice="private")
        write(notes, {"beds/leek.png": PICTURE + b"other"})
        plan = await move(ann, "trusted", "beds/", dry_run=True)
        assert staying(plan) == {"leek.png"}
        await imported(ann, notes)
        with pytest.raises(DomainError, match="has changed since the plan"):
            await move(ann, "trusted", "beds/", shown=plan.shown)
