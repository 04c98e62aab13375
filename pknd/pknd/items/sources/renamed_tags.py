"""Renamings of tags, which also hold for the files that are imported later (SPEC, Pages, The tree)."""

import sqlite3
from collections.abc import Container, Iterable
from hashlib import blake2b
from typing import NamedTuple

from pkn_protocol.records.places import Placement
from pknd.storage.store.records.folders.folder_settings import OWN_TREE, subfolder_settings

_MARKER_FOLDER = "/.tags"


class TagRenaming(NamedTuple):
    time: int
    old: str
    new: str


def renamed_tag(tag: str, old: str, new: str) -> str:
    """Rename a tag if it is `old` or nested below it, in any letter case."""
    # A tag that is moved below itself must not sink further when the renaming is repeated.
    is_renamed = _is_within(tag, new) and new.casefold().startswith(f"{old.casefold()}/")
    if is_renamed or not _is_within(tag, old):
        return tag
    return "/".join([new, *tag.split("/")[old.count("/") + 1 :]])


def _is_within(tag: str, parent: str) -> bool:
    return f"{tag.casefold()}/".startswith(f"{parent.casefold()}/")


def without_repeats(tags: Iterable[str]) -> tuple[str, ...]:
    return tuple({tag.casefold(): tag for tag in tags}.values())


def draft_renaming(old: str, new: str) -> dict[tuple[str, str], Placement]:
    """Make the folder setting by which all the user's computers learn of a renaming."""
    path = f"{_MARKER_FOLDER}/{blake2b(old.casefold().encode(), digest_size=16).hexdigest()}"
    return {(OWN_TREE, path): Placement(folder=path, title=f"{old} {new}")}


def tag_renamings(db: sqlite3.Connection) -> list[TagRenaming]:
    """List the user's renamings, the oldest first."""
    settings = subfolder_settings(db, OWN_TREE, _MARKER_FOLDER).values()
    names = ((setting.title_time, *setting.title.partition(" ")) for setting in settings)
    return sorted(TagRenaming(time, old, new) for time, old, _, new in names if new)


def apply_renamings(
    db: sqlite3.Connection, tags: tuple[str, ...], kept: Container[str] = ()
) -> tuple[str, ...]:
    """Give a file's tags their present names. Those in `kept` stay as they are."""
    renamed = tags
    for _, old, new in tag_renamings(db) if tags else ():
        renamed = tuple(tag if tag in kept else renamed_tag(tag, old, new) for tag in renamed)
    return tags if renamed == tags else without_repeats(renamed)
