"""What a daemon with 1,400 items takes while nobody wants anything of it."""

from __future__ import annotations

import time

from bench.daemons import cpu_seconds, filled, folder_of_documents, resident_mib, wait_until_idle
from bench.report import Figure
from tests.support.harness import Node, running, wait_for

SECONDS = 30.0
MEMORY_MIB, CPU_PERCENT = 100.0, 1.0


def run() -> list[Figure]:
    with folder_of_documents() as (folder, documents, name, count), filled(folder, documents) as node:
        wait_until_idle(node)
        after_import = resident_mib(node)
        node.stop()
        neighbour = Node("Bruno", folder)
        with running(node, neighbour):
            node.connect(neighbour)
            wait_for("the neighbour to have all", lambda: neighbour.pkn("status")["items"] >= count)
            wait_until_idle(neighbour)
            used, memory = _idle(node)
    details = {"documents": f"{count} of {name}", "neighbours": 1, "seconds": SECONDS}
    return [
        Figure("resident memory, started with the items", memory, "MiB", MEMORY_MIB, details=details),
        Figure("resident memory after importing them", after_import, "MiB", MEMORY_MIB),
        Figure("processor while idle", used, "%", CPU_PERCENT),
    ]


def _idle(node: Node) -> tuple[float, float]:
    """Per cent of one processor, and MiB at the end."""
    before = cpu_seconds(node)
    time.sleep(SECONDS)
    return (cpu_seconds(node) - before) / SECONDS * 100, resident_mib(node)
