"""Outside teams, readers lose sight of a deleted item at once. It waits in its owner's trash for 30 days."""

import re
from itertools import product

import pytest

import pkn_client
from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.items import RETRACT, RetractOptions
from pkn_protocol.control.status import RECOVERY_WORDS, RecoveryWordsRequest
from pkn_protocol.records.ids import cid_text
from pknd.base.errors import DomainError
from pknd.items.deleting.retract import Retractor
from pknd.network.expiry import CLOCK_TRIAL_MS
from pknd.storage.store.records.items.own_trash import own_trash
from pknd.storage.store.settings import TRASH_CLOCK_TRIAL
from tests.support.assistant import assistant
from tests.support.authoring import lose_text
from tests.support.chain import link, on_terminal
from tests.support.folders import write
from tests.support.harness import Node, running, wait_for
from tests.support.helpers import awake, befriend_apart, join_as_readers, new_helper, second_computer
from tests.support.inside_node import Background, InsideNode, settle
from tests.support.photos import photo
from tests.support.released import BRIDGE, ReleasedNode
from tests.support.sharing import DAY

pytestmark = pytest.mark.slow

NOTE = "# Oven\n\nHeat the marzipan.\n"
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


def trash(person, *words):
    return [item["title"] for item in person.pkn("trash", "list", *words)["items"]]


def listed(person):
    return sorted(item["title"] for item in person.pkn("list")["items"])


def restore(person, item, *words):
    return person.pkn("trash", "restore", item, "--yes", *words)["items"][0]["item"]


def kinds_held(person):
    rows = person.asked_of_disk("SELECT DISTINCT kind FROM record WHERE item NOT NULL AND kind <> 'recovery'")
    return {kind for (kind,) in rows}


def is_hidden_from(reader):
    """Tell whether a reader can open none of the versions on her disk."""
    versions = reader.asked_of_disk("SELECT id FROM record WHERE kind IN ('note', 'page', 'file')")
    return all(reader.run("show", f"{cid_text(cid)}").returncode for (cid,) in versions)


def note_with_picture(person, folder, audience, name="oven"):
    write(folder, {f"{name}.md": f"# {name.title()}\n\nHeat the marzipan.\n\n![](dial.jpg)\n"})
    if not (folder / "dial.jpg").exists():
        write(folder, {"dial.jpg": photo("JPEG")})
    person.pkn("import", str(folder), "--to", audience, "--yes")
    return person.pkn("show", name.title())["item"]


def picture_of(person, item):
    [picture] = person.pkn("show", item)["linked"]
    return person.pkn("show", picture["id"])


def withdraw(person):
    """Take all that is in a person's trash from its readers for good, as release 0.15.0 did at once."""
    items = person.inside.daemon.items
    Background.current().run(
        items.service.retracting.withdraw(person.inside.env.store.read_blocking(own_trash))
    )


def pass_days(days, *people):
    for person in people:
        person.inside.offset += days * DAY
    settle(CHECK_SECONDS)


@pytest.mark.parametrize("audience", ["trusted", "public", "Bea"])
def test_readers_lose_it_and_a_later_one_gets_only_the_present(anna, bea, tmp_path, audience):
    item = anna.publish("# Oven\n\nBea is a zebrafish.\n", "--to", audience)
    anna.pkn("edit", item, "-", text=NOTE)
    anna.pkn("comment", item, "Mind the walrus.")
    anna.pkn("move", item, "--folder", "kitchen")
    settle()
    assert bea.titles("marzipan", "--local") == ["Oven"]

    told = anna.run("retract", item, "--yes")
    assert "put into the trash" in told.stdout and "pkn erase" in told.stderr.replace(
        f" --home {anna.home}", ""
    )
    settle()
    assert (trash(anna), listed(anna), anna.titles("marzipan")) == (["Oven"], [], [])
    with running(carl := InsideNode("Carl", tmp_path)):
        link(anna, carl)
        settle()
        assert kinds_held(carl) <= {"place", "drop"}
        assert not bea.titles("marzipan") + carl.titles("marzipan")
    for words in ("edit", item, "--title", "Stove"), ("comment", item, "Hello"), ("retract", item, "--yes"):
        assert "in the trash" in anna.run(*words).stderr

    refused = anna.run("trash", "restore", "Oven")
    assert refused.returncode and ("Bea" in refused.stderr or audience == "public") and trash(anna)
    restore(anna, "Oven")
    settle()
    assert trash(anna) == []
    for person in anna, bea:
        shown = person.pkn("show", item)
        assert (shown["text"], shown["folder"], shown["trashed"]) == (NOTE, "/kitchen", None)
        assert "walrus" in person.run("show", item).stdout and shown["item"] == item
    assert "zebrafish" in anna.run("show", f"{item}@1").stdout
    with running(carl):
        carl.connect(anna)
        settle()
        assert bool(carl.titles("marzipan")) == (audience != "Bea") and not carl.files_with(b"zebrafish")

    anna.pkn("retract", item, "--yes")
    anna.pkn("erase", item, "--yes")
    settle()
    assert kinds_held(anna) == kinds_held(bea) == {"retraction"}
    assert not anna.files_with(b"zebrafish") + anna.files_with(b"marzipan")


def test_a_friends_edit_and_comment_go_and_come_back_with_it(anna, bea):
    item = anna.publish(NOTE, "--to", "public", "--kind", "page")
    linking = anna.publish(f"# Index\n\nSee [it](pkn:{item}) and [[Oven]].\n", "--to", "public")
    settle()
    bea.pkn("edit", item, "-", text=NOTE + "\nAdd nutmeg.\n")
    bea.pkn("comment", item, "Mind the walrus.")
    settle()
    anna.pkn("trash", "add", item)
    settle()
    assert bea.run("show", item).returncode and "Oven" not in bea.titles("marzipan")
    restored = restore(anna, item)
    settle()
    for person in anna, bea:
        assert "nutmeg" in person.pkn("show", item)["text"] and "walrus" in person.run("show", item).stdout
        assert set(person.pkn("show", linking)["targets"].values()) == {restored}


def test_a_renamed_folder_tells_the_former_readers_nothing(anna, bea):
    item = anna.publish(NOTE, "--to", "public", "--folder", "kitchen")
    anna.publish("# Hob\n", "--to", "private", "--folder", "kitchen")
    anna.pkn("retract", item, "--yes")
    anna.pkn("move", "kitchen/", "galley")
    settle()
    assert not bea.files_with(b"galley")
    assert anna.pkn("show", restore(anna, item))["folder"] == "/galley"


def test_a_private_item_comes_back_as_it_was(anna, tmp_path):
    item = note_with_picture(anna, tmp_path / "notes", "private")
    anna.pkn("edit", item, "--title", "Stove")
    anna.pkn("comment", item, "Mind the walrus.")
    before = anna.pkn("show", item)
    client = pkn_client.connect(anna.home)
    assert client.delete(item).archived
    assert (trash(anna), listed(anna), anna.titles("dial"), anna.titles("walrus")) == (["Stove"], [], [], [])
    anna.pkn("export", "markdown", str(tmp_path / "out"))
    assert not [path for path in (tmp_path / "out").rglob("*") if path.suffix in (".md", ".jpg")]
    client.restore("Stove")
    assert anna.pkn("show", item) == before and picture_of(anna, item)["trashed"] is None
    client.delete(item)
    anna.pkn("erase", "Stove", "--yes")
    assert kinds_held(anna) == {"retraction"}


def test_the_earlier_copies_of_a_moved_item_leave_their_readers_too(anna, bea):
    item = anna.publish("# Oven\n\nBea is a zebrafish.\n", "--to", "private")
    anna.pkn("edit", item, "-", text=NOTE)
    for audience in "trusted", "public":
        anna.pkn("move", item, "--to", audience, "--yes")
    settle()
    anna.pkn("retract", "Oven", "--yes")
    settle()
    assert trash(anna) == ["Oven"] and is_hidden_from(bea)
    restore(anna, item, "--private")
    settle()
    assert anna.pkn("show", item)["audience"] == "private" and kinds_held(bea) == {"retraction"}
    assert "zebrafish" in anna.run("show", f"{item}@1").stdout
    anna.pkn("erase", "Oven", "--yes")
    assert kinds_held(anna) == {"retraction"}


@pytest.mark.parametrize("verb", ["retract", "erase"])
def test_a_picture_leaves_the_readers_with_the_last_note_and_stays_for_the_trash(anna, bea, tmp_path, verb):
    first, second = (note_with_picture(anna, tmp_path / "notes", "trusted", name) for name in ("oven", "hob"))
    anna.pkn("retract", first, "--yes")
    settle()
    assert picture_of(bea, second)["trashed"] is None
    anna.pkn(verb, second, "--yes")
    settle()
    assert is_hidden_from(bea) and not anna.titles("dial") and "dial.jpg" not in trash(anna)
    assert "dial.jpg" in anna.run("trash", "restore", first).stderr
    restore(anna, first)
    settle()
    bea.pkn("get", picture_of(bea, first)["item"], "-o", str(tmp_path / "got.jpg"))
    anna.pkn("erase", first, "--yes")
    settle()
    assert is_hidden_from(bea)
    if verb == "retract":
        restore(anna, second)
        settle()
        assert picture_of(bea, second)["name"] == "dial.jpg"
        anna.pkn("erase", second, "--yes")
    settle()
    assert kinds_held(anna) == kinds_held(bea) == {"retraction"}


def test_a_file_that_is_too_large_to_copy_comes_back(anna, bea, tmp_path, monkeypatch):
    monkeypatch.setattr("pknd.items.editing.copies.MAX_COPIED_BYTES", 10)
    file = write(tmp_path / "notes", {"dial.jpg": photo("JPEG")}) / "dial.jpg"
    item = anna.pkn("publish", str(file), "--to", "trusted")["item"]
    anna.pkn("retract", item, "--yes")
    withdraw(anna)
    restore(anna, item)
    settle()
    bea.pkn("get", item, "-o", str(tmp_path / "got.jpg"))


@pytest.mark.parametrize("audience", ["private", "trusted"])
def test_its_file_stays_out_until_it_is_restored(anna, tmp_path, audience):
    folder = write(tmp_path / "notes", {"oven.md": NOTE})
    anna.pkn("follow", str(folder), "--to", audience, "--rest", "0", "--yes")
    wait_for("the note", lambda: listed(anna) == ["Oven"])
    anna.pkn("retract", str(folder), "--yes")
    write(folder, {"oven.md": NOTE + "\nAdd salt.\n", "hob.md": "# Hob\n"})
    wait_for("the other note", lambda: bool(listed(anna)))
    assert (listed(anna), trash(anna)) == (["Hob"], ["Oven"])
    item = restore(anna, "Oven")
    write(folder, {"oven.md": NOTE + "\nAdd nutmeg.\n"})
    wait_for("the change", lambda: "nutmeg" in anna.pkn("show", item)["text"])
    assert listed(anna) == ["Hob", "Oven"] and len(anna.pkn("show", item)["heads"]) == 1

    anna.pkn("unfollow", str(folder))
    anna.pkn("retract", item, "--yes")
    anna.pkn("import", str(folder), "--again", "--yes")
    assert (listed(anna), trash(anna)) == (["Hob", "Oven"], [])


@pytest.mark.parametrize("flags", [(), ("--private",)])
def test_an_assistant_gets_nothing_from_the_trash(anna, flags):
    item = anna.publish(NOTE, "--to", "trusted")
    anna.pkn("edit", item, "--title", "Stove")
    anna.pkn("move", item, "--to", "public", "--yes")
    anna.pkn("retract", "Stove", "--yes")
    with assistant(anna, *flags) as helper:
        tools = [tool for tool in helper.tools() if tool.input_schema.get("required") == ["note"]]
        assert len(tools) > 1
        for tool, ref in product(tools, (item, f"{item}@1", "Stove")):
            assert not re.search('marzipan|Oven|"title"', str(helper.attempt(tool.name, note=ref).content))


@pytest.mark.parametrize("audience", ["private", "trusted"])
def test_it_is_erased_after_30_days_but_a_teams_trash_stays(anna, bea, tmp_path, audience):
    anna.pkn("team", "new", "lab")
    anna.pkn("trash", "add", anna.publish("# Router\n", "--to", "lab", "--kind", "page"))
    restored = anna.publish("# Hob\n\nIt is hot.\n", "--to", audience)
    anna.pkn("retract", note_with_picture(anna, tmp_path / "notes", audience), restored, "--yes")
    settle()
    pass_days(29, anna, bea)
    restore(anna, restored)
    assert trash(anna) == ["Oven", "Router"]
    pass_days(2, anna, bea)
    assert (trash(anna), listed(anna)) == (["Router"], ["Hob"])
    assert "file" not in kinds_held(anna) and not anna.files_with(b"marzipan")
    assert anna.pkn("show", f"{restored}@1")


def test_a_wrong_clock_erases_nothing_early(anna):
    def believe_clock():
        """Play three days of running."""
        settle(CHECK_SECONDS)
        Background.current().run(anna.inside.env.store.write(end_trial))
        settle(CHECK_SECONDS)

    def end_trial(db):
        if trial := TRASH_CLOCK_TRIAL.get(db):
            TRASH_CLOCK_TRIAL.put(db, [trial[0], CLOCK_TRIAL_MS])

    item = anna.publish(NOTE, "--to", "private")
    pass_days(-400, anna)
    anna.pkn("retract", item, "--yes")
    settle()
    pass_days(400, anna)
    believe_clock()
    believe_clock()
    pass_days(400, anna)
    pass_days(-399, anna)
    believe_clock()
    assert trash(anna) == ["Oven"]
    pass_days(30, anna)
    believe_clock()
    assert trash(anna) == []


@pytest.mark.parametrize("audience", ["private", "trusted"])
def test_her_other_computer_has_the_trash_and_may_restore_offline(anna, bea, tmp_path, audience):
    item = note_with_picture(anna, tmp_path / "notes", audience)
    anna.pkn("edit", item, "--title", "Stove")
    anna.pkn("comment", item, "Mind the walrus.")
    anna.pkn("retract", item, "--yes")
    laptop = second_computer(anna, tmp_path / "laptop")
    with awake(laptop):
        laptop.connect(anna)
        bea.connect(laptop)
        settle()
        assert (trash(laptop), listed(laptop)) == (["Stove"], [])
        assert is_hidden_from(bea)
    # The silent laptop may have restored it.
    pass_days(40, anna, bea)
    assert trash(anna) == ["Stove"]
    anna.stop()
    laptop.inside.offset = anna.inside.offset
    with awake(laptop):
        restore(laptop, item)
        anna.start()
        anna.connect(laptop)
        settle(CHECK_SECONDS)
        for computer in anna, laptop:
            assert (trash(computer), listed(computer)) == ([], ["Stove", "dial.jpg"])
            assert "walrus" in computer.run("show", item).stdout
            assert picture_of(computer, item)["have_payload"]


def test_her_edit_that_missed_the_deletion_reaches_nobody_and_does_not_expire(anna, bea, tmp_path):
    item = anna.publish(NOTE, "--to", "trusted")
    laptop = second_computer(anna, tmp_path / "laptop")
    with awake(laptop):
        laptop.connect(anna)
    anna.stop()
    bea.stop()
    with awake(laptop):
        laptop.pkn("edit", item, "-", text=NOTE + "\nAdd nutmeg.\n")
    anna.start()
    anna.pkn("retract", item, "--yes")
    with awake(laptop):
        laptop.connect(anna)
        settle(30)
        bea.start().connect(laptop)
        settle()
        assert trash(anna) == trash(laptop) == ["Oven"] and not bea.files_with(b"nutmeg")
        for computer in anna, laptop:
            assert "Your edit missed that" in " ".join(computer.run("news").stdout.split())
        pass_days(31, anna, laptop, bea)
        settle(CHECK_SECONDS)
        assert trash(anna) == ["Oven"] and kinds_held(bea) <= {"retraction"}
    assert "nutmeg" in anna.pkn("show", restore(anna, item))["text"]


def test_people_who_are_never_online_together(tmp_path):
    anna, bea = InsideNode("Anna", tmp_path), InsideNode("Bea", tmp_path)
    with running(helper := new_helper(tmp_path)):
        join_as_readers(helper, anna, bea)
        befriend_apart(anna, bea)
        for words, titles in (
            (("publish", "-", "--to", "trusted"), ["Oven"]),
            (("trash", "add", "Oven"), []),
            (("trash", "restore", "Oven", "--yes"), ["Oven"]),
        ):
            with awake(anna):
                anna.pkn(*words, text=NOTE)
            with awake(bea):
                assert listed(bea) == titles


def test_a_newcomer_is_shown_no_earlier_trash_unless_she_is_an_admin(anna, tmp_path):
    anna.pkn("team", "new", "lab")
    early, late = (
        anna.publish(f"# {title}\n", "--to", "lab", "--kind", "page") for title in ("Carla", "Hob")
    )
    anna.pkn("trash", "add", early)
    anna.inside.pass_time(1000)
    with running(bea := InsideNode("Bea", tmp_path)):
        bea.pkn("join", anna.pkn("invite", "--team", "lab")["invitation"])
        anna.pkn("trash", "add", late)
        settle()
        assert trash(bea) == trash(bea, "--team", "lab") == ["Hob"]
        for words in ("show", early), ("history", early), ("get", f"{early}@1"), ("trash", "restore", early):
            assert "before you joined" in bea.run(*words).stderr
        assert "trash" not in bea.run("show", "Carla").stderr
        assert "Carla" not in bea.run("news").stdout
        anna.pkn("team", "admin", "lab", bea.id, "--yes")
        settle()
        assert trash(bea) == ["Hob", "Carla"]


def test_a_trasher_whose_clock_is_behind_hides_no_page_from_its_writer(anna, tmp_path):
    anna.pkn("team", "new", "lab")
    with running(bea := InsideNode("Bea", tmp_path)):
        bea.pkn("join", anna.pkn("invite", "--team", "lab")["invitation"])
        settle()
        page = bea.publish("# Hob\n", "--to", "lab", "--kind", "page")
        settle()
        anna.inside.pass_time(-3 * DAY)
        anna.pkn("trash", "add", page)
        settle()
        assert trash(bea) == ["Hob"]
        bea.pkn("trash", "restore", page)
        assert trash(bea) == []


@pytest.mark.needs("release")
def test_her_computer_with_0_14_gets_the_trash_when_it_is_upgraded(tmp_path):
    desk = ReleasedNode("Anna", tmp_path, "0.15.0")
    old_laptop = ReleasedNode("Laptop", tmp_path, BRIDGE)
    with running(desk):
        items = [desk.publish(f"# {to}\n", "--to", to) for to in ("private", "public", "trusted")]
        words = str(desk.control.json(RECOVERY_WORDS, RecoveryWordsRequest())["words"])
        invitation = desk.pkn("device", "invite", text=words)["invitation"]
        try:
            old_laptop.pkn("up", "--join", invitation, "--listen", "127.0.0.1:0", "--no-mdns")
            wait_for("the notes", lambda: len(listed(old_laptop)) == len(items))
            desk.pkn("retract", *items, "--yes")
            wait_for("the deletion", lambda: not listed(old_laptop))
        finally:
            old_laptop.run("down")
        with running(laptop := Node("Laptop", tmp_path)):
            laptop.connect(desk)
            wait_for("the trash", lambda: len(trash(laptop)) == len(items))
            assert all(laptop.pkn("show", item)["in_own_trash"] for item in items)
            laptop.pkn("trash", "restore", *items, "--yes")
            wait_for("the notes", lambda: len(listed(desk)) == len(items))


def test_a_folder_that_was_trashed_before_the_upgrade_never_expires(anna, bea):
    item = anna.publish(NOTE, "--to", "trusted", "--folder", "kitchen")
    folders = anna.inside.daemon.items.collections.folders

    async def trash_as_0_14_did():
        placements = folders.draft_trashing(await folders.plan_trash(None, "/kitchen"))
        return [step async for step in folders.write_placements(placements)]

    Background.current().run(trash_as_0_14_did())
    settle()
    pass_days(40, anna, bea)
    assert trash(anna) == ["Oven"]
    assert anna.pkn("trash", "restore", item)["items"][0]["item"] == item


def test_a_restored_backup_has_the_trash_for_another_30_days(anna, bea, tmp_path):
    item = anna.publish(NOTE, "--to", "trusted")
    anna.pkn("retract", item, "--yes")
    settle()
    words = anna.pkn("identity", "recovery-words")["words"]
    anna.pkn("backup", str(tmp_path / "backup"))
    pass_days(31, anna, bea)
    assert trash(anna) == []
    anna.stop()
    Node("Anna", tmp_path).pkn("restore", str(tmp_path / "backup"), "--yes", text=words)
    anna.start().connect(bea)
    anna.pkn("status", "--review", "--yes")
    settle(CHECK_SECONDS)
    assert trash(anna) == ["Oven"] and kinds_held(bea) == {"retraction"}
    restore(anna, item)
    settle()
    assert bea.pkn("show", item)["text"] == NOTE


def test_a_removed_computers_deletion_is_undone(anna, bea, tmp_path):
    item = anna.publish(NOTE, "--to", "trusted")
    anna.pkn("comment", item, "Mind the walrus.")
    stolen = second_computer(anna, tmp_path / "laptop")
    with awake(stolen):
        stolen.connect(anna)
        settle()
        for person in anna, bea, stolen:
            person.inside.offset += DAY
        settle()
        stolen.pkn("trash", "add", item)
    assert trash(anna) == ["Oven"]
    [device] = [device["id"] for device in anna.pkn("device", "list")["devices"] if not device["this"]]
    anna.pkn("device", "remove", device, "--since", "1h", "--yes")
    settle(70)
    assert trash(anna) == [] and "walrus" in bea.run("show", item).stdout


def test_an_assistant_gets_no_history_of_a_note_that_came_back_private(anna):
    item = anna.publish(NOTE, "--to", "trusted")
    second = anna.pkn("edit", item, "--title", "Stove")["id"]
    anna.pkn("retract", item, "--yes")
    restore(anna, item, "--private")
    with assistant(anna) as helper:
        tools = [tool for tool in helper.tools() if tool.input_schema.get("required") == ["note"]]
        for tool, ref in product(tools, (item, f"{item}@1", f"{item}@2", second)):
            assert not re.search("marzipan|Oven|Stove", str(helper.attempt(tool.name, note=ref).content))


@pytest.mark.parametrize("work", [("edit", "Oven", "--title", "Walrus"), ("comment", "Oven", "Walrus"), ()])
def test_undoing_an_import_keeps_later_work_on_a_widened_note(anna, tmp_path, work):
    folder = write(tmp_path / "notes", {"oven.md": NOTE})
    for audience in "private", "trusted":
        anna.pkn("import", str(folder), "--to", audience, "--yes")
    copy = anna.pkn("show", "Oven")["item"]
    if work:
        anna.pkn(*work)
    anna.pkn("trash", "add", "--import")
    assert anna.pkn("show", "Oven")["audience"] == "private"
    assert len(trash(anna)) == bool(work)
    if work:
        assert "Walrus" in anna.run("show", restore(anna, copy)).stdout
        assert len(listed(anna)) == 2


def test_a_version_from_before_the_deletion_does_not_mean_the_restored_item(anna):
    item = anna.publish(NOTE, "--to", "trusted")
    anna.pkn("edit", item, "--title", "Stove")
    anna.pkn("retract", item, "--yes")
    restore(anna, item, "--private")
    lines = anna.run("history", item).stdout.splitlines()
    refs = [line.split()[0] for line in lines if "earlier" in line]
    assert len(refs) == 2
    for ref in refs:
        assert "one version" in anna.run("erase", ref, "--yes").stderr
    assert listed(anna) == ["Stove"]


def test_a_programs_plain_delete_erases_as_it_did_in_0_14(anna):
    anna.control.call(RETRACT.of(anna.publish(NOTE, "--to", "trusted")), RetractOptions())
    assert kinds_held(anna) == {"retraction"}


@pytest.mark.parametrize("audience", ["private", "trusted"])
@pytest.mark.parametrize("by_path", [False, True])
def test_what_was_retracted_by_import_or_path_is_erased_the_same_way(anna, tmp_path, audience, by_path):
    folder = write(tmp_path / "notes", {f"{number}.md": f"# Oven {number}\n" for number in range(6)})
    note_with_picture(anna, folder, audience)
    selection = str(folder) if by_path else "--import"
    told = anna.run("retract", selection, "--yes").stderr
    assert "erase deletes for good" in told
    anna.pkn("erase", selection, "--yes")
    assert kinds_held(anna) == {"retraction"}


def test_a_copy_comes_back_without_a_friends_text_that_never_arrived(anna, bea):
    item = anna.publish(NOTE, "--to", "public", "--kind", "page")
    settle()
    version = bea.pkn("edit", item, "-", text=NOTE + "\nAdd nutmeg.\n")["id"]
    settle()
    bea.stop()
    Background.current().run(lose_text(anna.inside.daemon, version))
    assert not anna.pkn("show", item)["have_payload"]
    anna.pkn("retract", item, "--yes")
    assert anna.pkn("show", restore(anna, item, "--private"))["text"] == NOTE


@pytest.mark.parametrize("audience", ["private", "trusted"])
def test_a_note_that_her_other_computer_edited_gets_its_picture_back(anna, tmp_path, audience):
    item = note_with_picture(anna, tmp_path / "notes", audience)
    if audience != "private":
        text = f"# Hob\n\n![](pkn:{picture_of(anna, item)['item']})\n"
    laptop = second_computer(anna, tmp_path / "laptop")
    with awake(laptop):
        laptop.connect(anna)
        settle()
    anna.stop()
    with awake(laptop):
        if audience == "private":
            note = laptop.pkn("edit", item, "--title", "Hob")["item"]
        else:
            note = laptop.publish(text, "--to", "private")
    anna.start()
    anna.pkn("retract", item, "--yes")
    with awake(laptop):
        laptop.connect(anna)
    settle(CHECK_SECONDS)
    picture = picture_of(anna, note)
    assert (picture["trashed"], picture["audience"]) == (None, "private")


def test_a_terminal_asks_before_readers_lose_an_item(anna):
    private, first, second = (
        anna.publish(f"# {to}\n", "--to", to) for to in ("private", "public", "trusted")
    )
    assert "?" not in on_terminal(anna, "trash", "add", private, typed="n")
    assert "Put into the trash?" in on_terminal(anna, "trash", "add", first, typed="n", check=False)
    assert trash(anna) == ["private"]
    on_terminal(anna, "trash", "add", first, typed="y")
    on_terminal(anna, "trash", "add", second, "--yes", typed="n")
    assert sorted(trash(anna)) == ["private", "public", "trusted"]


def test_an_item_that_cannot_be_erased_does_not_hold_up_the_others(anna, bea, monkeypatch):
    items = [anna.publish(f"# {title}\n", "--to", "private") for title in ("Oven", "Hob", "Stove")]
    anna.pkn("retract", *items, "--yes")
    settle()
    draft_retraction = Retractor.draft_retraction

    def fail_for_one(self, db, item, *args, **options):
        if cid_text(item) == items[1]:
            raise DomainError(ErrorCode.CONFLICT, "it cannot be erased")
        return draft_retraction(self, db, item, *args, **options)

    monkeypatch.setattr(Retractor, "draft_retraction", fail_for_one)
    pass_days(31, anna, bea)
    assert trash(anna) == ["Hob"]
