"""Followed folders as their user sees them: a real daemon, real files, and a rest of a moment."""

import asyncio
import os
import shutil
from functools import partial
from pathlib import Path

import pytest

from pkn_protocol.control.exporting import SiteRequest
from pkn_protocol.control.summaries import ListFilter
from pkn_protocol.control.work import ImportRequest, ImportSummary
from pkn_system import system
from pknd.base.advice import with_advice
from pknd.base.errors import DomainError
from pknd.followed_folders import follower
from pknd.followed_folders.attachments import find_waiting_attachments
from pknd.followed_folders.scan import FolderScan
from pknd.importing.file_scanner import FileScanner
from tests.support.folders import KALE, write
from tests.support.following import REST, Garden, following
from tests.support.inside import until_so
from tests.support.settling import settle

pytestmark = pytest.mark.usefixtures("imports_for_friends")

PICTURE = b"\x89PNG\r\n\x1a\n" + bytes(range(200))
SECRET = "-----BEGIN OPENSSH PRIVATE KEY-----\nb3Blbg==\n-----END OPENSSH PRIVATE KEY-----\n"
DIARY = "---\naudience: private\n---\n# Diary\n\n![](scan.png)\n"
LEEK = "# Leek\n\nLeeks like sun and water, and they stand some frost in winter.\n"


async def test_changes_go_out_as_one_version_and_a_renamed_file_stays_the_same_item(tmp_path: Path) -> None:
    async with following(tmp_path, {"leek.md": LEEK, "kale.md": KALE}) as garden:
        notes, before = garden.folder, await garden.items()
        for number in range(4):
            # As vim and others save: a test file, a backup, a new file that takes the place of the old one.
            write(
                notes,
                {"4913": "", "leek.md~": LEEK, ".leek.md.swp": b"b0VIM", "new": LEEK + f"Line {number}.\n"},
            )
            (notes / "4913").unlink()
            # Windows refuses while pkn reads the old file, so this tries again.
            system.rename(notes / "new", notes / "leek.md")
            await asyncio.sleep(REST / 10)
        (notes / "kale.md").rename(notes / "winter.md")
        write(notes, {"winter.md": KALE.replace("# Kale", "# Winter") + "\nSo does spinach.\n"})
        await garden.rests()
        after = await garden.items()
        assert after["Leek"].item == before["Leek"].item
        assert await garden.versions("Leek") == 2
        assert after["Winter"].item == before["Kale"].item
        assert "Kale" not in after
        (notes / "leek.md").unlink()
        await garden.becomes("Winter")


@pytest.mark.slow
async def test_a_folder_that_is_away_changes_nothing_and_goes_on_when_it_is_back(tmp_path: Path) -> None:
    async with following(tmp_path, {"leek.md": LEEK, "a/kale.md": "# Kale\n"}) as garden:

        async def state() -> tuple[str, int]:
            found = await garden.state()
            return found.state, len(found.gone)

        await settle()
        assert await state() == ("watched", 0)
        garden.folder.rename(tmp_path / "drive")
        # The mount point of a drive that is away is empty.
        garden.folder.mkdir()
        await until_so("the folder to be away", state, ("away", 0))
        garden.folder.rmdir()
        (tmp_path / "drive").rename(garden.folder)
        write(garden.folder, {"leek.md": LEEK + "More.\n"})
        await until_so("the folder to be back", state, ("watched", 0))
        await garden.rests()
        assert await garden.versions("Leek") == 2


@pytest.mark.slow
async def test_changes_while_the_daemon_was_off_are_found(tmp_path: Path) -> None:
    async with following(tmp_path, {"leek.md": LEEK, "kale.md": "# Kale\n"}) as garden:
        pass
    write(garden.folder, {"leek.md": LEEK + "More.\n", "new.md": "# New\n"})
    async with garden.one.running():
        await settle()
        assert await garden.titles() == ["Kale", "Leek", "New"]
        assert await garden.versions("Leek") == 2
        assert await garden.versions("Kale") == 1
        was = await garden.one.daemon.import_export.folders.unfollow(str(garden.folder))
        assert was.files == 3
        assert (await garden.one.daemon.import_export.folders.list_folders()).folders == ()


@pytest.mark.slow
async def test_secrets_and_files_in_doubt_stay_narrow(tmp_path: Path) -> None:
    own = "---\naudience: private\n---\n# Own\n"
    files = {"own.md": own, "leek.md": LEEK, ".pknignore": "drafts\n"}
    async with following(tmp_path, files, audience="public") as garden:
        write(
            garden.folder,
            {
                # An editor that fails may lose the front matter.
                "own.md": "# Own\n\nMore.\n",
                "leek.md": "",
                "drafts/one.md": "# Draft\n",
                "id_ed25519": SECRET,
                "open.md": "# Open\n",
            },
        )
        await garden.rests()
        items = await garden.items()
        assert {one for one in items if not one.startswith("Last")} == {"Own", "Open"}
        assert (items["Own"].audience, items["Open"].audience) == ("private", "public")
        assert await garden.versions("Own") == 2
        state = await garden.state()
        assert {Path(one.path).name for one in state.notes} == {"own.md", "leek.md"}
        assert {Path(one.path).name for one in state.ignored if one.note != "hidden"} == {
            "id_ed25519",
            "drafts",
        }


@pytest.mark.slow
async def test_a_picture_goes_out_with_the_note_that_shows_it(tmp_path: Path) -> None:
    async with following(tmp_path, {"leek.md": LEEK}) as garden:
        write(garden.folder, {"img/leek 1.png": PICTURE})
        text = "---\naudience: private\n---\n# Own\n\n![](img/leek%201.png)\n"
        for number in range(8):
            # Somebody still writes.
            write(garden.folder, {"own.md": text + "More. " * number})
            await asyncio.sleep(REST / 2)
        await garden.becomes("Leek", "Own", "leek 1.png")
        assert (await garden.items())["leek 1.png"].audience == "private"


async def test_only_one_of_two_nested_folders_is_followed(tmp_path: Path) -> None:
    async with following(tmp_path, {"a/leek.md": LEEK}) as garden:
        inner = Garden(garden.one, garden.folder / "a")
        try:
            await inner.follow()
        except DomainError as error:
            assert "inside" in error.message
        else:
            raise AssertionError


@pytest.mark.slow
async def test_an_earlier_state_that_comes_back_is_a_change(tmp_path: Path) -> None:
    async with following(tmp_path, {"bed/leek.md": LEEK, "kale.md": KALE}) as garden:
        bed = garden.folder / "bed"
        shutil.copytree(bed, tmp_path / "backup")
        write(bed, {"leek.md": "# Spoiled\n"})
        await garden.becomes("Kale", "Spoiled")
        shutil.rmtree(bed)
        shutil.copytree(tmp_path / "backup", bed)
        await garden.becomes("Kale", "Leek")
        # The folder is another one now, and is watched too.
        for title in ("Onion", "Garlic"):
            write(bed, {"leek.md": f"# {title}\n"})
            await garden.becomes("Kale", title)


@pytest.mark.slow
@pytest.mark.needs("posix")
async def test_files_and_names_that_hurt(tmp_path: Path) -> None:
    names = ["caf\u00e9", "cafe\u0301", "x" * 252, "-rf", "two\nlines", "Twin", "twin"]
    async with following(tmp_path, {"kale.md": KALE}) as garden:
        notes = garden.folder
        os.mkfifo(notes / "pipe.md")
        outside = write(tmp_path / "outside", {"diary.md": "# Diary\n"})
        (notes / "link.md").symlink_to(outside / "diary.md")
        (notes / "links").symlink_to(outside)
        write(notes, {"empty.md": "", **{f"{name}.md": f"# Note {n}\n" for n, name in enumerate(names)}})
        # Some disks take twins for one file.
        titles = {(notes / f"{name}.md").read_text()[2:].strip() for name in names}
        await garden.becomes("Kale", *titles)
        write(notes, {"locked.md": LEEK})
        (notes / "locked.md").chmod(0)
        write(notes, {"kale.md": "# Chard\n"})
        await until_so("the others", partial(garden.has, "Chard"), True)
        (notes / "locked.md").chmod(0o600)
        await garden.becomes("Chard", "Leek", *titles)


@pytest.mark.slow
async def test_a_picture_waits_for_a_note_that_changes_as_it_is_imported(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async with following(tmp_path, {"leek.md": LEEK}) as garden:
        read = FileScanner.read

        def read_and_save(scan, db, files, paths):
            read(scan, db, files, paths)
            monkeypatch.setattr(FileScanner, "read", read)
            write(garden.folder, {"new/diary.md": DIARY + "More.\n"})

        monkeypatch.setattr(FileScanner, "read", read_and_save)
        write(tmp_path / "new", {"scan.png": PICTURE, "diary.md": DIARY}).rename(garden.folder / "new")
        await garden.becomes("Leek", "Diary", "scan.png")
        assert (await garden.items())["scan.png"].audience == "private"


def test_attached_texts_wait_for_their_note_as_pictures_do(tmp_path: Path) -> None:
    files = {"letter.html": '<img src="scan.png">', "scan.png": "", "chat.txt": "See list.txt"}
    others = {"leek.md": LEEK, "list.txt": "Milk"}
    write(tmp_path, {**files, **others, "diary.md": "[a](letter.html) [b](chat.txt) [c](leek.md)"})
    held = find_waiting_attachments(
        [str(tmp_path / name) for name in files | others], [str(tmp_path / "diary.md")]
    )
    assert {Path(path).name for path in held} == set(files)


@pytest.mark.slow
async def test_a_new_note_from_the_same_template_takes_over_no_deleted_one(tmp_path: Path) -> None:
    form = "## Who was there\n\n## What we decided\n\n{}\n\nSend these minutes to all who were absent.\n"
    files = {"may.md": form.format("Sow leeks."), "april.md": form.format("Dig the bed.")}
    async with following(tmp_path, files) as garden:
        (garden.folder / "may.md").unlink()
        write(garden.folder, {"june.md": form.format("Buy a hose.")})
        await garden.rests()
        items = (await garden.one.daemon.items.service.list_items(ListFilter())).items
        assert len(items) == 3 and all(one.id == one.item for one in items)


@pytest.mark.slow
@pytest.mark.parametrize("audience", ["public", "private"])
async def test_a_lone_note_of_a_template_is_not_taken_over_or_shared(tmp_path: Path, audience: str) -> None:
    form = "Write down what the club decided today.\n\n{}\n\nSend these minutes to all who were absent.\n"
    may = f"---\naudience: {audience}\n---\n# May\n\n" + form.format("Sow leeks.")
    async with following(tmp_path, {"may.md": may, "leek.md": LEEK}, "public") as garden:
        (garden.folder / "may.md").unlink()
        write(garden.folder, {"june.md": "# June\n\n" + form.format("Buy a hose.")})
        await garden.rests()
        assert await garden.versions("June") == 1
        assert any("like a missing note" in one.note for one in (await garden.state()).notes) == (
            audience == "private"
        )
        write(garden.folder, {"june.md": "# June\n\n" + form.format("Buy two hoses.")})
        await garden.rests()
        assert (await garden.versions("June"), (await garden.items())["June"].audience) == (2, audience)


@pytest.mark.slow
async def test_a_finished_draft_gets_the_step_that_takes_its_picture_along(tmp_path: Path) -> None:
    post = "# Beans\n\n![Beans](beans.png)\n"
    files = {"beans.md": f"---\ndraft: true\n---\n{post}".encode(), "beans.png": PICTURE}
    async with following(tmp_path, files, "public") as garden:
        write(garden.folder, {"beans.md": post})
        await garden.rests()
        [advice] = (await garden.state()).notes
        assert "--to public` shares it, with its pictures" in with_advice(advice.note)

        transfer, alone = garden.one.daemon.import_export, ImportRequest((advice.path,), "public", widen=True)
        *_, summary = [step async for step in transfer.work.import_paths(alone)]
        assert isinstance(summary, ImportSummary) and summary.account and summary.account.dead_pictures == 1
        assert not (await garden.state()).notes
        *_, site = [step async for step in transfer.exports.export_site(SiteRequest(str(tmp_path / "site")))]
        assert "beans.png" in str(site) and "its file is gone" in str(site)


async def test_a_large_folder_is_not_scanned_for_a_new_note(tmp_path, monkeypatch):
    monkeypatch.setattr(follower, "_MIN_FILES_FOR_PARTIAL_SCANS", 2)
    async with following(tmp_path, {"beds/leek.md": LEEK, "kale.md": KALE}) as garden:
        write(garden.folder, {"beds/bean.md": "# Bean\n"})
        await garden.becomes("Bean", "Kale", "Leek")
        looked_at = set[str]()
        is_known = FolderScan.is_known

        def watched_is_known(scan, entry):
            looked_at.add(entry.name)
            return is_known(scan, entry)

        monkeypatch.setattr(FolderScan, "is_known", watched_is_known)
        write(garden.folder, {"beds/pea.md": "# Pod\n"})
        await garden.becomes("Bean", "Kale", "Leek", "Pod")
        # Many editors write another file first.
        write(garden.folder, {"beds/pea.md.tmp": "# Pea\n"})
        (garden.folder / "beds/pea.md.tmp").replace(garden.folder / "beds/pea.md")
        await garden.becomes("Bean", "Kale", "Leek", "Pea")
        assert "pea.md" in looked_at and looked_at.isdisjoint({"kale.md", "leek.md"})
        # A new rule and a renaming still count.
        write(garden.folder, {".pknignore": "diary.md\n", "diary.md": "# Diary\n"})
        (garden.folder / "kale.md").rename(garden.folder / "beds" / "winter.md")
        await garden.rests()
        assert {title for title in await garden.titles() if "Last" not in title} == {
            "Bean",
            "Kale",
            "Leek",
            "Pea",
        }
