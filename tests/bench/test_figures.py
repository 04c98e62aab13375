"""What benchmarks say of themselves; the measuring itself is `make bench`."""

from __future__ import annotations

import json
import re
from importlib import import_module
from pathlib import Path

import pytest

from bench import documents
from bench.__main__ import BY_NAME, DEFAULT, main
from bench.relevance import ndcg
from bench.report import Figure, despite_failures, median_of
from bench.runner import measure


@pytest.mark.parametrize(
    ("figure", "row"),
    [
        (Figure("start", 1234.5678, "ms"), "| start | 1,235 ms |  |  |"),
        (median_of("start", [1, 3, 9], "s", "Git", [2]), "| start | 3 s | Git: 2 s | 1.50 |"),
        (median_of("start", [0.12345], "s", "Git", []), "| start | 0.123 s |  |  |"),
        (Figure("found", 3, "", beside=("by words", 0)), "| found | 3 | by words: 0 |  |"),
    ],
)
def test_a_row_has_the_figure_beside_its_comparison(figure: Figure, row: str) -> None:
    assert figure.row() == row


def test_a_part_that_fails_loses_no_other_figure(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    def failing():
        yield median_of("before", [1, 2, 3], "s")
        raise OSError("no room")

    monkeypatch.setattr("bench.runner.TRIALS", tmp_path)
    monkeypatch.setattr("bench.runner.RESULTS", tmp_path / "results")
    monkeypatch.setattr("bench.asleep.run", lambda: despite_failures(failing(), [Figure("after", 1, "s")]))
    with pytest.raises(ExceptionGroup) as raised:
        measure("asleep")
    assert raised.group_contains(OSError, match="no room")
    written = json.loads((tmp_path / "asleep-usual.json").read_text("utf-8"))
    assert written["machine"]["processors"] >= 1
    assert [figure["samples"] for figure in written["figures"]] == [[1, 2, 3], []]
    assert not (tmp_path / "results").exists(), "the manual would show half a table"


@pytest.mark.slow
def test_every_benchmark_that_is_named_is_there_and_another_is_told(
    capsys: pytest.CaptureFixture[str],
) -> None:
    assert all(callable(import_module(f"bench.{name}").run) for name in (*DEFAULT, *BY_NAME))
    with pytest.raises(SystemExit, match="2"):
        main(["nonesuch"])
    assert "nonesuch" in capsys.readouterr().err


@pytest.mark.slow
def test_one_that_fails_does_not_stop_the_others(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setenv("PKN_BENCH_GRAPH", str(tmp_path / "missing"))
    monkeypatch.delenv("PKN_BENCH_WIKI", raising=False)
    assert main(["asleep", "wiki"]) == 1
    assert re.search(r"asleep +\d+ s  FAILED\nwiki +\d+ s  skipped\nin all", capsys.readouterr().out)


def test_the_best_order_is_worth_one_and_the_reverse_less() -> None:
    grades = {"a": 3, "b": 1}
    assert ndcg(["a", "b", "c"], grades) == pytest.approx(1.0)
    assert 0 < ndcg(["c", "b", "a"], grades) < 1
    assert ndcg(["c"], {}) == 0.0


@pytest.mark.slow
def test_without_a_collection_the_same_texts_are_made_each_time(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(documents, "FOLDER", tmp_path)
    name, made = documents.texts()
    assert (name, len(made)) == ("made", 1400)
    assert documents.texts() == (name, made)
    assert documents.write_folder(tmp_path / "folder", dict(list(made.items())[:3])) > 0
    assert len(list((tmp_path / "folder").iterdir())) == 3
