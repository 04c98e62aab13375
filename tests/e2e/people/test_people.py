"""Two and three people's daemons: finding, trusting, asking, reading, and what outsiders do not get."""

from __future__ import annotations

import logging
import time
from pathlib import Path
from typing import Any

import pytest

from pkn_protocol.records.ids import parse_did_key
from tests.support.chain import without_leads
from tests.support.harness import CommandFailed, Node, running, trust_each_other, wait_for
from tests.support.inside_node import InsideNode, settle
from tests.support.sizes import promised

SECRET = "The walnut ledger lies under the third zinnia."


@promised(5)
@pytest.mark.slow
def test_a_newcomer_who_trusts_nobody_finds_public_items_at_once(tmp_path: Path, seconds: float) -> None:
    old, new = Node("Old", tmp_path, mdns=True), Node("New", tmp_path, mdns=True)
    with running(old):
        item = old.publish("# Tides\n\nThe rule of twelfths for planning.", "--to", "public")
        began = time.monotonic()
        with running(new):
            wait_for("the hit", lambda: "Tides" in new.titles("twelfths"))
            assert time.monotonic() - began < seconds
            wait_for("it to be stored", lambda: new.run("show", item, "--local").returncode == 0)
            # Daemons of other tests are found too.
            [hit] = [hit for hit in new.query("twelfths") if hit["id"] == item]
            assert (hit["trust"], hit["distance"]) == ("none", None)
            assert hit["author_claimed"] is True
            shown = new.run("query", "twelfths").stdout
            assert "stranger" in shown
            assert "claimed" in shown


def test_trusted_items_reach_those_who_are_trusted_and_nobody_else(
    tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    caplog.set_level(logging.DEBUG, "pkn")
    ann, ben, cat = (InsideNode(name, tmp_path) for name in ("Ann", "Ben", "Cat"))
    with running(ann, ben, cat):
        ben.connect(ann)
        cat.connect(ann)
        cat.connect(ben)
        ann.trust(ben)
        ben.trust(ann)
        ann.publish("# Ledger\n\n" + SECRET)
        ann.publish("# Weather\n\nFog by noon.", "--to", "public")
        settle()
        assert "Ledger" in ben.titles("walnut", "zinnia")
        assert "Weather" in cat.titles("fog", "--everyone")
        assert cat.titles("walnut", "zinnia", "--everyone") == []
        for word in (b"zinnia", b"Ledger"):
            # On the author's disk the search finds it: so it would elsewhere.
            assert ann.files_with(word) != []
            assert cat.files_with(word) == []
            assert not any(word.decode() in str(vars(record)) for record in caplog.records)
        settle()
        assert ben.query("zinnia")[0]["have_payload"]
        ann.stop()
        shown = ben.pkn("show", ben.query("zinnia")[0]["id"])
        assert SECRET in shown["text"]
        assert shown["audience"] == "trusted"


@pytest.mark.slow
def test_an_item_is_sealed_anew_for_those_who_are_left_after_somebody_is_untrusted(tmp_path: Path) -> None:
    ann, ben, cat = (InsideNode(name, tmp_path) for name in ("Ann", "Ben", "Cat"))
    with running(ann, ben, cat):
        ben.connect(ann)
        cat.connect(ann)
        trust_each_other(ann, ben)
        trust_each_other(ann, cat)
        ann.publish("# Before\n\nquince one")
        settle()
        assert ben.titles("quince") == cat.titles("quince") == ["Before"]
        ann.pkn("untrust", "Cat")
        ann.publish("# After\n\nquince two")
        settle()
        assert sorted(ben.titles("quince")) == ["After", "Before"]
        assert cat.titles("quince") == ["Before"]
        assert cat.files_with(b"quince two") == []


@pytest.mark.slow
def test_whoever_is_trusted_later_reads_what_was_published_before(tmp_path: Path) -> None:
    ann, ben = InsideNode("Ann", tmp_path), InsideNode("Ben", tmp_path)
    with running(ann, ben):
        ann.publish("# Early\n\nmedlar jelly")
        ben.connect(ann)
        ben.trust(ann)
        settle()
        assert ben.titles("medlar") == []
        ann.trust(ben)
        settle()
        assert ben.titles("medlar") == ["Early"]


@pytest.mark.slow
def test_private_items_stay(tmp_path: Path) -> None:
    ann, ben = InsideNode("Ann", tmp_path), InsideNode("Ben", tmp_path)
    with running(ann, ben):
        ben.connect(ann)
        trust_each_other(ann, ben)
        ann.publish("# Diary\n\npersimmon", "--to", "private")
        ann.publish("# Open\n\npersimmon", "--to", "public")
        settle()
        assert ben.titles("persimmon") == ["Open"]
        assert ben.files_with(b"Diary") == []
        assert sorted(ann.titles("persimmon")) == ["Diary", "Open"]


@pytest.mark.slow
def test_a_new_version_takes_the_place_of_the_one_before_on_all_machines(tmp_path: Path) -> None:
    ann, ben = InsideNode("Ann", tmp_path), InsideNode("Ben", tmp_path)
    with running(ann, ben):
        ben.connect(ann)
        trust_each_other(ann, ben)
        item = ann.publish("# Recipe\n\nten eggs", "--to", "public")
        settle()
        assert ben.titles("eggs", "--local") == ["Recipe"]
        ann.pkn("edit", item, "-", text="# Recipe\n\ntwelve partridges")
        settle()
        assert ben.titles("partridges", "--local") == ["Recipe"]
        assert ben.titles("eggs") == []
        assert [version["head"] for version in ben.pkn("history", item)["versions"]] == [True, False]
        with pytest.raises(CommandFailed):
            ben.pkn("edit", item, "-", text="mine now")


@pytest.mark.slow
@promised(2)
def test_what_was_stored_is_there_after_a_restart_and_peers_find_each_other_again(
    tmp_path: Path, seconds: float
) -> None:
    ann, ben = Node("Ann", tmp_path), Node("Ben", tmp_path, listen="127.0.0.1:0")
    with running(ann, ben):
        ben.connect(ann)
        trust_each_other(ann, ben)
        ann.publish("# Kept\n\nelderflower", "--to", "public")
        wait_for("Ben to have it", lambda: ben.titles("elderflower", "--local") == ["Kept"])
        assert ben.stop() < seconds
        ben.start()
        wait_for("the connection", lambda: ben.online() == 1)
        assert ben.titles("elderflower", "--local") == ["Kept"]
        assert ben.pkn("verify")["bad"] == []


@pytest.mark.slow
def test_a_second_meeting_sends_no_record(tmp_path: Path) -> None:
    ann, ben, cat = (Node(name, tmp_path) for name in ("Ann", "Ben", "Cat"))
    with running(ann, ben, cat):
        ben.connect(ann)
        cat.connect(ann)
        trust_each_other(ann, ben)
        for number in range(5):
            ann.publish(f"# Public {number}\n\ngooseberry", "--to", "public")
        ann.publish("# Sealed\n\ngooseberry")
        gone = ann.publish("# Gone\n\ngooseberry", "--to", "public")
        wait_for("Ben to have all", lambda: len(ben.titles("gooseberry", "--local")) == 7)
        wait_for("Cat to have the public ones", lambda: len(cat.titles("gooseberry", "--local")) == 6)
        ann.pkn("retract", gone, "--yes")
        wait_for("the retraction", lambda: len(ben.titles("gooseberry", "--local")) == 6)
        wait_for("the retraction", lambda: len(cat.titles("gooseberry", "--local")) == 5)
        ben.pkn("block", cat.id)
        wait_for("Ben to keep Ann's own state", lambda: ann.is_remembered_by(ben))
        wait_for("Cat to keep it", lambda: ann.is_remembered_by(cat))
        wait_for("Ann to keep Ben's own state", lambda: ben.is_remembered_by(ann))
        author = parse_did_key(ann.id)
        ann.stop()
        wait_for(
            "the end of both",
            lambda: len(ben.events("sync.ended")) >= 1 and len(cat.events("sync.ended")) >= 1,
        )
        before = [len(node.events("sync.ended")) for node in (ben, cat)]
        # A daemon may write its own state as it stops, too late for a friend.
        states = "SELECT id FROM record WHERE kind = 'recovery' AND author = ?"
        own = set(ann.asked_of_disk(states, author))
        late = {node.name: len(own - set(node.asked_of_disk(states, author))) for node in (ben, cat)}
        ann.listen = "127.0.0.1:0"
        ann.start()
        ben.connect(ann)
        cat.connect(ann)
        wait_for("a comparison", lambda: ann.online() == 2)
        ann.pkn("query", "gooseberry")
        ann.stop()
        for node, count in zip((ben, cat), before, strict=True):
            wait_for("the end", lambda n=node, c=count: len(n.events("sync.ended")) > c)  # type: ignore[misc]
            last = node.events("sync.ended")[-1]
            assert any(f"records_in={count} " in last for count in range(late[node.name] + 1)), last
            assert "records_out=0" in last, last


@pytest.mark.slow
def test_a_question_reaches_those_whom_the_asker_does_not(tmp_path: Path) -> None:
    ann, ben, cat = (InsideNode(name, tmp_path) for name in ("Ann", "Ben", "Cat"))
    with running(ann, ben, cat):
        without_leads(ben)
        ben.connect(ann)
        ben.connect(cat)
        trust_each_other(ann, ben)
        trust_each_other(ben, cat)
        cat.publish("# Far away\n\nThe medlar is eaten when it is bletted.", "--to", "public")
        cat.publish("# Not for all\n\nThe medlar tree by the wall.")
        settle()
        assert len(ben.titles("medlar", "--local")) == 2
        assert ann.titles("medlar", "--local") == []
        hits: list[dict[str, Any]] = []

        def is_answered() -> bool:
            hits.extend(ann.query("medlar"))
            return bool(hits)

        wait_for("an answer in time", is_answered)
        [hit] = hits
        assert hit["title"] == "Far away"
        assert hit["trust"] == "none"
        assert ann.titles("medlar", "--local") == []


@pytest.mark.slow
def test_people_whom_the_trusted_vouch_for_are_heard(tmp_path: Path) -> None:
    ann, ben, cat = (InsideNode(name, tmp_path) for name in ("Ann", "Ben", "Cat"))
    with running(ann, ben, cat):
        ben.connect(ann)
        ben.connect(cat)
        trust_each_other(ann, ben)
        trust_each_other(ben, cat)
        cat.publish("# Cherries\n\nmaraschino", "--to", "public")
        ben.pkn("vouch", "Cat")
        settle()
        assert ann.titles("maraschino", "--local") == ["Cherries"]
        assert ann.query("maraschino")[0]["distance"] == 2
        ann.pkn("block", cat.id)
        assert ann.titles("maraschino", "--local") == []
        ann.pkn("unblock", cat.id)
        settle()
        assert ann.titles("maraschino", "--local") == ["Cherries"]


@pytest.mark.slow
def test_who_is_unblocked_is_met_again_at_once(tmp_path: Path) -> None:
    ann, ben = InsideNode("Ann", tmp_path), InsideNode("Ben", tmp_path)
    with running(ann, ben):
        ben.connect(ann)
        trust_each_other(ann, ben)
        settle()
        assert ann.online() == ben.online() == 1
        ann.pkn("block", "Ben")
        settle()
        assert ann.online() == ben.online() == 0
        ben.publish("# Written meanwhile", "--to", "public")
        ann.pkn("unblock", "Ben")
        ann.trust(ben)
        settle()
        assert ann.online() == 1
        assert ann.titles("meanwhile") == ["Written meanwhile"]
