"""Small events and upkeep take as many of SQLite's steps in a larger home."""

from __future__ import annotations

from collections import Counter
from itertools import chain, islice
from pathlib import Path

import pytest

from bench.events import events
from bench.large_home import add_friends
from tests.support import settling
from tests.support.harness import running, trust_each_other
from tests.support.inside_node import Background, InsideNode, settle
from tests.support.steps import counted_work

pytestmark = pytest.mark.slow


def work_by_event(folder: Path, notes: int) -> dict[str, Counter[str]]:
    anna, bruno, found = InsideNode("Anna", folder), InsideNode("Bruno", folder), {}
    with running(anna, bruno):
        trust_each_other(anna, bruno)
        for number in range(2):
            bruno.publish(f"Old {number}", "--to", "public")
        anna.stop()
        settling.run(add_friends(anna.home, notes, friends=1))
        anna.start().connect(bruno)
        # The next round for the missing texts is then four minutes away.
        settle(190)
        upkeep = "upkeep", lambda: Background.current().run(anna.inside.daemon.network.maintain())
        for name, act in chain(islice(events(anna, bruno), 6), [upkeep]):
            settle()
            with counted_work() as found[name]:
                act()
                settle()
    return found


def test_no_event_goes_through_the_whole_home(tmp_path: Path) -> None:
    small, large = (work_by_event(tmp_path / str(notes), notes) for notes in (100, 1200))
    assert {name for name, work in large.items() if work.total() > 1.25 * small[name].total()} == set()
