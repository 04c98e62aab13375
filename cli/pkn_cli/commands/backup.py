"""`pkn backup`."""

from __future__ import annotations

import sys

import click

from pkn_cli.command import command
from pkn_cli.context import App
from pkn_cli.descriptors import writable_by_daemon
from pkn_cli.failures import Exit, Failure
from pkn_cli.output.advised import typed
from pkn_cli.output.amounts import count, size
from pkn_cli.output.foreign import sanitized
from pkn_cli.output.terminal import can_ask, is_terminal
from pkn_cli.saving_home import run_backup

_MAX_LISTED_FILES = 10


@command(
    "backup",
    prints="the number of saved items and the size of the file; without a terminal, only problems.",
    examples=["pkn backup ~/pkn.backup", "pkn backup --set-passphrase"],
)
@click.argument("file", required=False, type=click.Path())
@click.option("--without-files", is_flag=True, help="Leave out large files that lie outside the home.")
@click.option("--set-passphrase", is_flag=True, help="Set a passphrase that opens later backups too.")
@click.option("--no-passphrase", is_flag=True, help="Let only your recovery words open later backups.")
def backup(
    app: App, file: str | None, without_files: bool, set_passphrase: bool, no_passphrase: bool
) -> None:
    """Back up everything of yours to one encrypted file.

    The backup has your identity, the people you trust, and all your items with their contents, private ones
    too. It also has other people's items without large contents, which your daemon can fetch again.

    Your 24 recovery words open it (pkn identity recovery-words), or a passphrase if you have set one. The
    command asks no question, so a timer can run it, and your daemon can keep running. It replaces FILE only
    after it has read back the new backup. A backup that lacks files leaves FILE as it is, and lies beside it
    with "incomplete" in its name.
    """
    if set_passphrase or no_passphrase:
        _change_passphrase(app, "" if no_passphrase else _asked_passphrase())
        if file is None:
            return
    if file is None:
        raise Failure(
            "usage",
            "no file is named",
            f"name one, as in: {typed('backup FILE')}",
            status=Exit.WRONG_USAGE,
        )
    options = ["--file", writable_by_daemon(file), *(["--without-files"] if without_files else [])]
    done = run_backup(app, "make", options)
    if app.json:
        app.print_json(done)
        return
    if is_terminal(sys.stdout):
        saved = f"{count(int(done['items']), 'item')} of yours saved"
        app.say(f"{saved}, {size(int(done['bytes']))}: {sanitized(done['file'])}")
    if done["words_unseen"]:
        app.note(
            "pkn: only your recovery words open this backup, and pkn has no note of showing them here; "
            f"write them down: {typed('identity recovery-words')}"
        )
    if done["lost"]:
        app.note(
            f"pkn: {count(int(done['lost']), 'item')} saved without the content: its file was changed "
            "or deleted"
        )
    for name in done["lacking"][:_MAX_LISTED_FILES]:
        app.note(f"pkn: the backup lacks {name}")
    if done["earlier"]:
        app.note(f"pkn: the new backup is {done['file']}; {done['earlier']} may hold more, so it is kept")


def _change_passphrase(app: App, passphrase: str) -> None:
    done = run_backup(app, "passphrase", secret=passphrase)
    if app.json:
        app.print_json(done)
    elif done["passphrase"]:
        app.say("Your recovery words or this passphrase open later backups.")
    else:
        app.say("Only your recovery words open later backups.")
        if done["words_unseen"]:
            app.note(f"pkn: write them down, if you have not yet: {typed('identity recovery-words')}")


def _asked_passphrase() -> str:
    if not can_ask():
        return sys.stdin.readline()
    passphrase: str = click.prompt("Passphrase", hide_input=True, confirmation_prompt=True, err=True)
    return passphrase
