"""What one person writes for another arrives through a helper that cannot read it."""

import os

import pytest

from tests.support.harness import running, trust_each_other
from tests.support.helpers import (
    awake,
    befriend_apart,
    id_of,
    join_as_readers,
    join_helper,
    marks,
    new_helper,
    parcels_at,
)
from tests.support.inside_node import InsideNode, settle
from tests.support.named_readers import TO_BOTH, reads, save_picture, whole_files
from tests.support.page import read_view
from tests.support.steps import counted_work

pytestmark = pytest.mark.slow


def shown(person, item):
    return " ".join(person.run("show", item).stdout.split())


def test_five_friends_are_awake_only_one_at_a_time(tmp_path):
    server = new_helper(tmp_path)
    people = [InsideNode(name, tmp_path) for name in ("Anna", "Ben", "Carla", "Dora", "Emil")]
    anna, ben, carla, dora, emil = people
    with running(server):
        join_helper(server, *people)
        befriend_apart(*people)
        with awake(anna):
            question = anna.pkn("publish", "--kind", "question", "-m", "When do I prune a walnut?")["item"]
            note = anna.publish("# Key\n\nUnder the sorrel pot.", *TO_BOTH)
            anna.publish("# Loan\n\nThe tamarind is yours.", "--to", "Emil")
        with awake(ben):
            assert reads(ben, "sorrel") and not reads(ben, "tamarind")
            ben.pkn("answer", question, "Late in August.")
            ben.pkn("comment", note, "I found the lovage too.")
        with awake(dora):
            assert not reads(dora, "sorrel")
            dora.pkn("answer", question, "Never in spring.")
        with awake(anna):
            assert "August" in shown(anna, question) and "spring" in shown(anna, question)
            assert "lovage" in shown(anna, note)
            assert "Ben has it" in shown(anna, note) and "Left with Server for Carla" in shown(anna, note)
            anna.pkn("untrust", "Dora")
            anna.pkn("block", "Emil", "--yes")
            anna.publish("# Medlar\n\nAfter the frost.")
            settle()
            assert parcels_at(server, emil) == len(server.asked_of_disk(FROM_OTHERS, *keys(emil, anna)))
            assert "1 note for trusted people: left with Server; the key waits there for Ben, Carla" in marks(
                anna
            )
        with awake(carla):
            assert reads(carla, "medlar") and "lovage" in shown(carla, note)
            assert "August" in shown(carla, question)
            carla.pkn("block", "Ben", "--yes")
        with awake(ben):
            assert reads(ben, "medlar")
            ben.publish("# Apology\n\nAbout the quince.", "--to", "Carla")
        with awake(dora):
            assert not dora.files_with(b"frost")
        with awake(emil):
            assert not emil.files_with(b"tamarind") and not emil.files_with(b"frost")
        with awake(carla):
            assert not carla.files_with(b"quince")
        with awake(ben):
            assert marks(ben) == ["1 page for Carla: left with Server"]
        with awake(anna):
            assert "Ben and Carla have it" in shown(anna, note)
            assert marks(anna) == []
        for word in (b"sorrel", b"tamarind", b"lovage", b"quince"):
            assert server.files_with(word) == []
    for person in people:
        assert len(person.asked_of_disk("SELECT 1 FROM peer WHERE bytes_in")) == 1, "she met only the server"


FROM_OTHERS = "SELECT 1 FROM parcel WHERE reader = ? AND sender <> ?"


def keys(*people):
    return [person.inside.env.keys.author for person in people]


def test_a_note_arrives_with_its_files_and_the_marks_follow_it(friends, tmp_path):
    server, anna, ben = friends
    film = tmp_path / "film.bin"
    film.write_bytes(os.urandom(2_500_000))
    save_picture(tmp_path / "map.png")
    (tmp_path / "walk.md").write_text("# Walk\n\nPast the sorrel.\n\n![](map.png)\n")
    with awake(anna):
        note = anna.pkn("publish", str(tmp_path / "walk.md"), "--to", "Ben", "--pictures")["item"]
        published = anna.run("publish", str(film), "--to", "Ben", "--yes")
        assert "left with Server)" in published.stdout
        assert marks(anna) == ["1 page and 2 files for Ben: left with Server"]
        assert "Left with Server for Ben." in shown(anna, note) and "Ben has" not in shown(anna, note)
        assert (
            read_view(anna, f"/items/{note}").get_element_by_id("delivery").text_content()
            == "Left with Server"
        )
    assert server.pkn("status")["parcels"]["kept"] == parcels_at(server) > 0
    assert server.files_with(b"sorrel") == []
    with awake(ben):
        assert reads(ben, "sorrel") and len(whole_files(ben)) == 2
        [item] = (item["item"] for item in ben.pkn("list")["items"] if "film" in item["title"])
        ben.pkn("get", item, "-o", str(tmp_path / "copy.bin"))
        assert (tmp_path / "copy.bin").read_bytes() == film.read_bytes()
    with awake(anna):
        assert marks(anna) == [] and "Ben has this version" in shown(anna, note)
        assert read_view(anna, f"/items/{note}").get_element_by_id("delivery").text_content() == ""
    assert parcels_at(server) == 0


def test_a_server_that_reads_nothing_carries_a_question_and_its_answer(tmp_path):
    server = new_helper(tmp_path)
    anna, ben, carla = people = [InsideNode(name, tmp_path) for name in ("Anna", "Ben", "Carla")]
    with running(server):
        join_as_readers(server, *people)
        befriend_apart(anna, ben)
        with awake(anna):
            question = anna.pkn("publish", "--kind", "question", "-m", "When do I prune a walnut?")["item"]
            anna.publish("# Review\n\nYour sorrel review is on Monday.", "--to", id_of(carla), "--yes")
        with awake(ben):
            ben.pkn("answer", question, "Late in August.")
        with awake(carla):
            assert reads(carla, "sorrel") and not carla.files_with(b"walnut")
        with awake(anna):
            assert "August" in shown(anna, question) and marks(anna) == []
        assert not any(server.files_with(word) for word in (b"walnut", b"August", b"sorrel"))


def test_nothing_is_left_for_a_reader_who_has_it_directly(friends):
    server, anna, ben = friends
    with awake(anna):
        with awake(ben):
            ben.connect(anna)
            anna.publish("# Key\n\nUnder the sorrel pot.", "--to", "Ben")
            settle(10)
            assert reads(ben, "sorrel") and parcels_at(server) == 0
        settle()
        assert parcels_at(server) == 0


def test_a_note_whose_key_is_with_nobody_counts_as_undelivered(friends, tmp_path):
    server, anna, ben = friends
    carla = InsideNode("Carla", tmp_path)
    with awake(anna):
        with awake(carla):
            carla.connect(anna)
            trust_each_other(anna, carla)
        anna.pkn("config", "set", "leave_parcels", "false")
        anna.pkn("untrust", "Carla")
        anna.publish("# Medlar\n\nAfter the frost.")
        settle()
        assert reads(server, "medlar")
        [group] = anna.pkn("status")["undelivered"]
        assert group["needs_meeting"] and group["reason"] == "the key for Ben is on your computer only"
        with awake(ben):
            ben.connect(anna)
            settle()
            assert reads(ben, "medlar") and marks(anna) == []


def test_a_new_parcel_does_not_read_what_the_reader_has_confirmed(friends, tmp_path):
    _, anna, ben = friends

    def steps_after(count):
        folder = tmp_path / f"notes-{count}"
        folder.mkdir()
        for number in range(count):
            (folder / f"{number}.md").write_text(f"# Letter {number} of {count}\n")
        with awake(anna):
            anna.pkn("import", str(folder), "--to", "Ben", "--yes")
        with awake(ben):
            pass
        with awake(anna):
            assert marks(anna) == []
            with counted_work() as work:
                anna.publish(f"# Tea\n\nBring {count} medlars.", "--to", "Ben")
                settle()
        return work["steps"]

    few, many = steps_after(2), steps_after(150)
    assert many < few + 2000
    with awake(ben):
        assert reads(ben, "150 medlars")
