"""Importing again: what was shared too widely, what an earlier program read wrongly, what was renamed."""

from dataclasses import replace
from pathlib import Path

import pytest

from pkn_protocol.control.items import EditRequest, PublishRequest
from pknd.formats.capture.files.reading import capture_file
from pknd.formats.capture.parsed_content import ParsedContent
from tests.support.folders import imported, items, write
from tests.support.homes import unpack
from tests.support.inside import Inside

pytestmark = pytest.mark.usefixtures("imports_for_friends")

PICTURE = b"\x89PNG\r\n\x1a\n" + bytes(range(200))


@pytest.mark.slow
@pytest.mark.needs("posix")
async def test_a_home_of_the_released_program_is_mended_and_not_doubled(tmp_path: Path) -> None:
    unpack("schema-5", tmp_path)
    (tmp_path / "anna").chmod(0o700)
    anna = Inside("Anna", tmp_path)
    async with anna.running():
        before = await items(anna)
        # The folder lay elsewhere when the home was packed.
        await anna.env.store.write(
            lambda db: db.execute(
                "UPDATE source SET path = CAST(replace(CAST(path AS TEXT), '/tmp/fixhome', ?) AS BLOB)",
                (str(tmp_path),),
            )
        )
        [draft] = before["Draft on slugs"]
        assert draft.audience == "trusted"
        done = await imported(anna, tmp_path / "notes")
        assert done["failed"] == []
        after = await items(anna)
        assert {one.audience for one in after["Draft on slugs"]} == {"private", "trusted"}
        assert draft.item in [one["id"] for one in done["gone"]]
        assert sum(map(len, after.values())) == sum(map(len, before.values())) + 1
        again = await imported(anna, tmp_path / "notes")
        assert (again["imported"], again["linked"]) == (0, 0)


@pytest.mark.slow
async def test_what_only_narrower_notes_show_is_as_narrow_as_they_are(tmp_path: Path) -> None:
    ann = Inside("Ann", tmp_path)
    notes = write(
        tmp_path / "notes",
        {
            "open.md": "# Open\n\n![[both.png]] and ![a leek](img/leek.png)\n",
            "own.md": "---\naudience: private\n---\n# Own\n\n![[both.png]] ![[slip.png]] [x](saved.html)\n",
            "friends.md": "---\naudience: trusted\n---\n# Friends\n\n<img src='img/us.png'>\n",
            "img/us.png": PICTURE + b"1",
            "img/leek.png": PICTURE + b"2",
            "img/slip.png": PICTURE + b"3",
            "both.png": PICTURE + b"4",
            "alone.png": PICTURE + b"5",
            "saved.html": "<title>Saved</title><p>A page</p><img src='img/chart.png'>",
            "img/chart.png": PICTURE + b"6",
        },
    )
    async with ann.running():
        planned = await imported(ann, notes, audience="public", dry_run=True)
        done = await imported(ann, notes, audience="public")
        audiences = {title: found[0].audience for title, found in (await items(ann)).items()}
        assert audiences == {
            "Open": "public",
            "Own": "private",
            "Friends": "trusted",
            "us.png": "trusted",
            "leek.png": "public",
            "slip.png": "private",
            "both.png": "public",
            "alone.png": "public",
            "Saved": "private",
            "chart.png": "private",
        }
        assert planned["by_audience"] == done["by_audience"]
        told = {Path(one["path"]).name: (one["audience"], one["why"]) for one in planned["files"]}
        assert told["slip.png"] == ("private", "only notes for private show it")
        assert told["leek.png"] == ("public", "")
        assert told["own.md"][0] == "private" and told["own.md"][1]
        assert done["files"] == []
        # Without a word, what is known now wins over what the items were.
        write(notes, {"open.md": "---\naudience: private\n---\n# Open\n\n![[both.png]] ![](img/leek.png)\n"})
        again = await imported(ann, notes)
        assert [Path(one["path"]).name for one in again["trashed"]] == ["open.md"] and not again["left"]
        found = await items(ann)
        assert [item.audience for title in ("Open", "both.png", "leek.png") for item in found[title]] == [
            "private"
        ] * 3
        assert (await imported(ann, notes))["imported"] == 0


@pytest.mark.slow
async def test_a_picture_that_is_imported_alone_is_for_those_who_see_its_note(tmp_path: Path) -> None:
    ann = Inside("Ann", tmp_path)
    notes = write(
        tmp_path / "notes",
        {"own.md": "---\naudience: private\n---\n# Own\n\n![[slip.png]]\n", "slip.png": PICTURE},
    )
    async with ann.running():
        await imported(ann, notes, audience="public")
        await imported(ann, notes / "slip.png", audience="public")
        [picture] = (await items(ann))["slip.png"]
        assert picture.audience == "private"


async def test_a_picture_that_comes_later_is_for_those_who_see_the_notes_of_before(tmp_path: Path) -> None:
    ann = Inside("Ann", tmp_path)
    notes = write(
        tmp_path / "notes",
        {
            "own.md": "---\naudience: private\n---\n# Own\n\n![[slip.png]] ![](img/both.png)\n",
            "gone.md": "---\naudience: private\n---\n# Gone\n\n![[old.png]]\n",
            "friends.md": "---\naudience: trusted\n---\n# Friends\n\n![[both.png]]\n",
        },
    )
    async with ann.running():
        await imported(ann, notes, audience="public")
        (notes / "gone.md").unlink()
        names = ("slip.png", "both.png", "old.png", "free.png")
        write(notes / "img", {name: PICTURE + name.encode() for name in names})
        expected = {"slip.png": "private", "both.png": "trusted", "old.png": "private", "free.png": "public"}
        for _ in range(2):
            await imported(ann, notes / "img", audience="public")
            found = await items(ann)
            assert {name: [one.audience for one in found[name]] for name in names} == {
                name: [audience] for name, audience in expected.items()
            }


@pytest.mark.slow
async def test_a_renamed_file_stays_one_item_and_nobody_speaks_of_edits(tmp_path: Path) -> None:
    ann = Inside("Ann", tmp_path)
    text = "No heading here, so the title is the name of the file, whatever that is.\n"
    notes = write(tmp_path / "notes", {"leek.md": text, "list.md": "# List\n\n[[leek]]\n", "a.png": PICTURE})
    async with ann.running() as daemon:
        await imported(ann, notes)
        [leek] = (await items(ann))["leek"]
        (notes / "leek.md").rename(notes / "winter.md")
        (notes / "a.png").rename(notes / "b.png")
        done = await imported(ann, notes)
        assert (done["notes"], done["gone"], done["left"]) == ([], [], [])
        notes = notes.rename(tmp_path / "vault")
        assert (await imported(ann, notes))["notes"] == []
        (notes / "winter.md").rename(notes / "frost.md")
        published = await daemon.items.service.publish(PublishRequest(path=str(notes / "frost.md")))
        assert published.item == leek.item
        assert published.warnings == ()
        found = await items(ann)
        assert sorted(found) == ["List", "b.png", "frost"]
        assert all(len(one) == 1 for one in found.values())
        # A new title needs no merge.
        await daemon.items.service.edit(published.id, EditRequest(title="Frost"))
        write(notes, {"frost.md": text + "More.\n"})
        assert (await imported(ann, notes))["notes"] == []
        assert "Frost" in await items(ann)


@pytest.mark.slow
@pytest.mark.needs("posix")
async def test_two_spellings_of_a_folder_are_one(tmp_path: Path) -> None:
    ann = Inside("Ann", tmp_path)
    notes = write(tmp_path / "notes", {"leek.md": "# Leek\n", "plants/kale.md": "# Kale\n"})
    (tmp_path / "link").symlink_to(notes)
    async with ann.running() as daemon:
        assert (await imported(ann, notes))["imported"] == 2
        write(notes, {"leek.md": "# Leek\n\nChanged.\n"})
        again = await imported(ann, tmp_path / "link", notes / "plants" / ".." / ".")
        assert (again["imported"], again["unchanged"], again["gone"]) == (1, 1, [])
        published = await daemon.items.service.publish(
            PublishRequest(path=str(tmp_path / "link/plants/kale.md"))
        )
        assert published.unchanged
        assert sum(map(len, (await items(ann)).values())) == 2


@pytest.mark.slow
async def test_what_an_earlier_program_read_wrongly_is_mended_and_what_was_said_stays(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    ann = Inside("Ann", tmp_path)
    body = "[[kale]] grows on.\n\n```sh\n# install it\n```\n" * 3
    notes = write(
        tmp_path / "notes",
        dict.fromkeys(("leek.md", "named.md", "tagged.md"), f"---\ntags: [beds]\n---\n{body}")
        | {"kale.md": "# Kale\n"},
    )

    def as_before(path: Path) -> ParsedContent:
        """Capture a file as a program would that takes titles from code, and knows no tags and links."""
        wrong = replace(capture_file(path), title="install it", tags=(), links=(), dated=5_000)
        return capture_file(path) if path.name == "kale.md" else wrong

    async with ann.running() as daemon:
        with monkeypatch.context() as patched:
            patched.setattr("pknd.importing.other_programs.conversions.capture_file", as_before)
            patched.setattr("pknd.items.sources.publish.capture_file", as_before)
            patched.setattr("pknd.importing.file_scanner.hrefs_of", lambda captured: captured.links)
            patched.setattr("pknd.importing.unread_files.VERSION", "0.1.0")
            await daemon.items.service.publish(PublishRequest(path=str(notes / "named.md"), title="My leeks"))
            await daemon.items.service.publish(PublishRequest(path=str(notes / "tagged.md"), tags=("soup",)))
            await imported(ann, notes)
        wrong = await items(ann)
        assert {title: len(found) for title, found in wrong.items()} == {
            "install it": 2,
            "My leeks": 1,
            "Kale": 1,
        }
        done = await imported(ann, notes)
        assert (done["imported"], done["unchanged"], done["notes"]) == (3, 1, [])
        right = await items(ann)
        assert {title: set(found[0].tags) for title, found in right.items()} == {
            "leek": {"beds"},
            "My leeks": {"beds"},
            "tagged": {"beds", "soup"},
            "Kale": set(),
        }
        for title in ("leek", "My leeks", "tagged"):
            shown = await daemon.items.service.show(right[title][0].id, fetch=False, timeout_s=1)
            assert (len(shown.links), shown.dated) == (1, None), title
        assert (await imported(ann, notes))["imported"] == 0


@pytest.mark.slow
@pytest.mark.parametrize("encoding", ["utf-16", "latin-1"])
async def test_a_picture_of_a_large_private_note_in_another_encoding_is_private(
    encoding: str, tmp_path: Path
) -> None:
    line = "Grüße aus Köln, schön war es\n"
    text = "---\ndraft: true\n---\n" + line * 4000 + "![](pic.png)\n" + line * 40_000
    garden = write(tmp_path / "garden", {"trip.md": text.encode(encoding), "pic.png": PICTURE})
    anna = Inside("Anna", tmp_path)
    async with anna.running():
        assert (await imported(anna, garden))["by_audience"] == {"private": 2}
