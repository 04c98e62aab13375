"""The other party in a forwarded question, and whether the user's comments reach that person.

A go-between forwards a question, and then copies comments between the asker and the people who answer. The
other party is the asker or answerer whom the user reaches only through the go-between.
"""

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
from pknd.storage.store.records.discussion.conversations import read_side
from pknd.storage.store.records.discussion.remarks import first_version_id
from pknd.storage.store.records.lookup import get_record

_OBSTACLE_MESSAGES = {
    ForwardingObstacle.OLD_CARRIER: "{carrier}'s pkn passes no replies on",
    ForwardingObstacle.NOT_ASKER: "only the asker's replies are passed on",
    ForwardingObstacle.ENDED: "{carrier} no longer passes this conversation on",
    ForwardingObstacle.CARRIER_LEFT: "you and {carrier} are no longer both in this team",
    ForwardingObstacle.CARRIER_CANNOT_READ: "{carrier} cannot read it, since you no longer trust {carrier}",
    ForwardingObstacle.LIMIT: f"{{carrier}} passes on only your first {MAX_ANSWERS} comments",
}
_NAMELESS_WRITER = "the answer's writer"
_UNREAD_BY_CARRIER = (ForwardingObstacle.CARRIER_LEFT, ForwardingObstacle.CARRIER_CANNOT_READ)


@value_class
class OtherSide:
    """The other party in a forwarded question: an asker or answerer whom the user cannot reach directly.

    A go-between, the person who forwarded the question, copies comments between the user and the other party.
    """

    crossing: ForwardingRoute
    """The route that the user's comment takes through the go-between."""
    name: str
    """The name for the user's own screens, in quotation marks if it could be taken for a known person's."""
    readers: str
    """Description of all the people who can read a forwarded comment."""
    problem: str
    """The reason why the user's comment is not forwarded to the other party, or "" if it is forwarded."""

    @property
    def public_name(self) -> str:
        """The name as the go-between gave it, for a text that other people get."""
        return self.crossing.name or _NAMELESS_WRITER

    @property
    def go_between(self) -> AuthorId:
        """The person who forwards comments between the user and the other party."""
        return self.crossing.carrier


def describe_other_side(
    side: Side, view: PeopleView, about: Cid, comment_id: Cid | None = None
) -> OtherSide | None:
    """Describe the person to whom a go-between would forward the user's comment on a question.

    The go-between is the person who forwarded the question. Return None if the comment would be forwarded to
    nobody.

    `about` is the version or comment that the user's comment responds to. `comment_id` is the id of the
    user's comment, if that comment exists already.
    """
    if side.version is None or side.version.kind != "question":
        return None
    route = find_forwarding_route(side, view, about, comment_id)
    if route is None:
        return None
    go_between_name = view.label(route.carrier)
    name = _NAMELESS_WRITER
    if route.name:
        name = view.passed_on_name(route.name.removesuffix(route.number), route.carrier) + route.number
    if referral := side.referral:
        readers = Passing(asker=name, readers=referral.readers).readers_in_words
    elif side.relays:
        readers = f"{name} (and perhaps {name}'s team)"
    else:
        readers = name
    problem = _OBSTACLE_MESSAGES[route.obstacle].format(carrier=go_between_name) if route.obstacle else ""
    return OtherSide(route, name, readers, problem)


def read_other_side(
    db: sqlite3.Connection, view: PeopleView, question: Record, about: Cid, comment_id: Cid | None = None
) -> OtherSide | None:
    """Load a question and its comments from the store, and return the result of `describe_other_side`."""
    if question.kind != "question":
        return None
    parent = get_record(db, about)
    extra_comments = [parent.record] if parent and parent.record.kind == "comment" else []
    return describe_other_side(read_side(db, question.item_id, extra_comments), view, about, comment_id)


def is_enclosure_recipient(db: sqlite3.Connection, person: AuthorId, copy: Record) -> bool:
    """Tell whether the note attached to the forwarded comment `copy` is addressed to `person`."""
    if (
        isinstance(comment := copy.body, Comment)
        and comment.encloses
        and (note := get_record(db, comment.encloses))
    ):
        return only_member(note.record.audience or "") == person
    conversation_side = read_side(db, copy.item_id, [copy])
    post = conversation_side.posts.get(first_version_id(copy))
    return post is not None and addressee_of(conversation_side, post) == person


def onward_notices(
    db: sqlite3.Connection, view: PeopleView, question: Record, new_comment: Record
) -> tuple[str, ...]:
    """Return notices that say whether the user's new comment on a forwarded question is forwarded too."""
    if not isinstance(comment := new_comment.body, Comment):
        return ()
    other_party = read_other_side(db, view, question, comment.about, first_version_id(new_comment))
    if other_party is None:
        return ()
    if other_party.go_between == view.me:
        return (f"{other_party.name} does not get it",)
    go_between_name = view.label(other_party.go_between)
    if not comment.onward and other_party.crossing.obstacle not in _UNREAD_BY_CARRIER:
        return (f"{go_between_name} gets it, and {other_party.name} does not",)
    if other_party.problem:
        return (f"{other_party.name} does not get it: {other_party.problem}",)
    return (f"{go_between_name}'s computer passes your words on, with your name, to {other_party.readers}",)
