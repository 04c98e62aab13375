"""README and the tour show the commands' real output."""

from __future__ import annotations

import re
import runpy
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from tests.support.wheel import wheel

__all__ = ["wheel"]

ROOT = Path(__file__).resolve().parents[2]

# What is another at every run: keys, ids, fingerprints, ports, times, sizes of a database.
_VARYING = (
    (r"did:key:z6Mk\w+", "KEY"),
    (r"\((?:[a-z]+ ){5}[a-z]+\)", "(WORDS)"),
    (r"(fingerprint +)(?:[a-z]+ ){5}[a-z]+", r"\1WORDS"),
    (r"bafyrei\w+", "CID"),
    (r"\b[0-9a-f]{12}(?:[0-9a-f]{52})?\b", "DEVICE"),
    (r"\b[0-9A-Za-z]{10}\b", "REF"),
    (r"\d{4}-\d\d-\d\d \d\d:\d\d", "DATE"),
    (r"\b\d+(?:\.\d+)? (?:ms|s|min|minutes? ago)\b|just now", "TIME"),
    (r"127\.0\.0\.1:\d+", "ADDRESS"),
    (r"process \d+", "PROCESS"),
    (r"in \d+ records", "in RECORDS"),
    (r"[\d.]+ [kM]?B (of yours|for others)", r"SIZE \1"),
    (r"at most \d+ [GM]B", "AT MOST"),
    (r"home +/\S+", "home HOME"),
)


def lines_of(text: str) -> list[list[str]]:
    """The words of each line without what varies; their order too may follow from ids."""
    for pattern, name in _VARYING:
        text = re.sub(pattern, name, text)
    return [sorted(line.replace(",", " ").split()) for line in text.splitlines()]


def taken_again(page: str, python: str = sys.executable) -> str:
    """What the tour prints now; on a loopback of its own where that can be had, for mDNS finds everybody."""
    program = "import runpy, sys; sys.stdout.write(runpy.run_path(sys.argv[1])['page_part'](sys.argv[2]))"
    alone = ["unshare", "--net", "sh", "-c", 'ip link set lo up && exec "$@"', "sh"]
    there = all(map(shutil.which, ("unshare", "ip")))
    if not there or subprocess.run([*alone, "true"], capture_output=True, timeout=20, check=False).returncode:
        alone = []
    done = subprocess.run(
        [*alone, python, "-c", program, str(ROOT / "tools/docs/tour.py"), page],
        stdout=subprocess.PIPE,
        text=True,
        timeout=110,
        check=True,
    )
    return done.stdout


def shown_in(page: str) -> str:
    tour = runpy.run_path(str(ROOT / "tools/docs/tour.py"))
    return (ROOT / page).read_text("utf-8").partition(tour["BEGIN"])[2].partition(tour["END"])[0].strip()


@pytest.mark.parametrize("page", ["README.md", pytest.param("docs/terminal.md", marks=pytest.mark.slow)])
def test_the_tour_prints_what_its_page_shows(page: str) -> None:
    assert lines_of(shown_in(page)) == lines_of(taken_again(page).strip())


@pytest.mark.long
@pytest.mark.parametrize("source", ["wheel", "git"])
def test_an_installation_outside_the_checkout_plays_the_tour(source, request, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.delenv("PYTHONPATH", raising=False)
    if source == "git":
        subprocess.run(["git", "clone", "--quiet", ROOT, "clone"], check=True)
    package = request.getfixturevalue("wheel") if source == "wheel" else f"git+{tmp_path.as_uri()}/clone"
    uv, python = Path(sys.executable).with_name("uv"), str(tmp_path / ".venv/bin/python")
    subprocess.run([uv, "venv", "--python", sys.executable], check=True)
    subprocess.run([uv, "pip", "install", "--compile-bytecode", "--python", python, package], check=True)
    assert lines_of(shown_in("README.md")) == lines_of(taken_again("README.md", python).strip())
