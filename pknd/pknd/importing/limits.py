"""The limits that an import's checks put on a file, and the one function that combines them."""

from collections.abc import Container, Iterable
from dataclasses import replace
from enum import IntEnum, auto

from pkn_protocol.control.steps import Notice
from pkn_protocol.values import value_class
from pknd.items.sources.planning import AudienceRules


class Cause(IntEnum):
    """The check that a limit comes from. If two limits have the same effect, the earlier cause counts."""

    WITHDRAWN = auto()  # The file is an upload of an item that was moved to other readers.
    RETRACTED = auto()
    DOUBTED = auto()  # The user may have retracted it, or kept it private.
    CREDENTIAL = auto()
    GUESS = auto()  # A line of prose may be meant to keep it private.
    HISTORY = auto()  # It may have been renamed, or was shared under earlier rules.
    UNSHOWN = auto()  # It has hidden content, or a value that a label calls secret.
    UNMARKED = auto()  # Its own program publishes only notes with a mark.
    HELD_BACK = auto()
    NOTES = auto()  # The notes that show the file.


@value_class
class Skip:
    """The file is not imported, since it would bring back something that was deleted."""

    cause: Cause
    reason: str


@value_class
class Wait:
    """The file is not imported until the user agrees. Its readers keep the last version."""

    cause: Cause
    reason: str


@value_class
class AtMost:
    """The file is treated as if its text named this audience."""

    cause: Cause
    reason: str
    audience: str
    notice: str | None = None
    """Why pkn would now hold back this unchanged file, which an earlier release has shared."""


@value_class
class NoNewReaders:
    """The file keeps the readers that it has."""

    cause: Cause
    reason: str
    spares_attachments: bool = True


@value_class
class ShownBy:
    """The file is an attachment, and gets no more readers than the notes that show it."""

    audiences: frozenset[str]
    cause: Cause = Cause.NOTES


Limit = Skip | Wait | AtMost | NoNewReaders | ShownBy


@value_class
class Verdict:
    """All limits on one file, combined."""

    rules: AudienceRules
    old_audience: str | None
    skip: Skip | None = None
    wait: Wait | None = None
    notice: str | None = None  # as in `AtMost`
    mark: str | None = None
    """The widest audience that the file states, or that the lack of its program's mark means."""

    @property
    def audience(self) -> str:
        return self.rules.decide(self.old_audience)[0]

    @property
    def reason(self) -> str:
        """Why the audience is not the requested one."""
        return self.rules.decide(self.old_audience)[1]

    @property
    def shown_by(self) -> frozenset[str] | None:
        """The audiences of the notes that show the file, or None if it is no attachment."""
        return self.rules.embedding_audiences


def combine(
    rules: AudienceRules, old_audience: str | None, limits: Iterable[Limit], consents: Container[Cause] = ()
) -> Verdict:
    """Apply to a file's own rules the limits that the user has not lifted. Their order does not matter."""
    binding = [limit for limit in limits if limit.cause not in consents]
    if not binding:
        return Verdict(rules, old_audience, mark=rules.stated_in_file)
    is_attachment = any(isinstance(limit, ShownBy) for limit in binding)
    skip = wait = notice = None
    mark = rules.stated_in_file
    for limit in sorted(binding, key=lambda limit: limit.cause, reverse=True):
        match limit:
            case Skip():
                skip = limit
            case Wait():
                wait = _join(limit, wait)
            case AtMost():
                rules = replace(rules, stated_in_file=limit.audience, reason=limit.reason)
                notice = limit.notice or notice
                mark = limit.audience if limit.cause is Cause.UNMARKED else None
            case NoNewReaders() if not (is_attachment and limit.spares_attachments):
                rules = replace(rules, unshown_reason=limit.reason)
            case ShownBy():
                rules = replace(
                    rules, embedding_audiences=limit.audiences.union(rules.embedding_audiences or ())
                )
    return Verdict(rules, old_audience, skip, wait, notice, mark)


def _join(wait: Wait, other: Wait | None) -> Wait:
    """Name both reasons for which a file waits, since one yes releases it."""
    if other is None or other.cause is Cause.NOTES:
        return wait
    code = wait.reason.code if isinstance(wait.reason, Notice) else None
    # The step of either reason would answer only that one.
    return replace(wait, reason=Notice(f"{wait.reason!s}; {other.reason!s}", code=code))


def keep_as_shared(rules: AudienceRules, audience: str, cause: Cause, reason: str) -> AtMost:
    """Leave a file the readers that an earlier release gave it, with a notice unless it loses them anyway."""
    limit = AtMost(cause, reason, audience)
    stays_shared = combine(rules, audience, [limit]).audience == audience
    return replace(limit, notice=reason) if stays_shared else limit
