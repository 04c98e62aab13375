"""Which item a file is, and what becomes of an item whose file is gone."""

import os
import shutil
import time
from pathlib import Path
from statistics import median

import pytest

from pkn_protocol.control.circles import CircleRequest
from pkn_protocol.control.devices import Duplicates, DuplicatesRequest
from pkn_protocol.control.folders import PruneRequest
from pkn_protocol.control.items import EditRequest, PublishRequest
from pkn_protocol.control.readers import FolderReadersRequest, ReadersRequest, RestoreRequest
from pkn_protocol.control.remarks import CommentRequest
from pkn_protocol.records.ids import parse_cid
from pknd.base.errors import DomainError
from pknd.followed_folders import follower
from pknd.storage.store.changes import Topic
from pknd.storage.store.private_drafts import private_drafts
from pknd.storage.store.records.items.own_trash import own_trash
from pknd.storage.store.settings import TRASHED_SOURCES
from tests.support.authoring import hits
from tests.support.folders import PNG, imported, items, note, write
from tests.support.following import Garden, following
from tests.support.inside import DEADLINE_SECONDS, Inside, until_so
from tests.support.loop_clock import LoopClock
from tests.support.machines import another_machine, befriend, join, meet
from tests.support.settling import settle
from tests.support.steps import counted_work
from tests.support.titles import titles

pytestmark = [pytest.mark.usefixtures("imports_for_friends"), pytest.mark.slow]


async def readers(garden: Garden) -> dict[str, str]:
    await garden.rests()
    return {title: item.audience for title, item in (await garden.items()).items() if "Last" not in title}


async def move(garden: Garden, title: str, audience: str) -> None:
    item = (await garden.items())[title].item
    await garden.one.daemon.items.audience_changer.change(item, ReadersRequest(audience, confirmed=True))


async def asked(garden: Garden) -> list[str]:
    return [Path(file.path).name for file in (await garden.state()).gone]


async def answer(garden: Garden, *names: str, keep: bool = False) -> None:
    ids = tuple(file.id for file in (await garden.state()).gone if Path(file.path).name in names)
    async for _ in garden.one.daemon.import_export.folders.prune(PruneRequest(str(garden.folder), ids, keep)):
        pass


async def test_an_item_goes_into_the_trash_and_returns_with_its_file(tmp_path: Path) -> None:
    rant = note("Rant", "![](../view.png)")
    files = {"own/rant.md": rant, "own/oak.md": note("Oak"), "elm.md": note("Elm")}
    ben = Inside("Ben", tmp_path)
    async with following(tmp_path, {**files, "view.png": PNG}, "trusted") as garden, ben.running():
        ann, notes = garden.one, garden.folder
        await befriend(ann, ben)
        await move(garden, "Oak", "public")
        before = await readers(garden)
        (notes / ".trash").mkdir()
        (notes / "own").rename(notes / ".trash/own")
        assert await readers(garden) == {"Elm": "trusted", "view.png": "trusted"}
        assert "Rant" not in titles(ben)
        assert all(state.waits_for_file for state in ann.env.store.read_blocking(own_trash)), (
            "nothing is due to expire"
        )
        (notes / ".trash/own").rename(notes / "own")
        assert await readers(garden) == before
        assert "Rant" in titles(ben)

        # Its file may have changed its mind meanwhile.
        (notes / "own/rant.md").unlink()
        await garden.rests()
        write(notes, {"own/rant.md": f"---\naudience: private\n---\n{rant}"})
        assert (await readers(garden))["Rant"] == "private" and "Rant" not in titles(ben)

        # What she restores by hand stays without its file.
        elm = (await garden.items())["Elm"].item
        (notes / "elm.md").unlink()
        await garden.rests()
        await ann.daemon.items.restorer.restore(elm, RestoreRequest(confirmed=True))
        assert (await readers(garden))["Elm"] == "trusted"


async def test_a_name_hands_on_neither_readers_nor_a_ban(tmp_path: Path) -> None:
    files = {name: note(name) for name in ("Recipe", "March", "Poem", "Oven")}
    files = {f"{name}.md": text for name, text in files.items()}
    async with following(tmp_path, files, "private") as garden:
        notes = garden.folder
        for title in ("Recipe", "Poem", "Oven"):
            await move(garden, title, "public")
        await garden.one.daemon.items.service.retract((await garden.items())["March"].item)
        (notes / "Recipe.md").unlink()
        (notes / "March.md").unlink()
        await garden.rests()
        write(
            notes, {"Recipe.md": note("Diagnosis"), "March.md": note("April"), "b.md": note("March", "Hm.")}
        )
        expected = {"Diagnosis": "private", "April": "private", "Poem": "public", "Oven": "public"}
        assert await readers(garden) == expected
    write(notes, {"Poem.md": note("Salary"), "curing.md": note("Oven", "And my own doubts about it.")})
    (notes / "Oven.md").unlink()
    async with garden.one.running():
        assert await readers(garden) == expected
        assert await garden.kept() == {"Poem.md", "curing.md"}
        await garden.share("curing.md")
        (notes / "Poem.md").rename(notes / "salary.md")
        del expected["Poem"]
        assert await readers(garden) == expected | {"Salary": "private"}
        assert await garden.versions("Oven") == 2


async def test_fewer_readers_follow_a_text_but_not_its_former_name(tmp_path: Path) -> None:
    own = "---\naudience: private\n---\n"
    files = {"a.md": own + note("Diary"), "b.md": note("Doubts"), "c.md": note("Plan")}
    async with following(tmp_path, files, "trusted") as garden:
        notes = garden.folder
        await move(garden, "Doubts", "private")
        (notes / "a.md").unlink()
        (notes / "b.md").unlink()
        write(notes, {"c.md": note("Doubts", "One more.")})
        assert await readers(garden) == {"Doubts": "private"}
        write(notes, {"a.md": note("Soup")})
        assert await readers(garden) == {"Doubts": "private", "Soup": "trusted"}


async def test_many_deleted_files_wait_and_reach_no_new_reader(tmp_path: Path) -> None:
    files = {f"old/{number}.md": note(f"Old {number}") for number in range(11)}
    ben, cleo = Inside("Ben", tmp_path), Inside("Cleo", tmp_path)
    async with following(tmp_path, {**files, "elm.md": note("Elm")}, "trusted") as garden:
        ann = garden.one
        async with ben.running():
            await befriend(ann, ben)
            await settle()
            shutil.rmtree(garden.folder / "old")
            assert len(await readers(garden)) == 12 and len(await asked(garden)) == 11
            assert "Old 0" in titles(ben)
        async with cleo.running():
            await befriend(ann, cleo)
            await settle()
            assert not any("Old" in title for title in titles(cleo))
            assert not await hits(cleo.daemon, "Old")
            await answer(garden, "0.md", keep=True)
            write(garden.folder, {"old/1.md": files["old/1.md"]})
            await garden.rests()
            await answer(garden, *await asked(garden))
            assert set(await readers(garden)) == {"Elm", "Old 0", "Old 1"} and not await asked(garden)
            await meet(ann, cleo)
            await settle()
            assert {title for title in titles(cleo) if "Old" in title} == {"Old 0", "Old 1"}


async def test_a_page_that_a_colleague_has_written_on_waits(tmp_path: Path) -> None:
    ann, ben = Inside("Ann", tmp_path), Inside("Ben", tmp_path)
    garden = Garden(
        ann, write(tmp_path / "notes", {f"{name}.md": note(name) for name in ("Oak", "Ash", "Elm")})
    )
    async with ann.running(), ben.running():
        await befriend(ann, ben)
        await ann.daemon.social.circles.create("garden", CircleRequest(("Ben",)))
        await garden.follow("garden", pages=True)
        await settle()
        before = await garden.items()
        await ben.daemon.items.service.edit(before["Oak"].item, EditRequest(text=note("Oak", "It is slow.")))
        await settle()
        (garden.folder / "Oak.md").unlink()
        (garden.folder / "Ash.md").unlink()
        assert set(await readers(garden)) == {"Oak", "Elm"} and await asked(garden) == ["Oak.md"]
        await answer(garden, "Oak.md")
        assert set(await readers(garden)) == {"Elm"}
        write(garden.folder, {"Ash.md": note("Ash")})
        await garden.rests()
        assert (await items(ben))["Ash"][0].item == before["Ash"].item


async def test_files_that_are_out_of_reach_are_not_gone(tmp_path: Path) -> None:
    async with following(tmp_path, {f"{name}.md": note(name) for name in ("Oak", "Ash", "Elm")}) as garden:
        notes = garden.folder
        (notes / "Ash.md").rename(notes / ".Ash.md.icloud")
        assert set(await readers(garden)) == {"Oak", "Ash", "Elm"}


async def test_an_import_prunes_only_when_told(tmp_path: Path) -> None:
    ann = Inside("Ann", tmp_path)
    notes = write(tmp_path / "notes", {f"{number}.md": note(f"N{number}") for number in range(14)})
    async with ann.running():
        await imported(ann, notes)
        (notes / "0.md").unlink()
        (notes / "1.md").replace(notes / "2.md")
        for request in ({"prune": True, "dry_run": True}, {}):
            summary = await imported(ann, notes, **request)
            assert len(summary["trashed" if request else "gone"]) == 2 and len(await items(ann)) == 14
        await imported(ann, notes, prune=True)
        assert (await items(ann)).keys().isdisjoint({"N0", "N2"})
        for number in range(3, 14):
            (notes / f"{number}.md").unlink()
        assert len((await imported(ann, notes, prune=True))["gone"]) == 11
        await imported(ann, notes, prune=True, prune_all=True)
        write(notes, {"0.md": note("N0")})
        await imported(ann, notes)
        assert set(await items(ann)) == {"N0", "N1"}


async def test_a_copy_in_a_moved_folder_gets_an_item_of_its_own(tmp_path: Path) -> None:
    ann = Inside("Ann", tmp_path)
    notes = write(tmp_path / "notes", {f"home/{name}.md": note(name) for name in ("oak", "ash", "elm")})
    async with ann.running():
        await imported(ann, notes)
        (notes / "home").rename(notes / "old")
        write(notes, {"old/copy.md": note("oak")})
        await imported(ann, notes)
        assert len((await items(ann))["oak"]) == 2


async def test_a_picture_that_moves_while_its_note_is_deleted_stays(tmp_path: Path) -> None:
    files = {"rant.md": note("Rant", "![](view.png)"), "elm.md": note("Elm")}
    async with following(tmp_path, {**files, "view.png": PNG}, "private") as garden:
        notes = garden.folder
    (notes / "rant.md").unlink()
    # It is still to rest when the note counts as gone.
    os.utime(notes.joinpath("view.png").rename(notes / "sight.png"), (time.time() + 1,) * 2)
    async with garden.one.running():
        assert set(await readers(garden)) == {"Elm", "sight.png"}


async def test_a_note_that_returns_still_links_to_itself(tmp_path: Path) -> None:
    ann = Inside("Ann", tmp_path)
    diary = {"old/diary.md": note("Old", "[[diary]]")}
    notes = write(tmp_path / "notes", {**diary, "home/diary.md": note("diary")})
    async with ann.running():
        await imported(ann, notes, audience="trusted")
        (notes / "old/diary.md").unlink()
        await imported(ann, notes, prune=True)
        await imported(ann, write(notes, diary))
        [old] = (await items(ann))["Old"]
        shown = await ann.daemon.items.service.show(old.item, fetch=False, timeout_s=1)
        assert shown.targets == {"[[diary]]": old.item}


async def test_a_few_common_words_hand_on_no_readers(tmp_path: Path) -> None:
    files = {"a.md": "# Pancakes\n\nTODO\n", "b.md": "# Waffles\n\nLater\n", "c.md": "# Scones\n\nSoon\n"}
    async with following(tmp_path, files, "private") as garden:
        for title in ("Pancakes", "Waffles", "Scones"):
            await move(garden, title, "public")
        (garden.folder / "a.md").unlink()
        await garden.rests()
        texts = {"a.md": ("Diagnosis", "TODO"), "b.md": ("Salary", "Later"), "c.md": ("Scones", "Soon")}
        write(garden.folder, {name: note(*words) for name, words in texts.items()})
        assert await readers(garden) == {"Diagnosis": "private", "Waffles": "public", "Scones": "public"}
        assert await garden.kept() == {"b.md"}


async def test_naming_a_replaced_file_is_no_yes(tmp_path: Path) -> None:
    ann = Inside("Ann", tmp_path)
    path = write(tmp_path / "notes", {"untitled.md": note("Recipe")}) / "untitled.md"
    async with ann.running():
        await imported(ann, path.parent, audience="private")
        await move(Garden(ann, path.parent), "Recipe", "public")
        for title, yes in (("Diagnosis", {"share_kept": True}), ("Salary", {"audience": "public"})):
            path.write_text(note(title))
            assert len((await imported(ann, path, widen=True))["kept_back"]) == 1
            assert title not in await items(ann)
            await imported(ann, path, **yes)
            assert [item.audience for item in (await items(ann))[title]] == ["public"]


async def test_a_file_returns_private_to_a_folder_that_has_lost_readers(tmp_path: Path) -> None:
    files: dict[str, str | bytes] = {"rant.md": note("Rant", "![](view.png)"), "view.png": PNG}
    files["oak.md"] = f"---\naudience: public\n---\n{note('Oak')}"
    async with following(tmp_path, {**files, "elm.md": note("Elm")}, "public") as garden:
        for name in files:
            (garden.folder / name).unlink()
        assert await readers(garden) == {"Elm": "public"}
        request = FolderReadersRequest("private", path=str(garden.folder), confirmed=True)
        async for _ in garden.one.daemon.import_export.folder_readers.change(request):
            pass
        write(garden.folder, files)
        assert await readers(garden) == dict.fromkeys(("Elm", "Rant", "Oak", "view.png"), "private")


async def test_the_files_of_an_unmounted_drive_wait(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    drive = tmp_path / "notes/usb"
    # Only an administrator can mount a drive.
    monkeypatch.setattr(os.path, "ismount", lambda path: Path(path) == drive and any(drive.iterdir()))
    files = {f"{name}.md": note(Path(name).name) for name in ("Elm", "usb/a/Oak", "usb/Ash", "usb/Yew")}
    async with following(tmp_path, files, "private") as garden:
        await garden.one.daemon.items.service.retract((await garden.items())["Yew"].item)
        (drive / "Ash.md").unlink()
        assert set(await readers(garden)) == {"Elm", "Oak"} and not await asked(garden)
        drive.rename(tmp_path / "away")
        drive.mkdir()
        assert set(await readers(garden)) == {"Elm", "Oak"} and await asked(garden) == ["Oak.md"]
        drive.rmdir()
        write(tmp_path / "away", {"Yew.md": note("Fir")}).rename(drive)
        assert set(await readers(garden)) == {"Elm", "Oak"} and not await asked(garden)


async def test_a_ban_stays_while_its_file_is_out_of_reach(tmp_path: Path) -> None:
    files = {f"{name}.md": note(Path(name).name) for name in ("Elm", "sub/a/Oak", "Ash")}
    async with following(tmp_path, files, "private") as garden:
        notes = garden.folder
        for title in ("Oak", "Ash"):
            await garden.one.daemon.items.service.retract((await garden.items())[title].item)
        write(notes, {".pknignore": "sub/\n"})
        (notes / "Ash.md").rename(notes / ".Ash.md.icloud")
        await garden.rests()
        await imported(garden.one, notes)
        (notes / ".pknignore").unlink()
        # A scan must never find the name empty.
        (notes / ".Ash.md.icloud").rename(notes / "Ash.md")
        write(notes, {"sub/a/Oak.md": note("Yew"), "Ash.md": note("Fir")})
        assert set(await readers(garden)) == {"Elm"} and not await garden.kept()


@pytest.mark.parametrize("audience", ["private", "trusted"])
async def test_a_computer_that_still_has_the_file_restores_its_item(tmp_path: Path, audience: str) -> None:
    LoopClock.is_shared = True
    desk = Inside("Ann", tmp_path)
    laptop = another_machine(desk)
    files = {"oak.md": note("Oak"), "elm.md": note("Elm")}
    here, there = write(tmp_path / "here/notes", files), write(tmp_path / "there/notes", files)
    garden = Garden(laptop, there)
    async with desk.running():
        await join(laptop, desk)
        await imported(desk, here, audience=audience)
        async with laptop.running():
            await meet(desk, laptop)
            await settle()
            await garden.follow(audience)
            (here / "oak.md").unlink()
            assert len((await imported(desk, here, prune=True))["trashed"]) == 1
            await settle()
            assert await readers(garden) == {"Oak": audience, "Elm": audience}
            await imported(desk, here, prune=True)
            assert len((await items(desk))["Oak"]) == 1


async def test_shared_twins_become_one_item_with_the_comments_on_their_way(tmp_path: Path) -> None:
    desk, bea = Inside("Ann", tmp_path), Inside("Bea", tmp_path)
    laptop = another_machine(desk)
    files = {
        "oak.md": note("Oak", "![](view.png) [[ash]] %%Fell it.%%"),
        "elm.md": f"---\naudience: private\n---\n{note('Elm')}",
        "view.png": PNG,
    }
    here, there = write(tmp_path / "here/notes", files), write(tmp_path / "there/notes", files)
    async with desk.running():
        await join(laptop, desk)
        await imported(desk, here, audience="trusted")
    async with laptop.running(), bea.running():
        await befriend(laptop, bea)
        await imported(laptop, there, audience="trusted")
        await settle()
        [twin] = (await items(bea))["Oak"]
    async with bea.running():
        await bea.daemon.items.remarks.comment(twin.item, CommentRequest("It is slow."))
    async with desk.running(), laptop.running():
        await meet(desk, laptop)
        await settle()

        async def count_items() -> int:
            return sum(map(len, (await items(laptop)).values()))

        await until_so("the twins to become one", count_items, 3)
        async with bea.running():
            await meet(bea, laptop)
            await settle()
            assert {title: len(found) for title, found in (await items(bea)).items()} == {
                "Oak": 1,
                "view.png": 1,
            }
            [oak] = (await items(bea))["Oak"]
            shown = await bea.daemon.items.service.show(oak.item, fetch=True, timeout_s=5)
            assert "Fell it" not in repr(shown)
            assert (await bea.daemon.items.service.show(twin.item, fetch=False, timeout_s=1)).item == oak.item

        # The files go on as if nothing had happened, on either computer.
        await imported(desk, write(here, {"ash.md": note("Ash")}))
        await settle()
        await imported(laptop, write(there, {"view.png": PNG + b"2"}), audience="trusted")
        await settle()
        [picture] = (await items(desk))["view.png"]
        assert len((await desk.daemon.items.service.show(picture.item, fetch=False, timeout_s=1)).heads) == 1
        shown = await desk.daemon.items.service.show(oak.item, fetch=False, timeout_s=1)
        assert set(shown.targets.values()) == {picture.item, (await items(desk))["Ash"][0].item}
        assert "Fell it" in repr(shown) and len(shown.heads) == 1
        [notice] = shown.earlier
        assert "It is slow." in repr(await desk.daemon.items.service.show(notice, fetch=False, timeout_s=1))


@pytest.mark.parametrize("act", ["trash", "erase", "public", "private"])
async def test_a_merge_that_crosses_an_act_on_the_kept_twin_loses_nothing(tmp_path: Path, act: str) -> None:
    desk = Inside("Ann", tmp_path)
    laptop, phone = another_machine(desk), another_machine(desk, "phone")
    here, there = (write(tmp_path / f"{place}/notes", {"oak.md": note("Oak")}) for place in ("here", "there"))
    async with desk.running():
        await join(laptop, desk)
        await join(phone, desk)
        await imported(desk, here, audience="trusted")
        async with phone.running():
            await meet(phone, desk)
            await settle()
        [kept] = (await items(desk))["Oak"]
        if act in ("trash", "erase"):
            await desk.daemon.items.service.retract(kept.item, trash=act == "trash")
        else:
            await desk.daemon.items.audience_changer.change(kept.item, ReadersRequest(act, confirmed=True))
    async with laptop.running():
        await imported(laptop, there, audience="trusted")

        async def list_items() -> list[tuple[bool, str]]:
            found = [item for copies in (await items(laptop)).values() for item in copies]
            return [(item.item == kept.item, item.audience) for item in found]

        async with phone.running():
            await meet(phone, laptop)
            await until_so("the twins to become one", list_items, [(True, "trusted")])
        async with desk.running():
            await meet(desk, laptop)
            await settle()
            audience = "trusted" if act in ("trash", "erase") else act
            await until_so("one note to remain", list_items, [(False, audience)])
            await settle()
            assert await list_items() == [(False, audience)]
            assert list(await items(desk)) == ["Oak"]
            assert not await laptop.env.store.read(private_drafts)


async def test_twins_from_before_a_member_joined_stay_unread(tmp_path: Path) -> None:
    desk, bea = Inside("Ann", tmp_path), Inside("Bea", tmp_path)
    laptop = another_machine(desk)
    here, there = (write(tmp_path / f"{place}/notes", {"oak.md": note("Oak")}) for place in ("here", "there"))
    async with desk.running():
        await desk.daemon.social.circles.create("aero", CircleRequest(()))
        await join(laptop, desk)
        async with laptop.running():
            await meet(desk, laptop)
            await settle()
        await imported(desk, here, audience="aero")
    async with laptop.running():
        await imported(laptop, there, audience="aero")
    async with desk.running(), bea.running():
        await befriend(desk, bea)
        await desk.daemon.social.circles.add("aero", CircleRequest(("Bea",), yes=True))
        async with laptop.running():
            await meet(desk, laptop)
            await settle()
            request = DuplicatesRequest(retract=True)
            *_, found = [step async for step in laptop.daemon.items.duplicates.find_duplicates(request)]
            assert isinstance(found, Duplicates)
            assert [twin.kept for twin in found.duplicates] == ["later members of the team may not read it"]
            assert len((await items(desk))["Oak"]) == 2


async def test_publishing_a_returned_file_makes_no_second_item(tmp_path: Path) -> None:
    ann = Inside("Ann", tmp_path)
    files = {"oak.md": note("Oak"), "elm.md": note("Elm")}
    notes = write(tmp_path / "notes", files)
    async with ann.running():
        await imported(ann, notes, audience="private")
        before = await items(ann)
        (notes / "oak.md").unlink()
        await imported(ann, notes, prune=True)
        write(notes, files)
        with pytest.raises(DomainError, match="in the trash"):
            await ann.daemon.items.service.publish(PublishRequest(path=str(notes / "oak.md")))
        await imported(ann, notes / "oak.md")
        assert [item.item for item in (await items(ann))["Oak"]] == [before["Oak"][0].item]


async def test_an_item_that_was_trashed_before_the_upgrade_gets_its_file_back(tmp_path: Path) -> None:
    ann = Inside("Ann", tmp_path)
    notes = write(tmp_path / "notes", {"oak.md": note("Oak")})
    async with ann.running():
        await imported(ann, notes, audience="private")
        [oak] = (await items(ann))["Oak"]
        await ann.daemon.items.service.retract(oak.item, trash=True)
        rows = TRASHED_SOURCES.of(parse_cid(oak.item))
        await ann.env.store.write(lambda db: rows.put(db, [row[:7] for row in rows.get(db) or ()]))
        await ann.daemon.items.restorer.restore(oak.item, RestoreRequest(confirmed=True))
        await imported(ann, write(notes, {"oak.md": note("Oak", "It grows.")}))
        assert await Garden(ann, notes).versions("Oak") == 2


async def test_a_save_costs_the_same_after_a_deletion(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(follower, "_MIN_FILES_FOR_PARTIAL_SCANS", 2)
    files = {f"{number}.md": f"# Report {number}\n" for number in range(300)}
    files |= {f"{word}.md": note(word) for word in ("alder", "birch", "cedar", "elder", "hazel", "larch")}
    async with following(tmp_path, files, "private") as garden:

        async def count_steps(word: str) -> int:
            """Count the work for a new version. Asking the store would count too, so wait for its news."""
            await settle()
            saved = garden.one.env.store.changes.wakeup(Topic.OWN_ITEMS)
            with counted_work() as work:
                write(garden.folder, {f"{word}.md": note(word, "It grows.")})
                assert await saved.wait(DEADLINE_SECONDS)
                await settle()
            return work["steps"]

        async def count_files() -> int:
            return (await garden.state()).files

        before = median([await count_steps(word) for word in ("alder", "birch", "cedar")])
        (garden.folder / "0.md").unlink()
        await until_so("the item to go", count_files, len(files) - 1)
        assert median([await count_steps(word) for word in ("elder", "hazel", "larch")]) <= 1.1 * before
