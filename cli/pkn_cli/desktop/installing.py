"""The steps that start.py and the setup for Windows share."""

from __future__ import annotations

import json
import os
import sys

from pkn_cli.context import App
from pkn_cli.last_start import last_options
from pkn_cli.service.manager import daemon_command, errors_file, installed
from pkn_cli.starting import stop_patiently
from pkn_client.process import daemon_process
from pkn_system import system


def install(app: App) -> None:
    """Let the icon, invitation files and an existing start at login run this installation."""
    # A click has none of the terminal's variables.
    home = ["--home", str(app.home)] if app.home_option or os.environ.get("PKN_HOME") else []
    # -P: the working folder is that of the invitation, often Downloads.
    system.icon().install([sys.executable, "-P", "-m", "pkn_cli.desktop", *home])
    if service := installed(app.home):
        service.install(daemon_command(app.home), errors_file(app.home))


def options(app: App) -> None:
    """Print, as JSON, what `pkn up` needs to run as the daemon does now; null if none runs."""
    print(json.dumps(last_options(app, for_up=True) if daemon_process(app.home) else None))


def stop(app: App) -> None:
    """Stop the daemon, also one that is still starting."""
    stop_patiently(app)


def remove(app: App) -> None:
    """Stop the daemon, and remove the icon and the start at login. The home stays."""
    stop(app)
    system.icon().remove()
    if service := installed(app.home):
        service.remove()
