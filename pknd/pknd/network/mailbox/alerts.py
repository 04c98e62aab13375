"""The alerts about one mailbox."""

from __future__ import annotations

from collections.abc import Iterator

from pkn_protocol.control.status import Alert
from pkn_protocol.mailbox.catalogue import DAY_MS, HOUR_MS
from pknd.network.mailbox.box import Mailbox
from pknd.network.mailbox.places.place import Failure, PlaceError
from pknd.network.mailbox.state import MailboxState
from pknd.social.trust.view import PeopleView

SILENT_MS = 3 * DAY_MS
"""Longer than a weekend."""
_OFFLINE_MS = HOUR_MS
"""A laptop without a network is no fault of the mailbox."""


def mailbox_alerts(box: Mailbox, state: MailboxState, view: PeopleView, now: int) -> Iterator[Alert]:
    """Yield at most one alert about the storage, and one about removals."""
    if box.team and state.circle not in view.circles and not box.saved.invitation:
        return  # A former member is meant to lose the storage.
    mailbox = f"the mailbox of {state.name}" if state.name else "the invitation's mailbox"
    silence = now - max(state.last_receipt or 0, box.saved.since)
    if problem := box.problem:
        is_passing = isinstance(problem, PlaceError) and problem.kind is Failure.UNREACHABLE
        if not is_passing or now - box.failing_since >= _OFFLINE_MS:
            hint = problem.hint or "check the storage and your network"
            yield Alert("mailbox-failing", f"{mailbox} does not work: {problem.message}", hint)
    elif state.halted_by:
        yield Alert(
            "mailbox-halted",
            f"{view.name(state.halted_by[0])[0]}'s computer does not count this one as a member,"
            f" so no page goes into {mailbox}",
            "ask an admin whether you were removed; a new computer is counted once theirs has been on",
        )
    elif (
        silence >= SILENT_MS
        and state.last_round
        and not state.waits_until
        and view.readers(state.circle or "")
    ):
        yield Alert(
            "mailbox-silent",
            f"no other member has answered in {mailbox} for {silence // DAY_MS} days",
            f'check that "{state.address}" is shared and in sync, and that they have named it too',
        )
    people = view.listed(state.pending_removals)
    if state.removal_vanished:
        yield Alert(
            "mailbox-removal-vanished",
            f"your removal of {people} vanished from {mailbox} before any member confirmed it",
            "take away their access to the storage, and tell the members; pkn posts it again",
        )
    elif people:
        yield Alert(
            "mailbox-removal-pending",
            f"your removal of {people} is pending: no other member of {state.name} has confirmed it",
        )
