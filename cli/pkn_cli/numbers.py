"""Line numbers of a terminal's last list: after `pkn list`, `pkn show 2` means its second line.

A number has at most three digits, and a reference to an item at least four characters, so none is both. Whole
ids are kept, one file for each terminal, in the home. A list that goes to a pipe or a file has no numbers.
"""

from __future__ import annotations

import re
import sys
import time
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from typing import TextIO

from pkn_cli.failures import Failure
from pkn_cli.output.advised import typed
from pkn_cli.output.terminal import is_terminal
from pkn_cli.saving import replace_file
from pkn_protocol.amounts import count
from pkn_system import system

MAX_LINES = 999
_NUMBER = re.compile(r"[1-9][0-9]{0,2}", re.ASCII)
_FOLDER = "lists"
_KEPT_SECONDS = 7 * 86_400
_ITEM, _PERSON = "item", "person"
_CALLED = {_ITEM: "an item", _PERSON: "a person"}
_LISTER = {_ITEM: "list", _PERSON: "who WORDS"}
_SHOWS = {_ITEM: "show {}", _PERSON: "people {}"}


def is_number(number: str) -> bool:
    """Tell whether the user typed the number of a line on a terminal."""
    return _NUMBER.fullmatch(number) is not None and _terminal(sys.stdin, sys.stderr, sys.stdout) is not None


def remember_items(home: Path, ids: Sequence[str]) -> bool:
    """Keep the ids behind the lines of a list. Returns whether the list may show numbers.

    An empty list changes nothing: the one before it is still the last on the screen.
    """
    return _remember(home, _ITEM, ids)


def remember_people(home: Path, ids: Sequence[str]) -> bool:
    """Keep the ids of a list of people, as `remember_items` does."""
    return _remember(home, _PERSON, ids)


def numbered_item(home: Path, number: str) -> str:
    """Return the id of the item in a line of the last list.

    Raises:
        Failure: there is no such line.
    """
    return _numbered(home, number, _ITEM)


def numbered_person(home: Path, number: str) -> str:
    """Return the id of the person in a line of the last list. Raises as `numbered_item` does."""
    return _numbered(home, number, _PERSON)


def _remember(home: Path, kind: str, ids: Sequence[str]) -> bool:
    terminal = _terminal(sys.stdout)
    if terminal is None or not ids:
        return False
    kept = home / _FOLDER / terminal
    try:
        kept.parent.mkdir(mode=0o700, exist_ok=True)
        _remove_old(kept.parent)
        replace_file(kept, ["\n".join([kind, *ids[:MAX_LINES]]).encode("ascii")], 0o600, sync=False)
    except (OSError, UnicodeError):
        # An earlier list would give the numbers another meaning than the screen shows.
        with suppress(OSError):
            kept.unlink()
        return False
    return True


def _remove_old(folder: Path) -> None:
    for path in folder.iterdir():
        with suppress(FileNotFoundError):
            if path.stat().st_mtime < time.time() - _KEPT_SECONDS:  # noqa: TID251
                path.unlink()


def _numbered(home: Path, number: str, kind: str) -> str:
    terminal = _terminal(sys.stdin, sys.stderr, sys.stdout)
    try:
        listed, *ids = (home / _FOLDER / (terminal or "")).read_text("ascii").split("\n")
    except (OSError, UnicodeError):
        raise Failure(
            "no-list",
            f"there is no line {number}: this terminal has shown no list yet",
            f"to get one: {typed(_LISTER[kind])}",
        ) from None
    if int(number) > len(ids):
        lines = count(len(ids), "line")
        raise Failure("no-such-line", f"there is no line {number}: the last list has {lines}")
    if listed != kind:
        raise Failure(
            "no-such-line",
            f"line {number} of the last list is {_CALLED[listed]}, not {_CALLED[kind]}",
            f"to see it: {typed(_SHOWS[listed], number)}",
        )
    return ids[int(number) - 1]


def _terminal(*streams: TextIO) -> str | None:
    """Name the terminal and its session; None where no stream is a terminal."""
    for stream in streams:
        with suppress(OSError, ValueError):
            if is_terminal(stream):
                return system.terminal_name(stream.fileno())
    return None
