"""The smaller form of `bench.fanout_simulation`: a thousand peers, a part of a collection, all cases."""

from __future__ import annotations

from math import sqrt
from statistics import mean, stdev

import pytest

from bench.documents import collection, judged_part
from bench.fanout_simulation import CASES, Case, measure, quality
from bench.fanout_world import World
from bench.relevance import central_scores

pytestmark = pytest.mark.slow


@pytest.mark.needs("collection:cran")
@pytest.mark.parametrize("case", CASES, ids=lambda case: case.name)
def test_a_thousand_peers_answer_as_one_index_though_some_are_away_and_some_lie(case: Case) -> None:
    least, most_asked = {0.95: (0.97, 12), 0.10: (0.90, 25)}[case.held]
    held = judged_part(collection("cran"), documents=700, queries=60)
    world = World(held, case.held, case.links)
    found = measure(world, rounds=1)
    scores = quality(world, found)
    central = dict(zip(held.queries, central_scores(held), strict=True))
    above = [scores[number] - least * central[number] for number in held.queries]
    # Sixty questions say it within their spread; the benchmark has all, and says by how much.
    assert mean(above) >= -2 * stdev(above) / sqrt(len(above))
    outcomes = [one for several in found.values() for one in several]
    assert mean(one.asked + one.behind for one in outcomes) <= most_asked
    assert world.shares_found_out() > 0.8
