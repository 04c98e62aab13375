"""`pkn service`."""

from __future__ import annotations

import click

from pkn_cli.command import DefaultGroup
from pkn_cli.context import App, typed
from pkn_cli.failures import Failure
from pkn_cli.service.manager import Manager, daemon_command, errors_file, manager_of
from pkn_client.process import daemon_process


@click.group("service", cls=DefaultGroup, default="show")
def service() -> None:
    """Start your daemon whenever you log in.

    With the service installed, pkn up and pkn down start and stop it, and the system starts it again after a
    crash.
    """


@service.command(
    "show", prints="whether the service is installed, and its file.", examples=["pkn service show"]
)
def show(app: App) -> None:
    """Show whether the service is installed."""
    _show(app, manager_of(app.home))


@service.command("install", prints="the service's file.", examples=["pkn service install"])
def install(app: App) -> None:
    """Install the service, and start your daemon.

    It is a unit of your own systemd on Linux, a launch agent on macOS, and a shortcut in the Startup folder
    on Windows. It needs no administrator. A daemon that is already running continues as it is. The service
    takes over at its next start.
    """
    manager = manager_of(app.home)
    if not app.home.is_dir():
        raise Failure("not-found", f"there is no home in {app.home} yet", f"make it with: {typed('up')}")
    manager.install(daemon_command(app.home), errors_file(app.home))
    if daemon_process(app.home) is None:
        from pkn_cli.starting import start_daemon

        start_daemon(app, [])
    _show(app, manager)
    if manager.file.suffix == ".service":
        app.note("to run it also while you are logged out: loginctl enable-linger")
    elif manager.file.suffix == ".plist":
        app.note(f"macOS may deny a service the local network and your folders; {typed('doctor')} tells")


@service.command("remove", prints="that the service is not installed.", examples=["pkn service remove"])
def remove(app: App) -> None:
    """Remove the service.

    A running daemon continues until pkn down.
    """
    manager = manager_of(app.home)
    if manager.file.exists():
        manager.remove()
    _show(app, manager)


def _show(app: App, manager: Manager) -> None:
    here = manager.file.exists()
    if app.json:
        app.print_json({"installed": here, "file": str(manager.file) if here else None})
    elif here:
        app.say(f"pknd starts whenever you log in: {manager.file}")
    else:
        app.say(f"pknd starts only when you type {typed('up')}")
