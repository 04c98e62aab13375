"""The command `pkn config` and its subcommands: list, get, set, unset, recognise-again."""

from dataclasses import replace
from pathlib import Path

import click

from pkn_cli import options
from pkn_cli.client import JsonObject, read
from pkn_cli.command import DefaultGroup
from pkn_cli.consents import offer_opposite
from pkn_cli.context import App
from pkn_cli.output.amounts import count
from pkn_cli.output.command_hints import typed
from pkn_cli.output.meaning import wait_for_model
from pkn_cli.output.recognition import describe_speech_download
from pkn_cli.output.safe_text import sanitized
from pkn_cli.output.tables import print_table
from pkn_cli.output.terminal import can_ask, clip, is_piped, terminal_width
from pkn_cli.settings import request_settings, warn_of_setting
from pkn_protocol.consents import CONSENTS
from pkn_protocol.control import recognition
from pkn_protocol.control.devices import DEVICES
from pkn_protocol.control.meaning import MODEL_BYTES, OFF
from pkn_protocol.control.status import (
    SET_SETTING,
    SETTING,
    SETTINGS,
    STATUS,
    UNSET_SETTING,
    Setting,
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
    reply, _ = request_settings(app, SETTINGS, "list")
    print_table(
        ["setting", "value", "from", "meaning"],
        [
            [
                setting.key,
                clip(setting.value, _VALUE_COLUMNS) if terminal_width() else setting.value,
                setting.source.value,
                setting.meaning,
            ]
            for setting in app.read_result(Settings, reply).settings
        ],
        flexible=3,
    )


@config.command("get", prints="the value alone.", examples=["pkn config get default_audience"])
@click.argument("key")
def get_setting(app: App, key: str) -> None:
    """Show one setting."""
    reply, _ = request_settings(app, SETTING, "get", key)
    value = app.read_result(Setting, reply).value
    app.say(sanitized(value))
    if key in CONSENTS and not is_piped():
        app.note(f"{CONSENTS[key].label}. {CONSENTS[key].details}")
        app.note(offer_opposite(key, value == "true"))


@config.command(
    "set", prints="the setting with its new value.", examples=["pkn config set default_audience public"]
)
@click.argument("key")
@click.argument("value")
def set_setting(app: App, key: str, value: str) -> None:
    """Change a setting."""
    known_model_names = {"meaning": MODEL_BYTES, "speech_model": recognition.MODEL_BYTES}.get(key)
    if known_model_names and value.lower() not in ("", OFF, *known_model_names) and Path(value).is_dir():
        value = str(Path(value).resolve())
    _print_changed_setting(app, *request_settings(app, SET_SETTING, "set", key, value))


@config.command(
    "unset", prints="the setting with its default value.", examples=["pkn config unset default_audience"]
)
@click.argument("key")
def unset_setting(app: App, key: str) -> None:
    """Reset a setting to its default."""
    _print_changed_setting(app, *request_settings(app, UNSET_SETTING, "unset", key))


@config.command(
    "recognise-again",
    prints="the number of files that will be recognised again.",
    examples=["pkn config recognise-again", "pkn config recognise-again letter.pdf"],
)
@click.argument("item", required=False)
@click.option("--all", "everything", is_flag=True, help="All files that this computer recognises.")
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
    result = app.call_for_result(
        recognition.AGAIN, request := recognition.AgainRequest(item, everything, decline, yes)
    )
    files = result.files
    notes = result.notes
    while result.warning:
        if app.json or not can_ask():
            app.warn(f"{result.warning}. To recognise these files too, add --yes")
            break
        app.warn(result.warning)
        if not click.confirm("Recognise these again?", err=True):
            break
        result = app.call_for_result(
            recognition.AGAIN, replace(request, confirmed=True, warning_id=result.warning_id)
        )
        files = result.files + (0 if everything else files)
        notes = (*notes, *result.notes)
    app.say(f"{count(files, 'file')} will be recognised again")
    for note in dict.fromkeys(notes):
        app.note(note)


def _print_changed_setting(app: App, reply: JsonObject, is_running: bool) -> None:
    setting = app.read_result(Setting, reply)
    app.say(f"{sanitized(setting.key)} = {sanitized(setting.value)}")
    warn_of_setting(app, setting)
    if setting.key == "name" and is_running and len(app.client.call(DEVICES).devices) > 1:
        app.note(f"this is your name on all your computers; to name one of them: {typed('device rename')}")
    if setting.key == "meaning" and is_running:
        wait_for_model(app)
    if setting.key == "tor" and is_running:
        _note_tor_state(app)
    if setting.key == "recognise" and setting.value != recognition.OFF:
        app.note(f"{recognition.READERS}; {typed('status')} shows the progress, and any missing program")
        app.note("scans need tesseract, and pkn downloads nothing for them")
        reply, _ = request_settings(app, SETTING, "get", "speech_model")
        app.note(describe_speech_download(read(Setting, reply).value))
    if setting.key == "speech_model" and setting.value != OFF:
        app.note(describe_speech_download(setting.value))
    if setting.key in ("scan_languages", "speech_model") and setting.value != OFF:
        app.note(f"earlier files keep their words; to read them again: {typed('config recognise-again')}")
    if setting.needs_restart and is_running:
        app.note(f"the new value applies from the next start on: {typed('restart')}")


def _note_tor_state(app: App) -> None:
    reach = app.client.call(STATUS).reach
    tor = reach.tor if reach else None
    if tor is None:
        return
    if tor.advice:
        app.note(sanitized(f"Tor does not run: {tor.summary}; {tor.advice}"))
    else:
        app.note(f"Tor: {sanitized(tor.summary)}; new invitations work through it, if your guest has it too")
