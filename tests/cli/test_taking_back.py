"""Several items taken back: what is asked, what is told, what goes to the daemon."""

from pathlib import Path
from typing import Any

import pytest

from pkn_protocol.control.codec import to_json
from pkn_protocol.control.items import Retracted
from pkn_protocol.control.work import ImportSummary, LeftItem, RetractedItem, RetractSummary
from tests.cli.conftest import Run, Terminal
from tests.cli.daemon import FakeDaemon
from tests.cli.shapes import DETAIL, ITEM

_OTHER = "bafyreik5wd3nqz7e2afnp2hh6zk4vbn7yqmxc5w3qnsz6o7l7kqyl2ecu7m4"


def _answer(daemon: FakeDaemon, *audiences: str) -> None:
    items = tuple(RetractedItem(ITEM, f"Note {n}\x1b", who, 2, ITEM) for n, who in enumerate(audiences))
    summary = to_json(RetractSummary(items, readers=3))
    daemon.stream("POST", "/v1/retract", {"event": "summary", "summary": summary})


def test_several_are_one_request_and_one_line(run: Run, ask: Any, daemon: FakeDaemon, tmp_path: Path) -> None:
    _answer(daemon, "public", "trusted")
    gone = tmp_path / "gone"
    result = run("retract", "abcd2345", "efgh2345", str(gone), "--yes")
    assert (result.exit_code, result.stdout) == (0, "2 items retracted\n")
    assert daemon.body() == {
        "items": ["abcd2345", "efgh2345"],
        "paths": [str(gone)],
        "archive": True,
    }
    assert [one["id"] for one in ask("retract", "--import", "--yes")["items"]] == [ITEM, ITEM]
    assert daemon.body()["last_import"] is True


def test_without_a_terminal_several_need_a_yes_too(run: Run, daemon: FakeDaemon) -> None:
    refused = run("retract", "abcd2345", "my notes/old", "--import")
    assert refused.exit_code == 2 and daemon.asked == []
    assert "pkn retract abcd2345 'my notes/old' --import --yes" in refused.stderr
    assert run("retract", "--yes").exit_code == 2


def test_one_question_names_a_few_and_says_who_has_them(
    daemon: FakeDaemon, on_terminal: Terminal, tmp_path: Path
) -> None:
    _answer(daemon, *["public"] * 4, *["trusted"] * 5, "private")
    status, shown = on_terminal("retract", str(tmp_path), typed="n\n")
    assert status == 1 and "nothing was retracted" in shown and "\x1b" not in shown
    assert "Note 0" in shown and "Note 5" not in shown and "and 5 others" in shown
    assert "10 items: 1 private, 4 public, 5 shared with 3 trusted people" in shown
    assert [asked.body.get("dry_run", False) for asked in daemon.asked] == [True]
    assert on_terminal("retract", str(tmp_path), typed="y\n")[0] == 0
    # What was shown goes, whatever has come in from the folder since.
    assert daemon.body() == {"items": [ITEM] * 10, "archive": True}


def test_a_name_that_is_an_item_and_a_file_is_asked_about(
    run: Run, daemon: FakeDaemon, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    (tmp_path / "deed").mkdir()
    daemon.on("GET", "/v1/items/pkn:deed", DETAIL)
    result = run("retract", "deed", "--yes")
    assert result.exit_code == 1 and "./deed" in result.stderr
    daemon.answers.clear()
    _answer(daemon, "public")
    assert run("retract", "deed", "--yes").exit_code == 0
    assert daemon.body()["paths"] == [str(tmp_path / "deed")]
    daemon.on("DELETE", "/v1/items/feed", Retracted(ITEM, ITEM, 2))
    assert "retracted" in run("retract", "feed", "--yes").stdout


def test_an_import_offers_to_retract_what_went_too_far(
    daemon: FakeDaemon, run: Run, on_terminal: Terminal, tmp_path: Path
) -> None:
    left = (
        LeftItem("/n/a.md", ITEM, "public", "private", too_wide=True),
        LeftItem("/n/b.md", _OTHER, "private", "public"),
    )
    summary = ImportSummary(2, 0, (), {"private": 1, "public": 1}, left=left)
    daemon.stream("POST", "/v1/import", {"event": "summary", "summary": to_json(summary)})
    _answer(daemon, "public")
    status, shown = on_terminal("import", str(tmp_path), typed="y\n\n")
    assert status == 0 and "more people than their files now allow" in shown and "Note 0" in shown
    assert "/n/a.md" not in shown and "/n/b.md is now for everybody" in shown
    assert [asked.body.get("dry_run", False) for asked in daemon.asked if asked.body] == [True, False, True]
    assert on_terminal("import", str(tmp_path), typed="y\ny\n")[0] == 0
    assert (daemon.body()["items"], daemon.body().get("dry_run", False)) == ([ITEM], False)
    assert "at once: pkn retract h2kq7xmv3a k5wd3nqz7e\n" in run("import", str(tmp_path)).stderr
