"""Long output in the user's pager."""

from __future__ import annotations

import os
import re
import shutil
import sys
from collections.abc import Iterable, Sequence
from itertools import chain

import click

from pkn_cli.output.terminal import dim, is_terminal, terminal_size, terminal_width
from pkn_system import system

_PROMPT_ROWS = 2
_ROWS_ABOVE_TARGET = 4
"""The rows that stay in sight above the row at which a text opens."""
_FRAME_ROWS = 5
"""The rows around a part of a text: its title, the two signs of omission, and the notes below."""
_LESS = re.compile(r"(\S*/)?less(?!\S)")


def print_paged(lines: Iterable[str]) -> None:
    """Print lines, through the pager if they do not fit the terminal.

    The pager opens as soon as one screen is full, before the remaining lines are generated.
    """
    width = terminal_width()
    if width is not None and (system.has_pager or os.environ.get("PAGER")):
        free_rows = terminal_size().lines - _PROMPT_ROWS
        remaining_lines = iter(lines)
        first_screen: list[str] = []
        for line in remaining_lines:
            first_screen.append(line)
            free_rows -= _count_rows(line, width)
            if free_rows < 0:
                click.echo_via_pager(f"{text}\n" for text in chain(first_screen, remaining_lines))
                return
        lines = first_screen
    for line in lines:
        click.echo(line)


def print_paged_at(lines: Sequence[str], target: range) -> bool:
    """Print lines so that those of `target` are in sight. Return whether the user can reach all the others.

    Only less can be told where to open. Without it, one screen around the target is printed.
    """
    width, height = terminal_size()
    free_rows = height - _PROMPT_ROWS
    is_near_top = target.stop < free_rows
    first = max(0, target.start - _ROWS_ABOVE_TARGET)
    if sum(_count_rows(line, width) for line in lines) <= free_rows or (is_near_top and _is_pager_less()):
        print_paged(lines)
    elif _is_pager_less():
        _open_less_at(lines, min(first, max(0, len(lines) - height + 1)))
    else:
        stop = max(target.stop, first + free_rows - _FRAME_ROWS)
        above = [lines[0], dim("…")] if first else []
        below = [dim("…")] if stop < len(lines) else []
        click.echo("\n".join([*above, *lines[first:stop], *below]))
        return False
    return True


def _count_rows(line: str, width: int) -> int:
    return max(-(-len(click.unstyle(line)) // width), 1)


def _is_pager_less() -> bool:
    has_default_pager = system.has_pager and os.environ.get("TERM") not in ("dumb", "emacs")
    less = _LESS.match(os.environ.get("PAGER") or ("less" if has_default_pager else ""))
    return less is not None and shutil.which(less[0]) is not None and is_terminal(sys.stdin)


def _open_less_at(lines: Sequence[str], first: int) -> None:
    # click passes no arguments to the pager. "$" ends the command, so that the user's options still count.
    own_options = os.environ.get("LESS", "")
    os.environ["LESS"] = f"-R +{first + 1}g$ {own_options}"
    try:
        click.echo_via_pager((f"{line}\n" for line in lines), color=True)
    finally:
        os.environ["LESS"] = own_options
