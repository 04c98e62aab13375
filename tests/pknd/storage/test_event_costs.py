"""Small events and upkeep take as many of SQLite's steps in a larger home."""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from pathlib import Path

import pytest

from bench.large_home import add_friends
from tests.support import settling
from tests.support.harness import running, trust_each_other
from tests.support.inside_node import Background, InsideNode, settle
from tests.support.steps import counted_work

pytestmark = pytest.mark.slow


def steps_of(act: Callable[[], object]) -> int:
    with counted_work() as work:
        act()
        settle()
    return work["steps"]


def steps_by_event(folder: Path, notes: int) -> dict[str, int]:
    anna, bruno = InsideNode("Anna", folder), InsideNode("Bruno", folder)
    with running(anna, bruno):
        trust_each_other(anna, bruno)
        items = [anna.publish(f"Old {number}", "--to", "public") for number in range(3)]
        anna.stop()
        settling.run(add_friends(anna.home, notes, friends=1))
        anna.start().connect(bruno)
        settle()
        acts: dict[str, Callable[[str], object]] = {
            "note": lambda item: bruno.publish(f"Quinces {item[-8:]}", "--to", "public"),
            "tag": lambda item: bruno.pkn("tag", item, "fruit"),
            "share": lambda item: bruno.pkn("share", item),
            "upkeep": lambda _: Background.current().run(anna.inside.daemon.network.maintain()),
        }
        # The least of three, since each daemon's work of every minute may fall on one.
        return {name: min(steps_of(partial(act, item)) for item in items) for name, act in acts.items()}


def test_no_event_goes_through_the_whole_home(tmp_path: Path) -> None:
    small, large = (steps_by_event(tmp_path / str(notes), notes) for notes in (100, 1500))
    assert {name: (small[name], steps) for name, steps in large.items() if steps > small[name] + 1000} == {}
