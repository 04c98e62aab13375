"""Deletion of the old versions of the user's items."""

import sqlite3
from collections import defaultdict
from collections.abc import Iterator
from functools import partial
from pathlib import Path

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.items import EditRequest
from pkn_protocol.control.pages import Dropped, DropPlan
from pkn_protocol.control.references import split_version
from pkn_protocol.control.steps import NextStep, Step
from pkn_protocol.pages.history import body_of
from pkn_protocol.pages.rules import ATTACHED_FIELD, name_hashes_of
from pkn_protocol.pages.state import ItemState
from pkn_protocol.records.ids import cid_text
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
from pknd.items.deleting.losses import deletable_versions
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
_ATTACHMENT_WARNING = "the attachment {!r} loses its old versions too"


def leaks_hidden_comments(db: sqlite3.Connection, files: BlockFiles, version: StoredRecord) -> bool:
    syntax = syntax_of(version.record)
    if syntax not in SYNTAXES_WITH_COMMENTS or version.record.audience == PRIVATE:
        return False
    text = read_text(db, files, version.record, max_bytes=MAX_ANALYSED_BYTES)
    return bool(comment_spans(text or "", syntax))


def _warn_of_source_files(db: sqlite3.Connection, plan: Erasure) -> Iterator[str]:
    """Name the copies of an item's file that lack the edits which were made in pkn since."""
    head = current_version(db, plan.state.item)
    if head is None or not plan.dropped or is_published_from_file(db, plan.state.item, head.record.id):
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
            old_versions, signature_warnings = await self._delete_pre_move_versions(notice)
            await store.erase_traces()
            is_shared = bool(old_versions) and notice.record.audience != PRIVATE
            quote_warnings = await store.read(partial(self._warn_of_quotes, items=[notice]))
            copy_warnings = (_COPIES_REMAIN_WARNING, *quote_warnings) if is_shared else ()
            return Dropped(
                cid_text(notice.record.item_id),
                len(old_versions),
                (*copy_warnings, *signature_warnings, *await self._warn_unheard(old_versions)),
            )
        plan, head, foreign_versions = await store.read(partial(self._plan_drop, ref=ref))
        item = cid_text(plan.state.item)
        old_versions = plan.dropped
        signature_warnings = plan.warnings
        loss_warnings = await store.read(partial(self._warn_of_losses, plan=plan))
        files = (
            (await self._deletion_service.erase(plan))[1]
            if old_versions or plan.draft_survivor is not None
            else []
        )
        attachment_warnings = [f"the attachment {file.title!r} {file.note}" for file in files]
        for file in await store.read(partial(self._list_changed_attachments, page=plan.state)):
            try:
                await self.drop(cid_text(file.item))
            except DomainError as error:
                attachment_warnings.append(
                    f"{file.text_merge.title!r} keeps its old versions: {error.message}"
                )
            else:
                attachment_warnings.append(_ATTACHMENT_WARNING.format(file.text_merge.title))
        move_notices = await store.read(lambda db: earlier_notices(db, head.record.item_id))
        for notice in move_notices:
            versions_before_move, warnings = await self._delete_pre_move_versions(notice)
            old_versions = old_versions + versions_before_move
            signature_warnings = signature_warnings + warnings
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
            (*dict.fromkeys(signature_warnings), *notes, *attachment_warnings, *loss_warnings),
        )

    async def _warn_unheard(self, versions: tuple[Record, ...]) -> tuple[str, ...]:
        view = self._publisher.people
        audiences = [version.audience for version in versions]
        return await self._env.store.read(lambda db: warn_unheard_deletion(db, view, audiences))

    async def preview_drop(self, ref: str) -> DropPlan:
        """Warn of what would be deleted along with the old versions.

        That is the file of a converted text, the old versions of attachments, and the notes that people sent
        as answers to a question. For a note, also name its sent copies.
        """

        def preview(db: sqlite3.Connection) -> DropPlan:
            plan = self._plan_drop(db, ref)[0]
            titles = (file.text_merge.title for file in self._list_changed_attachments(db, plan.state))
            return DropPlan((*map(_ATTACHMENT_WARNING.format, titles), *self._warn_of_losses(db, plan)))

        return await self._env.store.read(preview)

    def _list_changed_attachments(self, db: sqlite3.Connection, page: ItemState) -> list[ItemState]:
        """List the user's files that only this page shows, and whose old versions its old versions showed."""
        me = self._publisher.people.me
        linked = {cid for version in stored_versions(db, page.item) for cid in linked_ids(db, version.record)}
        return [
            file
            for cid in sorted(linked)
            if is_only_attached(db, file := state_of(db, cid)) and file.audience == page.audience
            if linking_items(db, cid).keys() == {page.item}
            if sum(version.record.author == me for version in stored_versions(db, cid)) > 1
        ]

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

    async def _delete_pre_move_versions(
        self, notice: StoredRecord
    ) -> tuple[tuple[Record, ...], tuple[str, ...]]:
        """Delete the user's versions that remain under an item's old id after an audience change.

        `notice` is the "This has moved" version that points to the new id. The notice is kept. Return the
        deleted versions, and warnings about signatures.
        """
        item = notice.record.item_id
        me = self._env.keys.author
        all_versions, state = await self._env.store.read(
            lambda db: (stored_versions(db, item), state_of(db, item))
        )
        own_versions = [
            version.record
            for version in reversed(all_versions)
            if version.record.author == me and version != notice
        ]
        versions_to_delete, warnings = await self._env.store.read(
            lambda db: deletable_versions(db, state, self._publisher.people, own_versions)
        )
        if versions_to_delete:
            await self._deletion_service.eraser.write(
                Erasure(state, DeletionOutcome.TAKEN_BACK, versions_to_delete, survivor_id=notice.record.id)
            )
        return versions_to_delete, warnings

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
