"""A person with more notes than a stranger's quota, who is trusted later."""

from __future__ import annotations

from pathlib import Path

from pkn_protocol.control.people import PEERS
from pkn_protocol.trust.quotas import STRANGER_RECORDS
from tests.support.harness import Node, running, wait_for

NOTES = STRANGER_RECORDS + 1500


def test_all_notes_come_over_the_same_connection_once_their_author_is_trusted(tmp_path: Path) -> None:
    folder = tmp_path / "notes"
    folder.mkdir()
    for number in range(NOTES):
        (folder / f"{number}.txt").write_text(f"Note {number}")
    anna, bruno = Node("Anna", tmp_path), Node("Bruno", tmp_path)
    with running(anna, bruno):
        anna.pkn("import", str(folder), "--to", "public", "--yes")
        bruno.connect(anna)
        wait_for("the quota to be full", lambda: bool(bruno.asked_of_disk("SELECT 1 FROM floor")))
        wait_for("the fetch to end", lambda: not bruno.control.json(PEERS)["peers"][0]["fetching"])
        bruno.pkn("trust", anna.id, "--yes")
        wait_for("all notes", lambda: bruno.asked_of_disk("SELECT count(*) FROM document") == [(NOTES,)])
        assert "peer.disconnected" not in bruno.log_path.read_text()
