"""Memory and CPU time of 24 real daemons in one team, while their users do nothing."""

from __future__ import annotations

import time
from contextlib import ExitStack
from pathlib import Path
from statistics import median
from tempfile import TemporaryDirectory

from bench.daemons import cpu_seconds, import_folder, resident_mib, wait_until_idle
from bench.documents import notes, write_folder
from bench.report import Figure
from tests.support.harness import Node, running

MEMBERS, NOTES_EACH = 24, 20
SETTLE_SECONDS, SECONDS = 60.0, 120.0
"""The measured time covers two comparisons on each connection."""
MEMORY_MIB, CPU_PERCENT = 150.0, 0.3


def run() -> list[Figure]:
    documents = list(notes(MEMBERS * NOTES_EACH).items())
    with TemporaryDirectory(prefix="pkn-bench-") as temporary, ExitStack() as daemons:
        folder = Path(temporary)
        founder, *guests = team = [Node(f"Member{number}", folder) for number in range(MEMBERS)]
        for member in team:
            daemons.enter_context(running(member))
        founder.pkn("circle", "new", "aero")
        link = founder.pkn("invite", "--circle", "aero")["invitation"]
        for guest in guests:
            guest.pkn("join", link)
        for number, member in enumerate(team):
            write_folder(folder / f"notes{number}", dict(documents[number::MEMBERS]))
            import_folder(member, folder / f"notes{number}", "aero")
        time.sleep(SETTLE_SECONDS)
        for member in team:
            wait_until_idle(member)
            if member.asked_of_disk("SELECT count(*) FROM whole_document") != [(len(documents),)]:
                raise RuntimeError(f"{member.name} lacks texts")
        before = [cpu_seconds(member) for member in team]
        time.sleep(SECONDS)
        used = [(cpu_seconds(one) - then) / SECONDS * 100 for one, then in zip(team, before, strict=True)]
        memory = [resident_mib(member) for member in team]
        connections = [member.online() for member in team]
    return [
        Figure(f"resident memory, most of {MEMBERS}", max(memory), "MiB", MEMORY_MIB, samples=memory),
        Figure(f"CPU, most of {MEMBERS}", max(used), "%", CPU_PERCENT, samples=used),
        Figure("connections of a member", median(connections), "", samples=connections),
    ]
