"""The program installs from wheels alone, on a machine without a compiler."""

from __future__ import annotations

import json
import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from tests.support.harness import Node, running

REPOSITORY = Path(__file__).resolve().parents[2]
NEWEST_MINOR = 20


def _pythons() -> list[str]:
    """One Python of each supported version on this machine, those of pyenv included, and the system's own."""
    pyenv = Path(os.environ.get("PYENV_ROOT", Path.home() / ".pyenv")) / "versions"
    found = {sys.version_info[:2]: sys.executable}
    for minor in range(11, NEWEST_MINOR):
        on_path = shutil.which(f"python3.{minor}")
        for path in filter(None, (on_path, *map(str, pyenv.glob(f"3.{minor}.*/bin/python3.{minor}")))):
            # A shim of pyenv may stand for a version that is switched off.
            if subprocess.run([path, "-c", ""], capture_output=True).returncode == 0:
                found.setdefault((3, minor), path)
    # Mostly an earlier release of its version, with faults that later ones have mended.
    system, check = "/usr/bin/python3", "import sys; sys.exit(sys.version_info < (3, 11))"
    is_supported = shutil.which(system) and subprocess.run([system, "-c", check]).returncode == 0
    return [*found.values(), *([system] if is_supported else [])]


@pytest.fixture(scope="module")
def wheel(tmp_path_factory: pytest.TempPathFactory) -> Path:
    folder = tmp_path_factory.mktemp("wheel")
    build = [
        "wheel",
        "--quiet",
        "--no-deps",
        "--no-build-isolation",
        "--wheel-dir",
        str(folder),
        str(REPOSITORY),
    ]
    subprocess.run([sys.executable, "-m", "pip", *build], check=True, timeout=110)
    [built] = folder.glob("*.whl")
    return built


@pytest.mark.timeout(600)
@pytest.mark.parametrize("python", _pythons())
def test_an_installation_needs_no_compiler(python: str, wheel: Path, tmp_path: Path) -> None:
    place = tmp_path / "environment"
    uv = Path(sys.executable).with_name("uv")
    subprocess.run([uv, "venv", "--quiet", "--python", python, str(place)], check=True, timeout=60)
    programs = place / "bin"
    # Nothing but the environment's own programs: no cc, no rustc, no pkg-config.
    alone = {**os.environ, "PATH": str(programs), "PYTHONPATH": "", "PKN_HOME": str(tmp_path / "home")}
    install = ["pip", "install", "--quiet", "--python", str(programs / "python"), "--only-binary", ":all:"]
    subprocess.run([uv, *install, str(wheel)], env=alone, check=True, timeout=500)

    assert (place / "share" / "man" / "man1" / "pkn.1").exists()

    def pkn(*words: str, text: str = "") -> str:
        done = subprocess.run(
            [programs / "pkn", *words], env=alone, input=text, capture_output=True, text=True, timeout=60
        )
        assert done.returncode == 0, done.stderr
        return done.stdout

    pkn("up", "--name", "Anna", "--listen", "127.0.0.1:0", "--no-mdns")
    try:
        pkn("publish", "-", text="Wheels alone carry this note.\n")
        assert "Wheels alone" in pkn("query", "carry", "--local")
        page = tmp_path / "saved.html"
        page.write_text("<title>Spokes</title><p>They hold the rim.")
        pkn("publish", str(page))
        assert [hit["title"] for hit in json.loads(pkn("query", "rim", "--json"))["hits"]] == ["Spokes"]
        bruno = Node("Bruno", tmp_path)
        with running(bruno):
            bruno.pkn("connect", json.loads(pkn("status", "--json"))["listen"][0])
            assert bruno.pkn("status")["peers_online"] == 1
    finally:
        pkn("down")
