"""Archives a shared wiki page that the user wants to delete. Other authors' versions then survive."""

from __future__ import annotations

import sqlite3
from dataclasses import replace

from pkn_protocol.records.ids import Cid
from pkn_protocol.records.limits import TITLE_BYTES
from pkn_protocol.records.model import Item
from pknd.formats.capture.captured import ItemKind
from pknd.formats.capture.notes.markdown import capture_markdown
from pknd.formats.capture.syntax.excerpts import clipped
from pknd.library.publishing.publisher import Draft
from pknd.library.versions.successors import replaced_by
from pknd.social.trust.view import PeopleView
from pknd.storage.store.records.lookup import versions
from pknd.storage.store.records.states import owner_of

_TAG, _MARK = "archived", " (archived)"
_TEXT = "This page is archived. Its history has all versions, and any member can restore one.\n"


def is_joint_page(db: sqlite3.Connection, view: PeopleView, item: Cid) -> bool:
    """Tell whether other members of a team have edited a wiki page that the user created."""
    return owner_of(db, item) == view.me and any(
        one.shown and one.record.author != view.me and one.record.audience in view.circles
        for one in versions(db, item)
    )


def archived_version(db: sqlite3.Connection, item: Cid, circle: str) -> Draft:
    """Draft a version that replaces a page's text with a notice that it is archived."""
    found = versions(db, item)
    title = next(
        (one.record.body.title for one in found if one.head and isinstance(one.record.body, Item)), ""
    )
    title = clipped(title.removesuffix(_MARK), TITLE_BYTES - len(_MARK)) + _MARK
    notice = replace(
        capture_markdown(_TEXT, fallback_title=title), kind=ItemKind.PAGE, title=title, tags=(_TAG,)
    )
    return Draft(
        notice, circle, item=item, replaces=replaced_by(found, [one.record.id for one in found if one.head])
    )
