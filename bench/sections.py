"""A circle of 500 in virtual time, before and after it gets ten sections."""

from __future__ import annotations

import gc
from dataclasses import replace

from bench.report import Figure
from tests.sim.sections import TeamWithSections

MEMBERS, ONLINE, SECTIONS, SIZE = 500, 80, 10, 50
IDLE_MINUTES = 30


def run() -> list[Figure]:
    # Looking for cycles among millions of living objects would take most of the time.
    gc.disable()
    try:
        team = TeamWithSections(MEMBERS, online=ONLINE)
        team.shift()
        plain = _idle(team, "no sections")
        team.make_sections(SECTIONS, SIZE)
        team.write_in_sections()
        divided = _idle(team, f"{SECTIONS} sections")
    finally:
        gc.enable()
    connections = Figure("most connections of one member", team.most_connections, "")
    return [replace(divided, beside=("no sections", plain.value)), connections]


def _idle(team: TeamWithSections, name: str) -> Figure:
    if behind := team.settle():
        raise RuntimeError(f"{len(behind)} of {len(team.online)} members hold the wrong records")
    team.wait(5)
    sent = team.idle_bytes(IDLE_MINUTES)
    return Figure(f"{MEMBERS} members, {name}, idle", sum(sent.values()), "B/min", details=sent)
