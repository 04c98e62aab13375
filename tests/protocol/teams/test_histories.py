"""The properties of circles with several admins hold in random histories, and not without their rules."""

from __future__ import annotations

import inspect
import textwrap
from collections import Counter
from typing import Any

import pytest

from pkn_protocol.teams import log
from tests.protocol.teams.history import History

pytestmark = pytest.mark.slow

BREAKS = [
    ("_apply_seat", "self._ended.setdefault(place, removal)", "pass", "seats follow"),
    ("_apply_seat", "(not add.past)", "0", "all members read"),
    ("_index_voidable", "change.seat is not None", "False", "seats follow"),
    ("_mark_void", "self._voidable.get(position, 0)", "0", "seats follow"),
    ("_apply_removal", "self._ending_keys |= 1 << place", "pass", "the removed get no"),
    ("_apply_removal", "(not removal.quit)", "0", "only open links"),
    ("_apply_loss", "self._ending_keys |= 1 << place", "pass", "a thief gets no"),
    ("_apply_loss", "self._ending_links |= 1 << place", "pass", "only open links"),
    ("_apply_loss", "loss.final", "False", "seats follow"),
    ("_is_valid", "self._removals.get(change.author, 0)", "0", "only valid"),
    ("_is_valid", "self._losses.get((change.author, change.by), 0)", "0", "only valid"),
    ("_is_valid", "return is_for_members", "return True", "only valid"),
    ("may_write_under", "bool(self.seats(change.author))", "True", "a key comes from"),
    ("entitles", "self.knows(key, seat)", "True", "keys follow"),
    ("received", "if self.seats(sender)", "if True", "who has heard"),
    ("received", "(sender, device) in log.lost", "False", "who has heard"),
    ("received", "log.made_under(ids_by_lost_devices)", "set()", "who has heard"),
    ("heads_for", "frozenset(self.heads)", "frozenset([min(self.heads)])", "members agree"),
]
"""A method of the log, a part of it, what replaces that, and the property that then fails."""


@pytest.mark.parametrize("histories", [30, pytest.param(1000, marks=pytest.mark.long)])
def test_the_properties_hold(histories: int) -> None:
    seen = Counter[str]()
    for seed in range(histories):
        print("seed", seed)
        seen += History(seed).run()
    print(seen)
    assert len(seen) == 12, "the histories miss a kind of event"


@pytest.mark.long
@pytest.mark.parametrize(("method", "rule", "broken", "failure"), BREAKS)
def test_a_broken_rule_is_noticed(
    monkeypatch: pytest.MonkeyPatch, method: str, rule: str, broken: str, failure: str
) -> None:
    source = textwrap.dedent(inspect.getsource(getattr(log.ChangeLog, method)))
    assert rule in source
    made: dict[str, Any] = {}
    exec(source.replace(rule, broken), vars(log), made)
    monkeypatch.setattr(log.ChangeLog, method, made[method])
    assert any(failure in _failure_of(seed) for seed in range(500))


def _failure_of(seed: int) -> str:
    try:
        History(seed).run()
    except (AssertionError, log.NotEntitled) as failure:
        return str(failure)
    return ""
