"""Changes of readers with the command and the daemon of release 0.3."""

from __future__ import annotations

from pathlib import Path

import pytest

from pkn_protocol.control.readers import CHANGE_READERS, ReadersRequest
from tests.support.harness import Node, running, wait_for
from tests.support.released import ReleasedNode


@pytest.mark.long
@pytest.mark.needs("release")
def test_a_move_and_remarks_with_an_older_release(tmp_path: Path) -> None:
    ann, ben = Node("Ann", tmp_path), ReleasedNode("Ben", tmp_path, "0.3.0")
    new_for_ben, old_for_ann = Node("Ben", tmp_path), ReleasedNode("Ann", tmp_path, "0.3.0")
    with running(ann, ben):
        ann.trust(ben)
        ben.trust(ann)
        ben.connect(ann)
        ann.pkn("circle", "new", "team", ben.id)
        ann.pkn("circle", "new", "board")
        wait_for("the circle", lambda: bool(ben.pkn("circle", "list")["circles"]))
        page = ben.publish("# Rye\n\nFeed it.\n", "--to", "team", "--kind", "page")
        note = ben.publish("# Wheat\n", "--to", "team")
        wait_for("the texts", lambda: all(ann.run("show", one).returncode == 0 for one in (page, note)))

        new_for_ben.pkn("comment", note, "-", text="From a new command.")
        public = new_for_ben.pkn("edit", note, "--to", "public", "--yes")["item"]
        wait_for("the new readers", lambda: ann.pkn("show", note)["item"] == public)
        assert "it is for everybody" in old_for_ann.run("comment", note, "Internal.").stderr
        assert old_for_ann.pkn("comment", public, "Open.")["audience"] == "public"
        assert ann.pkn("rate", note, "4")["item"] == public

        done = ann.control.call(CHANGE_READERS.of(page), ReadersRequest("board", confirmed=True, others=True))
        assert any("older than 0.4" in line and "Ben" in line for line in done.plan)
        wait_for("the erasure", lambda: ben.pkn("show", page)["title"] == "Erased")
        assert "Feed it." in ann.pkn("show", page)["text"]
