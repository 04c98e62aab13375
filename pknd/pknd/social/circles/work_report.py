"""Report on a circle's items that are at risk: without a second copy, over the quota, or hidden."""

from __future__ import annotations

import sqlite3
from collections.abc import Collection, Iterator
from itertools import chain

from pkn_protocol.amounts import count
from pkn_protocol.control.circle_work import CircleWork, Contribution
from pkn_protocol.control.status import Alert
from pkn_protocol.control.steps import NextStep, Notice, Step
from pkn_protocol.records.ids import AuthorId, cid_text, did_key
from pkn_protocol.records.model import ABOUT_KINDS, ITEM_KINDS, Comment, Item, Record
from pkn_protocol.records.places import KIND as PLACE
from pkn_protocol.records.recognised import is_recognised_part
from pkn_protocol.teams.team import AnyCircle, readers_of
from pknd.social.circles.continuations import offers
from pknd.social.circles.departures import lacks_right
from pknd.social.circles.holders import kept_files
from pknd.social.circles.legacy.older_members import refusal_alerts
from pknd.social.circles.membership import membership
from pknd.social.circles.returns import return_alerts
from pknd.social.circles.section_checks import waiting_alerts
from pknd.social.trust.audiences import circle_label
from pknd.social.trust.view import PeopleView
from pknd.storage.store.contents.circle_contents import missing_texts
from pknd.storage.store.records.deliveries import DeliveryStage, pending_deliveries
from pknd.storage.store.records.floors import all_floors
from pknd.storage.store.records.former_members import (
    DELETING_KINDS,
    has_reader_role,
    is_stored_item,
    withheld_records,
)
from pknd.storage.store.records.lookup import get_by_rowid, get_record
from pknd.storage.store.settings import UNREAD_WORK

MAX_LISTED_ENTRIES = 20
_WRITTEN_KINDS = ITEM_KINDS.union(ABOUT_KINDS, DELETING_KINDS, [PLACE])


def circle_work(
    db: sqlite3.Connection, view: PeopleView, circle: str, *, now: int, copies: bool = True
) -> CircleWork:
    """Report a circle's items that have fewer than two copies, are missing here, or await approval.

    If `copies` is False, skip counting copies and missing texts, which needs a scan of all items.
    """
    single: list[int] = []
    lost: list[int] = []
    for file in kept_files(db, view, [circle], now=now) if copies else ():
        one = file.content
        unstated = ({one.author} & file.members) | ({view.me} if one.is_stored else set())
        machines = len(file.copies) + len(unstated.difference(member for member, _ in file.copies))
        if one.is_head and machines < 2:
            (single if machines else lost).append(one.row)
    waiting = pending_deliveries(db, [circle]) if copies else []
    own = [one.row for one in waiting if one.is_content and one.stage == DeliveryStage.LOCAL]
    single = list(dict.fromkeys([*single, *reversed(own)]))
    withheld, unread = _withheld(db, view, circle), unread_work(db, view, circle)
    late = [*(_contribution(db, view, one) for one in withheld[:MAX_LISTED_ENTRIES]), *unread]

    def named(rows: list[int]) -> tuple[Contribution, ...]:
        found = (get_by_rowid(db, row) for row in rows[:MAX_LISTED_ENTRIES])
        return tuple(_contribution(db, view, held.record) for held in found if held is not None)

    return CircleWork(
        single=named(single),
        single_total=len(single),
        lost=named(lost),
        lost_total=len(lost),
        withheld=tuple(sorted(late, key=lambda one: one.kind not in DELETING_KINDS)[:MAX_LISTED_ENTRIES]),
        withheld_total=len(withheld) + len(unread),
        missing_texts=sum(one.is_head for one in missing_texts(db, [circle])) if copies else 0,
        cut=bool(_cut(db, view, circle)),
    )


def circle_alerts(db: sqlite3.Connection, view: PeopleView, *, without_room: Collection[str]) -> list[Alert]:
    """Build the alerts about circles for the user's status report."""
    more = Notice(
        "the rest comes when there is room",
        NextStep(Step.CHANGE_SETTING, {"setting": "max_disk", "value": "SIZE"}),
    )
    alerts = refusal_alerts(db, view) + return_alerts(db, view) + waiting_alerts(view)
    for audience, circle in view.circles.items():
        name, cut = circle_label(view, circle), _cut(db, view, audience)
        late = Notice("", NextStep(Step.LIST_LATE_WORK, {"circle": name}))
        # `without_room` names the circles whose texts did not fit on disk.
        if cut or audience in without_room:
            whose = view.name(cut[0])[0] if len(cut) == 1 else f"{len(cut)} people"
            missing = f"older pages of {whose}" if cut else "some texts"
            alerts.append(
                Alert("circle-full", f"{name} does not fit into max_disk, so {missing} are missing", more)
            )
        if view.me in circle.admins and (
            (withheld := _withheld(db, view, audience)) or unread_work(db, view, audience)
        ):
            by_readers = any(one.author in circle.people for one in withheld)
            whose = "changes by readers or former members" if by_readers else "late changes by former members"
            text = f"{name} has {whose}, which count only if you accept them"
            alerts.append(Alert("circle-withheld", text, late))
        if view.me in readers_of(circle) and (own := withheld_work(db, audience, [view.me])):
            text = f"you are a reader in {name}, so an admin must accept {count(len(own), 'change')} of yours"
            alerts.append(Alert("circle-withheld", text, late))
        if view.me in circle.admins and not membership(circle).removes_blocked:
            alerts += _seat_alerts(view, circle, name)
    for offer in offers(db, view.me, view.blocked):
        # A stranger must not raise an alert by inventing a circle.
        if offer.id in view.circles or offer.owner in view.trusted:
            name, claimed = view.name(offer.owner)
            who = f"“{name}” (as they call themselves)" if claimed else name
            text = f"{who} continues {offer.name} as its admin, and asks you to come along"
            alerts.append(Alert("circle-continued", text, Notice("", NextStep(Step.LIST_CIRCLES))))
    return alerts


def _seat_alerts(view: PeopleView, circle: AnyCircle, name: str) -> Iterator[Alert]:
    for code, people, text in (
        ("circle-blocked", view.blocked & circle.people, f"blocked people read {name} until you remove them"),
        (
            "circle-voided",
            circle.voided,
            f"{name} lost people whom a removed admin or computer added; add or remove them",
        ),
    ):
        if people:
            names = sorted(view.name(one)[0] for one in people)[:MAX_LISTED_ENTRIES]
            yield Alert(code, f"{text}: {', '.join(names)}")


def _cut(db: sqlite3.Connection, view: PeopleView, circle: str) -> list[AuthorId]:
    return sorted(all_floors(db).keys() & view.writers & (view.members(circle) | view.former_members(circle)))


def _withheld(db: sqlite3.Connection, view: PeopleView, circle: str) -> list[Record]:
    return withheld_work(db, circle, view.former_members(circle) | readers_of(view.circles.get(circle)))


def unread_work(
    db: sqlite3.Connection, view: PeopleView, circle: str, mailbox: int = 0
) -> list[Contribution]:
    """List the work that former members left in one mailbox or all. The store gets it once accepted."""
    found, people = {}, view.former_members(circle) - view.blocked
    lists = [UNREAD_WORK.of(mailbox).get(db) or []] if mailbox else UNREAD_WORK.members(db).values()
    for audience, sealed, author, kind, item, title in chain(*lists):
        if audience == circle and author in people and kind in _WRITTEN_KINDS and not get_record(db, sealed):
            about = get_record(db, item)
            called = _contribution(db, view, about.record).title if about else title
            found[sealed] = Contribution(cid_text(item), kind, called, did_key(author), *view.name(author))
    return list(found.values())


def withheld_work(db: sqlite3.Connection, circle: str, people: Collection[AuthorId]) -> list[Record]:
    """List the changes by `people` (readers or former members) that are hidden until an admin accepts them.

    Deletions come first, so that the admin notices them.
    """
    authors = db.execute(
        "SELECT DISTINCT author FROM record INDEXED BY record_without_effect WHERE NOT understood"
    )
    records = (
        held.record for (one,) in authors.fetchall() if one in people for held in withheld_records(db, one)
    )
    written = (one for one in records if one.audience == circle and one.kind in _WRITTEN_KINDS)
    # No admin can accept the others.
    found = [one for one in written if not (lacks_right(db, one) or _retracts_remark(db, circle, one))]
    return sorted(found, key=lambda one: one.kind not in DELETING_KINDS)


def _retracts_remark(db: sqlite3.Connection, circle: str, record: Record) -> bool:
    """Tell whether a record deletes a comment, rating or tag, and was signed by a reader of the circle.

    Such a deletion needs no admin's approval.
    """
    is_by_reader = record.kind == "retraction" and has_reader_role(db, circle, record.author)
    return is_by_reader and not is_stored_item(db, record.item)


def _contribution(db: sqlite3.Connection, view: PeopleView, record: Record) -> Contribution:
    about = (
        None
        if isinstance(record.body, Item | Comment) and not is_recognised_part(record)
        else get_record(db, record.item_id)
    )
    body = (record if about is None else about.record).body
    title = body.title if isinstance(body, Item) else body.text if isinstance(body, Comment) else ""
    return Contribution(
        cid_text(record.item_id), record.kind, title, did_key(record.author), *view.name(record.author)
    )
