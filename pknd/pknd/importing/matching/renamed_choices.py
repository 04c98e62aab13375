"""Recognition of a folder whose readers the user chose under another path. All functions block."""

import sqlite3
from collections.abc import Iterable, Iterator, Mapping
from pathlib import Path

from pkn_system import presence
from pknd.importing.scan import ImportScan
from pknd.items.sources.folder_choices import FolderChoice
from pknd.social.trust.audiences import choose_audience
from pknd.social.trust.own_circles import PRIVATE
from pknd.storage.store.sources.source_files import has_sources_below


def carry_over_choices(db: sqlite3.Connection, scan: ImportScan, renamed: Mapping[Path, Path]) -> bool:
    """Give renamed folders their choices, where that means fewer readers. Return whether any got one.

    A folder is known by its inode, or by the files that came from a folder that is gone. `renamed` has the
    earlier paths of further files, by their new paths.
    """
    choices = scan.choices
    if choices is None or choices.is_empty:
        return False
    files = [scanned for scanned in scan.files.values() if scan.is_on_disk(scanned)]
    old_paths = {scanned.file.path: scanned.source.path for scanned in files if scanned.source}
    folder_moves = set(_list_folder_moves({**renamed, **old_paths}.items()))
    inner_folders = {scanned.file.path.parent for scanned in files}
    folders = {folder for inner in inner_folders for folder in (inner, *inner.parents)}
    candidates = [choice for folder in folders if (choice := choices.find_by_inode(folder))]
    for old, new in folder_moves:
        choice = choices.find_at(old)
        # Files that were moved into a known folder do not bring their choice to all of it.
        if choice and presence.is_surely_gone(old) and not has_sources_below(db, new):
            candidates.append(choice._replace(folder=new))
    count_before = len(choices.new)
    # Outer folders come first, since they decide what the inner ones would get.
    for choice in sorted(candidates):
        if _may_apply(scan, choice):
            usual_audience = scan.usual_audience(choice.folder / "-")
            audience = choose_audience(usual_audience, choice.audience, PRIVATE)
            if audience != usual_audience:
                choices.add(choice._replace(audience=audience))
    return len(choices.new) > count_before


def _list_folder_moves(file_moves: Iterable[tuple[Path, Path]]) -> Iterator[tuple[Path, Path]]:
    """Yield the (old, new) paths of the folders whose moves could explain these (new, old) paths of files."""
    for new, old in {(new.parent, old.parent) for new, old in file_moves if new != old}:
        folder_pairs = zip((old, *old.parents), (new, *new.parents), strict=False)
        yield from (pair for pair in folder_pairs if pair[0] != pair[1])


def _may_apply(scan: ImportScan, choice: FolderChoice) -> bool:
    """Tell whether a folder's earlier choice counts, or whether the request itself names its readers."""
    if scan.choices and any(new.folder == choice.folder for new in scan.choices.new):
        return False
    is_inside = not scan.named_paths.isdisjoint(choice.folder.parents)
    return is_inside or scan.requested_audience is None
