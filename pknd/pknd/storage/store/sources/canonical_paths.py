"""Canonical paths, so that a file has the same path however the user typed its folder."""

from pathlib import Path

from pkn_system import system

EXPORTS_ROOT = Path("/dev/null/pkn")
"""A fake folder, in which no real file can exist.

An item that is imported from another program's export has no file of its own. Such an item gets a made-up
source path in this folder.
"""
ZIPPED_FOLDERS = (EXPORTS_ROOT / "obsidian", EXPORTS_ROOT / "notes")
"""The fake folders for the source paths of files that were imported from a zip archive."""
_WIKI_EXPORT_FOLDERS = (EXPORTS_ROOT / "confluence", EXPORTS_ROOT / "mediawiki", EXPORTS_ROOT / "team")


def is_export_entry(path: Path) -> bool:
    # An import asks several times for each file, and `is_relative_to` builds a path for each parent.
    return path.parts[: len(EXPORTS_ROOT.parts)] == EXPORTS_ROOT.parts


def are_distinct_entries(left: Path, right: Path) -> bool:
    """Tell whether two paths prove that two imported pages or files are not the same one.

    The answer holds even if both have equal content. Only made-up paths under `EXPORTS_ROOT` give such a
    proof.

    The path of a wiki page contains the page's id. The path of a file from a zip archive ends in three
    hashes: of the archive's kind or name, of the archive's location, and of the entry in the archive. Some of
    these paths have only the entry's hash.
    """
    if not left.parent.parent == right.parent.parent == EXPORTS_ROOT or left.with_suffix(
        ""
    ) == right.with_suffix(""):
        return False
    if left.parent in _WIKI_EXPORT_FOLDERS or right.parent in _WIKI_EXPORT_FOLDERS:
        return True
    left_hashes = left.stem.split("-")
    right_hashes = right.stem.split("-")
    if len(left_hashes) != len(right_hashes):
        return left_hashes[-1] == right_hashes[-1]
    return len(left_hashes) == 3 and left_hashes[0] == right_hashes[0] and left_hashes[1] != right_hashes[1]


def canonical_path(path: Path) -> Path:
    """Resolve symbolic links in a path's folders, and use the spelling that is on disk.

    A file that is itself a symbolic link keeps its name, since the item is named after it.
    """
    if path.is_dir():
        return system.real_folder(path)
    folder = system.real_folder(path.parent)
    return folder / system.real_name(folder, path.name)
