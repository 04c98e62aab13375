"""Invitations between people who are never online together, and those that the inviter's server admits."""

import pytest

from tests.support.harness import running, trust_each_other
from tests.support.helpers import awake, id_of, join_helper, new_helper, parcels_at, second_computer
from tests.support.inside_node import InsideNode, settle
from tests.support.named_readers import reads
from tests.support.page import read_view
from tests.support.storages import free_ports

pytestmark = pytest.mark.slow

DAY_MS = 86_400_000


@pytest.fixture
def strangers(tmp_path):
    """A running helper, and three sleeping people who know only the helper."""
    server = new_helper(tmp_path)
    people = [InsideNode(name, tmp_path) for name in ("Anna", "Ben", "Carla")]
    with running(server):
        join_helper(server, *people)
        yield server, *people


def friends_of(person):
    people = person.pkn("people")["people"]
    return {friend["petname"] for friend in people if friend["trust"] == "trusted"} - {"Server"}


def test_an_invitation_admits_one_guest_through_a_helper(strangers):
    server, anna, ben, carla = strangers
    with awake(anna):
        anna.pkn("config", "set", "hidden", "true")
        text = anna.pkn("invite")["invitation"]
        assert "a guest who also uses Server can join" in " ".join(
            anna.run("invite", "show", "1").stderr.split()
        )
        assert "guest who also uses Server can join" in read_view(anna, "/invitations/1").text_content()
        anna.publish("# Medlar\n\nAfter the frost.")
    with awake(ben):
        joined = ben.run("join", text, "--yes")
        assert joined.returncode == 0 and "waits with Server" in joined.stdout
        assert "waits with Server" in read_view(ben, "/people").text_content()
        assert friends_of(ben) == set()
    with awake(anna):
        assert friends_of(anna) == {"Ben"}
        assert anna.pkn("invite", "list")["invitations"][0]["name"] == "Ben"
    with awake(carla):
        carla.run("join", text, "--yes")
    with awake(ben):
        assert friends_of(ben) == {"Anna"} and reads(ben, "medlar") and ben.pkn("join")["joins"] == []
        ben.publish("# Key\n\nUnder the sorrel pot.", "--to", "Anna")
    with awake(anna):
        assert friends_of(anna) == {"Ben"} and reads(anna, "sorrel")
    with awake(carla):
        assert friends_of(carla) == set() and "somebody else has used" in carla.run("join").stdout
    for person in (anna, ben):
        with awake(person):
            pass
    assert parcels_at(server) == 0 and not server.files_with(text.encode())


def test_a_knock_goes_only_to_a_helper_that_the_invitation_names(tmp_path):
    server, anna, ben = new_helper(tmp_path), InsideNode("Anna", tmp_path), InsideNode("Ben", tmp_path)
    with running(server):
        with awake(anna):
            early = anna.pkn("invite")["invitation"]
        join_helper(server, anna, ben)
        server.stop()
        with awake(anna):
            text = anna.pkn("invite")["invitation"]
        server.start()
        with awake(ben):
            assert ben.run("join", early, "--yes").returncode == 1 and parcels_at(server) == 0
            assert ben.pkn("join", text, "--yes")["left_with"] == ["Server"]
        for person, friend in ((anna, "Ben"), (ben, "Anna")):
            with awake(person):
                assert friends_of(person) == {friend}


@pytest.mark.parametrize("ending", ["removed", "expired", "given up", "blocked"])
def test_an_ended_invitation_leaves_no_trust(strangers, ending):
    server, anna, ben, _ = strangers
    with awake(anna):
        invitation = anna.pkn("invite", "--expires", "1d")
        if ending == "removed":
            anna.pkn("invite", "remove", str(invitation["number"]))
        if ending == "blocked":
            anna.pkn("block", id_of(ben), "--yes")
    with awake(ben):
        number = ben.pkn("join", invitation["invitation"], "--yes")["number"]
        if ending == "given up":
            ben.pkn("join", "--give-up", str(number))
    for days in (2 if ending == "expired" else 0, 2):
        server.stop()
        for node in strangers:
            node.inside.offset += days * DAY_MS
        server.start()
        for person in (anna, ben):
            with awake(person):
                assert friends_of(person) == set()
    with awake(ben):
        assert [join["state"] for join in ben.pkn("join")["joins"]] == ["ended"] * (ending != "given up")


def test_a_guest_who_blocks_the_inviter_withdraws_her_request(strangers):
    server, anna, ben, _ = strangers
    with awake(anna):
        text = anna.pkn("invite")["invitation"]
    with awake(ben):
        assert ben.pkn("join", text, "--yes")["left_with"] == ["Server"]
        ben.pkn("block", id_of(anna), "--yes")
        settle()
        assert parcels_at(server) == 0 and ben.pkn("join")["joins"][0]["left_with"] == []
    with awake(anna):
        assert friends_of(anna) == set()


@pytest.fixture
def own_server(tmp_path):
    """Anna's sleeping laptop, and her running server."""
    anna = InsideNode("Anna", tmp_path)
    with awake(anna):
        server = second_computer(anna, tmp_path / "server")
    server.listen = f"127.0.0.1:{free_ports(1)[0]}"
    server.inside.settings["helper"] = "true"
    with running(server):
        with awake(anna):
            anna.connect(server)
        yield server, anna


def test_her_own_server_admits_the_guests_of_her_laptop(own_server, tmp_path):
    server, anna = own_server
    ben, carla = (InsideNode(name, tmp_path) for name in ("Ben", "Carla"))
    with awake(anna):
        invited = anna.run("invite", "--name", "Benny")
        assert "so this computer may be off" in invited.stderr
        assert "may be off" in read_view(anna, "/invitations/2").text_content()
        anna.pkn("team", "new", "works")
        links = [anna.pkn("invite", "--team", "works", *role) for role in ((), ("--reader",))]
        assert all(link["server"] and link["state"] == "open" for link in links)
        assert anna.pkn("device", "invite")["server"] is None
        assert len(server.pkn("invite", "list")["invitations"]) == 3
    with awake(ben):
        assert ben.pkn("join", invited.stdout, "--yes")["state"] == "joined"
        assert ben.pkn("join", links[0]["invitation"])["circle"]["name"] == "works"
    with awake(anna, carla):
        assert friends_of(anna) == {"Benny"}
        assert anna.pkn("invite", "list")["invitations"][0]["state"] == "used"
        assert carla.pkn("join", links[1]["invitation"])["circle"]["reader"]


def test_only_the_server_admits_and_a_removal_reaches_it(own_server, tmp_path):
    server, anna = own_server
    ben = InsideNode("Ben", tmp_path)
    with awake(anna, ben):
        first, second = anna.pkn("invite"), anna.pkn("invite")
        assert not anna.pkn("invite", "remove", str(first["number"]))["is_removal_pending"]
        assert "has removed" in ben.run("join", first["invitation"], "--yes").stderr
        server.stop()
        ben.connect(anna)
        assert ben.run("join", second["invitation"], "--yes").returncode == 1 and friends_of(anna) == set()
        assert "until this computer meets it" in anna.run("invite", "remove", str(second["number"])).stderr
        assert "this computer must be on" in anna.run("invite").stderr
    server.start()
    with awake(anna):
        settle()
        assert server.pkn("invite", "list")["invitations"] == []


def test_a_guest_who_reaches_only_the_laptop_goes_on_trying(own_server, tmp_path):
    server, anna = own_server
    ben, carla = (InsideNode(name, tmp_path) for name in ("Ben", "Carla"))
    with awake(anna, ben, carla):
        text = anna.pkn("invite")["invitation"]
        server.stop()
        for person in (anna, ben, carla):
            person.pkn("config", "set", "reach", "relayed")
        for person in (anna, ben):
            person.connect(carla)
            trust_each_other(person, carla)
        settle(10)
        ben.run("join", text, "--yes")
        assert [join["state"] for join in ben.pkn("join")["joins"]] == ["trying"]
        assert friends_of(anna) == {"Carla"}
    server.start()
    with awake(ben):
        assert friends_of(ben) == {"Anna", "Carla"}


def test_her_notes_are_private_before_an_inviter_who_answers_through_a_helper_reads(strangers, monkeypatch):
    _, anna, ben, _ = strangers
    monkeypatch.setattr("pkn_cli.trust_preview.can_ask", lambda: True)
    with awake(anna):
        text = anna.pkn("invite")["invitation"]
    with awake(ben):
        ben.publish("# Diary\n\nAll nettle.", "--to", "trusted")
        assert "become private when" in " ".join(ben.run("join", text, text="n\ny\n").stderr.split())
    with awake(anna):
        pass
    with awake(ben):
        assert friends_of(ben) == {"Anna"}
        ben.publish("# Hello\n\nFresh sorrel.", "--to", "trusted")
    with awake(anna):
        assert reads(anna, "sorrel") and not reads(anna, "nettle")
