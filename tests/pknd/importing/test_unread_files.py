"""Importing a folder again reads only what has changed, and gives what reading everything gives."""

import os
import time
from pathlib import Path
from typing import Any

import pytest

from pkn_protocol.control.circles import CircleRequest
from pknd.formats.capture.files import reading
from pknd.importing import unread_files
from pknd.items.sources import file_hashes
from tests.support.folders import imported, items, write
from tests.support.foreign_exports import PICTURE
from tests.support.inside import Inside

NOTES: dict[str, str | bytes] = {
    "kale.md": "# Kale\n\nSee [[leek]] and [[Sprouts]].\n",
    "leek.md": "# Leek\n\nPlant it deep.\n",
    "pea.md": "# Pea\n\n![pod](pod.png) ![stick](stick.png)\n",
    "oat.md": "# Oat\n",
    "pod.png": PICTURE,
}


class Garden:
    """A folder whose imports are checked against a plan that reads every file."""

    def __init__(self, folder: Path, monkeypatch: pytest.MonkeyPatch) -> None:
        self.ann = Inside("Ann", folder)
        self.folder = write(folder / "notes", NOTES)
        self.summary: dict[str, Any] = {}
        self._monkeypatch = monkeypatch
        self._read: set[str] = set()
        parse = reading._parse_by_type

        def noting_parse(path, *others):
            self._read.add(path.name)
            return parse(path, *others)

        monkeypatch.setattr(reading, "_parse_by_type", noting_parse)
        monkeypatch.setattr(file_hashes, "_FINE_TICK_NS", 0)

    async def read_after(self, files: dict[str, str | bytes], **request: object) -> set[str]:
        """Write files, import the folder, and return the stems of the notes that were read."""
        write(self.folder, files)
        request = {"audience": "trusted", **request}
        with self._monkeypatch.context() as patched:
            patched.setattr(unread_files, "VERSION", "another")
            whole_plan = await imported(self.ann, self.folder, dry_run=True, **request)
        plan = await imported(self.ann, self.folder, dry_run=True, **request)
        for key in ("imported", "unchanged", "account", "by_audience", "withheld", "gone", "skipped"):
            assert plan[key] == whole_plan[key], key
        await self.ann.daemon.import_export._importer.close()  # The plans' texts are still parsed.
        self._read.clear()
        self.summary = await imported(self.ann, self.folder, **request)
        return {Path(name).stem for name in self._read if name.endswith(".md")}


@pytest.fixture
def garden(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Garden:
    return Garden(tmp_path, monkeypatch)


async def test_only_changed_notes_and_those_that_link_to_them_are_read(garden: Garden) -> None:
    async with garden.ann.running():
        assert await garden.read_after({}) == {"kale", "leek", "pea", "oat"}
        account = garden.summary["account"]
    async with garden.ann.running():
        assert await garden.read_after({}) == set()
        assert (garden.summary["unchanged"], garden.summary["account"]) == (5, account)
        assert await garden.read_after({"leek.md": "# Leek\n\nPlant it deeper.\n"}) == {"leek", "kale"}
        before = (garden.folder / "oat.md").stat()
        write(garden.folder, {"oat.md": "# Rye\n"})
        os.utime(
            garden.folder / "oat.md", ns=(before.st_atime_ns, before.st_mtime_ns + (os.name == "nt") * 10**6)
        )
        assert await garden.read_after({}) == {"oat"}
        assert "Rye" in await items(garden.ann)


async def test_links_follow_names_that_come_move_and_go(garden: Garden) -> None:
    async with garden.ann.running():
        await garden.read_after({})
        sprouts = "---\naliases: [Sprouts]\n---\n# Cabbage\n"
        assert await garden.read_after({"cabbage.md": sprouts}) == {"cabbage", "kale"}
        assert garden.summary["linked"] == 1
        assert await garden.read_after({"stick.png": PICTURE + b"\0"}) == {"pea"}
        assert (garden.summary["linked"], garden.summary["account"]["dead_pictures"]) == (1, 0)
        (garden.folder / "leek.md").rename(garden.folder / "onion.md")
        assert await garden.read_after({}) - {"leek"} == {"onion", "kale"}
        (garden.folder / "cabbage.md").unlink()
        assert "kale" in await garden.read_after({})


async def test_an_unchanged_picture_follows_its_note(garden: Garden) -> None:
    async with garden.ann.running():
        await garden.read_after({})
        await garden.read_after({"pea.md": f"---\naudience: private\n---\n{NOTES['pea.md']!s}"})
        assert garden.summary["by_audience"] == {"private": 2}
        assert [Path(item["path"]).name for item in garden.summary["trashed"]] == ["pea.md"]


async def test_what_else_has_files_read(garden: Garden, monkeypatch: pytest.MonkeyPatch) -> None:
    everything = {"kale", "leek", "pea", "oat"}
    async with garden.ann.running() as daemon:
        await garden.read_after({})
        await daemon.items.service.retract((await items(garden.ann))["Oat"][0].item)
        assert await garden.read_after({}) == {"oat"}
        assert await garden.read_after({}, pages=True) == everything
        await daemon.social.circles.create("garden", CircleRequest())
        assert await garden.read_after({}, pages=True) == everything
        monkeypatch.setattr(unread_files, "VERSION", "next")
        assert await garden.read_after({}, pages=True) == everything


async def test_a_page_gets_the_change_of_a_file_that_it_includes(garden: Garden) -> None:
    async with garden.ann.running():
        await garden.read_after({"beds.md": '# Beds\n\n--8<-- "oat.md"\n'}, pages=True)
        await garden.read_after({"oat.md": "# Oat\n\nSow it thick.\n"}, pages=True)
        assert garden.summary["imported"] == 2


async def test_a_rendered_copy_follows_its_source_that_becomes_private(garden: Garden) -> None:
    async with garden.ann.running():
        await garden.read_after({"yield.qmd": "# Yield\n", "yield.html": "<h1>Yield</h1><p>Ten tons"})
        await garden.read_after({"yield.qmd": "---\naudience: private\n---\n# Yield\n"})
        assert garden.summary["by_audience"] == {"private": 2}


def test_a_time_that_a_change_might_keep_gives_no_stamp(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    path = write(tmp_path, {"oat.md": "# Oat\n"}) / "oat.md"
    monkeypatch.setattr(file_hashes, "_FINE_TICK_NS", 3600 * 10**9)
    assert file_hashes.read_lasting_stamp(str(path)) is None
    monkeypatch.setattr(file_hashes, "_FINE_TICK_NS", -(10**9))
    assert file_hashes.read_lasting_stamp(str(path))
    for seconds in (0, time.time() + 3600):
        os.utime(path, (seconds, seconds))
        assert file_hashes.read_lasting_stamp(str(path)) is None
