"""The simulation on a graph file, at a small size."""

import gzip
from random import Random

import pytest

from tests.sim.graph import FriendGraph, find_groups, read_graph
from tests.sim.reach import draw_material, measure

RING = "".join(f"{person} {(person + 1) % 12}\n" for person in range(12))


def test_a_connected_part_is_cut_out_of_the_largest(tmp_path):
    (file := tmp_path / "graph.txt.gz").write_bytes(gzip.compress(f"# a ring\n{RING}a,b\n".encode()))
    assert sorted(map(len, read_graph(file, 5, Random(1)))) == [1, 1, 2, 2, 2]
    assert len(read_graph(file, 500, Random(1))) == 12


@pytest.mark.slow
@pytest.mark.parametrize("leads", [False, True])
def test_summaries_travel_two_steps_and_no_further(tmp_path, leads):
    (file := tmp_path / "graph.txt").write_text(RING)
    world = FriendGraph(read_graph(file, 12, Random(1)), [f"Note {n}" for n in range(30)], leads=leads)
    for _ in range(3):
        world.live_a_day(0.7)
    assert [world.arrived(steps) for steps in (1, 2, 3)] == [1, leads, 0]
    assert not world.meter.closed


@pytest.mark.slow
def test_with_most_people_asleep_leads_find_more(tmp_path):
    (file := tmp_path / "graph.txt").write_text(RING)
    chance = Random(1)
    world = read_graph(file, 12, chance), *draw_material(100, 10, chance)
    without, with_leads = (measure(*world, leads=leads, awake=0.3, days=3) for leads in (False, True))
    with_texts, without_texts = (share for name, share in with_leads.items() if "that open" in name)
    assert with_texts == 1 > without_texts
    assert with_leads["central first ten found"] > without["central first ten found"]


@pytest.mark.slow
def test_a_search_that_keeps_looking_finds_more_than_sync_brings(tmp_path):
    (file := tmp_path / "graph.txt").write_text(RING)
    chance = Random(1)
    world = read_graph(file, 12, chance), *draw_material(100, 10, chance)
    shares = measure(*world, leads=True, awake=0.3, days=3, looking_days=3)
    assert shares["looking, day 3"] > shares["sync alone, day 3"] >= shares["central first ten found"]


def test_everybody_is_in_a_group_with_a_friend():
    star_with_a_tail = [frozenset(others) for others in ({1, 2, 3}, {0}, {0}, {0, 4}, {3})]
    assert find_groups(star_with_a_tail) == [{0, 1, 2, 3}, {0, 3, 4}]


@pytest.mark.slow
def test_with_fixed_hours_helpers_bring_the_answers_and_more_results(tmp_path):
    (file := tmp_path / "graph.txt").write_text(RING)
    chance = Random(1)
    world = read_graph(file, 12, chance), *draw_material(100, 10, chance)
    without, with_helpers = (
        measure(*world, leads=True, awake=0.3, days=2, looking_days=2, fixed_hours=True, helpers=helpers)
        for helpers in (False, True)
    )
    answers = "answers within a group, day 2"
    assert with_helpers[answers] == 1 > without[answers] > 0
    assert with_helpers["central first ten found"] > without["central first ten found"]
