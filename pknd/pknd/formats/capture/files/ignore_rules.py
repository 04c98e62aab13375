"""Rules of `.gitignore` and `.pknignore` files.

Operating systems differ in how they spell a path: in Unicode form, letter case and separators. So each rule
is matched in several spelling variants, and a file is excluded if any variant excludes it.

The first variant is the exact spelling, as git on Linux reads it. A `!` rule, which includes a file again,
counts as an explicit inclusion only in that variant.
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
from pknd.formats.capture.files.clutter import cloud_placeholder_names
from pknd.formats.capture.files.regular_files import open_regular
from pknd.formats.capture.files.unreadable import file_exists, read_error, suppress_missing

_MAX_IGNORE_FILE_BYTES = 1024 * 1024
"""Limit on an ignore file, far more than people write."""
_PKNIGNORE = ".pknignore"
_GITIGNORE = ".gitignore"
_IGNORE_FILE_NAME_VARIANTS = {
    name: (name, *cloud_placeholder_names(name)) for name in (_PKNIGNORE, _GITIGNORE)
}
_SPELLING_VARIANT_COUNT = 5

_PathMatcher = Callable[[str], bool | None]
"""Function that returns True for an excluded path, False for an included one, and None if no rule matches."""


@value_class
class _IgnoreFile:
    """Patterns of one ignore file."""

    base: str  # the folder that they apply to, with a trailing slash
    name: str
    matchers: dict[int, _PathMatcher]  # by variant
    error: OSError | None = None


@value_class
class IgnoreRules:
    """Rules of all `.gitignore` and `.pknignore` files that apply in a folder, the innermost first."""

    git_files: tuple[_IgnoreFile, ...] = ()
    pkn_files: tuple[_IgnoreFile, ...] = ()

    def for_subfolder(self, folder: str, names: Container[str]) -> IgnoreRules:
        """Return these rules plus those of the subfolder `folder`, which has the entries `names`."""
        git_files = self.git_files
        pkn_files = self.pkn_files
        if ".git" in names:
            # A nested repository does not inherit the outer one's git rules.
            git_files = _read_ignore_file(folder, os.path.join(".git", "info", "exclude"))  # noqa: PTH118
        if any(name in names for name in _IGNORE_FILE_NAME_VARIANTS[_GITIGNORE]):
            git_files = _read_ignore_file(folder, _GITIGNORE) + git_files
        if any(name in names for name in _IGNORE_FILE_NAME_VARIANTS[_PKNIGNORE]):
            pkn_files = _read_ignore_file(folder, _PKNIGNORE) + pkn_files
        return IgnoreRules(git_files, pkn_files)

    @property
    def read_error(self) -> OSError | None:
        """The error of the first ignore file that could not be read, or None if all rules are known."""
        return next(
            (ignore_file.error for ignore_file in self.pkn_files + self.git_files if ignore_file.error), None
        )

    def excluding_file(self, path: str, *, is_folder: bool, exact_only: bool = False) -> str | None:
        """Return the name of the ignore file, such as ".gitignore", that excludes a path.

        Return "" if a `!` rule explicitly includes the path, and None if no rule matches.

        With `exact_only`, a rule must match the path's exact spelling. Without it, differences in Unicode
        form, letter case and separators are tolerated.
        """
        if not (self.pkn_files or self.git_files):
            return None
        exact_verdict = next(verdicts := self._match_spelling_variants(path + "/" * is_folder))
        return exact_verdict if exact_verdict or exact_only else next(filter(None, verdicts), exact_verdict)

    def for_named_folder(self, folder: str) -> IgnoreRules:
        """Return the rules to use inside a folder that the user has explicitly asked to import.

        Rules are matched in several spelling variants. Each variant that excludes the folder itself is
        dropped, since it would exclude every file in the folder too.
        """
        verdicts = list(self._match_spelling_variants(folder + "/"))

        def drop_excluding_variants(ignore_file: _IgnoreFile) -> _IgnoreFile:
            matchers = {
                variant: matcher for variant, matcher in ignore_file.matchers.items() if not verdicts[variant]
            }
            return replace(ignore_file, matchers=matchers)

        return IgnoreRules(
            tuple(map(drop_excluding_variants, self.git_files)),
            tuple(map(drop_excluding_variants, self.pkn_files)),
        )

    def _match_spelling_variants(self, path: str) -> Iterator[str | None]:
        """Match a path in each spelling variant of the rules, and yield one result for each variant.

        The result is the name of the ignore file that excludes the path, "" if a `!` rule includes the path,
        or None if no rule matches.
        """
        files = [
            (ignore_file, _spelling_variants(path[len(ignore_file.base) :]))
            for ignore_file in self.pkn_files + self.git_files
        ]
        for variant in range(_SPELLING_VARIANT_COUNT):
            for ignore_file, paths in files:
                if (
                    variant in ignore_file.matchers
                    and (is_excluded := ignore_file.matchers[variant](paths[variant])) is not None
                ):
                    yield ignore_file.name if is_excluded else ""
                    break
            else:
                yield None


def read_parent_rules(folder: str) -> IgnoreRules:
    """Read the ignore files in all parent folders of `folder`."""
    rules = IgnoreRules()
    for parent in reversed(Path(folder).parents):
        try:
            names = [
                name
                for name in (
                    ".git",
                    *_IGNORE_FILE_NAME_VARIANTS[_GITIGNORE],
                    *_IGNORE_FILE_NAME_VARIANTS[_PKNIGNORE],
                )
                if file_exists(parent / name)
            ]
        except OSError as error:
            return IgnoreRules(pkn_files=(_IgnoreFile("", "", {}, error),))
        rules = rules.for_subfolder(str(parent), names)
    return rules


def rules_from_settings(folder: Path, text: str) -> IgnoreRules:
    """Parse `.gitignore` patterns that come from a program's settings and apply to `folder`."""
    return IgnoreRules((_parse_ignore_file(str(folder), "settings", text),))


def _read_ignore_file(folder: str, name: str) -> tuple[_IgnoreFile, ...]:
    path = Path(folder, name)
    try:
        with suppress_missing(path), open_regular(path) as file:
            if len(data := file.read(_MAX_IGNORE_FILE_BYTES + 1)) > _MAX_IGNORE_FILE_BYTES:
                raise read_error(path, "it is too large")
            # PowerShell's `>` writes UTF-16.
            is_utf16 = data.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE))
            text = (
                data.decode("utf-16", "replace") if is_utf16 else data.decode("utf-8-sig", "surrogateescape")
            )
            return (_parse_ignore_file(folder, name, text),)
        if name in _IGNORE_FILE_NAME_VARIANTS and not path.exists():
            raise read_error(path, "it is only in the cloud, or a broken link")
    except OSError as error:
        return (_IgnoreFile("", name, {}, error),)
    return ()


def _parse_ignore_file(folder: str, name: str, text: str) -> _IgnoreFile:
    # Older programs of Windows write its Western code page.
    decoded = re.sub("[\udc80-\udcff]", lambda byte: chr(ord(byte[0]) & 0xFF), text)
    with_forward_slashes = (
        re.sub(r"(?m)^(!?)\./", r"\1/", decoded.replace("\\", "/")) if name == _PKNIGNORE else decoded
    )
    variants = (text, *_spelling_variants(decoded)[1:3], *_spelling_variants(with_forward_slashes)[3:])
    matchers = dict(enumerate(map(cache(_compile_matcher), variants)))
    return _IgnoreFile(folder.removesuffix(os.sep) + os.sep, name, matchers)


def _spelling_variants(text: str) -> tuple[str, ...]:
    """Return five spellings of a text: unchanged, in NFC, case-folded, and the last two once more.

    The repeated spellings are for the variants in which the backslashes of `.pknignore` rules are read as
    path separators.
    """
    nfc_text = normalize("NFC", text)
    casefolded_text = nfc_text.casefold()
    return text, nfc_text, casefolded_text, nfc_text, casefolded_text


def _compile_matcher(text: str) -> _PathMatcher:
    from pathspec import GitIgnoreSpec

    lines = []
    for line in re.split(r"\r?\n", text.removesuffix("\r")):
        with suppress(ValueError, re.error):  # git skips invalid lines too.
            GitIgnoreSpec.from_lines([line])
            lines.append(line)
    spec = GitIgnoreSpec.from_lines(lines)
    # Most variants are equal, and ask for the same path in a row.
    return lru_cache(_SPELLING_VARIANT_COUNT)(lambda path: spec.check_file(path).include)
