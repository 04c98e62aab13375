"""The command `pkn backup`."""

from __future__ import annotations

import sys

import click

from pkn_cli.backup_process import run_backup
from pkn_cli.command import command
from pkn_cli.context import App
from pkn_cli.descriptors import output_path_for_daemon
from pkn_cli.failures import Exit, Failure
from pkn_cli.output.amounts import count, size
from pkn_cli.output.command_hints import typed
from pkn_cli.output.safe_text import sanitized
from pkn_cli.output.terminal import can_ask, is_terminal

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
        _change_passphrase(app, "" if no_passphrase else _read_passphrase())
        if file is None:
            return
    if file is None:
        raise Failure(
            "usage",
            "no file is named",
            f"name one, as in: {typed('backup FILE')}",
            status=Exit.WRONG_USAGE,
        )
    options = ["--file", output_path_for_daemon(file), *(["--without-files"] if without_files else [])]
    result = run_backup(app, "make", options)
    if app.json:
        app.print_json(result)
        return
    if is_terminal(sys.stdout):
        saved_items_text = f"{count(int(result['items']), 'item')} of yours saved"
        app.say(f"{saved_items_text}, {size(int(result['bytes']))}: {sanitized(result['file'])}")
    if result["words_unseen"]:
        app.note(
            "pkn: only your recovery words open this backup, and pkn has no note of showing them here; "
            f"write them down: {typed('identity recovery-words')}"
        )
    if result["lost"]:
        app.note(
            f"pkn: {count(int(result['lost']), 'item')} saved without the content: its file was changed "
            "or deleted"
        )
    for name in result["lacking"][:_MAX_LISTED_FILES]:
        app.note(f"pkn: the backup lacks {name}")
    if result["earlier"]:
        app.note(f"pkn: the new backup is {result['file']}; {result['earlier']} may hold more, so it is kept")


def _change_passphrase(app: App, passphrase: str) -> None:
    result = run_backup(app, "passphrase", secret=passphrase)
    if app.json:
        app.print_json(result)
    elif result["passphrase"]:
        app.say("Your recovery words or this passphrase open later backups.")
    else:
        app.say("Only your recovery words open later backups.")
        if result["words_unseen"]:
            app.note(f"pkn: write them down, if you have not yet: {typed('identity recovery-words')}")


def _read_passphrase() -> str:
    if not can_ask():
        return sys.stdin.readline()
    passphrase: str = click.prompt("Passphrase", hide_input=True, confirmation_prompt=True, err=True)
    return passphrase
