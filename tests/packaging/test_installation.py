"""The program installs from wheels alone, on a machine without a compiler."""

from __future__ import annotations

import json
import os
import re
import shutil
import subprocess
import sys
import tomllib
from importlib.metadata import distributions
from pathlib import Path

import pytest

from tests.support.harness import Node, running
from tests.support.wheel import wheel

pytestmark = pytest.mark.slow

__all__ = ["wheel"]

REPOSITORY = Path(__file__).resolve().parents[2]
NEWEST_MINOR = 20
UV = Path(sys.executable).with_name("uv")
VERSIONS = ("3.11", "3.12", "3.13", "3.14", "3.15")
PLATFORMS = (
    "x86_64-manylinux_2_28",
    "aarch64-manylinux_2_28",
    "aarch64-apple-darwin",
    "x86_64-apple-darwin",
    "x86_64-pc-windows-msvc",
    "aarch64-pc-windows-msvc",
)
NOT_SERVED = {
    ("x86_64-apple-darwin", "3.15"),
    *(("aarch64-pc-windows-msvc", one) for one in VERSIONS if one != "3.14"),
}
"""As docs/reference/installing.md says."""
_TOOLS = (
    "pytest",
    "pytest-asyncio",
    "pytest-timeout",
    "hypothesis",
    "psutil",
    "playwright",
    "axe-playwright-python",
)
_FORMATS = ("tests/protocol/text/test_vectors.py", "tests/protocol/records", "tests/docs/test_readme.py")
_USE = (
    *_FORMATS,
    "tests/pknd/frontends/web/test_pages.py",
    "tests/pknd/frontends/web/test_media.py",
    "tests/pknd/frontends/web/test_sources.py",
    "tests/pknd/formats/media/test_reader.py",
    "tests/pknd/formats/html",
    "tests/search/scenarios/test_other_words.py",
    "tests/cli/test_help.py",
    # It needs the tools that write the manual.
    "--deselect=tests/cli/test_help.py::test_the_command_reference_is_up_to_date",
)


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


@pytest.mark.timeout(600)
def test_an_installation_needs_no_compiler(wheel: Path, tmp_path: Path) -> None:
    _install_and_use(sys.executable, wheel, tmp_path)


def test_the_description_has_no_relative_link(wheel: Path) -> None:
    [package] = distributions(path=[str(wheel)])
    text = package.metadata["Description"]
    assert "pkn up" in text and not re.findall(r"\]\((?!https://).*|^\[.*\]: .*|<(?:a|img) .*", text, re.M)


@pytest.mark.long
def test_the_same_with_each_other_python_of_this_machine(wheel: Path, tmp_path: Path) -> None:
    if not (others := [one for one in _pythons() if one != sys.executable]):
        pytest.skip("this machine has no other Python")
    for number, python in enumerate(others):
        print(python)
        (folder := tmp_path / str(number)).mkdir()
        _install_and_use(python, wheel, folder)


def _install_and_use(python: str, wheel: Path, tmp_path: Path) -> None:
    place = tmp_path / "environment"
    subprocess.run([UV, "venv", "--quiet", "--python", python, str(place)], check=True, timeout=60)
    programs = place / "bin"
    # Nothing but the environment's own programs: no cc, no rustc, no pkg-config.
    alone = {**os.environ, "PATH": str(programs), "PYTHONPATH": "", "PKN_HOME": str(tmp_path / "home")}
    install = ["pip", "install", "--quiet", "--python", str(programs / "python"), "--only-binary", ":all:"]
    subprocess.run([UV, *install, str(wheel)], env=alone, check=True, timeout=500)

    assert (place / "share" / "man" / "man1" / "pkn.1").exists()

    def pkn(*words: str, text: str = "") -> str:
        done = subprocess.run(
            [programs / "pkn", *words], env=alone, input=text, capture_output=True, text=True, timeout=60
        )
        assert done.returncode == 0, done.stderr
        return done.stdout

    pkn("up", "--name", "Anna", "--listen", "127.0.0.1:0", "--no-mdns")
    try:
        if shutil.which("npm"):
            assert list(place.glob("lib/*/site-packages/pknd/frontends/web/static/built/editor.js"))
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


@pytest.mark.long
@pytest.mark.parametrize("platform", PLATFORMS)
def test_each_platform_has_all_wheels(platform: str) -> None:
    for version in VERSIONS:
        if (platform, version) not in NOT_SERVED:
            target = ("--python-platform", platform, "--python-version", version, "--python", sys.executable)
            # start.py installs the tested versions, and never takes the newest Python.
            tested = () if version == VERSIONS[-1] else ("--constraints=requirements/dev.txt",)
            _run(
                UV,
                "pip",
                "compile",
                "pyproject.toml",
                "--extra=assistants",
                "--only-binary=:all:",
                *target,
                *tested,
            )


@pytest.mark.long
@pytest.mark.parametrize("platform", [name for name in PLATFORMS if name != "aarch64-pc-windows-msvc"])
def test_the_tests_need_no_compiler_either(platform: str) -> None:
    for version in VERSIONS:
        if (platform, version) not in NOT_SERVED:
            target = ("--python-platform", platform, "--python-version", version, "--python", sys.executable)
            _run(UV, "pip", "compile", "requirements/dev.txt", "--only-binary=:all:", *target)


@pytest.mark.long
def test_it_works_on_the_newest_python(wheel: Path, tmp_path: Path) -> None:
    python = VERSIONS[-1]
    if shutil.which("micromamba") and not shutil.which(f"python{python}"):
        _run("micromamba", "create", "-y", "-p", tmp_path / "python", "-c", "conda-forge", f"python={python}")
        python = str(tmp_path / "python" / "bin" / "python")
    _test_installed(tmp_path, python, [[wheel]], _USE)


@pytest.mark.long
def test_it_works_with_the_lowest_allowed_versions(wheel: Path, tmp_path: Path) -> None:
    project = tomllib.loads((REPOSITORY / "pyproject.toml").read_text("utf-8"))["project"]
    lowest = ["--resolution=lowest-direct", wheel, *project["dependencies"]]
    _test_installed(tmp_path, VERSIONS[0], [lowest], _USE)


@pytest.mark.long
def test_it_works_with_the_releases_that_intel_macs_get(wheel: Path, tmp_path: Path) -> None:
    _test_installed(
        tmp_path, sys.executable, [[wheel], ["cbor2<6", "cryptography<49"]], _FORMATS, without="_cbor2*.so"
    )


def _test_installed(folder: Path, python: str, installs, tests, without: str | None = None) -> None:
    """Run some tests with another environment, `without` a file of its packages."""
    _run(UV, "venv", "--python", python, folder / "environment")
    inside = folder / "environment" / "bin" / "python"
    for packages in (*installs, _TOOLS):
        _run(UV, "pip", "install", "--python", inside, "--only-binary=:all:", *packages)
    for file in folder.rglob(without) if without else ():
        file.unlink()
    options = ("-q", "--tb=short", "-p", "no:cacheprovider", "-m", "not long")
    _run(inside, "-m", "pytest", *options, *tests)


def _run(*command: str | Path) -> None:
    # With bytecode, and with forks, the many commands start quickly.
    unset = ("PYTHONDONTWRITEBYTECODE", "PKN_NO_FORKS")
    env = {name: value for name, value in os.environ.items() if name not in unset}
    done = subprocess.run(command, cwd=REPOSITORY, env=env, capture_output=True, text=True, timeout=1500)
    assert done.returncode == 0, done.stdout[-6000:] + done.stderr[-2000:]
