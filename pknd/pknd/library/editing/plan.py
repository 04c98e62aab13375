"""Merging of the user's edit with changes that arrived while the user was editing."""

from __future__ import annotations

import sqlite3
from dataclasses import replace

from pkn_protocol.control.items import EditRequest
from pkn_protocol.records.ids import AuthorId, cid_text
from pkn_protocol.text.merge import merge_cleanly, merge_tags, merge_values
from pknd.library.contents.hidden_comments import stays_hidden
from pknd.library.references import current_version, find_item
from pknd.library.versions.joined import Joined, join, joined_heads
from pknd.library.versions.successors import named_versions
from pknd.storage.store.contents.files import BlockFiles


def rebased(
    db: sqlite3.Connection, files: BlockFiles, ref: str, request: EditRequest, me: AuthorId
) -> EditRequest:
    """Merge the user's edit with the changes that arrived while the user was editing.

    Raises:
        DomainError: there is no such item, or the edited version no longer exists.
    """
    item = find_item(db, ref).record.item_id
    head = current_version(db, item)
    if head is None or request.restore or (request.base is not None and not request.shown):
        return request
    now = joined_heads(db, files, head)
    if not request.shown:
        return request if now is None else _whole(db, files, request, now, me)
    then = join(db, files, named_versions(db, item, request.shown))
    now = now or join(db, files, [head])
    if then is None:
        return request
    asked = _whole(db, files, request, then, me)
    if now is None or now.ids == then.ids or request.path is not None:
        return asked
    before = then.own_text(db, files, me)
    sides = (before, now.own_text(db, files, me), before if asked.text is None else asked.text)
    text = merge_cleanly(*sides)
    title, is_disputed = merge_values(then.title, [now.title, request.title or then.title])
    if text is None or is_disputed or not stays_hidden(text, sides[1:], now.media_type):
        return asked  # On a conflict, the edit stays unmerged.
    tags = None if request.tags is None else merge_tags(then.tags, [now.tags, request.tags])
    return _whole(db, files, replace(request, text=text, title=request.title and title, tags=tags), now, me)


def _whole(
    db: sqlite3.Connection, files: BlockFiles, request: EditRequest, base: Joined, me: AuthorId
) -> EditRequest:
    """Complete an edit request with the text, title and tags of the merged versions that it edits."""
    request = replace(request, shown=tuple(map(cid_text, base.ids)))
    newest = join(db, files, base.versions[:1]) if len(base.versions) > 1 else None
    if newest is None:
        return request
    if request.text is None and request.path is None:
        request = replace(request, text=base.own_text(db, files, me))
    if request.title is None and base.title != newest.title:
        request = replace(request, title=base.title)
    if request.tags is None and base.tags != newest.tags:
        request = replace(request, tags=base.tags)
    return request
