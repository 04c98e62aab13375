"""A former member keeps her copies of a team's pages, also of those in its trash."""

import pytest

from pkn_protocol.control.circles import CircleRequest
from pkn_protocol.control.summaries import ListFilter
from tests.support.page import browser_of
from tests.support.settling import settle
from tests.support.wiki import CIRCLE, page, wiki

pytestmark = pytest.mark.slow


async def test_a_removed_member_finds_her_page_in_the_trash(tmp_path):
    async with wiki(tmp_path, "Ann", "Ben") as (ann, ben):
        item = await page(ben, "# Resin\n\nCure it warm.\n")
        await ann.daemon.items.service.retract(item, trash=True)
        await settle()
        await ann.daemon.social.circles.remove(CIRCLE, CircleRequest(people=("Ben",), yes=True))
        await settle()
        assert not ben.daemon.social.people.view.circles
        for team in (None, CIRCLE):
            trash = await ben.daemon.items.service.list_items(ListFilter(audience=team, trash=True))
            assert [trashed.title for trashed in trash.items] == ["Resin"]
        async with browser_of(ben.daemon) as browser:
            for path in ("/trash", f"/trash?circle={CIRCLE}"):
                status, view = await browser.get(path)
                assert status == 200 and "Resin" in view and "/restore" not in view
