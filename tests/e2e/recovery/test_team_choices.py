"""A recovery from the words brings back which teams the user has joined or left."""

from pathlib import Path

import pytest

from pkn_protocol.control.circles import CircleRequest
from tests.support.backups import replace_disk
from tests.support.inside import Inside
from tests.support.machines import befriend, meet, readable, write
from tests.support.office import circles, invite, join
from tests.support.settling import settle

pytestmark = pytest.mark.slow


def teams_of(person: Inside) -> set[str]:
    return {circle.name for circle in person.daemon.social.people.view.circles.values()}


async def test_a_team_that_was_joined_by_a_link_returns(tmp_path: Path) -> None:
    anna, bruno = Inside("Anna", tmp_path), Inside("Bruno", tmp_path)
    async with bruno.running():
        await circles(bruno).create("aero", CircleRequest())
        await write(bruno, "Handbook", "aero")
        async with anna.running():
            await join(anna, await invite(bruno))
            await settle(seconds=10)
        replace_disk(anna.env)
        async with anna.running():
            await meet(anna, bruno)
            await settle(seconds=10)
            assert teams_of(anna) == {"aero"}
            assert readable(anna) == {"Handbook"}


async def test_a_team_stays_left_although_no_admin_has_heard(tmp_path: Path) -> None:
    anna, bruno, carla = (Inside(name, tmp_path) for name in ("Anna", "Bruno", "Carla"))
    async with carla.running():
        async with anna.running():
            await befriend(anna, carla)
            async with bruno.running():
                await befriend(anna, bruno)
                await settle()
                await circles(bruno).create("aero", CircleRequest(("Anna",)))
                await settle(seconds=10)
            assert teams_of(anna) == {"aero"}
            await circles(anna).leave("aero", CircleRequest(yes=True))
            await settle(seconds=30)
        replace_disk(anna.env)
        async with anna.running(), bruno.running():
            for friend in (carla, bruno):
                await meet(anna, friend)
                await settle(seconds=10)
            assert not teams_of(anna)
            await circles(anna).join("aero")
            assert teams_of(anna) == {"aero"}
