"""Recursive listing of a folder for an import, in sorted order and without following symbolic links."""

from __future__ import annotations

import os
from collections.abc import Iterator, Sequence
from collections.abc import Set as AbstractSet
from enum import Enum, auto
from pathlib import Path
from typing import Protocol

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.work import HIDDEN
from pkn_protocol.file_formats import NOTE_SUFFIXES
from pkn_protocol.values import value_class
from pkn_system import system
from pknd.formats.capture.files.clutter import (
    CONFLICT_COPY,
    MAILBOX_FOLDER,
    NEVER_TAKEN,
    PACKAGE,
    PLACEHOLDER,
    clutter_by_content,
    clutter_file,
    clutter_folder,
    is_package,
)
from pknd.formats.capture.files.ignore_rules import IgnoreRules, rules_above
from pknd.formats.capture.files.reading import shown
from pknd.formats.capture.files.unreadable import cause_of, unless_absent, unreadable
from pknd.formats.capture.parsed_content import CaptureError
from pknd.formats.capture.secrets.files import (
    secret_by_entries,
    secret_file,
    secret_folder,
)

# Deeper than any real tree of notes. It also ends a loop of mounts.
MAX_FOLDER_DEPTH = 64


class Memory(Enum):
    """How something that is left out is remembered, so that it does not go out when the reason vanishes."""

    FILE = auto()
    FOLDER = auto()  # With its files, unless they are too many.
    TREE = auto()  # As a whole, and unread.


@value_class
class FoundFile:
    """File or folder found while listing a folder for an import."""

    path: Path
    root: Path
    problem: CaptureError | None = None
    ignored: str | None = None  # The reason to skip it.
    secret: bool = False  # It is skipped because it contains keys or passwords.
    corrected: bool = False  # Releases up to 0.6 took it.
    cause: OSError | None = None  # The failed read behind the problem.
    memory: Memory | None = None
    waits: bool = False  # It is skipped only because it was kept back before.


def waiting_file(path: Path, root: Path, cause: OSError) -> FoundFile:
    return FoundFile(path, root, unreadable(path, cause), cause=cause_of(cause, path))


class KnownFiles(Protocol):
    """Cache of the files seen in an earlier folder scan, so that a later scan can skip unchanged files."""

    def record_folder(self, folder: str) -> None:
        """Note that the current scan has found `folder`. Called before the folder's files are checked."""

    def kept_back_reason(self, folder: str) -> str | None:
        """Return why a whole folder waits for the user's yes, or None if it does not."""

    def is_known(self, entry: os.DirEntry[str], rules: IgnoreRules) -> bool:
        """Tell whether a regular file is unchanged since the earlier scan. Raises OSError."""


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
        elif os.path.isdir(absolute):  # noqa: PTH112 - this one never raises
            one = _Walk(absolute.resolve(), seen, named, everything, also, known)
            listed = len(roots) > 1
            rules = rules_above(str(absolute))
            reason = None
            if listed and not absolute.name.startswith("."):
                reason = one.why_folder(str(absolute), absolute.name, _beside(absolute), rules)
            if reason is None:
                rules = rules.for_named(str(absolute))
                yield from one.below(str(absolute), rules, 0, judged=listed, chosen=absolute in also)
            else:
                yield reason.of(absolute, one.root)
        elif str(absolute) not in seen:
            seen.add(str(absolute))
            try:
                is_checked = not everything and absolute not in also and absolute.is_file()
                secret = secret_file(str(absolute), absolute.name) if is_checked else None
                if secret is None:
                    yield FoundFile(absolute, absolute.parent)
                else:
                    yield _Reason(secret, secret=True, memory=Memory.FILE).of(absolute, absolute.parent)
            except OSError as error:
                yield waiting_file(absolute, absolute.parent, error)


@value_class
class _Reason:
    words: str
    secret: bool = False
    corrected: bool = False
    memory: Memory | None = None

    def of(self, path: Path, root: Path) -> FoundFile:
        return FoundFile(
            path, root, ignored=self.words, secret=self.secret, corrected=self.corrected, memory=self.memory
        )


_PACKAGE = _Reason(PACKAGE, corrected=True, memory=Memory.TREE)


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
            yield waiting_file(Path(folder), self.root, error)
            return
        names = frozenset(entry.name for entry in entries)
        reason = None if self._is_taken(folder) else _by_entries(names, judged=judged and not chosen)
        parent = Path(folder)
        if reason is None and judged and not chosen and is_package(parent.name, names):
            reason = None if self._wants_package(parent, rules) else _PACKAGE
        if reason is not None:
            yield reason.of(parent, self.root)
            return
        if level and self.known is not None and (why := self.known.kept_back_reason(folder)):
            yield FoundFile(parent, self.root, ignored=why, memory=Memory.TREE, waits=True)
            return
        rules = rules.inside(folder, names)
        if self.known is not None:
            self.known.record_folder(folder)
        for entry in entries:
            if entry.name in NEVER_TAKEN:
                continue
            try:
                is_file = entry.is_file(follow_symlinks=False)
                if self.known is not None and is_file and self.known.is_known(entry, rules):
                    continue
                path = parent / entry.name
                # Links are not followed, so that an import never publishes what lies elsewhere.
                if system.mark_of(entry) == "link":
                    if self.everything or not entry.name.startswith("."):
                        yield from _linked(path, self.root)
                elif entry.is_dir(follow_symlinks=False):
                    yield from self._folder(entry, names, rules, level + 1, chosen=chosen)
                elif not is_file:
                    if self.everything or not entry.name.startswith("."):
                        problem = CaptureError("not-a-file", f"{shown(path)} is not a regular file")
                        yield FoundFile(path, self.root, problem)
                elif entry.path not in self.seen:
                    self.seen.add(entry.path)
                    reason = self.why_file(entry, rules, chosen=chosen)
                    yield FoundFile(path, self.root) if reason is None else reason.of(path, self.root)
            except OSError as error:
                yield waiting_file(parent / entry.name, self.root, error)

    def _wants_package(self, path: Path, rules: IgnoreRules) -> bool:
        if self._is_taken(str(path)) or rules.ignoring(str(path), is_folder=True) == "":
            return True
        # If all beside it is named too, a shell's `*` has named it.
        return str(path) in self.named and any(
            name[0] != "." and str(path.parent / name) not in self.named for name in _beside(path)
        )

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
            yield reason.of(path, self.root)
        elif level >= MAX_FOLDER_DEPTH:
            problem = CaptureError(
                "too-deep", f"{shown(path)} is {MAX_FOLDER_DEPTH} folders deep, the maximum"
            )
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
            return _Reason(secret, secret=True, memory=Memory.TREE)
        if chosen:
            return None
        said = rules.ignoring(path, is_folder=True)
        if said:
            corrected = not rules.ignoring(path, is_folder=True, literally=True)
            memory = Memory.TREE if clutter_folder(name, beside) else Memory.FOLDER
            return _Reason(f"by {said}", corrected=corrected, memory=memory)
        if said != "" and (clutter := clutter_folder(name, beside)):
            return _Reason(clutter, memory=None if clutter == CONFLICT_COPY else Memory.TREE)
        return _Reason(HIDDEN) if name.startswith(".") else None

    def why_file(self, entry: os.DirEntry[str], rules: IgnoreRules, *, chosen: bool) -> _Reason | None:
        """Return why an import skips a file, or None if it does not. Blocking.

        `chosen` means that the user asked to include a folder above the file. Then only secrets and cloud
        files that are not downloaded are skipped.

        Raises:
            OSError: a failed read leaves it open.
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
        is_wanted = chosen or entry.path in self.named
        reason = None if is_wanted else _by_rules(entry, rules, is_hidden=mark == "hidden")
        try:
            if (secret := secret_file(entry.path, entry.name)) is not None:
                return _Reason(secret, secret=True, memory=Memory.FILE)
        except OSError:
            if reason is None:
                raise
        if reason is None and not is_wanted and (error := rules.error):
            raise error.with_traceback(None)
        return reason


def _by_rules(entry: os.DirEntry[str], rules: IgnoreRules, *, is_hidden: bool) -> _Reason | None:
    if said := rules.ignoring(entry.path, is_folder=False):
        corrected = not rules.ignoring(entry.path, is_folder=False, literally=True)
        return _Reason(f"by {said}", corrected=corrected, memory=Memory.FILE)
    clutter = None if said == "" else clutter_file(entry.name)
    if clutter is None and (entry.name.startswith(".") or is_hidden):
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
        """Raises OSError if a failed read leaves it open."""
        root = self._walk.root
        if not path.is_relative_to(root) or not any(one[0] == "." for one in path.relative_to(root).parts):
            return False
        listing = self._listing(path.parent)
        if listing is None or (entry := listing.entries.get(path.name)) is None:
            return False
        if error := listing.rules.error:
            raise error.with_traceback(None)
        is_file = entry.is_file(follow_symlinks=False)
        return is_file and _is_mild(self._walk.why_file(entry, listing.rules, chosen=False))

    def _listing(self, folder: Path) -> _Listing | None:
        if folder not in self._folders:
            rules, listing = self._rules(folder), None
            with unless_absent(folder):
                listing = None if rules is None else _listed(folder, rules)
            self._folders[folder] = listing
        return self._folders[folder]

    def _rules(self, folder: Path) -> IgnoreRules | None:
        """Return the `.gitignore` and `.pknignore` rules that a folder inherits from its parent folders.

        Return None if an import would skip the folder even if it were not hidden, as with secrets.
        """
        if folder == self._walk.root:
            return rules_above(str(folder)).for_named(str(folder))
        above = self._listing(folder.parent) if len(folder.parts) <= 2 * MAX_FOLDER_DEPTH else None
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
        return _Reason(secret, secret=True, memory=Memory.TREE)
    clutter = clutter_by_content(names) if judged else None
    return None if clutter is None else _Reason(clutter, memory=Memory.TREE)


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
