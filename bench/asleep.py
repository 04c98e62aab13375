"""The share of a central index's results that a search finds while most people sleep, in simulation.

`PKN_BENCH_GRAPH` names an edge list of friendships: two names a line, perhaps gzipped.
"""

from __future__ import annotations

import gc
import os
from collections.abc import Iterator
from pathlib import Path
from random import Random

from bench.report import Figure, Skipped
from bench.sizes import sized
from tests.sim.graph import read_graph
from tests.sim.reach import draw_material, measure

_PEOPLE = sized(20, 500, 1000)
_NOTES = sized(50, 600, 1200)
_QUERIES = sized(10, 100, 200)
_AWAKE = 0.3
"""The part of a day that a person is awake."""
_DAYS = 3


def run() -> Iterator[Figure]:
    graph = os.environ.get("PKN_BENCH_GRAPH")
    if not graph:
        raise Skipped("PKN_BENCH_GRAPH names no file")
    chance = Random(1)
    friends = read_graph(Path(graph), _PEOPLE, chance)
    notes, queries = draw_material(_NOTES, _QUERIES, chance)
    yield Figure(f"friends of each of {len(friends)} people", sum(map(len, friends)) / len(friends), "")
    # Looking for cycles among millions of living objects would take most of the time.
    gc.disable()
    without_leads = measure(friends, notes, queries, leads=False, awake=_AWAKE, days=_DAYS)
    gc.collect()
    for name, share in measure(friends, notes, queries, leads=True, awake=_AWAKE, days=_DAYS).items():
        yield Figure(name, 100 * share, "%", beside=("friends' summaries only", 100 * without_leads[name]))
