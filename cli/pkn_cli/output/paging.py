"""Long output in the user's pager."""

from __future__ import annotations

import os
from collections.abc import Iterable
from itertools import chain

import click

from pkn_cli.output.terminal import columns
from pkn_system import system

_PROMPT_ROWS = 2


def print_lines(lines: Iterable[str]) -> None:
    """Print lines. Where the terminal is too small the pager opens, while later lines are still made."""
    width = columns()
    if width is not None and (system.has_pager or os.environ.get("PAGER")):
        import shutil

        room = shutil.get_terminal_size().lines - _PROMPT_ROWS
        waiting = iter(lines)
        first: list[str] = []
        for line in waiting:
            first.append(line)
            # As many rows as the terminal needs for the line.
            room -= max(-(-len(click.unstyle(line)) // width), 1)
            if room < 0:
                click.echo_via_pager(f"{shown}\n" for shown in chain(first, waiting))
                return
        lines = first
    for line in lines:
        click.echo(line)
