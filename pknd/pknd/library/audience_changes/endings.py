"""The records that end the originals of an audience change, and keep their history and signatures."""

from __future__ import annotations

import sqlite3
from collections.abc import Iterator, Mapping
from dataclasses import replace

from pkn_protocol.records.ids import Cid
from pkn_protocol.records.model import ENDED_MOVED, Record
from pknd.library.audience_changes.plan import AudienceChangePlan, Ending
from pknd.library.deleting.annexes import annex_drafts, annexes_of
from pknd.library.deleting.erasing import Deletion
from pknd.library.deleting.kept_history import history_drafts
from pknd.library.deleting.plans import Order, erase_item, plan_deletion
from pknd.library.deleting.retract import Retracting
from pknd.library.editing.copies import body_of, new_item_draft, notice_draft
from pknd.library.publishing.attachments import Attachment, attachments_of
from pknd.library.publishing.preconditions import (
    Precondition,
    goes_on,
    no_new_links,
    same_heads,
    same_remarks,
)
from pknd.library.publishing.publisher import UnsignedVersion
from pknd.social.trust.former_readers import former_readers
from pknd.social.trust.own_circles import PRIVATE
from pknd.social.trust.view import PeopleView
from pknd.storage.environment import Environment
from pknd.storage.store.records.lookup import notices_before
from pknd.storage.store.records.states import state_of


def preconditions_of(db: sqlite3.Connection, plan: AudienceChangePlan) -> list[Precondition]:
    """Expect that nothing changes which a plan copies or deletes."""
    carried = [one.record.item_id for one in plan.annexes.carried] if plan.annexes else []
    deleted = {*plan.retracted, *plan.erased, *carried}
    read = {plan.item.id, *(one.id for one in plan.attachments), *deleted}
    copies = filter(
        None, (plan.base, plan.item.outdated, *(one.done for one in (plan.item, *plan.attachments)))
    )
    return [
        *(same_heads(state_of(db, item)) for item in read),
        *(same_remarks(db, item) for item in deleted),
        *(no_new_links(db, item) for item in deleted - {plan.item.id}),
        *(goes_on(state_of(db, one.record.item_id)) for one in copies),
    ]


def left_attachments(
    db: sqlite3.Connection, plan: AudienceChangePlan, people: PeopleView
) -> list[Attachment]:
    """Decide on the files of the retracted items that do not move along, such as those of old versions."""
    ending = [one.id for one in (plan.item, *plan.attachments) if one.ending is not Ending.STAYS]
    shown = set(plan.targets.values()) - {one.id for one in plan.attachments}
    return attachments_of(
        db, plan.retracted, people, (*ending, *plan.erased), dict.fromkeys(shown, plan.audience)
    )


def last_versions(
    db: sqlite3.Connection,
    env: Environment,
    people: PeopleView,
    plan: AudienceChangePlan,
    copies: Mapping[Cid, Record],
) -> list[UnsignedVersion]:
    """Draft the notices, the annexes, and the private notes with the history of what is deleted."""
    drafts, page = list[UnsignedVersion](), copies[plan.item.id].item_id
    if (annexes := plan.annexes) is not None:
        drafts += annex_drafts(db, env, people, plan.item.id, page, annexes.audience)
        written = {old for one in annexes_of(db, page) for old in body_of(one).was}
        for held in (one for one in annexes.carried if one.record.item_id not in written):
            draft = new_item_draft(env.store, held, annexes.audience, people)
            drafts.append(replace(draft, is_attached=True).with_fields(annex=page))
    for one in (plan.item, *plan.attachments):
        new = copies[one.id]
        if one.ending is Ending.NOTICE:
            drafts.append(notice_draft(db, one.heads, new.item_id))
        for old in (one.id, *(notice.record.item_id for notice in notices_before(db, one.id))):
            if old in plan.retracted or (old == plan.item.id and plan.erased):
                drafts += history_drafts(db, env.store.files, old, new, people, env.now())
                if old != plan.item.id or annexes is None:
                    drafts += annex_drafts(db, env, people, old, new.item_id, PRIVATE)
    return drafts


def deletions(
    db: sqlite3.Connection, retracting: Retracting, people: PeopleView, plan: AudienceChangePlan
) -> Iterator[Deletion]:
    for held in plan.annexes.carried if plan.annexes else ():
        state = state_of(db, held.record.item_id)
        yield plan_deletion(db, held, state, people, Order.ERASE) or retracting.draft(
            db, state.item, state.audience
        )
    for item in plan.erased:
        yield replace(erase_item(db, state_of(db, item)), ended=ENDED_MOVED)
    for item in plan.retracted:
        yield retracting.draft(db, item, state_of(db, item).audience, moved=True, to=plan.audience)


def note_on_former(db: sqlite3.Connection, people: PeopleView, plan: AudienceChangePlan) -> list[str]:
    former = former_readers(db, people, [(item, state_of(db, item).audience) for item in plan.retracted])
    return [f"former readers may still have the old copy: {people.listed(former)}"] if former else []
