"""Deletion of the old versions of the user's items."""

import sqlite3
from collections import defaultdict
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from functools import partial
from pathlib import Path

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.items import EditRequest
from pkn_protocol.control.pages import Dropped, DropPlan
from pkn_protocol.control.references import split_version
from pkn_protocol.control.steps import NextStep, Step
from pkn_protocol.control.work import AttachmentOutcome
from pkn_protocol.pages.history import body_of, has_same_content
from pkn_protocol.pages.rules import ATTACHED_FIELD, name_hashes_of
from pkn_protocol.pages.state import ItemState
from pkn_protocol.records.ids import Cid, cid_text
from pkn_protocol.records.limits import MAX_FORMER_NAMES
from pkn_protocol.records.model import Comment, Record
from pkn_protocol.records.targets import split_former_names
from pknd.base.errors import DomainError
from pknd.formats.capture.files.reading import format_path
from pknd.formats.capture.parsed_content import MAX_ANALYSED_BYTES
from pknd.formats.capture.syntax.comments import SYNTAXES_WITH_COMMENTS, comment_spans
from pknd.formats.media.pages.converter import page_name
from pknd.items.contents.hidden_comments import syntax_of
from pknd.items.contents.removed_parts import converted_file_of
from pknd.items.deleting.losses import deletable_versions, signed_versions
from pknd.items.deleting.plans import DeletionOutcome, Erasure, prepare_rewrite
from pknd.items.deleting.service import DeletionService
from pknd.items.publishing.attachments import is_only_attached
from pknd.items.publishing.preconditions import retry_on_conflict
from pknd.items.publishing.publisher import Publisher
from pknd.items.references import check_exact_title, find_item, find_record, is_old_id
from pknd.items.remarks.note_warnings import warn_of_note_copies
from pknd.items.sources.converted_files import may_convert
from pknd.social.trust.own_circles import PRIVATE
from pknd.social.trust.peer_releases import warn_unheard_deletion
from pknd.storage.environment import Environment
from pknd.storage.store.contents.files import BlockFiles
from pknd.storage.store.contents.reading import read_text
from pknd.storage.store.records.discussion.remarks import remarks_on
from pknd.storage.store.records.items.audience_changes import current_item_id
from pknd.storage.store.records.items.links import linked_ids, linking_items
from pknd.storage.store.records.items.states import current_version, state_of
from pknd.storage.store.records.lookup import (
    StoredRecord,
    earlier_notices,
    stored_versions,
)
from pknd.storage.store.sources.canonical_paths import is_export_entry
from pknd.storage.store.sources.source_files import is_published_from_file, sources_of

_COPIES_REMAIN_WARNING = "saved copies and backups stay"


@dataclass(frozen=True, slots=True)
class _OldAttachment:
    """A file of which the user has old versions."""

    item: Cid
    title: str
    is_signed: bool
    """Whether somebody else signed an old version. These go only if the user names the file itself."""
    has_changed: bool
    """False if its old versions are merely the copies that earlier readers got."""

    @property
    def warnings(self) -> dict[str, str]:
        if not (self.is_signed or self.has_changed):
            return {}
        fate = "keeps its old versions, as one is signed" if self.is_signed else "loses its old versions too"
        return {cid_text(self.item): f"the attachment {self.title!r} {fate}"}


def _describe_unused(files: Iterable[AttachmentOutcome]) -> dict[str, str]:
    return {file.id: f"the attachment {file.title!r} {file.note}" for file in files}


def leaks_hidden_comments(db: sqlite3.Connection, files: BlockFiles, version: StoredRecord) -> bool:
    syntax = syntax_of(version.record)
    if syntax not in SYNTAXES_WITH_COMMENTS or version.record.audience == PRIVATE:
        return False
    text = read_text(db, files, version.record, max_bytes=MAX_ANALYSED_BYTES)
    return bool(comment_spans(text or "", syntax))


def _warn_of_source_files(db: sqlite3.Connection, plan: Erasure) -> Iterator[str]:
    """Name the copies of an item's file that lack the edits which were made in pkn since."""
    head = current_version(db, plan.state.item)
    if head is None or not plan.dropped:
        return
    if any(
        has_same_content(body_of(version), body_of(head.record))
        and is_published_from_file(db, plan.state.item, version.id)
        for version in (head.record, *plan.dropped)
    ):
        return
    dropped = {version.id for version in plan.dropped}
    for source in sources_of(db, plan.state.item):
        if source.record in dropped and not (source.gone or is_export_entry(source.path)):
            yield f"{format_path(source.path)} lacks the edits made in pkn, so its changes will not merge"
    for cid in linked_ids(db, head.record):
        if state_of(db, cid).is_attached and (file := current_version(db, cid)):
            name = Path(body_of(file.record).name or "")
            if may_convert(name) and page_name(name) == body_of(head.record).name:
                yield f"the attached original {name.name!r} keeps its whole text, until you erase it"


class OldVersions:
    """Service that deletes the user's old versions."""

    def __init__(self, env: Environment, publisher: Publisher, deleting: DeletionService) -> None:
        self._env = env
        self._publisher = publisher
        self._deletion_service = deleting

    async def drop(self, ref: str) -> Dropped:
        """Delete the user's old versions of an item, on this machine and on the readers' machines.

        Raises DomainError if the user wrote no version, or if concurrent versions need merging first.
        """
        return await retry_on_conflict(partial(self._drop, ref))

    async def _drop(self, ref: str) -> Dropped:
        store = self._env.store
        if split_version(ref)[1] is not None:
            raise DomainError(ErrorCode.BAD_REQUEST, f"{ref!r} is one version", "name it without the @")
        await store.read(partial(check_exact_title, ref=ref))
        if await store.read(partial(is_old_id, ref=ref)):
            # There is no undo, so an old id means the old item.
            notice = await store.read(partial(find_record, ref=ref, follow=False))
            plan = await store.read(partial(self._plan_pre_move_drop, notice=notice))
            old_versions = plan.dropped
            attachment_warnings = await self._erase(plan)
            await store.erase_traces()
            is_shared = bool(old_versions) and notice.record.audience != PRIVATE
            quote_warnings = await store.read(partial(self._warn_of_quotes, items=[notice]))
            copy_warnings = (_COPIES_REMAIN_WARNING, *quote_warnings) if is_shared else ()
            return Dropped(
                cid_text(notice.record.item_id),
                len(old_versions),
                (
                    *copy_warnings,
                    *plan.warnings,
                    *attachment_warnings.values(),
                    *await self._warn_unheard(old_versions),
                ),
            )
        plan, head, foreign_versions = await store.read(partial(self._plan_drop, ref=ref))
        item = cid_text(plan.state.item)
        old_versions = plan.dropped
        signature_warnings = plan.warnings
        loss_warnings = await store.read(partial(self._warn_of_losses, plan=plan))
        attachment_warnings = {}
        move_notices = await store.read(lambda db: earlier_notices(db, head.record.item_id))
        for notice in move_notices:
            earlier_plan = await store.read(partial(self._plan_pre_move_drop, notice=notice))
            attachment_warnings |= await self._erase(earlier_plan)
            old_versions += earlier_plan.dropped
            signature_warnings += earlier_plan.warnings
        for file in await store.read(lambda db: list(self._find_old_attachments(db, plan.state))):
            attachment_warnings |= await self._drop_attachment(file)
        # This comes last, since an attachment is found by the versions that show it.
        attachment_warnings |= await self._erase(plan)
        await store.erase_traces()
        notes = [_COPIES_REMAIN_WARNING] if old_versions and head.record.audience != PRIVATE else []
        if names := sorted(
            {self._publisher.people.label(version.record.author) for version in foreign_versions}
        ):
            notes.append(f"the versions by {', '.join(names)} stay: each author drops their own")
        notes += await store.read(partial(self._warn_of_quotes, items=[head, *move_notices]))
        notes += await self._warn_unheard(old_versions)
        return Dropped(
            item,
            len(old_versions),
            (*dict.fromkeys(signature_warnings), *notes, *attachment_warnings.values(), *loss_warnings),
        )

    async def _drop_attachment(self, file: _OldAttachment) -> dict[str, str]:
        item = cid_text(file.item)
        try:
            if not file.is_signed:
                await self.drop(item)
        except DomainError as error:
            return {item: f"{file.title!r} keeps its old versions: {error.message}"}
        return file.warnings

    async def _erase(self, plan: Erasure) -> dict[str, str]:
        """Carry out a plan. Say, by their ids, what becomes of the attachments that it leaves unused."""
        if not plan.dropped and plan.draft_survivor is None:
            return {}
        _, files = await self._deletion_service.erase(plan)
        return _describe_unused(files)

    async def _warn_unheard(self, versions: tuple[Record, ...]) -> tuple[str, ...]:
        view = self._publisher.people
        audiences = [version.audience for version in versions]
        return await self._env.store.read(lambda db: warn_unheard_deletion(db, view, audiences))

    async def preview_drop(self, ref: str) -> DropPlan:
        """Warn of what would be deleted along with the old versions.

        That is the file of a converted text, attachments or their old versions, and the notes that people
        sent as answers to a question. For a note, also name its sent copies.
        """

        def preview(db: sqlite3.Connection) -> DropPlan:
            if is_old_id(db, ref):
                plan = self._plan_pre_move_drop(db, find_record(db, ref, follow=False))
                return DropPlan(tuple(self._warn_of_unused(db, [plan]).values()))
            plan = self._plan_drop(db, ref)[0]
            notices = earlier_notices(db, plan.state.item)
            plans = [*(self._plan_pre_move_drop(db, notice) for notice in notices), plan]
            by_file: dict[str, str] = {}
            for file in self._find_old_attachments(db, plan.state):
                by_file |= file.warnings
            by_file |= self._warn_of_unused(db, plans)
            return DropPlan((*by_file.values(), *self._warn_of_losses(db, plan)))

        return await self._env.store.read(preview)

    def _warn_of_unused(self, db: sqlite3.Connection, plans: list[Erasure]) -> dict[str, str]:
        """Say, by their ids, what would become of the attachments that only the plans' versions show."""
        lost = [version for plan in plans for version in plan.lost_records]
        files = self._deletion_service.planner.plan_unused_attachments(db, lost, erases_others=False)
        return _describe_unused(file for file, _ in files)

    def _find_old_attachments(self, db: sqlite3.Connection, page: ItemState) -> Iterator[_OldAttachment]:
        """Find the user's files that only this page shows, and whose old versions its old versions showed."""
        view = self._publisher.people
        linked = {cid for version in stored_versions(db, page.item) for cid in linked_ids(db, version.record)}
        for cid in sorted(linked):
            file = state_of(db, cid)
            if not is_only_attached(db, file) or file.audience != page.audience:
                continue
            # After a change of readers, the earlier readers have the old versions under an old id.
            notices = [notice.record for notice in earlier_notices(db, cid)]
            ids = (cid, *(notice.item_id for notice in notices))
            versions = (version.record for item in ids for version in stored_versions(db, item))
            own = {version.id for version in versions if version.author == view.me and version not in notices}
            shown_by = {current_item_id(db, other) for item in ids for other in linking_items(db, item)}
            if len(own) > 1 and shown_by - {cid} == {page.item}:  # A notice links to the new id.
                signed = {
                    version for item in ids for version in signed_versions(db, state_of(db, item), view)
                }
                is_signed = not signed.isdisjoint(own.difference(file.heads))
                yield _OldAttachment(cid, file.text_merge.title, is_signed, has_changed=len(own) > len(ids))

    def _warn_of_losses(self, db: sqlite3.Connection, plan: Erasure) -> tuple[str, ...]:
        warnings = tuple(warn_of_note_copies(db, self._publisher.people, plan.state.item, plan.dropped))
        warnings += tuple(_warn_of_source_files(db, plan))
        if file := converted_file_of(db, plan.state.item, among={version.id for version in plan.dropped}):
            return (*warnings, f"your copy of the original file {file.name!r} goes with the old versions")
        return warnings

    def _warn_of_quotes(self, db: sqlite3.Connection, items: list[StoredRecord]) -> list[str]:
        """Warn that suggestions and comments still quote lines of the deleted versions."""
        authors_by_template = defaultdict[str, set[str]](set)
        for version in items:
            for comment in remarks_on(db, version.record.item_id, now=self._env.now()).comments:
                if isinstance(body := comment.record.body, Comment) and (
                    body.patch is not None or body.quote
                ):
                    template = (
                        "the changes sent by {} quote" if body.quote is None else "comments by {} may quote"
                    )
                    authors_by_template[template].add(self._publisher.people.label(comment.record.author))
        return [
            f"{template.format(', '.join(sorted(authors)))} old lines: each writer deletes their own"
            for template, authors in authors_by_template.items()
        ]

    def _plan_pre_move_drop(self, db: sqlite3.Connection, notice: StoredRecord) -> Erasure:
        """Plan to delete the user's versions that remain under an item's old id after an audience change.

        `notice` is the "This has moved" version that points to the new id. The notice is kept.
        """
        view = self._publisher.people
        state = state_of(db, notice.record.item_id)
        own_versions = [
            version.record
            for version in reversed(stored_versions(db, notice.record.item_id))
            if version.record.author == view.me and version != notice
        ]
        versions, warnings = deletable_versions(db, state, view, own_versions)
        return Erasure(
            state, DeletionOutcome.TAKEN_BACK, versions, survivor_id=notice.record.id, warnings=warnings
        )

    def _plan_drop(
        self, db: sqlite3.Connection, ref: str
    ) -> tuple[Erasure, StoredRecord, list[StoredRecord]]:
        """Plan to delete the user's old versions of the item `ref`.

        Return (the plan, the current version, the versions by other authors).
        """
        item = find_item(db, ref).record.item_id
        view = self._publisher.people
        all_versions = stored_versions(db, item)
        state = state_of(db, item)
        foreign_versions = [version for version in all_versions if version.record.author != view.me]
        if len(foreign_versions) == len(all_versions):
            raise DomainError(
                ErrorCode.NOT_YOURS, "you wrote no version of it", "ask its author to drop them"
            )
        if len(state.heads) != 1:
            next_step = NextStep(Step.MERGE_VERSIONS, {"item": cid_text(item)})
            raise DomainError(ErrorCode.CONFLICT, f"it has {len(state.heads)} current versions", next_step)
        if state.readable_versions != state.heads:
            raise DomainError(ErrorCode.UNREACHABLE, "its newest text has not arrived", "try again later")
        head = next(version for version in all_versions if version.record.id == state.main_head)
        body = body_of(head.record)
        is_own = head.record.author == view.me
        own_versions = [
            version.record for version in reversed(all_versions) if version.record.author == view.me
        ]
        old_versions, warnings = deletable_versions(
            db, state, view, [version for version in own_versions if version.id != head.record.id]
        )
        head_keeps_former_names = set(state.name_hashes[:MAX_FORMER_NAMES]) <= {
            *name_hashes_of(body),
            *split_former_names(body.formerly),
        }
        loses_attached_mark = state.is_attached and ATTACHED_FIELD not in head.record.extra
        # Readers who do not see the author of the current version would be left without a text.
        if (
            leaks_hidden_comments(db, self._env.store.files, head)
            or (old_versions and (loses_attached_mark or not head_keeps_former_names))
            if is_own
            else old_versions
        ):
            old_versions, warnings = deletable_versions(db, state, view, own_versions)
            version = prepare_rewrite(db, state, view, EditRequest())
            return (
                Erasure(state, DeletionOutcome.TAKEN_BACK, old_versions, version, warnings=warnings),
                head,
                foreign_versions,
            )
        return (
            Erasure(
                state, DeletionOutcome.TAKEN_BACK, old_versions, survivor_id=head.record.id, warnings=warnings
            ),
            head,
            foreign_versions,
        )
