"""The person behind a go-between, who gets a copy of the comments that the user sends onward."""

from __future__ import annotations

import sqlite3

from pkn_protocol.control.referrals import Passing
from pkn_protocol.questions.crossing import (
    ForwardingObstacle,
    ForwardingRoute,
    addressee_of,
    find_forwarding_route,
)
from pkn_protocol.questions.facts import Side
from pkn_protocol.records.circles import only_member
from pkn_protocol.records.ids import AuthorId, Cid
from pkn_protocol.records.model import Comment, Record
from pkn_protocol.records.referrals import MAX_ANSWERS
from pkn_protocol.values import value_class
from pknd.social.trust.view import PeopleView
from pknd.storage.store.records.conversations import read_side
from pknd.storage.store.records.lookup import get_record
from pknd.storage.store.records.remarks import first_version_id

_OBSTACLE_MESSAGES = {
    ForwardingObstacle.OLD_CARRIER: "{carrier}'s pkn passes no replies on",
    ForwardingObstacle.NOT_ASKER: "only the asker's replies are passed on",
    ForwardingObstacle.ENDED: "{carrier} no longer passes this conversation on",
    ForwardingObstacle.CARRIER_LEFT: "you and {carrier} are no longer both in this team",
    ForwardingObstacle.LIMIT: f"{{carrier}} passes on only your first {MAX_ANSWERS} comments",
}


@value_class
class OtherSide:
    """The person behind a go-between, with texts that tell the user whether a comment reaches them."""

    crossing: ForwardingRoute
    name: str
    readers: str
    """Description of all the people who can read a forwarded comment."""
    problem: str
    """The reason why a comment is not forwarded to them, or "" if it is."""

    @property
    def go_between(self) -> AuthorId:
        return self.crossing.carrier


def describe_other_side(
    side: Side, view: PeopleView, about: Cid, comment_id: Cid | None = None
) -> OtherSide | None:
    """Describe the person behind a go-between who would get the user's comment on a question.

    `about` is the version or comment that it responds to. `comment_id` is its own id, if it exists already.
    Return None if there is no such person.
    """
    if side.version is None or side.version.kind != "question":
        return None
    crossing = find_forwarding_route(side, view, about, comment_id)
    if crossing is None:
        return None
    carrier = view.name(crossing.carrier)[0]
    name = crossing.name or "the answer's writer"
    if referral := side.referral:
        readers = Passing(asker=referral.asker, readers=referral.readers).readers_in_words
    elif side.relays:
        readers = f"{name} (and {name}'s team, if {carrier} asked a team)"
    else:
        readers = name
    problem = _OBSTACLE_MESSAGES[crossing.obstacle].format(carrier=carrier) if crossing.obstacle else ""
    return OtherSide(crossing, name, readers, problem)


def read_other_side(
    db: sqlite3.Connection, view: PeopleView, question: Record, about: Cid, comment_id: Cid | None = None
) -> OtherSide | None:
    """Load a question's conversation from the store, and pass it to `describe_other_side`."""
    if question.kind != "question":
        return None
    parent = get_record(db, about)
    extra_comments = [parent.record] if parent and parent.record.kind == "comment" else []
    return describe_other_side(read_side(db, question.item_id, extra_comments), view, about, comment_id)


def is_enclosure_recipient(db: sqlite3.Connection, person: AuthorId, copy: Record) -> bool:
    """Tell whether a person is the recipient of the enclosure of a passed-on comment."""
    if (
        isinstance(comment := copy.body, Comment)
        and comment.encloses
        and (note := get_record(db, comment.encloses))
    ):
        return only_member(note.record.audience or "") == person
    side = read_side(db, copy.item_id, [copy])
    post = side.posts.get(first_version_id(copy))
    return post is not None and addressee_of(side, post) == person


def onward_notices(
    db: sqlite3.Connection, view: PeopleView, question: Record, new_comment: Record
) -> tuple[str, ...]:
    """Return notices that say whether the person behind a go-between gets the user's new comment."""
    if not isinstance(comment := new_comment.body, Comment):
        return ()
    other_party = read_other_side(db, view, question, comment.about, first_version_id(new_comment))
    if other_party is None:
        return ()
    if other_party.go_between == view.me:
        return (f"{other_party.name} does not get it",)
    friend = view.name(other_party.go_between)[0]
    if not comment.onward and other_party.crossing.obstacle is not ForwardingObstacle.CARRIER_LEFT:
        return (f"{friend} gets it, and {other_party.name} does not",)
    if other_party.problem:
        return (f"{other_party.name} does not get it: {other_party.problem}",)
    return (f"{friend}'s computer passes your words on, with your name, to {other_party.readers}",)
