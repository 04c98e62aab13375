"""Plans where a page's signatures and comments go when a move deletes its original (SPEC, Sign-offs)."""

from __future__ import annotations

import sqlite3

from pkn_protocol.pages.state import ItemState
from pkn_protocol.records.ids import AuthorId
from pkn_protocol.teams.sections import followed_team
from pkn_protocol.values import value_class
from pknd.library.deleting.annexes import annexes_of, shared_remarks
from pknd.library.versions.editors import is_admin
from pknd.social.trust.own_circles import PRIVATE
from pknd.social.trust.view import PeopleView
from pknd.storage.store.records.lookup import StoredRecord


@value_class
class AnnexPlan:
    """The new annexes are for `audience`: the section, or the user alone."""

    audience: str
    new_readers: frozenset[AuthorId]
    """The section's members who could not read the signatures and comments."""
    carried: tuple[StoredRecord, ...]
    """Annexes of an earlier move that are copied for `audience`, and then deleted."""
    left: tuple[StoredRecord, ...]


def plan_annexes(
    db: sqlite3.Connection, state: ItemState, now: str, people: PeopleView, *, is_agreed: bool
) -> AnnexPlan | None:
    """Plan the annexes for the audience `now`. `is_agreed` is the user's yes to new readers."""
    if (source := people.circles.get(state.circle or "")) is None:
        return None
    earlier = [one for one in annexes_of(db, state.item) if one.head and one.record.audience == source.id]
    if not (earlier or shared_remarks(db, state, 0)):
        return None
    is_section, members = followed_team(people.circles.get(now)) is not None, people.readers(source.id)
    with_past = {member for member in members if source.has_past(member)}
    new = people.readers(now) - with_past if is_section else frozenset()
    audience = now if is_section and (is_agreed or not new) else PRIVATE
    # They hold the signed text, so they must not stay with people who lose the page.
    must_go = audience != PRIVATE or not members <= people.readers(now)
    carried = [
        one for one in earlier if must_go and (one.record.author == people.me or is_admin(state, people))
    ]
    return AnnexPlan(audience, new, tuple(carried), tuple(one for one in earlier if one not in carried))
