"""Release 0.14.0 obeys an ancestry record as a deletion, so none is written until all have upgraded."""

import pytest

from pkn_protocol.control.status import RECOVERY_WORDS, RecoveryWordsRequest
from tests.support.harness import Node, running, trust_each_other, wait_for
from tests.support.inside_node import InsideNode
from tests.support.released import BRIDGE, OLDEST_PEER, ReleasedNode

pytestmark = [pytest.mark.slow, pytest.mark.needs("release")]

EDITS = 20


def edit(writer, item, numbers):
    for number in numbers:
        writer.pkn("edit", item, "-", text=f"# Oven\n\nHeat it to {number}.\n")


def await_text(node, item, words):
    wait_for(f"{node.name} to read {words!r}", lambda: words in node.run("show", item).stdout)


def count_drops(node):
    return node.asked_of_disk("SELECT count(*) FROM record WHERE kind = 'drop'")[0][0]


def waiting_alerts(node):
    return [one["text"] for one in node.pkn("status")["alerts"] if one["code"] == "device-without-past"]


@pytest.mark.parametrize("audience", ["trusted", "public"])
def test_a_later_reader_of_versions_by_0_14_gets_comments_and_knows_the_owner(tmp_path, audience):
    with running(old := ReleasedNode("Bruno", tmp_path, BRIDGE)):
        item = old.publish("# Oven\n\nHeat it.\n", "--to", audience)
        edit(old, item, range(2))
    bruno, anna, carl = (InsideNode(name, tmp_path) for name in ("Bruno", "Anna", "Carl"))
    with running(bruno, anna, carl):
        for reader in anna, carl:
            trust_each_other(reader, bruno)
            reader.connect(bruno)
            await_text(reader, item, "to 1.")
        bruno.pkn("vouch", anna.id)
        anna.pkn("comment", item, "Thanks.")
        await_text(carl, item, "Thanks.")
        assert carl.asked_of_disk("SELECT owner NOT NULL FROM item_state") == [(1,)]


def test_bridges_wait_until_her_other_computer_has_upgraded(tmp_path):
    desk: Node
    desk, old_laptop = (ReleasedNode(name, tmp_path, BRIDGE) for name in ("Anna", "Laptop"))
    with running(desk):
        item = desk.publish("# Oven\n\nBea is a zebrafish.\n", "--to", "trusted")
        words = str(desk.control.json(RECOVERY_WORDS, RecoveryWordsRequest())["words"])
        invitation = desk.pkn("device", "invite", text=words)["invitation"]
        try:
            old_laptop.pkn("up", "--join", invitation, "--listen", "127.0.0.1:0", "--no-mdns")
            await_text(old_laptop, item, "zebrafish")
            edit(old_laptop, item, [0])
            await_text(desk, item, "to 0.")
            edit(desk, item, range(1, 4))
            await_text(old_laptop, item, "to 3.")
            assert "zebrafish" in old_laptop.run("show", f"{item}@1").stdout
        finally:
            old_laptop.run("down")
    with running(desk := Node("Anna", tmp_path)):
        edit(desk, item, range(4, EDITS))
        assert count_drops(desk) == 0
        [name] = [device["name"] for device in desk.pkn("device", "list")["devices"] if not device["this"]]
        [alert] = waiting_alerts(desk)
        assert repr(name) in alert

        with running(laptop := Node("Laptop", tmp_path), bea := Node("Bea", tmp_path)):
            laptop.connect(desk)
            wait_for("the bridges", lambda: count_drops(desk) and count_drops(laptop))
            wait_for("the history", lambda: laptop.pkn("show", item)["versions"] == 1 + EDITS)
            assert not waiting_alerts(desk)
            trust_each_other(laptop, bea)
            bea.connect(laptop)
            await_text(bea, item, f"to {EDITS - 1}.")
            assert bea.pkn("show", item)["versions"] == 1


def test_the_upgrade_covers_the_items_of_0_14(tmp_path):
    with running(old := ReleasedNode("Anna", tmp_path, BRIDGE)):
        item = old.publish("# Oven\n\nBea is a zebrafish.\n", "--to", "trusted")
        old.pkn("comment", item, "Too harsh?", "--quote", "zebrafish")
        old.pkn("edit", old.pkn("comment", item, "A walrus.")["id"], "-", text="An otter.")
        edit(old, item, range(2))
    with running(anna := InsideNode("Anna", tmp_path), bea := InsideNode("Bea", tmp_path)):
        wait_for("the bridges", lambda: count_drops(anna) == 2)
        trust_each_other(anna, bea)
        bea.connect(anna)
        await_text(bea, item, "An otter.")
        await_text(bea, item, "to 1.")
        assert not bea.files_with(b"zebrafish") + bea.files_with(b"walrus")
        assert "zebrafish" in anna.run("show", f"{item}@1").stdout


def test_a_colleague_with_the_oldest_release_stays_in_step_with_somebody_who_blocks_a_member(tmp_path):
    anna, sam = InsideNode("Anna", tmp_path), InsideNode("Sam", tmp_path)
    with running(anna, sam, bruno := ReleasedNode("Bruno", tmp_path, OLDEST_PEER)):
        bruno.pkn("team", "new", "works")
        for member in anna, sam:
            member.pkn("join", bruno.pkn("invite", "--team", "works")["invitation"], "--yes")
        page = sam.publish("# Press\n\nForty bar.\n", "--to", "works", "--kind", "page")
        await_text(anna, page, "Forty")
        anna.pkn("block", sam.id, "--yes")
        await_text(bruno, sam.publish("# Diary\n\nAll nettle.\n", "--to", "public"), "nettle")
        later = anna.publish("# Oven\n", "--to", "works")
        await_text(anna, later, "Bruno has it")
        assert "Forty" in anna.run("show", page).stdout and anna.titles("nettle") == []
