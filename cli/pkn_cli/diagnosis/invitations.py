"""Checks of the invitations that wait for a guest, or for a connection to the inviter."""

from collections.abc import Iterator

from pkn_cli.diagnosis.finding import Finding
from pkn_cli.output.command_hints import typed
from pkn_cli.output.invitations import ways_to_guest
from pkn_cli.output.joins import describe_join, ways_to_inviter
from pkn_protocol.control.invitations import Invitations, Joins, JoinState, range_explanation, range_warning


def check_invitations(listing: Invitations) -> Iterator[Finding]:
    """Mention the newest open invitation that works only nearby. That is no fault: the guest may be near."""
    for invitation in reversed(listing.invitations):
        warning = range_warning(invitation)
        if warning and not invitation.local:
            message = f"number {invitation.number} is open; {warning}"
            yield Finding("invitation", message, hint="; ".join(ways_to_guest(invitation)))
            return


def check_joins(listing: Joins) -> Iterator[Finding]:
    """Report each accepted invitation that waits. It is a fault if it may never work from here."""
    for joining in listing.joins:
        if joining.state is not JoinState.TRYING:
            continue
        if explanation := range_explanation(joining):
            give_up = f"to give it up: {typed('join --give-up {}', joining.number)}"
            message = f"the inviter was not reached; {explanation}"
            yield Finding("join", message, f"{ways_to_inviter()}; {give_up}")
        else:
            message = f"invitation {joining.number}: {describe_join(joining)}"
            yield Finding("join", message, hint=f"{typed('join')} says more")
