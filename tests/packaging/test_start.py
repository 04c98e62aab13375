"""README's one line, run for a user who has nothing but uv."""

from __future__ import annotations

import json
import os
import shutil
import subprocess
import sys
import urllib.request
from pathlib import Path

import pytest

REPOSITORY = Path(__file__).resolve().parents[2]
LINE = "uv run start.py"
QUIET = "--listen 127.0.0.1:0 --no-mdns"


@pytest.mark.long
@pytest.mark.timeout(900)
def test_one_line_installs_for_good_and_ends_in_the_browser(tmp_path):
    assert LINE in (REPOSITORY / "README.md").read_text("utf-8").splitlines()[:20]
    home, tools, download = tmp_path / "a user", tmp_path / "tools", tmp_path / "pkn (1)"
    # Wine's drive Z in build/ is a link to the whole disk.
    left_out = shutil.ignore_patterns(
        ".*", "__pycache__", "tests", "bench", "build", "collections", "node_modules"
    )
    shutil.copytree(REPOSITORY, download, ignore=left_out)
    home.mkdir()
    tools.mkdir()
    (tools / "uv").symlink_to(Path(sys.executable).with_name("uv"))
    (tools / "python3").symlink_to(Path(sys.executable).resolve())
    for name, script in {"browser": 'echo "$1" > "$HOME/opened"', "systemctl": "", "loginctl": ""}.items():
        (tools / name).write_text(f"#!/bin/sh\n{script}\n")
        (tools / name).chmod(0o755)
    passed = ("SSL_", "NODE_EXTRA_CA", "NPM_CONFIG_", "UV_DEFAULT_INDEX", "UV_INDEX", "HTTPS_PROXY")
    env = {name: value for name, value in os.environ.items() if name.upper().startswith(passed)}
    env |= {"HOME": str(home), "PATH": f"{tools}:/usr/bin:/bin", "BROWSER": "browser", "SHELL": "/bin/bash"}

    def typed(line: str, folder: Path = home) -> str:
        done = subprocess.run(["bash", "-c", line], cwd=folder, env=env, capture_output=True, text=True)
        assert done.returncode == 0, done.stderr
        return done.stdout

    def shown() -> str:
        opener = urllib.request.build_opener(urllib.request.HTTPCookieProcessor())
        with opener.open((home / "opened").read_text().strip(), timeout=60) as page:
            return str(page.read().decode())

    pkn = ". ~/.bashrc; pkn"
    try:
        for words in ("--assistants", ""):
            typed(f"{LINE} {words} {QUIET}", download)
            assert "Welcome to pkn" in shown()
            assert list(home.glob(".local/share/uv/tools/pknd/lib/*/site-packages/mcp"))
        assert json.loads(typed(f"{pkn} status --json"))["name"] == ""
        shutil.rmtree(download)
        typed(f"uv cache clean; {pkn} down; pkn up --web {QUIET}")
        assert "Welcome to pkn" in shown()
        typed(f"{pkn} config set name Ada; pkn service install")
        [unit] = home.glob(".config/systemd/user/*.service")
        assert "/uv/tools/pknd/bin/python" in unit.read_text()
        unit.unlink()
    finally:
        typed("~/.local/bin/pkn down || true")
