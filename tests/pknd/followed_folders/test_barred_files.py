"""A file that is marked private, ignored or emptied takes its item from the readers."""

from pathlib import Path
from typing import Any

import pytest

from pkn_protocol.control.circles import CircleRequest
from pkn_protocol.control.folders import PruneRequest
from pkn_protocol.control.items import EditRequest, PublishRequest
from pkn_protocol.control.remarks import CommentRequest
from pkn_protocol.control.work import RetractRequest, RetractSummary
from pknd.storage.store.records.items.own_trash import own_trash
from tests.support.folders import PNG, imported, items, note, write
from tests.support.following import Garden, following
from tests.support.inside import Inside
from tests.support.loop_clock import LoopClock
from tests.support.machines import another_machine, befriend, join, meet
from tests.support.page import KEY
from tests.support.settling import settle
from tests.support.titles import titles

pytestmark = [pytest.mark.usefixtures("imports_for_friends"), pytest.mark.slow]
MARK = "---\nprivate: true\n---\n"


async def shared(garden: Garden) -> set[str]:
    await garden.rests()
    return await garden.shared()


async def asked(garden: Garden) -> set[str]:
    return {Path(file.path).stem for file in (await garden.state()).gone}


async def answer(garden: Garden, *, keep: bool = False) -> None:
    ids = tuple(file.id for file in (await garden.state()).gone)
    async for _ in garden.one.daemon.import_export.folders.prune(PruneRequest(str(garden.folder), ids, keep)):
        pass


def notes_named(*names: str) -> dict[str, str | bytes]:
    return {f"{name}.md": note(Path(name).name) for name in names}


async def test_the_items_leave_their_readers_and_return_as_they_were(tmp_path: Path) -> None:
    rant = note("Rant", "![](view.png)")
    files = notes_named("Elm", "Oak", "Ash", "Yew")
    files |= {"rant.md": rant, "view.png": PNG}
    files |= {"journal/May.md": note("May", "![](../scan.png)"), "scan.png": PNG + b"2"}
    ben = Inside("Ben", tmp_path)
    async with following(tmp_path, files, "trusted") as garden, ben.running():
        ann, notes = garden.one, garden.folder
        await befriend(ann, ben)
        await settle()
        before = await garden.items()
        await ben.daemon.items.remarks.comment(before["Rant"].item, CommentRequest("Calm down."))
        write(notes, {"rant.md": MARK + rant, "Oak.md": "", "Yew.md": "\n"})
        write(notes, {".pknignore": "journal/\nAsh.md\n"})
        # Five of eight files are most of the folder.
        await garden.rests()
        assert await asked(garden) == {"rant", "Oak", "Yew", "May", "Ash"}
        await answer(garden)
        assert await shared(garden) == {"Elm"}
        assert {title for title in titles(ben) if "Last" not in title} == {"Elm"}
        assert [item.audience for item in (await items(ann))["Rant"]] == ["private"]
        assert all(state.waits_for_file for state in ann.env.store.read_blocking(own_trash))
        assert not await ann.daemon.import_export.folders.list_alerts()

        write(notes, files | {".pknignore": ""})
        assert await shared(garden) == {"Elm", "Oak", "Yew"}
        assert await garden.kept() == {"journal/May.md", "Ash.md"}
        await garden.share("journal/May.md")
        await garden.share("Ash.md")
        await imported(ann, notes / "rant.md", audience="trusted", widen=True)
        assert await shared(garden) == before.keys()
        after = await items(ann)
        for title in ("Rant", "Oak", "Yew", "May", "Ash"):
            assert [item.item for item in after[title]] == [before[title].item]
        shown = await ben.daemon.items.service.show(before["Rant"].item, fetch=True, timeout_s=5)
        assert "Calm down." in repr(shown) and {"view.png", "scan.png"} <= set(titles(ben))


async def test_a_doubt_withdraws_nothing_and_other_rules_ask(tmp_path: Path) -> None:
    files = notes_named("Guess", "Key", "Broken", "Git", "Mark", "Own", "old/Named")
    async with following(tmp_path, files | {".pknignore": "old/\n"}, "trusted") as garden:
        notes = garden.folder
        await imported(garden.one, notes / "old/Named.md", audience="trusted")
        changes = {
            "Guess.md": "Status: pending\n\n" + note("Guess"),
            "Key.md": note("Key", KEY),
            "Broken.md": "---\naudience: [\n---\n" + note("Broken"),
            "Mark.md": MARK + note("Mark"),
            ".gitignore": "Git.md\n",
            ".pknignore": "old/\nOwn.md\n",
        }
        write(notes, changes)
        await garden.rests()
        found = await items(garden.one)
        for_friends = {title for title in found if any(item.audience == "trusted" for item in found[title])}
        assert {title for title in for_friends if "Last" not in title} == {
            "Guess",
            "Key",
            "Broken",
            "Git",
            "Named",
        }
        assert await asked(garden) == {"Git"}
        await answer(garden, keep=True)
    async with garden.one.running():
        assert await shared(garden) >= {"Git", "Named"} and not await asked(garden)


async def test_many_marked_files_wait_and_reach_no_new_reader(tmp_path: Path) -> None:
    files = notes_named(*(f"Old{number}" for number in range(11)))
    cleo = Inside("Cleo", tmp_path)
    async with following(tmp_path, files | notes_named("Elm"), "trusted") as garden, cleo.running():
        write(garden.folder, {name: MARK + str(text) for name, text in files.items()})
        await garden.rests()
        assert len(await asked(garden)) == 11
        await garden.one.daemon.import_export.folders.unfollow(str(garden.folder))
        await befriend(garden.one, cleo)
        await settle()
        assert {title for title in titles(cleo) if "Last" not in title} == {"Elm"}


async def test_a_team_keeps_its_trash_and_a_colleagues_page_waits(tmp_path: Path) -> None:
    LoopClock.is_shared = True
    ann, ben = Inside("Ann", tmp_path), Inside("Ben", tmp_path)
    garden = Garden(ann, write(tmp_path / "notes", notes_named("Oak", "Ash", "Elm")))
    async with ann.running(), ben.running():
        await befriend(ann, ben)
        await ann.daemon.social.circles.create("garden", CircleRequest(("Ben",)))
        await garden.follow("garden", pages=True)
        await settle()
        before = await garden.items()
        await ben.daemon.items.service.edit(before["Oak"].item, EditRequest(text=note("Oak", "It is slow.")))
        await settle()
        write(garden.folder, {f"{name}.md": MARK + note(name) for name in ("Oak", "Ash")})
        await garden.rests()
        assert await asked(garden) == {"Oak"} and "Ash" not in await items(ben)
        assert any("members can still open it" in remark.note for remark in (await garden.state()).notes)
        write(garden.folder, notes_named("Ash"))
        await imported(ann, garden.folder / "Ash.md", audience="garden", widen=True)
        await settle()
        assert [item.item for item in (await items(ben))["Ash"]] == [before["Ash"].item]


@pytest.mark.parametrize("is_imported", [False, True])
async def test_an_edit_made_in_pkn_outlives_a_mark_and_an_emptied_trash(
    tmp_path: Path, is_imported: bool
) -> None:
    files = notes_named("Loan", "Oak", "Elm")
    async with following(tmp_path, files, "trusted") as garden:
        ann, notes = garden.one, garden.folder
        service = ann.daemon.items.service
        loan = (await garden.items())["Loan"].item
        await service.edit(loan, EditRequest(text=note("Loan") + "\nPaid 50.\n"))
        write(notes, {f"{name}.md": MARK + note(name) for name in ("Loan", "Oak")})
        assert await shared(garden) == {"Elm"}
        *_, summary = [
            step
            async for step in ann.daemon.import_export.selections.retract(RetractRequest(from_trash=True))
        ]
        assert isinstance(summary, RetractSummary)
        assert [item.title for item in summary.items] == ["Oak"]
        assert "'Loan' stays in the trash, since it has edits that its file lacks" in summary.warnings
        write(notes, {"Loan.md": note("Loan").replace("\n", "\n\nFrom the bank.\n", 1)})
        if is_imported:
            await imported(ann, notes / "Loan.md", audience="trusted", widen=True)
        else:
            await service.publish(PublishRequest(path=str(notes / "Loan.md"), audience="trusted", widen=True))
        await settle()
        shown = await service.show(loan, fetch=False, timeout_s=0)
        assert shown.text is not None
        assert "Paid 50." in shown.text and "From the bank." in shown.text and "<<<" not in shown.text


async def test_an_import_obeys_marks_and_prunes_ignored_files_when_told(tmp_path: Path) -> None:
    ann = Inside("Ann", tmp_path)
    notes = write(tmp_path / "notes", notes_named("Mark", "Lone", "Git", "Own", "Empty", "Elm"))

    def names(summary: dict[str, Any], key: str) -> set[str]:
        return {Path(file["path"]).stem for file in summary[key]}

    async with ann.running():
        await imported(ann, notes, audience="trusted")
        write(notes, {f"{name}.md": MARK + note(name) for name in ("Mark", "Lone")})
        write(notes, {"Empty.md": "", ".gitignore": "Git.md", ".pknignore": "Own.md"})
        assert names(await imported(ann, notes / "Lone.md"), "trashed") == {"Lone"}
        for dry_run in (True, False):
            summary = await imported(ann, notes, dry_run=dry_run)
            assert names(summary, "trashed") == {"Mark"} and not summary["left"]
            assert names(summary, "gone") == {"Git", "Own", "Empty"}
        assert names(await imported(ann, notes, prune=True), "trashed") == {"Git", "Own", "Empty"}
        found = await items(ann)
        audiences = {title: [item.audience for item in found[title]] for title in found}
        assert audiences == {"Mark": ["private"], "Lone": ["private"], "Elm": ["trusted"]}


async def test_another_computer_restores_nothing_unasked(tmp_path: Path) -> None:
    LoopClock.is_shared = True
    desk = Inside("Ann", tmp_path)
    laptop = another_machine(desk)
    files = notes_named("Oak", "Ash", "Yew", "Elm")
    here, there = write(tmp_path / "here/notes", files), write(tmp_path / "there/notes", files)
    garden = Garden(laptop, there)
    async with desk.running():
        await join(laptop, desk)
        await imported(desk, here, audience="trusted")
        async with laptop.running():
            await meet(desk, laptop)
            await settle()
            await garden.follow("trusted")
            write(here, {"Oak.md": MARK + note("Oak"), "Ash.md": "", ".pknignore": "Yew.md"})
            await imported(desk, here, prune=True)
            await settle()
            await garden.rests()
            assert await shared(garden) == {"Elm"} and await garden.kept() == {"Ash.md", "Yew.md"}
            await imported(desk, write(here, notes_named("Ash")))
            await settle()
            assert await shared(garden) == {"Elm", "Ash"} and await garden.kept() == {"Yew.md"}
