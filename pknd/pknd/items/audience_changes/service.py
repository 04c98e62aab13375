"""Change of who can read an item. An item's audience is fixed, so a copy with a new id replaces it."""

import asyncio
import sqlite3
from collections.abc import Callable, Container, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import replace
from functools import partial
from pathlib import Path

from pkn_protocol.control.collections import UnmovedItem
from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.items import Published
from pkn_protocol.control.readers import ReadersChanged, ReadersRequest, Restored, RestoreRequest
from pkn_protocol.control.steps import NextStep, Step, joined
from pkn_protocol.records.ids import Cid, cid_text
from pkn_protocol.records.model import Record
from pkn_protocol.records.paths import TOP
from pkn_protocol.records.targets import NOWHERE
from pkn_protocol.search.believed import is_text
from pknd.base.errors import DomainError
from pknd.formats.capture.parsed_content import ParsedContent
from pknd.formats.capture.syntax.comments import without_comments
from pknd.items.audience_changes.circle_folders import FolderMove, plan_folder_move, plan_folder_settings
from pknd.items.audience_changes.earlier_copies import is_copy_current, is_copy_trashed
from pknd.items.audience_changes.endings import (
    draft_closing_versions,
    plan_deletions,
    plan_leftover_attachments,
    preconditions_of,
    warn_of_former_readers,
)
from pknd.items.audience_changes.mails import as_mail_page, convert_mails
from pknd.items.audience_changes.plan import (
    AudienceChangePlan,
    OriginalFate,
    ReplacedItem,
    find_changeable_item,
    is_foreign_text,
    plan_audience_change,
)
from pknd.items.audience_changes.wording import (
    describe_folder_move,
    describe_history,
    describe_item_change,
    describe_restoration,
    describe_several_changes,
    summarise_change,
)
from pknd.items.contents.findings import (
    Concern,
    Finding,
    describe_findings,
    distinct,
    findings_of_lines,
    findings_of_text,
)
from pknd.items.contents.stored_findings import findings_of_comments
from pknd.items.deleting.annexes import signed_texts
from pknd.items.deleting.erasing import Deletion
from pknd.items.deleting.service import DeletionService
from pknd.items.editing.copies import draft_copy, load_content, replace_item_ids, require_item_body
from pknd.items.editing.filing import save_folder_settings
from pknd.items.editing.item_service import ItemService
from pknd.items.links.companion_files import is_recording
from pknd.items.links.targets import hrefs_of, item_id_in_link
from pknd.items.publishing.attachments import is_listed_document
from pknd.items.publishing.consent import current_consent
from pknd.items.publishing.drafts import content_warnings
from pknd.items.publishing.mails import is_stored_mail, with_mail_files
from pknd.items.publishing.origins import ContentOrigin
from pknd.items.publishing.preconditions import retry_on_conflict, same_heads
from pknd.items.publishing.publisher import Publisher
from pknd.items.publishing.revisions import excerpt_source_ids
from pknd.items.publishing.version_drafts import UnsignedVersion
from pknd.items.versions.own_tags import with_earlier_tags
from pknd.items.versions.shown_text import fetch_for_display
from pknd.items.versions.successors import find_replaced_ids, warn_of_concurrent_versions
from pknd.social.trust.audiences import check_widening, describe_audience, find_audience, widens_audience
from pknd.social.trust.own_circles import PRIVATE, PUBLIC
from pknd.storage.environment import Environment
from pknd.storage.store.records.items.audience_changes import current_item_id
from pknd.storage.store.records.items.states import current_version, state_of
from pknd.storage.store.records.lookup import StoredRecord, get_record, stored_versions
from pknd.storage.store.sources.canonical_paths import canonical_path
from pknd.storage.store.sources.source_files import Source, put_sources, sources_of

_FETCH_SECONDS = 30.0
_ReplacementHook = Callable[[sqlite3.Connection, Cid, Cid], None]


class AudienceChanger:
    """Service that gives an item, or a circle's whole folder, a new audience."""

    def __init__(
        self, env: Environment, publisher: Publisher, items: ItemService, deleting: DeletionService
    ) -> None:
        self._env = env
        self._publisher = publisher
        self._items = items
        self._deletion_service = deleting
        self._change_lock = asyncio.Lock()
        """Lock that serialises changes, so that a double click does not change the audience twice."""

    async def change(self, ref: str, request: ReadersRequest, *, is_attached: bool = False) -> ReadersChanged:
        """Change an item's audience, and describe the consequences. A dry run only describes them."""
        async with self._change_lock:
            if request.circle is not None:
                return await self._change_folder(ref, request)
            return await retry_on_conflict(partial(self._change_item, ref, request, set(), is_attached))

    async def plan_among_others(
        self, item: Cid, request: ReadersRequest, staying: Container[Cid]
    ) -> AudienceChangePlan | None:
        """Plan and check the change of one of many items. Return None if it has these readers already.

        The attachments in `staying` keep their readers.
        """
        plan, parsed = await self._prepare_plan(cid_text(item), request)
        if (plan.audience, plan.kind) == (plan.item.audience, plan.item.version.record.kind):
            return None
        if plan.item.fate is OriginalFate.STAYS and plan.item.page is None and not request.keep:
            raise DomainError(ErrorCode.CONFLICT, "others have written in it; delete it or move it by itself")
        attachments = [attachment for attachment in plan.attachments if attachment.id not in staying]
        plan = replace(plan, attachments=attachments)
        await asyncio.to_thread(self._check_contents, plan, parsed)
        return plan

    async def change_among_others(
        self,
        item: Cid,
        request: ReadersRequest,
        staying: Container[Cid],
        on_replaced: _ReplacementHook,
        fate: OriginalFate | None = None,
    ) -> Cid:
        """Change an item's audience as one step of a plan that the user has confirmed. Return its new id.

        `fate` is what that plan said of the original. The caller erases the traces after the last step.
        `on_replaced` gets the old and the new id of the item and of each attachment, in their transaction.
        """

        async def change() -> Cid:
            plan = await self.plan_among_others(item, request, staying)
            if plan is None:  # It has come along with a note.
                return await self._env.store.read(lambda db: current_item_id(db, item))
            if fate not in (None, plan.item.fate):
                raise DomainError(ErrorCode.CONFLICT, "it has just got other writers")
            record, _ = await self._apply(plan, on_replaced)
            return record.item_id

        async with self._change_lock:
            return await retry_on_conflict(change)

    async def describe_several(self, plans: Sequence[AudienceChangePlan]) -> ReadersChanged:
        """Describe the plans of `plan_among_others` as one."""
        people = self._publisher.people
        asides = await self._describe_asides(plans)

        def describe(db: sqlite3.Connection) -> ReadersChanged:
            lines = (*describe_several_changes(db, plans, people, self._env.now()), *asides)
            return summarise_change(db, self._env, plans, people, lines)

        return await asyncio.to_thread(self._env.store.read_blocking, describe)

    async def restore(self, item: Cid, audience: str, request: RestoreRequest) -> Restored:
        """Bring back an item that its readers have lost. They refuse its id for good, so they get a copy."""
        people = self._publisher.people
        newest = await self._env.store.read(partial(current_version, item=item))
        if newest is not None and is_foreign_text(newest, people):
            # Another computer of the user's may have it. Otherwise an earlier text takes its place.
            await self._items.contents.download(newest, _FETCH_SECONDS)

        async def restore() -> Restored:
            plan, parsed = await self._prepare_plan(cid_text(item), ReadersRequest(audience), from_trash=True)
            lines = await self._env.store.read(
                lambda db: tuple(describe_restoration(db, plan, people, self._env.now()))
            )
            if request.dry_run:
                return Restored(lines)
            title = repr(require_item_body(plan.item.version).title)
            check_widening(people, title, PRIVATE, plan.audience, confirmed=request.confirmed)
            await asyncio.to_thread(self._check_contents, plan, parsed)
            return Restored(lines, await self._publish_plan(plan, parsed))

        async with self._change_lock:
            return await retry_on_conflict(restore)

    async def _change_item(
        self, ref: str, request: ReadersRequest, scopes: set[object], is_attached: bool
    ) -> ReadersChanged:
        store = self._env.store
        people = self._publisher.people
        now = self._env.now()
        plan, parsed = await self._prepare_plan(ref, request)
        _check_affected_items_unchanged(plan, scopes)
        if plan.audience == plan.item.audience and plan.kind == plan.item.version.record.kind:
            plan_lines = (
                f"it is for {describe_audience(people, plan.audience)} already, so nothing changes",
            )
            return ReadersChanged(
                plan_lines,
                await self._items.build_publish_reply(plan.item.version.record, (), unchanged=True),
            )
        # A person is asked after the plan.
        if request.dry_run and request.next_file is not None:
            await asyncio.to_thread(self._check_contents, plan, parsed, Path(request.next_file))
        elif not (request.dry_run and current_consent().can_ask):
            await asyncio.to_thread(self._check_contents, plan, parsed)
        lines = await store.read(lambda db: tuple(describe_item_change(db, plan, people, now)))
        lines += await self._describe_asides([plan])
        path = plan.path or TOP
        is_new = await store.read(partial(self._publisher.is_new_folder, audience=plan.audience, path=path))
        if request.folder and is_new:
            lines += (f'the folder "{path[1:]}" is new',)
        reply = await store.read(lambda db: summarise_change(db, self._env, [plan], people, lines))
        if request.dry_run:
            current_consent().take_warnings()  # Nothing is shared yet.
            return reply
        if not request.confirmed:
            await self.require_confirmation(plan)
        plan = replace(plan, is_attached=is_attached)
        return replace(reply, published=await self._publish_plan(plan, parsed))

    async def _change_folder(self, path: str, request: ReadersRequest) -> ReadersChanged:
        """Move a folder to another circle, item by item. Skip and report the items that cannot be moved."""
        store = self._env.store
        people = self._publisher.people
        now = self._env.now()
        folder = await store.read(
            lambda db: plan_folder_move(db, path, self._with_found_folder(db, request), people)
        )
        plans = []
        moved_items = []
        unmoved = []
        up_to_date_count = 0

        async def move(item: Cid, scopes: set[object]) -> Published:
            plan, parsed = await self._prepare_plan(cid_text(item), request, folder)
            _check_affected_items_unchanged(plan, scopes)
            await asyncio.to_thread(self._check_contents, plan, parsed)
            return await self._publish_plan(plan, parsed)

        @contextmanager
        def skip_on_error(item: Cid, title: str) -> Iterator[None]:
            try:
                yield
            except DomainError as error:
                if error.code in (ErrorCode.UNCONFIRMED, ErrorCode.NO_ROOM):
                    raise
                current_consent().refusal = None  # The report names it, and the other items move.
                reason = error.line() if error.code == ErrorCode.CONFIDENTIAL else error.message
                unmoved.append(UnmovedItem(cid_text(item), title, reason))

        for state in folder.items:
            if (copy := folder.copies.get(state.item)) and copy.skip_reason(people):
                continue
            with skip_on_error(state.item, state.text_merge.title):
                plan, parsed = await self._prepare_plan(cid_text(state.item), request, folder)
                if await asyncio.to_thread(self._is_copy_current, plan):
                    up_to_date_count += 1
                else:
                    await asyncio.to_thread(self._check_contents, plan, parsed)
                    plans.append(plan)
        current_consent().take_warnings()  # Each item warns when it moves.
        lines = await store.read(
            lambda db: tuple(describe_folder_move(db, folder, plans, up_to_date_count, people, now))
        )
        lines += await self._describe_asides(plans)
        lines += tuple(joined(f'"{item.title}" stays', item.reason, ": ") for item in unmoved)
        reply = await store.read(lambda db: summarise_change(db, self._env, plans, people, lines))
        reply = replace(reply, pages=len(plans), updates=sum(plan.base is not None for plan in plans))
        lines = reply.plan
        if not request.dry_run and plans:
            subject = f"the folder {folder.path!r}"
            check_widening(people, subject, folder.source, folder.target, confirmed=request.confirmed)
            settings = await store.read(
                lambda db: plan_folder_settings(db, folder, {plan.item.id for plan in plans if not plan.base})
            )
            lines += tuple(await save_folder_settings(store, self._publisher, settings))
            for item in (plan.item for plan in plans):
                # Each move changes the links and attachments of the next.
                with skip_on_error(item.id, require_item_body(item.version).title):
                    moved_items.append(await retry_on_conflict(partial(move, item.id, set())))
        return replace(reply, plan=lines, moved=tuple(moved_items), left=tuple(unmoved))

    def _with_found_folder(self, db: sqlite3.Connection, request: ReadersRequest) -> ReadersRequest:
        if not request.folder:
            return request
        audience = find_audience(self._publisher.people, request.audience)
        return replace(request, folder=self._publisher.find_destination(db, audience, request.folder))

    async def _describe_asides(self, plans: Sequence[AudienceChangePlan]) -> tuple[str, ...]:
        versions = [
            replaced.version
            for plan in plans
            for replaced in (plan.item, *plan.attachments)
            if widens_audience(replaced.audience, plan.audience, self._publisher.people)
        ]
        return await self.describe_asides(versions)

    async def describe_asides(self, versions: Sequence[StoredRecord]) -> tuple[str, ...]:
        """Word the line of a plan that names the speaker's notes and comments which new readers get."""
        return await asyncio.to_thread(self._publisher.sharing.describe_stored_asides, versions)

    def _is_copy_current(self, plan: AudienceChangePlan) -> bool:
        """Tell whether an earlier copy already has everything that the plan would copy. Blocking."""
        files = {
            attachment.id: attachment.existing_copy.record.item_id
            for attachment in plan.attachments
            if attachment.existing_copy
        }
        uncopied_ids = [attachment.id for attachment in plan.attachments if not attachment.existing_copy]
        if plan.base is not None and self._env.store.read_blocking(
            lambda db: any(is_copy_trashed(db, item, plan.audience) for item in uncopied_ids)
        ):
            raise DomainError(ErrorCode.CONFLICT, "an update would bring back a file that was deleted there")
        if (base := plan.base) is None or uncopied_ids:
            return False
        content = self._draft_copy(plan, plan.item, files).content
        return self._env.store.read_blocking(lambda db: is_copy_current(db, base, content, files.values()))

    async def _prepare_plan(
        self, ref: str, request: ReadersRequest, folder: FolderMove | None = None, *, from_trash: bool = False
    ) -> tuple[AudienceChangePlan, ParsedContent]:
        """Plan one item's audience change, and download the content to copy."""
        store = self._env.store
        people = self._publisher.people
        find = partial(find_changeable_item, ref=ref, people=people, from_trash=from_trash)
        head, state = await store.read(lambda db: (found := find(db), state_of(db, found.record.item_id)))
        await self._require_content(head)
        await fetch_for_display(store, self._items.contents, cid_text(head.record.item_id), _FETCH_SECONDS)
        parsed = await asyncio.to_thread(load_content, store, head, people)
        text = await asyncio.to_thread(without_comments, parsed.text or "", parsed.syntax)

        def read_plan(db: sqlite3.Connection) -> AudienceChangePlan:
            same_heads(state)(db)
            # A mail's kind is chosen when it is converted.
            usual_request = replace(request, kind=None) if is_stored_mail(db, store.files, head) else request
            usual_request = self._with_found_folder(db, usual_request)
            plan = plan_audience_change(db, store.files, head, text, usual_request, people, folder)
            # A restored item and an updated copy stay in the folder that they had.
            if plan.path is not None and plan.base is None and not from_trash:
                self._publisher.check_folder(db, plan.audience, plan.path)
            return replace(plan, preconditions=tuple(preconditions_of(db, plan)))

        plan = await store.read(read_plan)
        for replaced in (plan.item, *plan.attachments):
            await self._require_content(replaced.version)
        if plan.annexes is not None:
            signed_versions = await store.read(
                lambda db: [version for text, _ in signed_texts(db, plan.item.id) for version in text]
            )
            for version in signed_versions:
                if require_item_body(version).payload is not None:
                    await self._items.contents.download(version, _FETCH_SECONDS)
            for annex in plan.annexes.to_copy:
                await self._require_content(annex)
        plan = await asyncio.to_thread(convert_mails, store, self._publisher, plan, request)
        return plan, parsed if plan.item.page is None else plan.item.page.parsed

    async def _publish_plan(self, plan: AudienceChangePlan, parsed: ParsedContent) -> Published:
        record, notes = await self._apply(plan)
        if plan.base is not None:
            notes += await self._env.store.read(
                lambda db: warn_of_concurrent_versions(db, self._env.store.files, record)
            )
        return await self._items.build_publish_reply(record, lambda _: (*content_warnings(parsed), *notes))

    async def require_confirmation(self, plan: AudienceChangePlan) -> None:
        """Raise DomainError if the plan adds readers or deletes history, which the user must confirm."""
        for replaced in (plan.item, *plan.attachments):
            title = repr(require_item_body(replaced.version).title)
            check_widening(self._publisher.people, title, replaced.audience, plan.audience, confirmed=False)
        if history_text := await self._env.store.read(
            lambda db: describe_history(db, plan.retracted, self._env.now())
        ):
            raise DomainError(
                ErrorCode.UNCONFIRMED, f"{history_text} would be deleted", NextStep(Step.CONFIRM)
            )

    async def _apply(
        self, plan: AudienceChangePlan, on_replaced: _ReplacementHook | None = None
    ) -> tuple[Record, list[str]]:
        """Carry out a plan in one transaction. Return the new item's record and any warnings.

        The caller has checked its contents.
        """
        await self._fetch_old_versions(plan)
        store = self._env.store
        publisher = self._publisher
        people = self._publisher.people
        eraser = self._deletion_service.eraser
        retractor = self._deletion_service.retractor
        leftover_attachments = await store.read(lambda db: plan_leftover_attachments(db, plan, people))
        withdrawals = await retractor.draft_withdrawals(leftover_attachments)
        records = withdrawals.records
        new_ids = withdrawals.new_ids
        notes = [f"{outcome.title!r} {outcome.note}" for outcome in withdrawals.kept.values()]
        copies = dict[Cid, Record]()

        def sign_copy(replaced: ReplacedItem) -> Record:
            draft = self._draft_copy(plan, replaced, new_ids).with_origin(ContentOrigin.PLANNED)
            if replaced.page is not None:
                # The publisher checks the page and each of its files.
                draft = with_mail_files(draft, replaced.page).with_origin(ContentOrigin.TYPED)
            records.append(signed_draft := publisher.sign_file(draft))
            return signed_draft.record

        def close_originals(db: sqlite3.Connection) -> tuple[list[UnsignedVersion], list[Deletion]]:
            for check in plan.preconditions:
                check(db)  # An outdated plan may lack the records that are read here.
            notes.extend(warn_of_former_readers(db, people, plan))
            drafts = draft_closing_versions(db, self._env, people, plan, copies)
            return drafts, list(plan_deletions(db, retractor, people, plan))

        for replaced_item in (*plan.attachments, plan.item):
            copies[replaced_item.id] = (
                replaced_item.existing_copy.record
                if replaced_item.existing_copy
                else await asyncio.to_thread(sign_copy, replaced_item)
            )
            new_ids[replaced_item.id] = copies[replaced_item.id].item_id
        drafts, planned_deletions = await store.read(close_originals)
        records += await publisher.sign([draft.with_origin(ContentOrigin.PLANNED) for draft in drafts])
        records += await eraser.build_records(planned_deletions)

        def in_transaction(db: sqlite3.Connection) -> None:
            withdrawals.save_postponed(db)
            if plan.hands_over_file:
                page = copies[plan.item.id]
                put_sources(
                    db, [Source(old.file, page.item_id, page.id) for old in sources_of(db, plan.item.id)]
                )
            for old, copy in copies.items():
                if on_replaced is not None:
                    on_replaced(db, old, copy.item_id)

        await publisher.commit(records, *plan.preconditions, in_transaction=in_transaction)
        if planned_deletions and on_replaced is None:
            await store.erase_traces()
        return copies[plan.item.id], notes

    def _draft_copy(
        self, plan: AudienceChangePlan, replaced: ReplacedItem, new_ids: Mapping[Cid, Cid]
    ) -> UnsignedVersion:
        store = self._env.store
        people = self._publisher.people
        draft = draft_copy(store, replaced.version, plan.audience, people)
        if replaced.page is not None:
            draft = as_mail_page(draft, replaced.page, require_item_body(replaced.version), replaced.fate)
        elif replaced.stays_whole:
            draft = replace(draft, parsed=replace(draft.parsed, stays_whole=True))
        if replaced.is_companion:
            # It stays beside its recording, which as a note's attachment keeps its folder.
            return draft.with_fields(path=plan.path) if is_recording(plan.item.version) else draft
        if replaced is not plan.item:
            body = require_item_body(replaced.version)
            is_listed = store.read_blocking(lambda db: is_listed_document(db, replaced.id, body))
            draft = replace(draft, is_attached=not is_listed, is_linked=is_listed).with_fields(handle=None)
            if not is_listed:
                return draft
            # New readers learn no folder's name but that of the note.
            has_new_readers = widens_audience(
                replaced.version.record.audience or PUBLIC, plan.audience, people
            )
            own_path = store.read_blocking(lambda db: state_of(db, replaced.id).path)
            return draft.with_fields(path=plan.path if has_new_readers else own_path)
        targets = {href: new_ids.get(Cid(target), target) for href, target in plan.targets.items()}
        ids = {
            cid: Cid(new_target)
            for href, new_target in targets.items()
            if (cid := item_id_in_link(href)) and len(new_target) == len(cid)
        }
        parsed = replace(replace_item_ids(draft.parsed, ids), kind=plan.kind)
        targets = {href: targets.get(href) or item_id_in_link(href) or NOWHERE for href in hrefs_of(parsed)}
        draft = replace(draft, parsed=parsed, targets=targets, is_attached=plan.is_attached)
        draft = draft.with_fields(path=plan.path, rank=plan.rank)
        if replaced.outdated_copy is not None:
            # It merges with what the new readers have written since.
            draft = replace(
                draft, item=replaced.outdated_copy.record.id, replaces=(replaced.outdated_copy.record.id,)
            )
        if plan.base is not None:
            replaces = store.read_blocking(partial(find_replaced_ids, bases=[plan.base.record.id]))
            draft = replace(draft, item=plan.base.record.item_id, replaces=replaces)
            draft = draft.with_fields(path=None, rank=None)
        draft = draft.with_fields(source=plan.source, copied=plan.source is not None)
        body = require_item_body(replaced.version)
        if (source := body.derived_from) is not None:
            origin = store.read_blocking(lambda db: get_record(db, source))
            # Only the user's own origin may be hidden from the new readers. Another author's origin also
            # limits later audience changes.
            if (
                origin is None
                or origin.record.author != people.me
                or not widens_audience(replaced.audience, plan.audience)
            ):
                draft = draft.with_fields(derived_from=source, links=excerpt_source_ids(body))
        if replaced.fate is not OriginalFate.STAYS:
            return draft
        # A second move of a mail finds its page by `was`.
        return draft.with_fields(was=draft.fields.was if plan.hands_over_file else (), handle=None)

    def _check_contents(
        self, plan: AudienceChangePlan, parsed: ParsedContent, next_file: Path | None = None
    ) -> None:
        """Check the item and attachments that get more readers, before the first is copied. Blocking."""
        if current_consent().covers_all and not plan.guessed_lines:
            return
        sharing = self._publisher.sharing
        for replaced in (plan.item, *plan.attachments):
            gains_readers = widens_audience(replaced.audience, plan.audience, self._publisher.people)
            has_guess = replaced is plan.item and bool(plan.guessed_lines)
            if replaced.existing_copy or replaced.page or not (gains_readers or has_guess):
                continue
            earlier_tags = self._env.store.read_blocking(
                partial(with_earlier_tags, item=replaced.id, me=self._publisher.people.me)
            )
            findings = sharing.find_in_version(replaced.version)
            if replaced is plan.item:
                # The text may be merged from several versions.
                findings += findings_of_text(without_comments(parsed.text or "", parsed.syntax))
                if next_file is not None:
                    findings = sharing.foresee_findings(findings, canonical_path(next_file))
            findings += findings_of_text(" ".join(earlier_tags))
            if replaced is plan.item:
                findings += self._find_in_annexes(plan)
                findings = sharing.select_new(
                    distinct(findings), plan.base.record.item_id if plan.base else None
                )
                findings += findings_of_lines(plan.guessed_lines)
            title = repr(require_item_body(replaced.version).title)
            sharing.require_consent(title, findings, plan.audience, replaced.id)

    def _find_in_annexes(self, plan: AudienceChangePlan) -> list[Finding]:
        """List the findings in the signed texts and comments that come along with a page. Blocking."""
        if plan.annexes is None:
            return []
        texts, findings = self._env.store.read_blocking(
            lambda db: (list(signed_texts(db, plan.item.id)), findings_of_comments(db, plan.item.id))
        )
        for version in (*plan.annexes.to_copy, *(version for text, _ in texts for version in text)):
            findings += self._publisher.sharing.find_in_version(version)
        return [
            replace(found, words=f"{found.words} of a comment or signed text")
            for found in findings
            if found.is_secret
        ]

    def find_reason_to_ask(self, version: StoredRecord) -> str | None:
        """Say why an item would need a yes of its own to get more readers. Blocking."""
        findings = self._publisher.sharing.find_in_version(version)
        findings = [finding for finding in findings if finding.concern is not Concern.OPAQUE]
        return f"it holds {describe_findings(findings)}" if findings else None

    async def _fetch_old_versions(self, plan: AudienceChangePlan) -> None:
        """Download the old versions of the items that are about to be deleted."""
        # A private note will save their text.
        old_versions = await self._env.store.read(
            lambda db: [
                version for cid in (*plan.retracted, *plan.erased) for version in stored_versions(db, cid)
            ]
        )
        deadline = self._env.monotonic() + _FETCH_SECONDS
        for version in old_versions:
            payload = require_item_body(version).payload
            seconds_left = deadline - self._env.monotonic()
            if version.shown and payload is not None and is_text(payload) and seconds_left > 0:
                await self._items.contents.download(version, seconds_left)

    async def _require_content(self, version: StoredRecord) -> None:
        if require_item_body(version).payload is not None:
            await self._items.contents.require(version, _FETCH_SECONDS)


def _check_affected_items_unchanged(plan: AudienceChangePlan, scopes: set[object]) -> None:
    """Raise DomainError if a retry's plan affects other items than the first plan, which the user confirmed.

    `scopes` is shared by all tries of one change. Each call adds the items of `plan` and their fates to it.
    """
    scopes.add(frozenset((replaced.id, replaced.fate) for replaced in (plan.item, *plan.attachments)))
    if len(scopes) > 1:
        problem = "it has just got other writers or files, so its readers were not changed"
        raise DomainError(ErrorCode.CONFLICT, problem, "look at it, and try again")
