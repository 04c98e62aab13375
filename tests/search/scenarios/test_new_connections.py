"""Requests on a connection that one side has not yet written to its disk."""

import asyncio

import pytest

from pkn_protocol.records.ids import parse_cid
from pknd.storage.store.records.lookup import get_record
from tests.support.inside import Inside
from tests.support.links import dial
from tests.support.machines import befriend, meet, write
from tests.support.settling import settle
from tests.support.titles import found_titles


def slow_down(person, monkeypatch):
    """Delay the writing of each new connection, also after a restart."""
    directory_class = type(person.daemon.network.directory)
    remember = directory_class.remember_connection

    async def remember_on_slow_disk(directory, connection):
        if connection.peer.author != person.env.keys.author:
            await asyncio.sleep(3)
        await remember(directory, connection)

    monkeypatch.setattr(directory_class, "remember_connection", remember_on_slow_disk)


async def test_a_query_right_after_connecting_is_answered_in_full(tmp_path, monkeypatch):
    anna, stranger = Inside("Anna", tmp_path), Inside("Carla", tmp_path)
    async with anna.running(), stranger.running():
        await write(anna, "Boiler", "public")
        slow_down(anna, monkeypatch)
        await meet(stranger, anna)
        found = asyncio.create_task(found_titles(stranger.daemon, "boiler"))
        await settle(5)
        assert await found == ["Boiler"]


@pytest.mark.parametrize("slow_side", ["owner", "friend"])
async def test_a_friend_gets_a_sealed_text_right_after_connecting(tmp_path, monkeypatch, slow_side):
    anna, bruno = Inside("Anna", tmp_path), Inside("Bruno", tmp_path)
    async with anna.running():
        async with bruno.running():
            await befriend(anna, bruno)
            note = parse_cid(await write(anna, "Boiler", "trusted"))
            await settle()
        text = anna.env.store.read_blocking(lambda db: get_record(db, note)).record.body.payload.cid
        slow_down(anna if slow_side == "owner" else bruno, monkeypatch)
        async with bruno.running():
            connection = await dial(bruno.daemon, anna.daemon)
            block = asyncio.create_task(connection.fetch_block(text, max_bytes=1000))
            await settle(5)
            assert await block is not None
