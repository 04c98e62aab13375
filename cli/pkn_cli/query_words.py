"""Check of a query's words for mistyped options."""

from __future__ import annotations

from collections.abc import Sequence

import click

from pkn_cli.context import App


def check_words(app: App, words: Sequence[str]) -> None:
    """Refuse a word that looks like a long option, and note how one like a short option was read.

    Raises:
        click.UsageError: a word begins with two hyphens, and is neither in a quoted text nor behind `--`.
    """
    context = click.get_current_context()
    meant = set(context.meta["behind_dashes"]).difference(_options(context))
    unknown = next(
        (one for one in words if one.startswith("--") and " " not in one and one not in meant), None
    )
    if unknown is not None:
        raise _no_such_option(unknown)
    if (taken := _exclusion_like_an_option(words)) is not None:
        word, option = taken
        app.note(
            f"pkn: {word} excludes the word '{word[1:]}'; did you mean {option}? A command goes in quotes."
        )


def _no_such_option(typed: str) -> click.NoSuchOption:
    import difflib

    context = click.get_current_context()
    known = _options(context)
    name = typed.partition("=")[0]
    if name in known:
        # After `--` everything is a word.
        raise click.UsageError(f"the option {name} must come before --", context)
    message = f"No such option '{name}'. To search for a command, put it in quotes or behind --."
    return click.NoSuchOption(
        name, message, possibilities=difflib.get_close_matches(name, known, cutoff=0.75), ctx=context
    )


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
