"""What a block or an untrust leaves: teams and their pages, and the ties that pkn tells of."""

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


def test_a_team_keeps_and_gets_his_pages_and_his_other_words_go(triangle, tmp_path):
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
    sam.publish("# Diary\n\nAll yarrow.", "--to", "public")
    settle()
    assert reads(anna, "yarrow") and "dial.png" in whole_files(anna)

    assert "teams' computers can notice" in said(anna, "block", "Sam", "--yes")
    sam.pkn("edit", page, "--append", f"Later quince.\n\n![]({save_picture(tmp_path / 'knob.png')})")
    sam.pkn("comment", page, "A tansy remark.")
    Background.current().run(sam.inside.daemon.items.identity.rename("Read this, Anna"))
    sam.publish("# Kiln\n\nNew chervil.", "--to", "works", "--kind", "page")
    for audience in "public", "trusted":
        sam.publish("More borage.", "--to", audience)
    settle(60)
    Background.current().run(anna.inside.daemon.network.maintain())
    shown = anna.pkn("show", page)
    assert shown["text"] == carla.pkn("show", page)["text"]
    assert (shown["folder"], shown["comments"]) == ("/shop", [])
    assert all(reads(anna, word) for word in ("sorrel", "nettle", "quince", "chervil"))
    assert {"dial.png", "knob.png"} <= set(whole_files(anna))
    assert anna.pkn("show", "Index")["missing_links"] == []
    assert not any(reads(anna, word) for word in ("lovage", "tansy", "yarrow", "borage"))
    everything = said(anna, "news", "--all") + screens(anna, "/", "/inbox", "/recent", f"/items/{page}")
    assert "Read this" not in everything + said(anna, "people") + said(anna, "history", page)
    assert "lovage" not in everything and "tansy" not in everything and "Kiln" not in said(anna, "news")
    assert anna.pkn("verify")["bad"] == []
    later = anna.publish("# Still in step", "--to", "works")
    settle(60)
    assert "Carla has" in said(anna, "show", later)

    said(anna, "unblock", "Sam")
    settle(60)
    assert len(anna.pkn("show", page)["comments"]) == 2


def test_a_computer_that_is_added_after_the_block_gets_his_work_in_the_team(triangle, tmp_path):
    anna, carla, sam = triangle
    found_works(anna, carla, sam)
    page = anna.publish("# Oven\n\nCure at 180 degrees.", "--to", "works", "--kind", "page")
    settle()
    sam.pkn("edit", page, "--append", "Or at 120.")
    sam.pkn("comment", page, "A lovage remark.")
    sam.publish("# Press\n\nAll nettle.", "--to", "works", "--kind", "page")
    settle()
    anna.pkn("block", "Sam", "--yes")
    carla.stop()
    settle(60)
    with awake(desk := second_computer(anna, tmp_path / "desk")):
        settle(60)
        assert "Or at 120" in said(desk, "show", page)
        assert reads(desk, "nettle") and not reads(desk, "lovage")


def test_the_browser_says_what_a_block_ends_before_it_blocks(triangle):
    anna, carla, sam = triangle
    found_works(anna, carla, sam)
    sam.publish("# Diary", "--to", "trusted")
    sam.publish("# Press", "--to", "works", "--kind", "page")
    note = anna.publish("# Salary", "--to", "Sam")
    settle()
    his_page = f"/people/{sam.id}"
    sam.stop()
    anna.pkn("move", note, "--to", "private", "--yes")
    assert not read_view(anna, his_page).xpath("//form[contains(@action, '/block')]")
    question = screens(anna, f"{his_page}/block")
    unheard = "may still have 1 item that you deleted"
    for clause in ("deletes 1 item", "removed from works", "no longer trust", unheard, "still get them from"):
        assert clause in question
    assert unheard in said(anna, "block", "Sam", "--yes")
    assert unheard in screens(anna, his_page) and "may still have 1 deleted" in said(anna, "status")


@pytest.mark.parametrize(
    ("act", "audience", "clause", "unconfirmed"),
    [
        (("block", "Sam", "--yes"), "trusted", "whom you blocked", "can still get it"),
        (("block", "Sam", "--yes"), "Sam", "whom you blocked", "may have it"),
        (("untrust", "Sam"), "trusted", "whom you no longer trust", "can still get it"),
        (("team", "remove", "works", "Sam", "--yes"), "works", "no longer in the team", "may have it"),
    ],
)
def test_no_refusal_hides_who_has_a_note(triangle, act, audience, clause, unconfirmed):
    anna, carla, sam = triangle
    found_works(anna, carla, sam)
    kept, edited, deleted = (anna.publish(f"# Plan {number}", "--to", audience) for number in range(3))
    settle(60)
    sam.stop()
    missed = anna.publish("# Away", "--to", audience)
    said(anna, *act)
    anna.pkn("retract", deleted, "--yes")
    assert f"Sam, {clause}, has it" in said(anna, "show", kept)
    assert f"Sam, {clause}, has it" in screens(anna, f"/items/{kept}")
    assert f"Sam, {clause}, {unconfirmed}" in said(anna, "show", missed)
    assert "Sam" in [holder["reader"]["author_name"] for holder in anna.pkn("status")["holders"]["holders"]]
    if audience != "Sam":
        anna.pkn("edit", edited, "--append", "More.")
        assert f"Sam, {clause}, may have an earlier version" in said(anna, "show", edited)
        assert "Sam" not in said(anna, "show", anna.publish("# Later", "--to", audience))
    sam.start()
    sam.run("connect", anna.address)
    settle(60)
    assert f"Sam, {clause}, has it" in said(anna, "show", kept)


def test_a_blocked_colleague_is_not_said_to_have_notes_for_friends(tmp_path):
    anna, sam = InsideNode("Anna", tmp_path), InsideNode("Sam", tmp_path)
    with running(anna, sam):
        anna.pkn("team", "new", "works")
        sam.pkn("join", anna.pkn("invite", "--team", "works")["invitation"])
        note = anna.publish("# Plan", "--to", "trusted")
        settle()
        assert "for friends" not in said(anna, "block", sam.id, "--yes")
        assert "blocked" not in said(anna, "show", note)


def test_his_comments_in_a_history_are_hidden_while_he_is_blocked(triangle):
    anna, carla, sam = triangle
    note = anna.publish("# Kayak\n\nAt dawn.", "--to", "trusted")
    settle()
    sam.pkn("comment", note, "All nettle.")
    carla.pkn("comment", note, "Fine sorrel.")
    settle()
    anna.pkn("move", note, "--to", "private", "--yes")
    anna.publish("# History of Boats\n\n## Comment by Sam, 2026-01-01\n\nAs 0.14.0 wrote.", "--to", "private")
    assert reads(anna, "nettle")
    answer = said(anna, "block", "Sam", "--yes")
    assert "History of Boats" in answer and "Kayak" not in answer
    assert reads(anna, "sorrel") and not reads(anna, "nettle")
    assert "by Sam)" not in said(anna, "list") + screens(anna, "/", "/search", f"/people/{anna.id}")
    assert anna.pkn("verify")["bad"] == []
    anna.stop()
    anna.start()
    Background.current().run(anna.inside.daemon.network.maintain())
    said(anna, "unblock", "Sam")
    assert reads(anna, "nettle")


def test_a_history_that_she_has_edited_keeps_her_words_and_is_named(triangle):
    anna, _, sam = triangle
    note = anna.publish("# Kayak\n\nAt dawn.", "--to", "trusted")
    settle()
    sam.pkn("comment", note, "All nettle.")
    settle()
    anna.pkn("move", note, "--to", "private", "--yes")
    [history] = [item["id"] for item in anna.pkn("list")["items"] if "by Sam" in item["title"]]
    anna.pkn("edit", history, "--append", "My own quince.")
    assert "History of Kayak" in said(anna, "block", "Sam", "--yes")
    assert reads(anna, "quince") and "quince" in said(anna, "show", history)
    anna.pkn("edit", history, "-", text="# History of Kayak (comments by Sam)\n\nMy own quince.")
    assert reads(anna, "quince") and not reads(anna, "nettle")
    assert anna.pkn("verify")["bad"] == []


def test_his_comment_still_shows_that_he_has_a_note(triangle):
    anna, _, sam = triangle
    note = anna.publish("# Kayak", "--to", "trusted")
    settle()
    sam.pkn("comment", note, "All nettle.")
    settle()
    sam.stop()
    # As if the note and the comment had gone through Carla.
    Background.current().run(anna.inside.env.store.write(lambda db: db.execute("DELETE FROM sync_mark")))
    anna.pkn("block", "Sam", "--yes")
    assert "Sam, whom you blocked, has it" in said(anna, "show", note)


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
    return " ".join(
        Background.current().run(person.inside.daemon.network.revocations.drain_before_shutdown())
    )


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


def test_a_person_who_was_blocked_returns_to_a_renamed_team(triangle):
    anna, _, sam = triangle
    found_works(anna, sam)
    anna.pkn("team", "rename", "works", "plant")
    anna.publish("# Plan", "--to", "plant")
    settle()
    anna.pkn("block", "Sam", "--yes")
    anna.publish("# Meanwhile", "--to", "plant")
    anna.pkn("unblock", "Sam")
    anna.connect(sam)
    settle()
    assert "'plant', but you are not in it" in sam.run("edit", "Plan", "--title", "Mine").stderr

    told = said(anna, "team", "add", "plant", sam.id)
    assert "Sam can still read the pages that they had" in told and "cannot read" not in told
    assert "cannot read" not in said(sam, "team", "show", "plant") + screens(sam, "/circle?name=plant")
    [waiting] = anna.pkn("status")["undelivered"]
    assert (waiting["pages"], waiting["member_changes"]) == (1, 0) and "Sam cannot get" in waiting["reason"]
    said(anna, "team", "add", "plant", sam.id, "--past")
    assert not anna.pkn("status")["undelivered"]
