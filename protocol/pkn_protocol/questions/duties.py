"""The records that a go-between should have written for one question (SPEC, Questions, Duties).

A record that is only missing ends nothing: after a restore, or on a new device, it may still come.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import field
from typing import NamedTuple

from pkn_protocol.pages.history import body_of
from pkn_protocol.questions.crossing import first_above, onward_posts
from pkn_protocol.questions.facts import KnownPeople, Post, Side
from pkn_protocol.questions.state import state_of
from pkn_protocol.questions.thread import surplus_copies
from pkn_protocol.records.circles import circle_of_one, only_member
from pkn_protocol.records.ids import AuthorId, Cid, DeviceId
from pkn_protocol.records.model import Record
from pkn_protocol.records.referrals import ENDED, MAX_ANSWERS, REFERRED, original_of, referral_in
from pkn_protocol.values import value_class

MAX_COPIES = 6 * MAX_ANSWERS
"""For one referral, replies and edits included. Each is news to its readers."""
PRIVATE = "private"


class Tie(NamedTuple):
    """The go-between's own word that a referral passes on the version `quoted`.

    The device `signer` carries its comments. `report` is her status `referred`.
    """

    quoted: Cid
    signer: DeviceId
    report: Post | None


@value_class
class ReferralCandidate:
    """An item of the user that may be a referral of the question."""

    side: Side
    own_versions: tuple[Record, ...] = ()
    written: frozenset[Cid] = frozenset()
    """The versions of comments that this device has copied for it."""


@value_class
class Carried:
    """A question with the user's referrals of it."""

    question: Side
    passages: tuple[ReferralCandidate, ...]
    retracted: frozenset[Cid] = frozenset()
    """The originals of the user's copies that their writers have retracted."""
    forbidden: frozenset[Cid] = frozenset()
    """The originals whose copies a person has deleted."""
    copy_names: Mapping[Cid, Cid] = field(default_factory=dict)
    """For each original, the name of the user's copy that was here last."""


class Copy(NamedTuple):
    """The duty to copy a comment from `source` to `target`. Its enclosure is for `reader`."""

    original: Post
    source: Side
    target: Side
    about: Cid
    reader: AuthorId
    via: Cid
    earlier: Post | None


class Report(NamedTuple):
    """The duty to write a status on `side`."""

    side: Side
    status: str
    audience: str
    base: tuple[Cid, ...] = ()


class Retract(NamedTuple):
    """The duty to retract a referral, a copy or a status."""

    name: Cid
    audience: str | None


class Forbid(NamedTuple):
    """The duty to retract a copy that a person has deleted, so that no device copies its original again."""

    name: Cid
    side: Side
    original: Cid


Duty = Copy | Report | Retract | Forbid


def tie_of(question: Side, passage: ReferralCandidate, me: AuthorId) -> Tie | None:
    """Tie a referral to its question. A team's admin can edit it, so only the user's own records count."""
    reports = (post for post in _own_statuses(question, me, passage) if post.comment.status == REFERRED)
    # A private one only stands in for the status that the asker got.
    report = min(reports, key=lambda post: post.record.audience == PRIVATE, default=None)
    versions = sorted(filter(referral_in, passage.own_versions), key=lambda record: (record.time, record.id))
    if report is not None:
        signer = versions[-1].by if versions else report.record.by
        return Tie(report.comment.base[1], signer, report)
    first = body_of(versions[0]) if versions else None
    if first is None or first.derived_from is None or first.links[:1] != (question.item,):
        return None
    return Tie(first.derived_from, versions[-1].by, None)


def duties_of(carried: Carried, people: KnownPeople, device: DeviceId) -> list[Duty]:
    """List what this device has to write so that the held records are those that should exist."""
    return list(_Planner(carried, people, device).duties())


class _Planner:
    def __init__(self, carried: Carried, people: KnownPeople, device: DeviceId) -> None:
        self._carried = carried
        self._question = carried.question
        self._people = people
        self._device = device
        self._sides = (carried.question, *(passage.side for passage in carried.passages))
        self._surplus = {name: stays for side in self._sides for name, stays in surplus_copies(side).items()}
        self._own_copies = [
            (original, post)
            for side in self._sides
            for post in side.posts.values()
            if post.author == people.me and (original := original_of(post.record))
        ]
        self._copy_of = {name: post for name, post in self._own_copies if post.name not in self._surplus}
        self._versions = {cid: record for side in self._sides for cid, record in side.by_id.items()}
        self._posts = {name: post for side in self._sides for name, post in side.posts.items()}

    def duties(self) -> Iterator[Duty]:
        renewable: set[Cid] = set()
        for passage in self._carried.passages:
            tie = tie_of(self._question, passage, self._people.me)
            if self._must_end(passage, tie):
                yield Retract(passage.side.item, passage.side.audience)
                continue
            if tie is None or self._question.version is None or self._question.has_ended:
                continue
            yield from self._reports(passage, tie)
            copies = self._copies(passage) if self._is_open(passage.side) else []
            renewable.update(copy.original.name for copy in copies if isinstance(copy, Copy))
            if self._acts_for(tie.signer):
                yield from copies
        for original, copy in self._own_copies:
            if original not in renewable or copy.name in self._surplus:
                yield from self._retraction(original, copy)

    def _acts_for(self, signer: DeviceId) -> bool:
        """Tell whether this device does the work of `signer`. All others take over from a removed one."""
        return signer == self._device or (self._people.me, signer) in self._people.removed

    def _must_end(self, passage: ReferralCandidate, tie: Tie | None) -> bool:
        question = self._question
        referral = passage.side
        if referral.version is None or referral.has_ended:
            return False
        if question.has_ended:
            # The question's end has deleted `referred`, and an erasure may have dropped the user's version.
            return tie is not None or not passage.own_versions
        if tie is None:
            return False
        # The trash must not destroy the notes that the asker got, and these go with the referral.
        return tie.quoted in question.dropped or (
            question.is_trashed and not self._has_brought_notes(referral)
        )

    def _has_brought_notes(self, referral: Side) -> bool:
        """Tell whether a note has come through a referral. A missing original may be such a one."""
        for original, copy in self._own_copies:
            comment = copy.comment
            if copy.record.item != self._question.item or not comment.encloses or comment.introduces:
                continue
            is_missing = comment.via is None and original not in self._posts
            if comment.via == referral.item or original in referral.posts or is_missing:
                return True
        return False

    def _reaches_asker(self) -> bool:
        question = self._question
        return question.audience not in self._people.left and question.owner not in self._people.blocked

    def _reaches_recipient(self, referral: Side) -> bool:
        audience = referral.audience or ""
        if person := only_member(audience):
            return self._people.steps.get(person) == 1
        return audience in self._people.circles

    def _is_open(self, referral: Side) -> bool:
        return not referral.has_ended and self._reaches_asker() and self._reaches_recipient(referral)

    def _reports(self, passage: ReferralCandidate, tie: Tie) -> Iterator[Duty]:
        question = self._question
        referral = passage.side
        me = self._people.me
        if referral.version is None and not referral.has_ended:
            return
        base = (referral.item, tie.quoted)
        if tie.report is None and self._acts_for(tie.signer):
            # Release 0.7 wrote none. The user was not told then that the asker would learn of it.
            yield Report(question, REFERRED, PRIVATE, base)
        is_over = referral.has_ended or not self._reaches_recipient(referral)
        wanted = None
        if is_over and question.owner and self._asker_knows(referral, tie):
            wanted = Report(question, ENDED, circle_of_one(question.owner), base)
        ends = [post for post in _own_statuses(question, me, passage) if post.comment.status == ENDED]
        yield from self._only(wanted, ends, tie)
        if not is_over:
            reported = [post for post in referral.statuses if post.author == me]
            yield from self._only(self._news_for(referral), reported, tie)

    def _asker_knows(self, referral: Side, tie: Tie) -> bool:
        if self._question.owner is None or self._people.steps.get(self._question.owner) != 1:
            return False
        if tie.report and tie.report.record.audience != PRIVATE:
            return True
        return any(copy.comment.via in (None, referral.item) for _, copy in self._own_copies)

    def _news_for(self, referral: Side) -> Report | None:
        if not self._reaches_asker():
            return Report(referral, ENDED, referral.audience or "")
        state = state_of(self._question, self._people)
        return None if state.waits else Report(referral, state.value, referral.audience or "")

    def _only(self, wanted: Report | None, reports: Sequence[Post], tie: Tie) -> Iterator[Duty]:
        """Leave only the wanted status. Each device ends its own, so two that disagree do not take turns."""
        stale = [post for post in reports if wanted is None or post.comment.status != wanted.status]
        yield from (
            Retract(post.name, post.record.audience) for post in stale if self._acts_for(post.record.by)
        )
        if wanted and len(stale) == len(reports) and self._acts_for(tie.signer):
            yield wanted

    def _copies(self, passage: ReferralCandidate) -> list[Copy | Forbid]:
        """Plan the copies of one referral, in both directions."""
        question = self._question
        referral = passage.side
        asker = self._question.owner
        if asker is None:
            return []
        writers = self._people.readers(referral.audience or "") & {
            post.author for post in referral.posts.values()
        }
        answers = {
            name: post
            for person in sorted(writers - {asker})
            if self._people.steps.get(person) == 1
            for name, post in onward_posts(referral, person).items()
        }
        replies = onward_posts(question, asker)
        twins = {original: copy.name for original, copy in self._copy_of.items()}
        twins |= {copy.name: original for original, copy in self._own_copies}
        ways = [(post, referral, question, asker) for post in answers.values()]
        for reply in replies.values():
            copy = first_above(question, reply.name, lambda post: post.name not in replies)
            if copy and (answer := answers.get(twins.get(copy.name, copy.name))):
                ways.append((reply, question, referral, answer.author))
        due: list[Copy | Forbid] = []
        for post, source, target, reader in ways:
            earlier = self._copy_of.get(post.name)
            parent = post.comment.about
            if post.name in self._carried.forbidden or target.version is None:
                continue
            if earlier is None and (deleted := self._deleted_copy(post, target, passage)):
                due.append(Forbid(deleted, target, post.name))
                continue
            is_copied = post.record.id in passage.written or (earlier and not self._is_behind(earlier, post))
            is_crossing = (parent in answers or parent in replies) and parent not in self._carried.forbidden
            waits_for_parent = earlier is None and is_crossing and parent not in twins
            if not is_copied and not waits_for_parent:
                about = twins.get(parent, target.version.id)
                due.append(Copy(post, source, target, about, reader, referral.item, earlier))
        return due[: max(MAX_COPIES - self._count_copies(passage), 0)]

    def _count_copies(self, passage: ReferralCandidate) -> int:
        own = (record for record in self._versions.values() if record.author == self._people.me)
        ways = Counter(getattr(record.body, "via", None) for record in own)
        return max(len(passage.written), ways[passage.side.item])

    def _deleted_copy(self, original: Post, target: Side, passage: ReferralCandidate) -> Cid | None:
        """Name the copy of a comment that was here, and that no rule of the relay has ended."""
        name = self._carried.copy_names.get(original.name)
        return name if name in target.dropped or original.record.id in passage.written else None

    def _is_behind(self, copy: Post, original: Post) -> bool:
        """Tell whether a copy has an earlier version of a comment. A missing version may be a later one."""
        copied = copy.comment.base[-1]
        current = original.record
        is_earlier = copied in self._versions or copied in current.replaces or current.time > copy.record.time
        return copied != current.id and is_earlier

    def _retraction(self, name: Cid, copy: Post) -> Iterator[Retract]:
        original = self._posts.get(name)
        is_dropped = any(not side.dropped.isdisjoint(copy.comment.base) for side in self._sides)
        is_gone = original is None and (name in self._carried.retracted or is_dropped)
        is_stale = copy.name in self._surplus or (original is not None and self._is_behind(copy, original))
        if is_gone or (is_stale and self._acts_for(copy.record.by)):
            yield Retract(copy.name, copy.record.audience)


def _own_statuses(question: Side, me: AuthorId, passage: ReferralCandidate) -> Iterator[Post]:
    for post in question.statuses:
        base = post.comment.base
        if post.author == me and len(base) == 2 and base[0] == passage.side.item:
            yield post
