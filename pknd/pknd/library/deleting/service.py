"""Deletion of items, versions and remarks.

The user's own work is retracted. In a circle, work can also go to the trash or be erased for all members.
"""

from __future__ import annotations

import asyncio
import sqlite3
from collections import Counter
from collections.abc import AsyncGenerator, Callable, Iterable, Sequence
from dataclasses import replace
from functools import partial
from pathlib import Path

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.items import Retracted, RetractOptions
from pkn_protocol.control.losses import Losses, WordHit
from pkn_protocol.control.references import split_version
from pkn_protocol.control.work import (
    RETRACTED,
    AttachmentOutcome,
    Progress,
    RetractedItem,
    RetractRequest,
    RetractSummary,
)
from pkn_protocol.pages.history import body_of
from pkn_protocol.pages.state import ItemState
from pkn_protocol.records.ids import Cid, cid_text, parse_cid
from pkn_protocol.records.model import Comment, Record
from pkn_protocol.records.recognised import is_recognised_part
from pkn_protocol.values import value_class
from pknd.base.errors import DomainError
from pknd.library.deleting.annexes import annexes_of
from pknd.library.deleting.erasing import Deletion, Erasing
from pknd.library.deleting.losses import losses_of
from pknd.library.deleting.plans import (
    Act,
    Erasure,
    Order,
    erase_item,
    erase_version,
    is_joint,
    order_of,
    plan_deletion,
)
from pknd.library.deleting.recent_words import RecentWords
from pknd.library.deleting.retract import (
    Retractable,
    Retracting,
    check_whole,
    items_from_files,
    may_delete_alone,
)
from pknd.library.deleting.word_search import WordSearch
from pknd.library.links.joined_files import is_transcript, left_behind
from pknd.library.publishing.attachments import is_only_attached, orphaned_attachments
from pknd.library.publishing.gate import TransactionStep
from pknd.library.publishing.preconditions import WriteConflict, no_new_links, replanning, same_heads
from pknd.library.publishing.publisher import Publisher
from pknd.library.references import check_certain, exact_ref, find_record
from pknd.library.remarks.answer_notes import warn_of_kept_referral, warn_of_lost_notes
from pknd.library.sources.places import canonical
from pknd.library.versions.editors import is_admin, is_own
from pknd.social.circles.legacy.older_members import older_members, refusal_room, warn_of_undoing
from pknd.social.circles.read_only import only_reads
from pknd.social.trust.audiences import audience_label
from pknd.social.trust.own_circles import PUBLIC
from pknd.social.trust.view import PeopleView
from pknd.storage.environment import Environment
from pknd.storage.store.records.audience_changes import new_item_of
from pknd.storage.store.records.lookup import StoredRecord, notices_before
from pknd.storage.store.records.remarks import name_of
from pknd.storage.store.records.states import current_version, state_of

_TOO_MANY = "after erasing so much, members with a pkn older than 0.4 cannot sync until they update"
_CHANGE_IT = "copies that members saved, and their backups, stay; if this was a password or a key, change it"

_EARLIER_STAYS = "the versions from before it moved stay in pkn:{}"


_File = tuple[AttachmentOutcome, Deletion | None]
"""The fate of a file that a deletion leaves unused. It stays if there is no plan."""


@value_class
class _Target:
    """Plan to trash or erase one item, version or remark, with the id and title to show to the user."""

    ref: str
    title: str
    plan: Erasure
    plan_again: Callable[[sqlite3.Connection], Erasure | None]
    hits: tuple[WordHit, ...] = ()


class Deleting:
    def __init__(
        self, env: Environment, publisher: Publisher, erasing: Erasing, retracting: Retracting
    ) -> None:
        self._store = env.store
        self._publisher = publisher
        self.erasing = erasing
        self.retracting = retracting
        self.recent_words = RecentWords(env)

    async def one(self, ref: str, how: RetractOptions) -> Retracted:
        """Delete one item, version or remark."""
        request = RetractRequest((ref,), archive=how.archive, trash=how.trash, others=how.others)
        [done] = [
            one async for one in self.several(request, is_typed=True) if isinstance(one, RetractSummary)
        ]
        first = done.items[0]
        new = await self._store.read(lambda db: _new_item(db, first))
        return Retracted(
            first.id,
            first.retraction,
            first.versions,
            done.attachments,
            done.former_readers,
            first.archived,
            new,
            first.act,
            (*first.notes, *done.warnings),
            done.warnings,
            done.losses,
        )

    async def several(
        self, request: RetractRequest, *, is_typed: bool = False
    ) -> AsyncGenerator[Progress | RetractSummary, None]:
        """Delete the items, versions or remarks that `request` selects. Yield progress, then a summary.

        An interruption does not bring back what is already deleted.
        """
        store, view = self._store, self._publisher.people
        deletions, retracted, problems = list[_Target](), list[Retractable](), list[str]()
        search = None if request.words is None else WordSearch(store, view, request)
        if search is not None:
            async for progress in search.run():
                yield progress
            deletions = [
                _Target(
                    cid_text(plan.state.item),
                    title,
                    plan,
                    partial(search.plan_again, item=plan.state.item),
                    hits,
                )
                for title, plan, hits in search.plans
            ]
        else:
            paths = await asyncio.to_thread(lambda: [canonical(Path(path)) for path in request.paths])
            deletions, retracted, problems = await store.read(
                partial(self._plan, request=request, paths=paths)
            )
        dropped = [one for each in deletions for one in each.plan.lost]
        erases = order_of(request) is Order.ERASE
        orphans = await store.read(partial(self._orphans, dropped=dropped, erases_others=erases))
        annexes = list[_File]()
        if not request.moved:
            ended = [one.plan.state.item for one in deletions if one.plan.is_whole]
            annexes = await store.read(
                lambda db: self._annexes(db, [one.item for one in retracted], erases_others=erases)
            )
            orphans += await store.read(partial(self._annexes, pages=ended, erases_others=erases)) + annexes
        plans = [one.plan for one in deletions] + [plan for _, plan in orphans if isinstance(plan, Erasure)]
        warnings, too_many = await store.read(
            lambda db: (_warnings(db, view, plans), _too_many(db, view, plans))
        )
        if too_many and not (request.dry_run or request.anyway):
            raise DomainError(ErrorCode.UNCONFIRMED, _TOO_MANY, "have them update, or answer on a terminal")
        summary = RetractSummary((), len(view.trusted), request.dry_run)
        if retracted:
            async for step in self.retracting.several(retracted, request, is_typed=is_typed):
                if isinstance(step, Progress):
                    yield step
                else:
                    summary = step
        attachments = {outcome.id: outcome for outcome, _ in (orphans if request.dry_run else annexes)}
        named = {cid_text(one.item) for one in retracted}
        if not request.dry_run and (acts := _acts(one for one in annexes if one[0].id not in named)):
            await self._publisher.commit(await self.erasing.records(acts))
        done = [] if search is None else list(search.drafts.values())
        if search is not None and not request.dry_run:
            search.note_words(self.recent_words)
        if search is not None and search.drafts and not request.dry_run:
            await store.write(search.clean_drafts)
        # Earlier items are last in the list, and go first, since a second call would not find them.
        for number, one in enumerate(reversed(deletions)):
            if not request.dry_run:
                yield Progress(number, len(deletions), one.title)
            done += await self._carry_out(one, request, attachments)
        if (any(one.dropped for one in plans) or (search and done)) and not request.dry_run:
            await store.erase_traces()
            if search is not None:
                search = WordSearch(store, view, request, is_check=True)
                async for progress in search.run():
                    yield progress
        told, files = (*reversed(done), *summary.items), (*summary.attachments, *attachments.values())
        lost_files = Losses(files=sum(one.outcome == RETRACTED for one in files))
        yield replace(
            summary,
            items=told,
            attachments=files,
            losses=sum((one.losses for one in told if one.losses), lost_files),
            left=search.left if search else (),
            shown=" ".join(search.digests) if search and request.dry_run else None,
            warnings=(*(search.warnings if search else problems), *warnings, *[_TOO_MANY] * too_many),
            needs_anyway=too_many,
        )

    async def erase(
        self, plan: Erasure, *, erases_others: bool = False, moved: bool = False
    ) -> tuple[Record, list[AttachmentOutcome]]:
        """Carry out a plan, and delete the files that it leaves unused in the same commit."""

        def read(db: sqlite3.Connection) -> tuple[list[_File], TransactionStep | None]:
            files = self._orphans(db, plan.lost, erases_others=erases_others)
            if plan.is_whole and not moved:
                files += self._annexes(db, [plan.state.item], erases_others=erases_others)
            return files, self.retracting.remembering(db, plan.state.item) if plan.is_whole else None

        files, remember = await self._store.read(read)
        return await self.erasing.write(plan, remember, _acts(files)), [outcome for outcome, _ in files]

    async def _carry_out(
        self, one: _Target, request: RetractRequest, files: dict[str, AttachmentOutcome]
    ) -> list[RetractedItem]:
        """Store a deletion, and plan it again if it is overtaken. Add the fates of its files to `files`."""
        plans, erases = [one.plan], order_of(request) is Order.ERASE

        async def write() -> list[RetractedItem]:
            plan = plans.pop() if plans else await self._store.read(one.plan_again)
            if plan is None and request.words is not None:
                return []  # The second search reports the words that stay.
            if plan is None or plan.act is not one.plan.act:
                raise WriteConflict(f"{one.title!r} has just changed")
            losses, written = await self._store.read(partial(losses_of, records=plan.dropped)), None
            if not request.dry_run:
                written, outcomes = await self.erase(plan, erases_others=erases, moved=request.moved)
                files.update((outcome.id, outcome) for outcome in outcomes)
            return [self._told(one, plan, losses, written)]

        return await replanning(write)

    def _told(self, one: _Target, plan: Erasure, losses: Losses, written: Record | None) -> RetractedItem:
        return RetractedItem(
            one.ref,
            one.title,
            audience_label(self._publisher.people, plan.state.audience or PUBLIC),
            plan.versions,
            "" if written is None else cid_text(written.id),
            archived=plan.act is Act.TRASHED,
            act=plan.act.value,
            notes=plan.notes,
            losses=losses,
            hits=one.hits,
        )

    def _plan(
        self, db: sqlite3.Connection, request: RetractRequest, paths: Sequence[Path]
    ) -> tuple[list[_Target], list[Retractable], list[str]]:
        """Sort the targets of a delete request into those to trash or erase, and those to retract.

        The third list has warnings about what stays: transcripts, and the history of items that have moved.
        It also names the received notes that go with a question.
        """
        view = self._publisher.people
        deletions: dict[str, _Target] = {}
        retracted: list[StoredRecord] = []

        def plan_whole(db: sqlite3.Connection, held: StoredRecord) -> Erasure | None:
            order = order_of(request, is_remark=not held.record.is_item)
            return plan_deletion(db, held, state_of(db, held.record.item_id), view, order)

        def plan_version(db: sqlite3.Connection, held: StoredRecord) -> Erasure:
            return erase_version(db, held.record, state_of(db, held.record.item_id), view)

        def add(held: StoredRecord) -> None:
            record, state = held.record, state_of(db, held.record.item_id)
            if (plan := plan_whole(db, held)) is None:
                retracted.append(held)
                return
            ref = cid_text(state.item if record.is_item else name_of(record))
            title = record.body.text if isinstance(record.body, Comment) else state.text_merge.title
            deletions[ref] = _Target(ref, title, plan, partial(plan_whole, held=held))

        for ref in request.items:
            check_certain(db, ref)
            # There is no undo, so an old id means the old item.
            held = find_record(db, ref, follow=False)
            state = state_of(db, held.record.item_id)
            is_old = held.record.item is not None and state.heads and not state.is_current(held.record.id)
            is_one = (is_old and is_admin(state, view)) or (
                state.circle and split_version(ref)[1] is not None
            )
            if order_of(request) is Order.ERASE and held.record.is_item and is_one:
                plan, name = partial(plan_version, held=held), exact_ref(held.record)
                deletions[name] = _Target(name, body_of(held.record).title, plan(db), plan)
            else:
                check_whole(ref)
                add(held)
        for item in items_from_files(db, paths, last=request.last_import):
            if (head := current_version(db, item)) is not None:
                add(head)
        # The earlier items of an erased one have its old versions.
        erased = [one.plan.state.item for one in deletions.values() if one.plan.is_whole]
        others = [one.record.item_id for one in retracted if one.record.is_item and not request.moved]
        trashed = [one.plan.state.item for one in deletions.values() if one.plan.trashes]
        going = () if request.moved else (current_version(db, item) for item in (*erased, *trashed, *others))
        staying = [
            f"the transcript {body_of(one.record).title!r} stays (pkn:{cid_text(one.record.item_id)})"
            for one in left_behind(db, filter(None, going))
            if is_transcript(one)
        ]
        for held in retracted:
            remark = None if held.record.is_item else [held.record]
            staying += warn_of_lost_notes(db, view, held.record.item_id, remark)
        for item in (*erased, *others):
            for notice in notices_before(db, item):
                state = state_of(db, notice.record.item_id)
                is_alone = may_delete_alone(db, view, notice)
                stays = _EARLIER_STAYS.format(cid_text(state.item))
                if only_reads(view, state.circle):
                    staying.append(f"{stays}, because you may only read there")
                elif item in erased and (is_alone or is_admin(state, view)):
                    add(notice)
                elif not is_alone:
                    staying.append(f"{stays}, because others wrote or signed there")
        return list(deletions.values()), self.retracting.plan(db, retracted, request), staying

    def _orphans(
        self, db: sqlite3.Connection, dropped: Sequence[Record], *, erases_others: bool
    ) -> list[_File]:
        """Find the attachments that become unused when the versions `dropped` are deleted."""
        view = self._publisher.people

        def decide(state: ItemState) -> _File:
            told = partial(AttachmentOutcome, cid_text(state.item), state.text_merge.title)
            gone = told("retracted", "is erased with the last version that showed it")
            if not is_only_attached(db, state):
                return told(
                    "kept", "stays, because it may have been published by itself; no version shows it"
                ), None
            preconditions = (same_heads(state), no_new_links(db, state.item))
            if is_own(state, view.me) and not is_joint(db, view, state):
                return gone, replace(
                    self.retracting.draft(db, state.item, state.audience), preconditions=preconditions
                )
            if erases_others and is_admin(state, view):
                plan = erase_item(db, state)
                return gone, replace(plan, preconditions=(*plan.preconditions, *preconditions))
            return told(
                "kept", "stays, although no version shows it; its author or an admin can erase it"
            ), None

        orphans = orphaned_attachments(db, [one for one in dropped if one.is_item])
        return [decide(state) for state in orphans if not state.ended]

    def _annexes(self, db: sqlite3.Connection, pages: Sequence[Cid], *, erases_others: bool) -> list[_File]:
        """Decide on the files with the earlier signatures and comments of pages that are deleted whole."""
        view, found = self._publisher.people, list[_File]()
        for held in (one for page in pages for one in annexes_of(db, page)):
            state = state_of(db, held.record.item_id)
            told = partial(AttachmentOutcome, cid_text(state.item), state.text_merge.title)
            is_proof = held.record.kind == "file"
            if erases_others and is_admin(state, view):
                found.append((told(RETRACTED, "is erased with its page"), erase_item(db, state)))
            elif state.circle and is_own(state, view.me) and (is_admin(state, view) or not is_proof):
                retraction = self.retracting.draft(db, state.item, state.audience)
                found.append((told(RETRACTED, "is deleted with its page"), retraction))
            else:
                why = "an admin can erase it" if state.circle else "it is your private copy"
                found.append((told("kept", f"stays; {why}"), None))
        return found


def _acts(files: Iterable[_File]) -> list[Deletion]:
    # An annex may be an orphan too.
    return list({outcome.id: act for outcome, act in files if act}.values())


def _new_item(db: sqlite3.Connection, done: RetractedItem) -> str | None:
    new = new_item_of(db, parse_cid(done.id)) if done.act == RETRACTED else None
    return None if new is None else cid_text(new)


def _too_many(db: sqlite3.Connection, view: PeopleView, plans: Sequence[Erasure]) -> bool:
    dropped = Counter(
        plan.state.circle or "" for plan in plans for one in plan.dropped if one.author != view.me
    )
    return any(
        (room := refusal_room(db, view, one)) is not None and number > room for one, number in dropped.items()
    )


def _warnings(db: sqlite3.Connection, view: PeopleView, plans: Sequence[Erasure]) -> list[str]:
    """Build the warnings for a deletion, such as that former members may keep a copy of the text."""
    said = list(dict.fromkeys(warning for one in plans for warning in one.warnings))
    for erasure in plans:
        if erasure.dropped:
            said += warn_of_lost_notes(
                db, view, erasure.state.item, None if erasure.is_whole else erasure.dropped
            )
        elif erasure.trashes:
            said += warn_of_kept_referral(db, view, erasure.state.item)
    for circle in sorted({one.state.circle or "" for one in plans}):
        mine = [one for one in plans if one.state.circle == circle]
        others = [one for plan in mine for one in plan.dropped if one.author != view.me]
        older = view.listed(older_members(db, view, circle))
        if older and any(one.act is Act.TRASHED for one in mine):
            said.append(f"members with a pkn older than 0.4 see no trash; that may be {older}")
        if any(one.raises_level or one.ended for one in mine):
            said += warn_of_undoing(db, view, circle)
        if not others:
            continue
        if authors := {one.author for one in others if not is_recognised_part(one)} & view.members(circle):
            said.append(
                f"a writer whose words go keeps them in a private note; that may be {view.listed(authors)}"
            )
        if older:
            said.append(
                f"members with a pkn older than 0.4 keep their copy until they update; that may be {older}"
            )
        if former := view.former_members(circle):
            said.append(f"former members may keep a copy: {view.listed(former)}")
    erases = any(one.act in (Act.ERASED, Act.CLEANED) for one in plans)
    return [*said, _CHANGE_IT] if erases else said
