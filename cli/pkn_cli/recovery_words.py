"""The 24 recovery words, asked for on a terminal or read from standard input."""

import sys
from collections.abc import Callable
from itertools import batched

import click

from pkn_cli.client import JsonObject
from pkn_cli.failures import Failure
from pkn_cli.output.safe_text import sanitized
from pkn_cli.output.terminal import can_ask, is_terminal
from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.text.encodings import decode_text

_WORD_COUNT = 24
_WORDS_PER_LINE = 4
_MAX_INPUT_CHARS = 4096


def print_recovery_words(words: str, *, to_stderr: bool = False) -> None:
    numbered = [f"{number:2} {word:10}" for number, word in enumerate(words.split(), 1)]
    for line in batched(numbered, _WORDS_PER_LINE):
        click.echo("  ".join(line).rstrip(), err=to_stderr)


def prompt_recovery_words() -> str:
    """Prompt for lines until there are 24 words, so that the user can type them as written on paper."""
    click.echo("Type your 24 recovery words, in one line or several:", err=True)
    words: list[str] = []
    while len(words) < _WORD_COUNT:
        line = click.prompt(f"Word {len(words) + 1}", err=True)
        words += [word for word in line.split() if not word.strip(".:)").isdigit()]
    return " ".join(words)


def _prompt_passphrase_or_words() -> str:
    prompt = "Passphrase, or just Enter to type the words"
    passphrase: str = click.prompt(prompt, default="", show_default=False, hide_input=True, err=True)
    # A hidden prompt takes only the first line of pasted words.
    is_first_line_of_words = passphrase.split()[::2] == ["1", "2", "3", "4"]
    return passphrase if passphrase and not is_first_line_of_words else prompt_recovery_words()


def call_with_recovery_words(send: Callable[[str | None], JsonObject]) -> JsonObject:
    """Send a request without the recovery words, and again with them if the daemon needs them."""
    words = None
    while True:
        try:
            return send(words)
        except Failure as failure:
            if failure.code not in (ErrorCode.WORDS_NEEDED, "wrong-words"):
                raise
            if can_ask():
                click.echo(sanitized(failure.message), err=True)
                words = prompt_recovery_words()
            elif words is not None:
                raise
            elif is_terminal(sys.stdin) or not (
                words := decode_text(sys.stdin.buffer.read(_MAX_INPUT_CHARS)).strip()
            ):
                hint = "give your 24 recovery words on standard input"
                raise Failure(failure.code, failure.message, hint) from None


def call_with_backup_secret(send: Callable[[str], JsonObject]) -> JsonObject:
    """Open a backup without a secret, and again with the words or the passphrase if it needs them."""
    secret = ""
    has_passphrase = False
    while True:
        try:
            return send(secret)
        except Failure as failure:
            if failure.code in ("secret-needed", "passphrase-needed") and not secret:
                has_passphrase = failure.code == "passphrase-needed"
            elif failure.code != "wrong-words" or not can_ask():
                raise
            if can_ask():
                problem = f"{failure.message}; {failure.hint}" if secret else failure.message
                click.echo(sanitized(problem), err=True)
                secret = _prompt_passphrase_or_words() if has_passphrase else prompt_recovery_words()
            elif not (secret := sys.stdin.read(_MAX_INPUT_CHARS)).strip():
                raise
