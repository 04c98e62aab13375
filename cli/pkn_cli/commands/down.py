"""`pkn down`."""

from __future__ import annotations

from pkn_cli.command import command
from pkn_cli.context import App
from pkn_cli.starting import stop_daemon


@command("down", prints="whether the daemon has stopped, or was not running.", examples=["pkn down"])
def down(app: App) -> None:
    """Stop your daemon.

    The command returns when the daemon has ended. Everything that you published is on disk.
    """
    pid = stop_daemon(app)
    if app.json:
        app.print_json({"stopped": pid is not None, "pid": pid})
    else:
        app.say("pknd is not running" if pid is None else "pknd has stopped")
