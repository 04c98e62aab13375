"""`pkn restore`."""

from __future__ import annotations

import os
import sys
import time

import click

from pkn_cli import options
from pkn_cli.backup_process import run_backup
from pkn_cli.client import JsonObject
from pkn_cli.command import command
from pkn_cli.confirmation import confirm
from pkn_cli.context import App
from pkn_cli.descriptors import input_path_for_daemon
from pkn_cli.failures import Failure, missing_file_failure
from pkn_cli.output.amounts import count
from pkn_cli.output.command_hints import typed
from pkn_cli.output.safe_text import sanitized
from pkn_cli.output.terminal import can_ask
from pkn_cli.sharing_review import print_sharing_paused


@command(
    "restore",
    prints="how many items were restored, the date of the backup, and where the earlier data is now.",
    examples=["pkn restore ~/pkn.backup"],
)
@click.argument("file", type=click.Path())
@options.yes("Move earlier data aside without asking.")
def restore(app: App, file: str, yes: bool) -> None:
    """Restore everything from a backup.

    For a page in the trash, use pkn trash restore.

    Stop your daemon first, and start it afterwards. Your peers then send what is newer than the backup.
    Your daemon shares nothing by itself until you have run pkn status --review.

    The command checks the whole file before it changes anything. It asks for your 24 recovery words or the
    passphrase, or reads them from standard input. It needs neither if the secret of your identity is in the
    home. Earlier data in the home moves to a folder there.

    If the computer of the backup still runs, stop its daemon. Otherwise both have the same device key, and
    each peer connects to only one of them. Nothing is lost by that.
    """
    if not os.path.lexists(file):
        trash_command = typed("trash restore {}", file)
        raise missing_file_failure(
            file, f"to bring a page back from the trash: {trash_command}", noun="backup file"
        )
    path = input_path_for_daemon(file)
    may_replace = yes
    secret = ""
    while True:
        try:
            report = _restore(app, path, replace=may_replace, secret=secret)
            break
        except Failure as failure:
            if failure.code == "secret-needed" and not secret:
                secret = _ask_for_secret(failure.message)
            elif failure.code == "home-not-empty" and can_ask():
                confirm(
                    f"{app.home} is not empty. Move its data aside and restore?",
                    otherwise="nothing was restored",
                )
                may_replace = True
            elif failure.code == "wrong-words" and can_ask():
                click.echo(sanitized(f"{failure.message}; {failure.hint}"), err=True)
                secret = _ask_for_secret("")
            elif failure.code == "home-in-use":
                hint = f"stop your daemon first with {typed('down')}, or let the repair end"
                raise Failure(failure.code, failure.message, hint) from None
            else:
                raise
    if app.json:
        app.print_json(report)
        return
    backup_time = time.strftime("%Y-%m-%d %H:%M", time.localtime(int(report["made"]) / 1000))
    app.say(f"{count(int(report['items']), 'item')} of yours restored, as of {backup_time}")
    if report["aside"]:
        app.say(f"The earlier data is in {sanitized(str(report['aside']))}")
    for folder in report["dropped"]:
        app.say_wrapped(f"{folder} was on another system, so pkn no longer follows it or puts backups there")
    if report["newer"]:
        app.say_wrapped(f"There is a newer backup, which lacks some files: {report['newer']}")
    if report["trusted"]:
        app.say_wrapped(
            f"You trusted these people then, which may be out of date: {', '.join(report['trusted'])}"
        )
    app.say(f"Next: {typed('up')} starts your daemon")
    print_sharing_paused(app)


def _restore(app: App, path: str, *, replace: bool, secret: str) -> JsonObject:
    return run_backup(app, "restore", ["--file", path, *(["--replace"] if replace else [])], secret=secret)


def _ask_for_secret(reason: str) -> str:
    """Ask for the recovery words or the passphrase, on a terminal or from standard input.

    Raises:
        Failure: standard input is empty.
    """
    if not can_ask():
        stdin_text = sys.stdin.read()
        if not stdin_text.strip():
            raise Failure("secret-needed", reason, "give them on standard input")
        return stdin_text
    if reason:
        click.echo(sanitized(reason), err=True)
    secret: str = click.prompt("Words or passphrase", hide_input=True, err=True)
    return secret
