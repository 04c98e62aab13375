"""The paths, index and table of contents of a team's export. It has only what all members can read."""

from __future__ import annotations

import sqlite3
from collections.abc import Iterator
from dataclasses import replace
from pathlib import PurePosixPath

from pkn_protocol.control.exporting import ExportRequest
from pkn_protocol.pages.history import body_of
from pkn_protocol.records.ids import AuthorId, Cid, cid_text, did_key
from pkn_protocol.records.model import Comment
from pkn_protocol.records.paths import FRONT_PAGE_RANK, TOP, names_in
from pkn_protocol.records.quotes import THREAD_MARK_TEXTS, text_without_quote
from pkn_protocol.teams.sections import followed_team
from pkn_protocol.teams.team import AnyCircle
from pknd.formats.capture.exports.team_index import (
    EXPORTED_AUDIENCE,
    INDEX_NAME,
    TeamComment,
    TeamFile,
    TeamFolder,
    TeamIndex,
)
from pknd.formats.capture.notes.export_notes import NotedFields
from pknd.formats.capture.sites.source_page import literal
from pknd.formats.capture.syntax.comments import without_comments
from pknd.library.reading.shelf import PINS_FOLDER, TEMPLATES_FOLDER
from pknd.library.remarks.views import describe_comments
from pknd.social.trust.view import PeopleView
from pknd.storage.store.contents.files import BlockFiles
from pknd.storage.store.records.folder_settings import folder_setting_of
from pknd.storage.store.records.links import linking_items
from pknd.storage.store.records.lookup import StoredRecord, stored_versions
from pknd.storage.store.records.places import FRONT_PAGE_NAMES, place_of
from pknd.storage.store.records.remarks import first_version_id, remarks_on
from pknd.storage.store.records.states import state_of
from pknd.storage.store.records.trees import Folder, whole_tree_reader
from pknd.transfer.exporting.file_names import FreePaths, portable_path
from pknd.transfer.exporting.front_matter import date_text
from pknd.transfer.exporting.layout import Exported, chosen, described, file_name
from pknd.transfer.exporting.relative_links import relative

_CONTENTS = "SUMMARY.md"
_ATTACHMENTS = "attachments"
"""The folder of pictures that were added in the editor, and have no place in the tree."""


class TeamLayout:
    """One team or section, whose paths begin with `top`. The constructor blocks."""

    def __init__(
        self,
        db: sqlite3.Connection,
        blocks: BlockFiles,
        team: AnyCircle,
        top: str,
        free: FreePaths,
        view: PeopleView,
        now: int,
    ) -> None:
        self.top, self._blocks = top, blocks
        self.items: dict[Cid, Exported] = {}
        self.files: dict[Cid, TeamFile] = {}
        self._db, self._team, self._view, self._now = db, team, view, now
        self._reader = whole_tree_reader(db, team.id, view.me, now)
        self._folders: dict[str, TeamFolder] = {}
        free.take(top + INDEX_NAME)
        found = chosen(db, ExportRequest("", everybody=True), view, now=now, audience=team.id)
        # By id, so that namesakes keep their numbers when one is edited.
        for held in sorted(found, key=lambda held: held.record.item_id):
            self._add(held, free)
        self.contents = f"# {literal(team.name)}\n\n" + "".join(self._outline(TOP, ""))
        self.index = TeamIndex(
            team.id,
            team.name,
            {self.items[item].path.removeprefix(top): file for item, file in self.files.items()},
            self._folders,
            free.take(top + _CONTENTS).removeprefix(top),
            is_section=followed_team(team) is not None,
        )

    def _add(self, held: StoredRecord, free: FreePaths) -> None:
        one, record, body = described(self._db, held), held.record, body_of(held.record)
        place, name = place_of(self._db, one.item), file_name(one)
        is_attached = place is not None and place.is_attached
        if is_attached and name == _CONTENTS:
            return  # The tree has replaced it since its import.
        if is_attached and self._is_left_over(one.item):
            return
        folder = None if place is None else place.path or (None if is_attached else TOP)
        above = names_in(folder) if folder else [_ATTACHMENTS] * is_attached
        if one.rank == FRONT_PAGE_RANK and above[-1:] == [PurePosixPath(name).stem]:
            above.pop()
        one.path = free.take(self.top + portable_path([*above, name]))
        item = cid_text(one.item)
        self.items[one.item] = one
        self.files[one.item] = TeamFile(
            item,
            NotedFields(
                one.title, record.kind, EXPORTED_AUDIENCE, one.tags, body.lang, record.dated, body.url
            ),
            folder,
            one.rank,
            attached=is_attached,
            pinned=bool(folder_setting_of(self._db, self._team.id, f"{PINS_FOLDER}/{item}").title),
            template=bool(folder_setting_of(self._db, self._team.id, f"{TEMPLATES_FOLDER}/{item}").title),
            comments=tuple(self._comments(one.item)),
        )

    def _is_left_over(self, attached: Cid) -> bool:
        """Tell whether only the trash and earlier versions show a file."""
        pages = linking_items(self._db, attached)
        return bool(pages) and all(state_of(self._db, page).is_trashed for page in pages if pages[page])

    def _comments(self, item: Cid) -> Iterator[TeamComment]:
        said = remarks_on(self._db, item, now=self._now).comments
        if not (held := [one for one in said if one.record.audience == self._team.id]):
            return
        records = {cid_text(first_version_id(one.record)): one.record for one in held}
        ids = {one.record.id for one in stored_versions(self._db, item)}
        for shown in describe_comments(self._db, held, self._view, versions=ids, files=self._blocks):
            # The shown text has the user's hidden words, and the record's has not.
            record = records[shown.id]
            if isinstance(body := record.body, Comment) and body.text != THREAD_MARK_TEXTS.get(
                body.mark or ""
            ):
                yield TeamComment(
                    shown.id,
                    own_name(self._view, record.author),
                    date_text(shown.time)[:10],
                    without_comments(text_without_quote(body)),
                    shown.reply_to,
                    shown.quote,
                    shown.resolved,
                )

    def _outline(self, folder: str, margin: str) -> Iterator[str]:
        """Yield the lines of the contents below a folder, and note its settings and its front page."""
        for child in self._reader.children(folder):
            if isinstance(child, Folder):
                setting, front = (
                    folder_setting_of(self._db, self._team.id, child.path),
                    self._reader.front_page(child.path),
                )
                self._folders[child.path] = TeamFolder(setting.title, setting.rank)
                yield self._line(margin, child.title or child.name, front.item if front else None)
                yield from self._outline(child.path, f"{margin}  ")
            elif child.item in self.items:
                if (
                    child.is_front
                    and PurePosixPath(self.items[child.item].path).stem.lower() not in FRONT_PAGE_NAMES
                ):
                    self.files[child.item] = replace(self.files[child.item], rank=FRONT_PAGE_RANK)
                if folder == TOP or not child.is_front:
                    yield self._line(margin, child.title, child.item)

    def _line(self, margin: str, label: str, item: Cid | None) -> str:
        if item is None or item not in self.items:
            return f"{margin}- {literal(label)}\n"
        return f"{margin}- [{literal(label)}]({relative(self.items[item].path, self.top + _CONTENTS)})\n"


def own_name(view: PeopleView, person: AuthorId) -> str:
    """Name a person without the user's private name for them."""
    return view.names.get(person) or (did_key(person) if view.petname(person) else view.name(person)[0])
