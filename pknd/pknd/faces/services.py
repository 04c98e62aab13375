"""The services that the control socket and the web interface call.

Each Protocol stands for a class that this file may not import, because that class uses `Services`.

All references come as the user typed them; services resolve them. A service refuses with `DomainError`; any
other exception is a fault, logged and answered with 500. Iterators are closed (`aclose`) when the client goes
away, and must end their work then.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Protocol

from pkn_protocol.control.phones import Pairing, Phone, Phones
from pkn_protocol.control.review import Review
from pkn_protocol.control.status import Alert, LeadsState, OpenDefault, Status
from pkn_protocol.values import value_class
from pknd.faces.mailboxes import MailboxApi
from pknd.faces.notifications.service import Notifications
from pknd.finding.wiring import FindingWing
from pknd.library.wiring import LibraryWing
from pknd.network.wiring import NetworkWing
from pknd.social.people.newer_releases import NewerReleases
from pknd.social.wiring import SocialWing
from pknd.transfer.wiring import TransferWing


class ReviewService(Protocol):
    """The review that ends the pause of sharing after a restore, a repair or a recovery."""

    async def review(self) -> Review: ...

    async def resume(self, digest: str | None = None) -> Review:
        """End the pause of sharing. Refuse if the list no longer has the given digest."""


class StatusService(Protocol):
    """The daemon's status, its alerts, and the notices that the user can dismiss."""

    async def status(self) -> Status: ...

    async def alerts(self, *, thorough: bool = False) -> tuple[Alert, ...]: ...

    async def undismissed_defaults(self) -> tuple[OpenDefault, ...]: ...

    async def dismiss_defaults(self) -> None: ...

    async def undismissed_leads(self) -> LeadsState | None: ...

    async def dismiss_leads(self) -> None: ...

    def stale_readers_warning(self) -> str | None:
        """Return a warning that names the user's readers, while they may be out of date."""


class BrowserService(Protocol):
    """Control of the web interface: starting it, admitting browsers, and stopping it."""

    async def open(self, target: str = "/") -> str:
        """Start the web interface, and return an address that admits one browser."""

    async def open_join_form(self, invitation: str) -> str:
        """Return an address that admits one browser, and opens the join form with this invitation."""

    async def stop_and_sign_out(self) -> None:
        """Stop the web interface, and forget the browsers that were let in."""


class PhoneService(Protocol):
    """Pairing of phone browsers with the web interface."""

    async def pair(self) -> Pairing: ...

    async def phones(self) -> Phones: ...

    async def unpair(self, number: int) -> Phone: ...


@value_class
class Services:
    """The daemon's subsystems, and the services that the control API and the web interface share."""

    social: SocialWing
    network: NetworkWing
    library: LibraryWing
    finding: FindingWing
    transfer: TransferWing
    status: StatusService
    review: ReviewService
    notifications: Notifications
    mailboxes: MailboxApi
    newer_releases: NewerReleases
    browser: BrowserService
    phones: PhoneService
    stop: Callable[[], None]
    """Asks the daemon to end, and returns at once."""
    problems: Callable[[], tuple[str, ...]]
    """Returns the problems that the user must be told of, whatever the request."""
