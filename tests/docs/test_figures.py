"""The manual's figures are those that the benchmarks wrote."""

import re
import shutil
import sys
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace

import pytest

from bench.__main__ import BY_NAME, DEFAULT
from bench.report import RESULTS, Figure, Run
from bench.runner import measure
from tools.docs.figures import main
from tools.docs.headlines import TABLES, list_headlines

ROOT = Path(__file__).resolve().parents[2]
PAGES = ("README.md", "docs/performance.md")


@pytest.fixture
def checkout(tmp_path):
    shutil.copytree(RESULTS, tmp_path / "bench/results")
    (tmp_path / "docs").mkdir()
    for page in PAGES:
        shutil.copy(ROOT / page, tmp_path / page)
    assert main(tmp_path, check=False) == 0
    return tmp_path


@pytest.fixture
def run_benchmark(checkout, monkeypatch):
    """Run a benchmark in the checkout, with given figures in place of minutes of measuring."""
    monkeypatch.setattr("bench.runner.TRIALS", checkout / "build")
    monkeypatch.setattr("bench.runner.RESULTS", checkout / "bench/results")

    def run(name, figures):
        monkeypatch.setitem(sys.modules, f"bench.{name}", SimpleNamespace(run=lambda: figures))
        assert measure(name) == 0

    return run


def test_each_benchmark_has_a_row_and_each_shown_one_its_command():
    rows = re.findall(r"^\| \[?`(\w+)`", (ROOT / "bench/README.md").read_text("utf-8"), re.MULTILINE)
    assert {*DEFAULT, *BY_NAME} <= set(rows)
    commands = re.findall(r"`python -m bench (\w+)`", (ROOT / "docs/performance.md").read_text("utf-8"))
    assert set(commands) == set(filter(list_headlines, (*DEFAULT, *BY_NAME)))


def test_each_figure_stands_once_and_readme_only_repeats_some():
    runs = {path.stem: Run.read(path) for path in RESULTS.glob("*.json")}
    rows = [row for name, table in TABLES.items() if name != "headlines" for row in table]
    figures = {id(row.find_in(runs[row.benchmark].figures)) for row in rows}
    assert len(figures) == len(rows)
    assert set(TABLES["headlines"]) <= set(rows)


def test_a_run_that_the_manual_does_not_show_leaves_the_check_passing(checkout, run_benchmark):
    run_benchmark("releases", [Figure("a query", 1, "ms")])
    assert main(checkout, check=True) == 0


def test_only_a_run_with_all_the_manuals_rows_renews_them(checkout, run_benchmark, capsys):
    figures = [replace(figure, value=98765) for figure in Run.read(RESULTS / "answers.json").figures]
    run_benchmark("answers", [figure for figure in figures if "recollq" not in figure.comparison])
    assert 'lacks "`pkn query` among 10,000 notes' in capsys.readouterr().out
    assert main(checkout, check=True) == 0
    run_benchmark("answers", figures)
    assert main(checkout, check=False) == 0
    assert "98,765 ms" in (checkout / "README.md").read_text("utf-8")


def test_a_new_run_fails_the_check_until_all_pages_have_its_figures_and_version(checkout):
    path = checkout / "bench/results/answers.json"
    run = Run.read(path)
    replace(run, version="7.7.7", figures=[replace(figure, value=98765) for figure in run.figures]).write(
        path
    )
    assert main(checkout, check=True) == 1
    assert main(checkout, check=False) == main(checkout, check=True) == 0
    for page in PAGES:
        text = (checkout / page).read_text("utf-8")
        assert "98,765 ms" in text
        assert len(re.findall(r"pkn (?:[\d.]+ and )*7\.7\.7 on ", text)) == 1


@pytest.mark.parametrize("page", PAGES)
def test_a_figure_that_was_changed_by_hand_fails_the_check(checkout, page, capsys):
    path = checkout / page
    path.write_text(path.read_text("utf-8").replace("recollq: ", "recollq: 1"), "utf-8")
    assert main(checkout, check=True) == 1
    assert f"{page} differs" in capsys.readouterr().err


def test_a_table_without_results_and_results_without_a_table_are_named(checkout, capsys):
    (checkout / "bench/results/bulk.json").rename(checkout / "bench/results/other.json")
    assert main(checkout, check=True) == 1
    problems = capsys.readouterr().err
    assert "python -m bench bulk" in problems and "other.json" in problems
