"""The state of a question, and the progress reports of those who passed it on (SPEC, Questions, State).

A *go-between* is a person who passed the question on. A *referral* is the forwarded question.
"""

from enum import StrEnum
from typing import NamedTuple

from pkn_protocol.questions.facts import KnownPeople, Post, Side
from pkn_protocol.records.ids import AuthorId, Cid
from pkn_protocol.records.referrals import CLOSED, ENDED, KEPT, REFERRED, SOLVED


class QuestionStatus(StrEnum):
    OPEN = "open"
    ANSWERED = "answered"
    SOLVED = "solved"
    CLOSED = "closed"

    @property
    def is_unresolved(self) -> bool:
        return self in (QuestionStatus.OPEN, QuestionStatus.ANSWERED)


class SolutionChoice(NamedTuple):
    """The asker's newest comment with the mark `solved`, and the current version of the chosen answer."""

    mark: Post
    answer: Post | None

    @property
    def is_valid(self) -> bool:
        """Whether the choice still applies. It lapses when the answer is edited or deleted."""
        return self.answer is not None and self.mark.comment.base == (self.answer.record.id,)


class ForwardingReport(NamedTuple):
    """A person's report that they have passed the question on."""

    carrier: AuthorId
    """The go-between: the person who passed the question on."""
    referral: Cid
    """The id of the forwarded question."""
    quoted_version: Cid
    time: int
    has_ended: bool


class KeptReport(NamedTuple):
    """A status which says that the note of the comment `answer` was kept, as the item `note`."""

    answer: Cid
    note: Cid
    status: Post


def question_status_of(side: Side, people: KnownPeople) -> QuestionStatus:
    """Compute a question's status.

    A forwarded question is solved or closed if the person who forwarded it reports that of the original.
    """
    status_reports = reported_statuses(side)
    if closing_marks(side) or CLOSED in status_reports:
        return QuestionStatus.CLOSED
    if solution_of(side) or _is_solution_missing(side) or SOLVED in status_reports:
        return QuestionStatus.SOLVED
    return QuestionStatus.ANSWERED if answers_on(side, people) else QuestionStatus.OPEN


def answers_on(side: Side, people: KnownPeople) -> list[Post]:
    """List the answers: the comments by known people other than the asker.

    All readers of a sealed question count as known.
    """
    return [
        post
        for post in side.posts.values()
        if post.author != side.owner
        and post.author not in people.blocked
        and (side.audience is not None or post.author in people.known_people)
    ]


def closing_marks(side: Side) -> list[Post]:
    """List the asker's comments that close the question."""
    return _posts_marked_by_asker(side, CLOSED)


def solution_choice_of(side: Side) -> SolutionChoice | None:
    """Find the asker's newest choice of an answer as the solution.

    An earlier choice never comes back into force, even if the newest choice has lapsed.
    """
    marks = _posts_marked_by_asker(side, SOLVED)
    if not marks:
        return None
    mark = max(marks, key=lambda post: (effective_time_of(side, post), post.record.time, post.comment_id))
    chosen_version = mark.comment.base[0] if len(mark.comment.base) == 1 else None
    version = side.comments_by_id.get(chosen_version) if chosen_version else None
    answer_id = version.replaces[0] if version and version.replaces else chosen_version
    return SolutionChoice(mark, side.posts.get(answer_id) if answer_id else None)


def solution_of(side: Side) -> Post | None:
    choice = solution_choice_of(side)
    return choice.answer if choice and choice.is_valid else None


def _is_solution_missing(side: Side) -> bool:
    """Tell whether the chosen answer is absent without being deleted, as after a block of its writer."""
    choice = solution_choice_of(side)
    if choice is None or choice.answer is not None or len(choice.mark.comment.base) != 1:
        return False
    ids = {choice.mark.comment.about, *choice.mark.comment.base}
    return ids.isdisjoint((*side.posts, *side.dropped, *side.retracted))


def effective_time_of(side: Side, post: Post) -> int:
    """Return a comment's time, capped at the time when the comment arrived.

    So a `solved` mark from a device with a fast clock cannot outrank later marks.
    """
    return min(post.time, side.arrival_times.get(post.comment_id, post.time))


def reported_statuses(referral: Side) -> set[str]:
    """Collect the statuses that the author of a referral (a forwarded question) has reported on it."""
    if referral.referral is None:
        return set()
    return {post.comment.status or "" for post in referral.statuses if post.author == referral.owner}


def forwarding_reports(question: Side) -> list[ForwardingReport]:
    """List who has passed a question on, according to its status comments, oldest first."""
    reports: dict[tuple[AuthorId, Cid], ForwardingReport] = {}
    for post in question.statuses:
        status = post.comment.status
        base = post.comment.base
        if status not in (REFERRED, ENDED) or len(base) != 2:
            continue
        key = (post.author, base[0])
        report = reports.get(key, ForwardingReport(post.author, base[0], base[1], post.time, has_ended=False))
        reports[key] = report._replace(has_ended=report.has_ended or status == ENDED)
    return list(reports.values())


def kept_reports(side: Side) -> list[KeptReport]:
    """List the notes that the owner of a question or referral has reported as kept, oldest first."""
    return [
        KeptReport(post.comment.base[0], post.comment.base[1], post)
        for post in side.statuses
        if post.author == side.owner and post.comment.status == KEPT and len(post.comment.base) == 2
    ]


def _posts_marked_by_asker(side: Side, mark: str) -> list[Post]:
    return [post for post in side.posts.values() if post.author == side.owner and post.comment.mark == mark]
