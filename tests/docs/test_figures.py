"""The manual's figures are those that the benchmarks wrote."""

import re
import shutil
from dataclasses import replace
from pathlib import Path

import pytest

from bench.__main__ import BY_NAME, DEFAULT
from bench.report import RESULTS, Run
from tools.docs.figures import main

ROOT = Path(__file__).resolve().parents[2]
PAGES = ("README.md", "docs/performance.md", "bench/README.md")


@pytest.fixture
def checkout(tmp_path):
    shutil.copytree(RESULTS, tmp_path / "bench/results")
    (tmp_path / "docs").mkdir()
    for page in PAGES:
        shutil.copy(ROOT / page, tmp_path / page)
    assert main(tmp_path, check=False) == 0
    return tmp_path


def test_each_benchmark_has_results():
    assert {path.stem for path in RESULTS.glob("*.json")} == {*DEFAULT, *BY_NAME}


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
        assert re.search(r"pkn ([\d.]+ and )*7\.7\.7 on ", text)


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
