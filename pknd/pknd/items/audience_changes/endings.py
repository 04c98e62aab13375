"""Records that deal with the original items once an audience change has copied them.

These records redirect or delete the originals, and save their history and signatures.
"""

import sqlite3
from collections.abc import Iterator, Mapping
from dataclasses import replace

from pkn_protocol.control.work import DeletionMode
from pkn_protocol.records.ids import Cid
from pkn_protocol.records.model import ENDED_MOVED, Record
from pknd.items.audience_changes.plan import AudienceChangePlan, OriginalFate
from pknd.items.deleting.annexes import annex_drafts, annexes_of
from pknd.items.deleting.erasing import Deletion
from pknd.items.deleting.plans import plan_deletion, plan_item_erasure
from pknd.items.deleting.rescued_history import history_drafts
from pknd.items.deleting.retract import Retractor
from pknd.items.editing.copies import draft_copy, draft_moved_notice, require_item_body
from pknd.items.publishing.attachments import AttachmentPlan, plan_attachments
from pknd.items.publishing.preconditions import (
    Precondition,
    no_new_links,
    not_ended_or_erased,
    same_heads,
    same_remarks,
)
from pknd.items.publishing.version_drafts import UnsignedVersion
from pknd.social.trust.former_readers import former_readers
from pknd.social.trust.own_circles import PRIVATE
from pknd.social.trust.view import PeopleView
from pknd.storage.environment import Environment
from pknd.storage.store.records.items.states import state_of
from pknd.storage.store.records.lookup import earlier_notices


def preconditions_of(db: sqlite3.Connection, plan: AudienceChangePlan) -> list[Precondition]:
    """List the checks to run at commit, which ensure that the items that a plan touches are unchanged."""
    copied_annex_ids = [annex.record.item_id for annex in plan.annexes.to_copy] if plan.annexes else []
    deleted = {*plan.retracted, *plan.erased, *copied_annex_ids}
    read_items = {plan.item.id, *(attachment.id for attachment in plan.attachments), *deleted}
    copies = filter(
        None,
        (
            plan.base,
            plan.item.outdated_copy,
            *(replaced_item.existing_copy for replaced_item in (plan.item, *plan.attachments)),
        ),
    )
    return [
        *(same_heads(state_of(db, item)) for item in read_items),
        *(same_remarks(db, item) for item in deleted),
        *(no_new_links(db, item) for item in deleted - {plan.item.id}),
        *(not_ended_or_erased(state_of(db, copy.record.item_id)) for copy in copies),
    ]


def plan_leftover_attachments(
    db: sqlite3.Connection, plan: AudienceChangePlan, people: PeopleView
) -> list[AttachmentPlan]:
    """Plan what happens to the attachments that stay behind when an audience change retracts items.

    An example is a picture that only an old version embeds.
    """
    ending_items = [
        replaced.id for replaced in (plan.item, *plan.attachments) if replaced.fate is not OriginalFate.STAYS
    ]
    linked_items = set(plan.targets.values()) - {attachment.id for attachment in plan.attachments}
    ending = (*ending_items, *plan.erased)
    copy_audiences = dict.fromkeys(linked_items, plan.audience)
    return plan_attachments(db, plan.retracted, people, ending, copy_audiences, keeps_documents=True)


def draft_closing_versions(
    db: sqlite3.Connection,
    env: Environment,
    people: PeopleView,
    plan: AudienceChangePlan,
    copies: Mapping[Cid, Record],
) -> list[UnsignedVersion]:
    """Draft the records that are written when the originals are replaced by their `copies`.

    These are the "This has moved" notices, the annexes (files with a page's signatures and comments), and
    private notes with the history of the deleted items.
    """
    drafts = list[UnsignedVersion]()
    page = copies[plan.item.id].item_id
    if (annexes := plan.annexes) is not None:
        drafts += annex_drafts(db, env, people, plan.item.id, page, annexes.audience)
        copied_annexes = {old_id for annex in annexes_of(db, page) for old_id in require_item_body(annex).was}
        for annex in (annex for annex in annexes.to_copy if annex.record.item_id not in copied_annexes):
            draft = draft_copy(env.store, annex, annexes.audience, people)
            drafts.append(replace(draft, is_attached=True).with_fields(annex=page))
    for replaced in (plan.item, *plan.attachments):
        copy = copies[replaced.id]
        if replaced.fate is OriginalFate.NOTICE:
            drafts.append(draft_moved_notice(db, replaced.heads, copy.item_id))
        for old_id in (replaced.id, *(notice.record.item_id for notice in earlier_notices(db, replaced.id))):
            if old_id in plan.retracted or (old_id == plan.item.id and plan.erased):
                drafts += history_drafts(db, env.store.files, old_id, copy, people, env.now())
                if old_id != plan.item.id or annexes is None:
                    drafts += annex_drafts(db, env, people, old_id, copy.item_id, PRIVATE)
    return drafts


def plan_deletions(
    db: sqlite3.Connection, retracting: Retractor, people: PeopleView, plan: AudienceChangePlan
) -> Iterator[Deletion]:
    """Yield the erasures and retractions that delete the originals after an audience change.

    Annexes (files with a page's signatures and comments) that were copied are deleted too.
    """
    for annex in plan.annexes.to_copy if plan.annexes else ():
        state = state_of(db, annex.record.item_id)
        yield plan_deletion(db, annex, state, people, DeletionMode.ERASE) or retracting.draft_retraction(
            db, state.item, state.audience
        )
    for item in plan.erased:
        yield replace(plan_item_erasure(db, state_of(db, item)), ended=ENDED_MOVED)
    for item in plan.retracted:
        yield retracting.draft_retraction(
            db, item, state_of(db, item).audience, moved=True, new_audience=plan.audience
        )


def warn_of_former_readers(db: sqlite3.Connection, people: PeopleView, plan: AudienceChangePlan) -> list[str]:
    readers = former_readers(db, people, [(item, state_of(db, item).audience) for item in plan.retracted])
    return [f"former readers may still have the old copy: {people.join_names(readers)}"] if readers else []
