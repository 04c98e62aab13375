"""The options with which a daemon runs again after a restart, a repair or an update."""

from __future__ import annotations

import json
from pathlib import Path

from pkn_cli.context import App
from pkn_cli.offline import settings_offline
from pkn_cli.service.manager import installed
from pkn_protocol.control.status import SETTINGS, SettingSource


def last_options(app: App, *, for_up: bool = False) -> list[str]:
    """Return the options of the daemon's last start, so that it listens at the same address.

    They are for pknd, unless `for_up`: `pkn up` has no --log-level, and its --name bypasses the service.
    """
    try:
        given = json.loads((app.home / "last-start.json").read_text("utf-8"))
    except (OSError, ValueError):
        return []
    if given and _is_newer(app.home / "config.toml", app.home / "last-start.json"):
        # A later `pkn config set` replaced these options.
        replaced = _settings(app)
        given = {key: value for key, value in given.items() if key not in replaced}
    return _as_options(given, for_up=for_up)


def running_options(app: App) -> list[str]:
    """Return the running daemon's --listen, --no-mdns and --web; none if its service can start it."""
    settings = app.client.call(SETTINGS).settings
    given = {entry.key: entry.value for entry in settings if entry.source is SettingSource.COMMAND_LINE}
    if given.keys() <= {"name", "web"} and installed(app.home):
        return []
    return _as_options(given, for_up=True) + ["--web"] * ("web" in given)


def _as_options(given: dict[str, str], *, for_up: bool) -> list[str]:
    known = {"listen": "--listen"} | ({} if for_up else {"name": "--name", "log_level": "--log-level"})
    chosen = [word for key, option in known.items() if given.get(key) for word in (option, str(given[key]))]
    return [*chosen, "--no-mdns"] if given.get("mdns") == "false" else chosen


def _is_newer(one: Path, other: Path) -> bool:
    return one.exists() and one.stat().st_mtime_ns > other.stat().st_mtime_ns


def _settings(app: App) -> set[str]:
    """Return the names of the settings in the file."""
    shown = settings_offline(app, "list")["settings"]
    return {setting["key"] for setting in shown if setting["source"] == "file"}
