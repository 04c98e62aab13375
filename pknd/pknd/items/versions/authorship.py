"""Check that a text is the user's own work, so that they may hand out a copy."""

import sqlite3

from pkn_protocol.mails import MAIL_FIELD, sender_of
from pkn_protocol.pages.history import body_of
from pkn_protocol.records.ids import AuthorId, Cid
from pkn_protocol.records.model import Item, Record
from pkn_protocol.records.rosters import name_in
from pknd.items.versions.writers import find_other_writers
from pknd.social.trust.view import PeopleView
from pknd.storage.store.records.items.states import current_version, owner_of
from pknd.storage.store.records.items.version_list import writers_of
from pknd.storage.store.records.lookup import get_record
from pknd.storage.store.sources.source_files import path_of

_MAX_EXCERPT_CHAIN_LENGTH = 8
"""Longest chain of cuttings (items made from a part of another item) that is followed to its origin."""


def is_own_work(db: sqlite3.Connection, item: Cid, me: AuthorId) -> bool:
    """Tell whether an item is entirely the user's own work.

    An item of a team, of a feed or of another person is not. If the item is a cutting (made from a part of
    another item), the original item must be the user's own work too.
    """
    version = current_version(db, item)
    for _ in range(_MAX_EXCERPT_CHAIN_LENGTH):
        if version is None or not isinstance(body := version.record.body, Item):
            return False
        item = version.record.item_id
        audience = version.record.audience
        if (
            body.feed
            or owner_of(db, item) != me
            or (audience and (name_in(audience) or writers_of(db, item) != [me]))
        ):
            return False
        if body.derived_from is None:
            return True
        version = get_record(db, body.derived_from)
    return False


def is_own_team_page(db: sqlite3.Connection, version: Record, view: PeopleView) -> bool:
    """Tell whether a version is of a text in one of the user's teams, which shows no other writer.

    A file that she imported may still be anybody's, which only she can tell.
    """
    if version.kind not in ("note", "page") or version.audience not in view.circles:
        return False
    body = body_of(version)
    media_type = body.payload.type if body.payload else None
    mail_sender = sender_of(version.extra.get(MAIL_FIELD), body.excerpt, media_type)
    writers = find_other_writers(db, [version.id], view.me, files_are_own=True)
    has_other_writer = mail_sender is not None or writers.people or writers.has_unknown
    return owner_of(db, version.item_id) == view.me and not has_other_writer


def came_from_file(db: sqlite3.Connection, page: Record, me: AuthorId) -> bool:
    """Tell whether an own team page was imported. Its records show that only for a large import."""
    return path_of(db, page.item_id) is not None or find_other_writers(db, [page.id], me).has_unknown
