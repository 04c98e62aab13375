"""A circle of 500 in virtual time, with ten sections of 30 and without. A third of it is online."""

from __future__ import annotations

import gc

from bench.report import Figure
from tests.sim.sections import TeamWithSections

MEMBERS, SECTIONS, SIZE = 500, 10, 30
MOST_CONNECTIONS, MOST_GROWTH = 32, 1.5
IDLE_MINUTES = 60


def run() -> list[Figure]:
    # Looking for cycles among millions of living objects would take most of the time.
    gc.disable()
    try:
        (plain, _), (divided, connections) = measure(0), measure(SECTIONS)
    finally:
        gc.enable()
    growth = Figure("idle bytes, with sections by without", divided.value / plain.value, "×", MOST_GROWTH)
    return [plain, divided, growth, connections]


def measure(sections: int) -> tuple[Figure, Figure]:
    team = TeamWithSections(MEMBERS, years=0, sections=sections, size=SIZE)
    team.shift()
    team.write_in_sections()
    if behind := team.settle():
        raise RuntimeError(f"{len(behind)} of {len(team.online)} members hold the wrong records")
    team.wait(5)
    sent = team.idle_bytes(IDLE_MINUTES)
    return (
        Figure(f"{MEMBERS} members, {sections} sections, idle", sum(sent.values()), "B/min", details=sent),
        Figure("most connections of one member", team.most_connections, "", MOST_CONNECTIONS),
    )
