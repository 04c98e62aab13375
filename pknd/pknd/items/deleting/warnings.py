"""The warnings that come with an erasure, such as who may keep a copy."""

from __future__ import annotations

import sqlite3
from collections.abc import Sequence

from pkn_protocol.records.recognised import is_recognised_part
from pknd.items.deleting.plans import (
    DeletionOutcome,
    Erasure,
)
from pknd.items.remarks.note_warnings import (
    warn_of_note_copies,
    warn_of_original_answers,
    warn_of_trashed_item,
)
from pknd.social.trust.view import PeopleView

_SAVED_COPIES_REMAIN_WARNING = (
    "copies that members saved, and their backups, stay; if this was a password or a key, change it"
)


def build_warnings(db: sqlite3.Connection, view: PeopleView, plans: Sequence[Erasure]) -> list[str]:
    """Build the warnings for a deletion, such as that former members may keep a copy of the text."""
    warnings = list(dict.fromkeys(warning for erasure in plans for warning in erasure.warnings))
    for erasure in plans:
        if erasure.dropped:
            warnings += warn_of_note_copies(
                db, view, erasure.state.item, None if erasure.erases_whole_item else erasure.dropped
            )
            warnings += warn_of_original_answers(view, erasure.dropped)
        elif erasure.moves_to_trash:
            warnings += warn_of_trashed_item(db, view, erasure.state.item)
    for circle in sorted({erasure.state.circle or "" for erasure in plans}):
        circle_plans = [erasure for erasure in plans if erasure.state.circle == circle]
        others_records = [
            record for plan in circle_plans for record in plan.dropped if record.author != view.me
        ]
        if not others_records:
            continue
        if authors := {
            record.author for record in others_records if not is_recognised_part(record)
        } & view.members(circle):
            warnings.append(
                "a writer whose words go keeps them in a private note; that may be "
                f"{view.join_names(authors)}"
            )
        if former_members := view.former_members(circle):
            warnings.append(f"former members may keep a copy: {view.join_names(former_members)}")
    is_erasure = any(
        erasure.outcome in (DeletionOutcome.ERASED, DeletionOutcome.CLEANED) for erasure in plans
    )
    return [*warnings, _SAVED_COPIES_REMAIN_WARNING] if is_erasure else warnings
