"""Check of a query's words for mistyped options."""

from __future__ import annotations

from collections.abc import Sequence

import click

from pkn_cli.context import App


def check_words(app: App, words: Sequence[str]) -> None:
    """Refuse a mistyped long option, and note how a word like a short option was read.

    Other words with two hyphens belong to a pasted command.

    Raises:
        click.UsageError: a word is like an option of this command.
    """
    for word in words:
        if word.startswith("--") and " " not in word:
            _refuse_option(word)
    if (taken := _exclusion_like_an_option(words)) is not None:
        word, option = taken
        app.note(f"pkn: {word} excludes the word '{word[1:]}'; did you mean {option}?")


def _refuse_option(typed: str) -> None:
    import difflib

    context = click.get_current_context()
    known = _options(context)
    name = typed.partition("=")[0]
    if name in known:
        # After `--` everything is a word.
        raise click.UsageError(f"the option {name} must come before --", context)
    if similar := difflib.get_close_matches(name, known, cutoff=0.8):
        raise click.NoSuchOption(name, possibilities=similar, ctx=context)


def _options(context: click.Context) -> list[str]:
    names = (name for parameter in context.command.params for name in parameter.opts)
    return list(dict.fromkeys(name for name in names if name.startswith("--")))


def _exclusion_like_an_option(words: Sequence[str]) -> tuple[str, str] | None:
    """Return a word such as -l, and the long option that the user may have meant."""
    known = _options(click.get_current_context())
    for word in words:
        if len(word) == 2 and word[0] == "-":
            option = next((name for name in known if name[2] == word[1].lower()), None)
            if option is not None:
                return word, option
    return None
