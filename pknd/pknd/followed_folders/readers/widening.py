"""The reasons why an item keeps its readers when its folder gets more."""

import sqlite3
from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from pathlib import Path

from pkn_protocol.records.ids import Cid
from pknd.followed_folders.readers.contents import FolderContents, FolderItem
from pknd.formats.capture.files.reading import format_path
from pknd.importing.held_back.item_limits import ATTACHMENT_LIMIT, limit_of
from pknd.importing.stages.decide import FileDecision
from pknd.importing.structure.folder_planning import get_import_root
from pknd.items.sources.folder_choices import FolderChoices
from pknd.social.trust.audiences import widens_audience
from pknd.social.trust.view import PeopleView
from pknd.storage.store.records.items.audience_changes import earlier_items, is_withdrawn, redirect_notice_of
from pknd.storage.store.settings import MOVED_WITH_FOLDER
from pknd.storage.store.sources.held_back import Reason, find_held_back, hash_path
from pknd.storage.store.sources.source_files import sources_below, sources_of

_NARROWED_WITH_SUBFOLDER = "you gave its subfolder fewer readers"


def was_narrowed_by_hand(db: sqlite3.Connection, item: FolderItem) -> bool:
    """Tell whether the user has taken this one item from readers, rather than its whole folder."""
    if MOVED_WITH_FOLDER.of(item.id).exists(db):
        return False
    if item.source is not None:
        return is_withdrawn(db, item.id)
    # A notice stays behind only if no reader lost the item.
    return any(redirect_notice_of(db, old) is None for old in earlier_items(db, item.id))


class WideningCheck:
    """Check of a folder's items against all that the database knows. All methods block."""

    def __init__(
        self, db: sqlite3.Connection, people: PeopleView, contents: FolderContents, audience: str
    ) -> None:
        self._db = db
        self._people = people
        self._contents = contents
        self._audience = audience
        self._choices = FolderChoices(db)
        listed_items = [item for item in contents.items if not item.is_attached]
        counts = Counter(item.audience for item in listed_items)
        self._usual_audiences = [name for name, count in counts.items() if count == max(counts.values())]
        self._has_moved_before = any(MOVED_WITH_FOLDER.of(item.id).exists(db) for item in listed_items)

    def find_reason_to_stay(self, item: FolderItem) -> str | None:
        """Say why an item must not get the new readers, whatever its file says now."""
        db = self._db
        if cause := next((source.cause for source in sources_of(db, item.id) if source.cause), None):
            return f"its file was {cause.label}"
        limit = limit_of(db, item.id)
        if limit and limit != ATTACHMENT_LIMIT and self._is_widening_from(limit.audience):
            return limit.reason
        if was_narrowed_by_hand(db, item):
            return "you gave it fewer readers by hand"
        if item.is_attached and item.source is None:
            return None  # Its note decides.
        if item.is_from_export and not item.is_attached:
            return "it is from an export, which says who may read it; import the export for these readers"
        if item.source is None and item.has_file_name and limit is None:
            return "this computer has no file to check it by"
        if (depth := MOVED_WITH_FOLDER.of(item.id).get(db)) is not None:
            return _NARROWED_WITH_SUBFOLDER if depth > self._contents.depth else None
        return None if item.is_attached else self._compare_with_folder(item)

    def _compare_with_folder(self, item: FolderItem) -> str | None:
        """Say why an item's readers are not simply those of its folder."""
        if item.source is not None:
            choice = self._choices.find(item.source.parent)
            is_inside = choice and not set(choice.folder.parents).isdisjoint(self._contents.disk_folders)
            if choice and is_inside and self._is_widening_from(choice.audience):
                return _NARROWED_WITH_SUBFOLDER
            rows = find_held_back(self._db, hash_path(item.source), None)
            if any(row.reason == Reason.NARROWER and self._is_widening_from(row.audience) for row in rows):
                return "it was imported for fewer readers than its folder"
        elif not item.has_file_name and (
            self._has_moved_before or not item.folder or item.kind == "bookmark"
        ):
            return "you wrote it for its present readers"
        if any(widens_audience(item.audience, usual, self._people) for usual in self._usual_audiences):
            return "it has fewer readers than the rest of its folder"
        return None

    def _is_widening_from(self, audience: str) -> bool:
        return widens_audience(audience, self._audience, self._people)


def find_import_roots(db: sqlite3.Connection, files: Iterable[Path]) -> list[Path]:
    """List the folders to read for these files, since settings and notes anywhere in them may count."""
    roots = set()
    root_by_folder: dict[Path, Path | None] = {}
    for file in files:
        if file.parent not in root_by_folder:
            imported = (folder for folder in reversed(file.parents) if get_import_root(db, folder))
            root_by_folder[file.parent] = next(imported, None)
        roots.add(root_by_folder[file.parent] or file)
    return sorted(root for root in roots if root.exists())


def list_files_outside(
    db: sqlite3.Connection, roots: Sequence[Path], contents: FolderContents
) -> dict[Path, tuple[Cid, bool]]:
    """Map the other imported files below `roots` to their items, and to whether these are attachments."""
    inside = {item.id for item in contents.items}
    query = "SELECT 1 FROM item_state WHERE item = ? AND attached"
    return {
        source.path: (source.item, db.execute(query, (source.item,)).fetchone() is not None)
        for root in roots
        for source in sources_below(db, root)
        if source.item not in inside
    }


def explain_decision(path: Path, decisions: Mapping[Path, FileDecision], audience: str) -> str | None:
    """Say why a fresh import would not give a file's item these readers, or return None if it would."""
    if (decision := decisions.get(path)) is None:
        return f"imports leave out its file, or cannot read it: {format_path(path)}"
    plan = decision.plan
    if plan is None or plan.audience != audience:
        return decision.reason
    if plan.source is None or plan.source.digest != plan.file.digest:
        return "its file has changed since the last import"
    return None
