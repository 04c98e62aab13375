"""A followed folder of 10,000 files: the first scan, idle CPU, and the way to a friend."""

from __future__ import annotations

import tempfile
import time
from itertools import cycle, islice
from pathlib import Path
from statistics import median

from bench.daemons import ask, client_of, cpu_seconds, wait_until_idle
from bench.documents import texts, write_folder
from bench.report import Figure
from pkn_client.transport import JsonObject
from tests.support.harness import Node, running, trust_each_other, wait_for

FOLDERS, FILES_EACH = 100, 100
ROUNDS, CHANGES = 3, 5
REST_SECONDS, IDLE_SECONDS = 3.0, 60.0
SCAN_LIMIT, CPU_PERCENT, DELAY_SECONDS = 1.2, 1.0, 2.0
_FILES = FOLDERS * FILES_EACH


def run() -> list[Figure]:
    with tempfile.TemporaryDirectory(prefix="pkn-bench-") as temporary:
        root = Path(temporary)
        notes, endless = root / "notes", enumerate(cycle(texts()[1].values()))
        for number in range(FOLDERS):
            write_folder(
                notes / str(number), {str(n): f"{n} {text}" for n, text in islice(endless, FILES_EACH)}
            )
        rounds = [
            [
                _first_scan(Node("Anna", root / f"{route}-{number}"), route, notes)
                for route in ("import", "folders")
            ]
            for number in range(ROUNDS)
        ]
        idle, delays = _followed(Node("Anna", root / "folders-0"), Node("Bruno", root), notes)
    wall, cpu = ([followed[at] / imported[at] for imported, followed in rounds] for at in (0, 1))
    details = {"files": _FILES, "seconds and CPU seconds of import and follow": rounds}
    return [
        Figure("first scan", median(wall), "× import", SCAN_LIMIT, samples=wall, details=details),
        Figure("first scan, CPU time", median(cpu), "× import", SCAN_LIMIT, samples=cpu),
        Figure("CPU while idle", idle, "%", CPU_PERCENT),
        Figure(
            "from the end of the rest to a friend's result",
            median(delays),
            "s",
            DELAY_SECONDS,
            samples=delays,
        ),
    ]


def _first_scan(node: Node, route: str, notes: Path) -> tuple[float, float]:
    """Measure seconds until the summary, and the daemon's CPU seconds until it is quiet."""
    body: JsonObject = (
        {"paths": [str(notes)]} if route == "import" else {"path": str(notes), "rest_s": REST_SECONDS}
    )
    with running(node):
        before, began = cpu_seconds(node), time.perf_counter()
        *_, last = client_of(node).stream("POST", f"/v1/{route}", body=body)
        seconds = time.perf_counter() - began
        used = wait_until_idle(node) - before
        if node.pkn("status")["items"] != _FILES:
            raise RuntimeError(f"not all files were imported: {last}")
        return seconds, used


def _followed(anna: Node, bruno: Node, notes: Path) -> tuple[float, list[float]]:
    with running(anna, bruno):
        before = wait_until_idle(anna)
        time.sleep(IDLE_SECONDS)
        idle = (cpu_seconds(anna) - before) / IDLE_SECONDS * 100
        trust_each_other(anna, bruno)
        bruno.connect(anna)
        wait_for("the friend to have all texts", lambda: _has_all(bruno), seconds=900)
        wait_until_idle(bruno)
        return idle, [
            _delay(notes / "0" / f"{number}.md", f"zebra{number}", bruno) for number in range(CHANGES)
        ]


def _has_all(node: Node) -> bool:
    time.sleep(1)
    return node.asked_of_disk("SELECT count(*) FROM whole_document") == [(_FILES,)]


def _delay(path: Path, word: str, friend: Node) -> float:
    path.write_text(f"{path.read_text()}\n{word}\n")
    time.sleep(REST_SECONDS)
    began = time.perf_counter()
    wait_for("the change", lambda: bool(ask(client_of(friend), word)["hits"]))
    return time.perf_counter() - began
