"""A continuation has the audience of its circle, and shares no change with it."""

import pytest

from pkn_protocol.teams.changes import Former, Remove, sign_change
from pkn_protocol.teams.continuing import logged_floor, may_offer
from pkn_protocol.teams.team import LogCircle
from tests.vectors.admins import CIRCLE, DEVICES, PEOPLE, continued, founded, lost, played, signed
from tests.vectors.relayed import TIME


def test_changes_from_two_roots_never_count_together() -> None:
    old, new = played("A+E"), continued()
    bridge = sign_change(
        Remove(PEOPLE["E"]),
        circle=CIRCLE,
        author=PEOPLE["D"],
        key=DEVICES["D"],
        time=1,
        seat=new.changes[0].id,
        parents=sorted(old.heads | new.heads),
    )
    assert old.extended([*new.changes, bridge]) is old
    assert new.extended([*old.changes, bridge]) is new
    assert LogCircle(new, {}).people == {PEOPLE["D"], PEOPLE["E"]}
    assert LogCircle(new, {}).admins == {PEOPLE["D"]}


def test_a_removed_founder_is_heard_only_by_people_who_are_out_or_have_no_admin() -> None:
    for story, offered in {"": True, "A-D": False, "A-D A-E": True, "A-D A-C A-B B-A": True}.items():
        assert (
            may_offer(LogCircle(continued(), {}), LogCircle(played(f"A+E {story}"), {}), PEOPLE["E"])
            is offered
        )


@pytest.mark.parametrize("act", [Remove(PEOPLE["D"], asked=True, floor=9), Former(PEOPLE["D"], floor=9)])
def test_a_floor_counts_only_if_an_admin_stated_it_in_office(act: Remove | Former) -> None:
    stated = signed(founded(), "B", act)
    assert logged_floor(stated, PEOPLE["C"]) is None
    for ending in (Remove(PEOPLE["B"]), lost("B", final=False)):
        assert logged_floor(signed(stated, "A", ending), PEOPLE["D"]) == 9
        assert logged_floor(signed(founded(), "A", ending).extended(stated.changes), PEOPLE["D"]) is None


def test_a_floor_from_the_future_is_ignored() -> None:
    log = signed(founded(), "B", Remove(PEOPLE["D"], asked=True, floor=2 * TIME))
    assert logged_floor(signed(log, "A", Remove(PEOPLE["C"])), PEOPLE["D"]) is None


def test_a_member_who_quits_states_no_floor() -> None:
    log = signed(founded(), "D", Remove(PEOPLE["D"], quit=True, floor=9))
    assert logged_floor(log, PEOPLE["D"]) is None
