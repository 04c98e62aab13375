"""The trash and erasing by command, with real daemons."""

from pathlib import Path

import pytest

from tests.support.harness import running, trust_each_other
from tests.support.inside_node import InsideNode, settle

pytestmark = pytest.mark.slow


def test_pages_are_trashed_brought_back_and_erased(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    ann, ben = InsideNode("Ann", tmp_path), InsideNode("Ben", tmp_path)

    def answered(answer: str, *words: str) -> str:
        with monkeypatch.context() as patch:
            patch.setattr("pkn_cli.retracting.can_ask", lambda: True)
            done = ann.run("erase", *words, text=f"{answer}\n")
        assert done.returncode == (answer == "n"), done.stderr
        return done.stderr + done.stdout

    with running(ann, ben):
        trust_each_other(ann, ben)
        ann.connect(ben)
        settle()
        ann.pkn("circle", "new", "aero", "Ben")
        settle()
        door, gate = (
            ben.publish(f"# {title}\n\nqqsesame\n", "--to", "aero", "--kind", "page")
            for title in ("Door", "Gate")
        )
        comment = ben.pkn("comment", door, "Rude")["id"]
        settle()

        assert ann.run("trash", "add", door, gate).stdout.count("put into the trash") == 2
        again = ann.run("trash", "add", "Gate")
        assert again.returncode == 1 and "is in the trash" in again.stderr
        assert "needs --team" in ann.run("trash", "restore", "kitchen/", "--yes").stdout
        assert "Gate" in ann.run("trash", "list", "--circle", "aero").stdout
        assert [one["item"] for one in ann.pkn("trash", "restore", door, "gate")["items"]] == [door, gate]
        assert ann.pkn("trash", "list")["items"] == []

        assert f"pkn erase {door} --others" in ann.run("erase", door, "--yes").stderr
        assert "erases 1 version and 1 comment by Ben" in answered("n", door)
        assert answered("y", comment).endswith("  erased\n")
        assert "2 items cleaned" in answered("y", "--words", "qqsesame", "--circle", "aero")
        again = ann.run("erase", "--words", "-", "--circle", "aero", "--yes", text="qqsesame\n")
        assert again.stdout == "nothing was found\n"

        # Ann's clean version is all that is left of Ben's text.
        assert ann.pkn("retract", gate, "--yes")["archived"]
        assert ann.pkn("erase", door, "--others", "--yes")["act"] == "erased"
        settle()
        assert [one["title"] for one in ben.pkn("trash", "list")["items"]] == ["Gate"]
