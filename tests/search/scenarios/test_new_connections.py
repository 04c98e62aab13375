"""A query that arrives before the peer has begun to sync on a new connection."""

import asyncio

from tests.support.inside import Inside
from tests.support.machines import meet, write
from tests.support.settling import settle
from tests.support.titles import found_titles


async def test_a_query_right_after_connecting_is_answered_in_full(tmp_path, monkeypatch):
    anna, stranger = Inside("Anna", tmp_path), Inside("Carla", tmp_path)
    async with anna.running(), stranger.running():
        await write(anna, "Boiler", "public")
        directory = anna.daemon.network.directory
        remember = directory.remember_connection

        async def remember_on_slow_disk(connection):
            await asyncio.sleep(3)
            await remember(connection)

        monkeypatch.setattr(directory, "remember_connection", remember_on_slow_disk)
        await meet(stranger, anna)
        found = asyncio.create_task(found_titles(stranger.daemon, "boiler"))
        await settle(5)
        assert await found == ["Boiler"]
