"""A removal by a team's only admin holds despite a member's wrong clock, or an uninformed second computer."""

from pathlib import Path

import pytest

from pkn_protocol.control.circles import CircleRequest
from tests.support.machines import another_machine, join, key, meet, write
from tests.support.office import can_open, circles, open_office
from tests.support.settling import settle

pytestmark = pytest.mark.slow

DAY_MS = 86_400_000


async def test_a_member_whose_clock_is_days_behind_learns_of_a_removal(tmp_path: Path) -> None:
    async with open_office(tmp_path, admin=False, guest=False) as office:
        anna, bruno, chiara, _ = office.people
        bruno.offset = -3 * DAY_MS
        await settle()
        await meet(bruno, anna)
        await circles(anna).remove("aero", CircleRequest(("Chiara",), yes=True))
        await settle()
        await write(bruno, "Wings", "aero")
        assert office.members(bruno) == {anna, bruno}
        assert not can_open(chiara, bruno)


async def test_the_admins_uninformed_computer_undoes_no_removal(tmp_path: Path) -> None:
    async with open_office(tmp_path, admin=False) as office:
        anna, bruno, chiara, dario = office.people
        laptop = another_machine(anna)
        await join(laptop, anna)
        await office.start(laptop)
        await settle()
        await office.stop(laptop)
        await circles(anna).remove("aero", CircleRequest(("Chiara",), yes=True))
        await settle()
        await office.stop(anna, bruno)
        await office.start(laptop)
        await circles(laptop).add("aero", CircleRequest((key(dario),)))
        assert chiara in office.members(laptop)
        await office.start(bruno)
        await meet(bruno, laptop)
        await settle()
        await write(bruno, "Wings", "aero")
        await settle()
        assert office.members(bruno) == office.members(laptop) == {anna, bruno, dario}
        assert not can_open(chiara, bruno)
