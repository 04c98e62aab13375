# /// script
# requires-python = ">=3.11,<3.15"
# ///
"""Install or update pkn from this folder, start it, and open its page: `uv run start.py`.

`--assistants` adds what `pkn mcp` needs, and updates keep it. Further words go to `pkn up`.
This is a script because the shells share no way to join two commands, and do not find
`pkn` before a new terminal is opened.
"""

from __future__ import annotations

import os
import re
import subprocess
import sys
from pathlib import Path

PYTHONS = ">=3.11,<3.15"
"""These have all wheels on every system. uv downloads one if the machine has none."""
INSTALL = ("--reinstall-package=pknd", "--no-build", "--no-binary-package=pknd", "--compile-bytecode")
ASSISTANTS = "--assistants"
OLDEST_UV_ON_WINDOWS = (0, 12, 4)
"""With an older one, each login opens a console."""


def main(words: list[str]) -> int:
    uv = os.environ.get("UV")
    if uv is None:
        sys.exit("this needs uv (https://docs.astral.sh/uv/); run it with: uv run start.py")
    # The environment of this script lies in uv's cache, so nothing lasting may depend on it.
    os.environ.pop("VIRTUAL_ENV", None)
    paths = [one for one in os.get_exec_path() if Path(one) != Path(sys.executable).parent]
    os.environ["PATH"] = os.pathsep.join(paths)

    # Without --upgrade, the libraries that read strangers' files would never get their fixes.
    options = ["--python", PYTHONS, "--upgrade", *INSTALL]
    if os.name == "nt":  # noqa: TID251 - pkn is not installed yet
        if tuple(map(int, re.findall(r"\d+", _asked(uv, "--version"))[:3])) < OLDEST_UV_ON_WINDOWS:
            sys.exit("pkn needs uv 0.12.4 or newer on Windows; first run: uv self update")
        # Windows deletes all that the Microsoft Store's Python has written when that is uninstalled.
        options.append("--managed-python")
    source = str(Path(__file__).resolve().parent)
    receipt = Path(_asked(uv, "tool", "dir"), "pknd", "uv-receipt.toml")
    if ASSISTANTS in words or (receipt.is_file() and '["assistants"]' in receipt.read_text("utf-8")):
        source += "[assistants]"
    folder = Path(_asked(uv, "tool", "dir", "--bin"))
    pkn = str(folder / "pkn")
    try:
        # A running daemon would mix old and new code, and Windows cannot replace its files.
        subprocess.run([pkn, "down"], capture_output=True)
    except OSError:
        print("Installing pkn. This takes a minute.", flush=True)
    # Or uv would tell the user to change PATH, which is done below.
    env = {**os.environ, "PATH": os.pathsep.join((*paths, str(folder)))}
    if subprocess.run([uv, "tool", "install", *options, source], env=env).returncode:
        sys.exit("pkn was not installed; the lines above say why. `pkn up` starts an earlier installation")
    if folder.resolve() not in (Path(one).resolve() for one in paths):
        is_added = subprocess.run([uv, "tool", "update-shell"], capture_output=True).returncode == 0
        print("New terminals know the command pkn." if is_added else f"The command is {pkn}", flush=True)
    return subprocess.run([pkn, "up", "--web", *(word for word in words if word != ASSISTANTS)]).returncode


def _asked(uv: str, *words: str) -> str:
    return subprocess.check_output([uv, "--color=never", *words], encoding="utf-8").strip()


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
