"""Commands that messages advise, written so that the user can paste them into their shell."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import NamedTuple

from pkn_system import system

Value = str | int | Sequence[str]
"""One word of a command, or several."""

_PLACEHOLDER = "{}"


class _Word(NamedTuple):
    """One word of a command. `is_value` tells that it has a filled-in value, which needs quoting."""

    text: str
    is_value: bool

    @property
    def is_option(self) -> bool:
        return not self.is_value and self.text.startswith("-") and self.text != "-"

    @property
    def looks_like_option(self) -> bool:
        return self.is_value and self.text.startswith("-") and self.text != "-"


def command_line(pattern: str, *values: Value) -> str:
    """Write a command such as `share {} --to {}`, with a quoted value for each `{}`.

    The word after an option counts as its value, so a flag stands last or before another option. If an
    argument begins with a hyphen, the options move to the front, and `--` ends them.
    """
    words = list(_fill_pattern(pattern, values))
    arguments: list[_Word] = []
    options: list[_Word] = []
    for index, word in enumerate(words):
        follows_option = index > 0 and words[index - 1].is_option
        if word.is_option or follows_option:
            options.append(word)
        else:
            arguments.append(word)
    for index, argument in enumerate(arguments):
        if argument.looks_like_option:
            words = [*arguments[:index], *options, _Word("--", is_value=False), *arguments[index:]]
            break
    return " ".join(system.shell_quote(word.text) if word.is_value else word.text for word in words)


def _fill_pattern(pattern: str, values: Sequence[Value]) -> Iterator[_Word]:
    if pattern.count(_PLACEHOLDER) != len(values):
        raise ValueError(f"{pattern!r} does not fit {len(values)} values")
    remaining = iter(values)
    for part in pattern.split():
        if _PLACEHOLDER not in part:
            yield _Word(part, is_value=False)
            continue
        value = next(remaining)
        texts = [str(value)] if isinstance(value, str | int) else value
        for text in texts:
            yield _Word(part.replace(_PLACEHOLDER, text), is_value=True)
