# /// script
# requires-python = ">=3.11,<3.15"
# ///
"""Install or update pkn from this folder, start it, and open its page: `uv run start.py`.

Further words go to `pkn up`. This is a script because the shells share no way to join two commands, and do
not find `pkn` before a new terminal is opened.
"""

from __future__ import annotations

import os
import subprocess
import sys
from pathlib import Path

PYTHONS = ">=3.11,<3.15"
"""These have all wheels on every system. uv downloads one if the machine has none."""
INSTALL = ("--reinstall-package=pknd", "--no-build", "--no-binary-package=pknd", "--compile-bytecode")


def main(words: list[str]) -> int:
    uv = os.environ.get("UV")
    if uv is None:
        sys.exit("this needs uv (https://docs.astral.sh/uv/); run it with: uv run start.py")
    # The environment of this script lies in uv's cache, so nothing lasting may depend on it.
    os.environ.pop("VIRTUAL_ENV", None)
    paths = [one for one in os.get_exec_path() if Path(one) != Path(sys.executable).parent]
    os.environ["PATH"] = os.pathsep.join(paths)

    asked = subprocess.check_output([uv, "tool", "dir", "--bin", "--color=never"], encoding="utf-8")
    folder = Path(asked.strip())
    pkn = str(folder / "pkn")
    try:
        # A running daemon would mix old and new code, and Windows cannot replace its files.
        subprocess.run([pkn, "down"], capture_output=True)
    except OSError:
        print("Installing pkn. This takes a minute.", flush=True)
    source = str(Path(__file__).resolve().parent)
    # Or uv would tell the user to change PATH, which is done below.
    env = {**os.environ, "PATH": os.pathsep.join((*paths, str(folder)))}
    if subprocess.run([uv, "tool", "install", "--python", PYTHONS, *INSTALL, source], env=env).returncode:
        sys.exit("pkn was not installed; the lines above say why. `pkn up` starts an earlier installation")
    if folder.resolve() not in (Path(one).resolve() for one in paths):
        is_added = subprocess.run([uv, "tool", "update-shell"], capture_output=True).returncode == 0
        print("New terminals know the command pkn." if is_added else f"The command is {pkn}", flush=True)
    return subprocess.run([pkn, "up", "--web", *words]).returncode


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
