"""Short texts over the channel, many in one request."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import replace
from pathlib import Path

import pytest

from pkn_protocol.channel import messages as m
from pkn_protocol.channel.errors import CloseCode
from pkn_protocol.control.items import PublishRequest
from pkn_protocol.records.ids import Cid, did_key, raw_cid
from pknd.network.channel.connection import Connection
from pknd.network.contents.fetcher import FIRST_RETRY_S
from pknd.storage.store.changes import Topic
from tests.support.inside import Inside
from tests.support.liar import Liar
from tests.support.links import linked
from tests.support.settling import settle

pytestmark = pytest.mark.slow


def complete(one: Inside) -> list[Cid]:
    statement = "SELECT cid FROM payload WHERE complete ORDER BY record"
    return one.env.store.read_blocking(lambda db: [cid for (cid,) in db.execute(statement)])


@asynccontextmanager
async def with_friend(folder: Path) -> AsyncIterator[tuple[Inside, Liar, Connection]]:
    """A daemon, and a trusted peer that answers `get`."""
    ann, friend = Inside("Ann", folder), Liar("friend")

    async def answer(_: Connection, message: m.Message) -> AsyncIterator[m.Message]:
        if isinstance(message, m.Get):
            yield m.Blocks(tuple(filter(None, map(friend.party.blocks.get, message.cids))))

    friend.party.answer = answer
    async with ann.running() as daemon:
        await daemon.social.people.trust(did_key(friend.party.author), petname="friend")
        async with linked(friend, daemon) as link:
            yield ann, friend, link


async def test_many_texts_come_in_few_transactions_and_each_sketch_is_checked(tmp_path: Path) -> None:
    async with with_friend(tmp_path) as (ann, friend, link):
        # More than one reply holds.
        texts = [f"tide {number}".ljust(5000) for number in range(100)]
        notes = [
            friend.note(
                "Tide", words=text if at else "ebb", time=ann.now() - 1000 + at, payload=friend.text(text)
            )
            for at, text in enumerate(texts)
        ]
        before = ann.env.store.changes.count(Topic.COMMITS)
        await friend.push(link, notes)
        await settle()
        assert len(complete(ann)) == len(texts)
        assert ann.daemon.social.people.view.doubted_authors
        assert friend.party.heard.blocks == []
        assert ann.env.store.changes.count(Topic.COMMITS) - before < 30


async def test_a_text_that_the_peer_gets_later_than_its_record_comes_soon(tmp_path: Path) -> None:
    async with with_friend(tmp_path) as (ann, friend, link):
        note = friend.note("Tide", words="high", time=ann.now(), payload=friend.text("high"))
        friend.party.blocks.clear()
        await friend.push(link, [note])
        await settle(4 * FIRST_RETRY_S)
        assert len(friend.party.heard.blocks) >= 3
        friend.text("high")
        await settle(8 * FIRST_RETRY_S)
        assert complete(ann)


async def test_a_text_of_another_size_than_its_record_says_is_not_kept(tmp_path: Path) -> None:
    async with with_friend(tmp_path) as (ann, friend, link):
        payload = replace(friend.text("high water"), size=4)
        await friend.push(link, [friend.note("Tide", words="high", time=ann.now(), payload=payload)])
        await settle()
        assert ann.daemon.network.fetcher.undelivered.demoted_records
        assert complete(ann) == []


async def test_a_wrong_block_ends_the_connection(tmp_path: Path) -> None:
    async with with_friend(tmp_path) as (ann, friend, link):
        payload = friend.text("high")
        friend.party.blocks[payload.cid] = b"neap"
        await friend.push(link, [friend.note("Tide", words="high", time=ann.now(), payload=payload)])
        await settle()
        assert link.ended is not None
        assert link.ended.code == CloseCode.BAD_RECORD
        assert complete(ann) == []


async def test_a_friend_gets_what_they_may_see_and_what_fits_and_a_stranger_nothing(tmp_path: Path) -> None:
    async with with_friend(tmp_path) as (ann, _, link), linked(Liar("stranger"), ann.daemon) as other:
        for number, audience in enumerate(["private", *["public"] * 4]):
            await ann.daemon.items.service.publish(
                PublishRequest(text=f"{number}\n" + "tide " * 12_000, audience=audience)
            )
        cids = complete(ann)
        reply = await link.request(m.Get(tuple(cids)), timeout_s=30)
        assert isinstance(reply, m.Blocks)
        assert list(map(raw_cid, reply.blocks)) == cids[1:4]
        assert await other.request(m.Get(tuple(cids)), timeout_s=30) == m.Blocks(())


async def test_a_text_that_its_author_gives_over_http_does_not_wait_for_other_peers(tmp_path: Path) -> None:
    other = Liar("other")
    asked: list[Cid] = []

    async def without_get(_: Connection, message: m.Message) -> AsyncIterator[m.Message]:
        yield m.Unsupported("get")

    async def with_nothing(_: Connection, message: m.Message) -> AsyncIterator[m.Message]:
        if isinstance(message, m.Get):
            asked.extend(message.cids)
            yield m.Blocks(())

    async with with_friend(tmp_path) as (ann, friend, link):
        friend.party.answer, other.party.answer = without_get, with_nothing
        await ann.daemon.social.people.trust(did_key(other.party.author), petname="other")
        async with linked(other, ann.daemon):
            payload = friend.text("high")
            await friend.push(link, [friend.note("Tide", words="high", time=ann.now(), payload=payload)])
            await settle()
            assert complete(ann) == [payload.cid]
    assert asked == []
