"""Messages about leads: friends' friends, whose public summaries pkn keeps for searches.

For leads to work, pkn tells the user's friends and colleagues who the user's friends are. A new user gets a
notice of this. A user who has upgraded is asked first.
"""

from __future__ import annotations

import sys

import click

from pkn_cli.context import App
from pkn_cli.failures import Failure
from pkn_cli.output.amounts import count
from pkn_cli.output.command_hints import typed
from pkn_cli.output.piped import wording
from pkn_cli.output.rare_hints import claim_notice
from pkn_cli.output.terminal import can_ask, is_terminal
from pkn_protocol.control.status import (
    GIVE_LEADS,
    GIVE_LEADS_WARNING,
    SET_SETTING,
    STATUS,
    LeadsState,
    SettingRequest,
    Status,
)

_WHO_LEARNS_WHAT = "your friends and small teams which of your friends publish"


def show_leads_notice(app: App, status: Status | None = None, *, may_ask: bool = True) -> None:
    """Tell a new user once that pkn reveals who the user's friends are to friends and colleagues.

    A user who has upgraded from an earlier release is asked for consent instead. If only a script has
    received the notice so far, it is shown once more on a terminal.
    """
    leads = None if app.json else _fetch_leads_state(app, status)
    if leads is None or not leads.is_default:
        return
    # A script that reads the output may run on a terminal, and did not stop here before the upgrade.
    if leads.gives is None and may_ask and can_ask() and is_terminal(sys.stdout):
        app.note(f"pkn can name your friends to others. {GIVE_LEADS_WARNING}")
        answer = "true" if click.confirm("Name your friends?", err=True) else "false"
        app.client.call(SET_SETTING.of(GIVE_LEADS), SettingRequest(answer))
        opposite_answer = "false" if answer == "true" else "true"
        app.note(f"to change it: {typed('config set {} {}', GIVE_LEADS, opposite_answer)}")
    elif claim_notice(app.home, GIVE_LEADS):
        if leads.gives:
            app.note(
                f"pkn tells {_WHO_LEARNS_WHAT}; to prevent that: {typed('config set {} false', GIVE_LEADS)}"
            )
        else:
            app.note(
                f"pkn can tell {_WHO_LEARNS_WHAT}; to allow that: {typed('config set {} true', GIVE_LEADS)}"
            )


def _fetch_leads_state(app: App, status: Status | None) -> LeadsState | None:
    try:
        return (status or app.client.call(STATUS)).leads
    except Failure:
        # A notice must not fail the command. The next command shows it.
        return None


def leads_line(leads: LeadsState | None) -> str:
    if leads is None or not leads.summaries:
        return ""
    return wording(
        "searches also find {items} by {people}",
        items=count(leads.summaries, "public item"),
        summaries=count(leads.summaries, "summary", "summaries"),
        people=count(leads.people, wording("friend's friend"), wording("friends' friends")),
    )
