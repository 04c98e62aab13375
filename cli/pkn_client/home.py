"""Location of the home, by the same rule as the daemon's."""

from __future__ import annotations

import os
import sys
from pathlib import Path

from pkn_client.system import user_id
from pkn_protocol.control.socket_rules import socket_path

_USUAL_FOLDERS = {"linux": "~/.local/share/pkn", "darwin": "~/Library/Application Support/pkn"}


def home_folder(given: str | None) -> Path:
    """Return `--home`, else PKN_HOME, else the platform's data folder; absolute, with links resolved."""
    chosen = given or os.environ.get("PKN_HOME") or _data_folder()
    return Path(os.path.realpath(Path(chosen).expanduser()))


def _data_folder() -> str:
    # Loading platformdirs takes a tenth of a command's time, and most homes are in the usual place.
    usual = _USUAL_FOLDERS.get(sys.platform)
    if usual is not None and "XDG_DATA_HOME" not in os.environ and os.path.isdir(os.path.expanduser(usual)):  # noqa: PTH111, PTH112
        return usual
    from platformdirs import user_data_dir

    return user_data_dir("pkn", appauthor=False)


def control_socket(home: Path) -> Path:
    """Return the socket on which the daemon of a home listens for commands."""
    return Path(socket_path(str(home), user_id()))
