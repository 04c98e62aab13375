"""Records that an old release wrote, or stored without understanding them, take effect after its upgrade."""

import shutil

import pytest

from tests.support.harness import AnyNode, Node, running, trust_each_other, wait_for
from tests.support.homes import kill_in_migration
from tests.support.inside_node import InsideNode
from tests.support.released import BRIDGE, ReleasedNode

pytestmark = [pytest.mark.long, pytest.mark.needs("release")]
AS_PAGE = ("--to", "aero", "--kind", "page")
QUESTION = "Why does my kettle trip the fuse?"


def text(node, item):
    return node.pkn("show", item)["text"] or ""


def comments(node, item):
    return node.pkn("show", item)["comments"]


def found_aero(admin, member):
    admin.pkn("circle", "new", "aero")
    member.pkn("join", admin.pkn("invite", "--circle", "aero")["invitation"])


def test_a_member_on_0_3_gets_folders_the_trash_and_erasures(tmp_path):
    anna, bruno = ReleasedNode("Anna", tmp_path, BRIDGE), ReleasedNode("Bruno", tmp_path, "0.3.0")
    with running(anna), running(bruno):
        found_aero(anna, bruno)
        fax = anna.publish("# Fax\n\nIn the cellar.\n", *AS_PAGE)
        wifi = bruno.publish("# Wifi\n\nThe key is qqsecret.\n", *AS_PAGE)
        note = bruno.publish("# Rota\n\nMonday.\n", "--to", "aero")
        bruno.pkn("comment", wifi, "Or qqsecret.")
        wait_for("Bruno's work", lambda: bool(comments(anna, wifi)) and "Monday" in text(anna, note))
        anna.pkn("move", wifi, "--folder", "lab")
        anna.pkn("edit", "lab/", "--title", "Laboratory", "--team", "aero")
        anna.pkn("trash", "add", fax)
        anna.pkn("edit", note, "-", text="# Rota\n\nFriday.\n")
        anna.pkn("erase", "--words", "qqsecret", "--team", "aero", "--yes")
        sealed = "SELECT id FROM record WHERE kind = 'sealed'"
        wait_for("all records", lambda: set(anna.asked_of_disk(sealed)) <= set(bruno.asked_of_disk(sealed)))
        assert "Monday" in text(bruno, note) and comments(bruno, wifi)

    kill_in_migration(bruno.home)
    with running(upgraded := Node("Bruno", tmp_path)):
        assert upgraded.pkn("verify")["bad"] == []
        tree = upgraded.run("list", "--tree", "--team", "aero").stdout
        assert "Laboratory" in tree and "Wifi" in tree and "Fax" not in tree
        assert "qqsecret" not in text(upgraded, wifi) and not comments(upgraded, wifi)
        # The release fetched no text for a version that it hid.
        with running(admin := Node("Anna", tmp_path)):
            upgraded.connect(admin)
            wait_for("the admin's edit", lambda: "Friday" in text(upgraded, note))


def test_words_are_kept_when_an_erasure_by_0_3_arrives(tmp_path):
    anna: AnyNode
    bruno: AnyNode
    anna, bruno = ReleasedNode("Anna", tmp_path, "0.3.0"), ReleasedNode("Bruno", tmp_path, BRIDGE)
    with running(anna, bruno):
        found_aero(anna, bruno)
        page = anna.publish("# Plan\n\nOne.\n", *AS_PAGE)
        wait_for("the page", lambda: "One." in text(bruno, page))
        bruno.pkn("edit", page, "--append", "A year of work.")
        wait_for("the edit", lambda: "A year" in text(anna, page))
        bruno.stop()
        anna.pkn("retract", page, "--erase", "--yes")
    with running(anna := InsideNode("Anna", tmp_path), bruno := InsideNode("Bruno", tmp_path)):
        bruno.connect(anna)
        wait_for("the copy", lambda: bruno.titles("year", "--local") == ["Plan (kept)"])
        assert "Anna erased words of yours" in bruno.run("news").stdout


def test_a_member_is_asked_after_an_admin_on_0_6_changed_the_mailbox(tmp_path):
    olga: AnyNode
    bruno: AnyNode
    (old := tmp_path / "old").mkdir()
    olga, bruno = ReleasedNode("Olga", tmp_path, "0.6.0"), ReleasedNode("Bruno", tmp_path, BRIDGE)
    with running(olga, bruno):
        found_aero(olga, bruno)
        olga.pkn("team", "mailbox", "aero", str(old))
        wait_for("his mailbox", lambda: bruno.run("team", "mailbox", "aero", str(old)).returncode == 0)
        bruno.stop()
        olga.pkn("team", "mailbox", "aero", str(shutil.copytree(old, tmp_path / "new")))
        olga.pkn("team", "mailbox", "aero", "--hint", "The new drive")
    with running(olga := InsideNode("Olga", tmp_path), bruno := InsideNode("Bruno", tmp_path)):
        bruno.connect(olga)
        wait_for("the question", lambda: "The new drive" in bruno.run("status").stdout)
        assert not bruno.pkn("team", "mailbox", "aero", str(old))["unconfirmed"]


def test_an_asker_on_0_7_learns_who_passed_her_question_on(tmp_path):
    anna: AnyNode
    anna = ReleasedNode("Anna", tmp_path, "0.7.0")
    carla, bea = (ReleasedNode(name, tmp_path, BRIDGE) for name in ("Carla", "Bea"))
    with running(anna, carla, bea):
        for friend in (anna, bea):
            trust_each_other(carla, friend)
            friend.connect(carla)
        question = anna.pkn("ask", QUESTION, "--onward")["id"]
        wait_for("the question", lambda: carla.run("show", question).returncode == 0)
        carla.pkn("share", question, "--to", "Bea", "--onward")
        wait_for(
            "the status", lambda: bool(anna.asked_of_disk("SELECT 1 FROM record WHERE kind = 'comment'"))
        )
    with running(anna := InsideNode("Anna", tmp_path)):
        assert [row["hint"] for row in anna.pkn("questions")["questions"]] == ["Carla passed it on"]
