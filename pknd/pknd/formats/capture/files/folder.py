"""Recursive listing of a folder for an import, in sorted order and without following symbolic links."""

from __future__ import annotations

import codecs
import os
from collections.abc import Iterable, Iterator, Sequence
from collections.abc import Set as AbstractSet
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING, Protocol

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.work import HIDDEN
from pkn_protocol.file_formats import NOTE_SUFFIXES
from pkn_protocol.values import value_class
from pkn_system import system
from pknd.formats.capture.captured import CaptureError
from pknd.formats.capture.files.clutter import (
    MAILBOX_FOLDER,
    NEVER_TAKEN,
    PLACEHOLDER,
    clutter_by_content,
    clutter_file,
    clutter_folder,
)
from pknd.formats.capture.files.reading import shown
from pknd.formats.capture.files.regular_files import open_regular
from pknd.formats.capture.secrets.files import (
    secret_by_entries,
    secret_file,
    secret_folder,
)

if TYPE_CHECKING:
    from pathspec import GitIgnoreSpec

# Limit on an ignore file, more than people write by hand. A larger file is read in part.
_MOST_BYTES = 256 * 1024
# Deeper than any real tree of notes. It also ends a loop of mounts.
MOST_LEVELS = 64


@value_class
class _Patterns:
    """Patterns read from one ignore file, such as `.gitignore`."""

    base: str  # the folder that they apply to, with a trailing slash
    name: str
    spec: GitIgnoreSpec


@value_class
class IgnoreRules:
    """Rules of all `.gitignore` and `.pknignore` files that apply in a folder, the outermost first."""

    git: tuple[_Patterns, ...] = ()
    own: tuple[_Patterns, ...] = ()

    def inside(self, folder: str, names: Iterable[str]) -> IgnoreRules:
        """Return these rules plus those of the ignore files in the subfolder `folder`.

        `names` are the files and folders in it.
        """
        rules, names = self, frozenset(names)
        if ".git" in names:
            # A nested repository does not inherit the outer one's git rules.
            exclude = _read(folder, os.path.join(".git", "info", "exclude"))  # noqa: PTH118
            rules = replace(rules, git=exclude)
        if ".gitignore" in names:
            rules = replace(rules, git=rules.git + _read(folder, ".gitignore"))
        if ".pknignore" in names:
            rules = replace(rules, own=rules.own + _read(folder, ".pknignore"))
        return rules

    def ignoring(self, path: str, *, is_folder: bool) -> str | None:
        """Return the name of the ignore file, such as ".gitignore", that excludes a path.

        Return "" if a `!` rule explicitly includes the path, and None if no rule matches.
        """
        for patterns in (*reversed(self.own), *reversed(self.git)):
            inner = path[len(patterns.base) :] + ("/" if is_folder else "")
            ignored = patterns.spec.check_file(inner).include
            if ignored is not None:
                return patterns.name if ignored else ""
        return None


def rules_above(folder: str) -> IgnoreRules:
    """Read the ignore files in all parent folders of `folder`."""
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
    """Read the patterns of an ignore file, if it is readable. Skip invalid lines, as git does."""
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


@value_class
class FoundFile:
    """File or folder found while listing a folder for an import."""

    path: Path
    root: Path
    problem: CaptureError | None = None
    ignored: str | None = None  # The reason to skip it.
    secret: bool = False  # It is skipped because it contains keys or passwords.


class KnownFiles(Protocol):
    """Cache of the files seen in an earlier folder scan, so that a later scan can skip unchanged files."""

    def enter(self, folder: str) -> None:
        """Note that the current scan has found `folder`. Called before the folder's files are checked."""

    def is_known(self, entry: os.DirEntry[str]) -> bool:
        """Tell whether a regular file is unchanged since the earlier scan."""


def mailbox_refusal(path: Path) -> CaptureError | None:
    if MAILBOX_FOLDER not in Path(os.path.realpath(path)).parts:
        return None
    return CaptureError(ErrorCode.NOT_CAPTURED, f"{shown(path)} is a team's mailbox, and cannot be imported")


def walk(
    roots: Sequence[Path],
    everything: bool = False,
    *,
    also: AbstractSet[Path] = frozenset(),
    known: KnownFiles | None = None,
) -> Iterator[FoundFile]:
    """List the files to import from the files and folders `roots`. Skipped ones are listed with the reason.

    Secrets, ignored files and clutter are skipped, unless `everything` is true or `also` has the path.
    Files in a folder that are unchanged since the earlier scan `known` are not listed at all.
    """
    # A root itself is skipped only if secret or, when there are several roots, clutter.
    seen: set[str] = set()
    named = frozenset(str(Path.cwd() / root) for root in roots)
    for root in roots:
        absolute = Path.cwd() / root
        if refusal := mailbox_refusal(absolute):
            # Among several roots it came from a shell's `*`.
            if len(roots) == 1:
                yield FoundFile(absolute, absolute.parent, refusal)
        elif absolute.is_dir():
            one = _Walk(absolute.resolve(), seen, named, everything, also, known)
            listed = len(roots) > 1
            rules = rules_above(str(absolute))
            reason = None
            if listed and not absolute.name.startswith("."):
                reason = one.why_folder(str(absolute), absolute.name, _beside(absolute), rules)
            if reason is None:
                if rules.ignoring(str(absolute), is_folder=True):
                    rules = IgnoreRules()
                yield from one.below(str(absolute), rules, 0, judged=listed, chosen=absolute in also)
            else:
                yield FoundFile(absolute, one.root, ignored=reason.words, secret=reason.secret)
        elif str(absolute) not in seen:
            seen.add(str(absolute))
            secret = None
            if not everything and absolute not in also and absolute.is_file():
                secret = secret_file(str(absolute), absolute.name)
            yield FoundFile(absolute, absolute.parent, ignored=secret, secret=secret is not None)


@value_class
class _Reason:
    words: str
    secret: bool = False


@value_class
class _Walk:
    """State of the recursive scan of one root folder. It keeps paths as strings, which is faster."""

    root: Path
    seen: set[str]
    named: AbstractSet[str]
    everything: bool
    also: AbstractSet[Path]
    known: KnownFiles | None

    def below(
        self, folder: str, rules: IgnoreRules, level: int, *, judged: bool = True, chosen: bool = False
    ) -> Iterator[FoundFile]:
        """Yield the files in a folder and all its subfolders. `level` is the folder's depth below the root.

        If `judged` is true, the folder may be skipped as clutter because of its content.
        `chosen` means that the user asked to include it, so ignore rules and clutter checks do not apply.
        """
        try:
            with os.scandir(folder) as listed:
                entries = sorted(listed, key=lambda entry: os.fsencode(entry.name))
        except OSError as error:
            path = Path(folder)
            yield FoundFile(
                path, self.root, CaptureError("unreadable", f"{shown(path)} cannot be read: {error.strerror}")
            )
            return
        names = frozenset(entry.name for entry in entries)
        reason = None if self._is_taken(folder) else _by_entries(names, judged=judged and not chosen)
        if reason is not None:
            yield FoundFile(Path(folder), self.root, ignored=reason.words, secret=reason.secret)
            return
        rules = rules.inside(folder, names)
        if self.known is not None:
            self.known.enter(folder)
        parent = Path(folder)
        for entry in entries:
            if entry.name in NEVER_TAKEN:
                continue
            if self.known is not None and entry.is_file(follow_symlinks=False) and self.known.is_known(entry):
                continue
            path = parent / entry.name
            # Links are not followed, so that an import never publishes what lies elsewhere.
            if system.mark_of(entry) == "link":
                if self.everything or not entry.name.startswith("."):
                    yield from _linked(path, self.root)
            elif entry.is_dir(follow_symlinks=False):
                yield from self._folder(entry, names, rules, level + 1, chosen=chosen)
            elif not entry.is_file(follow_symlinks=False):
                if self.everything or not entry.name.startswith("."):
                    problem = CaptureError("not-a-file", f"{shown(path)} is not a regular file")
                    yield FoundFile(path, self.root, problem)
            elif entry.path not in self.seen:
                self.seen.add(entry.path)
                reason = self.why_file(entry, rules, chosen=chosen)
                if reason is None:
                    yield FoundFile(path, self.root)
                else:
                    yield FoundFile(path, self.root, ignored=reason.words, secret=reason.secret)

    def _folder(
        self,
        entry: os.DirEntry[str],
        beside: AbstractSet[str],
        rules: IgnoreRules,
        level: int,
        *,
        chosen: bool,
    ) -> Iterator[FoundFile]:
        reason = self.why_folder(entry.path, entry.name, beside, rules, chosen=chosen)
        if (
            reason is None
            and system.mark_of(entry) == "hidden"
            and not (chosen or self._is_taken(entry.path))
        ):
            reason = _Reason(HIDDEN)
        path = Path(entry.path)
        if reason is not None:
            yield FoundFile(path, self.root, ignored=reason.words, secret=reason.secret)
        elif level >= MOST_LEVELS:
            problem = CaptureError("too-deep", f"{shown(path)} is {MOST_LEVELS} folders deep, the maximum")
            yield FoundFile(path, self.root, problem)
        else:
            yield from self.below(entry.path, rules, level, chosen=chosen or path in self.also)

    def _is_taken(self, path: str) -> bool:
        return self.everything or (bool(self.also) and Path(path) in self.also)

    def why_folder(
        self, path: str, name: str, beside: AbstractSet[str], rules: IgnoreRules, *, chosen: bool = False
    ) -> _Reason | None:
        """Return why an import skips a folder, or None if it does not.

        `beside` has the names in the parent folder. `chosen` means that the user asked to include a folder
        above this one. Then the folder is skipped only if it holds secrets.
        """
        if self._is_taken(path):
            return None
        if (secret := secret_folder(name)) is not None:
            return _Reason(secret, secret=True)
        if chosen:
            return None
        said = rules.ignoring(path, is_folder=True)
        if said:
            return _Reason(f"by {said}")
        clutter = None if said == "" else clutter_folder(name, beside)
        if clutter is None and name.startswith("."):
            clutter = HIDDEN
        return None if clutter is None else _Reason(clutter)

    def why_file(self, entry: os.DirEntry[str], rules: IgnoreRules, *, chosen: bool) -> _Reason | None:
        """Return why an import skips a file, or None if it does not. Blocking.

        `chosen` means that the user asked to include a folder above the file. Then only secrets and cloud
        files that are not downloaded are skipped.
        """
        if self._is_taken(entry.path):
            return None
        mark = system.mark_of(entry)
        # First, since the look for secrets would download it. Notes are small, and say who sees a picture.
        if (
            mark == "cloud"
            and entry.path not in self.named
            and not entry.name.lower().endswith(NOTE_SUFFIXES)
        ):
            return _Reason(PLACEHOLDER)
        if (secret := secret_file(entry.path, entry.name)) is not None:
            return _Reason(secret, secret=True)
        if chosen or entry.path in self.named:
            return None
        said = rules.ignoring(entry.path, is_folder=False)
        if said:
            return _Reason(f"by {said}")
        clutter = None if said == "" else clutter_file(entry.name)
        if clutter is None and (entry.name.startswith(".") or mark == "hidden"):
            clutter = HIDDEN
        return None if clutter is None else _Reason(clutter)


class HiddenFiles:
    """Lookup that tells whether being hidden is the only reason why an import of `root` skips a file.

    An example is `.assets/logo.png`, if it is neither secret nor excluded by an ignore file.
    """

    def __init__(self, root: Path) -> None:
        self._walk = _Walk(root, set(), frozenset(), False, frozenset(), None)
        self._folders: dict[Path, _Listing | None] = {}

    def has(self, path: Path) -> bool:
        root = self._walk.root
        if not path.is_relative_to(root) or not any(one[0] == "." for one in path.relative_to(root).parts):
            return False
        listing = self._listing(path.parent)
        if listing is None or (entry := listing.entries.get(path.name)) is None:
            return False
        is_file = entry.is_file(follow_symlinks=False)
        return is_file and _is_mild(self._walk.why_file(entry, listing.rules, chosen=False))

    def _listing(self, folder: Path) -> _Listing | None:
        if folder not in self._folders:
            rules = self._rules(folder)
            try:
                self._folders[folder] = None if rules is None else _listed(folder, rules)
            except OSError:
                self._folders[folder] = None
        return self._folders[folder]

    def _rules(self, folder: Path) -> IgnoreRules | None:
        """Return the `.gitignore` and `.pknignore` rules that a folder inherits from its parent folders.

        Return None if an import would skip the folder even if it were not hidden, as with secrets.
        """
        if folder == self._walk.root:
            rules = rules_above(str(folder))
            return IgnoreRules() if rules.ignoring(str(folder), is_folder=True) else rules
        above = self._listing(folder.parent) if len(folder.parts) <= 2 * MOST_LEVELS else None
        if above is None or (entry := above.entries.get(folder.name)) is None:
            return None
        reason = self._walk.why_folder(entry.path, entry.name, above.entries.keys(), above.rules)
        return above.rules if system.mark_of(entry) != "link" and _is_mild(reason) else None


@value_class
class _Listing:
    entries: dict[str, os.DirEntry[str]]
    rules: IgnoreRules


def _listed(folder: Path, rules: IgnoreRules) -> _Listing | None:
    with os.scandir(folder) as listed:
        entries = {entry.name: entry for entry in listed}
    if _by_entries(entries.keys(), judged=True) is not None:
        return None
    taken = {name: entry for name, entry in entries.items() if name not in NEVER_TAKEN}
    return _Listing(taken, rules.inside(str(folder), entries))


def _is_mild(reason: _Reason | None) -> bool:
    return reason is None or reason.words == HIDDEN


def _by_entries(names: AbstractSet[str], *, judged: bool) -> _Reason | None:
    """Return why an import skips a folder that contains the files `names`, or None if it does not.

    The names may show that the folder holds secrets or clutter. Clutter counts only if `judged` is true.
    """
    if (secret := secret_by_entries(names)) is not None:
        return _Reason(secret, secret=True)
    clutter = clutter_by_content(names) if judged else None
    return None if clutter is None else _Reason(clutter)


def _beside(path: Path) -> AbstractSet[str]:
    try:
        return frozenset(one.name for one in path.parent.iterdir())
    except OSError:
        return frozenset()


def _linked(path: Path, root: Path) -> Iterator[FoundFile]:
    try:
        target = path.resolve(strict=True)
    except (OSError, RuntimeError):
        yield FoundFile(path, root, CaptureError("broken-link", f"{shown(path)} is a broken link"))
        return
    # A symbolic link to a file inside adds nothing: the walk meets that file under its own name.
    if not target.is_relative_to(root):
        yield FoundFile(
            path,
            root,
            CaptureError(
                "link-out", f"{shown(path)} links to a file outside the folder", "import that file by name"
            ),
        )
