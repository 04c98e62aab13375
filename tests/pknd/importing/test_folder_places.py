"""An imported folder keeps its name, and one that is imported already keeps its place."""

from dataclasses import replace
from functools import partial
from pathlib import Path

import pytest

from pkn_protocol.control.collections import MoveRequest
from tests.support.folders import imported, items, write
from tests.support.harness import Node, running
from tests.support.inside import Inside
from tests.support.machines import another_machine, join
from tests.support.office import open_office
from tests.support.released import NEWEST_RELEASE, ReleasedNode
from tests.support.secrets import TOKEN
from tests.support.settling import settle

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("imports_for_friends")]

CHOIR = {"Meetings/may.md": "# May\n", "Meetings/README.md": "We meet monthly.\n", "songs.md": "# Songs\n"}


async def places(person: Inside) -> dict[str, list[str | None]]:
    show = partial(person.daemon.items.service.show, fetch=False, timeout_s=0)
    return {
        title: [(await show(item.item)).folder for item in found]
        for title, found in (await items(person)).items()
    }


async def test_each_new_folder_gets_its_own_place_and_keeps_it(tmp_path: Path) -> None:
    ann = Inside("Ann", tmp_path)
    choir = write(tmp_path / "choir", CHOIR)
    async with ann.running():
        assert (await imported(ann, choir, own_place=True))["places"] == {str(choir): "/choir"}
        await imported(ann, write(tmp_path / "old" / "choir", {"songs.md": "# Hymns\n"}), own_place=True)
        await imported(ann, write(choir, {"fees.md": "# Fees\n", "Meetings/README.md": "We meet weekly.\n"}))
        assert await places(ann) == {
            "May": ["/choir/Meetings"],
            "Meetings": ["/choir/Meetings"],
            "Songs": ["/choir"],
            "Fees": ["/choir"],
            "Hymns": ["/choir 2"],
        }


async def test_a_folder_that_was_renamed_in_pkn_gets_its_later_files(tmp_path: Path) -> None:
    ann = Inside("Ann", tmp_path)
    choir = write(tmp_path / "choir", CHOIR | {"Tours/rome.md": "# Rome\n", "Tours/oslo.md": "# Oslo\n"})
    async with ann.running() as daemon:
        await imported(ann, choir, own_place=True)
        for request in (MoveRequest("choir/Minutes", folder="choir/Meetings"), MoveRequest("north", "Oslo")):
            async for _ in daemon.items.collections.move(request):
                pass
        later = {
            "Meetings/june.md": "# June\n",
            "Meetings/2027/july.md": "# July\n",
            "Tours/bern.md": "# Bern\n",
        }
        await imported(ann, write(choir, later))
        (choir / "songs.md").rename(choir / "Meetings" / "songs.md")
        await imported(ann, choir)
        found = await places(ann)
        assert found["May"] == found["June"] == found["Songs"] == ["/choir/Minutes"]
        assert (found["July"], found["Bern"]) == (["/choir/Minutes/2027"], ["/choir/Tours"])


@pytest.mark.needs("release")
@pytest.mark.parametrize("is_upgraded", [False, True])
def test_a_linked_page_is_no_attachment(tmp_path: Path, is_upgraded: bool) -> None:
    wiki = write(
        tmp_path / "wiki", {"README.md": "# Start\n\n[phones](phones.txt)\n", "phones.txt": "Desk 12\n"}
    )
    with running(
        writer := ReleasedNode("Ann", tmp_path, NEWEST_RELEASE) if is_upgraded else Node("Ann", tmp_path)
    ):
        writer.pkn("team", "new", "works")
        writer.pkn("import", str(wiki), "--to", "works", "--kind", "page", "--yes")
    with running(ann := Node("Ann", tmp_path)):
        assert "Desk 12" in ann.run("list", "--tree", "--team", "works").stdout
        ann.pkn("erase", "Start", "--yes")
        assert ann.pkn("show", "Desk 12")["kind"] == "page"


async def test_a_script_keeps_its_places_and_titles_with_a_warning(tmp_path: Path) -> None:
    ann = Inside("Ann", tmp_path)
    home = write(tmp_path / "home", {"Meetings/june.md": "# June\n"})
    async with ann.running():
        assert (await imported(ann, write(tmp_path / "choir", CHOIR)))["notes"] == []
        [warning] = (await imported(ann, home))["notes"]
        assert '"Meetings"' in warning["note"]
        await imported(ann, write(home, {"Meetings/july.md": "# July\n"}), own_place=True)
        found = await places(ann)
        assert found["README"] == found["June"] == found["July"] == ["/Meetings"]


@pytest.mark.parametrize("choice", [{"choice": "private"}, {"folder_names": False}])
async def test_readers_learn_no_name_that_is_not_for_them(tmp_path: Path, choice: dict[str, object]) -> None:
    ann = Inside("Ann", tmp_path)
    folder = write(tmp_path / "divorce", {"README.md": "---\naudience: public\n---\nForms.\n", "a.md": "# A"})
    async with ann.running():
        await imported(ann, folder, own_place=True, **choice)
        shared = [
            item for found in (await items(ann)).values() for item in found if item.audience != "private"
        ]
        assert "divorce" not in str([replace(item, source_file=None) for item in shared])


async def test_a_file_with_more_readers_than_its_folder_lies_at_the_top(tmp_path: Path) -> None:
    ann = Inside("Ann", tmp_path)
    folder = write(tmp_path / "divorce", {"README.md": "---\naudience: public\n---\nForms.\n", "a.md": "# A"})
    async with ann.running():
        await imported(ann, folder, own_place=True)
        assert await places(ann) == {"README": ["/"], "A": ["/divorce"]}


@pytest.mark.parametrize("own_place", [False, True])
async def test_a_colleagues_import_keeps_its_place(tmp_path: Path, own_place: bool) -> None:
    async with open_office(tmp_path) as office:
        anna, bruno, *_ = office.people
        files = CHOIR | {
            "wifi.md": f"# Wifi\n\nWi-Fi password: Quince4Jelly\n\n{TOKEN} ![](a.png)\n",
            "a.png": b"\x89PNG\r\n\x1a\n" + bytes(99),
        }
        await imported(
            anna,
            write(tmp_path / "choir", files),
            audience="aero",
            pages=True,
            own_place=own_place,
            allows_secrets=True,
        )
        await settle()
        before = await places(bruno)
        clone = write(
            tmp_path / "choir-main", files | {"songs.md": "# Songs\n\nWi-Fi password: Medlar7Tree\n"}
        )
        summary = await imported(
            bruno, clone, audience="aero", pages=True, own_place=True, continues=True, unshown=()
        )
        assert await places(bruno) == before
        assert (summary["imported"], [Path(file["path"]).name for file in summary["kept_back"]]) == (
            0,
            ["songs.md"],
        )


@pytest.mark.parametrize("own_place", [False, True])
async def test_another_computers_import_keeps_its_place(tmp_path: Path, own_place: bool) -> None:
    desk = Inside("Anna", tmp_path)
    laptop = another_machine(desk)
    async with desk.running():
        await imported(desk, write(tmp_path / "choir", CHOIR), own_place=own_place)
        await join(laptop, desk)
        async with laptop.running():
            await settle()
            copy = write(tmp_path / "singing", CHOIR | {"fees.md": "# Fees\n"})
            assert (await imported(laptop, copy, own_place=True))["imported"] == 1
            found = await places(laptop)
            assert found["Fees"] == found["Songs"]
