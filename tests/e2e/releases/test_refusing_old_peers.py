"""A real peer with release 0.14.0 is refused at every entrance, and both sides learn why."""

import re

import pytest

from tests.support.harness import AnyNode, Node, running, trust_each_other, wait_for
from tests.support.inside_node import InsideNode
from tests.support.released import ReleasedNode
from tests.support.storages import free_ports

pytestmark = [pytest.mark.slow, pytest.mark.needs("release")]
OLD = "0.14.0"
REASON = "the computer with pkn 0.14.0 must upgrade to 0.15.0 or newer"


def complaint(node, *words):
    done = node.run(*words)
    return " ".join((done.stdout + done.stderr).split())


def alerts(node):
    return {alert["code"]: alert["text"] for alert in node.pkn("status")["alerts"]}


@pytest.mark.parametrize("caller", ["Anna", "Bea"])
def test_old_friends_learn_why_and_catch_up_after_the_upgrade(tmp_path, caller):
    anna: AnyNode
    bea: AnyNode
    with running(anna := ReleasedNode("Anna", tmp_path, OLD), bea := ReleasedNode("Bea", tmp_path, OLD)):
        anna.connect(bea)
        trust_each_other(anna, bea)
        bea.publish("# Resin", "--to", "trusted")
        wait_for("the first note", lambda: anna.titles("resin", "--local") == ["Resin"])
    # Both have new ports, so nobody calls unasked.
    with running(anna := InsideNode("Anna", tmp_path)):
        with running(bea):
            anna.publish("# Paint", "--to", "trusted")
            bea.publish("# Glue", "--to", "trusted")
            dialler, listener = (anna, bea) if caller == "Anna" else (bea, anna)
            dialler.run("connect", listener.address)
            wait_for("Bea's alert", lambda: "Anna has pkn" in alerts(bea).get("newer-release", ""))
            assert REASON in complaint(dialler, "connect", listener.address)
            assert alerts(anna)["must-upgrade"] == "Bea must upgrade pkn to connect again"
            assert (anna.titles("resin"), anna.titles("glue"), bea.titles("paint")) == (["Resin"], [], [])
        with running(bea := InsideNode("Bea", tmp_path)):
            bea.connect(anna)
            wait_for("both notes", lambda: bool(anna.titles("glue") and bea.titles("paint")))
            assert "upgrade" not in complaint(anna, "peers") + complaint(anna, "status")


def test_a_computer_that_is_not_visible_gives_the_reason_but_no_name(tmp_path):
    with running(anna := InsideNode("Anna", tmp_path), bea := ReleasedNode("Bea", tmp_path, OLD)):
        anna.pkn("config", "set", "hidden", "true")
        assert REASON in complaint(bea, "connect", anna.address)
        assert anna.id not in bea.run("peers", "--json").stdout


def test_an_invitation_gives_the_reason_whoever_is_old(tmp_path):
    with running(anna := InsideNode("Anna", tmp_path), bea := ReleasedNode("Bea", tmp_path, OLD)):
        for inviter, guest in ((anna, bea), (bea, anna)):
            inviter.pkn("team", "new", "aero")
            link = inviter.pkn("invite", "--team", "aero")["invitation"]
            assert REASON in complaint(guest, "join", link, "--yes")
            assert inviter.pkn("team", "show", "aero")["members"] == []


@pytest.mark.parametrize("is_inviter_old", [False, True])
@pytest.mark.parametrize("is_server", [False, True])
def test_no_computer_is_paired_across_the_limit(tmp_path, is_inviter_old, is_server):
    desk: AnyNode
    laptop: AnyNode
    if is_inviter_old:
        desk, laptop = ReleasedNode("Anna", tmp_path, OLD), Node("Laptop", tmp_path)
    else:
        desk, laptop = Node("Anna", tmp_path), ReleasedNode("Laptop", tmp_path, OLD)
    address = f"127.0.0.1:{free_ports(1)[0]}"
    with running(desk):
        invitation = desk.pkn("device", "invite", *(["--server", address] if is_server else []))["invitation"]
        try:
            output = complaint(laptop, "up", "--join", invitation, "--listen", address, "--no-mdns")
        finally:
            laptop.run("down")
        if is_server and not is_inviter_old:
            assert REASON in alerts(desk)["must-upgrade"]
        else:
            assert REASON in output
        assert len(desk.pkn("device", "list")["devices"]) == 1


def test_an_old_members_files_in_the_mailbox_are_read(tmp_path):
    anna: AnyNode
    (drive := tmp_path / "drive").mkdir()
    with running(anna := ReleasedNode("Anna", tmp_path, OLD), bea := ReleasedNode("Bea", tmp_path, OLD)):
        anna.pkn("team", "new", "works")
        anna.pkn("team", "mailbox", "works", str(drive))
        bea.pkn("join", anna.pkn("invite", "--team", "works")["invitation"])
        wait_for("her mailbox", lambda: bea.run("team", "mailbox", "works", str(drive)).returncode == 0)
        anna.stop()
        bea.publish("# Glue", "--to", "works")
        bea.pkn("down")
    with running(anna := InsideNode("Anna", tmp_path)):
        wait_for("her page", lambda: anna.titles("glue") == ["Glue"])
        assert re.search(r"Bea writer .* must upgrade", complaint(anna, "team", "show", "works"))
