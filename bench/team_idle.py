"""Memory and CPU time of 24 real daemons in one team, while their users do nothing."""

from __future__ import annotations

import time
from contextlib import ExitStack
from functools import partial
from pathlib import Path
from statistics import median
from tempfile import TemporaryDirectory

from bench.daemons import cpu_seconds, import_folder, resident_mib
from bench.documents import notes, write_folder
from bench.report import Figure
from tests.support.harness import Node, running, wait_for

MEMBERS, NOTES = 24, 200
SETTLE_SECONDS, MAX_SETTLINGS = 30.0, 20
SECONDS = 120.0
"""The measured time covers two comparisons on each connection."""


def run() -> list[Figure]:
    with TemporaryDirectory(prefix="pkn-bench-") as temporary, ExitStack() as daemons:
        folder = Path(temporary)
        founder, *guests = team = [Node(f"Member{number}", folder) for number in range(MEMBERS)]
        for member in team:
            daemons.enter_context(running(member))
        founder.pkn("circle", "new", "aero")
        write_folder(folder / "notes", notes(NOTES))
        import_folder(founder, folder / "notes", "aero")
        link = founder.pkn("invite", "--circle", "aero")["invitation"]
        # One after the other, since all daemons share this machine's cores.
        for count, guest in enumerate(guests, NOTES + 1):
            guest.pkn("join", link)
            guest.publish(f"Greetings from {guest.name}", "--to", "aero")
            wait_for(f"{guest.name} to have all texts", partial(_has_texts, guest, count), seconds=120)
        _wait_until_met(team)
        if not all(_has_texts(member, NOTES + len(guests)) for member in team):
            raise RuntimeError("a member lacks texts")
        before = [cpu_seconds(member) for member in team]
        time.sleep(SECONDS)
        used = [(cpu_seconds(one) - then) / SECONDS * 100 for one, then in zip(team, before, strict=True)]
        memory = [resident_mib(member) for member in team]
        connections = [member.online() for member in team]
    return [
        Figure(f"resident memory, most of {MEMBERS}", max(memory), "MiB", samples=memory),
        Figure(f"CPU, most of {MEMBERS}", max(used), "%", samples=used),
        Figure("connections of a member", median(connections), "", samples=connections),
    ]


def _wait_until_met(team: list[Node]) -> None:
    """Wait until no new connections come: new members meet their colleagues one by one."""
    for _ in range(MAX_SETTLINGS):
        before = [member.online() for member in team]
        time.sleep(SETTLE_SECONDS)
        if before == [member.online() for member in team]:
            return
    raise RuntimeError("the connections do not come to rest")


def _has_texts(member: Node, count: int) -> bool:
    return member.asked_of_disk("SELECT count(*) FROM whole_document") == [(count,)]
