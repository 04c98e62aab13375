"""After any history, a folder's items are what a fresh import gives, plus what was done in pkn.

`PKN_LIFE_SEEDS="7 8"` tries other histories.
"""

import os
import random
from functools import partial
from pathlib import Path

import pytest

from pkn_protocol.control.circles import CircleRequest
from pkn_protocol.control.collections import MoveRequest
from pkn_protocol.control.items import EditRequest
from pkn_protocol.control.summaries import ListFilter
from tests.life.common import daily_seeds
from tests.support.folders import PNG, imported, items, note, write
from tests.support.following import Garden, following
from tests.support.inside import Inside, until_so
from tests.support.loop_clock import LoopClock
from tests.support.machines import another_machine, join, meet
from tests.support.page import Browser, anna, browser
from tests.support.settling import settle
from tests.support.uploads import confirm, drop

__all__ = ["anna", "browser"]
pytestmark = pytest.mark.usefixtures("imports_for_friends")

NOTES = [
    f"{folder}{name}.md" for folder in ("", "work/") for name in ("todo", "plan", "diary", "ideas", "costs")
]
PICTURES = [f"{folder}{name}.png" for folder in ("", "work/") for name in ("sketch", "chart")]
STARTS, ROUNDS = 3, 4


class Notes:
    """A folder of linked notes and pictures that changes at random."""

    def __init__(self, folder: Path, seed: int) -> None:
        self.folder = folder
        self.random = random.Random(seed)
        self.log: list[str] = []
        self.deleted: dict[str, bytes] = {}
        self.barred: set[str] = set()
        """The marked and ignored notes. They change no more, since only a yes would bring them back."""
        for name in (*self.random.sample(NOTES, 6), *self.random.sample(PICTURES, 2)):
            write(folder, {name: self.make_content(name)})

    def names(self) -> list[str]:
        paths = {name: self.folder / name for name in (*NOTES, *PICTURES) if name not in self.barred}
        return [name for name, path in paths.items() if path.exists() and path.stat().st_size]

    def has_twin(self, name: str) -> bool:
        """Tell whether a note has a copy, which its mark or rule would hold back too."""
        others = [(self.folder / other).read_bytes() for other in self.names() if other != name]
        title = (self.folder / name).read_bytes().partition(b"\n")[0]
        return any(content.startswith(title) for content in (*others, *self.deleted.values()))

    def make_link(self, name: str) -> str:
        target = Path(self.random.choice(NOTES + PICTURES))
        is_picture = target.suffix == ".png"
        if self.random.random() < 0.3:
            return f"![[{target.name}]]" if is_picture else f"[[{target.stem}]]"
        return f"{'!' * is_picture}[see]({Path(os.path.relpath(target, Path(name).parent)).as_posix()})"

    def make_content(self, name: str) -> bytes:
        if name in PICTURES:
            return PNG + self.random.randbytes(9)
        return note(
            f"Note {self.random.randrange(10**9)}", self.make_link(name), self.make_link(name)
        ).encode()

    def act(self) -> None:
        name = self.random.choice(self.names())
        other = self.random.choice(
            [other for other in (NOTES if name in NOTES else PICTURES) if other not in (name, *self.barred)]
        )
        path, other_path = self.folder / name, self.folder / other
        content = path.read_bytes()
        edited = content + (f"\nMore at {self.make_link(name)}\n".encode() if name in NOTES else b"x")
        kinds = ["edit", "write", "copy", "undelete", "swap"]
        kinds += ["delete", "empty", "rename", "rename and edit"] * (len(self.names()) > 5)
        if name in NOTES and len(self.barred) < 3 and not self.has_twin(name):
            kinds += ["mark", "ignore"]
        kind = self.random.choice(kinds)
        self.log.append(f"{kind}: {name}, {other}")
        if kind == "edit":
            write(self.folder, {name: edited})
        elif kind == "undelete" and self.deleted:
            write(self.folder, dict([self.deleted.popitem()]))
        elif kind == "swap" and other_path.exists():
            write(self.folder, {name: other_path.read_bytes(), other: content})
        elif kind == "delete":
            self.deleted[name] = content
            path.unlink()
        elif kind == "empty":
            self.deleted[name] = content
            path.write_bytes(b"")
        elif kind in ("mark", "ignore"):
            self.barred.add(name)
            self.deleted.pop(name, None)
            if kind == "mark":
                write(self.folder, {name: b"---\nprivate: true\n---\n" + content})
            else:
                with (self.folder / ".pknignore").open("a") as rules:
                    rules.write(f"/{name}\n")
        elif kind.startswith("rename"):
            other_path.parent.mkdir(exist_ok=True)
            path.replace(other_path)
            write(self.folder, {other: edited} if kind == "rename and edit" else {})
        else:
            write(self.folder, {other: content if kind == "copy" else self.make_content(other)})


async def describe(home: Inside) -> dict[str, tuple[object, dict[str, str]]]:
    """Return the facts and the links of each item by its place, which must have only one."""
    service = home.daemon.items.service
    listed = (await service.list_items(ListFilter(limit=200))).items
    details = [await service.show(item.item, fetch=False, timeout_s=1) for item in listed]
    places = {item.item: f"{item.folder}/{item.name}" for item in details if item.name != "last.md"}
    assert len(set(places.values())) == len(places), sorted(places.values())
    return {
        places[item.item]: (
            # A picture that has once been private stays so, whichever notes show it later.
            (item.title, item.text, item.size, item.text and item.audience),
            {href: places[target] for href, target in item.targets.items() if target in places},
        )
        for item in details
        if item.item in places
    }


async def tag_a_note(garden: Garden, notes: Notes) -> str:
    """Edit a note in pkn, and return its file's name."""
    text = note(f"Tagged {len(notes.log)}")
    write(notes.folder, {f"tagged{len(notes.log)}.md": text})
    await garden.rests()
    item = (await garden.items())[f"Tagged {len(notes.log)}"].item
    await garden.one.daemon.items.service.edit(item, EditRequest(tags=("kept",)))
    return f"tagged{len(notes.log)}.md"


async def move_tagged_note(garden: Garden, notes: Notes) -> str:
    """Move that note in pkn, and return its new folder."""
    folder = notes.random.choice(("/shelf", "/work", "/work/done"))
    notes.log.append(f"move in pkn: {folder}")
    [item] = (item for title, item in (await garden.items()).items() if "Tagged" in title)
    await garden.one.daemon.items.service.edit(item.item, EditRequest(folder=folder))
    return folder


@pytest.mark.parametrize(
    ("seed", "audience"),
    [
        pytest.param(1, "trusted", marks=pytest.mark.slow),
        *(
            pytest.param(seed, audience, marks=pytest.mark.long)
            for seed in daily_seeds()
            for audience in ("private", "trusted")
        ),
    ],
)
async def test_a_followed_folder_is_what_a_fresh_import_gives(
    tmp_path: Path, seed: int, audience: str
) -> None:
    LoopClock.is_shared = True
    notes = Notes(tmp_path / "notes", seed)
    desk, fresh = Inside("Ann", tmp_path), Inside("Fresh", tmp_path)
    laptop = another_machine(desk)
    garden = Garden(desk, notes.folder)
    options = {"folder": "/", "folder_names": True}
    async with desk.running():
        await join(laptop, desk)
    # Her two computers import the folder before they meet.
    async with laptop.running():
        await imported(laptop, notes.folder, audience=audience, **options)
    async with desk.running():
        await garden.follow(audience, **options)
        async with laptop.running():
            await meet(desk, laptop)
            await settle()

            async def count_items() -> int:
                return len((await desk.daemon.items.service.list_items(ListFilter(limit=200))).items)

            await until_so("the twins to become one", count_items, len(notes.names()))
        tagged = notes.folder / await tag_a_note(garden, notes)
        tagged_folder = await move_tagged_note(garden, notes)
    for start in range(STARTS):
        notes.log.append("off")
        for _ in range(3):
            notes.act()
        # It is renamed and corrected, and keeps what was done in pkn.
        tagged = tagged.rename(notes.folder / f"moved{start}.md")
        tagged.write_text(f"{tagged.read_text()}\nCorrection {start}.\n")
        async with desk.running():
            for _ in range(ROUNDS):
                await garden.rests()
                notes.log.append("rest")
                if notes.random.random() < 0.25:
                    tagged_folder = await move_tagged_note(garden, notes)
                    tagged.write_text(f"{tagged.read_text()}\nLine {len(notes.log)}.\n")
                for _ in range(notes.random.randint(1, 2)):
                    notes.act()
            await garden.rests()
    async with desk.running(), laptop.running(), fresh.running():
        for path in notes.folder.rglob("*.*"):
            if not path.stat().st_size:
                path.unlink()  # A first import would publish it.
        await imported(fresh, notes.folder, audience=audience, **options)
        await meet(desk, laptop)
        await garden.rests()
        story = "\n".join(notes.log)
        expected = await describe(fresh)
        expected[f"{tagged_folder}/{tagged.name}"] = expected.pop(f"//{tagged.name}")
        for home in (desk, laptop):
            found = await describe(home)
            assert found.keys() == expected.keys(), story
            for place, (facts, links) in expected.items():
                # A link whose path is empty now may keep its target.
                assert found[place][0] == facts and found[place][1].items() >= links.items(), (
                    f"{place}\n{story}"
                )
        assert [item.tags for item in (await garden.items()).values() if "Tagged" in item.title] == [
            ("kept",)
        ]


@pytest.mark.slow
async def test_a_link_follows_an_alias_and_other_notes_stay(tmp_path: Path) -> None:
    files = {"a.md": note("A", "[[Tree]]"), "b.md": note("B"), "c.md": note("C", "[[B]]")}
    alias = "---\naliases: [Tree]\n---\n"
    async with following(tmp_path, files, "trusted") as garden:

        async def find_target() -> str:
            await garden.rests()
            _, links = (await describe(garden.one))["//a.md"]
            return links.get("[[Tree]]", "").lstrip("/")

        write(garden.folder, {"b.md": alias + note("B")})
        assert await find_target() == "b.md" and not (await garden.state()).notes
        write(garden.folder, {"b.md": note("B"), "d.md": alias + note("D")})
        assert await find_target() == "d.md"
        (garden.folder / "d.md").unlink()
        assert await find_target() == ""
        assert [Path(remark.path).name for remark in (await garden.state()).notes] == ["a.md"]
        assert await garden.versions("C") == 1


@pytest.mark.slow
@pytest.mark.parametrize(("audience", "query"), [("private", ""), ("aero", "circle=aero")])
async def test_following_an_uploaded_folder_doubles_nothing(
    tmp_path: Path, anna: Inside, browser: Browser, audience: str, query: str
) -> None:
    await anna.daemon.social.circles.create("aero", CircleRequest(()))
    files: dict[str, str | bytes] = {"notes/a.md": note("A", "![](view.png)"), "notes/view.png": PNG}
    files |= {f"notes/work/{name}.md": note(name) for name in "BC"}
    address, _ = await drop(browser, query, files)
    await confirm(browser, address)
    uploaded = {title: [item.item] for title, [item] in (await items(anna)).items()}
    assert len(uploaded) == len(files)
    write(tmp_path, {**files, "notes/work/C.md": note("C", "It was corrected since.")})
    await Garden(anna, tmp_path / "notes").follow(audience)
    assert {title: [item.item for item in found] for title, found in (await items(anna)).items()} == uploaded


@pytest.mark.slow
@pytest.mark.parametrize("query", ["", "circle=aero"])
async def test_the_items_of_a_newer_upload_follow_their_files(
    anna: Inside, browser: Browser, query: str
) -> None:
    await anna.daemon.social.circles.create("aero", CircleRequest(()))
    same: dict[str, str | bytes] = {f"notes/{name}.md": note(name) for name in "ABCDEF"}
    same["notes/trees/Yew.md"] = note("Yew")
    older = {f"notes/{name}.md": note(name) for name in ("Oak", "Elm", "Ash")} | {"notes/view.png": PNG}
    newer: dict[str, str | bytes] = {
        "notes/Oak.md": note("Elm"),
        "notes/Elm.md": note("Oak"),
        "notes/trees/rowan.md": note("Ash", "It was corrected since."),
        "notes/trees/view.png": PNG,
    }
    await confirm(browser, (await drop(browser, query, same | older))[0])
    uploaded = {title: [item.item] for title, [item] in (await items(anna)).items()}
    await confirm(browser, (await drop(browser, query, same | newer))[0])
    found = await items(anna)
    assert {title: [item.item for item in copies] for title, copies in found.items()} == uploaded
    ash = await anna.daemon.items.service.show(uploaded["Ash"][0], fetch=False, timeout_s=0)
    assert (
        "corrected" in (ash.text or "") and ash.name == "rowan.md" and (ash.folder or "").endswith("/trees")
    )
    assert "0 new or changed" in (await drop(browser, query, same | newer))[1]

    async def upload_into(folder: str) -> str:
        files = {name.replace("trees", folder): content for name, content in newer.items()}
        await confirm(browser, (await drop(browser, query, same | files))[0])
        return (await anna.daemon.items.service.show(ash.item, fetch=False, timeout_s=0)).folder

    assert (await upload_into("wood")).endswith("/wood")
    move = MoveRequest(ash.folder, ash.item)
    _ = [step async for step in anna.daemon.items.collections.move(move)]
    assert await upload_into("park") == ash.folder


@pytest.mark.slow
@pytest.mark.parametrize(
    ("renamed", "is_asked"),
    [
        ({"trees/": "wood/"}, False),
        ({"trees/": "wood/", "beds/": "plots/"}, True),
        ({".md": " 2027.md"}, True),
    ],
)
async def test_renamings_in_an_upload_at_the_top_double_nothing(
    anna: Inside, browser: Browser, renamed: dict[str, str], is_asked: bool
) -> None:
    await anna.daemon.social.circles.create("aero", CircleRequest(()))
    files = {f"beds/{name}.md": note(name) for name in "ABCD"}
    files |= {f"trees/{name}.md": note(name) for name in ("Oak", "Elm")}
    await confirm(browser, (await drop(browser, "circle=aero", files))[0])
    uploaded = {title: [item.item] for title, [item] in (await items(anna)).items()}
    for old, new in renamed.items():
        files = {name.replace(old, new): text for name, text in files.items()}
    address, plan = await drop(browser, "circle=aero", files)
    assert ("newer versions of these" in plan) == is_asked
    await confirm(browser, address, **{"continue": "yes"} if is_asked else {})
    found = await items(anna)
    assert {title: [item.item for item in copies] for title, copies in found.items()} == uploaded
    oak = await anna.daemon.items.service.show(uploaded["Oak"][0], fetch=False, timeout_s=0)
    assert f"{oak.folder}/{oak.name}"[1:] in files


@pytest.mark.slow
async def test_an_uploaded_folder_takes_no_page_from_another(anna: Inside, browser: Browser) -> None:
    await anna.daemon.social.circles.create("aero", CircleRequest(()))
    beds = {f"beds/{name}.md": note(name) for name in "ABCD"}
    for files in (beds, {"forms/Oak.md": note("Oak")}, beds | {"beds/Oak.md": note("Oak")}):
        await confirm(browser, (await drop(browser, "circle=aero", files))[0])
    show = partial(anna.daemon.items.service.show, fetch=False, timeout_s=0)
    assert "/forms" in [(await show(oak.item)).folder for oak in (await items(anna))["Oak"]]
