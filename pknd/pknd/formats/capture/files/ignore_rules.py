"""Rules of `.gitignore` and `.pknignore` files.

Systems differ in Unicode form, letter case and separators. So the rules have several readings, and a file
stays out if any of them excludes it. Only the first, which is git's on Linux, can include a file.
"""

from __future__ import annotations

import codecs
import os
import re
from collections.abc import Callable, Container, Iterator
from contextlib import suppress
from dataclasses import replace
from functools import cache, lru_cache
from pathlib import Path
from unicodedata import normalize

from pkn_protocol.values import value_class
from pknd.formats.capture.files.clutter import placeholders_of
from pknd.formats.capture.files.regular_files import open_regular
from pknd.formats.capture.files.unreadable import is_there, read_error, unless_absent

_MAX_IGNORE_FILE_BYTES = 1024 * 1024
"""Limit on an ignore file, far more than people write."""
_OWN, _GIT = ".pknignore", ".gitignore"
_NAMES = {name: (name, *placeholders_of(name)) for name in (_OWN, _GIT)}
_READINGS = 5

_Matcher = Callable[[str], bool | None]
"""Tells whether a path is excluded or included; None if no rule matches."""


@value_class
class _Patterns:
    """Patterns of one ignore file."""

    base: str  # the folder that they apply to, with a trailing slash
    name: str
    matchers: dict[int, _Matcher]  # by reading
    error: OSError | None = None


@value_class
class IgnoreRules:
    """Rules of all `.gitignore` and `.pknignore` files that apply in a folder, the innermost first."""

    git: tuple[_Patterns, ...] = ()
    own: tuple[_Patterns, ...] = ()

    def inside(self, folder: str, names: Container[str]) -> IgnoreRules:
        """Return these rules plus those of the subfolder `folder`, which has the entries `names`."""
        git, own = self.git, self.own
        if ".git" in names:
            # A nested repository does not inherit the outer one's git rules.
            git = _read(folder, os.path.join(".git", "info", "exclude"))  # noqa: PTH118
        if any(name in names for name in _NAMES[_GIT]):
            git = _read(folder, _GIT) + git
        if any(name in names for name in _NAMES[_OWN]):
            own = _read(folder, _OWN) + own
        return IgnoreRules(git, own)

    @property
    def error(self) -> OSError | None:
        """The reason why some of the rules are unknown."""
        return next((patterns.error for patterns in self.own + self.git if patterns.error), None)

    def ignoring(self, path: str, *, is_folder: bool, literally: bool = False) -> str | None:
        """Return the name of the ignore file, such as ".gitignore", that excludes a path.

        Return "" if a `!` rule explicitly includes the path, and None if no rule matches.
        """
        if not (self.own or self.git):
            return None
        first = next(verdicts := self._verdicts(path + "/" * is_folder))
        return first if first or literally else next(filter(None, verdicts), first)

    def for_named(self, folder: str) -> IgnoreRules:
        """Drop the readings that exclude a folder, since the user has named it."""
        verdicts = list(self._verdicts(folder + "/"))

        def kept(patterns: _Patterns) -> _Patterns:
            matchers = {at: matcher for at, matcher in patterns.matchers.items() if not verdicts[at]}
            return replace(patterns, matchers=matchers)

        return IgnoreRules(tuple(map(kept, self.git)), tuple(map(kept, self.own)))

    def _verdicts(self, path: str) -> Iterator[str | None]:
        files = [(patterns, _spellings(path[len(patterns.base) :])) for patterns in self.own + self.git]
        for at in range(_READINGS):
            for patterns, paths in files:
                if at in patterns.matchers and (is_excluded := patterns.matchers[at](paths[at])) is not None:
                    yield patterns.name if is_excluded else ""
                    break
            else:
                yield None


def rules_above(folder: str) -> IgnoreRules:
    """Read the ignore files in all parent folders of `folder`."""
    rules = IgnoreRules()
    for parent in reversed(Path(folder).parents):
        try:
            names = [name for name in (".git", *_NAMES[_GIT], *_NAMES[_OWN]) if is_there(parent / name)]
        except OSError as error:
            return IgnoreRules(own=(_Patterns("", "", {}, error),))
        rules = rules.inside(str(parent), names)
    return rules


def stated_rules(folder: Path, text: str) -> IgnoreRules:
    """Make rules of lines in a program's settings."""
    return IgnoreRules((_parse(str(folder), "settings", text),))


def _read(folder: str, name: str) -> tuple[_Patterns, ...]:
    path = Path(folder, name)
    try:
        with unless_absent(path), open_regular(path) as file:
            if len(data := file.read(_MAX_IGNORE_FILE_BYTES + 1)) > _MAX_IGNORE_FILE_BYTES:
                raise read_error(path, "it is too large")
            # PowerShell's `>` writes UTF-16.
            is_wide = data.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE))
            text = (
                data.decode("utf-16", "replace") if is_wide else data.decode("utf-8-sig", "surrogateescape")
            )
            return (_parse(folder, name, text),)
        if name in _NAMES and not path.exists():
            raise read_error(path, "it is only in the cloud, or a broken link")
    except OSError as error:
        return (_Patterns("", name, {}, error),)
    return ()


def _parse(folder: str, name: str, text: str) -> _Patterns:
    # Older programs of Windows write its Western code page.
    meant = re.sub("[\udc80-\udcff]", lambda byte: chr(ord(byte[0]) & 0xFF), text)
    slashed = re.sub(r"(?m)^(!?)\./", r"\1/", meant.replace("\\", "/")) if name == _OWN else meant
    readings = (text, *_spellings(meant)[1:3], *_spellings(slashed)[3:])
    matchers = dict(enumerate(map(cache(_compile), readings)))
    return _Patterns(folder.removesuffix(os.sep) + os.sep, name, matchers)


def _spellings(text: str) -> tuple[str, ...]:
    """Spell a text for each reading. The last two differ from those before only in their separators."""
    composed = normalize("NFC", text)
    folded = composed.casefold()
    return text, composed, folded, composed, folded


def _compile(text: str) -> _Matcher:
    from pathspec import GitIgnoreSpec

    lines = []
    for line in re.split(r"\r?\n", text.removesuffix("\r")):
        with suppress(ValueError, re.error):  # git skips invalid lines too.
            GitIgnoreSpec.from_lines([line])
            lines.append(line)
    spec = GitIgnoreSpec.from_lines(lines)
    # Most readings are equal, and ask for the same path in a row.
    return lru_cache(_READINGS)(lambda path: spec.check_file(path).include)
