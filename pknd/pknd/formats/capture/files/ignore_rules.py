"""Rules of `.gitignore` and `.pknignore` files, and of other programs' settings.

Operating systems differ in how they spell a path: in Unicode form, letter case and separators. So each rule
is matched in several spelling variants, and a file is excluded if any variant excludes it.

The first variant is the exact spelling, as git on Linux reads it. A `!` rule, which includes a file again,
counts as an explicit inclusion only in that variant.
"""

import os
import re
from collections.abc import Callable, Container, Iterator, Sequence
from contextlib import suppress
from dataclasses import replace
from functools import cache, lru_cache
from pathlib import Path
from unicodedata import normalize

from pkn_protocol.values import value_class
from pkn_system import presence
from pknd.formats.capture.files.clutter import cloud_placeholder_names
from pknd.formats.capture.files.git_settings import outer_ignore_files
from pknd.formats.capture.files.program_rules import SETTINGS_ENTRIES, read_program_rules
from pknd.formats.capture.files.rule_files import read_rule_file, simplify_wildcards
from pknd.formats.capture.files.unreadable import libraries_for, read_error

PKNIGNORE = ".pknignore"
_GITIGNORE = ".gitignore"
_GLOBAL_GITIGNORE = "git's settings"
_IGNORE_FILE_NAME_VARIANTS = {
    name: (name, *cloud_placeholder_names(name)) for name in (PKNIGNORE, _GITIGNORE)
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
    text: str = ""


@value_class
class IgnoreRules:
    """Rules of all ignore files that apply in a folder, the innermost first."""

    git_files: tuple[_IgnoreFile, ...] = ()
    pkn_files: tuple[_IgnoreFile, ...] = ()
    program_files: tuple[_IgnoreFile, ...] = ()
    """The settings of note programs. Only `.pknignore` overrides them."""
    outer_git_files: tuple[_IgnoreFile, ...] = ()
    """The ignore files that git keeps outside the repository's folder. All other rules override them."""

    @property
    def _files(self) -> tuple[_IgnoreFile, ...]:
        """All files, in the order of their precedence."""
        return self.pkn_files + self.program_files + self.git_files + self.outer_git_files

    def for_subfolder(self, folder: str, names: Container[str]) -> IgnoreRules:
        """Return these rules plus those of the subfolder `folder`, which has the entries `names`."""
        git_files = self.git_files
        pkn_files = self.pkn_files
        outer_git_files = self.outer_git_files
        if ".git" in names:
            # A nested repository does not inherit the outer one's git rules.
            git_files = _read_ignore_file(folder, os.path.join(".git", "info", "exclude"))  # noqa: PTH118
            outer_git_files = _read_outer_git_files(folder)
        if any(name in names for name in _IGNORE_FILE_NAME_VARIANTS[_GITIGNORE]):
            git_files = _read_ignore_file(folder, _GITIGNORE) + git_files
        if any(name in names for name in _IGNORE_FILE_NAME_VARIANTS[PKNIGNORE]):
            pkn_files = _read_ignore_file(folder, PKNIGNORE) + pkn_files
        program_files = _read_program_files(folder, names) + self.program_files
        return IgnoreRules(git_files, pkn_files, program_files, outer_git_files)

    @property
    def read_error(self) -> OSError | None:
        """The error of the first ignore file that could not be read, or None if all rules are known."""
        return next((ignore_file.error for ignore_file in self._files if ignore_file.error), None)

    @property
    def fingerprint(self) -> int:
        """A number that changes with the rules. It holds only within one process."""
        return hash(tuple((file.base, file.name, file.text) for file in self._files))

    def excluding_file(self, path: str, *, is_folder: bool) -> str | None:
        """Return the name of the ignore file, such as ".gitignore", that excludes a path.

        Return "" if a `!` rule explicitly includes the path, and None if no rule matches.
        """
        if not self._files:
            return None
        exact_verdict = next(verdicts := self._match_spelling_variants(path + "/" * is_folder))
        return exact_verdict or next(filter(None, verdicts), exact_verdict)

    def for_named_folder(self, folder: str) -> IgnoreRules:
        """Return the rules to use inside a folder that the user has explicitly asked to import.

        Rules are matched in several spelling variants. Each variant that excludes the folder itself is
        dropped, since it would exclude every file in the folder too.
        """

        def drop_variants(files: tuple[_IgnoreFile, ...], judges: IgnoreRules) -> tuple[_IgnoreFile, ...]:
            verdicts = list(judges._match_spelling_variants(folder + "/"))
            return tuple(_without_variants(ignore_file, verdicts) for ignore_file in files)

        # A rule in other settings that excludes the folder must not switch the ignore files off.
        ignore_files = IgnoreRules(self.git_files, self.pkn_files)
        return IgnoreRules(
            drop_variants(self.git_files, ignore_files),
            drop_variants(self.pkn_files, ignore_files),
            drop_variants(self.program_files, IgnoreRules(self.program_files)),
            drop_variants(self.outer_git_files, IgnoreRules(self.outer_git_files)),
        )

    def _match_spelling_variants(self, path: str) -> Iterator[str | None]:
        """Match a path in each spelling variant of the rules, and yield one result for each variant.

        The result is the name of the ignore file that excludes the path, "" if a `!` rule includes the path,
        or None if no rule matches.
        """
        files = [
            (ignore_file, _spelling_variants(path[len(ignore_file.base) :])) for ignore_file in self._files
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
                    *_IGNORE_FILE_NAME_VARIANTS[PKNIGNORE],
                    *SETTINGS_ENTRIES,
                )
                if presence.entry_exists(parent / name)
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
        if (text := read_rule_file(path)) is not None:
            return (_parse_ignore_file(folder, name, text),)
        if name in _IGNORE_FILE_NAME_VARIANTS and not presence.exists(path):
            raise read_error(path, "it is only in the cloud, or a broken link")
    except OSError as error:
        return (_IgnoreFile("", name, {}, error),)
    return ()


def _read_outer_git_files(repository: str) -> tuple[_IgnoreFile, ...]:
    files = []
    try:
        for path in outer_ignore_files(Path(repository)):
            # git skips an ignore file that is closed to the user.
            with suppress(PermissionError):
                if text := read_rule_file(path):
                    files.append(_excluding_only(_parse_ignore_file(repository, _GLOBAL_GITIGNORE, text)))
    except OSError as error:
        return (_IgnoreFile("", _GLOBAL_GITIGNORE, {}, error),)
    return tuple(files)


def _excluding_only(ignore_file: _IgnoreFile) -> _IgnoreFile:
    """Let a `!` rule undo only the rules of its own file. It then includes no generated or hidden file."""

    def wrap(matcher: _PathMatcher) -> _PathMatcher:
        return lambda path: matcher(path) or None

    return replace(
        ignore_file, matchers={variant: wrap(matcher) for variant, matcher in ignore_file.matchers.items()}
    )


def _without_variants(ignore_file: _IgnoreFile, verdicts: Sequence[str | None]) -> _IgnoreFile:
    matchers = {
        variant: matcher for variant, matcher in ignore_file.matchers.items() if not verdicts[variant]
    }
    return replace(ignore_file, matchers=matchers)


def _read_program_files(folder: str, names: Container[str]) -> tuple[_IgnoreFile, ...]:
    try:
        return tuple(
            _parse_globs(folder, program.settings_file, rules.hidden)
            for program, rules in read_program_rules(folder, names)
            if rules.hidden
        )
    except OSError as error:
        return (_IgnoreFile("", "", {}, error),)


def _parse_globs(folder: str, name: str, patterns: Sequence[str]) -> _IgnoreFile:
    """Compile a program's glob patterns. Raises OSError if they are too many."""
    simple_patterns = (simplify_wildcards(pattern, Path(folder, name)) for pattern in patterns)
    variants = _spelling_variants("\n".join(simple_patterns))
    try:
        with libraries_for(Path(folder, name)):
            matchers = dict(enumerate(map(cache(_compile_globs), variants)))
    except OSError:
        raise
    except Exception as error:
        # The library has no public class for its limit on patterns.
        raise read_error(Path(folder, name), f"its patterns are not valid: {error}") from error
    return _IgnoreFile(folder.removesuffix(os.sep) + os.sep, name, matchers, text=variants[0])


def _compile_globs(lines: str) -> _PathMatcher:
    from wcmatch import glob

    flags = glob.GLOBSTAR | glob.EXTGLOB | glob.BRACE | glob.DOTGLOB | glob.FORCEUNIX
    matcher = glob.compile(lines.split("\n"), flags=flags)
    return lambda path: matcher.match(path.replace(os.sep, "/")) or None


def _parse_ignore_file(folder: str, name: str, text: str) -> _IgnoreFile:
    text = "\n".join(simplify_wildcards(line, Path(folder, name)) for line in re.split(r"\r?\n", text))
    # Older programs of Windows write its Western code page.
    decoded = re.sub("[\udc80-\udcff]", lambda byte: chr(ord(byte[0]) & 0xFF), text)
    with_forward_slashes = (
        re.sub(r"(?m)^(!?)\./", r"\1/", decoded.replace("\\", "/")) if name == PKNIGNORE else decoded
    )
    variants = (text, *_spelling_variants(decoded)[1:3], *_spelling_variants(with_forward_slashes)[3:])
    matchers = dict(enumerate(map(cache(_compile_matcher), variants)))
    return _IgnoreFile(folder.removesuffix(os.sep) + os.sep, name, matchers, text=text)


def _spelling_variants(text: str) -> tuple[str, ...]:
    """Return five spellings of a text: unchanged, in NFC, case-folded, and the last two once more.

    The repeated spellings are for the variants in which the backslashes of `.pknignore` rules are read as
    path separators.
    """
    nfc_text = normalize("NFC", text)
    casefolded_text = nfc_text.casefold()
    return text, nfc_text, casefolded_text, nfc_text, casefolded_text


def _compile_matcher(text: str) -> _PathMatcher:
    with libraries_for("the rules for ignoring files"):
        from pathspec import GitIgnoreSpec

    lines = []
    for line in re.split(r"\r?\n", text.removesuffix("\r")):
        with suppress(ValueError, re.error):  # git skips invalid lines too.
            GitIgnoreSpec.from_lines([line])
            lines.append(line)
    spec = GitIgnoreSpec.from_lines(lines)
    # Most variants are equal, and ask for the same path in a row.
    return lru_cache(_SPELLING_VARIANT_COUNT)(lambda path: spec.check_file(path).include)
