"""Questions and notices about the settings that tell other people something about the user."""

from __future__ import annotations

import sys

import click

from pkn_cli.context import App
from pkn_cli.failures import Failure
from pkn_cli.output.command_hints import typed
from pkn_cli.output.rare_hints import claim_notice
from pkn_cli.output.terminal import can_ask, is_terminal
from pkn_protocol.control.status import SET_SETTING, STATUS, SettingRequest, Status


def settle_consents(app: App, status: Status | None = None, *, may_ask: bool = True) -> None:
    """Ask for each consent that is off for want of an answer, and mention each other one once."""
    try:
        consents = () if app.json else (status or app.client.call(STATUS)).consents
    except Failure:
        # A notice must not fail the command. The next command shows it.
        return
    for consent in consents:
        # A script that reads the output may run on a terminal, and did not stop here before the upgrade.
        if not consent.is_on and may_ask and can_ask() and is_terminal(sys.stdout):
            app.note(f"{consent.text} {consent.details}")
            is_on = click.confirm("Allow that?", err=True)
            app.client.call(SET_SETTING.of(consent.setting), SettingRequest(str(is_on).lower()))
            app.note(_offer_opposite(consent.setting, is_on))
        elif claim_notice(app.home, consent.setting):
            app.note(f"{consent.text} {_offer_opposite(consent.setting, consent.is_on)}")


def _offer_opposite(setting: str, is_on: bool) -> str:
    verb, value = ("prevent", "false") if is_on else ("allow", "true")
    return f"To {verb} that: {typed('config set {} {}', setting, value)}"
