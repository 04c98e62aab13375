"""Questions about files that an import leaves out: one for each secret, and one for each kind of clutter."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Iterable

import click

from pkn_cli.output.amounts import count
from pkn_cli.output.foreign import sanitized
from pkn_protocol.control.work import IgnoredFile


def choose(
    ignored: Callable[[tuple[str, ...]], Iterable[IgnoredFile]], shown: Callable[[str], str]
) -> tuple[str, ...]:
    """Ask until there are no new files to ask about, since a chosen folder may have secrets in it.

    `ignored` lists what is left out while the given paths are included. Returns the paths to include.
    """
    taken: list[str] = []
    asked = set[str]()
    while new := [one for one in ignored(tuple(taken)) if one.path not in asked]:
        asked |= {one.path for one in new}
        by_reason = defaultdict[str, list[str]](list)
        for one in new:
            if one.secret:
                if _wanted(f"Import {shown(one.path)} ({sanitized(one.note)})?"):
                    taken.append(one.path)
            else:
                by_reason[one.note].append(one.path)
        for reason, paths in by_reason.items():
            what = (
                shown(paths[0]) if len(paths) == 1 else f"{count(len(paths), 'path')} like {shown(paths[0])}"
            )
            if _wanted(f"Import {what} ({sanitized(reason)})?"):
                taken += paths
    return tuple(taken)


def _wanted(question: str) -> bool:
    return click.confirm(question, err=True)
