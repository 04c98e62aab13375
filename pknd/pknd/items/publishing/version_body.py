"""Completion of a new version's body with the fields that depend on the store.

A later version inherits fields from its item. Any version gets a table of the items that its links lead to.
"""

import sqlite3
from dataclasses import replace
from typing import NamedTuple

from pkn_protocol.control.kinds import Kind
from pkn_protocol.pages.history import body_of
from pkn_protocol.records.ids import Cid
from pkn_protocol.records.model import Item
from pkn_protocol.records.paths import TOP
from pkn_protocol.records.targets import NOWHERE
from pknd.items.links.file_copies import prefer_readable_copies
from pknd.items.links.reused_titles import retarget_reused_titles
from pknd.items.links.tables import (
    Targets,
    add_title_targets,
    choose_link_targets,
    handle_of,
    keep_earlier_targets,
    with_link_table,
)
from pknd.items.links.targets import hrefs_of
from pknd.items.links.titles import LinkOrigin
from pknd.items.publishing.attachments import with_annex_link
from pknd.items.publishing.next_version import version_time, with_inherited_fields
from pknd.items.publishing.version_drafts import UnsignedVersion
from pknd.items.publishing.web_pages import copy_web_page_fields, with_web_page
from pknd.social.trust.own_circles import TRUSTED
from pknd.social.trust.view import PeopleView
from pknd.storage.environment import Environment
from pknd.storage.store.records.items.states import owner_of, state_of
from pknd.storage.store.records.items.versions import level_of
from pknd.storage.store.sources.source_files import path_of
from pknd.storage.store.sources.web_pages import plain_text


class CompletedBody(NamedTuple):
    """Body that is ready to be signed, with the version's timestamp."""

    body: Item
    time: int
    relinked_text: str | None = None
    """The text with updated links, or None if the text stays."""


class BodyCompleter:
    """Completer of one draft's body."""

    def __init__(self, env: Environment, draft: UnsignedVersion, people: PeopleView) -> None:
        self._env = env
        self._people = people
        self._draft = draft
        self._hrefs = hrefs_of(draft.parsed)
        self._now = env.now()

    def complete(self, body: Item) -> CompletedBody:
        """Fill in the fields that need a database read, such as the link targets. Blocking."""
        if self._draft.web_page:
            body = with_web_page(body, plain_text(self._draft.web_page))
        body = with_annex_link(body)
        item = self._draft.item
        if item is None:
            return CompletedBody(self._complete_first_version(body), self._now)
        return self._env.store.read_blocking(lambda db: self._complete_later_version(db, body, item))

    def _complete_first_version(self, body: Item) -> Item:
        """Add the editors and links, and read the store only if a link needs it."""
        body = self._with_edit_accepting_device(body, kind_before="")
        if targets := self._resolved_targets():
            return with_link_table(
                body, self._env.store.read_blocking(lambda db: self._for_readers(db, targets)), None
            )
        if not self._hrefs:
            return body
        linked_body, _ = self._env.store.read_blocking(lambda db: self._add_links(db, body))
        return linked_body

    def _complete_later_version(self, db: sqlite3.Connection, body: Item, item: Cid) -> CompletedBody:
        draft = self._draft
        state = state_of(db, item)
        time = version_time(db, state, draft.replaces, self._now)
        body = self._with_edit_accepting_device(body, kind_before=state.kind)
        body = with_inherited_fields(body, state, time)
        erasure_level = draft.fields.cleaned or level_of(db, state, draft.replaces)
        body = replace(body, cleaned=erasure_level or None)
        keeps_web_page = not draft.web_page and body.url is not None
        if keeps_web_page and draft.base:
            body = copy_web_page_fields(body, body_of(draft.base))
        body = replace(body, handle=handle_of(db, item))
        body, relinked_text = self._add_links(db, body)
        return CompletedBody(body, time, relinked_text)

    def _with_edit_accepting_device(self, body: Item, *, kind_before: str) -> Item:
        """When an item becomes a page for trusted people to edit, let this device accept their edits."""
        becomes_page = self._draft.parsed.kind == Kind.PAGE and kind_before != Kind.PAGE
        if becomes_page and self._draft.audience == TRUSTED:
            return replace(body, editors=body.editors or self._env.keys.device.hex())
        return body

    def _resolved_targets(self) -> Targets | None:
        """Return the draft's own link targets, if an import has found one for each link."""
        targets = self._draft.targets
        if targets and NOWHERE not in targets.values():
            return targets
        return None

    def _add_links(self, db: sqlite3.Connection, body: Item) -> tuple[Item, str | None]:
        """Return the body with its link table, and the text with updated links (None if the text stays)."""
        draft = self._draft
        if targets := self._resolved_targets():
            return with_link_table(body, self._for_readers(db, targets), draft.item), None
        if not self._hrefs:
            return body, None
        targets = self._for_readers(db, self._choose_targets(db))
        owner = owner_of(db, draft.item) if draft.item else None
        origin = LinkOrigin(self._env.keys.author, draft.audience, body.path or TOP, owner)
        targets, relinked_text = self._retarget_reused_titles(db, targets, origin)
        targets = add_title_targets(
            db, self._hrefs, targets, origin, is_import=bool(draft.targets), is_by_others=draft.is_by_others
        )
        return with_link_table(body, targets, draft.item), relinked_text

    def _for_readers(self, db: sqlite3.Connection, targets: Targets) -> Targets:
        return prefer_readable_copies(db, targets, self._draft.audience, self._people)

    def _choose_targets(self, db: sqlite3.Connection) -> Targets:
        """Resolve the links by the files on disk, and by the versions that the draft builds on."""
        draft = self._draft
        if draft.targets:
            return keep_earlier_targets(db, draft.targets, draft.replaces)
        path = draft.link_base_path if draft.source is None else draft.source.path
        is_from_file = path is not None
        if not is_from_file and draft.item and not draft.is_by_others:
            path = path_of(db, draft.item)
        base_ids = [cid for cid in (*draft.replaces, draft.fields.derived_from) if cid]
        return choose_link_targets(db, self._hrefs, path, base_ids, is_from_file=is_from_file)

    def _retarget_reused_titles(
        self, db: sqlite3.Connection, targets: Targets, origin: LinkOrigin
    ) -> tuple[Targets, str | None]:
        draft = self._draft
        text = draft.parsed.text
        if not draft.replaces or not text or draft.targets:
            return targets, None
        files = self._env.store.files
        targets, relinked_text = retarget_reused_titles(db, files, text, targets, origin, draft.replaces)
        # A file's text stays as it is, and so does a text of which only a part was read.
        if draft.source is not None or draft.parsed.data != text.encode():
            return targets, None
        return targets, relinked_text
