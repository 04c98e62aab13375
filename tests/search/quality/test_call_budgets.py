"""A search stays within a budget of function calls, so that many small costs cannot add up unnoticed.

If this fails, save as many calls elsewhere, or run the new work only for the queries that need it.
If a change saves calls, lower the budgets. `pytest -s` prints the counts.
"""

import asyncio
import random
from functools import partial
from urllib.parse import quote_plus

import pytest

from pkn_client import connect
from pkn_protocol.caches import clear_text_caches
from pkn_protocol.control.items import PublishRequest
from pkn_protocol.control.query import QUERY, QueryRequest, Scope
from tests.support.call_counts import counting_calls, marked
from tests.support.inside import Inside
from tests.support.machines import befriend, meet
from tests.support.page import browser_of
from tests.support.settling import settle

BUDGETS = {
    "local query": 28_000,
    "query with new hits": 45_000,
    "answer to a stranger": 21_000,
    "answer to a friend": 3_200,
    "search in the browser": 44_400,
}
"""The most calls for one of the `QUERIES`, on average. Versions of Python differ by a percent."""
QUERIES = ("boiler valve", "how do I replace the filter of the garden pump", "invoice", "ladder stored shed")

_THINGS = [
    "boiler",
    "valve",
    "pump",
    "filter",
    "garden",
    "ladder",
    "shed",
    "invoice",
    "meter",
    "cable",
    "roof",
    "gutter",
    "window",
    "lock",
    "battery",
    "printer",
    "router",
    "kettle",
    "fence",
    "drain",
    "socket",
    "heater",
    "mower",
    "trailer",
    "barrel",
    "awning",
    "chimney",
    "cellar",
    "pantry",
    "workbench",
]
_ACTS = [
    "checks",
    "replaces",
    "stores",
    "cleans",
    "orders",
    "paints",
    "measures",
    "repairs",
    "labels",
    "returns",
]


def note(number):
    """Make a note with headings, prose, a link, and a list, a table or code."""
    chance = random.Random(number).random  # Its sequence is the same in all versions of Python.

    def pick(words):
        return words[int(chance() ** 2 * len(words))]

    def sentence():
        return f"The owner {pick(_ACTS)} the {pick(_THINGS)} near the **{pick(_THINGS)}** each spring."

    listings = (
        f"- {sentence()}\n- {sentence()}",
        f"| Thing | Place |\n|---|---|\n| {pick(_THINGS)} | {pick(_THINGS)} |",
        f"```\ncheck --{pick(_THINGS)}\n```",
    )
    sections = (
        f"## {pick(_THINGS).title()}\n\n{sentence()} {sentence()} See [the plan](plan.md).\n\n{listing}"
        for listing in listings[: 1 + number % 3]
    )
    return f"# {_THINGS[number % len(_THINGS)].title()} {number}\n\n" + "\n\n".join(sections)


async def publish_notes(person, numbers):
    for number in numbers:
        await person.daemon.items.service.publish(PublishRequest(text=note(number), audience="public"))


async def calls_of(search):
    """Count the calls for each query, with templates and patterns compiled, and no words cached."""
    for words in QUERIES:
        await search(words)
    await settle()
    clear_text_caches()
    with counting_calls() as calls:
        for words in QUERIES:
            await search(words)
    return calls


@pytest.mark.slow
async def test_searches_stay_within_their_budgets_of_calls(tmp_path):
    anna, friend, stranger = (Inside(name, tmp_path) for name in ("Anna", "Ben", "Carla"))
    async with marked(anna.running()), friend.running(), stranger.running():
        await publish_notes(anna, range(60))
        # A friend has all texts, so she is answered among the other items.
        (picture := tmp_path / "boiler.png").write_bytes(b"\x89PNG\r\n\x1a\n" + bytes(64))
        await anna.daemon.items.service.publish(PublishRequest(path=str(picture), audience="public"))

        async def query(person, scope, words):
            request = QueryRequest(words, scope=scope, timeout_ms=60_000)
            result = await asyncio.to_thread(connect(person.folder).call, QUERY, request)
            assert len(result.hits) == 10
            assert result.complete and bool(result.peers_answered) == (scope is not Scope.LOCAL)

        async def search_in_browser(words):
            address = f"/search?q={quote_plus(words)}"
            assert "wait=usual" in (await browser.get(address, Accept="text/html"))[1]
            assert "went to Ben" in (await browser.get(f"{address}&wait=60"))[1]

        calls = {"local query": await calls_of(partial(query, anna, Scope.LOCAL))}
        await meet(stranger, anna)
        calls["answer to a stranger"] = await calls_of(partial(query, stranger, Scope.EVERYONE))
        await publish_notes(stranger, range(60, 90))
        calls["query with new hits"] = await calls_of(partial(query, anna, Scope.EVERYONE))
        await befriend(friend, anna)  # He dials, so that her end of the connection is marked.
        await settle(60)
        calls["answer to a friend"] = await calls_of(partial(query, friend, Scope.HORIZON))
        async with marked(browser_of(anna.daemon)) as browser:
            calls["search in the browser"] = await calls_of(search_in_browser)
    counts = {name: counter.total() // len(QUERIES) for name, counter in calls.items()}
    print(counts)
    for name, budget in BUDGETS.items():
        assert counts[name] <= budget, f"{name}: most calls come from {calls[name].most_common(20)}"
        assert counts[name] > budget / 2, f"{name}: the budget is far too high, or calls escape the count"
