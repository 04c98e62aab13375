"""The lists mark a computer that must upgrade, and acts that it may not hear of name it."""

import re
from contextlib import contextmanager
from unittest.mock import patch

import pytest
from lxml import html

from pknd.base.version import explain_refusal
from tests.support.harness import running, trust_each_other
from tests.support.helpers import awake, second_computer
from tests.support.inside_node import Background, InsideNode, settle
from tests.support.page import browser_of, read_view
from tests.support.screens import terminal_rows

DAY_MS = 86_400_000


def output(node, *words):
    done = node.run(*words)
    assert done.returncode == 0, done.stderr
    return " ".join((done.stdout + done.stderr).split())


def view(node, path):
    return " ".join(read_view(node, path).text_content().split())


def send(node, path, **fields):
    """Send a form, and return the page that follows."""

    async def post():
        async with browser_of(node.inside.daemon) as browser:
            return (await browser.send(path, **fields))[1]

    return Background.current().run(post())


def text_of(page):
    return " ".join(html.fromstring(page).text_content().split())


@contextmanager
def reporting(release):
    """Let the daemons that start meanwhile call themselves by another release."""
    with (
        patch("pknd.network.wiring.PEER_AGENT", f"pkn/{release}"),
        patch("pknd.network.mailbox.rounds.PEER_AGENT", f"pkn/{release}"),
    ):
        yield


def call_as_old(caller, listener):
    caller.stop()
    with reporting("0.13.0"), awake(caller):
        caller.run("connect", listener.address)


@pytest.fixture
def team(tmp_path):
    """Anna is the admin of `aero`, with her friend Bea, who must upgrade, and Carla, who is offline."""
    anna, bea, carla = (InsideNode(name, tmp_path) for name in ("Anna", "Bea", "Carla"))
    with running(anna):
        with awake(bea, carla):
            anna.pkn("team", "new", "aero")
            for member in (bea, carla):
                member.pkn("join", anna.pkn("invite", "--team", "aero")["invitation"])
            trust_each_other(anna, bea)
            anna.publish("# Wifi\n\nThe key is sesame.", "--to", "aero", "--kind", "page")
        call_as_old(bea, anna)
        yield anna, bea, carla


@pytest.mark.parametrize(
    ("agent", "is_refused"),
    [
        *((agent, True) for agent in ("pkn/0.1.0", "pkn/0.14.9", "pkn/0.14.0.dev1", "pkn-join/0.5.0")),
        *((agent, False) for agent in ("pkn/0.15.0", "pkn/0.140.0", "pkn/1.0.0", "other/0.1.0", "", None)),
    ],
)
def test_only_a_pkn_before_0_15_is_refused(agent, is_refused):
    assert (explain_refusal(agent) is not None) is is_refused


@pytest.mark.slow
def test_the_lists_mark_her_until_she_has_upgraded(team):
    anna, bea, _ = team

    def marks():
        peers = {peer["name"]: peer["upgrade_mark"] for peer in anna.pkn("peers")["peers"]}
        members = anna.pkn("team", "show", "aero")["members"]
        assert peers == {member["name"]: member["upgrade_mark"] for member in members}
        screens = [output(anna, *words) for words in (["peers"], ["status"], ["team", "show", "aero"])]
        screens.append(" ".join(terminal_rows(anna, "peers")[:4]))
        screens += [view(anna, path) for path in ("/people", "/circle/people?name=aero")]
        return peers, ["must upgrade" in screen for screen in screens]

    assert marks() == ({"Bea": "must upgrade", "Carla": None}, [True] * 6)
    with awake(bea):
        bea.connect(anna)
    assert marks() == ({"Bea": None, "Carla": None}, [False] * 6)


@pytest.mark.slow
def test_the_alert_ends_after_a_silent_month_and_the_mark_stays(team):
    anna, _, _ = team
    anna.inside.offset += 32 * DAY_MS
    assert "must-upgrade" not in [alert["code"] for alert in anna.pkn("status")["alerts"]]
    assert anna.pkn("peers", "Bea")["must_upgrade"]


@pytest.mark.slow
def test_a_removal_and_later_erasures_name_her_and_advise_no_waiting(team):
    anna, _, _ = team
    removal = output(anna, "team", "remove", "aero", "Carla", "--yes")
    assert "Bea must upgrade pkn, and may not hear of the removal until then" in removal
    warning = "Bea must upgrade pkn, and may not hear of the deletion until then"
    page = anna.query("wifi")[0]["item"]
    assert warning in view(anna, f"/items/{page}/erase")
    note = anna.publish("# Jam", "--to", "trusted")
    anna.pkn("edit", note, "--append", "Quinces.")
    for words in (
        ("erase", "--words", "sesame", "--team", "aero"),
        ("erase", page),
        ("history", note, "--drop-old"),
        ("retract", note),
    ):
        deletion = output(anna, *words, "--yes")
        assert warning in deletion and "running" not in removal + deletion
    assert anna.pkn("retract", anna.publish("# Diary", "--to", "private"), "--yes")["warnings"] == []
    assert "Bea must upgrade pkn, and may not hear of its end" in output(
        anna, "team", "delete", "aero", "--yes"
    )


@pytest.mark.slow
@pytest.mark.parametrize("is_in_browser", [False, True])
def test_a_block_that_removes_a_member_names_her(team, is_in_browser):
    anna, _, _ = team
    carla = anna.pkn("people", "Carla")["id"]
    result = text_of(send(anna, f"/people/{carla}/block")) if is_in_browser else output(anna, "block", carla)
    assert "Bea must upgrade pkn, and may not hear of what the block has changed until then" in result


@pytest.mark.slow
def test_a_person_with_a_newer_computer_too_is_not_given_up(team, tmp_path):
    anna, bea, _ = team
    with awake(bea), awake(laptop := second_computer(bea, tmp_path / "second")):
        laptop.connect(anna)
    call_as_old(bea, anna)
    [row] = (peer for peer in anna.pkn("peers")["peers"] if peer["listed"] and peer["name"] == "Bea")
    assert (row["must_upgrade"], row["upgrade_mark"]) == (False, "must upgrade a computer")
    assert re.search(r"Bea writer .* must upgrade a computer .*Carla", output(anna, "team", "show", "aero"))
    removal = output(anna, "team", "remove", "aero", "Carla", "--yes")
    assert "a computer of Bea must upgrade pkn" in removal and "keep this computer running" in removal


@pytest.mark.slow
@pytest.mark.parametrize("is_in_browser", [False, True])
def test_her_own_old_computer_is_marked_and_its_removal_warns(team, tmp_path, is_in_browser):
    anna, _, _ = team
    anna.pkn("team", "remove", "aero", "Carla", "--yes")
    with awake(laptop := second_computer(anna, tmp_path / "second")):
        laptop.connect(anna)
    call_as_old(laptop, anna)
    [device] = (device["id"] for device in anna.pkn("device", "list")["devices"] if device["must_upgrade"])
    assert "must upgrade" in output(anna, "device", "list") and "must upgrade" in view(anna, "/devices")
    assert "another computer of yours must upgrade" in output(anna, "block", "Carla")

    if is_in_browser:
        form = send(anna, f"/devices/{device}/remove", fate="broken")
        [as_of] = re.findall(r'name="as_of" value="(\d+)"', form)
        plan = text_of(form)
        result = text_of(send(anna, f"/devices/{device}/remove", fate="broken", as_of=as_of))
    else:
        plan = output(anna, "device", "remove", device, "--dry-run")
        result = output(anna, "device", "remove", device, "--yes")
    assert "may hold unsent notes" in plan and "may hold unsent notes" in result
    assert "Bea must upgrade pkn, and may not hear of the removal" in result and "running" not in result
    settle()
    assert "computer of yours" not in output(anna, "status")
    assert "must upgrade" not in output(anna, "device", "list")


@pytest.mark.slow
def test_a_note_that_waits_for_her_in_the_mailbox_names_her(team, tmp_path):
    anna, bea, carla = team
    (drive := tmp_path / "drive").mkdir()
    anna.pkn("team", "mailbox", "aero", str(drive))
    for member in (bea, carla):
        with awake(member):
            member.connect(anna)
            settle()
            member.pkn("team", "mailbox", "aero", str(drive))
    with reporting("0.13.0"), awake(bea):
        bea.run("connect", anna.address)
    settle(120)
    for readers in ("Bea", "Bea,Carla"):
        mark = anna.pkn("publish", "-m", f"# For {readers}", "--to", readers)["undelivered"]
        assert (mark["stage"], mark["reason"]) == ("mailbox", "Bea must upgrade pkn")
    assert output(anna, "status").count("mailbox; Bea must upgrade pkn") == 2
