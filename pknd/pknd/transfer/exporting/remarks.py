"""Comments and ratings below an exported text."""

from __future__ import annotations

import sqlite3
from collections.abc import Iterator

from pkn_protocol.records.ids import Cid
from pknd.formats.capture.fields.front_matter import REMARKS_MARK
from pknd.library.remarks.views import comments_of, ratings_of
from pknd.social.trust.view import PeopleView
from pknd.storage.store.records.lookup import versions
from pknd.storage.store.records.remarks import remarks_on
from pknd.transfer.exporting.front_matter import date_text

_DAY_MS = 86_400_000


def remarks_text(db: sqlite3.Connection, item: Cid, view: PeopleView, *, now: int) -> str:
    """Write what was said about an item as Markdown; empty where that is nothing. `now` in ms since 1970."""
    said = remarks_on(db, item, now=now)
    if not said.comments and not said.ratings:
        return ""
    return REMARKS_MARK + "\n" + "\n\n".join(_parts(db, item, view, now)) + "\n"


def web_page_section(text: str) -> str:
    """Write the saved web page of a bookmark as a quotation."""
    return "\n## Saved page\n\n" + "\n>\n".join(f"> {_escaped(line)}" for line in text.splitlines()) + "\n"


def _parts(db: sqlite3.Connection, item: Cid, view: PeopleView, now: int) -> Iterator[str]:
    said = remarks_on(db, item, now=now)
    if said.comments:
        yield "## Comments"
        held = {one.record.id for one in versions(db, item)}
        for one in comments_of(db, said.comments, view, versions=held):
            yield f"{_escaped(one.author_name)}, {date_text(one.time // _DAY_MS * _DAY_MS)}:"
            yield "\n".join(f"> {line}".rstrip() for line in one.text.splitlines())
    if said.ratings:
        yield "## Ratings"
        yield "\n".join(
            f"- {_escaped(one.author_name)}: {one.value} of 5" for one in ratings_of(said, view).by
        )


def _escaped(text: str) -> str:
    return "".join(f"\\{char}" if char in "\\`*_[]<>" else char for char in " ".join(text.split()))
