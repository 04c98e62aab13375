"""`pkn visible`."""

import click

from pkn_cli.client import read
from pkn_cli.command import DefaultGroup
from pkn_cli.context import App
from pkn_cli.output.amounts import format_time
from pkn_cli.output.command_hints import typed
from pkn_cli.output.tables import print_table
from pkn_cli.settings import request_settings, warn_of_setting
from pkn_protocol.control.status import SET_SETTING, Setting
from pkn_protocol.control.visibility import (
    SET_VISIBILITY,
    TEMPORARY,
    VISIBILITY,
    Visibility,
    VisibilityRequest,
)

_NETWORKS = "the networks that this computer is in or is visible in, each with its router and id."


@click.group("visible", cls=DefaultGroup, default="list")
def visible() -> None:
    """Choose the networks in which strangers see you.

    There, any computer with pkn gets your name and your public items, and appears in pkn peers. Everywhere
    else, and on the internet, only people whom you know or have invited get an answer.
    Other users of this computer see you too, unless you run pkn visible nowhere.
    """


@visible.command("list", prints=_NETWORKS, examples=["pkn visible list"])
def list_networks(app: App) -> None:
    """Show where you are visible, and list the networks."""
    _print_networks(app, app.call_for_result(VISIBILITY))


@visible.command("on", prints=_NETWORKS, examples=["pkn visible on", "pkn visible on 10.8.0.0/24"])
@click.argument("networks", nargs=-1, metavar="[NETWORK]...")
def turn_on(app: App, networks: tuple[str, ...]) -> None:
    """Become visible in this network, whenever you are in it.

    If this computer is in several, NETWORK names one by its range or its id.
    """
    _print_networks(app, app.call_for_result(SET_VISIBILITY, VisibilityRequest(True, networks)))


@visible.command("off", prints=_NETWORKS, examples=["pkn visible off", "pkn visible off 192.168.1.0/24"])
@click.argument("networks", nargs=-1, metavar="[NETWORK]...")
def turn_off(app: App, networks: tuple[str, ...]) -> None:
    """Stop being visible in this network, or in the one with this range or id."""
    _print_networks(app, app.call_for_result(SET_VISIBILITY, VisibilityRequest(False, networks)))


@visible.command("nowhere", prints=_NETWORKS, examples=["pkn visible nowhere"])
def hide_everywhere(app: App) -> None:
    """Be visible in no network, and stop announcing this computer.

    This sets hidden to true. Your chosen networks are remembered.
    """
    _set_hidden(app, "true")


@visible.command("everywhere", prints=_NETWORKS, examples=["pkn visible everywhere"])
def show_everywhere(app: App) -> None:
    """Be visible in every network, and on the internet.

    This sets hidden to false. Your chosen networks are remembered.
    """
    _set_hidden(app, "false")


@visible.command("automatic", prints=_NETWORKS, examples=["pkn visible automatic"])
def follow_choices(app: App) -> None:
    """Be visible only in the networks that you have chosen.

    This sets hidden to automatic, its default.
    """
    _set_hidden(app, "automatic")


def _set_hidden(app: App, value: str) -> None:
    # Also without a daemon, so that the user can hide before pkn starts.
    reply, is_running = request_settings(app, SET_SETTING, "set", "hidden", value)
    warn_of_setting(app, read(Setting, reply))
    if is_running:
        _print_networks(app, app.call_for_result(VISIBILITY))
    else:
        app.say(f"hidden = {app.read_result(Setting, reply).value}")


def _print_networks(app: App, visibility: Visibility) -> None:
    rows = [
        [
            network.addresses,
            "no" if network.chosen is None else f"since {format_time(network.chosen)}",
            "yes" if network.here else "no",
            network.router or "-",
            network.id,
        ]
        for network in visibility.networks
    ]
    is_automatic = visibility.hidden is None
    if rows:
        print_table(
            ["network", "visible" if is_automatic else "chosen", "here", "router", "id"], rows, flexible=1
        )
    if not is_automatic:
        where = "nowhere" if visibility.hidden else "everywhere, the internet too"
        app.note(f"you are visible {where}; to go by your chosen networks: {typed('visible automatic')}")
    elif rows:
        app.note("strangers see you only in the networks that you have chosen")
    else:
        app.note("strangers see you in no network, since pkn listens in none")
    for network in visibility.networks:
        if network.temporary and is_automatic:
            app.note(f"you are visible in {network.addresses} {TEMPORARY}")
