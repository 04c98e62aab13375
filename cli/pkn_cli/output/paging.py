"""Long output in the user's pager."""

from __future__ import annotations

import os
from collections.abc import Iterable
from itertools import chain

import click

from pkn_cli.output.terminal import terminal_size, terminal_width
from pkn_system import system

_PROMPT_ROWS = 2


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
            # As many rows as the terminal needs for the line.
            free_rows -= max(-(-len(click.unstyle(line)) // width), 1)
            if free_rows < 0:
                click.echo_via_pager(f"{text}\n" for text in chain(first_screen, remaining_lines))
                return
        lines = first_screen
    for line in lines:
        click.echo(line)
