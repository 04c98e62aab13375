"""The contents that this machine has to copy for others, and what it has to tell them of its copies."""

from __future__ import annotations

import sqlite3
from dataclasses import field
from typing import NamedTuple

from pkn_protocol.records.copies import HOLDERS, rank_among, turns_to_wait
from pkn_protocol.records.ids import DeviceId
from pkn_protocol.values import dataclass
from pknd.social.circles.holders import kept_files
from pknd.social.trust.view import PeopleView
from pknd.storage.store.contents.circle_contents import Content, missing_texts

RENEW_MS = 30 * 24 * 3_600_000
LIFETIME_MS = 3 * RENEW_MS
"""Of a statement about copies. After it a machine that was lost no longer counts."""


class Duty(NamedTuple):
    """A file to fetch if it is missing, and to confirm, after so many turns."""

    turns: int
    content: Content


@dataclass(slots=True)
class MirrorPlan:
    """`texts` are missing, `lost` are files to disown."""

    texts: list[Content] = field(default_factory=list)
    files: list[Duty] = field(default_factory=list)
    lost: list[Content] = field(default_factory=list)


def plan_mirror(
    db: sqlite3.Connection, view: PeopleView, device: DeviceId, *, helper: bool, now: int
) -> MirrorPlan:
    if not view.circles:
        return MirrorPlan()
    me = view.me
    plan = MirrorPlan(missing_texts(db, view.circles))
    for file in kept_files(db, view, view.circles, now=now):
        one, said, holders = file.content, file.copies.get((me, device)), file.holders
        if said is not None and not one.is_here:
            plan.lost.append(one)
        elif said is not None:
            if now - said > RENEW_MS and (helper or rank_among(holders, me, one.payload) < HOLDERS):
                plan.files.append(Duty(0, one))
        elif helper:
            plan.files.append(Duty(0, one))
        elif len(holders) < HOLDERS:
            turns = turns_to_wait(me, one.payload, file.members - {one.author}, holders)
            if turns is not None:
                plan.files.append(Duty(turns, one))
    plan.texts.sort(key=lambda one: (not one.is_head, one.size))
    plan.files.sort(key=lambda duty: (not duty.content.is_head, duty.turns))
    return plan
