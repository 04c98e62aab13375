"""What an import says before anything is shared, and how it asks about what it leaves out."""

import json
import re
from pathlib import Path

from pkn_cli.output.import_plan import plan_lines
from pkn_protocol.control.codec import to_json
from pkn_protocol.control.work import (
    HIDDEN,
    FailedFile,
    FileNote,
    IgnoredFile,
    ImportSummary,
    PlannedFile,
    UnshownFile,
)
from tests.cli.conftest import Run, Terminal
from tests.cli.daemon import FakeDaemon

_LEFT_OUT = (
    IgnoredFile("/n/.obsidian", HIDDEN),
    IgnoredFile("/n/cache", "a cache"),
    IgnoredFile("/n/id_rsa", "a private key", secret=True),
)


def _plan(*files: PlannedFile, columns: int = 80) -> list[str]:
    lines = list(
        plan_lines(ImportSummary(len(files), 0, (), {}, files=files, ignored=_LEFT_OUT), ["/n"], columns)
    )
    assert all(len(line) <= columns for line in lines), lines
    return lines


def test_few_files_are_all_named_with_what_is_unusual() -> None:
    long = "its picture is shown by notes that are for fewer people than was asked for, as by sub/diary.md"
    assert _plan(
        PlannedFile("/n/leeks.md", "public"),
        PlannedFile("/n/sub/draft.md", "private", "draft: true"),
        PlannedFile(f"/n/{'x' * 90}.png", "private", long),
    ) == [
        "To everybody (public), 1 file:",
        "  leeks.md",
        "Only for you (private), 2 files:",
        "  sub/draft.md (draft: true)",
        f"  …{'x' * 73}.png",
        "      its picture is shown by notes that are for fewer people than was asked",
        "      for, as by sub/diary.md",
        "Left out, 3 files and folders:",
        "  id_rsa (a private key)",
        "  cache (a cache)",
        "  1 hidden file or folder",
    ]


def test_of_many_files_folders_are_counted_and_the_unusual_named(tmp_path: Path) -> None:
    film = tmp_path / "film.md"
    with film.open("wb") as file:
        file.truncate(40_000_000)
    many = [PlannedFile(f"/n/journal/{number}.md", "trusted") for number in range(1200)]
    folders = [PlannedFile(f"/n/f{number:02}/a.md", "trusted") for number in range(30)]
    shown = _plan(
        *many,
        *folders,
        PlannedFile("/n/scan.pdf", "trusted"),
        PlannedFile("/n/talk.md", "trusted", "publish: false"),
        PlannedFile(str(film), "trusted"),
    )
    assert shown[0] == "To the people you trust (trusted), 1,233 files:"
    assert any(line.split() == ["journal/", "1,200", "files"] for line in shown)
    assert any("other folders" in line for line in shown)
    assert "  scan.pdf (no note)" in shown and "  talk.md (publish: false)" in shown
    # Its folder's name may be too long for one line with the size.
    assert re.search(r"film\.md \(?40 MB", " ".join(" ".join(shown).split()))
    assert len(shown) < 25


def test_a_dry_run_names_files_on_stderr_alone(run: Run, daemon: FakeDaemon, tmp_path: Path) -> None:
    summary = ImportSummary(1, 0, (), {"public": 1}, True, files=(PlannedFile("/n/a.md", "public"),))
    daemon.stream("POST", "/v1/import", {"event": "summary", "summary": to_json(summary)})
    result = run("import", str(tmp_path), "--dry-run")
    assert result.stdout == "1 to import (1 to public), 0 unchanged, 0 failed\n"
    assert result.stderr == "To everybody (public), 1 file:\n  /n/a.md\n"


def test_what_is_left_out_is_told_and_all_needs_a_yes(run: Run, daemon: FakeDaemon, tmp_path: Path) -> None:
    summary = to_json(ImportSummary(1, 0, (), {"public": 1}, ignored=_LEFT_OUT))
    daemon.stream("POST", "/v1/import", {"event": "summary", "summary": summary})
    told = run("import", str(tmp_path)).stderr
    assert "/n/id_rsa was left out: a private key" in told and "--all" in told and "obsidian" not in told
    daemon.asked.clear()
    assert run("import", str(tmp_path), "--all").exit_code == 2
    assert daemon.asked == []
    assert run("import", str(tmp_path), "--all", "--yes").exit_code == 0
    assert daemon.body()["everything"] is True


def test_all_asks_for_each_secret_and_once_for_a_kind_of_clutter(
    daemon: FakeDaemon, on_terminal: Terminal, tmp_path: Path
) -> None:
    ignored = (
        *_LEFT_OUT,
        IgnoredFile("/n/b/cache", "a cache"),
        IgnoredFile("/n/.env", "passwords", secret=True),
    )
    summary = to_json(ImportSummary(1, 0, (), {"public": 1}, ignored=ignored))
    daemon.stream("POST", "/v1/import", {"event": "summary", "summary": summary})
    status, shown = on_terminal("import", str(tmp_path), "--all", typed="y\nn\nn\ny\ny\n")
    assert status == 0, shown
    for question in (
        "/n/id_rsa (a private key)?",
        "/n/.env (passwords)?",
        "2 paths like /n/cache (a cache)?",
    ):
        assert question in shown
    assert daemon.body()["also"] == ["/n/id_rsa", "/n/cache", "/n/b/cache"]
    assert "everything" not in daemon.body()


def test_many_failed_files_are_counted_by_problem(run: Run, daemon: FakeDaemon, tmp_path: Path) -> None:
    full, odd = "the volume is full; free some space and import again", "it is not readable"
    failed = [FailedFile(f"/n/{number}.md", full) for number in range(4000)]
    failed.insert(5, FailedFile("/n/odd.md", odd))
    summary = to_json(ImportSummary(0, 0, tuple(failed), {}))
    daemon.stream("POST", "/v1/import", {"event": "summary", "summary": summary})
    told = run("import", str(tmp_path))
    assert told.exit_code == 1
    rows = [re.split(r" {2,}", line) for line in told.stdout.splitlines()[2:]]
    assert rows == [[f"/n/{n}.md", full] for n in range(3)] + [["3,997 more", full], ["/n/odd.md", odd]]
    assert "--json" in told.stderr
    assert len(json.loads(run("import", str(tmp_path), "--json").stdout)["failed"]) == 4001


def test_a_colleagues_items_are_continued_only_after_a_yes(
    run: Run, on_terminal: Terminal, daemon: FakeDaemon, tmp_path: Path
) -> None:
    summary = ImportSummary(
        1, 0, (), {"team": 1}, unconfirmed=(FileNote("/n/leave.md", "Ann"),), editing_audiences=("team",)
    )
    daemon.stream("POST", "/v1/import", {"event": "summary", "summary": to_json(summary)})
    told = run("import", str(tmp_path), "--yes")
    assert "continues" not in daemon.body() and "--continue" in told.stderr
    status, shown = on_terminal("import", str(tmp_path), typed="y\ny\n")
    assert status == 0 and "1 item from Ann" in shown and "which the team can edit" in shown, shown
    assert daemon.body()["continues"] is True


def test_only_a_dry_run_lists_many_broken_links(run: Run, daemon: FakeDaemon, tmp_path: Path) -> None:
    notes = tuple(FileNote(f"/n/{name}.md", f"{name} is lost", names_dead_links=True) for name in "ab")
    summary = ImportSummary(2, 0, (), {"private": 2}, notes=notes)
    daemon.stream("POST", "/v1/import", {"event": "summary", "summary": to_json(summary)})
    [line] = run("import", str(tmp_path), "--yes").stderr.splitlines()
    assert line.startswith("pkn: 2 files have broken links; to list them: pkn import ") and line.endswith(
        " --dry-run"
    )
    assert run("import", str(tmp_path), "--dry-run").stderr.count("is lost") == 2


def test_a_first_import_asks_for_readers_and_unshown_data_and_says_each_thing_once(
    on_terminal: Terminal, daemon: FakeDaemon, tmp_path: Path
) -> None:
    notes = (FileNote("/n/leek.md", "1 link leads to no imported file"),)
    unshown = (UnshownFile("/n/board.html", "embedded data"),)
    summary = ImportSummary(2, 0, (), {"trusted": 2}, notes=notes, unshown=unshown, unchosen=("/n",))
    daemon.stream("POST", "/v1/import", {"event": "summary", "summary": to_json(summary)})
    status, shown = on_terminal("import", str(tmp_path), typed="\n\ny\n")
    assert status == 0 and shown.index("Only me") < shown.index("I trust"), shown
    assert shown.count("no imported file") == shown.count("board.html (embedded data)") == 1
    assert (daemon.body()["choice"], daemon.body()["unshown"]) == ("private", [])
    on_terminal("import", str(tmp_path), typed="2\ny\ny\n")
    assert (daemon.body()["choice"], daemon.body()["unshown"]) == ("trusted", ["/n/board.html"])
