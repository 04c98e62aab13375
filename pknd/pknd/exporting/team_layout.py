"""The paths, index and table of contents of a team's export.

The export contains only what all members of the team can read.
"""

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
from pknd.exporting.file_names import PathAllocator, portable_path
from pknd.exporting.front_matter import format_date
from pknd.exporting.layout import ExportedItem, describe_item, file_name, select_versions
from pknd.exporting.relative_links import relative_url
from pknd.formats.capture.exports.team_index import (
    EXPORTED_AUDIENCE,
    INDEX_NAME,
    TeamComment,
    TeamFile,
    TeamFolder,
    TeamIndex,
)
from pknd.formats.capture.notes.export_manifest import ExportedFields
from pknd.formats.capture.sites.source_page import escape_markdown
from pknd.formats.capture.syntax.comments import without_comments
from pknd.items.reading.shelf import PINS_FOLDER, TEMPLATES_FOLDER
from pknd.items.remarks.views import describe_comments
from pknd.social.trust.view import PeopleView
from pknd.storage.store.contents.files import BlockFiles
from pknd.storage.store.records.discussion.broken_threads import in_whole_threads
from pknd.storage.store.records.discussion.remarks import first_version_id, remarks_on
from pknd.storage.store.records.folders.folder_settings import folder_setting_of
from pknd.storage.store.records.folders.trees import Folder, whole_tree_reader
from pknd.storage.store.records.items.links import linking_items
from pknd.storage.store.records.items.places import FRONT_PAGE_NAMES, place_of
from pknd.storage.store.records.items.states import state_of
from pknd.storage.store.records.lookup import StoredRecord, stored_versions

_TOC_FILE_NAME = "SUMMARY.md"
_ATTACHMENTS_FOLDER = "attachments"
"""The export's folder for pictures that were added in the editor, and so lie in no folder of the team."""


class TeamLayout:
    """Paths, index and table of contents for the export of one team or section.

    All its paths begin with `prefix`. The constructor blocks.
    """

    def __init__(
        self,
        db: sqlite3.Connection,
        blocks: BlockFiles,
        team: AnyCircle,
        prefix: str,
        allocator: PathAllocator,
        view: PeopleView,
        now: int,
    ) -> None:
        self.prefix = prefix
        self._blocks = blocks
        self.items: dict[Cid, ExportedItem] = {}
        self.files: dict[Cid, TeamFile] = {}
        self._db = db
        self._team = team
        self._view = view
        self._now = now
        self._tree = whole_tree_reader(db, team.id, view.me, now)
        self._folders: dict[str, TeamFolder] = {}
        allocator.allocate(prefix + INDEX_NAME)
        selected = select_versions(db, ExportRequest("", everybody=True), view, now=now, audience=team.id)
        # Sort by id, so that items of the same name keep their numbers when one is edited.
        for version in sorted(selected, key=lambda version: version.record.item_id):
            self._add_item(version, allocator)
        self.table_of_contents = f"# {escape_markdown(team.name)}\n\n" + "".join(self._build_outline(TOP, ""))
        self.index = TeamIndex(
            team.id,
            team.name,
            {self.items[item].path.removeprefix(prefix): file for item, file in self.files.items()},
            self._folders,
            allocator.allocate(prefix + _TOC_FILE_NAME).removeprefix(prefix),
            is_section=followed_team(team) is not None,
        )

    def _add_item(self, version: StoredRecord, allocator: PathAllocator) -> None:
        exported = describe_item(self._db, version)
        record = version.record
        body = body_of(version.record)
        place = place_of(self._db, exported.item)
        name = file_name(exported)
        is_attachment = place is not None and place.is_attached
        if is_attachment and name == _TOC_FILE_NAME:
            return  # The tree has replaced it since its import.
        if is_attachment and self._is_unused_attachment(exported.item):
            return
        folder = None if place is None else place.path or (None if is_attachment else TOP)
        folder_names = names_in(folder) if folder else [_ATTACHMENTS_FOLDER] * is_attachment
        if exported.rank == FRONT_PAGE_RANK and folder_names[-1:] == [PurePosixPath(name).stem]:
            folder_names.pop()
        exported.path = allocator.allocate(self.prefix + portable_path([*folder_names, name]))
        item = cid_text(exported.item)
        self.items[exported.item] = exported
        self.files[exported.item] = TeamFile(
            item,
            ExportedFields(
                exported.title,
                record.kind,
                EXPORTED_AUDIENCE,
                exported.tags,
                body.lang,
                record.dated,
                body.url,
            ),
            folder,
            exported.rank,
            attached=is_attachment,
            pinned=bool(folder_setting_of(self._db, self._team.id, f"{PINS_FOLDER}/{item}").title),
            template=bool(folder_setting_of(self._db, self._team.id, f"{TEMPLATES_FOLDER}/{item}").title),
            comments=tuple(self._collect_comments(exported.item)),
        )

    def _is_unused_attachment(self, attachment: Cid) -> bool:
        """Tell whether an attachment is used only by pages in the trash or by earlier versions of pages."""
        pages = linking_items(self._db, attachment)
        return bool(pages) and all(state_of(self._db, page).is_trashed for page in pages if pages[page])

    def _collect_comments(self, item: Cid) -> Iterator[TeamComment]:
        comments = in_whole_threads(self._db, remarks_on(self._db, item, now=self._now).comments)
        if not (
            team_comments := [comment for comment in comments if comment.record.audience == self._team.id]
        ):
            return
        records = {cid_text(first_version_id(comment.record)): comment.record for comment in team_comments}
        ids = {version.record.id for version in stored_versions(self._db, item)}
        for displayed_comment in describe_comments(
            self._db, team_comments, self._view, versions=ids, files=self._blocks
        ):
            # The displayed text includes the user's hidden comments. The record's text does not.
            record = records[displayed_comment.id]
            if isinstance(body := record.body, Comment) and body.text != THREAD_MARK_TEXTS.get(
                body.mark or ""
            ):
                yield TeamComment(
                    displayed_comment.id,
                    shareable_name(self._view, record.author),
                    format_date(displayed_comment.time)[:10],
                    without_comments(text_without_quote(body)),
                    displayed_comment.reply_to,
                    displayed_comment.quote,
                    displayed_comment.resolved,
                )

    def _build_outline(self, folder: str, indent: str) -> Iterator[str]:
        """Yield the lines of the table of contents for all that lies below a folder.

        As a side effect, record the subfolders' titles and positions, and the front pages, for the export's
        index.
        """
        for child in self._tree.children(folder):
            if isinstance(child, Folder):
                setting = folder_setting_of(self._db, self._team.id, child.path)
                front_page = self._tree.front_page(child.path)
                self._folders[child.path] = TeamFolder(setting.title, setting.rank)
                yield self._format_outline_line(
                    indent, child.title or child.name, front_page.item if front_page else None
                )
                yield from self._build_outline(child.path, f"{indent}  ")
            elif child.item in self.items:
                if (
                    child.is_front
                    and PurePosixPath(self.items[child.item].path).stem.lower() not in FRONT_PAGE_NAMES
                ):
                    self.files[child.item] = replace(self.files[child.item], rank=FRONT_PAGE_RANK)
                if folder == TOP or not child.is_front:
                    yield self._format_outline_line(indent, child.title, child.item)

    def _format_outline_line(self, indent: str, label: str, item: Cid | None) -> str:
        if item is None or item not in self.items:
            return f"{indent}- {escape_markdown(label)}\n"
        url = relative_url(self.items[item].path, self.prefix + _TOC_FILE_NAME)
        return f"{indent}- [{escape_markdown(label)}]({url})\n"


def shareable_name(view: PeopleView, person: AuthorId) -> str:
    """Return a person's name for an export, without revealing the user's private nickname for them."""
    return view.names.get(person) or (did_key(person) if view.petname(person) else view.name(person)[0])
