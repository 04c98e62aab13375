"""What comes back from the user's own trash is the same item, and meanwhile no reader sees any of it."""

import random
from contextlib import ExitStack

import pytest

from tests.support.chain import link
from tests.support.everywhere import screens_with
from tests.support.folders import write
from tests.support.harness import Node, running, trust_each_other, wait_for
from tests.support.helpers import (
    awake,
    befriend_apart,
    join_as_readers,
    marks,
    new_helper,
    second_computer,
)
from tests.support.inside_node import InsideNode, settle
from tests.support.photos import photo
from tests.support.released import ReleasedNode
from tests.support.sharing import DAY

pytestmark = pytest.mark.slow

NOTE = "# Marzipan oven\n\nHeat the marzipan slowly. #marzipan\n\n![](marzipan.jpg)\n"
CHECK_SECONDS = 610
"""Longer than the pause between two looks at the trash."""


@pytest.fixture
def anna(tmp_path):
    with running(anna := InsideNode("Anna", tmp_path)):
        yield anna


@pytest.fixture
def bea(anna, tmp_path):
    with running(bea := InsideNode("Bea", tmp_path)):
        link(anna, bea)
        yield bea


def publish_note(person, folder, audience):
    write(folder, {"oven.md": NOTE, "marzipan.jpg": photo("JPEG")})
    person.pkn("import", str(folder), "--to", audience, "--yes")
    return person.pkn("show", "Marzipan oven")["item"]


def seen(person, item):
    """Return what a reader must have again after a restore."""
    shown = person.pkn("show", item)
    pictures = [person.pkn("show", linked["id"]) for linked in shown["linked"]]
    return (
        shown["item"],
        shown["text"],
        shown["ratings"]["mean"],
        [comment["text"] for comment in shown["comments"]],
        [(picture["item"], picture["have_payload"]) for picture in pictures],
    )


def is_in_step(person):
    daemon = person.inside.daemon
    connections = daemon.network.channel.connections.values()
    return all(daemon.network.sync.step_state(connection).is_in_step for connection in connections)


def pass_days(days, *people):
    for person in people:
        person.inside.offset += days * DAY
    settle(CHECK_SECONDS)


@pytest.mark.parametrize("audience", ["public", pytest.param("trusted", marks=pytest.mark.long)])
def test_no_screen_of_a_reader_has_a_word_until_it_is_back(anna, bea, tmp_path, audience):
    item = publish_note(anna, tmp_path / "notes", audience)
    version = anna.pkn("edit", item, "-", text=NOTE + "\nAsk @Bea about marzipan.\n")["id"]
    settle()
    bea.pkn("watch", "--page", item)
    bea.pkn("comment", item, "Marzipan burns.")
    bea.pkn("rate", item, "5")
    if audience == "public":
        bea.pkn("share", item)
    bea.publish(f"# Index\n\nSee [it](pkn:{item}).\n", "--to", "private")
    settle()
    comment = anna.pkn("comment", item, "Not my marzipan.")["id"]
    settle()
    before = seen(bea, item)
    index = bea.pkn("show", "Index")["item"]
    places = {"refs": [item, version, comment, before[-1][0][0], index], "people": [anna.id, bea.id]}
    assert len(screens_with(bea, "marzipan", refs=[item], people=[anna.id], query="heat slowly")) > 20

    anna.pkn("trash", "add", item)
    settle()
    assert screens_with(bea, "marzipan", **places, query="heat slowly") == []
    assert not anna.pkn("status")["holders"]

    anna.pkn("trash", "restore", item, "--yes")
    settle()
    assert seen(bea, item) == before and bea.titles("heat slowly") == ["Marzipan oven"]
    assert not bea.titles("kept")


@pytest.mark.parametrize("seed", [1, *(pytest.param(seed, marks=pytest.mark.long) for seed in range(2, 8))])
def test_random_trashings_leave_everybody_what_they_would_have_had(tmp_path, seed):
    chance = random.Random(seed)
    anna, bea, carl = (InsideNode(name, tmp_path) for name in ("Anna", "Bea", "Carl"))
    with running(helper := new_helper(tmp_path)):
        join_as_readers(helper, anna, bea, carl)
        befriend_apart(anna, bea)
        with awake(anna, bea):
            laptop = second_computer(anna, tmp_path / "laptop")
            anna.connect(bea)
            item = publish_note(anna, tmp_path / "notes", "trusted")
            settle()
            bea.pkn("comment", item, "Marzipan burns.")
            bea.pkn("rate", item, "5")
            with awake(laptop):
                laptop.connect(anna)
            before = seen(bea, item)
            anna.pkn("trash", "add", item)
        befriend_apart(anna, carl)
        befriend_apart(bea, carl)

        def meet(*people):
            stack = ExitStack()
            stack.enter_context(awake(*people))
            for other in people[1:]:
                people[0].connect(other)
            settle()
            return stack

        def is_trashed(computer):
            return computer.pkn("show", item)["in_own_trash"]

        with meet(carl, anna, bea):
            assert not carl.files_with(b"arzipan")
        for _ in range(8):
            computer = chance.choice([anna, laptop])
            others = [other for other in (anna, laptop, bea, carl) if other is not computer]
            company = chance.sample(others, chance.randrange(3))
            with meet(computer, *company):
                computer.pkn("trash", *(["restore", "--yes"] if is_trashed(computer) else ["add"]), item)
                settle()
                for reader in {bea, carl}.intersection(company):
                    assert bool(reader.run("show", item).returncode) == is_trashed(computer)
                    assert bool(reader.titles("heat slowly", "--local")) != is_trashed(computer)

        with meet(anna, laptop):
            if not is_trashed(anna):
                anna.pkn("trash", "add", item)
        with awake(bea):
            assert screens_with(bea, "marzipan", refs=[item], people=[bea.id], query="heat") == []
        for computer in anna, laptop:
            with awake(computer):
                if is_trashed(computer):
                    computer.pkn("trash", "restore", item, "--yes")
        with meet(anna, laptop, bea, carl):
            settle(70)
            for person in anna, laptop, bea, carl:
                assert seen(person, item) == before
                assert person.titles("heat slowly", "--local") == ["Marzipan oven"] and is_in_step(person)


def test_a_helper_brings_it_to_a_friend_who_came_while_it_was_in_the_trash(tmp_path):
    anna, carl = InsideNode("Anna", tmp_path), InsideNode("Carl", tmp_path)
    with running(helper := new_helper(tmp_path)):
        join_as_readers(helper, anna, carl)
        with awake(anna):
            item = anna.publish("# Oven\n\nHeat the marzipan.\n", "--to", "trusted")
            anna.pkn("trash", "add", item)
            with awake(carl):
                link(anna, carl)
                settle(70)
            assert not carl.files_with(b"marzipan")
            anna.pkn("trash", "restore", item, "--yes")
            assert not anna.pkn("show", item)["readership"]["readers"][0]["confirmed"]
        with awake(carl):
            assert "marzipan" in carl.pkn("show", item)["text"]


def test_a_trashing_counts_as_undelivered_until_a_reader_has_it(anna, bea):
    anna.pkn("team", "new", "lab")
    bea.pkn("join", anna.pkn("invite", "--team", "lab")["invitation"])
    items = [anna.publish(f"# {to}\n", "--to", to, "--kind", "page") for to in ("trusted", "public", "lab")]
    settle(70)
    bea.stop()
    for item in items:
        anna.pkn("trash", "add", item)
    assert [mark.count("1 deletion") for mark in marks(anna)] == [1, 1, 1]
    assert [holder["items"] for holder in anna.pkn("status")["holders"]["holders"]] == [2]
    anna.pkn("trash", "restore", *items, "--yes")
    assert not anna.pkn("status")["holders"] and "deletion" not in str(marks(anna))
    anna.pkn("trash", "add", *items)
    bea.start().connect(anna)
    settle(70)
    assert marks(anna) == [] and not anna.pkn("status")["holders"]


def test_an_edit_that_missed_the_trashing_is_named_to_its_writer_and_counts_later(anna, bea):
    item = anna.publish("# Oven\n\nHeat it.\n", "--to", "public", "--kind", "page")
    settle()
    anna.stop()
    bea.pkn("edit", item, "-", text="# Oven\n\nHeat it.\n\nAdd nutmeg.\n")
    bea.stop()
    anna.start().pkn("trash", "add", item)
    bea.start().connect(anna)
    settle()
    news = bea.run("news").stdout
    assert "Your edit missed that" in " ".join(news.split()) and "Heat it" not in news
    assert bea.run("show", item).returncode and anna.pkn("show", item)["in_own_trash"]
    anna.pkn("trash", "restore", item, "--yes")
    settle(70)
    assert all("nutmeg" in person.pkn("show", item)["text"] for person in (anna, bea))
    assert is_in_step(anna) and is_in_step(bea)


def test_the_item_of_a_deleted_file_leaves_its_readers_after_30_days_and_returns_as_a_copy(
    anna, bea, tmp_path
):
    folder = tmp_path / "notes"
    item = publish_note(anna, folder, "trusted")
    write(folder, {"hob.md": "# Hob\n"})
    settle()
    bea.pkn("comment", item, "Mind the walrus.")
    (folder / "oven.md").rename(tmp_path / "oven.md")
    anna.pkn("import", str(folder), "--prune", "--yes")
    settle()
    pass_days(29, anna, bea)
    assert not bea.titles("walrus")
    pass_days(2, anna, bea)
    pass_days(40, anna, bea)
    assert anna.pkn("show", item)["waits_for_file"] and is_in_step(anna)
    assert bea.titles("walrus") and not bea.files_with(b"slowly")
    (tmp_path / "oven.md").rename(folder / "oven.md")
    anna.pkn("import", str(folder), "--yes")
    settle()
    copy = bea.pkn("show", item)
    assert copy["item"] != item and "slowly" in copy["text"]


def test_a_picture_that_a_private_note_shows_too_returns_to_the_readers(anna, bea, tmp_path):
    item = publish_note(anna, tmp_path / "notes", "trusted")
    [(picture, _)] = seen(anna, item)[-1]
    anna.publish(f"# Diary\n\n![](pkn:{picture})\n", "--to", "private")
    anna.pkn("trash", "add", item)
    settle()
    assert bea.run("show", picture).returncode
    assert "marzipan.jpg" in anna.run("trash", "restore", item).stderr
    anna.pkn("trash", "restore", item, "--yes")
    settle()
    bea.pkn("get", seen(bea, item)[-1][0][0], "-o", str(tmp_path / "got.jpg"))
    assert seen(anna, "Diary")[-1] == seen(anna, item)[-1]


def test_a_picture_returns_to_the_readers_after_a_private_note_has_taken_it_back(anna, bea, tmp_path):
    item = publish_note(anna, tmp_path / "notes", "trusted")
    [(picture, _)] = seen(anna, item)[-1]
    diary = anna.publish(f"# Diary\n\n![](pkn:{picture})\n", "--to", "private")
    for note in diary, item:
        anna.pkn("trash", "add", note)
    anna.pkn("trash", "restore", diary)
    settle()
    assert bea.run("show", picture).returncode
    anna.pkn("trash", "restore", item, "--yes")
    settle()
    bea.pkn("get", seen(bea, item)[-1][0][0], "-o", str(tmp_path / "got.jpg"))


def test_the_earlier_ids_of_a_picture_are_hidden_with_it(anna, bea, tmp_path):
    item = publish_note(anna, tmp_path / "notes", "trusted")
    [(picture, _)] = seen(anna, item)[-1]
    anna.pkn("move", item, "--to", "public", "--yes")
    settle()
    for verb, is_hidden in ("add", True), ("restore", False):
        anna.pkn("trash", verb, "Marzipan oven", "--yes")
        settle()
        assert bool(bea.run("show", f"{picture}@1").returncode) == is_hidden


def test_a_friends_friend_finds_it_again(anna, bea, tmp_path):
    item = anna.publish("# Oven\n\nHeat the marzipan.\n", "--to", "public")
    with running(carl := InsideNode("Carl", tmp_path)):
        link(bea, carl)
        settle()
        assert carl.titles("marzipan") == ["Oven"] and carl.pkn("show", item)["text"]
        anna.pkn("trash", "add", item)
        pass_days(1, anna, bea, carl)
        assert carl.run("show", item).returncode and not carl.titles("marzipan")
        anna.pkn("trash", "restore", item, "--yes")
        settle(CHECK_SECONDS)
        assert carl.titles("marzipan") == ["Oven"] and carl.pkn("show", item)["text"]


def test_a_bundle_carries_the_trashing_and_the_restore(anna, tmp_path):
    item = anna.publish("# Oven\n", "--to", "public")
    anna.publish("# Hob\n", "--to", "public")
    with running(bea := InsideNode("Bea", tmp_path)):
        bea.trust(anna)
        for number, words in enumerate([("list",), ("add", item), ("restore", item, "--yes")]):
            anna.pkn("trash", *words)
            anna.pkn("export", "bundle", bundle := str(tmp_path / f"{number}.car"))
            bea.pkn("import", bundle, "--yes")
            assert bool(bea.run("show", item).returncode) == (words[0] == "add")


def test_erasing_reaches_all_earlier_ids(anna):
    item = anna.publish("# Oven\n\nBea is a zebrafish.\n", "--to", "trusted")
    anna.pkn("edit", item, "-", text="# Oven\n")
    for _ in range(20):
        anna.pkn("trash", "add", "Oven")
        anna.pkn("trash", "restore", "Oven", "--private")
        anna.pkn("move", "Oven", "--to", "trusted", "--yes")
    anna.pkn("erase", "Oven", "--yes")
    assert anna.asked_of_disk("SELECT id FROM record WHERE kind = 'note'") == []


@pytest.mark.needs("release")
def test_a_reader_with_0_15_keeps_it_and_hides_it_once_he_upgrades(anna, tmp_path):
    first, second = (anna.publish(f"# {title}\n\nHeat it.\n", "--to", "trusted") for title in ("Oven", "Hob"))
    anna.pkn("comment", first, "Mind the walrus.")
    with running(bruno := ReleasedNode("Bruno", tmp_path, "0.15.0")):
        trust_each_other(anna, bruno)
        bruno.connect(anna)
        wait_for("the notes", lambda: len(bruno.titles("heat", "--local")) == 2)
        anna.pkn("trash", "add", first, second)
        wait_for("the trashing", lambda: not bruno.titles("heat", "--local"))
        anna.pkn("trash", "restore", first, "--yes")
        wait_for("the note", lambda: bruno.titles("heat", "--local") == ["Oven"])
        wait_for("its comment", lambda: "walrus" in bruno.run("show", first).stdout)
        assert bruno.pkn("show", second)["trashed"]
    with running(upgraded := Node("Bruno", tmp_path)):
        assert "deleted by its author" in upgraded.run("show", second).stderr


@pytest.mark.needs("release")
def test_what_0_15_has_trashed_returns_as_a_copy(tmp_path):
    with running(old := ReleasedNode("Anna", tmp_path, "0.15.0")):
        item = publish_note(old, tmp_path / "notes", "trusted")
        private = old.publish("# Hob\n", "--to", "private")
        old.pkn("trash", "add", item, private, "--yes")
    with running(anna := InsideNode("Anna", tmp_path), bea := InsideNode("Bea", tmp_path)):
        link(anna, bea)
        settle()
        assert not bea.files_with(b"slowly")
        anna.pkn("trash", "restore", item, private, "--yes")
        settle()
        assert anna.pkn("show", private)["item"] == private
        assert seen(bea, "Marzipan oven")[0] != item and seen(bea, "Marzipan oven")[-1][0][1]
