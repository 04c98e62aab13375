"""Strangers and teams learn nothing of Anna's friend Bea, and vouched people do not see who searches."""

import pytest

from pkn_protocol.records.ids import parse_did_key
from tests.support.harness import running, trust_each_other
from tests.support.inside_node import Background, InsideNode, settle
from tests.support.machines import join

pytestmark = pytest.mark.slow


def befriend(person, other):
    trust_each_other(person, other)
    person.connect(other)


def search(person, *words):
    settle()
    return person.pkn("query", *words, "--timeout", "30")


def titles(person, *words):
    return {hit["title"] for hit in search(person, *words)["hits"]}


def knows(person, other):
    settle()
    return bool(person.files_with(parse_did_key(other.pkn("status")["id"])))


@pytest.fixture
def people(tmp_path):
    anna, bea, dora, _ = nodes = [InsideNode(name, tmp_path) for name in ("Anna", "Bea", "Dora", "Sam")]
    with running(*nodes):
        befriend(anna, bea)
        befriend(bea, dora)
        for person in (anna, bea, dora):
            person.publish(f"# By {person.name}\n\nNotes on insulin, by {person.name}.\n", "--to", "public")
        yield nodes


def test_a_stranger_finds_her_own_public_notes_alone(people):
    anna, bea, dora, sam = people
    bea.pkn("vouch", dora.pkn("status")["id"])
    sam.connect(anna)
    assert titles(sam, "insulin", "--everyone") == {"By Anna"}
    assert not knows(sam, bea) and not knows(sam, dora)
    bea.trust(sam)
    bea.pkn("vouch", sam.pkn("status")["id"])
    assert titles(sam, "insulin", "--everyone") == {"By Anna"}


@pytest.mark.parametrize("is_vouched", [False, True])
def test_a_team_gets_her_friends_only_after_her_yes_to_that_team(people, tmp_path, is_vouched):
    anna, bea, dora, sam = people
    anna.pkn("team", "new", "club")
    anna.pkn("team", "friends", "club", "on")
    sam.pkn("team", "new", "works")
    if is_vouched:
        with running(carla := InsideNode("Carla", tmp_path)):
            befriend(anna, carla)
            trust_each_other(carla, sam)
            carla.pkn("vouch", sam.pkn("status")["id"])
            settle()
    assert anna.pkn("status")["teams_to_ask_about"] == []
    anna.pkn("join", sam.pkn("invite", "--team", "works")["invitation"])
    assert titles(sam, "insulin") == {"By Anna"}
    assert not knows(sam, bea) and not knows(sam, dora)
    assert anna.pkn("status")["teams_to_ask_about"] == ["works"]

    laptop = InsideNode("Laptop", tmp_path)
    Background.current().run(join(laptop.inside, anna.inside))
    with running(laptop):
        laptop.connect(anna)
        assert anna.pkn("team", "friends", "works", "on")["gets_friends"]
        assert titles(sam, "insulin") == {"By Anna", "By Bea", "By Dora"}
        assert titles(sam, "insulin", "--local") == {"By Anna", "By Bea"}
        assert laptop.pkn("team", "friends", "works")["gets_friends"]
        anna.pkn("team", "friends", "works", "off")
        assert titles(sam, "insulin") == {"By Anna"}
        assert laptop.pkn("status")["teams_to_ask_about"] == []


def test_a_vouched_person_gets_her_search_only_through_the_friend(people):
    anna, bea, dora, _ = people
    bea.pkn("vouch", dora.pkn("status")["id"])
    dora.connect(anna)
    result = search(anna, "insulin")
    assert result["asked"] == ["Bea"] and "By Dora" in {hit["title"] for hit in result["hits"]}
    assert len(search(anna, "insulin", "--everyone")["asked"]) == 2
