"""What a block or an untrust leaves: teams and their pages, and the ties that pkn tells of."""

from __future__ import annotations

import pytest

from tests.support.harness import running, trust_each_other
from tests.support.helpers import awake, new_helper, second_computer
from tests.support.inside_node import Background, InsideNode, settle
from tests.support.keep_looking import queries as queries
from tests.support.named_readers import reads, save_picture, whole_files
from tests.support.page import read_view

pytestmark = pytest.mark.slow


@pytest.fixture
def triangle(tmp_path):
    people = anna, carla, sam = [InsideNode(name, tmp_path) for name in ("Anna", "Carla", "Sam")]
    with running(*people):
        for first, second in ((anna, carla), (carla, sam), (anna, sam)):
            first.connect(second)
        trust_each_other(*people)
        settle()
        yield people


def found_works(admin, *members, admins=()):
    admin.pkn("team", "new", "works", *(member.name for member in members))
    for other_admin in admins:
        admin.pkn("team", "role", "works", other_admin.name, "admin", "--yes")
    settle()


def said(person, *words):
    done = person.run(*words)
    assert done.returncode == 0, done.stderr
    settle()
    return " ".join((done.stdout + done.stderr).split())


def screens(person, *paths):
    return " ".join(" ".join(read_view(person, path).text_content().split()) for path in paths)


@pytest.mark.parametrize("act", [("block", "--yes"), ("untrust",)], ids=lambda act: act[0])
@pytest.mark.parametrize("has_second_admin", [False, True])
def test_she_keeps_the_team_of_the_founder_whom_she_refuses(triangle, act, has_second_admin):
    anna, carla, sam = triangle
    found_works(sam, anna, carla, admins=[carla] * has_second_admin)
    carla.publish("# Moulds\n\nWax them twice.", "--to", "works")
    settle()
    assert "Sam still reads what you write in works" in said(anna, *act, "Sam")
    carla.stop()
    anna.stop()
    anna.start()
    Background.current().run(anna.inside.daemon.network.maintain())
    assert len(anna.pkn("team", "show", "works")["members"]) == 2
    assert reads(anna, "wax")
    anna.publish("# Oven\n\nCure the medlar.", "--to", "works")
    carla.start()
    carla.connect(anna)
    settle()
    assert reads(carla, "medlar")


def test_his_edits_of_common_pages_stay_and_his_own_words_go(triangle, tmp_path):
    anna, carla, sam = triangle
    found_works(carla, anna, sam)
    page = carla.publish("# Oven\n\nCure at 180 degrees.", "--to", "works", "--kind", "page")
    carla.publish("# Index\n\nSee [[Oven]].", "--to", "works", "--kind", "page")
    settle()
    picture = save_picture(tmp_path / "dial.png")
    sam.pkn("edit", page, "-", text=f"# Oven\n\nCure at 120 degrees, sorrel.\n\n![]({picture})\n")
    sam.pkn("move", page, "/shop/")
    sam.pkn("comment", page, "A lovage remark.")
    sam.publish("# Rant\n\nAll nettle.", "--to", "works", "--kind", "page")
    settle()
    assert reads(anna, "nettle") and "dial.png" in whole_files(anna)

    assert "has 1 page or file in your teams that only Sam wrote" in said(anna, "block", "Sam", "--yes")
    sam.pkn("edit", page, "--append", "Later quince.")
    settle(60)
    Background.current().run(anna.inside.daemon.network.maintain())
    shown = anna.pkn("show", page)
    assert ("sorrel" in shown["text"], shown["folder"], shown["comments"]) == (True, "/shop", [])
    assert reads(anna, "sorrel") and "dial.png" in whole_files(anna)
    assert anna.pkn("show", "Index")["missing_links"] == []
    assert not any(reads(anna, word) for word in ("nettle", "lovage", "quince"))
    assert anna.pkn("verify")["bad"] == []
    assert "later edits by Sam, whom you blocked, may be missing" in said(anna, "show", page)
    assert "Later edits by Sam, whom you blocked, may be missing" in screens(anna, f"/items/{page}")

    said(anna, "unblock", "Sam")
    settle(60)
    assert reads(anna, "quince") and "may be missing" not in said(anna, "show", page)


def test_a_computer_that_is_added_after_the_block_says_that_his_edits_may_be_missing(triangle, tmp_path):
    anna, carla, sam = triangle
    found_works(anna, carla, sam)
    page = anna.publish("# Oven\n\nCure at 180 degrees.", "--to", "works", "--kind", "page")
    settle()
    sam.pkn("edit", page, "--append", "Or at 120.")
    settle()
    anna.pkn("block", "Sam", "--yes")
    settle(60)
    later_page = anna.publish("# Kiln", "--to", "works", "--kind", "page")
    with awake(desk := second_computer(anna, tmp_path / "desk")):
        settle(60)
        assert "whom you blocked, may be missing" in said(desk, "show", page)
        assert "may be missing" not in said(desk, "show", later_page)


def test_a_block_says_from_which_team_it_removes_him(triangle):
    anna, carla, sam = triangle
    found_works(anna, carla, sam)
    answer = said(anna, "block", "Sam", "--yes")
    assert "Sam is now out of works" in answer and "still reads" not in answer
    page = anna.publish("# Oven", "--to", "works", "--kind", "page")
    assert "blocked" not in said(anna, "show", page)


def test_she_learns_where_he_still_reads_her(triangle):
    anna, carla, sam = triangle
    carla.pkn("vouch", "Sam")
    found_works(carla, anna, sam)
    to_both = carla.publish("# Picnic", "--to", "Anna", "--to", "Sam")
    to_friends = carla.publish("# Party", "--to", "trusted")
    to_her = carla.publish("# Tea", "--to", "Anna")
    settle()
    ties = ("Sam still reads what you write in works", "such as Carla", "Sam can notice")
    answer = said(anna, "block", "Sam", "--yes")
    assert all(tie in answer and tie in screens(anna, f"/people/{sam.id}") for tie in ties)

    warning = "readers include Sam, whom you blocked"
    assert warning in said(anna, "publish", "-m", "Leave", "--to", "works")
    assert warning in said(anna, "move", anna.publish("# Diary", "--to", "private"), "--to", "works", "--yes")
    folder = anna.home.with_name("notes")
    folder.mkdir()
    (folder / "trip.md").write_text("# Trip")
    assert warning in said(anna, "import", str(folder), "--to", "works", "--dry-run")
    assert warning in screens(anna, "/write")
    for item in to_both, to_friends:
        assert warning in said(anna, "comment", item, "I come.")
        assert warning in said(anna, "show", item)
        assert warning in screens(anna, f"/items/{item}")
    assert "blocked" not in said(anna, "comment", to_her, "I come.")
    assert "block" not in said(carla, "people") + said(carla, "news") + said(carla, "team", "show", "works")


def test_a_vouch_does_not_outweigh_an_untrust_but_a_team_does(triangle, queries):
    anna, carla, sam = triangle
    carla.pkn("vouch", "Sam")
    settle()
    said(anna, "untrust", "Sam")
    for options in (), ("--everyone",), ("--keep-looking",):
        assert "Sam" not in anna.pkn("query", '"divorce lawyer"', *options)["asked"]
    assert "trust" not in anna.run("peers").stderr + said(anna, "news")
    assert "Do you know" not in screens(anna, "/", "/people", f"/people/{sam.id}")

    found_works(carla, anna, sam)
    anna.pkn("team", "searches", "works", "on")
    anna.pkn("trust", sam.id, "Sam", "--yes")
    assert "Sam may still get your searches, as a colleague in works" in said(anna, "untrust", "Sam")
    assert anna.pkn("query", '"tax lawyer"')["colleagues"] == 1


@pytest.mark.parametrize("audience", ["trusted", "public"])
@pytest.mark.parametrize("is_blocked_first", [True, False])
def test_his_answer_stays_off_her_screens_when_a_friend_passes_it_on(triangle, is_blocked_first, audience):
    anna, carla, sam = triangle
    if is_blocked_first:
        said(anna, "block", "Sam", "--yes")
    question = anna.pkn("ask", "Who knows a lawyer?", "--onward", "--to", audience)["id"]
    settle()
    referral = carla.pkn("share", question, "--to", "Sam", "--onward")["id"]
    note = sam.publish("# Threats\n\nFull of nettle.", "--to", "private")
    settle()
    said(sam, "answer", referral, "--onward", "You will regret this.", "--with", note, "--yes")
    said(carla, "answer", question, "Try Dora.")
    settle(60)
    if not is_blocked_first:
        assert "regret" in said(anna, "news")
        said(anna, "block", "Sam", "--yes")

    def everything():
        commands = (
            ("news", "--all"),
            ("show", question),
            ("list",),
            ("query", "regret", "OR", "nettle", "--local"),
        )
        text = "".join(anna.run(*command).stdout for command in commands)
        return text + screens(anna, "/", "/inbox", "/questions", f"/items/{question}", "/search")

    assert "Try Dora" in everything()
    assert not any(word in everything() for word in ("will regret", "Threats", "Full of"))
    said(anna, "unblock", "Sam")
    assert "will regret" in everything()


@pytest.mark.parametrize("is_blocked_first", [True, False])
def test_his_question_stays_off_her_screens_when_a_friend_passes_it_on(triangle, is_blocked_first):
    anna, carla, sam = triangle
    if is_blocked_first:
        said(anna, "block", "Sam", "--yes")
    question = sam.pkn("ask", "Where is the medlar now?", "--onward", "--to", "Carla")["id"]
    settle()
    said(carla, "share", question, "--to", "Anna", "--onward")
    if not is_blocked_first:
        assert "medlar" in said(anna, "news")
        said(anna, "block", "Sam", "--yes")
    everything = (
        said(anna, "news") + said(anna, "list") + screens(anna, "/", "/inbox", "/questions", "/search")
    )
    assert "medlar" not in everything and anna.titles("medlar") == []


@pytest.mark.parametrize(("days", "is_called"), [(1, True), (31, False)])
def test_an_admin_who_was_away_is_called_for_a_while_to_hear_that_she_left(tmp_path, days, is_called):
    admin, anna = new_helper(tmp_path, "Carla"), InsideNode("Anna", tmp_path)
    with awake(admin, anna):
        admin.pkn("team", "new", "works")
        anna.pkn("join", admin.pkn("invite", "--team", "works")["invitation"])
    with awake(anna):
        anna.pkn("team", "leave", "works", "--yes")
    admin.inside.offset = anna.inside.offset = days * 24 * 3_600_000
    with awake(admin), awake(anna):
        assert (anna.address in known_addresses(admin)) == is_called
        assert len(admin.pkn("team", "show", "works")["members"]) == (0 if is_called else 1)


def known_addresses(person):
    return [address for peer in person.pkn("peers")["peers"] for address in peer["addresses"]]


def warnings_of_shutdown(person):
    return " ".join(Background.current().run(person.inside.daemon.network.refusals.drain_before_shutdown()))


@pytest.mark.parametrize("act", [("block", "--yes"), ("untrust",)], ids=lambda act: act[0])
def test_a_refusal_reaches_her_other_computer_through_a_helper_at_once(tmp_path, act):
    server, anna, sam = new_helper(tmp_path), InsideNode("Anna", tmp_path), InsideNode("Sam", tmp_path)
    with running(server, sam):
        with awake(anna):
            for first, second in ((anna, server), (sam, server), (anna, sam)):
                first.connect(second)
            trust_each_other(anna, sam, server)
            desk = second_computer(anna, tmp_path / "desk")
            with awake(desk):
                desk.connect(server)
        with running(anna):
            # Each recovery record of a busy day delays the next one.
            for number in range(8):
                anna.pkn("trust", sam.id, f"Sam{number}", "--yes")
                settle(10)
            anna.pkn(*act, sam.id)
            assert warnings_of_shutdown(anna) == ""
        with awake(desk):
            desk.publish("The nettle.", "--to", "trusted")
        assert reads(server, "nettle") and not reads(sam, "nettle")


def test_a_shutdown_says_which_refusal_has_not_left(triangle, tmp_path):
    anna, carla, sam = triangle
    found_works(anna, carla, sam)
    desk = second_computer(anna, tmp_path / "desk")
    with awake(desk):
        assert warnings_of_shutdown(anna) == ""
    anna.pkn("untrust", "Sam")
    anna.pkn("team", "remove", "works", sam.id, "--yes")
    settle(60)
    warnings = warnings_of_shutdown(anna)
    assert "untrust or removal of a computer is not known to have reached" in warnings
    assert "removal from works is not known to have reached" in warnings
    with awake(desk):
        assert warnings_of_shutdown(anna) == ""
    assert warnings_of_shutdown(anna) == ""


def test_a_shutdown_says_that_the_end_of_a_team_has_not_left(triangle, tmp_path):
    anna, carla, sam = triangle
    found_works(anna, carla, sam)
    with awake(desk := second_computer(anna, tmp_path / "desk")):
        pass
    anna.pkn("team", "delete", "works", "--yes")
    assert "removal from works is not known to have reached" in warnings_of_shutdown(anna)
    with awake(desk):
        assert warnings_of_shutdown(anna) == ""
