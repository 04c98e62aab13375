"""Advice for a folder that was named where a command expects an item."""

import os
from collections.abc import Iterator
from contextlib import contextmanager

from pkn_cli.failures import Failure
from pkn_cli.output.command_hints import typed
from pkn_protocol.control.audiences import on_one_line


@contextmanager
def advising_folder_move(item: str, audience: str) -> Iterator[None]:
    """If no item has the name `item` and it looks like a folder, advise the command that shares a folder."""
    try:
        yield
    except Failure as failure:
        is_unknown = failure.code in ("no-such-item", "bad-reference")
        if not (is_unknown and (item.endswith("/") or os.path.isdir(item))):  # noqa: PTH112
            raise
        command = typed("move {} --to {}", f"{item.rstrip('/')}/", on_one_line(audience))
        hint = f"to give the folder other readers: {command}"
        raise Failure(failure.code, f"{item!r} is no item", hint, status=failure.status) from failure
