"""A reader who has lost what she confirmed gets it again, and a recovered helper is met again."""

import random

import pytest

from pknd.storage.repair import repair
from pknd.storage.store.records.lookup import current_record
from tests.support.backups import replace_disk
from tests.support.harness import running, trust_each_other
from tests.support.helpers import (
    awake,
    befriend_apart,
    id_of,
    join_helper,
    key_of,
    marks,
    new_helper,
    parcels_at,
    second_computer,
)
from tests.support.homes import back_up, damage, go_back
from tests.support.inside_node import Background, InsideNode, settle
from tests.support.named_readers import reads

pytestmark = pytest.mark.slow


def shown(person, item):
    return " ".join(person.run("show", item).stdout.split())


@pytest.mark.parametrize("loss", ["restore", "repair", "recovery", "block"])
def test_a_reader_gets_again_what_she_has_lost(friends, loss):
    server, anna, ben = friends
    Background.current().run(back_up(ben.inside))
    with awake(anna):
        letter = anna.publish("# Key\n\nUnder the sorrel pot.", "--to", "Ben")
        retracted = anna.publish("# Tea\n\nBring lovage.", "--to", "Ben")
    with awake(ben):
        assert reads(ben, "sorrel") and reads(ben, "lovage")
        ben.pkn("comment", letter, "Found it.")
    with awake(anna):
        assert "Ben has it" in shown(anna, letter) and marks(anna) == []
    if loss == "restore":
        go_back(ben.inside)
    elif loss == "repair":
        damage(ben, "record")
        repair(ben.home, now=ben.inside.now())
    elif loss == "recovery":
        replace_disk(ben)
    with awake(ben):
        ben.connect(server)
        settle(10)
        if loss == "block":
            ben.pkn("block", "Anna", "--yes")
            ben.pkn("unblock", "Anna")
            ben.pkn("trust", id_of(anna), "Anna", "--yes")
        else:
            ben.pkn("status", "--review", "--yes")
        assert ben.pkn("identity")["name"] == "Ben"
    with awake(anna):
        assert "Ben has" not in shown(anna, letter) and "Left with Server for Ben" in shown(anna, letter)
        assert any(mark.startswith("2 pages") and "left with Server" in mark for mark in marks(anna))
        anna.pkn("retract", retracted, "--yes")
        anna.publish("# Medlar\n\nAfter the frost.")
    with awake(ben):
        assert reads(ben, "sorrel") and reads(ben, "medlar") and not reads(ben, "lovage")
    with awake(anna):
        assert "Ben has it" in shown(anna, letter) and marks(anna) == []


@pytest.mark.parametrize("loss", ["restore", "recovery"])
def test_a_writer_gets_back_her_own_notes_with_their_comments(readers, loss, tmp_path):
    server, anna, ben = readers
    Background.current().run(back_up(ben.inside))
    film = tmp_path / "film.bin"
    film.write_bytes(random.Random(1).randbytes(1_500_000))
    with awake(ben):
        letter = ben.publish("# Key\n\nUnder the sorrel pot.", "--to", "Anna")
        ben.publish("# Medlar\n\nAfter the frost.")
        retracted = ben.publish("# Tea\n\nBring lovage.")
        film_item = ben.pkn("publish", str(film), "--to", "Anna")["item"]
    with awake(anna):
        anna.pkn("comment", letter, "Found it by the quince.")
    with awake(ben):
        ben.pkn("retract", retracted, "--yes")
    with awake(anna):
        assert not reads(anna, "lovage")
    if loss == "restore":
        go_back(ben.inside)
    else:
        replace_disk(ben)
    with awake(ben):
        ben.connect(server)
        settle(10)
        if loss == "recovery":
            ben.pkn("team", "join", "meet")
            ben.pkn("config", "set", "leave_parcels", "true")
        ben.pkn("status", "--review", "--yes")
        assert not reads(ben, "sorrel")
    with awake(anna):
        assert marks(anna) == ["1 comment for Ben: left with Server"]
    with awake(ben):
        assert reads(ben, "sorrel") and reads(ben, "medlar") and not reads(ben, "lovage")
        assert "quince" in shown(ben, letter)
        ben.pkn("get", film_item, "-o", str(tmp_path / "saved.bin"))
        assert (tmp_path / "saved.bin").read_bytes() == film.read_bytes()
    for person in (anna, ben):
        with awake(person):
            assert marks(person) == []


def test_a_returned_note_leaves_the_helper_once_its_writer_erases_it(readers, tmp_path):
    _, anna, ben = readers
    with awake(ben):
        second_computer(ben, tmp_path / "desktop")  # It never runs, so confirmed parcels stay for it.
        letter = ben.publish("# Sorrel\n\nIn the shed.", "--to", "Anna")
        ben.publish("# Lovage\n\nBy the wall.", "--to", "Anna")
    with awake(anna):
        assert reads(anna, "sorrel")
    Background.current().run(back_up(ben.inside))
    go_back(ben.inside)
    with awake(ben):
        ben.pkn("status", "--review", "--yes")
    query = "SELECT count(*) FROM left_record JOIN record ON record.rowid = record WHERE author = reader"
    with awake(anna):
        assert anna.asked_of_disk(query) == [(2,)]
    with awake(ben):
        ben.pkn("erase", letter, "--yes")
    with awake(anna):
        assert not reads(anna, "sorrel") and anna.asked_of_disk(query) == [(0,)]


@pytest.mark.parametrize("loss", ["restore", "recovery"])
def test_a_reader_without_a_name_announces_her_loss(tmp_path, loss):
    server = new_helper(tmp_path)
    anna, ben = (InsideNode(name, tmp_path) for name in ("Anna", "Ben"))
    del ben.inside.settings["name"]
    with running(server):
        with awake(anna, ben):
            for person in (anna, ben):
                person.connect(server)
                person.pkn("trust", id_of(server), "Server", "--yes")
                server.pkn("trust", id_of(person), person.name, "--yes")
        befriend_apart(anna, ben)
        Background.current().run(back_up(ben.inside))
        with awake(anna):
            anna.publish("# Key\n\nUnder the sorrel pot.", "--to", "Ben")
        for person in (ben, anna):
            with awake(person):
                assert reads(person, "sorrel")
        if loss == "restore":
            go_back(ben.inside)
        else:
            replace_disk(ben)
        with awake(ben):
            ben.connect(server)
            settle(10)
            ben.pkn("status", "--review", "--yes")
        with awake(anna):
            assert marks(anna) == ["1 page for Ben: left with Server"]
            assert key_of(ben) not in anna.inside.daemon.social.people.view.names
        with awake(ben):
            assert reads(ben, "sorrel") and not ben.pkn("identity")["name"]
            ben.pkn("config", "set", "name", "Benjamin")
        with awake(anna):
            assert anna.inside.daemon.social.people.view.names[key_of(ben)] == "Benjamin"
            assert marks(anna) == []


def test_a_name_that_returns_after_the_loss_was_announced_stays(friends):
    _, anna, ben = friends
    replace_disk(ben)
    del ben.inside.settings["name"]
    stranger = InsideNode("Carla", anna.home.parent)
    with awake(ben):
        with awake(stranger):
            ben.connect(stranger)
            trust_each_other(ben, stranger)
            ben.pkn("status", "--review", "--yes")
            settle(10)
        query = f"SELECT count(*) FROM record WHERE kind = 'profile' AND author = x'{key_of(ben).hex()}'"
        assert ben.asked_of_disk(query) == [(1,)] and not ben.pkn("identity")["name"]
        with awake(anna):
            ben.connect(anna)
            settle(10)
            for person in (ben, anna):
                profile = person.inside.env.store.read(lambda db: current_record(db, key_of(ben), "profile"))
                assert Background.current().run(profile).record.body.name == "Ben"


def test_a_receipt_from_before_a_loss_does_not_count(friends):
    _, anna, ben = friends
    Background.current().run(back_up(ben.inside))
    with awake(anna):
        anna.publish("# Key\n\nUnder the sorrel pot.", "--to", "Ben")
    with awake(ben):
        assert reads(ben, "sorrel")
    go_back(ben.inside)
    with awake(ben):
        ben.pkn("status", "--review", "--yes")
        ben.pkn("config", "set", "name", "Benjamin")
    with awake(anna):
        assert marks(anna) == ["1 page for Ben: left with Server"]
    with awake(ben):
        assert reads(ben, "sorrel")


def test_a_comment_shows_that_its_writer_has_that_version(friends):
    _, anna, ben = friends
    with awake(anna):
        note = anna.publish("# Medlar\n\nAfter the frost.")
    with awake(ben):
        ben.pkn("comment", note, "Lovely.")
    with awake(anna):
        assert "Ben and Server have it" in shown(anna, note)
        anna.pkn("edit", note, "--append", "Or later.")
        settle()
        assert "whether it has reached Ben" in shown(anna, note)


def test_a_recovered_helper_is_met_again_and_gets_the_lost_parcels(friends):
    server, anna, ben = friends
    with awake(anna):
        anna.publish("# Key\n\nUnder the sorrel pot.", "--to", "Ben")
    server.stop()
    replace_disk(server)
    server.inside.settings["helper"] = "true"
    server.start()
    with awake(anna):
        settle(10)
        assert anna.online() == 1 and marks(anna) == ["1 page for Ben: left with Server"]
        assert parcels_at(server, ben) == 1
    with awake(ben):
        settle(10)
        assert reads(ben, "sorrel")


def test_a_stranger_at_the_helpers_address_is_named_and_gets_nothing(friends):
    server, anna, _ = friends
    server.stop()
    replace_disk(server, recover=False)
    server.inside.settings["helper"] = "true"
    server.start()
    with awake(anna):
        anna.publish("# Key\n\nUnder the sorrel pot.", "--to", "Ben")
        settle(10)
        status = anna.run("status")
        assert "a stranger answers at" in " ".join((status.stdout + status.stderr).split())
        assert anna.online() == 0 and marks(anna) == ["1 page for Ben: on this computer only"]
        assert parcels_at(server) == 0 and not server.asked_of_disk("SELECT 1 FROM peer")


def test_a_lost_comment_that_its_reader_has_passed_on_counts_as_delivered(friends):
    _, anna, ben = friends
    with awake(anna):
        note = anna.publish("# Medlar\n\nAfter the frost.")
    Background.current().run(back_up(ben.inside))
    with awake(ben):
        ben.pkn("comment", note, "Or with quince.")
    with awake(anna):
        assert "quince" in shown(anna, note)
    go_back(ben.inside)
    with awake(ben):
        ben.pkn("status", "--review", "--yes")
        settle()
        assert "quince" in shown(ben, note) and marks(ben) == []


def test_a_note_says_that_it_waits_for_a_meeting_after_an_untrust(friends):
    _, anna, _ = friends
    with awake(anna):
        letter = anna.publish("# Key\n\nUnder the sorrel pot.", "--to", "Ben")
        anna.pkn("untrust", "Ben")
        assert "You have untrusted Ben since, so it waits until you meet." in shown(anna, letter)


def test_a_comment_that_was_passed_on_before_a_loss_waits_for_a_new_receipt(friends, tmp_path):
    server, anna, ben = friends
    carla = InsideNode("Carla", tmp_path)
    join_helper(server, carla)
    befriend_apart(anna, carla)
    with awake(anna):
        letter = anna.publish("# Key\n\nUnder the sorrel pot.", "--to", "Ben,Carla")
    Background.current().run(back_up(anna.inside))
    with awake(ben):
        ben.pkn("comment", letter, "Or with quince.")
    with awake(anna):
        assert "quince" in shown(anna, letter)
    with awake(carla):
        assert "quince" in shown(carla, letter)
    go_back(anna.inside)
    with awake(anna):
        anna.pkn("status", "--review", "--yes")
    with awake(ben):
        assert marks(ben) == ["1 comment for Anna: left with Server"]
    with awake(anna):
        assert "quince" in shown(anna, letter)
    with awake(ben):
        assert marks(ben) == []
