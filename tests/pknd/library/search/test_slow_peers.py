"""A query without hits waits for a slow peer, but not again for a silent one."""

from __future__ import annotations

import asyncio
from types import SimpleNamespace

import pytest

from pkn_protocol.control.query import QueryRequest
from pknd.library.search.responder import Responder
from tests.support.inside import Inside
from tests.support.machines import befriend, write
from tests.support.settling import settle

pytestmark = pytest.mark.slow

SLOW, SILENT = 0.2, 3600.0


@pytest.fixture
def bruno(monkeypatch):
    """The seconds that Bruno takes for each part of an answer, and his answers in progress."""
    peer, answer = SimpleNamespace(delays=[SLOW, 0], working=0), Responder.answer

    async def delayed(responder, link, ask):
        peer.working += 1
        try:
            delays = iter(peer.delays)
            async for part in answer(responder, link, ask):
                await asyncio.sleep(next(delays))
                yield part
        finally:
            peer.working -= 1

    monkeypatch.setattr(Responder, "answer", delayed)
    return peer


@pytest.fixture
async def anna(tmp_path, bruno):
    """Anna has a note on wings, and Bruno as her only peer."""
    anna, friend = Inside("Anna", tmp_path), Inside("Bruno", tmp_path)
    async with anna.running(), friend.running():
        await befriend(anna, friend)
        await write(anna, "Wings")
        await settle()
        yield anna


async def ask(person, words):
    return [one async for one in person.daemon.library.queries.query(QueryRequest(words))][-1].result


async def answers(person, words):
    asking = asyncio.create_task(ask(person, words))
    await settle()
    return (await asking).peers_answered


async def test_a_peer_that_was_late_for_one_query_is_heard_in_the_next(anna):
    assert await answers(anna, "wings") == 0
    assert await answers(anna, "turbulence") == 1


async def test_a_peer_whose_forwarded_answers_are_missing_is_not_silent(anna, bruno):
    bruno.delays = [SLOW, SILENT]
    await answers(anna, "turbulence")
    bruno.delays = [SLOW, 0]
    assert await answers(anna, "turbulence") == 1


@pytest.mark.parametrize("delay", [SILENT, 1.5])
@pytest.mark.parametrize("words", ["wings", "turbulence"])
async def test_a_silent_peer_is_waited_for_only_after_it_has_answered_again(anna, bruno, words, delay):
    bruno.delays = [delay, 0]
    assert await answers(anna, words) == 0
    assert bruno.working == 0
    bruno.delays = [SLOW, 0]
    assert [await answers(anna, "turbulence") for _ in range(2)] == [0, 1]


async def test_many_queries_leave_one_request_open_at_a_silent_peer(anna, bruno):
    bruno.delays = [SILENT]
    for _ in range(5):
        await ask(anna, "wings")
    await settle(0.1)
    assert bruno.working <= 1
