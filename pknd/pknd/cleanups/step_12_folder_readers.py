"""Give each imported folder readers for its later files. Up to 0.14, a script's import stored none."""

import sqlite3
from collections import defaultdict
from collections.abc import Collection
from functools import cache, partial
from pathlib import Path

from pkn_protocol.records.ids import Cid
from pknd.cleanups.upgrade import Upgrade
from pknd.importing.held_back.item_limits import limit_of
from pknd.importing.structure.folder_planning import get_import_root
from pknd.items.publishing.uploads import is_uploaded
from pknd.items.sources.folder_choices import FolderChoice, FolderChoices, remember_choice
from pknd.social.trust.audiences import widens_audience
from pknd.social.trust.own_circles import PRIVATE
from pknd.storage.store.sources.canonical_paths import is_export_entry
from pknd.storage.store.sources.folders import followed_folders
from pknd.storage.store.sources.source_files import (
    all_sources,
    audience_of_source,
    imported_items_linking_to,
)

_BEFORE_ALL_CHOICES = 0


async def run(upgrade: Upgrade) -> None:
    store = upgrade.env.store
    await store.write(_delete_old_settings)
    await store.write(_remember_followed_folders)
    async for choices in upgrade.in_batches("folders' readers", await store.read(_infer_choices)):
        for choice in choices:
            await store.write(partial(remember_choice, choice=choice))


def _delete_old_settings(db: sqlite3.Connection) -> None:
    """Delete what told a folder that a script followed from one that asks. All of them ask now."""
    db.execute("DELETE FROM setting WHERE key GLOB 'folder-asks:*' OR key GLOB 'folder-warnings:*'")


def _remember_followed_folders(db: sqlite3.Connection) -> None:
    choices = FolderChoices(db)
    for folder in followed_folders(db):
        # The audience that a folder is followed with comes before a choice for a folder around it.
        known = choices.find_at(folder.path) if folder.audience else choices.find(folder.path)
        if known is None:
            audience = folder.audience or folder.default_audience
            remember_choice(db, FolderChoice(folder.path, audience, _BEFORE_ALL_CHOICES, not folder.audience))


def _infer_choices(db: sqlite3.Connection) -> list[FolderChoice]:
    choices = FolderChoices(db)
    is_root = cache(lambda folder: get_import_root(db, folder) is not None)
    audiences: dict[Path, set[str]] = defaultdict(set)
    for source in all_sources(db):
        path = source.path
        if is_export_entry(path) or is_uploaded(path) or choices.find(path.parent):
            continue
        audience = audience_of_source(db, source)
        is_counted = audience is not None and not _is_kept_by_rule(db, source.item, audience)
        for root in filter(is_root, path.parents):
            audiences[root].update([audience] if audience and is_counted else ())
    common_audiences = {root: _common_audience(found) for root, found in audiences.items()}
    # A default would give way to a new file's front matter, and a folder that is private must not.
    return [
        FolderChoice(root, audience, _BEFORE_ALL_CHOICES, is_default=audience != PRIVATE)
        for root, audience in common_audiences.items()
    ]


def _is_kept_by_rule(db: sqlite3.Connection, item: Cid, audience: str) -> bool:
    """Tell whether an item is private for what its file holds, or because only such items show it."""
    if audience != PRIVATE:
        return False
    if _has_private_limit(db, item):
        return True
    notes = imported_items_linking_to(db, item)
    return bool(notes) and all(_has_private_limit(db, note) for note, _ in notes)


def _has_private_limit(db: sqlite3.Connection, item: Cid) -> bool:
    limit = limit_of(db, item)
    return limit is not None and limit.audience == PRIVATE


def _common_audience(audiences: Collection[str]) -> str:
    """Return the audience whose readers can read all of these, or else `private`."""
    for audience in sorted(audiences):
        if not any(widens_audience(other, audience) for other in audiences):
            return audience
    return PRIVATE
