"""The CPU time of following 10,000 notes beside 100,000 ignored files, compared with release 0.7.0."""

from __future__ import annotations

import os
import shutil
from collections.abc import Callable, Iterator
from itertools import cycle, islice
from pathlib import Path
from tempfile import TemporaryDirectory

from bench.cpu import seconds_of, wait_for_rest
from bench.daemons import pid_of
from bench.documents import texts
from bench.report import Figure
from tests.support.harness import Node, running, wait_for
from tests.support.released import ReleasedNode

NOTES, IGNORED, CHANGES = 10_000, 100_000, 5
RELEASE = "0.7.0"
LAYOUTS: dict[str, tuple[str, Callable[[int], str]]] = {
    "in 100 folders": ("cache*/", lambda number: f"cache{number % 100}/{number}.txt"),
    "among the notes": ("*.log", lambda number: f"{number % 100}/{number}.log"),
}
"""The ignore rule, and the path of each ignored file. `PKN_LAYOUT` chooses one."""


def run() -> Iterator[Figure]:
    for name, (rule, path_of) in LAYOUTS.items():
        if os.environ.get("PKN_LAYOUT", name) != name:
            continue
        with TemporaryDirectory(prefix="pkn-bench-") as temporary:
            notes = Path(temporary, "notes")
            _write(notes / ".gitignore", rule)
            for number, text in enumerate(islice(cycle(texts()[1].values()), NOTES)):
                _write(notes / f"{number % 100}/{number}.md", f"Note {number}: {text}")
            for number in range(IGNORED):
                _write(notes / path_of(number), f"Ignored file {number}.\n")
            before = _costs(ReleasedNode("Old", Path(temporary), RELEASE), notes)
            for phase, seconds in _costs(Node("New", Path(temporary)), notes).items():
                yield Figure(f"ignored files {name}: {phase}", seconds, "s", beside=(RELEASE, before[phase]))


def _costs(node: Node, notes: Path) -> dict[str, float]:
    def rested() -> float:
        wait_for_rest(pid_of(node), pause=3.0)
        return seconds_of(pid_of(node))

    with running(node):
        started = rested()
        node.pkn("follow", str(notes), "--rest", "0", "--yes")
        followed = rested()
        for number in range(CHANGES):
            _write(notes / f"new/{number}.md", f"Quince {number}")
            rested()
        wait_for("the new notes", lambda: node.pkn("follow", str(notes))["files"] == NOTES + CHANGES)
        changed = rested()
    shutil.rmtree(notes / "new")
    return {"the first import": followed - started, "a new note": (changed - followed) / CHANGES}


def _write(path: Path, text: str) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(text, encoding="utf-8")
