"""An import that fills the volume tells what is in, what is not, and what to do."""

from __future__ import annotations

import json
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.support.harness import Node, running
from tests.support.sizes import sizes

pytestmark = [pytest.mark.slow, pytest.mark.needs("root")]


@pytest.fixture
def volume(tmp_path: Path, words: int) -> Iterator[Path]:
    folder = tmp_path / "volume"
    folder.mkdir()
    # Room for the first batch with its index, and not for all.
    size = f"size={24 + words // 500}m"
    subprocess.run(["mount", "-t", "tmpfs", "-o", size, "tmpfs", str(folder)], check=True)
    try:
        yield folder
    finally:
        # The workers of a killed daemon hold its log open for a moment longer.
        subprocess.run(["umount", "--lazy", str(folder)], check=True)


# Different words fill the index too, but take long to analyse.
@sizes("words", 10, 12_000)
def test_an_import_on_a_full_volume_tells_what_is_in(volume: Path, tmp_path: Path, words: int) -> None:
    notes = tmp_path / "notes"
    notes.mkdir()
    for number in range(400):
        text = " ".join(f"w{number * word % 9973}" for word in range(words)).ljust(70_000)
        (notes / f"{number}.md").write_text(f"# Note {number}\n\n{text}\n")
    ann = Node("Ann", volume)
    with running(ann):
        done = ann.run("import", str(notes), "--yes", "--json")
        assert done.stdout, done.stderr
        told = json.loads(done.stdout)
        assert done.returncode == 1
        assert 0 < told["imported"] < 400
        assert told["imported"] + len(told["failed"]) == 400
        assert all("free some space and import again" in one["error"] for one in told["failed"])
        assert ann.pkn("status")["items"] == told["imported"]
