"""A browser gets this computer's results first, and then the friends'. The second request is never stale."""

import pytest

from pkn_protocol.control.items import PublishRequest
from pkn_protocol.control.query import QueryRequest, Scope
from pknd.search.local_search import LocalSearch
from tests.support.inside import Inside
from tests.support.machines import befriend, key, meet
from tests.support.page import browser_of, part_of
from tests.support.settling import leap, settle

SEARCH = "/search?q=nettles"


@pytest.fixture
async def ben(tmp_path):
    person = Inside("Ben", tmp_path)
    async with person.running():
        yield person


@pytest.fixture
async def anna(tmp_path, ben):
    person = Inside("Anna", tmp_path)
    async with person.running():
        await befriend(person, ben)
        await publish(ben, "# Soup\n\nBoil the nettles for a minute.", "trusted")
        await settle()
        yield person


@pytest.fixture
def local_searches(monkeypatch):
    """The words of each search of a local index."""
    searched = []
    search = LocalSearch.search

    def noting_search(self, request, *arguments, **options):
        searched.append(request.query)
        return search(self, request, *arguments, **options)

    monkeypatch.setattr(LocalSearch, "search", noting_search)
    return searched


async def publish(person, text, audience=None):
    return (await person.daemon.items.service.publish(PublishRequest(text=text, audience=audience))).item


async def first_titles(browser):
    _, page = await browser.get(SEARCH, Accept="text/html")
    assert "wait=usual" in page
    return titles_in(page)


async def later_titles(browser):
    return titles_in((await browser.get(f"{SEARCH}&wait=usual"))[1])


def titles_in(page):
    return {link.text_content() for link in part_of(page, "outcome").xpath(".//article//h2/a")}


@pytest.mark.slow
async def test_the_second_request_resumes_the_first_once_and_soon(anna, local_searches):
    async with browser_of(anna.daemon) as browser:
        assert await first_titles(browser) == await later_titles(browser) == {"Soup"}
        assert len(local_searches) == 1
        assert await later_titles(browser) == {"Soup"}
        assert len(local_searches) == 2
        await first_titles(browser)
        await leap(61)
        assert await later_titles(browser) == {"Soup"}
        assert len(local_searches) == 4


@pytest.mark.slow
async def test_an_answer_leaves_the_hits_that_it_does_not_change_as_they_were_built(anna, tmp_path):
    carla = Inside("Carla", tmp_path)
    async with carla.running():
        await publish(carla, "# Dye\n\nSoak the nettles overnight.", "public")
        await meet(anna, carla)
        await settle()
        request = QueryRequest("nettles", scope=Scope.EVERYONE, timeout_ms=60_000)
        first, *_, last = [update.result.hits async for update in anna.daemon.search.queries.query(request)]
    assert [hit.title for hit in last] == ["Soup", "Dye"]
    assert last[0] is first[0]


@pytest.mark.slow
async def test_the_second_request_shows_what_has_changed_since_the_first(anna, ben):
    async with browser_of(anna.daemon) as browser:
        assert await first_titles(browser) == {"Soup"}
        tea = await publish(anna, "# Tea\n\nDry the nettles in the shade.")
        assert await later_titles(browser) == {"Soup", "Tea"}

        await first_titles(browser)
        await anna.daemon.items.service.retract(tea)
        assert await later_titles(browser) == {"Soup"}

        await first_titles(browser)
        await anna.daemon.social.people.block(key(ben))
        assert await later_titles(browser) == set()
