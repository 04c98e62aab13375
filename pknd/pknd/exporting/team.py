"""Export of one team's wiki as one tree of Markdown, which an import can give to another team."""

import asyncio
import sqlite3
from collections.abc import AsyncGenerator, Sequence
from contextlib import aclosing, suppress
from functools import partial
from pathlib import Path

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.exporting import ExportRequest, ExportSummary
from pkn_protocol.control.steps import NextStep, Step
from pkn_protocol.control.work import FileNote, Progress
from pkn_protocol.pages.history import body_of
from pkn_protocol.records.ids import Cid
from pkn_protocol.teams.team import AnyCircle
from pknd.base.errors import DomainError
from pknd.exporting.citations import Citations
from pknd.exporting.contents import ContentFetcher
from pknd.exporting.file_names import PathAllocator, portable_name
from pknd.exporting.folder import ExportFolder, finish_or_abort
from pknd.exporting.front_matter import render_front_matter
from pknd.exporting.last_copies import LastCopyChecker
from pknd.exporting.layout import ExportedItem, ExportLayout
from pknd.exporting.markdown import has_front_matter, read_shared_text, render_comment, write_items
from pknd.exporting.relative_links import with_relative_links
from pknd.exporting.team_layout import TeamLayout, shareable_name
from pknd.formats.capture.exports.team_index import INDEX_NAME, TeamFile, decode_index, encode_index
from pknd.formats.capture.fields.front_matter import REMARKS_SEPARATOR
from pknd.formats.capture.notes.export_manifest import ExportedFields
from pknd.formats.capture.parsed_content import CaptureError
from pknd.formats.capture.syntax.comments import without_comments
from pknd.items.contents.parts import read_chunks
from pknd.items.contents.reader import ContentReader
from pknd.items.versions.item_text import merged_text
from pknd.social.trust.audiences import find_circle, match_circles
from pknd.social.trust.own_circles import PRIVATE
from pknd.social.trust.view import PeopleView
from pknd.storage.environment import Environment
from pknd.storage.store.records.lookup import StoredRecord


class TeamExport:
    """One export of a team's items.

    Each requested section (a restricted part of the team) becomes a separate export in a subfolder.
    """

    def __init__(self, env: Environment, view: PeopleView, contents: ContentReader) -> None:
        self._env = env
        self._view = view
        self._contents = contents
        self._layout = ExportLayout(())
        self._team_layouts: dict[Cid, TeamLayout] = {}

    async def run(self, request: ExportRequest) -> AsyncGenerator[Progress | ExportSummary]:
        """Write the team's items. Yield progress, and then the summary.

        Raises:
            DomainError: there is no such team or section, or the folder cannot be used.
        """
        team, sections = _find_team_and_sections(request, self._view)
        folder = await asyncio.to_thread(self._open_folder, Path(request.path), team)
        layouts = await asyncio.to_thread(
            self._env.store.read_blocking, partial(self._build_layouts, team, sections)
        )
        items = list(self._layout.items.values())
        fetcher = ContentFetcher(self._env, self._contents, timeout_s=request.timeout_ms / 1000)
        steps = write_items(
            self._env.store, items, folder, fetcher, partial(self._write_item, folder, fetcher)
        )
        async with finish_or_abort(folder), aclosing(steps):
            # The indexes come first, so that even an interrupted export is recognised as the team's.
            await asyncio.to_thread(self._write_indexes, folder, layouts)
            async for progress in steps:
                yield progress
        omitted_section_notes = [
            FileNote(section.name, "this section is left out, since you did not name it")
            for section in self._view.sections_of(team.id)
            if section not in sections
        ]
        yield folder.summary(len(items), fetcher.missing.values(), [*omitted_section_notes, *fetcher.notes])

    def _open_folder(self, path: Path, team: AnyCircle) -> ExportFolder:
        """Open the output folder, which must be empty or hold an earlier export of this team.

        Other files are refused, because people pass on the folder as a whole.
        """
        folder = ExportFolder(path, LastCopyChecker(self._env, self._view))
        with suppress(OSError, CaptureError):
            if all(child.name.startswith(".") for child in path.iterdir()):
                return folder
            if decode_index((path / INDEX_NAME).read_bytes(), "").team == team.id:
                return folder
        problem = f"{path} has other files than an export of {team.name}"
        raise DomainError(ErrorCode.CONFLICT, problem, "choose a new folder")

    def _build_layouts(
        self, team: AnyCircle, sections: Sequence[AnyCircle], db: sqlite3.Connection
    ) -> list[TeamLayout]:
        allocator = PathAllocator()
        now = self._env.now()
        layouts = [TeamLayout(db, self._env.store.files, team, "", allocator, self._view, now)]
        for section in sections:
            section_folder = allocator.allocate(portable_name(f"Section {section.name}"))
            layouts.append(
                TeamLayout(
                    db, self._env.store.files, section, f"{section_folder}/", PathAllocator(), self._view, now
                )
            )
        for layout in layouts:
            for exported in layout.items.values():
                self._layout.add(exported)
                self._team_layouts[exported.item] = layout
        return layouts

    def _write_indexes(self, folder: ExportFolder, layouts: Sequence[TeamLayout]) -> None:
        for layout in layouts:
            files = {
                INDEX_NAME: encode_index(layout.index),
                layout.index.contents: layout.table_of_contents.encode(),
            }
            for name, data in files.items():
                fields = ExportedFields(name, "file", PRIVATE)
                folder.write(layout.prefix + name, None, data, time=self._env.now(), fields=fields)

    def _write_item(
        self, folder: ExportFolder, fetcher: ContentFetcher, exported: ExportedItem, version: StoredRecord
    ) -> None:
        store = self._env.store
        file = self._team_layouts[exported.item].files[exported.item]
        payload = body_of(version.record).payload
        write_file = partial(
            folder.write, exported.path, exported.item, time=exported.time, versions=(version.record.id,)
        )
        if has_front_matter(exported):
            version_warning = fetcher.version_warnings.get(exported.row, "")
            data, versions = store.read_blocking(
                partial(self._render_markdown, exported, version, file, version_warning)
            )
            write_file(data, versions=versions)
        elif merged_item_text := store.read_blocking(lambda db: merged_text(db, store.files, version)):
            write_file(merged_item_text.text.encode(), fields=file.fields, versions=merged_item_text.ids)
        elif payload is not None and not folder.keep_if_unchanged(
            exported.path, exported.item, size=payload.size, time=exported.time
        ):
            write_file(read_chunks(store, payload), fields=file.fields)

    def _render_markdown(
        self,
        exported: ExportedItem,
        version: StoredRecord,
        file: TeamFile,
        version_warning: str,
        db: sqlite3.Connection,
    ) -> tuple[bytes, tuple[Cid, ...]]:
        """Render a page's file. Also return the versions that its text is made of."""
        shared_text = read_shared_text(db, self._env.store.files, version)
        # A path would tell the team the title of a section's page.
        linkable_folder_prefixes = ("", self._team_layouts[exported.item].prefix)
        text, extra_links = with_relative_links(
            without_comments(shared_text.text),
            exported.path,
            [
                target
                for target in self._layout.link_targets(exported, shared_text.linked_items)
                if self._team_layouts[target.item].prefix in linkable_folder_prefixes
            ],
            item_by_link=shared_text.item_by_link,
            resolve_link=partial(self._layout.resolve_link, path=exported.path),
        )
        text = Citations(self._view, self._layout.items).add_to(db, text, shared_text.item_by_link)
        fields = render_front_matter(
            file.item, file.fields, author=shareable_name(self._view, exported.owner), links=extra_links
        )
        remarks = ["## Comments"] * bool(file.comments)
        remarks += [
            render_comment(comment.author, comment.date, comment.quote, comment.text)
            for comment in file.comments
        ]
        remarks += ["## Other versions", version_warning] * bool(version_warning)
        if remarks or REMARKS_SEPARATOR in text:
            text += REMARKS_SEPARATOR + "".join(f"\n{part}\n" for part in remarks)
        versions = shared_text.merged.ids if shared_text.merged else (version.record.id,)
        return (fields + text).encode("utf-8", "replace"), versions


def _find_team_and_sections(request: ExportRequest, view: PeopleView) -> tuple[AnyCircle, list[AnyCircle]]:
    if request.circle is None:
        raise DomainError(ErrorCode.BAD_REQUEST, "a section goes along with its team", "name the team too")
    if request.author or request.tags or request.kind or request.since is not None:
        raise DomainError(ErrorCode.BAD_REQUEST, "a team is exported whole", "leave out the filters")
    team = find_circle(view, request.circle)
    own_sections = {section.id: section for section in view.sections_of(team.id)}
    for name in request.sections:
        if not match_circles(own_sections, view, name):
            problem = f'you are in no section "{name}" of {team.name}'
            raise DomainError(ErrorCode.NO_SUCH_CIRCLE, problem, NextStep(Step.LIST_CIRCLES))
    section_ids = {find_circle(view, name, own_sections).id for name in request.sections}
    return team, [own_sections[section] for section in sorted(section_ids)]
