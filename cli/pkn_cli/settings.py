"""Reading and changing of settings, with or without a running daemon."""

import os
from typing import Any

from pkn_cli.client import JsonObject
from pkn_cli.context import App
from pkn_cli.failures import NotRunning
from pkn_protocol.control.routes import Route
from pkn_protocol.control.status import Setting, SettingRequest


def request_settings(
    app: App, route: Route[Any, Any], action: str, *arguments: str
) -> tuple[JsonObject, bool]:
    """Send a settings request to the daemon, or apply it to the settings file if no daemon runs.

    Return the reply, and whether a daemon runs.
    """
    try:
        return app.client.json(route.of(*arguments[:1]), *map(SettingRequest, arguments[1:])), True
    except NotRunning:
        from pkn_cli.offline import settings_offline

        return settings_offline(app, action, *arguments), False


def warn_of_setting(app: App, setting: Setting) -> None:
    """Print the alerts of a changed setting, and whether a variable will undo the change."""
    for alert in setting.alerts:
        app.tell(f"pkn: {alert.text}; {alert.next}")
    if (variable := f"PKN_CONFIG_{setting.key.upper()}") in os.environ:
        app.note(f"the variable {variable} overrides this at the next start")
