"""Circles of 50 and 500 members in virtual time, after three years in which 15 % left each year.

The three thirds are online in turn, and each must end with every record. The second also idles.
"""

from __future__ import annotations

import gc

from bench.report import Figure
from tests.sim.team import Team

SMALL, LARGE, YEARS = 50, 500, 3
MOST_CONNECTIONS, MOST_GROWTH = 32, 1.5
IDLE_MINUTES = 300
"""The large circle repeats its proofs once in this time."""


def run() -> list[Figure]:
    # Looking for cycles among millions of living objects would take most of the time.
    gc.disable()
    try:
        (small, _), (large, connections) = measure(SMALL), measure(LARGE)
    finally:
        gc.enable()
    growth = Figure(f"idle bytes, {LARGE} members by {SMALL}", large.value / small.value, "×", MOST_GROWTH)
    return [small, large, growth, connections]


def measure(members: int) -> tuple[Figure, Figure]:
    team = Team(members, years=YEARS)
    team.shift()
    team.write(team.replace_member())
    _settle(team)
    team.shift()
    _settle(team)
    team.wait(5)
    sent = team.idle_bytes(IDLE_MINUTES)
    team.shift()
    _settle(team)
    return (
        Figure(
            f"{members} members, {len(team.epochs)} epochs, idle", sum(sent.values()), "B/min", details=sent
        ),
        Figure(f"most connections of one of {members}", team.most_connections, "", MOST_CONNECTIONS),
    )


def _settle(team: Team) -> None:
    if behind := team.settle():
        raise RuntimeError(f"{len(behind)} of {len(team.online)} members lack records")
