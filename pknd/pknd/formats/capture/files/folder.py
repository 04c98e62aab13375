"""Recursive listing of a folder for an import, in sorted order and without following symbolic links."""

import os
from collections.abc import Iterator, Sequence
from collections.abc import Set as AbstractSet
from dataclasses import replace
from enum import Enum, auto
from pathlib import Path
from typing import Protocol

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.work import HIDDEN
from pkn_protocol.file_formats import NOTE_SUFFIXES
from pkn_protocol.values import value_class
from pkn_system import presence, system
from pknd.formats.capture.files.clutter import (
    BACKUP_MAGIC,
    CONFLICT_COPY_REASON,
    MAILBOX_FOLDER,
    NEVER_IMPORTED_NAMES,
    PACKAGE_REASON,
    PLACEHOLDER_REASON,
    contents_clutter_reason,
    file_clutter_reason,
    folder_clutter_reason,
    is_mac_package,
    name_behind_placeholder,
    new_clutter_reason,
)
from pknd.formats.capture.files.ignore_rules import IgnoreRules, read_parent_rules
from pknd.formats.capture.files.reading import format_path
from pknd.formats.capture.files.regular_files import open_regular
from pknd.formats.capture.files.unreadable import find_read_error, suppress_missing, unreadable_error
from pknd.formats.capture.parsed_content import CaptureError
from pknd.formats.capture.secrets.files import (
    find_secret_by_entries,
    find_secret_by_folder_name,
    find_secret_in_file,
)

# Deeper than any real tree of notes. It also ends a loop of mounts.
MAX_FOLDER_DEPTH = 64


class ExclusionScope(Enum):
    """How much pkn remembers of a skipped path: one file, a folder with its files, or a whole tree.

    A remembered path stays unpublished even if the reason for skipping it disappears later.
    """

    FILE = auto()
    FOLDER = auto()  # With its files, unless they are too many.
    TREE = auto()  # As a whole, and unread.


@value_class
class FoundFile:
    """File or folder found while listing a folder for an import."""

    path: Path
    root: Path
    problem: CaptureError | None = None
    skip_reason: str | None = None  # The reason to skip it.
    is_secret: bool = False  # It is skipped because it contains keys or passwords.
    rule: str | None = None
    """The ignore file that excludes the path, or a rule of pkn's that earlier releases lacked."""
    cause: OSError | None = None  # The failed read behind the problem.
    remember_as: ExclusionScope | None = None
    """How to remember the skipped path so that it stays unpublished. None if the path is not remembered."""
    is_held_back: bool = False  # It is skipped only because it was held back before.
    is_placeholder: bool = False  # It is only in the cloud, and reading it would download it.


def unreadable_file(path: Path, root: Path, cause: OSError) -> FoundFile:
    """Describe a file or folder that cannot be imported yet, because of the failed read `cause`."""
    return FoundFile(path, root, unreadable_error(path, cause), cause=find_read_error(cause, path))


class KnownFiles(Protocol):
    """Cache of the files seen in an earlier folder scan, so that a later scan can skip unchanged files."""

    def record_folder(self, folder: str, rules: IgnoreRules) -> bool:
        """Note that the scan enters `folder`. Tell whether its rules differ from the earlier scan's."""

    def held_back_reason(self, folder: str) -> str | None:
        """Return why a whole folder must wait for the user's approval, or None if it need not."""

    def covers(self, path: str) -> bool:
        """Tell whether the current scan is to look at a file or folder at all."""

    def is_known(self, entry: os.DirEntry[str]) -> bool:
        """Tell whether a regular file is unchanged since the earlier scan. May raise OSError."""


def mailbox_import_error(path: Path) -> CaptureError | None:
    """Return an error if a path lies in a team's mailbox folder, which must not be imported, or else None."""
    if MAILBOX_FOLDER not in Path(os.path.realpath(path)).parts:
        return None
    return CaptureError(
        ErrorCode.NOT_CAPTURED, f"{format_path(path)} is a team's mailbox, and cannot be imported"
    )


def walk(
    roots: Sequence[Path],
    include_all: bool = False,
    *,
    included_paths: AbstractSet[Path] = frozenset(),
    known_files: KnownFiles | None = None,
) -> Iterator[FoundFile]:
    """List the files to import from `roots`, which are files and folders.

    Secrets, ignored files and clutter are skipped, unless `include_all` is true or the path is in
    `included_paths`. A skipped path is still listed, together with the reason.

    `known_files` describes an earlier scan. A folder's files that are unchanged since that scan are not
    listed at all.
    """
    # A root itself is skipped only if secret or, when there are several roots, clutter.
    seen_paths: set[str] = set()
    named_paths = frozenset(str(Path.cwd() / root) for root in roots)
    for root in roots:
        absolute = Path.cwd() / root
        if refusal := mailbox_import_error(absolute):
            # Among several roots, the mailbox came from a shell's `*`, so it is skipped silently.
            if len(roots) == 1:
                yield FoundFile(absolute, absolute.parent, refusal)
        elif os.path.isdir(absolute):  # noqa: PTH112
            walker = _FolderWalker(
                absolute.resolve(), seen_paths, named_paths, include_all, included_paths, known_files
            )
            has_several_roots = len(roots) > 1
            rules = read_parent_rules(str(absolute))
            reason = None
            if has_several_roots and not absolute.name.startswith("."):
                reason = walker.folder_skip_reason(
                    str(absolute), absolute.name, _list_siblings(absolute), rules
                )
            if reason is None:
                rules = rules.for_named_folder(str(absolute))
                yield from walker.scan_folder(
                    str(absolute),
                    rules,
                    0,
                    check_clutter=has_several_roots,
                    is_requested=absolute in included_paths,
                )
            else:
                yield reason.to_found_file(absolute, walker.root)
        elif str(absolute) not in seen_paths:
            seen_paths.add(str(absolute))
            try:
                is_checked = not include_all and absolute not in included_paths and presence.is_file(absolute)
                secret = find_secret_in_file(str(absolute), absolute.name) if is_checked else None
                if secret is None:
                    yield FoundFile(absolute, absolute.parent)
                else:
                    yield _SkipReason(secret, is_secret=True, remember_as=ExclusionScope.FILE).to_found_file(
                        absolute, absolute.parent
                    )
            except OSError as error:
                yield unreadable_file(absolute, absolute.parent, error)


@value_class
class _SkipReason:
    """Reason why an import skips a file or folder. The fields are copied into its `FoundFile`."""

    message: str
    is_secret: bool = False
    rule: str | None = None
    remember_as: ExclusionScope | None = None
    is_placeholder: bool = False

    def to_found_file(self, path: Path, root: Path) -> FoundFile:
        return FoundFile(
            path,
            root,
            skip_reason=self.message,
            is_secret=self.is_secret,
            rule=self.rule,
            remember_as=self.remember_as,
            is_placeholder=self.is_placeholder,
        )


_PACKAGE_SKIP_REASON = _SkipReason(PACKAGE_REASON, rule=PACKAGE_REASON, remember_as=ExclusionScope.TREE)


@value_class
class _FolderWalker:
    """Recursive scanner of one root folder. It keeps paths as strings, which is faster."""

    root: Path
    seen_paths: set[str]
    named_paths: AbstractSet[str]
    """Paths that the user gave as the roots of the import."""
    include_all: bool
    included_paths: AbstractSet[Path]
    """Paths that the user asked to import even if they would be skipped."""
    known_files: KnownFiles | None

    def scan_folder(
        self,
        folder: str,
        rules: IgnoreRules,
        depth: int,
        *,
        check_clutter: bool = True,
        is_requested: bool = False,
    ) -> Iterator[FoundFile]:
        """Yield the files in a folder and all its subfolders. `depth` is the folder's depth below the root.

        If `check_clutter` is true, the folder is skipped when its entries show that it is clutter.

        `is_requested` means that the user asked to include the folder, so ignore rules and clutter checks do
        not apply.
        """
        try:
            with os.scandir(folder) as scan:
                entries = sorted(scan, key=lambda entry: os.fsencode(entry.name))
        except OSError as error:
            yield unreadable_file(Path(folder), self.root, error)
            return
        names = frozenset(entry.name for entry in entries)
        reason = (
            None
            if self._is_force_included(folder)
            else _skip_reason_by_entries(names, check_clutter=check_clutter and not is_requested)
        )
        parent = Path(folder)
        if reason is None and check_clutter and not is_requested and is_mac_package(parent.name, names):
            reason = None if self._is_package_requested(parent, rules) else _PACKAGE_SKIP_REASON
        if reason is not None:
            yield reason.to_found_file(parent, self.root)
            return
        if (
            depth
            and self.known_files is not None
            and (held_back_reason := self.known_files.held_back_reason(folder))
        ):
            yield FoundFile(
                parent,
                self.root,
                skip_reason=held_back_reason,
                remember_as=ExclusionScope.TREE,
                is_held_back=True,
            )
            return
        rules = rules.for_subfolder(folder, names)
        has_new_rules = False
        if self.known_files is not None:
            has_new_rules = self.known_files.record_folder(folder, rules)
            entries = [entry for entry in entries if self.known_files.covers(entry.path)]
        for entry in entries:
            if entry.name in NEVER_IMPORTED_NAMES:
                continue
            try:
                is_file = entry.is_file(follow_symlinks=False)
                is_known = self.known_files is not None and is_file and self.known_files.is_known(entry)
                if is_known and not (has_new_rules and rules.excluding_file(entry.path, is_folder=False)):
                    continue
                path = parent / entry.name
                # Links are not followed, so that an import never publishes what lies elsewhere.
                if system.entry_mark(entry) == "link":
                    if self.include_all or not entry.name.startswith("."):
                        yield from _check_symlink(path, self.root)
                elif entry.is_dir(follow_symlinks=False):
                    yield from self._scan_subfolder(entry, names, rules, depth + 1, is_requested=is_requested)
                elif not is_file:
                    if self.include_all or not entry.name.startswith("."):
                        problem = CaptureError("not-a-file", f"{format_path(path)} is not a regular file")
                        yield FoundFile(path, self.root, problem)
                elif entry.path not in self.seen_paths:
                    self.seen_paths.add(entry.path)
                    reason = self.file_skip_reason(entry, rules, is_requested=is_requested)
                    yield (
                        FoundFile(path, self.root)
                        if reason is None
                        else reason.to_found_file(path, self.root)
                    )
            except OSError as error:
                yield unreadable_file(parent / entry.name, self.root, error)

    def _is_package_requested(self, path: Path, rules: IgnoreRules) -> bool:
        if self._is_force_included(str(path)) or rules.excluding_file(str(path), is_folder=True) == "":
            return True
        # If all its siblings are named too, the name came from a shell's `*`.
        return str(path) in self.named_paths and any(
            name[0] != "." and str(path.parent / name) not in self.named_paths
            for name in _list_siblings(path)
        )

    def _scan_subfolder(
        self,
        entry: os.DirEntry[str],
        sibling_names: AbstractSet[str],
        rules: IgnoreRules,
        depth: int,
        *,
        is_requested: bool,
    ) -> Iterator[FoundFile]:
        reason = self.folder_skip_reason(
            entry.path, entry.name, sibling_names, rules, is_requested=is_requested
        )
        if (
            reason is None
            and system.entry_mark(entry) == "hidden"
            and not (is_requested or self._is_force_included(entry.path))
        ):
            reason = _SkipReason(HIDDEN)
        path = Path(entry.path)
        if reason is not None:
            yield reason.to_found_file(path, self.root)
        elif depth >= MAX_FOLDER_DEPTH:
            problem = CaptureError(
                "too-deep", f"{format_path(path)} is {MAX_FOLDER_DEPTH} folders deep, the maximum"
            )
            yield FoundFile(path, self.root, problem)
        else:
            yield from self.scan_folder(
                entry.path, rules, depth, is_requested=is_requested or path in self.included_paths
            )

    def _is_force_included(self, path: str) -> bool:
        return self.include_all or (bool(self.included_paths) and Path(path) in self.included_paths)

    def folder_skip_reason(
        self,
        path: str,
        name: str,
        sibling_names: AbstractSet[str],
        rules: IgnoreRules,
        *,
        is_requested: bool = False,
    ) -> _SkipReason | None:
        """Return why an import skips a folder, or None if the folder is not skipped.

        `sibling_names` has the names in the parent folder.

        `is_requested` means that the user asked to include one of the folder's ancestors. In that case the
        folder is skipped only if it holds secrets.
        """
        if self._is_force_included(path):
            return None
        if (secret := find_secret_by_folder_name(name)) is not None:
            return _SkipReason(secret, is_secret=True, remember_as=ExclusionScope.TREE)
        if is_requested:
            return None
        ignore_file = rules.excluding_file(path, is_folder=True)
        if ignore_file:
            remember_as = (
                ExclusionScope.TREE if folder_clutter_reason(name, sibling_names) else ExclusionScope.FOLDER
            )
            return _skip_by_ignore_file(ignore_file, rules, remember_as)
        if ignore_file != "" and (clutter := folder_clutter_reason(name, sibling_names)):
            return _SkipReason(
                clutter,
                rule=new_clutter_reason(name, sibling_names),
                remember_as=None if clutter == CONFLICT_COPY_REASON else ExclusionScope.TREE,
            )
        return _SkipReason(HIDDEN) if name.startswith(".") else None

    def file_skip_reason(
        self, entry: os.DirEntry[str], rules: IgnoreRules, *, is_requested: bool
    ) -> _SkipReason | None:
        """Return why an import skips a file, or None if the file is not skipped. Blocking.

        `is_requested` means that the user asked to include a folder above the file. In that case the file is
        skipped only if it holds a secret, or is a cloud file that is not downloaded.

        Raises:
            OSError: the file or an ignore file cannot be read, so the answer is unknown.
        """
        if entry.path not in self.named_paths and _is_backup(entry):
            return _SkipReason("a backup of pkn")
        if self._is_force_included(entry.path):
            return None
        file_attribute = system.entry_mark(entry)
        is_wanted = is_requested or entry.path in self.named_paths
        reason = (
            None if is_wanted else _skip_reason_by_rules(entry, rules, is_hidden=file_attribute == "hidden")
        )
        # The check for secrets would download the file. Notes are read anyway: they are small, and say who
        # may see a picture.
        if (
            file_attribute == "cloud"
            and entry.path not in self.named_paths
            and not entry.name.lower().endswith(NOTE_SUFFIXES)
        ):
            if reason is None or reason.remember_as is None:
                reason = _SkipReason(PLACEHOLDER_REASON)
            return replace(reason, is_placeholder=True)
        try:
            if (secret := find_secret_in_file(entry.path, entry.name)) is not None:
                rule = reason.rule if reason else None
                return _SkipReason(secret, is_secret=True, rule=rule, remember_as=ExclusionScope.FILE)
        except OSError:
            if reason is None:
                raise
        if reason is None and not is_wanted and (error := rules.read_error):
            raise error.with_traceback(None)
        return reason


def _is_backup(entry: os.DirEntry[str]) -> bool:
    """Tell whether a file is a backup of pkn, under any name, or a nightly one that is being written."""
    if entry.name.startswith(".pkn-") and entry.name.endswith(".backup.new"):
        return True
    if entry.name.lower().endswith(NOTE_SUFFIXES) or system.entry_mark(entry) == "cloud":
        return False
    try:
        with open_regular(entry.path) as file:
            return file.read(len(BACKUP_MAGIC)) == BACKUP_MAGIC
    except OSError:
        return False  # The later checks report it.


def _skip_by_ignore_file(name: str, rules: IgnoreRules, scope: ExclusionScope) -> _SkipReason:
    # An unreadable ignore file may have an exception for the path.
    return _SkipReason(f"by {name}", rule=None if rules.read_error else name, remember_as=scope)


def _skip_reason_by_rules(
    entry: os.DirEntry[str], rules: IgnoreRules, *, is_hidden: bool
) -> _SkipReason | None:
    if ignore_file := rules.excluding_file(entry.path, is_folder=False):
        return _skip_by_ignore_file(ignore_file, rules, ExclusionScope.FILE)
    if real_name := name_behind_placeholder(entry.name):
        real_path = entry.path.removesuffix(entry.name) + real_name
        if rules.excluding_file(real_path, is_folder=False):
            return _SkipReason(PLACEHOLDER_REASON, remember_as=ExclusionScope.FILE, is_placeholder=True)
    clutter = None if ignore_file == "" else file_clutter_reason(entry.name)
    if clutter is None and (entry.name.startswith(".") or is_hidden):
        clutter = HIDDEN
    return None if clutter is None else _SkipReason(clutter)


class HiddenFiles:
    """Finder of the files below `root` that an import skips only because they are hidden.

    An example is `.assets/logo.png`, if it is neither secret nor excluded by an ignore file.
    """

    def __init__(self, root: Path) -> None:
        self._walker = _FolderWalker(root, set(), frozenset(), False, frozenset(), None)
        self._listings: dict[Path, _Listing | None] = {}

    def is_only_hidden(self, path: Path) -> bool:
        """Tell whether an import skips a file only because the file or one of its folders is hidden.

        Raise OSError if a failed read prevents the answer.
        """
        root = self._walker.root
        if not path.is_relative_to(root) or not any(part[0] == "." for part in path.relative_to(root).parts):
            return False
        return self.may_be_attached(path)

    def may_be_attached(self, path: Path) -> bool:
        """Tell whether an import of `root` takes a file that a note shows. Raise OSError if a read fails."""
        if not path.parent.is_relative_to(self._walker.root):
            return False
        listing = self._cached_listing(path.parent)
        if listing is None or (entry := listing.entries.get(path.name)) is None:
            return False
        if error := listing.rules.read_error:
            raise error.with_traceback(None)
        is_file = entry.is_file(follow_symlinks=False)
        return is_file and _is_included_or_hidden(
            self._walker.file_skip_reason(entry, listing.rules, is_requested=False)
        )

    def _cached_listing(self, folder: Path) -> _Listing | None:
        if folder not in self._listings:
            rules = self._inherited_rules(folder)
            listing = None
            with suppress_missing(folder):
                listing = None if rules is None else _list_folder(folder, rules)
            self._listings[folder] = listing
        return self._listings[folder]

    def _inherited_rules(self, folder: Path) -> IgnoreRules | None:
        """Return the `.gitignore` and `.pknignore` rules that a folder inherits from its parent folders.

        Return None if an import skips the folder for a reason other than being hidden, such as holding
        secrets.
        """
        if folder == self._walker.root:
            return read_parent_rules(str(folder)).for_named_folder(str(folder))
        parent_listing = (
            self._cached_listing(folder.parent) if len(folder.parts) <= 2 * MAX_FOLDER_DEPTH else None
        )
        if parent_listing is None or (entry := parent_listing.entries.get(folder.name)) is None:
            return None
        reason = self._walker.folder_skip_reason(
            entry.path, entry.name, parent_listing.entries.keys(), parent_listing.rules
        )
        return (
            parent_listing.rules
            if system.entry_mark(entry) != "link" and _is_included_or_hidden(reason)
            else None
        )


@value_class
class _Listing:
    """A folder's entries by name, and the ignore rules that apply in it."""

    entries: dict[str, os.DirEntry[str]]
    rules: IgnoreRules


def _list_folder(folder: Path, rules: IgnoreRules) -> _Listing | None:
    with os.scandir(folder) as scan:
        entries = {entry.name: entry for entry in scan}
    if _skip_reason_by_entries(entries.keys(), check_clutter=True) is not None:
        return None
    importable_entries = {name: entry for name, entry in entries.items() if name not in NEVER_IMPORTED_NAMES}
    return _Listing(importable_entries, rules.for_subfolder(str(folder), entries))


def _is_included_or_hidden(reason: _SkipReason | None) -> bool:
    """Tell whether a path is not skipped at all, or is skipped only for being hidden."""
    return reason is None or reason.message == HIDDEN


def _skip_reason_by_entries(names: AbstractSet[str], *, check_clutter: bool) -> _SkipReason | None:
    """Return why an import skips a folder, judging by the `names` of its entries, or else None.

    The names may show that the folder holds secrets or clutter. Clutter counts only if `check_clutter` is
    true.
    """
    if (secret := find_secret_by_entries(names)) is not None:
        return _SkipReason(secret, is_secret=True, remember_as=ExclusionScope.TREE)
    clutter = contents_clutter_reason(names) if check_clutter else None
    return None if clutter is None else _SkipReason(clutter, remember_as=ExclusionScope.TREE)


def _list_siblings(path: Path) -> AbstractSet[str]:
    try:
        return frozenset(sibling.name for sibling in path.parent.iterdir())
    except OSError:
        return frozenset()


def _check_symlink(path: Path, root: Path) -> Iterator[FoundFile]:
    """Yield an error if a symbolic link is broken or points outside `root`. Yield nothing for other links."""
    try:
        target = path.resolve(strict=True)
    except OSError, RuntimeError:
        yield FoundFile(path, root, CaptureError("broken-link", f"{format_path(path)} is a broken link"))
        return
    # A symbolic link to a file inside adds nothing: the walk meets that file under its own name.
    if not target.is_relative_to(root):
        yield FoundFile(
            path,
            root,
            CaptureError(
                "link-out",
                f"{format_path(path)} links to a file outside the folder",
                "import that file by name",
            ),
        )
