"""The items that a file's mark takes from their readers, and that return without it. All functions block."""

import sqlite3
from collections import defaultdict
from collections.abc import Collection, Iterable, Mapping, Sequence
from pathlib import Path
from typing import NamedTuple, Protocol

from pkn_protocol.control.items import Published
from pkn_protocol.control.steps import NoticeCode
from pkn_protocol.records.ids import Cid
from pknd.items.sources.planning import FilePlan
from pknd.social.trust.audiences import widens_audience
from pknd.social.trust.own_circles import PUBLIC
from pknd.social.trust.view import PeopleView
from pknd.storage.store.records.items.audience_changes import successor_items
from pknd.storage.store.records.items.states import state_of
from pknd.storage.store.sources.former_items import former_rows_below, is_shown_to_others
from pknd.storage.store.sources.gone_files import marked_sources
from pknd.storage.store.sources.source_files import (
    Fate,
    GoneCause,
    Source,
    SourceFile,
    audience_of_source,
    sources_of,
)


class MarkedFile(NamedTuple):
    """A file with the widest audience that it allows for certain, whatever a request asks for."""

    plan: FilePlan
    limit: str
    is_attachment: bool = False


class UnmarkedFile(NamedTuple):
    """A file whose mark is gone, with its present item and the one from before the mark."""

    source: Source
    file: SourceFile
    earlier_item: Cid


class MarkKeeper(Protocol):
    """Service that trashes and restores these items for a file that is published by itself."""

    async def withdraw(self, marked: Sequence[Source], published: Published) -> Published:
        """Take the `marked` items from their readers, and add to the reply what became of them."""

    async def reinstate(self, unmarked: Sequence[UnmarkedFile]) -> None: ...


def find_marked(db: sqlite3.Connection, people: PeopleView, files: Collection[MarkedFile]) -> list[Source]:
    """Find the earlier items of these files that have readers whom the files themselves now rule out."""
    # The items of each file, with the versions that they last had from it.
    former_items = defaultdict[Path, dict[Cid, Cid]](dict)
    for root in {Path(file.plan.file.path.anchor) for file in files}:
        for row in former_rows_below(db, root):
            former_items[row.path][row.item] = Cid(row.record)
    marked = {}
    for plan, limit, is_attachment in files:
        left_items = {plan.source.item: plan.source.record} if plan.left and plan.source else {}
        for item, version in (former_items[plan.file.path] | left_items).items():
            state = state_of(db, item)
            is_too_wide = widens_audience(limit, state.audience or PUBLIC, people)
            if not (state.heads and is_too_wide) or state.is_trashed or _has_other_file(db, item, plan):
                continue
            if state.circle is not None and state.circle not in people.circles:
                continue  # Nothing can be taken from a former team.
            # A picture stays or goes with the notes that show it.
            if not (is_attachment and is_shown_to_others(db, item)):
                fate = Fate.OPEN if _is_users_act(plan) else Fate.OLD
                file = SourceFile(plan.file.path, b"", b"")
                # If the file returns, it replaces only its own version, so edits made in pkn stay.
                base = version or state.heads[0]
                marked[item] = Source(file, item, base, fate=fate, cause=GoneCause.MARKED)
    return list(marked.values())


def _has_other_file(db: sqlite3.Connection, item: Cid, plan: FilePlan) -> bool:
    own_paths = (plan.file.path, plan.source and plan.source.path)
    return any(not source.gone and source.path not in own_paths for source in sources_of(db, item))


def _is_users_act(plan: FilePlan) -> bool:
    """Tell whether the user has just marked the file. Otherwise settings or pkn itself have."""
    if plan.source is None or plan.left is None or NoticeCode.UNREAD_ARCHIVE.matches(plan.reason):
        return False
    old, new = plan.source.file, plan.file
    has_new_text = old.content not in (None, new.content) or old.front_matter not in (None, new.front_matter)
    return has_new_text or plan.has_moved


def list_marked_items(db: sqlite3.Connection) -> dict[Cid, Source]:
    """List the items that marks have taken from their readers, by the items that their files have now."""
    return {item: source for source in marked_sources(db) for item in successor_items(db, source.item)}


def find_unmarked(
    db: sqlite3.Connection, marked_items: Mapping[Cid, Source], plans: Iterable[FilePlan]
) -> list[UnmarkedFile]:
    """Find the files that are to get back the readers that a mark took."""
    return [
        UnmarkedFile(plan.source, plan.file, marked.item)
        for plan in plans
        if plan.left and plan.source and not plan.is_erased
        if (marked := marked_items.get(plan.source.item))
        and audience_of_source(db, marked) == plan.audience
        and not state_of(db, marked.item).is_withdrawn
    ]
