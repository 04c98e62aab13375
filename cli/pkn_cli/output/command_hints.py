"""Commands that messages suggest to the user. Each is remembered, so that line wrapping never breaks it."""

from __future__ import annotations

import re
from collections import deque
from collections.abc import Iterator

import click

from pkn_system.command_lines import Value, command_line

_MAX_RECENT_COMMANDS = 200
"""Number of commands to remember. Each is printed soon, and `pkn watch` may run for weeks."""
_recent_commands: deque[str] = deque(maxlen=_MAX_RECENT_COMMANDS)
# The daemon sets its commands in backticks. A quoted name may hold another one.
_DAEMON_COMMAND_PATTERN = re.compile(r"""`(?:'[^'`]*pkn'|[^\s`]*pkn|uv) (?>'[^']*'|"[^"]*"|[^`])*+`""")


def typed(pattern: str, *values: Value) -> str:
    """Format a pkn command as the user would type it, with --home if the running command has that.

    `command_line` explains the pattern.
    """
    return mark_unbreakable(f"{program_prefix()} {command_line(pattern, *values)}")


def shell_command(pattern: str, *values: Value) -> str:
    """Format a command of another program, or of pkn on another computer, for a message."""
    return mark_unbreakable(command_line(pattern, *values))


def program_prefix() -> str:
    """Return the start of a suggested command: `pkn`, with --home if the running command has that."""
    context = click.get_current_context(silent=True)
    home = context and context.find_root().params.get("home")
    return command_line("pkn --home {}", home) if home else "pkn"


def find_command_spans(text: str) -> Iterator[tuple[int, int]]:
    """Yield the start and end of each command in a message. They may overlap."""
    for match in _DAEMON_COMMAND_PATTERN.finditer(text):
        yield match.span()
    for command in _recent_commands:
        start = text.find(command)
        while start >= 0:
            yield start, start + len(command)
            start = text.find(command, start + 1)


def mark_unbreakable(command: str) -> str:
    """Remember a command so that line wrapping never breaks it, and return it. It must be quoted already."""
    _recent_commands.append(command)
    return command
