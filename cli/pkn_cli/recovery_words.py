"""The 24 recovery words, asked for on a terminal or read from standard input."""

from __future__ import annotations

import sys
from collections.abc import Callable

import click

from pkn_cli.client import JsonObject
from pkn_cli.failures import Failure
from pkn_cli.output.safe_text import sanitized
from pkn_cli.output.terminal import can_ask, is_terminal
from pkn_protocol.control.errors import ErrorCode

_WORD_COUNT = 24
_MAX_INPUT_CHARS = 4096


def prompt_recovery_words() -> str:
    """Prompt for lines until there are 24 words, so that the user can type them as written on paper."""
    click.echo("Type your 24 recovery words, in one line or several:", err=True)
    words: list[str] = []
    while len(words) < _WORD_COUNT:
        line = click.prompt(f"Word {len(words) + 1}", err=True)
        words += [word for word in line.split() if not word.strip(".:").isdigit()]
    return " ".join(words)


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
            elif is_terminal(sys.stdin) or not (words := sys.stdin.read(_MAX_INPUT_CHARS).strip()):
                hint = "give your 24 recovery words on standard input"
                raise Failure(failure.code, failure.message, hint) from None
