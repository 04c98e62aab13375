"""`pkn restore`."""

from __future__ import annotations

import os
import sys
import time

import click

from pkn_cli import options
from pkn_cli.asking import confirm
from pkn_cli.client import JsonObject
from pkn_cli.command import command
from pkn_cli.context import App
from pkn_cli.descriptors import readable_by_daemon
from pkn_cli.failures import Failure, no_file
from pkn_cli.output.advised import typed
from pkn_cli.output.amounts import count
from pkn_cli.output.foreign import sanitized
from pkn_cli.output.terminal import can_ask
from pkn_cli.reviewing import tell_of_pause
from pkn_cli.saving_home import run_backup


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

    If the machine of the backup still runs, stop its daemon. Otherwise both have the same device key, and
    each peer connects to only one of them. Nothing is lost by that.
    """
    if not os.path.lexists(file):
        undo = typed("trash restore {}", file)
        raise no_file(file, f"to bring a page back from the trash: {undo}", what="backup file")
    path = readable_by_daemon(file)
    replace, secret = yes, ""
    while True:
        try:
            done = _restore(app, path, replace=replace, secret=secret)
            break
        except Failure as failure:
            if failure.code == "secret-needed" and not secret:
                secret = _asked_secret(failure.message)
            elif failure.code == "home-not-empty" and can_ask():
                confirm(
                    f"{app.home} is not empty. Move its data aside and restore?",
                    otherwise="nothing was restored",
                )
                replace = True
            elif failure.code == "wrong-words" and can_ask():
                click.echo(sanitized(f"{failure.message}; {failure.hint}"), err=True)
                secret = _asked_secret("")
            elif failure.code == "home-in-use":
                hint = f"stop your daemon first with {typed('down')}, or let the repair end"
                raise Failure(failure.code, failure.message, hint) from None
            else:
                raise
    if app.json:
        app.print_json(done)
        return
    made = time.strftime("%Y-%m-%d %H:%M", time.localtime(int(done["made"]) / 1000))
    app.say(f"{count(int(done['items']), 'item')} of yours restored, as of {made}")
    if done["aside"]:
        app.say(f"The earlier data is in {sanitized(str(done['aside']))}")
    for folder in done["dropped"]:
        app.advise(f"{folder} was on another system, so pkn no longer follows it or puts backups there")
    if done["newer"]:
        app.advise(f"There is a newer backup, which lacks some files: {done['newer']}")
    if done["trusted"]:
        app.advise(f"You trusted these people then, which may be out of date: {', '.join(done['trusted'])}")
    app.say(f"Next: {typed('up')} starts your daemon")
    tell_of_pause(app)


def _restore(app: App, path: str, *, replace: bool, secret: str) -> JsonObject:
    return run_backup(app, "restore", ["--file", path, *(["--replace"] if replace else [])], secret=secret)


def _asked_secret(why: str) -> str:
    """Ask for the recovery words or the passphrase, on a terminal or from standard input.

    Raises:
        Failure: standard input is empty.
    """
    if not can_ask():
        given = sys.stdin.read()
        if not given.strip():
            raise Failure("secret-needed", why, "give them on standard input")
        return given
    if why:
        click.echo(sanitized(why), err=True)
    secret: str = click.prompt("Words or passphrase", hide_input=True, err=True)
    return secret
