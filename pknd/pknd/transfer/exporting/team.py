"""Export of one team's wiki as one tree of Markdown, which an import can give to another team."""

from __future__ import annotations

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
from pknd.formats.capture.exports.team_index import INDEX_NAME, TeamFile, read_index, write_index
from pknd.formats.capture.fields.front_matter import REMARKS_MARK
from pknd.formats.capture.notes.export_notes import NotedFields
from pknd.formats.capture.parsed_content import CaptureError
from pknd.formats.capture.syntax.comments import without_comments
from pknd.library.contents.reader import ContentReader
from pknd.library.versions.item_text import merged_text
from pknd.social.trust.audiences import find_circle, match_circles
from pknd.social.trust.own_circles import PRIVATE
from pknd.social.trust.view import PeopleView
from pknd.storage.environment import Environment
from pknd.storage.store.records.lookup import StoredRecord
from pknd.transfer.exporting.contents import MissingContents, pieces
from pknd.transfer.exporting.file_names import FreePaths, portable_name
from pknd.transfer.exporting.folder import ExportFolder, filling
from pknd.transfer.exporting.front_matter import front_matter
from pknd.transfer.exporting.last_copies import LastCopies
from pknd.transfer.exporting.layout import Exported, Layout
from pknd.transfer.exporting.markdown import comment_text, has_fields, shared_text, write_items
from pknd.transfer.exporting.relative_links import with_relative_links
from pknd.transfer.exporting.team_layout import TeamLayout, own_name


class TeamExport:
    """One export. Each named section is an export of its own, in a subfolder."""

    def __init__(self, env: Environment, view: PeopleView, contents: ContentReader) -> None:
        self._env, self._view, self._contents = env, view, contents
        self._layout = Layout(())
        self._parts: dict[Cid, TeamLayout] = {}

    async def run(self, request: ExportRequest) -> AsyncGenerator[Progress | ExportSummary, None]:
        """Write the team's items, with progress and the summary last.

        Raises:
            DomainError: there is no such team or section, or the folder cannot be used.
        """
        team, sections = _named(request, self._view)
        folder = await asyncio.to_thread(self._open, Path(request.path), team)
        parts = await asyncio.to_thread(self._env.store.read_blocking, partial(self._lay_out, team, sections))
        items = list(self._layout.items.values())
        absent = MissingContents(self._env, self._contents, timeout_s=request.timeout_ms / 1000)
        writing = write_items(self._env.store, items, folder, absent, partial(self._write, folder, absent))
        async with filling(folder), aclosing(writing):
            # First, so that an interrupted export is known as one too.
            await asyncio.to_thread(self._write_indexes, folder, parts)
            async for progress in writing:
                yield progress
        left_out = [
            FileNote(section.name, "this section is left out, since you did not name it")
            for section in self._view.sections_of(team.id)
            if section not in sections
        ]
        yield folder.summary(len(items), absent.missing.values(), [*left_out, *absent.notes])

    def _open(self, path: Path, team: AnyCircle) -> ExportFolder:
        """Open a folder that is empty or has this team's export, since people hand on all of it."""
        folder = ExportFolder(path, LastCopies(self._env, self._view))
        with suppress(OSError, CaptureError):
            if all(one.name.startswith(".") for one in path.iterdir()):
                return folder
            if read_index((path / INDEX_NAME).read_bytes(), "").team == team.id:
                return folder
        problem = f"{path} has other files than an export of {team.name}"
        raise DomainError(ErrorCode.CONFLICT, problem, "choose a new folder")

    def _lay_out(
        self, team: AnyCircle, sections: Sequence[AnyCircle], db: sqlite3.Connection
    ) -> list[TeamLayout]:
        free, now = FreePaths(), self._env.now()
        parts = [TeamLayout(db, self._env.store.files, team, "", free, self._view, now)]
        for section in sections:
            top = free.take(portable_name(f"Section {section.name}"))
            parts.append(
                TeamLayout(db, self._env.store.files, section, f"{top}/", FreePaths(), self._view, now)
            )
        for part in parts:
            for one in part.items.values():
                self._layout.add(one)
                self._parts[one.item] = part
        return parts

    def _write_indexes(self, folder: ExportFolder, parts: Sequence[TeamLayout]) -> None:
        for part in parts:
            files = {INDEX_NAME: write_index(part.index), part.index.contents: part.contents.encode()}
            for name, data in files.items():
                fields = NotedFields(name, "file", PRIVATE)
                folder.write(part.top + name, None, data, time=self._env.now(), fields=fields)

    def _write(
        self, folder: ExportFolder, absent: MissingContents, one: Exported, held: StoredRecord
    ) -> None:
        store, file, payload = (
            self._env.store,
            self._parts[one.item].files[one.item],
            body_of(held.record).payload,
        )
        write = partial(folder.write, one.path, one.item, time=one.time, version=held.record.id)
        if has_fields(one):
            write(store.read_blocking(partial(self._text, one, held, file, absent.unshown.get(one.row, ""))))
        elif joined := store.read_blocking(lambda db: merged_text(db, store.files, held)):
            write(joined.text.encode(), fields=file.fields)
        elif payload is not None and not folder.has(one.path, one.item, size=payload.size, time=one.time):
            write(pieces(store, payload), fields=file.fields)

    def _text(
        self, one: Exported, held: StoredRecord, file: TeamFile, unshown: str, db: sqlite3.Connection
    ) -> bytes:
        shared = shared_text(db, self._env.store.files, held)
        # A path would tell the team the title of a section's page.
        readable = ("", self._parts[one.item].top)
        text, others = with_relative_links(
            without_comments(shared.text),
            one.path,
            [to for to in self._layout.targets(one, shared.linked) if self._parts[to.item].top in readable],
            meant=shared.meant,
            leads_to=partial(self._layout.meant, path=one.path),
        )
        fields = front_matter(file.item, file.fields, author=own_name(self._view, one.owner), links=others)
        remarks = ["## Comments"] * bool(file.comments)
        remarks += [comment_text(said.author, said.date, said.quote, said.text) for said in file.comments]
        remarks += ["## Other versions", unshown] * bool(unshown)
        if remarks or REMARKS_MARK in text:
            text += REMARKS_MARK + "".join(f"\n{part}\n" for part in remarks)
        return (fields + text).encode("utf-8", "replace")


def _named(request: ExportRequest, view: PeopleView) -> tuple[AnyCircle, list[AnyCircle]]:
    if request.circle is None:
        raise DomainError(ErrorCode.BAD_REQUEST, "a section goes along with its team", "name the team too")
    if request.author or request.tags or request.kind or request.since is not None:
        raise DomainError(ErrorCode.BAD_REQUEST, "a team is exported whole", "leave out the filters")
    team = find_circle(view, request.circle)
    own = {section.id: section for section in view.sections_of(team.id)}
    for name in request.sections:
        if not match_circles(own, view, name):
            problem = f'you are in no section "{name}" of {team.name}'
            raise DomainError(ErrorCode.NO_SUCH_CIRCLE, problem, NextStep(Step.LIST_CIRCLES))
    named = {find_circle(view, name, own).id for name in request.sections}
    return team, [own[section] for section in sorted(named)]
