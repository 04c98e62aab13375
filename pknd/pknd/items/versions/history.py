"""Version history of an item, and the names of its authors, for the control API."""

import sqlite3
from dataclasses import replace

from pkn_protocol.control.items import PAGE_LENGTH, Contributor, History, Version
from pkn_protocol.control.references import FIRST_VERSION
from pkn_protocol.pages.rules import is_move_notice
from pkn_protocol.pages.state import ItemState
from pkn_protocol.records.ids import AuthorId, cid_text, did_key
from pkn_protocol.records.model import Item, Record
from pknd.items.versions.item_text import load_versions
from pknd.items.versions.suggestions import suggestions_by_version
from pknd.social.trust.view import PeopleView
from pknd.storage.store.records.admission.relayed import relayed_name_of
from pknd.storage.store.records.items.late_versions import is_concealed
from pknd.storage.store.records.items.own_trash import items_before_trash
from pknd.storage.store.records.items.states import state_of
from pknd.storage.store.records.items.version_list import VersionIds, count_versions, numbered_versions
from pknd.storage.store.records.lookup import StoredRecord
from pknd.storage.store.social.teams import rival_epoch_tags


def read_history(
    db: sqlite3.Connection, any_version: StoredRecord, view: PeopleView, page: int = 0
) -> History:
    """List the stored versions of an item, newest first.

    `page` selects one page of the list, counted from 1. With `page` 0, the whole list is returned.
    """
    item = any_version.record.item_id
    total = count_versions(db, item)
    # The original has the number 1, even if it is missing.
    highest_number = total if item in VersionIds(db, item) else total + 1
    before = highest_number + 1 - (page - 1) * PAGE_LENGTH
    numbered = (
        numbered_versions(db, item, before=before, limit=PAGE_LENGTH) if page else numbered_versions(db, item)
    )
    suggesters = {
        version: Contributor(*identify_commenter(db, view, comment), own=comment.author == view.me)
        for version, comment in suggestions_by_version(db, item).items()
    }
    state = state_of(db, item)
    concealed = [version for version in load_versions(db, state.late_versions) if is_concealed(db, version)]
    descriptions = (
        replace(
            describe_version(db, stored, number, state, view), suggested_by=suggesters.get(stored.record.id)
        )
        for number, stored in numbered
        if stored not in concealed
    )
    is_last_page = not page or page * PAGE_LENGTH >= total
    before_trash = (
        describe_version(db, stored, number, state_of(db, old), view)
        for old in (items_before_trash(db, item) if is_last_page else ())
        for number, stored in numbered_versions(db, old)
        if not (is_move_notice(stored.record) or is_concealed(db, stored))
    )
    return History(cid_text(item), tuple(descriptions), total - len(concealed), tuple(before_trash))


def describe_version(
    db: sqlite3.Connection, stored: StoredRecord, number: int, state: ItemState, view: PeopleView
) -> Version:
    record = stored.record
    item = stored.record.body
    if not isinstance(item, Item):
        raise TypeError(f"a {record.kind} is not a page or file")
    name, is_name_self_chosen = view.name(record.author)
    cid = cid_text(record.id)
    return Version(
        id=cid,
        time=record.time,
        author=did_key(record.author),
        author_name=name,
        author_claimed=is_name_self_chosen,
        title=item.title,
        size=0 if item.payload is None else item.payload.size,
        replaces=tuple(map(cid_text, record.replaces)),
        head=record.id in state.heads,
        own=record.author == view.me,
        # The first version's id is also the item's id, which as a reference means the newest version.
        ref=cid if state.heads == (record.id,) or record.item is not None else cid + FIRST_VERSION,
        number=number,
        hidden=None if stored.shown else _why_hidden(db, stored, state, view),
        writers=tuple(
            Contributor(*identify_person(view, writer), own=writer == view.me) for writer in item.writers
        ),
    )


def _why_hidden(db: sqlite3.Connection, stored: StoredRecord, state: ItemState, view: PeopleView) -> str:
    record = stored.record
    if record.id in state.late_versions:
        return "late"
    if not record.understood:
        return "newer"
    if stored.scope in rival_epoch_tags(db, record.audience or ""):
        return "earlier-team"
    is_author_known = record.author in view.distances or record.author in view.members(record.audience or "")
    return "not-author" if is_author_known else "stranger"


def identify_person(view: PeopleView, author: AuthorId) -> tuple[str, str, bool]:
    """Return a person's id, their name, and a flag that is true if they chose that name themselves."""
    name, is_name_self_chosen = view.name(author)
    return did_key(author), name, is_name_self_chosen


def identify_commenter(db: sqlite3.Connection, view: PeopleView, remark: Record) -> tuple[str, str, bool]:
    """Return the id and name of a comment's author, and a flag that is true for a self-chosen name."""
    author = remark.author
    # For an author whom the user does not know, use the name that a peer forwarded with their comments.
    if remark.audience is not None and author not in view.names and view.petname(author) is None:
        name = relayed_name_of(db, author)
        if name is not None:
            return did_key(author), view.distinct_name(author, name), True
    return identify_person(view, author)
