"""A machine with the setting `hidden` answers only people whom it knows or has invited."""

from pathlib import Path

import pytest

from tests.support.harness import Node, running, wait_for
from tests.support.inside_node import InsideNode, settle
from tests.support.released import OLDEST_PEER, ReleasedNode


def test_a_stranger_learns_nothing_until_he_shows_an_invitation(tmp_path: Path) -> None:
    with running(anna := InsideNode("Annabelle", tmp_path), sam := InsideNode("Sam", tmp_path)):
        anna.pkn("config", "set", "hidden", "true")
        anna.publish("# Swifts", "--to", "public")
        assert "by the setting hidden" in anna.run("peers").stdout
        assert "only people whom it knows" in sam.run("connect", anna.address).stderr

        invitation, removed = (anna.pkn("invite")["invitation"] for _ in range(2))
        anna.pkn("invite", "remove", "2")
        assert "it was removed" in sam.run("join", removed).stdout
        settle(25)
        assert sam.files_with(b"Annabelle") == sam.files_with(b"Swifts") == anna.pkn("peers")["peers"] == []
        assert not sam.online()

        sam.pkn("join", invitation)
        settle()
        assert sam.titles("swifts", "--local") == ["Swifts"]
        anna.pkn("untrust", sam.id)
        settle()
        assert not anna.online()
        anna.trust(sam)
        anna.connect(sam)
        anna.pkn("untrust", sam.id)
        settle()
        assert not anna.online()


@pytest.mark.slow
def test_the_user_can_hide_before_the_first_start(tmp_path: Path) -> None:
    anna = Node("Anna", tmp_path)
    anna.pkn("visible", "nowhere")
    with running(anna):
        assert anna.pkn("visible")["hidden"] is True


@pytest.mark.slow
def test_the_setting_holds_at_once_and_a_waiting_stranger_does_not_delay_the_end(tmp_path: Path) -> None:
    with running(sam := InsideNode("Sam", tmp_path)), running(anna := InsideNode("Anna", tmp_path)):
        anna.connect(sam)
        for state, value, online in (
            ("nowhere", "true", 0),
            ("automatic", "automatic", 1),
            ("everywhere", "false", 1),
            ("nowhere", "true", 0),
        ):
            anna.pkn("visible", state)
            assert anna.pkn("config", "get", "hidden")["value"] == value
            settle()
            assert anna.online() == sam.online() == online
        used = anna.pkn("invite")["invitation"]
        with running(bea := InsideNode("Bea", tmp_path)):
            bea.pkn("join", used)
        assert "somebody else has used" in sam.run("join", used).stderr


@pytest.mark.slow
@pytest.mark.needs("release")
def test_links_and_pairing_work_and_peers_are_found_by_name(tmp_path: Path) -> None:
    anna, bruno, laptop = (Node(name, tmp_path) for name in ("Anna", "Bruno", "Laptop"))
    with running(anna, bruno, old := ReleasedNode("Olga", tmp_path, OLDEST_PEER)):
        for node in (anna, bruno):
            node.pkn("config", "set", "hidden", "true")
        anna.pkn("team", "new", "aero")
        anna.publish("# Rota", "--to", "aero")
        link = anna.pkn("invite", "--team", "aero")["invitation"]
        assert bruno.pkn("join", link)["state"] == "joined"
        link = anna.pkn("invite", "--team", "aero")["invitation"]
        assert old.pkn("join", link)["state"] == "joined"
        old.stop()
        old.start()
        old.connect(anna)
        try:
            pairing = anna.pkn("device", "invite")["invitation"]
            laptop.pkn("up", "--join", pairing, "--listen", "127.0.0.1:0", "--no-mdns")
            wait_for("the page", lambda: all(one.titles("rota", "--local") for one in (bruno, old, laptop)))
            laptop.connect(bruno)
            assert anna.pkn("peers", "olga")["author"] == old.id
            assert bruno.run("peers", "Anna").stdout.count(anna.id) == 2
            assert "no peer is called 'Zoe'" in anna.run("peers", "Zoe").stderr
        finally:
            laptop.run("down")


@pytest.mark.slow
def test_a_further_guest_waits_without_her_name_until_she_admits_him(tmp_path: Path) -> None:
    anna, bea, sam = (InsideNode(name, tmp_path) for name in ("Annabelle", "Bea", "Sam"))
    with running(anna, bea, sam):
        anna.pkn("config", "set", "hidden", "true")
        anna.pkn("team", "new", "aero")
        anna.publish("# Rota", "--to", "aero")
        link = anna.pkn("invite", "--team", "aero")["invitation"]
        bea.pkn("join", link)
        sam.run("join", link)
        settle(90)
        assert not sam.files_with(b"Annabelle")
        anna.pkn("team", "admit", "aero", "--all", "--yes")
        settle(90)
        assert sam.titles("rota", "--local") == ["Rota"]
