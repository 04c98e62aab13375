"""Start, import, a query and idle memory, beside the two newest releases from git's history.

The programs take turns, each with a home of its own. Times are CPU times of the daemon and its children.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Iterator, Sequence
from pathlib import Path
from tempfile import TemporaryDirectory

from bench import cpu
from bench.daemons import ask, client_of, import_folder, pid_of, resident_mib, wait_until_idle
from bench.documents import notes, questions, write_folder
from bench.report import Figure, Skipped, median_of
from bench.sizes import sized
from tests.support.harness import Node, running
from tests.support.released import RELEASES, ReleasedNode, why_no_release

_NOTES = sized(50, 3000, 10_000)
_QUERIES = sized(5, 100, 200)
_ROUNDS = sized(1, 6, 9)
"""The programs differ by less than single rounds do. Each goes first equally often."""
_VERSIONS = list(RELEASES)[-2:]

Costs = dict[tuple[str, str], float]
"""Values by name and unit."""


def run() -> Iterator[Figure]:
    if reason := why_no_release():
        raise Skipped(reason)
    documents = notes(_NOTES)
    asked = questions(documents, _QUERIES)
    own: list[Costs] = []
    released: dict[str, list[Costs]] = {version: [] for version in _VERSIONS}
    for number in range(_ROUNDS):
        with TemporaryDirectory(prefix="pkn-bench-") as temporary:
            folder = Path(temporary)
            write_folder(folder / "notes", documents)
            turns = deque([(Node("Anna", folder), own)])
            for version, rounds in released.items():
                turns.append((ReleasedNode("Anna", folder / version, version), rounds))
            turns.rotate(number)
            for node, rounds in turns:
                rounds.append(_measure(node, folder / "notes", asked))
    for name, unit in own[0]:
        samples = [costs[name, unit] for costs in own]
        for version, rounds in released.items():
            yield median_of(name, samples, unit, version, [costs[name, unit] for costs in rounds])


def _measure(node: Node, folder: Path, asked: Sequence[str]) -> Costs:
    costs: Costs = {}
    with running(node):
        before = _cpu_at_rest(node)
        import_folder(node, folder)
        costs[f"importing {_NOTES:,} notes", "s"] = _cpu_at_rest(node) - before
    with running(node):
        client = client_of(node)
        ask(client, asked[0])
        costs["start, until the first answer", "s"] = cpu.seconds_of(pid_of(node))
        before = _cpu_at_rest(node)
        for words in asked:
            ask(client, words)
        costs["a query", "ms"] = 1000 * (_cpu_at_rest(node) - before) / len(asked)
        costs["idle memory", "MiB"] = resident_mib(node)
    return costs


def _cpu_at_rest(node: Node) -> float:
    wait_until_idle(node)
    return cpu.seconds_of(pid_of(node))
