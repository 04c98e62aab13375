"""A question's conversation in the reply types of the control API."""

from __future__ import annotations

import sqlite3
from collections.abc import Iterable
from dataclasses import replace

from pkn_protocol.control.comments import Comment
from pkn_protocol.control.referrals import Conversation, PassedOn
from pkn_protocol.questions.crossing import ForwardingObstacle
from pkn_protocol.questions.facts import Post, Side
from pkn_protocol.questions.state import (
    QuestionStatus,
    forwarding_reports,
    question_status_of,
    solution_choice_of,
    solution_of,
)
from pkn_protocol.questions.thread import ThreadEntry, duplicate_copies, strip_fallback_text, thread_of
from pkn_protocol.records import model
from pkn_protocol.records.ids import cid_text, did_key, parse_cid
from pkn_protocol.records.referrals import CLOSED
from pknd.library.remarks.answer_notes import answer_note
from pknd.library.remarks.onward import OtherSide, is_meant_for, other_side
from pknd.social.trust.audiences import audience_label
from pknd.social.trust.view import PeopleView
from pknd.storage.store.records.conversations import read_passages, read_side
from pknd.storage.store.records.remarks import name_of
from pknd.storage.store.records.states import current_version
from pknd.storage.store.settings import SKIPPED


def conversation_of(db: sqlite3.Connection, view: PeopleView, side: Side) -> Conversation:
    choice = solution_choice_of(side)
    solution = solution_of(side)
    edited = choice.answer if choice and not choice.is_valid else None
    progress = [
        PassedOn(did_key(way.carrier), view.name(way.carrier)[0], way.time, ended=way.has_ended)
        for way in forwarding_reports(side)
        if side.owner == view.me and view.steps.get(way.carrier) == 1
    ]
    referrals = (passage.side for passage in read_passages(db, side, view.me))
    return Conversation(
        question_status_of(side, view).value,
        own=side.owner == view.me and side.referral is None,
        solution=cid_text(solution.comment_id) if solution else None,
        solved_by=_credit(view, solution) if solution else None,
        edited_solution=cid_text(edited.comment_id) if edited else None,
        progress=_once_each(progress),
        referrals=tuple(
            cid_text(passed.item) for passed in referrals if passed.version and not passed.has_ended
        ),
        skipped=SKIPPED.of(side.item).exists(db),
        connected=side.referral is not None and _is_connected(view, side.referral.asker),
    )


def in_conversation(
    db: sqlite3.Connection, view: PeopleView, records: Iterable[model.Record], comments: list[Comment]
) -> list[Comment]:
    """Give the comments on a question their speakers, notes and ways. A doubled copy stands once."""
    records = list(records)
    question = current_version(db, records[0].item_id) if records else None
    if question is None or question.record.kind != "question":
        return comments
    side = read_side(db, question.record.item_id, records)
    thread = thread_of(side)
    surplus = duplicate_copies(side)
    names = {parse_cid(comment.id) for comment in comments}
    shown = []
    for comment in comments:
        name = parse_cid(comment.id)
        if surplus.get(name) not in names:
            contribution = thread.get(surplus.get(name, name))
            shown.append(_described(db, view, side, contribution, comment) if contribution else comment)
    return shown


def warn_of_ended_mark(db: sqlite3.Connection, view: PeopleView, answer: model.Record) -> tuple[str, ...]:
    """Tell the writer of an answer, before its edit is stored, that the edit ends the mark "solved"."""
    side = read_side(db, answer.item_id) if answer.item else None
    if side is None or side.version is None or side.version.kind != "question" or side.owner is None:
        return ()
    solution = solution_of(side)
    if solution and solution.comment_id == name_of(answer):
        who = "you" if side.owner == view.me else view.name(side.owner)[0]
        return (f'your edit ends the mark "solved", which was for the earlier words; {who} can set it again',)
    is_sent = isinstance(answer.body, model.Comment) and answer.body.onward
    if side.referral and is_sent and question_status_of(side, view) is QuestionStatus.SOLVED:
        asker = side.referral.asker
        return (f"if this answer solved the question, the edit ends that mark; {asker} can mark it again",)
    return ()


def _described(
    db: sqlite3.Connection, view: PeopleView, side: Side, contribution: ThreadEntry, comment: Comment
) -> Comment:
    post = contribution.post
    is_sent = post.comment.onward and post.author == view.me
    other = other_side(side, view, post.comment_id) if contribution.speaker or is_sent else None
    if other and not is_sent and (other.go_between != post.author or post.author == view.me):
        other = None
    is_offer = post.comment.introduces and not is_sent
    if is_offer and not is_meant_for(db, view.me, post.record):
        other = None
    can_reply = other is not None and not other.problem
    note = answer_note(db, view, side, contribution)
    invitation = current_version(db, post.comment.encloses) if post.comment.encloses and not note else None
    has_invitation = invitation is not None and invitation.record.author == post.author
    enclosure = cid_text(invitation.record.item_id) if invitation and has_invitation else None
    # An offer that has arrived needs no go-between any more.
    can_accept = (
        is_offer and other is not None and other.crossing.accepts_onward and bool(post.comment.encloses)
    )
    return replace(
        comment,
        reply_to=cid_text(contribution.parent) if contribution.parent else comment.reply_to,
        mark=CLOSED if post.comment.mark == CLOSED and post.author == side.owner else comment.mark,
        speaker=contribution.speaker,
        words=strip_fallback_text(post.comment, comment.text),
        note=note,
        enclosure=note.id if note else enclosure,
        aside=_aside(view, side, post),
        reply_readers=other.readers if other and can_reply else None,
        reply_name=other.name if other and (can_reply or can_accept) else None,
        reply_problem=other.problem if other else "",
        introduces=can_accept,
        connected=_is_connected(view, contribution.speaker),
    )


def _is_connected(view: PeopleView, name: str | None) -> bool:
    """Tell whether a connection has this name. A go-between tells no more than a name."""
    return any(" ".join(view.names.get(person, "").split()) == name for person in view.connected)


def _aside(view: PeopleView, side: Side, post: Post) -> str:
    """Mark a comment that stops at the go-between, although it stands in a conversation through her."""
    if post.comment.speaker or side.owner is None:
        return ""
    if side.referral and not post.comment.onward and post.author != side.owner:
        if side.audience in view.circles:
            return f"Only to {audience_label(view, side.audience or '')}"
        return "Only to you" if side.owner == view.me else f"Only to {view.name(side.owner)[0]}"
    other = other_side(side, view, post.comment.about, post.comment_id) if post.author == view.me else None
    return f"Not passed on to {other.name}" if other and _stops(other, post) else ""


def _stops(other: OtherSide, post: Post) -> bool:
    return not post.comment.onward or other.crossing.obstacle is ForwardingObstacle.LIMIT


def _credit(view: PeopleView, answer: Post) -> str:
    author = "you" if answer.author == view.me else view.name(answer.author)[0]
    return f"{answer.comment.speaker}, through {author}" if answer.comment.speaker else author


def _once_each(progress: Iterable[PassedOn]) -> tuple[PassedOn, ...]:
    """Name each go-between once. She still passes the question on while one of her referrals lasts."""
    found: dict[str, PassedOn] = {}
    for way in progress:
        if way.carrier not in found or found[way.carrier].ended:
            found[way.carrier] = way
    return tuple(found.values())
