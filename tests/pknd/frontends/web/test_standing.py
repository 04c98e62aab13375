"""Views tell users where they stand: out of a team, with unsent changes, or behind a firewall."""

from pathlib import Path

import pytest

from pkn_cli.output.people import relationship_label
from pkn_protocol.control.circles import CircleRequest
from pkn_protocol.control.remarks import CommentRequest
from tests.support.inside import Inside
from tests.support.machines import key, meet, write
from tests.support.office import circles, open_office
from tests.support.page import browser_of, part_of
from tests.support.settling import settle
from tests.support.wiki import change, wiki
from tests.support.wiki import page as team_page

pytestmark = pytest.mark.slow


@pytest.mark.parametrize("is_reader", [False, True])
async def test_a_removed_member_and_a_leaver_read_what_happened(tmp_path: Path, is_reader: bool) -> None:
    async with open_office(tmp_path, admin=is_reader) as office:
        anna, bruno, chiara, _ = office.people
        rota = await write(anna, "Rota", "aero")
        await settle()
        async with browser_of(anna.daemon) as browser:
            form = {"name": "aero", "person": key(chiara), "sure": "yes"}
            if is_reader:
                await browser.send("/circles/role", **form, role="reader")
            _, page = await browser.send("/circles/remove", **form, strict="no")
            assert ("their earlier pages stay" if is_reader else "they wrote until now stays") in page
            assert "Chiara is out of aero" in page
        await settle()
        async with browser_of(chiara.daemon) as browser:
            _, page = await browser.get(f"/items/{rota}")
            assert not any(f'{rota}/{form}"' in page for form in ("comments", "verdict", "rating", "tags"))
            for address in ("/circle?name=aero", "/circle/people?name=aero"):
                assert "Anna removed you" in (await browser.get(address))[1]
            for address in (f"/items/{rota}", "/folder?circle=aero&path=/", "/trash?circle=aero"):
                assert "You are no longer in" in (await browser.get(address))[1], address
            for address in (f"/items/{rota}", "/search?q=rota", "/search", "/people", f"/people/{key(anna)}"):
                text = part_of((await browser.get(address))[1], "main").text_content()
                assert "Anna" in text and "stranger" not in text, address
            assert "stranger" not in part_of((await browser.get("/who?q=rota"))[1], "main").text_content()
        peers = (await chiara.daemon.network.peer_list.list_peers()).peers
        assert {relationship_label(peer) for peer in peers} == {"former colleague"}
        async with browser_of(bruno.daemon) as browser:
            assert "You have left aero" in (await browser.send("/circles/leave", name="aero", sure="yes"))[1]
            await settle()
            assert "You left it" in (await browser.get("/circle?name=aero"))[1]


async def test_a_leaver_reads_the_old_comments_and_is_offered_no_signing(tmp_path: Path) -> None:
    async with open_office(tmp_path) as office:
        anna, _, chiara, _ = office.people
        rota = await team_page(anna, "# Rota\n\nMonday.\n")
        async with browser_of(chiara.daemon) as browser:
            await browser.send(f"/items/{rota}/sign", base=rota)
            await change(anna, rota, "Monday", "Friday")
            await anna.daemon.items.remarks.comment(rota, CommentRequest("From May on."))
            await settle()
            assert "I have read this" in (await browser.get(f"/items/{rota}"))[1]
            await circles(anna).remove("aero", CircleRequest((key(chiara),)))
            await settle()
            _, page = await browser.get(f"/items/{rota}")
            assert "From May on." in page and "whom you do not know" not in page
            assert "I have read this" not in page + (await browser.get(f"/items/{rota}/since"))[1]


async def test_a_request_to_read_a_changed_page_returns_with_its_words(tmp_path: Path) -> None:
    async with wiki(tmp_path, "Ann", "Ben") as (ann, ben), browser_of(ann.daemon) as browser:
        rota = await team_page(ann, "# Rota\n\nMonday.\n")
        await change(ben, rota, "Monday", "Friday")
        await settle()
        address = f"/items/{rota}/ask"
        _, page = await browser.send(address, base=rota, note="Soon, please.", person=key(ben))
        assert "nobody is asked yet" in page
        [form] = part_of(page, "main").forms
        await browser.send(address, **dict(form.form_values()))
        await settle()
        async with browser_of(ben.daemon) as his:
            assert "Soon, please." in (await his.get(f"/items/{rota}"))[1]
        assert "You asked Ben to read" in (await browser.get(f"/items/{rota}"))[1]


async def test_a_section_says_who_removed_its_former_member(tmp_path: Path) -> None:
    async with open_office(tmp_path) as office:
        anna, _, chiara, _ = office.people
        await circles(anna).create("hr", CircleRequest((key(chiara),), team="aero"))
        await settle()
        async with browser_of(chiara.daemon) as browser:
            assert "Leave the section" in (await browser.get("/circle/settings?name=hr"))[1]
            await circles(anna).remove("hr", CircleRequest((key(chiara),)))
            await settle()
            _, page = await browser.get("/circle?name=hr")
            assert "restricted section of" in page and "Anna removed you" in page


async def test_the_sidebar_counts_a_page_until_a_colleague_has_it(tmp_path: Path) -> None:
    async with open_office(tmp_path) as office:
        anna, bruno, chiara, _ = office.people
        await office.stop(bruno, chiara)
        await write(anna, "Rota", "aero")
        await settle()
        async with browser_of(anna.daemon) as browser:
            _, page = await browser.get("/drafts")
            assert "1 item is only on this computer, with no backup" in page
            await office.start(bruno)
            await meet(anna, bruno)
            await settle(seconds=10)
            _, sidebar = await browser.get(part_of(page, "places").attrib["data-again"])
            assert "You have no backup yet" in sidebar and "only on this computer" not in sidebar


async def test_a_firewall_matters_only_on_a_network(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("pkn_system.system.firewalls", lambda _: iter(["ufw"]))
    anna = Inside("Anna", tmp_path)
    async with anna.running(), browser_of(anna.daemon) as browser:
        assert "Firewall" not in part_of((await browser.get("/machine"))[1], "main").text_content()
        monkeypatch.setattr("pknd.frontends.web.settings.machine.is_loopback", lambda _: False)
        assert "sudo ufw allow" in (await browser.get("/machine"))[1]
        monkeypatch.setattr("pkn_system.system.firewalls", Path.read_bytes)  # an unreadable state
        assert (await browser.get("/machine"))[0] == 200
