"""Requests on a connection that one side has not yet written to its disk."""

import asyncio

import pytest

from pkn_protocol.pages.history import body_of
from pkn_protocol.records.ids import parse_cid
from pknd.storage.store.records.lookup import get_record
from tests.support.inside import Inside
from tests.support.links import delay_storing_connections, dial
from tests.support.machines import befriend, meet, write
from tests.support.settling import settle
from tests.support.titles import found_titles


async def test_a_query_right_after_connecting_is_answered_in_full(tmp_path, monkeypatch):
    anna, stranger = Inside("Anna", tmp_path), Inside("Carla", tmp_path)
    async with anna.running(), stranger.running():
        await write(anna, "Boiler", "public")
        delay_storing_connections(anna, monkeypatch)
        await meet(stranger, anna)
        found = asyncio.create_task(found_titles(stranger.daemon, "boiler"))
        await settle(5)
        assert await found == ["Boiler"]


@pytest.mark.slow
@pytest.mark.parametrize("slow_side", ["owner", "friend"])
async def test_a_friend_gets_a_sealed_text_right_after_connecting(tmp_path, monkeypatch, slow_side):
    anna, bruno = Inside("Anna", tmp_path), Inside("Bruno", tmp_path)
    async with anna.running():
        async with bruno.running():
            await befriend(anna, bruno)
            note = parse_cid(await write(anna, "Boiler", "trusted"))
            await settle()
        stored = await anna.env.store.read(lambda db: get_record(db, note))
        assert stored
        payload = body_of(stored.record).payload
        assert payload
        delay_storing_connections(anna if slow_side == "owner" else bruno, monkeypatch)
        async with bruno.running():
            connection = await dial(bruno.daemon, anna.daemon)
            block = asyncio.create_task(connection.fetch_block(payload.cid, max_bytes=1000))
            await settle(5)
            assert await block is not None
