"""Notices in the earlier items of files that an import gave more readers."""

from __future__ import annotations

import sqlite3
from collections.abc import AsyncGenerator, Mapping
from functools import partial

from pkn_protocol.control.work import Progress
from pkn_protocol.records.rosters import name_in
from pknd.library.audience_changes.drafts import body_of, loses_readers, notice_draft
from pknd.library.publishing.publisher import Draft, Publisher
from pknd.library.sources.planning import Plan
from pknd.social.trust.view import PeopleView
from pknd.storage.store.records.lookup import Held, get, versions
from pknd.storage.store.sources.source_files import source_at
from pknd.storage.store.store import Store
from pknd.transfer.importing.batches import BATCH


def replaced_versions(
    db: sqlite3.Connection, plans: Mapping[int, Plan], people: PeopleView
) -> dict[int, Held]:
    """Find the earlier items that can end: nobody loses them, and they have no edit that their file lacks."""
    found = {}
    for number, plan in plans.items():
        if plan.left is None or plan.source is None or loses_readers(plan.left, plan.audience, people):
            continue
        if name_in(plan.left) is not None and plan.left not in people.circles:
            continue
        came, heads = get(db, plan.source.record), [one for one in versions(db, plan.source.item) if one.head]
        if came is not None and [body_of(one).payload for one in heads] == [body_of(came).payload]:
            found[number] = heads[0]
    return found


async def leave_notices(
    store: Store, publisher: Publisher, replaced: list[tuple[Plan, Held]]
) -> AsyncGenerator[Progress, None]:
    """End the earlier items of files whose new items are stored."""
    for at in range(0, len(replaced), BATCH):
        await publisher.publish(await store.read(partial(_notices, replaced=replaced[at : at + BATCH])))
        yield Progress(at, len(replaced), "earlier items")


def _notices(db: sqlite3.Connection, replaced: list[tuple[Plan, Held]]) -> list[Draft]:
    return [
        notice_draft(db, [old], new.item) for plan, old in replaced if (new := source_at(db, plan.file.path))
    ]
