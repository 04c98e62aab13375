"""A user's two computers, whose first connection gives way to a second."""

import asyncio
import random

import pytest

from tests.support.inside import Inside
from tests.support.machines import another_machine, join, meet, readable, write
from tests.support.settling import settle


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(8))
async def test_a_first_private_note_arrives_whenever_the_connection_is_replaced(tmp_path, seed):
    desk, chance = Inside("Anna", tmp_path), random.Random(seed)

    async def soon(act):
        await asyncio.sleep(chance.uniform(0, 0.06))
        await act

    async with desk.running():
        await join(laptop := another_machine(desk), desk)
        async with laptop.running():
            # The laptop dials by itself too, and the moment of the second dial varies.
            await asyncio.gather(soon(meet(laptop, desk)), soon(write(desk, "Diary", "private")))
            await settle()
            assert readable(laptop) == {"Diary"}
