"""Long output in the user's pager."""

import os
import re
import shlex
import shutil
import sys
from collections.abc import Iterable, Sequence
from itertools import chain
from pathlib import Path
from unicodedata import combining, normalize

import click

from pkn_cli.failures import Failure
from pkn_cli.output.terminal import dim, is_terminal, terminal_size, terminal_width
from pkn_system import system

_PROMPT_ROWS = 2
_MAX_TITLE_COLUMNS = 60
_ROWS_ABOVE_TARGET = 4
"""The rows that stay in sight above the row at which a text opens."""
_FRAME_ROWS = 4
"""The rows around a part of a text: its label, and the notes below it."""


def print_paged(lines: Iterable[str]) -> None:
    """Print lines, through the pager if they do not fit the terminal.

    The pager opens as soon as one screen is full, before the remaining lines are generated.
    """
    width = terminal_width()
    if width is not None and is_terminal(sys.stdout) and (system.has_pager or os.environ.get("PAGER")):
        free_rows = terminal_size().lines - _PROMPT_ROWS
        remaining_lines = iter(lines)
        first_screen: list[str] = []
        for line in remaining_lines:
            first_screen.append(line)
            free_rows -= _count_rows(line, width)
            if free_rows < 0:
                _page(chain(first_screen, remaining_lines))
                return
        lines = first_screen
    for line in lines:
        click.echo(line)


def print_paged_at(lines: Sequence[str], target: range, title: str) -> None:
    """Print all lines, so that those of `target` are in sight.

    Only less can be told where to open. Another pager gets the screen around the target before the whole.
    Without a pager that screen comes last, since the end of the output stays in sight.
    """
    width, height = terminal_size()
    free_rows = height - _PROMPT_ROWS
    pager = _find_pager()
    first = max(0, target.start - _ROWS_ABOVE_TARGET)
    part = lines[first : max(target.stop, first + free_rows - _FRAME_ROWS)]
    if sum(_count_rows(line, width) for line in lines) <= free_rows or (pager and target.stop < free_rows):
        print_paged(lines)
    elif pager == "less":
        _open_less_at(lines, min(first, max(0, len(lines) - height + 1)), title)
    elif pager:
        print_paged([dim("The passage that was found:"), *part, "", dim("The whole text:"), *lines])
    else:
        click.echo("\n".join([*lines, "", dim("The passage that was found, in the text above:"), *part]))


def _page(lines: Iterable[str], *, color: bool | None = None) -> None:
    own_pager = os.environ.get("PAGER", "")
    # click takes the pager from this variable alone, and an empty one counts as none.
    os.environ["PAGER"] = _pager_command()
    try:
        click.echo_via_pager((f"{line}\n" for line in lines), color=color)
    finally:
        os.environ["PAGER"] = own_pager


def _pager_command() -> str:
    """Return PAGER for click, which only splits it into words. Other syntax gets a shell, as in EDITOR."""
    pager = os.environ.get("PAGER", "")
    if os.path.isfile(pager):  # noqa: PTH113
        return shlex.join([pager])
    try:
        words = shlex.split(pager)
    except ValueError as error:
        raise Failure("pager-failed", f"PAGER cannot be run: {error}", "check its quotation marks") from None
    needs_shell = re.search(r"[|&;<>()$`~]", pager) or "=" in "".join(words[:1])
    return shlex.join(["sh", "-c", pager]) if needs_shell and shutil.which("sh") else pager


def _count_rows(line: str, width: int) -> int:
    return max(-(-len(click.unstyle(line)) // width), 1)


def _find_pager() -> str:
    """Return the name of the program that click will page with, or "" if the output will not stop."""
    has_default_pager = system.has_pager and os.environ.get("TERM") not in ("dumb", "emacs")
    command = shlex.split(_pager_command() or ("less" if has_default_pager else ""))
    if not (command and shutil.which(command[0]) and is_terminal(sys.stdin)):
        return ""
    name = Path(command[0]).stem
    return "" if name == "cat" else name


def _less_prompt(title: str) -> str:
    """Return a prompt that names the text, as far as its title has Latin letters."""
    plain_title = "".join(char for char in normalize("NFKD", title) if not combining(char))
    # A "$" would end the option, and less 590 garbles a prompt that is not ASCII.
    text = re.sub(r"[^ -~]|\$", "_", plain_title[:_MAX_TITLE_COLUMNS])
    if not any(map(str.isalnum, text)):
        return "(q to quit)"
    return re.sub(r"[?:.%\\]", r"\\\g<0>", text) + " (q to quit)"


def _open_less_at(lines: Sequence[str], first: int, title: str) -> None:
    # click passes no arguments to the pager. "$" ends the command, so that the user's options still count.
    own_options = os.environ.get("LESS", "")
    os.environ["LESS"] = f"-R -Ps{_less_prompt(title)}$ +{first + 1}g$ {own_options}"
    try:
        _page(lines, color=True)
    finally:
        os.environ["LESS"] = own_options
