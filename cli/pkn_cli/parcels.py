"""Messages about parcels: what a helper keeps for the user's readers, or this helper for others."""

from __future__ import annotations

import sys

import click

from pkn_cli.context import App
from pkn_cli.output.amounts import count, size
from pkn_cli.output.command_hints import typed
from pkn_cli.output.safe_text import sanitized
from pkn_cli.output.terminal import can_ask, is_terminal
from pkn_protocol.amounts import join_with_and
from pkn_protocol.control.status import (
    LEAVE_PARCELS,
    LEAVE_PARCELS_WARNING,
    SET_SETTING,
    ParcelsState,
    SettingRequest,
)


def ask_to_leave_parcels(app: App, parcels: ParcelsState | None, *, may_ask: bool) -> None:
    """Ask the user of an upgraded home for consent, once a helper could keep her parcels."""
    if parcels is None or not parcels.needs_answer:
        return
    helpers = sanitized(join_with_and(parcels.helpers))
    app.note(f"{helpers} can pass on what you write to people who are offline. {LEAVE_PARCELS_WARNING}")
    if may_ask and can_ask() and is_terminal(sys.stdout):
        is_allowed = click.confirm("Leave parcels with your helpers?", err=True)
        app.client.call(SET_SETTING.of(LEAVE_PARCELS), SettingRequest("true" if is_allowed else "false"))
        app.note(
            f"to change it: {typed('config set {} {}', LEAVE_PARCELS, 'false' if is_allowed else 'true')}"
        )
    else:
        app.note(f"to allow that: {typed('config set {} true', LEAVE_PARCELS)}")


def kept_parcels_line(parcels: ParcelsState | None) -> str:
    if parcels is None or not parcels.kept:
        return ""
    kept = count(parcels.kept, "encrypted parcel")
    return f"{kept} for others, {size(parcels.kept_bytes)} (limit {size(parcels.max_bytes)})"
