"""A peer with 0.15.0, the oldest release that may connect, syncs with this program both ways."""

import os

import pytest

from tests.support.harness import running, trust_each_other, wait_for
from tests.support.helpers import marks
from tests.support.inside_node import InsideNode
from tests.support.released import OLDEST_PEER, ReleasedNode

pytestmark = [pytest.mark.slow, pytest.mark.needs("release")]


def await_text(node, item, words):
    wait_for(f"{node.name} to read {words!r}", lambda: words in node.run("show", item).stdout)


def await_deletion(node, item):
    wait_for(f"{node.name} to delete the note", lambda: node.run("show", item).returncode != 0)


@pytest.mark.parametrize("is_founder_old", [False, True])
def test_notes_pages_comments_and_deletions_travel_both_ways(tmp_path, is_founder_old):
    new, old = InsideNode("Anna", tmp_path), ReleasedNode("Bruno", tmp_path, OLDEST_PEER)
    founder, member = (old, new) if is_founder_old else (new, old)
    with running(new, old):
        founder.pkn("team", "new", "aero")
        member.pkn("join", founder.pkn("invite", "--team", "aero")["invitation"])
        trust_each_other(new, old)
        for writer, reader in ((new, old), (old, new)):
            page = writer.publish(f"# By {writer.name}\n\nA draft.", "--to", "aero", "--kind", "page")
            await_text(reader, page, "A draft.")
            reader.pkn("edit", page, "--append", "An edit.")
            await_text(writer, page, "An edit.")
            for audience in ("trusted", reader.name):
                note = writer.publish(f"# For {audience}\n\nA note.", "--to", audience)
                await_text(reader, note, "A note.")
                reader.pkn("comment", note, "Thanks.")
                await_text(writer, note, "Thanks.")
                writer.pkn("retract", note, "--yes")
                if reader is old:
                    # 0.15.0 knows no trash outside teams, and opens such a note by its link.
                    writer.pkn("trash", "empty", "--yes")
                await_deletion(reader, note)
        peer = new.pkn("peers", "Bruno")
        assert (peer["state"], peer["older"], peer["upgrade_mark"]) == ("online", True, None)


@pytest.mark.parametrize("old_name", ["Anna", "Ben", "Server"])
def test_parcels_travel_when_the_sender_the_reader_or_the_helper_is_old(tmp_path, old_name):
    anna, ben, server = (
        ReleasedNode(name, tmp_path, OLDEST_PEER) if name == old_name else InsideNode(name, tmp_path)
        for name in ("Anna", "Ben", "Server")
    )
    film = tmp_path / "film.bin"
    film.write_bytes(os.urandom(3 << 20))
    with running(server):
        server.pkn("config", "set", "helper", "true")
        with running(anna, ben):
            for first, second in ((anna, ben), (anna, server), (ben, server)):
                first.connect(second)
                trust_each_other(first, second)
            wait_for("the profiles", lambda: anna.online() == ben.online() == 2)
        with running(anna):
            item = anna.pkn("publish", str(film), "--to", "Ben")["item"]
            anna.publish("# Key\n\nUnder the sorrel pot.", "--to", "Ben")
            wait_for("the parcels", lambda: marks(anna) == ["1 page and 1 file for Ben: left with Server"])
        with running(ben):
            wait_for("the note", lambda: bool(ben.titles("sorrel", "--local")))
            wait_for("the film", lambda: ben.run("get", item, "-o", str(tmp_path / "got")).returncode == 0)
        assert (tmp_path / "got").read_bytes() == film.read_bytes()
        with running(anna):
            wait_for("the receipts", lambda: marks(anna) == [])
        assert not server.files_with(b"sorrel")
