"""The mailbox as its users meet it: commands and the browser."""

from contextlib import closing

import pytest
from playwright.sync_api import expect

from pkn_protocol.mailbox.catalogue import DAY_MS
from tests.support.apart import Apart, awake
from tests.support.chromium import Visit
from tests.support.chromium import chromium as chromium
from tests.support.harness import Node, running
from tests.support.inside import Inside
from tests.support.inside_node import InsideNode, settle
from tests.support.page import browser_of
from tests.support.storages import PASSWORD, USER, rclone_webdav
from tests.support.writing import team_page

pytestmark = pytest.mark.slow
ROUND_SECONDS = 30
"""Covers a member's wait for its turn to write."""


@pytest.fixture
def drive(tmp_path):
    (tmp_path / "drive" / "Aero").mkdir(parents=True)
    return tmp_path / "drive" / "Aero"


@pytest.fixture
def people(tmp_path):
    anna, bruno = InsideNode("Anna", tmp_path), InsideNode("Bruno", tmp_path)
    with running(anna, bruno):
        yield anna, bruno


def hand_over(awake, asleep):
    awake.stop()
    asleep.start()
    settle(ROUND_SECONDS)


def alerts(node):
    return [alert["code"] for alert in node.pkn("status")["alerts"]]


def test_a_guest_joins_and_a_page_arrives_while_one_computer_is_on(people, drive):
    anna, bruno = people
    bruno.stop()
    anna.pkn("team", "new", "aero")
    assert anna.run("team", "mailbox", "aero").stdout == "aero has no mailbox\n"
    assert "give away your keys" in anna.run("team", "mailbox", "aero", str(anna.home)).stderr
    assert str(drive) in anna.run("circle", "mailbox", "aero", str(drive)).stdout
    invited = anna.run("invite", "--team", "aero")
    assert "--mailbox PLACE" in invited.stderr
    hand_over(anna, bruno)
    assert "--mailbox PLACE" in bruno.run("join", invited.stdout).stderr
    joined = bruno.run("join", invited.stdout, "--mailbox", str(drive))
    assert (joined.returncode, joined.stdout) == (0, "You get in when an admin's computer is next on.\n")
    assert "in the mailbox" in bruno.run("join").stdout
    assert "answer in the mailbox" in bruno.run("status").stderr
    assert "answer in the mailbox" in bruno.run("team", "list").stderr
    hand_over(bruno, anna)
    assert "put into the mailbox" in anna.run("publish", "-", "--to", "aero", text="# Wings").stdout
    assert "1 page for aero: put into the mailbox" in anna.run("status").stderr
    hand_over(anna, bruno)
    assert bruno.titles("wings") == ["Wings"] and "last heard: Anna" in bruno.run("status").stderr
    assert "waits" not in bruno.run("team", "list").stderr
    hand_over(bruno, anna)
    assert anna.pkn("status")["undelivered"] == [] and anna.control.mailbox("aero").last_receipt


def test_members_are_asked_for_the_place_and_a_removal_is_pending(people, drive, tmp_path):
    anna, bruno = people
    with running(chiara := InsideNode("Chiara", tmp_path)):
        team_page("# Wings", anna, bruno, chiara)
    anna.control.use_mailbox("aero", str(drive))
    anna.pkn("team", "mailbox", "aero", "--hint", "Our drive")
    settle()
    assert "does not use yet: Our drive" in bruno.run("status").stdout
    assert bruno.pkn("team", "mailbox", "aero", "--off")["off"] and alerts(bruno) == []
    assert bruno.run("team", "mailbox", "aero", "--end").returncode == 1
    assert bruno.run("team", "mailbox", "aero", "--off", str(drive)).returncode == 2
    bruno.stop()
    assert "take away their access to the storage too" in anna.run("team", "remove", "aero", "Chiara").stderr
    settle(ROUND_SECONDS)
    assert "the removal of Chiara is pending" in anna.run("team", "show", "aero").stderr
    anna.publish("# Tail", "--to", "aero")
    assert anna.pkn("team", "mailbox", "aero", "--end")["hint"] is None
    settle(ROUND_SECONDS)
    assert "1 page and 1 membership change for aero: on this computer only" in anna.run("status").stderr


@pytest.mark.needs("rclone")
def test_a_servers_password_comes_from_the_environment_and_is_never_shown(people, tmp_path):
    anna, _ = people
    anna.pkn("team", "new", "aero")
    with rclone_webdav(tmp_path / "server") as address:
        naming = ("team", "mailbox", "aero", address.replace(f"{USER}:{PASSWORD}@", ""))
        anna.environment |= {"PKN_MAILBOX_USER": USER, "PKN_MAILBOX_PASSWORD": "hunter2"}
        refused = anna.run(*naming)
        assert refused.returncode == 1 and "hunter2" not in refused.stderr
        anna.environment["PKN_MAILBOX_PASSWORD"] = PASSWORD
        state = anna.pkn(*naming)
        assert state["files"] and PASSWORD not in str((state, anna.pkn("status")))


def test_a_mailbox_is_never_imported(people, drive):
    anna, _ = people
    anna.pkn("team", "new", "aero")
    anna.pkn("team", "mailbox", "aero", str(drive))
    (drive / "wings.md").write_text("# Wings")
    anna.pkn("import", "--all", "--yes", str(drive.parent))
    for command in ("import", "follow"):
        refused = anna.run(command, "--yes", str(drive / "pkn-mailbox"))
        assert refused.returncode == 1 and "is a team's mailbox" in refused.stdout + refused.stderr
    assert anna.pkn("follow")["folders"] == []
    assert [item["title"] for item in anna.pkn("list")["items"]] == ["Wings"]


def test_setting_up_and_joining_in_the_browser(people, drive, chromium):
    anna, bruno = people
    anna.pkn("team", "new", "aero")
    page = Visit(chromium, anna).page
    open_mailbox(page)
    page.get_by_label("Shared folder").fill("ftp://anna:hunter2@127.0.0.1/")
    page.get_by_role("button", name="Set up the mailbox").click()
    expect(page.locator("main").get_by_role("alert")).to_contain_text("no address of a mailbox")
    assert "hunter2" not in page.content()
    expect(page.get_by_label("Shared folder")).to_have_value("ftp://127.0.0.1/")
    page.get_by_label("Shared folder").fill(str(drive))
    page.get_by_role("button", name="Set up the mailbox").click()
    page.get_by_role("button", name="Make an invitation link").click()
    link = page.locator("code[data-copy]").text_content() or ""
    page.close()
    anna.stop()
    with closing(Visit(chromium, bruno)) as visit:
        page = visit.page
        page.get_by_role("link", name="Start or join a team").first.click()
        page.get_by_label("The invitation").fill(link)
        page.get_by_role("button", name="Join", exact=True).click()
        page.get_by_label("Shared folder").fill(str(drive))
        page.get_by_role("button", name="Join", exact=True).click()
        expect(page.locator("main")).to_contain_text("You get in when an admin's computer is next on.")
    hand_over(bruno, anna)
    assert [member["name"] for member in anna.pkn("team", "show", "aero")["members"]] == ["Bruno"]


async def test_the_first_visit_asks_a_guest_for_the_place(tmp_path):
    team = Apart(tmp_path, "Anna")
    await team.found()
    async with awake(Inside("Bruno", tmp_path)) as daemon, browser_of(daemon) as browser:
        assert "Shared folder" in (await browser.send("/welcome", name="Bruno", link=team.link))[1]
        assert "was not reached" in (await browser.send("/circle/mailbox", link=team.link, act="off"))[1]


def test_the_24_words_and_the_browser_bring_a_team_back(drive, tmp_path, chromium):
    with running(lost := InsideNode("Anna", tmp_path)):
        lost.pkn("team", "new", "aero")
        lost.pkn("team", "mailbox", "aero", str(drive))
        lost.publish("# Wings", "--to", "aero")
        words = lost.pkn("identity", "recovery-words")["words"]
    anna = Node("Anna", tmp_path / "new")
    anna.home.parent.mkdir()
    try:
        started = anna.run("up", "--recover", "--listen", "127.0.0.1:0", "--no-mdns", text=words)
        assert "team mailbox NAME PLACE" in started.stderr
        assert "in no team" in anna.run("team", "mailbox", "areo", str(drive)).stderr
        with closing(Visit(chromium, anna)) as visit:
            page = visit.page
            page.get_by_role("link", name="Start or join a team").first.click()
            page.get_by_text("Get a team back").click()
            page.get_by_role("link", name="bring it back from its mailbox").click()
            page.get_by_label("s name").fill("aero")
            page.get_by_label("Shared folder").fill(str(drive))
            page.get_by_role("button", name="Bring it back").click()
            expect(page.locator("main")).to_contain_text("Wings")
        assert anna.pkn("status")["undelivered"] == []
    finally:
        anna.run("down")


def open_mailbox(page):
    page.get_by_role("link", name="Members", exact=True).click()
    page.get_by_role("link", name="Team settings").click()
    page.get_by_role("region", name="Mailbox").get_by_role("link").click()


def test_a_move_keeps_a_removed_members_last_page_and_hides_the_hint(people, drive, tmp_path, chromium):
    anna, bruno = people
    (new := tmp_path / "new").mkdir()
    with running(chiara := InsideNode("Chiara", tmp_path)):
        team_page("# Wings", anna, bruno, chiara)
        for one in (anna, bruno, chiara):
            one.control.use_mailbox("aero", str(drive))
    bruno.stop()
    assert anna.pkn("team", "remove", "aero", "Chiara")["undelivered_changes"][0]["member_changes"] == 1
    settle(ROUND_SECONDS)
    with closing(Visit(chromium, anna)) as visit:
        open_mailbox(page := visit.page)
        page.get_by_text("Change the place").click()
        page.get_by_label("Shared folder").fill(str(new))
        page.get_by_role("button", name="Save").click()
        expect(page.get_by_label("Use this place anyway")).to_be_visible()
        assert "422" in visit.complaints.pop()
        page.get_by_label("New hint").fill("qqhangar")
        page.get_by_role("button", name="Save").click()
        expect(page.locator("main")).to_contain_text("Not here since the move: Bruno")
    anna.stop()
    # Her sync program is behind.
    late = {one: one.rename(tmp_path / one.name) for one in list(drive.glob("*/[ln]*.pkn"))}
    with running(chiara):
        assert "put into the mailbox" in chiara.run("publish", "-", "--to", "aero", text="# Handover").stdout
        for name, file in late.items():
            file.rename(name)
        settle(3 * ROUND_SECONDS)
        assert not chiara.files_with(b"qqhangar")
    before = set(drive.glob("*/*"))
    bruno.start()
    assert "the mailbox has moved" in bruno.run("publish", "-", "--to", "aero", text="# Tail").stderr
    assert set(drive.glob("*/*")) == before
    assert "has moved away" in bruno.run("team", "mailbox", "aero", str(drive)).stderr
    for letter in new.glob("*/letter-*"):
        (drive / letter.relative_to(new)).write_bytes(letter.read_bytes())
    settle(3 * ROUND_SECONDS)
    with closing(Visit(chromium, bruno)) as visit:
        open_mailbox(page := visit.page)
        expect(page.locator("main")).to_contain_text("The mailbox has moved: qqhangar")
        page.get_by_label("Shared folder").fill(str(new))
        page.get_by_role("button", name="Use the mailbox").click()
        expect(page.locator("main")).to_contain_text("Followed the move")
    anna.inside.offset += 40 * DAY_MS
    hand_over(bruno, anna)
    assert anna.titles("tail") == ["Tail"] and anna.control.mailbox("aero").followed == ("Bruno",)
    assert not anna.titles("handover") and "Handover" in anna.run("team", "show", "aero").stdout
    with closing(Visit(chromium, anna)) as visit:
        open_mailbox(visit.page)
        visit.page.get_by_role("button", name="Stop on this computer").click()
        expect(visit.page.get_by_role("dialog")).to_contain_text("Handover")
        visit.page.get_by_role("button", name="Cancel").click()
        visit.page.get_by_role("link", name="Members", exact=True).click()
        visit.page.locator("form[action$=accept] button").click()
        expect(visit.page.locator("form[action$=accept]")).to_have_count(0)
    assert anna.titles("handover") == ["Handover"] and "circle-withheld" not in alerts(anna)


def test_late_requests_wait_for_the_admin_and_the_guests_see_their_state(people, drive, tmp_path, chromium):
    anna, bruno = people
    chiara = InsideNode("Chiara", tmp_path)
    anna.pkn("team", "new", "aero")
    anna.control.use_mailbox("aero", str(drive))
    anna.publish("# Wings", "--to", "aero")
    link = anna.pkn("invite", "--team", "aero")["invitation"]
    anna.stop()
    with running(chiara):
        for guest in (bruno, chiara):
            guest.pkn("join", link, "--mailbox", str(drive))
    for one in (anna, bruno, chiara):
        one.inside.offset += 9 * DAY_MS
    assert "30 days to decide" in bruno.run("status").stderr
    hand_over(bruno, anna)
    assert "mailbox-guests" in alerts(anna)
    anna.pkn("team", "mailbox", "aero", "--decline", "chiara")
    with closing(Visit(chromium, anna)) as visit:
        open_mailbox(page := visit.page)
        page.get_by_role("button", name="Let them in").click()
        expect(page.locator("main")).not_to_contain_text("asked to join")
    hand_over(anna, bruno)
    assert bruno.titles("wings") == ["Wings"]
    with running(chiara):
        settle(ROUND_SECONDS)
        assert "join a team: this invitation has expired" in chiara.run("status").stderr


def test_deletions_say_where_they_are_and_another_teams_place_is_not_taken(people, drive, tmp_path):
    anna, bruno = people
    team_page("# Wings", anna, bruno)
    tail = anna.publish("# Tail", "--to", "aero")
    settle()
    (other := tmp_path / "other").mkdir()
    bruno.pkn("team", "new", "choir")
    bruno.control.use_mailbox("choir", str(other))
    bruno.stop()
    settle()
    assert "1 deletion for aero: on this computer only" in anna.run("retract", tail, "--yes").stderr
    anna.control.use_mailbox("aero", str(drive))
    assert "another team" in anna.run("team", "mailbox", "aero", str(other)).stderr
    assert "2 deletions for aero: put into" in anna.run("move", "Wings", "--to", "private", "--yes").stderr
    drive.rename(tmp_path / "gone")
    settle(3 * ROUND_SECONDS)
    assert "on this computer only; the mailbox does not work" in anna.run("status").stderr
    bruno.start()
    bruno.connect(anna)
    settle()
    assert anna.pkn("status")["undelivered"] == []


def test_a_request_by_a_withdrawn_link_stays_refused(people, drive):
    anna, bruno = people
    anna.pkn("team", "new", "aero")
    anna.control.use_mailbox("aero", str(drive))
    link = anna.pkn("invite", "--team", "aero")
    anna.pkn("invite", "remove", str(link["number"]))
    anna.stop()
    bruno.pkn("join", link["invitation"], "--mailbox", str(drive))
    anna.inside.offset += 9 * DAY_MS
    hand_over(bruno, anna)
    assert "no requests" in anna.run("team", "mailbox", "aero", "--admit", "Bruno").stderr
    hand_over(anna, bruno)
    assert "has removed this invitation" in bruno.run("status").stderr
