"""README shows the commands' real output."""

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
README = (ROOT / "README.md").read_text("utf-8")

# What differs from run to run: fingerprints, ids, times and ports.
_VARYING = (
    (r"\((?:[a-z]+ ){5}[a-z]+\)", "(WORDS)"),
    (r"\b[0-9A-Za-z]{10}\b", "REF"),
    (r"\b\d+(?:\.\d+)? (?:ms|s|min|minutes? ago)\b|just now", "TIME"),
    (r"127\.0\.0\.1:\d+", "ADDRESS"),
    # The hint of `pkn peers` includes other daemons of this computer.
    (r"(stranger +online.*\n)[^`]*", r"\1"),
)


def lines_of(text: str) -> list[list[str]]:
    """The words of each line without what varies; their order too may follow from ids."""
    for pattern, name in _VARYING:
        text = re.sub(pattern, name, text)
    return [sorted(line.replace(",", " ").split()) for line in text.splitlines()]


def taken_again(python: str = sys.executable) -> str:
    """What the tour prints now; on a loopback of its own where that can be had, for mDNS finds everybody."""
    program = "import runpy, sys; sys.stdout.write(runpy.run_path(sys.argv[1])['page_part']())"
    alone = ["unshare", "--net", "sh", "-c", 'ip link set lo up && exec "$@"', "sh"]
    there = all(map(shutil.which, ("unshare", "ip")))
    if not there or subprocess.run([*alone, "true"], capture_output=True, timeout=20, check=False).returncode:
        alone = []
    done = subprocess.run(
        [*alone, python, "-c", program, str(ROOT / "tools/docs/tour.py")],
        stdout=subprocess.PIPE,
        text=True,
        timeout=110,
        check=True,
    )
    return done.stdout


def tutorial() -> str:
    tour = runpy.run_path(str(ROOT / "tools/docs/tour.py"))
    return README.partition(tour["BEGIN"])[2].partition(tour["END"])[0].strip()


def test_the_tour_prints_what_the_tutorial_shows() -> None:
    assert lines_of(tutorial()) == lines_of(taken_again().strip())


def test_the_search_on_the_first_screen_is_that_of_the_tutorial() -> None:
    search = lines_of(README.partition("```console\n")[2].partition("```")[0])
    transcript = lines_of(tutorial())
    start = transcript.index(search[0])
    assert "query" in search[0]
    assert transcript[start : start + len(search)] == search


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
    assert lines_of(tutorial()) == lines_of(taken_again(python).strip())
