"""A team's link admits as many people as it says. Further guests wait for an admin."""

import pytest

from pkn_protocol.control.circles import CircleRequest
from pknd.base.errors import DomainError
from tests.support import office
from tests.support.harness import running
from tests.support.helpers import awake, id_of, second_computer
from tests.support.inside import Inside
from tests.support.inside_node import InsideNode, settle
from tests.support.machines import meet, readable
from tests.support.page import browser_of, part_of, read_view
from tests.support.released import BRIDGE, ReleasedNode
from tests.support.settling import settle as settle_loop
from tests.support.storages import free_ports

pytestmark = pytest.mark.slow

DAY_MS = 86_400_000
ROUND_SECONDS = 30
RETRY_SECONDS = 70
WAITS = "waits until an admin lets you in"
REFUSED = "you will not be let in by it"


def people(folder, *names):
    return [InsideNode(name, folder) for name in names]


def found(admin):
    admin.pkn("team", "new", "works")
    admin.publish("# Salaries", "--to", "works")


def link_of(admin, *options):
    return admin.pkn("invite", "--team", "works", *options)["invitation"]


def reads(person):
    return person.titles("salaries", "--local") == ["Salaries"]


def waiting(admin):
    return [guest["name"] for guest in admin.pkn("news")["guests"]]


def alerts(person):
    return [alert["code"] for alert in person.pkn("status")["alerts"]]


def test_further_guests_wait_and_are_admitted_or_refused(tmp_path):
    anna, bea, sam, tom = everybody = people(tmp_path, "Anna", "Bea", "Sam", "Tom")
    with running(*everybody):
        found(anna)
        for options in (("--uses", "2"), ("--team", "works", "--uses", "0")):
            assert anna.run("invite", *options).returncode == 2
        invited = anna.run("invite", "--team", "works", "--reader")
        assert "admits one person" in " ".join(invited.stderr.split())
        for _ in range(2):
            assert bea.pkn("join", invited.stdout)["state"] == "joined"
        for guest in (sam, tom):
            joined = guest.run("join", invited.stdout)
            assert joined.returncode == 0 and WAITS in joined.stdout
        settle(RETRY_SECONDS)
        assert WAITS in read_view(sam, "/circles").text_content() and not reads(sam)
        assert "is used up" in anna.run("invite", "list").stdout
        assert "“Sam” (" in anna.run("news").stdout and "circle-return" in alerts(anna)
        assert (waiting(anna), waiting(bea)) == (["Sam", "Tom"], [])
        assert bea.run("team", "admit", "works", id_of(sam)).returncode == 1
        # Anybody can call herself Sam.
        by_name = anna.run("team", "admit", "works", "Sam")
        assert by_name.returncode == 1 and "by the id" in by_name.stderr and "trust" not in by_name.stderr
        unasked = anna.run("team", "admit", "works", "--all")
        assert unasked.returncode == 1 and "--yes" in unasked.stderr and waiting(anna) == ["Sam", "Tom"]

        anna.pkn("team", "refuse", "works", id_of(sam)[12:22])
        anna.pkn("team", "admit", "works", "--all", "--yes")
        settle(RETRY_SECONDS)
        assert reads(tom) and tom.pkn("team", "show", "works")["reader"] and tom.pkn("join")["joins"] == []
        assert REFUSED in sam.pkn("join")["joins"][0]["ended"]
        assert REFUSED in " ".join(sam.run("join", invited.stdout).stderr.split()) and not reads(sam)
        assert waiting(anna) == [] and not {"circle-return", "circle-surplus"} & set(alerts(anna))
        assert sam.pkn("join", link_of(anna))["state"] == "joined"


async def test_the_inbox_admits_all_who_are_shown(tmp_path):
    async with office.open_office(tmp_path, guest=False) as team:
        anna, bruno, _, dario = team.people
        team.people += [elena := Inside("Elena", tmp_path), fritz := Inside("Fritz", tmp_path)]
        await team.start(dario, elena, fritz)
        async with browser_of(anna.daemon) as browser:
            assert "from 1 to 500" in (await browser.send("/invitations", circle="aero", uses="x"))[1]
            assert "admits 15 people" in (await browser.send("/invitations", circle="aero", uses="15"))[1]
        link = await office.invite(anna, uses=1)
        await office.join(dario, link)
        async with browser_of(elena.daemon) as browser:
            assert WAITS in (await browser.send("/connect", address=link))[1]
            her_words = (await elena.daemon.items.identity.identity()).fingerprint
            home = (await browser.get("/"))[1]
            assert WAITS in home and her_words in home
        await office.join(fritz, link)
        await settle_loop()
        async with browser_of(bruno.daemon) as browser:
            assert "guest" in (await browser.get("/circle?name=aero"))[1]
            assert "Admit all 2" in (await browser.get("/circle/people?name=aero"))[1]
            inbox = part_of((await browser.get("/inbox"))[1], "main")
            assert her_words in inbox.text_content()
            [form] = inbox.xpath(".//form[.//button='Admit all 2']")
            async with browser.session.post(browser.address + form.action, data=form.form_values()) as reply:
                assert reply.url.path == "/inbox" and "to join" not in await reply.text()
        await settle_loop(RETRY_SECONDS)
        assert readable(elena) == readable(fritz) == {"Handbook"}
        with pytest.raises(DomainError, match="not waiting"):
            await office.circles(anna).refuse_guests("aero", CircleRequest(("Elena",)))


def test_a_request_outlasts_its_link_but_not_a_withdrawal(tmp_path, monkeypatch):
    monkeypatch.setattr("pknd.social.circles.teams.team_membership.MAX_LINK_REQUESTS", 2)
    anna, bea, sam, tom, uwe = everybody = people(tmp_path, "Anna", "Bea", "Sam", "Tom", "Uwe")
    with running(*everybody):
        found(anna)
        link = link_of(anna)
        for guest in (bea, sam, tom):
            guest.pkn("join", link)
        assert "somebody else has used" in uwe.run("join", link).stderr
        for person in everybody:
            person.inside.offset += 9 * DAY_MS
        settle(RETRY_SECONDS)
        assert waiting(anna) == ["Sam", "Tom"] and sam.pkn("join")["joins"][0]["awaits_admin"]
        anna.pkn("team", "admit", "works", id_of(sam))
        anna.pkn("team", "unlink", "works")
        settle(RETRY_SECONDS)
        assert reads(sam) and waiting(anna) == [] and tom.pkn("join")["joins"][0]["ended"]


def test_a_guest_waits_across_a_restart_until_a_removal_ends_her_expired_link(tmp_path):
    anna, bea, sam = everybody = people(tmp_path, "Anna", "Bea", "Sam")
    anna.listen = f"127.0.0.1:{free_ports(1)[0]}"
    with running(*everybody):
        found(anna)
        link = link_of(anna)
        for guest in (bea, sam):
            guest.pkn("join", link)
    for person in everybody:
        person.inside.offset += 9 * DAY_MS
    with running(sam):
        assert WAITS in read_view(sam, "/circles").text_content()
        with running(anna):
            anna.pkn("team", "remove", "works", id_of(bea), "--yes")
            settle(RETRY_SECONDS)
            assert waiting(anna) == [] and "no longer works" in sam.pkn("join")["joins"][0]["ended"]


def test_a_host_that_is_not_visible_answers_a_guest_after_the_links_expiry(tmp_path):
    anna, bea, sam, tom = everybody = people(tmp_path, "Anna", "Bea", "Sam", "Tom")
    anna.listen = f"127.0.0.1:{free_ports(1)[0]}"
    with running(*everybody):
        anna.pkn("config", "set", "hidden", "true")
        found(anna)
        bea.pkn("join", link := link_of(anna))
        assert all(guest.pkn("join", link)["awaits_admin"] for guest in (sam, tom))
    for person in everybody:
        person.inside.offset += 9 * DAY_MS
    with running(anna, sam, tom):
        settle(RETRY_SECONDS)
        anna.pkn("team", "refuse", "works", id_of(sam))
        anna.pkn("team", "admit", "works", id_of(tom))
        settle(RETRY_SECONDS)
        assert reads(tom) and tom.pkn("join")["joins"] == []
        assert REFUSED in sam.pkn("join")["joins"][0]["ended"]


def test_one_refusal_answers_a_guest_who_waits_by_two_links(tmp_path):
    anna, bea, carla, sam = everybody = people(tmp_path, "Anna", "Bea", "Carla", "Sam")
    with running(*everybody):
        found(anna)
        for first in (bea, carla):
            first.pkn("join", link := link_of(anna))
            assert sam.pkn("join", link)["awaits_admin"]
        anna.pkn("team", "refuse", "works", id_of(sam))
        assert waiting(anna) == []


def test_her_server_counts_and_her_laptop_decides(tmp_path):
    anna, bea, carla, sam = people(tmp_path, "Anna", "Bea", "Carla", "Sam")
    with awake(anna):
        server = second_computer(anna, tmp_path / "server")
    server.listen = f"127.0.0.1:{free_ports(1)[0]}"
    server.inside.settings["helper"] = "true"
    with running(server):
        with awake(anna):
            anna.connect(server)
            found(anna)
            link = anna.pkn("invite", "--team", "works", "--uses", "2")
            assert link["server"] and link["uses_left"] == 2
        with awake(bea, carla, sam):
            states = [guest.pkn("join", link["invitation"])["state"] for guest in (bea, carla, sam)]
            assert states == ["joined", "joined", "trying"]
        with awake(anna):
            assert waiting(anna) == ["Sam"]
            anna.pkn("team", "admit", "works", "--all", "--yes")
        with awake(sam):
            assert reads(sam)


def test_a_mailbox_counts_and_tells_the_guests(tmp_path):
    anna, *guests = people(tmp_path, "Anna", "Bea", "Sam", "Tom")
    bea, sam, tom = guests
    (drive := tmp_path / "drive").mkdir()
    with awake(anna):
        found(anna)
        anna.control.use_mailbox("works", str(drive))
        link = link_of(anna)
    for guest in guests:
        with awake(guest):
            guest.pkn("join", link, "--mailbox", str(drive))
    with awake(anna):
        settle(3 * ROUND_SECONDS)
        assert waiting(anna) == ["Sam", "Tom"] and len(list(drive.glob("*/decision-*"))) == 2
    for person in (anna, *guests):
        person.inside.offset += 9 * DAY_MS
    with awake(sam):
        assert "waiting for an admin" in " ".join(sam.run("status").stderr.split()) and not reads(sam)
    with awake(anna):
        assert "mailbox-guests" not in alerts(anna)
        anna.pkn("team", "refuse", "works", id_of(sam))
        anna.pkn("team", "admit", "works", id_of(tom))
        settle(ROUND_SECONDS)
    with awake(*guests):
        settle(ROUND_SECONDS)
        assert [reads(guest) for guest in (bea, sam, tom)] == [True, False, True]
        assert REFUSED in sam.pkn("join")["joins"][0]["ended"]


@pytest.mark.parametrize("answer", ["keep", "remove"])
async def test_two_admins_who_admit_too_many_are_both_told(tmp_path, answer):
    async def alerts_of(admin):
        return [
            alert.text for alert in await admin.daemon.frontends.report.alerts() if "too many" in alert.text
        ]

    async with office.open_office(tmp_path) as team:
        anna, bruno, chiara, dario = team.people
        team.people.append(sam := Inside("Sam", tmp_path))
        link = await office.invite(anna, uses=1)
        await team.stop(bruno, chiara)
        await office.join(dario, link)
        await team.stop(anna, dario)
        await team.start(bruno, sam)
        await meet(sam, bruno)
        await office.join(sam, link)
        await team.start(anna)
        await meet(anna, bruno)
        await settle_loop()
        for admin in (anna, bruno):
            [text] = await alerts_of(admin)
            assert "Dario" in text and "Sam" in text
        assert await alerts_of(sam) == []
        async with browser_of(anna.daemon) as browser:
            assert "Keep them all" in (await browser.get("/circle/people?name=aero"))[1]
        if answer == "keep":
            await office.circles(anna).add("aero", CircleRequest(("Dario", "Sam"), past=True))
        else:
            await office.circles(anna).remove("aero", CircleRequest(("Sam",)))
        await settle_loop()
        assert await alerts_of(anna) == await alerts_of(bruno) == []


@pytest.mark.needs("release")
def test_a_link_from_before_the_upgrade_admits_one_more(tmp_path):
    listen = f"127.0.0.1:{free_ports(1)[0]}"
    old = ReleasedNode("Anna", tmp_path, BRIDGE, listen=listen)
    carla, sam = guests = people(tmp_path, "Carla", "Sam")
    with running(*guests):
        with running(old, bea := ReleasedNode("Bea", tmp_path, BRIDGE)):
            found(old)
            link = link_of(old)
            bea.pkn("join", link)
        anna = InsideNode("Anna", tmp_path)
        anna.listen = listen
        with running(anna):
            assert carla.pkn("join", link)["state"] == "joined"
            assert sam.pkn("join", link)["awaits_admin"]
