"""`pkn config`: list, get, set, unset, recognise-again."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path
from typing import Any

import click

from pkn_cli import options
from pkn_cli.client import JsonObject
from pkn_cli.command import DefaultGroup
from pkn_cli.context import App
from pkn_cli.failures import NotRunning
from pkn_cli.output.advised import typed
from pkn_cli.output.amounts import count
from pkn_cli.output.foreign import sanitized
from pkn_cli.output.meaning import wait_for_model
from pkn_cli.output.tables import print_table
from pkn_cli.output.terminal import can_ask, clip, columns
from pkn_protocol.control import recognition
from pkn_protocol.control.meaning import MODEL_BYTES, OFF
from pkn_protocol.control.routes import Route
from pkn_protocol.control.status import (
    SET_SETTING,
    SETTING,
    SETTINGS,
    UNSET_SETTING,
    Setting,
    SettingRequest,
    Settings,
)

# Limit on a terminal, which leaves room for the meaning. `pkn config get` shows the whole value.
_VALUE_COLUMNS = 24


@click.group("config", cls=DefaultGroup, default="list")
def config() -> None:
    """Show and change settings.

    If no daemon runs, the command reads and changes the settings file.
    """


@config.command(
    "list",
    prints="a table of settings: name, value, source and meaning.",
    examples=["pkn config list"],
)
def list_settings(app: App) -> None:
    """List all settings."""
    reply, _ = _ask(app, SETTINGS, "list")
    print_table(
        ["setting", "value", "from", "meaning"],
        [
            [
                one.key,
                clip(one.value, _VALUE_COLUMNS) if columns() else one.value,
                one.source.value,
                one.meaning,
            ]
            for one in app.result(Settings, reply).settings
        ],
        flexible=3,
    )


@config.command("get", prints="the value alone.", examples=["pkn config get default_audience"])
@click.argument("key")
def get_setting(app: App, key: str) -> None:
    """Show one setting."""
    reply, _ = _ask(app, SETTING, "get", key)
    app.say(sanitized(app.result(Setting, reply).value))


@config.command(
    "set", prints="the setting with its new value.", examples=["pkn config set default_audience public"]
)
@click.argument("key")
@click.argument("value")
def set_setting(app: App, key: str, value: str) -> None:
    """Change a setting."""
    models = {"meaning": (OFF, *MODEL_BYTES), "speech_model": (*recognition.MODEL_BYTES,)}.get(key)
    if models and value.lower() not in ("", *models) and Path(value).is_dir():
        value = str(Path(value).resolve())
    _show_changed(app, *_ask(app, SET_SETTING, "set", key, value))


@config.command(
    "unset", prints="the setting with its default value.", examples=["pkn config unset default_audience"]
)
@click.argument("key")
def unset_setting(app: App, key: str) -> None:
    """Reset a setting to its default."""
    _show_changed(app, *_ask(app, UNSET_SETTING, "unset", key))


@config.command(
    "recognise-again",
    prints="the number of files that will be recognised again.",
    examples=["pkn config recognise-again", "pkn config recognise-again letter.pdf"],
)
@click.argument("item", required=False)
@click.option("--all", "everything", is_flag=True, help="All files that this machine recognises.")
@click.option("--decline", is_flag=True, help="Keep the words as they are, and end the offer in pkn status.")
@options.yes("Also files older than an erasure of words in their team, and scans without a language pack.")
def recognise_again(app: App, item: str | None, everything: bool, decline: bool, yes: bool) -> None:
    """Recognise scans and recordings again.

    Without ITEM or --all, it takes the files that were read with another language, model or version of pkn,
    and those that wait for your yes.
    Corrections stay. A file in which an admin has erased words is never recognised again.
    """
    if item and everything:
        raise click.UsageError("give either ITEM or --all")
    done = app.answer(recognition.AGAIN, request := recognition.AgainRequest(item, everything, decline, yes))
    files, notes = done.files, done.notes
    while done.warning:
        if app.json or not can_ask():
            app.warn(f"{done.warning}. To recognise these files too, add --yes")
            break
        app.warn(done.warning)
        if not click.confirm("Recognise these again?", err=True):
            break
        done = app.answer(recognition.AGAIN, replace(request, confirmed=True, warning_id=done.warning_id))
        files, notes = done.files + (0 if everything else files), (*notes, *done.notes)
    app.say(f"{count(files, 'file')} will be recognised again")
    for note in dict.fromkeys(notes):
        app.note(note)


def _ask(app: App, route: Route[Any, Any], act: str, *words: str) -> tuple[JsonObject, bool]:
    """Ask the daemon, or the settings file if none runs. Return the reply, and whether a daemon runs."""
    try:
        return app.client.json(route.of(*words[:1]), *map(SettingRequest, words[1:])), True
    except NotRunning:
        from pkn_cli.offline import settings_offline

        return settings_offline(app, act, *words), False


def _show_changed(app: App, reply: JsonObject, running: bool) -> None:
    setting = app.result(Setting, reply)
    app.say(f"{sanitized(setting.key)} = {sanitized(setting.value)}")
    for alert in setting.alerts:
        app.note(f"pkn: {alert.text}; {alert.next}")
    if setting.key == "meaning" and running:
        wait_for_model(app)
    if setting.key == "recognise" and setting.value != recognition.OFF:
        app.note(f"{recognition.READERS}; {typed('status')} shows the progress, and any missing program")
    if setting.key in ("scan_languages", "speech_model"):
        app.note(f"earlier files keep their words; to read them again: {typed('config recognise-again')}")
    if setting.needs_restart and running:
        app.note(f"the new value applies from the next start on: {typed('restart')}")
