"""The files that a user attached to a page while it moved, and that only her draft of the new page shows."""

from __future__ import annotations

import sqlite3

from pkn_protocol.pages.state import ItemState
from pkn_protocol.records.ids import AuthorId, Cid
from pknd.library.links.targets import named_item
from pknd.library.publishing.attachments import is_only_attached
from pknd.library.publishing.uploads import names_in
from pknd.storage.store.private_drafts import Cause, private_drafts
from pknd.storage.store.records.audience_changes import present_id
from pknd.storage.store.records.links import linking_items
from pknd.storage.store.records.states import state_of


def stranded_files(db: sqlite3.Connection, page: Cid, me: AuthorId) -> dict[str, ItemState]:
    """Map the links in a moved page's drafts to the user's attachments that lack the page's readers."""
    found = {}
    for draft in private_drafts(db, page):
        if draft.cause is not Cause.MOVED or draft.base is None:
            continue
        start = draft.base.content.text if draft.base.content else ""
        for link in names_in(draft.present.text) - names_in(start):
            if (named := named_item(link)) is None:
                continue
            file = state_of(db, present_id(db, named))
            is_own = file.owner == me and len(file.heads) == 1 and is_only_attached(db, file)
            is_used = linking_items(db, named) or linking_items(db, file.item)
            if is_own and not is_used and file.audience != state_of(db, page).audience:
                found[link] = file
    return found
