"""Questions and notices about the settings that tell other people something about the user."""

from __future__ import annotations

import sys

import click

from pkn_cli.context import App
from pkn_cli.failures import Failure
from pkn_cli.output.command_hints import typed
from pkn_cli.output.rare_hints import claim_notice
from pkn_cli.output.terminal import can_ask, is_terminal
from pkn_protocol.consents import CONSENTS
from pkn_protocol.control.status import SET_SETTING, STATUS, OpenConsent, SettingRequest, Status


def ask_consents(app: App, status: Status | None = None, *, may_ask: bool = True) -> None:
    """Ask for each consent that is off for want of an answer."""
    # A script that reads the output may run on a terminal, and did not stop here before the upgrade.
    if not (may_ask and can_ask() and is_terminal(sys.stdout)):
        return
    for consent in _list_open_consents(app, status):
        if not consent.is_on:
            app.note(f"{consent.text} {consent.details}")
            is_on = click.confirm("Allow that?", err=True)
            app.client.call(SET_SETTING.of(consent.setting), SettingRequest(str(is_on).lower()))
            app.note(offer_opposite(consent.setting, is_on))
            claim_notice(app.home, consent.setting)


def note_consents(app: App, status: Status | None = None) -> None:
    """Mention each open consent once. Call it after the command's result."""
    for consent in _list_open_consents(app, status):
        if claim_notice(app.home, consent.setting):
            verb = "stop" if consent.is_on else "allow"
            app.note(f"{consent.text} More, and how to {verb} it: {typed('config get {}', consent.setting)}")


def offer_opposite(setting: str, is_on: bool) -> str:
    verb, value = ("stop", "false") if is_on else ("allow", "true")
    return f"To {verb} it: {typed('config set {} {}', setting, value)}"


def _list_open_consents(app: App, status: Status | None) -> tuple[OpenConsent, ...]:
    """List all open consents of `status`. Without it, fetch those that a new friend or team makes matter."""
    if status is not None:
        return status.consents
    due = {setting for setting, consent in CONSENTS.items() if consent.occasion == "friend"}
    try:
        consents = () if app.json else app.client.call(STATUS).consents
    except Failure:
        # A notice must not fail the command. The next command shows it.
        return ()
    return tuple(consent for consent in consents if consent.setting in due)
