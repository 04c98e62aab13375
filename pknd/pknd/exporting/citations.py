"""Citations for the links to other people's public notes that an export lacks."""

import sqlite3
from collections.abc import Container, Mapping

from pkn_protocol.control.kinds import Kind
from pkn_protocol.records.ids import Cid, cid_text
from pkn_protocol.records.model import Item
from pkn_protocol.records.targets import name_key
from pknd.exporting.front_matter import format_date
from pknd.exporting.team_layout import shareable_name
from pknd.formats.capture.syntax.html_markdown import escape_markdown
from pknd.formats.capture.syntax.links import FoundLink, LinkForm, find_links
from pknd.items.links.public_ids import with_id_link
from pknd.items.links.targets import item_id_in_link
from pknd.social.trust.view import PeopleView
from pknd.storage.store.records.items.states import current_version, state_of

_DAY_CHARS = len("2026-03-01")


class Citations:
    """Writer of one export's citations. `exported` has the export's items."""

    def __init__(self, view: PeopleView, exported: Container[Cid]) -> None:
        self._view = view
        self._exported = exported
        self.cited: set[Cid] = set()

    def add_to(self, db: sqlite3.Connection, text: str, item_by_link: Mapping[str, Cid]) -> str:
        """Give each such link the words “Title”, Author, date.

        The link keeps the note's id as its address, so that an import of the edited file does not lose it.
        """
        sources = {item: self._describe(db, item) for item in set(item_by_link.values())}
        # Finding links means parsing the Markdown.
        for link in reversed(find_links(text) if any(sources.values()) else []):
            item = item_by_link.get(link.target) or item_id_in_link(link.target)
            if item is not None and (source := sources.get(item)):
                text = _cite(text, link, item, *source)
                self.cited.add(item)
        return text

    def _describe(self, db: sqlite3.Connection, item: Cid) -> tuple[str, str] | None:
        """Return an item's title and its citation, or None if its links stay as they are."""
        if item in self._exported or (version := current_version(db, item)) is None:
            return None
        state = state_of(db, item)
        body = version.record.body
        is_others_public_note = state.audience is None and state.kind != Kind.FILE and not state.is_trashed
        if not (is_others_public_note and isinstance(body, Item)) or state.creator in (None, self._view.me):
            return None
        day = format_date(version.record.dated or state.created_at)[:_DAY_CHARS]
        author = shareable_name(self._view, state.creator or version.record.author)
        # A bar would end a table's cell.
        return body.title, escape_markdown(f"“{body.title}”, {author}, {day}").replace("|", "\\|")


def _cite(text: str, link: FoundLink, item: Cid, title: str, citation: str) -> str:
    """Put a citation into one link. A label that says more than the title stays in front of it."""
    before = text[: link.link_start]
    if link.form is LinkForm.WIKI and not before.endswith("!"):
        label = text[link.begin : link.end].partition("|")[2]
        is_plain = not label or name_key(label) == name_key(title)
        return with_id_link(text, link, item, citation if is_plain else f"{label} ({citation})")
    # After these characters, an id is the value of an attribute or the label of another link.
    if link.form is LinkForm.ID and not before.endswith(('"', "'", "=", "[")):
        is_autolink = before.endswith("<") and text.startswith(">", link.end)
        after = text[link.end + is_autolink :]
        return f"{before[: len(before) - is_autolink]}[{citation}](pkn:{cid_text(item)}){after}"
    if not text.startswith("](", link.link_start) or before.removesuffix(")").endswith(citation):
        return text
    if before.endswith(f"[{title}"):
        return before.removesuffix(title) + citation + text[link.link_start :]
    return f"{before} ({citation}){text[link.link_start :]}"
