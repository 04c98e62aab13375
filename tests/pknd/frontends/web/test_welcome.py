"""A first visit gives the name, and joins a team."""

import re
import textwrap

import pytest

from pkn_protocol.control.circles import CircleRequest
from pkn_protocol.control.invitations import InviteRequest
from pkn_protocol.control.people import ConnectRequest
from pkn_protocol.records.ids import did_key
from tests.support.authoring import seen
from tests.support.inside import DEADLINE_SECONDS, Inside
from tests.support.page import browser_of, part_of, published
from tests.support.settling import settle


@pytest.mark.slow
async def test_a_first_visit_ends_on_the_front_page_of_the_team(tmp_path, monkeypatch):
    monkeypatch.setattr("pknd.frontends.web.settings.welcome._FRONT_PAGE_SECONDS", DEADLINE_SECONDS)
    anna, new = Inside("Anna", tmp_path), Inside("new", tmp_path)
    new.settings = {"web": "true"}
    async with new.running():
        pass
    # The question outlasts a restart.
    new.settings = {}
    async with anna.running(), new.running(), browser_of(new.daemon) as browser:
        await anna.daemon.social.circles.create("aero", CircleRequest())
        await published(anna, "# Home\n\nWind tunnels are booked here.", "aero")
        link = (await anna.daemon.network.invitations.invite(InviteRequest(circle="aero"))).invitation
        # In an office the two have met before the newcomer has a name.
        address = new.daemon.network.directory.listen_addresses()[0]
        assert not (await anna.daemon.network.peer_list.connect(ConnectRequest(address))).name
        assert "Welcome to pkn" in (await browser.get("/"))[1]
        assert (await browser.send("/welcome", name=" ", link=link))[0] == 422
        assert (await new.daemon.items.identity.identity()).name == ""

        status, page = await browser.send("/welcome", name="B", link=link[:-3])
        assert status == 422 and 'value="B"' in page and link[:-3] in page
        assert re.findall(r'name="(\w+)"[^>]* autofocus', page) == ["link"]
        status, page = await browser.send("/welcome", name="Bruno", link=f" {link}\n")
        assert status == 200 and 'class="front"' in page and "Wind tunnels are booked here." in page
        assert [one.name for one in (await anna.daemon.social.circles.circle("aero")).members] == ["Bruno"]
        assert "Welcome to pkn" not in (await browser.get("/welcome"))[1]

        async def preselected(address: str = "/write") -> list[str]:
            return re.findall(r'name="to"[^>]* value="(\w+)"[^>]* checked', (await browser.get(address))[1])

        assert await preselected() == ["aero"]
        assert await preselected("/write?to=trusted") == ["trusted"]
        unnamed = await published(new, "# From a script")
        assert (await seen(new.daemon, unnamed)).audience == "trusted"
        await new.config.set("default_audience", "trusted")
        assert await preselected() == ["trusted"], "the user's own choice"
        await new.config.unset("default_audience")
        await browser.send("/circles/new", name="choir")
        assert await preselected() == ["choir"], "the team that the user is in"
        await browser.send("/circles/delete", name="choir", sure="yes")
        assert await preselected() == ["private"], "a text for that team must not go to another"
        await new.daemon.social.people.trust(did_key(anna.env.keys.author), petname="Anna")
        await browser.get("/circle?name=aero")
        assert await preselected() == ["aero"]
        await browser.get(f"/items/{unnamed}")
        assert await preselected() == ["trusted"]


async def test_the_link_is_optional(tmp_path):
    new = Inside("new", tmp_path)
    new.settings = {"web": "true"}
    async with new.running(), browser_of(new.daemon) as browser:
        _, editor = await browser.send("/welcome", name="Zoë")
        assert re.search(r'name="to"[^>]* value="private"[^>]* checked', editor)
        assert "Hello, Zoë." in (await browser.get("/"))[1]


@pytest.mark.slow
async def test_a_founder_mails_a_file_and_only_the_click_joins(tmp_path):
    anna, new = Inside("anna", tmp_path), Inside("new", tmp_path)
    anna.settings = new.settings = {"web": "true"}
    async with anna.running(), new.running(), browser_of(anna.daemon) as hers, browser_of(new.daemon) as his:
        assert "Write the first page" in (await hers.send("/welcome", name="Anna", team="aero"))[1]
        await published(anna, "# Home\n\nWind tunnels.", "aero")
        assert "mailto:?subject=Join%20aero" in (await hers.send("/invitations", circle="aero"))[1]
        _, file = await hers.send("/invitations/1/file")

        async def opened(text: str) -> str:
            return (
                await his.get(
                    (await new.daemon.frontends.browser.open_join_form(text)).removeprefix(his.address)
                )
            )[1]

        assert "The end of the invitation is missing" in await opened(file[:-9])
        form = part_of(await opened(file), "main")
        assert form.find(".//h1").text_content() == "Join aero" and form.forms[0].fields["link"] == file
        await settle()
        assert not (await new.daemon.network.joins.list_joins()).joins
        assert not (await anna.daemon.social.circles.circle("aero")).members
        quoted = textwrap.indent(textwrap.fill(file, 60), "> > ")
        assert "Wind tunnels." in (await his.send("/join", name="Bruno", link=quoted))[1]

        await hers.send("/invitations")
        posing = await opened("Team: aero\n" + (await hers.send("/invitations/2/file"))[1])
        assert "not from a team" in posing and "Your name" not in posing
