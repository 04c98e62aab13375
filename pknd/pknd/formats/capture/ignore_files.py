"""Ignore files: .gitignore and .git/info/exclude as git reads them; .pknignore has the last word."""

from __future__ import annotations

import codecs
import os
from collections.abc import Iterable
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING

from pkn_protocol.values import value_class
from pknd.formats.capture.regular_files import open_regular

if TYPE_CHECKING:
    from pathspec import GitIgnoreSpec

# Nobody writes as much by hand; a larger file is read in part.
_MOST_BYTES = 256 * 1024


@value_class
class _Patterns:
    """The patterns of one ignore file; `base` is the folder that they are about, with a slash at its end."""

    base: str
    name: str
    spec: GitIgnoreSpec


@value_class
class IgnoreRules:
    """The ignore files that hold in one folder, the outermost first."""

    git: tuple[_Patterns, ...] = ()
    own: tuple[_Patterns, ...] = ()

    def inside(self, folder: str, names: Iterable[str]) -> IgnoreRules:
        """Add the ignore files of a folder, of which `names` are the entries."""
        rules, names = self, frozenset(names)
        if ".git" in names:
            # A repository inside another one is told nothing by it.
            exclude = _read(folder, os.path.join(".git", "info", "exclude"))  # noqa: PTH118
            rules = replace(rules, git=exclude)
        if ".gitignore" in names:
            rules = replace(rules, git=rules.git + _read(folder, ".gitignore"))
        if ".pknignore" in names:
            rules = replace(rules, own=rules.own + _read(folder, ".pknignore"))
        return rules

    def ignoring(self, path: str, *, is_folder: bool) -> str | None:
        """Name the ignore file that leaves a path out; empty where one says to take it, None if none says."""
        for patterns in (*reversed(self.own), *reversed(self.git)):
            inner = path[len(patterns.base) :] + ("/" if is_folder else "")
            ignored = patterns.spec.check_file(inner).include
            if ignored is not None:
                return patterns.name if ignored else ""
        return None


def rules_above(folder: str) -> IgnoreRules:
    """Read the ignore files of the folders around `folder`."""
    rules = IgnoreRules()
    parents: list[str] = []
    above = os.path.dirname(folder)  # noqa: PTH120
    while above not in parents:
        parents.append(above)
        above = os.path.dirname(above)  # noqa: PTH120
    for parent in reversed(parents):
        names = (".git", ".gitignore", ".pknignore")
        rules = rules.inside(parent, [one for one in names if os.path.lexists(os.path.join(parent, one))])  # noqa: PTH118
    return rules


def _read(folder: str, name: str) -> tuple[_Patterns, ...]:
    """The patterns of an ignore file; none where it cannot be read. Bad lines are passed over, as by git."""
    try:
        with open_regular(Path(folder, name)) as file:
            data = file.read(_MOST_BYTES)
    except OSError:
        return ()
    from pathspec import GitIgnoreSpec

    # PowerShell's `>` writes UTF-16.
    is_wide = data.startswith(codecs.BOM_UTF16_LE)
    text = data.decode("utf-16", "replace") if is_wide else data.decode("utf-8-sig", "surrogateescape")
    lines: list[str] = []
    for line in text.split("\n"):
        try:
            GitIgnoreSpec.from_lines([line.removesuffix("\r")])
        except ValueError:
            continue
        lines.append(line.removesuffix("\r"))
    base = folder.removesuffix(os.sep) + os.sep
    return (_Patterns(base, name, GitIgnoreSpec.from_lines(lines)),)
