"""Costs of a home with 1,000, 10,000 and 100,000 own notes for trusted people, as a table and a plot.

Times are CPU times of the daemon, which other work on the machine changes far less than wall times.
The variable `PKN_BENCH_NOTES` names other sizes, parted by commas.
"""

from __future__ import annotations

import os
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from statistics import median
from tempfile import TemporaryDirectory

from matplotlib.figure import Figure as Plot
from tabulate import tabulate

import pkn_client
from bench.catching_up import catch_up
from bench.daemons import ask, client_of, cpu_seconds, import_folder, resident_mib, wait_until_idle
from bench.documents import notes, questions, write_folder
from bench.report import RESULTS, Figure
from pkn_protocol.control.status import STATUS
from pkn_protocol.control.summaries import ITEMS
from tests.support.harness import Node, running, wait_for

MEMORY_MIB = 150.0
MOST_GROWTH = 1.5
"""Of a cost from one size to the next, by the growth of its job."""
STATUS_GROWTH = 2.0
"""From the smallest home to the largest."""
STARTS = 5
_MEMORY = "idle memory, MiB"
_OF_ALL_NOTES = ("import, s", "sync, s")
_OF_FEW_NOTES = ("start, s", "query, ms", "list, ms", "status, ms")
Table = Mapping[int, Mapping[str, float]]


def run() -> list[Figure]:
    sizes = sorted(map(int, os.environ.get("PKN_BENCH_NOTES", "1000,10000,100000").split(",")))
    table = {}
    for size in sizes:
        with TemporaryDirectory(prefix="pkn-bench-") as temporary:
            table[size] = _measure(Path(temporary), size)
    *_, fewer, most = sizes
    rows = [[name, *(table[size][name] for size in sizes)] for name in table[most]]
    headers = ["notes", *(f"{size:,}" for size in sizes)]
    (RESULTS / "growth.md").write_text(tabulate(rows, headers, "github", ".1f") + "\n", encoding="utf-8")
    draw(table, RESULTS / "growth.png")
    jobs = dict.fromkeys(_OF_ALL_NOTES, most / fewer) | dict.fromkeys(_OF_FEW_NOTES, 1.0)
    return [
        Figure(f"idle with {most} notes", table[most][_MEMORY], "MiB", MEMORY_MIB, details={"table": table}),
        Figure(
            f"status, {most} notes by {sizes[0]}",
            table[most]["status, ms"] / table[sizes[0]]["status, ms"],
            "×",
            STATUS_GROWTH,
        ),
        *(
            Figure(
                f"{name.partition(',')[0]}, {most} notes by {fewer}",
                table[most][name] / table[fewer][name],
                "×",
                MOST_GROWTH * job,
            )
            for name, job in jobs.items()
        ),
    ]


def _measure(folder: Path, size: int) -> dict[str, float]:
    documents = notes(size)
    write_folder(folder / "notes", documents)
    asked = questions(documents, 200)
    anna, bruno = Node("Anna", folder), Node("Bruno", folder)
    client, found = client_of(anna), {}
    with running(anna):
        before = cpu_seconds(anna)
        import_folder(anna, folder / "notes")
        found["import, s"] = cpu_seconds(anna) - before
        wait_until_idle(anna)
        after_import = resident_mib(anna)
        found["start, s"] = median(_restart(anna, asked[0]) for _ in range(STARTS))
        wait_until_idle(anna)
        found["query, ms"] = _ms_each(anna, lambda words: ask(client, words), asked)
        found["list, ms"] = _ms_each(anna, client.get, [ITEMS.path] * 100)
        found["status, ms"] = _ms_each(anna, client.get, [STATUS.path] * 200)
        idle = resident_mib(anna)
        found["sync, s"] = catch_up(anna, bruno, size).cpu_seconds
    database = (anna.home / "pkn.db").stat().st_size / 1e6
    return {**found, _MEMORY: idle, "after the import, MiB": after_import, "database, MB": database}


def _restart(node: Node, words: str) -> float:
    """Return the CPU time from the start of the process to its first answer."""

    def answers() -> bool:
        try:
            return bool(ask(client_of(node), words)["hits"])
        except pkn_client.Error:
            return False

    node.stop()
    node.launch()
    wait_for("the first answer", answers, seconds=300)
    return cpu_seconds(node)


def _ms_each(node: Node, request: Callable[[str], object], arguments: Sequence[str]) -> float:
    before = cpu_seconds(node)
    for argument in arguments:
        request(argument)
    return (cpu_seconds(node) - before) / len(arguments) * 1000


def draw(table: Table, path: Path) -> None:
    """Plot each cost by its value in the smallest home."""
    sizes = sorted(table)
    plot = Plot(figsize=(7, 4.5), layout="constrained")
    axes = plot.subplots()
    axes.loglog(sizes, [size / sizes[0] for size in sizes], "--", color="grey", label="as the notes")
    for name in (*_OF_ALL_NOTES, *_OF_FEW_NOTES, _MEMORY):
        costs = [table[size][name] / table[sizes[0]][name] for size in sizes]
        axes.loglog(sizes, costs, "o-", label=name.partition(",")[0])
    axes.set_xticks(sizes, [f"{size:,}" for size in sizes])
    axes.yaxis.set_major_formatter("{x:g}×")
    axes.set(xlabel="notes", ylabel=f"cost, by that with {sizes[0]:,} notes")
    axes.legend()
    plot.savefig(path, dpi=110)
