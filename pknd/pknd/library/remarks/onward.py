"""The person behind a go-between, who gets a copy of the comments that the user sends onward."""

from __future__ import annotations

import sqlite3
from collections.abc import Callable, Iterator
from itertools import islice

from pkn_protocol.control.referrals import Passing
from pkn_protocol.pages.history import body_of
from pkn_protocol.records.circles import only_member
from pkn_protocol.records.ids import AuthorId, Cid
from pkn_protocol.records.model import Comment, Item, Record
from pkn_protocol.records.referrals import MOST_ANSWERS, PASSED_ON, is_enclosure, referral_in
from pkn_protocol.values import value_class
from pknd.social.trust.view import PeopleView
from pknd.storage.store.records.lookup import decoded, get
from pknd.storage.store.records.remarks import name_of, own_remarks, times_of
from pknd.storage.store.records.states import current_version, owner_of, state_of


@value_class
class OtherSide:
    go_between: AuthorId
    name: str
    readers: str | None
    """All who read a copy, in words. None if the go-between's program copies nothing this way."""
    relays: bool
    """The go-between's program copies enclosures."""


def other_side(db: sqlite3.Connection, me: AuthorId, question: Record, about: Cid) -> OtherSide | None:
    """Find the other side for a comment on a question, or for a reply to its comment `about`."""
    if question.kind != "question" or not isinstance(item := question.body, Item):
        return None
    owner = owner_of(db, question.item_id) or question.author
    if referral := referral_in(question):
        readers = Passing(asker=referral.asker, readers=referral.readers).readers_in_words
        return None if owner == me else OtherSide(owner, referral.asker, readers, item.relays)
    parent = _first_above(db, about, lambda author, said: not (author == me and said.onward))
    if parent is None or not isinstance(copy := parent.body, Comment) or copy.mark != PASSED_ON:
        return None
    if not copy.speaker or owner != me:
        return OtherSide(parent.author, copy.speaker or "the answer's writer", None, False)
    team = " (and their team, if that was asked)" if item.relays else ""
    return OtherSide(parent.author, copy.speaker, copy.speaker + team, True)


def is_meant_for(db: sqlite3.Connection, person: AuthorId, copy: Record) -> bool:
    """Tell whether a person is the one who gets the enclosure of a passed-on comment."""
    if isinstance(said := copy.body, Comment) and said.encloses and (note := get(db, said.encloses)):
        return only_member(note.record.audience or "") == person
    question = current_version(db, copy.item_id)
    if question is None or not referral_in(question.record):
        return owner_of(db, copy.item_id) == person
    answer = _first_above(db, copy.id, lambda _, said: said.mark != PASSED_ON)
    return answer is not None and answer.author == person


def _first_above(
    db: sqlite3.Connection, start: Cid, fits: Callable[[AuthorId, Comment], bool]
) -> Record | None:
    """Find the first comment that fits, from `start` up its thread. So many replies cross at most."""
    for _ in range(MOST_ANSWERS + 1):
        if (held := get(db, start)) is None or not isinstance(said := held.record.body, Comment):
            break
        if fits(held.record.author, said):
            return held.record
        start = said.about
    return None


def onward_comments(db: sqlite3.Connection, item: Cid, writer: AuthorId) -> dict[Cid, Record]:
    """Map the names of a person's first comments for the other side to their current versions."""
    shown = (held.record for held in reversed(own_remarks(db, item, "comment", writer)) if held.shown)
    found = {name_of(said): said for said in shown if isinstance(said.body, Comment) and said.body.onward}
    # An edit must not move a comment behind the limit.
    written = times_of(db, list(found))
    names = sorted(found, key=lambda name: (written.get(name, found[name].time), name))
    return {name: found[name] for name in names[:MOST_ANSWERS]}


def warn_of_lost_notes(db: sqlite3.Connection, me: AuthorId, item: Cid) -> Iterator[str]:
    """Name the passed-on notes that the user loses when their question ends or gets other readers."""
    for note in _received_notes(db, me, item):
        yield f"{note} is deleted too; to keep it, make a private copy first"


def warn_of_kept_referral(db: sqlite3.Connection, me: AuthorId, item: Cid) -> Iterator[str]:
    """Tell that a question in the trash stays with the people who got it from a friend."""
    for note in islice(_received_notes(db, me, item), 1):
        yield f"the people to whom it was passed on keep the question, since {note} would go with it"


def _received_notes(db: sqlite3.Connection, me: AuthorId, item: Cid) -> Iterator[str]:
    """Describe the notes that were passed on to the user's question."""
    if (state := state_of(db, item)).kind != "question" or state.owner != me:
        return
    query = "SELECT block FROM record WHERE mark = ? AND item = ? AND shown"
    for copy in [decoded(block).body for (block,) in db.execute(query, (PASSED_ON, item))]:
        if not isinstance(copy, Comment) or copy.introduces or not copy.encloses:
            continue
        if (note := get(db, copy.encloses)) and is_enclosure(note.record):
            yield f"the note {body_of(note.record).title!r} from {copy.speaker}"


def onward_notices(
    db: sqlite3.Connection, view: PeopleView, question: Record, said: Record
) -> tuple[str, ...]:
    """Say whether the other side gets a comment that the user has just written."""
    if not isinstance(said.body, Comment) or not (
        other := other_side(db, view.me, question, said.body.about)
    ):
        return ()
    if other.go_between == view.me:
        return (f"{other.name} does not get it",)
    friend = view.name(other.go_between)[0]
    if not said.body.onward:
        return (f"{friend} gets it, and {other.name} does not",)
    if name_of(said) not in onward_comments(db, said.item_id, view.me):
        return (f"{other.name} does not get it: {friend} passes on only your first {MOST_ANSWERS} comments",)
    return (f"{friend}'s computer passes your words on, with your name, to {other.readers}",)
